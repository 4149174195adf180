/** Makes a call of the model on a real database, by each path that an app can take. */
import { arrayRemove, arrayUnion, type Draft, increment, type Live, patch } from '../../../src/index.ts'
import type { Path } from './draw/cases.ts'
import { isOperator } from './model/change.ts'
import { type Call, idAt } from './model/collection.ts'
import { type Fields, mapFields } from './model/values.ts'

/** A drawn schema has no static type, so these are the calls as JavaScript sees them. */
type Writes<R> = Record<'insert' | 'put' | 'update' | 'upsert' | 'delete', (...args: unknown[]) => R>

interface Things extends Writes<Promise<unknown>> {
  get(id: string): Promise<Fields | undefined>
  find(query?: object): Promise<Fields[]>
  count(query: object): Promise<number>
  page(query: object): Promise<{ cursor: string | null }>
  live(query?: object): Live<Fields[]>
  liveCount(query: object): Live<number>
  updateMany(query: object, change: unknown): Promise<{ count: number }>
  deleteMany(query: object): Promise<{ count: number }>
}

interface Scope {
  readonly collections: { readonly things: Things }
}

export interface Handle extends Scope {
  readonly draft: { readonly things: Writes<Draft> }
  readonly mutate: { run(call: Call): Draft }
  readonly drafts: Live<readonly Draft[]>
  transaction<T>(run: (tx: Scope) => Promise<T>): Promise<T>
  close(): Promise<void>
}

const withOperators = (change: Fields): Fields =>
  mapFields(change, value => {
    if (!isOperator(value)) return value
    if (value.$ === 'increment') return increment(value.by)
    if (value.$ === 'patch') return patch(withOperators(value.fields))
    return (value.$ === 'arrayUnion' ? arrayUnion : arrayRemove)(...value.elements)
  })

function write<R>(things: Writes<R>, call: Exclude<Call, { query: unknown }>): R {
  if ('document' in call) return things[call.method === 'put' ? 'put' : 'insert'](call.document)
  if (call.method === 'delete') return things.delete(call.id)
  const { id, change, method } = call
  if (method === 'upsert') return things.upsert(id, withOperators(change))
  return things.update(id, method === 'update' ? withOperators(change) : (old: Fields) => ({ ...old, ...change }))
}

async function run({ collections: { things } }: Scope, call: Call): Promise<unknown> {
  if (call.method === 'insertNext') {
    let number = 0
    while (await things.get(idAt(number))) number++
    return void (await things.insert({ ...call.document, id: idAt(number) }))
  }
  if (!('query' in call)) return void (await write(things, call))
  const { afterPage, ...query } = call.query
  if (afterPage !== undefined) query.after = (await things.page({ ...query, limit: afterPage })).cursor
  if (call.method === 'updateMany') return (await things.updateMany(query, withOperators(call.change))).count
  return call.method === 'deleteMany' ? (await things.deleteMany(query)).count : things[call.method](query)
}

/** The same code in every release, and on the host. */
export const mutators = { run: async (tx: Scope, call: Call): Promise<void> => void (await run(tx, call)) }

export const isRead = ({ method }: Pick<Call, 'method'>): boolean => method === 'find' || method === 'count'

export const needsMutator = (call: Call, path: Path): boolean =>
  path === 'mutator' || !['insert', 'put', 'update', 'upsert', 'delete'].includes(call.method)

export const draftOf = (db: Handle, call: Call, path: Path): Draft =>
  needsMutator(call, path) || 'query' in call ? db.mutate.run(call) : write(db.draft.things, call)

/** A read on the path of drafts is a live query. Resolves with undefined if there is no result. */
export async function perform(db: Handle, call: Call, path: Path): Promise<unknown> {
  if (path === 'transaction') return db.transaction(tx => run(tx, call))
  if (path === 'direct' || path === 'by query') return run(db, call)
  if (!isRead(call)) return void (await draftOf(db, call, path).committed)
  if (!('query' in call) || 'afterPage' in call.query) return run(db, call)
  return db.collections.things[call.method === 'find' ? 'live' : 'liveCount'](call.query).ready
}

/** The write by query that means the same as a call with an id. */
export function byQuery(call: Call): Call {
  if (call.method === 'update') return { method: 'updateMany', query: { where: { id: call.id } }, change: call.change }
  return call.method === 'delete' ? { method: 'deleteMany', query: { where: { id: call.id } } } : call
}
