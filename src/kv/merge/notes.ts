/**
 * Metadata rows ("notes") for three-way merges. A merge tells old rows from edited ones by their
 * versions, and these rows record what versions cannot show. Replicas have them, and members write
 * them. Exports leave them out.
 *
 *   60 000e 03            the histories that were merged here (`branch.ts`), the newest first
 *   60 000e 04 | digest   a row's last real edit (`Origin`): varint version | text epoch
 *                         | text branch
 *   60 000e 05 | digest   empty. The room has refused this row in a merge
 *
 * The digest stands for the row's collection and key.
 */

import { sha256 } from '@noble/hashes/sha2.js'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { concatBytes, isInRange } from '../../base/bytes.ts'
import { rangeOf, systemRows } from '../../engine/raft-group/system-rows.ts'
import type { Provenance } from './branch.ts'

const digestBytes = 12

export const branchesRow = systemRows.mergedBranches.from
export const refusalRows = rangeOf(systemRows.mergeRefusals)
const noteRows = { from: branchesRow, to: refusalRows.to }

export const isNote = (key: Uint8Array): boolean => key.length <= 4 + digestBytes && isInRange(key, noteRows)

/**
 * Hashes the collection's name, not its number: that may differ in another history, and a note
 * outlasts its row.
 * @param collection Its name; empty for an entry.
 */
const digestOf = (collection: string, key: Uint8Array): Uint8Array =>
  sha256(new ByteWriter().text(collection).raw(key).finish()).subarray(0, digestBytes)

export const originRow = (collection: string, key: Uint8Array): Uint8Array =>
  concatBytes(systemRows.mergedOrigins.from, digestOf(collection, key))

export const refusalRow = (collection: string, key: Uint8Array): Uint8Array =>
  concatBytes(refusalRows.from, digestOf(collection, key))

/**
 * The last real edit of a row. A migration or a merge gives a row a new version, but is no edit, so
 * the same commit records this. Without an epoch, it is a version of the room's own history.
 */
export interface Origin extends Provenance {
  /** The id of the last branch that was merged into this row, or empty. */
  readonly branch: string
}

export interface OriginNote extends Origin {
  /** The version of the note itself. If the row has another version, it was edited since. */
  readonly notedAt: number
}

export const encodeOrigin = ({ at, epoch, branch }: Origin): Uint8Array =>
  new ByteWriter(64).varint(at).text(epoch).text(branch).finish()

/** Never throws. Undefined for an absent or malformed value. */
export function decodeOrigin(value: Uint8Array | null | undefined, notedAt: number): OriginNote | undefined {
  if (!value) return undefined
  const reader = new ByteReader(value)
  const note = { at: reader.varint(), epoch: reader.text(), branch: reader.text(), notedAt }
  return reader.done() ? note : undefined
}

/** The last edit of a row that has this version. */
export const originOf = (at: number, note: OriginNote | undefined): Origin =>
  note?.notedAt === at ? note : { at, epoch: '', branch: note?.branch ?? '' }
