/**
 * The identity of a peer: an Ed25519 key pair, made from 32 bytes that never leave its store. The
 * id is the first half of the SHA-256 of the public key, so a peer cannot use an id without the
 * matching key.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { assert } from '../../base/assert.ts'
import { publicKeyOf, sign } from '../../base/ed25519.ts'
import { hexEncode } from '../../base/hex.ts'
import { type PeerId, peerId } from '../../base/ids.ts'
import type { Identity } from './types.ts'

export const publicKeyBytes = 32
export const signatureBytes = 64
const seedBytes = 32

export function makeIdentity(seed: Uint8Array): Identity {
  assert(seed.length === seedBytes, 'an identity is made from 32 bytes')
  const publicKey = publicKeyOf(seed)
  return { id: idOfKey(publicKey), seed, publicKey }
}

export function idOfKey(publicKey: Uint8Array): PeerId {
  return peerId(hexEncode(sha256(publicKey), 0, 16))
}

/**
 * There is one signature per handshake, and the other side never chooses the whole signed text, so
 * an attacker can measure little where signing is not constant-time.
 */
export function signAs({ seed, publicKey }: Identity, message: Uint8Array): Uint8Array {
  return sign(seed, publicKey, message)
}
