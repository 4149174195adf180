/**
 * The public types for managing a host, a server that keeps many rooms (shared databases).
 *
 * An operator has to create, limit and restore rooms, and most of them are closed at any time. So
 * `Rooms`, the type of `host.rooms`, addresses a room by its name, and returns plain data
 * (`RoomInfo`) instead of an open database:
 *
 *   await host.rooms.create('chess', { limits: { bytes: 1_000_000 } })
 *   await host.rooms.restore('chess', { at: '2026-03-01T14:30:00Z', as: 'chess-before' })
 *
 * Rooms share one machine, so there are limits at two levels. `RoomLimits` bound one room: here a
 * write that takes "chess" beyond a megabyte fails with `QUOTA`. `HostLimits` bound all rooms
 * together. The other types describe the restore and verification of backups, and the statistics
 * for monitoring (`HostStats`).
 */
import type { ErrorCode } from '../../base/errors.ts'

/** `Infinity` lifts a limit. */
export interface RoomLimits {
  /**
   * Of keys and values. A write that would add data beyond it fails with `QUOTA`. Deletes go on.
   * Default: 1 GiB.
   */
  readonly bytes: number
  /** Connections to one host at a time. Default: 10,000. */
  readonly links: number
  /** Commits on one host, with a burst of one second. Default: no limit. */
  readonly writesPerSecond: number
  /** Jobs and actions that wait or have failed. Default: 100,000. */
  readonly timers: number
}

export interface HostLimits {
  /** Rooms that exist. Default: 100,000. */
  readonly roomsMax: number
  /** Rooms that are open on this host at a time. Default: 1,000. */
  readonly awakeMax: number
  /** For the caches of all rooms together. Default: an eighth of the machine's memory. */
  readonly memoryBytes: number
  /** Existing rooms that one user has created under the rule `create`. Default: 100. */
  readonly creationsPerUser: number
}

export type Labels = Readonly<Record<string, string>>

export interface RoomInfo {
  readonly name: string
  /** Random. A name that is used again gets a new one. */
  readonly id: string
  readonly state: 'creating' | 'ready' | 'deleting'
  /** The room's own limits over the host's `roomLimits`. */
  readonly limits: RoomLimits
  readonly labels: Labels
  /** Milliseconds since 1970. */
  readonly createdMs: number
  /** The id of the user who has created it under the rule `create`. */
  readonly creator: string | undefined
  /** No job and no action runs. So begins a room that was restored from a backup. */
  readonly timersPaused: boolean
  /** On this host. */
  readonly isAwake: boolean
}

/** A user as the rules see it: `who.id`, such as `app:bob`, or that id with `who.claims`. */
export type User = string | { readonly id: string; readonly claims?: Readonly<Record<string, unknown>> | undefined }

export interface CreateRoomOptions {
  readonly limits?: Partial<RoomLimits> | undefined
  readonly labels?: Labels | undefined
  /** The user that `setUp` gets. Default: one with the id `member`. */
  readonly who?: { readonly id: string; readonly claims?: Readonly<Record<string, unknown>> } | undefined
}

/** What is not named stays as it is. `null` removes a label, or gives a limit its default. */
export interface RoomChanges {
  readonly limits?: { readonly [Name in keyof RoomLimits]?: number | null } | undefined
  readonly labels?: Readonly<Record<string, string | null>> | undefined
  readonly timersPaused?: boolean | undefined
}

export interface ListRoomsOptions {
  /** Only names that begin with it. */
  readonly prefix?: string | undefined
  /** Only names after it: the last one of the previous page. */
  readonly after?: string | undefined
  readonly limit?: number | undefined
}

/** `await` gives all rooms in an array. `for await` reads them page by page. */
export interface RoomList extends Promise<RoomInfo[]>, AsyncIterable<RoomInfo> {}

/** Also milliseconds since 1970, or a text with its zone, like `2026-03-01T14:30:00Z`. */
export type Moment = Date | number | string

export interface RestoreRoomOptions {
  /** Default: the latest moment. */
  readonly at?: Moment | undefined
  /** The name of the new room. Default: that of the old one. */
  readonly as?: string | undefined
  /**
   * If a room has that name, the new one takes its place once it is complete, and that room is
   * deleted. Its invitations stay valid, unless `as` names it. Default: EXISTS.
   */
  readonly replace?: boolean | undefined
}

export interface RestoredRoom extends RoomInfo {
  /** The time of the state that it has: `at`, or earlier if nothing changed in between. */
  readonly restoredToMs: number
}

/**
 * For a whole cell. The latest moment may differ between rooms by a second or two. A room that was
 * too new to have a backup is left out and reported, and rooms that were created after `at` count
 * as deleted. The same `at` fails with EXISTS once rooms have uploaded changes; to go back again,
 * add a millisecond. Limits that were lowered since apply only to new rooms and data.
 */
export interface RestoreOptions {
  /** Default: the latest moment. */
  readonly at?: Moment | undefined
  /**
   * A room whose backup has a gap comes back as it was before the gap, and one without a backup is
   * left out. `onError` gets each. Default: the restore fails.
   */
  readonly partial?: boolean | undefined
  /** No restored room runs jobs or actions until `rooms.update` resumes them, as for a drill. */
  readonly timersPaused?: boolean | undefined
}

export interface BackupStats {
  /** How long the oldest commit has waited that this host has to upload. 0 if there is none. */
  readonly lagSeconds: number
  /**
   * Rooms with such a commit, or with a backup that was found damaged. The registry counts as one.
   */
  readonly unsentRooms: number
  /**
   * Another host has taken the backup over, or this host's directory is older than the backup. It
   * saves nothing until `takeOverBackup`, and `unsentRooms` is at least 1.
   */
  readonly fenced: boolean
  /** Uploaded. */
  readonly objects: number
  readonly bytes: number
  /** Uploads that have failed. */
  readonly failures: number
}

export interface VerifyProgress {
  /** Rooms that have been compared, of `total`. */
  readonly done: number
  readonly total: number
  /** Rows read from the backup. This number also grows during a large room. */
  readonly rows: number
}

export interface VerifyBackupOptions {
  /** Names of rooms. Default: all. The registry is always verified. */
  readonly rooms?: readonly string[] | undefined
  /** Reports how many rooms and rows have been compared. */
  readonly onProgress?: ((progress: VerifyProgress) => void) | undefined
}

export interface VerifiedBackup {
  /** The number of rooms, including those with a problem. */
  readonly rooms: number
  /** Empty if a restore gives the running state. A problem without a room concerns all. */
  readonly problems: readonly {
    readonly room: string | undefined
    readonly code: ErrorCode
    readonly message: string
  }[]
}

/** The rooms (shared databases) of a host: `host.rooms`. */
export interface Rooms {
  /**
   * Creates a room and runs `setUp`.
   * @throws EXISTS, QUOTA (`roomsMax`), VALIDATION, and what `setUp` throws.
   */
  create(name: string, options?: CreateRoomOptions): Promise<RoomInfo>
  /**
   * Returns the limits, labels and state of a room without opening it. You get `undefined` if there
   * is none of this name.
   */
  get(name: string): Promise<RoomInfo | undefined>
  /**
   * Lists the rooms, sorted by name, without opening them. `await` gives you an array, and
   * `for await` reads page by page.
   */
  list(options?: ListRoomsOptions): RoomList
  /**
   * Changes the limits or labels of a room, or pauses its timers. It takes effect immediately, also
   * in a room that is open.
   * @throws ABSENT, VALIDATION
   */
  update(name: string, changes: RoomChanges): Promise<RoomInfo>
  /**
   * Deletes a room: ends its connections and removes its files. Resolves with whether it existed.
   * @throws TIMEOUT, UNAUTHORIZED or LOCKED if its newest commits do not reach the backup.
   */
  delete(name: string): Promise<boolean>
  /**
   * Restores a room from its backup as a new room, also if it was deleted. Its timers are paused.
   * It gets the limits and labels of the old one. A fenced host restores a room only with `at`.
   * @throws ABSENT (no backup of that moment), EXISTS, CORRUPT (a gap: the message has the last
   *   moment that can be restored), UNAUTHORIZED, TIMEOUT (the bucket), VALIDATION.
   */
  restore(name: string, options?: RestoreRoomOptions): Promise<RestoredRoom>
}

/** Numbers of a host in a cell of three. */
export interface CellStats {
  /** Other hosts to which this one is connected: 2, if all is well. */
  readonly hostsLinked: number
  /** Rooms that this host has yet to get, or to catch up in. */
  readonly roomsBehind: number
  /** Awake rooms of which this host is the leader. */
  readonly roomsLed: number
}

/** Numbers of this host. Counts begin at its start. */
export interface HostStats {
  /**
   * What `/ready` says: it has the registry and disk space, has caught up with the other hosts, and
   * no room has newer rules.
   */
  readonly ready: boolean
  /** Undefined for a host that is alone. */
  readonly cell: CellStats | undefined
  readonly rooms: number
  readonly awake: number
  /** Connections to all rooms. */
  readonly links: number
  /** Sleeping rooms whose time to wake has come. */
  readonly overdue: number
  readonly wakes: number
  readonly wakeFailures: number
  /** How often this host has found a store damaged or lost. */
  readonly corruptions: number
  readonly sleeps: number
  /** Sleeps that `awakeMax` has caused. */
  readonly evictions: number
  readonly creations: number
  readonly deletions: number
  /**
   * Jobs that have taken effect, actions that have returned, failed tries after which another one
   * follows, and timers that were given up.
   */
  readonly timers: Readonly<Record<'jobs' | 'actions' | 'retries' | 'failed', number>>
  /** Undefined without a backup. */
  readonly backup: BackupStats | undefined
  /** By the name of the limit. */
  readonly refusals: Readonly<Record<string, number>>
}
