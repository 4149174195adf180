/**
 * The real machine as a value. `step` changes its state in place, and a search returns to each
 * state many times. So each step is made once, on a copy. Inputs and effects name drafts by id.
 */
import { step } from '../../../../src/app/drafts/lifecycle/machine.ts'
import { type Effect, type Input, type Lifecycle, State } from '../../../../src/app/drafts/lifecycle/state.ts'
import { rule } from '../../cluster/lifecycle/kit.ts'

/** The phases, statuses and holds that the searches have met. */
export const reached = new Set<string>()

/** `own`: this tab has made the draft. `found`: the outbox had it when this tab was opened. */
export type Source = 'own' | 'found' | 'new'

export class Memory {
  readonly number: number
  readonly state: State<Lifecycle>
  /** They outlive their listing, as a `Call` does. */
  readonly records: Map<string, Lifecycle>
  private readonly known: Map<string, Memory>
  private readonly steps = new Map<string, readonly [Memory, Effect<string>[]]>()

  constructor(
    state = new State<Lifecycle>(),
    records = new Map<string, Lifecycle>(),
    known = new Map<string, Memory>(),
  ) {
    this.number = known.size
    this.state = state
    this.records = records
    this.known = known.size === 0 ? known.set('', this) : known
  }

  /** @param fresh The record of `input.draft`, if the driver would make a new one. */
  after(input: Input<string>, fresh?: Lifecycle): readonly [Memory, Effect<string>[]] {
    const name = `${JSON.stringify(input)} ${fresh?.runner} ${fresh?.creator}`
    if (!this.steps.has(name)) this.steps.set(name, this.make(input, fresh))
    return this.steps.get(name)!
  }

  private make(input: Input<string>, fresh: Lifecycle | undefined): [Memory, Effect<string>[]] {
    const records = new Map([...this.records].map(([id, draft]) => [id, { ...draft }]))
    const state = copied(this.state, records) as State<Lifecycle>
    const recordOf = (one: unknown) => (typeof one === 'string' ? (fresh ?? records.get(one)) : one)
    const effects = step(state, withDrafts(input, recordOf) as Input<Lifecycle>)
    for (const [id, draft] of state.drafts) records.set(id, draft)
    const key = textOf([state, [...records.values()].map(draft => Object.values(draft))])
    if (!this.known.has(key)) {
      checkIndexes(state, [...records.values()])
      this.known.set(key, new Memory(state, records, this.known))
    }
    return [
      this.known.get(key)!,
      effects.map(one => withDrafts(one, draft => (draft as Lifecycle).id) as Effect<string>),
    ]
  }
}

function withDrafts(message: object, map: (draft: unknown) => unknown): object {
  const mapped = (name: string, part: unknown[]) =>
    name === 'draft' ? map(part) : name === 'drafts' || name === 'run' ? part.map(map) : part
  return Object.fromEntries(Object.entries(message).map(([name, part]) => [name, mapped(name, part)]))
}

function copied(value: unknown, records: ReadonlyMap<string, Lifecycle>): unknown {
  if (typeof value !== 'object' || value === null) return value
  // A write by query is known by its identity.
  if ('space' in value) return value
  if ('phase' in value) return records.get((value as Lifecycle).id)
  if (Array.isArray(value)) return value.map(one => copied(one, records))
  if (value instanceof Set) return new Set(copied([...value], records) as [])
  if (value instanceof Map) return new Map(copied([...value], records) as [])
  const copy = Object.create(Object.getPrototypeOf(value))
  for (const [name, part] of Object.entries(value)) copy[name] = copied(part, records)
  return copy
}

function textOf(value: unknown): string {
  if (typeof value !== 'object' || value === null || value instanceof Error) return `${value}`
  if ('phase' in value) return (value as Lifecycle).id
  // The sorted list of an `Ordered` is only a cache.
  if ('added' in value) return textOf(value.added)
  return `[${(value instanceof Set || value instanceof Map ? [...value] : Object.values(value)).map(textOf)}]`
}

function checkIndexes(state: State<Lifecycle>, records: readonly Lifecycle[]): void {
  const same = (name: string, index: Iterable<Lifecycle>, expected: readonly Lifecycle[]) =>
    rule('Indexes', textOf([...index]) === textOf(expected), `"${name}" differs from the records`)
  const sorted = (drafts: Iterable<Lifecycle>) =>
    [...drafts].sort((a, b) => (a.stored?.serial ?? 99) - (b.stored?.serial ?? 99))
  const listed = sorted(state.drafts.values())
  const undecided = listed.filter(({ phase }) => phase.type !== 'committed' && phase.type !== 'refused')
  same('listed', state.listed.all, listed)
  same('undecided', state.undecided.all, undecided)
  same(
    'ofApp',
    sorted(state.ofApp),
    undecided.filter(draft => draft.isOfApp),
  )
  same(
    'suspects',
    sorted(state.suspects),
    undecided.filter(draft => state.suspects.has(draft)),
  )
  const isUnclear = ({ phase, shownIds }: Lifecycle) =>
    phase.type === 'committed'
      ? !phase.isReadable && shownIds.length > 0
      : phase.type === 'unheard' || phase.type === 'missing'
  same('unclear', sorted(state.unclear), listed.filter(isUnclear))
  for (const name of [...state.documents.keys(), ...undecided.flatMap(({ target }) => target?.name ?? [])]) {
    const { drafts, origin } = state.documents.get(name) ?? {}
    const run = undecided.filter(({ target }) => target?.name === name)
    same(name, drafts?.all ?? [], run)
    rule('Indexes', run.length > 0 && (!origin || run.includes(origin.draft)), `"${name}" outlives its drafts`)
  }
  for (const { phase } of records) reached.add(phase.type)
}
