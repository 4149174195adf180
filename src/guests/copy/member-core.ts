/**
 * The core of a user whom the rules may make a member. It writes as every guest does. It reads from
 * its copy while that is whole and the user's own, and from the host otherwise.
 *
 * COPY3  A copy is shown only to its owner. If the host cannot be reached, the token says who asks.
 * COPY4  A linearizable read and a write end only when the copy has the host's version.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import type {
  CoreConflicts,
  CoreMerge,
  CoreMirror,
  CorePage,
  CoreReadOptions,
  CoreScan,
  CoreSnapshot,
  CoreWatch,
  CoreWatching,
  CoreWrite,
} from '../../database/core.ts'
import type { PackedEntries } from '../../database/entries.ts'
import { forbiddenToGuests } from '../../database/members-only.ts'
import type { HostedMerging, MergeWork } from '../../database/merge/hosted.ts'
import { pause } from '../../database/pause.ts'
import { limitOf } from '../../drafts/refusal.ts'
import { parseVersion } from '../../shard/versioned.ts'
import { callMs, GuestCore, type GuestCoreOptions, openMs } from '../client/guest-core.ts'
import type { Host } from '../client/host-link.ts'
import type { Copy, CopyHost } from './copy.ts'
import type { Admission } from './copy-layout.ts'
import type { CopyView } from './copy-view.ts'
import { MovingWatches, type Watching } from './moving-watches.ts'
import type { OnConflict } from './own-data.ts'
import { hintOf } from './token-hint.ts'

/** Where a device stores the copy of a database. A guest opens no store. */
export interface Device {
  readonly onConflict?: OnConflict | undefined
  /** Whether `noteCopy` has been called, also by an earlier process. */
  hasCopy(): Promise<boolean>
  noteCopy(): Promise<void>
  open(host: CopyHost): Promise<Copy>
  /** Called while `open` waits for the first state or for a merge, when a part is done. */
  onProgress?(): void
}

/** A device with a copy waits this long for its host, which knows best who the user is. */
const graceMs = 1_000
/** For one page of the first state. */
const pageMs = 45_000
const limitedMs = 50
const isOfCopy = (snapshot: string): boolean => /^\w+\.c\d/.test(snapshot)

interface Waiter {
  /** The version that the copy has to reach; 0 for none. */
  readonly version: number
  readonly check: () => void
}

export class MemberCore extends GuestCore implements HostedMerging {
  private readonly device: Device
  private readonly onConflict: OnConflict
  private readonly token: () => Promise<unknown>
  /** Stands for the token of the last attempt to connect. */
  private readonly presented: { hint: string }
  private copy: Copy | undefined
  /** Resolves when a copy of an earlier opening is open. */
  private loading: Promise<unknown> | undefined
  /** The last step that has changed `copy` or its head. They run one after the other. */
  private admitting: Promise<unknown> | undefined
  /** What is read. Undefined: the host. */
  private view: CopyView | undefined
  private readonly waiters = new Set<Waiter>()
  private readonly moving = new MovingWatches(this.clock, () => this.view?.watches ?? this.atHost)
  private readonly atHost: Watching = {
    watch: request => super.watch(request),
    watched: watch => super.watched(watch),
    requestProgress: watch => super.requestProgress(watch),
    unwatch: watch => super.unwatch(watch),
  }
  /** Linearizable reads that begin together share one question. */
  private asking: { readonly timeoutMs: number; readonly version: Promise<number> } | undefined
  /** The copy has all that was committed before this time. */
  private confirmedMs = Number.NEGATIVE_INFINITY
  /** The connection whose admission was passed on to the copy. */
  private admittedOn: number | undefined
  private attempts = 0

  constructor(options: GuestCoreOptions, device: Device) {
    const given = options.token
    const token = async (): Promise<unknown> => (typeof given === 'function' ? given() : given)
    const presented = { hint: hintOf(undefined), asked: 0 }
    const presenting = async () => {
      const number = ++presented.asked
      const text = await token()
      if (number === presented.asked) presented.hint = hintOf(text)
      return text as string
    }
    super({ ...options, token: given ? presenting : undefined })
    this.device = device
    this.onConflict = device.onConflict ?? 'fail'
    this.token = token
    this.presented = presented
  }

  override async open(): Promise<void> {
    const graceEndMs = this.clock.now() + graceMs
    this.loading = this.device.hasCopy().then(hasCopy => (hasCopy ? this.openCopy() : undefined))
    await this.loading
    if (!(await this.resume(graceEndMs)))
      await super.open().catch(error => (this.isInConflict ? undefined : Promise.reject(error)))
    this.admitting = this.admit()
    await this.admitting
    while (this.awaitsCopy && this.copy?.owner !== undefined && this.isOwner && !this.copy.isTaken) {
      const { stored, follower } = this.copy
      const { at } = stored.state
      this.device.onProgress?.()
      const isDone = (): boolean => !this.awaitsCopy || this.access !== 'member' || follower?.fault !== undefined
      await this.until(() => stored.state.at !== at || isDone(), pageMs)
      if (follower?.fault !== undefined) throw follower.fault
      if (this.access === false) throw this.link.refusal
    }
  }

  /** The first state is on its way, or the one for which the app has given up a forked copy. */
  private get awaitsCopy(): boolean {
    return this.view === undefined || (this.copy?.fork !== undefined && this.mirror().cluster.health === 'ok')
  }

  private get isInConflict(): boolean {
    return this.link.problem?.code === 'ROOM_CONFLICT'
  }

  override get formerRoom(): string | undefined {
    return this.copy?.stored.state.head?.formerRoom
  }

  override get mergedDrafts(): ReadonlyMap<string, number> {
    return new Map(this.copy?.stored.state.head?.mergedDrafts)
  }

  /** COPY6: no request is sent, and the health is not `ok`, until the copy has passed this. */
  protected override async check(host: Host): Promise<void> {
    await this.loading
    const { copy, link } = this
    if (copy === undefined || host.about?.access !== 'member') return
    const room = await copy.check(this.address, this.roomOf(host.about.roomId), host, this.onConflict)
    if (room === undefined) return
    const conflict = copy.conflictFor({ room, user: host.id, visitor: this.visitor })
    if (conflict === undefined) return
    // The copy opens in its own room, also if another one has the name now.
    const roomId = room === this.roomOf(host.about.roomId) ? host.about.roomId : room
    if (link.last === undefined) link.presume({ ...host, about: { ...host.about, roomId } })
    throw conflict
  }

  /** Call it when the device has got a network. */
  connectNow(): void {
    this.link.retry()
  }

  private async openCopy(): Promise<Copy> {
    const host: CopyHost = {
      link: this.link,
      wanted: () => Math.max(this.view === undefined ? this.seen : 0, ...[...this.waiters].map(one => one.version)),
      report: error => {
        this.tell({ type: 'error', error })
        this.update(false)
      },
      onChange: () => {
        // Another tab has decided.
        if (this.isInConflict && this.copy?.fork?.state !== 'undecided') this.link.retry()
        this.update(true)
      },
    }
    const copy = await this.device.open(host)
    this.copy = copy
    if (!this.isClosed) return copy
    await copy.close()
    throw closed()
  }

  /** Goes on as the owner of the stored copy, unless the host has said who this is. */
  private async resume(graceEndMs: number): Promise<boolean> {
    const { link, copy } = this
    const head = copy?.stored.state.head
    const { address, welcome, hint } = head?.admission ?? {}
    const isHere = address === this.address && head?.owner.visitor === this.visitor
    if (head?.history === undefined || !isHere || welcome?.about?.access !== 'member') return false
    if (this.room !== '' && this.room !== head.owner.room) return false
    const isAnswered = (): boolean => link.last !== undefined || link.problem?.retryable === false
    await this.until(() => isAnswered() || this.attempts > 0, graceEndMs - this.clock.now()).catch(() => {})
    let found: string | undefined
    // A token function that fails, or never returns, most likely needs the network.
    const signingIn = isAnswered() ? undefined : this.token().then(hintOf, () => hint)
    signingIn?.then(given => {
      found = given
      this.update(false)
    })
    await this.until(() => isAnswered() || found !== undefined, openMs).catch(() => {})
    const isOwner = isAnswered() ? this.isRefused(welcome.id) : (found ?? hint) === hint
    if (link.last !== undefined || !isOwner) return false
    link.presume(welcome)
    const conflict =
      this.onConflict === 'fail' && link.refusal === undefined ? copy!.conflictFor(head.owner) : undefined
    if (conflict !== undefined) link.fail(conflict)
    copy!.use(head.owner)
    this.changed()
    // The other choices wait for the host to confirm the user. A failure is repeated then.
    if (this.onConflict === 'merge') await copy!.settle('merge').catch(error => this.report(error))
    return true
  }

  /** Stores what the host has said of this user. A new member gets a copy. */
  private async admit(): Promise<void> {
    const { isRoomGone } = this.link
    const owned = this.copy?.owner
    const host = this.isInConflict && owned === undefined ? this.link.last : this.link.host
    const staysReadable = this.copy?.fork?.state === 'undecided' && this.onConflict === 'fail'
    if (owned !== undefined && isRoomGone && !staysReadable)
      return this.copy!.stored.admit(owned, { welcome: undefined })
    if (host === undefined) return
    const owner = { room: this.room, user: host.id, visitor: this.visitor }
    const { registration } = host.about ?? {}
    const admission: Admission = {
      address: this.address,
      hint: this.presented.hint,
      welcome: host,
      ...(registration && { registration }),
    }
    const head = this.copy?.stored.state.head
    const isSucceeded = head?.admission.address === this.address && head.owner.room !== owner.room
    if (owned === undefined && isSucceeded && head.admission.welcome !== undefined) {
      // Offline, the old room would pass for the present one, and that for a former one.
      await this.copy!.stored.admit(head.owner, { welcome: undefined })
    }
    if (owned !== undefined || host.about?.access !== 'member') {
      await this.copy?.stored.admit(owner, admission)
      if (this.isOwner) await this.copy!.settle(this.onConflict).catch(error => this.report(error))
      return
    }
    // A new owner never gets a view of the former history, but this device has shown it.
    const isFormer =
      head?.history !== undefined && (head.history !== host.about.history || this.copy?.fork !== undefined)
    if (isFormer && head.admission.address === this.address && !this.copy!.belongsTo(owner)) this.shownIn ??= 'former'
    await (this.copy ?? (await this.openCopy())).claim(owner, admission, this.onConflict)
    await this.device.noteCopy()
  }

  protected override attempted(): void {
    this.attempts++
    super.attempted()
    this.update(false)
    if (this.link.isRoomGone) this.admitLater()
  }

  protected override changed(): void {
    super.changed()
    if (this.copy === undefined) this.update(false)
    else this.copy.changed()
    // A connection that falls silent, or is heard again, is no new admission.
    const { connection } = this
    if (connection !== undefined && connection !== this.admittedOn) this.admitLater()
    this.admittedOn = connection
  }

  private admitLater(): void {
    this.admitting &&= this.admitting.then(() => this.admit().catch(error => this.report(error)), ignore)
  }

  private report(error: unknown): void {
    if (!this.isClosed && isHarmonyError(error)) this.tell({ type: 'error', error })
  }

  /** Whether the last word of the host leaves the copy to this user. A removed one keeps it. */
  private get isOwner(): boolean {
    const { last, refusal } = this.link
    const isMember = last?.about?.access === 'member' && (refusal === undefined || this.access === false)
    return isMember && last.id === this.copy?.owner?.user
  }

  private update(hasCopyChanged: boolean): void {
    this.followHistory()
    const whole = this.isOwner ? this.copy?.view : undefined
    // Reads must not go back behind what the host has shown.
    const isBehind = this.view === undefined && whole !== undefined && !this.has(whole, this.seen) && this.seen > 0
    const view = isBehind ? undefined : whole
    if (view !== this.view) {
      this.view = view
      this.moving.move()
    }
    if (view !== undefined && this.has(view, 0)) this.seen = Math.max(this.seen, view.version)
    this.shownIn ??= view?.lineage
    this.tellOfLineage()
    for (const { check } of [...this.waiters]) check()
    this.copy?.follower?.wake()
    if (hasCopyChanged) this.push()
  }

  private has(view: CopyView, version: number): boolean {
    return this.copy?.fork === undefined && view.history === this.link.last?.about?.history && view.version >= version
  }

  /** @throws TIMEOUT, CLOSED */
  private until(isDone: () => boolean, timeoutMs: number, version = 0): Promise<void> {
    if (isDone()) return Promise.resolve()
    if (this.isClosed) return Promise.reject(closed())
    return new Promise((resolve, reject) => {
      const end = (error?: HarmonyError): void => {
        cancel()
        this.waiters.delete(waiter)
        if (error === undefined) resolve()
        else reject(error)
      }
      const waiter = { version, check: () => (isDone() ? end() : this.isClosed ? end(closed()) : undefined) }
      const cancel = this.clock.after(Math.max(0, timeoutMs), () => {
        const why = this.copy?.follower?.problem?.message ?? 'retry'
        end(new HarmonyError('TIMEOUT', `the copy on this device has not caught up with the host in time: ${why}`))
      })
      this.waiters.add(waiter)
      this.copy?.follower?.wake()
    })
  }

  /** Also ends when the copy is no longer read, or gets nothing more. */
  private reach(version: number, timeoutMs: number): Promise<void> {
    const { history } = this.link
    const isDone = (): boolean =>
      this.view === undefined ||
      this.access !== 'member' ||
      this.has(this.view, history === this.link.history ? version : 0)
    return this.until(isDone, timeoutMs, version)
  }

  /** A copy that cannot be stored, which the app has been told, must not stop all drafts. */
  override async untilReadable(version: number, timeoutMs = callMs): Promise<void> {
    await super.untilReadable(version)
    await this.reach(version, timeoutMs).catch(error => this.copy?.follower?.fault ?? Promise.reject(error))
  }

  private async catchUp(timeoutMs: number): Promise<void> {
    const startMs = this.clock.now()
    const version = await this.latest(timeoutMs)
    await this.reach(version, startMs + timeoutMs - this.clock.now())
    if (this.access === false) throw this.link.refusal
    this.confirmedMs = Math.max(this.confirmedMs, startMs)
  }

  private latest(timeoutMs: number): Promise<number> {
    if (this.asking?.timeoutMs === timeoutMs) return this.asking.version
    const endMs = this.clock.now() + timeoutMs
    const ask = async (): Promise<number> => {
      await undefined
      this.asking = undefined
      for (let leftMs = timeoutMs; ; leftMs = Math.ceil(endMs - this.clock.now())) {
        try {
          return (await this.link.ask('latest', number => ({ type: 'latest', number }), { timeoutMs: leftMs })).version
        } catch (error) {
          // A loop of reads is slowed down, as it would be by a slower line.
          if (limitOf(error) === undefined || this.clock.now() + limitedMs >= endMs) throw error
          await pause(this.clock, limitedMs)
        }
      }
    }
    this.asking = { timeoutMs, version: ask() }
    return this.asking.version
  }

  /** @param state The snapshot that is read, if any. */
  private async read<T>(
    { consistency, maxStalenessMs, timeoutMs }: CoreReadOptions,
    state: string | undefined,
    inCopy: (view: CopyView) => Promise<T | undefined>,
    atHost: () => Promise<T>,
  ): Promise<T> {
    if (this.isClosed) throw closed()
    if (state !== undefined && !isOfCopy(state)) return atHost()
    const isStale = consistency === 'linearizable' || this.clock.now() - this.confirmedMs > maxStalenessMs
    if (state === undefined && this.view !== undefined && consistency !== 'local' && isStale)
      await this.catchUp(timeoutMs)
    while (this.view !== undefined) {
      const found = await inCopy(this.view)
      if (found !== undefined) return found
    }
    if (state === undefined) return atHost()
    throw new HarmonyError('SNAPSHOT_TOO_OLD', 'this state belongs to a copy that is no longer read; read again')
  }

  override getMany(keys: readonly Uint8Array[], options: CoreReadOptions): Promise<PackedEntries> {
    const { snapshot } = options
    return this.read(
      options,
      snapshot,
      view => view.getMany(keys, snapshot),
      () => super.getMany(keys, options),
    )
  }

  override scan(request: CoreScan): Promise<CorePage> {
    const state = request.snapshot ?? request.continuation?.snapshot
    return this.read(
      request,
      state,
      view => view.scan(request),
      () => super.scan(request),
    )
  }

  override snapshot(options: CoreReadOptions): Promise<CoreSnapshot> {
    return this.read(
      options,
      undefined,
      view => view.snapshot(),
      () => super.snapshot(options),
    )
  }

  override release(snapshot: string): void {
    if (isOfCopy(snapshot)) this.copy?.release(snapshot)
    else super.release(snapshot)
  }

  override peek(key: Uint8Array): PackedEntries | undefined {
    return super.peek(key) ?? this.view?.peek(key)
  }

  /** Its conditions are versions of the copy, which may be of another history than the host. */
  override write(request: CoreWrite): ReturnType<GuestCore['write']> {
    const isBound = request.state !== undefined || this.view === undefined
    return super.write(isBound ? request : { ...request, state: `${request.lineage ?? this.lineage()}.` })
  }

  override async watch(request: CoreWatch): Promise<CoreWatching> {
    const { spaces, since, timeoutMs } = request
    if (spaces !== undefined) throw forbiddenToGuests('use spaces')
    const after = since === undefined ? 0 : (parseVersion(since) ?? 0)
    // Its caller has the version from elsewhere.
    if (this.view !== undefined && after > this.view.version && after > (await this.versionInStore()))
      await this.catchUp(timeoutMs)
    return this.moving.watch(request)
  }

  private async versionInStore(): Promise<number> {
    return (await this.copy!.stored.refresh()).version
  }

  override watched(watch: string): Promise<Uint8Array> {
    return this.moving.watched(watch)
  }

  override requestProgress(watch: string): void {
    this.moving.requestProgress(watch)
  }

  override unwatch(watch: string): void {
    this.moving.unwatch(watch)
  }

  override lineage(): string {
    return this.view === undefined ? super.lineage() : this.view.lineage
  }

  override mirror(): CoreMirror {
    const mirror = super.mirror()
    const { copy, view } = this
    if (copy === undefined || !this.isOwner) return mirror
    const merge = view === undefined || !this.has(view, 0) ? 'waiting' : 'adding'
    const cluster: CoreMirror['cluster'] = copy.isMerging ? { ...mirror.cluster, merge } : mirror.cluster
    if (view === undefined) return { ...mirror, cluster }
    // An export names the history of its versions.
    return { ...mirror, cluster: { ...cluster, clusterId: view.history }, status: copy.local.mirror().status }
  }

  async merge(): Promise<CoreMerge | undefined> {
    const { merge } = this.mirror().cluster
    return merge && { id: merge === 'adding' ? this.room : undefined }
  }

  addOwn(work: MergeWork): Promise<void> {
    const onProgress = (): void => {
      work.onProgress()
      this.device.onProgress?.()
    }
    return this.copy!.merge(this, { ...work, onProgress })
  }

  async conflicts(after: Pick<CoreConflicts, 'id'> | undefined): Promise<CoreConflicts | undefined> {
    if (this.copy === undefined || !this.isOwner) throw forbiddenToGuests('merge data')
    return this.copy.conflictAfter(after?.id)
  }

  dismissConflict(name: string): Promise<void> {
    return this.copy!.dismissConflict(name)
  }

  override async close(): Promise<void> {
    await super.close()
    for (const { check } of [...this.waiters]) check()
    await this.copy?.close()
    // It may be opening the store.
    await this.admitting?.catch(ignore)
  }
}

const ignore = (): void => {}

const closed = (): HarmonyError => new HarmonyError('CLOSED', 'this database was closed; open it again')
