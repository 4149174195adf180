/** What a database reports of itself: its status and its events. */
import type { HarmonyError } from '../base/errors.ts'
import type { Access, ClusterStatus, Health } from './cluster-types.ts'
import type { Draft } from './draft-types.ts'
import type { KeyPart } from './reader-types.ts'
import type { TimerFailure } from './timer-types.ts'

/** Sizes and counters, from `db.status()`. */
export interface Status {
  storage: {
    /** `memory`, `opfs`, `indexeddb`, or the path of the directory. */
    kind: string
    logBytes: number
    keys: number
    /** Size of keys and values. */
    bytes: number
    pageBytes: number
    /** Size of the data file. */
    fileBytes: number
    /** The part of the data file in use. The rest is reused. */
    usedBytes: number
    /** Completed checkpoints. Opening the database replays the log from the last one. */
    checkpoints: number
  }
  /**
   * The page cache. `bytesMax` is `OpenOptions.cacheBytes` rounded to whole pages; `dirtyBytes` are
   * not in the data file yet.
   */
  cache: {
    bytesMax: number
    bytes: number
    dirtyBytes: number
    hits: number
    misses: number
    evictions: number
    writeBacks: number
    /**
     * Bloom filters of pages outside the cache. Not part of `bytes`; at most an eighth of
     * `bytesMax`.
     */
    filterBytes: number
    /** Page reads that a Bloom filter avoided, and those it should have avoided. */
    readsSpared: number
    falsePositives: number
  }
  /**
   * Reader threads (`OpenOptions.readers`). They decline a read, and leave it to the main thread,
   * if a page is not in memory or a write interferes.
   */
  readers: { threads: number; answered: number; declined: number }
  /** Writer threads (`OpenOptions.writers`), and the changes they applied. */
  writers: { threads: number; changes: number }
  /**
   * Old states retained for snapshots, transactions and scans, and the disk space they take: up to
   * the size of the data for each, and up to four times that (or 256 MiB) for all. `givenUp` counts
   * those evicted while in use; reading them fails with `SNAPSHOT_TOO_OLD`.
   */
  snapshots: { held: number; bytes: number; givenUp: number }
  /**
   * Past versions (`OpenOptions.history`): the oldest state that `at` can read on this peer, and
   * their size. Undefined if none are kept. A store of 0.2 has no `bytesMax` until
   * it is given one, and keeps all.
   */
  history: { from: string; bytes: number; bytesMax?: number } | undefined
  /**
   * Transactions of this handle. `committed` includes prepared ones; `aborted` counts every failed
   * attempt; `retried` counts attempts after the first.
   */
  transactions: { active: number; committed: number; aborted: number; retried: number }
  /**
   * The replicated log holds entries `firstIndex` to `lastIndex`; older ones are only in the data
   * file. `receivedBytes` shows the progress of a snapshot that this peer is receiving, and is
   * otherwise undefined.
   */
  log: {
    firstIndex: number
    lastIndex: number
    cachedBytes: number
    syncs: number
    records: number
    receivedBytes: number | undefined
  }
  /** Ids of peers from closed tabs that this tab keeps running (`OpenOptions.adopt`). */
  adopted: readonly string[]
  /** Calls that are waiting. */
  queues: { pendingWrites: number; pendingReads: number; bytes: number; bytesMax: number }
  /**
   * Locks of all transactions of the cluster, if this peer is the leader: `spans` held or
   * requested, `waiting` requests, and totals since it became leader.
   */
  locks: {
    spans: number
    waiting: number
    granted: number
    waited: number
    deadlocks: number
    wounds: number
    deaths: number
  }
  /**
   * Undecided prepared transactions of the whole database, as far as this peer knows. The limit is
   * 1,024 transactions with 65,536 keys, 1,024 ranges and 32 MiB.
   */
  prepared: { transactions: number; keys: number; bytes: number }
  /** Network traffic. */
  frames: { sent: number; received: number; bytesSent: number; bytesReceived: number; bytesInFlight: number }
  /** The spaces that exist (`Database.space`). The numbers above include them. */
  spaces: readonly SpaceStatus[]
}

export interface SpaceStatus {
  name: readonly KeyPart[]
  health: 'ok' | 'electing' | 'no-quorum'
  leader: string | undefined
  appliedIndex: number
  keys: number
  /** Size of keys and values. */
  bytes: number
}

/** What the option `onEvent` receives. Tell the events apart by their `type`. */
export type DatabaseEvent =
  /** The database is open. `storage` says where its data is. */
  | { type: 'opened'; storage: string }
  /** The data moved here from another kind of browser storage. */
  | { type: 'moved'; from: string; to: string }
  /** What recovery found and repaired, for example an incomplete write at the end of the log. */
  | { type: 'repaired'; message: string }
  /**
   * The peer has paused and will resume by itself; `repaired` reports when. Watches and snapshots
   * end. `QUOTA`: the disk is full. Until there is space, only `local` reads work. `CORRUPT`: its
   * files are damaged, but other peers have the data. It keeps the damaged files and rejoins as a
   * new member.
   */
  | { type: 'paused'; code: 'QUOTA' | 'CORRUPT'; message: string }
  /** This peer was too far behind and received a snapshot, up to log entry `index`. */
  | { type: 'snapshot'; index: number }
  /**
   * The snapshot from the leader was damaged. This peer keeps its data and asks again after 30
   * seconds, or asks another leader.
   */
  | { type: 'snapshotRefused'; message: string }
  /**
   * Browsers: this tab now runs the peer of a closed tab, so that the room keeps its majority
   * (`OpenOptions.adopt`).
   */
  | { type: 'adopted'; id: string }
  /**
   * This tab has stopped running an adopted peer, and why: its tab is back, or it is no longer
   * needed as a voter.
   */
  | { type: 'returned'; id: string; message: string }
  /**
   * Shared tabs: this slot (the storage of one separate tab) has other data, from a time when each
   * tab had a database of its own. It stays as it is, and `tabs: 'separate'` opens it.
   */
  | { type: 'otherData'; slot: number; message: string }
  /** This peer's role has changed. */
  | { type: 'role'; role: ClusterStatus['role']; term: number }
  /** The health of the cluster has changed. */
  | { type: 'health'; health: Health }
  /**
   * The room has lacked these voters, and with them its quorum, for 30 seconds. Ask the user to
   * turn those devices on, or offer `Cluster.recover`. It comes once for each outage.
   */
  | { type: 'quorumMissing'; waitingFor: NonNullable<ClusterStatus['waitingFor']>; message: string }
  /**
   * This peer has left, or was deleted, as the only voter, and no member could replace it. The
   * others take no writes until it joins again, or one of them calls `Cluster.recover`.
   */
  | { type: 'quorumLost'; message: string }
  /** Another device has called `Cluster.move`. Drafts wait: ask the user for the new link. */
  | { type: 'roomMoved'; message: string }
  /** The rule `access` has changed its answer for this user. With `false`, drafts are refused. */
  | { type: 'access'; access: Access }
  /** A member has joined or left, or its role or its connection has changed. */
  | { type: 'member'; id: string; change: 'joined' | 'left' | 'promoted' | 'demoted' | 'connected' | 'disconnected' }
  /** A connection to another peer has failed. */
  | { type: 'link'; id: string; message: string }
  /**
   * A new `unique` index could not be completed: these two documents have the same values. Change
   * one of them. The next `openDatabase` tries again.
   */
  | { type: 'duplicate'; collection: string; index: string; ids: readonly [unknown, unknown] }
  /**
   * Newer code has changed the schema of this collection, so calls fail with `VERSION_MISMATCH`.
   * Ask the user to reload. `collection` is empty if a page and its host are more than one release
   * of HarmonyDB apart, or if another tab has taken a database of `harmonydb/local` into a room.
   */
  | { type: 'outdated'; collection: string }
  /**
   * Two versions of HarmonyDB cannot work together. `side` says which one is old. `self`: ask the
   * user to reload, or update this program. `other`: a reload does not help here. `peer` is the
   * id of the other side, and undefined for another tab.
   */
  | { type: 'peerOutdated'; side: 'self' | 'other'; peer: string | undefined; message: string }
  /**
   * Browsers: a tab that shares nothing has this database open, so `openDatabase` and all calls
   * wait. Ask the user to close or reload that tab.
   */
  | { type: 'blocked'; message: string }
  /** `deleteDatabase` has ended this database. Its calls fail with `CLOSED`. */
  | { type: 'deleted'; message: string }
  /**
   * The room's history was replaced, for example by a restore. Data that were shown may be gone,
   * and versions from before mean nothing now. Live results follow, and watches report `resync`.
   */
  | { type: 'replaced'; message: string }
  /** A draft of this device was refused. It stays in `Database.drafts` until it is dismissed. */
  | { type: 'refused'; draft: Draft }
  /** `timerFailed`: a try of a job or an action has failed on this peer. */
  | TimerFailure
  /** A signalling server is up or down. */
  | { type: 'signaling'; state: 'open' | 'down'; message: string }
  /**
   * Something has failed outside of any call. `STORAGE_LOST` and `CORRUPT` end the peer, unless
   * they are about the witness.
   */
  | { type: 'error'; error: HarmonyError }
