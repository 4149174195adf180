/**
 * The locking option of reads in a transaction. Apart from `types.ts`, which exports public names
 * only.
 */

export interface LockOption {
  /**
   * Locks what it reads exclusively until the transaction ends, then reads the newest data. Waits
   * for other transactions that hold a lock on it. A scan locks its whole range, even if `limit`
   * ends it earlier. If the tab crashes, its locks are released after three seconds.
   */
  forUpdate?: boolean | undefined
}
