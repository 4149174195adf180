/** Exports and imports in the public interface: options, progress, and sources of data. */
import type { AbortSignalLike, ReadOptions } from './call-types.ts'

/** Bytes with a buffer of their own, as the streams of the host take them. */
export type OwnBytes = ReturnType<Uint8ArrayConstructor['of']>

interface OwnChunks extends AsyncIterableIterator<OwnBytes>, AsyncDisposable {
  [Symbol.asyncIterator](): OwnChunks
}

/** What Node's types for streams have, and those of the DOM lack. */
interface NodeStream {
  values(options?: { preventCancel?: boolean }): OwnChunks
  [Symbol.asyncIterator](): OwnChunks
  // Not to be called: these forms let the compiler accept what the others return.
  getReader(never: never): never
  pipeThrough(never: never): never
  tee(): never
}

/** The host's stream, also for Node's functions in a program with the types of the DOM. */
export type ExportStream = ReadableStream<OwnBytes> & NodeStream

export interface ExportOptions extends ReadOptions {
  /**
   * - `binary` (default): compact. An import finds any damage, and a file that was cut off.
   * - `jsonl`: text, with a line `{"key":…,"value":…}` for each entry, and one
   *   `{"collection":…,"document":…}` for each document.
   */
  format?: 'binary' | 'jsonl' | undefined
}

/** `bytes` of the stream were read, and `entries` of the file are stored. */
export interface ImportProgress {
  entries: number
  bytes: number
}

/** A stream, or a blob such as the file of an `<input>`. */
export type ImportSource =
  | ReadableStream<Uint8Array>
  | AsyncIterable<Uint8Array>
  | { stream(): ReadableStream<Uint8Array> | AsyncIterable<Uint8Array> }

export interface ImportOptions {
  /**
   * Deletes everything that is there, all spaces included, once the whole file has been read and
   * has no damage.
   */
  replace?: boolean | undefined
  /** Called after each batch. */
  onProgress?: ((progress: ImportProgress) => void) | undefined
  signal?: AbortSignalLike | undefined
}
