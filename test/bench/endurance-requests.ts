/**
 * Requests that only the suite `endurance` sends to its members, and their answers. Times are
 * wall-clock milliseconds, because they are compared across processes.
 */
import type { Database } from '../../src/api/types.ts'
import type { OwnedLinks } from './clusters/owned-links.ts'
import type { ListLoad } from './endurance-lists.ts'

/**
 * `callers` concurrent callers overwrite the records `from` … `from + keys - 1` (`records.ts`)
 * again and again. Each waits for its answer before its next put.
 */
export interface PutLoad {
  readonly records: number
  readonly valueBytes: number
  readonly prefix: string
  readonly from: number
  readonly keys: number
  readonly callers: number
  /** Number of puts. Undefined: until `endPuts`. */
  readonly total?: number
}

export interface PutsProgress {
  readonly acknowledged: number
  /** Attempts that failed and were retried. */
  readonly refused: number
  /** Whether all of `total` are acknowledged. */
  readonly done: boolean
}

/** Running totals at `atMs`: acknowledged puts, and the CPU time of the member's process. */
export interface PutsSample {
  readonly atMs: number
  readonly acknowledged: number
  readonly cpuMs: number
}

export interface PutsMade extends PutsProgress {
  readonly load: PutLoad
  /** The last acknowledged version of each key; 0 if none. */
  readonly versions: Uint32Array
  /** Taken every 100 ms. */
  readonly samples: readonly PutsSample[]
  readonly p50Ms: number
  readonly p99Ms: number
}

/** Memory, disk and log of a member. */
export interface Condition {
  readonly rssBytes: number
  /** The JavaScript heap and the external memory that its objects hold. */
  readonly heapBytes: number
  readonly logBytes: number
  /** Disk space that all files take; `logFileBytes` counts only those of the log. */
  readonly directoryBytes: number
  readonly logFileBytes: number
  readonly firstIndex: number
  readonly lastIndex: number
  readonly appliedIndex: number
  /** Size of all keys and values. */
  readonly stateBytes: number
}

/** How a member joined, observed from inside its process. */
export interface Joining {
  /** The highest number of snapshot bytes seen as received. */
  readonly receivedBytes: number
  /** How often the received bytes went down, which means that the transfer restarted. */
  readonly restarts: number
  /**
   * When the first snapshot bytes had arrived, when all had, when the snapshot was installed (the
   * event `snapshot`), and when the member had joined.
   */
  readonly begunMs: number | undefined
  readonly receivedMs: number | undefined
  readonly installedMs: number | undefined
  readonly joinedMs: number | undefined
  readonly snapshots: number
  /** Errors, and reasons why the member has not joined. */
  readonly problems: readonly string[]
  /** All bytes received from peers until the snapshot was installed. */
  readonly frameBytes: number
}

export interface EnduranceRequests {
  beginPuts(load: PutLoad): Promise<void>
  puts(nothing: null): Promise<PutsProgress>
  endPuts(nothing: null): Promise<PutsMade>
  condition(how: { readonly collected: boolean }): Promise<Condition>
  joining(nothing: null): Promise<Joining>
  /**
   * Closes all connections, and until `mendLinks` each new one, too.
   * @returns How many were connected.
   */
  cutLinks(nothing: null): Promise<number>
  mendLinks(nothing: null): Promise<void>
  /** @throws Error unless this replica has the last acknowledged version of each key. */
  verifyPuts(made: Pick<PutsMade, 'load' | 'versions'>): Promise<void>
  /** Starts callers that use lists in several spaces (`endurance-lists.ts`). */
  beginLists(load: ListLoad): Promise<void>
  endLists(nothing: null): Promise<void>
  /** @throws HarmonyError if a list cannot be read and written within `timeoutMs`. */
  touchLists(task: { readonly lists: readonly string[]; readonly timeoutMs: number }): Promise<number>
  /** A hash over all keys, values and versions of this replica. */
  digest(nothing: null): Promise<{ readonly appliedIndex: number; readonly keys: number; readonly sha256: string }>
}

/** What a member needs to answer these requests. */
export interface EnduringMember {
  readonly db: Database
  readonly dir: string
  readonly links: OwnedLinks
  joining(): Joining
}
