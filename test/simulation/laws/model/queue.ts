/** Drafts that were pending meet the newest documents. This adds the causes that only they have. */
import type { Release } from './app.ts'
import { isOperator } from './change.ts'
import { type Call, Defaults, nextId, type State, type Verdict, verdictOn } from './collection.ts'
import { namesOf } from './query.ts'
import { contains, isEqual, isFields, isGenerated, known, Unknown } from './values.ts'
import { codesOf, type Doubt, Refusal } from './verdict.ts'

export interface Pending {
  readonly call: Call
  readonly isMutator: boolean
  readonly defaults: Defaults
  /** The screen before the call. */
  readonly screen: State
}

export interface Journey {
  /** The release whose `convertDocument` the drafts cross. */
  readonly release: Release | undefined
  /** Whether a live query has shown the drafts. */
  readonly isWatched: boolean
  /** Whether a mutator may generate other defaults than it has shown. */
  readonly regenerates: boolean
  /** Whether another user has written since the drafts were made. */
  readonly hasRival: boolean
}

function idOf(call: Call, state: State): unknown {
  if (call.method === 'insertNext') return nextId(state)
  return 'document' in call ? call.document.id : 'id' in call ? call.id : undefined
}

/** A device may assume that a mutator creates each id in its argument, and one that it tried. */
export function mayCreate(earlier: readonly Pending[], call: Call, screen: State): boolean {
  const id = idOf(call, screen)
  const names = (one: Pending) => contains([one.call, idOf(one.call, one.screen)], part => part === id)
  return id !== undefined && earlier.some(one => one.isMutator && names(one))
}

/** Whether a mutator passes or queries a field that the release changes. */
function isHitBy({ kind, path, partner }: Release, { call, screen }: Pending): boolean {
  const fields = 'change' in call ? call.change : 'document' in call ? call.document : {}
  const names = [...Object.keys(fields), ...('query' in call ? namesOf(screen.app, call.query) : [])]
  const topOf = (name: string): string => name.split('.')[0]!
  return kind !== 'new default' && names.map(topOf).some(name => name === topOf(path) || name === partner?.name)
}

/** A function of the whole document cannot convert such a draft. */
const changesStored = (state: State, { call, isMutator }: Pending): boolean =>
  !isMutator && ['update', 'put', 'upsert'].includes(call.method) && state.documents.has(idOf(call, state) as string)

export class Queue {
  private readonly journey: Journey
  /** The ids of documents whose creation was refused, or has taken another id. */
  private readonly lost = new Map<unknown, 'refused' | 'moved'>()
  /** Whether a run has generated defaults, and not the call. */
  private hasGenerated = false
  /** Whether a draft was refused, or has committed although its author's schema refuses it. */
  private hasDiverged = false
  private readonly refused: Pending[] = []
  private hasMutator = false

  constructor(journey: Journey) {
    this.journey = journey
  }

  /** Call it for each draft, in their order. The state has the schema of the draft's author. */
  next(state: State, draft: Pending, wasRefused: boolean): Verdict {
    const verdict = this.verdictOn(state, draft)
    const { call, screen } = draft
    const shownId = idOf(call, screen)
    if (wasRefused) this.refused.push(draft)
    this.hasDiverged ||= wasRefused || verdictOn(state, call) instanceof Refusal
    this.hasGenerated ||= draft.isMutator
    this.hasMutator ||= draft.isMutator
    // The screen still has the document that has moved.
    if (wasRefused && 'document' in call) this.lost.set(shownId, this.lost.get(shownId) ?? 'refused')
    else if (shownId !== idOf(call, state)) this.lost.set(shownId, 'moved')
    else if ('document' in call && this.lost.has(shownId)) this.lost.set(shownId, 'refused')
    // Without a screen, the first preview may come after the other user's write.
    if (wasRefused && call.method === 'insertNext' && this.journey.hasRival && !this.journey.isWatched)
      this.lost.set(nextId(state), 'refused')
    return verdict
  }

  /** A mutator may write another document than shown, which gets its own ids (D22, D23). */
  private namesUnstoredId(state: State, { call, screen }: Pending): boolean {
    const has = ({ documents }: State, text: string) =>
      contains([...documents.values()], part => part instanceof Unknown && known(part) === text)
    return this.hasGenerated && contains(call, one => typeof one === 'string' && has(screen, one) && !has(state, one))
  }

  /** The edit is meant for the user's own document, which was never stored (D24). */
  private meetsForeignDocument({ documents }: State, { call, screen }: Pending): boolean {
    const id = idOf(call, screen) as string
    const isCreator = (one: Pending): boolean =>
      one.call.method === 'insert' && one.call.document.id === id && !one.screen.documents.has(id)
    return this.journey.hasRival && documents.has(id) && this.refused.some(isCreator)
  }

  private verdictOn(state: State, draft: Pending): Verdict {
    const [{ release, isWatched, regenerates, hasRival }, { call, isMutator, screen }] = [this.journey, draft]
    const loss = isMutator || call.method === 'insert' ? undefined : this.lost.get(idOf(call, screen))
    if (loss === 'moved' && isWatched && screen.documents.has(idOf(call, screen) as string))
      return new Refusal('the mutator has created another id', ['ABSENT'])
    const hasOtherBase = hasRival || this.hasDiverged
    const doubts: Doubt[] = loss === 'moved' ? ['the mutator has created another id'] : []
    if (loss === 'refused' && this.meetsForeignDocument(state, draft))
      doubts.push('another user has taken the id of a refused insert')
    if (
      loss !== undefined ||
      this.namesUnstoredId(state, draft) ||
      (!isMutator && mayCreate(this.refused, call, screen)) ||
      (this.hasGenerated && regenerates && contains(call, isGenerated))
    )
      doubts.push('a draft builds on one that has ended otherwise than shown')
    const former = release?.kind === 'rename' ? [release.field, release.partner ?? release.field] : []
    if (isMutator && contains(call, part => isFields(part) && former.some(({ name }) => name in part)))
      doubts.unshift('a mutator passes a field under its former name')
    if (release && changesStored(state, draft)) {
      const codes = doubts.length > 0 ? codesOf(doubts) : undefined
      return new Refusal('a change of a stored document crosses convertDocument', codes)
    }
    if (release && isMutator && isHitBy(release, draft)) doubts.push('a mutator names a field that the release changes')
    if (regenerates && draft.defaults.forgetThoseOfRun()) this.hasGenerated = true
    // The argument of a mutator is not migrated.
    const takes = release?.kind === 'number to text' ? 'a text' : release?.isConditional ? 'no value' : undefined
    const later = isMutator && release ? ({ field: release.field, takes } as const) : undefined
    const verdict = verdictOn(state, call, isMutator && regenerates ? new Defaults() : draft.defaults, later)
    if (verdict instanceof Refusal) {
      // The database may meet this cause before the one that the model has met.
      if (later && contains(call, part => isOperator(part) && part.$ === 'arrayRemove'))
        doubts.push('a pending arrayRemove finds nothing')
      return doubts.length > 0 ? new Refusal(verdict.cause, [...verdict.codes, ...codesOf(doubts)]) : verdict
    }
    if (verdict.absent.length > 0) {
      const shown = verdictOn(screen, call, draft.defaults)
      const wasShown = !(shown instanceof Refusal) && shown.absent.length < verdict.absent.length
      if (wasShown && !hasOtherBase && !isMutator)
        return new Refusal('an element to remove was stored otherwise than shown', ['VALIDATION', 'ABSENT'])
      // The screen may have had the element, although it has refused the removal.
      const isOnScreen = (one: unknown) =>
        isFields(one) && contains(screen.documents.get(idOf(call, screen) as string), part => isEqual(part, one))
      const wasOffered = shown instanceof Refusal && !isMutator && verdict.absent.some(isOnScreen)
      // What `db.draft` has passed is stored as it was shown.
      const mayDiffer = this.hasMutator || contains(verdict.absent, isGenerated)
      if (later || ((wasShown || wasOffered) && mayDiffer)) doubts.unshift('a pending arrayRemove finds nothing')
    }
    return { ...verdict, doubts: [...doubts, ...verdict.doubts] }
  }
}
