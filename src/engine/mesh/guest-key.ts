/**
 * The key pair with which members prove to guests that they belong to the room.
 *
 * A *member* is a peer that knows the room's secret. A *guest* is a client without the secret,
 * which reads and writes through a member. Every member derives the same pair from the secret, by
 * way of the room key (`room-key.ts`). So a guest needs only the public half to check any of them.
 *
 *   guest key   'hg1_' | base64url of an Ed25519 public key, 43 characters. Web pages embed it.
 *   its seed    HKDF-SHA256(room key, no salt, info = label)
 *
 * With a pass phrase as secret, the public half would let every visitor test guesses offline. So a
 * room with guests needs a generated secret.
 */
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { base64UrlDecode, base64UrlEncode } from '../../base/base64.ts'
import { encodeText } from '../../base/text.ts'
import { makeIdentity, publicKeyBytes } from './identity.ts'
import { deriveRoomKey } from './room-key.ts'
import type { Identity } from './types.ts'

const label = encodeText('harmonydb guest key v1')
const prefix = 'hg1_'

/** @param secret A generated one. */
export function deriveGuestSeed(room: string, secret: string): Uint8Array {
  // All members derive the same key, in whatever Unicode form they were given the room's name.
  const roomKey = deriveRoomKey(room.normalize('NFC'), secret)
  return hkdf(sha256, roomKey, undefined, label, 32)
}

export const deriveGuestIdentity = (room: string, secret: string): Identity =>
  makeIdentity(deriveGuestSeed(room, secret))

export const encodeGuestKey = (publicKey: Uint8Array): string => prefix + base64UrlEncode(publicKey)

/** Undefined if it is not a guest key. */
export function decodeGuestKey(text: string): Uint8Array | undefined {
  const key = text.startsWith(prefix) ? base64UrlDecode(text.slice(prefix.length)) : undefined
  return key?.length === publicKeyBytes ? key : undefined
}
