/** Watches in the public interface: their options, and the batches that they deliver. */
import type { AbortSignalLike } from './call-types.ts'
import type { KeyPart } from './reader-types.ts'

/** The options of `db.watch`. */
export interface WatchOptions {
  /**
   * A version from an earlier batch or read, of any handle. The watch starts with the first commit
   * after it.
   */
  since?: string | undefined
  /** An `AbortSignal` that ends the watch. */
  signal?: AbortSignalLike | undefined
}

/**
 * What one commit changed in the watched keys: the last write to each key. With `resync: true`,
 * changes up to `version` may be missing because this peer's log no longer has them. Read the data
 * again; later batches continue from `version`.
 */
export interface WatchBatch<V = unknown> {
  version: string
  events: WatchEvent<V>[]
  resync: boolean
  /** For a transaction that has changed several spaces: the same id in each of them. */
  transaction?: string
}

export type WatchEvent<V = unknown> =
  | { type: 'put'; key: readonly KeyPart[]; value: V; version: string }
  /** The key may have been absent already. */
  | { type: 'delete'; key: readonly KeyPart[]; value?: undefined; version: string }
