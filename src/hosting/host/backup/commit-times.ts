/**
 * Decides which commits of a backup precede the moment to restore, even if the clock that dated
 * them has jumped (SAVE6).
 *
 * Versions give the order of commits. Where their times step back, the clock was fast before that
 * step, or slow after it. The commits on the wrong side have no known time, and a moment among them
 * is refused.
 *
 * A slow clock goes unnoticed if it has dated more than `windowObjects` objects.
 */
import { invalid } from '../../../kv/options/options.ts'
import type { SavedCommit } from './changes.ts'
import { type Changes, isSameGeneration, type Saved } from './names.ts'

/** The clocks of two leaders may differ by this much without counting as wrong. */
export const skewMsMax = 5000
/** How many objects on each side of the moment are compared. */
const windowObjects = 50_000

export const shownTime = (ms: number): string => new Date(ms).toISOString()

/** A position in the history, with the time that the clock showed there. */
export type Stamp = Pick<Saved, 'generation' | 'last' | 'timeMs'>
export type TimeOf = (stamp: Stamp) => number

export interface TimeSearch {
  readonly what: string
  readonly atMs: number
  readonly nowMs: number
  /** The newest first. */
  readonly objects: AsyncIterable<Saved>
  /** Empty for an object that cannot be read. */
  commitsOf(saved: Changes): Promise<readonly SavedCommit[]>
}

const compare = (a: Stamp, b: Stamp): number => a.generation.number - b.generation.number || a.last - b.last
const stepsBack = (fromMs: number, toMs: number): boolean => fromMs > toMs + skewMsMax

/**
 * Returns times that are later than the moment only for the commits after it.
 * @throws VALIDATION if the backup does not tell which commits those are.
 */
export async function correctedTimes(search: TimeSearch): Promise<TimeOf> {
  const { what, atMs, nowMs } = search
  if (atMs === Number.POSITIVE_INFINITY) return ({ timeMs }) => timeMs
  const stamps = await stampsAround(search)
  const times = [...stamps.map(({ timeMs }) => timeMs), nowMs]
  const trusted = trustedOf(times, atMs)
  const next = trusted.find(i => times[i]! > atMs) ?? times.length
  const last = trusted.findLast(i => i < next) ?? -1
  if (next > last + 1 && times[last] !== atMs) {
    const nearest = [last, next].flatMap(i => (stamps[i] === undefined ? [] : shownTime(times[i]!)))
    throw invalid(
      `the clock of the host was wrong around ${shownTime(atMs)}, so the state of ${what} at that moment is unknown; restore to ${[...nearest, 'the latest moment'].join(' or ')}`,
    )
  }
  const [before, after] = [stamps[last], stamps[last + 1]]
  if (last === stamps.length) return ({ timeMs }) => Math.min(timeMs, Math.floor(nowMs) - 1)
  return stamp => {
    if (after !== undefined && compare(stamp, after) >= 0) return Math.max(stamp.timeMs, atMs + 1)
    if (before !== undefined && compare(stamp, before) < 0) return Math.min(stamp.timeMs, before.timeMs - 1)
    return stamp.timeMs
  }
}

/** The indexes of the times that no step back puts in doubt, ascending. The last time is right. */
function trustedOf(times: readonly number[], atMs: number): number[] {
  const trusted = [times.length - 1]
  const laterMs = (n: number): number => times[trusted.at(-1 - n)!]!
  for (let i = times.length - 2; i >= 0; i--) {
    const [highMs, lowMs] = [times[i]!, laterMs(0)]
    if (!stepsBack(highMs, lowMs)) {
      trusted.push(i)
      continue
    }
    // A clock that was wrong for a while has also jumped forward by as much.
    const isJump = (fromMs: number, toMs: number): boolean => toMs - fromMs >= highMs - lowMs - skewMsMax
    let [first, wasFast] = [i + 1, false]
    for (; first > 0 && stepsBack(times[first - 1]!, lowMs); first--)
      wasFast ||= first > 1 && isJump(times[first - 2]!, times[first - 1]!)
    let [behind, wasSlow] = [0, false]
    for (; behind < trusted.length - 1 && stepsBack(highMs, laterMs(behind)); behind++)
      wasSlow ||= isJump(laterMs(behind), laterMs(behind + 1))
    const isShownTwice = !wasFast && times[first]! <= atMs && atMs < highMs
    if (wasSlow || isShownTwice) trusted.length -= behind
    if (wasSlow && !wasFast) trusted.push(i)
    else i = first
  }
  return trusted.reverse()
}

/**
 * The times around the moment, the oldest first. An object's name has only the time of its last
 * commit, so a few objects are read.
 */
async function stampsAround(search: TimeSearch): Promise<Stamp[]> {
  const stamps: Stamp[] = []
  const objects = await objectsAround(search)
  for (const [i, saved] of objects.entries()) {
    const { generation, last, timeMs } = saved
    const former = stamps.at(-1)
    // No name shows a step back within the first object.
    const formerMs = former?.timeMs ?? Number.POSITIVE_INFINITY
    const isAtMoment =
      timeMs > search.atMs ? formerMs <= search.atMs : (objects[i + 1]?.timeMs ?? search.nowMs) > search.atMs
    if (saved.kind === 'changes' && (isAtMoment || stepsBack(formerMs, timeMs))) {
      const after = former !== undefined && isSameGeneration(former.generation, generation) ? former.last : 0
      for (const { at, wallMs } of await search.commitsOf(saved))
        if (at > after && at < last) stamps.push({ generation, last: at, timeMs: wallMs })
    }
    stamps.push(saved)
  }
  return stamps
}

/**
 * One object for each version, the oldest first. A full copy (a *base*) counts only where no object
 * of commits has its version.
 */
async function objectsAround({ objects, atMs, nowMs }: TimeSearch): Promise<Saved[]> {
  const found: Saved[] = []
  let earlier = 0
  for await (const saved of objects) {
    if (saved.kind === 'part') continue
    const newer = found.at(-1)
    if (newer !== undefined && isSameGeneration(newer.generation, saved.generation)) {
      if (newer.kind === 'changes' && saved.kind === 'base' && saved.last > newer.after) continue
      if (newer.last === saved.last) {
        if (saved.kind === 'base' && saved.timeMs >= newer.timeMs) continue
        found.pop()
      }
    }
    found.push(saved)
    earlier = saved.timeMs > atMs ? 0 : earlier + 1
    if (earlier === windowObjects) break
    if (found.length < 2 * windowObjects || found.length % windowObjects !== 0) continue
    if (found.every(({ timeMs }, i) => timeMs > atMs && !stepsBack(timeMs, found[i - 1]?.timeMs ?? nowMs)))
      found.splice(0, windowObjects)
  }
  return found.reverse()
}
