/**
 * The suite `replication`, and the cases of `transactions` that need three nodes: HarmonyDB and
 * etcd, each node a process with its own directory. The systems take turns, each with new nodes in
 * every round, and the results are medians over the rounds. Each case is measured twice: cold, in
 * the first pass of new nodes over the cases, and warm, in the last one.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Cluster, type ClusterOptions, type Spent, until } from './clusters/cluster.ts'
import { killEtcd, startEtcd } from './clusters/etcd.ts'
import { startHarmony } from './clusters/harmonydb.ts'
import { killNodeProcesses } from './clusters/node-process.ts'
import { isStart, linesOf, type Measurement } from './lines.ts'
import { summary } from './measure.ts'
import { type FailoverName, failovers, type LoadName, loads, replicationCaseNames } from './replication-cases.ts'
import type { Turn } from './replication-requests.ts'
import { spacesEngine } from './stores/harmonydb-spaces.ts'
import { NotInstalled } from './stores/store.ts'
import { transactionPolicies } from './stores/transaction-policies.ts'
import { type Outcome, rotated, type SuiteOptions } from './suite-options.ts'
import { threeCaseNames, threeOf, transactionCaseNames } from './transaction-cases.ts'

/** The systems, and the engine names under which each is measured. */
const systems: Readonly<
  Record<string, { readonly engines: readonly string[]; start(options: ClusterOptions): Promise<Cluster> }>
> = {
  harmonydb: {
    engines: [...Object.keys(transactionPolicies), spacesEngine, 'harmonydb-follower'],
    start: startHarmony,
  },
  etcd: { engines: ['etcd'], start: startEtcd },
}
export const replicationEngineNames: readonly string[] = ['harmonydb', 'harmonydb-follower', 'etcd']
export const threeEngineNames: readonly string[] = Object.values(systems).flatMap(({ engines }) => engines)

/** How often a round loses its leader, for each failover case. */
const lossesEachRound = 2
/** The gap in writes is over if writes succeed this long after the leader was lost. */
const lossMs = 2500
/** Before the warm pass, the nodes have worked for at least this many times `--seconds`. */
const warmUpTurns = 8

export const endReplication = (): void => {
  killNodeProcesses()
  killEtcd()
}

export const runReplication = (options: SuiteOptions): Promise<Outcome> =>
  runSystems('replication', replicationCaseNames, options)
export const runThreeTransactions = (options: SuiteOptions): Promise<Outcome> =>
  runSystems('transactions', threeCaseNames, options)

async function runSystems(suite: string, caseNames: readonly string[], options: SuiteOptions): Promise<Outcome> {
  const { progress, records, rounds } = options
  const results: Measurement[] = []
  let failures = 0
  const names = Object.keys(systems).filter(name => systems[name]!.engines.some(one => options.engines.includes(one)))
  const absent = new Set<string>()
  const chosen = caseNames.filter(name => options.cases.includes(name))
  const parts = [...new Set(chosen.map(partOf))].map(part => chosen.filter(name => partOf(name) === part))
  for (let round = 1; round <= rounds; round++) {
    for (const name of rotated(names, round)) {
      if (absent.has(name)) continue
      progress(`round ${round} of ${rounds}, ${records} records: ${name}`)
      try {
        for (const cases of parts) await runRound({ ...options, cases }, name, round, results)
      } catch (error) {
        if (error instanceof NotInstalled) absent.add(name)
        if (!(error instanceof NotInstalled) || options.isChosen) failures++
        progress(error instanceof NotInstalled ? `skipping ${name}: ${error.message}` : `${name} failed: ${error}`)
      }
      endReplication()
    }
  }
  const reported = caseNames.flatMap(name => (isStart(name) ? name : [`${name}-cold`, `${name}-warm`]))
  return { lines: linesOf({ suite, records, caseNames: reported }, results), failures }
}

/**
 * Each part has nodes of its own. Another part would warm them up, and after a burst of writes a
 * store may still do background work.
 */
function partOf(name: string): 'reads' | 'one writer' | 'many writers' {
  if (name.startsWith('get')) return 'reads'
  return name.endsWith('-1') ? 'one writer' : 'many writers'
}

async function runRound(options: SuiteOptions, name: string, round: number, results: Measurement[]): Promise<void> {
  const { modulePath, progress } = options
  const dir = join(options.dir, name)
  rmSync(dir, { recursive: true, force: true })
  const childScript = join(options.childScript, '..', 'replication-child.mjs')
  const cluster = await systems[name]!.start({ dir, childScript, modulePath })
  const add = (measurement: Measurement): void => {
    const { opsPerSecond, p50Ms, p99Ms, found } = measurement.measured
    const figures = isStart(measurement.case)
      ? `${Math.round(p50Ms)} ms`
      : `${Math.round(opsPerSecond)}/s, p50 ${p50Ms.toFixed(2)} ms, p99 ${p99Ms.toFixed(2)} ms`
    const share = found?.['followerToLeader']
    const following = share && `, a follower spends ${share.toFixed(2)} of the leader's processor time`
    progress(`  ${measurement.engine} ${measurement.case}: ${figures}${following ?? ''}`)
    results.push(measurement)
  }
  try {
    await measureLoads(options, cluster, round, add)
    for (const failover of failovers) {
      if (!options.cases.includes(failover) || !options.engines.includes(name)) continue
      if (cluster.loseLeader[failover] === undefined) continue
      for (let loss = 0; loss < lossesEachRound; loss++) {
        const gapMs = await measureLoss(cluster, failover, options.records)
        add({ case: failover, engine: name, measured: summary(Float32Array.of(gapMs), gapMs / 1000, 1) })
        await cluster.restore()
      }
    }
  } finally {
    await cluster.end()
    rmSync(dir, { recursive: true, force: true, maxRetries: 10 })
  }
}

async function measureLoads(
  { cases, engines, records, seconds }: SuiteOptions,
  cluster: Cluster,
  round: number,
  add: (measurement: Measurement) => void,
): Promise<void> {
  const names = (Object.keys(loads) as LoadName[]).filter(name => cases.includes(name))
  const transactions = transactionCaseNames.filter(name => cases.includes(threeOf(name)))
  if (names.length === 0 && transactions.length === 0) return
  const callers = Object.entries(await cluster.callers()).filter(([engine]) => engines.includes(engine))
  await callers[0]?.[1].request('load', { records })
  const inSpaces = transactions.length === 0 ? undefined : callers.find(([engine]) => engine === spacesEngine)?.[1]
  await inSpaces?.request('load', { records, engine: spacesEngine })
  const increments = { all: 0, inSpaces: 0 }

  /** Runs each case with each engine. */
  async function pass(order: typeof callers, turn: Turn): Promise<Measurement[]> {
    const results: Measurement[] = []
    for (const name of names) {
      for (const [engine, caller] of order) {
        if (name === 'add-64' && engine === 'etcd') continue
        const before = await cluster.spent?.()
        const measured = await caller.request('measure', { name, ...turn })
        // Only with callers at the leader: elsewhere, a follower's time is also theirs.
        const isAtLeader = engine === 'harmonydb' && name.startsWith('put')
        const found = isAtLeader && before && { followerToLeader: shareOf(before, await cluster.spent!()) }
        results.push({ case: name, engine, measured: { ...measured, ...(found && { found }) } })
      }
    }
    for (const name of transactions) {
      for (const [engine, caller] of order) {
        const measured = await caller.request('transact', { name, engine, ...turn })
        increments[engine === spacesEngine ? 'inSpaces' : 'all'] += measured.increments
        results.push({ case: threeOf(name), engine, measured })
      }
    }
    return results
  }

  let seed = round * 1000
  const turnOf = (warmsUp: boolean): Turn => ({ records, seconds, seed: seed++, warmsUp })
  // The engines share the nodes, so only the first is quite cold. That is the same in each round.
  const cold = await pass(callers, turnOf(false))
  for (const one of cold) add({ ...one, case: `${one.case}-cold` })
  const passesBeforeWarm = Math.ceil(warmUpTurns / Math.max(1, cold.length))
  for (let done = 1; done < passesBeforeWarm; done++) await pass(callers, turnOf(false))
  for (const one of await pass(rotated(callers, round), turnOf(true))) add({ ...one, case: `${one.case}-warm` })
  if (transactions.length > 0) await callers[0]![1].request('checkSum', { records, increments: increments.all })
  await inSpaces?.request('checkSum', { records, increments: increments.inSpaces, engine: spacesEngine })
}

/** What a follower has spent meanwhile, to what the leader has. */
const shareOf = (before: Spent, after: Spent): number =>
  (after.follower - before.follower) / (after.leader - before.leader)

/**
 * @returns The longest time between two acknowledged writes while the leader is lost, in
 *   milliseconds.
 */
async function measureLoss(cluster: Cluster, failover: FailoverName, records: number): Promise<number> {
  const writer = await cluster.writer()
  await writer.request('beginWrites', { records })
  await until(async () => (await writer.request('gap', null)).since > 0, 'the first write')
  await new Promise(resolve => setTimeout(resolve, 300))
  await writer.request('endWrites', null)
  await writer.request('beginWrites', { records })
  const goneMs = performance.now()
  await cluster.loseLeader[failover]!()
  let longestMs = 0
  await until(async () => {
    const gap = await writer.request('gap', null)
    longestMs = gap.longestMs
    return performance.now() - goneMs > lossMs && gap.since > 0
  }, 'writes to resume without the leader')
  await writer.request('endWrites', null)
  return longestMs
}
