/** `increment`, `arrayUnion`, `arrayRemove` and `patch`, in each kind of update. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import {
  arrayRemove,
  arrayUnion,
  type CollectionDefinition,
  convertDocument,
  convertField,
  increment,
  type MigrationStep,
  type NoNames,
  openDatabase,
  patch,
  renameField,
} from '../../../platform/node/entry.ts'
import { draftedEdit } from '../../../src/app/collections/drafted/edit.ts'
import { collectionLayer, definitionsOf } from '../../../src/app/collections/layer.ts'
import { decodeArgument, encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { decodeDraft } from '../../../src/kv/database/draft-format/decode.ts'

type Row = Record<string, unknown>
const declare = (schema: StandardSchemaV1, more = {}) => ({
  rows: { schema, key: 'id', ...more } as CollectionDefinition<Row, Row, unknown, object, NoNames>,
})

async function opened(schema: StandardSchemaV1, fields: Row = {}, more = {}) {
  const db = await openDatabase({
    name: crypto.randomUUID(),
    storage: 'memory',
    collections: declare(schema, more),
    mutators: { any(_tx: unknown, _argument: Row) {} },
  })
  onTestFinished(() => db.close())
  await db.collections.rows.insert({ id: 'a', ...fields })
  return db
}
type Db = Awaited<ReturnType<typeof opened>>

const loose = z.looseObject({ id: z.string() })
const refused = (text: RegExp, ...path: string[]) => ({
  code: 'VALIDATION',
  message: expect.stringMatching(text),
  ...(path.length > 0 && { issues: [{ path }] }),
})

const updates: Record<string, (db: Db, change: Row) => Promise<unknown>> = {
  update: (db, change) => db.collections.rows.update('a', change),
  updateMany: (db, change) => db.collections.rows.updateMany({ where: { id: 'a' } } as never, change),
  'a transaction': (db, change) => db.transaction(tx => tx.collections.rows.update('a', change)),
  'a draft': async (db, change) =>
    db.draft.rows.update('a', change).committed.catch(({ cause }) => Promise.reject(cause)),
}

const validators = {
  zod: z.object({
    id: z.string(),
    title: z.string(),
    stock: z.number().min(0),
    whole: z.number().transform(Math.round),
    tags: z.array(z.string()).min(2),
    place: z.object({ city: z.string(), zip: z.string() }),
  }),
  valibot: v.object({
    id: v.string(),
    title: v.string(),
    stock: v.pipe(v.number(), v.minValue(0)),
    whole: v.pipe(v.number(), v.transform(Math.round)),
    tags: v.pipe(v.array(v.string()), v.minLength(2)),
    place: v.object({ city: v.string(), zip: v.string() }),
  }),
  arktype: type({
    id: 'string',
    title: 'string',
    stock: 'number >= 0',
    whole: type('number').pipe(n => Math.round(n)),
    tags: 'string[] >= 2',
    place: { city: 'string', zip: 'string' },
  }),
}
const article = { title: 't', stock: 1, whole: 1, tags: ['a', 'b'], place: { city: 'Oslo', zip: '1' } }

describe.each(Object.entries(updates))('in %s', (_, update) => {
  const updated = async (db: Db, change: Row) => {
    await update(db, change)
    const { id: _id, ...fields } = (await db.collections.rows.get('a'))!
    return fields
  }
  const [day, bytes] = [(n: number) => new Date(n), (n: number) => Uint8Array.of(n)]

  it.each<[string, unknown, unknown, unknown]>([
    ['a number', 2, increment(-0.5), 1.5],
    ['a bigint', 2n, increment(3n), 5n],
    ['a missing number', undefined, increment(2), 2],
    ['null', null, increment(2), 2],
    ['new elements, once', [1, 1, 0], arrayUnion(2, '1', 1, 2, -0), [1, 1, 0, 2, '1']],
    ['Dates and bytes', [day(1), bytes(1)], arrayUnion(day(1), bytes(1), day(2), 1), [day(1), bytes(1), day(2), 1]],
    ['objects in any order', [{ a: 1, b: [2] }, { a: 1 }], arrayRemove({ b: [2], a: 1, c: undefined }), [{ a: 1 }]],
    ['all equal elements', [1, Number.NaN, 2, 1], arrayRemove(1, Number.NaN), [2]],
    ['a missing array', undefined, arrayRemove(1), []],
    [
      'nested fields',
      { a: 1, b: 2, c: { d: 1 } },
      patch({ b: undefined, c: patch({ d: increment(1) }) }),
      { a: 1, c: { d: 2 } },
    ],
    ['a missing object', undefined, patch({ a: patch({ b: arrayUnion(1) }) }), { a: { b: [1] } }],
    ['inherited names', {}, patch({ valueOf: increment(1) }), { valueOf: 1 }],
    ['__proto__', {}, patch({ ['__proto__']: patch({ a: 1 }) }), JSON.parse('{"__proto__":{"a":1}}')],
    ['data that look like an operator', 1, { kind: 'increment', operand: 1 }, { kind: 'increment', operand: 1 }],
  ])('%s', async (_, field, operator, expected) => {
    expect(await updated(await opened(loose, { field }), { field: operator, other: 1 })).toStrictEqual({
      field: expected,
      other: 1,
    })
  })

  it('refuses mistakes, and stores nothing', async () => {
    const stored = { text: 'x', n: Number.MAX_VALUE, list: [] }
    const db = await opened(loose, stored)
    const mistakes: [string, unknown, RegExp][] = [
      ['text', increment(1), /needs a number/],
      ['n', increment(1n), /needs a bigint/],
      ['n', increment(Number.NaN), /finite/],
      ['n', increment('1' as never), /finite/],
      ['n', increment(Number.MAX_VALUE), /Infinity/],
      ['text', arrayUnion('x'), /needs an array/],
      ['list', patch({}), /needs an object/],
      ['other', patch(null as never), /takes an object/],
      ['id', increment(0), /the id/],
      ['other', { n: increment(1) }, /not a value/],
      ['list', arrayRemove(increment(1)), /not a value/],
    ]
    for (const [name, value, text] of mistakes)
      await expect(update(db, { [name]: value })).rejects.toMatchObject(refused(text, name))
    await expect(update(db, patch({ n: 1 }) as never)).rejects.toMatchObject(refused(/not a value/))
    expect(await updated(db, {})).toEqual(stored)
  })

  it.each(Object.entries(validators))('validates the result, and not the operand: %s', async (_, schema) => {
    const db = await opened(schema, article)
    const changed = await updated(db, { stock: increment(-1), tags: arrayUnion('c'), place: patch({ city: 'Rome' }) })
    expect(changed).toEqual({ ...article, stock: 0, tags: ['a', 'b', 'c'], place: { city: 'Rome', zip: '1' } })
    await expect(update(db, { stock: increment(-1) })).rejects.toMatchObject(refused(/schema/, 'stock'))
    await expect(update(db, { whole: increment(1) })).rejects.toMatchObject(refused(/transforms/, 'whole'))
  })

  it('refuses a transform that only a run shows, and works beside it', async () => {
    const schema = z.object({ id: z.string(), price: z.number(), n: z.number() })
    const db = await opened(
      schema.transform(async row => ({ ...row, price: row.price * 100 })),
      { price: 1, n: 0 },
    )
    await expect(update(db, { price: increment(1) })).rejects.toMatchObject(refused(/transforms/, 'price'))
    expect(await updated(db, { n: increment(1) })).toEqual({ price: 100, n: 1 })
  })

  it('fills in defaults, and refuses unknown names', async () => {
    const line = z.object({ text: z.string(), n: z.number().default(0) })
    const db = await opened(z.object({ id: z.string(), lines: z.array(line), top: line }), {
      lines: [{ text: 'a' }],
      top: { text: 'a', n: 5 },
    })
    expect(
      await updated(db, { lines: arrayUnion({ text: 'a' }, { text: 'b' }), top: patch({ n: undefined }) }),
    ).toEqual({
      lines: ['a', 'b'].map(text => ({ text, n: 0 })),
      top: { text: 'a', n: 5 },
    })
    for (const change of [{ 'top.n': increment(1) }, { top: patch({ txt: 'b' }) }])
      await expect(update(db, change)).rejects.toMatchObject(refused(/not in the schema/))
  })

  it('takes operands at the call, and keeps unique indexes', async () => {
    const db = await opened(loose, {}, { indexes: { byTag: { on: ['tags'], unique: true } } })
    await db.collections.rows.insert({ id: 'b', tags: ['taken'] })
    await expect(update(db, { tags: arrayUnion('taken') })).rejects.toMatchObject({ code: 'UNIQUE' })
    const element = { n: 1 }
    const writing = db.collections.rows.update('a', { list: arrayUnion(element) })
    element.n = 2
    expect((await writing).document).toEqual({ id: 'a', list: [{ n: 1 }] })
  })
})

it('is never taken for a value', async () => {
  // This schema would make an empty object of it.
  const db = await opened(z.object({ id: z.string(), place: z.object({}).optional() }))
  const { rows } = db.collections
  const row = { id: 'a', place: patch({}) }
  for (const call of [
    () => rows.insert(row),
    () => rows.put(row),
    () => rows.putMany([row]),
    () => rows.update('a', () => row),
    () => db.transaction(tx => tx.collections.rows.insertMany([row])),
    () => db.draft.rows.put(row),
    () => db.mutate.any(row),
    () => db.put(['k'], new Set([row])),
  ])
    await expect((async () => call())()).rejects.toMatchObject(refused(/patch\(\) is an operator/))
})

describe('a draft', () => {
  it.each(Object.entries(validators))('refuses a wrong type at the call: %s', async (_, schema) => {
    const db = await opened(schema, article)
    for (const change of [
      { title: increment(1) },
      { stock: arrayUnion(1) },
      { tags: arrayUnion(1, 2) },
      { place: patch({ city: 1 }) },
    ])
      expect(() => db.draft.rows.update('a', change)).toThrow(/does not fit/)
  })

  it('has its operators in args', async () => {
    const change = { n: increment(1), place: patch({ tags: arrayUnion('a') }) }
    expect((await opened(loose)).draft.rows.update('a', change).args).toEqual({ version: 1, id: 'a', change })
  })

  const stored = (schema: StandardSchemaV1, change: Row) =>
    decodeArgument(
      encodeArgument(collectionLayer(declare(schema))!.draftedArgument('rows', 'update', ['a', change])),
    ) as Row
  const run = async (schema: StandardSchemaV1, more: object, argument: Row, current: Row) =>
    (await draftedEdit(definitionsOf(declare(schema, more))[0]!, decodeDraft('update', argument))).decide(current)

  it('D10 has the ids of new elements', async () => {
    const schema = z.object({
      id: z.string(),
      lines: z.array(z.object({ id: z.string().default(() => crypto.randomUUID()) })),
    })
    const argument = stored(schema, { lines: arrayUnion({}) })
    const once = () => run(schema, {}, argument, { id: 'a', lines: [] })
    expect(await once()).toEqual(await once())
  })

  it('D17 keeps the fields that only one of two schemas has', async () => {
    const narrow = z.object({ id: z.string(), place: z.object({ n: z.number() }) })
    const wide = z.object({ id: z.string(), place: z.object({ n: z.number(), m: z.number().optional() }) })
    const current = { id: 'a', place: { n: 1, m: 1 } }
    expect(await run(wide, {}, stored(narrow, { place: patch({ n: increment(1) }) }), current)).toMatchObject({
      place: { n: 2, m: 1 },
    })
    expect(await run(narrow, {}, stored(wide, { place: patch({ m: increment(1) }) }), current)).toMatchObject({
      place: { n: 1, m: 2 },
    })
  })

  it.each([
    { operators: { n: 'multiply' } },
    { operators: { n: 'arrayUnion' } },
    { operators: { n: {} } },
    { change: {} },
    { schemaVersion: 'x' },
  ])('is refused if it is damaged: %j', async damage => {
    const argument = { ...stored(loose, { n: increment(1) }), ...damage }
    await expect(run(loose, {}, argument, { id: 'a' })).rejects.toMatchObject({ code: 'VALIDATION' })
  })

  const base = { id: 'a', title: 't', n: 0, tags: [], place: { x: 1 } }
  describe.each([base, undefined])('over a migration, with the base %j', known => {
    const change = { title: 'new', n: increment(1), tags: arrayUnion('b'), place: patch({ y: 2 }) }
    const over = (step: MigrationStep, now: Row) =>
      run(loose, { migrations: { 2: [step] } }, { ...stored(loose, change), base: known }, now)
    const others = { id: 'a', n: 5, tags: ['a'], place: { x: 1 } }

    it('works on the stored value of a field that stays', async () => {
      expect(await over(renameField('title', 'name'), { ...others, name: 't' })).toEqual({
        id: 'a',
        name: 'new',
        n: 6,
        tags: ['a', 'b'],
        place: { x: 1, y: 2 },
      })
    })

    it.each([
      ['its field is scaled', convertField('n', n => n * 100)],
      ['its field is reset', convertField('n', () => 0)],
      ['its field is mapped', convertField('tags', tags => tags.map((name: string) => ({ name })))],
      ['the whole document is converted', convertDocument(row => row)],
    ])('is refused if %s', async (_, step) => {
      await expect(over(step, { ...others, title: 't' })).rejects.toMatchObject(refused(/cannot be migrated: convert/))
    })

    it('follows a rename also if the document lacks the field', async () => {
      const renamed = z.object({ id: z.string(), count: z.number().optional() })
      const draft = { ...stored(loose, { likes: increment(1) }), base: known }
      const migrations = { 2: [renameField('likes', 'count')] }
      expect(await run(renamed, { migrations }, draft, { id: 'a' })).toEqual({ id: 'a', count: 1 })
    })
  })
})
