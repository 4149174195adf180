/**
 * Wraps the chunks of an export in a `ReadableStream`. All platforms have that class, and it does
 * no I/O of its own, so it is taken from the globals, and not through a port.
 */

interface Controller {
  enqueue(chunk: Uint8Array): void
  close(): void
}

interface Deps {
  readonly ReadableStream: new (source: {
    pull(controller: Controller): Promise<void>
    cancel(): void
  }) => ReadableStream<Uint8Array>
}

export interface Chunked {
  next(): Promise<IteratorResult<Uint8Array, unknown>>
  /** Called at the end, after an error, and if the reader cancels the stream; perhaps twice. */
  end(): void
}

/** Asks for a chunk when the reader of the stream has room for it. */
export function streamOf(opening: Promise<Chunked>): ReadableStream<Uint8Array> {
  const end = (): void => void opening.then(chunks => chunks.end()).catch(() => {})
  return new (globalThis as unknown as Deps).ReadableStream({
    async pull(controller) {
      try {
        const { done, value } = await (await opening).next()
        if (done !== true) return controller.enqueue(value)
      } catch (error) {
        end()
        throw error
      }
      end()
      controller.close()
    },
    cancel: end,
  })
}
