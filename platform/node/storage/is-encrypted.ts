/**
 * Tells whether the database in a directory is encrypted, without its key and without its lock. So
 * it also works while a server of any release has the directory open.
 */
import { open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { encryptedFormat } from '../../../src/base/encryption.ts'

/** Where the two copies of a superblock begin. Either may be torn (`page-file/superblock.ts`). */
const copies = [0, 4096]
const magic = 'Harmony\n'

export async function isEncryptedIn(dir: string): Promise<boolean> {
  const names = (await readdir(dir)).filter(name => name.endsWith('.pages'))
  return (await Promise.all(names.map(name => hasEncryptedSuperblock(join(dir, name))))).includes(true)
}

async function hasEncryptedSuperblock(path: string): Promise<boolean> {
  // A running server may just have deleted a file that it had replaced.
  const file = await open(path).catch(error => (error.code === 'ENOENT' ? undefined : Promise.reject(error)))
  if (file === undefined) return false
  try {
    const { buffer } = await file.read({ buffer: Buffer.alloc(2 * 4096), position: 0 })
    const isEncrypted = (at: number): boolean =>
      buffer.toString('latin1', at, at + magic.length) === magic &&
      buffer.readUInt16LE(at + magic.length) === encryptedFormat
    return copies.some(isEncrypted)
  } finally {
    await file.close()
  }
}
