/**
 * How a call with `timeoutMs: Infinity`, a *patient* one, may fail. An outage or another writer
 * never ends it. So each error needs a cause that the promises list, and that the run has seen.
 */
import type { SimulatedDisk } from '../../platform/simulation/disk/disk.ts'
import { type HarmonyError, isHarmonyError } from '../../src/base/errors.ts'
import { isDisksFault } from './damage.ts'

/** What has happened to the member that made the call. */
export interface Causes {
  /** It was outside its room at some time during the call. */
  readonly hasLeft: boolean
  readonly disk: SimulatedDisk
  /** It knows no space, so the call may have had to create the first one. */
  readonly hasNoSpaces: boolean
  /** The space that it had at the start of the call has been dropped since. */
  readonly isSpaceDropped?: boolean
}

export function hasListedCause(error: HarmonyError, causes: Causes): boolean {
  const { hasLeft, disk, hasNoSpaces } = causes
  const { code, cause } = error
  if (code === 'COMMIT_UNKNOWN' && isHarmonyError(cause)) return hasListedCause(cause, causes)
  if (code === 'COMMIT_UNKNOWN') return causes.isSpaceDropped === true || isDisksFault(disk, error)
  if (code === 'NOT_MEMBER') return hasLeft
  // The first space is refused while the version of a member is unknown.
  if (code === 'VERSION_MISMATCH') return hasNoSpaces && !error.maybeCommitted
  // A new peer replaces one whose disk is full or damaged.
  if (code === 'CLOSED') return disk.harm.refusedWrites + disk.harm.rotten + disk.harm.misdirectedWrites > 0
  return isDisksFault(disk, error)
}

/** STAY5: an unknown outcome has one code, unless the app has ended the call itself. */
export const hasRightCode = ({ code, maybeCommitted }: HarmonyError, endedByApp: readonly string[]): boolean =>
  !maybeCommitted || code === 'COMMIT_UNKNOWN' || endedByApp.includes(code)
