/** Reads and watches that a host answers: those of a guest, and of a member without a replica. */
import { type ErrorCode, HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { keyText } from '../../base/key-map.ts'
import { EntryReader, isPacked, type PackedEntries } from '../../core/entries.ts'
import type {
  CorePage,
  CoreReadOptions,
  CoreScan,
  CoreSnapshot,
  CoreWatch,
  CoreWatching,
  DatabaseCore,
} from '../../core/ports.ts'
import { packBatches, unpackBatches } from '../../core/watch-batches.ts'
import { readDefaults } from '../../database/reader.ts'
import { outboxOf } from '../../drafts/executed-mark.ts'
import { parseVersion, versionOf } from '../../shard/versioned.ts'
import { wrongAnswer } from '../protocol/answers.ts'
import { markEntry } from './draft-mark.ts'
import type { HostLink } from './host-link.ts'
import { nameOf, StateReads, staleMsMax, stateOf, wishOf } from './host-states.ts'
import { closed } from './link-errors.ts'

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

const againMs = 500

export class HostSource {
  private readonly link: HostLink
  private readonly clock: DatabaseCore['clock']
  private readonly onRead: () => void
  private readonly reads: StateReads
  private readonly watches = new Map<string, Watched>()
  private nextWatch = 1
  /** The newest version that the app has been shown, and its lineage. */
  private shown = { version: 0, lineage: '' }
  /** The fingerprint of what the rules let this guest read (`rights-watch.ts`). */
  private rights: number | undefined
  /** `seen` when the rights or the history changed last. */
  private rightsAt = -1

  /** @param onRead Called when an answer has shown data. */
  constructor(link: HostLink, clock: DatabaseCore['clock'], onRead: () => void) {
    this.link = link
    this.clock = clock
    this.onRead = onRead
    this.reads = new StateReads(clock)
  }

  /** No later read may be older than this version. */
  get seen(): number {
    return this.shown.lineage === this.link.history ? this.shown.version : 0
  }

  /** Empty until a host has admitted this client. */
  get lineage(): string {
    return this.rights === undefined ? '' : this.link.history
  }

  /** Notes a version that an answer of the host has shown. */
  see(version: number): void {
    this.advance(version)
    this.link.seen.see(version)
    this.onRead()
  }

  /** Notes a version that the host or the replica has shown. */
  advance(version: number): void {
    // In another history, the same versions name other data.
    if (this.seen < this.shown.version) this.rightsAt = this.shown.version
    this.shown = { version: Math.max(this.seen, version), lineage: this.link.history }
  }

  /** What was read until now may not be what the guest may read. */
  seeRights(fingerprint: number): void {
    if (this.rights !== undefined && this.rights !== fingerprint) this.rightsAt = this.shown.version
    this.rights = fingerprint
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

  async watch({ ranges: asked, since, timeoutMs }: CoreWatch): Promise<CoreWatching> {
    // Guests may not watch the keys that record the last applied draft. The outbox tells the page.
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
          if (this.link.isClosed || !isHarmonyError(error) || !interruptions.has(error.code)) throw error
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
}

/** @param from How many entries come before those that count. */
export function differentValues(entries: PackedEntries, from: number): number {
  const values = new Set<string>()
  const reader = new EntryReader(entries)
  for (let at = 0; reader.next(); at++)
    if (at >= from) values.add(keyText(reader.bytes.subarray(reader.valueFrom, reader.valueTo)))
  return values.size
}
