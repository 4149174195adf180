/**
 * Opens the control channel of a host or a witness. It has a port of its own on 127.0.0.1. So it
 * also works in an app's server, and no proxy leads to it. Its address and token are in a file of
 * the directory (`address-file.ts`).
 */
import { rm, writeFile } from 'node:fs/promises'
import type http from 'node:http'
import { join } from 'node:path'
import { listen } from '../listener.ts'
import { storageError } from '../storage/files.ts'
import { announceControl } from './address-file.ts'
import { controlPath } from './server.ts'

/** Keeps the block of the address file while no server runs, so that one starts on a full disk. */
const reserveFile = '.reserve'

/**
 * The caller holds the lock of `dir`.
 * @returns Closes the channel. Never rejects.
 */
export async function openChannel(
  server: http.Server,
  token: string,
  dir: string,
  file: string,
): Promise<() => Promise<void>> {
  const listener = await listen(server, '127.0.0.1', 0, 'control')
  const reserve = join(dir, reserveFile)
  try {
    for (const path of [reserve, join(dir, file)]) await rm(path, { force: true })
    const withdraw = await announceControl(dir, file, { url: `ws://${listener.local}${controlPath}`, token })
    return async () => {
      await withdraw()
      await writeFile(reserve, 'Space for the next start.\n').catch(() => {})
      listener.close()
    }
  } catch (error) {
    listener.close()
    throw storageError(error, `writing ${file} in ${dir}`)
  }
}
