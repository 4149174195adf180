/**
 * Pipelining lets a client send its next write without waiting for the answer to the last one. This
 * file has the format and the limits that both ends share. A client puts a head before each
 * `write`, `invoke` and `call`, and leaves at most `About.writeWindow` of them unanswered:
 *
 *   head   41 | varint acknowledged | varint predecessor | bool repeated | varint maxWaitMs
 *
 * `maxWaitMs` is the time that pipelining has saved: one round trip for each earlier write of the
 * burst. So concurrent writes pass a rate limit if they would one at a time.
 */
import { type ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import type { ErrorCode } from '../../../base/errors.ts'
import type { Compact } from './answers.ts'

export interface Sequence {
  /** The client needs no outcome up to this serial any more. */
  readonly acknowledged: number
  /** The serial of the draft before this one. 0 if that is acknowledged, and for a direct write. */
  readonly predecessor: number
  /** A host may have got this write before. */
  readonly isRepeated: boolean
  /** For how long after its arrival a direct write may wait for a rate limit. Default: 0. */
  readonly maxWaitMs?: number
}

export const pipelinedType = 41

/** A client sends no further write while this much is unanswered. */
export const windowBytes = 512 * 1024

/**
 * Writes beyond `writesBurst` would only wait at the host, where nothing can be withdrawn. Far
 * beyond `requestsBurst`, the host would close the connection as flooded.
 */
export const writeWindowOf = (limits: { readonly writesBurst: number; readonly requestsBurst: number }): number =>
  Math.min(512, Math.max(8, Math.floor(Math.min(limits.writesBurst, limits.requestsBurst))))

export const withSequence = (
  { acknowledged, predecessor, isRepeated, maxWaitMs = 0 }: Sequence,
  request: Uint8Array,
): Uint8Array =>
  new ByteWriter(request.length + 32)
    .u8(pipelinedType)
    .varint(acknowledged)
    .varint(predecessor)
    .bool(isRepeated)
    .varint(maxWaitMs)
    .raw(request)
    .finish()

export const readSequence = (reader: ByteReader): Sequence => ({
  acknowledged: reader.varint(),
  predecessor: reader.varint(),
  isRepeated: reader.bool(),
  maxWaitMs: reader.varint(),
})

/**
 * Whether the error is final for a draft. After any other error of a host, an outbox sends its
 * draft again.
 */
export const refusesDraft = ({ code }: { readonly code: ErrorCode }): boolean =>
  code === 'REFUSED' || code === 'FORBIDDEN' || code === 'TOO_LARGE' || code === 'COMMIT_UNKNOWN'

const prefetchBytesMax = 128 * 1024

/** A large answer ends the requests `moreChanges` that wait behind it. */
export const endsPrefetch = (answer: Compact): boolean =>
  answer.offer !== undefined || answer.bytes.length >= prefetchBytesMax
