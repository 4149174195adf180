/**
 * Derives the key that the peers of a room use in their proofs from the room's secret.
 *
 *   generated secret   'hs1_' | at least 26 characters of lower-case base32 (130 random bits)
 *   its key            HKDF-SHA256(secret's text, salt = SHA-256(label | room), info = label)
 *   any other secret   scrypt (N 2^14, r 8, p 1: 16 MiB, about 80 ms) of its text and the same salt
 *
 * An attacker who exchanges a handshake with a member can test guesses offline. That is hopeless
 * against a generated secret. Against a pass phrase each guess costs one scrypt, so short pass
 * phrases are unsafe.
 */
import { hkdf } from '@noble/hashes/hkdf.js'
import { scrypt } from '@noble/hashes/scrypt.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes } from '../../base/bytes.ts'
import { hexEncode } from '../../base/hex.ts'
import { hashRoom } from '../../base/room-hash.ts'
import { isGeneratedSecret } from '../../base/secret.ts'
import { encodeText } from '../../base/text.ts'
import { pairForms } from '../../base/text-forms.ts'

const label = encodeText('harmonydb room key v1')
const domainLabel = encodeText('harmonydb domain v1')

/**
 * The name under which a failure domain is known in this room: it tells members nothing in another
 * room.
 */
export function hashDomain(room: string, domain: string): string {
  return hexEncode(sha256(concatBytes(domainLabel, hashRoom(room), encodeText(domain))), 0, 16)
}

const saltOf = (room: string): Uint8Array => sha256(concatBytes(label, encodeText(room)))

/** Only for a generated secret. A bundle that calls no more than this needs no scrypt. */
export const generatedRoomKey = (room: string, secret: string): Uint8Array =>
  hkdf(sha256, encodeText(secret), saltOf(room), label, 32)

export function deriveRoomKey(room: string, secret: string): Uint8Array {
  if (isGeneratedSecret(secret)) return generatedRoomKey(room, secret)
  return scrypt(encodeText(secret), saltOf(room), { N: 2 ** 14, r: 8, p: 1, dkLen: 32 })
}

export interface RoomForm {
  readonly hash: Uint8Array
  readonly key: () => Uint8Array
}

/**
 * The room and its secret in all Unicode forms, as given first. A peer proves the form that it was
 * given, and accepts all of them.
 */
export function roomForms(room: string, secret: string): readonly RoomForm[] {
  return pairForms(room, secret).map(([name, text]) => ({ hash: hashRoom(name), key: lazyRoomKey(name, text) }))
}

/** Derives the key at the first call. */
export function lazyRoomKey(room: string, secret: string): () => Uint8Array {
  let key: Uint8Array | undefined
  return () => {
    key ??= deriveRoomKey(room, secret)
    return key
  }
}
