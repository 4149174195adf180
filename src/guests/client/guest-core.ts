/**
 * A core that stores nothing: a host answers (`guest-session.ts`). So transactions, scans and live
 * results are those of every database. Calls that guests do not have fail with FORBIDDEN, and
 * nothing is sent.
 */

import { type ErrorCode, HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { hexEncode } from '../../base/hex.ts'
import { keyText } from '../../base/key-map.ts'
import type { Access, DatabaseEvent, HostedOptions, Who } from '../../database/api/types.ts'
import { historyOf } from '../../database/conflicts.ts'
import type {
  CallingCore,
  CoreMirror,
  CorePage,
  CoreReadOptions,
  CoreScan,
  CoreSnapshot,
  CoreWatch,
  CoreWatching,
  CoreWrite,
  CoreWritten,
  DatabaseCore,
} from '../../database/core.ts'
import { EntryReader, isPacked, type PackedEntries } from '../../database/entries.ts'
import { forbiddenToGuests } from '../../database/members-only.ts'
import { readDefaults } from '../../database/reader.ts'
import { packBatches, unpackBatches } from '../../database/watch/watch-batches.ts'
import { outboxOf } from '../../drafts/executed-mark.ts'
import { makeIdentity } from '../../mesh/identity.ts'
import { decodeInteger } from '../../shard/additions/addition.ts'
import { hasFound, parseVersion, versionOf } from '../../shard/versioned.ts'
import { noAccess } from '../wire/access.ts'
import { wrongAnswer } from '../wire/answers.ts'
import { type CallRequest, type GuestRequest, visitorName, watchRangesMax } from '../wire/door.ts'
import { hostedAddress, parseGuestAddress } from '../wire/guest-address.ts'
import { historyIn } from '../wire/history-mark.ts'
import { isRow } from '../wire/rows.ts'
import { Declaration } from './declaration.ts'
import { directCalls } from './direct-calls.ts'
import { markEntry } from './draft-mark.ts'
import { assertTakesBlobs } from './former-host.ts'
import { guestMirror } from './guest-mirror.ts'
import { GuestPresence } from './guest-presence.ts'
import { type Host, HostLink, type HostLinkOptions } from './host-link.ts'
import { nameOf, StateReads, staleMsMax, stateOf, wishOf } from './host-states.ts'

/**
 * What a watch outlasts: a lost connection, other rights, and a host that is busy, has no leader,
 * or is stopping.
 */
const interruptions: ReadonlySet<ErrorCode> = new Set(['SNAPSHOT_TOO_OLD', 'TIMEOUT', 'NO_QUORUM', 'CLOSED'])

interface Watched {
  readonly ranges: CoreWatch['ranges']
  /** The last commit that was delivered. */
  since: string
  /** The lineage of `since`. */
  history: string
  /** On the host, in this connection. */
  at: { readonly watch: number; readonly epoch: number; readonly rights: number } | undefined
  /** The mark of the rights with which its user has read. Undefined: of earlier ones. */
  rights: number | undefined
  isAsked: boolean
  isProgressRequested: boolean
  isOver: boolean
}

/** `result` is what a call has returned, encoded. */
type Written = { readonly version: string; readonly result: Uint8Array | undefined }
type Numbered = (head: {
  readonly number: number
  readonly serial: number
  readonly startVersion: number
}) => GuestRequest

export type { GuestSocket, SocketEvents } from './host-link.ts'

export interface GuestCoreOptions
  extends Omit<HostLinkOptions, 'onChange' | 'onRefused' | 'onAttempt' | 'check' | 'clock'> {
  readonly clock: DatabaseCore['clock']
}

export class GuestCore implements CallingCore {
  readonly clock: DatabaseCore['clock']
  /**
   * Joined ranges may contain keys that are closed to this guest, so the host would refuse them. A
   * new watch starts before the old one ends.
   */
  readonly liveRangesMax = watchRangesMax / 2
  /** The host leaves out the documents that this guest may not read. */
  readonly mayHide = isRow
  /** The id of this device, also if its user has signed in. */
  readonly visitor: string
  /** The URL of the room. */
  readonly address: string
  private readonly guestKey: Uint8Array | undefined
  readonly declaration = new Declaration()
  readonly hostCalls = directCalls(this, async (call, timeoutMs) => {
    this.declaration.start(this.link)
    const { result } = await this.inTurn(timeoutMs, undefined, head => ({ ...head, ...call, type: 'invoke' }))
    return result ?? new Uint8Array(0)
  })
  protected readonly link: HostLink
  private readonly watches = new Map<string, Watched>()
  private readonly mirrorListeners = new Set<(mirror: CoreMirror) => void>()
  private readonly eventListeners = new Set<(event: DatabaseEvent) => void>()
  private readonly random: GuestCoreOptions['random']
  private readonly reads: StateReads
  private seat: GuestPresence | undefined
  private nextWatch = 1
  private writes = 0
  private lastWrite: Promise<unknown> = Promise.resolve()
  /** The newest version that any answer has shown. */
  protected seen = 0
  /** The lineage of `seen`. */
  private seenIn = ''
  /** The lineage that the app has been shown, and that its listeners know. */
  protected shownIn: string | undefined
  /** The mark of what the rules let this guest read (`rights-watch.ts`). */
  private rights: number | undefined
  /** `seen` when that was last found to be new. */
  private rightsAt = -1
  /** As the listeners know it. */
  private told: CoreMirror['cluster'] | undefined
  protected isClosed = false

  constructor(options: GuestCoreOptions) {
    this.clock = options.clock
    this.random = options.random
    this.reads = new StateReads(options.clock)
    this.visitor = options.visitor.id
    this.address = options.address.url
    this.guestKey = options.address.key
    this.link = new HostLink({
      ...options,
      onUp: () => this.declaration.send(this.link),
      onChange: () => this.changed(),
      check: host => this.check?.(host),
      onAttempt: () => this.attempted(),
      onRefused: error => this.tell({ type: 'error', error }),
    })
  }

  /** As `HostLinkOptions.check`. */
  protected check?(host: Host): Promise<void>

  /** A room that had this address before, if a copy tells of one. */
  get formerRoom(): string | undefined {
    return undefined
  }

  /** By outbox, the last draft whose effect was merged from a forked copy. */
  get mergedDrafts(): ReadonlyMap<string, number> | undefined {
    return undefined
  }

  get isMerging(): boolean {
    return this.mirror().cluster.merge !== undefined
  }

  /** The host's name for its history. A restore changes it. */
  get hostHistory(): string {
    return historyIn(this.link.last?.rights ?? 0)
  }

  /** Another text for each room, also for two that had the same name. */
  get room(): string {
    return this.roomOf(this.link.roomId)
  }

  protected roomOf(roomId = ''): string {
    return this.guestKey === undefined ? roomId : hexEncode(this.guestKey)
  }

  /** What the rule `access` has said of this user last. */
  get access(): Access {
    if (this.isRefused(this.who().id)) return false
    return this.link.last?.about?.access === 'member' ? 'member' : 'guest'
  }

  /** Why no draft of this user can be committed. Undefined: it may be. */
  get exclusion(): HarmonyError | undefined {
    return this.link.isRoomGone ? this.link.problem : this.access === false ? this.link.refusal : undefined
  }

  protected isRefused(user: string): boolean {
    return this.link.refusal?.message === noAccess(user).message
  }

  /** Resolves when this core can be used. @throws As `openGuestCore`. */
  open(): Promise<void> {
    return this.ready(openMs)
  }

  /** Resolves when the host has admitted this guest. */
  ready(timeoutMs: number): Promise<void> {
    return this.link.ready(timeoutMs)
  }

  /** This guest, as its host knows it. */
  who(): Who {
    const { id = visitorName(this.visitor), claims = {}, about } = this.link.last ?? {}
    return about?.room === undefined ? { id, claims } : { id, claims, room: about.room }
  }

  asGuest() {
    this.seat ??= new GuestPresence(this.link, this.random, error => this.tell({ type: 'error', error }))
    const { id, refusal } = this.seat
    return { id, user: this.who().id, refusal, messageBytes: this.link.last?.messageBytes }
  }

  /** Its only tab is that of `asGuest`. */
  presence(_tab: string, request: Uint8Array): Promise<Uint8Array> {
    return this.seat!.ask(request)
  }

  /** Another number for each connection. Undefined while there is none. */
  get connection(): number | undefined {
    return this.link.host === undefined ? undefined : this.link.epoch
  }

  /** Executes a draft of this user. */
  async call(call: Omit<CallRequest, 'type' | 'number'> & { isBuiltIn?: boolean }, user: string): Promise<Written> {
    assertTakesBlobs(this.link, [{ value: call.args }])
    if (!call.isBuiltIn) this.declaration.start(this.link)
    // It takes effect once, so it can be repeated like a read.
    const { version, result } = await this.link.ask('written', number => ({ ...call, type: 'call', number }), {
      timeoutMs: callMs,
      history: this.link.history,
      user,
    })
    await this.untilReadable(version)
    return { version: versionOf(version as never), result }
  }

  /** The last draft of this outbox that took effect, and the version of the state that says so. */
  async done(run: string, options = readDefaults): Promise<{ readonly serial: number; readonly version: number }> {
    const { at, epoch } = wishOf(options, this.seen)
    const { timeoutMs } = options
    const answer = await this.link.ask('done', number => ({ type: 'done', number, at, run }), { epoch, timeoutMs })
    this.see(answer.version)
    return answer
  }

  async getMany(keys: readonly Uint8Array[], options: CoreReadOptions): Promise<PackedEntries> {
    const outbox = keys.length === 1 ? outboxOf(keys[0]!) : undefined
    if (outbox !== undefined) return markEntry(keys[0]!, (await this.done(outbox, options)).serial)
    const { at, epoch } = wishOf(options, this.seen)
    const { timeoutMs } = options
    const answer = await this.reads.read(epoch, () =>
      this.link.ask('entries', number => ({ type: 'get', number, at, keys }), { epoch, timeoutMs }),
    )
    this.see(answer.version)
    if (answer.entries.count !== keys.length) throw wrongAnswer()
    return answer.entries
  }

  async scan(request: CoreScan): Promise<CorePage> {
    const { from, to, reverse, limit, continuation, timeoutMs, count } = request
    const [catalog, follow] = [request.with !== undefined, request.follow !== undefined]
    const keysOnly = count === undefined ? request.keysOnly : count === 'entries'
    const snapshot = request.snapshot ?? continuation?.snapshot
    const { at, epoch } = wishOf(snapshot === undefined ? request : { ...request, snapshot }, this.seen)
    const answer = await this.reads.read(epoch, () =>
      this.link.ask(
        'page',
        number => ({
          type: 'page',
          number,
          at,
          range: { from, to },
          reverse,
          keysOnly,
          limit,
          keep: request.stepwise === true,
          after: continuation?.after,
          catalog,
          follow,
        }),
        { epoch, timeoutMs },
      ),
    )
    this.see(answer.version)
    const { entries, done, last } = answer
    const mayBeAbsent = catalog || follow
    if ((!done && entries.count === 0) || !isPacked(entries, mayBeAbsent)) throw wrongAnswer()
    const page = { entries, done, last, snapshot: nameOf(answer.state, this.link) }
    if (count === undefined) return page
    const beside = catalog ? 1 : 0
    return { ...page, count: count === 'entries' ? entries.count - beside : differentValues(entries, beside) }
  }

  async write(request: CoreWrite): Promise<CoreWritten> {
    const { ops, checks, ranges = [], state, idempotencyKey, timeoutMs } = request
    assertTakesBlobs(this.link, ops)
    const readIn = () => (state === undefined ? this.link.history : historyOf(state))
    // The host keeps the totals of collections itself.
    const own = request.additions?.filter(({ total }) => total === undefined)
    const additions = own?.length === 0 ? undefined : own
    const numbered: Numbered = head => ({ ...head, type: 'write', idempotencyKey, ops, additions, checks, ranges })
    const { version, result } = await this.inTurn(
      timeoutMs,
      hasFound({ checks, ranges }) ? readIn : undefined,
      numbered,
    )
    const value = result && decodeInteger(result)
    return value === undefined ? { version } : { value, version }
  }

  /**
   * The host must know the outcome of a write before it gets the next one: so it can tell whether a
   * repeated one has taken effect.
   * @param readIn The history in which the conditions were read, if there are any.
   */
  private async inTurn(timeoutMs: number, readIn: (() => string) | undefined, request: Numbered): Promise<Written> {
    const endMs = this.clock.now() + timeoutMs
    const { id } = this.who()
    const writing = this.lastWrite.then(() => this.writeNow(request, readIn?.(), endMs, id))
    this.lastWrite = writing.catch(() => {})
    const { version, result } = await writing
    // The write stands, whatever becomes of the copy.
    await this.untilReadable(version, endMs - this.clock.now()).catch(() => {})
    return { version: versionOf(version as never), result }
  }

  /** Resolves when all reads see this write of its own. @throws TIMEOUT, CLOSED */
  async untilReadable(version: number, _timeoutMs = callMs): Promise<void> {
    this.see(version)
  }

  private async writeNow(request: Numbered, history: string | undefined, endMs: number, user: string) {
    const serial = ++this.writes
    const timeoutMs = endMs - this.clock.now()
    if (timeoutMs <= 0) throw new HarmonyError('TIMEOUT', 'earlier writes took all the time; this one was not sent')
    // A new run has to be admitted first.
    if (this.link.startVersion === undefined) await this.link.ready(timeoutMs)
    const startVersion = this.link.startVersion ?? 0
    const asking = { timeoutMs, isWrite: true, history, user }
    const { version, result } = await this.link.ask(
      'written',
      number => request({ number, serial, startVersion }),
      asking,
    )
    return { version, result }
  }

  peek(_key: Uint8Array): PackedEntries | undefined {
    if (this.isClosed) throw closed()
    return undefined
  }

  async snapshot(options: CoreReadOptions): Promise<CoreSnapshot> {
    const { at } = wishOf(options, this.seen)
    const { timeoutMs } = options
    const { state, version } = await this.link.ask('state', number => ({ type: 'hold', number, at }), { timeoutMs })
    this.see(version)
    return { name: nameOf(state, this.link), version: versionOf(version as never) }
  }

  release(snapshot: string): void {
    const { state, epoch } = stateOf(snapshot)
    this.link.tell({ type: 'release', state }, epoch)
  }

  async watch({ ranges: asked, since, spaces, timeoutMs }: CoreWatch): Promise<CoreWatching> {
    if (spaces !== undefined) throw forbiddenToGuests('use spaces')
    // The marks of drafts are closed. A page hears from its outbox what becomes of them.
    const ranges = asked.filter(({ from }) => from === undefined || outboxOf(from) === undefined)
    const after = since === undefined ? undefined : parseVersion(since)
    if (since !== undefined && after === undefined)
      throw new HarmonyError('VALIDATION', `since must be a version of this database, not "${since.slice(0, 40)}"`)
    const { history } = this.link
    const { version, ...at } = await this.startWatch(ranges, after, timeoutMs)
    const name = `${this.nextWatch++}`
    const from = versionOf(version as never)
    const rights = after !== undefined && after <= this.rightsAt ? undefined : at.rights
    this.watches.set(name, {
      ranges,
      since: from,
      history,
      at,
      rights,
      isAsked: false,
      isProgressRequested: false,
      isOver: false,
    })
    return { watch: name, version: from }
  }

  async watched(watch: string): Promise<Uint8Array> {
    const watched = this.watches.get(watch)
    if (watched === undefined) throw new HarmonyError('CLOSED', 'this watch has ended')
    watched.isAsked = true
    try {
      for (;;) {
        try {
          return await this.commitsOf(watched)
        } catch (error) {
          if (watched.isOver) throw new HarmonyError('CLOSED', 'this watch has ended')
          if (this.isClosed || !isHarmonyError(error) || !interruptions.has(error.code)) throw error
          // The watch starts again after the last commit.
          watched.at = undefined
          // The host refuses for a moment: asking again at once would only take longer.
          if (error.code !== 'SNAPSHOT_TOO_OLD')
            await new Promise<void>(resolve => void this.clock.after(againMs, resolve))
        }
      }
    } finally {
      watched.isAsked = false
      watched.isProgressRequested = false
    }
  }

  private async commitsOf(watched: Watched): Promise<Uint8Array> {
    if (watched.at === undefined) {
      await this.link.ready(staleMsMax)
      const { history } = this.link
      const since = history === watched.history ? parseVersion(watched.since) : undefined
      const at = await this.startWatch(watched.ranges, since, staleMsMax)
      watched.at = at
      if (since === undefined)
        Object.assign(watched, { history, since: versionOf(at.version as never), rights: undefined })
    }
    const { watch, epoch, rights } = watched.at
    if (watched.isOver || watched.history !== this.link.history) {
      // It was ended, or the history was replaced, while the host started it.
      this.link.tell({ type: 'unwatch', watch }, epoch)
      throw closed()
    }
    if (watched.rights !== rights) {
      watched.rights = rights
      return packBatches([{ version: parseVersion(watched.since) ?? 0, resync: true, ops: [] }])
    }
    const next = this.link.ask('commits', number => ({ type: 'next', number, watch }), { epoch })
    if (watched.isProgressRequested) this.link.tell({ type: 'requestProgress', watch }, epoch)
    const { batches } = await next
    const version = unpackBatches(batches).at(-1)?.version
    if (version !== undefined) {
      watched.since = versionOf(version as never)
      this.see(version)
    }
    return batches
  }

  private async startWatch(ranges: CoreWatch['ranges'], since: number | undefined, timeoutMs: number) {
    const { watch, version, rights } = await this.link.ask(
      'watching',
      number => ({ type: 'watch', number, since, ranges }),
      { timeoutMs },
    )
    this.seeRights(rights)
    return { watch, version, rights, epoch: this.link.epoch }
  }

  requestProgress(watch: string): void {
    const watched = this.watches.get(watch)
    if (watched === undefined || !watched.isAsked) return
    watched.isProgressRequested = true
    if (watched.at !== undefined) this.link.tell({ type: 'requestProgress', watch: watched.at.watch }, watched.at.epoch)
  }

  unwatch(watch: string): void {
    const watched = this.watches.get(watch)
    if (watched === undefined) return
    this.watches.delete(watch)
    watched.isOver = true
    if (watched.at !== undefined) this.link.tell({ type: 'unwatch', watch: watched.at.watch }, watched.at.epoch)
  }

  lineage(): string {
    return this.rights === undefined ? '' : this.link.history
  }

  mirror(): CoreMirror {
    return guestMirror(this.link, this.visitor, this.seen, this.access)
  }

  subscribe(listener: (mirror: CoreMirror) => void): () => void {
    this.mirrorListeners.add(listener)
    listener(this.mirror())
    return () => this.mirrorListeners.delete(listener)
  }

  events(listener: (event: DatabaseEvent) => void): () => void {
    this.eventListeners.add(listener)
    // A removed user opens the copy before anything can listen.
    if (this.access === false) listener({ type: 'access', access: false })
    if (this.link.problem?.code === 'ROOM_CONFLICT') listener({ type: 'error', error: this.link.problem })
    this.tellOfLineage()
    return () => this.eventListeners.delete(listener)
  }

  async close(): Promise<void> {
    this.isClosed = true
    this.link.close()
  }

  protected see(version: number): void {
    if (version > this.seen) this.seen = version
    this.link.seen.see(version)
    this.shownIn ??= this.lineage()
  }

  /** In another history, the same versions name other data. */
  protected followHistory(): void {
    if (this.link.history === this.seenIn) return
    if (this.seen > 0) this.rightsAt = this.seen
    this.seen = 0
    this.seenIn = this.link.history
  }

  protected tellOfLineage(): void {
    if (this.shownIn === undefined || this.shownIn === this.lineage() || this.eventListeners.size === 0) return
    this.shownIn = this.lineage()
    this.tell({ type: 'replaced', message: 'the history of the room was replaced; data that were shown may be gone' })
  }

  /** What was read until now may not be what the guest may read. */
  private seeRights(mark: number): void {
    if (this.rights !== undefined && this.rights !== mark) this.rightsAt = this.seen
    this.rights = mark
  }

  protected attempted(): void {
    const { told, access } = this
    if (told !== undefined && (told.access !== access || told.health !== this.mirror().cluster.health)) this.changed()
  }

  protected changed(): void {
    const { link, access, told } = this
    if (link.host !== undefined) this.seeRights(link.host.rights)
    this.followHistory()
    const { cluster } = this.mirror()
    this.told = cluster
    this.push()
    if (cluster.health !== told?.health) this.tell({ type: 'health', health: cluster.health })
    if (access !== (told?.access ?? access)) this.tell({ type: 'access', access })
    this.tellOfLineage()
  }

  protected push(): void {
    if (this.mirrorListeners.size === 0) return
    const mirror = this.mirror()
    for (const listener of [...this.mirrorListeners]) listener(mirror)
  }

  protected tell(event: DatabaseEvent): void {
    for (const listener of [...this.eventListeners]) listener(event)
  }
}

const closed = (): HarmonyError => new HarmonyError('CLOSED', 'this database was closed; open it again')

const againMs = 500
export const callMs = 15_000
export const openMs = 10_000

/**
 * Opens a guest, and waits until a host has admitted it.
 * @param seed 32 random bytes, which are this visitor's identity.
 * @throws VALIDATION, UNAUTHORIZED, VERSION_MISMATCH, TIMEOUT.
 */
export async function openGuestCore(
  where: string | HostedOptions,
  seed: Uint8Array,
  options: Omit<GuestCoreOptions, 'address' | 'visitor'>,
  create = (all: GuestCoreOptions) => new GuestCore(all),
): Promise<GuestCore> {
  const address =
    typeof where === 'object' && where?.host !== undefined ? hostedAddress(where) : parseGuestAddress(where)
  const core = create({ ...options, address, visitor: makeIdentity(seed) })
  try {
    await core.open()
    return core
  } catch (error) {
    await core.close()
    throw error
  }
}

/** @param from How many entries come before those that count. */
export function differentValues(entries: PackedEntries, from: number): number {
  const values = new Set<string>()
  const reader = new EntryReader(entries)
  for (let at = 0; reader.next(); at++)
    if (at >= from) values.add(keyText(reader.bytes.subarray(reader.valueFrom, reader.valueTo)))
  return values.size
}
