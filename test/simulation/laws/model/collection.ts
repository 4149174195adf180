/** The reference model: documents in a Map. Nothing in this folder imports the product. */
import type { App } from './app.ts'
import { type Changing, changed, isOperator } from './change.ts'
import { matching, namesOf, type Query, selected, valuesOf } from './query.ts'
import { type Field, type Later, parseObject } from './schema.ts'
import { type Fields, Unknown } from './values.ts'
import { attempt, type Doubt, Refusal, refuse } from './verdict.ts'

export type Call =
  /** `insertNext` takes the first id that is free. */
  | { readonly method: 'insert' | 'put' | 'insertNext'; readonly document: Fields }
  /** `rewrite` is an update with a function. */
  | { readonly method: 'update' | 'rewrite' | 'upsert'; readonly id: string; readonly change: Fields }
  | { readonly method: 'delete'; readonly id: string }
  | { readonly method: 'updateMany'; readonly query: Query; readonly change: Fields }
  | { readonly method: 'deleteMany' | 'find' | 'count'; readonly query: Query }

export interface State {
  readonly app: App
  readonly documents: ReadonlyMap<string, Fields>
  /** The document whose conversion has failed, with its old fields. */
  readonly unmigrated?: Fields | undefined
}

export interface Effect {
  readonly state: State
  /** Of a call with a query: the documents that it finds, or a count. */
  readonly result: unknown
  readonly doubts: readonly Doubt[]
  /** The elements of `arrayRemove` that were not there. */
  readonly absent: readonly unknown[]
}

export type Verdict = Effect | Refusal

/** The generated defaults of one call. */
export class Defaults {
  private readonly byInput = new Map<object, Record<string, Unknown>>()
  private readonly changes = new Set<object>()

  of(id: unknown, input: object, { name, shape }: Field, isOfChange: boolean): Unknown {
    if (isOfChange) this.changes.add(input)
    const fresh = Object.assign(new Unknown(), shape.type === 'date' && { moment: this })
    const made = { [`${id} ${name}`]: fresh, ...this.byInput.get(input) }
    this.byInput.set(input, made)
    return made[`${id} ${name}`]!
  }

  /** A call that switches the variant may lack the document that shows the new defaults. */
  forgetThoseOfRun(): boolean {
    for (const change of this.changes) this.byInput.delete(change)
    return this.changes.size > 0
  }
}

export const idAt = (number: number): string => `d${number}`

export function nextId({ documents }: State): string {
  for (let number = 0; ; number++) if (!documents.has(idAt(number))) return idAt(number)
}

export const listOf = ({ app, documents }: State): readonly Fields[] => matching(app, [...documents.values()], {})

function assertUnique({ app, documents }: State): void {
  for (const { on, unique } of Object.values(app.indexes)) {
    if (!unique) continue
    const values = [...documents.values()].flatMap(one => [...new Set(valuesOf(one, on[0]!))])
    if (values.some((one, at) => one !== null && values.indexOf(one) < at))
      refuse('a unique value is taken', ['UNIQUE'])
  }
}

class Run {
  readonly documents: Map<string, Fields>
  readonly doubts: Doubt[] = []
  readonly absent: unknown[] = []
  private readonly before: State
  private readonly defaults: Defaults
  private readonly later: Later | undefined
  private readonly doubt = (cause: Doubt): void => void this.doubts.push(cause)

  constructor(before: State, defaults: Defaults, later: Later | undefined) {
    this.before = before
    this.later = later
    this.defaults = defaults
    this.documents = new Map(before.documents)
  }

  call(call: Call): unknown {
    if ('query' in call) return this.byQuery(call)
    if (call.method === 'upsert') return this.upsert(call)
    if ('change' in call) return this.update(call.id, call.change)
    if ('id' in call) return void this.documents.delete(call.id)
    const id = call.method === 'insertNext' ? nextId(this.before) : (call.document.id as string)
    const document = parseObject(this.before.app.shape, call.document, this.changing(id), this.documents.get(id))
    if (call.method === 'insert' && this.documents.has(id))
      refuse('the id is taken', ['EXISTS', 'UNIQUE', ...(this.before.unmigrated?.id === id ? ['VALIDATION'] : [])])
    return void this.documents.set(id, { ...document, id })
  }

  private changing(id: string): Changing {
    return {
      library: this.before.app.library,
      later: this.later,
      generate: (...place) => this.defaults.of(id, ...place),
      doubt: this.doubt,
      onAbsent: element => void this.absent.push(element),
    }
  }

  private update(id: string, change: Fields): void {
    // The database may check the change first.
    const stored = this.documents.get(id) ?? refuse('the document is absent', ['ABSENT', 'VALIDATION'])
    if (stored === this.before.unmigrated) refuse('the document cannot be migrated')
    this.documents.set(id, changed(this.before.app.shape, stored, change, this.changing(id)))
  }

  /** The call must be able to insert, even if the document exists. */
  private upsert(call: Extract<Call, { id: string; change: Fields }>): void {
    const [{ id, change }, { shape }] = [call, this.before.app]
    const exists = this.documents.has(id)
    const run: Changing = {
      ...this.changing(id),
      generate: (input, field) => this.defaults.of(id, input, field, false),
      ...(exists && { onAbsent() {} }),
    }
    const plain = Object.fromEntries(Object.entries(change).filter(([, value]) => !isOperator(value)))
    const created = changed(shape, parseObject(shape, { ...plain, id }, run, undefined, call), change, run)
    if (exists) this.update(id, change)
    else this.documents.set(id, created)
  }

  private byQuery(call: Extract<Call, { query: Query }>): unknown {
    const [{ app, unmigrated }, { method, query }, all] = [this.before, call, listOf(this.before)]
    const found = selected(app, all, query, method.endsWith('Many') ? 'write' : 'read', this.doubt)
    if (unmigrated !== undefined && matching(app, all, query).includes(unmigrated)) {
      const { where = {}, ...rest } = query
      const isWindow = Boolean(rest.after || rest.afterPage || rest.offset || rest.limit) || 'gte' in rest
      const isByIds = namesOf(app, isWindow ? query : { where }).every(name => name === 'id')
      if (found.includes(unmigrated) && method !== 'count' && !(method === 'deleteMany' && isByIds))
        refuse('the document cannot be migrated')
      if (Object.keys(rest).length > 0) this.doubt('a query passes a document that cannot be migrated')
    }
    if (method === 'updateMany' && found.length === 0) this.doubt('no document is selected for a change')
    for (const { id } of found) {
      if (call.method === 'updateMany') this.update(id as string, call.change)
      if (method === 'deleteMany') this.documents.delete(id as string)
    }
    return method === 'find' ? found : found.length
  }
}

export function verdictOn(before: State, call: Call, defaults = new Defaults(), later?: Later): Verdict {
  const run = new Run(before, defaults, later)
  const { documents, doubts, absent } = run
  const verdict = attempt(() => {
    const result = run.call(call)
    const state = { ...before, documents }
    assertUnique(state)
    return { state, result, doubts, absent }
  })
  // Of two causes, the database may meet either first.
  return verdict instanceof Refusal && doubts.length > 0
    ? new Refusal(verdict.cause, [...verdict.codes, 'VALIDATION'])
    : verdict
}

export function migrated({ documents }: State, app: App, failsFor: string | undefined): State {
  const unmigrated = failsFor === undefined ? undefined : documents.get(failsFor)
  const parsing = { library: app.library, generate: () => new Unknown(), doubt() {} }
  const next = (one: Fields): Fields =>
    one === unmigrated || app.convert === undefined ? one : parseObject(app.shape, app.convert(one), parsing)
  return { app, documents: new Map([...documents].map(([id, one]) => [id, next(one)])), unmigrated }
}
