/**
 * Encodes what a mutator has returned. Its caller always gets a copy that is decoded from these
 * bytes, so it cannot tell whether its own tab, another tab or a host has run the mutator.
 */

import { filled } from '../../../kv/encoding/blobs.ts'
import { encodeWithGaps } from '../../../kv/encoding/value-encode.ts'
import { resultBytesMax } from '../../../kv/options/limits.ts'

/** Undefined if the result is too large, or cannot be encoded. Never rejects. */
export async function encodeResult(result: unknown): Promise<Uint8Array | undefined> {
  try {
    const bytes = encodeWithGaps(result)
    if (bytes.length > resultBytesMax) return undefined
    await filled(bytes)
    return bytes
  } catch {
    return undefined
  }
}
