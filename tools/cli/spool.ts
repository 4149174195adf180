/** Keeps what comes from a pipe, so that it can be read several times. */
import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemFailure } from './exit-status.ts'

const memoryBytesMax = 4 * 1024 * 1024
const chunkBytes = 256 * 1024

export class Spool {
  private readonly head: Uint8Array[] = []
  /** Has what follows the head. */
  private file: FileHandle | undefined

  /** @throws CommandExit, and the errors of the stream. */
  async fill(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    let bytes = 0
    for await (const chunk of chunks) {
      bytes += chunk.length
      if (bytes <= memoryBytesMax) this.head.push(chunk)
      else await this.append(chunk)
    }
  }

  async *read(): AsyncGenerator<Uint8Array> {
    yield* this.head
    for (let position = 0; this.file !== undefined;) {
      const { buffer, bytesRead } = await this.file.read(Buffer.alloc(chunkBytes), 0, chunkBytes, position)
      if (bytesRead === 0) return
      position += bytesRead
      yield buffer.subarray(0, bytesRead)
    }
  }

  async close(): Promise<void> {
    await this.file?.close()
  }

  private async append(chunk: Uint8Array): Promise<void> {
    try {
      if (this.file === undefined) {
        const path = join(tmpdir(), `harmonydb-${randomUUID()}`)
        this.file = await open(path, 'wx+', 0o600)
        // So even a command that is killed leaves no copy of the data.
        await unlink(path)
      }
      await this.file.appendFile(chunk)
    } catch (cause) {
      throw systemFailure(`the input cannot be kept in ${tmpdir()} (import a file, or set TMPDIR)`, cause)
    }
  }
}
