/**
 * What the storage knows of encryption. The keys and the cipher itself are in
 * `src/kv/database/encryption.ts`, which is loaded only for databases with a key.
 *
 * CIPH1  `encrypt` never uses a nonce twice, not even after a crash or in a copy of the store.
 * CIPH2  `decrypt` returns only what `encrypt` made with the same key and the same `about`.
 */

import { ByteWriter } from './byte-codec.ts'
import type { HarmonyError } from './errors.ts'

/** Room that a cipher needs in front of what it encrypts, */
export const nonceBytes = 24
/** and behind it. */
export const tagBytes = 16
export const sealBytes = nonceBytes + tagBytes

export interface Cipher {
  /**
   * Encrypts the content of bytes[from, to) in place, and fills the room around it.
   * @param about Stored beside it in plain, and bound to it. Must not overlap it.
   */
  encrypt(bytes: Uint8Array, from: number, to: number, about: Uint8Array): void
  /**
   * Never throws. Returns the content of bytes[from, to), which stay as they are. It is valid until
   * the next call. Undefined: these bytes or `about` were changed, or belong to another place.
   */
  decrypt(bytes: Uint8Array, from: number, to: number, about: Uint8Array): Uint8Array | undefined
}

/** The keys of one store. */
export interface StoreKeys {
  /** `saltBytes` long. */
  readonly salt: Uint8Array
  /** `checkBytes` that tell whether the user's key is the right one, and nothing else. */
  readonly check: Uint8Array
  /** Turns a complete superblock into an encrypted one. The caller adds the checksum. */
  sealBlock(block: Uint8Array): void
  /** Each use has a key of its own, so nothing can be moved from one file to another. */
  cipher(use: 'superblock' | 'pages' | 'log' | 'incoming' | 'outbox' | 'records'): Cipher
}

/** Format of a superblock that is encrypted. */
export const encryptedFormat = 5
export const saltBytes = 24
export const checkBytes = 16

/** What an encrypted superblock says, or why this key does not open it. */
export type OpenedBlock =
  { readonly content: Uint8Array; readonly keys: StoreKeys } | { readonly refusal: HarmonyError }

/** Made from the user's key. */
export interface Encryption {
  /** @param salt Default: a new one, for a new store. */
  keys(salt?: Uint8Array): StoreKeys
  /** Never throws. Undefined: the block is damaged, although its checksum is right. */
  openBlock(block: Uint8Array): OpenedBlock | undefined
  /** The refusal of a store that is not encrypted. */
  notEncrypted(): HarmonyError
}

/** Binds a piece to its number or offset, so that pieces cannot change places. */
export const placeBytes = (place: number): Uint8Array => new ByteWriter(8).u64(place).finish()

/** Encrypts bytes that are stored by themselves, into memory of their own. */
export function sealed(cipher: Cipher, content: Uint8Array, about: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(content.length + sealBytes)
  bytes.set(content, nonceBytes)
  cipher.encrypt(bytes, 0, bytes.length, about)
  return bytes
}
