/** Drafts that steps carry, in the cases that `step-laws.test.ts` does not draw. */
import * as v from 'valibot'
import { describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { draftedEdit, needsBase } from '../../../src/app/collections/drafted/edit.ts'
import { definitionsOf } from '../../../src/app/collections/layer.ts'
import {
  arrayRemove,
  arrayUnion,
  collection,
  convertField,
  deriveFields,
  dropField,
  increment,
  type MigrationStep,
  patch,
  renameField,
} from '../../../src/index.ts'
import { decodeDraft } from '../../../src/kv/database/draft-format/decode.ts'
import { encodeDraft } from '../../../src/kv/database/draft-format/encode.ts'
import { noNotes, type UpdateDraft } from '../../../src/kv/database/draft-format/types.ts'
import { offlineDevice } from './device.ts'
import type { Row } from './migrations.ts'

type Schema = z.ZodType<{ id: string } & Row, { id: string } & Row>

const id = z.string()
const releaseOf = (schema: object, ...steps: MigrationStep[]) => ({
  rows: collection({ schema: schema as Schema, key: 'id', ...(steps.length > 0 && { migrations: { 2: steps } }) }),
})
type Release = ReturnType<typeof releaseOf>
type Db = Awaited<ReturnType<Awaited<ReturnType<typeof offlineDevice<Release, object>>>>>['db']

/** Returns the document `a`, and the reason for each draft that was refused. */
async function carry(first: Release, second: Release, stored: Row | undefined, edit: (db: Db) => unknown) {
  const start = await offlineDevice(first, {})
  const old = await start()
  if (stored) await old.db.collections.rows.insert({ id: 'a', ...stored })
  await edit(old.db)
  await old.db.close()
  const { db, connect } = await start(undefined, second)
  const outcomes = db.drafts.current!.map(({ committed }) => committed.then(() => [], String))
  connect()
  const reasons = (await Promise.all(outcomes)).flat()
  return { document: await db.collections.rows.get('a'), reasons }
}

const cents = convertField('price', (euros: number) => euros * 100)
const inCents = releaseOf(z.object({ id, price: z.number() }), cents)

describe('D39 a function gets the output of the former schema', () => {
  const doubled = (price: number) => price * 2
  it.each([
    ['a transform', z.object({ id, price: z.number().transform(doubled) })],
    ['an asynchronous one', z.object({ id, price: z.number().transform(async one => doubled(one)) })],
    ['one of the document', z.object({ id, price: z.number() }).transform(one => ({ ...one, price: 2 * one.price }))],
  ])('%s', async (_, schema) => {
    const result = await carry(
      releaseOf(schema),
      inCents,
      { price: 1 },
      db => db.draft.rows.update('a', { price: 3 }).kept,
    )
    expect(result).toEqual({ document: { id: 'a', price: 600 }, reasons: [] })
  })
})

it('D39 an update keeps its fields if the validator stops at its first issue', async () => {
  const schemaWith = (name: string) =>
    v.config(v.object({ id: v.string(), [name]: v.string(), seen: v.number() }), { abortEarly: true })
  const result = await carry(
    releaseOf(schemaWith('title')),
    releaseOf(schemaWith('name'), renameField('title', 'name')),
    { title: 'Oat', seen: 1 },
    db => [db.draft.rows.update('a', { title: 'Rye' }), db.draft.rows.update('a', { seen: increment(1) })],
  )
  expect(result).toEqual({ document: { id: 'a', name: 'Rye', seen: 2 }, reasons: [] })
})

it('D39 an update that has become empty commits, and the key counts as given', async () => {
  const slug = deriveFields(['id', 'title'], ['slug'], ({ id, title }) => ({ slug: `${id}-${title}` }))
  const result = await carry(
    releaseOf(z.object({ id, title: z.string(), seen: z.number() })),
    releaseOf(z.object({ id, slug: z.string() }), slug, dropField('title'), dropField('seen')),
    { title: 'x', seen: 1 },
    db => [db.draft.rows.update('a', { title: 'y' }), db.draft.rows.update('a', { seen: increment(1) })].at(-1)!.kept,
  )
  expect(result).toEqual({ document: { id: 'a', slug: 'a-y' }, reasons: [] })
})

it('D39 a field that no step drops is written, and a derivation reads it', async () => {
  const name = deriveFields(['first', 'last'], ['name'], ({ first, last }) => ({ name: `${first} ${last}` }))
  const result = await carry(
    releaseOf(z.object({ id, first: z.string(), last: z.string() })),
    releaseOf(z.object({ id, name: z.string() }), name),
    { first: 'A', last: 'B' },
    db => db.draft.rows.update('a', { first: 'C' }).kept,
  )
  expect(result).toEqual({ document: { id: 'a', first: 'C', last: 'B', name: 'C B' }, reasons: [] })
})

it('D39 a put removes the entries of a loose schema, and spares a new field', async () => {
  const result = await carry(
    releaseOf(z.looseObject({ id, title: z.string() })),
    releaseOf(
      z.looseObject({ id, name: z.string(), stars: z.number() }),
      ...[renameField('title', 'name'), renameField('colour', 'color'), cents],
    ),
    { title: 'x', price: 1, colour: 'red', size: 1, stars: 5 },
    db => db.draft.rows.put({ id: 'a', title: 'y', size: 2 }).kept,
  )
  expect(result).toEqual({ document: { id: 'a', name: 'y', size: 2, stars: 5 }, reasons: [] })
})

it('D39 a value that its author has removed gets the default of a later version', async () => {
  const schemaWith = (colour: z.ZodType) => z.object({ id, colour, look: z.object({ colour }) })
  const result = await carry(
    releaseOf(schemaWith(z.string().optional())),
    releaseOf(schemaWith(z.string().default('grey')), dropField('gone')),
    { colour: 'red', look: { colour: 'red' } },
    db => db.draft.rows.update('a', { colour: undefined, look: patch({ colour: undefined }) }).kept,
  )
  expect(result).toEqual({ document: { id: 'a', colour: 'grey', look: { colour: 'grey' } }, reasons: [] })
})

it('D39 a second upsert meets the document that another user has created', async () => {
  const result = await carry(
    releaseOf(z.object({ id, price: z.number().default(0), title: z.string().default('') })),
    releaseOf(z.object({ id, price: z.number(), name: z.string() }), cents, renameField('title', 'name')),
    undefined,
    async db => {
      await db.draft.rows.upsert('a', { title: 'x' }).kept
      await db.draft.rows.upsert('a', { title: 'y' }).kept
      await db.transaction(tx => tx.collections.rows.insert({ id: 'a', price: 7 }))
    },
  )
  expect(result).toEqual({ document: { id: 'a', price: 700, name: 'y' }, reasons: [] })
})

it('D39 elements keep their generated ids under a new name', async () => {
  let shown: unknown
  const uuid = z.string().default(() => crypto.randomUUID())
  const { document } = await carry(
    releaseOf(z.object({ id, items: z.array(z.object({ id: uuid, text: z.string() })) })),
    releaseOf(
      z.object({ id, items: z.array(z.object({ id: uuid, name: z.string() })) }),
      renameField('items.*.text', 'name'),
    ),
    { items: [{ id: 'tea', text: 'tea' }] },
    async db => {
      db.draft.rows.update('a', { items: arrayRemove({ id: 'tea', text: 'tea' }) })
      await db.draft.rows.update('a', { items: arrayUnion({ text: 'milk' }) }).kept
      shown = ((await db.collections.rows.liveOne('a').ready)!.items as Row[])[0]!.id
    },
  )
  expect(document).toEqual({ id: 'a', items: [{ id: shown, name: 'milk' }] })
})

describe('D39 in a union', () => {
  const union = (tag: string, [text, link]: [string, string], more = {}) =>
    z.discriminatedUnion(tag, [
      z.object({ id, [tag]: z.literal(text), body: z.string(), ...more }),
      z.object({ id, [tag]: z.literal(link), url: z.string().default('none'), ...more }),
    ] as never)
  const first = releaseOf(union('kind', ['text', 'link']))
  const upper = convertField('kind', (kind: string) => kind.toUpperCase())
  const converted = releaseOf(union('type', ['TEXT', 'LINK']), upper, renameField('kind', 'type'))

  it.each([
    [{ body: 'b' }, { type: 'TEXT', body: 'b' }],
    [{ url: 'u' }, { type: 'TEXT', body: 'a' }],
    [
      { kind: 'text', body: 'b' },
      { type: 'TEXT', body: 'b' },
    ],
    [{ kind: 'link' }, { type: 'LINK', url: 'none' }],
  ])('whose tag is converted and renamed: %j', async (change, fields) => {
    const result = await carry(
      first,
      converted,
      { kind: 'text', body: 'a' },
      db => db.draft.rows.update('a', change).kept,
    )
    expect(result).toEqual({ document: { id: 'a', ...fields }, reasons: [] })
  })

  it('the default of a new variant leaves no output outdated', async () => {
    const site = deriveFields(['url'], ['site'], ({ url }) => ({ site: `at ${url}` }))
    const second = releaseOf(union('kind', ['text', 'link'], { site: z.string() }), site)
    const edit = (db: Db) => db.draft.rows.update('a', { kind: 'link' }).kept
    const { document } = await carry(first, second, { kind: 'text', body: 'a' }, edit)
    expect(document).toEqual({ id: 'a', kind: 'link', url: 'none', site: 'at none' })
  })
})

it('D39 a refusal names the step, and what to do', async () => {
  const first = releaseOf(z.object({ id, price: z.number() }))
  const result = await carry(
    first,
    inCents,
    { price: 1 },
    db => db.draft.rows.update('a', { price: increment(1) }).kept,
  )
  expect(result.document).toEqual({ id: 'a', price: 100 })
  expect(result.reasons).toEqual([
    expect.stringMatching(/version 1 .*convertField\('price'\).*increment.*Make it again/),
  ])
})

describe('D39 the argument of a release, or of a guest', () => {
  const convert = vi.fn((euros: number) => euros * 100)
  const schema = z.object({ id, price: z.number(), name: z.string().optional(), likes: z.number().optional() })
  const [definition] = definitionsOf(releaseOf(schema, convertField('price', convert), renameField('title', 'name')))
  const current = { id: 'a', price: 100 }
  const update = (change: Row, more: Row = {}) => ({
    ...encodeDraft({ kind: 'update', version: 1, id: 'a', change, notes: noNotes }),
    names: undefined,
    ...more,
  })
  const run = async (argument: Row, write: 'put' | 'update' = 'update') =>
    (await draftedEdit(definition!, decodeDraft(write, argument))).decide(current)

  it('without a note or a base, it is renamed, but not converted', async () => {
    convert.mockClear()
    expect(await run(update({ title: 'x' }))).toEqual({ ...current, name: 'x' })
    await expect(run(update({ price: '3' }))).rejects.toThrow(/convertField\('price'\) needs "price"/)
    expect(convert).not.toHaveBeenCalled()
  })

  it('a base is evidence, and its values are not read', async () => {
    const base = { id: 'a', price: 9, title: 'other' }
    expect(await run(update({ price: 3 }, { base }))).toEqual({ id: 'a', price: 300 })
    expect(await run(update({ price: '3' }, { base, made: { price: 4 } }))).toEqual({ id: 'a', price: 400 })
  })

  it('release 0.5 has only the names of the variant that its page has seen', async () => {
    const variants = [
      z.object({ id, kind: z.literal('text') }),
      z.object({ id, kind: z.literal('link'), href: z.string() }),
    ] as const
    const [union] = definitionsOf(releaseOf(z.discriminatedUnion('kind', variants), renameField('url', 'href')))
    const link = { id: 'a', kind: 'link', href: 'old' }
    const base = { id: 'a', kind: 'link', url: 'old' }
    const edit = await draftedEdit(
      union!,
      decodeDraft('update', update({ url: 'new' }, { names: { '[]': ['id'] }, base })),
    )
    expect(await edit.decide(link)).toEqual({ ...link, href: 'new' })
  })

  it('a put of release 0.3 has no names', async () => {
    const document = { id: 'a', price: 2, title: 'x' }
    expect(await run({ version: 1, document }, 'put')).toEqual({ id: 'a', price: 200, name: 'x' })
  })

  it('only a value without a note waits for its base', () => {
    const drafts = [update({ price: 3 }), update({ price: 3 }, { parsing: {} }), update({ likes: increment(1) })]
    expect(drafts.map(one => needsBase(definition!, decodeDraft('update', one) as UpdateDraft))).toEqual([
      true,
      false,
      false,
    ])
  })

  it('a damaged note is ignored, or refuses the draft with VALIDATION', async () => {
    const values = [null, 1, 'x', [], [1], [[]], [[[], 1, 2]], [[1, [], [1]]], {}, { outputs: 1 }, { entered: 'x' }]
    const notes = ['left', 'variants', 'filled', 'refused', 'previewed', 'defaulted', '[', '[]', '["a"]']
    for (const value of values)
      for (const more of [
        ...['names', 'parsing', 'base', 'made'].map(name => ({ [name]: value })),
        ...notes.map(name => ({ names: { '[]': ['id', 'title'], [name]: value } })),
      ]) {
        const outcome = await run(update({ title: 'x' }, more)).catch(({ code }) => code)
        expect([{ ...current, name: 'x' }, current, 'VALIDATION'], JSON.stringify(more)).toContainEqual(outcome)
      }
  })
})
