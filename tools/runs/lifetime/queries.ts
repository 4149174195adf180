/** The queries of the simulated app that name no index, and its writes by query. */
import type { Database, Live, Transaction } from '../../../src/api/types.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { anyOf } from '../../../src/index.ts'
import type { Values } from './oracle/history.ts'
import { type Note, wrongResults } from './oracle/queries.ts'

interface Notes {
  find(query: object, options: object): Promise<readonly Note[]>
  page(query: object, options?: object): Promise<{ documents: readonly Note[]; cursor: string | null }>
  live(query: object): Live<readonly Note[]>
  updateMany(query: object, change: object, options?: object): Promise<unknown>
  deleteMany(query: object, options?: object): Promise<unknown>
}

/** A database, a transaction or the state of a live function. */
interface Source {
  readonly collections: object
}

const notesIn = ({ collections }: Source): Notes => (collections as { notes: Notes }).notes

/** An index has this range and this order. */
const largest = { where: { amount: { gt: 2 } }, orderBy: { amount: 'desc' }, limit: 3 }

/** No index helps here. */
const colored = {
  where: { or: [{ id: { startsWith: 'n' } }, { amount: { lt: 20 } }] },
  orderBy: [{ 'style.color': 'desc' }, 'amount'],
  offset: 1,
  limit: 2,
}

async function twoPages(notes: Notes, options?: object): Promise<readonly Note[]> {
  const pageAfter = (after: string | null) => notes.page({ orderBy: 'amount', limit: 2, after }, options)
  const { documents, cursor } = await pageAfter(null)
  return cursor ? [...documents, ...(await pageAfter(cursor)).documents] : documents
}

export const liveQueries = (db: Source & Pick<Database, 'live'>) => ({
  largest: notesIn(db).live(largest),
  colored: notesIn(db).live(colored),
  paged: db.live(['pages'], state => twoPages(notesIn(state))),
})

/** Returns the wrong results. Each is a read of its own, so the notes must not change meanwhile. */
export async function checkQueries(db: Source): Promise<Values> {
  const notes = notesIn(db)
  const newest = { consistency: 'linearizable' }
  const results = {
    largest: await notes.find(largest, newest),
    colored: await notes.find(colored, newest),
    paged: await twoPages(notes, newest),
  }
  return wrongResults(await notes.find({}, newest), name => results[name])
}

/** Each selects just these notes in any state, so the oracle knows what an edit writes. */
const selections = {
  ids: ids => ({ where: { id: anyOf(ids) } }),
  // An update moves its notes within the range that it reads.
  index: ids => ({ where: { amount: { gt: 0 }, or: ids.map(id => ({ id })) }, orderBy: 'amount' }),
  scan: ids => ({ where: { or: ids.map(id => ({ id })) }, orderBy: 'style.color', limit: ids.length }),
} satisfies Record<string, (ids: readonly string[]) => object>

export interface QueryWrite {
  readonly edit: number
  readonly call: 'updateMany' | 'deleteMany'
  readonly ids: readonly string[]
  readonly by: keyof typeof selections
}

export const drawSelection = (random: SeededRandom) => random.pick(Object.keys(selections) as QueryWrite['by'][])

export function writeByQuery(source: Source, { edit, call, ids, by }: QueryWrite, options?: object): Promise<unknown> {
  const [notes, query] = [notesIn(source), selections[by](ids)]
  return call === 'updateMany' ? notes.updateMany(query, { amount: edit }, options) : notes.deleteMany(query, options)
}

/** `db.draft` has no writes by query, so a draft needs this mutator. */
export async function byQuery(tx: Transaction, write: QueryWrite): Promise<void> {
  await writeByQuery(tx, write)
}
