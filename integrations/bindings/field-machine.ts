/**
 * What a text input shows while its keystrokes are saved, as a pure state machine. `field.ts`
 * performs its effects. One machine serves one field of one document.
 *
 *   phase      shows                  until                                            then
 *   any                               a keystroke                                      writing
 *   any                               the newest write fails                           failed
 *   any                               a reset, or the newest draft is withdrawn        following
 *   following  the value
 *   writing    the typed text         committed; or kept, and the value has echoed it  cooling
 *   cooling    the typed text         its time is over; or echoed and blurred          resting
 *   resting    the typed text         blurred, or the value changes                    following
 *   failed     that, with the error
 *
 * FLD1  Each keystroke is saved at once, and stays on the screen while its write has no answer.
 * FLD2  During a composition, only a keystroke changes the text.
 * FLD3  When all is answered, a blurred input shows the stored value, or its text with an error.
 * FLD4  The newest text is stored last, or its failure is shown, held by a draft, or reported.
 * FLD5  A draft is retired only for a later write that is kept, and whose text builds on it.
 */

/** One call of `save`. */
interface Write {
  readonly number: number
  readonly text: string
  /** `drafted`: `save` has returned a draft, which is not on the disk yet. */
  readonly progress: 'running' | 'drafted' | 'kept' | 'committed'
  /** The last value that was like the text. Until there is one, the last value. */
  readonly echo: string | undefined
}

type Phase =
  | { readonly type: 'following' | 'writing' | 'cooling' | 'resting' }
  /** `holder`: what has the text. A refused draft outlasts the page. */
  | { readonly type: 'failed'; readonly error: Error; readonly holder: 'draft' | 'page' }

export interface State<D> {
  readonly phase: Phase
  /** Undefined while it is loading. */
  readonly value: string | undefined
  /** What the input shows. */
  readonly text: string
  readonly focus: 'blurred' | 'focused' | 'composing'
  /** Whether a component shows the field. */
  readonly isAttached: boolean
  /** It outlasts its phases, because a draft that was made offline is refused much later. */
  readonly newest: Write | undefined
  /** How many writes there were. */
  readonly count: number
  /** The first write of the *run*: the keystrokes whose texts build on each other. */
  readonly runFrom: number
  /** The drafts of the run that are not retired. */
  readonly drafts: readonly { readonly number: number; readonly draft: D }[]
}

export type Input<D> =
  | { readonly type: 'typed'; readonly text: string }
  | { readonly type: 'value'; readonly value: string | undefined }
  | { readonly type: 'focus'; readonly focus: State<D>['focus'] }
  | { readonly type: 'reset' | 'attached' | 'detached' }
  /** The time of the phase `cooling` is over. */
  | { readonly type: 'cooled' }
  /** `save` has given a draft, or its promise has resolved without one. */
  | { readonly type: 'returned'; readonly number: number; readonly draft: D | undefined }
  | { readonly type: 'kept' | 'committed' | 'withdrawn'; readonly number: number }
  /** `undecided`: the promise of `save` has rejected, but its text may be stored. */
  | { readonly type: 'failed' | 'undecided'; readonly number: number; readonly error: Error }

export type Effect<D> =
  | { readonly type: 'save'; readonly number: number; readonly text: string }
  /** The user need not hear of the refusal of this draft. `next`: the draft that follows it. */
  | { readonly type: 'retire'; readonly draft: D; readonly next: D | undefined }
  | { readonly type: 'lost'; readonly text: string; readonly error: Error }

export const initial = <D>(value: string | undefined): State<D> => ({
  phase: { type: 'following' },
  value,
  text: value ?? '',
  focus: 'blurred',
  isAttached: true,
  newest: undefined,
  count: 0,
  runFrom: 1,
  drafts: [],
})

const isKept = ({ progress }: Write): boolean => progress === 'kept' || progress === 'committed'

/** Whether closing the page would lose typed text that the app has not got by `onLost`. */
export const isOnlyOnPage = <D>({ phase, newest, isAttached }: State<D>): boolean =>
  phase.type === 'failed' ? phase.holder === 'page' && isAttached : newest !== undefined && !isKept(newest)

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
      const isOverOtherText = phase.type === 'following' && !isAlike(state.text, newest?.text)
      return saving({ ...(isOverOtherText ? withNewRun(state) : state), text: input.text }, input.text, effects)
    }
    case 'value':
      return { ...state, value: input.value }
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
      return returned(state, input.number, input.draft, effects)
    case 'kept':
    case 'committed':
      return advanced(retiring(state, input.number, effects), input.number, input.type)
    case 'withdrawn':
      return input.number === newest?.number ? withNewRun(state) : state
    case 'failed':
    case 'undecided':
      if (input.type === 'undecided' && input.number !== newest?.number) return ended(state, input.number, effects)
      if (input.number !== newest?.number || phase.type === 'failed') return state
      return { ...state, phase: { type: 'failed', error: input.error, holder: isKept(newest) ? 'draft' : 'page' } }
  }
}

const withNewRun = <D>(state: State<D>): State<D> => ({
  ...state,
  phase: { type: 'following' },
  newest: undefined,
  runFrom: state.count + 1,
  drafts: [],
})

function saving<D>(state: State<D>, text: string, effects: Effect<D>[]): State<D> {
  const number = state.count + 1
  effects.push({ type: 'save', number, text })
  const newest: Write = { number, text, progress: 'running', echo: undefined }
  return { ...state, phase: { type: 'writing' }, newest, count: number }
}

const advanced = <D>(state: State<D>, number: number, progress: Write['progress']): State<D> =>
  number === state.newest?.number ? { ...state, newest: { ...state.newest, progress } } : state

function returned<D>(before: State<D>, number: number, draft: D | undefined, effects: Effect<D>[]): State<D> {
  const state =
    draft === undefined
      ? advanced(retiring(before, number, effects), number, 'committed')
      : advanced(withDraft(before, number, draft), number, 'drafted')
  return ended(state, number, effects)
}

function ended<D>(state: State<D>, number: number, effects: Effect<D>[]): State<D> {
  const { newest, phase, isAttached } = state
  if (newest === undefined || newest.number === number || newest.progress === 'running' || phase.type === 'failed')
    return state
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
  const next = state.drafts.find(one => one.number === number)?.draft
  for (const one of state.drafts) if (one.number < number) effects.push({ type: 'retire', draft: one.draft, next })
  return { ...state, drafts: state.drafts.filter(one => one.number >= number) }
}

const plain = (text: string | undefined): string | undefined => text?.trim().toLowerCase()

/** This only ends a wait early. If a schema changes more than that, the commit ends the wait. */
const isAlike = (value: string | undefined, text: string | undefined): boolean => plain(value) === plain(text)

/** Takes the steps that are due, and sets the text. */
function settled<D>(state: State<D>): State<D> {
  const { value, focus } = state
  let { phase, newest } = state
  if (newest !== undefined && (phase.type === 'writing' || phase.type === 'cooling')) {
    if (isAlike(value, newest.text) || !isAlike(newest.echo, newest.text)) newest = { ...newest, echo: value }
    const isEchoed = isAlike(newest.echo, newest.text)
    if (newest.progress === 'committed' || (newest.progress === 'kept' && isEchoed)) phase = { type: 'cooling' }
    if (phase.type === 'cooling' && isEchoed && focus === 'blurred') phase = { type: 'resting' }
  }
  if (phase.type === 'resting' && (focus === 'blurred' || (focus === 'focused' && value !== newest!.echo)))
    phase = { type: 'following' }
  const text = focus === 'composing' ? state.text : phase.type === 'following' ? (value ?? '') : newest!.text
  return { ...state, phase, newest, text }
}
