/**
 * Base64 (RFC 4648): the form for URLs without padding, and the ordinary one with it. The runtime
 * does the work. One that lacks the methods of `Uint8Array`, such as Firefox 126, has `btoa`.
 */

declare function btoa(binary: string): string
declare function atob(text: string): string

const native = Uint8Array as { fromBase64?(text: string): Uint8Array<ArrayBuffer> }

export const base64Encode = (bytes: Uint8Array & { toBase64?(): string }): string =>
  bytes.toBase64?.() ?? btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''))

export const base64UrlEncode = (bytes: Uint8Array): string =>
  base64Encode(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')

/** The bytes that encode to exactly this text, or undefined. */
export const base64Decode = (text: string) => decoded(base64Encode, text)
export const base64UrlDecode = (text: string) => decoded(base64UrlEncode, text)

function decoded(encode: (bytes: Uint8Array) => string, text: string): Uint8Array<ArrayBuffer> | undefined {
  try {
    const ordinary = text.replaceAll('-', '+').replaceAll('_', '/')
    const bytes = native.fromBase64?.(ordinary) ?? Uint8Array.from(atob(ordinary), one => one.charCodeAt(0))
    // Both decoders skip spaces and spare bits, so that many texts would stand for one key.
    return encode(bytes) === text ? bytes : undefined
  } catch {
    return undefined
  }
}
