/** The argument of a mutator as bytes. There are none if it has no argument. */
import { unwrap } from '../../base/errors.ts'
import { decodeValue } from '../../core-ports/encoding/value-decode.ts'
import { encodeWithGaps } from '../../core-ports/encoding/value-encode.ts'

/** The result may have gaps for Blobs. @throws INVALID_VALUE, TOO_LARGE. */
export const encodeArgument = (argument: unknown): Uint8Array =>
  argument === undefined ? new Uint8Array(0) : encodeWithGaps(argument, 'the argument')

/** @throws CORRUPT, VERSION_MISMATCH. */
export function decodeArgument(bytes: Uint8Array): unknown {
  return bytes.length === 0 ? undefined : unwrap(decodeValue(bytes))
}
