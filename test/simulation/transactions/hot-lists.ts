/**
 * Hot lists: three voters and the tabs of a browser write the same few keys, much faster than one
 * commit for each round trip. Meanwhile links are cut, leadership is transferred, and the browser's
 * worker or holder dies. `hot-calls.ts` has the calls, and `hot-laws.ts` what must hold for them.
 */
import { expect } from 'vitest'
import { type SimulatedCluster, simulate } from '../../../platform/simulation/entry.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { createDatabase } from '../../../src/index.ts'
import { SimulatedBrowser, type SimulatedTab } from '../../../tools/runs/workloads/tabs/browser.ts'
import { seedsOf } from '../../support/seeds.ts'
import { advanceUntil, sleepIn } from '../../support/virtual-time.ts'
import type { Scenes } from '../scenes.ts'
import { room } from '../tabs/shared-tabs-setup.ts'
import {
  accounts,
  board,
  type Cell,
  collections,
  Declined,
  drawErrand,
  type Errand,
  firstCell,
  type HotDatabase,
  keyOf,
  perform,
  type Run,
  type Subject,
} from './hot-calls.ts'
import { type End, type HotCall, violationsIn } from './hot-laws.ts'

const faults = ['cut leader', 'cut caller', 'hand-over', 'worker crash', 'holder killed'] as const
type Fault = (typeof faults)[number]

interface HotPlan {
  readonly subjects: readonly Subject[]
  readonly listCount: number
  readonly callsPerSecond: number
  readonly roundTripMs: number
  /** The calls come in bursts, so that fast ones also meet the end of a fault. */
  readonly bursts: number
  readonly callsPerBurst: number
  /** So many calls are made at the same moment, so that they queue in a leader's line. */
  readonly callsAtOnce: number
  /** This device makes `busyShare` of the calls, and any device the rest. */
  readonly busy: 'leader' | 'follower' | 'browser'
  readonly busyShare: number
  /** In each burst, the device that leads at its start is the busy one. */
  readonly followsLeader?: true
  /** One for each burst, as far as they last. None: a calm run. */
  readonly faults: readonly Fault[]
  /** Changes each errand that is drawn, for example to leave a kind of call out. */
  readonly adapt?: (errand: Errand) => Errand
}

/** Of the calls on cells. The plain writes of `count` and `clock` are not counted. */
interface HotCounts {
  readonly calls: number
  /** Resolved after a write. This includes the repeats of an idempotency key. */
  readonly committed: number
  /** The function has only read, thrown or aborted, and its caller has got that. */
  readonly answered: number
  /** By a bound or a version, as intended. */
  readonly refused: number
  readonly failed: Readonly<Record<string, number>>
  /** Their tab was killed. */
  readonly orphaned: number
  readonly runs: number
  /** How long each call took, the shortest first. */
  readonly roundTrips: readonly number[]
}

/** After the last fault. Without a time limit, the calls of a burst may commit one by one. */
const drainMsMax = 180_000

function drawPlan(seed: number): HotPlan {
  const random = seededRandom(`${seed}/hot plan`)
  const mixes: Subject[][] = [['lists', 'document', 'accounts'], ['lists'], ['accounts'], ['document']]
  return {
    // Consecutive seeds take turns in these two, so that a few of them cover all.
    subjects: mixes[seed % mixes.length]!,
    busy: (['leader', 'follower', 'browser'] as const)[seed % 3]!,
    listCount: random.between(1, 3),
    callsPerSecond: random.pick([20, 50, 200]),
    roundTripMs: random.pick([40, 70, 100]),
    bursts: 3,
    callsPerBurst: 40,
    callsAtOnce: 1,
    busyShare: random.pick([0.3, 0.8, 0.95]),
    faults: random.shuffle([...faults]),
  }
}

interface Handle {
  readonly db: HotDatabase
  /** Its name in the network. */
  readonly device: string
  readonly tab?: SimulatedTab
}

class HotRoom {
  private readonly plan: HotPlan
  private readonly cluster: SimulatedCluster
  private readonly random: SeededRandom
  private readonly browser: SimulatedBrowser
  private readonly lists: readonly string[]
  private handles: Handle[] = []
  private readonly calls: HotCall[] = []
  /** The calls that have not ended. */
  private readonly open = new Map<HotCall, { readonly handle: Handle; readonly beganMs: number }>()
  private readonly roundTrips: number[] = []
  private readonly adds = { made: 0, added: 0, denied: 0 }
  private events = 0
  private runs = 0

  constructor(seed: number, plan: HotPlan) {
    this.plan = plan
    this.cluster = simulate(`${seed}/hot lists`)
    this.random = seededRandom(`${seed}/hot calls`)
    this.browser = new SimulatedBrowser(this.cluster, 'browser')
    this.lists = Array.from({ length: plan.listCount }, (_, n) => `list ${n}`)
  }

  async run(): Promise<{ violations: string[]; counts: HotCounts }> {
    const { cluster, plan, calls, adds } = this
    try {
      await this.setUp()
      const first = this.deviceOf(plan.busy)
      for (let n = 0; n < plan.bursts; n++)
        await this.burst(plan.followsLeader ? this.deviceOf('leader') : first, plan.faults[n])
      const endMs = cluster.nowMs + drainMsMax
      await advanceUntil(cluster, () => this.open.size === 0 || cluster.nowMs >= endMs, Infinity, 100)
      // An `add` that succeeds after the last read has begun may be missing from it.
      const { added } = adds
      const { last, count } = await cluster.run(this.readLast())
      const maybeAdded = adds.made - added - adds.denied
      const violations = violationsIn({ calls, last, count: { last: count, added, maybeAdded } })
      return { violations, counts: this.counts() }
    } finally {
      this.browser.dispose()
    }
  }

  private async setUp(): Promise<void> {
    const { cluster, plan } = this
    for (const name of ['p0', 'p1', 'p2']) {
      const peer = cluster.peer(name, { collections })
      this.handles.push({ db: await peer.open(), device: name })
      await peer.join(room)
    }
    const [{ db }] = await cluster.run(Promise.all([this.openTab(), this.openTab()]))
    await cluster.run(db.cluster.join({ ...room, role: 'learner' }))
    await cluster.run(
      db.transaction(async tx => {
        for (const cell of [...this.lists, ...accounts]) tx.put(keyOf(cell), firstCell)
        await tx.collections.boards.insert({ id: board, ...firstCell })
        tx.put('count', 0)
      }),
    )
    // A message passes the lines of both its ends.
    for (const { device } of this.handles) cluster.shape(device, { roundTripMs: plan.roundTripMs / 2 })
    await cluster.advance(2000)
  }

  private async openTab(): Promise<Handle> {
    const tab = this.browser.open()
    const layers = { collections: collectionLayer(collections), random: tab.process.platform.random }
    const handle = { db: createDatabase(await tab.opened, undefined, layers), device: this.browser.name, tab }
    this.handles.push(handle)
    return handle
  }

  private deviceOf(role: HotPlan['busy']): string {
    if (role === 'browser') return this.browser.name
    return (this.handles.find(({ db }) => db.cluster.status().role === role) ?? this.handles[0]!).device
  }

  private async burst(busy: string, fault: Fault | undefined): Promise<void> {
    const { cluster, plan, random } = this
    const faultAt = random.between(plan.callsPerBurst >> 2, plan.callsPerBurst - 1)
    let healed: Promise<unknown> = Promise.resolve()
    for (let n = 0; n < plan.callsPerBurst; n++) {
      if (n === faultAt && fault !== undefined) healed = this.inflict(fault, busy)
      const isBusy = random.chance(plan.busyShare)
      this.callFrom(random.pick(this.handles.filter(({ device }) => !isBusy || device === busy)))
      if ((n + 1) % plan.callsAtOnce === 0)
        await cluster.advance((2000 * random.unit() * plan.callsAtOnce) / plan.callsPerSecond)
    }
    await cluster.run(healed)
    await cluster.advance(random.below(3000))
  }

  /** Resolves when the fault is over. */
  private async inflict(fault: Fault, busy: string): Promise<unknown> {
    const { cluster, browser, random } = this
    const leader = this.deviceOf('leader')
    switch (fault) {
      case 'cut leader':
      case 'cut caller':
        cluster.isolate(fault === 'cut leader' ? leader : busy)
        await sleepIn(cluster, random.between(200, 5000))
        return cluster.heal()
      case 'hand-over': {
        const { db } = this.handles.find(({ device }) => device === leader)!
        // An earlier fault may have left the room without a leader.
        return db.cluster.transferLeadership().catch(() => {})
      }
      case 'worker crash':
        return browser.crashWorker(random.pick(['lost', 'kept']))
      case 'holder killed': {
        const { holder } = browser
        if (holder === undefined) return
        browser.kill(holder)
        this.handles = this.handles.filter(({ tab }) => tab !== holder)
        for (const [call, { handle }] of this.open) if (handle.tab === holder) this.end(call, { type: 'orphaned' })
        return this.openTab()
      }
    }
  }

  private callFrom(handle: Handle): void {
    const { random, calls } = this
    if (random.chance(0.1)) this.writePlainly(random.pick(this.handles).db)
    const keyed = calls.filter(({ errand }) => errand.options.idempotencyKey !== undefined)
    if (keyed.length > 0 && random.chance(0.05)) return this.begin(handle, random.pick(keyed.slice(-3)).errand)
    const drawn = drawErrand(random, random.pick(this.plan.subjects), this.lists, calls.length)
    const errand = this.plan.adapt?.(drawn) ?? drawn
    this.begin(handle, errand)
    // A repeat is answered with the version of the first call. Only right behind that call does a
    // hot key still have this version, with a value that is not the repeat's.
    if (errand.options.idempotencyKey !== undefined && random.chance(0.5)) this.begin(handle, errand)
  }

  private writePlainly(db: HotDatabase): void {
    const { adds } = this
    if (this.random.chance(0.5)) return void db.put('clock', this.events).catch(() => {})
    adds.made++
    db.add('count', 1).then(
      () => adds.added++,
      error => error.maybeCommitted || adds.denied++,
    )
  }

  private begin(handle: Handle, errand: Errand): void {
    const { cluster } = this
    const call: HotCall = { errand, runs: [], began: this.events++ }
    this.calls.push(call)
    this.open.set(call, { handle, beganMs: cluster.nowMs })
    const beginRun = (): Run => {
      call.runs.push({ id: ++this.runs, seen: new Map(), versions: new Map(), written: [] })
      return call.runs.at(-1)!
    }
    const runOf = (id: number): Run => this.calls.flatMap(({ runs }) => runs).find(run => run.id === id)!
    perform(errand, { db: handle.db, beginRun, runOf, sleep: ms => sleepIn(cluster, ms) }).then(
      run => this.end(call, { type: 'resolved', run }),
      error => this.end(call, endOf(errand, error)),
    )
  }

  private end(call: HotCall, end: End): void {
    const open = this.open.get(call)
    if (open === undefined) return
    this.open.delete(call)
    Object.assign(call, { end, ended: this.events++ })
    this.roundTrips.push((this.cluster.nowMs - open.beganMs) / this.plan.roundTripMs)
  }

  private readLast(): Promise<{ last: Map<string, Cell>; count: number }> {
    return this.handles[0]!.db.transaction(
      async tx => {
        const last = new Map<string, Cell>([[board, (await tx.collections.boards.get(board))!]])
        for (const cell of [...this.lists, ...accounts]) last.set(cell, (await tx.get<Cell>(keyOf(cell)))!)
        return { last, count: (await tx.get<number>('count'))! }
      },
      { readOnly: true, timeoutMs: Infinity },
    )
  }

  private counts(): HotCounts {
    const counts = { committed: 0, answered: 0, refused: 0, orphaned: 0 }
    const failed: Record<string, number> = {}
    for (const { end } of this.calls) {
      if (end === undefined) continue
      if (end.type === 'failed') failed[end.code] = (failed[end.code] ?? 0) + 1
      else if (!('run' in end)) counts[end.type]++
      else counts[end.type === 'resolved' && end.run.written.length > 0 ? 'committed' : 'answered']++
    }
    const roundTrips = this.roundTrips.toSorted((a, b) => a - b)
    return { calls: this.calls.length, ...counts, failed, runs: this.runs, roundTrips }
  }
}

function endOf({ way, extra }: Errand, error: unknown): End {
  const thrown = isHarmonyError(error, 'ABORTED') ? error.cause : error
  if (thrown instanceof Declined) return { type: 'declined', run: thrown.run }
  if (!isHarmonyError(error)) return { type: 'failed', code: String(error), maybeCommitted: false }
  const { code, maybeCommitted } = error
  const isIntended = (code === 'BOUND' && extra === 'overdraw') || (code === 'CONFLICT' && way === 'put')
  return isIntended && !maybeCommitted ? { type: 'refused' } : { type: 'failed', code, maybeCommitted }
}

/**
 * Runs the plan of this seed, and expects every law to hold.
 * @param changes Replace parts of that plan. `{ faults: [] }` makes the run calm.
 */
async function runHotLists(seed: number, changes: Partial<HotPlan> = {}): Promise<HotCounts> {
  const plan = { ...drawPlan(seed), ...changes }
  const { violations, counts } = await new HotRoom(seed, plan).run()
  expect(violations.slice(0, 5), `seed ${seed}, ${JSON.stringify(plan)}`).toEqual([])
  return counts
}

/** The laws say nothing unless calls have committed, declined, and run again. */
function expectContention({ calls, committed, answered, runs }: HotCounts): void {
  expect(Math.min(committed, answered, runs - calls)).toBeGreaterThan(0)
}

/** The leader makes many calls at once, and loses its leadership while they are in its line. */
export const runInLine = (seed: number): Promise<HotCounts> =>
  runHotLists(seed, {
    followsLeader: true,
    busyShare: 0.95,
    callsPerSecond: 200,
    callsAtOnce: 8,
    callsPerBurst: 64,
    faults: seededRandom(`${seed}/line`).shuffle(['hand-over', 'cut leader', 'hand-over']),
  })

export const scenes: Scenes = {
  async 'hot lists keep their laws in a calm room'() {
    for (const seed of seedsOf(3, 40)) expectContention(await runHotLists(seed, { faults: [] }))
  },

  async 'hot lists keep their laws under faults'() {
    for (const seed of seedsOf(6, 80)) expectContention(await runHotLists(seed))
  },

  async 'hot lists keep their laws in the line of a leader that is replaced'() {
    for (const seed of seedsOf(4, 80)) expectContention(await runInLine(seed))
  },
}
