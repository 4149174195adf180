/** Past versions of groups that share runs, while states are replaced and stores reopened. */
import { expect, it } from 'vitest'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { groupId, index, lsn, timestamp } from '../../../src/base/ids.ts'
import { ViewAt, versionsOf } from '../../../src/engine/raft-group/past.ts'
import { StoredValues } from '../../../src/engine/raft-group/stored-values.ts'
import { timestampOf } from '../../../src/engine/raft-group/versioned.ts'
import { BTree } from '../../../src/engine/storage/btree.ts'
import { BufferPool } from '../../../src/engine/storage/buffer-pool/buffer-pool.ts'
import type { Change, GroupEngine } from '../../../src/engine/storage/engine.ts'
import { decodeMeta } from '../../../src/engine/storage/meta.ts'
import { readRuns } from '../../../src/engine/storage/mvcc/mvcc.ts'
import type { Run } from '../../../src/engine/storage/mvcc/run.ts'
import { HistoryVerification } from '../../../src/engine/storage/mvcc/verify.ts'
import { openPagedEngine } from '../../../src/engine/storage/open-paged-engine.ts'
import type { PagedEngine } from '../../../src/engine/storage/paged-engine.ts'
import { logStartRow, PartEngine, readParts, type StoredParts } from '../../../src/engine/storage/parts.ts'
import type { Completion, Result } from '../../../src/platform.ts'
import { mustOpenStore, TestPages } from './store-kit.ts'

const key = Uint8Array.of(0x20, 1)

let due: (() => void)[] = []

/** The result of a call that waits for timers only. */
function now<T>(start: (done: Completion<T>) => void): T {
  let found: Result<T> | undefined
  start(result => {
    found = result
  })
  while (found === undefined) due.shift()!()
  if (!found.ok) throw found.error
  return found.value
}

class Store {
  private readonly pages = new TestPages({ pageBytes: 512 })
  private applied = 0
  whole = this.opened()
  part = new PartEngine(groupId(3), this.whole, this.whole.share(), undefined)

  private opened(): PagedEngine {
    due = []
    const after = (_ms: number, run: () => void) => {
      due.push(run)
      return () => {}
    }
    const clock = { now: () => 0, after }
    const options = { opened: mustOpenStore(this.pages), cacheBytes: 64 * 512, historyBytes: 2 ** 20, clock }
    return now<PagedEngine>(done => openPagedEngine(options, done))
  }

  change(at: number): Change {
    return { key, value: new StoredValues().make(timestamp(at), Uint8Array.of(at)), at }
  }

  write(engine: GroupEngine, at: number): void {
    now(done => engine.update(() => ({ changes: [this.change(at)], result: undefined }), index(++this.applied), done))
  }

  /** Another peer sends the whole state. */
  install(at: number, engine: GroupEngine = this.part): void {
    engine.reset(true)
    const { key, value } = this.change(at)
    now(done => engine.load([{ key, value }], error => done(error ? { ok: false, error } : { ok: true, value: true })))
    now(done => engine.update(() => ({ changes: [], result: undefined }), index(++this.applied), done))
    engine.restored(at)
  }

  save(parts: readonly Change[] = [this.part.metadataRow(Uint8Array.of(1))]): void {
    const { whole } = this
    whole.checkpoint(
      Uint8Array.of(0),
      durable => durable(undefined),
      error => expect(error).toBeUndefined(),
      [logStartRow(lsn(7)), ...parts],
    )
    expect(whole.checkpointing).toBe(false)
  }

  /** Checks the runs of the last checkpoint, and returns the newest one. */
  checkRuns(): Run | undefined {
    const { store, checkpoint } = mustOpenStore(this.pages)
    const meta = decodeMeta(checkpoint!.meta)
    if (!meta.ok) throw meta.error
    const pool = new BufferPool({ source: store, frames: 64 })
    const { core } = new BTree({ pool, source: store, root: meta.value.root })
    const runs = readRuns(core, meta.value.history ?? [])
    expect(new HistoryVerification(core, runs, timestampOf).run().problems).toEqual([])
    return runs.at(-1)
  }

  /** Writes a checkpoint, and opens the store again. */
  reopen(wholeAt: number, partAt: number): void {
    this.save()
    this.whole = this.opened()
    this.whole.restored(wholeAt)
    const [stored] = now<StoredParts>(done => readParts(this.whole, done)).parts
    this.part = new PartEngine(groupId(3), this.whole, this.whole.share(), stored)
    this.part.restored(partAt)
  }

  /** The value at this moment, or that it is no longer known. */
  at(engine: GroupEngine, at: number): number | string | undefined {
    try {
      return now<number | undefined>(done =>
        engine.read(view => new ViewAt(view, timestamp(at)).get(key)?.at(-1), done),
      )
    } catch (error) {
      return isHarmonyError(error) ? error.code : String(error)
    }
  }

  history(engine: GroupEngine): number[] {
    return now(done =>
      engine.read(view => {
        const found: number[] = []
        versionsOf(view, key, undefined, at => found.push(at) > 0)
        return found
      }, done),
    )
  }
}

it('each group has its own past, which starts again with a state from another peer', () => {
  const store = new Store()
  store.part.restored(0)
  // Timestamps of the two are not comparable.
  for (const at of [10, 20, 30]) store.write(store.part, at)
  for (const at of [100, 110]) store.write(store.whole, at)
  store.write(store.part, 40)
  const check = (): void => {
    expect([5, 15, 25, 35, 45].map(at => store.at(store.part, at))).toEqual([undefined, 10, 20, 30, 40])
    expect([50, 105, 115].map(at => store.at(store.whole, at))).toEqual([undefined, 100, 110])
    expect([store.history(store.part), store.history(store.whole)]).toEqual([
      [40, 30, 20, 10],
      [110, 100],
    ])
  }
  check()
  store.reopen(110, 40)
  check()

  store.install(50)
  store.write(store.part, 60)
  const checkInstalled = (): void => {
    expect([35, 55, 65].map(at => store.at(store.part, at))).toEqual(['SNAPSHOT_TOO_OLD', 50, 60])
    expect([store.history(store.part), store.history(store.whole)]).toEqual([
      [60, 50],
      [110, 100],
    ])
  }
  checkInstalled()
  store.reopen(110, 60)
  checkInstalled()

  // The rows are where the first ones were, whose past is still in the runs.
  store.install(70)
  store.reopen(110, 70)
  expect([15, 45, 65, 75].map(at => store.at(store.part, at))).toEqual([
    'SNAPSHOT_TOO_OLD',
    'SNAPSHOT_TOO_OLD',
    'SNAPSHOT_TOO_OLD',
    70,
  ])
  expect([store.history(store.part), store.history(store.whole)]).toEqual([[70], [110, 100]])
})

it('a check finds the past of groups sound after their states were replaced or removed', () => {
  const store = new Store()
  store.part.restored(0)
  for (const at of [10, 20, 30]) store.write(store.part, at)
  store.reopen(0, 30)
  // The newest versions of the old state are in no run yet.
  store.write(store.part, 40)
  store.install(50)
  store.save()
  expect(store.checkRuns()?.groups.has(3)).toBe(true)

  store.write(store.part, 60)
  now(done => store.part.remove(error => done(error ? { ok: false, error } : { ok: true, value: true })))
  store.save([])
  store.checkRuns()
  // Runs say nothing of groups that are gone, however many there were.
  for (const at of [100, 110]) store.write(store.whole, at)
  store.save([])
  expect(store.checkRuns()?.groups.has(3)).toBe(false)
})

it('a new space knows that its past is gone when another peer has sent the state of the database', () => {
  const store = new Store()
  for (const at of [10, 20]) store.write(store.part, at)
  expect(store.at(store.part, 15)).toBe(10)
  store.install(100, store.whole)
  store.write(store.part, 30)
  expect([15, 25, 35].map(at => store.at(store.part, at))).toEqual(['SNAPSHOT_TOO_OLD', 20, 30])
})

it('a check finds the past of a new space sound after its state was replaced', () => {
  const store = new Store()
  for (const at of [10, 20]) store.write(store.part, at)
  store.install(30)
  store.write(store.part, 40)
  store.save()
  expect(store.checkRuns()?.groups.has(3)).toBe(true)
  expect([15, 35, 45].map(at => store.at(store.part, at))).toEqual(['SNAPSHOT_TOO_OLD', 30, 40])
})

it('runs do not name a space for ever that was removed soon after it was created', () => {
  const store = new Store()
  for (const at of [10, 20]) store.write(store.part, at)
  now(done => store.part.remove(error => done(error ? { ok: false, error } : { ok: true, value: true })))
  for (const at of [100, 110]) {
    store.write(store.whole, at)
    store.write(store.whole, at + 5)
    store.save([])
  }
  expect(store.checkRuns()?.groups.has(3)).toBe(false)
})
