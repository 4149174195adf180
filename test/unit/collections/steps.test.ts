/** What declared steps make of stored documents, and what an app is told about its mistakes. */

import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import * as v from 'valibot'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import type { MigrationStep, Migrations } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import {
  convertDocument,
  convertField,
  deriveFields,
  dropField,
  keepMutators,
  renameField,
} from '../../../src/app/collections/migrations/define.ts'
import { increment } from '../../../src/app/collections/operators.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { emptyMigrations } from '../../support/migrations.ts'

const anything = z.looseObject({ id: z.string() })
type Row = z.infer<typeof anything>
const id = z.string()
const text = z.string()

let core: Core
let errors: string[]
beforeEach(async () => {
  core = await openLoneCore()
  errors = []
})
afterEach(() => core.close())

function open(schema: StandardSchemaV1, migrations: Migrations = {}, more: object = {}) {
  const rows = collection({ schema: schema as typeof anything, key: 'id', migrations, ...more })
  const collections = collectionLayer({ rows }, event => event.type === 'error' && errors.push(event.error.message))
  return createDatabase(core, undefined, { collections, live: createLivePage }).collections.rows
}

const store = (...rows: Row[]) => open(anything).insertMany(rows)

async function catalog() {
  const row = new EntryReader(await core.getMany([catalogKey], readDefaults))
  row.next()
  return decodeCatalog(row.bytes, row.valueFrom, row.valueTo).collections[0]!
}
const rewritten = (version: number) =>
  expect.poll(catalog, { interval: 5 }).toMatchObject({ version, isMigrating: false })
const failure = (part: string) => ({ code: 'VALIDATION', message: expect.stringContaining(part) })

/** The document as a release reads it. */
async function stepped(row: object, schema: StandardSchemaV1, migrations: Migrations) {
  await store({ id: 'a', ...row })
  const { id: _, ...rest } = (await open(schema, migrations).get('a'))!
  return rest
}

describe('convertDocument', () => {
  const answers = z.object({ id, answers: z.record(text, z.unknown()) })

  it('converts keys that users have chosen, once, although it is asynchronous', async () => {
    await store({ id: 'a', tea: 'yes', age: 36 })
    const convert = vi.fn(async ({ id, ...rest }: Row) => ({ id, answers: rest }))
    const migrations = { 2: [convertDocument(convert)] }
    const rows = open(answers, migrations)
    const converted = { id: 'a', answers: { tea: 'yes', age: 36 } }
    expect(await rows.get('a')).toEqual(converted)
    await rewritten(2)
    convert.mockClear()
    expect(await open(answers, { ...migrations, 3: [] }).find()).toEqual([converted])
    expect([convert.mock.calls.length, errors]).toEqual([0, []])
  })

  it.each([
    [1, { id: 'a', title: 'x' }, ['second: x from 1', 'third: x! from 1']],
    [2, { id: 'a', name: 'x!' }, ['third: x! from 2']],
    [3, { id: 'a', label: 'x!?' }, []],
  ])(
    'runs in order with other steps, and is told that a document was stored in version %i',
    async (from, row, calls) => {
      await open(anything, emptyMigrations(from)).insert(row)
      const seen = new Set<string>()
      const append = (step: string, mark: string) =>
        convertDocument(({ id, name }, storedVersion) => {
          seen.add(`${step}: ${name} from ${storedVersion}`)
          return { id, name: name + mark }
        })
      const migrations = {
        2: [renameField('title', 'name'), append('second', '!')],
        3: [append('third', '?'), renameField('name', 'label')],
        4: [],
      }
      expect(await open(z.object({ id, label: text }), migrations).get('a')).toEqual({ id: 'a', label: 'x!?' })
      expect([...seen]).toEqual(calls)
    },
  )

  const named = z.object({ id, name: text })
  const spreading = convertDocument(old => ({ ...old, name: old.title }))

  it('keeps and reports a field that it passes on, and that the schema lacks', async () => {
    expect(await stepped({ title: 'x' }, named, { 2: [spreading] })).toEqual({ name: 'x', title: 'x' })
    expect(errors).toEqual([expect.stringContaining("dropField('title')")])
  })

  it('loses such a field to a dropField of the same version', async () => {
    expect(await stepped({ title: 'x' }, named, { 2: [spreading, dropField('title')] })).toEqual({ name: 'x' })
    expect(errors).toEqual([])
  })

  it('yields stored values: defaults, trim and coercions run, and a transform that would repeat does not', async () => {
    const cents = z.number().transform(euros => euros * 100)
    const schema = z.object({ id, cents, name: text.trim(), at: z.coerce.date(), done: z.boolean().default(false) })
    const step = convertDocument(({ id, euros }) => ({ id, cents: euros * 100, name: ' x ', at: 5 }))
    expect(await stepped({ euros: 3 }, schema, { 2: [step] })).toEqual({
      cents: 300,
      name: 'x',
      at: new Date(5),
      done: false,
    })
  })

  it('may change its argument, return an instance of a class, and share a value among documents', async () => {
    await store({ id: 'a', tags: ['x'] }, { id: 'b', tags: [] })
    const shared: string[] = []
    class Note {
      readonly seen = shared
      constructor(old: Row & { tags: string[] }) {
        old.tags.push('new')
        Object.assign(this, old)
      }
    }
    const rows = open(anything, { 2: [convertDocument(old => new Note(old))] })
    await rows.find()
    shared.push('later')
    expect(await rows.find()).toStrictEqual([
      { id: 'a', tags: ['x', 'new'], seen: [] },
      { id: 'b', tags: ['new'], seen: [] },
    ])
  })

  it.each<[string, (old: Row) => unknown]>([
    ['has returned undefined; return the document', () => {}],
    ['has returned null; return the document', async () => null],
    ['; return the document', old => [old]],
    ['; return the document', old => new Map(Object.entries(old))],
    ['cannot change the id', old => ({ ...old, id: 'b' })],
    ['cannot change the id', old => Object.assign(old, { id: 'b' })],
    ['from version 1: no rate', () => Promise.reject(new Error('no rate'))],
  ])('a wrong function fails its document, which a corrected one gets whole: %s, %#', async (message, convert) => {
    await store({ id: 'a', title: 'x' })
    const wrong = open(anything, { 2: [convertDocument(convert as (old: Row) => Row)] })
    await expect(wrong.get('a')).rejects.toMatchObject(failure(message))
    await expect.poll(catalog).toMatchObject({ isMigrating: true, rewrittenTo: 2 })
    expect(await open(named, { 2: [spreading, dropField('title')] }).find()).toEqual([{ id: 'a', name: 'x' }])
  })

  it('needs a function, and keepMutators in an app with mutators', () => {
    expect(() => open(named, { 2: [convertDocument(undefined as never)] })).toThrow('convertDocument needs a function')
    const layerWith = (...steps: MigrationStep[]) =>
      collectionLayer({ rows: collection({ schema: named, key: 'id', migrations: { 2: steps } }) })
    const mutators = { add() {} }
    expect(() => layerWith(spreading).assertKeepMutators(mutators)).toThrow(
      'migrations.2 converts whole documents, so it needs the step keepMutators',
    )
    layerWith(spreading).assertKeepMutators({})
    layerWith(spreading, keepMutators()).assertKeepMutators(mutators)
  })

  it('is not needed to keep a field: a version without steps deletes none', async () => {
    const schema = z.object({ id, mobile: text.optional() })
    expect(await stepped({ phone: '555' }, schema, { 2: [] })).toEqual({ phone: '555' })
    await rewritten(2)
    expect(await open(schema, { 2: [], 3: [renameField('phone', 'mobile')] }).get('a')).toEqual({
      id: 'a',
      mobile: '555',
    })
  })
})

describe('K24', () => {
  const cents = convertField('price', (euros: number) => euros * 100)
  const author = deriveFields(['first', 'last'], ['author'], ({ first, last }) => ({ author: `${first} ${last}` }))

  it.each([[[4]], [[2, 4]], [[3, 4]], [[2, 3, 4]]])('releases %j give the same document', async versions => {
    await store({ id: 'a', title: 'Lisbon', price: 12.5, first: 'A', last: 'B' })
    const steps = [[renameField('title', 'name'), cents], [author], [dropField('first'), dropField('last')]]
    const last = z.object({ id, name: text, price: z.number(), author: text })
    for (const version of versions) {
      const migrations = Object.fromEntries(steps.slice(0, version - 1).map((some, i) => [i + 2, some]))
      await open(version === 4 ? last : anything, migrations).get('a')
      await rewritten(version)
    }
    expect(await open(anything, emptyMigrations(4)).find()).toEqual([
      { id: 'a', name: 'Lisbon', price: 1250, author: 'A B' },
    ])
    expect(errors).toEqual([])
  })

  it('queries, live results, indexes and totals see the steps, before and after the rewrite', async () => {
    await store({ id: 'a', title: 'x', price: 1 }, { id: 'b', title: 'y', price: 2 }, { id: 'c', title: 'x', price: 3 })
    const schema = z.object({ id, name: text, price: z.number() })
    const more = { indexes: { byName: ['name'] }, totals: { sum: { by: ['name'], sum: 'price' } } }
    const rows = open(schema, { 2: [renameField('title', 'name'), cents] }, more)
    const live = rows.live({ where: { name: 'y' } })
    const stop = live.subscribe(() => {})
    const check = () =>
      Promise.all([
        expect(live.ready).resolves.toEqual([{ id: 'b', name: 'y', price: 200 }]),
        expect(rows.find({ index: 'byName', eq: ['x'] } as never)).resolves.toHaveLength(2),
        expect(Object(rows).total('sum', ['x'])).resolves.toBe(400),
      ])
    await check()
    await rewritten(2)
    await check()
    stop()
  })

  const toCents = z.number().transform(euros => euros * 100)
  it.each([
    ['a moved value', { cost: 1250 }, [renameField('cost', 'price')]],
    ['a converted value', { price: 12.5 }, [cents]],
    [
      'a derived value',
      { cost: 625 },
      [deriveFields(['cost'], ['price'], ({ cost }) => ({ price: cost * 2 })), dropField('cost')],
    ],
  ])('no transform repeats on %s', async (_, row, steps) => {
    expect(await stepped(row, z.object({ id, price: toCents }), { 2: steps })).toEqual({ price: 1250 })
  })

  it('no transform repeats within a list that has moved', async () => {
    const schema = z.object({ id, lines: z.array(z.object({ price: toCents })) })
    const steps = [renameField('items', 'lines'), renameField('lines.*.cost', 'price')]
    expect(await stepped({ items: [{ cost: 1 }, { cost: 100 }] }, schema, { 2: steps })).toEqual({
      lines: [{ price: 1 }, { price: 100 }],
    })
  })

  it('the schema runs last: it fills in, normalizes and falls back', async () => {
    const schema = z.object({ id, name: text.trim(), done: z.boolean().default(false), kind: z.enum(['a']).catch('a') })
    expect(await stepped({ title: ' x ', kind: 'gone' }, schema, { 2: [renameField('title', 'name')] })).toEqual({
      name: 'x',
      done: false,
      kind: 'a',
    })
  })

  it('a function gets only its stored values, and cannot damage them', async () => {
    const seen = new Set<string>()
    const note = (value: unknown) => seen.add(JSON.stringify(value))
    const steps = [
      convertField('list.*.n', n => note(n) && n),
      deriveFields(['tags', 'none'], ['last'], fields => note(fields) && { last: fields.tags.pop() }),
    ]
    const row = { list: [{ n: 0 }, { n: null }, {}, null], tags: ['x', 'y'] }
    expect(await stepped(row, anything, { 2: steps })).toEqual({ ...row, last: 'y' })
    await rewritten(2)
    expect([...seen]).toEqual(['0', '{"tags":["x","y"]}'])
  })

  it('an omitted output is cleared, and so is a field that its converted object lacks', async () => {
    const schema = type({ id: 'string', 'a?': 'number', in: { 'b?': 'number' } })
    const steps = [deriveFields(['a'], ['a'], () => ({})), convertField('in', () => ({}))]
    expect(await stepped({ a: 1, in: { b: 1 } }, schema, { 2: steps })).toStrictEqual({ in: {} })
  })

  it.each([
    ['in', 'XL', 4],
    ['in.size', { size: 'XL' }, { size: 4 }],
    ['in.*', ['S', 'XL'], [1, 4]],
  ])('a conversion of %s to undefined fails the document, until the code is corrected', async (path, value, made) => {
    const by = (sizes: Record<string, number>) => ({ 2: [convertField(path, size => sizes[size]!)] })
    await store({ id: 'a', in: value })
    await expect(open(anything, by({ S: 1 })).get('a')).rejects.toMatchObject(failure('has returned undefined'))
    expect(await open(anything, by({ S: 1, XL: 4 })).get('a')).toEqual({ id: 'a', in: made })
  })

  it('a conversion before the rename to its field is refused, unless a later step makes up for it', () => {
    const [convert, rename] = [convertField('cents', n => n * 100), renameField('euros', 'cents')]
    const inside = convertField('cents.*.n', n => n)
    for (const migrations of [{ 2: [convert, rename] }, { 2: [convert], 3: [rename] }, { 2: [inside, rename] }])
      expect(() => open(anything, migrations)).toThrow("comes before renameField('euros', 'cents')")
    open(anything, { 2: [rename, convert] })
    open(anything, { 2: [convert, renameField('cents', 'total'), rename] })
    open(anything, { 2: [convert, rename], 3: [convertField('cents', n => n * 100)] })
    open(anything, { 2: [convert, rename], 3: [dropField('cents')] })
  })

  it('a step applies in each variant that has its path', async () => {
    const row = {
      all: [{ x: { n: 1 } }, { x: [{ n: 2 }] }, { x: 3 }, { x: new Date(0) }, { x: new Map([['k', { n: 4 }]]) }],
    }
    const steps = [renameField('all.*.x.n', 'm'), convertField('all.*.x.*.n', n => -n)]
    expect(await stepped(row, anything, { 2: steps })).toEqual({
      all: [{ x: { m: 1 } }, { x: [{ n: -2 }] }, { x: 3 }, { x: new Date(0) }, { x: new Map([['k', { n: -4 }]]) }],
    })
  })

  it.each([
    ['a position', [1, 2], convertField('in.0', n => n * 100)],
    ['a position on the way', [{ n: 1 }], renameField('in.0.n', 'm')],
    ['a key of a Map', new Map([['k', 1]]), convertField('in.k', n => n * 100)],
  ])('a step that names %s fails, and does not skip the value', async (_, value, step) => {
    await expect(stepped({ in: value }, anything, { 2: [step] })).rejects.toMatchObject(failure("convertField('in')"))
  })

  it('a list or a Map without the named entry is of another variant', async () => {
    const row = { all: [[1], new Map([['k', 1]]), { length: 1, 1: 1 }] }
    expect(await stepped(row, anything, { 2: [dropField('all.*.length'), dropField('all.*.1')] })).toEqual({
      all: [[1], new Map([['k', 1]]), {}],
    })
  })

  it('K12: a drawn default is stored as it was read', async () => {
    await store({ id: 'a', title: 'x' })
    const rows = open(z.object({ id, name: text, tag: z.number().default(Math.random) }), {
      2: [renameField('title', 'name')],
    })
    const read = await rows.get('a')
    await rewritten(2)
    expect(await rows.get('a')).toEqual(read)
  })

  const loosely = (result: () => unknown) => deriveFields(['a'], ['x'], result as () => { x: 1 })
  it.each([
    [renameField('a', 'b'), `renameField('a', 'b') finds "b" taken`],
    [deriveFields(['a'], ['b'], () => ({ b: 1 })), 'finds "b" taken'],
    [convertField('a', a => a.trim()), "convertField('a') has thrown"],
    [convertField('a', () => Promise.reject(new Error('late'))), 'has returned a promise'],
    [convertField('a', () => increment(1)), 'has returned increment()'],
    [loosely(() => undefined), 'has returned undefined'],
    [loosely(() => ({ y: 1 })), 'has returned "y"'],
  ])('a step that fails leaves the document to a corrected release: %#', async (step, message) => {
    await expect(stepped({ a: 1, b: 2 }, anything, { 2: [step] })).rejects.toMatchObject(failure(message))
    await expect.poll(catalog).toMatchObject({ rewrittenTo: 2 })
    expect(await open(anything, { 2: [renameField('a', 'c')] }).get('a')).toEqual({ id: 'a', b: 2, c: 1 })
  })
})

describe('K25', () => {
  const row = {
    id: 'a',
    n: 1,
    old: 1,
    in: { x: 1, old: 2 },
    list: [{ x: 1, old: 3 }, { x: 2 }],
    map: { k: { x: 1, old: 4 } },
    or: { x: 1, old: 5 },
  }
  const paths = ['old', 'in.old', 'list.*.old', 'map.*.old', 'or.old']
  const ofZod = (object: (fields: z.ZodRawShape) => z.ZodType) => {
    const part = object({ x: z.number() })
    return object({
      id,
      n: z.number(),
      in: part,
      list: z.array(part),
      map: z.record(text, part),
      or: z.union([text, z.array(part), part]),
    })
  }
  const ofValibot = (object: (fields: v.ObjectEntries) => v.GenericSchema) => {
    const part = object({ x: v.number() })
    return object({
      id: v.string(),
      n: v.number(),
      in: part,
      list: v.array(part),
      map: v.record(v.string(), part),
      or: v.union([v.string(), part]),
    })
  }
  const ofArkType = (others: 'delete' | 'reject' | 'ignore') => {
    const part = type({ '+': others, x: 'number' })
    return type({
      '+': others,
      id: 'string',
      n: 'number',
      in: part,
      list: part.array(),
      map: { '[string]': part },
      or: part.or('string'),
    })
  }
  const stripping = {
    zod: ofZod(z.object),
    valibot: ofValibot(v.object),
    ArkType: ofArkType('delete'),
    'plain ArkType': ofArkType('ignore'),
  }
  const strict = { zod: ofZod(z.strictObject), valibot: ofValibot(v.strictObject), ArkType: ofArkType('reject') }
  const loose = { zod: ofZod(z.looseObject), valibot: ofValibot(v.looseObject) }
  const bare = { id: 'a', n: 1, in: { x: 1 }, list: [{ x: 1 }, { x: 2 }], map: { k: { x: 1 } }, or: { x: 1 } }

  it.each(Object.entries(stripping))(
    '%s: a field stays through writes and versions, until a step takes it',
    async (_, schema) => {
      await store(row, { ...row, id: 'b' })
      const rows = open(schema, { 2: [] })
      expect(await rows.get('a')).toEqual(row)
      await rewritten(2)
      expect(errors).toEqual(
        paths.map(
          path =>
            `the schema of "rows" has no field "${path}", and no step drops it, so documents keep it; add version 3 to migrations, with dropField('${path}') or renameField('${path}', …). If documents may have the new name by then, merge both fields with deriveFields instead of renaming`,
        ),
      )
      await rows.update('a', { n: 2 })
      await rows.put(bare)
      expect(await open(schema, { 2: [], 3: [] }).get('a')).toEqual(row)
      await rewritten(3)
      errors = []
      const fetch = deriveFields(['n', 'old'], ['n'], ({ n, old }) => ({ n: n + old }))
      expect(await open(schema, { 2: [], 3: [], 4: [fetch, ...paths.map(dropField)] }).get('a')).toEqual({
        ...bare,
        n: 2,
      })
      expect(errors).toEqual([])
    },
  )

  it.each(Object.entries(strict))('strict %s: the document waits for the step', async (_, schema) => {
    await expect(stepped(row, schema, { 2: [] })).rejects.toMatchObject(failure("write dropField('old')"))
    await expect.poll(catalog).toMatchObject({ rewrittenTo: 2 })
    expect(await open(schema, { 2: paths.map(dropField) }).get('a')).toEqual(bare)
  })

  it.each(Object.entries(loose))('loose %s: other fields are no mistake', async (_, schema) => {
    expect({ id: 'a', ...(await stepped(row, schema, { 2: [] })) }).toEqual(row)
    expect(errors).toEqual([])
  })

  it('a field of a loose schema is no mistake if it is spelt like an absent source', async () => {
    const steps = [dropField('note'), renameField('phone', 'tel')]
    expect(await stepped({ date: 1, phone2: 2 }, anything, { 2: steps })).toEqual({ date: 1, phone2: 2 })
    expect(errors).toEqual([])
  })

  it('a field stays with its element in a list that the schema sorts', async () => {
    const list = z.array(z.object({ x: z.number() })).transform(all => all.sort((a, b) => a.x - b.x))
    expect(
      await stepped(
        {
          list: [
            { x: 2, old: 2 },
            { x: 1, old: 1 },
          ],
        },
        z.object({ id, list }),
        { 2: [] },
      ),
    ).toEqual({
      list: [
        { x: 1, old: 1 },
        { x: 2, old: 2 },
      ],
    })
  })

  it('a field that only another variant declares stays', async () => {
    const schema = z.discriminatedUnion('is', [
      z.object({ id, is: z.literal('a') }),
      z.object({ id, is: z.literal('b'), x: text }),
    ])
    expect(await stepped({ is: 'a', x: 'x' }, schema, { 2: [] })).toEqual({ is: 'a', x: 'x' })
    expect(errors).toEqual([expect.stringContaining('a deriveFields that clears "x" in this variant')])
  })

  it('computed fields and parsed keys are no leftovers', async () => {
    const schema = z.object({ id, map: z.record(text.toLowerCase(), text) }).transform(one => ({ ...one, size: 1 }))
    expect(await stepped({ map: { K: 'x' }, size: 1 }, schema, { 2: [] })).toEqual({ map: { k: 'x' }, size: 1 })
    expect(errors).toEqual([])
  })

  describe('a misspelt path', () => {
    const [wrong, right] = [renameField('titel', 'name'), renameField('title', 'name')]
    const advice = "renameField('title', 'name'), since renameField('titel', 'name') looks misspelt"

    it.each([z.object, z.looseObject])(
      'of a rename to a required field fails until it is corrected: %#',
      async object => {
        const schema = object({ id, name: text })
        await expect(stepped({ title: 'x' }, schema, { 2: [wrong] })).rejects.toMatchObject(failure(advice))
        await expect.poll(catalog).toMatchObject({ rewrittenTo: 2 })
        expect(await open(schema, { 2: [right] }).get('a')).toEqual({ id: 'a', name: 'x' })
        await rewritten(2)
      },
    )

    it('of a rename to an optional field is mended by the next version', async () => {
      const schema = z.object({ id, name: text.optional() })
      expect(await stepped({ title: 'x' }, schema, { 2: [wrong] })).toEqual({ title: 'x' })
      await rewritten(2)
      expect(errors).toEqual([expect.stringContaining(`add version 3 to migrations, with ${advice}`)])
      expect(await open(schema, { 2: [wrong], 3: [right] }).get('a')).toEqual({ id: 'a', name: 'x' })
    })

    it('is mended by a merge if the new name is in use by then', async () => {
      const schema = z.object({ id, name: text.optional() })
      await stepped({ title: 'x' }, schema, { 2: [wrong] })
      await open(schema, { 2: [wrong] }).insert({ id: 'b', name: 'y' })
      await rewritten(2)
      expect(errors).toEqual([expect.stringContaining('merge both fields with deriveFields')])
      const merge = deriveFields(['title', 'name'], ['name'], ({ title, name }) => ({ name: name ?? title }))
      expect(await open(schema, { 2: [wrong], 3: [merge, dropField('title')] }).find()).toEqual([
        { id: 'a', name: 'x' },
        { id: 'b', name: 'y' },
      ])
    })

    it('does not let a fallback replace a list', async () => {
      const schema = z.object({ id, list: z.array(z.object({ name: text })).catch([]) })
      const migrating = stepped({ list: [{ title: 'x' }] }, schema, { 2: [renameField('list.*.titel', 'name')] })
      await expect(migrating).rejects.toMatchObject(failure("write renameField('list.*.title', 'name')"))
    })

    it('of a drop is named', async () => {
      expect(await stepped({ seen: 1 }, z.object({ id }), { 2: [dropField('sen')] })).toEqual({ seen: 1 })
      expect(errors).toEqual([expect.stringMatching(/dropField\('seen'\).*dropField\('sen'\) looks misspelt/)])
    })

    const derive = (input: string) => deriveFields([input], ['author'], fields => ({ author: fields[input] }))
    const schema = z.object({ id, author: text.optional() })
    it.each(['frist', 'given'])('of the input %s fails before the right field is dropped', async input => {
      const migrating = stepped({ first: 'A' }, schema, { 2: [derive(input), dropField('first')] })
      await expect(migrating).rejects.toMatchObject(failure("write 'first' if that is meant"))
      expect(await open(schema, { 2: [derive('first'), dropField('first')] }).get('a')).toEqual({
        id: 'a',
        author: 'A',
      })
    })

    it('is not assumed if only the drop of an optional input is forgotten', async () => {
      await store({ id: 'a' }, { id: 'b', first: 'B' })
      expect(await open(schema, { 2: [derive('first')] }).find()).toEqual([
        { id: 'a' },
        { id: 'b', first: 'B', author: 'B' },
      ])
      expect(errors).toEqual([expect.stringContaining("dropField('first')")])
    })
  })
})
