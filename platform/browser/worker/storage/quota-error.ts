/** The error for a browser that gives this site no more space, in OPFS and in IndexedDB. */
import { HarmonyError } from '../../../../src/base/errors.ts'

/** A paused peer resumes once it can write a test file of this size (`disk-space-probe.ts`). */
const remedy =
  "Free 8 MiB outside the database, in the site's caches or on the device; an open database then continues by itself. Until then, delete and compact fail too, and reopening does not help"

export const quotaError = (doing: string, cause?: unknown): HarmonyError =>
  new HarmonyError('QUOTA', `the storage quota of this site is used up (while ${doing}). ${remedy}`, { cause })
