/**
 * Explores the machine of `useField` over the previews and edits of a device that starts cut off.
 * Each key appends a word to the shown text. An edit adds and deletes words, so a wrong `from`
 * shows as a word that is missing or doubled.
 */
import { errorIn, type Input, initial, type State, step } from '../../../integrations/bindings/field-machine.ts'
import { check, type Move, type Outcome, search } from './field-search.ts'

export interface Scene {
  /** The schema drops commas and outer blanks. */
  readonly keys: readonly string[]
  /** `edit`: a partner adds a word. `take`: from then on, the text of the first key fails. */
  readonly events: readonly ('edit' | 'take' | 'connect' | 'compose')[]
  readonly merge?: boolean
  /** The app's value has only committed texts. */
  readonly lacksDrafts?: boolean
}

interface Draft {
  readonly typed: string
  readonly from: string
  readonly to: string
  /** The index of the draft that it continues, or -1. */
  readonly after: number
  stage: 'made' | 'kept' | 'stored' | 'refused'
  isRetired: boolean
}

interface World {
  field: State<number>
  drafts: Draft[]
  stored: string
  isCutOff: boolean
  isTaken: boolean
  hasEdited: boolean
  /** What the newest draft has last told of its preview. */
  told: { readonly fails: boolean; readonly isCutOff: boolean } | undefined
  sinceKey: { readonly hasValue: boolean; readonly hasBlur: boolean }
}

const error = new Error('taken')
const wordsOf = (text: string): string[] => text.match(/\w+/g) ?? []
const isPending = ({ stage }: Draft): boolean => stage === 'made' || stage === 'kept'
const fails = (world: World, draft: Draft): boolean =>
  draft.stage === 'refused' || (isPending(draft) && world.isTaken && draft === world.drafts[0])

function fromOf(world: World, { from, after }: Draft): string {
  const former = world.drafts[after]
  return former !== undefined && fails(world, former) ? fromOf(world, former) : from
}

function applied(world: World, { merge }: Scene, text: string, draft: Draft): string {
  if (!merge) return draft.to
  const [from, to] = [wordsOf(fromOf(world, draft)), wordsOf(draft.to)]
  const kept = wordsOf(text).filter(word => to.includes(word) || !from.includes(word))
  return [...kept, ...to.filter(word => !from.includes(word))].join(' ')
}

const liveValue = (world: World, scene: Scene): string =>
  world.drafts
    .filter(draft => !scene.lacksDrafts && isPending(draft) && !fails(world, draft))
    .reduce((text, draft) => applied(world, scene, text, draft), world.stored)

function give(world: World, scene: Scene, input: Input<number>): void {
  const { state, effects } = step(world.field, input)
  const { drafts } = world
  world.field = state
  const nextFrom = (draft: Draft): string => (draft.stage === 'refused' ? fromOf(world, draft) : draft.to)
  for (const effect of effects) {
    if (effect.type === 'retire') drafts[effect.draft]!.isRetired = true
    if (effect.type !== 'save') continue
    const { number, text, origin } = effect
    const from = origin.type === 'text' ? origin.text : nextFrom(drafts[origin.draft]!)
    const [to, newest] = [wordsOf(text).join(' '), drafts.findLastIndex(isPending)]
    const after = drafts[newest]?.to === from ? newest : -1
    const draft = drafts.push({ typed: text, from, to, after, stage: 'made', isRetired: false }) - 1
    const edit = scene.merge ? { from, to: text, parsed: to } : undefined
    give(world, scene, { type: 'returned', number, draft, edit })
  }
}

function checkInput({ field, told, sinceKey }: World, scene: Scene, last: Draft): void {
  const preview = isPending(last) ? told : undefined
  const hasError = last.stage === 'refused' || (preview?.fails === true && preview.isCutOff)
  check((errorIn(field) !== undefined) === hasError, 'FLD6 the error is not that of the preview')
  if (field.focus === 'composing') return
  if (preview?.fails) check(field.text === last.typed, 'FLD6 the text of a failing draft is replaced')
  if (isPending(last) && !sinceKey.hasValue) check(field.text === last.typed, 'FLD7 an older value returns')
  const isConfirmed = last.stage === 'stored' || (preview?.isCutOff && !preview.fails && sinceKey.hasValue)
  if (!isConfirmed || field.phase.type === 'cooling') return
  if (field.focus === 'blurred') check(field.text === field.value, 'FLD7 the value is hidden')
  else if (scene.merge) {
    check(`${wordsOf(field.text)}` === `${wordsOf(field.value!)}`, "FLD9 a partner's edit is hidden")
    if (!sinceKey.hasBlur && field.value!.endsWith(last.to))
      check(field.text.endsWith(' ') === last.typed.endsWith(' '), 'FLD9 a typed blank is dropped')
  }
}

function checkWords({ drafts, stored, hasEdited }: World): void {
  const words = wordsOf(stored)
  check(new Set(words).size === words.length, 'FLD8 a word is doubled')
  check(words.includes('theirs') === hasEdited, "FLD8 the partner's word is deleted")
  const held = drafts.filter(one => isPending(one) || (one.stage === 'refused' && !one.isRetired))
  const found = [...words, ...held.flatMap(({ to }) => wordsOf(to))]
  for (const { to } of drafts) check(found.includes(wordsOf(to).at(-1)!), 'FLD8 a typed word is lost')
}

function* moves(world: World, scene: Scene): Generator<Move<World>> {
  const { field, drafts, isCutOff, told, sinceKey } = world
  const move = (name: string, change: Partial<World>, input?: Input<number>): Move<World> => [
    name,
    next => {
      Object.assign(next, change)
      if (input !== undefined) give(next, scene, input)
    },
  ]
  const staged = (draft: Draft, stage: Draft['stage']) =>
    drafts.map(one => ({ ...one, ...(one === draft && { stage }) }))
  for (const [at, draft] of drafts.entries()) {
    const number = at + 1
    if (draft === drafts.find(({ stage }) => stage === 'made'))
      yield move(`${number} is kept`, { drafts: staged(draft, 'kept') }, { type: 'kept', number })
    if (draft.stage !== 'kept') continue
    const now = { fails: fails(world, draft), isCutOff }
    if (number === drafts.length && (now.fails !== told?.fails || isCutOff !== told.isCutOff))
      yield move(
        `${number} is previewed`,
        { told: now },
        { type: 'previewed', number, error: now.fails ? error : undefined, isCutOff },
      )
    if (isCutOff || draft !== drafts.find(isPending)) continue
    yield move(`${number} is refused`, { drafts: staged(draft, 'refused') }, { type: 'failed', number, error })
    const stored = applied(world, scene, world.stored, draft)
    if (!now.fails)
      yield move(`${number} commits`, { drafts: staged(draft, 'stored'), stored }, { type: 'committed', number })
  }
  if (field.phase.type === 'cooling') yield move('a second passes', {}, { type: 'cooled' })
  if (scene.events.includes('connect') && isCutOff) yield move('it connects', { isCutOff: false })
  if (scene.events.includes('take') && !world.isTaken) yield move('the text is taken', { isTaken: true })
  if (scene.events.includes('edit') && !world.hasEdited)
    yield move('a partner edits', { hasEdited: true, stored: `theirs ${world.stored}` })
  const value = liveValue(world, scene)
  if (value !== field.value)
    yield move(`"${value}" is rendered`, { sinceKey: { ...sinceKey, hasValue: true } }, { type: 'value', value })
  for (const focus of ['blurred', 'focused', 'composing'] as const) {
    const hasBlur = sinceKey.hasBlur || focus === 'blurred'
    if (focus !== field.focus && (focus !== 'composing' || scene.events.includes('compose')))
      yield move(focus, { sinceKey: { ...sinceKey, hasBlur } }, { type: 'focus', focus })
  }
  const key = scene.keys[drafts.length]
  if (key === undefined || field.focus === 'blurred') return
  const text = `${field.text.trimEnd()} ${key}`
  yield move(
    `"${text}" is typed`,
    { told: undefined, sinceKey: { hasValue: false, hasBlur: false } },
    { type: 'typed', text },
  )
}

export function explore(scene: Scene): Outcome {
  const start: World = {
    field: initial('a'),
    drafts: [],
    stored: 'a',
    isCutOff: true,
    isTaken: false,
    hasEdited: false,
    told: undefined,
    sinceKey: { hasValue: false, hasBlur: false },
  }
  return search(start, {
    moves: world => moves(world, scene),
    copy: world => ({ ...world, drafts: world.drafts.map(draft => ({ ...draft })) }),
    check(world) {
      if (world.drafts.length > 0) checkInput(world, scene, world.drafts.at(-1)!)
      if (scene.merge) checkWords(world)
    },
  })
}
