/**
 * Options and results that calls of keys and of collections have in common. Exported through
 * `types.ts`.
 */

/**
 * How recent a read must be:
 * - `linearizable` (default): sees every write that was acknowledged anywhere before the call.
 * - `bounded`: at most `maxStalenessMs` old.
 * - `local`: the data on this peer, possibly stale. Works without a connection. It sees the writes
 *   of this handle, and never an older state than it has seen before.
 */
export type Consistency = 'linearizable' | 'bounded' | 'local'

/** The part of `AbortSignal` that is used. Any `AbortSignal` fits. */
export interface AbortSignalLike {
  readonly aborted: boolean
  readonly reason?: unknown
  /** Registers a listener for the abort. */
  addEventListener(type: 'abort', listener: () => void): void
  /** Removes that listener. */
  removeEventListener(type: 'abort', listener: () => void): void
}

/** The options that every read takes. */
export interface ReadOptions {
  /** How recent the data must be. */
  consistency?: Consistency | undefined
  /** How old the data may be with `consistency: 'bounded'`, in milliseconds. Default: 10,000. */
  maxStalenessMs?: number | undefined
  /** An `AbortSignal` that cancels the call. */
  signal?: AbortSignalLike | undefined
  /** How long the call may take, in milliseconds. Default: 10,000. */
  timeoutMs?: number | undefined
}

/** The options of a write. */
export interface WriteOptions {
  /**
   * Writes only if the key still has this version, or, with `null`, only if the key is absent.
   * Otherwise the write fails with `CONFLICT`. `undefined` is refused: after a `getEntry`,
   * pass `entry?.version ?? null`.
   */
  ifVersion?: string | null
  /**
   * Makes a write safe to repeat when its outcome is unknown. Writes with the same idempotency key
   * take effect once, and a repetition returns the first result, also on another peer, and after a
   * restart, a restore or a merge. 1 to 256 characters. A key is remembered for at least a day, and
   * the newest 65,536 for longer. That of a refused write is not, so you can try again with it.
   * With another kind of call, or other keys or ids, it fails with `VALIDATION`.
   */
  idempotencyKey?: string | undefined
  /** After it has fired, the write may still be committed: see `HarmonyError.maybeCommitted`. */
  signal?: AbortSignalLike | undefined
  /**
   * How long the call may take, in milliseconds. Default: 10,000, plus 1,000 for each 64 KiB, also
   * of earlier writes that have no answer yet.
   *
   * With `Infinity`, `put`, `delete`, `add` and `batch` wait through any outage, and take effect
   * once. A reload loses the call. Collections, `db.call`, and the guests and members of a host
   * refuse that value: use `transaction` there.
   */
  timeoutMs?: number | undefined
}

/** The result of a write. Versions compare as strings, and later ones are greater. */
export interface Committed {
  version: string
}
