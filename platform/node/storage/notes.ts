/** Small files beside a database's pages and logs, each read and replaced as a whole. */
import { open, readFile } from 'node:fs/promises'
import { renameDurably } from './durable-rename.ts'
import { systemCode } from './files.ts'
import { unusable } from './unusable.ts'

export const contentOf = (file: string): Promise<Buffer | undefined> =>
  readFile(file).catch(cause => {
    if (systemCode(cause) === 'ENOENT') return undefined
    throw unusable(file, cause)
  })

/** After a crash, the file has its old content or the new one. */
export async function replace(file: string, content: Uint8Array | string): Promise<void> {
  try {
    const handle = await open(`${file}.new`, 'w', 0o600)
    try {
      await handle.writeFile(content)
      await handle.datasync()
    } finally {
      await handle.close()
    }
    renameDurably(`${file}.new`, file)
  } catch (cause) {
    throw unusable(file, cause)
  }
}
