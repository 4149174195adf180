/**
 * Compares past versions with a model that keeps every state: tiny pages, a tiny cache, slow reads,
 * merges and deletions of runs in the background, checkpoints, resets and crashes.
 */

import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { keySuccessor } from '../../../src/base/bytes.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { index, type Timestamp, timestamp } from '../../../src/base/ids.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { ViewAt, versionsOf } from '../../../src/engine/raft-group/past.ts'
import { StoredValues } from '../../../src/engine/raft-group/stored-values.ts'
import { timestampOf } from '../../../src/engine/raft-group/versioned.ts'
import { TreeVerification } from '../../../src/engine/storage/btree/verify.ts'
import { BTree } from '../../../src/engine/storage/btree.ts'
import { BufferPool } from '../../../src/engine/storage/buffer-pool/buffer-pool.ts'
import type { Change, View } from '../../../src/engine/storage/engine.ts'
import { decodeMeta } from '../../../src/engine/storage/meta.ts'
import { readRuns } from '../../../src/engine/storage/mvcc/mvcc.ts'
import { HistoryVerification } from '../../../src/engine/storage/mvcc/verify.ts'
import { openPagedEngine } from '../../../src/engine/storage/open-paged-engine.ts'
import type { PagedEngine } from '../../../src/engine/storage/paged-engine.ts'
import type { Completion, Result } from '../../../src/platform.ts'
import { casesOf } from '../../support/seeds.ts'
import { applyTo, entryOf, expected, type Model, randomBytes } from './engine-kit.ts'
import { mustOpenStore, TestPages } from './store-kit.ts'

interface Config {
  readonly seed: number
  /** Reads take time. */
  readonly later: boolean
  readonly cachePages: number
  readonly keySpace: number
  readonly historyBytes: number
}

interface State {
  readonly at: number
  readonly model: Model
}

class World {
  readonly random: SeededRandom
  readonly config: Config
  pages: TestPages
  engine: PagedEngine
  applied = 0
  /** One for each commit, and the one before the first. */
  states: State[] = [{ at: 0, model: new Map() }]
  /** Which of them the last checkpoint has. */
  durable = 0
  deleted = 0
  private timers: (() => void)[] = []

  constructor(config: Config) {
    this.config = config
    this.random = seededRandom(config.seed)
    this.pages = new TestPages({ pageBytes: 512, later: config.later })
    this.engine = this.open()
  }

  open({ historyBytes }: { readonly historyBytes?: number | undefined } = this.config): PagedEngine {
    this.timers = []
    const after = (_ms: number, run: () => void) => {
      this.timers.push(run)
      return () => {}
    }
    const options = { opened: mustOpenStore(this.pages), cacheBytes: this.config.cachePages * 512, historyBytes }
    const engine = this.wait<PagedEngine>(done => openPagedEngine({ ...options, clock: { now: () => 0, after } }, done))
    engine.restored(this.states.at(-1)!.at)
    return engine
  }

  turn(): void {
    if (this.random.chance(0.5)) this.pages.settle(1)
    else this.timers.shift()?.()
  }

  wait<T>(start: (done: Completion<T>) => void): T {
    let outcome: Result<T> | undefined
    start(result => {
      outcome = result
    })
    for (let turns = 0; outcome === undefined && turns < 100_000; turns++) this.turn()
    if (outcome === undefined) throw new Error('it does not complete')
    if (!outcome.ok) throw outcome.error
    return outcome.value
  }

  key(): Uint8Array {
    const n = this.random.below(this.config.keySpace)
    // Some keys are the beginning of others.
    const tail = n % 11 === 0 ? new Uint8Array(150).fill(0x20) : new Uint8Array(n % 4).fill(0x10 + n)
    return new Uint8Array([0x10, n % 5, ...tail])
  }

  commit(): void {
    const values = new StoredValues()
    const changes: Change[] = []
    const { applied, states } = this
    let { at, model } = states.at(-1)!
    for (let commits = 1 + this.random.below(3); commits > 0; commits--) {
      at += 1 + this.random.below(3)
      const own = Array.from({ length: this.random.below(this.random.chance(0.05) ? 80 : 5) }, (): Change => {
        // Encoded values are never empty.
        const bytes = new Uint8Array([7, ...randomBytes(this.random, this.random.chance(0.05) ? 3000 : 60)])
        return { key: this.key(), value: this.random.chance(0.3) ? undefined : values.make(timestamp(at), bytes), at }
      })
      model = new Map(model)
      applyTo(model, own)
      states.push({ at, model })
      changes.push(...own)
    }
    this.applied = applied + 1
    this.wait(done => this.engine.update(() => ({ changes, result: undefined }), index(this.applied), done))
  }

  checkpoint(): void {
    const { length } = this.states
    this.wait(done =>
      this.engine.checkpoint(
        new Uint8Array([this.applied]),
        next => next(undefined),
        error => done(error === undefined ? { ok: true, value: undefined } : { ok: false, error }),
      ),
    )
    this.durable = length - 1
  }

  read<T>(operation: (view: View) => T): T {
    return this.wait(done => this.engine.read(operation, done))
  }

  /** The horizon. It may move during a read, because runs are deleted in the background. */
  get from(): number {
    return this.engine.status().history!.from
  }

  compare(): void {
    const { random, states } = this
    const { at } = states[random.below(states.length)]!
    const moment = timestamp(at + random.below(2))
    const state = states.filter(one => one.at <= moment).at(-1)!
    const isKept = moment >= this.from
    const error = errorOf(() => this.compareWith(state, moment))
    if (error === undefined && isKept) return
    this.deleted++
    expect(error).toBe('SNAPSHOT_TOO_OLD')
    expect(moment).toBeLessThan(this.from)
  }

  private compareWith(state: State, moment: Timestamp): void {
    const { random } = this
    const key = this.key()
    const value = this.read(view => new ViewAt(view, moment).get(key))
    expect(value && hexEncode(value)).toBe(state.model.get(hexEncode(key)))
    const [low, high] = [random.chance(0.5) ? undefined : this.key(), random.chance(0.5) ? undefined : this.key()]
    const [reverse, limit] = [random.chance(0.5), random.chance(0.5) ? 1 + random.below(10) : 1000]
    const seen: string[] = []
    let [begin, end] = [low, high]
    for (let goesOn = true; goesOn;) {
      const part = this.read(view => {
        const rows: string[] = []
        const past = new ViewAt(view, moment)
        past.scan(begin, end, reverse, row => {
          rows.push(
            entryOf(row)
              .map(part => hexEncode(part))
              .join('='),
          )
          return seen.length + rows.length < limit
        })
        return { rows, last: past.stoppedAfter }
      })
      seen.push(...part.rows)
      goesOn = part.last !== undefined
      if (reverse) end = part.last
      else begin = part.last && keySuccessor(part.last)
    }
    expect(seen).toEqual(expected(state.model, low, high, reverse, limit))
  }

  /** All changes of a key that the history has, read in parts. */
  compareVersions(): void {
    const key = this.key()
    const changes: string[] = []
    let before: string | undefined
    for (const { at, model } of this.states) {
      const value = model.get(hexEncode(key))
      if (value !== before) changes.push(`${at} ${value?.slice(18) ?? 'deleted'}`)
      before = value
    }
    const seen: string[] = []
    let last: number | undefined
    for (let more = true; more;) {
      const limit = seen.length + 1 + this.random.below(4)
      more = false
      const part = this.read(view => {
        const found: [number, string][] = []
        versionsOf(view, key, last === undefined ? undefined : timestamp(last), (at, value, low, high) => {
          found.push([at, low === high ? 'deleted' : hexEncode(value, low, high)])
          return seen.length + found.length < limit
        })
        return found
      })
      for (const [at, value] of part) seen.push(`${at} ${value}`)
      last = part.at(-1)?.[0]
      more = part.length > 0
    }
    changes.reverse()
    expect(changes.slice(0, seen.length)).toEqual(seen)
    // What is missing was superseded before the horizon.
    const missing = changes[seen.length]
    if (missing !== undefined) expect(Number(missing.split(' ')[0])).toBeLessThanOrEqual(this.from)
  }

  /** Every page of the last checkpoint belongs to the tree or to one run. */
  verify(): void {
    const { store, checkpoint } = mustOpenStore(this.pages)
    if (checkpoint === undefined) return
    const meta = decodeMeta(checkpoint.meta)
    if (!meta.ok) throw meta.error
    const { root, history } = meta.value
    const pool = new BufferPool({ source: store, frames: 4000 })
    const tree = new BTree({ pool, source: store, root })
    const through = <T>(run: () => T): T => {
      for (;;) {
        try {
          return run()
        } catch (error) {
          if (error !== pool.miss) throw error
          pool.load(pool.miss.page, () => {})
          this.pages.settle()
        }
      }
    }
    const present = through(() => new TreeVerification(tree.core).run())
    expect(present.problems).toEqual([])
    const pages = new Set(present.pages)
    if (history !== undefined) {
      const verification = new HistoryVerification(
        tree.core,
        through(() => readRuns(tree.core, history)),
        timestampOf,
      )
      const past = through(() => verification.run())
      expect(past.problems).toEqual([])
      for (const page of past.pages) {
        expect(pages.has(page)).toBe(false)
        pages.add(page)
      }
    }
    const stored = new Set<number>()
    store.forEachPage(page => stored.add(page))
    expect(stored).toEqual(pages)
  }

  crash(): void {
    this.pages = this.pages.crashed(this.random)
    this.verify()
    this.states.length = this.durable + 1
    this.engine = this.open()
    this.applied = this.engine.applied
  }
}

function errorOf(run: () => unknown): string | undefined {
  try {
    run()
  } catch (error) {
    if (isHarmonyError(error)) return error.code
    throw error
  }
  return undefined
}

const config = fc.record<Config>({
  seed: fc.integer(),
  later: fc.boolean(),
  cachePages: fc.constantFrom(150, 1000),
  keySpace: fc.constantFrom(3, 40, 300),
  historyBytes: fc.constantFrom(64 * 1024, 1024 * 1024),
})

describe('history', () => {
  it('equals a model that keeps every state, through merges, deletions, checkpoints and crashes', async () => {
    let deleted = 0
    await fc.assert(
      fc.property(config, given => {
        const world = new World(given)
        const steps = 100 + world.random.below(200)
        for (let step = 0; step < steps; step++) {
          world.commit()
          if (world.random.chance(0.1)) world.checkpoint()
          if (world.random.chance(0.3)) world.compare()
          if (world.random.chance(0.3)) world.compareVersions()
          if (world.random.chance(0.01)) world.crash()
        }
        world.checkpoint()
        world.crash()
        for (let i = 0; i < 20; i++) world.compare()
        deleted += world.deleted
      }),
      { numRuns: casesOf(6) },
    )
    expect(deleted).toBeGreaterThan(0)
  })

  it('gives up a merge whose oldest run has to be deleted', () => {
    const world = new World({ seed: 7, later: false, cachePages: 1000, keySpace: 300, historyBytes: 1024 * 1024 })
    // No timer runs meanwhile, so the first merge is still under way when its runs are deleted.
    for (let i = 0; i < 250; i++) {
      world.commit()
      world.checkpoint()
    }
    expect(world.from).toBeGreaterThan(0)
    for (let i = 0; i < 1000; i++) world.turn()
    world.commit()
    world.checkpoint()
    world.crash()
    for (let i = 0; i < 20; i++) world.compare()
  })

  it('costs the metadata nothing without a history, and opening without it deletes the runs', () => {
    const world = new World({ seed: 7, later: false, cachePages: 200, keySpace: 40, historyBytes: 1024 * 1024 })
    const formatOf = (): number => mustOpenStore(world.pages).checkpoint!.meta[0]!
    const reopened = (historyBytes: number | undefined): void => {
      world.pages = world.pages.crashed(world.random)
      world.engine = world.open({ historyBytes })
    }
    for (let i = 0; i < 50; i++) world.commit()
    world.checkpoint()
    expect(formatOf()).toBe(2)
    const { from, bytes } = world.engine.status().history!
    expect(bytes).toBeGreaterThan(0)
    reopened(Number.POSITIVE_INFINITY)
    expect(world.engine.status().history).toEqual({ from, bytes })
    world.commit()
    world.checkpoint()
    expect(formatOf()).toBe(2)
    world.compare()
    reopened(0)
    expect(world.engine.status().history).toBeUndefined()
    expect(errorOf(() => world.read(view => new ViewAt(view, timestamp(1))))).toBe('VALIDATION')
    world.commit()
    world.checkpoint()
    expect(formatOf()).toBe(1)
    world.verify()
    reopened(undefined)
    expect(world.engine.status().history).toBeUndefined()
  })

  it('overwriting one key takes the budget and no more', () => {
    const historyBytes = 128 * 1024
    const world = new World({ seed: 3, later: false, cachePages: 100, keySpace: 1, historyBytes })
    let most = 0
    for (let i = 0; i < 1500; i++) {
      world.commit()
      if (i % 100 === 99) world.checkpoint()
      most = Math.max(most, world.engine.status().history!.bytes)
    }
    expect(most).toBeGreaterThan(historyBytes / 2)
    // A commit may add some long values at once.
    expect(most).toBeLessThan(historyBytes + 40_000)
    for (let i = 0; i < 50; i++) world.compare()
    world.verify()
  })
})
