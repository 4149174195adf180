/**
 * Pure functions for resumable uploads: which parts of a large write to send ahead of it, and which
 * stored parts are abandoned.
 *
 * A leader deletes parts after a week, and the oldest beyond 64 MiB.
 */

import { totalLength } from '../../../base/bytes.ts'
import { compress } from '../../../base/compression/deflate.ts'
import { matchesOf } from '../../../base/compression/matches.ts'
import { type Part, partsOf, stagedBytesMin } from '../../../base/compression/parts.ts'
import { keyText } from '../../../base/key-map.ts'
import { type PartRow, partKey } from '../../raft-group/part-rows.ts'
import type { WriteOp } from '../../raft-group/state-machine/command.ts'
import { contentOf } from './bases.ts'
import { type Base, dictionaryOf } from './packed.ts'

const keptMs = 7 * 24 * 3_600_000
/** In a full room, an upload that pauses for this long loses its parts. */
const pauseMsMax = 60_000
const storedBytesMax = 64 * 1024 * 1024
const samples = 4

/** The parts that are mostly new content. None if the write is small once it is packed. */
export function newParts(ops: readonly WriteOp[], former: readonly Uint8Array[]): Part[] {
  const content = contentOf(ops)
  const matches = matchesOf(dictionaryOf(former), content, true)
  if (content.length - totalLength(matches) <= stagedBytesMin) return []
  let next = 0
  const parts = partsOf(content).filter(({ at, bytes: { length } }) => {
    let copied = 0
    for (let match = matches[next]; match !== undefined && match.at < at + length; match = matches[++next]) {
      copied += Math.min(match.at + match.length, at + length) - Math.max(match.at, at)
      if (match.at + match.length > at + length) break
    }
    return copied < length / 2
  })
  const all = parts.map(({ bytes }) => bytes)
  const some = all.filter((_, at) => at % Math.ceil(all.length / samples) === 0)
  return totalLength(all) * totalLength(some.map(one => compress(one))) > stagedBytesMin * totalLength(some)
    ? parts
    : []
}

export interface UploadPlan {
  readonly missing: readonly Base[]
  /** The keys of all its part rows, which the write deletes when it commits. */
  readonly keys: readonly Uint8Array[]
  readonly storedBytes: number
  readonly total: number
}

export function planUpload(parts: readonly Part[], stored: readonly PartRow[], wallMs: number): UploadPlan {
  const wanted = new Map(parts.map(part => [keyText(part.digest), part]))
  const bytesWanted = (): number => totalLength([...wanted.values()].map(({ bytes }) => bytes))
  const total = bytesWanted()
  const found = stored.filter(({ digest }) => wanted.has(digest))
  for (const { digest } of found) wanted.delete(digest)
  const storedBytes = total - bytesWanted()
  let done = storedBytes
  const missing = [...wanted.values()].map(({ digest, bytes }) => {
    done += bytes.length
    return { key: partKey(digest, bytes.length, wallMs, { done, total }), value: bytes }
  })
  return { missing, keys: [...found, ...missing].map(({ key }) => key), storedBytes, total }
}

/** The parts to delete: old ones, those beyond the limit, and in a full room paused ones. */
export function abandonedParts(stored: readonly PartRow[], wallMs: number, isFull: boolean): readonly PartRow[] {
  const ageMs = (row: PartRow): number => Math.abs(wallMs - row.wallMs)
  if (isFull && stored.every(row => ageMs(row) > pauseMsMax)) return stored
  let bytes = 0
  return [...stored]
    .sort((a, b) => b.wallMs - a.wallMs)
    .filter(row => {
      bytes += row.length
      return bytes > storedBytesMax || ageMs(row) > keptMs
    })
}
