/** K21: a change means the same on each path, with each validator, and under each release. */

import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { arrayRemove, arrayUnion, collection, increment, openDatabase, patch } from '../../../platform/node/entry.ts'
import type { MigrationStep } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { draftedEdit } from '../../../src/app/collections/drafted/edit.ts'
import { collectionLayer, definitionsOf } from '../../../src/app/collections/layer.ts'
import { convertDocument, dropField } from '../../../src/app/collections/migrations/define.ts'
import { fieldsOf } from '../../../src/app/collections/schema/field-tree.ts'
import { insertOf, updateOf } from '../../../src/app/collections/write/edits.ts'
import { decodeArgument, encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { decodeDraft } from '../../../src/kv/database/draft-format/decode.ts'
import { TransactionDefaults } from '../../../src/kv/database/transaction/defaults.ts'
import { offlineDevice, shownBy } from '../drafts/device.ts'
import { type Row, rowsWith } from '../drafts/migrations.ts'

const newId = (): string => crypto.randomUUID()
const vText = v.pipe(v.string(), v.trim())
const vOptional = v.optional(v.string())
const arkOption = type({ id: ['string', '=', newId], text: 'string' })

const validators = {
  zod: {
    block: z.object({
      id: z.string(),
      body: z.discriminatedUnion('kind', [
        z.object({ kind: z.literal('note'), text: z.string().trim() }),
        z.object({ kind: z.literal('link'), url: z.string() }),
      ]),
      tags: z.array(z.string().trim()),
      shares: z.array(z.object({ user: z.string(), role: z.string().default('reader') })).max(2),
      options: z.array(z.object({ id: z.string().default(newId), text: z.string() })).min(2),
    }),
    figure: (more: boolean) =>
      z.discriminatedUnion('kind', [
        z.object({ id: z.string(), kind: z.literal('box'), look: z.object({ label: z.string().default('box') }) }),
        z.object({
          id: z.string(),
          kind: z.literal('dot'),
          look: z.object({ size: z.number(), ...(more && { label: z.string().optional() }) }),
        }),
      ]),
  },
  valibot: {
    block: v.object({
      id: v.string(),
      body: v.variant('kind', [
        v.object({ kind: v.literal('note'), text: vText }),
        v.object({ kind: v.literal('link'), url: v.string() }),
      ]),
      tags: v.array(vText),
      shares: v.pipe(v.array(v.object({ user: v.string(), role: v.optional(v.string(), 'reader') })), v.maxLength(2)),
      options: v.pipe(v.array(v.object({ id: v.optional(v.string(), newId), text: v.string() })), v.minLength(2)),
    }),
    figure: (more: boolean) =>
      v.variant('kind', [
        v.object({ id: v.string(), kind: v.literal('box'), look: v.object({ label: v.optional(v.string(), 'box') }) }),
        v.object({
          id: v.string(),
          kind: v.literal('dot'),
          look: more ? v.object({ size: v.number(), label: vOptional }) : v.object({ size: v.number() }),
        }),
      ]),
  },
  arktype: {
    block: type({
      id: 'string',
      body: type({ kind: "'note'", text: 'string.trim' }).or({ kind: "'link'", url: 'string' }),
      tags: 'string.trim[]',
      shares: type({ user: 'string', role: "string = 'reader'" }).array().atMostLength(2),
      options: arkOption.array().narrow(list => list.length >= 2),
    }).onDeepUndeclaredKey('delete'),
    figure: (more: boolean) =>
      type.raw([
        { id: 'string', kind: "'box'", look: { label: "string = 'box'" } },
        '|',
        { id: 'string', kind: "'dot'", look: { size: 'number', ...(more && { 'label?': 'string' }) } },
      ]),
  },
}
const [ada, bob] = ['ada', 'bob'].map(user => ({ user, role: 'reader' }))
const options = ['x', 'y', 'z'].map(id => ({ id, text: id }))
const block = { id: 'a', body: { kind: 'note', text: 'old' }, tags: ['t'], shares: [ada, bob], options }
const dot = { id: 'a', kind: 'dot', look: { size: 1, label: 'old' } }

/** @param steps Those of version 2. Without them, the collection has version 1. */
const definitionOf = (schema: StandardSchemaV1, steps?: readonly MigrationStep[]) =>
  definitionsOf(rowsWith(schema, { migrations: steps && { 2: steps } }))[0]!
const drafted = (schema: StandardSchemaV1, change: Row) =>
  decodeArgument(
    encodeArgument(collectionLayer(rowsWith(schema)).draftedArgument('rows', 'update', ['a', change])),
  ) as Row
const run = async (schema: StandardSchemaV1, argument: Row, stored: Row, steps?: readonly MigrationStep[]) =>
  (await draftedEdit(definitionOf(schema, steps), decodeDraft('update', argument))).decide(stored)

type Update = (schema: StandardSchemaV1, stored: Row, change: Row) => Promise<unknown>
const direct: Update = async (schema, stored, change) => updateOf(definitionOf(schema), 'a', change).decide(stored)
const asDraft: Update = async (schema, stored, change) => run(schema, drafted(schema, change), stored)
const migrated: Update = async (schema, stored, change) =>
  run(schema, { ...drafted(schema, change), base: stored }, stored, [])

describe('over a migration and the write of another user', () => {
  const schema = z.object({ id: z.string(), seen: z.date().default(new Date(0)) })
  const [base, stored] = [0, 5].map(ms => ({ id: 'a', seen: new Date(ms) }))

  it('undefined leaves a field with a default alone', async () => {
    const argument = { ...drafted(schema, { seen: undefined }), base, made: { seen: base!.seen } }
    expect(await run(schema, argument, stored!, [])).toEqual(stored)
  })

  it('a date of 1970 is written', async () => {
    expect(await run(schema, { ...drafted(schema, { seen: new Date(0) }), base }, stored!, [])).toEqual(base)
  })
})

it('an older draft stores no nested field that the new version has dropped', async () => {
  const older = z.object({ id: z.string(), look: z.object({ size: z.number(), label: z.string() }) })
  const base = { id: 'a', look: { size: 1, label: 'old' } }
  const argument = { ...drafted(older, { look: { size: 2, label: 'new' } }), base }
  const schema = z.object({ id: z.string(), look: z.object({ size: z.number() }) })
  expect(await run(schema, argument, schema.parse(base), [dropField('look.label')])).toEqual({
    id: 'a',
    look: { size: 2 },
  })
})

it('arrayRemove does not take a default of 1970 for the clock', async () => {
  const schema = z.object({ id: z.string(), list: z.array(z.object({ seen: z.date().default(new Date(0)) })) })
  const row = { id: 'a', list: [{ seen: new Date(5) }] }
  expect(await direct(schema, row, { list: arrayRemove({}) })).toEqual(row)
})

it('arrayRemove succeeds on an empty list, although its operand lacks a generated id', async () => {
  const schema = z.object({ id: z.string(), list: z.array(z.object({ id: z.string().default(newId) })) })
  for (const update of [direct, asDraft, migrated])
    expect(await update(schema, { id: 'a', list: [] }, { list: arrayRemove({}) })).toEqual({ id: 'a', list: [] })
})

describe.each(Object.entries(validators))('with %s', (_, { block: schema, figure }) => {
  describe.each(Object.entries({ direct, asDraft, migrated }))('%s', (_, update) => {
    it.each<[string, Row, Row]>([
      ['patches a variant', { body: patch({ text: ' new ' }) }, { body: { kind: 'note', text: 'new' } }],
      ['changes the variant', { body: patch({ kind: 'link', url: 'u' }) }, { body: { kind: 'link', url: 'u' } }],
      ['adds parsed elements once', { tags: arrayUnion(' t', 'u ', 'u') }, { tags: ['t', 'u'] }],
      ['adds nothing to a full list', { shares: arrayUnion({ user: 'bob' }) }, {}],
      ['removes trimmed text', { tags: arrayRemove(' t ') }, { tags: [] }],
      ['removes an element without its default', { shares: arrayRemove({ user: 'bob' }) }, { shares: [ada] }],
    ])('%s', async (_, change, effect) => {
      expect(await update(schema, block, change)).toEqual({ ...block, ...effect })
    })

    it('adds equal operands once, although each would get its own id', async () => {
      const result = await update(schema, block, { options: arrayUnion({ text: 'new' }, { text: 'new' }) })
      expect(result).toMatchObject({ options: [...block.options, { text: 'new' }] })
    })

    it('refuses what cannot have its effect', async () => {
      await expect(update(schema, block, { body: patch({ url: 'u' }) })).rejects.toThrow('not in the schema')
      await expect(update(schema, block, { options: arrayRemove({ text: 'x' }) })).rejects.toThrow('no such element')
    })

    it('removes nothing if no element can be meant', async () => {
      const change = {
        shares: arrayRemove({ user: 'eve' }),
        options: arrayRemove({ id: 'q', text: 'q' }, { text: 'q' }),
      }
      expect(await update(schema, block, change)).toEqual(block)
    })

    it('replaces an object by the schema of the stored variant', async () => {
      expect(await update(figure(true), dot, { look: { size: 2 } })).toEqual({ ...dot, look: { size: 2 } })
    })
  })

  it('arrayRemove of an absent element changes nothing over a version, and is refused over convertDocument', async () => {
    const argument = { ...drafted(schema, { shares: arrayRemove({ user: 'eve' }) }), base: { ...block, shares: [ada] } }
    expect(await run(schema, argument, block, [])).toEqual(block)
    await expect(run(schema, argument, block, [convertDocument(old => old)])).rejects.toThrow('made for version 1')
  })

  it('D10 a draft fixes the id of an element in a list with a minimum', async () => {
    const argument = drafted(schema, { options: arrayUnion({ text: 'new' }) })
    expect(await run(schema, argument, block)).toEqual(await run(schema, argument, block))
  })

  it('D17 a field is newer although another variant had its name before', async () => {
    const lookAfter = async (isNewer: boolean, look: unknown) =>
      (await run(figure(!isNewer), drafted(figure(isNewer), { look }), dot))!['look']
    expect(await lookAfter(false, { size: 2 })).toEqual({ size: 2, label: 'old' })
    expect(await lookAfter(true, { size: 2 })).toEqual({ size: 2 })
    expect(await lookAfter(true, patch({ label: 'new' }))).toEqual({ size: 1, label: 'new' })
  })

  it('runs a patch of release 0.5, which has recorded only the tag', async () => {
    const names = { '[]': ['body', 'id'], '["body"]': ['kind'] }
    const argument = { ...drafted(schema, { body: patch({ text: 'new' }) }), names }
    expect(await run(schema, { ...argument, base: block }, block)).toMatchObject({ body: { text: 'new' } })
  })

  it('lists the fields of all variants', () => {
    expect(fieldsOf({ schema }).allPlaces().map(String)).toEqual(expect.arrayContaining(['body,text', 'body,url']))
  })

  it('warns once of each stripped field of a whole value', async () => {
    const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
    const db = await openDatabase({ name: newId(), storage: 'memory', collections: rowsWith(schema), mutators: {} })
    onTestFinished(() => db.close().finally(() => warn.mockRestore()))
    await db.collections.rows.insert({ ...block, due: 1 })
    await db.collections.rows.put({ ...block, due: 2 })
    await db.collections.rows.update('a', {
      shares: arrayUnion({ user: 'bob' }),
      options: arrayUnion({ text: '', two: 2 }),
    } as Row)
    await db.draft.rows.update('a', { body: patch({ kind: 'link', url: 'u' }) } as Row).committed
    await db.draft.rows.put({ ...block, done: true }).committed
    expect(warn.mock.calls.map(([text]) => /no field "(.+?)"/.exec(text)?.[1])).toEqual(['due', 'options.two', 'done'])
  })
})

describe.each(Object.entries({ direct, asDraft }))('%s', (_, update) => {
  const cents = z.number().transform(n => n * 100)
  const schema = z.object({ id: z.string(), bill: z.object({ cents, note: z.string() }), parts: z.array(cents) })
  const stored = { id: 'a', bill: { cents: 100, note: '' }, parts: [100] }

  it('K8 an operator works beside a value that would be transformed twice, but not on it', async () => {
    expect(await update(schema, stored, { bill: patch({ note: 'n' }) })).toEqual({
      ...stored,
      bill: { cents: 100, note: 'n' },
    })
    for (const change of [{ bill: patch({ cents: 2 }) }, { parts: arrayUnion(2) }])
      await expect(update(schema, stored, change)).rejects.toThrow('transforms')
  })

  it('refuses an operand for which a fallback would replace stored values', async () => {
    const bill = z.object({ cents: z.number(), note: z.string() }).catch({ cents: 0, note: '' })
    const lenient = z.object({ id: z.string(), bill, parts: z.array(z.number()).catch([]) })
    for (const change of [{ bill: patch({ note: 1 }) }, { parts: arrayUnion('x') }])
      await expect(update(lenient, stored, change)).rejects.toThrow('transforms')
  })

  it('parses an operand in the document if it has no schema of its own', async () => {
    const hidden = z.preprocess(async row => row, validators.zod.block)
    expect(await update(hidden, block, { shares: arrayRemove({ user: 'bob' }) })).toMatchObject({ shares: [ada] })
  })
})

describe.each(Object.entries({ direct, asDraft, migrated }))('%s', (_, update) => {
  const zodEntry = z.object({ role: z.string(), visits: z.number().default(0) })
  const vEntry = v.object({ role: v.string(), visits: v.optional(v.number(), 0) })
  const maps = {
    zod: z.object({ id: z.string(), map: z.record(z.string().toLowerCase(), zodEntry) }),
    'zod with a transform': z.object({
      id: z.string(),
      map: z.record(
        z.string().transform(key => key.toLowerCase()),
        zodEntry,
      ),
    }),
    valibot: v.object({ id: v.string(), map: v.record(v.pipe(v.string(), v.toLowerCase()), vEntry) }),
  }
  const bob = { role: 'reader', visits: 5 }

  describe.each(Object.entries(maps))('a patch parses the keys of a map, with %s', (_, schema) => {
    it.each<[string, Row, Row]>([
      ['adds', { Eve: { role: 'new' } }, { bob, eve: { role: 'new', visits: 0 } }],
      ['replaces', { Bob: { role: 'new' } }, { bob: { role: 'new', visits: 0 } }],
      ['patches', { Bob: patch({ role: 'new' }) }, { bob: { role: 'new', visits: 5 } }],
      ['counts', { Bob: patch({ visits: increment(1) }) }, { bob: { ...bob, visits: 6 } }],
      ['removes', { Bob: undefined }, {}],
      ['renames', { Bob: { role: 'new' }, bob: undefined }, { bob: { role: 'new', visits: 0 } }],
      ['renames, with the old key first', { bob: undefined, Bob: bob }, { bob }],
    ])('%s', async (_, entries, map) => {
      expect(await update(schema, { id: 'a', map: { bob } }, { map: patch(entries) })).toEqual({ id: 'a', map })
    })
  })

  it('refuses two operators for one entry', async () => {
    const visit = patch({ visits: increment(1) })
    const twice = update(maps.zod, { id: 'a', map: { bob } }, { map: patch({ Bob: visit, BOB: visit }) })
    await expect(twice).rejects.toMatchObject({ code: 'VALIDATION' })
  })
})

describe.each(Object.entries({ direct, asDraft }))('%s', (_, update) => {
  const texts = z.record(z.string().toLowerCase(), z.string())

  it('removes an entry whose key is older than the schema, and not its parsed twin', async () => {
    const stored = { id: 'a', map: { Bob: 'old', bob: 'new' } }
    const result = await update(z.object({ id: z.string(), map: texts }), stored, { map: patch({ Bob: undefined }) })
    expect(result).toEqual({ id: 'a', map: { bob: 'new' } })
  })

  const anyMap = z.record(z.string(), z.string())
  const trimmed = (map: object) => Object.fromEntries(Object.entries(map).map(([key, text]) => [key.trim(), text]))

  it.each([z.preprocess(trimmed, anyMap), anyMap.overwrite(trimmed)])(
    'sets entries that a step renames (%#)',
    async map => {
      const [schema, stored] = [z.object({ id: z.string(), map }), { id: 'a', map: { a: '1', b: '2' } }]
      const result = await update(schema, stored, { map: patch({ ' b': '3', ' c': '4' }) })
      expect(result).toEqual({ id: 'a', map: { a: '1', b: '3', c: '4' } })
    },
  )

  it.each<[StandardSchemaV1, Row]>([
    [v.object({ id: v.string(), map: v.record(v.string(), v.string()) }), { constructor: 'typed' }],
    [z.object({ id: z.string(), map: anyMap }), { ['__proto__']: 'typed' }],
    [z.object({ id: z.string(), map: anyMap.overwrite(({ c, ...map }) => trimmed(map)) }), { ' b': '3', c: 'typed' }],
  ])('refuses a value that would get lost (%#)', async (schema, entries) => {
    const result = update(schema, { id: 'a', map: { a: '1' } }, { map: patch(entries) })
    await expect(result).rejects.toThrow("is not in the schema's output")
  })

  it('clears a field that a step before its object drops', async () => {
    const filled = (map: object) => Object.fromEntries(Object.entries(map).filter(([, text]) => text !== ''))
    const map = z.preprocess(filled, z.object({ a: z.string().optional(), b: z.string() }))
    const [schema, stored] = [z.object({ id: z.string(), map }), { id: 'a', map: { a: '1', b: '2' } }]
    expect(await update(schema, stored, { map: patch({ a: '' }) })).toEqual({ id: 'a', map: { b: '2' } })
    await expect(update(schema, stored, { map: patch({ c: '' }) })).rejects.toThrow('is not in the schema;')
  })

  it('clears an entry whose value the schema drops, but not by a fallback', async () => {
    const filled = texts.overwrite(map => Object.fromEntries(Object.entries(map).filter(([, text]) => text !== '')))
    const [schema, stored] = [z.object({ id: z.string(), map: filled.catch({}) }), { id: 'a', map: { a: '1', b: '2' } }]
    expect(await update(schema, stored, { map: patch({ a: '', c: '' }) })).toEqual({ id: 'a', map: { b: '2' } })
    await expect(update(schema, stored, { map: patch({ a: 1 }) })).rejects.toMatchObject({ code: 'VALIDATION' })
  })
})

it.each([{ tags: [] }, { body: patch({ text: 'new' }) }])('K21 fails if a later step undoes %j', change => {
  const defaults = new TransactionDefaults()
  const onWrite = (_name: string, _given: unknown, document: unknown) => void Object.assign(document as Row, block)
  defaults.author = { onWrite } as never
  const edit = updateOf(definitionOf(validators.zod.block), 'a', change, { defaults, space: '' })
  // The unknown field makes the document another object than the schema's output.
  expect(() => edit.decide({ ...block, newer: 1 })).toThrow('would not get the value')
})

it('D17 a newer field stays with its element among otherwise equal ones', async () => {
  const release = (more = {}) => z.object({ id: z.string(), list: z.array(z.object({ n: z.number(), ...more })) })
  const listAfter = async (before: object[], list: unknown) =>
    (await run(release(), drafted(release({ due: z.number().optional() }), { list }), { id: 'a', list: before }))![
      'list'
    ]
  const [plain, due] = [{ n: 1 }, { n: 1, due: 2 }]
  expect(await listAfter([{ n: 1, due: 1 }, plain], [due, plain])).toEqual([due, plain])
  expect(await listAfter([plain], arrayUnion(due))).toEqual([plain, due])
})

it('a patch with only empty objects crosses a migration', async () => {
  const schema = z.looseObject({ id: z.string() })
  expect(await migrated(schema, { id: 'a', map: { a: {} } }, { map: patch({ b: {} }) })).toEqual({
    id: 'a',
    map: { a: {}, b: {} },
  })
})

it('K9 a run under a new version keeps only the defaults that are still valid', async () => {
  const [first, second] = [new TransactionDefaults(), new TransactionDefaults()]
  const insert = async (shape: z.ZodRawShape, version: number, defaults: TransactionDefaults) => {
    const definition = definitionOf(
      z.object({ id: z.string().default(newId), ...shape }),
      version === 1 ? undefined : [],
    )
    return (await insertOf(definition, {}, { defaults, space: '' })).likely!
  }
  const { id } = await insert({ gone: z.string().default('x'), n: z.string().default('1') }, 1, first)
  second.earlier = first.made()
  expect(await insert({ n: z.number().default(1) }, 2, second)).toEqual({ id, n: 1 })
})

it('arrayRemove is refused if a pending draft has shown its element otherwise than it is stored', async () => {
  let at = 1
  const start = await offlineDevice(rowsWith(z.looseObject({ id: z.string() })), {
    add: (tx, _: null) => tx.collections.rows.update('a', { list: arrayUnion({ at }) }),
  })
  const { db, connect } = await start()
  await db.collections.rows.put({ id: 'a', list: [{ at: 0 }] })
  const live = db.collections.rows.liveOne('a')
  await live.ready
  db.mutate.add(null)
  await shownBy(live, row => (row!['list'] as []).length > 1)
  const removals = [0, 0, 1].map(shown => db.draft.rows.update('a', { list: arrayRemove({ at: shown }) }).committed)
  at = 2
  connect()
  await removals[1]
  await expect(removals[2]).rejects.toThrow('came from a pending draft')
})

it.each(['a draft', 'a mutator'])('an element that %s has shown is removed twice', async adder => {
  const collections = rowsWith(z.looseObject({ id: z.string() }))
  const start = await offlineDevice(collections, {
    add: (tx, _: null) => tx.collections.rows.update('a', { list: arrayUnion({ at: 1 }) }),
  })
  const { db, connect, core } = await start()
  const other = createDatabase(core, undefined, { collections: collectionLayer(collections) })
  await db.collections.rows.put({ id: 'a', list: [{ at: 0 }] })
  const live = db.collections.rows.liveOne('a')
  await live.ready
  if (adder === 'a mutator') db.mutate.add(null)
  else db.draft.rows.update('a', { list: arrayUnion({ at: 1 }) })
  await shownBy(live, row => (row!['list'] as []).length > 1)
  const removals = [1, 2].map(() => db.draft.rows.update('a', { list: arrayRemove({ at: 1 }) }).committed)
  await other.collections.rows.update('a', { list: arrayUnion({ at: 2 }) })
  connect()
  await Promise.all(removals)
  expect(await db.collections.rows.get('a')).toEqual({ id: 'a', list: [{ at: 0 }, { at: 2 }] })
})

it('a draft removes a shown element that a mutator has just removed', async () => {
  const start = await offlineDevice(rowsWith(z.looseObject({ id: z.string() })), {
    set: (tx, list: object[]) => tx.collections.rows.update('a', { list }),
  })
  const { db, connect } = await start()
  await db.collections.rows.put({ id: 'a', list: [] })
  const live = db.collections.rows.liveOne('a')
  await live.ready
  db.mutate.set([{ at: 0 }, { at: 1 }])
  await shownBy(live, row => (row!['list'] as []).length > 1)
  db.mutate.set([{ at: 0 }])
  const { committed } = db.draft.rows.update('a', { list: arrayRemove({ at: 1 }) })
  connect()
  await expect(committed).resolves.toBeDefined()
})

it('a draft removes what another user has added and removed, and a drafted text twice', async () => {
  const { db, connect, core } = await (await offlineDevice(rowsWith(z.looseObject({ id: z.string() })), {}))()
  const other = createDatabase(core, undefined, {
    collections: collectionLayer(rowsWith(z.looseObject({ id: z.string() }))),
  })
  await db.collections.rows.put({ id: 'a', list: [] })
  const live = db.collections.rows.liveOne('a')
  onTestFinished(live.subscribe(() => {}))
  await live.ready
  await other.collections.rows.put({ id: 'a', list: [{ at: 1 }] })
  await shownBy(live, row => (row!['list'] as []).length > 0)
  const drafts = [arrayRemove({ at: 1 }), arrayUnion('x')].map(list => db.draft.rows.update('a', { list }))
  await live.ready
  drafts.push(...[1, 2].map(() => db.draft.rows.update('a', { list: arrayRemove('x') })))
  await other.collections.rows.put({ id: 'a', list: [] })
  connect()
  await expect(Promise.all(drafts.map(({ committed }) => committed))).resolves.toHaveLength(4)
})

it('a draft removes again what a committed draft has removed', async () => {
  const { db, connect } = await (await offlineDevice(rowsWith(z.looseObject({ id: z.string() })), {}))()
  await db.collections.rows.put({ id: 'a', list: [] })
  connect()
  for (const list of [[{ at: 1 }, { at: 2 }], arrayRemove({ at: 1 })])
    await db.draft.rows.update('a', { list }).committed
  const drafts = [{ n: 1 }, { list: arrayRemove({ at: 1 }) }].map(change => db.draft.rows.update('a', change))
  await expect(Promise.all(drafts.map(({ committed }) => committed))).resolves.toHaveLength(2)
})

it('a run with another input keeps a time from the clock, and computes a derived one anew', async () => {
  let now = new Date('2030-01-01')
  const schema = z.object({
    id: z.string(),
    at: z.date().default(() => now),
    trip: z
      .object({ start: z.date(), end: z.date().optional() })
      .transform(({ start, end = start }) => ({ start, end })),
  })
  const insert = async (defaults: TransactionDefaults) =>
    (await insertOf(definitionOf(schema), { id: 'a', trip: { start: now } }, { defaults, space: '' })).likely!
  const [first, second] = [new TransactionDefaults(), new TransactionDefaults()]
  const { at } = await insert(first)
  second.earlier = first.made()
  now = new Date('2030-01-02')
  expect(await insert(second)).toEqual({ id: 'a', at, trip: { start: now, end: now } })
})

it('the declared fields of a loose object can be its key and columns', async () => {
  const schema = z.looseObject({ id: z.string(), n: z.number(), text: z.string() })
  const rows = collection({
    schema,
    key: 'id',
    indexes: { byN: ['n'], search: { words: ['text'] } },
    totals: { sum: { sum: 'n' } },
  })
  // @ts-expect-error: its type is not known
  collection({ schema, key: 'other' })
  const db = await openDatabase({ name: newId(), storage: 'memory', collections: { rows } })
  onTestFinished(() => db.close())
  await db.collections.rows.insert({ id: 'a', n: 1, text: '', other: 1 })
  await db.collections.rows.update('a', { n: 2, other: 2 })
  expect(await db.collections.rows.find({ where: { n: { gt: 1 } }, orderBy: 'n' })).toMatchObject([{ other: 2 }])
})

describe.each(Object.entries({ direct, asDraft }))('with a schema that replaces values: %s', (_, update) => {
  const kind = z.enum(['work', 'other']).catch('other')
  const listOf = (element: z.ZodType) => z.object({ id: z.string(), list: z.array(element) })

  it.each<[z.ZodType, unknown, unknown]>([
    [kind, 'other', 'gone'],
    [z.coerce.number(), 0, null],
    [z.number().overwrite(n => Math.min(n, 100)), 100, 200],
  ])('arrayRemove does not take the fallback for its operand (%#)', async (element, stored, operand) => {
    const row = { id: 'a', list: [stored] }
    expect(await update(listOf(element), row, { list: arrayRemove(operand) })).toEqual(row)
  })

  it('arrayRemove refuses an object that matches only by a fallback', async () => {
    const row = { id: 'a', list: [{ kind: 'other' }] }
    const change = { list: arrayRemove({ kind: 'gone' }) }
    await expect(update(listOf(z.object({ kind })), row, change)).rejects.toThrow('replaces')
  })

  const home = z.object({ street: z.string(), zip: z.string().length(2) })
  const [byMail, byPhone] = [z.object({ street: z.string() }), z.object({ zip: z.string() })]
  it.each<[z.ZodType, Row]>([
    [home.optional().catch(undefined), { zip: 'long' }],
    [home.nullable().catch(null), { zip: 'long' }],
    [home.optional().catch(undefined), { zip: undefined }],
    [home.catch({} as never), { zip: undefined }],
    [home.catch({} as never), { zip: 'long' }],
    [
      z.record(
        z.string().transform(key => `#${key}`),
        z.string(),
      ),
      { floor: '2' },
    ],
    [z.union([byMail, byPhone]), { zip: '34' }],
  ])('a patch whose value is dropped, or that ends in a fallback, is refused (%#)', async (field, fields) => {
    const [schema, row] = [z.object({ id: z.string(), field }), { id: 'a', field: { street: 'a', zip: '12' } }]
    await expect(update(schema, row, { field: patch(fields) })).rejects.toThrow('cannot update')
  })

  it('a patch removes an optional field of an object with a fallback', async () => {
    const schema = z.object({ id: z.string(), home: home.partial().catch({}) })
    const change = { home: patch({ zip: undefined }) }
    expect(await update(schema, { id: 'a', home: { zip: '12' } }, change)).toEqual({ id: 'a', home: {} })
  })

  it.each([new Date('2030-01-01'), '9999-12-31', Number.MAX_SAFE_INTEGER])('%s is no clock', async value => {
    const schema = listOf(z.object({ name: z.string(), until: z.any().default(value) }))
    const row = { id: 'a', list: [{ name: 'a', until: value }] }
    expect(await update(schema, row, { list: arrayRemove({ name: 'b' }) })).toEqual(row)
  })

  it('arrayRemove refuses an element without the time at which the app has started', async () => {
    const schema = listOf(z.object({ name: z.string(), at: z.date().default(new Date('2030-01-02')) }))
    const row = { id: 'a', list: [{ name: 'a', at: new Date('2030-01-01') }] }
    await expect(update(schema, row, { list: arrayRemove({ name: 'a' }) })).rejects.toThrow('generates')
  })

  it('arrayUnion adds nothing to a full list if only a stripped field differs', async () => {
    const schema = z.object({ id: z.string(), list: z.array(z.object({ name: z.string() })).max(1) })
    const row = { id: 'a', list: [{ name: 'a' }] }
    expect(await update(schema, row, { list: arrayUnion({ name: 'a', typo: 1 }) })).toEqual(row)
  })

  it.each([
    z.union([z.object({ kind: z.literal('a'), x: z.number() }), z.looseObject({ kind: z.literal('b') })]),
    type({ kind: "'a'", x: 'number' }).or({ kind: "'b'" }),
  ])('a patch sets a field that its variant only passes (%#)', async body => {
    const schema = typeof body === 'function' ? type({ id: 'string', body }) : z.object({ id: z.string(), body })
    const made = await update(schema, { id: 'a', body: { kind: 'b' } }, { body: patch({ x: 'text' }) })
    expect(made).toEqual({ id: 'a', body: { kind: 'b', x: 'text' } })
  })

  it('a patch clears a field by an empty text', async () => {
    const floor = z.preprocess(text => text || undefined, z.string().optional())
    const schema = z.object({ id: z.string(), home: z.object({ floor }) })
    const row = { id: 'a', home: { floor: '2' } }
    expect(await update(schema, row, { home: patch({ floor: '' }) })).toEqual({ id: 'a', home: {} })
  })
})

it('arrayUnion adds a converted element beside an empty one that is stored already', async () => {
  const schema = z.object({ id: z.string(), list: z.array(z.object({ n: z.coerce.number().optional() })) })
  const result = await direct(schema, { id: 'a', list: [{}] }, { list: arrayUnion({ n: '1' }, { n: undefined, x: 1 }) })
  expect(result).toEqual({ id: 'a', list: [{}, { n: 1 }] })
})

it('the call of a draft refuses a patched value that no variant takes', () => {
  expect(() => drafted(validators.zod.block, { body: patch({ text: 1 }) })).toThrow('body.text')
})

it('a draft may pass any value for a field that the shown variant lacks, as a form does', async () => {
  const schema = z.discriminatedUnion('kind', [
    z.object({ id: z.string(), kind: z.literal('note'), title: z.string() }),
    z.object({ id: z.string(), kind: z.literal('link'), title: z.string(), url: z.url() }),
  ])
  const { db, connect } = await (await offlineDevice({ rows: collection({ schema, key: 'id' }) }, {}))()
  await db.collections.rows.put({ id: 'a', kind: 'note', title: 'old' })
  await db.collections.rows.put({ id: 'b', kind: 'link', title: 'old', url: 'https://example.com' })
  await db.collections.rows.live().ready
  connect()
  const form = { title: 'new', url: '' }
  await db.draft.rows.update('a', form).committed
  expect(await db.collections.rows.get('a')).toEqual({ id: 'a', kind: 'note', title: 'new' })
  await expect(db.draft.rows.update('b', form).committed).rejects.toThrow('url')
  expect(db.draft.rows.update('unseen', form).mutator).toBe('draft.rows.update')
})

it('without convertDocument, an older arrayRemove of a whole element that is gone succeeds', async () => {
  const schema = z.object({ id: z.string(), list: z.array(z.object({ name: z.string() })) })
  for (const list of [[], [{ name: 'b' }]]) {
    const argument = { ...drafted(schema, { list: arrayRemove({ name: 'a' }) }), base: { id: 'a', list } }
    const definition = definitionOf(schema, [])
    expect(await (await draftedEdit(definition, decodeDraft('update', argument))).decide({ id: 'a', list })).toEqual(
      argument.base,
    )
  }
})

describe('a draft stores the defaults of its own page', () => {
  const schemasOf = {
    zod: (me: () => string) => {
      const review = z.object({ by: z.string().default(me), stars: z.number() })
      return z.object({ id: z.string(), review: review.extend({ reply: review.optional() }).optional() })
    },
    valibot: (me: () => string) => {
      const review = { by: v.optional(v.string(), me), stars: v.number() }
      return v.object({
        id: v.string(),
        review: v.optional(v.object({ ...review, reply: v.optional(v.object(review)) })),
      })
    },
    arktype: (me: () => string) => {
      const review = type({ by: ['string', '=', me], stars: 'number' })
      return type({ id: 'string', 'review?': review.merge({ 'reply?': review }) })
    },
  }

  it.each(Object.entries(schemasOf))('in an object that its patch creates, with %s', async (_, schemaOf) => {
    const [page, host] = [schemaOf(() => 'page'), schemaOf(() => 'host')]
    const argument = drafted(page, { review: patch({ stars: increment(1), reply: patch({ stars: 2 }) }) })
    const reply = { by: 'page', stars: 2 }
    for (const steps of [undefined, []]) {
      const resultOf = async (base: Row) => (await run(host, { ...argument, base }, base, steps))!['review']
      expect(await resultOf({ id: 'a' })).toEqual({ by: 'page', stars: 1, reply })
      expect(await resultOf({ id: 'a', review: { by: 'bob', stars: 1 } })).toEqual({ by: 'bob', stars: 2, reply })
    }
  })

  it('in the variant to which it switches', async () => {
    const schemaOf = (me: string) =>
      z.discriminatedUnion('kind', [
        z.object({ id: z.string(), kind: z.literal('open') }),
        z.object({ id: z.string(), kind: z.literal('done'), by: z.string().default(me) }),
      ])
    const argument = drafted(schemaOf('page'), { kind: 'done' })
    const resultOf = async (stored: Row) => (await run(schemaOf('host'), argument, { id: 'a', ...stored }))!['by']
    expect([await resultOf({ kind: 'open' }), await resultOf({ kind: 'done', by: 'bob' })]).toEqual(['page', 'bob'])
  })

  it('but none that a later version has dropped', async () => {
    const argument = { ...drafted(schemasOf.zod(newId), { review: patch({ stars: 1 }) }), base: { id: 'a' } }
    const later = z.object({ id: z.string(), review: z.object({ stars: z.number() }).optional() })
    expect(await run(later, argument, { id: 'a' }, [dropField('review.by')])).toEqual({ id: 'a', review: { stars: 1 } })
  })
})

it.each([1, [1], [[]], [[1, 1, 1]], [[['body'], 1]], [[[[1]], {}]]])('a guest may record %j in a draft', async junk => {
  const argument = drafted(validators.zod.block, { body: patch({ text: 'new' }) })
  const names = { ...(argument['names'] as Row), filled: junk, refused: junk, other: [] }
  expect(await run(validators.zod.block, { ...argument, names }, block)).toMatchObject({ body: { text: 'new' } })
})

describe('an older tab', () => {
  const union = (more: object) =>
    z.discriminatedUnion('kind', [
      z.object({ id: z.string(), kind: z.literal('note') }),
      z.object({ id: z.string(), kind: z.literal('link'), ...more }),
      z.object({ id: z.string(), kind: z.literal('file'), url: z.unknown() }),
    ])
  const added = { url: z.url().optional(), mirrors: z.array(z.url()).optional() }

  it.each([
    [{ url: 'https://example.com' }, { url: '' }],
    [{ mirrors: arrayUnion('https://example.com') }, { mirrors: arrayUnion('') }],
  ])('stores a field of its author only if the stored variant takes the value (%#)', async (valid, invalid) => {
    const link = { id: 'a', kind: 'link' }
    const [name] = Object.keys(valid) as [string]
    expect(await run(union({}), drafted(union(added), valid), link)).toHaveProperty(name)
    await expect(run(union({}), drafted(union(added), invalid), link)).rejects.toThrow(name)
    for (const inner of [union, (more: object) => z.object({ kind: z.string(), ...more })]) {
      const outer = (more: object) => z.object({ id: z.string(), body: inner(more) })
      const resultOf = async (change: Row) =>
        run(outer({}), drafted(outer(added), { body: patch(change) }), { id: 'a', body: link })
      expect(await resultOf(valid)).toHaveProperty(['body', name])
      await expect(resultOf(invalid)).rejects.toThrow(`body.${name}`)
    }
  })

  it('refuses no value that only another variant refuses', async () => {
    const argument = drafted(union(added), { url: '' })
    expect(await run(union({}), argument, { id: 'a', kind: 'note' })).toEqual({ id: 'a', kind: 'note' })
    expect(await run(union({}), argument, { id: 'a', kind: 'file', url: 1 })).toMatchObject({ url: '' })
  })

  it('does not remove an element that differs in a field of the author', async () => {
    const listOf = (more: object) => z.object({ id: z.string(), list: z.array(z.object({ a: z.string(), ...more })) })
    const argument = drafted(listOf({ b: z.string().optional() }), { list: arrayRemove({ a: 'x', b: 'y' }) })
    const row = { id: 'a', list: [{ a: 'x' }] }
    expect(await run(listOf({}), argument, row)).toEqual(row)
  })

  it('does not remove an element that has a field of the author which the operand lacks', async () => {
    const listOf = (more: object) =>
      z.object({ id: z.string(), list: z.array(z.object({ a: z.string().trim(), ...more })) })
    const argument = drafted(listOf({ b: z.string().optional() }), { list: arrayRemove({ a: 'x ' }) })
    const row = { id: 'a', list: [{ a: 'x', b: 'y' }] }
    expect(await run(listOf({}), argument, { id: 'a', list: [{ a: 'x' }, ...row.list] })).toEqual(row)
  })

  it('drops the new field of the variant that a put leaves', async () => {
    const variant = (kind: string, more = {}) => z.object({ id: z.string(), kind: z.literal(kind), ...more })
    const schemaOf = (more = {}) => z.discriminatedUnion('kind', [variant('one'), variant('two', more)])
    const row = { id: 'a', kind: 'one' }
    const argument = collectionLayer(rowsWith(schemaOf({ b: z.string() }))).draftedArgument('rows', 'put', [row])
    const edit = await draftedEdit(definitionOf(schemaOf()), decodeDraft('put', argument))
    expect(await edit.decide({ id: 'a', kind: 'two', b: 'y' })).toEqual(row)
  })
})
