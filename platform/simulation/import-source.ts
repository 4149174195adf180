/**
 * Lets a simulated database import a Blob. In Node, a Blob's own stream waits for the event loop,
 * which stands still while virtual time passes. `arrayBuffer` does not wait for it.
 */

interface Blob {
  readonly size: number
  arrayBuffer(): Promise<ArrayBuffer>
}

const classes = globalThis as unknown as { readonly Blob: new () => Blob }

export const importSource = (file: unknown): unknown =>
  file instanceof classes.Blob && 'stream' in file ? { size: file.size, stream: () => contentOf(file) } : file

async function* contentOf(blob: Blob): AsyncGenerator<Uint8Array> {
  yield new Uint8Array(await blob.arrayBuffer())
}
