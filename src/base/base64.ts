/** Base64 (RFC 4648): the form for URLs without padding, and the ordinary one with it. */
import { base64, base64urlnopad } from '@scure/base'

export const base64Encode: (bytes: Uint8Array) => string = base64.encode
export const base64UrlEncode: (bytes: Uint8Array) => string = base64urlnopad.encode

/** The bytes that encode to exactly this text, or undefined. */
export const base64Decode = (text: string) => decoded(base64.decode, text)
export const base64UrlDecode = (text: string) => decoded(base64urlnopad.decode, text)

function decoded(decode: (text: string) => Uint8Array, text: string): Uint8Array<ArrayBuffer> | undefined {
  try {
    return decode(text) as Uint8Array<ArrayBuffer>
  } catch {
    return undefined
  }
}
