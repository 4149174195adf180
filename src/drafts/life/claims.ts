/**
 * A mutator may compute an id, such as the next free number, and commit under another one. So an
 * edit of its previewed document carries a *claim*, which is compared with the commit (D30).
 */
import { crc32c } from '../../base/checksum.ts'
import { encodeText } from '../../base/text.ts'
import type { DocumentRef } from '../../database/collection-layer.ts'

/** The checksums of the documents that a run has inserted or put, in order. */
export type Inserted = readonly number[]

export interface Claim {
  /** The id of the mutator's draft. */
  readonly creator: string
  readonly checksum: number
  /** The position of the document among those that the preview has inserted into its collection. */
  readonly at: number
  readonly count: number
  /** Those documents. Of a long list, only this one. */
  readonly previewed: Inserted
}

/** Each edit stores and sends them. */
const previewedMax = 64
const ids = 2 ** 32

/** Its upper 16 bits stand for the collection. */
export const checksumOf = ({ collection, id }: DocumentRef): number =>
  (crc32c(encodeText(collection)) & 0xffff) * ids + (crc32c(encodeText(`${typeof id} ${id}`)) >>> 0)

const inCollectionOf = (checksum: number, all: Inserted): Inserted =>
  all.filter(one => Math.floor(one / ids) === Math.floor(checksum / ids))

/** Undefined if the preview has not inserted the document. */
export function claimOf(creator: string, document: DocumentRef, ofPreview: Inserted): Claim | undefined {
  const checksum = checksumOf(document)
  const all = inCollectionOf(checksum, ofPreview)
  const [at, count] = [all.indexOf(checksum), all.length]
  return at < 0 ? undefined : { creator, checksum, at, count, previewed: count > previewedMax ? [checksum] : all }
}

/** Undefined for anything but a claim. A host gets it from a guest. */
export function claimIn(argument: unknown): Claim | undefined {
  const claim = (argument as { readonly claim?: Claim } | undefined)?.claim
  const hasNumbers = [claim?.checksum, claim?.at, claim?.count].every(one => typeof one === 'number')
  return hasNumbers && Array.isArray(claim!.previewed) && claim!.previewed.length <= previewedMax ? claim : undefined
}

/** Whether this run has inserted another document in the place of the claimed one. */
export function isDisplaced({ checksum, at, count, previewed }: Claim, ofRun: Inserted = []): boolean {
  const now = inCollectionOf(checksum, ofRun)
  // A run that finds today's counter, instead of creating it, inserts nothing new.
  if (now.every(one => previewed.includes(one))) return false
  const position = now.indexOf(checksum)
  if (position < 0) return true
  // After the numbers 2 and 3 have become 3 and 4, there is a 3, but it is another document.
  const lacksOne = previewed.length < count ? now.length === count : previewed.some(one => !now.includes(one))
  return lacksOne && position !== at && now.length - position !== count - at
}
