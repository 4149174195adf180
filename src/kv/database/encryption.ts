/**
 * Keys and cipher of encrypted databases. `openDatabase` loads this module only if there is an
 * `encryptionKey`.
 *
 *   master     HKDF-SHA-256 of the user's key, by WebCrypto, once for each `openDatabase`
 *   store key  XChaCha20 of `master`, with the store's salt as nonce; its next bytes are the check
 *              value
 *   use key    XChaCha20 of the store key, with the name of the use as nonce
 *
 * Content is encrypted by XChaCha20-Poly1305 under the key of its use, with random nonces of 24
 * bytes. So none repeats after a crash, or when a copy of the store goes on.
 *
 * Only the first step can wait: a store is opened without promises, and a tab may open those of
 * others beside its own.
 */
import { xchacha20, xchacha20poly1305 } from '@noble/ciphers/chacha.js'
import type { EncryptionKey } from '../../api/types.ts'
import {
  type Cipher,
  checkBytes,
  type Encryption,
  nonceBytes,
  type StoreKeys,
  sealBytes,
  tagBytes,
} from '../../base/encryption.ts'
import { HarmonyError } from '../../base/errors.ts'
import { encodeText } from '../../base/text.ts'
import { notEncrypted, openBlock, sealBlock } from '../../engine/storage/page-file/encrypted-superblock.ts'
import type { Directory, Random } from '../../platform.ts'

/** The part of WebCrypto's `SubtleCrypto` that is needed. */
export interface DerivesBits {
  deriveBits(
    how: { readonly name: 'HKDF'; readonly hash: 'SHA-256'; readonly salt: Uint8Array; readonly info: Uint8Array },
    key: never,
    bits: number,
  ): Promise<ArrayBuffer>
}

const keyBytes = 32
/** A call for random bytes costs more than the bytes. */
const noncesAtOnce = 128

/**
 * @returns 32 bytes, from which all keys are made.
 * @throws HarmonyError VALIDATION if the platform does not accept the key.
 */
export async function masterOf(key: EncryptionKey, subtle: DerivesBits): Promise<Uint8Array> {
  const how = {
    name: 'HKDF',
    hash: 'SHA-256',
    salt: new Uint8Array(0),
    info: encodeText('harmonydb storage 1'),
  } as const
  const master = await subtle.deriveBits(how, key as never, keyBytes * 8).catch((cause: Error) => {
    throw new HarmonyError('VALIDATION', `encryptionKey cannot be used: ${cause.message}`, { cause })
  })
  return new Uint8Array(master)
}

export function encryptionFrom(master: Uint8Array, random: Random): Encryption {
  const nonces = new Nonces(random)
  const encryption: Encryption = {
    keys(salt = nonces.next().slice()) {
      const bytes = keystream(master, salt, keyBytes + checkBytes)
      const storeKey = bytes.slice(0, keyBytes)
      const keys: StoreKeys = {
        salt,
        check: bytes.slice(keyBytes),
        sealBlock: block => sealBlock(block, keys),
        cipher: use => new XChaCha(keystream(storeKey, nonceOf(use), keyBytes), nonces),
      }
      return keys
    },
    openBlock: block => openBlock(block, encryption),
    notEncrypted,
  }
  return encryption
}

/** The same directory with `encryption` attached. The storage engine does the encrypting. */
export function encryptedDirectory(directory: Directory, encryption: Encryption): Directory {
  return {
    encryption,
    openLog: (name, done) => directory.openLog(name, done),
    openPages: (name, done) => directory.openPages(name, done),
    list: done => directory.list(done),
    remove: (name, done, isReplaced) => directory.remove(name, done, isReplaced),
    eraseReplaced: directory.eraseReplaced?.bind(directory),
    close: done => directory.close(done),
  }
}

const keystream = (key: Uint8Array, nonce: Uint8Array, length: number): Uint8Array =>
  xchacha20(key, nonce, new Uint8Array(length))

function nonceOf(use: string): Uint8Array {
  const nonce = new Uint8Array(nonceBytes)
  nonce.set(encodeText(use))
  return nonce
}

class Nonces {
  private readonly random: Random
  private readonly bytes = new Uint8Array(noncesAtOnce * nonceBytes)
  private used = this.bytes.length

  constructor(random: Random) {
    this.random = random
  }

  /** Valid until the next call. */
  next(): Uint8Array {
    if (this.used === this.bytes.length) {
      this.random.fill(this.bytes)
      this.used = 0
    }
    this.used += nonceBytes
    return this.bytes.subarray(this.used - nonceBytes, this.used)
  }
}

class XChaCha implements Cipher {
  private readonly key: Uint8Array
  private readonly nonces: Nonces
  private memory = new Uint8Array(0)

  constructor(key: Uint8Array, nonces: Nonces) {
    this.key = key
    this.nonces = nonces
  }

  encrypt(bytes: Uint8Array, from: number, to: number, about: Uint8Array): void {
    const nonce = this.nonces.next()
    bytes.set(nonce, from)
    const output = bytes.subarray(from + nonceBytes, to)
    xchacha20poly1305(this.key, nonce, about).encrypt(output.subarray(0, -tagBytes), output)
  }

  decrypt(bytes: Uint8Array, from: number, to: number, about: Uint8Array): Uint8Array | undefined {
    const length = to - from - sealBytes
    if (length < 0) return undefined
    if (length > this.memory.length) this.memory = new Uint8Array(length)
    const begin = from + nonceBytes
    try {
      const cipher = xchacha20poly1305(this.key, bytes.subarray(from, begin), about)
      return cipher.decrypt(bytes.subarray(begin, to), this.memory.subarray(0, length))
    } catch {
      return undefined // The tag is wrong.
    }
  }
}
