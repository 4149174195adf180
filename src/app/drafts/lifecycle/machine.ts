/**
 * Tracks the phase of each draft (an optimistic write) in one tab, and decides when it may be sent.
 *
 * Drafts must take effect once and in order, although tabs close and answers get lost. So all tabs
 * share a durable queue, the *outbox*, which numbers the drafts with *serials*. The tab with the
 * outbox lock sends, in the serials' order. For example, Ada edits a note offline in tab A, where
 * the draft is `storing`, then `queued`. Back online, tab B has the lock, sends the draft, and
 * announces the commit. In A, it goes from `queued` straight to `committed`.
 *
 * `step` does no I/O: `../driver.ts` performs its effects. A draft's *base* is its document as this
 * device had it, and its *creator* is the waiting draft that creates that document. An *opening* is
 * one open database. An id is *lost* if a preview has shown it, but the commit has not stored it.
 *
 *   phase      meaning                                               next
 *   storing    it waits for the disk, or for Blobs to be read        queued, refused
 *   queued     it waits in the outbox; `gate` says for what          sent, or decided elsewhere
 *   sent       this tab waits for its outcome                        answered; queued without one
 *   answered   its dependents are refused, then its outcome stored   committed, refused, queued
 *   unheard    another tab has decided it, and has not said how yet  committed, refused, missing
 *   missing    it left the outbox, and no message came               committed, refused
 *   committed  it is listed until live results show its commit
 *   refused    it is listed until it is dismissed
 *
 * Why is a draft not being sent? No draft overtakes another, so look at the first queued one:
 *
 *   status            cause                                          ends when
 *   held: closed      this database is closed                        it is opened again
 *     away            the database is not in the drafts' room, or    it has joined the others there
 *                     is still alone in it
 *     unknown         this tab lacks its mutator, or its key (D7)    another tab sends it
 *     unconfirmed     its tab may yet refuse it (D25), or holds it   that tab has decided, or ends
 *     offline         no quorum, no host, or data are missing        the cluster can write
 *     paused          this tab wants the lock for other work         that work is done
 *     behind          it needs a draft that another tab has decided  this tab knows the outcome
 *     query           an earlier direct write may touch its document that write ends (K31, K33)
 *     author          another tab has made this draft (D31)          that tab sends it, or 3 s pass
 *     creator         the host could not be told to skip it (D24)    its creator is decided
 *                     or to return it for another `from` (D42)       its predecessor is decided
 *     generated id    it names an id that may get lost (D23)         that id's draft is decided
 *   recording         it depends on a read of this device's copy     that read ends
 *   doomed            an earlier outcome refuses it                  its refusal is stored
 *   ready             another tab has the outbox lock                that tab has no more to send
 *                     the window is full: it is one draft after a    an answer comes
 *                     failure
 *                     the window of a guest's field is full (D45)    an answer comes
 *                     its last attempt has failed, as by a rate      a retry succeeds; they are at
 *                     limit, a full room, a failing outbox or        most 30 s apart
 *                     another user's login                           (`../send/sender.ts`)
 *                     this tab's schema is too old for it (D29)      a newer tab sends it
 *
 * D18  A draft is kept only when its base is. A draft stores its base unless that follows from the
 *      waiting drafts before it, and a draft that leaves passes its base on to the next one.
 * D23  A draft that names an id which the commit of an earlier draft has not stored is refused. The
 *      device reads the documents after that commit, so this holds for hosts of any release.
 * D24  A built-in draft is refused if its creator is refused or withdrawn, and is not shown while
 *      its creator fails. Its id may be that of another user's document by now. The outbox stores
 *      the refusals of dependents first, so that no crash lets one run.
 * D25  A draft that another tab has stored under its lock is not sent until that lock is released.
 * D30  A built-in draft is refused if the commit of its creator has inserted another document in
 *      the place of the previewed one (`predictions.ts`).
 * D31  Without a host, the handle that has made a draft runs it, because it may have newer code or
 *      schemas. Any other one may if the draft has been next for some time: the author may be
 *      frozen.
 *
 * Perhaps only the tab that makes a draft has shown a lost id that the draft names. So it stores
 * such a draft under a lock, which it releases once its *veto*, a refusal for that reason, is ruled
 * out or stored. The same lock keeps other tabs from sending a draft that waits for a direct write.
 */

import { assert, unreachable } from '../../../base/assert.ts'
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { partitionPoint } from '../../../base/search.ts'
import type { DocumentRef } from '../../../kv/database/layers/collection-layer.ts'
import { hasPassed } from '../../../kv/rows/serial-gaps.ts'
import { roomDigitsOf } from '../format/draft-id.ts'
import type { StoredDraft } from '../outbox/outbox.ts'
import { Ordered, serialOf } from './ordered.ts'
import { isDisplaced } from './predictions.ts'
import type {
  Commit,
  Decision,
  Effect,
  Hold,
  Input,
  Lifecycle,
  Outcome,
  QueryWrite,
  Refusal,
  ShownId,
  State,
  Target,
  Trace,
} from './state.ts'
import { anyMutator } from './state.ts'

export type Status =
  | { readonly type: 'ready' | 'recording' }
  | { readonly type: 'held'; readonly hold: Hold }
  | { readonly type: 'doomed'; readonly refusal: Refusal }

/** What the sender knows of the drafts before the next one. */
export interface Ahead {
  readonly inFlight: readonly StoredDraft[]
  /** The drafts up to this serial may have run. */
  readonly attempted: number
  /** After a refusal, the channel can have the drafts behind it come back without a run. */
  readonly canRecall: boolean
}

type View<D extends Lifecycle = Lifecycle> = Readonly<State<D>>

/** Limits the remembered outcomes and lost ids, which an open form or another tab may still use. */
const rememberedMax = 10_000

export const absent = (reason: string): Refusal => ({ reason, cause: new HarmonyError('ABSENT', reason) })
const withoutCreator = (): Refusal => absent('it has no document: the draft that creates it was refused or withdrawn')
export const withLostId = ({ collection }: DocumentRef): Refusal =>
  absent(`it names an id in "${collection}" that an earlier draft has shown, and has not stored`)
export const displaced = (): Refusal =>
  absent(
    'it has no document: the mutator that creates it has taken another id than the one that was shown; pass that mutator a random id, or make this edit in a mutator',
  )
export const withdrawal: Refusal = { reason: 'it was withdrawn', cause: undefined, code: 'ABORTED' }

export const isDecided = ({ phase }: Lifecycle): boolean => phase.type === 'committed' || phase.type === 'refused'

/** No draft can be sent until the cluster changes. */
export const isCutOff = ({ reach }: View): boolean => reach === 'nowhere' || reach === 'away'

export const hasFailed = (state: View, id: string): boolean =>
  state.past.get(id) === 'failed' || state.drafts.get(id)?.phase.type === 'refused'

export const namedBy = <T>(draft: Lifecycle, byName: ReadonlyMap<unknown, T>): T[] =>
  byName.size === 0 ? [] : [...draft.names].flatMap(name => byName.get(name) ?? [])

/** A mutator may touch other collections at its commit than in its preview. */
export function mayTouch(
  { isOfApp, isSendable, target }: Lifecycle,
  { space, collection, document }: QueryWrite,
): boolean {
  if (collection === undefined) return isOfApp || space === ''
  if (document !== undefined && document !== anyMutator) return target?.name === document
  return isOfApp ? isSendable : document === undefined && space === '' && target?.collection === collection
}

/** Returns the status of each next draft. One that is ready counts as in flight from then on. */
export function gate(state: View, { inFlight, attempted, canRecall }: Ahead): (next: StoredDraft) => Status {
  const ahead = new Set<string>()
  const shown = new Map<unknown, ShownId>()
  const pass = (id: string): Status => {
    ahead.add(id)
    for (const one of state.drafts.get(id)?.shownIds ?? []) shown.set(one.name, one)
    return { type: 'ready' }
  }
  for (const { id } of inFlight) pass(id)
  return ({ id, serial }) => {
    const draft = state.drafts.get(id)
    const hold = draft && holdOf(state, draft)
    if (draft === undefined || hold !== undefined) return { type: 'held', hold: hold ?? 'closed' }
    // A draft that was sent may have committed, whatever has become of the earlier ones.
    const refusal = serial <= attempted ? undefined : doomOf(state, draft)
    if (refusal !== undefined) return state.unsettled > 0 ? { type: 'recording' } : { type: 'doomed', refusal }
    if (ahead.size > 0 && !canRecall) {
      if (draft.creator === 'likely') return { type: 'recording' }
      if (neededBy(draft).some(one => ahead.has(one))) return { type: 'held', hold: 'creator' }
    }
    const isSafe = namedBy(draft, shown).every(one => failsWithout(draft, one))
    return isSafe ? pass(id) : { type: 'held', hold: 'generated id' }
  }
}

/** The ids of the drafts on whose outcomes it depends (D24, D42). */
const neededBy = ({ creators, predecessors }: Lifecycle): readonly string[] =>
  predecessors === undefined ? creators : [...creators, ...predecessors]

const namesRoom = ({ id }: Lifecycle): boolean => roomDigitsOf(id) !== ''

/** What holds the draft whether others are in flight or not. */
export function holdOf(state: View, draft: Lifecycle): Hold | undefined {
  const opening = draft.stored?.opening
  if (state.database === 'closed') return 'closed'
  if (state.reach === 'away') return 'away'
  if (!draft.isSendable) return 'unknown'
  if (opening !== undefined && !draft.isOwn && state.openings.get(opening) !== 'released') return 'unconfirmed'
  if (state.reach === 'nowhere') return 'offline'
  // A draft without a room is meant for the local data. It must not wait, even behind another one.
  if (state.reach === 'seeking' && namesRoom(draft) && namesRoom(state.undecided.all.at(-1) ?? draft)) return 'offline'
  if (state.pauses > 0) return 'paused'
  if (isBehind(state, draft)) return 'behind'
  // D13: a database that closes waits neither for a write by query, nor for an author.
  const isOpen = state.database === 'open'
  if (draft.after.some(query => state.queries.has(query) && (isOpen || query.document !== undefined))) return 'query'
  return draft.runner === 'any' || !isOpen ? undefined : 'author'
}

/** The outbox lock may come before the messages of its last holder, which may refuse the draft. */
function isBehind({ unclear }: View, draft: Lifecycle): boolean {
  for (const one of unclear) {
    if (!isDecided(one) && neededBy(draft).includes(one.id)) return true
    if (one.shownIds.some(id => id.isDrawnAgain && draft.names.has(id.name))) return true
  }
  return false
}

/** The creators and predecessors of which only the outbox can tell whether they have failed. */
export const unknownCreators = (state: View, drafts: readonly StoredDraft[]): Set<string> =>
  new Set(
    drafts
      .flatMap(({ id }) => state.drafts.get(id) ?? [])
      .flatMap(neededBy)
      .filter(id => state.drafts.get(id)?.stored === undefined && !state.past.has(id)),
  )

/** Why the outcomes so far refuse the draft. That is only likely while `unsettled` is above 0. */
function doomOf(state: View, draft: Lifecycle): Refusal | undefined {
  if (draft.phase.type === 'refused') return draft.phase.outcome
  if (draft.creators.some(id => hasFailed(state, id))) return withoutCreator()
  if (isMispredicted(draft, id => outcomeOf(state, id))) return displaced()
  const [lost] = namedBy(draft, state.lostIds)
  return draft.veto?.refusal ?? (lost && withLostId(lost.id))
}

function outcomeOf(state: View, id: string): Outcome | undefined {
  const [phase, past] = [state.drafts.get(id)?.phase, state.past.get(id)]
  return phase?.type === 'committed' ? phase.outcome : past === 'failed' ? undefined : past
}

function isMispredicted({ prediction }: Lifecycle, outcomeOf: (id: string) => Outcome | undefined): boolean {
  const outcome = prediction && outcomeOf(prediction.creator)
  return outcome !== undefined && 'version' in outcome && isDisplaced(prediction!, outcome.inserted)
}

/** False if `dependentsOf` would find none. Most commits then need not wait for any read. */
export const mayHaveDependents = (state: View, decisions: readonly Decision[]): boolean =>
  decisions.some(({ outcome }) => 'reason' in outcome || (outcome.inserted !== undefined && state.documents.size > 0))

/** Such a draft commits whether its document exists or not. */
export const isPutOrUpsert = ({ write }: Target): boolean => write === 'put' || write === 'upsert'

/** An update fails by itself if its document is absent. */
const failsWithout = ({ target }: Lifecycle, { collection, value, isUnique }: ShownId): boolean =>
  isUnique && target?.write === 'update' && target.collection === collection && target.id === value

/**
 * The later drafts that these outcomes refuse.
 * @param lost The ids that the commits among them have not stored.
 * @param sent No draft after this serial has left.
 */
export function dependentsOf(
  state: View,
  decisions: readonly Decision[],
  lost: readonly ShownId[],
  sent: number,
): Decision<Refusal>[] {
  assert(state.unsettled === 0, 'D24: a draft is refused only with a creator that was checked')
  const failed = new Map<string | undefined, Refusal | undefined>()
  for (const { draft, outcome } of decisions)
    if ('reason' in outcome) failed.set(draft.id, isShared(outcome) ? outcome : undefined)
  const lostIds = new Map(lost.map(one => [one.name, one]))
  const outcomes = new Map(decisions.map(({ draft, outcome }) => [draft.id, outcome]))
  const last = decisions.at(-1)!.draft.serial
  const { all } = state.undecided
  return all.slice(partitionPoint(all, draft => serialOf(draft) <= last)).flatMap(draft => {
    const { stored } = draft
    if (stored === undefined) return []
    const creator = draft.creators.find(id => failed.has(id))
    const [named] = stored.serial > sent ? namedBy(draft, lostIds) : []
    const own = isMispredicted(draft, id => outcomes.get(id)) ? displaced() : named && withLostId(named)
    const outcome = creator === undefined ? own : (failed.get(creator) ?? withoutCreator())
    if (outcome === undefined) return []
    failed.set(draft.id, failed.get(creator))
    return [{ draft: stored, outcome }]
  })
}

/** Whether a refusal also holds for dependents, which may have committed with their creator. */
const isShared = ({ cause, isOfOutbox }: Refusal): boolean =>
  isOfOutbox === true || isHarmonyError(cause, 'COMMIT_UNKNOWN')

/** Changes the state in place, because the drafts are too many to copy. */
export function step<D extends Lifecycle>(state: State<D>, input: Input<D>): Effect<D>[] {
  const turn = new Turn(state)
  turn.record(input)
  turn.settle()
  assert(state.listed.size === state.drafts.size && state.unsettled >= 0, 'the indexes follow the drafts')
  return turn.effects
}

class Turn<D extends Lifecycle> {
  readonly effects: Effect<D>[] = []
  private readonly state: State<D>

  constructor(state: State<D>) {
    this.state = state
  }

  record(input: Input<D>): void {
    const { state, effects } = this
    switch (input.type) {
      case 'made':
        return this.onMade(input.draft)
      case 'read':
      case 'heard':
        return this.onFound(input.draft, input.stored, input.type)
      case 'not stored':
        return this.refuse(input.draft, input.refusal)
      case 'base recorded':
      case 'creator checked':
      case 'creator recorded':
        for (const draft of input.drafts) this.onRecorded(draft, input.type)
        return
      case 'drawn':
        return this.lookUp([input.draft])
      case 'looked up':
        return this.onLookedUp(input.lost, input.asked)
      case 'stalled':
        return this.onStalled(state.drafts.get(input.id))
      case 'author late':
        return this.onAuthorLate(input.draft)
      case 'sent':
        for (const stored of input.drafts) this.onSent(stored, input.attempted)
        return
      case 'returned':
        for (const { id } of input.drafts) this.move(id, { type: 'queued' })
        return
      case 'answered':
        for (const { draft, outcome } of input.decisions) this.move(draft.id, { type: 'answered', outcome })
        return
      case 'decided':
        return this.onDecided(input.decisions)
      case 'committed elsewhere':
        return this.commit(input.commits, false)
      case 'shown':
        return this.onShown(input.drafts)
      case 'dropped':
        return this.drop(input.id, input.heir === undefined ? undefined : state.drafts.get(input.heir))
      case 'not found':
        return this.onNotFound(input.drafts.filter(({ phase }) => phase.type === 'queued'))
      case 'news late':
        return this.onNewsLate(input.drafts.filter(({ phase }) => phase.type === 'unheard'))
      case 'missed':
        return this.onMissed(input.drafts)
      case 'traced':
        return this.onTraced(input.drafts, input.found)
      case 'veto stored':
        for (const draft of input.drafts) state.suspects.delete(draft)
        return
      case 'veto failed':
        for (const draft of input.drafts) draft.veto = { ...draft.veto!, write: 'failed' }
        if (state.database !== 'closed') effects.push({ type: 'retry vetoes', drafts: input.drafts })
        return
      case 'veto due':
        return this.retryVetoes(input.drafts)
      case 'opening released':
        return void state.openings.set(input.name, 'released')
      case 'opening failed':
        return void state.openings.delete(input.name)
      case 'query began':
        return void state.queries.add(input.query)
      case 'query ended':
        if (state.queries.delete(input.query) && state.hasLock) effects.push({ type: 'wake' })
        return
      case 'query passed':
        input.draft.after = input.draft.after.filter(query => query !== input.query)
        return void (state.hasLock && effects.push({ type: 'wake' }))
      case 'reach':
        state.reach = input.reach
        return
      case 'pause':
        return void state.pauses++
      case 'resume':
        state.pauses--
        return void effects.push({ type: 'wake' })
      case 'closing':
        state.database = 'closing'
        return
      case 'closed':
        state.database = 'closed'
        return this.retryVetoes(state.suspects)
      case 'cleared':
        for (const draft of state.undecided.all) this.leave(draft)
        for (const draft of state.listed.all) this.unlist(draft)
        return
      default:
        unreachable(input)
    }
  }

  /** Decides which drafts in `suspects` need a veto, and releases the lock after the last one. */
  settle(): void {
    const { state, effects } = this
    const due: D[] = []
    for (const draft of state.suspects) {
      if (draft.phase.type === 'storing') break
      if (draft.veto === undefined && state.unsettled === 0) {
        const refusal = doomOf(state, draft)
        if (refusal === undefined) state.suspects.delete(draft)
        else draft.veto = { refusal, write: 'due' }
      }
      if (draft.veto?.write !== 'due') continue
      draft.veto = { ...draft.veto, write: 'running' }
      due.push(draft)
    }
    if (due.length > 0) effects.push({ type: 'store vetoes', drafts: due })
    if (!state.hasLock || state.suspects.size > 0 || state.queries.size > 0) return
    state.hasLock = false
    effects.push({ type: 'unlock' })
  }

  private onMade(draft: D): void {
    const { queries, lostIds, suspects } = this.state
    if (queries.size > 0) draft.after = [...queries].filter(query => mayTouch(draft, query))
    if (namedBy(draft, lostIds).length > 0) suspects.add(draft)
    if (draft.after.length > 0 || suspects.has(draft)) this.lock()
    this.list(draft)
  }

  private lock(): void {
    if (!this.state.hasLock) this.effects.push({ type: 'lock' })
    this.state.hasLock = true
  }

  private retryVetoes(drafts: Iterable<D>): void {
    for (const draft of drafts) if (draft.veto?.write === 'failed') draft.veto = { ...draft.veto, write: 'due' }
  }

  private onFound(draft: D, stored: StoredDraft, how: 'read' | 'heard'): void {
    const { state, effects } = this
    const { id, serial, reason, code } = stored
    const refusal = reason === undefined ? undefined : { reason, code, cause: undefined }
    if (state.drafts.has(id) || draft.isOwn) {
      // The sender may find a draft before `add` of the outbox has returned it.
      if (serial > (draft.stored?.serial ?? 0)) this.onNumbered(draft, stored)
      return refusal && this.refuse(draft, refusal)
    }
    const isOutdated = state.past.has(id) || (refusal === undefined && serial <= state.seenUpTo)
    if (state.database === 'closed' || (how === 'heard' && isOutdated)) return
    draft.stored = stored
    draft.phase = refusal === undefined ? { type: 'queued' } : { type: 'refused', outcome: refusal }
    this.list(draft)
    if (refusal !== undefined) effects.push({ type: 'refused', draft, refusal, isNews: false })
  }

  private onNumbered(draft: D, stored: StoredDraft): void {
    draft.stored = stored
    if (this.state.drafts.has(draft.id)) this.index(draft)
    this.effects.push({ type: 'numbered', draft })
    this.keep(draft)
    if (draft.phase.type !== 'storing') return
    draft.phase = { type: 'queued' }
    // The draft may depend on one that was decided before this one was stored.
    if (doomOf(this.state, draft) !== undefined) this.state.suspects.add(draft)
  }

  private onRecorded(draft: D, what: 'base recorded' | 'creator checked' | 'creator recorded'): void {
    if (what === 'base recorded') draft.base = 'recorded'
    else {
      if (draft.creator === 'likely') this.state.unsettled--
      draft.creator = what === 'creator checked' ? 'checked' : 'recorded'
    }
    this.keep(draft)
  }

  /** Reports the draft as kept once it is stored and its base and creator are recorded (D18). */
  private keep(draft: D): void {
    if (draft.stored !== undefined && draft.base === 'recorded' && draft.creator === 'recorded')
      this.effects.push({ type: 'kept', draft })
  }

  private onStalled(draft: D | undefined): void {
    const { state, effects } = this
    const hold = draft && holdOf(state, draft)
    if (draft === undefined || hold === undefined) return
    effects.push({ type: 'held', draft, hold })
    if (hold === 'author' && draft.runner === 'author') {
      draft.runner = 'awaited'
      effects.push({ type: 'await author', draft })
    }
    const name = draft.stored!.opening
    if (hold !== 'unconfirmed' || name === undefined || state.openings.has(name)) return
    state.openings.set(name, 'awaited')
    effects.push({ type: 'await opening', name })
  }

  private onAuthorLate(draft: D): void {
    const { state } = this
    // The author could not send the draft while offline, so its time starts again.
    draft.runner = 'author'
    if (isDecided(draft) || isCutOff(state)) return
    for (const one of state.undecided.added) if (one.author?.handle === draft.author!.handle) one.runner = 'any'
    this.effects.push({ type: 'wake' })
  }

  private onSent({ id, serial }: StoredDraft, attempted: number): void {
    const { state } = this
    const draft = state.drafts.get(id)!
    if (serial > attempted) {
      assert(namedBy(draft, state.lostIds).length === 0, 'D23: a draft that names a lost id is not sent')
      assert(!draft.creators.some(one => hasFailed(state, one)), 'D24: a draft whose creator has failed is not sent')
      assert(draft.veto === undefined, 'a draft with a veto is not sent')
    }
    state.seenUpTo = Math.max(state.seenUpTo, serial)
    this.move(id, { type: 'sent' })
  }

  /** Another tab may have decided the draft, if this one was frozen while it was sending. */
  private move(id: string, phase: Lifecycle['phase']): void {
    const draft = this.state.drafts.get(id)
    if (draft === undefined || isDecided(draft) || this.state.unclear.has(draft)) return
    draft.phase = phase
    if (phase.type !== 'answered') this.effects.push({ type: 'sending', draft })
  }

  private onDecided(decisions: readonly Decision[]): void {
    const commits: (Commit & { id: string })[] = []
    for (const { draft: stored, outcome } of decisions) {
      const draft = this.state.drafts.get(stored.id)
      if ('version' in outcome) {
        assert(draft?.phase.type !== 'sent', 'D18: a draft has passed its base on before it leaves the outbox')
        commits.push({ ...outcome, id: stored.id })
      } else if (draft !== undefined) {
        this.commit(commits.splice(0), true)
        this.refuse(draft, outcome)
      }
    }
    this.commit(commits, true)
  }

  private commit(commits: readonly (Commit & { readonly id: string })[], isReadable: boolean): void {
    const { state } = this
    const drafts: D[] = []
    let version = ''
    for (const outcome of commits) {
      const draft = state.drafts.get(outcome.id)
      // The tab that sent the draft may be heard before the one that added it.
      if (draft === undefined) remember(state.past, outcome.id, outcome)
      else if (draft.phase.type === 'refused') this.unlist(draft)
      if (draft === undefined || isDecided(draft)) continue
      draft.phase = { type: 'committed', outcome, isReadable }
      if (!isReadable && draft.shownIds.some(id => id.isDrawnAgain)) state.unclear.add(draft)
      else this.clarify(draft)
      state.seenUpTo = Math.max(state.seenUpTo, draft.stored?.serial ?? 0)
      drafts.push(draft)
      if (outcome.version > version) version = outcome.version
    }
    if (drafts.length === 0) return
    // A successor may have been made after these were sent.
    this.passBasesOn(drafts)
    for (const draft of drafts) this.leave(draft)
    this.effects.push({ type: 'show', drafts, version, isReadable })
  }

  private onShown(drafts: readonly D[]): void {
    const ofOtherTabs: D[] = []
    for (const draft of drafts) {
      const { phase } = draft
      assert(phase.type === 'committed', 'only a commit is shown')
      if (!phase.isReadable) ofOtherTabs.push(draft)
      draft.phase = { ...phase, isReadable: true }
      const { version, inserted } = phase.outcome
      if (inserted !== undefined || draft.predecessors !== undefined)
        remember(this.state.past, draft.id, { version, inserted })
      this.unlist(draft)
    }
    this.lookUp(ofOtherTabs)
  }

  /**
   * The sender checks only the ids that it knows. Another tab, or a screen that lags behind it, may
   * have shown others. Derived ids are not looked up: later drafts may have deleted their documents
   * by now.
   */
  private lookUp(drafts: readonly D[]): void {
    const { state } = this
    const isReadable = ({ phase }: D): boolean =>
      phase.type === 'committed' ? phase.isReadable : phase.type === 'answered' && 'version' in phase.outcome
    const ids = drafts.filter(isReadable).flatMap(({ shownIds }) => shownIds.filter(one => one.isDrawnAgain))
    if (ids.length === 0) return
    for (const id of ids) if (!state.lostIds.has(id.name)) state.lostIds.set(id.name, { id, isSure: false })
    state.unsettled++
    this.effects.push({ type: 'look up', ids })
  }

  private onLookedUp(lost: readonly ShownId[], asked: readonly ShownId[] | undefined): void {
    const { state } = this
    if (asked !== undefined) state.unsettled--
    for (const { name } of asked ?? []) if (!state.lostIds.get(name)?.isSure) state.lostIds.delete(name)
    // An id that has moved is on the screen again, with its new document.
    for (const id of lost) if (id.isUnique) remember(state.lostIds, id.name, { id, isSure: true })
    if (lost.length === 0) return
    const byName = new Map(lost.map(id => [id.name, id]))
    for (const draft of state.undecided.added)
      for (const id of namedBy(draft, byName)) this.effects.push({ type: 'lost id named', id })
  }

  private refuse(draft: D, refusal: Refusal, heir?: D): void {
    if (isDecided(draft)) return
    const run = refusal === withdrawal && draft.target && this.state.documents.get(draft.target.name)?.drafts.all
    if (run) this.effects.push({ type: 'take base out', draft, run })
    else this.passBasesOn([draft])
    draft.phase = { type: 'refused', outcome: refusal }
    this.clarify(draft)
    this.effects.push({ type: 'refused', draft, refusal, isNews: refusal !== withdrawal, ...(heir && { heir }) })
    this.leave(draft)
  }

  private drop(id: string, heir?: D): void {
    const draft = this.state.drafts.get(id)
    if (draft?.phase.type === 'committed') return
    remember(this.state.past, id, 'failed')
    if (draft === undefined) return
    this.refuse(draft, withdrawal, heir)
    this.unlist(draft)
    if (draft.predecessors !== undefined) this.effects.push({ type: 'pass texts on', draft })
  }

  private loseTrack(drafts: readonly D[], type: 'unheard' | 'missing'): void {
    for (const draft of drafts) {
      draft.phase = { type }
      this.state.unclear.add(draft)
    }
  }

  private clarify(draft: D): void {
    if (this.state.unclear.delete(draft)) this.effects.push({ type: 'wake' })
  }

  /** Only the message has the result of a commit, so it is worth waiting for. */
  private onNotFound(drafts: readonly D[]): void {
    this.loseTrack(drafts, 'unheard')
    if (drafts.length > 0 && this.state.database === 'open') this.effects.push({ type: 'await news', drafts })
  }

  /** The tab that decided these drafts may have ended before announcing it. The read may fail. */
  private onNewsLate(drafts: readonly D[]): void {
    if (drafts.length > 0) this.effects.push({ type: 'read again' }, { type: 'await news', drafts })
  }

  private onMissed(gone: readonly D[]): void {
    for (const { id, phase } of gone) if (phase.type === 'refused') this.drop(id)
    const drafts = gone.filter(draft => !isDecided(draft) && draft.phase.type !== 'missing')
    this.loseTrack(drafts, 'missing')
    if (drafts.length > 0) this.effects.push({ type: 'trace', drafts, where: 'here', isRetry: false })
  }

  /** This tab's copy may have slept too, so only the room can say that a sent draft has failed. */
  private onTraced(asked: readonly D[], found: Trace | undefined): void {
    const drafts = asked.filter(({ phase }) => phase.type === 'missing')
    if (drafts.length === 0 || this.state.database !== 'open') return
    const isPassed = (draft: D): boolean => found?.version !== undefined && hasPassed(found, serialOf(draft))
    const others = drafts.filter(draft => !isPassed(draft))
    if (found === undefined || (found.where === 'here' && others.some(draft => serialOf(draft) <= found.attempted)))
      return void this.effects.push({ type: 'trace', drafts, where: 'room', isRetry: found === undefined })
    const commits = drafts.filter(isPassed).map(({ id }) => ({ id, version: found.version! }))
    this.commit(commits, false)
    for (const { id } of others) this.drop(id)
  }

  private passBasesOn(leaving: readonly D[]): void {
    for (const [run, drafts] of byDocument(this.state, leaving))
      this.effects.push({ type: 'pass base on', drafts, run })
  }

  private list(draft: D): void {
    const { state, effects } = this
    state.drafts.set(draft.id, draft)
    this.index(draft)
    if (isDecided(draft)) return
    if (draft.creator === 'likely') state.unsettled++
    this.follow(draft)
    effects.push({ type: 'listed', draft })
    for (const { id, isSure } of namedBy(draft, state.lostIds)) if (isSure) effects.push({ type: 'lost id named', id })
  }

  private unlist(draft: D): void {
    this.state.drafts.delete(draft.id)
    this.state.listed.delete(draft)
    this.clarify(draft)
  }

  /** Adds the draft to the indexes, or moves it to the place of its serial. */
  private index(draft: D): void {
    const { listed, undecided, ofApp, documents } = this.state
    const name = draft.target?.name
    listed.add(draft)
    if (isDecided(draft)) return
    undecided.add(draft)
    if (draft.isOfApp) ofApp.add(draft)
    if (name === undefined) return
    if (!documents.has(name)) documents.set(name, { drafts: new Ordered(), origin: undefined })
    documents.get(name)!.drafts.add(draft)
  }

  private leave(draft: D): void {
    const { undecided, ofApp, suspects, documents } = this.state
    const { target } = draft
    undecided.delete(draft)
    ofApp.delete(draft)
    suspects.delete(draft)
    this.effects.push({ type: 'left', draft })
    const document = target && documents.get(target.name)
    if (target === undefined || document === undefined) return
    document.drafts.delete(draft)
    if (document.drafts.size === 0) documents.delete(target.name)
    const isUndone = draft.phase.type === 'refused' && target.write !== 'update'
    if (isUndone || document.origin?.draft === draft) document.origin = undefined
    // Without an earlier delete, an earlier insert is the origin again.
    if (isUndone) for (const other of document.drafts.added) this.follow(other)
  }

  /** Makes the draft the origin of its document, if it deletes that or may create it. */
  private follow(draft: D): void {
    if (draft.target === undefined || draft.target.write === 'update') return
    const { name, write } = draft.target
    const document = this.state.documents.get(name)!
    const before = document.origin
    const isThere = before !== undefined && before.write !== 'delete' && before.draft.wouldBeRefused === undefined
    if (isThere && (write === 'insert' || write === 'upsert')) return
    if (draft.creators.length > 0 && isPutOrUpsert(draft.target)) return
    document.origin = { draft, write, isDeleted: write === 'delete' || before?.isDeleted === true }
  }
}

/** Groups built-in drafts. Each key has all undecided drafts of their document, in order. */
export function byDocument<D extends Lifecycle>(state: View<D>, drafts: Iterable<D>): Map<readonly D[], D[]> {
  const groups = new Map<readonly D[], D[]>()
  for (const draft of drafts) {
    const run = draft.target && state.documents.get(draft.target.name)?.drafts.all
    if (run === undefined) continue
    if (!groups.has(run)) groups.set(run, [])
    groups.get(run)!.push(draft)
  }
  return groups
}

function remember<K, V>(all: Map<K, V>, key: K, value: V): void {
  if (all.set(key, value).size > rememberedMax) all.delete(all.keys().next().value!)
}
