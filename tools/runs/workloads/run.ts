/**
 * Runs one seed with one workload at one isolation level: a cluster of whole databases under the
 * faults of a plan, with clients on every peer. The checkers in `platform/simulation/checkers`
 * check the history. What the level forbids is a violation. What it allows is counted, to show that
 * enough happened, and that the checker sees it.
 */

import { checkCalls } from '../../../platform/simulation/checkers/check.ts'
import { Recorder } from '../../../platform/simulation/checkers/recorder.ts'
import { insideOf, type SimulatedCluster, simulate } from '../../../platform/simulation/cluster.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Isolation } from '../../../src/index.ts'
import { Nemesis } from '../nemesis.ts'
import { drawPlan, type Plan, type Shape } from '../plan.ts'
import { listWorkload } from './lists.ts'
import { Member, type Role, type RunOfWorkload } from './members.ts'
import type { WorkloadName } from './names.ts'
import { Once } from './once.ts'
import { Past } from './past.ts'
import { PatientCalls } from './patient-calls.ts'
import { spreading } from './spread.ts'
import { Bank, Counter } from './sums.ts'
import { runTabs } from './tabs/run.ts'
import { deadlockPolicies, type Workload, type WorkloadRun } from './workload.ts'

const faultMsDefault = 6000
const settleMsMax = 60_000
/** Small enough that pages are written and read again. */
const cacheBytes = 1024 * 1024
/** For the workload `past`. So small that versions are deleted, and that runs are merged. */
const pastSizes = { historyBytes: 256 * 1024, cacheBytes: 512 * 1024 }

export const drawWorkloadPlan = (seed: number, { faultMs = faultMsDefault, ...shape }: Shape = {}): Plan =>
  drawPlan(seed, { ...shape, faultMs })

function workloadOf(
  name: Exclude<WorkloadName, 'tabs'>,
  seed: number,
  isolation: Isolation,
  patient: PatientCalls | undefined,
): Workload {
  const random = seededRandom(`${seed}/${name}/${isolation}`)
  const deadlocks = random.pick([...deadlockPolicies, undefined])
  const spaces = name.startsWith('spaces-') ? random.between(2, 4) : 1
  const prepares = name.startsWith('prepared-') || (spaces > 1 && random.chance(0.3))
  const style = { random, isolation, deadlocks, prepares, spaces }
  switch (name) {
    case 'bank':
    case 'prepared-bank':
      return new Bank(style)
    case 'spaces-bank':
      return spreading(new Bank(style), style)
    case 'spaces-list-append':
      return spreading(listWorkload('list-append', style, patient), style)
    case 'spaces-once':
      return new Once(style)
    case 'counter':
      return new Counter(style)
    case 'past':
      return new Past(style)
    default:
      return listWorkload(name === 'prepared-list-append' ? 'list-append' : name, style, patient)
  }
}

/** @param tell Called with every line of the history, in the format of `harmonydb check`. */
export async function runWorkload(
  plan: Plan,
  name: WorkloadName,
  isolation: Isolation,
  tell?: (line: string) => void,
): Promise<WorkloadRun> {
  if (name === 'tabs') return runTabs(plan, isolation, tell)
  const { seed, peers, servers = 0, faultMs, checkpointBytes, messageBytesMax, schedule } = plan
  const cluster = simulate(seed, { network: { relay: plan.relay === true } })
  const { patientShare = 0 } = plan
  const hasPatience = patientShare > 0 && name.endsWith('list-append')
  const patient = hasPatience ? new PatientCalls(seededRandom(`${seed}/patient calls`), patientShare) : undefined
  const workload = workloadOf(name, seed, isolation, patient)
  const recorder = new Recorder(tell)
  const violations: string[] = []
  const sizes = {
    cacheBytes,
    checkpointBytes,
    ...(messageBytesMax > 0 ? { messageBytesMax } : {}),
    ...(name === 'past' ? pastSizes : {}),
  }
  const run: RunOfWorkload = {
    cluster,
    workload,
    recorder,
    random: seededRandom(`${seed}/clients`),
    // Only serializable transactions wait in a line.
    crowdChance: isolation === 'serializable' && seed % 2 === 0 ? 0.5 : 0,
    stopped: false,
    hasOtherRoom: false,
    violate: text => {
      if (violations.length < 20) violations.push(text)
    },
  }
  const members: Member[] = []
  const made = (at: number, name: string, role: Role): Member => {
    const { browser: profile } = role
    const options = { ...sizes, ...(profile === undefined ? {} : { profile }) }
    const peer = cluster.peer(name, { ...options, onEvent: event => members[at]?.hear(event) })
    return new Member(run, peer, role)
  }
  for (let n = 0; n < peers; n++) {
    const role = servers === 0 ? {} : n < servers ? { isServer: true } : { browser: 'browser 1' }
    const member = made(n, `p${n}`, role)
    await member.peer.open()
    await member.peer.join(n < servers ? { role: 'server' } : {})
    members.push(member)
  }
  let browsers = 1
  const nemesis = new Nemesis<Member>({
    violate: text => run.violate(text),
    world: cluster.world,
    members,
    newcomer(hasOwnData) {
      const member = made(members.length, `p${members.length}`, { isNew: true, hasOwnData })
      members.push(member)
      member.revive()
    },
    replaceTabs(closed) {
      const browser = `browser ${++browsers}`
      for (const tab of closed) {
        const at = members.indexOf(tab)
        const member = made(at, `p${at}b${browsers}`, { isNew: true, browser })
        members[at] = member
        member.revive()
      }
    },
  })
  await cluster.run(workload.setup(members[0]!.peer.db))
  for (const member of members) member.work()
  nemesis.start(schedule)
  await cluster.advance(faultMs)
  nemesis.heal()
  await cluster.advance(1500)
  run.stopped = true
  await finish(cluster, members, run)
  const anomalies = judge(run)
  const { ok, fail, info } = recorder.counts
  return {
    seed,
    workload: name,
    isolation,
    violations,
    anomalies,
    calls: recorder.history.calls.length,
    answered: ok,
    refused: fail,
    unknown: info,
    ...(patient === undefined ? {} : { patient: patient.answered }),
    faults: nemesis.counts,
    virtualMs: cluster.nowMs,
    hash: cluster.hash,
  }
}

/**
 * Waits until every member has recovered and every call is answered, then checks that all members
 * read the same.
 */
async function finish(cluster: SimulatedCluster, members: readonly Member[], run: RunOfWorkload): Promise<void> {
  const untilMs = cluster.nowMs + settleMsMax
  const settled = async (what: string, holds: () => Promise<boolean>): Promise<boolean> => {
    while (!(await holds())) {
      if (cluster.nowMs >= untilMs) {
        run.violate(`${what} within a minute of healing: ${members.map(({ state }) => state).join('; ')}`)
        return false
      }
      await cluster.advance(100)
    }
    return true
  }
  if (!(await settled('not every call was answered', async () => members.every(one => !one.busy)))) return
  const areWell = async (): Promise<boolean> => members.every(member => member.isWell)
  if (!(await settled('not every member recovered', areWell))) return
  const areFree = (): boolean => members.every(({ isWell, peer }) => isWell && peer.db.status().locks.spans === 0)
  await settled('locks outlived their transactions: they were not released', async () => areFree())
  const areDecided = (): boolean =>
    members.every(({ isWell, peer }) => isWell && peer.db.status().prepared.transactions === 0)
  await settled('prepared transactions outlived their time: not all were decided', async () => areDecided())
  const areSettled = (): boolean =>
    members.every(({ isWell, peer }) => isWell && insideOf(peer)?.spaces.unfinished === 0)
  await settled('transactions across spaces were not finished', async () => areSettled())
  // The last read may be the one that discovers damage, here or on the leader. A new peer then
  // replaces the damaged one.
  const isDamaged = members.some(({ process: { disk } }) => disk.harm.rotten + disk.harm.misdirectedWrites > 0)
  for (const member of members) {
    const lasts = run.recorder.counts.ok
    for (let left = isDamaged ? 5 : 1; left > 0 && run.recorder.counts.ok === lasts; left--) {
      const { lifeNumber } = member
      let over = false
      const end = (): void => {
        over = true
      }
      member.call(`${member.name}.${lifeNumber} last ${left}`, run.workload.last()).then(end, error => {
        run.violate(`the last read of ${member.name}: ${String(error)}`)
        end()
      })
      await settled('a last read was not answered', async () => over || member.lifeNumber !== lifeNumber)
      if (!(await settled('not every member recovered again', areWell))) return
    }
    if (run.recorder.counts.ok === lasts) run.violate(`the last read of ${member.name} was not answered`)
  }
  const stateOf = async ({ name, peer }: Member): Promise<string> => {
    try {
      const entries = await cluster.run(peer.db.scan({}, { consistency: 'local' }).toArray())
      return JSON.stringify(entries)
    } catch (error) {
      return `${name}: ${String(error)}`
    }
  }
  await settled('not every member reached the same state', async () => {
    const states = new Set<string>()
    for (const member of members) states.add(await stateOf(member))
    return states.size === 1
  })
}

function judge({ workload, recorder, violate }: RunOfWorkload): Record<string, number> {
  const anomalies: Record<string, number> = {}
  const report = checkCalls(recorder.history, workload.check)
  if (!report.ok) violate(`the history cannot be read: ${report.problem}`)
  else {
    for (const { kind, allowed, explanation } of report.value.findings) {
      if (allowed || workload.allowsAll) anomalies[kind] = (anomalies[kind] ?? 0) + 1
      else violate(`${kind}: ${explanation.join('; ')}`)
    }
    if (report.value.verdict === 'undecided') violate('undecided: the checker reached its limit')
  }
  const broken = workload.broken?.()
  if (broken !== undefined) violate(broken)
  return anomalies
}
