/**
 * The case `return`: a follower is killed, and stays away until the log no longer reaches back to
 * its last entry. It returns while callers write as fast as they can, and therefore needs a
 * snapshot. During the transfer its links are cut three times: its connections are closed, as by a
 * network failure, or its process is stopped until the others drop it, as when a laptop sleeps. The
 * transfer must resume instead of restarting, the callers must keep at least half their rate, and
 * no acknowledged write may be missing in the end.
 */

import { sleep } from '../support/waiting.ts'
import { until } from './clusters/cluster.ts'
import type { Members } from './clusters/harmonydb.ts'
import type { NodeProcess } from './clusters/node-process.ts'
import type { Joining, PutLoad, PutsMade } from './endurance-requests.ts'
import { inMiB, MiB, type Trial } from './endurance-trial.ts'
import { valueBytes } from './records.ts'
import type { SuiteOptions } from './suite-options.ts'

const callers = 64
/** A smaller snapshot would arrive before it could be cut three times. */
const stateBytesMin = 12 * MiB
const awayValueBytesMin = 1000
/**
 * The callers overwrite a quarter as many records as there are, again and again, while the follower
 * returns.
 */
const livePart = 4
export const liveRecords = {
  /**
   * Spread over all pages, which do not fit in the cache: nearly each put changes a page that is
   * not in memory, and the leader must keep the old page for the snapshot.
   */
  'return-scattered': 'user',
  /** Adjacent keys, on few pages. */
  return: 'live',
} as const
const ratioMin = 0.5
/**
 * Received bytes beyond the snapshot's own size: headers, pings and probes in proportion, and at
 * each cut the chunk in flight, which may be lost twice.
 */
const overheadPart = 0.05
const lostBytesMax = 1.5 * MiB
const secondsWarm = 1
/** A rate measured over a shorter time varies too much to fail the case. */
const secondsJudged = 3
/** Limit for each step of the return. */
const patienceMs = 600_000
/** How long connections stay closed. */
const cutMs = 1000
const cuts = [
  { at: 0.25, how: 'closed' },
  { at: 0.5, how: 'frozen' },
  { at: 0.75, how: 'closed' },
] as const

interface Cut {
  readonly fromMs: number
  readonly toMs: number
  /** When the first byte after the cut had arrived. */
  readonly resumedMs: number
}

const nowMs = (): number => performance.timeOrigin + performance.now()

export async function runReturn(
  members: Members,
  { progress, records, seconds }: SuiteOptions,
  name: keyof typeof liveRecords,
): Promise<Trial> {
  const leader = await members.leader()
  const follower = await members.follower()
  const folder = members.folderOf(follower)
  const awayBytes = 2 * Math.ceil(Math.max(awayValueBytesMin, stateBytesMin / records) / 2)
  const away: PutLoad = { records, valueBytes: awayBytes, prefix: 'user', from: 0, keys: records, callers }
  const keys = Math.ceil(records / livePart)
  const live: PutLoad = { records, valueBytes, prefix: liveRecords[name], from: records, keys, callers }

  await leader.request('beginPuts', live)
  await sleep(1000 * seconds)
  const { perSecond: withThree } = paceOver(await leader.request('endPuts', null), [[0, Number.POSITIVE_INFINITY]])
  progress(`  with three members: ${Math.round(withThree)} puts/s`)

  const { lastIndex: reached } = await leader.request('condition', { collected: false })
  members.forget(follower)
  await follower.kill()
  const made = [await writeAway(leader, away, reached, progress)]

  await leader.request('beginPuts', live)
  await sleep(1000 * (secondsWarm + seconds))
  const { stateBytes } = await leader.request('condition', { collected: false })
  const backMs = nowMs()
  const late = await members.start(folder)
  progress(`  the follower restarted; the snapshot has about ${inMiB(stateBytes)}`)
  const { done, joining } = await returnUnderCuts(members, late, leader, stateBytes, progress)
  await sleep(1000 * seconds)
  const written = await leader.request('endPuts', null)
  made.push(written)
  const { begunMs, receivedMs, installedMs, joinedMs, frameBytes } = joining
  if (begunMs === undefined || receivedMs === undefined || installedMs === undefined || joinedMs === undefined) {
    throw new Error(`the follower returned without a snapshot: ${JSON.stringify(joining)}`)
  }
  const over = (...times: (readonly [fromMs: number, toMs: number])[]): Pace => paceOver(written, times)
  const before = over([backMs - 1000 * seconds, backMs])
  const during = over([begunMs, installedMs])
  const linkedTimes = timesWithout(begunMs, receivedMs, done)
  const linked = over(...linkedTimes)
  const cut = over(...done.map(({ fromMs, resumedMs }) => [fromMs, resumedMs] as const))
  const takenOver = over([receivedMs, installedMs])
  const untilJoined = over([backMs, joinedMs])
  const after = over([joinedMs, Number.POSITIVE_INFINITY])
  const paces = {
    before,
    'during the transfer and installation': during,
    'of that, while connected': linked,
    'of that, while disconnected': cut,
    'of that, during the installation': takenOver,
    'until the follower had joined': untilJoined,
    after,
  }
  for (const [what, { perSecond, cpuMicros }] of Object.entries(paces)) {
    progress(
      `  ${what}: ${Math.round(perSecond)} puts/s, ${Math.round(cpuMicros)} µs of the leader's CPU time for each`,
    )
  }

  progress('  reading all records back')
  await settledAt(members)
  for (const one of made) await late.request('verifyPuts', one)
  const digests = await Promise.all(members.all.map(member => member.request('digest', null)))
  const broken: string[] = [...joining.problems]
  const expect = (holds: boolean, what: string): void => void (holds || broken.push(what))
  expect(
    done.length === cuts.length,
    `the links were cut only ${done.length} times, because the snapshot arrived too fast`,
  )
  expect(joining.snapshots === 1, `the follower installed ${joining.snapshots} snapshots instead of one`)
  expect(joining.restarts === 0, `the transfer restarted ${joining.restarts} times`)
  const frameBytesMax = joining.receivedBytes * (1 + overheadPart) + (cuts.length + 1) * lostBytesMax
  expect(frameBytes <= frameBytesMax, `${inMiB(frameBytes)} arrived for a snapshot of ${inMiB(joining.receivedBytes)}`)
  expect(new Set(digests.map(one => JSON.stringify(one))).size === 1, `the replicas differ: ${JSON.stringify(digests)}`)
  // The load of the machine changes within seconds, so compare also with the seconds in which the
  // links were cut.
  const usual = Math.min(before.perSecond, cut.perSecond)
  for (const [what, { perSecond }] of Object.entries({ during, linked, untilJoined })) {
    const holds = seconds < secondsJudged || perSecond >= ratioMin * usual
    expect(holds, `${what}: ${Math.round(perSecond)} puts/s, less than half of ${Math.round(usual)}`)
  }
  const measured = {
    ops: written.acknowledged,
    opsPerSecond: during.perSecond,
    p50Ms: written.p50Ms,
    p99Ms: written.p99Ms,
    found: {
      awayPuts: made[0]!.acknowledged,
      putsPerSecondThree: withThree,
      putsPerSecondBefore: before.perSecond,
      putsPerSecondLinked: linked.perSecond,
      putsPerSecondCut: cut.perSecond,
      putsPerSecondTakenOver: takenOver.perSecond,
      putsPerSecondUntilJoined: untilJoined.perSecond,
      putsPerSecondAfter: after.perSecond,
      ratio: during.perSecond / before.perSecond,
      ratioLinked: linked.perSecond / before.perSecond,
      ratioLinkedToCut: linked.perSecond / cut.perSecond,
      ratioUntilJoined: untilJoined.perSecond / before.perSecond,
      ratioAfter: after.perSecond / before.perSecond,
      cpuMicrosBefore: before.cpuMicros,
      cpuMicrosCut: cut.cpuMicros,
      cpuMicrosLinked: linked.cpuMicros,
      refused: written.refused,
      stateBytes,
      receivedBytes: joining.receivedBytes,
      frameBytes,
      transferMs: receivedMs - begunMs,
      linkedMs: linkedTimes.reduce((sum, [from, to]) => sum + to - from, 0),
      takeOverMs: installedMs - receivedMs,
      joinMs: joinedMs - backMs,
      cuts: done.length,
      resumeMs: Math.max(0, ...done.map(({ toMs, resumedMs }) => resumedMs - toMs)),
      restarts: joining.restarts,
    },
  }
  return { measured, broken }
}

/**
 * Puts as many records as there are, and more until the log no longer reaches back to the
 * follower's last entry.
 */
async function writeAway(
  leader: NodeProcess,
  load: PutLoad,
  reached: number,
  progress: (text: string) => void,
): Promise<PutsMade> {
  await leader.request('beginPuts', load)
  let toldMs = nowMs()
  await until(
    async () => {
      const { acknowledged } = await leader.request('puts', null)
      const { firstIndex, logBytes } = await leader.request('condition', { collected: false })
      if (nowMs() - toldMs > 5000) {
        progress(`  away: ${acknowledged} puts, log ${inMiB(logBytes)}`)
        toldMs = nowMs()
      }
      await sleep(100)
      return acknowledged >= load.records && firstIndex > reached + 1
    },
    'enough puts to truncate the log',
    patienceMs,
  )
  const made = await leader.request('endPuts', null)
  progress(
    `  away for ${made.acknowledged} puts of ${load.valueBytes} bytes; the log no longer reaches back to the follower's last entry`,
  )
  return made
}

/**
 * Cuts the follower's links at the parts of the snapshot given by `cuts`. Resolves when the
 * follower has joined.
 */
async function returnUnderCuts(
  members: Members,
  late: NodeProcess,
  leader: NodeProcess,
  stateBytes: number,
  progress: (text: string) => void,
): Promise<{ readonly done: readonly Cut[]; readonly joining: Joining }> {
  const done: Cut[] = []
  const received = async (): Promise<number> => (await late.request('joining', null)).receivedBytes
  const lost = (): Promise<void> =>
    until(
      async () => (await leader.request('status', null))!.connected < members.all.length,
      'the leader to drop a link',
    )
  for (const { at, how } of cuts) {
    let joining = await late.request('joining', null)
    await until(
      async () => {
        joining = await late.request('joining', null)
        return joining.receivedBytes >= at * stateBytes || joining.installedMs !== undefined
      },
      `${Math.round(100 * at)} % of the snapshot`,
      patienceMs,
    )
    if (joining.installedMs !== undefined) break
    const fromMs = nowMs()
    if (how === 'frozen') {
      late.freeze()
      await lost()
      late.thaw()
    } else {
      if ((await late.request('cutLinks', null)) === 0) throw new Error('the follower has no connection to cut')
      await lost()
      await sleep(cutMs)
      await late.request('mendLinks', null)
    }
    const toMs = nowMs()
    const there = await received()
    await until(async () => (await received()) > there, 'the transfer to resume', patienceMs)
    done.push({ fromMs, toMs, resumedMs: nowMs() })
    progress(
      `  ${how} at ${inMiB(there)} for ${Math.round(toMs - fromMs)} ms; resumed after another ${Math.round(nowMs() - toMs)} ms`,
    )
  }
  let joining = await late.request('joining', null)
  await until(
    async () => {
      joining = await late.request('joining', null)
      return joining.joinedMs !== undefined || joining.problems.length > 0
    },
    'the follower to join',
    patienceMs,
  )
  return { done, joining }
}

async function settledAt(members: Members): Promise<void> {
  await members.settled()
  await until(async () => {
    const all = await Promise.all(members.all.map(member => member.request('condition', { collected: false })))
    return new Set(all.map(({ appliedIndex }) => appliedIndex)).size === 1
  }, 'all members to apply the same entry')
}

/** The time of the transfer without that of the cuts. */
function timesWithout(fromMs: number, toMs: number, done: readonly Cut[]): [number, number][] {
  const edges = [fromMs, ...done.flatMap(cut => [cut.fromMs, cut.resumedMs]), toMs]
  return Array.from({ length: edges.length / 2 }, (_, i) => [edges[2 * i]!, edges[2 * i + 1]!])
}

interface Pace {
  readonly perSecond: number
  /** CPU time of the leader's process for each put. */
  readonly cpuMicros: number
}

function paceOver({ samples }: PutsMade, times: readonly (readonly [fromMs: number, toMs: number])[]): Pace {
  let [ms, puts, cpuMs] = [0, 0, 0]
  for (const [fromMs, toMs] of times) {
    const within = samples.filter(({ atMs }) => atMs >= fromMs && atMs <= toMs)
    const [first, last] = [within[0], within.at(-1)]
    if (first === undefined || last === undefined) continue
    ms += last.atMs - first.atMs
    puts += last.acknowledged - first.acknowledged
    cpuMs += last.cpuMs - first.cpuMs
  }
  return { perSecond: (puts * 1000) / Math.max(1, ms), cpuMicros: (cpuMs * 1000) / Math.max(1, puts) }
}
