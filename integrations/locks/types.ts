/** The public types of `harmonydb/locks`: the options of a request, and the lock that it gets. */
import type { ActionSignal } from '../../src/api/timer-types.ts'
import type { AbortSignalLike, Database } from '../../src/api/types.ts'

/** The options of a request for a lock. */
export interface LockOptions {
  /** Ends the wait with `ABORTED`. It has no effect once the lock is granted. */
  signal?: AbortSignalLike | undefined
  /**
   * Passes `null` to the callback if a living tab holds the lock, or waits for it. A dead holder is
   * still replaced. Without a quorum, the request fails.
   */
  ifAvailable?: boolean | undefined
  /**
   * Takes the lock from its holder. Waiters keep their order. Not together with
   * `ifAvailable`.
   */
  steal?: boolean | undefined
  /**
   * About the longest that this tab keeps others waiting if it dies, in milliseconds. From 1,000 to
   * 86,400,000. Keep it above ten round trips: below about three, the request fails with `ABORTED`.
   * Default: 10,000.
   */
  takeoverMs?: number | undefined
}

/** A granted lock. `D` is the type of its database, as in `Lock<typeof db>`. */
export interface Lock<D = Database> {
  /** The name that was requested. */
  readonly name: string
  /**
   * A fencing token for outside services: a version that is greater than those of all earlier
   * holders. Compare tokens as strings.
   */
  readonly token: string
  /** Fires when the lock is lost, released or cannot be confirmed, or when the database closes. */
  readonly signal: ActionSignal
  /**
   * As `db.transaction`, but it commits only while you hold the lock, at every isolation level.
   * With `timeoutMs: Infinity`, it waits until the lock is lost at most.
   *
   * Below `serializable`, each one locks the ticket, so they run one at a time, and the users of a
   * host cannot run them.
   * @throws ABORTED if the lock is lost or released. Nothing has committed, unless the error says
   *   `maybeCommitted`.
   */
  readonly transaction: D extends { transaction: infer Own } ? Own : Database['transaction']
}

/** The locks that all tabs, devices and processes of a database share. */
export interface Locks<D = Database> {
  /**
   * Waits for the lock, also through outages, and holds it until your callback has ended.
   * @param name Any text of up to 512 characters.
   * @returns The result of the callback.
   * @throws What the callback throws. ABORTED as soon as the lock is lost, even while the callback
   *   runs. NOT_MEMBER if the device leaves its room. CLOSED. VALIDATION.
   */
  request<T>(name: string, callback: (lock: Lock<D>) => T | Promise<T>): Promise<T>
  /** The same, with options. */
  request<T>(
    name: string,
    options: LockOptions & { /** Not set, so the callback always gets a lock. */ ifAvailable?: false | undefined },
    callback: (lock: Lock<D>) => T | Promise<T>,
  ): Promise<T>
  /** With `ifAvailable`, the callback gets `null` if the lock is taken. */
  request<T>(name: string, options: LockOptions, callback: (lock: Lock<D> | null) => T | Promise<T>): Promise<T>
}
