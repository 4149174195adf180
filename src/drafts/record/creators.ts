/**
 * Finds the *creator* of a built-in draft: the waiting draft without which this device would not
 * have its document.
 *
 * The likely creator goes into the argument at the call, so that no crash separates the two. A
 * device with a copy then reads it, and stores a correction with the draft's base.
 *
 * Only a run tells what a mutator creates, and this device may not have run it. Then each waiting
 * mutator whose argument names the id counts as a creator: a needless refusal loses less than a
 * write to another user's document.
 *
 * Other tabs read the copy too, because they may send the draft first. But one that hears of it
 * late reads a newer copy. So a shared outbox also stores that a creator was right, and that holds.
 */
import type { DraftedArgument } from '../../database/collection-layer.ts'
import { parseBuiltIn } from '../built-in.ts'
import type { Call } from '../draft.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { DeviceDocuments, Target } from './device-documents.ts'
import { decodeDefaults, type KeptBase } from './kept-defaults.ts'
import type { ShownIds } from './shown-ids.ts'

export interface CreatorsHost {
  readonly outbox: Pick<Outbox, 'drafts' | 'openings'>
  undecided(): readonly Call[]
  /** As `Screen.creatorOf`. */
  shownCreator(document: string): Call | undefined
  /** As `Bases.isStored`. */
  hasBase(call: Call): boolean
  /** Runs the waiting mutators before these drafts. Never rejects. */
  runBefore(calls: ReadonlySet<Call>): Promise<unknown>
  /** Never rejects. */
  saveDefaults(call: Call): Promise<void>
}

/** The last built-in draft that deletes a document, or may create it. */
interface Origin {
  readonly call: Call
  readonly write: Target['write']
  /** A waiting draft deletes the committed document. */
  readonly isDeleted: boolean
}

/** A member whose replica is not whole reads from its host, which may be away. */
const readMs = 1000

export class Creators {
  private readonly documents: DeviceDocuments
  private readonly ids: ShownIds
  private readonly host: CreatorsHost
  /** By the names of their documents: the waiting drafts but updates, and the origin among them. */
  private readonly writers = new Map<string, Set<Call>>()
  private readonly origins = new Map<string, Origin>()
  /** The waiting drafts of the app's own mutators. */
  private readonly ofApp = new Set<Call>()
  /** What the last run of a mutator has created, even if that run has failed or is under way. */
  private readonly attempted = new WeakMap<Call, ReadonlySet<string>>()
  /** The drafts of documents that the page had read before. */
  private readonly onSeen = new WeakSet<Call>()
  /** The drafts whose creator was on the screen, which the copy cannot correct. */
  private readonly onShown = new WeakSet<Call>()
  private readonly queued = new Set<Call>()
  /** The drafts whose creators may still be corrected. */
  readonly unsettled = new Set<Call>()
  /** Resolves when the corrections so far are stored. Never rejects. */
  settled: Promise<void> = Promise.resolve()

  constructor(documents: DeviceDocuments, ids: ShownIds, host: CreatorsHost) {
    this.documents = documents
    this.ids = ids
    this.host = host
  }

  get hasMutators(): boolean {
    return this.ofApp.size > 0
  }

  /** Returns the argument of a new draft with the ids of its likely creators. */
  withLikely(mutator: string, argument: DraftedArgument): DraftedArgument {
    const creators = this.likely(this.documents.targetIn(mutator, argument))
    return creators.length === 0 ? argument : { ...argument, creators: creators.map(({ id }) => id) }
  }

  private likely(target: Target | undefined): Call[] {
    if (target === undefined || target.write === 'insert') return []
    const shown = this.shownCreator(target)
    if (shown !== undefined) return [shown]
    const mutator = this.mutatorOf(target, [...this.ofApp])
    const origin = this.origins.get(target.name)
    // A double click, or an undo: it means the document that the delete has meant.
    const meant = origin?.write === 'delete' && origin.call.wouldBeRefused === undefined ? origin.call.creators : []
    if (mutator === undefined && meant.length > 0)
      return [...this.host.undecided().filter(({ id }) => meant.includes(id)), ...this.possible(target, true)]
    if (origin === undefined || origin.write === 'delete')
      return mutator === undefined ? this.possible(target, origin !== undefined) : [mutator]
    if (mutator !== undefined && !origin.isDeleted) return [mutator]
    const { call, write, isDeleted } = origin
    // The first put would have replaced any document, so the second one means no less.
    if (write === 'put' && target.write === 'put') return []
    return (!isDeleted && this.isKnown(target, call)) || call.wouldBeRefused !== undefined ? [] : [call]
  }

  /**
   * Whether the page had read the document before this draft, and has shown nothing else since. A
   * device with a copy reads that instead: the document may have been deleted.
   */
  private isKnown(target: Target, call: Call): boolean {
    const { documents } = this
    return this.onSeen.has(call) && !documents.hasCopy && documents.known.wasSeen(target)
  }

  /**
   * The user means the document on the screen. The copy may have another one under that id already,
   * and the draft that created the shown one may just have been refused for that.
   */
  private shownCreator(target: Target): Call | undefined {
    const { name, write } = target
    const call = this.host.shownCreator(name)
    if (call === undefined) return undefined
    // A put may be the app's second attempt.
    if (call.isDecided && (write === 'put' ? call.code !== 'EXISTS' : call.state !== 'refused')) return undefined
    const isReplaced = (this.origins.get(name)?.call ?? call) !== call
    // A guest's screen takes an id for free although the page has read its document in another way.
    // But a mutator may have deleted that one.
    return isReplaced || (this.isKnown(target, call) && !this.hasMutators) ? undefined : call
  }

  /** The waiting mutators that may create a document, although no preview shows that. */
  private possible(target: Target, isDeleted: boolean): Call[] {
    const { documents } = this
    if (!this.hasMutators || (documents.hasCopy && !isDeleted)) return []
    const unshown = [...this.ofApp].filter(({ created }) => !created)
    const hasAttempted = (call: Call) => this.attempted.get(call)?.has(target.name)
    // A run that has found the id free is newer than what the page has seen.
    if (!isDeleted && documents.known.wasSeen(target) && !unshown.some(hasAttempted)) return []
    return unshown.filter(call => hasAttempted(call) || this.ids.isNamedBy(call, target.id))
  }

  /**
   * Call it once for each undecided draft, before it is listed.
   * @param isNew It was just made, here or in another tab.
   * @returns Resolves when its creator is stored. Undefined: it is.
   */
  add(call: Call, isNew: boolean): Promise<void> | undefined {
    const { documents } = this
    const target = documents.targetOf(call)
    if (parseBuiltIn(call.mutator) === undefined) this.ofApp.add(call)
    if (target === undefined) return undefined
    const origin = this.origins.get(target.name)
    if (documents.known.wasSeen(target) || (origin !== undefined && this.isOnKnown(origin))) this.onSeen.add(call)
    if (call.isOwn && this.shownCreator(target) !== undefined) this.onShown.add(call)
    this.follow(call)
    const isOpen = target.write !== 'insert' && (call.creators.length === 0 ? this.hasMutators : !origin?.isDeleted)
    if (!isNew || !isOpen || !documents.hasCopy) return undefined
    if (this.queued.size === 0) this.settled = this.settled.then(() => this.correctQueued())
    this.queued.add(call)
    this.unsettled.add(call)
    return this.settled
  }

  /** If another page has made a put, only its base tells that the user knew the document. */
  private isOnKnown({ call, write }: Origin): boolean {
    const replaces = write === 'put' && this.host.hasBase(call)
    return this.onSeen.has(call) || (replaces && !call.isOwn && this.documents.hasCopy)
  }

  /** Call it once, when a draft is decided. */
  delete(call: Call): void {
    const { documents } = this
    const target = documents.targetOf(call)
    const isRefused = call.state === 'refused'
    if (this.ofApp.delete(call))
      for (const name of call.created ?? this.attempted.get(call) ?? [])
        documents.known.settle(name, isRefused ? 'not created' : 'written')
    if (target === undefined) return
    const { name, write } = target
    const wasPreview = write === 'update' ? call.creators.length > 0 : write === 'put' && !this.onSeen.has(call)
    if (!isRefused) documents.known.settle(name, write === 'delete' ? 'deleted' : 'written')
    else if (write === 'insert' || wasPreview) documents.known.settle(name, 'not created')
    const writers = this.writers.get(name)
    if (!writers?.delete(call)) return
    if (writers.size === 0) this.writers.delete(name)
    // Without an earlier delete, an earlier insert is the origin again.
    if (!isRefused && this.origins.get(name)?.call !== call) return
    this.origins.delete(name)
    if (isRefused) for (const other of writers) this.follow(other)
  }

  /**
   * Without a copy, only a preview finds the mutator that computes an id, or frees one.
   * @param created The run fills it.
   */
  onPreview(call: Call, created: ReadonlySet<string>): void {
    if (this.ofApp.has(call)) this.attempted.set(call, created)
    if (!this.hasMutators || !call.isOwn || call.created !== undefined) return
    const target = this.documents.targetOf(call)
    if (target === undefined || target.write === 'insert' || this.documents.hasCopy) return
    const waiting = this.host.undecided()
    const before = waiting.slice(0, waiting.indexOf(call) + 1).filter(one => this.mayInsert(one))
    const creator = this.mutatorOf(target, before)?.id
    if (creator === undefined || call.creators.includes(creator)) return
    call.defaults.base = { ...call.defaults.base, creators: [...call.creators, creator] }
  }

  /** The name of the document that this draft may create, if it is a put. Its run does not tell. */
  putBy(call: Call): string | undefined {
    const target = this.documents.targetOf(call)
    return target?.write === 'put' && !this.onSeen.has(call) ? target.name : undefined
  }

  private mayInsert(call: Call): boolean {
    return this.ofApp.has(call) || this.documents.targetOf(call)?.write === 'insert'
  }

  private follow(call: Call): void {
    const target = this.documents.targetOf(call)
    if (target === undefined || target.write === 'update') return
    const { name, write } = target
    this.writers.set(name, (this.writers.get(name) ?? new Set<Call>()).add(call))
    const before = this.origins.get(name)
    const isThere = before !== undefined && before.write !== 'delete' && before.call.wouldBeRefused === undefined
    if (write === 'insert' ? isThere : write === 'put' && call.creators.length > 0) return
    this.origins.set(name, { call, write, isDeleted: write === 'delete' || before?.isDeleted === true })
  }

  private mutatorOf({ name }: Target, among: readonly Call[]): Call | undefined {
    return among.filter(({ created }) => created?.has(name)).at(-1)
  }

  /** Call it when they have run. One that only the host has is still without an outcome. */
  private foundAmong(mutators: readonly Call[], target: Target): string[] {
    const mutator = this.mutatorOf(target, mutators)
    if (mutator !== undefined) return [mutator.id]
    return mutators
      .filter(call => call.created === undefined && this.ids.isNamedBy(call, target.id))
      .map(({ id }) => id)
  }

  private async correctQueued(): Promise<void> {
    const { documents, host } = this
    const calls = [...this.queued]
    this.queued.clear()
    const waiting = this.hasMutators ? host.undecided() : []
    const mutators = waiting.filter(call => this.ofApp.has(call))
    const targets = calls.map(call => documents.targetOf(call)!)
    // If the copy cannot be read, the likely creator stays.
    const committed = await this.committedAmong(calls).catch(() => undefined)
    // A mutator may create what the copy lacks, or delete what it has.
    const unclear = calls.filter((call, i) => (call.creators.length === 0) === !committed?.has(targets[i]!))
    if (unclear.length > 0 && mutators.length > 0) await host.runBefore(new Set(unclear))
    const foreign = calls.filter(({ isOwn }) => !isOwn)
    const bases = foreign.length > 0 ? await this.storedBases(foreign) : undefined
    const positions = new Map(waiting.map((call, at) => [call, at]))
    const byId = new Map(waiting.map(call => [call.id, call]))
    const saving = calls.map((call, i) => {
      const before = mutators.filter(one => positions.get(one)! < (positions.get(call) ?? 0))
      const [target, likely] = [targets[i]!, call.creators]
      const isReplaced = before.length > 0 && likely.some(id => byId.get(id)?.created?.has(target.name))
      const isCommitted = committed?.has(target) && !this.onShown.has(call) && !isReplaced
      const found = isCommitted ? [] : likely.length > 0 ? likely : this.foundAmong(before, target)
      const creators = bases?.get(call.id)?.creators ?? found
      const isForOthers = call.isOwn && creators.length > 0 && host.outbox.openings !== undefined
      this.unsettled.delete(call)
      if ((creators.length === likely.length && !isForOthers) || call.isDecided) return undefined
      call.defaults.base = { ...call.defaults.base, creators }
      const stored = host.saveDefaults(call)
      // A preview may have hidden the draft because of its likely creator.
      if (creators.length === 0) call.defaults.era++
      return stored
    })
    await Promise.all(saving)
  }

  /** An outdated page shows its last rows, so its user knows only those documents of the copy. */
  private async committedAmong(calls: readonly Call[]): Promise<ReadonlyMap<Target, unknown>> {
    const { documents } = this
    const targets = (isSeen: boolean): Target[] =>
      calls.filter(call => this.onSeen.has(call) === isSeen).map(call => documents.targetOf(call)!)
    const reads = [documents.read(targets(true), readMs), documents.read(targets(false), readMs, 'readable')]
    return new Map((await Promise.all(reads)).flatMap(found => [...found]))
  }

  /** Tabs do not announce the creators that they store. */
  private async storedBases(calls: readonly Call[]): Promise<ReadonlyMap<string, KeptBase | undefined>> {
    const first = calls.reduce((least, { stored }) => Math.min(least, stored!.serial), Number.POSITIVE_INFINITY)
    const found = await this.host.outbox.drafts(first - 1).catch(() => [])
    return new Map(found.map(({ id, defaults }) => [id, defaults && decodeDefaults(defaults.bytes).base]))
  }
}
