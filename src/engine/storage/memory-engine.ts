/**
 * An engine that keeps everything in memory, and makes nothing durable. `harmonydb verify` applies
 * a log to it, and the paged engine is tested against it. Every read runs once, at once.
 */
import { assert } from '../../base/assert.ts'
import { copyBytes } from '../../base/bytes.ts'
import { type Index, index } from '../../base/ids.ts'
import type { Completion, Done } from '../../platform.ts'
import {
  type Change,
  type EngineSnapshot,
  type EngineStatus,
  type GroupEngine,
  metadataKey,
  type Update,
  type View,
} from './engine.ts'
import { noCache, noWriters } from './no-cache.ts'
import { SortedRows } from './sorted-rows.ts'

const noPages = { pageBytes: 0, fileBytes: 0, usedBytes: 0, bytesWritten: 0, checkpoints: 0 }

export class MemoryEngine implements GroupEngine {
  readonly metadata = undefined
  readonly loadsBeside = false
  private rows = new SortedRows()
  /** What snapshots of the present state read. Undefined after each change. */
  private frozen: SortedRows | undefined
  private appliedIndex = index(0)
  private keys = 0
  private bytes = 0

  get applied(): Index {
    return this.appliedIndex
  }

  read<T>(operation: (view: View) => T, done: Completion<T>): void {
    done({ ok: true, value: operation(viewOf(this.rows)) })
  }

  peek<T>(operation: (view: View) => T): { readonly value: T } {
    return { value: operation(viewOf(this.rows)) }
  }

  snapshot(done: Completion<EngineSnapshot>): void {
    this.frozen ??= this.rows.copy()
    const { frozen, applied } = this
    let released = false
    const snapshot: EngineSnapshot = {
      applied,
      status: () => (frozen === this.frozen ? 'present' : 'past'),
      peek: operation => (released ? undefined : { value: operation(viewOf(frozen)) }),
      read: (operation, done) => {
        assert(!released, 'a released snapshot is read')
        done({ ok: true, value: operation(viewOf(frozen)) })
      },
      release: () => {
        released = true
      },
    }
    done({ ok: true, value: snapshot })
  }

  update<T>(operation: (view: View) => Update<T>, applied: Index, done: Completion<T>): void {
    const { changes, result } = operation(viewOf(this.rows))
    assert(applied > this.appliedIndex, `index ${applied} is applied after ${this.appliedIndex}`)
    this.change(changes)
    this.appliedIndex = applied
    done({ ok: true, value: result })
  }

  load(changes: readonly Change[], done: Done): void {
    assert(this.appliedIndex === 0, 'only an empty engine is loaded')
    this.change(changes)
    done(undefined)
  }

  private change(changes: readonly Change[]): void {
    for (const { key, value } of changes) {
      const previous = this.rows.set(copyBytes(key), value && copyBytes(value))
      if (previous !== undefined) this.count(-1, key, previous)
      if (value !== undefined) this.count(1, key, value)
    }
  }

  private count(sign: 1 | -1, key: Uint8Array, value: Uint8Array): void {
    this.frozen = undefined
    this.keys += sign
    this.bytes += sign * (key.length + value.length)
  }

  /** Snapshots taken before keep their state. */
  reset(): void {
    this.rows = new SortedRows()
    this.frozen = undefined
    this.appliedIndex = index(0)
    this.keys = 0
    this.bytes = 0
  }

  metadataRow(value: Uint8Array): Change {
    return { key: metadataKey, value }
  }

  restored(): void {}

  close(): void {}

  /** `bytes` counts keys and values, without the map's own memory. */
  status(): EngineStatus {
    const { keys, bytes } = this
    return { keys, bytes, cache: noCache, pages: noPages, writers: noWriters, held: noneHeld, history: undefined }
  }
}

/** Unknown: snapshots share unchanged chunks with the map. */
const noneHeld = { states: 0, bytes: 0 }

const viewOf = (rows: SortedRows): View => ({
  get: key => rows.find(key)?.value,
  find: key => rows.find(key),
  scan: (from, to, reverse, visit) => rows.scan(from, to, reverse, visit),
})
