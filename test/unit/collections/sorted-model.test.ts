/** K20: planned and sorted queries equal an array in memory, whatever the state of the indexes. */

import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import type { Collection, CollectionDefinition } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { convertDocument } from '../../../src/index.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { offlineDevice } from '../drafts/device.ts'
import {
  columnsIn,
  type Index,
  type Item,
  indexesOf,
  itemOf,
  operatorsIn,
  orderOf,
  type Query,
  queryOf,
  resultOf,
  scalarFields,
  schema,
  type Where,
} from './sorted-model.ts'

type Items = Collection<Item, Item, number, object>

const declaring = (
  indexes: readonly Index[],
  more = {},
): { items: CollectionDefinition<Item, Item, number, object> } => ({
  items: { schema, key: 'id', indexes: { ...indexes } as never, ...more },
})
const openOn = (core: Core, ...declared: Parameters<typeof declaring>) =>
  createDatabase(core, undefined, { collections: collectionLayer(declaring(...declared)), live: createLivePage })
const idsOf = (items: readonly Item[] | undefined) => items?.map(({ id }) => id)

function anyQueryOf(random: SeededRandom, indexes: readonly Index[]): Query {
  const query = queryOf(random, indexes)
  return query.orderBy?.length && random.chance(0.25) ? { ...query, alphabetical: true } : query
}

async function watch(items: Items, queries: readonly Query[]) {
  // A page loads the rules for text when it opens.
  await items.count()
  const lives = queries.map(query => ({ query, rows: items.live(query), count: items.liveCount(query) }))
  for (const live of lives.flatMap(({ rows, count }) => [rows, count])) {
    live.subscribe(() => {})
    await live.ready
  }
  return async (model: Map<number, Item>) => {
    for (const { query, rows, count } of lives) {
      const wanted = idsOf(resultOf(model.values(), query))!
      const shown = () => [query, idsOf(rows.current), count.current]
      await expect.poll(shown, { interval: 1, timeout: 10_000 }).toEqual([query, wanted, wanted.length])
    }
  }
}

/** Returns the check of the next page, which may run after other writes. */
async function checkReads(items: Pick<Items, 'find' | 'count' | 'page'>, model: Map<number, Item>, query: Query) {
  const wanted = resultOf(model.values(), query)
  const { documents, cursor } = await items.page(query)
  const isFull = wanted.length === query.limit
  const filtered = await items.find({ ...query, filter: () => true })
  for (const found of [await items.find(query), documents, filtered])
    expect([query, idsOf(found)]).toEqual([query, idsOf(wanted)])
  expect([query, await items.count(query), cursor !== null]).toEqual([query, wanted.length, isFull])
  return async () => {
    const last = wanted.at(-1)
    for (const after of cursor === null ? [] : [cursor, last]) {
      const behind = [...model.values()].filter(item => orderOf(query)(last!, item) < 0)
      const [rest, next] = [resultOf(behind, query), { ...query, after }]
      expect([next, idsOf(await items.find(next)), await items.count(next)]).toEqual([next, idsOf(rest), rest.length])
    }
  }
}

const itemsOf = (random: SeededRandom, count: number, oddShare = 0) =>
  new Map(Array.from({ length: count }, (_, id) => [id, itemOf(random, id, random.chance(oddShare))]))

it.each(seedsOf(8, 400))('before, while and after indexes are built and documents migrate, SEED=%i', async seed => {
  const random = seededRandom(seed)
  const [migrates, oddShare] = [seed % 4 === 0, seed % 2 === 1 ? 0.08 : 0]
  const model = itemsOf(random, 30, oddShare)
  const indexes = indexesOf(random)
  const core = await openLoneCore()
  await using older = openOn(core, migrates ? indexes.slice(1) : [])
  await older.collections.items.count()
  await older.collections.items.insertMany([...model.values()])
  const migrate = (item: Item): Item => ({ ...item, done: !item['done'], n: 1 - Number(item['n'] ?? 0) })
  if (migrates) for (const [id, item] of model) model.set(id, migrate(item))
  // Writes in the background take one step at a time.
  const waiting: (() => void)[] = []
  const advance = () => waiting.splice(0).map(next => next())
  const write: Core['write'] = async request => {
    if (request.idempotencyKey === undefined) await new Promise<void>(resolve => waiting.push(resolve))
    return core.write(request)
  }
  const db = openOn(
    Object.create(core, { write: { value: write } }),
    indexes,
    migrates ? { migrations: { 2: [convertDocument(migrate)] } } : {},
  )
  const { items } = db.collections
  const checkLive = await watch(
    items,
    Array.from({ length: 8 }, () => anyQueryOf(random, indexes)),
  )
  expect(await items.explain({ index: '0' } as object)).toMatchObject({ index: null })
  for (let step = 0, left = 30; left > 0; step++) {
    const checkNextPage = await checkReads(items, model, anyQueryOf(random, indexes))
    const isolation = random.pick(['read-committed', 'serializable'] as const)
    await db.transaction(tx => checkReads(tx.collections.items, model, anyQueryOf(random, indexes)), { isolation })
    advance()
    // A write waits until its new unique index is in the catalog.
    const advancing = setInterval(advance, 20)
    const isOdd = random.chance(oddShare)
    const item = itemOf(random, random.below(36), isOdd)
    const options = { idempotencyKey: `${step}` }
    if (random.chance(0.25) && model.delete(item.id)) await items.delete(item.id, options)
    else model.set(item.id, (await (isOdd ? older : db).collections.items.put(item, options)).document)
    clearInterval(advancing)
    await checkLive(model)
    await checkNextPage()
    const plans = await Promise.all(indexes.map((_, i) => items.explain({ index: `${i}` } as object)))
    if (plans.every(({ index }) => index !== null)) left--
  }
})

it.each(seedsOf(3, 100))('under drafts, SEED=%i', async seed => {
  const random = seededRandom(seed)
  const [model, indexes] = [itemsOf(random, 30), indexesOf(random)]
  const { db } = await (await offlineDevice(declaring(indexes), {}))()
  const { items } = db.collections
  await items.count()
  await items.insertMany([...model.values()])
  const checks = []
  for (let step = 0; step < 16; step++) {
    checks.push(await watch(items, [anyQueryOf(random, indexes)]))
    const item = itemOf(random, random.below(36))
    if (random.chance(0.3) && model.delete(item.id)) db.draft.items.delete(item.id)
    else db.draft.items.put(model.set(item.id, item).get(item.id)!)
    for (const check of checks) await check(model)
  }
  expect(db.drafts.current).toHaveLength(16)
  await db.close()
})

const literal = (value: unknown): string =>
  value === null || value === undefined ? 'NULL' : typeof value === 'string' ? `'${value}'` : `${Number(value)}`
const all = (parts: readonly string[]) => `(${['1', ...parts].join(' AND ')})`
const any = (parts: readonly string[]) => `(${['0', ...parts].join(' OR ')})`
const signs: Readonly<Record<string, string>> = { eq: 'IS', gt: '>', gte: '>=', lt: '<', lte: '<=' }

const sqlOfTest = (field: string, test: unknown): string =>
  all(
    operatorsIn(test).map(([name, value]) => {
      if (name === 'not') return `NOT ${sqlOfTest(field, value)}`
      if (name === 'anyOf') return any((value as unknown[]).map(one => sqlOfTest(field, one)))
      return name === 'startsWith' ? `${field} GLOB '${value}*'` : `${field} ${signs[name]} ${literal(value)}`
    }),
  )
const sqlOf = (where: Where): string =>
  all(
    Object.entries(where).map(([name, one]) =>
      name === 'or' ? any((one as Where[]).map(sqlOf)) : sqlOfTest(name, one),
    ),
  )

it.runIf(isDeep).each(seedsOf(1, 30))('the command sqlite3 gives the same answers, SEED=%i', async seed => {
  const random = seededRandom(seed)
  const [stored, indexes] = [[...itemsOf(random, 1200).values()], indexesOf(random, scalarFields)]
  await using db = openOn(await openLoneCore(), indexes)
  await db.collections.items.count()
  await db.collections.items.insertMany(stored)
  const queries = Array.from({ length: 200 }, () => queryOf(random, indexes, scalarFields))
  const selects = queries.map(query => {
    const order = columnsIn(query).map(([field, sign]) => `${field} ${sign > 0 ? 'ASC' : 'DESC'}`)
    const window = `LIMIT ${query.limit ?? -1} OFFSET ${query.offset}`
    return `SELECT id FROM items WHERE ${sqlOf(query.where)} ORDER BY ${order} ${window}; SELECT 'end';`
  })
  const rows = stored.map(item => `(${scalarFields.map(field => literal(item[field]))})`)
  const input = `CREATE TABLE items (${scalarFields}); INSERT INTO items VALUES ${rows};\n${selects.join('\n')}`
  const answers = execFileSync('sqlite3', ['-bail'], { input, encoding: 'utf8' }).split('end\n')
  for (const [i, query] of queries.entries()) {
    const found = await db.collections.items.find(query)
    expect([query, found.map(({ id }) => `${id}\n`).join('')]).toEqual([query, answers[i]])
  }
})
