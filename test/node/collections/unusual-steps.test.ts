/** Correct migrations and updates that resemble a mistake. They may get a warning, and no more. */
import { type } from 'arktype'
import * as v from 'valibot'
import { expect } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import {
  collection,
  convertField,
  deriveFields,
  dropField,
  increment,
  openDatabase,
  patch,
  renameField,
} from '../../../platform/node/entry.ts'
import type { Database, Migrations } from '../../../src/api/types.ts'
import type { Site } from '../../released/board-site.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

type Row = Record<string, unknown>
interface Rows {
  put(row: Row): Promise<unknown>
  update(id: string, change: Row): Promise<unknown>
  find(): Promise<Row[]>
}

const id = z.string()

/** Opens one release of the app. Returns its documents, and fails on an `error` event. */
async function visit(site: Site, schema: object, migrations: Migrations, work?: (rows: Rows) => unknown) {
  const errors: unknown[] = []
  await using db = await openDatabase({
    name: 'app',
    storage: { dir: site.folder },
    collections: {
      rows: collection({ schema: schema as z.ZodObject<{ id: typeof id }>, key: 'id', migrations }),
    },
    onEvent: event => void (event.type === 'error' && errors.push(event.error)),
  })
  const rows = db.collections.rows as unknown as Rows
  await work?.(rows)
  const found = await rows.find()
  expect(errors).toEqual([])
  return found
}

const store = (site: Site, ...documents: Row[]) =>
  visit(site, z.looseObject({ id }), {}, rows => Promise.all(documents.map(one => rows.put(one))))

test('after an empty version, later steps see no value', async ({ site }) => {
  await store(site, { id: 'a' })
  const step = deriveFields(['size'], ['isOld'], ({ size }) => ({ isOld: size === undefined }))
  const schema = z.object({ id, size: z.int().default(3), isOld: z.boolean() })
  expect(await visit(site, schema, { 2: [], 3: [step] })).toEqual([{ id: 'a', size: 3, isOld: true }])
})

test('a derivation clears empty texts', async ({ site }) => {
  await store(site, { id: 'a', phone: '' }, { id: 'b', phone: '112' })
  const step = deriveFields(['phone'], ['phone'], ({ phone }) => ({ phone: phone || undefined }))
  const found = await visit(site, z.object({ id, phone: z.string().optional() }), { 2: [step] })
  expect(found).toStrictEqual([{ id: 'a' }, { id: 'b', phone: '112' }])
})

test('a later version makes up for two misplaced conversions', async ({ site }) => {
  const toGrams = (path: string) => convertField(path, kilos => kilos * 1000)
  await store(site, { id: 'a', kilos: 2, bags: { red: { weight: 1 } } })
  const schema = z.object({ id, grams: z.int(), bags: z.record(id, z.object({ weight: z.int() })) })
  const found = await visit(site, schema, {
    2: [toGrams('grams'), renameField('kilos', 'grams'), toGrams('bags.weight')],
    3: [toGrams('grams'), toGrams('bags.*.weight')],
  })
  expect(found).toEqual([{ id: 'a', grams: 2000, bags: { red: { weight: 1000 } } }])
})

test('a new version recomputes a due date', async ({ site }) => {
  const [sent, dayMs] = [Date.UTC(2024, 0, 1), 86_400_000]
  await store(site, { id: 'a', sent, due: sent + 14 * dayMs })
  const schema = z
    .object({ id, sent: z.number(), due: z.number().optional() })
    .transform(bill => ({ ...bill, due: bill.sent + 30 * dayMs }))
  expect(await visit(site, schema, { 2: [] })).toEqual([{ id: 'a', sent, due: sent + 30 * dayMs }])
})

test('an increment in a new entry starts from nothing if a function draws the absent value', async ({ site }) => {
  let drawn = 5
  const draw = () => drawn++
  const zodOf = (count: z.ZodType) => z.object({ id, lines: z.record(id, z.object({ count })) })
  const schemas = [
    zodOf(z.int().default(draw)),
    zodOf(z.int().catch(draw)),
    zodOf(z.preprocess(count => count ?? draw(), z.int())),
    z3.object({ id: z3.string(), lines: z3.record(z3.object({ count: z3.number().default(draw) })) }),
    v.object({ id: v.string(), lines: v.record(v.string(), v.object({ count: v.optional(v.number(), draw) })) }),
    type({ id: 'string', lines: { '[string]': { count: ['number', '=', () => draw()] } } }),
  ]
  for (const schema of schemas) {
    const found = await visit(site, schema, {}, async rows => {
      await rows.put({ id: 'a', lines: {} })
      await rows.update('a', { lines: patch({ tea: patch({ count: increment(1) }) }) })
    })
    expect(found).toEqual([{ id: 'a', lines: { tea: { count: 1 } } }])
  }
})

test('under a stricter rule, a list fails until a further version repairs it', async ({ site }) => {
  await store(site, { id: 'a', title: 'Tea' }, { id: 'b', title: '' }, { id: 'c', title: null }, { id: 'd' })
  const schema = z.object({ id, title: z.string().min(1) })
  await expect(visit(site, schema, { 2: [] })).rejects.toMatchObject({ code: 'VALIDATION' })
  const repair = deriveFields(['title'], ['title'], ({ title }) => ({ title: title || '?' }))
  const found = await visit(site, schema, { 2: [], 3: [repair] })
  expect(found.map(({ title }) => title)).toEqual(['Tea', '?', '?', '?'])
})

test('a pending insert outlasts a page without its collection, and needs dropField', async ({ site }) => {
  const rowsOf = (fields: object, migrations: Migrations = {}) =>
    collection({ schema: z.object({ id, ...fields }), key: 'id', migrations })
  const old = { dropped: rowsOf({ seen: z.int().default(1) }), forgotten: rowsOf({ seen: z.int().default(1) }) }
  const collections = { dropped: rowsOf({}, { 2: [dropField('seen')] }), forgotten: rowsOf({}, { 2: [] }) }
  const rules = {
    strict: true,
    authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    access: () => 'member',
    members: { write: 'allow' },
  }
  const listener = await site.listen()
  const start = (more: object) => site.host(current, 'host', { rules: { ...rules, ...more } } as never, listener)
  const open = (collections: object) =>
    site.user<Database<typeof old>>(current, 'ada', listener, { collections, offline: true, onEvent() {} })
  const first = await start({ version: 1, collections: old })
  await first.rooms.create('home')
  const author = await open(old)
  await author.collections.dropped.find()
  await first.close()
  for (const rows of [author.draft.dropped, author.draft.forgotten]) await rows.insert({ id: 'a' }).kept
  await author.close()

  const without = await open({ forgotten: collections.forgotten })
  await without.drafts.ready
  expect(without.drafts.current!.map(({ state }) => state)).toEqual(['kept', 'kept'])
  await without.close()
  await start({ version: 2, collections })
  const db = await open(collections)
  await expect.poll(() => db.drafts.current?.map(({ code }) => code), { timeout: 20_000 }).toEqual(['VALIDATION'])
  expect(await db.collections.dropped.find()).toEqual([{ id: 'a' }])
  expect(await db.collections.forgotten.find()).toEqual([])
})
