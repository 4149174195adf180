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

/**
 * The options of `db.export`. An export pauses writes briefly, so that it captures all spaces at
 * one moment. With a weaker `consistency`, it does not pause them. During a merge, `local` gives
 * the device's previous data, and `linearizable` the room's, which may lack some of those.
 */
export interface ExportOptions extends ReadOptions {
  /**
   * - `binary` (default): compact. An import finds any damage, and a file that was cut off.
   * - `jsonl`: text, with a line `{"key":…,"value":…}` for each entry, and one
   *   `{"collection":…,"document":…}` for each document. A first and a last line show that
   *   the file is whole.
   */
  format?: 'binary' | 'jsonl' | undefined
  /**
   * `false` leaves out the idempotency keys and their results, as for a file that 0.11 has to read.
   * After a restore of such a file, a repeated call takes effect again. Default: `true`.
   */
  idempotencyKeys?: boolean | undefined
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

/**
 * The options of `db.import`. While a prepared transaction is undecided, an import fails with a
 * retryable `CONFLICT` before it changes anything. Of two large imports at a time, only one
 * succeeds, unless they are for different spaces. While a large file is being stored in an empty
 * database, `export` fails with a retryable `CONFLICT`.
 */
export interface ImportOptions {
  /**
   * Deletes everything that is there, all spaces included, once the whole file has been read and
   * has no damage. Meanwhile a stream waits in a temporary file or blob. With an `encryptionKey`,
   * Node encrypts that file, and a browser uses memory. Timers are deleted too, but blocked guests
   * stay blocked. Past versions of this database stay valid, so a watch gets the import as
   * events.
   */
  replace?: boolean | undefined
  /** Called after each batch. */
  onProgress?: ((progress: ImportProgress) => void) | undefined
  /** An `AbortSignal` that cancels the call. */
  signal?: AbortSignalLike | undefined
}
