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
  /** The release whose migration the drafts cross. */
  readonly release: Release | undefined
  /** Whether a live query has shown the drafts. */
  readonly isWatched: boolean
  /** Whether a mutator may generate other defaults than it has shown. */
  readonly regenerates: boolean
  /** Whether another user has written since the drafts were made. */
  readonly hasRival: boolean
  /** A guest has a base only for the documents that it has read. */
  readonly mayLackBase: boolean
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

function isHitBy(release: Release, draft: Pending, hasOtherBase: boolean): boolean {
  const [{ kind, path, partner, isConditional }, { call, isMutator, screen }] = [release, draft]
  if (partner && path !== partner.name && isHitBy({ ...release, path: partner.name }, draft, hasOtherBase)) return true
  const topOf = (name: string): string => name.split('.')[0]!
  const top = topOf(path)
  const fields = 'change' in call ? call.change : 'document' in call ? call.document : {}
  const isDerived =
    isConditional || kind === 'number to text' || path !== top || screen.app.shape.variants !== undefined
  // `migrate` reads the tag to find the field of a variant, so that field derives from it, too.
  const readsTag = !kind.startsWith('new') && screen.app.shape.fields.every(({ name }) => name !== top)
  const namesSource = top in fields || (readsTag && 'kind' in fields)
  // One merged field may hide the other, whose place then stays unknown.
  if (partner && 'change' in call && namesSource) return true
  if (isDerived && hasOtherBase && 'change' in call && namesSource) return true
  if (!isMutator) return isOperator(fields[top]) && (kind !== 'new default' || path !== top)
  if (kind === 'new default') return false
  return top in fields || ('query' in call && namesOf(screen.app, call.query).map(topOf).includes(top))
}

/** `migrate` then passes on what the former document had under the new name, which nobody knows. */
const removesRenamed = ({ kind, path }: Release, { call, isMutator }: Pending): boolean =>
  kind === 'rename' && !isMutator && 'change' in call && path in call.change && call.change[path] === undefined

/** The base of the call then has a value for the other merged field, which was never stored. */
function mayHaveSetPartner(
  { field, partner }: Release,
  refused: Pending,
  { call, isMutator, screen }: Pending,
): boolean {
  if (partner === undefined || isMutator || !('change' in call)) return false
  const others = [field, partner].filter(({ name }) => !(name in call.change))
  if (others.length !== 1 || idOf(refused.call, refused.screen) !== idOf(call, screen)) return false
  return !('change' in refused.call) || others[0]!.name in refused.call.change
}

export class Queue {
  private readonly journey: Journey
  /** The ids of documents whose creation was refused, or has taken another id. */
  private readonly lost = new Map<unknown, 'refused' | 'moved'>()
  /** Whether a run has generated defaults, and not the call. */
  private hasGenerated = false
  /** Whether a draft was refused, or has committed although its author's schema refuses it. */
  private hasDiverged = false
  private readonly refused: Pending[] = []
  private readonly mutators: Pending[] = []

  constructor(journey: Journey) {
    this.journey = journey
  }

  /** Call it for each draft, in their order. The state has the schema of the draft's author. */
  next(state: State, draft: Pending, wasRefused: boolean): Verdict {
    const verdict = this.verdictOn(state, draft)
    const { call, screen } = draft
    const shownId = idOf(call, screen)
    if (wasRefused) this.refused.push(draft)
    if (draft.isMutator) this.mutators.push(draft)
    this.hasDiverged ||= wasRefused || verdictOn(state, call) instanceof Refusal
    this.hasGenerated ||= draft.isMutator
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
    // One mutator may build on another, so a refused one puts the fields of all in doubt.
    const doubted = this.refused.some(one => one.isMutator) ? [...this.refused, ...this.mutators] : this.refused
    if (release && doubted.some(one => mayHaveSetPartner(release, one, draft)))
      doubts.push('a refused draft may have set a merged field')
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
    // The base has the defaults that a screen has shown, and a mutator may have stored others.
    const shownField = screen.documents.get(idOf(call, screen) as string)?.[release?.path.split('.')[0] ?? '']
    const hasOtherDefaults = this.hasGenerated && regenerates && contains(shownField, part => part instanceof Unknown)
    if (release && isHitBy(release, draft, false)) doubts.push('a draft names a field that the release changes')
    else if (release && isHitBy(release, draft, hasOtherBase || hasOtherDefaults || this.journey.mayLackBase))
      doubts.push('a converted field may differ from its base')
    else if (release && this.journey.mayLackBase && removesRenamed(release, draft))
      doubts.push('a renamed field is removed without a base')
    if (regenerates && draft.defaults.forgetThoseOfRun()) this.hasGenerated = true
    // The argument of a mutator is not migrated.
    const takes = release?.kind === 'number to text' ? 'a text' : release?.isConditional ? 'no value' : undefined
    // An operator also runs under the later schema, which judges the object that a patch creates.
    const runsLater = isMutator || (takes === 'no value' && contains(call, isOperator))
    const later = runsLater && takes ? ({ field: release!.field, takes } as const) : undefined
    const verdict = verdictOn(state, call, isMutator && regenerates ? new Defaults() : draft.defaults, later)
    if (verdict instanceof Refusal) {
      // The database may meet this cause before the one that the model has met.
      if (release && contains(call, part => isOperator(part) && part.$ === 'arrayRemove'))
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
      const mayDiffer = this.mutators.length > 0 || contains(verdict.absent, isGenerated)
      if (release || ((wasShown || wasOffered) && mayDiffer)) doubts.unshift('a pending arrayRemove finds nothing')
    }
    const isForeign = (one: Verdict): boolean =>
      !(one instanceof Refusal) && one.doubts.includes('a field belongs to another variant')
    if (release && !isMutator && isForeign(verdict) && !isForeign(verdictOn(screen, call)))
      doubts.push('a migrated update has lost its variant')
    return { ...verdict, doubts: [...doubts, ...verdict.doubts] }
  }
}
