/**
 * Runs one seed: a cluster of peers under faults, with clients that read, write and compare-and-set
 * a few keys. Invariants are checked at every step. At the end, the whole history must be
 * linearizable, and all peers must have the same state. Uses no real time and no promises.
 */

import { checkKeyValue } from '../../platform/simulation/checkers/key-value.ts'
import type { TraceLine } from '../../platform/simulation/trace.ts'
import { Member, Run } from './members.ts'
import { Nemesis } from './nemesis.ts'
import type { Coverage } from './observer.ts'
import { drawPlan, type Plan, type Shape, sizesOf } from './plan.ts'
import { stateOfSpaces } from './spaces.ts'

export interface ClusterRun {
  readonly seed: number
  readonly violations: readonly string[]
  /** When the first violation happened. */
  readonly brokenMs: number | undefined
  /** When all members had joined, and clients and faults began. */
  readonly faultsFromMs: number
  readonly operations: number
  readonly unknown: number
  readonly refused: number
  /** Writes without a time limit that have got their outcome. */
  readonly patient: number
  /**
   * Number of terms with a leader. It shows how much happened, as `faults` does: a quiet run proves
   * little.
   */
  readonly terms: number
  /** Number of snapshots received by peers that had fallen behind the log. */
  readonly snapshots: number
  readonly faults: Readonly<Record<string, number>>
  /** How often the run reached states that are rare. */
  readonly coverage: Coverage
  readonly events: number
  readonly virtualMs: number
  /** Equal for equal seeds. */
  readonly hash: string
}

export interface Listeners {
  /** Called with every protocol event, see `trace.ts`. */
  readonly trace?: ((line: TraceLine) => void) | undefined
  /** Called with every line of the clients' history, in the format of `harmonydb check`. */
  readonly history?: ((line: string) => void) | undefined
}

/** About 100 bytes each. Correct runs need some thousands. */
const statesMax = 2_000_000

export const runCluster = (seed: number, shape: Shape = {}): ClusterRun => runPlan(drawPlan(seed, shape))

export function runPlan(plan: Plan, { trace, history }: Listeners = {}): ClusterRun {
  const { seed, peers, servers = 0, spaces = 0, patientShare = 0 } = plan
  const run = new Run(seed, { ...sizesOf(plan), spaces, patientShare }, trace, history)
  const { random, world } = run
  world.network.configure({ relay: plan.relay === true })
  for (let n = 0; n < peers; n++) {
    const role = servers === 0 ? {} : n < servers ? { isServer: true } : { browser: 'browser 1' }
    run.members.push(new Member(run, `p${n}`, random.fork(), role))
  }
  for (const member of run.members) world.after(random.below(1500), `start ${member.name}`, () => member.start())
  if (!run.until(60_000, () => run.members.every(member => member.joined)))
    run.violate('not every member joined within a minute')
  else if (servers > 0 && !run.until(20_000, () => haveVotes(run.members)))
    run.violate('the servers did not take over the votes')
  const faultsFromMs = world.nowMs
  const nemesis = new Nemesis(run)
  if (run.violations.length === 0) {
    for (const member of run.members) member.client.work()
    run.observer.underFaults = true
    nemesis.start(plan.schedule)
    world.run(plan.faultMs)
    nemesis.heal()
    world.run(2000)
    run.clientsStopped = true
    finish(run)
  }
  judge(run)
  return {
    seed,
    violations: run.violations,
    brokenMs: run.brokenMs,
    faultsFromMs,
    operations: run.recorder.counts.ok + run.unknown,
    unknown: run.unknown,
    refused: run.refused,
    patient: run.patient,
    terms: run.invariants.terms,
    snapshots: run.snapshots,
    faults: nemesis.counts,
    coverage: run.coverage,
    events: world.events,
    virtualMs: world.nowMs,
    hash: world.hash,
  }
}

/**
 * Only servers vote, and no crash can undo that. Before, a browser that closes can take votes with
 * it.
 */
function haveVotes(members: readonly Member[]): boolean {
  const servers = members.filter(({ isServer }) => isServer).map(({ seat }) => seat?.id)
  return members.every(({ peer, seat }) => {
    const { applied, lastIndex } = peer?.progress().raft ?? {}
    return applied === lastIndex && seat?.halves.every(half => half.every(id => servers.includes(id)))
  })
}

function judge(run: Run): void {
  const { calls } = run.recorder
  const report = checkKeyValue(calls, statesMax)
  if (!report.ok) return run.violate(`the history cannot be read: ${report.problem}`)
  for (const { kind, explanation, lines } of report.value.findings) {
    const what = kind === 'not-linearizable' ? 'linearizability' : kind
    const call = calls.find(({ line }) => line === lines[0])
    // Lines of the history count from 1.
    const at = call === undefined ? undefined : run.historyMs[(call.endLine ?? call.line) - 1]
    // The name of a client begins with that of its peer.
    const peer = call === undefined ? undefined : /^"(\w+)/.exec(call.client)?.[1]
    run.violate(`${what}: ${explanation.slice(0, 2).join('; ')}`, at, peer)
  }
}

/**
 * Waits until all members have recovered and have the same state, then reads every key at each of
 * them.
 */
function finish(run: Run): void {
  const settled = (): boolean => {
    // A last read would replace the pending call of a client, whose answer would then be missing in
    // the history.
    if (run.members.some(member => member.client.busy || member.failure !== undefined)) return false
    if (run.members.some(({ peer }) => peer?.health() !== 'ok')) return false
    const inSpaces = new Set(run.members.map(({ peer }) => peer && stateOfSpaces(peer)))
    if (inSpaces.size > 1 || inSpaces.has(undefined)) return false
    const states = run.members.map(({ peer }) => peer?.progress())
    const first = states[0]
    return states.every(
      state =>
        state !== undefined &&
        state.raft.applied === first?.raft.applied &&
        state.fingerprint === first.fingerprint &&
        state.raft.commit === state.raft.lastIndex,
    )
  }
  if (!run.until(60_000, settled)) {
    const states = run.members.map(({ name, peer }) => {
      const status = peer?.status()
      const spaces = status?.spaces.map(
        ({ group, health, raft, fingerprint }) =>
          ` | space ${group} ${health} ${raft?.role} t${raft?.term} ${raft?.applied}/${raft?.lastIndex} ${fingerprint}`,
      )
      return `${name} ${status?.health} ${status?.raft.role} t${status?.raft.term} ${status?.raft.applied}/${status?.raft.lastIndex}${spaces?.join('')}`
    })
    run.violate(`no common state within a minute of healing: ${states.join('; ')}`)
    return
  }
  let waiting = 0
  for (const member of run.members) {
    for (const key of run.keys) {
      waiting++
      const read = (): void => member.client.read(key, () => waiting--, `${member.name} last ${key}`)
      run.world.after(waiting * 20, 'last read', read)
    }
  }
  if (!run.until(30_000, () => waiting === 0)) run.violate('the last reads were not answered')
}
