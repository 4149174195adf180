/**
 * The superblock of an encrypted store. Loaded only with a key.
 *
 * Format 5, after the first 16 bytes that all formats share (`superblock.ts`):
 *   16  24  salt of the store's keys
 *   40  16  check value: tells a wrong key from damage
 *   56 200  encrypted, with bytes 0…11 as associated data: the format that the store would have
 *           without encryption (u32), and its bytes 16…140
 *
 * The salt is here so that it is copied with the pages. A file of its own would be lost when a
 * build that knows nothing of it moves the store between OPFS and IndexedDB. Nonce and tag make
 * each encrypted record or extent 40 bytes longer.
 */
import * as advice from '../../../base/advice.ts'
import { copyBytes, viewOf } from '../../../base/bytes.ts'
import {
  checkBytes,
  type Encryption,
  encryptedFormat,
  nonceBytes,
  type OpenedBlock,
  type StoreKeys,
  saltBytes,
  sealBytes,
} from '../../../base/encryption.ts'
import { HarmonyError } from '../../../base/errors.ts'

const saltAt = 16
const checkAt = saltAt + saltBytes
const sealedAt = checkAt + checkBytes

/** Turns a complete block into an encrypted one. The caller adds the checksum. */
export function sealBlock(block: Uint8Array, { salt, check, cipher }: StoreKeys): void {
  const content = new Uint8Array(block.length - sealedAt - sealBytes)
  content.set(block.subarray(8, 12))
  content.set(block.subarray(16, 141), 4)
  viewOf(block).setUint32(8, encryptedFormat, true)
  block.set(salt, saltAt)
  block.set(check, checkAt)
  block.set(content, sealedAt + nonceBytes)
  cipher('superblock').encrypt(block, sealedAt, block.length, block.subarray(0, 12))
}

/** Never throws. Undefined: the block was changed by other code than HarmonyDB. */
export function openBlock(block: Uint8Array, encryption: Pick<Encryption, 'keys'>): OpenedBlock | undefined {
  const keys = encryption.keys(copyBytes(block.subarray(saltAt, checkAt)))
  if (keys.check.some((byte, i) => byte !== block[checkAt + i])) return { refusal: otherKey() }
  const content = keys.cipher('superblock').decrypt(block, sealedAt, block.length, block.subarray(0, 12))
  return content && { content, keys }
}

const otherKey = (): HarmonyError =>
  new HarmonyError(
    'UNAUTHORIZED',
    `this database is encrypted with another key: ${advice.rightKey}; if that is lost, so is this copy`,
  )

export const notEncrypted = (): HarmonyError =>
  new HarmonyError(
    'VALIDATION',
    `this database was created without encryption: ${advice.noKey}; to encrypt its data, import a backup of it into a new database`,
  )
