/**
 * The *local list*: the closed ("sleeping") rooms that this host has to wake by itself, and when. A
 * timer must run although no client opens its room, also after a crash. So a room is *marked* with
 * a dirty flag while it may get new timers, and has a time to wake while it sleeps. A room without
 * a timer that has gone to sleep is not in the list.
 *
 * The list is a database of this host alone, and also keeps the host's other private state:
 *
 *   ['room', id]   [name, time]. The time 0 is the dirty flag.
 *   ['start', id]  name. The next start marks the room.
 *   ['copied']     see `row-copies.ts`
 *   ['backup']     where the rooms are saved, and with which key: see `aimAt`
 *   ['claim']      this host's last owner record: see `backup/ownership.ts`
 *   ['sent', id]   the last version of the room that this host has uploaded
 *   ['behind']     since when the backup lacks commits
 *   ['damaged', folder]  see `backup/damage.ts`
 *   ['backup', 'uploaded', id]  see `backup/high-water-marks.ts`
 *   ['whole']      the list knows of all rooms. A new one does not: see `fill`.
 *   ['version', id]  in a cell: see `cell/versions.ts`
 *
 * SLEEP4  A host marks a room before it appends to its log. At sleep it replaces the dirty flag by
 *       the time of the next timer, unless a backup is unsent. After a crash it wakes the marked
 *       rooms, a few at a time.
 */

import type { Database, Op } from '../../api/types.ts'
import { createDatabase } from '../../app/assembly/create-database.ts'
import { backoffMs } from '../../base/backoff.ts'
import { isHarmonyError } from '../../base/errors.ts'
import type { LocalCore } from '../../kv/peer/local-core.ts'
import type { Cancel, Clock, Directory } from '../../platform.ts'
import type { HostPlatform, RoomPlace } from './ports.ts'

export type Listed = Pick<RoomPlace, 'id' | 'name'>

interface Entry extends Listed {
  /** By the wall clock. Undefined: the room is marked, and awake in this process. */
  readonly atMs: number | undefined
  /** Wakes that have failed in a row. */
  readonly failures: number
}

const storeName = 'local'
/** No follower ever asks for its log entries, and a cache of them would grow with each wake. */
const coreOptions = { limits: { cacheBytesMax: 0 } }
const wakesAtOnce = 16
/** The wall clock may jump, so no timer runs longer. */
const lookMsMax = 10_000
const pauseMs = { min: 100, busyMax: 2_000, failedMax: 30_000 } as const
const batchRows = 1_000

export class LocalList {
  /** False for a list that is new, or has replaced a damaged one. */
  isWhole = false
  /** By the wall clock, as last noted. It lets the lag of the backup outlast a restart. */
  behindSinceMs: number | undefined
  readonly core: LocalCore
  readonly db: Database
  private readonly clock: Clock
  private readonly entries = new Map<string, Entry>()
  /** Ids of rooms whose backup may lack commits. On the disk they stay marked. */
  private readonly unsent = new Set<string>()
  /**
   * The rooms of `unsent` that a start has found marked, or that `fill` has marked, and since when.
   */
  private readonly unchecked = new Map<string, number>()
  /** The entries with a time to wake, the latest first. */
  private due: Entry[] = []
  private wake: ((room: Listed) => Promise<void>) | undefined
  private waking = 0
  private cancelLook: Cancel | undefined

  /** Its directory's lock is that of the host. @throws LOCKED, and the errors of the storage. */
  static async open(platform: HostPlatform, report: (error: unknown) => void): Promise<LocalList> {
    const load = async (directory: Directory): Promise<LocalList> => {
      const list = new LocalList(await platform.openCore(storeName, directory, coreOptions), platform.clock)
      await list.load().catch(error => list.close().finally(() => Promise.reject(error)))
      return list
    }
    // A folder of this name that is no store is refused here, and must not count as damaged.
    const directory = await platform.disk.open(storeName)
    try {
      return await load(directory)
    } catch (error) {
      if (!isHarmonyError(error, 'CORRUPT')) throw error
      report(new Error('the list of rooms with timers is damaged, so each room is woken once', { cause: error }))
      await platform.disk.remove(storeName)
      return load(await platform.disk.open(storeName))
    }
  }

  private constructor(core: LocalCore, clock: Clock) {
    this.core = core
    this.db = createDatabase(core)
    this.clock = clock
  }

  private async load(): Promise<void> {
    const dirtyFlags: Op[] = []
    this.isWhole = (await this.db.get(['whole'])) === true
    this.behindSinceMs = await this.db.get<number>(['behind'])
    for await (const { key, value } of this.db.scan<string>({ prefix: ['start'] }))
      dirtyFlags.push({ type: 'put', key: ['room', key[1]!], value: [value, 0] }, { type: 'delete', key })
    while (dirtyFlags.length > 0) await this.db.batch(dirtyFlags.splice(0, batchRows))
    for await (const { key, value } of this.db.scan<[string, number]>({ prefix: ['room'] })) {
      const id = key[1] as string
      this.entries.set(id, { id, name: value[0], atMs: value[1], failures: 0 })
      if (value[1] === 0) this.doubt(id, this.behindSinceMs)
    }
    this.due = [...this.entries.values()].sort((a, b) => b.atMs! - a.atMs!)
  }

  /** Any of these rooms may have a timer. Lists them all as marked. */
  async fill(rooms: AsyncIterable<Listed> | Iterable<Listed>): Promise<void> {
    const ops: Op[] = []
    for await (const { id, name } of rooms) {
      ops.push({ type: 'put', key: ['room', id], value: [name, 0] })
      this.doubt(id)
      if (!this.isMarked(id)) this.set({ id, name }, 0)
      if (ops.length === batchRows) await this.db.batch(ops.splice(0))
    }
    await this.db.batch([...ops, { type: 'put', key: ['whole'], value: true }])
    this.isWhole = true
  }

  /**
   * Remembers the target of the backup, or that there is none. A new target has none of the rooms.
   * @param rooms Listed as marked if the target is new.
   * @returns Whether the host had this target before.
   */
  async aimAt(target: string | undefined, rooms: AsyncIterable<Listed> | undefined): Promise<boolean> {
    if ((await this.db.get(['backup'])) === target) return true
    if (target !== undefined && rooms !== undefined) await this.fill(rooms)
    await (target === undefined ? this.db.delete(['backup']) : this.db.put(['backup'], target))
    return false
  }

  nameOf(id: string): string | undefined {
    return this.entries.get(id)?.name
  }

  isUnsent(id: string): boolean {
    return this.unsent.has(id)
  }

  /**
   * This host has to ask the bucket itself, and takes no leader's word that the room is saved. The
   * leader may have another target, or none, as during a rolling restart.
   */
  isUnchecked(id: string): boolean {
    return this.unchecked.has(id)
  }

  get uncheckedSinceMs(): ReadonlyMap<string, number> {
    return this.unchecked
  }

  async noteBehind(sinceMs: number | undefined): Promise<void> {
    if (sinceMs === this.behindSinceMs) return
    await (sinceMs === undefined ? this.db.delete(['behind']) : this.db.put(['behind'], sinceMs))
    this.behindSinceMs = sinceMs
  }

  /**
   * Notes whether the backup may lack commits of a room that stops. `rest` must follow. Such a room
   * is woken by the backup, not by this list.
   */
  noteUnsent(id: string, isUnsent: boolean): void {
    if (isUnsent) this.unsent.add(id)
    else for (const ids of [this.unsent, this.unchecked]) ids.delete(id)
  }

  /** Rooms whose time has come, and that are not awake yet. */
  get overdue(): number {
    return this.waking + this.due.length - this.placeOf(this.clock.wall())
  }

  /** @param wake Must mark the room, or reject. After ABSENT the list forgets it. */
  start(wake: (room: Listed) => Promise<void>): void {
    this.wake = wake
    this.look()
  }

  /** Wakes no more rooms. */
  stop(): void {
    this.wake = undefined
    this.cancelLook?.()
  }

  isMarked(id: string): boolean {
    const entry = this.entries.get(id)
    return entry !== undefined && entry.atMs === undefined
  }

  /** The room is marked, was so at the start, or has failed to wake. */
  isUnsettled(id: string): boolean {
    const entry = this.entries.get(id)
    return entry !== undefined && (!entry.atMs || entry.failures > 0)
  }

  /** Resolves when the dirty flag is durable. `rest` must follow, also if it fails. */
  async markDirty(room: Listed): Promise<void> {
    if (!this.isWhole) this.unsent.add(room.id)
    this.set(room, undefined, this.entries.get(room.id)?.failures)
    await this.db.put(['room', room.id], [room.name, 0])
  }

  /**
   * Replaces the dirty flag, or an earlier time. @param atMs Undefined: nothing waits in the room.
   */
  async rest(room: Listed, atMs: number | undefined): Promise<void> {
    const isUnsent = this.unsent.has(room.id)
    if (atMs === undefined && !isUnsent) return this.forget(room.id)
    this.set(room, atMs ?? Number.POSITIVE_INFINITY)
    await this.db.put(['room', room.id], [room.name, isUnsent ? 0 : atMs])
  }

  /**
   * Has the room woken no later than this. It leaves a dirty flag as it is: the room's services
   * decide when it sleeps.
   */
  async notLater(room: Listed, atMs: number): Promise<void> {
    const entry = this.entries.get(room.id)
    if (entry === undefined || (entry.atMs ?? 0) > atMs) await this.rest(room, atMs)
  }

  /** Has the next start wake a room whose timer needs a job or action that this code lacks. */
  async wakeAtStart({ id, name }: Listed): Promise<void> {
    if ((await this.db.get(['start', id])) === undefined) await this.db.put(['start', id], name)
  }

  /** A marked room has failed to open or to close. Its dirty flag stays on the disk. */
  retry(room: Listed): void {
    if (this.isMarked(room.id)) this.postpone(room, this.entries.get(room.id)!.failures, pauseMs.failedMax)
  }

  async forget(id: string): Promise<void> {
    this.noteUnsent(id, false)
    if (this.remove(id)) await this.db.delete(['room', id])
  }

  close(): Promise<void> {
    this.stop()
    return this.db.close()
  }

  private doubt(id: string, sinceMs = this.clock.wall()): void {
    this.unsent.add(id)
    if (!this.unchecked.has(id)) this.unchecked.set(id, sinceMs)
  }

  private set({ id, name }: Listed, atMs: number | undefined, failures = 0): void {
    this.remove(id)
    const entry = { id, name, atMs, failures }
    this.entries.set(id, entry)
    if (atMs === undefined) return
    // Of those with the same time, it is the last to be woken.
    this.due.splice(this.placeOf(atMs), 0, entry)
    if (this.due.at(-1) === entry) this.lookAfter(0)
  }

  private postpone(room: Listed, failures: number, maxMs: number): void {
    this.set(room, this.clock.wall() + backoffMs({ minMs: pauseMs.min, maxMs }, failures), failures + 1)
  }

  private remove(id: string): boolean {
    const entry = this.entries.get(id)
    const at = entry?.atMs === undefined ? -1 : this.due.indexOf(entry, this.placeOf(entry.atMs))
    if (at >= 0) this.due.splice(at, 1)
    return this.entries.delete(id)
  }

  /** The first place in `due` whose time is not later. */
  private placeOf(atMs: number): number {
    let low = 0
    for (let high = this.due.length; low < high;) {
      const middle = (low + high) >>> 1
      if (this.due[middle]!.atMs! > atMs) low = middle + 1
      else high = middle
    }
    return low
  }

  private lookAfter(delayMs: number): void {
    this.cancelLook?.()
    if (this.wake !== undefined) this.cancelLook = this.clock.after(Math.min(delayMs, lookMsMax), () => this.look())
  }

  private look(): void {
    const { wake, due } = this
    while (wake !== undefined && this.waking < wakesAtOnce && due.length > 0) {
      const leftMs = due.at(-1)!.atMs! - this.clock.wall()
      if (leftMs > 0) return this.lookAfter(leftMs)
      void this.wakeNow(due.pop()!, wake)
    }
  }

  private async wakeNow(entry: Entry, wake: (room: Listed) => Promise<void>): Promise<void> {
    this.waking++
    try {
      await wake(entry)
    } catch (error) {
      const maxMs = isHarmonyError(error) && error.retryable ? pauseMs.busyMax : pauseMs.failedMax
      // If that fails, the next start finds the room absent again.
      if (isHarmonyError(error, 'ABSENT')) await this.forget(entry.id).catch(() => {})
      else if (this.entries.get(entry.id) === entry) this.postpone(entry, entry.failures, maxMs)
    }
    this.waking--
    this.lookAfter(0)
  }
}
