/**
 * All Raft groups of a peer share one tree. `SharedTree` is what the engines of the other groups
 * (`parts.ts`) need from that of group 0, which owns the tree. `Sweeper` deletes, in the
 * background, the rows of groups that were removed or whose state was replaced.
 */
import { compareBytes } from '../../base/bytes.ts'
import type { GroupId } from '../../base/ids.ts'
import type { Clock, Completion } from '../../platform.ts'
import type { Change, EngineSnapshot, EngineStatus, Row, Update, View } from './engine.ts'

export interface Changed<T> {
  readonly result: T
  /** Differences in the number of keys, and in the length of keys and values. */
  readonly keys: number
  readonly bytes: number
}

/**
 * Reads see the rows of all groups, and need not wait while those of group 0 are replaced. Scans
 * need both bounds.
 */
export interface SharedTree {
  readRows<T>(operation: (view: View) => T, done: Completion<T>): void
  peekRows<T>(operation: (view: View) => T): { readonly value: T } | undefined
  snapshotRows(done: Completion<EngineSnapshot>): void
  /**
   * @param isLogged The changes come from the log, and count towards the next checkpoint. Unlogged
   *   ones may be running when a checkpoint is requested, which then waits for them.
   */
  changeRows<T>(operation: (view: View) => Update<T>, isLogged: boolean, done: Completion<Changed<T>>): void
  whenIdle(run: () => void): void
  /**
   * The group's state was restored with the timestamp `at`, so its history begins there at the
   * latest. Undefined: its state was replaced or removed, which ends its history.
   */
  historyBegins(group: GroupId, at: number | undefined): void
  status(): EngineStatus
  close(): void
}

/** The keys in from ≤ key < to; `to` undefined: to the end. */
export interface KeyRange {
  readonly from: Uint8Array
  readonly to: Uint8Array | undefined
}

/** A slice takes less than a millisecond, and fits into the smallest cache. */
const rowsAtOnce = 256
const pagesAtOnce = 2

/**
 * Deletes rows in the background, a slice at a time, and never while a checkpoint is being written.
 * After an error nothing more is deleted, because the tree refuses every change. Callers that wait
 * for the deletion go on, and learn the reason from their own change.
 */
export class Sweeper {
  private readonly tree: SharedTree
  private readonly clock: Pick<Clock, 'after'>
  private readonly ranges: KeyRange[] = []
  private waiting: { readonly from: Uint8Array; run(): void }[] = []
  /** A slice is due or running. A second one at once could remove the next range from the list. */
  private isSweeping = false

  constructor(tree: SharedTree, clock: Pick<Clock, 'after'>) {
    this.tree = tree
    this.clock = clock
  }

  delete(range: KeyRange): void {
    this.ranges.push(range)
    this.sweep()
  }

  /** The tree was emptied, so nothing is left to delete. What is written from now on stays. */
  stop(): void {
    this.ranges.length = 0
    this.waiting = []
  }

  /**
   * Returns true if no pending deletion covers the key `from`, so rows can be written there.
   * Otherwise returns false, and calls `run` once that is so.
   */
  whenDeleted(from: Uint8Array, run: () => void): boolean {
    if (this.ranges.length === 0 || !this.isPending(from)) return true
    this.waiting.push({ from, run })
    return false
  }

  private isPending(from: Uint8Array): boolean {
    return this.ranges.some(
      range => compareBytes(range.from, from) <= 0 && (range.to === undefined || compareBytes(from, range.to) < 0),
    )
  }

  private sweep(): void {
    const range = this.ranges[0]
    if (this.isSweeping || range === undefined) return
    this.isSweeping = true
    this.clock.after(0, () => this.tree.whenIdle(() => this.slice(range)))
  }

  private slice(range: KeyRange): void {
    if (this.ranges[0] !== range) return this.continueSweep()
    const bytesMax = pagesAtOnce * this.tree.status().pages.pageBytes
    this.tree.changeRows(deletion(range, bytesMax), false, deleted => {
      if (this.ranges[0] !== range) return this.continueSweep()
      if (!deleted.ok) this.ranges.length = 0
      if (!deleted.ok || deleted.value.result) {
        this.ranges.shift()
        const { waiting } = this
        this.waiting = []
        for (const { from, run } of waiting) if (this.whenDeleted(from, run)) run()
      }
      this.continueSweep()
    })
  }

  /** `stop` may have been called since the slice was due, and there may be new ranges. */
  private continueSweep(): void {
    this.isSweeping = false
    this.sweep()
  }
}

/** Deletes the first rows of the range; the result is true if these are all. */
const deletion =
  ({ from, to }: KeyRange, bytesMax: number) =>
  (view: View): Update<boolean> => {
    const changes: Change[] = []
    let bytes = 0
    let isLast = true
    const visit = ({ key, keyBytes, valueFrom, valueTo, long }: Row): boolean => {
      isLast = changes.length < rowsAtOnce && bytes < bytesMax
      if (isLast) changes.push({ key: key.slice(0, keyBytes), value: undefined })
      bytes += keyBytes + (long?.valueBytes ?? valueTo - valueFrom)
      return isLast
    }
    // Of a long value, only the list of its pages is read, to free them.
    view.scan(from, to, false, visit, true)
    return { changes, result: isLast }
  }
