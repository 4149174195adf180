/**
 * The case `dead-follower`: one of three members is killed for good, and ten times as many puts as
 * there are records follow. The leader must retain nothing for the dead follower: once its caches
 * are full, its memory must not grow, and its log must stay within its limit.
 */

import { sleep } from '../support/waiting.ts'
import { until } from './clusters/cluster.ts'
import type { Members } from './clusters/harmonydb.ts'
import type { Condition } from './endurance-requests.ts'
import { inMiB, MiB, type Trial } from './endurance-trial.ts'
import { valueBytes } from './records.ts'
import type { SuiteOptions } from './suite-options.ts'

const putsEachRecord = 10
const callers = 256
/** Part of the puts after which caches are full and the log has been truncated. */
const warmPart = 0.2
const steps = 20
const hourMs = 3_600_000
const lookMs = 50

/**
 * The heap after a collection still varies with the work in progress: entries in flight, pages
 * being written.
 */
const heapGrowthMax = 16 * MiB
/** Resident memory varies more: allocators keep freed memory, and the collector leaves garbage. */
const rssGrowthMax = 64 * MiB
/**
 * A checkpoint keeps 32 MiB of log, and the next one is due after another 32 MiB. The rest allows
 * for writes during the checkpoint, and for segments that are allocated ahead.
 */
const logBytesMax = 64 * MiB + 16 * MiB
const logFileBytesMax = logBytesMax + 16 * MiB

export async function runDeadFollower(members: Members, { progress, records }: SuiteOptions): Promise<Trial> {
  const dead = await members.follower()
  const leader = await members.leader()
  members.forget(dead)
  await dead.kill()
  const total = putsEachRecord * records
  progress(`  killed a follower; ${total} puts from ${callers} callers follow`)
  const conditions: Condition[] = []
  /**
   * Frequent samples for the size of log and files. They are taken without a collection, so their
   * memory figures include garbage.
   */
  const looks: Condition[] = []
  let warm: { readonly rss: number; readonly heap: number } | undefined
  const most = (of: (condition: Condition) => number, some = conditions): number => Math.max(...some.map(of))
  await leader.request('beginPuts', { records, valueBytes, prefix: 'user', from: 0, keys: records, callers, total })
  const after: Condition[] = []
  for (let step = 1; step <= steps; step++) {
    const next = Math.floor((total * step) / steps)
    await until(
      async () => {
        looks.push(await leader.request('condition', { collected: false }))
        await sleep(lookMs)
        return (await leader.request('puts', null)).acknowledged >= next
      },
      `${next} puts`,
      hourMs,
    )
    const condition = await leader.request('condition', { collected: true })
    conditions.push(condition)
    if (step > warmPart * steps) after.push(condition)
    progress(`  ${next} puts: ${shown(condition)}`)
    if (step === warmPart * steps)
      warm = { rss: most(({ rssBytes }) => rssBytes), heap: most(({ heapBytes }) => heapBytes) }
  }
  const made = await leader.request('endPuts', null)
  const [first, last] = [made.samples[0]!, made.samples.at(-1)!]
  const heapGrowth = most(({ heapBytes }) => heapBytes, after) - warm!.heap
  const rssGrowth = most(({ rssBytes }) => rssBytes, after) - warm!.rss
  const logBytes = most(one => one.logBytes, looks)
  const logFileBytes = most(one => one.logFileBytes, looks)
  const directoryBytes = most(one => one.directoryBytes, looks)
  progress('  reading all records back')
  await leader.request('verifyPuts', made)
  const broken: string[] = []
  const within = (what: string, bytes: number, bytesMax: number): void => {
    if (bytes > bytesMax) broken.push(`${what} ${inMiB(bytes)}; the limit is ${inMiB(bytesMax)}`)
  }
  within('the heap grew by', heapGrowth, heapGrowthMax)
  within('resident memory grew by', rssGrowth, rssGrowthMax)
  within('the log reached', logBytes, logBytesMax)
  within("the log's files reached", logFileBytes, logFileBytesMax)
  progress(
    `  growth since ${warmPart * total} puts: heap ${inMiB(heapGrowth)}, resident memory ${inMiB(rssGrowth)}; maximum: log ${inMiB(logBytes)}, its files ${inMiB(logFileBytes)}, directory ${inMiB(directoryBytes)}`,
  )
  const measured = {
    ops: made.acknowledged,
    opsPerSecond: (made.acknowledged * 1000) / (last.atMs - first.atMs),
    p50Ms: made.p50Ms,
    p99Ms: made.p99Ms,
    found: {
      puts: made.acknowledged,
      refused: made.refused,
      heapBytesWarm: warm!.heap,
      heapGrowthBytes: heapGrowth,
      rssBytesWarm: warm!.rss,
      rssGrowthBytes: rssGrowth,
      logBytesMost: logBytes,
      logFileBytesMost: logFileBytes,
      directoryBytesMost: directoryBytes,
    },
  }
  return { measured, broken }
}

const shown = ({ heapBytes, rssBytes, logBytes, logFileBytes, directoryBytes }: Condition): string =>
  `heap ${inMiB(heapBytes)}, resident memory ${inMiB(rssBytes)}, log ${inMiB(logBytes)} (files ${inMiB(logFileBytes)}), directory ${inMiB(directoryBytes)}`
