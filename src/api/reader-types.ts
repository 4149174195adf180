/** Keys, entries and reads in the public interface. */
import type { ReadOptions } from './call-types.ts'

/**
 * Keys sort by type first: bytes < string < number < bigint < boolean. Strings sort by code point.
 */
export type KeyPart = Uint8Array | string | number | bigint | boolean

/**
 * A bare part is a tuple of one: `'a'` and `['a']` are the same key. `[]` and NaN are invalid; -0
 * is 0.
 */
export type Key = readonly KeyPart[] | KeyPart

export interface Entry<V = unknown> {
  key: readonly KeyPart[]
  value: V
  /** Compare versions of one database as strings: a later one is greater. */
  version: string
}

/**
 * `start` is inclusive, `end` exclusive. `prefix` selects every key that begins with these parts,
 * including the prefix itself.
 */
export type Range = { prefix: Key } | { start?: Key; end?: Key } | { prefix: Key; start?: Key; end?: Key }

export interface ScanOptions extends ReadOptions {
  limit?: number | undefined
  reverse?: boolean | undefined
  /**
   * Continues an earlier scan of the same range and direction after its last entry, at the same
   * version. `''` starts from the beginning.
   */
  cursor?: string | undefined
  keysOnly?: boolean | undefined
}

/**
 * Reads one consistent state, however long the iteration takes. Reading starts with the iteration,
 * which also reports invalid arguments. `cursor` continues after the last returned entry; it is
 * `''` at the end.
 */
export interface Scan<V = unknown> extends AsyncIterable<Entry<V>> {
  /**
   * Returns all remaining entries, up to `limit`. Byte arrays of up to 4 KiB may share one buffer
   * (of at most 2 MiB), like small Buffers in Node.js: copy one before you transfer it to another
   * thread or keep it for long. Iteration, `get`, and `getMany` of a single key return arrays with
   * buffers of their own.
   */
  toArray(): Promise<Entry<V>[]>
  readonly cursor: string
}

export interface Reader {
  /** Returns the value, or `undefined` if the key is absent. */
  get<V = unknown>(key: Key, options?: ReadOptions): Promise<V | undefined>
  getEntry<V = unknown>(key: Key, options?: ReadOptions): Promise<Entry<V> | undefined>
  /**
   * Reads all keys from one consistent state, in order. Small byte arrays may share a buffer: see
   * `Scan.toArray`.
   */
  getMany<V = unknown>(keys: readonly Key[], options?: ReadOptions): Promise<(V | undefined)[]>
  scan<V = unknown>(range?: Range, options?: ScanOptions): Scan<V>
}

export type Op = { type: 'put'; key: Key; value: unknown } | { type: 'delete'; key: Key }

export interface Check {
  key: Key
  version: string | null
}

declare global {
  /** The host's own type. It is declared here for programs that are compiled without its types. */
  interface ReadableStream<R> {
    cancel(reason?: unknown): Promise<void>
  }
}
