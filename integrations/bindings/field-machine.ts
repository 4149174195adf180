/**
 * What a text input shows while its keystrokes are saved, as a pure state machine. `field.ts`
 * performs its effects. One machine serves one field of one document.
 *
 *   phase      shows                  until                                            then
 *   any                               a keystroke                                      writing
 *   any                               the newest write fails                           failed
 *   any                               a reset, or the newest draft is withdrawn        following
 *   any                               a join has replaced that draft's document        following
 *   not failed                        the preview of the newest draft fails            writing
 *   following  the value
 *   writing    the typed text         the newest write is confirmed                    cooling
 *   cooling    the typed text         its time is over; or echoed and blurred          resting
 *   resting    the typed text         blurred, or the value changes; but see FLD7      following
 *   these two                         the write is no longer confirmed                 writing
 *   failed     that, with the error
 *
 * A write is *confirmed* if it has committed. So is a kept draft whose preview does not fail, if
 * the value has echoed its text, or if the device is cut off and live results have it.
 *
 * FLD1  Each keystroke is saved at once, and stays on the screen while its write has no answer.
 * FLD2  During a composition, only a keystroke changes the text.
 * FLD3  When all is answered, a blurred input shows the stored value, or its text with an error.
 * FLD4  The newest text is stored last, or its failure is shown, held by a draft, or reported.
 * FLD5  A draft is retired only for a later write that is kept, and whose text builds on it.
 * FLD6  While the newest draft's preview fails, its text stays. While cut off, that is the error.
 * FLD7  While cut off, a blurred input follows the value after a good preview. But a value that
 *       has not changed since the keystroke, and is no echo, may lack drafts: the text stays.
 * FLD8  With `merge`, an edit starts from what the shown text stands for. So it deletes no word
 *       that the user has not seen, repeats none, and carries those of a refused keystroke.
 * FLD9  With `merge`, a focused input follows the value after a pause, and keeps typed blanks.
 * FLD10 A keystroke into typed text counts as made on the data of the draft before it. So text that
 *       was typed before a join never replaces that of the room's document with the same id.
 */
import { withTypedBlanks } from './text-positions.ts'

/** With `merge`: what `save` has got, and what the schema has made of `to`. */
export interface Edit {
  readonly from: string
  readonly to: string
  readonly parsed: string
}

/** What a shown text stands for. The next edit starts from it. */
export type Origin<D> =
  | { readonly type: 'text'; readonly text: string }
  /** The draft is asked at the next keystroke, because the answer depends on its outcome. */
  | { readonly type: 'edit'; readonly draft: D; readonly edit: Edit }

type Preview =
  /** `open`: there is none yet, or the write has committed. */
  | { readonly type: 'open' | 'good' | 'good offline' | 'failing' }
  | { readonly type: 'failing offline'; readonly error: Error }

/** One call of `save`. */
interface Write<D> {
  readonly number: number
  readonly text: string
  /** `drafted`: `save` has returned a draft, which is not on the disk yet. */
  readonly progress: 'running' | 'drafted' | 'kept' | 'committed'
  /** The last value that was like the text. Until there is one, the last value. */
  readonly echo: string | undefined
  /** `old`: no other text has come since the keystroke, or since the connection was lost. */
  readonly value: 'old' | 'new'
  readonly preview: Preview
  /** What its text stands for. Until `save` has returned, and if it throws: what was typed over. */
  readonly origin: Origin<D>
}

type Phase =
  /** `blanks`: whose outer blanks the input shows. Typed ones end with the focus. */
  | { readonly type: 'following'; readonly blanks: 'typed' | 'stored' }
  | { readonly type: 'writing' | 'cooling' | 'resting' }
  /** `holder`: what has the text. A refused draft outlasts the page. */
  | { readonly type: 'failed'; readonly error: Error; readonly holder: 'draft' | 'page' }

export interface State<D> {
  readonly phase: Phase
  /** Undefined while it is loading. */
  readonly value: string | undefined
  /** What the input shows. */
  readonly text: string
  readonly origin: Origin<D>
  /** The last draft of the text, until the input shows the value again (FLD10). */
  readonly typedOn: D | undefined
  readonly focus: 'blurred' | 'focused' | 'composing'
  /** Whether a component shows the field. */
  readonly isAttached: boolean
  /** It outlasts its phases, because a draft that was made offline is refused much later. */
  readonly newest: Write<D> | undefined
  /** How many writes there were. */
  readonly count: number
  /** The first write of the *run*: the keystrokes whose texts build on each other. */
  readonly runFrom: number
  /** The drafts of the run that are not retired. */
  readonly drafts: readonly { readonly number: number; readonly draft: D }[]
}

/** `save` has given a draft, or its promise has resolved without one. */
interface Returned<D> {
  readonly type: 'returned'
  readonly number: number
  readonly draft: D | undefined
  readonly edit?: Edit | undefined
}

export type Input<D> =
  | { readonly type: 'typed'; readonly text: string }
  | { readonly type: 'value'; readonly value: string | undefined }
  | { readonly type: 'focus'; readonly focus: State<D>['focus'] }
  | { readonly type: 'reset' | 'attached' | 'detached' }
  /** The time of the phase `cooling` is over. */
  | { readonly type: 'cooled' }
  | Returned<D>
  | {
      readonly type: 'previewed'
      readonly number: number
      readonly error: Error | undefined
      readonly isCutOff: boolean
    }
  /** A join has replaced the document of this draft, so its text belongs to no stored one. */
  | { readonly type: 'displaced'; readonly number: number }
  | { readonly type: 'kept' | 'committed' | 'withdrawn'; readonly number: number }
  /** `undecided`: the promise of `save` has rejected, but its text may be stored. */
  | { readonly type: 'failed' | 'undecided'; readonly number: number; readonly error: Error }

export type Effect<D> =
  | { readonly type: 'save'; readonly number: number; readonly text: string; readonly origin: Origin<D> }
  /** The user need not hear of the refusal of this draft. */
  | { readonly type: 'retire'; readonly draft: D }
  | { readonly type: 'lost'; readonly text: string; readonly error: Error }

const following: Phase = { type: 'following', blanks: 'stored' }

export const initial = <D>(value: string | undefined): State<D> => ({
  phase: following,
  value,
  text: value ?? '',
  origin: { type: 'text', text: value ?? '' },
  typedOn: undefined,
  focus: 'blurred',
  isAttached: true,
  newest: undefined,
  count: 0,
  runFrom: 1,
  drafts: [],
})

const isKept = ({ progress }: Write<unknown>): boolean => progress === 'kept' || progress === 'committed'

/** Whether closing the page would lose typed text that the app has not got by `onLost`. */
export const isOnlyOnPage = <D>({ phase, newest, isAttached }: State<D>): boolean =>
  phase.type === 'failed' ? phase.holder === 'page' && isAttached : newest !== undefined && !isKept(newest)

/** Whether the newest `save` has yet to answer. A draft answers at once. */
export const isOnItsWay = <D>({ phase, newest }: State<D>): boolean =>
  phase.type === 'writing' && newest?.progress === 'running'

/** Why the text that is shown was not saved, or will not be. */
export function errorIn<D>({ phase, newest }: State<D>): Error | undefined {
  if (phase.type === 'failed') return phase.error
  return newest?.preview.type === 'failing offline' ? newest.preview.error : undefined
}

export function step<D>(before: State<D>, input: Input<D>): { state: State<D>; effects: Effect<D>[] } {
  const effects: Effect<D>[] = []
  const state = settled(recorded(before, input, effects))
  const { phase, newest, isAttached } = state
  const isNews = before.isAttached || before.phase !== phase
  if (phase.type === 'failed' && phase.holder === 'page' && !isAttached && isNews)
    effects.push({ type: 'lost', text: newest!.text, error: phase.error })
  return { state, effects }
}

function recorded<D>(state: State<D>, input: Input<D>, effects: Effect<D>[]): State<D> {
  const { newest, phase } = state
  switch (input.type) {
    case 'typed': {
      const { text } = input
      const isOverOtherText =
        newest?.origin.type === 'edit'
          ? state.origin !== newest.origin
          : phase.type === 'following' && !isAlike(state.text, newest?.text)
      return saving({ ...(isOverOtherText ? withNewRun(state) : state), text }, text, effects)
    }
    case 'value':
      if (input.value === undefined || state.value === undefined) return { ...state, value: input.value }
      return { ...state, value: input.value, newest: newest && { ...newest, value: 'new' } }
    case 'focus':
      return { ...state, focus: input.focus }
    case 'attached':
    case 'detached':
      return { ...state, isAttached: input.type === 'attached' }
    case 'reset':
      return withNewRun(state)
    case 'cooled':
      return phase.type === 'cooling' ? { ...state, phase: { type: 'resting' } } : state
    case 'returned':
      return returned(state, input, effects)
    case 'previewed': {
      const preview = previewOf(input.error, input.isCutOff)
      // While connected, the commits of earlier keystrokes change even a value that lacks drafts.
      const hasDisconnected = input.isCutOff && newest?.preview.type === 'good'
      return noting(state, input.number, { preview, ...(hasDisconnected && { value: 'old' }) })
    }
    case 'kept':
      return noting(retiring(state, input.number, effects), input.number, { progress: 'kept' })
    case 'committed':
      return noting(retiring(state, input.number, effects), input.number, { progress: 'committed', preview: open })
    case 'withdrawn':
    case 'displaced':
      return input.number === newest?.number ? withNewRun(state) : state
    case 'failed':
    case 'undecided':
      if (input.type === 'undecided' && input.number !== newest?.number) return ended(state, effects)
      if (input.number !== newest?.number || phase.type === 'failed') return state
      return { ...state, phase: { type: 'failed', error: input.error, holder: isKept(newest) ? 'draft' : 'page' } }
  }
}

const open: Preview = { type: 'open' }

function previewOf(error: Error | undefined, isCutOff: boolean): Preview {
  if (error === undefined) return { type: isCutOff ? 'good offline' : 'good' }
  return isCutOff ? { type: 'failing offline', error } : { type: 'failing' }
}

const withNewRun = <D>(state: State<D>): State<D> => ({
  ...state,
  phase: following,
  newest: undefined,
  runFrom: state.count + 1,
  drafts: [],
})

function saving<D>(state: State<D>, text: string, effects: Effect<D>[]): State<D> {
  const number = state.count + 1
  const { origin } = state
  effects.push({ type: 'save', number, text, origin })
  const newest: Write<D> = { number, text, progress: 'running', echo: undefined, value: 'old', preview: open, origin }
  return { ...state, phase: { type: 'writing' }, newest, count: number }
}

/** Only the newest write counts. */
const noting = <D>(state: State<D>, number: number, news: Partial<Write<D>>): State<D> =>
  number === state.newest?.number ? { ...state, newest: { ...state.newest, ...news } } : state

function returned<D>(before: State<D>, { number, draft, edit }: Returned<D>, effects: Effect<D>[]): State<D> {
  const state = draft === undefined ? retiring(before, number, effects) : withDraft(before, number, draft)
  if (number !== state.newest?.number) return ended(state, effects)
  const origin: Origin<D> =
    draft === undefined || edit === undefined
      ? { type: 'text', text: state.newest.text }
      : { type: 'edit', draft, edit }
  const progress = draft === undefined ? 'committed' : 'drafted'
  return noting({ ...state, origin, typedOn: draft }, number, { progress, origin })
}

/** A call of `save` has ended that is not the newest. */
function ended<D>(state: State<D>, effects: Effect<D>[]): State<D> {
  const { newest, phase, isAttached } = state
  if (newest === undefined || newest.progress === 'running' || phase.type === 'failed') return state
  // An older save has ended last, so it may have overwritten the newest text.
  if (isAttached) return saving(state, newest.text, effects)
  // By now, `save` may name another document, or another input may have newer text.
  const error = new Error('an earlier save has ended after this one, and may have overwritten its text')
  return { ...state, phase: { type: 'failed', error, holder: 'page' } }
}

const withDraft = <D>(state: State<D>, number: number, draft: D): State<D> =>
  number < state.runFrom ? state : { ...state, drafts: [...state.drafts, { number, draft }] }

/** Retires the drafts before a write that is kept. */
function retiring<D>(state: State<D>, number: number, effects: Effect<D>[]): State<D> {
  for (const one of state.drafts) if (one.number < number) effects.push({ type: 'retire', draft: one.draft })
  return { ...state, drafts: state.drafts.filter(one => one.number >= number) }
}

const plain = (text: string | undefined): string | undefined => text?.trim().toLowerCase()

/** This only ends a wait early. If a schema changes more than that, a preview or commit does. */
export const isAlike = (value: string | undefined, text: string | undefined): boolean => plain(value) === plain(text)

/** Takes the steps that are due, and sets the text. */
function settled<D>(before: State<D>): State<D> {
  const state = withEcho(before)
  const phase = duePhase(state)
  if (state.focus === 'composing') return { ...state, phase }
  const showsValue = phase.type === 'following' || (phase.type === 'resting' && state.text === state.value)
  return { ...state, phase, ...shownIn(phase, state), typedOn: showsValue ? undefined : state.typedOn }
}

/** An edit knows its exact text. After a false echo, the next one would start from an old value. */
const isEchoOf = ({ origin, text }: Write<unknown>, value: string | undefined): boolean =>
  origin.type === 'edit' ? value === origin.edit.parsed : isAlike(value, text)

const isEchoed = (write: Write<unknown>): boolean => isEchoOf(write, write.echo)

function withEcho<D>(state: State<D>): State<D> {
  const { phase, newest, value } = state
  if (newest === undefined || (phase.type !== 'writing' && phase.type !== 'cooling')) return state
  return isEchoOf(newest, value) || !isEchoed(newest) ? { ...state, newest: { ...newest, echo: value } } : state
}

function duePhase<D>({ phase, newest, value, focus }: State<D>): Phase {
  if (newest === undefined || phase.type === 'failed') return phase
  const { progress, preview, origin } = newest
  if (preview.type === 'failing' || preview.type === 'failing offline') return { type: 'writing' }
  if (phase.type === 'following') return focus === 'blurred' ? following : phase
  const isInValue = progress === 'committed' || (progress === 'kept' && isEchoed(newest))
  if (!isInValue && !(progress === 'kept' && preview.type === 'good offline')) return { type: 'writing' }
  if (phase.type !== 'resting' && !(isEchoed(newest) && focus === 'blurred')) return { type: 'cooling' }
  if (focus === 'composing' || (!isInValue && newest.value === 'old')) return phase
  if (focus === 'blurred') return following
  if (origin.type === 'text') return value === newest.echo ? phase : following
  return value === origin.edit.parsed ? phase : { type: 'following', blanks: 'typed' }
}

function shownIn<D>(phase: Phase, { newest, value }: State<D>): Pick<State<D>, 'text' | 'origin'> {
  if (phase.type !== 'following') return { text: newest!.text, origin: newest!.origin }
  const stored = { type: 'text', text: value ?? '' } as const
  if (newest?.origin.type !== 'edit') return { text: stored.text, origin: stored }
  const { to, parsed } = newest.origin.edit
  return {
    text: phase.blanks === 'typed' ? withTypedBlanks(to, parsed, stored.text) : stored.text,
    origin: value === parsed ? newest.origin : stored,
  }
}
