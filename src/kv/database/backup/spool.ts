/** Keeps a stream that can be read only once, so that it can be checked before it is imported. */

export interface Spool {
  add(chunk: Uint8Array): void | Promise<void>
  /** Everything that was added, in order. Called once. */
  chunks(): AsyncIterable<Uint8Array>
  /** Frees the space. Called last, also after an error. */
  end(): void | Promise<void>
}

/** Provided by the platform, which may have a disk with more space than memory. */
export type OpenSpool = () => Spool | Promise<Spool>

export function memorySpool(): Spool {
  const parts: Uint8Array[] = []
  return {
    add: chunk => void parts.push(chunk),
    async *chunks() {
      yield* parts
    },
    end: () => void parts.splice(0),
  }
}
