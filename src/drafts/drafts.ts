/**
 * `db.mutate` and `db.drafts`: the drafts of this outbox, those of other tabs included, until they
 * are committed or dismissed.
 */

import type { Database, DatabaseEvent, Draft, Live } from '../api/types.ts'
import { createDatabase } from '../assembly/create-database.ts'
import { type InContext, inEmptyContext, outsideScope } from '../base/async-context.ts'
import { databaseClosed, HarmonyError, isHarmonyError } from '../base/errors.ts'
import { hexEncode } from '../base/hex.ts'
import { randomBytes } from '../base/random.ts'
import { filled } from '../core-ports/encoding/blobs.ts'
import { invalid, shown } from '../core-ports/options.ts'
import { endsWithin, pause } from '../core-ports/pause.ts'
import type { Backend } from '../core-ports/ports.ts'
import { hasPassed } from '../core-ports/serial-gaps.ts'
import { timeoutClock } from '../core-ports/timeout-clock.ts'
import { outsideCore } from '../database/callbacks.ts'
import type { SpaceAccess } from '../database/collection-layer.ts'
import type { LayersAbove } from '../database/layers-above.ts'
import { untilShown } from '../database/live-query-registry.ts'
import { type InnerCall, innerCall } from '../database/transaction/inner-writes.ts'
import type { Cancel, Random } from '../platform.ts'
import { parseVersion } from '../raft-group/versioned.ts'
import { builtInMutators, draftCollections } from './built-in.ts'
import { byName } from './by-name.ts'
import { Call, type CallHost } from './draft.ts'
import { OfflineReads } from './offline-reads.ts'
import { OrderedCalls } from './ordered-calls.ts'
import type { FormerDrafts } from './outbox/former-drafts.ts'
import { NewSerials } from './outbox/new-serials.ts'
import type { NewDraft, Outbox, OutboxChange, StoredDraft } from './outbox/outbox.ts'
import { decodeArgument, encodeArgument } from './record/arguments.ts'
import { Bases } from './record/bases.ts'
import { Dependencies } from './record/dependencies.ts'
import { DeviceDocuments } from './record/device-documents.ts'
import { KeptDefaults } from './record/kept-defaults.ts'
import { UnconfirmedDrafts } from './record/unconfirmed.ts'
import { codeOf } from './refusal.ts'
import { firstEdits } from './screen/first-edits.ts'
import { holdsUpDeletion } from './screen/freed-space.ts'
import type { PreviewHost } from './screen/preview.ts'
import { Screen } from './screen/screen.ts'
import type { DraftsElsewhere, Refusal } from './send/channel.ts'
import { Holdups } from './send/holdups.ts'
import { type Decision, type Dependent, storeRefusals } from './send/pipeline.ts'
import { type AnyMutator, Sender, type SenderEvents, type SenderOptions } from './send/sender.ts'

export interface DraftsOptions {
  readonly db: Pick<Database, 'transaction' | 'live'>
  readonly core: Backend
  /** The database closes it. */
  readonly outbox: Outbox
  readonly mutators: Readonly<Record<string, AnyMutator>>
  readonly collections: LayersAbove['collections']
  readonly random: Random
  readonly elsewhere?: DraftsElsewhere | undefined
  /** The database closes them. */
  readonly former?: FormerDrafts | undefined
  /** The room for which the database was opened. */
  readonly room?: string | undefined
  /** As `OpenOptions.offline`. */
  readonly offline?: boolean | undefined
  /** As `OpenOptions.onEvent`. */
  readonly onEvent?: ((event: DatabaseEvent) => void) | undefined
}

/** How long a committed draft waits for live results: one of their functions may never return. */
const shownMs = 3_000
/** `close` gives up sending if no draft is decided in this time. */
const closingMs = 2_000
/** Between two attempts to read the watermark of the room. */
const retryMs = 1_000

interface Commit {
  readonly call: Call
  readonly version: string
  readonly result?: Uint8Array | undefined
}

export class Drafts implements Live<readonly Draft[]>, CallHost, SenderEvents {
  readonly mutate: Readonly<Record<string, (args?: unknown) => Draft>>
  readonly draft: object
  readonly error = undefined
  readonly ready: Promise<readonly Draft[]>
  readonly onHeld: SenderEvents['onHeld']
  readonly onWaiting: SenderEvents['onWaiting']
  private readonly options: DraftsOptions
  private readonly sender: Sender
  private readonly newSerials: NewSerials
  private readonly calls = new Map<string, Call>()
  /** All of `calls`, and the undecided ones. */
  private readonly listed = new OrderedCalls()
  private readonly waiting = new OrderedCalls()
  /** Commits that another tab has reported in this turn. They are shown together. */
  private readonly reported: Commit[] = []
  /** Ids of drafts that were removed before they were seen here. */
  private readonly removed = new Set<string>()
  /** The serial of the last draft that was sent here. All before it were seen here. */
  private sentUpTo = 0
  private readonly listeners = new Set<() => void>()
  /** Undefined if it may have changed. It is `former` again if it has not. */
  private list: readonly Draft[] | undefined
  private former: readonly Draft[] = []
  private screen: Screen | undefined
  private readonly previewHost: PreviewHost
  private readonly bases: Bases
  private readonly dependencies: Dependencies
  private readonly unconfirmed: UnconfirmedDrafts
  /** Resolves when the defaults that previews have drawn so far are stored. */
  private saved: Promise<unknown> = Promise.resolve()
  /** Resolves when the refusals of `refuseUnsent` are stored. */
  private refusing: Promise<void> | undefined
  /** Resolves when the drafts that wait for Blobs have been handed to the outbox. */
  private unread: Promise<void> | undefined
  /** Ends the live result of `keepPreviews`. */
  private stopPreviews: Cancel | undefined
  private isOver = false

  private constructor(options: DraftsOptions, stored: readonly StoredDraft[]) {
    this.options = options
    const { db, core, outbox, collections, elsewhere, room } = options
    const names = collections?.declared.map(({ name }) => name) ?? []
    const mutators = new Map<string, AnyMutator>([...builtInMutators(names), ...Object.entries(options.mutators)])
    const caller = (name: string) => (args?: unknown) => this.call(name, args)
    const known = Object.freeze(Object.fromEntries(Object.keys(options.mutators).map(name => [name, caller(name)])))
    // A host runs every draft, so a function here is only a preview.
    this.mutate = elsewhere === undefined ? known : byName(caller, known)
    const documents = new DeviceDocuments(core, collections)
    const dependencies = new Dependencies(documents, {
      calls: this.calls,
      outbox,
      elsewhere,
      onEvent: options.onEvent,
      undecided: () => this.undecided(),
      shownCreator: document => this.screen?.creatorOf(document),
      hasBase: call => this.bases.isStored(call),
      runBefore: calls => this.bases.runBefore(calls),
      saveDefaults: call => this.saveDefaults(call),
    })
    this.dependencies = dependencies
    // No tab sends these, and the page may be gone before it gets the outbox lock.
    this.unconfirmed = new UnconfirmedDrafts(outbox, core.clock, elsewhere, (calls, why) =>
      this.refuseUnsent(calls, why, 'now'),
    )
    this.draft = draftCollections(
      names,
      (...given) => collections!.draftedArgument(...given),
      (mutator, argument) => this.call(mutator, dependencies.creators.withLikely(mutator, argument)),
    )
    const newSerials = new NewSerials(
      outbox,
      stored.reduce((last, { serial }) => Math.max(last, serial), 0),
    )
    this.newSerials = newSerials
    const holdups = new Holdups(options, () => (this.isOver ? undefined : this.undecided()))
    this.onHeld = holdups.onHeld
    this.onWaiting = holdups.onWaiting
    this.sender = new Sender({
      db,
      core,
      outbox,
      newSerials,
      mutators,
      events: this,
      order: dependencies,
      elsewhere,
      room,
    })
    const previewed = collections && {
      ...collections,
      in: (space: SpaceAccess) => collections.in({ ...space, isPreview: true }),
    }
    this.previewHost = {
      watermark: this.sender.watermark,
      newSerials,
      mutators,
      elsewhere,
      undecided: () => this.undecided(),
      outbox: outbox.id,
      dependencies,
      awaitsBase: call => this.bases.isAwaited(call),
      argumentOf: call => (this.bases.isOld(call) ? this.bases.withBase(call) : decodeArgument(call.bytes)),
      saveDefaults: call => this.saveDefaults(call),
      onForeseen: () => this.tell(),
      // Transactions use nothing else of a core.
      over: state =>
        createDatabase(state as Backend & typeof state, undefined, { collections: previewed, isPreview: true }),
    }
    const targets = collections?.draftTargets(name => this.screen?.mayBeDrafted(name) === true)
    this.bases = new Bases(core, targets, this.previewHost)
    for (const draft of stored) this.index(this.callOf(draft, false))
    if (options.former !== undefined) options.former.onChange = () => this.tell()
    this.ready = Promise.resolve(this.current)
    this.bases.keepMissing()
  }

  /** @throws The errors of the outbox. */
  static async open(options: DraftsOptions): Promise<Drafts> {
    const { outbox } = options
    const early: OutboxChange[] = []
    outbox.onChange = change => early.push(change)
    const drafts = new Drafts(options, await outbox.drafts())
    outbox.onChange = change => drafts.onChange(change)
    for (const change of early) drafts.onChange(change)
    drafts.sender.wake()
    return drafts
  }

  get current(): readonly Draft[] {
    if (this.list !== undefined) return this.list
    const now = this.listed.all.map(({ shown }) => shown)
    now.unshift(...(this.options.former?.current ?? []))
    const { former } = this
    this.list = now.length === former.length && now.every((draft, i) => draft === former[i]) ? former : now
    this.former = this.list
    return this.list
  }

  /** A function of its own, because stores are passed on without their object. */
  readonly subscribe = (listener: (drafts: readonly Draft[]) => void): (() => void) => {
    if (typeof listener !== 'function') throw invalid(`subscribe takes a function, not ${shown(listener)}`)
    let last = this.current
    outsideScope(() => listener(last)) // first, so that a listener that throws is not subscribed
    const tell = outsideCore(this.options.core.clock, () => {
      if (!this.listeners.has(tell) || last === this.current) return
      last = this.current
      listener(last)
    })
    this.listeners.add(tell)
    this.keepPreviews()
    return () => {
      this.listeners.delete(tell)
      this.keepPreviews()
    }
  }

  /**
   * Previews are made for live results. A page that shows only this list has none, so this holds
   * one that reads nothing, while drafts cannot be sent.
   */
  private keepPreviews(): void {
    const isWanted = (): boolean =>
      this.listeners.size > 0 && !this.isOver && this.screen !== undefined && this.sender.isCutOff && this.hasDrafts()
    if (isWanted() === (this.stopPreviews !== undefined)) return
    outsideCore(this.options.core.clock, () => {
      if (isWanted()) this.stopPreviews ??= this.options.db.live(['db.drafts'], () => null).subscribe(() => {})
      else {
        this.stopPreviews?.()
        this.stopPreviews = undefined
      }
    })()
  }

  private readonly hasDrafts = (): boolean => this.waiting.size > 0

  /** Lets live results of the database, but not of its spaces, show what the drafts would write. */
  below(given: LayersAbove): LayersAbove {
    const { core, offline } = this.options
    const layers = offline === true ? { ...given, fallback: new OfflineReads(core) } : given
    const { live } = layers
    if (live === undefined) return layers
    const screen = new Screen(core, this.previewHost, this.options.collections?.layoutOf)
    this.screen = screen
    for (const call of this.waiting.all) screen.onDraft(call, 'waiting', true)
    const { hasDrafts } = this
    return {
      ...layers,
      hasDrafts,
      live: host => live(host.core === core ? { ...host, core: screen, frames: screen } : host),
    }
  }

  draftOf(document: unknown): Draft | undefined {
    const call = this.screen?.overlay.authorOf(document) ?? this.screen?.authorOf(document)
    return call === undefined || call.isDecided ? undefined : call.shown
  }

  /**
   * Drafts that are being stored are stored; what is being sent is sent again after the next start.
   */
  async close(last?: SenderOptions['db']): Promise<void> {
    if (this.isOver) return
    this.isOver = true
    const { elsewhere } = this.options
    const settling = this.hasDrafts() ? elsewhere?.settleOwner?.(closingMs) : undefined
    // The unconfirmed drafts have asked first, so their refusal has begun after this.
    if (settling !== undefined) await settling.then(elsewhere!.confirmOwner)
    if (last !== undefined && this.options.offline === true && this.sender.isAlone && this.undecided().length > 0)
      await this.finish(last)
    this.sender.stop()
    this.unconfirmed.close()
    if (this.unread !== undefined) await this.unread
    await this.dependencies.creators.settled
    if (this.refusing !== undefined) await endsWithin(this.options.core.clock, closingMs, this.refusing)
    await this.bases.settled
    await this.saved
    await Promise.all([this.options.outbox.close(), this.options.former?.close()])
    for (const call of this.calls.values()) call.leave()
  }

  /**
   * D13  With `offline`, a database that is alone commits its drafts when it closes. It may be
   *      opened next for a room or a host, which have other outboxes, and get only its data.
   */
  private async finish(db: SenderOptions['db']): Promise<void> {
    const sending = Promise.allSettled(this.undecided().map(({ kept }) => kept)).then(() => this.sender.finish(db))
    for (let left = Number.POSITIVE_INFINITY; this.undecided().length < left; ) {
      left = this.undecided().length
      if (await endsWithin(this.options.core.clock, closingMs, sending)) return
    }
  }

  clear(why: HarmonyError): void {
    for (const call of this.calls.values()) call.leave(why)
    for (const call of this.listed.all) this.forget(call)
    this.options.former?.clear()
    this.tell()
  }

  async dismiss(call: Call): Promise<void> {
    const { stored } = call
    if (stored !== undefined) await this.options.outbox.remove(stored, undefined)
    this.forget(call)
    this.tell()
  }

  /** @throws CONFLICT, and the errors of the outbox. */
  async withdraw(call: Call): Promise<void> {
    await call.kept
    await this.sender.between(async () => {
      const { outbox } = this.options
      const drafts = await outbox.drafts()
      const stored = drafts.find(({ id, reason }) => id === call.id && reason === undefined)
      if (stored === undefined || call.isDecided || (await outbox.attempted()) >= stored.serial)
        throw new HarmonyError(
          'CONFLICT',
          `${call.mutator} was sent already, so it cannot be withdrawn; wait for its result, and undo it with another write`,
        )
      // Other tabs do not announce the bases that they store.
      for (const draft of drafts) if (draft.reason === undefined) this.add(draft)
      await this.bases.settled
      const withdrawal = { draft: stored, outcome: { reason: withdrawn, cause: undefined } }
      await this.refuseAll(await this.dependencies.dependentsOf([withdrawal], 0))
      await this.bases.takeOut(call)
      outbox.assertTurn?.()
      await outbox.remove(stored, undefined)
    })
    this.onWithdrawn(call)
    this.tell()
    await this.bases.readAgainAfter(call)
  }

  /** Call it while no tab can send these drafts. */
  private async refuseAll(refused: readonly Dependent[]): Promise<void> {
    await storeRefusals(this.options.outbox, refused, stored => this.onDecided(stored))
    this.onDecided(refused)
  }

  /** If the outbox fails, the sender refuses these drafts when it is their turn. */
  private refuseUnsent(calls: readonly Call[], outcome: Refusal, when?: 'now'): Promise<void> {
    this.dependencies.reject(calls, outcome)
    const refuse = async (): Promise<void> => {
      await Promise.allSettled(calls.map(({ added }) => added))
      const attempted = await this.options.outbox.attempted()
      const unsent = calls.filter(({ stored, isDecided }) => !isDecided && (stored?.serial ?? 0) > attempted)
      await this.refuseAll(unsent.map(({ stored }) => ({ draft: stored!, outcome })))
    }
    return this.beforeClose(when === 'now' ? refuse() : this.sender.between(refuse))
  }

  private beforeClose(refusing: Promise<void>): Promise<void> {
    this.refusing = Promise.allSettled([this.refusing, refusing]).then(() => {})
    return refusing
  }

  async onRead(drafts: readonly StoredDraft[]): Promise<void> {
    for (const draft of drafts) this.add(draft)
    if (!this.dependencies.creators.hasMutators || drafts.every(({ id }) => this.calls.get(id)?.isOwn)) return
    for (const draft of await this.options.outbox.drafts()) this.calls.get(draft.id)?.defaults.read(draft.defaults)
  }

  onSending(drafts: readonly StoredDraft[], isSending: boolean): void {
    for (const draft of drafts) {
      this.sentUpTo = Math.max(this.sentUpTo, draft.serial)
      this.calls.get(draft.id)?.sending(isSending)
    }
    this.tell()
  }

  defaultsOf({ id }: StoredDraft): KeptDefaults {
    return this.calls.get(id)?.defaults ?? new KeptDefaults()
  }

  contextOf({ id }: StoredDraft): InContext {
    return this.calls.get(id)?.inContext ?? inEmptyContext
  }

  innerCallOf({ id }: StoredDraft): InnerCall | undefined {
    return this.calls.get(id)?.inner
  }

  record(call: Call): Promise<void> | undefined {
    const [base, creator] = [this.bases.keep(call), this.dependencies.creators.add(call, true)]
    return creator?.then(() => base) ?? base
  }

  async argumentOf({ id, args }: StoredDraft, receiver: 'here' | 'newer'): Promise<unknown> {
    const call = this.calls.get(id)
    if (call === undefined || (receiver === 'here' && !this.bases.isOld(call))) return decodeArgument(args)
    await this.bases.complete(call, this.options.outbox)
    return this.bases.withBase(call)
  }

  async renumber(from: number, after: number): Promise<boolean> {
    const { outbox, elsewhere } = this.options
    const isSharedId = elsewhere?.isSharedId
    if (isSharedId !== undefined) {
      // D9: a host would derive other ids than those on the screen, which later drafts may name.
      const drafts = (await outbox.drafts()).filter(({ serial }) => serial >= from)
      for (const draft of drafts) this.add(draft)
      if (drafts.some(draft => this.defaultsOf(draft).some(isSharedId))) return false
    }
    outbox.assertTurn?.()
    for (const draft of await outbox.renumber(from, after)) this.add(draft)
    this.tell()
    return true
  }

  async holdsUpDeletion({ id }: StoredDraft): Promise<boolean> {
    await this.dependencies.untilSettled()
    return holdsUpDeletion(id, this.options.core, this.previewHost)
  }

  onLeaving(drafts: readonly StoredDraft[]): Promise<unknown> {
    return this.bases.passOn(drafts.flatMap(({ id }) => this.calls.get(id) ?? []))
  }

  onDecided(decisions: readonly Decision[]): void {
    const commits: Commit[] = []
    for (const { draft, outcome } of decisions) {
      const call = this.calls.get(draft.id)
      if ('reason' in outcome) {
        void this.commit(commits.splice(0), 'here')
        this.onRefused(draft.id, outcome.reason, outcome.cause)
      } else if (call !== undefined) commits.push({ call, ...outcome })
    }
    void this.commit(commits, 'here')
  }

  private onRefused(id: string, reason: string, cause?: unknown): void {
    this.refuse(id, reason, codeOf(cause), cause)
    this.tell()
  }

  private refuse(id: string, reason: string, code: string | undefined, cause?: unknown): void {
    const call = this.calls.get(id)
    if (call === undefined || call.isDecided) return
    void this.bases.passOn([call])
    // Until then, an edit of its id means the drafted document (D24). An app that answers the
    // refusal with an edit means the other one.
    const gone = code === 'EXISTS' ? this.screen?.untilGone(call) : undefined
    const shown = gone && endsWithin(this.options.core.clock, shownMs, gone)
    const report = () => this.options.onEvent?.({ type: 'refused', draft: call.shown })
    call.refuse(reason, code, cause, shown)
    this.stopWaiting(call)
    if (shown === undefined) report()
    else void shown.then(report)
  }

  onReach(): void {
    this.keepPreviews()
  }

  /** The drafts stay listed until live results show their commits. The sender does not wait. */
  private async commit(commits: readonly Commit[], sent: 'here' | 'by another tab'): Promise<void> {
    if (commits.length === 0) return
    const { core } = this.options
    // A successor may be newer than their sending, or their sender a tab of release 0.3.
    void this.bases.passOn(commits.map(({ call }) => call))
    for (const { call, version, result } of commits) {
      call.commit(version, result)
      this.stopWaiting(call, parseVersion(version))
    }
    const { version } = commits.reduce((a, b) => (a.version > b.version ? a : b))
    const untilMs = timeoutClock(core.clock).now() + shownMs
    let shown = untilShown(core, version, untilMs)
    if (shown !== undefined && sent === 'by another tab')
      shown = this.sender.watermark.catchUp(shownMs).then(() => untilShown(core, version, untilMs))
    if (shown !== undefined) await shown
    if (sent === 'by another tab') this.dependencies.onCommitted(commits.map(({ call }) => call))
    for (const { call } of commits) {
      call.announce()
      this.forget(call)
    }
    this.tell()
  }

  /** Never rejects. If they cannot be stored, they hold until this database is closed. */
  private saveDefaults(call: Call): Promise<void> {
    const { era } = call.defaults
    const saving = call.added
      .then(() => {
        const stored = call.defaults.save(defaults => this.options.outbox.keepDefaults(call.stored!, defaults))
        this.dependencies.onDrawn(call)
        return stored
      })
      .then(
        () => this.showDefaults(call, era),
        () => {},
      )
    this.saved = this.saved.then(() => saving)
    return saving
  }

  /** Another tab may have stored other defaults than those that the draft had in this era. */
  private showDefaults(call: Call, era: number): void {
    if (call.defaults.era !== era) this.showAgain(call)
  }

  private showAgain(call: Call): void {
    if (this.waiting.has(call)) this.screen?.onDraft(call, 'waiting', true)
  }

  private undecided(): readonly Call[] {
    return this.waiting.all
  }

  /** Lists a draft, or moves it to its place when it has got its serial. */
  private index(call: Call): void {
    this.calls.set(call.id, call)
    this.listed.add(call)
    if (call.isDecided) return
    // Its first serial moves a draft only if another tab has added one meanwhile.
    const isNew = !this.waiting.has(call)
    if (isNew || this.waiting.size > 1) this.screen?.onDraft(call, 'waiting', isNew)
    this.waiting.add(call)
    this.bases.add(call)
  }

  private onStored(call: Call, stored: StoredDraft): void {
    // The sender may find a draft before `add` of the outbox has returned it.
    if (stored.serial <= (call.stored?.serial ?? 0)) return
    call.stored = stored
    this.newSerials.add(stored.serial)
    // A write under the former serial of a renumbered draft may have come too late.
    const { written } = call.defaults
    if (written !== undefined) this.options.outbox.keepDefaults(stored, written).catch(() => {})
    if (this.calls.has(call.id)) this.index(call)
  }

  /** @param version Of its commit. */
  private stopWaiting(call: Call, version?: number): void {
    if (this.waiting.has(call)) this.dependencies.creators.delete(call)
    this.dependencies.onDecided(call)
    // Without drafts, a preview costs nothing, so there is no reason to put it off.
    if (this.waiting.has(call)) this.screen?.onDraft(call, version ?? 'gone', this.waiting.size === 1)
    this.waiting.delete(call)
    this.bases.delete(call)
  }

  private forget(call: Call): void {
    this.stopWaiting(call)
    this.listed.delete(call)
    this.calls.delete(call.id)
  }

  /** @throws INVALID_VALUE, TOO_LARGE, CLOSED, UNAUTHORIZED. */
  private call(mutator: string, args: unknown): Draft {
    if (this.isOver) throw databaseClosed()
    const { random, elsewhere } = this.options
    elsewhere?.assertOwner()
    const bytes = encodeArgument(args)
    const id = hexEncode(randomBytes(random, 16))
    const endHold = this.dependencies.namesLostId(args) ? this.unconfirmed.hold() : undefined
    const adding = this.store(this.unconfirmed.mark({ id, mutator, args: bytes }))
    // Its argument may be an id that an earlier draft has drawn.
    const added = Promise.all([adding, this.saved]).then(() => {})
    const call = new Call(this, { id, mutator, args: bytes }, added)
    call.inner = innerCall(this.options.core)?.report()
    this.index(call)
    this.unconfirmed.add(call)
    this.tell()
    adding.then(
      stored => {
        this.onStored(call, stored)
        if (endHold === undefined) this.refuseIfDependent(call).catch(() => {})
        this.tell()
        this.sender.wake()
      },
      error => this.onRefused(id, `it could not be stored: ${error.message}`, error),
    )
    endHold?.(() => this.beforeClose(Promise.allSettled([adding]).then(() => this.refuseIfDependent(call))))
    const run = this.previewHost.mutators.get(mutator)
    const declared = this.options.collections?.declared
    if (run && declared)
      this.screen?.overlay.add(call, () => firstEdits(run, call.argument(), declared, elsewhere?.who()))
    return call
  }

  /** A new draft may depend on one that was decided before its call. */
  private async refuseIfDependent(call: Call): Promise<void> {
    const { dependencies } = this
    if (call.isDecided || dependencies.refusalOf(call, false) === undefined) return
    await dependencies.untilSettled()
    const refusal = dependencies.refusalOf(call, false)
    if (refusal !== undefined) await this.refuseUnsent([call], refusal)
  }

  /** Drafts reach the outbox in the order of their calls, also if the Blobs of one take time. */
  private store(draft: NewDraft): Promise<StoredDraft> {
    const add = () => this.options.outbox.add(draft, this.sender.serialFloor(this.options.random))
    const [before, reading] = [this.unread, filled(draft.args)]
    if (before === undefined && reading === undefined) return add()
    const added = Promise.all([before, reading]).then(() => ({ stored: add() }))
    const last = Promise.allSettled([before, added]).then(() => {
      if (this.unread === last) this.unread = undefined
    })
    this.unread = last
    return added.then(({ stored }) => stored)
  }

  /** Another tab has changed the outbox. */
  private onChange(change: OutboxChange): void {
    if (change.type === 'missed') return void this.readAgain().catch(() => {})
    if (change.type !== 'removed' || change.version === undefined) this.commitReported()
    if (change.type === 'removed') {
      const { id, version } = change
      const call = this.calls.get(id)
      // The tab that sent the draft may be heard before the one that added it.
      if (call === undefined) this.removed.add(id)
      else if (version === undefined) this.onWithdrawn(call)
      else if (this.reported.push({ call, version, result: change.result }) === 1)
        void Promise.resolve().then(() => this.commitReported())
    } else if (change.type === 'renumbered') {
      if (this.calls.has(change.draft.id)) this.add(change.draft)
    } else {
      const { id, serial, reason, code } = change.draft
      const isKnown = change.type === 'added' && serial <= this.sentUpTo
      if (!this.removed.delete(id) && !isKnown) this.add(change.draft)
      if (reason !== undefined) this.refuse(id, reason, code)
    }
    this.tell()
    this.sender.wake()
  }

  private commitReported(): void {
    void this.commit(this.reported.splice(0), 'by another tab')
  }

  /**
   * Finds out what other tabs have done while this one could not hear them. A draft that is gone
   * counts as committed if the watermark has passed it. One that was refused and dismissed
   * meanwhile cannot be told from that, but its user has seen the refusal.
   */
  private async readAgain(): Promise<void> {
    const known = [...this.calls.values()].filter(({ stored }) => stored !== undefined)
    const found = await this.options.outbox.drafts()
    const knownIds = new Set(known.map(({ id }) => id))
    const foundIds = new Set(found.map(({ id }) => id))
    for (const draft of found) {
      const wasRemovedSince = knownIds.has(draft.id) && !this.calls.has(draft.id)
      if (!wasRemovedSince) this.onChange({ type: draft.reason === undefined ? 'added' : 'refused', draft })
    }
    const gone = known.filter(({ id }) => !foundIds.has(id))
    if (gone.length === 0) return
    const { version, ...watermark } = await this.watermarkFor(gone)
    for (const { id, stored, reason } of gone.filter(({ id }) => this.calls.has(id))) {
      const isCommitted = reason === undefined && hasPassed(watermark, (stored as StoredDraft).serial)
      this.onChange({ type: 'removed', id, version: isCommitted ? version : undefined })
    }
  }

  /** This tab's copy may have slept too, so only the room can say that a sent draft has failed. */
  private async watermarkFor(gone: readonly Call[]) {
    const { outbox, core } = this.options
    const { watermark } = this.sender
    const [here, attempted] = await Promise.all([watermark.last('here'), outbox.attempted()])
    const isUnclear = ({ stored, isDecided }: Call): boolean =>
      !isDecided && stored!.serial <= attempted && !hasPassed(here, stored!.serial)
    while (gone.some(isUnclear)) {
      try {
        return await watermark.last('room')
      } catch (error) {
        if (this.isOver || !(isHarmonyError(error, 'NO_QUORUM') || isHarmonyError(error, 'TIMEOUT'))) throw error
        await pause(core.clock, retryMs)
      }
    }
    return here
  }

  /** Does nothing if the draft was refused, and has been dismissed now. */
  private onWithdrawn(call: Call): void {
    void this.bases.takeOut(call)
    call.refuse(withdrawn, 'ABORTED')
    this.forget(call)
  }

  private add(stored: StoredDraft): void {
    if (this.isOver) return
    const known = this.calls.get(stored.id)
    if (known !== undefined) {
      this.onStored(known, stored)
      const { era } = known.defaults
      known.defaults.read(stored.defaults)
      return this.showDefaults(known, era)
    }
    this.newSerials.add(stored.serial)
    const call = this.callOf(stored, true)
    this.index(call)
    void this.bases.expect(call, this.options.outbox)?.then(() => this.showAgain(call))
  }

  private callOf(stored: StoredDraft, isNew: boolean): Call {
    const call = new Call(this, stored, undefined)
    call.stored = stored
    call.defaults.read(stored.defaults)
    if (stored.reason !== undefined) call.refuse(stored.reason, stored.code)
    else void this.dependencies.creators.add(call, isNew)
    return call
  }

  private tell(): void {
    // Listeners read the list when they are called, so until then they need no second call.
    if (this.list !== undefined) for (const tell of this.listeners) tell()
    this.list = undefined
    this.keepPreviews()
  }
}

const withdrawn = 'it was withdrawn'
