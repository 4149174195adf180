/**
 * Keeps a stream that has to be read twice: a `Spool` of `src/kv/database/backup/spool.ts`.
 * Browsers move large blobs from memory to disk.
 */

const blobBytes = 4 * 1024 * 1024

export function openBlobSpool() {
  const blobs: Blob[] = []
  let chunks: Uint8Array<ArrayBuffer>[] = []
  let bytes = 0
  const pack = (): void => {
    blobs.push(new Blob(chunks))
    chunks = []
    bytes = 0
  }
  return {
    add(chunk: Uint8Array): void {
      chunks.push(chunk as Uint8Array<ArrayBuffer>)
      bytes += chunk.length
      if (bytes >= blobBytes) pack()
    },
    async *chunks(): AsyncGenerator<Uint8Array> {
      pack()
      for (const blob of blobs) yield new Uint8Array(await blob.arrayBuffer())
    },
    end(): void {
      blobs.splice(0)
    },
  }
}
