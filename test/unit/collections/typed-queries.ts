/**
 * What the compiler knows of `anyOf`, `where`, `include` and a sort switch. Never runs. The test of
 * the package compiles it against the built declarations, too.
 */
import { z } from 'zod'
import { anyOf, collection, type Database, type Document, type Row, type Where } from '../../../platform/node/entry.ts'

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
const same = <A, B>(_: Same<A, B>): void => {}

interface Tree {
  name: string
  children: Tree[]
}

const people = collection({ schema: z.object({ id: z.number(), name: z.string() }), key: 'id' })
const cards = collection({
  schema: z.object({
    id: z.string(),
    board: z.string(),
    state: z.enum(['todo', 'doing', 'done']),
    title: z.string(),
    done: z.boolean(),
    due: z.date().optional(),
    tags: z.array(z.string()),
    author: z.number(),
    reviewer: z.number().nullable().optional(),
    readers: z.array(z.number()),
    place: z.object({ city: z.string(), geo: z.object({ lat: z.number() }) }).optional(),
    lines: z.array(z.object({ sku: z.string() })),
    scores: z.record(z.string(), z.number()),
    tree: z.custom<Tree>(),
    extra: z.unknown(),
  }),
  key: 'id',
  indexes: {
    byDue: ['board', 'due'],
    byTitle: { on: ['board', 'title'] },
    byState: ['state', 'due'],
    byTag: ['tags'],
    byAuthor: ['author'],
  },
  references: { author: 'people', reviewer: 'people', readers: 'people' },
})
type All = { people: typeof people; cards: typeof cards }
export type App = Database<All>
type Card = Document<typeof cards>
type Person = Document<typeof people>

export async function severalValues({ collections: { cards: list } }: App, states: Card['state'][]): Promise<void> {
  await list.find({ index: 'byState', eq: [anyOf(['todo', 'doing'])], lt: new Date() })
  await list.find({ index: 'byState', eq: [anyOf(states), anyOf([null, new Date()])] })
  await list.count({ index: 'byTag', eq: [anyOf(new Set(['a']))] })
  list.live({ index: 'byTag', eq: [anyOf([])] })
  // @ts-expect-error no such state
  await list.find({ index: 'byState', eq: [anyOf(['todo', 'tood'])] })
  // @ts-expect-error a bound is one value
  await list.find({ index: 'byTag', gt: anyOf(['a']) })
  // @ts-expect-error it takes one array
  anyOf('todo')
}

export async function conditions({ collections: { cards: list } }: App, done: boolean): Promise<void> {
  const where: Where<Card> = { done, due: { lt: new Date() }, state: anyOf(['todo']), title: { startsWith: 'a' } }
  same<Awaited<ReturnType<typeof list.find>>, Card[]>(true)
  await list.find({ where, index: 'byDue', eq: ['b'] })
  await list.count({ where: { tags: 'a', due: null, place: { not: null }, state: { not: anyOf(['done']) } } })
  list.live({ where: { 'place.city': 'Rome', 'place.geo.lat': { gt: 40 }, 'lines.sku': 'a' } })
  list.liveCount({ where: { 'scores.ada': { gte: 1 }, 'tree.children.name': 'a', extra: 1, 'extra.a': 'b' } })
  // @ts-expect-error no such field
  await list.find({ where: { dune: false } })
  // @ts-expect-error a boolean
  await list.find({ where: { done: 'no' } })
  // @ts-expect-error no such operator
  await list.find({ where: { due: { before: new Date() } } })
  // @ts-expect-error a date
  await list.find({ where: { due: { lt: 'today' } } })
  // @ts-expect-error a nested field has a name with a dot
  await list.find({ where: { place: { city: 'Rome' } } })
  // @ts-expect-error no such nested field
  await list.find({ where: { 'place.town': 'Rome' } })
  // @ts-expect-error one element, or anyOf
  await list.find({ where: { tags: ['a'] } })
  // @ts-expect-error no such field, beside include
  await list.find({ where: { dune: false }, include: { author: true } })
}

export async function included(db: App, maybe: boolean): Promise<void> {
  const list = db.collections.cards
  const query = { index: 'byAuthor', include: { author: true, reviewer: true, readers: true } } as const
  const row = (await list.find(query))[0]!
  same<typeof row.author, Person | undefined>(true)
  same<typeof row.reviewer, Person | null | undefined>(true)
  same<typeof row.readers, (Person | undefined)[]>(true)
  same<typeof row.title, string>(true)
  await list.find({ ...query, after: row, filter: card => card.author > 1 })
  await list.count({ where: { done: false }, include: { author: true } })
  const one = (await list.get('a', { include: { author: true, readers: false, reviewer: maybe }, timeoutMs: 1 }))!
  same<[typeof one.author, typeof one.readers], [Person | undefined, number[]]>(true)
  same<typeof one.reviewer, Person | number | null | undefined>(true)
  const include = { author: true } as const
  const names = [
    list.live({ include }).current?.[0]?.author?.name,
    list.liveOne('a', { include }).current?.author?.name,
    (await list.getMany(['a'], { include }))[0]?.author?.name,
    (await (await db.snapshot()).collections.cards.find({ include }))[0]?.author?.name,
    (await db.transaction(tx => tx.collections.cards.get('a', { include, forUpdate: true })))?.author?.name,
  ]
  same<typeof names, (string | undefined)[]>(true)
  // @ts-expect-error no reference
  await list.find({ include: { title: true } })
  // @ts-expect-error one of them is no reference
  list.live({ include: { author: true, title: true } })
  // @ts-expect-error this collection has none
  await db.collections.people.find({ include: { name: true } })
  // @ts-expect-error a row is not a document
  await list.put(row)
}

export async function optionalBounds(db: App, from: Date | undefined, text: string | undefined): Promise<void> {
  const list = db.collections.cards
  list.live({ index: 'byDue', eq: ['b'], ...(from !== undefined && { gt: from, lte: from }) })
  list.live({ where: { ...(text !== undefined && { title: text }), due: from ?? null, id: { not: text } } })
  list.live({ index: 'byDue', eq: ['b', from ?? null], where: text === undefined ? {} : { title: text } })
  const rows = await list.find({ index: 'byState', eq: [anyOf(['todo'])], include: { author: true } })
  // @ts-expect-error a column needs a value, also that of an optional field
  list.live({ index: 'byDue', eq: ['b', from] })
  // @ts-expect-error so does each choice
  list.live({ where: { title: anyOf([text]) } })
  same<typeof rows, Row<All, 'cards', { author: true }>[]>(true)
  same<Row<All, 'cards', { author: true }>['author'], Person | undefined>(true)
  // @ts-expect-error a date
  list.live({ index: 'byDue', eq: ['b'], gte: 'today' })
  // @ts-expect-error no reference
  same<Row<All, 'cards', { title: true }>, unknown>(false)
}

export function sortSwitch(db: App, sort: 'byDue' | 'byTitle', any: 'byDue' | 'byState' | 'byTag' | undefined): void {
  const list = db.collections.cards
  list.live({ index: any, reverse: true, limit: 5, where: { done: false } })
  list.live({ index: sort, eq: ['board'], include: { author: true } })
  list.live({ index: sort, eq: [anyOf(['a', 'b'])] })
  list.live({ index: sort, startsWith: 'b' })
  // @ts-expect-error their second columns differ
  list.live({ index: sort, eq: ['board'], lt: new Date() })
  // @ts-expect-error their first columns differ
  list.live({ index: any, eq: ['board'] })
  // @ts-expect-error one of them is no index
  list.live({ index: sort as typeof sort | 'byNothing' })
}

export async function sortsAndPages({ collections: { cards: list } }: App, url: URL): Promise<void> {
  await list.find({ where: { or: [{ done: true }, { or: [{ due: { lt: new Date() } }] }] }, orderBy: 'due', offset: 9 })
  list.live({ index: 'byTag', eq: ['a'], orderBy: [{ 'place.city': 'desc' }, 'title'] })
  const page = await list.page({ orderBy: { due: 'desc' }, after: url.searchParams.get('after'), limit: 9 })
  same<typeof page, { documents: Card[]; cursor: string | null }>(true)
  const { documents } = await list.page({ include: { author: true } })
  same<(typeof documents)[number]['author'], Person | undefined>(true)
  let after: string | null = null
  do {
    const { cursor }: typeof page = await list.page({ limit: 9, after })
    after = cursor
  } while (after !== null)
  // @ts-expect-error no such field
  await list.find({ where: { done: true, titel: 'a' } })
  // @ts-expect-error no such field
  await list.find({ where: { done: true, titel: 'a' }, include: { author: true } })
  // @ts-expect-error no such field
  await list.count({ where: { or: [{ done: true, titel: 'a' }] } })
  // @ts-expect-error no such field
  list.live({ index: 'byTag', where: { done: true, titel: 'a' } })
  // @ts-expect-error no such field
  await list.find({ orderBy: 'titel' })
  // @ts-expect-error no such field
  await list.page({ orderBy: ['due', { done: 'asc', titel: 'asc' }] })
  // @ts-expect-error no such direction
  await list.find({ orderBy: { due: 'down' } })
  // @ts-expect-error a title is no number
  await list.find({ where: { or: [{ title: { gt: 3 } }] } })
  // @ts-expect-error it is anyOf
  await list.find({ where: { title: { gt: 'a', in: ['a'] } } })
}
