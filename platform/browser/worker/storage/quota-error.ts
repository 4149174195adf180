/** The error for a browser that gives this site no more space, in OPFS and in IndexedDB. */
import { HarmonyError } from '../../../../src/base/errors.ts'

/** The size of the test file of `disk-space-probe.ts`. */
const mibMin = 8

/** @param bytes With which a paused peer resumes, if that is more than usual. */
export function quotaError(doing: string, cause?: unknown, bytes = 0): HarmonyError {
  const mib = Math.max(mibMin, Math.ceil(bytes / 2 ** 20))
  const remedy = `Free ${mib} MiB outside the database, in the site's caches or on the device; an open database then continues by itself. Until then, delete and compact fail too, and reopening does not help`
  return new HarmonyError('QUOTA', `the storage quota of this site is used up (while ${doing}). ${remedy}`, { cause })
}
