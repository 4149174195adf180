/**
 * Finds the *creator* of a built-in draft: the waiting draft without which this device would not
 * have its document. If the creator fails, the draft must be refused too, or it could change
 * another user's document with the same id.
 *
 * The likely creator goes into the argument at the call, so that no crash separates the two. A
 * device with a *copy* of the database then looks the document up there, and stores any correction
 * with the draft's record (`KeptBase`).
 *
 * Only a run tells what a mutator creates, and this device may not have run it. Then each waiting
 * mutator whose argument names the id counts as a creator: a needless refusal loses less than a
 * write to another user's document.
 *
 * A draft that follows a delete, such as an undo, means the same document as that delete. So a
 * draft from before the delete is its creator only if it is the creator of the delete, too.
 *
 * An upsert applies to the document with its id, whichever user has created that. So it is no
 * creator.
 *
 * Other tabs read the copy too, because they may send the draft first. But one that hears of it
 * late reads a newer copy. So a shared outbox also stores that a creator was right, and that holds.
 */

import { partitionPoint } from '../../../base/search.ts'
import { withDependencies } from '../../../kv/database/draft-format/encode.ts'
import type { StoredArgument } from '../../../kv/database/draft-format/types.ts'
import { comparable } from '../format/arguments.ts'
import type { Call } from '../lifecycle/call.ts'
import { decodeDefaults, type KeptBase } from '../lifecycle/kept-defaults.ts'
import { isPutOrUpsert } from '../lifecycle/machine.ts'
import { inSerialOrder } from '../lifecycle/ordered.ts'
import { checksumOf, isDisplaced, predictionOf } from '../lifecycle/predictions.ts'
import type { Machine, Origin, Target } from '../lifecycle/state.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { ShownCreator } from '../preview/preview.ts'
import type { Bases } from './bases.ts'
import type { DeviceDocuments } from './device-documents.ts'
import { Passes } from './passes.ts'

interface CreatorsDeps {
  readonly outbox: Pick<Outbox, 'drafts' | 'openings'>
  readonly bases: Pick<Bases, 'isStored' | 'runBefore'>
  /** The draft without which the user would not see this document. */
  shownCreator(document: string): ShownCreator | undefined
  /** Never rejects. */
  saveDefaults(call: Call): Promise<void>
}

/** A member whose replica is not whole reads from its host, which may be away. */
const readMs = 1000

const names = (call: Call, { id }: Target): boolean => call.names.has(comparable(id))

export class Creators {
  private readonly lifecycle: Machine<Call>
  private readonly documents: DeviceDocuments
  private readonly deps: CreatorsDeps
  /** For a draft that follows a delete: its likely creators from before that, until the check. */
  private readonly inherited = new Map<Call, { readonly from: Call; readonly ids: readonly string[] }>()
  /** Takes the drafts whose creators are only likely. */
  readonly checks = new Passes<Call>(calls => this.correct([...calls]))

  constructor(lifecycle: Machine<Call>, documents: DeviceDocuments, deps: CreatorsDeps) {
    this.lifecycle = lifecycle
    this.documents = documents
    this.deps = deps
  }

  private get hasMutators(): boolean {
    return this.lifecycle.state.ofApp.size > 0
  }

  private originOf({ name }: Target): Origin<Call> | undefined {
    return this.lifecycle.state.documents.get(name)?.origin
  }

  /** Returns the argument of a new draft with the ids of its likely creators. */
  withLikely(target: Target | undefined, argument: StoredArgument): StoredArgument {
    const creators = this.likely(target)
    if (creators.length === 0) return argument
    const [prediction] = creators.flatMap(creator => this.predictionOn(creator, target!) ?? [])
    return withDependencies(argument, { creators: creators.map(({ id }) => id), prediction })
  }

  /**
   * The *prediction* for an edit: the id that the creator's preview has shown, to be compared with
   * its commit (D30). An id that a schema has generated needs none (D23).
   */
  private predictionOn(creator: Call, target: Target) {
    if (!creator.isOfApp || creator.defaults.some(value => value === target.id)) return undefined
    const all = [...this.lifecycle.state.ofApp]
    const checksum = checksumOf(target)
    // The edit means the document that a later mutator has put over the created one.
    const replaces = ({ inserted, created }: Call) =>
      inserted?.includes(checksum) && created?.has(target.name) === false
    if (all.slice(all.indexOf(creator) + 1).some(replaces)) return undefined
    const shown = this.deps.shownCreator(target.name)
    return predictionOf(creator.id, target, (shown?.call === creator ? shown : creator).inserted ?? [])
  }

  private likely(target: Target | undefined): Call[] {
    if (target === undefined || target.write === 'insert') return []
    const shown = this.shownCreator(target)
    if (shown !== undefined) return [shown]
    const mutator = this.mutatorOf(target, [...this.lifecycle.state.ofApp])
    const origin = this.originOf(target)
    // A double click, or an undo: the draft targets the same document as the delete.
    const meant = origin?.write === 'delete' && origin.draft.wouldBeRefused === undefined ? origin.draft.creators : []
    if (mutator === undefined && meant.length > 0)
      return [
        ...this.lifecycle.state.undecided.all.filter(({ id }) => meant.includes(id)),
        ...this.possible(target, true),
      ]
    if (origin === undefined || origin.write === 'delete' || origin.write === 'upsert')
      return mutator === undefined ? this.possible(target, origin?.isDeleted === true) : [mutator]
    if (mutator !== undefined && !origin.isDeleted) return [mutator]
    const { draft: call, write, isDeleted } = origin
    // The first put would have replaced any document, so the second write needs no creator either.
    if (write === 'put' && isPutOrUpsert(target)) return []
    return (!isDeleted && this.isKnown(target, call)) || call.wouldBeRefused !== undefined ? [] : [call]
  }

  /**
   * Whether the page had read the document before this draft, and has shown nothing else since. A
   * device with a copy reads that instead: the document may have been deleted.
   */
  private isKnown(target: Target, call: Call): boolean {
    const { documents } = this
    return call.isOnSeen && !documents.hasCopy && documents.known.wasSeen(target)
  }

  /**
   * The user means the document on the screen. The copy may have another one under that id already,
   * and the draft that created the shown one may just have been refused for that.
   */
  private shownCreator(target: Target): Call | undefined {
    const call = this.deps.shownCreator(target.name)?.call
    if (call === undefined) return undefined
    if (call.phase.type === 'committed') {
      const prediction = this.predictionOn(call, target)
      return prediction && isDisplaced(prediction, call.phase.outcome.inserted) ? call : undefined
    }
    // A put or an upsert may be the app's second attempt.
    if (call.isDecided && isPutOrUpsert(target) && call.code !== 'EXISTS') return undefined
    const origin = this.originOf(target)
    const isReplaced = origin !== undefined && origin.draft !== call && (origin.write !== 'upsert' || origin.isDeleted)
    // A guest's screen assumes an id to be unused although the page has read its document in
    // another way. But a mutator may have deleted that one.
    return isReplaced || (this.isKnown(target, call) && !this.hasMutators) ? undefined : call
  }

  /** The waiting mutators that may create a document, although no preview shows that. */
  private possible(target: Target, isDeleted: boolean): Call[] {
    const { documents } = this
    if (!this.hasMutators || (documents.hasCopy && !isDeleted)) return []
    const unshown = [...this.lifecycle.state.ofApp].filter(({ created }) => !created)
    const hasAttempted = (call: Call) => call.attempted?.has(target.name)
    // A run that has found the id free is newer than what the page has seen.
    if (!isDeleted && documents.known.wasSeen(target) && !unshown.some(hasAttempted)) return []
    return unshown.filter(call => hasAttempted(call) || names(call, target))
  }

  /**
   * Notes what the page has seen of the draft's document. Call it before the draft is listed.
   * @param isNew It was just made, here or in another tab.
   */
  describe(call: Call, isNew: boolean): void {
    const { documents } = this
    const { target } = call
    if (target === undefined) return
    const origin = this.originOf(target)
    call.isOnSeen = documents.known.wasSeen(target) || (origin !== undefined && this.isOnKnown(origin))
    call.isOnShown = call.isOwn && this.shownCreator(target) !== undefined
    const isOpen = target.write !== 'insert' && (call.creators.length === 0 ? this.hasMutators : !origin?.isDeleted)
    if (isNew && isOpen && documents.hasCopy) call.creator = 'likely'
    if (origin?.write === 'delete' && call.creators.length > 0) this.inherit(call, origin.draft)
  }

  /** Also for a draft of an earlier opening, which may have ended before the check. */
  private inherit(call: Call, from: Call): void {
    const waiting = this.lifecycle.state.undecided.all
    const ids = waiting.slice(0, waiting.indexOf(from)).flatMap(({ id }) => (call.creators.includes(id) ? id : []))
    if (ids.every(id => from.creator !== 'likely' && from.creators.includes(id))) return
    this.inherited.set(call, { from, ids })
    call.creator = 'likely'
  }

  /** The delete has been checked first, in this pass or in an earlier one. */
  private keptOf(call: Call): readonly string[] | undefined {
    const found = this.inherited.get(call)
    this.inherited.delete(call)
    return found && call.creators.filter(id => !found.ids.includes(id) || found.from.creators.includes(id))
  }

  /**
   * If another page has made a put, only its base (the document on which it was made) tells that
   * the user knew the document.
   */
  private isOnKnown({ draft, write }: Origin<Call>): boolean {
    const replaces = write === 'put' && this.deps.bases.isStored(draft)
    return draft.isOnSeen || (replaces && !draft.isOwn && this.documents.hasCopy)
  }

  /** Tells the page's recent documents what a decided draft has done to them. */
  onDecided(call: Call): void {
    const { documents } = this
    const isRefused = call.phase.type === 'refused'
    if (call.isOfApp)
      for (const name of call.created ?? call.attempted ?? [])
        documents.known.settle(name, isRefused ? 'not created' : 'written')
    if (call.target === undefined) return
    const { name, write } = call.target
    const isDependent = (write === 'update' || write === 'upsert') && call.creators.length > 0
    const wasPreview = isDependent || (isPutOrUpsert(call.target) && !call.isOnSeen)
    if (!isRefused) documents.known.settle(name, write === 'delete' ? 'deleted' : 'written')
    else if (write === 'insert' || wasPreview) documents.known.settle(name, 'not created')
  }

  /** Without a copy, only a preview finds the mutator that computes an id, or frees one. */
  onPreview(call: Call): void {
    const { target } = call
    if (!this.hasMutators || !call.isOwn || call.created !== undefined) return
    if (target === undefined || target.write === 'insert' || this.documents.hasCopy) return
    const waiting = this.lifecycle.state.undecided.all
    const before = waiting.slice(0, waiting.indexOf(call) + 1)
    const mayInsert = before.filter(one => one.isOfApp || one.target?.write === 'insert')
    const creator = this.mutatorOf(target, mayInsert)
    if (creator === undefined || call.creators.includes(creator.id)) return
    const prediction = this.predictionOn(creator, target)
    call.defaults.base = { ...call.defaults.base, creators: [...call.creators, creator.id], claim: prediction }
  }

  private mutatorOf({ name }: Target, among: readonly Call[]): Call | undefined {
    return among.filter(({ created }) => created?.has(name)).at(-1)
  }

  /** Call it after the mutators have run. A mutator that only the host has is still unresolved. */
  private foundAmong(mutators: readonly Call[], target: Target): string[] {
    const mutator = this.mutatorOf(target, mutators)
    if (mutator !== undefined) return [mutator.id]
    return mutators.filter(call => call.created === undefined && names(call, target)).map(({ id }) => id)
  }

  private async correct(calls: readonly Call[]): Promise<void> {
    const { lifecycle, deps } = this
    const waiting = this.hasMutators ? lifecycle.state.undecided.all : []
    const mutators = inSerialOrder(lifecycle.state.ofApp)
    const named = calls.flatMap(({ creators }) => creators.flatMap(id => lifecycle.state.drafts.get(id) ?? []))
    const byId = new Map([...mutators, ...named.filter(({ isDecided }) => !isDecided)].map(call => [call.id, call]))
    const open = calls.filter(call => !this.inherited.has(call))
    // If the copy cannot be read, the likely creator stays.
    const committed = await this.committedAmong(open).catch(() => undefined)
    // A mutator may create what the copy lacks, or delete what it has.
    const unclear = open.filter(call => (call.creators.length === 0) === !committed?.has(call.target!))
    if (unclear.length > 0 && mutators.length > 0) await deps.bases.runBefore(new Set(unclear))
    const foreign = calls.filter(({ isOwn }) => !isOwn)
    const bases = foreign.length > 0 ? await this.storedBases(foreign) : undefined
    const saving = calls.map(call => {
      const at = waiting.indexOf(call)
      const earlier = partitionPoint(mutators, one => waiting.indexOf(one) < at)
      const before = mutators.slice(0, earlier)
      const [target, likely] = [call.target!, call.creators]
      const isReplaced = before.length > 0 && likely.some(id => byId.get(id)?.created?.has(target.name))
      const isCommitted = committed?.has(target) && !call.isOnShown && !isReplaced
      const found =
        this.keptOf(call) ?? (isCommitted ? [] : likely.length > 0 ? likely : this.foundAmong(before, target))
      const creators = bases?.get(call.id)?.creators ?? found
      const isForOthers = call.isOwn && creators.length > 0 && deps.outbox.openings !== undefined
      if ((creators.length === likely.length && !isForOthers) || call.isDecided) return undefined
      const creator = likely.length === 0 ? byId.get(creators[0]!) : undefined
      const prediction = bases?.get(call.id)?.claim ?? (creator && this.predictionOn(creator, target))
      call.defaults.base = { ...call.defaults.base, creators, claim: prediction }
      const stored = deps.saveDefaults(call)
      // A preview may have hidden the draft because of its likely creator.
      if (creators.length === 0) call.defaults.outdate()
      return stored
    })
    lifecycle.dispatch({ type: 'creator checked', drafts: calls })
    await Promise.all(saving)
    lifecycle.dispatch({ type: 'creator recorded', drafts: calls })
  }

  /**
   * Reads the drafts' documents from the copy. A page with an outdated schema keeps showing its
   * last rows, so in a migrated collection only the documents that it has seen count.
   */
  private async committedAmong(calls: readonly Call[]): Promise<ReadonlyMap<Target, unknown>> {
    const { documents } = this
    const targets = (isSeen: boolean): Target[] =>
      calls.filter(call => call.isOnSeen === isSeen).map(call => call.target!)
    const reads = [documents.read(targets(true), readMs), documents.read(targets(false), readMs, 'readable')]
    return new Map((await Promise.all(reads)).flatMap(found => [...found]))
  }

  /** Tabs do not announce the creators that they store. */
  private async storedBases(calls: readonly Call[]): Promise<ReadonlyMap<string, KeptBase | undefined>> {
    const first = calls.reduce((least, { stored }) => Math.min(least, stored!.serial), Number.POSITIVE_INFINITY)
    const found = await this.deps.outbox.drafts(first - 1).catch(() => [])
    return new Map(found.map(({ id, defaults }) => [id, defaults && decodeDefaults(defaults.bytes).base]))
  }
}
