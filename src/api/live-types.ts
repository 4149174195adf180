/** The type of live results. Exported through `types.ts`. */

/**
 * A live query: a result that updates automatically. It fits React's `useSyncExternalStore`, and is
 * a Svelte store. All live results of a database always show the same commit.
 */
export interface Live<T> {
  /**
   * The latest result. It is `undefined` while loading, and after `FORBIDDEN` or `UNAUTHORIZED`.
   */
  readonly current: T | undefined
  /** What the last run threw. `undefined` after a run that worked. */
  readonly error: unknown
  /**
   * Resolves with the current result, which includes your drafts so far. It is the same promise
   * until the result changes or fails, or one of your writes waits to be shown.
   *
   * It rejects during a permanent error. In a live function or a mutator, it gives the result on
   * the screen, and so it may for other callers while such a function waits for something other
   * than its reads.
   */
  readonly ready: Promise<T>
  /**
   * Calls your listener immediately and after each change, until you call the returned function.
   * Five seconds after its last listener has gone, a result is dropped; using it again starts it
   * again.
   * @example
   * ```ts
   * const unsubscribe = db.collections.tasks.live().subscribe(tasks => {
   *   console.log(tasks ?? 'Loading')
   * })
   * ```
   */
  readonly subscribe: (listener: (value: T | undefined) => void) => () => void
}
