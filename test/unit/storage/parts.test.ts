/**
 * Several groups in one tree, each compared with an engine in memory of its own: tiny pages and
 * caches, slow reads, updates of all groups at once, states that are replaced, removed groups,
 * checkpoints and crashes.
 */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { hexEncode } from '../../../src/base/hex.ts'
import { groupId, index, lsn } from '../../../src/base/ids.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import type { Change, EngineSnapshot, GroupEngine, View } from '../../../src/engine/storage/engine.ts'
import { MemoryEngine } from '../../../src/engine/storage/memory-engine.ts'
import { openPagedEngine } from '../../../src/engine/storage/open-paged-engine.ts'
import type { PagedEngine } from '../../../src/engine/storage/paged-engine.ts'
import { findLeftovers, logStartRow, PartEngine, readParts } from '../../../src/engine/storage/parts.ts'
import type { Completion, Result } from '../../../src/platform.ts'
import { casesOf } from '../../support/seeds.ts'
import { entryOf, randomBytes, run as readNow } from './engine-kit.ts'
import { mustOpenStore, TestPages } from './store-kit.ts'

interface Config {
  readonly seed: number
  readonly later: boolean
  readonly cachePages: number
  readonly keySpace: number
}

const entriesOf = (view: View): string[] => {
  const seen: string[] = []
  view.scan(undefined, undefined, false, row => {
    const [key, value] = entryOf(row)
    seen.push(`${hexEncode(key)}=${hexEncode(value)}`)
    return true
  })
  return seen
}

interface State {
  readonly applied: number
  readonly entries: readonly string[]
}

/** One group: its engine, and a model that gets the same calls. */
class Group {
  readonly number: number
  readonly engine: GroupEngine
  model = new MemoryEngine()
  applied = 0
  busy = false
  /** Its state is being replaced, and the old one is gone. */
  hollow = false

  constructor(number: number, engine: GroupEngine, state: State | undefined) {
    this.number = number
    this.engine = engine
    if (state === undefined) return
    this.applied = state.applied
    const changes = state.entries.map(entry => {
      const [key, value] = entry.split('=') as [string, string]
      return { key: Uint8Array.from(Buffer.from(key, 'hex')), value: Uint8Array.from(Buffer.from(value, 'hex')) }
    })
    if (this.applied > 0) this.commit(changes)
  }

  commit(changes: readonly Change[]): void {
    this.model.update(
      () => ({ changes, result: undefined }),
      index(this.applied),
      () => {},
    )
  }

  get entries(): string[] {
    return readNow(this.model, entriesOf)
  }
}

class World {
  readonly random: SeededRandom
  readonly config: Config
  pages: TestPages
  due: (() => void)[] = []
  engine: PagedEngine
  groups: Group[] = []
  /** What a crash may leave, by group. */
  durable: ReadonlyMap<number, State>[] = [new Map([[0, { applied: 0, entries: [] }]])]
  created = 0
  private time = 0

  constructor(config: Config) {
    this.config = config
    this.random = seededRandom(config.seed)
    this.pages = new TestPages({ pageBytes: 512, later: config.later })
    this.engine = this.open()
  }

  private open(): PagedEngine {
    this.due = []
    const clock = {
      now: () => ++this.time,
      after: (_ms: number, run: () => void) => {
        this.due.push(run)
        return () => {}
      },
    }
    const opened = mustOpenStore(this.pages)
    const engine = this.wait<PagedEngine>(done =>
      openPagedEngine({ opened, cacheBytes: this.config.cachePages * 512, clock }, done),
    )
    const { parts } = this.wait<Parameters<Parameters<typeof readParts>[1]>[0] extends Result<infer T> ? T : never>(
      done => readParts(engine, done),
    )
    const found = [0, ...parts.map(({ group }) => group)]
    const state = this.durable.find(
      states =>
        states.get(0)?.applied === engine.applied &&
        states.size === found.length &&
        parts.every(({ group, applied }) => states.get(group)?.applied === applied),
    )
    expect(state, `groups ${found}`).toBeDefined()
    this.durable = [state!]
    this.groups = [new Group(0, engine, state!.get(0))]
    const sweeper = engine.share()
    for (const part of parts) {
      const { group } = part
      expect(part.metadata).toEqual(Uint8Array.of(group, part.applied & 0xff))
      this.groups.push(new Group(group, new PartEngine(group, engine, sweeper, part), state!.get(group)))
    }
    const isNeeded = (group: number, turn: number): boolean =>
      parts.some(part => part.group === group && part.turn === turn)
    const leftovers = this.wait<readonly Parameters<typeof sweeper.delete>[0][]>(done =>
      findLeftovers(engine, isNeeded, done),
    )
    for (const range of leftovers) sweeper.delete(range)
    return engine
  }

  turn(): void {
    if (this.random.chance(0.5)) this.pages.settle(1)
    else this.due.shift()?.()
  }

  wait<T>(start: (done: Completion<T>) => void): T {
    let outcome: Result<T> | undefined
    start(result => {
      outcome = result
    })
    for (let turns = 0; outcome === undefined && turns < 200_000; turns++) this.turn()
    if (outcome === undefined) throw new Error('it does not complete')
    if (!outcome.ok) throw outcome.error
    return outcome.value
  }

  private changes(): Change[] {
    const count = this.random.below(this.random.chance(0.1) ? 100 : 8)
    return Array.from({ length: count }, () => ({
      key: Uint8Array.of(0x10, this.random.below(this.config.keySpace), ...new Uint8Array(this.random.below(3))),
      value: this.random.chance(0.3) ? undefined : randomBytes(this.random, this.random.chance(0.05) ? 3000 : 60),
    }))
  }

  create(): void {
    const number = ++this.created
    this.groups.push(
      new Group(number, new PartEngine(groupId(number), this.engine, this.engine.share(), undefined), undefined),
    )
  }

  remove(): void {
    const at = 1 + this.random.below(Math.max(1, this.groups.length - 1))
    const group = this.groups[at]
    if (group === undefined || group.busy) return
    this.groups.splice(at, 1)
    ;(group.engine as PartEngine).remove(error => expect(error).toBeUndefined())
  }

  update(group: Group): void {
    const changes = this.changes()
    group.busy = true
    group.engine.update(
      view => ({ changes, result: entriesOf(view) }),
      index(group.applied + 1),
      result => {
        if (!result.ok) throw result.error
        expect(result.value).toEqual(group.entries)
        group.applied++
        group.commit(changes)
        group.busy = false
      },
    )
  }

  /** As when a snapshot from another peer is installed. */
  replace(group: Group): void {
    const rows = new Map<string, Change>()
    for (const change of this.changes()) {
      if (change.value !== undefined) rows.set(hexEncode(change.key), change)
    }
    const left = [...rows.keys()].sort().map(key => rows.get(key)!)
    const all = [...left]
    group.busy = true
    group.hollow = !group.engine.loadsBeside
    const next = (): void => {
      if (left.length > 0) {
        group.engine.load(left.splice(0, 3), error => {
          expect(error).toBeUndefined()
          next()
        })
        return
      }
      group.engine.update(
        () => ({ changes: [], result: undefined }),
        index(group.applied + 5),
        result => {
          if (!result.ok) throw result.error
          group.model = new MemoryEngine()
          group.applied += 5
          group.commit(all)
          group.busy = false
          group.hollow = false
        },
      )
    }
    const begin = (): void => {
      group.engine.reset(true)
      next()
    }
    if (group.hollow) this.engine.whenIdle(begin)
    else begin()
  }

  read(group: Group): void {
    // Reads wait until the state of group 0 is complete; the state of others stays until then.
    const states = [group.entries]
    const before = group.applied
    group.engine.read(entriesOf, result => {
      if (!result.ok) throw result.error
      states.push(group.entries)
      // The engine may be one step ahead of its owner, which is told after it.
      if (!group.busy && group.applied === before) expect(states).toContainEqual(result.value)
    })
  }

  checkpoint(): void {
    if (this.engine.checkpointing || this.groups.some(group => group.hollow)) return
    // A replica that loads a state can still describe its old one.
    if (this.groups.some(group => group.busy)) return
    const state = new Map(this.groups.map(({ number, applied, entries }) => [number, { applied, entries }]))
    this.durable.push(state)
    const metadataRows = this.groups.slice(1).map(({ number, applied, engine }) => {
      return (engine as PartEngine).metadataRow(Uint8Array.of(number, applied & 0xff))
    })
    this.engine.checkpoint(
      Uint8Array.of(0),
      durable => durable(undefined),
      error => {
        expect(error).toBeUndefined()
        this.durable = this.durable.slice(this.durable.indexOf(state))
      },
      [logStartRow(lsn(7)), ...metadataRows],
    )
  }

  crash(): void {
    this.pages = this.pages.crashed(this.random)
    this.engine = this.open()
    this.check()
  }

  quiet(): void {
    const isActive = (): boolean =>
      this.due.length > 0 || this.engine.checkpointing || this.groups.some(({ busy }) => busy)
    for (let i = 0; i < 200_000 && isActive(); i++) this.turn()
  }

  check(): void {
    this.quiet()
    for (const group of this.groups) {
      const { engine, model, entries } = group
      expect(this.wait<string[]>(done => engine.read(entriesOf, done))).toEqual(entries)
      const { keys, bytes } = model.status()
      expect(engine.status()).toMatchObject({ keys, bytes })
      const probe = Uint8Array.of(0x10, this.random.below(this.config.keySpace))
      const [low, high] = this.random.chance(0.5) ? [probe, undefined] : [undefined, probe]
      for (const reverse of [false, true]) {
        const some = (view: View): (string | undefined)[] => {
          const found: (string | undefined)[] = [view.get(probe)?.join(), view.find(probe) && 'found']
          view.scan(low, high, reverse, row => {
            found.push(hexEncode(entryOf(row)[0]))
            return found.length < 9
          })
          return found
        }
        expect(this.wait(done => engine.read(some, done))).toEqual(readNow(model, some))
      }
    }
  }

  /** Rows that no group needs are gone. */
  checkSwept(): void {
    this.quiet()
    // The sweeper may wait for a page.
    for (let i = 0; i < 200_000 && (this.pages.isBusy || this.due.length > 0); i++) this.turn()
    const used = (group: number): boolean => this.groups.some(({ number }) => number === group)
    const left = this.wait<readonly unknown[]>(done => findLeftovers(this.engine, used, done))
    expect(left).toEqual([])
  }
}

const configs = fc.record({
  seed: fc.nat(),
  later: fc.boolean(),
  cachePages: fc.constantFrom(64, 90, 400),
  keySpace: fc.constantFrom(5, 60, 200),
})

it('each group has its own state through updates, replacements, removals, checkpoints and crashes', async () => {
  await fc.assert(
    fc.property(configs, config => {
      const world = new World(config)
      const { random } = world
      let snapshots: { readonly snapshot: EngineSnapshot; readonly entries: string[] }[] = []
      for (let step = 0; step < 150; step++) {
        const group = random.pick(world.groups)
        const action = random.unit()
        if (action < 0.4 && !group.busy) world.update(group)
        else if (action < 0.6) world.read(group)
        else if (action < 0.64 && !group.busy) world.replace(group)
        else if (action < 0.7 && world.groups.length < 5) world.create()
        else if (action < 0.71) world.remove()
        else if (action < 0.75) world.checkpoint()
        else if (action < 0.77 && !group.busy && group.number > 0) {
          const snapshot = world.wait<EngineSnapshot>(done => group.engine.snapshot(done))
          if (!group.busy) snapshots.push({ snapshot, entries: group.entries })
        } else if (action < 0.8 && snapshots.length > 0) {
          const { snapshot, entries } = snapshots.shift()!
          expect(world.wait<string[]>(done => snapshot.read(entriesOf, done))).toEqual(entries)
          snapshot.release()
        } else if (action < 0.805) {
          world.crash()
          snapshots = []
        } else if (action < 0.82) world.check()
        else for (let i = random.below(20); i > 0; i--) world.turn()
      }
      for (const { snapshot } of snapshots) snapshot.release()
      world.check()
      world.checkpoint()
      world.checkSwept()
      world.crash()
      world.checkSwept()
    }),
    // In the example, the sweeper still waits for a page when all else has ended.
    { numRuns: casesOf(12, 1000) + 1, examples: [[{ seed: 1564416965, later: true, cachePages: 64, keySpace: 60 }]] },
  )
})
