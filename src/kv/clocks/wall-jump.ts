/**
 * Notices that the wall clock was set, as by a time server after a sleep. A time that was read
 * before such a jump cannot be compared with one that is read after it.
 */
import type { Data } from '../ports/ports.ts'

/** The two clocks of a machine drift apart by less than this during a call. */
const driftMsMax = 500

const originMs = (clock: Data['clock']): number => clock.wall() - (clock.withPauses ?? clock).now()

/** Returns a function that tells how far the wall clock has jumped since. Negative: backwards. */
export function watchJump(clock: Data['clock']): () => number {
  const beforeMs = originMs(clock)
  return () => {
    const jumpMs = Math.round(originMs(clock) - beforeMs)
    return Math.abs(jumpMs) > driftMsMax ? jumpMs : 0
  }
}
