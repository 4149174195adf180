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

/** A key with its value and its version. */
export interface Entry<V = unknown> {
  key: readonly KeyPart[]
  value: V
  /** Compare versions of one database as strings: a later one is greater. */
  version: string
}

/**
 * `start` is inclusive, `end` exclusive. `prefix` selects every key that begins with these parts,
 * including the prefix itself. `start` must not lie above `end`, and both must begin with the
 * prefix. A built-in object without these fields, such as a `Set`, an `IDBKeyRange` or a promise,
 * fails with `INVALID_KEY`, so that it does not select every key by mistake.
 */
export type Range = { prefix: Key } | { start?: Key; end?: Key } | { prefix: Key; start?: Key; end?: Key }

export interface ScanOptions extends ReadOptions {
  /** The maximum number of entries. Default: no limit. */
  limit?: number | undefined
  /** Starts at the end of the range, and reads backwards. */
  reverse?: boolean | undefined
  /**
   * Continues an earlier scan of the same range and direction after its last entry, at the same
   * version. `''` starts from the beginning.
   */
  cursor?: string | undefined
  /** Leaves the values out. */
  keysOnly?: boolean | undefined
}

/**
 * Reads one consistent state, however long the iteration takes. Reading starts with the iteration,
 * which also reports invalid arguments. `cursor` continues after the last returned entry. It is
 * `''` once the range has ended before the `limit`, so a full page always has a cursor.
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

/** The calls that read keys, which databases, transactions and snapshots all have. */
export interface Reader {
  /**
   * Reads the value of a key. You get `undefined` if the key does not exist.
   * @example
   * ```ts
   * await db.put('theme', 'dark')
   * console.log(await db.get<string>('theme')) // dark
   * ```
   */
  get<V = unknown>(key: Key, options?: ReadOptions): Promise<V | undefined>
  /**
   * Reads a key together with its version, which you can pass to a write as `ifVersion`. You get
   * `undefined` if the key does not exist.
   */
  getEntry<V = unknown>(key: Key, options?: ReadOptions): Promise<Entry<V> | undefined>
  /**
   * Reads the values of several keys from one consistent state, in the order of the keys. Small
   * byte arrays may share a buffer: see `Scan.toArray`.
   */
  getMany<V = unknown>(keys: readonly Key[], options?: ReadOptions): Promise<(V | undefined)[]>
  /**
   * Reads a range of keys in order, from one consistent state. Reading starts when you iterate the
   * result, or call `toArray()`.
   * @example
   * ```ts
   * await db.put(['user', 1], 'Ada')
   * for await (const { key, value } of db.scan({ prefix: 'user' })) {
   *   console.log(key[1], value) // 1 Ada
   * }
   * ```
   */
  scan<V = unknown>(range?: Range, options?: ScanOptions): Scan<V>
}

/**
 * One write in a `batch`. With `ifVersion`, the whole batch fails with `CONFLICT` unless the key
 * has this version before the batch or, with `null`, does not exist. The `version` of an entry that
 * you spread into an operation sets no condition.
 */
export type Op =
  | { type: 'put'; key: Key; value: unknown; ifVersion?: string | null }
  | { type: 'delete'; key: Key; ifVersion?: string | null }

/** A condition of a `batch`: the key has this version or, with `null`, does not exist. */
export interface Check {
  key: Key
  version: string | null
}

declare global {
  // The host's own type. It is declared here for programs that are compiled without its types.
  interface ReadableStream<R> {
    /** Stops reading the stream. */
    cancel(reason?: unknown): Promise<void>
  }
}
