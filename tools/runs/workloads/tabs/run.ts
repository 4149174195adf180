/**
 * The workload `tabs`: the tabs of one browser share a database while their holders are killed,
 * frozen and closed. With an even seed the browser is in a room with other machines, which have no
 * faults. So nothing excuses a call that fails with time left, except what `calls.ts` lists for it.
 *
 * The plan gives the times of the faults. Their kinds are drawn from the seed and that time, so
 * that a plan can be shrunk.
 */

import { checkCalls } from '../../../../platform/simulation/checkers/check.ts'
import { Recorder } from '../../../../platform/simulation/checkers/recorder.ts'
import { simulate } from '../../../../platform/simulation/cluster.ts'
import { type SeededRandom, seededRandom } from '../../../../src/base/random.ts'
import { createDatabase, createLivePage, type Database, type Isolation, isHarmonyError } from '../../../../src/index.ts'
import type { Plan } from '../../plan.ts'
import type { WorkloadRun } from '../workload.ts'
import { SimulatedBrowser, type SimulatedTab } from './browser.ts'
import { TabCalls, type TabStep, timeoutMs } from './calls.ts'
import { Ledger, type Screen, spaceCount, spaceOf } from './ledger.ts'

const tabCount = 3
const callersOfTab = 3
const room = { room: 'tabs', secret: 'hs1_simulationsimulationsimulation' }
const settleMsMax = 60_000

const faultKinds = [
  'kill the holder',
  'kill the holder',
  'freeze the holder',
  'freeze the holder',
  'hang the holder',
  'crash the worker',
  'lose answers, and crash the worker',
  'close the worker',
  'kill a tab',
  'freeze a tab',
  'cut a link',
] as const

/** @param tell Called with every line of the history, in the format of `harmonydb check`. */
export const runTabs = (plan: Plan, isolation: Isolation, tell?: (line: string) => void): Promise<WorkloadRun> =>
  new TabsRun(plan, isolation, tell).run()

class TabsRun {
  private readonly plan: Plan
  private readonly isolation: Isolation
  private readonly cluster
  private readonly browser: SimulatedBrowser
  private readonly random: SeededRandom
  /** For the ids that calls draw, so that they do not shift the other choices. */
  private readonly keyRandom: SeededRandom
  private readonly recorder: Recorder
  private readonly ledger = new Ledger(text => this.violate(text))
  private readonly calls: TabCalls
  private readonly violations: string[] = []
  private readonly faults: Record<string, number> = {}
  private readonly shown = new Map<SimulatedTab, { readonly db: Database; readonly screen: Screen }>()
  /** What each caller waits for. */
  private readonly pending = new Map<string, { readonly tab: SimulatedTab; readonly what: string }>()
  private isStopped = false

  constructor(plan: Plan, isolation: Isolation, tell: ((line: string) => void) | undefined) {
    this.plan = plan
    this.isolation = isolation
    this.cluster = simulate(plan.seed, { network: { relay: plan.relay === true } })
    this.random = seededRandom(`${plan.seed}/tabs/${isolation}`)
    this.recorder = new Recorder(tell)
    this.keyRandom = seededRandom(`${plan.seed}/tab keys`)
    this.calls = new TabCalls(this.random.fork(), this.ledger, isolation)
    this.browser = new SimulatedBrowser(this.cluster, 'browser', this.sizes)
    this.browser.onError = error => this.violate(`the browser: ${said(error)}`)
  }

  private get sizes(): { readonly cacheBytes: number; readonly checkpointBytes: number } {
    // With the plan's own sizes, most watches would find that the log has moved on.
    return { cacheBytes: 1024 * 1024, checkpointBytes: 16 * this.plan.checkpointBytes }
  }

  private get isInRoom(): boolean {
    return this.plan.seed % 2 === 0
  }

  async run(): Promise<WorkloadRun> {
    const { cluster, plan, recorder, isolation } = this
    for (let n = 1; this.isInRoom && n < plan.peers; n++) {
      const peer = cluster.peer(`p${n}`, this.sizes)
      await peer.open()
      await peer.join(room)
    }
    const first = this.browser.open()
    await cluster.run(async () => {
      const db = this.databaseOf(await first.opened)
      if (this.isInRoom) await db.cluster.join({ ...room, bootstrap: plan.peers === 1 })
      // The first space needs all members, and later the browser may be away.
      for (let space = 0; space < spaceCount; space++) await spaceOf(db, space).delete('nothing')
    })
    this.use(first)
    for (let n = 1; n < tabCount; n++) this.use(this.browser.open())
    for (const { atMs } of plan.schedule) {
      const random = seededRandom(`${plan.seed}/tab faults/${atMs}`)
      // The later ones meet a holder that starts, and calls that are repeated.
      for (let left = random.between(1, 3), ms = atMs; left > 0; left--, ms += random.between(1, 300))
        cluster.world.after(ms, 'a fault of a tab', () => this.strike(random))
    }
    await cluster.advance(plan.faultMs + 1000)
    this.isStopped = true
    await this.finish().catch(error => this.violate(`the last reads: ${said(error)}`))
    const level = isolation === 'serializable' ? 'strict-serializable' : isolation
    const report = checkCalls(recorder.history, { model: 'list-append', level })
    const anomalies: Record<string, number> = {}
    if (!report.ok || report.value.verdict === 'undecided') this.violate('the history could not be checked')
    for (const { kind, allowed, explanation } of report.ok ? report.value.findings : []) {
      if (allowed) anomalies[kind] = (anomalies[kind] ?? 0) + 1
      else this.violate(`${kind}: ${explanation.join('; ')}`)
    }
    const { ok: answered, fail: refused, info: unknown } = recorder.counts
    const { faults } = this
    // What fails from here on is no part of the run.
    const violations = [...this.violations]
    const counts = { calls: recorder.calls.length, answered, refused, unknown }
    const { nowMs: virtualMs, hash } = cluster
    this.browser.dispose()
    return { seed: plan.seed, workload: 'tabs', isolation, violations, anomalies, ...counts, faults, virtualMs, hash }
  }

  private strike(random: SeededRandom): void {
    const { browser } = this
    const kind = random.pick(faultKinds)
    const running = browser.tabs.filter(({ state }) => state === 'running')
    const isOfHolder = kind.endsWith('holder') || kind.endsWith('worker')
    const tab = isOfHolder ? browser.holder : running.length > 0 ? random.pick(running) : undefined
    if (tab?.state !== 'running') return
    this.faults[kind] = (this.faults[kind] ?? 0) + 1
    const later = (ms: number, run: () => void): void => this.cluster.world.after(ms, 'the end of a fault', run)
    if (kind.startsWith('kill')) {
      browser.kill(tab, random.pick(['lost', 'kept']))
      return later(random.between(1, 500), () => this.use(browser.open()))
    }
    if (kind === 'crash the worker') return browser.crashWorker(random.pick(['lost', 'kept']))
    if (kind === 'lose answers, and crash the worker') {
      browser.loseAnswers()
      return later(random.between(20, 400), () => browser.crashWorker())
    }
    if (kind === 'close the worker') return browser.closeWorker()
    if (kind === 'cut a link') return browser.cut(tab)
    if (kind === 'hang the holder') browser.hang(tab)
    else browser.freeze(tab)
    later(random.chance(0.1) ? timeoutMs + 2000 : random.between(100, 2000), () => browser.thaw(tab))
  }

  private use(tab: SimulatedTab): void {
    const { name } = tab.process
    const isGone = (): boolean => tab.state === 'gone'
    const begin = async (): Promise<void> => {
      const db = this.databaseOf(await tab.opened)
      // A tab need not join if the holder knows the room from another one.
      if (this.isInRoom && (db.cluster.status().room === undefined || this.random.chance(0.5)))
        await db.cluster.join(room).catch(unlessLate)
      for (let n = 0; n < callersOfTab; n++) {
        const [caller, own] = [`${name}.${n}`, new Map<number, number>()]
        void this.work(tab, db, caller, () => this.calls.step(caller, own))
        // Its other calls wait for a leader just when a local read is most likely to be stale.
        void this.work(tab, db, `${caller} reader`, () => this.calls.localRead(caller, own))
      }
      this.shown.set(tab, { db, screen: await this.ledger.show(name, db, isGone) })
    }
    begin().catch(error => isGone() || this.violate(`${name} did not start: ${said(error)}`))
  }

  private async work(tab: SimulatedTab, db: Database, caller: string, next: () => TabStep): Promise<void> {
    const random = this.random.fork()
    for (;;) {
      await new Promise<void>(resolve => void tab.clock.after(random.between(1, 150), resolve))
      if (this.isStopped) return
      await this.call(tab, db, caller, next())
    }
  }

  private async call(tab: SimulatedTab, db: Database, caller: string, step: TabStep): Promise<void> {
    const { recorder, browser, cluster } = this
    const { what, invoke, mayFail = [], mayBeInterrupted = [], rows } = step
    const [startMs, interruptions] = [cluster.nowMs, browser.interruptions - (tab.port?.isUp ? 0 : 1)]
    if (invoke !== undefined) recorder.invoke(caller, invoke)
    this.pending.set(caller, { tab, what })
    try {
      const answer = await step.run(db)
      if (invoke !== undefined) recorder.end(caller, 'ok', answer)
    } catch (error) {
      if (!isHarmonyError(error)) return this.violate(`${what} of ${caller}: ${said(error)}`)
      if (invoke !== undefined) recorder.end(caller, error.maybeCommitted ? 'info' : 'fail')
      if (!error.maybeCommitted) for (const row of rows) this.ledger.refused(row)
      const passedMs = Math.round(cluster.nowMs - startMs)
      const wasInterrupted = browser.interruptions > interruptions
      const isExcused = mayFail.includes(error.code) || (wasInterrupted && mayBeInterrupted.includes(error.code))
      if (!isExcused && passedMs < timeoutMs)
        this.violate(`time left: ${what} of ${caller} failed after ${passedMs} ms with ${said(error)}`)
    } finally {
      this.pending.delete(caller)
    }
  }

  private async finish(): Promise<void> {
    const { cluster, browser } = this
    const waiting = () => [...this.pending].filter(([, { tab }]) => tab.state !== 'gone')
    const isBack = (): boolean =>
      browser.tabs.length === tabCount && browser.tabs.every(tab => tab.state === 'running' && this.shown.has(tab))
    const untilMs = cluster.nowMs + settleMsMax
    while (waiting().length > 0 || !isBack()) {
      const calls = waiting().map(([caller, { what }]) => `${what} of ${caller}`)
      if (cluster.nowMs > untilMs) return this.violate(`unanswered: ${calls.join(', ') || 'the start of a tab'}`)
      await cluster.advance(100)
    }
    // Writes of dead tabs, and commits across spaces that lost their coordinator, come to an end.
    await cluster.advance(5000)
    const [tab] = browser.tabs as [SimulatedTab]
    const { db } = this.shown.get(tab)!
    await cluster.run(this.call(tab, db, 'last', this.calls.last()))
    const screens = browser.tabs.map(one => this.shown.get(one)!.screen)
    await cluster.run(this.ledger.check(db, screens))
    const { spans } = browser.store.db.status().locks
    if (spans > 0) this.violate(`locks: ${spans} have outlived their transactions`)
  }

  private readonly databaseOf = (core: Parameters<typeof createDatabase>[0]): Database =>
    createDatabase(core, undefined, { live: createLivePage, random: this.keyRandom })

  private violate(text: string): void {
    if (this.violations.length < 20) this.violations.push(text)
  }
}

/** A holder may hang for longer than a join waits. */
function unlessLate(error: unknown): void {
  if (!isHarmonyError(error, 'TIMEOUT')) throw error
}

function said(error: unknown): string {
  if (isHarmonyError(error)) return `${error.code}: ${error.message}`
  return error instanceof Error ? (error.stack ?? error.message) : String(error)
}
