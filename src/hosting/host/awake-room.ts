/**
 * Runs one open ("awake") room of a host: its database, its limits, and its services.
 *
 * A host closes unused rooms, but closing must not lose work, such as a timer that is due tomorrow.
 * So the lasting work for a room is done by *services* (connections, timers, backup), and each says
 * when it stops whether the room must wake again. `HostedRoom` lives for one wake, and stops in
 * this order:
 *
 *   1. Services that were made on demand stop. That ends all connections.
 *   2. Further writes are refused, and those under way get two seconds to finish.
 *   3. The other services see the final state, and name their next time.
 *
 * For example, if the next timer is due at 9:00, `stop` returns that time, and the host wakes the
 * room then. If a service fails to stop, work may be left, so the sleep lasts at most 30 seconds.
 */

import type { Database, DatabaseEvent } from '../../api/types.ts'
import { rooms } from '../../app/assembly/rooms.ts'
import { transfers } from '../../app/assembly/transfers.ts'
import { collectionLayer } from '../../app/collections/layer.ts'
import { provideTextRules } from '../../app/collections/words/loaded.ts'
import { textRules } from '../../app/collections/words/text-rules.ts'
import { createLivePage } from '../../app/live/live-page.ts'
import { assert } from '../../base/assert.ts'
import { HarmonyError } from '../../base/errors.ts'
import { markPermanent } from '../../base/permanent-damage.ts'
import type { LayersAbove } from '../../kv/database/layers/layers-above.ts'
import type { LocalCore } from '../../kv/peer/local-core.ts'
import type { Core } from '../../kv/ports/ports.ts'
import { LimitError } from '../sync/protocol/errors.ts'
import { printOnceFor } from '../sync/rules/print-once.ts'
import type { Rules } from '../sync/rules/rules.ts'
import type { DiskSpace } from './disk-space.ts'
import type { Hibernation } from './hibernation.ts'
import type { HostKeys } from './host-keys.ts'
import type { LocalList } from './local-list.ts'
import type {
  AwakeRoom,
  Cell,
  Hold,
  HostPlatform,
  MakeService,
  RoomPlace,
  RoomRow,
  RoomService,
  SleepNote,
  StopReason,
} from './ports.ts'
import type { RowEntry } from './registry.ts'
import { RoomCore, RoomDatabase } from './room-core.ts'
import type { RoomLimits } from './types.ts'
import { outdatedSchema, type UsedVersions } from './used-versions.ts'
import { WriteLimits } from './write-limits.ts'

export interface RoomDeps {
  readonly platform: HostPlatform
  readonly rules: Rules
  readonly roomLimits: RoomLimits
  readonly list: LocalList
  readonly usedVersions: UsedVersions
  readonly hibernation: Hibernation<HostedRoom>
  /** Made for each room that is `ready`. */
  readonly services: readonly MakeService[]
  /** Until the host has started, rooms get no services: it may be restoring them from a backup. */
  readonly hasStarted: boolean
  readonly space: DiskSpace
  readonly cell: Cell
  countCorruption(): void
  refused(error: LimitError): LimitError
  report(error: unknown, room?: string): void
  print(warning: string): void
}

/** How long a room that stops waits for the answers to its writes. */
const drainMs = 2_000
/** A room whose services may have work left is woken again after this time. */
const unsureMs = 30_000

const lifted = { bytes: Infinity, writesPerSecond: Infinity, timers: Infinity }

/** Lifts the limits while a room is being created, so that a restore can exceed them. */
const limitsIn = ({ limits, state }: RoomRow, defaults: RoomLimits): RoomLimits => ({
  ...defaults,
  ...limits,
  ...(state === 'creating' && lifted),
})

/** Keeps a room's row of the registry up to date, starting before its store opens. */
export class FollowedPlace implements RoomPlace {
  private readonly keys: HostKeys
  private entry: RowEntry
  private unsealed: string | undefined

  constructor(entry: RowEntry, keys: HostKeys) {
    this.entry = entry
    this.keys = keys
  }

  get id(): string {
    return this.row.id
  }

  get name(): string {
    return this.row.name
  }

  get row(): RoomRow {
    return this.entry.value
  }

  get secret(): string {
    this.unsealed ??= this.keys.unseal(this.row)
    return this.unsealed
  }

  /** Reads and the watch report rows in any order. Returns whether this one is newer. */
  learn(entry: RowEntry): boolean {
    const isNews = entry.value.id === this.id && entry.version > this.entry.version
    if (isNews) this.entry = entry
    return isNews
  }
}

export class HostedRoom implements AwakeRoom {
  readonly place: FollowedPlace
  readonly local: LocalCore
  readonly core: Core
  limits: RoomLimits
  links = 0
  private readonly deps: RoomDeps
  private hasWarned = false
  private readonly database: RoomDatabase
  private readonly writes: WriteLimits
  private readonly services = new Map<MakeService, RoomService>()
  /** `born`: it has no services yet, because its row is not `ready`. */
  private phase: 'born' | 'serving' | 'stopped' = 'born'
  /** A promise while the dirty flag and the versions of the schemas are being written. */
  private marked: boolean | Promise<void>

  constructor(deps: RoomDeps, place: FollowedPlace, local: LocalCore) {
    this.deps = deps
    this.place = place
    this.local = local
    this.limits = limitsIn(place.row, deps.roomLimits)
    this.marked = deps.list.isMarked(place.id) && deps.usedVersions.areSchemasRecorded
    this.writes = new WriteLimits(this)
    this.core = new RoomCore(local, this.writes)
    const { collections } = deps.rules
    provideTextRules(textRules)
    const onEvent = (event: DatabaseEvent): void => this.onEvent(event)
    const print = printOnceFor(deps.rules, warning => deps.print(warning))
    const layers: LayersAbove = {
      collections: collections && collectionLayer(collections, onEvent, true, undefined, print),
      live: createLivePage,
      transfers,
      warn: message => this.warn(message),
      random: deps.platform.random,
      importSource: deps.platform.importSource,
      ...(deps.platform.spool && { spool: deps.platform.spool }),
    }
    this.database = new RoomDatabase(this.core, undefined, layers, rooms)
    local.limitBytes = () => this.limits.bytes
    local.onDamaged = error => {
      // Once for each wake, and not for each read.
      local.onDamaged = undefined
      deps.countCorruption()
      this.report(error)
    }
    local.events(onEvent)
  }

  get id(): string {
    return this.place.id
  }

  get name(): string {
    return this.place.name
  }

  get row(): RoomRow {
    return this.place.row
  }

  get secret(): string {
    return this.place.secret
  }

  get db(): Database {
    return this.database
  }

  /** Compares objects, because a later wake of the room has the same id. */
  private get isAwake(): boolean {
    return this.deps.hibernation.roomOf(this.id) === this
  }

  hold(): Hold | undefined {
    return this.isAwake ? this.deps.hibernation.holdAwake(this.id) : undefined
  }

  sleep(): boolean {
    return this.isAwake && this.deps.hibernation.sleep(this.id)
  }

  link(): () => void {
    const { links } = this.limits
    if (this.links >= links)
      throw this.refused(new LimitError('TIMEOUT', 'links', `this room has at most ${links} connections`))
    this.links++
    let isOpen = true
    return () => {
      if (isOpen) this.links--
      isOpen = false
    }
  }

  service<S extends RoomService>(make: MakeService<S>): S {
    const service = this.services.get(make) as S | undefined
    if (service !== undefined) return service
    if (this.phase === 'stopped') throw new HarmonyError('CLOSED', `the room "${this.name}" was closed`)
    const made = make(this)
    this.services.set(make, made)
    return made
  }

  /** Resolves when the services have seen what there is to do, and hold the room for it. */
  async started(): Promise<void> {
    for (const { started } of this.services.values()) await started
  }

  report(error: unknown): void {
    this.deps.report(error, this.name)
  }

  refused(error: LimitError): LimitError {
    return this.deps.refused(error)
  }

  markDirty(): Promise<void> | undefined {
    if (this.marked === true) return undefined
    const { list, usedVersions } = this.deps
    // A wake records no versions, because a verification of the backup must cause no upload.
    this.marked ||= Promise.all([list.markDirty(this), usedVersions.record('write')]).then(
      () => {
        this.marked = true
      },
      error => {
        this.marked = false
        throw error
      },
    )
    return this.marked
  }

  /** Called once it is awake, and after each change of its row. */
  onRow(): void {
    if (!this.isAwake) return
    this.limits = limitsIn(this.row, this.deps.roomLimits)
    for (const service of this.services.values()) this.guarded(() => service.onRow?.())
    if (this.phase !== 'born' || this.row.state !== 'ready' || !this.deps.hasStarted) return
    this.phase = 'serving'
    for (const make of this.deps.services) this.guarded(() => this.service(make))
  }

  /**
   * Stops the services, and ends the database. The store stays open.
   * @returns When the host has to wake the room. Undefined: never.
   */
  async stop(why: StopReason): Promise<number | undefined> {
    assert(this.phase !== 'stopped', 'a room stops once for each wake')
    const isKnown = this.deps.services.every(make => this.services.has(make))
    const { row } = this
    this.phase = 'stopped'
    const all = [...this.services].reverse()
    const notes: (SleepNote | undefined)[] = []
    const stopAll = async (isStanding: boolean): Promise<void> => {
      for (const [make, service] of all)
        if (this.deps.services.includes(make) === isStanding) notes.push(await this.stopped(service, why))
    }
    // Connections end first. No write follows them, so the other services see the last state.
    await stopAll(false)
    const isDrained = await this.writes.shut(drainMs)
    await stopAll(true)
    await this.database.shut()
    const times = notes.flatMap(note => note?.wakeAtMs ?? [])
    // After a failure or a late change of the row, the services may not have known the truth.
    const isSure = isKnown && isDrained && row === this.row && !this.local.isStopped
    if (!isSure) times.push(this.againAtMs(why))
    this.deps.list.noteUnsent(this.id, !isSure || notes.some(note => note?.isUnsent))
    const atMs = Math.min(...times)
    return atMs < Number.POSITIVE_INFINITY ? atMs : undefined
  }

  private async stopped(service: RoomService, why: StopReason): Promise<SleepNote | undefined> {
    try {
      return await service.stop(why)
    } catch (error) {
      this.report(error)
      return { wakeAtMs: this.againAtMs(why), isUnsent: true }
    }
  }

  private againAtMs(why: StopReason): number {
    return why === 'sleep' ? this.local.clock.wall() + unsureMs : 0
  }

  private guarded(run: () => unknown): void {
    try {
      run()
    } catch (error) {
      this.report(error)
    }
  }

  /** Warns once for each wake, although each `use` as a user has a database of its own. */
  warn(message: string): void {
    if (!this.hasWarned) this.report(new HarmonyError('VALIDATION', message))
    this.hasWarned = true
  }

  private onPaused(why: HarmonyError): void {
    const { deps } = this
    this.report(why)
    if (why.code === 'CORRUPT') return deps.countCorruption()
    deps.space.onRefusedWrite()
    // Closing the room moves its users to the other hosts, which may have space (DISK2).
    if (deps.cell.hosts.length > 1 && deps.space.isFull) void deps.hibernation.end(this.id, 'close')
  }

  private onEvent(event: DatabaseEvent): void {
    if (event.type === 'paused') this.onPaused(new HarmonyError(event.code, event.message))
    if (event.type === 'outdated') this.report(outdatedSchema(event.collection))
    if (event.type === 'duplicate')
      this.report(new HarmonyError('UNIQUE', `the index ${event.collection}.${event.index} has a duplicate`))
    if (event.type !== 'error') return
    this.report(event.error)
    if (this.local.isStopped && event.error.code === 'CORRUPT') {
      markPermanent(event.error)
      this.deps.countCorruption()
    }
    // The next wake reads what the disk really has.
    if (this.local.isStopped && this.isAwake) void this.deps.hibernation.end(this.id, 'close')
  }
}
