/**
 * Noise_NNpsk0_25519_ChaChaPoly_SHA256, from revision 34 of the Noise Protocol Framework. The names
 * follow its section 5.
 *
 *   -> psk, e
 *   <- e, ee
 *
 * The payload of the first message is protected by the pre-shared key alone, and can be replayed.
 * All that follows has fresh keys. Reading never throws: it returns undefined for a message that
 * fails.
 */
import { chacha20poly1305 } from '@noble/ciphers/chacha.js'
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes } from '../../../base/bytes.ts'
import { encodeText } from '../../../base/text.ts'
import { x25519, x25519Bytes, x25519PublicKey } from '../../../base/x25519.ts'

const protocolName = 'Noise_NNpsk0_25519_ChaChaPoly_SHA256'
export const noiseKeyBytes = 32
export const noiseTagBytes = 16
const nothing = new Uint8Array(0)

function cipher(key: Uint8Array, nonce: number, about: Uint8Array | undefined) {
  const bytes = new Uint8Array(12)
  const view = new DataView(bytes.buffer)
  view.setUint32(4, nonce % 2 ** 32, true)
  view.setUint32(8, Math.floor(nonce / 2 ** 32), true)
  return chacha20poly1305(key, bytes, about)
}

/** The caller uses each nonce once for a key. */
export const encrypt = (key: Uint8Array, nonce: number, plain: Uint8Array, about?: Uint8Array): Uint8Array =>
  cipher(key, nonce, about).encrypt(plain)

export function decrypt(key: Uint8Array, nonce: number, sealed: Uint8Array, about?: Uint8Array) {
  try {
    return cipher(key, nonce, about).decrypt(sealed) as Uint8Array
  } catch {
    return undefined
  }
}

/** The result of a handshake. */
export interface NoiseSession {
  readonly sendKey: Uint8Array
  readonly receiveKey: Uint8Array
  /** The handshake hash: equal at both ends only if no third party stands between them. */
  readonly hash: Uint8Array
}

/** In this pattern each key of the handshake encrypts one payload, so its nonce is 0. */
class SymmetricState {
  private hash: Uint8Array = sha256(encodeText(protocolName))
  private chainingKey = this.hash
  private key: Uint8Array = nothing

  /** Includes the token `psk`. */
  constructor(prologue: Uint8Array, psk: Uint8Array) {
    this.mixHash(prologue)
    const [chainingKey, hashed] = this.derive(psk)
    this.chainingKey = chainingKey
    // The third output would be the key, which the token `e` replaces before any use.
    this.mixHash(hashed)
  }

  /** The token `e`, in a handshake with a pre-shared key. */
  mixEphemeral(publicKey: Uint8Array): void {
    this.mixHash(publicKey)
    this.mixKey(publicKey)
  }

  mixKey(material: Uint8Array): void {
    ;[this.chainingKey, this.key] = this.derive(material)
  }

  encryptAndHash(plain: Uint8Array): Uint8Array {
    const sealed = encrypt(this.key, 0, plain, this.hash)
    this.mixHash(sealed)
    return sealed
  }

  decryptAndHash(sealed: Uint8Array): Uint8Array | undefined {
    const plain = decrypt(this.key, 0, sealed, this.hash)
    this.mixHash(sealed)
    return plain
  }

  split(initiator: boolean): NoiseSession {
    const [first, second] = this.derive(nothing)
    return { sendKey: initiator ? first : second, receiveKey: initiator ? second : first, hash: this.hash }
  }

  private mixHash(data: Uint8Array): void {
    this.hash = sha256(concatBytes(this.hash, data))
  }

  private derive(material: Uint8Array): [Uint8Array, Uint8Array] {
    const output = hkdf(sha256, material, this.chainingKey, undefined, 2 * noiseKeyBytes)
    return [output.slice(0, noiseKeyBytes), output.slice(noiseKeyBytes)]
  }
}

export interface NoiseOptions {
  readonly prologue: Uint8Array
  readonly psk: Uint8Array
}

export interface Initiation {
  readonly message: Uint8Array
  /** Reads the second message. Call it once. */
  finish(answer: Uint8Array): { readonly payload: Uint8Array; readonly session: NoiseSession } | undefined
}

/** @param secret 32 fresh random bytes. */
export function initiate({ prologue, psk }: NoiseOptions, secret: Uint8Array, payload: Uint8Array): Initiation {
  const state = new SymmetricState(prologue, psk)
  const own = x25519PublicKey(secret)
  state.mixEphemeral(own)
  return {
    message: concatBytes(own, state.encryptAndHash(payload)),
    finish(answer) {
      const other = answer.subarray(0, x25519Bytes)
      const shared = x25519(secret, other)
      if (shared === undefined) return undefined
      state.mixEphemeral(other)
      state.mixKey(shared)
      const plain = state.decryptAndHash(answer.subarray(x25519Bytes))
      return plain && { payload: plain, session: state.split(true) }
    },
  }
}

export interface Invitation {
  readonly payload: Uint8Array
  /** Writes the second message. Call it once. @param secret 32 fresh random bytes. */
  answer(
    secret: Uint8Array,
    payload: Uint8Array,
  ): { readonly message: Uint8Array; readonly session: NoiseSession } | undefined
}

/** Reads the first message. That takes hashes only: the costly part is in `answer`. */
export function respond({ prologue, psk }: NoiseOptions, message: Uint8Array): Invitation | undefined {
  const state = new SymmetricState(prologue, psk)
  const other = message.slice(0, x25519Bytes)
  state.mixEphemeral(other)
  const payload = state.decryptAndHash(message.subarray(x25519Bytes))
  if (payload === undefined) return undefined
  return {
    payload,
    answer(secret, reply) {
      const shared = x25519(secret, other)
      if (shared === undefined) return undefined
      const own = x25519PublicKey(secret)
      state.mixEphemeral(own)
      state.mixKey(shared)
      return { message: concatBytes(own, state.encryptAndHash(reply)), session: state.split(false) }
    },
  }
}
