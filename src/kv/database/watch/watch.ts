/**
 * `Database.watch`: a change feed. It yields the commits that change a range or a list of keys, one
 * batch each, in order. The iterator pulls them from a cursor of the core, so commits do not pile
 * up here if the app is slow.
 */

import type { AbortSignalLike, Key, Range, WatchBatch, WatchOptions } from '../../../api/types.ts'
import { assert } from '../../../base/assert.ts'
import { type ByteRange, keySuccessor } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { timestamp } from '../../../base/ids.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import { encodeKey, partsOf } from '../../encoding/key.ts'
import { encodeRange } from '../../encoding/range.ts'
import { decodeValue } from '../../encoding/value-decode.ts'
import { optionsOf, watchNames } from '../../options/option-names.ts'
import { aborted, invalid, isArray, shown, signalOf, timeoutMsDefault } from '../../options/options.ts'
import type { CoreWatch, Cursor, Data } from '../../ports/ports.ts'
import { type CoreBatch, unpackBatches } from '../../ports/watch-batches.ts'
import { unlessAborted } from '../abort.ts'
import { Handle } from '../handle.ts'
import { tooMany } from '../reads/reader.ts'

/** The most keys that one watch accepts. */
export const watchKeysMax = 1000

/** Removes the first batches, at least one, and turns them into the next value of the iteration. */
export type Taker<T> = (batches: CoreBatch[], started: Cursor) => T

export interface Started<T> {
  readonly request: CoreWatch
  readonly signal: AbortSignalLike | undefined
  readonly take: Taker<T>
}

/** The arguments of `Database.watch`. @throws INVALID_KEY, VALIDATION, TOO_LARGE */
export function watchOf<V>(target: Range | readonly Key[], options: WatchOptions | undefined): Started<WatchBatch<V>> {
  const given = optionsOf(options, watchNames)
  const { since } = given
  const signal = signalOf(given)
  if (since !== undefined) assertVersion(since, 'since')
  const request = { ranges: rangesOf(target), since, timeoutMs: timeoutMsDefault }
  return { request, signal, take: batches => decoded<V>(batches.shift()!) }
}

/** @throws VALIDATION */
export function assertVersion(version: unknown, name: string): void {
  if (typeof version !== 'string') throw invalid(`${name} must be a version, not ${shown(version)}`)
}

/**
 * Starts when it is constructed, not with the first `next`. There is one iteration: a second loop
 * continues where the first one stopped. It ends with `return` (a `break` in a loop), its signal,
 * or the database.
 */
export class Watch<T> extends Handle implements AsyncIterableIterator<T, undefined, undefined> {
  private readonly take: Taker<T>
  private readonly signal: AbortSignalLike | undefined
  private readonly begun: Promise<Cursor>
  private started: Cursor | undefined
  private batches: CoreBatch[] = []
  private over = false
  /** The latest call of `next`, until it has an answer. */
  private last: Promise<void> | undefined

  /** @param start Checks the arguments. */
  constructor(core: Data, start: () => Started<T>) {
    super()
    let begun: Promise<Cursor>
    let take: Taker<T> | undefined
    try {
      const { request, ...started } = start()
      this.signal = started.signal
      take = started.take
      begun = core.watch({ ...request, isLasting: true })
    } catch (error) {
      begun = Promise.reject(error)
    }
    this.take = take as Taker<T>
    this.begun = begun
    // The iteration reports the error.
    begun.catch(() => {})
    this.signal?.addEventListener('abort', this.end)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  /**
   * Answers calls in their order, also if the caller does not wait for the one before.
   * @throws INVALID_KEY, VALIDATION, TOO_LARGE (invalid arguments of `watch`), NO_QUORUM, TIMEOUT,
   *   ABORTED, CLOSED, and CORRUPT for an unreadable value.
   */
  next(): Promise<IteratorResult<T, undefined>> {
    const { last } = this
    const result = last === undefined ? this.taken() : last.then(() => this.taken())
    const answered = (): void => {
      if (this.last === now) this.last = undefined
    }
    const now = result.then(answered, answered)
    this.last = now
    return result
  }

  private async taken(): Promise<IteratorResult<T, undefined>> {
    const { signal } = this
    for (;;) {
      if (signal !== undefined && isAborted(signal)) throw aborted(signal, false)
      if (this.over) return { done: true, value: undefined }
      const { started } = this
      try {
        if (started !== undefined && this.batches.length > 0)
          return { done: false, value: this.take(this.batches, started) }
        this.started = await unlessAborted(this.begun, signal, false)
        assert(this.batches.length === 0, 'a watch delivers all its commits before it reads more')
        const packed = this.started.next()
        this.batches = unpackBatches(await unlessAborted(packed, signal, false))
      } catch (error) {
        const wasOver = this.over
        this.end()
        // Report the cause of the end, not the errors that followed from it.
        if (signal !== undefined && isAborted(signal)) throw aborted(signal, false)
        if (wasOver) return { done: true, value: undefined }
        throw error
      }
    }
  }

  async return(): Promise<IteratorResult<T, undefined>> {
    this.end()
    return { done: true, value: undefined }
  }

  /** A field, so that it can be removed from the signal, which may outlive thousands of watches. */
  private readonly end = (): void => {
    if (this.over) return
    this.over = true
    this.batches = []
    this.signal?.removeEventListener('abort', this.end)
    this.begun.then(
      cursor => cursor.close(),
      () => {},
    )
  }
}

/** A function, because the compiler would assume that `aborted` cannot change during an await. */
const isAborted = (signal: AbortSignalLike | undefined): boolean => signal?.aborted === true

/** @throws INVALID_KEY, VALIDATION, TOO_LARGE */
function rangesOf(target: Range | readonly Key[]): readonly ByteRange[] {
  const isKey = typeof target !== 'object' || ArrayBuffer.isView(target)
  if (target !== undefined && isKey) {
    const forms = "watch(['game']) for the key 'game', watch([['game', 7]]) for the key ['game', 7]"
    const message = `watch takes a list of keys or a range, not a single key: write ${forms}, or watch({ prefix: 'game' })`
    throw new HarmonyError('INVALID_KEY', message)
  }
  if (!isArray(target)) return [encodeRange(target as Range)]
  if (target.length === 0) throw invalid('watch takes a range or a list of at least one key')
  if (target.length > watchKeysMax) throw tooMany('a watch takes', watchKeysMax, 'keys')
  return Array.from(target as readonly Key[], (key, i) => {
    const from = encodeKey(key, `keys[${i}]`)
    return { from, to: keySuccessor(from) }
  })
}

export function decoded<V>({ version, resync, ops, transaction }: CoreBatch): WatchBatch<V> {
  const text = versionOf(timestamp(version))
  return {
    version: text,
    resync,
    ...(transaction === undefined ? {} : { transaction }),
    events: ops.map(op => {
      const key = partsOf(op.key)
      if (op.type === 'delete') return { type: 'delete', key, version: text }
      const value = decodeValue(op.value)
      if (!value.ok)
        throw new HarmonyError(value.error.code, `cannot read a value that was written: ${value.error.message}`)
      return { type: 'put', key, value: value.value as V, version: text }
    }),
  }
}
