/** Drafts that wait while the app gets a version with `convertDocument` (D11, D29, D38). */
import { describe, expect, test } from 'vitest'
import { draftedEdit, needsBase } from '../../../src/app/collections/drafted/edit.ts'
import { definitionsOf } from '../../../src/app/collections/layer.ts'
import {
  convertDocument,
  type Database,
  type Draft,
  dropField,
  increment,
  keepMutators,
  type Migrations,
  renameField,
} from '../../../src/index.ts'
import { decodeDraft } from '../../../src/kv/database/draft-format/decode.ts'
import type { UpdateDraft } from '../../../src/kv/database/draft-format/types.ts'
import { offlineDevice } from './device.ts'
import { declaring, type Row, type Rows, rowsWith } from './migrations.ts'

type App = Database<Rows, Record<'save' | 'other', Row>>

const toCents = convertDocument(async ({ price, ...rest }) => {
  if (price < 0) throw new Error('a price is never negative')
  return { ...rest, cents: price * 100 }
})
const inCents = { 2: [toCents, keepMutators('save')] }

/** The device has the document "a". Returns all documents, and the drafts that were refused. */
async function upgraded(edit: (db: App) => Draft[], migrations: Migrations = inCents) {
  const start = await offlineDevice(rowsWith(declaring('price', 'text')), {
    save: (tx, change: Row) => tx.collections.rows.update('a', change),
    other: (tx, change: Row) => tx.collections.rows.update('a', change),
  })
  const old = await start()
  await old.db.collections.rows.insert({ id: 'a', price: 1 })
  await Promise.all(edit(old.db).map(({ kept }) => kept))
  await old.db.close()
  const { db, connect } = await start(undefined, rowsWith(declaring('cents', 'text'), { migrations }))
  const shown = await db.collections.rows.live().ready
  connect()
  await Promise.allSettled(db.drafts.current!.map(({ committed }) => committed))
  const rows = await db.collections.rows.find()
  expect(shown).toEqual(rows)
  return { rows, refused: db.drafts.current!.map(({ code, reason, args }) => ({ code, reason, args })) }
}

const [a, b] = [
  { id: 'a', cents: 100 },
  { id: 'b', cents: 200 },
]
const listed = (args: object, reason = /convertDocument\(\).*args/) => ({
  code: 'VALIDATION',
  reason: expect.stringMatching(reason),
  args: expect.objectContaining(args),
})

type Write = (rows: App['draft']['rows']) => Draft

test.each<[string, Write]>([
  ['an insert', rows => rows.insert({ id: 'b', price: 2 })],
  ['a put', rows => rows.put({ id: 'b', price: 2 })],
  ['an upsert', rows => rows.upsert('b', { price: 2 })],
])('D11 %s of a new document is converted', async (_, write) => {
  expect(await upgraded(db => [write(db.draft.rows)])).toEqual({ rows: [a, b], refused: [] })
})

test.each<[string, Write, object]>([
  ['an update', rows => rows.update('a', { price: 2 }), { change: { price: 2 } }],
  ['an update of a field that stays', rows => rows.update('a', { text: 'x' }), { change: { text: 'x' } }],
  ['an operator', rows => rows.update('a', { price: increment(1) }), { change: { price: increment(1) } }],
  ['a put', rows => rows.put({ id: 'a', price: 2 }), { document: { id: 'a', price: 2 } }],
  ['an upsert', rows => rows.upsert('a', { price: 2 }), { change: { price: 2 } }],
])('D11 %s of a stored document is listed with its arguments', async (_, write, args) => {
  expect(await upgraded(db => [write(db.draft.rows)])).toEqual({ rows: [a], refused: [listed(args)] })
})

test('D11 a delete runs, and a later put finds no document', async () => {
  const outcome = await upgraded(({ draft: { rows } }) => [rows.delete('a'), rows.put({ id: 'a', price: 3 })])
  expect(outcome).toEqual({ rows: [{ id: 'a', cents: 300 }], refused: [] })
})

test('D11 a new document arrives as it was created, and each edit of it is listed', async () => {
  const changes = [{ text: 'x' }, { price: 3 }]
  const outcome = await upgraded(({ draft: { rows } }) => [
    rows.insert({ id: 'b', price: 2 }),
    ...changes.map(change => rows.update('b', change)),
  ])
  expect(outcome).toEqual({ rows: [a, b], refused: changes.map(change => listed({ change })) })
})

test('D11 a document on which the function throws is listed, and later drafts go on', async () => {
  const document = { id: 'c', price: -1 }
  const outcome = await upgraded(({ draft: { rows } }) => [rows.insert(document), rows.insert({ id: 'b', price: 2 })])
  expect(outcome).toEqual({ rows: [a, b], refused: [listed({ document }, /never negative/)] })
})

describe('D11 an update', () => {
  const migrations = { 2: [toCents], 3: [renameField('title', 'text')] }
  const [definition] = definitionsOf(rowsWith(declaring('cents', 'text'), { migrations }))
  const updateOf = (version: number) => decodeDraft('update', { version, id: 'a', change: { title: 'x' } })

  test('that is newer than the function passes the later steps', async () => {
    expect(await (await draftedEdit(definition!, updateOf(2))).decide(a)).toEqual({ ...a, text: 'x' })
  })

  test('that is older does not wait for its base', () => {
    expect([1, 2].map(version => needsBase(definition!, updateOf(version) as UpdateDraft))).toEqual([false, true])
  })
})

describe('a mutator', () => {
  test('D38 runs only if it is kept', async () => {
    expect(await upgraded(({ mutate }) => [mutate.save({ text: 'x' }), mutate.other({ text: 'y' })])).toEqual({
      rows: [{ ...a, text: 'x' }],
      refused: [listed({ text: 'y' }, /keepMutators/)],
    })
  })

  test.each([2, null, undefined])('D29 is listed if it writes %j to a former field', async price => {
    expect(await upgraded(({ mutate }) => [mutate.save({ price, text: 'x' })])).toEqual({
      rows: [a],
      refused: [listed({ text: 'x' }, /former field "price"/)],
    })
  })

  test('D29 is listed if the function reads a field that a later step drops', async () => {
    const spread = convertDocument(old => ({ ...old, cents: old.price * 100 }))
    const migrations = { 2: [spread, dropField('price'), keepMutators('save')] }
    expect(await upgraded(({ mutate }) => [mutate.save({ price: 2 })], migrations)).toEqual({
      rows: [a],
      refused: [listed({ price: 2 }, /former field "price"/)],
    })
  })

  test('D29 commits if the field is dropped before the function', async () => {
    const migrations = {
      2: [dropField('price'), convertDocument(old => ({ ...old, cents: 100 })), keepMutators('save')],
    }
    expect(await upgraded(({ mutate }) => [mutate.save({ price: 2, text: 'x' })], migrations)).toEqual({
      rows: [{ ...a, text: 'x' }],
      refused: [],
    })
  })
})
