/**
 * Tells which run of a mutator on this peer has committed, if the answer to its commit was lost.
 *
 * D48  A draft has the result of the run that has committed, or none. A result refuses no draft.
 *
 * For example, a run draws the order number 7, and its commit times out. The next run draws 8, and
 * times out too. Either one may have committed, or that of another tab. So a commit stores a
 * checksum of its results beside the watermark, and the sender remembers the results under it.
 *
 * The commit does not store the results themselves. A full room accepts a deletion only if it
 * writes little, and a result would keep data in the room that the app has deleted since.
 */

import { crc32c } from '../../../base/checksum.ts'
import { encodeText } from '../../../base/text.ts'

/** The encoded results of the drafts of one transaction, by their ids. */
type Results = ReadonlyMap<string, Uint8Array>

/** It covers the drafts' ids, so the checksum of an earlier commit matches no later run. */
export function checksumOf(results: Results): number {
  let checksum = 0
  for (const [id, result] of results) checksum = crc32c(result, crc32c(encodeText(id), checksum))
  return checksum
}

export class RunResults {
  private readonly byChecksum = new Map<number, Results>()
  private readonly isUndecided: (id: string) => boolean

  constructor(isUndecided: (id: string) => boolean) {
    this.isUndecided = isUndecided
  }

  /** Call it for each run that may have committed. */
  remember(results: Results): void {
    for (const [checksum, former] of this.byChecksum)
      if (![...former.keys()].some(this.isUndecided)) this.byChecksum.delete(checksum)
    if (results.size > 0) this.byChecksum.set(checksumOf(results), results)
  }

  /** @param checksum As the database has it. */
  recall(checksum: unknown): Results | undefined {
    return this.byChecksum.get(checksum as number)
  }
}
