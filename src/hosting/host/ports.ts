/**
 * Defines the interfaces between a host (a server with many rooms) and its replaceable parts.
 *
 * The same host must run on Node and in the simulator, alone or as one of three, and with or
 * without a backup. So it reaches what differs through these interfaces:
 *
 *   HostPlatform   the clock, random numbers, and the directories of the stores (`HostDisk`)
 *   Cell           how a room gets its Raft peers: on this host alone, or on three hosts
 *   RoomService    work for one open ("awake") room, such as its timers or its backup
 *
 * In turn, a service gets an `AwakeRoom`. For example, the service for timers calls `room.hold()`
 * so that the room stays open while a job runs. When the room closes, that service returns a
 * `SleepNote` with the time of the next job. `RoomRow` is what the host stores about each room.
 */
import type { Database } from '../../api/types.ts'
import type { CommitBudget } from '../../base/commit-budget.ts'
import type { OpenSpool } from '../../kv/database/backup/spool.ts'
import type { LocalCore } from '../../kv/peer/local-core.ts'
import type { LocalCoreOptions } from '../../kv/peer/options.ts'
import type { Core } from '../../kv/ports/ports.ts'
import type { Clock, Directory, Random } from '../../platform.ts'
import type { CellStats, RoomLimits } from './types.ts'

/** The stores of a host. A name is `register`, `local`, or the id of a room. */
export interface HostDisk {
  /** Whether the directory is there. It creates nothing. @throws STORAGE_LOST */
  has(name: string): boolean
  /** Whether there is a directory of any room. */
  hasRooms(): boolean
  /** `Infinity` if the system does not tell. */
  freeBytes(): number
  /** The ids of the rooms that have a directory, in order. */
  roomIds(): string[]
  /** The file of `row-copies.ts`, if this room has one. @throws STORAGE_LOST */
  readRow(id: string): Uint8Array | undefined
  /** Replaces that file, and does not sync it. @throws QUOTA, STORAGE_LOST */
  writeRow(id: string, bytes: Uint8Array): void
  /** The file of `registry-summary.ts`, if there is one. @throws STORAGE_LOST */
  readSummary(): Uint8Array | undefined
  /** Replaces the summary file, and does not sync it. @throws QUOTA, STORAGE_LOST */
  writeSummary(bytes: Uint8Array): void
  /** Creates the directory if it is missing. */
  open(name: string): Promise<Directory>
  /** Removes a closed directory with all its files, if it is there. */
  remove(name: string): Promise<void>
  /**
   * Moves a closed directory out of the way, replacing any that was set aside before. Returns its
   * new path.
   */
  setAside(name: string): Promise<string>
  /** Where it is, for messages. */
  pathOf(name: string): string
}

export interface HostPlatform {
  readonly clock: Clock
  readonly random: Random
  /** Runs the callback in a later turn of the event loop. */
  readonly nextTurn: (run: () => void) => void
  readonly disk: HostDisk
  /** For all rooms. `openCore` gives it to their peers. */
  readonly commitBudget?: CommitBudget | undefined
  /** Where an import keeps its file. Default: in memory. */
  readonly spool?: OpenSpool
  /** What an import reads in place of its argument. Only simulations need that. */
  readonly importSource?: (file: unknown) => unknown
  /** Starts the peer of a store, in no room. It closes the directory, also if it fails. */
  openCore(name: string, directory: Directory, options?: Partial<LocalCoreOptions>): Promise<LocalCore>
}

/** A row of the *registry*, the host's database of rooms. */
export interface RoomRow {
  readonly name: string
  /** 32 hexadecimal digits. */
  readonly id: string
  /** The id of the room that this restored one continues (SAVE10). */
  readonly continues?: string
  readonly state: 'creating' | 'ready' | 'deleting'
  /** `Cell.self` of the host that founds its cluster. */
  readonly founder: string
  /** The room's secret (HOST4). */
  readonly sealed: Uint8Array
  readonly limits: Partial<RoomLimits>
  readonly labels: Readonly<Record<string, string>>
  readonly createdMs: number
  /** In `creating`: when the founder last showed that it is at work. */
  readonly touchedMs?: number
  readonly creator?: string
  readonly timersPaused?: boolean
  /** It is not the room that its name leads to: it will replace that one, or was replaced. */
  readonly isAside?: true
}

/** The id under which devices keep their copies and drafts of a room. */
export const idForDevices = ({ id, continues }: Pick<RoomRow, 'id' | 'continues'>): string => continues ?? id

/** A room whose store may not be open yet. */
export interface RoomPlace {
  readonly id: string
  readonly name: string
  /** Follows the registry. */
  readonly row: RoomRow
  /** Unsealed at its first use. */
  readonly secret: string
}

/** A room from its wake to its sleep. The next wake makes another object. */
export interface AwakeRoom extends RoomPlace {
  /** With the collections of the rules. */
  readonly db: Database
  /** Below `db`. It checks the room's limits, and marks the room before a write (SLEEP4). */
  readonly core: Core
  /** Below `core`, without these checks. Not for writes. */
  readonly local: LocalCore
  /** The limits in force now. */
  readonly limits: RoomLimits
  /** Keeps the room awake. Undefined: it is going to sleep. */
  hold(): Hold | undefined
  /** Counts a connection until the result is called. @throws TIMEOUT (limit `links`) */
  link(): () => void
  /** The room's one service of this kind. The first call makes it. @throws CLOSED */
  service<S extends RoomService>(make: MakeService<S>): S
  /** Puts the room to sleep, unless it is held. Returns whether it does. */
  sleep(): boolean
  /** Tells the operator, with the room's name. */
  report(error: unknown): void
  /** Tells the developer of a likely mistake in the app, at most once for each wake. */
  warn(message: string): void
}

/** Keeps a room awake. Only a deletion, a failure or the end of the host closes a held room. */
export interface Hold {
  readonly room: AwakeRoom
  /** Further calls do nothing. */
  release(): void
}

/** `recent`: it was held within `sleepAfterMs`. Holds for other hosts do not count. */
export type Use = 'held' | 'recent' | 'idle'

export type StopReason = 'sleep' | 'delete' | 'close'

/** What the host remembers of a sleeping room, in its *local list* (`local-list.ts`, SLEEP4). */
export interface SleepNote {
  /** By the wall clock. The host wakes the room then. */
  readonly wakeAtMs?: number | undefined
  /**
   * The backup may lack commits, so the room keeps its dirty flag. The service has to wake it,
   * unless the host starts again.
   */
  readonly isUnsent?: boolean | undefined
}

/** Works for one room while it is awake. */
export interface RoomService {
  /** A room that the local list has woken is held until this resolves. */
  readonly started?: Promise<void>
  /** Its row has changed: limits, labels, `timersPaused`. */
  onRow?(): void
  /**
   * Services stop one after the other, the last one made first. Those that the host makes at each
   * wake can still read, but `core` takes no more writes. If one throws, the room stays marked.
   */
  stop(why: StopReason): SleepNote | undefined | Promise<SleepNote | undefined>
}

export type MakeService<S extends RoomService = RoomService> = (room: AwakeRoom) => S

/** How the stores of a host get their peers: alone (`lone-cell.ts`), or with other hosts. */
export interface Cell {
  /** The name of this host in rows. It stays the same across restarts. */
  readonly self: string
  /** The names of all hosts, including `self`. */
  readonly hosts: readonly string[]
  /** CELL3: this host has what the other hosts have. */
  readonly isReady: boolean
  /** Undefined for one host. */
  stats(): CellStats | undefined
  /** Resolves once the registry can be read. */
  openRegistry(): Promise<LocalCore>
  /** The host can wake rooms from now on. */
  start(): void
  /**
   * In a cell of three, refuses to wake a room while this host's disk is full (DISK2).
   * @param room Undefined for a new one.
   * @throws TIMEOUT (limit `disk`)
   */
  assertMayWake(room?: Pick<RoomPlace, 'id' | 'name'>): void
  /** HOST2: founds the cluster of a new room. Only its founder calls it, and only once. */
  found(room: RoomPlace): Promise<LocalCore>
  /** HOST2: resolves when enough hosts have what the founder has written. `ready` follows. */
  spread(room: AwakeRoom): Promise<void>
  /** HOST3: opens a room that this host does not found. It never starts a new cluster. */
  open(room: RoomPlace): Promise<LocalCore>
  /**
   * SLEEP2: called when the room is awake, and when its use changes. The cell calls `room.sleep()`
   * when it sees fit. At `awakeMax` the host does not ask.
   */
  onUse(room: AwakeRoom, use: Use): void
  /**
   * Closes a core from `found` or `open`, after the services have stopped.
   * @param wakeAtMs When the services want the room woken.
   * @returns When this host has to wake it. Undefined: never.
   */
  close(room: RoomPlace, core: LocalCore, why: StopReason, wakeAtMs?: number): Promise<number | undefined>
  /** The directory of a deleted room is gone. */
  forget(id: string): void
  /** Called last, after all rooms and the registry have closed. */
  end(): Promise<void>
}
