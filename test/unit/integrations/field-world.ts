/**
 * Explores the machine of `useField` in every order of keys, answers, renderings, another user's
 * edit, focus, composition, reset and unmounting. The oracle reads only what a user or app sees.
 */
import { type Input, initial, isOnlyOnPage, type State, step } from '../../../integrations/bindings/field-machine.ts'
import { check, type Move as MoveIn, type Outcome, search } from './field-search.ts'

export interface Scene {
  /** The text after each keystroke. */
  readonly keys: readonly string[]
  /** What `save` may return. `late draft`: a promise of a draft. It may always throw. */
  readonly saves: readonly ('draft' | 'promise' | 'late draft')[]
  /** What the schema makes of a text. */
  readonly parse: (text: string) => string
  readonly events: readonly ('edit' | 'compose' | 'reset' | 'unmount' | 'withdraw')[]
}

interface Call {
  readonly number: number
  readonly text: string
  /** The calls of one run build on each other's text. */
  readonly run: number
  stage: 'called' | Scene['saves'][number] | 'kept' | 'stored' | 'refused' | 'failed' | 'withdrawn'
}

interface World {
  field: State<number>
  calls: Call[]
  /** The numbers of the undecided drafts, in the order in which they were made. */
  outbox: number[]
  stored: string
  keys: number
  run: number
  /** The text of the last key, until the user or the app gives it up. */
  typed: string | undefined
  edit: 'to come' | 'last' | 'overwritten'
  hasReset: boolean
  lost: string[]
}

const callOf = (world: World, number: number): Call => world.calls[number - 1]!
const isOpen = ({ stage }: Call): boolean => !['stored', 'refused', 'failed', 'withdrawn'].includes(stage)
const isSafe = ({ stage }: Call): boolean => ['kept', 'stored', 'refused'].includes(stage)

/** What a live query gives. The component may render it later, or skip it. */
const liveValue = (world: World, { parse }: Scene): string =>
  world.outbox.length === 0 ? world.stored : parse(callOf(world, world.outbox.at(-1)!).text)

function give(world: World, input: Input<number>): void {
  const before = world.field
  const { state, effects } = step(before, input)
  world.field = state
  const saved = effects.flatMap(effect => (effect.type === 'save' ? effect.text : []))
  if (input.type === 'typed') check(`${saved}` === input.text && state.text === input.text, 'FLD1 a key is not taken')
  else check(state.focus !== 'composing' || state.text === before.text, 'FLD2 a composition loses its text')
  for (const effect of effects) {
    if (effect.type === 'save') {
      check(effect.text === world.typed && state.isAttached, 'FLD4 a save has no keystroke')
      world.calls.push({ number: effect.number, text: effect.text, run: world.run, stage: 'called' })
    } else if (effect.type === 'lost') {
      const isOvertaken = input.type === 'returned' && input.number < world.calls.length
      const isLost = !state.isAttached && (isOvertaken || world.calls.at(-1)!.stage === 'failed')
      check(isLost && effect.text === world.typed, 'FLD4 text is reported that is not lost')
      world.lost.push(effect.text)
    } else {
      const former = callOf(world, effect.draft)
      const later = world.calls.slice(former.number).filter(call => isSafe(call) && call.run === former.run)
      check(later.length > 0, 'FLD5 a draft is retired although no later write has its text')
    }
  }
}

function checkState(world: World, scene: Scene): void {
  const { field, calls, typed } = world
  const last = typed === undefined ? undefined : calls.at(-1)
  const hasError = field.phase.type === 'failed'
  const isShown = field.focus === 'composing' || field.text === typed
  check(world.lost.length <= 1, 'FLD4 a loss is reported twice')
  if (last === undefined) check(!hasError && !isOnlyOnPage(field), 'FLD3 text that was given up stays')
  else {
    check(isSafe(last) || isShown, 'FLD1 text without an answer is replaced')
    const hasFailed = last.stage === 'failed' || last.stage === 'refused'
    check(hasFailed ? hasError && isShown : !hasError || !field.isAttached, 'FLD3 the error is not that of the text')
    check(isOnlyOnPage(field) === (!isSafe(last) && world.lost.length === 0), 'FLD4 the page asks at the wrong time')
    if (last.stage === 'failed' && !field.isAttached) check(world.lost.length === 1, 'FLD4 a loss is not reported')
  }
  if (calls.some(isOpen)) return
  if (last?.stage === 'stored' && world.edit !== 'last' && world.lost.length === 0)
    check(world.stored === scene.parse(typed!), 'FLD4 older text is stored last')
  const isQuiet = field.isAttached && field.value === world.stored && field.phase.type !== 'cooling'
  if (isQuiet && field.focus === 'blurred' && !hasError) check(field.text === world.stored, 'FLD3 the value is hidden')
}

type Move = MoveIn<World>

function* answers({ number, text, stage }: Call, world: World, scene: Scene): Generator<Move> {
  const move = (to: Call['stage'], input?: Input<number>): Move => [
    `write ${number} is ${to}`,
    next => {
      callOf(next, number).stage = to
      if (to === 'draft') next.outbox.push(number)
      else if (to !== 'kept') next.outbox = next.outbox.filter(one => one !== number)
      if (to === 'stored') next.stored = scene.parse(text)
      if (to === 'withdrawn' && number === next.calls.length) giveUp(next)
      if (input !== undefined) give(next, input)
    },
  ]
  const failure = { type: 'failed', number, error: new Error('no') } as const
  const drafted = move('draft', { type: 'returned', number, draft: number })
  if (stage === 'called') yield* scene.saves.map(save => (save === 'draft' ? drafted : move(save)))
  if (stage === 'late draft') yield drafted
  if (stage === 'draft') yield move('kept', { type: 'kept', number })
  // A direct write waits for the earlier drafts of its document.
  if (stage === 'promise' && world.outbox.every(one => one > number))
    yield move('stored', { type: 'returned', number, draft: undefined })
  if (stage !== 'kept') return yield move('failed', failure)
  if (scene.events.includes('withdraw')) yield move('withdrawn', { type: 'withdrawn', number })
  if (world.outbox[0] === number) yield* [move('stored', { type: 'committed', number }), move('refused', failure)]
}

function giveUp(world: World): void {
  if (world.typed !== undefined) world.run++
  world.typed = undefined
}

function* moves(world: World, scene: Scene): Generator<Move> {
  const { field, calls } = world
  const last = calls.at(-1)
  // `save` returns before anything else happens.
  if (last?.stage === 'called') return yield* answers(last, world, scene)
  for (const call of calls.filter(isOpen)) yield* answers(call, world, scene)
  const giving = (name: string, input: Input<number>): Move => [name, next => give(next, input)]
  if (field.phase.type === 'cooling') yield giving('a second passes', { type: 'cooled' })
  if (scene.events.includes('edit') && world.edit === 'to come')
    yield ['another user edits', next => Object.assign(next, { stored: 'theirs', edit: 'last' })]
  if (!field.isAttached) return
  const value = liveValue(world, scene)
  if (value !== field.value) yield giving(`"${value}" is rendered`, { type: 'value', value })
  for (const focus of ['blurred', 'focused', 'composing'] as const)
    if (focus !== field.focus && (focus !== 'composing' || scene.events.includes('compose')))
      yield giving(focus, { type: 'focus', focus })
  if (scene.events.includes('unmount')) yield giving('unmount', { type: 'detached' })
  if (scene.events.includes('reset') && !world.hasReset) {
    const reset = (next: World): void => {
      next.hasReset = true
      giveUp(next)
      give(next, { type: 'reset' })
    }
    yield ['reset', reset]
  }
  const text = scene.keys[world.keys]
  const type = (next: World): void => {
    if (field.text === 'theirs') next.run++
    Object.assign(next, { keys: next.keys + 1, typed: text, edit: next.edit === 'last' ? 'overwritten' : next.edit })
    give(next, { type: 'typed', text: text! })
  }
  if (text !== undefined) yield [`"${text}" is typed`, type]
}

export function explore(scene: Scene): Outcome {
  const start: World = {
    field: initial('a'),
    calls: [],
    outbox: [],
    stored: 'a',
    keys: 0,
    run: 0,
    typed: undefined,
    edit: 'to come',
    hasReset: false,
    lost: [],
  }
  return search(start, {
    moves: world => moves(world, scene),
    copy: world => ({
      ...world,
      calls: world.calls.map(call => ({ ...call })),
      outbox: [...world.outbox],
      lost: [...world.lost],
    }),
    check: world => checkState(world, scene),
    // These members matter only for previews and edits, which `field-preview-world.ts` explores.
    essence: ({ field: { origin: _, newest, ...field }, ...world }) => [
      world,
      field,
      newest && [newest.number, newest.text, newest.progress, newest.echo],
    ],
  })
}
