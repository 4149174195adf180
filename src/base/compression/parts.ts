/**
 * Content-defined chunking. A mutator that runs again may shift a photo within its write, and all
 * but the first and the last part stay the same.
 */
import { digestOf } from './delta.ts'
import { rolled } from './matches.ts'

/** Less is cheaper to send again than to send in parts. */
export const stagedBytesMin = 256 * 1024
export const partBytesMax = 64 * 1024
/** A part has about `bytesMin + 2 ** zeroBits` bytes. */
const stagedSizes = { bytesMin: 16 * 1024, zeroBits: 14, bytesMax: partBytesMax }

export interface Part {
  readonly at: number
  /** A view. */
  readonly bytes: Uint8Array
  readonly digest: Uint8Array
}

export function partsOf(all: Uint8Array, { bytesMin, zeroBits, bytesMax } = stagedSizes): Part[] {
  const parts: Part[] = []
  for (let at = 0, end = 0; at < all.length; at = end) {
    const last = Math.min(all.length, at + bytesMax)
    end = Math.min(last, at + bytesMin)
    for (let hash = -1; end < last && hash >>> (32 - zeroBits) !== 0; end++) hash = rolled(hash, all[end]!)
    const bytes = all.subarray(at, end)
    parts.push({ at, bytes, digest: digestOf(bytes) })
  }
  return parts
}
