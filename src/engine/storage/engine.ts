/**
 * The interface between a Raft group's state machine and the storage of its data. It is implemented
 * over pages of a file (`paged-engine.ts`, and `parts.ts` for groups other than 0), and over an
 * ordered map in memory (`memory-engine.ts`).
 *
 * An operation is a function over a `View`. It may run more than once: when a page is missing, the
 * paged engine throws a token of its own out of a view method, loads and pins the page, and runs
 * the function again. So the function must have no side effects, must not catch, and must not wait.
 * Keys sort as unsigned bytes.
 *
 * Calls complete before they return wherever everything is resident. Errors (CORRUPT, STORAGE_LOST,
 * QUOTA) of `update` and `checkpoint` are final: the engine's memory and its file may differ, and
 * the owner must reopen them.
 */
import type { DistinctValues } from '../../base/distinct-values.ts'
import type { Index } from '../../base/ids.ts'
import type { Completion, Done } from '../../platform.ts'

/**
 * The key under which a checkpoint stores the state machine's metadata, such as its sessions. It
 * sorts before every user key, and no operation sees it.
 */
export const metadataKey = Uint8Array.of(0)
/**
 * Where a scan without a lower bound starts. What lies between `metadataKey` and this belongs to
 * other groups (`parts.ts`).
 */
export const firstKey = Uint8Array.of(3)

/**
 * One row of a scan: key.subarray(0, keyBytes), value.subarray(valueFrom, valueTo). The object and
 * its arrays are reused for the next row, so everything in it is valid only during the visit.
 */
export interface Row {
  readonly key: Uint8Array
  readonly keyBytes: number
  readonly value: Uint8Array
  readonly valueFrom: number
  readonly valueTo: number
  /** Set if the scan has not read this row's long value (`leavesLong`). `value` is then stale. */
  readonly long?: LongValue | undefined
}

/** A value in pages of its own, which is read only if the visitor asks for it. */
export interface LongValue {
  readonly valueBytes: number
  /**
   * @returns The part that `choose` has selected. The whole value is valid only as long as the row.
   * @throws What the methods of a `View` throw.
   */
  read(choose: ChooseRest): Uint8Array
}

/**
 * Gets the first bytes of a value, bytes[from, to), and its length. Returns what to read:
 * `nothing`, 0 for all of it, or the number of bytes to leave out at the beginning. The others are
 * then copied once, into a buffer of their own.
 */
export type ChooseRest = (bytes: Uint8Array, from: number, to: number, length: number) => number
export const nothing = -1

export type Visit = (row: Row) => boolean

/** Splits a long count into operations: each stops at the end of a leaf, and the next resumes. */
export interface Counting {
  /** Once it has this many rows, a count stops before a leaf that is not in memory. */
  readonly least: number
  /** Once it has this many rows, it stops before any further leaf. */
  readonly most: number
  /** Gets the value of each row. */
  readonly values?: Pick<DistinctValues, 'add'> | undefined
}

export interface Counted {
  readonly count: number
  /** The last key that was counted. Undefined if the count has reached the end of its range. */
  readonly last: Uint8Array | undefined
}

export interface View {
  /** Read-only. Stays valid. */
  get(key: Uint8Array): Uint8Array | undefined
  /** As `get`, without a copy: the row is valid until the next call of any view. */
  find(key: Uint8Array): Row | undefined
  /**
   * Calls `visit` for the keys in from ≤ key < to (either may be undefined: no bound), ascending,
   * or descending if `reverse`, until it returns false.
   * @param leavesLong The view may leave long values unread, and offer them as `Row.long`.
   */
  scan(
    from: Uint8Array | undefined,
    to: Uint8Array | undefined,
    reverse: boolean,
    visit: Visit,
    leavesLong?: boolean,
  ): void
  /**
   * Counts the keys in from ≤ key < to, ascending and a leaf at a time. Undefined for a view that
   * has to look at each row.
   */
  readonly count?: ((from: Uint8Array, to: Uint8Array, counting: Counting) => Counted) | undefined
  /**
   * Versions that later commits have superseded; undefined for snapshots, and without a history.
   */
  readonly past?: PastVersions | undefined
}

/** A version that a later commit has replaced or deleted. */
export interface PastVersion {
  readonly key: Uint8Array
  /** As it was stored. */
  readonly value: Uint8Array
  /** Timestamp of the commit that superseded it. */
  readonly end: number
}

/** The history of superseded versions (`mvcc/mvcc.ts`). Times are timestamps of commits. */
export interface PastVersions {
  /** The horizon: every version that was superseded after this time is here. */
  readonly from: number
  /**
   * Roughly how many pages were read here so far, and how many one operation should read at most:
   * it needs all of them in memory at once.
   */
  readonly pagesRead: number
  readonly pagesAtOnce: number
  /** The first version of `key` that ended after `at`. */
  after(key: Uint8Array, at: number): PastVersion | undefined
  /**
   * The same for every key in from ≤ key < to that has one: ascending, or descending if `reverse`.
   */
  allAfter(from: Uint8Array, to: Uint8Array | undefined, reverse: boolean, at: number): PastScan
  /**
   * Versions of `key` that ended at `through` or before, the newest first, until `visit` returns
   * false.
   */
  of(key: Uint8Array, through: number, visit: (version: PastVersion) => boolean): void
  /** The versions of another group, under its keys in the common tree (`parts.ts`). */
  inGroup(group: number): PastVersions
}

export interface PastScan {
  /** Undefined at the end. */
  next(): PastVersion | undefined
}

/**
 * The state after one applied index, unchanged until released. Retaining it costs space but never
 * blocks writes.
 */
export interface EngineSnapshot {
  readonly applied: Index
  /**
   * `present`: the engine's state is still this one. `gone`: reading it fails with
   * SNAPSHOT_TOO_OLD.
   */
  status(): 'present' | 'past' | 'gone'
  /** As `GroupEngine.peek`. */
  peek<T>(operation: (view: View) => T): { readonly value: T } | undefined
  read<T>(operation: (view: View) => T, done: Completion<T>): void
  release(): void
}

/**
 * `value` undefined deletes the key. Both may be views of larger arrays. They must not change until
 * the update completes; the engine copies them.
 */
export interface Change {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
  /**
   * Timestamp of the commit. If the engine keeps a history, the old value goes there with this end.
   * Undefined: the old value is not kept.
   */
  readonly at?: number
}

/** What a write operation returns: its changes and its result. */
export interface Update<T> {
  readonly changes: readonly Change[]
  readonly result: T
}

export interface Compacted {
  readonly bytesBefore: number
  readonly bytesAfter: number
}

export interface EngineStatus {
  readonly keys: number
  /** Total length of keys and values. */
  readonly bytes: number
  /** Pages in memory. */
  readonly cache: {
    readonly bytesMax: number
    readonly bytes: number
    /** Not yet written to the file. */
    readonly dirtyBytes: number
    readonly hits: number
    readonly misses: number
    readonly evictions: number
    readonly writeBacks: number
    /** Memory of the Bloom filters, not included in `bytesMax`. */
    readonly filterBytes: number
    /** Page reads that a filter avoided, and those that a better one would have avoided. */
    readonly readsSpared: number
    readonly falsePositives: number
  }
  /** Threads that help with large updates, and how many changes they made. */
  readonly writers: { readonly threads: number; readonly changes: number }
  /**
   * Retained older states: their number, and the size in memory of the pages that are kept only for
   * them, wherever those pages are.
   */
  readonly held: { readonly states: number; readonly bytes: number }
  readonly pages: {
    readonly pageBytes: number
    readonly fileBytes: number
    /** The used part of the file; the rest is free and will be reused. */
    readonly usedBytes: number
    /** Since the store was opened. */
    readonly bytesWritten: number
    /** Checkpoints finished since the store was created. */
    readonly checkpoints: number
  }
  /** Undefined if superseded versions are not kept. */
  readonly history: { readonly from: number; readonly bytes: number } | undefined
}

/** What one group uses of an engine. `PagedEngine` adds what concerns the whole store. */
export interface GroupEngine {
  readonly applied: Index
  /**
   * Reports that the state machine has restored its state, at the start or from a snapshot.
   * Timestamps of later commits are greater than `at`.
   */
  restored(at: number): void
  /**
   * The state machine's metadata from the checkpoint that this engine was opened from; undefined if
   * there was none.
   */
  readonly metadata: Uint8Array | undefined
  /** Further entries may be applied between the last run of `operation` and `done`. */
  read<T>(operation: (view: View) => T, done: Completion<T>): void
  /**
   * Runs at once: undefined if it would have to wait for a page, or for the end of an update.
   */
  peek<T>(operation: (view: View) => T): { readonly value: T } | undefined
  snapshot(done: Completion<EngineSnapshot>): void
  /**
   * Runs `operation` over the current state; then all its changes and the new applied index take
   * effect in one step. `applied` must grow. Make the next call only after `done`.
   */
  update<T>(operation: (view: View) => Update<T>, applied: Index, done: Completion<T>): void
  /**
   * Fills an engine after `reset(true)`, in several calls; a final `update` gives the content its
   * applied index. No checkpoint is made in between, and readers wait for that update.
   */
  load(changes: readonly Change[], done: Done): void
  /**
   * Back to empty, applied 0 (a peer that abandons its own history to join another's). Pending
   * operations continue over the empty state, or fail with CLOSED (updates) or SNAPSHOT_TOO_OLD
   * (reads of snapshots). `toBeFilled`: operations wait until `load` and an `update` have filled
   * it, unless the engine `loadsBeside`.
   */
  reset(toBeFilled?: boolean): void
  /** The row in which a checkpoint keeps the state machine's metadata. */
  metadataRow(metadata: Uint8Array): Change
  /** After `reset(true)` the old state stays until an update completes the new one. */
  readonly loadsBeside: boolean
  /**
   * Closes the engine: readers in other threads find nothing any more, and operations that wait for
   * a state fail with CLOSED.
   */
  close(): void
  status(): EngineStatus
}
