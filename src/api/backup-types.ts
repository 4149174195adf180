/** Exports and imports in the public interface: options, progress, and sources of data. */
import type { AbortSignalLike, ReadOptions } from './call-types.ts'

/** Bytes with a buffer of their own, as the streams of the host take them. */
export type OwnBytes = ReturnType<Uint8ArrayConstructor['of']>

interface OwnChunks extends AsyncIterableIterator<OwnBytes>, AsyncDisposable {
  [Symbol.asyncIterator](): OwnChunks
}

/** What Node's types for streams have, and those of the DOM lack. */
interface NodeStream {
  /** Iterates over the chunks of the stream. */
  values(options?: { preventCancel?: boolean }): OwnChunks
  [Symbol.asyncIterator](): OwnChunks
  /** Exists only so that the compiler accepts the standard form of this call. */
  getReader(never: never): never
  /** Exists only so that the compiler accepts the standard form of this call. */
  pipeThrough(never: never): never
  /** Exists only so that the compiler accepts the standard form of this call. */
  tee(): never
}

/** The host's stream, also for Node's functions in a program with the types of the DOM. */
export type ExportStream = ReadableStream<OwnBytes> & NodeStream

/** The options of `db.export`. */
export interface ExportOptions extends ReadOptions {
  /**
   * - `binary` (default): compact. An import finds any damage, and a file that was cut off.
   * - `jsonl`: text, with a line `{"key":…,"value":…}` for each entry, and one
   *   `{"collection":…,"document":…}` for each document. A first and a last line show that
   *   the file is whole.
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

/** The options of `db.import`. */
export interface ImportOptions {
  /**
   * Deletes everything that is there, all spaces included, once the whole file has been read and
   * has no damage.
   */
  replace?: boolean | undefined
  /** Called after each batch. */
  onProgress?: ((progress: ImportProgress) => void) | undefined
  /** An `AbortSignal` that cancels the call. */
  signal?: AbortSignalLike | undefined
}
