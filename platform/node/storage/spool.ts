/** A temporary file for a stream that has to be read twice. */
import { randomUUID } from 'node:crypto'
import { open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { HarmonyError } from '../../../src/base/errors.ts'

/**
 * Implements `Spool` of `src/kv/database/backup/spool.ts`.
 * @throws QUOTA, also while it is written.
 */
export async function openFileSpool() {
  const path = join(tmpdir(), `harmonydb-spool-${randomUUID()}`)
  const file = await open(path, 'wx+', 0o600).catch(failed)
  // Without a name, it ends with this process, even if that is killed. Some systems refuse this.
  await rm(path).catch(() => {})
  let end = 0
  return {
    async add(chunk: Uint8Array): Promise<void> {
      for (let at = 0; at < chunk.length;) {
        const { bytesWritten } = await file.write(chunk, at, chunk.length - at, end).catch(failed)
        at += bytesWritten
        end += bytesWritten
      }
    },
    chunks: () => file.createReadStream({ start: 0, autoClose: false, highWaterMark: 256 * 1024 }),
    async end(): Promise<void> {
      await file.close()
      await rm(path, { force: true })
    },
  }
}

function failed(cause: Error): never {
  const message = `the import needs room for the file in ${tmpdir()}: ${cause.message}`
  throw new HarmonyError('QUOTA', message, { cause })
}
