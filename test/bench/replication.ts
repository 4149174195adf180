/**
 * The suite `replication`, and the cases of `transactions` that need three nodes: HarmonyDB and
 * etcd, each node a process with its own directory. All systems get new nodes for each part of a
 * round, and the results are medians over the rounds. Each case is measured twice: cold, in the
 * first pass of new nodes over the cases, and warm, in short turns with the other systems.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Cluster, type ClusterOptions, type Spent, until } from './clusters/cluster.ts'
import { killEtcd, startEtcd } from './clusters/etcd.ts'
import { startHarmony } from './clusters/harmonydb.ts'
import { killNodeProcesses } from './clusters/node-process.ts'
import { isStart, linesOf, type Measurement } from './lines.ts'
import { coldSpan, summary, type Turns, warmUp } from './measure.ts'
import { type Figures, inTurns, warmUpFactor } from './paired.ts'
import { type FailoverName, failovers, type LoadName, loads, replicationCaseNames } from './replication-cases.ts'
import { spacesEngine } from './stores/harmonydb-spaces.ts'
import { NotInstalled } from './stores/store.ts'
import { transactionPolicies } from './stores/transaction-policies.ts'
import { moduleOf, type Outcome, otherEngine, rotated, type SuiteOptions } from './suite-options.ts'
import { threeCaseNames, threeOf, transactionCaseNames } from './transaction-cases.ts'

/** The systems, and the engine names under which each is measured. */
const systems: Readonly<
  Record<string, { readonly engines: readonly string[]; start(options: ClusterOptions): Promise<Cluster> }>
> = {
  harmonydb: {
    engines: [...Object.keys(transactionPolicies), spacesEngine, 'harmonydb-follower'],
    start: startHarmony,
  },
  [otherEngine]: { engines: [otherEngine], start: startOther },
  etcd: { engines: ['etcd'], start: startEtcd },
}
export const replicationEngineNames: readonly string[] = ['harmonydb', 'harmonydb-follower', 'etcd']
export const threeEngineNames: readonly string[] = Object.values(systems)
  .flatMap(({ engines }) => engines)
  .filter(name => name !== otherEngine)

/** How often a round loses its leader, for each failover case. */
const lossesEachRound = 2
/** The gap in writes is over if writes succeed this long after the leader was lost. */
const lossMs = 2500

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
    for (const cases of parts) {
      progress(`round ${round} of ${rounds}, ${records} records: ${cases.join(', ')}`)
      const clusters = new Map<string, Cluster>()
      try {
        for (const name of rotated(names, round).filter(one => !absent.has(one))) {
          try {
            clusters.set(name, await start(options, name))
          } catch (error) {
            if (!(error instanceof NotInstalled)) throw error
            absent.add(name)
            if (options.isChosen) failures++
            progress(`skipping ${name}: ${error.message}`)
          }
        }
        await runPart({ ...options, cases }, clusters, round, results)
      } catch (error) {
        failures++
        progress(`${cases.join(', ')} failed: ${error}`)
      }
      for (const cluster of clusters.values()) await cluster.end()
      endReplication()
      rmSync(options.dir, { recursive: true, force: true, maxRetries: 10 })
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

function start(options: SuiteOptions, name: string): Promise<Cluster> {
  const childScript = join(options.childScript, '..', 'replication-child.mjs')
  return systems[name]!.start({ dir: join(options.dir, name), childScript, modulePath: moduleOf(options, name) })
}

/** The build of `--other`, with its callers at the leader. */
async function startOther(options: ClusterOptions): Promise<Cluster> {
  const cluster = await startHarmony(options)
  return { ...cluster, callers: async () => ({ [otherEngine]: (await cluster.callers())['harmonydb']! }) }
}

async function runPart(
  options: SuiteOptions,
  clusters: ReadonlyMap<string, Cluster>,
  round: number,
  results: Measurement[],
): Promise<void> {
  const { progress } = options
  const add = (measurement: Measurement): void => {
    const { opsPerSecond, p50Ms, p99Ms, followerToLeader: share } = measurement.measured
    const figures = isStart(measurement.case)
      ? `${Math.round(p50Ms)} ms`
      : `${Math.round(opsPerSecond)}/s, p50 ${p50Ms.toFixed(2)} ms, p99 ${p99Ms.toFixed(2)} ms`
    const following = share && `, a follower spends ${share.toFixed(2)} of the leader's processor time`
    progress(`  ${measurement.engine} ${measurement.case}: ${figures}${following ?? ''}`)
    results.push(measurement)
  }
  await measureLoads(options, [...clusters.values()], round, add)
  for (const [name, cluster] of clusters) {
    for (const failover of failovers) {
      if (!options.cases.includes(failover) || !options.engines.includes(name)) continue
      if (cluster.loseLeader[failover] === undefined) continue
      for (let loss = 0; loss < lossesEachRound; loss++) {
        const gapMs = await measureLoss(cluster, failover, options.records)
        add({ case: failover, engine: name, measured: summary(Float32Array.of(gapMs), gapMs / 1000, 1) })
        await cluster.restore()
      }
    }
  }
}

/** One case with one engine. */
interface Entry {
  readonly case: string
  readonly engine: string
  readonly turns: Turns<Figures>
}

/** A cluster with its records. */
interface Loaded {
  readonly entries: readonly Entry[]
  /** @throws Error if a transaction was lost, or applied twice. */
  check(): Promise<void>
}

async function measureLoads(
  options: SuiteOptions,
  clusters: readonly Cluster[],
  round: number,
  add: (measurement: Measurement) => void,
): Promise<void> {
  const { seconds } = options
  const cases = options.cases.filter(name => !isStart(name))
  if (cases.length === 0) return
  const all = await Promise.all(clusters.map(cluster => load(options, cluster, round)))
  // The engines of a system share its nodes, so only the first is quite cold, in each round.
  for (const { case: name, engine, turns } of all.flatMap(({ entries }) => entries))
    add({ case: `${name}-cold`, engine, measured: await turns(coldSpan(seconds)) })
  for (const name of cases) {
    const groups = all.map(({ entries }) => entries.filter(entry => entry.case === name))
    await Promise.all(
      groups.map(async group => {
        for (const { turns } of group) await warmUp(turns, (warmUpFactor * seconds) / group.length)
      }),
    )
    const entries = groups.flat()
    const warm = await inTurns(
      entries.map(({ turns }) => turns),
      seconds,
    )
    for (const [i, { engine }] of entries.entries()) add({ case: `${name}-warm`, engine, measured: warm[i]! })
  }
  for (const { check } of all) await check()
}

async function load({ cases, engines, records }: SuiteOptions, cluster: Cluster, round: number): Promise<Loaded> {
  const names = (Object.keys(loads) as LoadName[]).filter(name => cases.includes(name))
  const transactions = transactionCaseNames.filter(name => cases.includes(threeOf(name)))
  const callers = Object.entries(await cluster.callers()).filter(([engine]) => engines.includes(engine))
  await callers[0]?.[1].request('load', { records })
  const inSpaces = transactions.length === 0 ? undefined : callers.find(([engine]) => engine === spacesEngine)?.[1]
  await inSpaces?.request('load', { records, engine: spacesEngine })
  const increments = { all: 0, inSpaces: 0 }
  const seed = round * 1000
  const entries: Entry[] = []
  for (const name of names) {
    for (const [engine, caller] of callers) {
      if (name === 'add-64' && engine === 'etcd') continue
      // Only with callers at the leader: elsewhere, a follower's time is also theirs.
      const isAtLeader = engine === 'harmonydb' && name.startsWith('put')
      const turns: Turns<Figures> = async span => {
        const before = isAtLeader ? await cluster.spent?.() : undefined
        const measured = await caller.request('measure', { name, records, seed, ...span })
        return { ...measured, ...(before && { followerToLeader: shareOf(before, await cluster.spent!()) }) }
      }
      entries.push({ case: name, engine, turns })
    }
  }
  for (const name of transactions) {
    for (const [engine, caller] of callers) {
      const turns: Turns<Figures> = async span => {
        const measured = await caller.request('transact', { name, engine, records, seed, ...span })
        increments[engine === spacesEngine ? 'inSpaces' : 'all'] += measured.increments
        return measured
      }
      entries.push({ case: threeOf(name), engine, turns })
    }
  }
  const check = async (): Promise<void> => {
    if (transactions.length > 0) await callers[0]![1].request('checkSum', { records, increments: increments.all })
    await inSpaces?.request('checkSum', { records, increments: increments.inSpaces, engine: spacesEngine })
  }
  return { entries, check }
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
