/**
 * Which drafts are refused because of earlier ones: those that name a lost id (D23), and these.
 *
 * D24  A built-in draft is refused if its creator is refused or withdrawn, and is not shown while
 *      its creator fails. Its id may be that of another user's document by now.
 *
 * The outbox stores the refusals of dependents first, so that no crash lets one run.
 */

import type { DatabaseEvent } from '../../api/types.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import type { DocumentRef } from '../../database/collection-layer.ts'
import { parseBuiltIn } from '../built-in.ts'
import type { Call } from '../draft.ts'
import type { StoredDraft } from '../outbox/outbox.ts'
import type { DraftsElsewhere, Refusal } from '../send/channel.ts'
import type { Decision, Dependent, DraftOrder } from '../send/pipeline.ts'
import { Creators, type CreatorsHost } from './creators.ts'
import type { DeviceDocuments } from './device-documents.ts'
import { isDistinct, leavesOf, type ShownId, ShownIds } from './shown-ids.ts'

export interface DependenciesHost extends CreatorsHost {
  /** All listed drafts, by their ids. */
  readonly calls: ReadonlyMap<string, Call>
  readonly elsewhere: DraftsElsewhere | undefined
  readonly onEvent: ((event: DatabaseEvent) => void) | undefined
}

/** An open form, or another tab, may still use what has left the screen. */
const rememberedMax = 10_000

const absent = (reason: string): Refusal => ({ reason, cause: new HarmonyError('ABSENT', reason) })
const withoutCreator = (): Refusal => absent('it has no document: the draft that creates it was refused or withdrawn')
const withLostId = ({ collection }: DocumentRef): Refusal =>
  absent(`it names an id in "${collection}" that an earlier draft has shown, and has not stored`)

export class Dependencies implements DraftOrder {
  readonly creators: Creators
  readonly documents: DeviceDocuments
  private readonly ids: ShownIds
  private readonly host: DependenciesHost
  /** The ids of drafts that were refused or withdrawn. The oldest come first, as in `lost`. */
  private readonly failed = new Set<string>()
  private readonly lost = new Map<unknown, ShownId>()
  /** The ids that `onCommitted` is looking up. They count as lost until it knows. */
  private readonly lookups = new Map<Promise<unknown>, ReadonlyMap<unknown, ShownId>>()
  private readonly rejected = new WeakMap<Call, Refusal>()
  private readonly committed = new WeakSet<Call>()
  /** The collections of which the app has heard that they lose ids. */
  private readonly reported = new Set<string>()

  constructor(documents: DeviceDocuments, host: DependenciesHost) {
    this.documents = documents
    this.host = host
    this.ids = new ShownIds(documents)
    this.creators = new Creators(documents, this.ids, host)
  }

  onDecided(call: Call): void {
    if (call.state === 'refused') trim(this.failed.add(call.id))
  }

  /** For the commits of another tab, which refuses only the dependents that wait already. */
  onCommitted(calls: readonly Call[]): void {
    for (const call of calls) this.committed.add(call)
    // Other ids may be absent by now because later drafts have deleted their documents.
    const shown = calls.flatMap(call => this.shownBy(call)).filter(one => this.isDrawnAgain(one))
    if (shown.length === 0) return
    const end = () => this.lookups.delete(lookup)
    const lookup: Promise<unknown> = this.lostAmong(shown).then(end, end)
    this.lookups.set(lookup, new Map(shown.map(one => [one.name, one])))
  }

  /** A screen that lags behind the sender previews a draft after its commit, and draws ids. */
  onDrawn(call: Call): void {
    if (this.committed.has(call)) this.onCommitted([call])
  }

  /** `refusalOf` returns this from now on. */
  reject(calls: readonly Call[], refusal: Refusal): void {
    for (const call of calls) this.rejected.set(call, refusal)
  }

  /** Call it when a preview has read the draft's document. @throws ABSENT if it is another one. */
  assertCreated(call: Call): void {
    for (const id of call.creators) {
      const creator = this.host.calls.get(id)
      if (this.hasFailed(id) || creator?.created === null)
        throw absent('the draft that creates its document fails').cause
      const target = this.documents.targetOf(call)
      if (target === undefined || creator?.created?.has(target.name) !== false) continue
      // A put would bring back a document whose generated id is lost.
      if (!parseBuiltIn(creator.mutator) && creator.defaults.some(value => value === target.id))
        throw withLostId(target).cause
    }
  }

  refusalOf({ id }: Pick<StoredDraft, 'id'>, mayHaveRun: boolean): Refusal | undefined {
    const call = this.host.calls.get(id)
    // A tab of 0.4 sends a draft whatever has become of the earlier ones.
    if (call === undefined || mayHaveRun) return undefined
    if (call.creators.some(one => this.hasFailed(one))) return withoutCreator()
    const [doubted] = [...this.lookups.values()].flatMap(ids => this.namedBy(call, ids))
    return this.rejected.get(call) ?? this.refusalFor(call, this.lost) ?? (doubted && withLostId(doubted))
  }

  /** Whether the argument of a new draft has an id that is lost, or is being looked up. */
  namesLostId(argument: unknown): boolean {
    const known = [this.lost, ...this.lookups.values()].filter(ids => ids.size > 0)
    return known.length > 0 && [...leavesOf(argument)].some(name => known.some(ids => ids.has(name)))
  }

  async untilSettled(): Promise<void> {
    do {
      await this.creators.settled
      for (const lookup of this.lookups.keys()) await lookup
    } while (this.creators.unsettled.size > 0)
  }

  gate(inFlight: readonly StoredDraft[], canRecall: boolean): (draft: StoredDraft) => boolean {
    const shown = new Map<unknown, ShownId>()
    const ahead = new Set<string>()
    const pass = (call: Call | undefined): true => {
      if (call === undefined) return true
      ahead.add(call.id)
      for (const one of this.shownBy(call)) shown.set(one.name, one)
      return true
    }
    for (const { id } of inFlight) pass(this.host.calls.get(id))
    return ({ id }) => {
      const call = this.host.calls.get(id)
      if (call === undefined || ahead.size === 0) return pass(call)
      if (!canRecall && (call.creators.some(one => ahead.has(one)) || this.creators.unsettled.has(call))) return false
      const target = this.documents.targetOf(call)
      // An update fails by itself if its document is absent.
      const isChecked = ({ collection, value, parts }: ShownId): boolean =>
        parts === undefined &&
        target?.write === 'update' &&
        target.collection === collection &&
        target.id === value &&
        isDistinct(value)
      return this.namedBy(call, shown).every(isChecked) && pass(call)
    }
  }

  async dependentsOf(decisions: readonly Decision[], sent: number): Promise<Dependent[]> {
    const { calls } = this.host
    const failed = new Map<string | undefined, Refusal | undefined>()
    const committed: Call[] = []
    for (const { draft, outcome } of decisions) {
      if ('reason' in outcome) failed.set(draft.id, isShared(outcome) ? outcome : undefined)
      else if (calls.has(draft.id)) committed.push(calls.get(draft.id)!)
    }
    const lost = await this.lostBy(committed)
    if (failed.size === 0 && lost.size === 0) return []
    await this.untilSettled()
    const last = decisions.at(-1)!.draft.serial
    return this.host.undecided().flatMap(call => {
      const { stored: draft } = call
      if (draft === undefined) return []
      const creator = call.creators.find(id => failed.has(id))
      const named = this.refusalFor(call, lost)
      const own = draft.serial > sent ? named : undefined
      const outcome = failed.has(creator) ? (failed.get(creator) ?? withoutCreator()) : own
      if (outcome === undefined || draft.serial <= last) return []
      failed.set(call.id, failed.get(creator))
      return [{ draft, outcome }]
    })
  }

  /** Finds and remembers the ids that these commits lack. @throws The errors of the core. */
  private async lostBy(committed: readonly Call[]): Promise<ReadonlyMap<unknown, ShownId>> {
    for (const call of committed) this.committed.add(call)
    let shown = committed.flatMap(call => this.shownBy(call))
    if (shown.length > 0 && !this.documents.hasCopy) {
      // A guest has to ask its host, and derived ids are seldom lost.
      const byName = new Map(shown.map(one => [one.name, one]))
      const named = new Set(this.host.undecided().flatMap(call => this.namedBy(call, byName)))
      shown = shown.filter(one => named.has(one) || this.isDrawnAgain(one))
    }
    return this.lostAmong(shown)
  }

  private async lostAmong(shown: readonly ShownId[]): Promise<ReadonlyMap<unknown, ShownId>> {
    const lost = shown.length === 0 ? [] : await this.ids.lostAmong(shown)
    // An id that has moved is on the screen again, with its new document.
    for (const one of lost) if (isDistinct(one.value) && one.parts === undefined) trim(this.lost.set(one.name, one))
    return new Map(lost.map(one => [one.name, one]))
  }

  private shownBy(call: Call): ShownId[] {
    return this.ids.of(call, this.host.elsewhere?.assignsByPosition?.() === true)
  }

  private hasFailed(id: string): boolean {
    return this.failed.has(id) || this.host.calls.get(id)?.state === 'refused'
  }

  private isDrawnAgain({ value }: ShownId): boolean {
    return this.host.elsewhere?.isSharedId?.(value) === false
  }

  private namedBy(call: Call, ids: ReadonlyMap<unknown, ShownId>): ShownId[] {
    return ids.size === 0 ? [] : [...this.ids.namesIn(call)].flatMap(name => ids.get(name) ?? [])
  }

  private refusalFor(call: Call, lost: ReadonlyMap<unknown, ShownId>): Refusal | undefined {
    const [named] = this.namedBy(call, lost)
    if (named !== undefined && this.isDrawnAgain(named) && !this.reported.has(named.collection)) {
      this.reported.add(named.collection)
      const message = `the host draws the ids in "${named.collection}" again, so later drafts cannot name them; pass such an id to its mutator as an argument`
      this.host.onEvent?.({ type: 'error', error: new HarmonyError('ABSENT', message) })
    }
    return named && withLostId(named)
  }
}

/** Whether it is true of the dependents, too. Those may have been committed with their creator. */
const isShared = ({ cause, isOfOutbox }: Refusal): boolean =>
  isOfOutbox === true || isHarmonyError(cause, 'COMMIT_UNKNOWN')

function trim<K>(all: Set<K> | Map<K, unknown>): void {
  if (all.size > rememberedMax) all.delete(all.keys().next().value!)
}
