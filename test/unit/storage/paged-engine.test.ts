/**
 * Compares the paged engine with a sorted map: tiny pages, a tiny cache, slow reads, concurrent
 * operations, snapshots, checkpoints over many turns, resets, and crashes at any point.
 */
import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { hexDecode, hexEncode } from '../../../src/base/hex.ts'
import { index } from '../../../src/base/ids.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import type { Change, Compacted, EngineSnapshot, View } from '../../../src/engine/storage/engine.ts'
import { decodeMeta } from '../../../src/engine/storage/meta.ts'
import { openPagedEngine } from '../../../src/engine/storage/open-paged-engine.ts'
import { PendingFrees } from '../../../src/engine/storage/page-file/pending-frees.ts'
import type { PagedEngine } from '../../../src/engine/storage/paged-engine.ts'
import type { Completion, Done, Result } from '../../../src/platform.ts'
import { casesOf, seedsOf } from '../../support/seeds.ts'
import { applyTo, entryOf, expected, type Model, randomBytes } from './engine-kit.ts'
import { mustOpenStore, type Shape, TestPages } from './store-kit.ts'

interface Config {
  readonly seed: number
  readonly later: boolean
  readonly cachePages: number
  readonly keySpace: number
}

/** Timers fire when the test allows it. */
class Timers {
  private readonly due: (() => void)[] = []
  private time = 0
  /** Advances with each call, so that slices end. */
  now(): number {
    this.time += 1
    return this.time
  }
  after(_ms: number, run: () => void): () => void {
    this.due.push(run)
    return () => {}
  }
  run(): void {
    this.due.shift()?.()
  }
}

class World {
  readonly random: SeededRandom
  readonly config: Config
  pages: TestPages
  timers = new Timers()
  engine: PagedEngine
  model: Model = new Map()
  applied = 0
  /**
   * The possible states after a crash: the last finished checkpoint, and one that is being
   * finished.
   */
  durable: { readonly model: Model; readonly applied: number }[] = [{ model: new Map(), applied: 0 }]

  constructor(config: Config) {
    this.config = config
    this.random = seededRandom(config.seed)
    const shape: Shape = { pageBytes: 512, later: config.later }
    this.pages = new TestPages(shape)
    this.engine = this.open()
  }

  open(): PagedEngine {
    const opened = mustOpenStore(this.pages, { compress: this.random.chance(0.5) })
    this.timers = new Timers()
    const { cachePages } = this.config
    return this.wait(done => openPagedEngine({ opened, cacheBytes: cachePages * 512, clock: this.timers }, done))
  }

  turn(): void {
    if (this.random.chance(0.5)) this.pages.settle(1)
    else this.timers.run()
  }

  wait<T>(start: (done: Completion<T>) => void, between?: () => void): T {
    let outcome: Result<T> | undefined
    let calls = 0
    start(result => {
      outcome = result
      calls++
    })
    for (let turns = 0; outcome === undefined && turns < 100_000; turns++) {
      this.turn()
      if (turns < 40) between?.()
    }
    if (calls > 1) throw new Error('it completes twice')
    if (outcome === undefined) throw new Error('it does not complete')
    if (!outcome.ok) throw outcome.error
    return outcome.value
  }

  key(): Uint8Array {
    const n = this.random.below(this.config.keySpace)
    const long = n % 7 === 0 ? 150 : n % 3
    return new Uint8Array([0x10, n >> 8, n & 0xff, ...new Uint8Array(long)])
  }

  changes(): Change[] {
    const deletions = this.random.pick([0.1, 0.5, 0.9])
    const count = this.random.below(this.random.chance(0.1) ? 150 : 8)
    return Array.from({ length: count }, () => ({
      key: this.key(),
      value: this.random.chance(deletions) ? undefined : randomBytes(this.random, this.random.chance(0.05) ? 9000 : 60),
    }))
  }

  update(reads = true): void {
    const changes = this.changes()
    const before = new Map(this.model)
    const after = new Map(this.model)
    applyTo(after, changes)
    const probe = changes[0]?.key ?? this.key()
    const seen: string[][] = []
    const read = (): void => {
      if (!reads || this.random.chance(0.7)) return
      this.engine.read(entriesOf, result => {
        if (!result.ok) throw result.error
        seen.push(result.value)
      })
    }
    const found = this.wait<Uint8Array | undefined>(
      done => this.engine.update(view => ({ changes, result: view.get(probe) }), index(++this.applied), done),
      read,
    )
    expect(found && hexEncode(found)).toBe(before.get(hexEncode(probe)))
    this.model = after
    this.settle()
    const states = [before, after].map(model => expected(model, undefined, undefined, false))
    for (const state of seen) expect(states).toContainEqual(state)
  }

  settle(): void {
    for (let i = 0; i < 2000; i++) this.turn()
    this.pages.settle()
  }

  checkpoint(): void {
    const metadata = new Uint8Array(this.random.pick([1, 100, 5000])).fill(this.applied)
    const state = { model: new Map(this.model), applied: this.applied }
    this.durable.push(state)
    let outcome: HarmonyError | 'done' | undefined
    let asked = 0
    this.engine.checkpoint(
      metadata,
      durable => {
        asked++
        durable(undefined)
      },
      error => {
        outcome = error ?? 'done'
      },
    )
    for (let i = this.random.below(6); i > 0; i--) {
      this.turn()
      if (this.random.chance(0.5)) this.update(this.random.chance(0.3))
    }
    if (this.random.chance(0.2)) return this.crash()
    if (this.random.chance(0.1)) this.reset()
    for (let i = 0; outcome === undefined && i < 100_000; i++) this.turn()
    if (outcome === undefined) throw new Error('the checkpoint does not end')
    if (outcome !== 'done') {
      // The reset came before the update had started.
      expect(outcome.code).toBe('CLOSED')
      this.durable.pop()
      return
    }
    expect(asked).toBe(1)
    this.durable = [state]
  }

  reset(): void {
    this.engine.reset()
    this.model = new Map()
    this.applied = 0
  }

  crash(): void {
    this.pages = this.pages.crashed(this.random)
    this.engine = this.open()
    this.recognise()
  }

  recognise(): void {
    this.applied = this.engine.applied
    const found = this.wait<string[]>(done => this.engine.read(entriesOf, done))
    const states = this.durable.filter(({ applied }) => applied === this.applied)
    const state = states.find(({ model }) => expected(model, undefined, undefined, false).join() === found.join())
    expect(state, `applied ${this.applied}`).toBeDefined()
    if (this.applied > 0) expect(this.engine.metadata?.[0]).toBe(this.applied & 0xff)
    else expect(this.engine.metadata?.[0] ?? 0).toBe(0)
    this.model = new Map(state!.model)
    this.durable = [state!]
  }

  check(): void {
    const probe = this.key()
    const value = this.wait<Uint8Array | undefined>(done => this.engine.read(view => view.get(probe), done))
    expect(value && hexEncode(value)).toBe(this.model.get(hexEncode(probe)))
    const found = this.wait<Uint8Array | undefined>(done =>
      this.engine.read(view => {
        const row = view.find(probe)
        return row && entryOf(row)[1]
      }, done),
    )
    expect(found).toEqual(value)
    const [low, high] = [this.key(), this.random.chance(0.5) ? this.key() : undefined]
    const reverse = this.random.chance(0.5)
    const seen = this.wait<string[]>(done => this.engine.read(view => scanOf(view, low, high, reverse), done))
    expect(seen).toEqual(expected(this.model, low, high, reverse))
    const { keys, bytes, cache } = this.engine.status()
    let modelBytes = 0
    for (const [key, one] of this.model) modelBytes += (key.length + one.length) / 2
    expect({ keys, bytes }).toEqual({ keys: this.model.size, bytes: modelBytes })
    expect(cache.bytes).toBeLessThanOrEqual(cache.bytesMax)
  }
}

const entriesOf = (view: View): string[] => scanOf(view, undefined, undefined, false)

function scanOf(view: View, low: Uint8Array | undefined, high: Uint8Array | undefined, reverse: boolean): string[] {
  const seen: string[] = []
  view.scan(low, high, reverse, row => {
    const [key, value] = entryOf(row)
    seen.push(`${hexEncode(key)}=${hexEncode(value)}`)
    return true
  })
  return seen
}

const configs = fc.record({
  seed: fc.nat(),
  later: fc.boolean(),
  cachePages: fc.constantFrom(64, 90, 400),
  keySpace: fc.constantFrom(5, 60, 300),
})

describe('paged engine', () => {
  it('equals a sorted map through concurrent updates, snapshots, checkpoints, resets and crashes', async () => {
    const numRuns = casesOf(25, 2000)
    await fc.assert(
      fc.property(configs, config => {
        const world = new World(config)
        let snapshots: { snapshot: EngineSnapshot; entries: string[] }[] = []
        for (let turn = 0; turn < 60; turn++) {
          const action = world.random.unit()
          const { engine } = world
          if (action < 0.6) world.update()
          else if (action < 0.75) world.check()
          else if (action < 0.82 && snapshots.length < 3) {
            const snapshot = world.wait<EngineSnapshot>(done => engine.snapshot(done))
            expect(snapshot.applied).toBe(world.applied)
            snapshots.push({ snapshot, entries: expected(world.model, undefined, undefined, false) })
          } else if (action < 0.9 && snapshots.length > 0) {
            const { snapshot, entries } = snapshots[0]!
            expect(world.wait<string[]>(done => snapshot.read(entriesOf, done))).toEqual(entries)
            expect([undefined, entries]).toContainEqual(snapshot.peek(entriesOf)?.value)
            if (world.random.chance(0.7)) {
              snapshot.release()
              snapshots.shift()
            }
          } else if (action < 0.97) world.checkpoint()
          else if (action < 0.99) world.crash()
          else world.reset()
          if (world.engine !== engine || action >= 0.99 || world.applied === 0) {
            for (const { snapshot } of snapshots) snapshot.release()
            snapshots = []
          }
        }
        for (const { snapshot } of snapshots) snapshot.release()
        world.settle()
        world.checkpoint()
        world.crash()
      }),
      // In this example, a queued read finds that its page was freed meanwhile.
      { numRuns, examples: [[{ seed: 2147483616, later: true, cachePages: 90, keySpace: 300 }]] },
    )
  }, 600_000)

  it('keeps snapshots whole while updates and a compaction move the pages that their copies hold', () => {
    const holds = vi.spyOn(PendingFrees.prototype, 'hold')
    for (const seed of seedsOf(3, 200)) {
      // Only where the file answers at once do copies hold extents.
      const world = new World({ seed, later: false, cachePages: 64, keySpace: 300 })
      const { engine, random } = world
      const checkpoint = (done: Done): void =>
        engine.checkpoint(Uint8Array.of(world.applied), durable => durable(undefined), done)
      const kept: { snapshot: EngineSnapshot; entries: string[] }[] = []
      for (let round = 0; round < 8; round++) {
        const snapshot = world.wait<EngineSnapshot>(done => engine.snapshot(done))
        kept.push({ snapshot, entries: expected(world.model, undefined, undefined, false) })
        for (let i = 0; i < 5; i++) world.update(false)
        world.wait<Compacted>(done =>
          engine.compact(
            next => {
              if (random.chance(0.3)) world.update(false)
              checkpoint(next)
            },
            done,
            { pagesPerRoundMax: 16, roundsMax: 6 },
          ),
        )
        for (const one of kept)
          expect(
            world.wait<string[]>(done => one.snapshot.read(entriesOf, done)),
            `seed ${seed}`,
          ).toEqual(one.entries)
        if (kept.length === 3) kept.splice(random.below(3), 1)[0]!.snapshot.release()
      }
      world.durable = [{ model: world.model, applied: world.applied }]
      world.crash()
    }
    const copiesMoved = holds.mock.calls.filter(([, isDead]) => isDead).length
    holds.mockRestore()
    expect(copiesMoved).toBeGreaterThan(0)
  }, 600_000)

  it('after a crash at any write or sync of a checkpoint, the state is the one before or after it', () => {
    const config: Config = { seed: 7, later: false, cachePages: 64, keySpace: 120 }
    const prepared = (powerAfter: number): World => {
      const world = new World(config)
      for (let i = 0; i < 40; i++) world.update(false)
      world.wait<void>(done =>
        world.engine.checkpoint(Uint8Array.of(world.applied), durable => durable(undefined), toResult(done)),
      )
      world.durable = [{ model: new Map(world.model), applied: world.applied }]
      for (let i = 0; i < 20; i++) world.update(false)
      world.durable.push({ model: new Map(world.model), applied: world.applied })
      world.pages.powerUntil = world.pages.operations + powerAfter
      return world
    }
    const begin = (world: World): void => {
      world.engine.checkpoint(
        Uint8Array.of(world.applied),
        durable => durable(undefined),
        () => {},
      )
      world.settle()
    }
    const whole = prepared(1e9)
    const start = whole.pages.operations
    begin(whole)
    const operations = whole.pages.operations - start
    expect(operations).toBeGreaterThan(20)
    const found = new Set<number>()
    for (let at = 1; at <= operations; at++) {
      const world = prepared(at)
      begin(world)
      world.crash()
      found.add(world.applied)
      // Nothing leaks: every page of the store is reachable, and the engine continues.
      world.update()
      world.check()
    }
    expect(found.size).toBe(2)
  })

  it('pitfall 10: a checkpoint takes effect only when the log is durable as far as it reaches', () => {
    for (const logged of [false, true]) {
      const world = new World({ seed: 11, later: false, cachePages: 64, keySpace: 60 })
      for (let i = 0; i < 20; i++) world.update(false)
      const { applied } = world
      let logDurable: Done | undefined
      let ended = false
      world.engine.checkpoint(
        Uint8Array.of(applied),
        done => {
          logDurable = done
        },
        () => {
          ended = true
        },
      )
      world.settle()
      if (logged) logDurable?.(undefined)
      world.settle()
      expect(ended).toBe(logged)
      world.durable.push({ model: new Map(world.model), applied })
      world.crash()
      expect(world.applied).toBe(logged ? applied : 0)
    }
  })

  it('pitfall 18: after a failed checkpoint, the next one fails with the same error', () => {
    const world = new World({ seed: 5, later: false, cachePages: 64, keySpace: 60 })
    for (let i = 0; i < 20; i++) world.update(false)
    world.pages.failSync = new HarmonyError('QUOTA', 'full')
    const heard: (string | undefined)[] = []
    const checkpoint = (): void =>
      world.engine.checkpoint(
        Uint8Array.of(1),
        durable => durable(undefined),
        error => heard.push(error?.code),
      )
    checkpoint()
    world.engine.whenIdle(checkpoint)
    world.settle()
    expect(heard).toEqual(['QUOTA', 'QUOTA'])
  })

  // A state of one unchanged page: the new state uses the same page number.
  for (const [keySpace, later] of [
    [2, 0],
    [60, 20],
  ] as const) {
    it(`reads of a snapshot of ${keySpace} keys fail with SNAPSHOT_TOO_OLD after a reset, and its release has no effect`, () => {
      const world = new World({ seed: 1, later: true, cachePages: 64, keySpace })
      for (let i = 0; i < 20; i++) world.update()
      const snapshot = world.wait<EngineSnapshot>(done => world.engine.snapshot(done))
      for (let i = 0; i < later; i++) world.update()
      expect(snapshot.peek(entriesOf)).toEqual({ value: world.wait<string[]>(done => snapshot.read(entriesOf, done)) })
      world.reset()
      expect(() => world.wait(done => snapshot.read(entriesOf, done))).toThrow(/no longer exists/)
      expect(snapshot.peek(entriesOf)).toBe(undefined)
      for (let i = 0; i < 20; i++) world.update()
      expect(snapshot.peek(entriesOf)).toBe(undefined)
      snapshot.release()
      expect(snapshot.peek(entriesOf)).toBe(undefined)
      for (let i = 0; i < 20; i++) world.update()
      world.check()
    })
  }

  it('peek loads what the file provides at once, unless it may use memory alone, and reports no damage', () => {
    for (const later of [false, true]) {
      const world = new World({ seed: 5, later, cachePages: 32, keySpace: 300 })
      // Without scans of the whole tree: one that has to wait needs all leaves in the cache.
      for (let i = 0; i < 60; i++) world.update(false)
      const { engine, pages, model } = world
      const gets = [...model.keys()].map(key => (view: View) => view.get(hexDecode(key)!))
      const peeks = (): unknown[] => gets.map(get => engine.peek(get)).filter(peeked => peeked !== undefined)
      expect(engine.inMemory(peeks).length).toBeLessThan(gets.length)
      if (later) expect(peeks().length).toBeLessThan(gets.length)
      else expect(peeks()).toEqual(gets.map(get => ({ value: world.wait(done => engine.read(get, done)) })))
      pages.read = (_, length, done) => done({ ok: true, value: new Uint8Array(length) })
      expect(peeks().length).toBeLessThan(gets.length)
      expect(() => gets.map(get => world.wait(done => engine.read(get, done)))).toThrow(/damaged/)
    }
  })

  it.each([
    ['replaces', Uint8Array.of(1)],
    ['deletes', undefined],
  ])('no reader sees an update before its index, if it %s a long value that is not in the cache', (_, value) => {
    const world = new World({ seed: 1, later: true, cachePages: 32, keySpace: 1 })
    const { engine } = world
    const write = (change: Change, between?: () => void) =>
      world.wait(
        done => engine.update(() => ({ changes: [change], result: 0 }), index(engine.applied + 1), done),
        between,
      )
    const [key, other] = [Uint8Array.of(0x10, 1), Uint8Array.of(0x10, 2)]
    write({ key, value: new Uint8Array(200_000) })
    write({ key: other, value: new Uint8Array(200_000) })
    const seen = new Set<string>()
    const look = (state: { readonly applied: number }) => (view: View) =>
      seen.add(`${view.get(key)?.length} at ${state.applied}`)
    const snapshots: EngineSnapshot[] = []
    write({ key, value }, () => {
      if (engine.applied === 3) return
      engine.peek(look(engine))
      engine.read(look(engine), () => {})
      engine.snapshot(taken => taken.ok && snapshots.push(taken.value))
    })
    expect(snapshots.length).toBeGreaterThan(0)
    for (const snapshot of snapshots) world.wait(done => snapshot.read(look(snapshot), done))
    seen.delete('200000 at 2')
    expect([...seen]).toEqual([`${value?.length} at 3`])
  })

  it('an update that is running during a reset fails with CLOSED and leaves no trace', () => {
    const world = new World({ seed: 3, later: true, cachePages: 64, keySpace: 300 })
    for (let i = 0; i < 60; i++) world.update()
    let outcome: Result<void> | undefined
    const changes = Array.from({ length: 60 }, () => ({ key: world.key(), value: new Uint8Array(40) }))
    world.engine.update(
      () => ({ changes, result: undefined }),
      index(world.applied + 1),
      result => {
        outcome = result
      },
    )
    expect(outcome).toBeUndefined()
    world.reset()
    world.settle()
    expect(outcome).toMatchObject({ ok: false, error: { code: 'CLOSED' } })
    expect(world.wait<string[]>(done => world.engine.read(entriesOf, done))).toEqual([])
    world.update()
    world.check()
  })

  it('decodes any metadata to a value or a typed error', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), bytes => {
        const result = decodeMeta(bytes)
        expect(result.ok || ['CORRUPT', 'VERSION_MISMATCH'].includes(result.error.code)).toBe(true)
      }),
    )
  })
})

const toResult =
  (done: Completion<void>) =>
  (error: HarmonyError | undefined): void =>
    done(error === undefined ? { ok: true, value: undefined } : { ok: false, error })
