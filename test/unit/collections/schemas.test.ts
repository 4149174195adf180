/** What writes make of schemas, with three validators: transforms, defaults and unknown fields. */

import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import * as v from 'valibot'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { Collection, CollectionDefinition } from '../../../src/api/collection-types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer, definitionsOf } from '../../../src/app/collections/layer.ts'
import { acceptedOutput } from '../../../src/app/collections/revision/revision.ts'
import { carriedOut } from '../../../src/app/collections/schema/validation.ts'
import { convertDocument } from '../../../src/index.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { openLoneCore } from '../../support/lone-core.ts'

type Row = Record<string, unknown>
type Rows = CollectionDefinition<Row, Row, unknown, object>

let core: LocalCore
beforeEach(async () => {
  core = await openLoneCore()
})
afterEach(() => core.close())

const dbOf = (schema: StandardSchemaV1, more = {}) =>
  createDatabase(core, undefined, { collections: collectionLayer({ rows: { schema, key: 'id', ...more } as Rows }) })
const rowsOf = (schema: StandardSchemaV1, more = {}): Collection<Row, Row, unknown, object> =>
  dbOf(schema, more).collections.rows
/** Stores a document as it is. */
const seed = (document: Row) => rowsOf(z.looseObject({})).put(document)
const refused = (...path: (string | number)[]) => ({ code: 'VALIDATION', issues: [{ path }] })

const cents = (euros: number): number => Math.round(euros * 100)
const draw = (): string => crypto.randomUUID()

const validators = {
  zod: {
    bill: z.object({
      id: z.string(),
      note: z.string(),
      amount: z.number().transform(cents),
      lines: z.array(z.object({ what: z.string(), price: z.number().transform(cents) })),
    }),
    shop: z.object({
      id: z.string(),
      site: z.url().optional(),
      open: z.boolean().default(true),
      address: z.object({ city: z.string(), floor: z.number().optional() }),
      staff: z.array(z.object({ name: z.string(), hours: z.number() })),
      extra: z.record(z.string(), z.unknown()).optional(),
    }),
    strict: z.strictObject({ id: z.string(), site: z.url().optional() }),
    drawn: z.object({ id: z.string().default(draw), token: z.string().default(draw), n: z.number() }),
  },
  valibot: {
    bill: v.object({
      id: v.string(),
      note: v.string(),
      amount: v.pipe(v.number(), v.transform(cents)),
      lines: v.array(v.object({ what: v.string(), price: v.pipe(v.number(), v.transform(cents)) })),
    }),
    shop: v.object({
      id: v.string(),
      site: v.optional(v.pipe(v.string(), v.url())),
      open: v.optional(v.boolean(), true),
      address: v.object({ city: v.string(), floor: v.optional(v.number()) }),
      staff: v.array(v.object({ name: v.string(), hours: v.number() })),
      extra: v.optional(v.record(v.string(), v.unknown())),
    }),
    strict: v.strictObject({ id: v.string(), site: v.optional(v.pipe(v.string(), v.url())) }),
    drawn: v.object({ id: v.optional(v.string(), draw), token: v.optional(v.string(), draw), n: v.number() }),
  },
  arktype: {
    bill: type({
      id: 'string',
      note: 'string',
      amount: type('number').pipe(cents),
      lines: type({ what: 'string', price: type('number').pipe(cents) }).array(),
    }),
    shop: type({
      id: 'string',
      'site?': 'string.url',
      open: 'boolean = true',
      address: { city: 'string', 'floor?': 'number' },
      staff: type({ name: 'string', hours: 'number' }).array(),
      'extra?': 'Record<string, unknown>',
    }),
    strict: type({ '+': 'reject', id: 'string', 'site?': 'string.url' }),
    drawn: type({ id: type('string').default(draw), token: type('string').default(draw), n: 'number' }),
  },
}

describe.each(Object.entries(validators))('%s', (_, { bill, shop, strict, drawn }) => {
  const input = { id: 'a', note: 'lunch', amount: 12.5, lines: [{ what: 'soup', price: 4 }] }
  const output = { id: 'a', note: 'lunch', amount: 1250, lines: [{ what: 'soup', price: 400 }] }

  it('K8: a transform takes effect once in insert, put and update', async () => {
    const db = dbOf(bill)
    const { rows } = db.collections
    await rows.insert(input)
    expect((await rows.put(input)).document).toEqual(output)
    expect((await rows.update('a', { note: 'tea' })).document).toEqual({ ...output, note: 'tea' })
    await db.transaction(tx =>
      tx.collections.rows.update('a', old => ({ ...old, lines: [{ ...(old.lines as Row[])[0], what: 'stew' }] })),
    )
    expect(await rows.get('a')).toMatchObject({ amount: 1250, lines: [{ what: 'stew', price: 400 }] })
    await rows.update('a', { amount: 3, lines: [{ what: 'bread', price: 1 }] })
    expect(await rows.get('a')).toMatchObject({ amount: 300, lines: [{ what: 'bread', price: 100 }] })
  })

  it('K8: a new amount beside a stored one is refused, because the schema may compare them', async () => {
    const rows = rowsOf(bill)
    await rows.insert(input)
    await expect(rows.update('a', { amount: 3 })).rejects.toMatchObject(refused('lines', 0, 'price'))
    expect(await rows.get('a')).toEqual(output)
  })

  it('K8: a value that may be an input or the stored output is refused', async () => {
    const rows = rowsOf(bill)
    await rows.insert(input)
    await expect(rows.put({ ...output, note: 'tea' })).rejects.toMatchObject(refused('amount'))
    await expect(rows.update('a', { lines: output.lines })).rejects.toMatchObject(refused('lines', 0, 'price'))
    expect(await rows.get('a')).toEqual(output)
  })

  it('K8: a migration yields stored values, which no transform changes again', async () => {
    await rowsOf(bill).insert(input)
    expect(await rowsOf(bill, { migrations: { 2: [] } }).get('a')).toEqual(output)
    const migrate = async (old: Row) => ({ ...old, amount: 7, lines: [] })
    expect(await rowsOf(bill, { migrations: { 2: [], 3: [convertDocument(migrate)] } }).get('a')).toEqual({
      ...output,
      amount: 7,
      lines: [],
    })
  })

  it('K8: a host accepts from a guest only what it need not transform', async () => {
    const [definition] = definitionsOf({ rows: { schema: bill, key: 'id' } })
    const accepted = async (sent: Row, before: Row | undefined) => carriedOut(acceptedOutput(definition!, sent, before))
    await expect(accepted(output, undefined)).rejects.toMatchObject(refused('amount'))
    const added = { ...output, lines: [...output.lines, { what: 'tea', price: 200 }] }
    await expect(accepted(added, output)).rejects.toMatchObject(refused('lines', 1, 'price'))
    expect(await accepted({ ...output, note: 'x' }, output)).toEqual({ ...output, note: 'x' })
  })

  const [ada, bob] = [
    { name: 'Ada', hours: 1, badge: 'A' },
    { name: 'Bob', hours: 2, badge: 'B' },
  ]
  const newer = { id: 'a', open: false, stars: 5, address: { city: 'Oslo', zip: '0150' }, staff: [ada, bob] }

  it('K6: older code keeps newer fields, however it writes', async () => {
    const rows = rowsOf(shop)
    await seed(newer)
    const known = { id: 'a', open: false, address: { city: 'Oslo' }, staff: [ada, bob].map(({ badge, ...one }) => one) }
    expect((await rows.put(structuredClone(newer))).document).toEqual(newer)
    expect((await rows.put(known)).document).toEqual(newer)
    expect((await rows.update('a', () => known)).document).toEqual(newer)
    expect((await rows.update('a', { address: { city: 'Bodø' } })).document.address).toEqual({
      city: 'Bodø',
      zip: '0150',
    })
    const eve = { name: 'Eve', hours: 3 }
    const moved = await rows.update('a', { staff: [eve, { name: 'Bob', hours: 9 }, { ...ada }] })
    expect(moved.document.staff).toEqual([eve, { ...bob, hours: 9 }, ada])
    const shifted = await rows.update('a', {
      staff: [
        { name: 'Zoe', hours: 8 },
        { name: 'Joe', hours: 9 },
        { name: 'Bob', hours: 5 },
      ],
    })
    expect(shifted.document.staff).toEqual([
      { name: 'Zoe', hours: 8 },
      { name: 'Joe', hours: 9 },
      { ...bob, hours: 5 },
    ])
    const replaced = await rows.update('a', { staff: [eve, { name: 'Kim', hours: 4 }] })
    expect(replaced.document.staff).toEqual([eve, { name: 'Kim', hours: 4 }])
  })

  it('K6: fields that the schema knows can be removed, also if their values no longer fit', async () => {
    const rows = rowsOf(shop)
    const clean = { ...newer, extra: { a: 1 } }
    for (const [site, floor] of [
      ['https://example.com', 1],
      ['none yet', 'top'],
    ]) {
      const stored = { ...newer, site, address: { ...newer.address, floor }, extra: { a: 1, b: 2 } }
      const changed = { address: { city: 'Oslo' }, extra: { a: 1 } }
      for (const write of [
        () => rows.update('a', { ...changed, site: undefined }),
        () => rows.update('a', ({ site, ...old }) => ({ ...old, ...changed })),
        () => rows.put({ id: 'a', open: false, staff: [ada, bob], ...changed }),
      ]) {
        await seed(stored)
        await write()
        expect(await rows.get('a')).toStrictEqual(clean)
      }
    }
  })

  it('K6: put with a strict schema keeps a newer field, and removes an invalid one', async () => {
    await seed({ id: 'a', site: 'none yet', stars: 5 })
    expect((await rowsOf(strict).put({ id: 'a' })).document).toEqual({ id: 'a', stars: 5 })
  })

  it('undefined in an update leaves a field with a default as it is, unless its value is invalid', async () => {
    const rows = rowsOf(shop)
    await seed(newer)
    expect((await rows.update('a', { open: undefined })).document).toEqual(newer)
    await expect(rows.update('a', { address: undefined })).rejects.toMatchObject(refused('address'))
    await seed({ ...newer, open: 'yes' })
    expect((await rows.update('a', { open: undefined })).document.open).toBe(true)
  })

  it('K9: a transaction that runs again gets the same defaults, also for another input', async () => {
    const db = dbOf(drawn)
    const runs: Row[][] = []
    await db.transaction(async tx => {
      const n = (await tx.get<number>('n')) ?? 0
      const { rows } = tx.collections
      runs.push(
        await Promise.all([rows.insert({ n: -1 }), rows.insert({ n: -1 }), rows.put({ n }), rows.put({ id: 'a', n })]),
      )
      if (n < 2) await db.put('n', n + 1)
    })
    const drawnIn = (run: Row[]) => run.flatMap(({ id, token }) => [id, token])
    expect(runs.map(drawnIn)).toEqual([0, 1, 2].map(() => drawnIn(runs[0]!)))
    expect(new Set(drawnIn(runs[0]!)).size).toBe(8)
    expect(await db.collections.rows.get('a')).toEqual({ ...runs[0]![3], n: 2 })
  })

  it('K9: a run that leaves out a document gives its id to no other', async () => {
    const db = dbOf(drawn)
    const runs: Row[][] = []
    await db.transaction(async tx => {
      const n = (await tx.get<number>('n')) ?? 0
      const tokens = n === 0 ? ['coffee', 'rent'] : ['rent']
      runs.push(await Promise.all(tokens.map(token => tx.collections.rows.insert({ token, n }))))
      if (n === 0) await db.put('n', 1)
    })
    expect(runs[1]).toEqual([{ ...runs[0]![1], n: 1 }])
  })

  it('K9: an insert that is repeated with its idempotency key returns the document that is stored', async () => {
    const rows = rowsOf(drawn)
    const first = await rows.insert({ n: 1 }, { idempotencyKey: 'once' })
    expect(await rows.insert({ n: 1 }, { idempotencyKey: 'once' })).toEqual(first)
    expect(await rows.find()).toEqual([first.document])
    const named = () => rowsOf(drawn).insert({ id: 'a', n: 1 }, { idempotencyKey: 'after a reload' })
    expect(await named()).toEqual(await named())
  })

  it.each(['insert', 'put', 'insertMany', 'putMany'] as const)(
    'K9: a repeated %s returns the generated id, also after a reload and a deletion',
    async method => {
      const write = (rows: ReturnType<typeof rowsOf>) =>
        method === 'insert' || method === 'put'
          ? rows[method]({ n: 1 }, { idempotencyKey: 'once' })
          : rows[method]([{ n: 1 }], { idempotencyKey: 'once' })
      const [before, afterReload] = [rowsOf(drawn), rowsOf(drawn)]
      const first = await write(before)
      for (let tries = 0; tries < 2; tries++) expect(await write(afterReload)).toEqual(first)
      expect(await before.deleteMany({ filter: ({ n }) => n === 1 })).toMatchObject({ count: 1 })
      expect(await write(before)).toEqual(first)
    },
  )

  it('arguments are taken at the call', async () => {
    const db = dbOf(shop)
    const { rows } = db.collections
    const form = () => ({
      id: 'a',
      open: true,
      address: { city: 'Oslo' },
      staff: [],
      extra: { at: new Date(5), bytes: Uint8Array.of(1) },
    })
    const spoiled = <T>(call: (given: ReturnType<typeof form>) => T): T => {
      const given = form()
      const result = call(given)
      given.address.city = ''
      given.extra.at.setTime(6)
      given.extra.bytes[0] = 2
      return result
    }
    for (const write of [
      () => spoiled(given => rows.insert(given)),
      () => spoiled(given => rows.put(given)),
      () => spoiled(given => rows.update('a', given)),
      () =>
        db.transaction(tx => [tx.collections.rows.delete('a'), spoiled(given => tx.collections.rows.insert(given))]),
    ]) {
      await write()
      expect(await rows.get('a')).toEqual(form())
    }
    const query = { gte: 'a', filter: () => true }
    const found = rows.find(query)
    query.gte = 'b'
    expect(await found).toHaveLength(1)
  })
})

it('K8: derived fields, trimmed text and times from the clock follow each write', async () => {
  let now = 2e12
  const schema = z
    .object({ id: z.string(), name: z.string().trim(), lower: z.string().optional(), at: z.number().optional() })
    .transform(row => ({ ...row, lower: row.name.toLowerCase(), at: now }))
  const rows = rowsOf(schema)
  await rows.insert({ id: 'a', name: ' Ada ' })
  now++
  expect((await rows.update('a', { name: ' Bob' })).document).toEqual({ id: 'a', name: 'Bob', lower: 'bob', at: now })
  now++
  const put = await rows.put({ ...(await rows.get('a')), name: 'Eve' })
  expect(put.document).toEqual({ id: 'a', name: 'Eve', lower: 'eve', at: now })
})

it('K8: a salted hash, a checkbox and a changed id survive other changes', async () => {
  const schema = z.object({
    id: z.string().transform(id => `user:${id}`),
    n: z.number(),
    secret: z.string().transform(text => `${draw()}${text.length}`),
    agreed: z.preprocess(value => value === 'on', z.boolean()),
  })
  const rows = rowsOf(schema)
  const { document } = await rows.insert({ id: 'a', n: 1, secret: 'x', agreed: 'on' })
  expect((await rows.update('user:a', { n: 2 })).document).toEqual({ ...document, agreed: true, n: 2 })
})

it('K8: a field that would be computed from a value transformed twice is refused', async () => {
  const line = z.object({ id: z.string(), price: z.number().transform(cents), count: z.number(), note: z.string() })
  const rows = rowsOf(line.transform(row => ({ ...row, total: row.price * row.count })))
  await rows.insert({ id: 'a', price: 2, count: 1, note: '' })
  await expect(rows.update('a', { count: 3 })).rejects.toMatchObject(refused('total'))
  expect((await rows.update('a', { note: 'x' })).document).toMatchObject({ price: 200, count: 1, total: 200 })
})

it('K6: newer fields follow elements that the schema sorts, and not a change of the kind', async () => {
  const list = z.array(z.object({ n: z.number() })).transform(all => all.sort((a, b) => a.n - b.n))
  const shape = z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('circle'), radius: z.number() }),
    z.object({ kind: z.literal('dot') }),
  ])
  await seed({ id: 'a', list: [{ n: 2, newer: true }], shape: { kind: 'circle', radius: 1, color: 'red' } })
  const changed = { list: [{ n: 2 }, { n: 1 }], shape: { kind: 'dot' } }
  const { document } = await rowsOf(z.object({ id: z.string(), list, shape })).update('a', changed)
  expect(document).toEqual({ id: 'a', list: [{ n: 1 }, { n: 2, newer: true }], shape: { kind: 'dot', color: 'red' } })
})

describe('a schema that does not accept its own output', () => {
  const at = '2030-01-01'
  const dated = z.object({ id: z.string(), at: z.string().transform(text => new Date(text)) })

  it('K6: the fields of a former kind do not come back', async () => {
    const payment = z.discriminatedUnion('kind', [
      z.object({ kind: z.literal('card'), number: z.string() }),
      z.object({ kind: z.literal('cash') }),
    ])
    await seed({ id: 'a', at: new Date(at), payment: { kind: 'card', number: '4242', newer: true } })
    const { document } = await rowsOf(dated.extend({ payment })).put({ id: 'a', at, payment: { kind: 'cash' } })
    expect(document.payment).toEqual({ kind: 'cash', newer: true })
  })

  it.each([
    ['plain', z.string()],
    ['transformed', z.string().transform(Number)],
  ])('K6: a large map of %s values can be emptied, and many newer fields stay', async (_, value) => {
    const many = Object.fromEntries(Array.from({ length: 200 }, (_, i) => [`n${i}`, `${i}`]))
    const rows = rowsOf(dated.extend({ scores: z.record(z.string(), value), about: z.object({}) }))
    const { document } = await rows.insert({ id: 'a', at, scores: many, about: {} })
    await seed({ ...document, about: many })
    await rows.put({ id: 'a', at, scores: {}, about: {} })
    expect(await rows.get('a')).toEqual({ id: 'a', at: new Date(at), scores: {}, about: many })
  })
})

it('K8: a field that the schema draws at each write, and does not read, is drawn again', async () => {
  const schema = z.object({ id: z.string(), n: z.number() }).transform(row => ({ ...row, etag: draw() }))
  const rows = rowsOf(schema)
  const written = [await rows.insert({ id: 'a', n: 1 }), await rows.update('a', { n: 2 })]
  written.push(await rows.put({ ...(await rows.get('a')), n: 3 }))
  expect(new Set(written.map(({ document }) => document.etag)).size).toBe(3)
  const [definition] = definitionsOf({ rows: { schema, key: 'id' } })
  expect(await carriedOut(acceptedOutput(definition!, written[0]!.document, undefined))).toMatchObject({ n: 1 })
})

it('K9: a transaction that runs again derives fields anew from an instance of a class', async () => {
  const schema = z
    .object({ id: z.string(), link: z.instanceof(URL) })
    .transform(({ id, link }) => ({ id, path: link.pathname }))
  const db = dbOf(schema)
  await db.transaction(async tx => {
    const page = (await tx.get<number>('page')) ?? 1
    await tx.collections.rows.put({ id: 'a', link: new URL(`https://example.com/${page}`) })
    if (page === 1) await db.put('page', 2)
  })
  expect(await db.collections.rows.get('a')).toEqual({ id: 'a', path: '/2' })
})

it('a schema gets a Buffer as a Buffer, also an empty one', async () => {
  const rows = rowsOf(z.object({ id: z.string(), bytes: z.instanceof(Buffer) }))
  for (const text of ['x', '']) await rows.insert({ id: `a${text}`, bytes: Buffer.from(text) })
  expect(await rows.count()).toBe(2)
})

it('K8: an input under another name than its output replaces the stored value', async () => {
  const bill = z.object({ id: z.string(), euros: z.number() })
  const rows = rowsOf(bill.transform(({ id, euros }) => ({ id, cents: cents(euros) })))
  await rows.insert({ id: 'a', euros: 12 })
  expect((await rows.update('a', { euros: 3 })).document).toEqual({ id: 'a', cents: 300 })
})

it('K8: a field that the schema takes from outside the document follows each write', async () => {
  let user = 'ada'
  const rows = rowsOf(z.object({ id: z.string(), n: z.number() }).transform(row => ({ ...row, by: user })))
  await rows.insert({ id: 'a', n: 1 })
  user = 'bob'
  expect((await rows.update('a', { n: 2 })).document).toEqual({ id: 'a', n: 2, by: 'bob' })
})
