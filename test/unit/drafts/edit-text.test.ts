/** `editText` in direct calls and in drafts: schemas, limits, the stored form, and migrations. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import {
  collection,
  convertDocument,
  convertField,
  deriveFields,
  dropField,
  editText,
  increment,
  patch,
  renameField,
} from '../../../src/index.ts'
import { decodeDraft } from '../../../src/kv/database/draft-format/decode.ts'
import { encodeDraft, withTexts } from '../../../src/kv/database/draft-format/encode.ts'
import { noNotes, textsOf } from '../../../src/kv/database/draft-format/types.ts'
import { offlineDevice } from './device.ts'
import type { Row } from './migrations.ts'

const releaseOf = (fields: z.ZodRawShape, more: object = {}) => ({
  rows: collection({
    schema: z.object({ id: z.string(), ...fields }) as z.ZodType<Row & { id: string }, Row & { id: string }>,
    key: 'id',
    ...more,
  }),
})
const body = z.string()
const refused = (text: string) => ({ code: 'VALIDATION', message: expect.stringContaining(text) })
const [mine, theirs, both] = [editText('a', 'a\nmine'), 'theirs\na', 'theirs\na\nmine']

describe.each(['collections', 'draft'] as const)('db.%s', way => {
  async function written(
    fields: z.ZodRawShape,
    stored: Row | undefined,
    change: Row,
    call: 'update' | 'upsert' = 'update',
  ) {
    const { db, connect } = await (await offlineDevice(releaseOf(fields), {}))()
    connect()
    if (stored) await db.collections.rows.insert({ id: 'a', ...stored })
    const write = db[way].rows[call]('a', change)
    await ('committed' in write ? write.committed.catch(({ cause }) => Promise.reject(cause)) : write)
    return db.collections.rows.get('a')
  }

  it('merges several texts, also in a patch and beside other operators', async () => {
    const fields = { body, empty: body.nullable(), inner: z.object({ body, absent: body.optional(), n: z.number() }) }
    const stored = { body: theirs, empty: null, inner: { body: theirs, n: 1 } }
    const change = { body: mine, empty: mine, inner: patch({ body: mine, absent: mine, n: increment(1) }) }
    expect(await written(fields, stored, change)).toEqual({
      id: 'a',
      body: both,
      empty: 'a\nmine',
      inner: { body: both, absent: 'a\nmine', n: 2 },
    })
  })

  it.each([body, body.default('template')])('an upsert inserts `to`, or merges', async body => {
    expect(await written({ body }, undefined, { body: mine }, 'upsert')).toMatchObject({ body: 'a\nmine' })
    expect(await written({ body }, { body: theirs }, { body: mine }, 'upsert')).toMatchObject({ body: both })
  })

  it.each([
    ['a', 'oat'],
    ['a\nb', 'oat\nb'],
  ])('parses `to` before it is merged into %j', async (stored, result) => {
    expect(await written({ body: body.trim() }, { body: stored }, { body: editText('a', 'oat ') })).toMatchObject({
      body: result,
    })
  })

  it.each<[string, z.ZodType, unknown, unknown, string]>([
    ['a merged text that is invalid', body.max(10), theirs, mine, 'body'],
    ['one that would get a fallback', body.max(10).catch(''), theirs, mine, 'fallback'],
    ['a number', z.union([body, z.number()]), 1, mine, 'needs a string'],
    ['a transform', body.transform(text => `${text}!`), 'a', mine, 'takes no operator'],
    ['a coercion', z.coerce.number().optional(), undefined, editText('', '1'), 'takes no operator'],
    ['a missing `from`', body, 'a', editText(undefined as never, 'b'), 'takes two strings'],
    ['an edit inside a value', z.object({ body }), { body: 'a' }, { body: mine }, 'editText() is an operator'],
  ])('refuses %s', (_, body, stored, passed, text) =>
    expect(written({ body }, { body: stored }, { body: passed })).rejects.toMatchObject(refused(text)),
  )

  it('has one budget for all texts of an update, which only merges use', async () => {
    const long = 'line\n'.repeat(3000)
    const each = (length: number, value: unknown) => Object.fromEntries(Array.from({ length }, (_, i) => [i, value]))
    const edit = (count: number, from: string, stored: string) =>
      written(
        { map: z.record(body, body) },
        { map: each(count, stored) },
        { map: patch(each(count, editText(from, `!${from}!`))) },
      )
    await edit(1, long, `?${long}`)
    await edit(5, long, long)
    await expect(edit(5, long, `?${long}`)).rejects.toMatchObject(refused('too much text'))
    await edit(100, 'a', 'b')
    await expect(edit(101, 'a', 'b')).rejects.toMatchObject(refused('at most 100'))
  })

  it('says where no operator is allowed', async () => {
    const { db } = await (await offlineDevice(releaseOf({ body }), {}))()
    const calls = [
      async () => db[way].rows.insert({ id: 'a', body: mine }),
      async () => db[way].rows.put({ id: 'a', body: mine }),
      () => db.collections.rows.update('b', () => ({ id: 'b', body: mine })),
      () => db.put('key', mine),
    ]
    await db.collections.rows.insert({ id: 'b', body: '' })
    for (const call of calls) await expect(call()).rejects.toMatchObject(refused('editText() is an operator'))
  })
})

it('is not converted to a string', () => {
  for (const convert of [String, JSON.stringify]) expect(() => convert(mine)).toThrow('editText() is an operator')
})

describe('the stored form', () => {
  const change = { inner: patch({ body: editText('a 🙂 c', 'a 🙃 c') }) }
  const stored = encodeDraft({ kind: 'update', version: 1, id: 'a', change, notes: noNotes })

  it('D28 has `to` and a splice, under a version above that of any schema', () =>
    expect(stored).toEqual({
      version: Number.MAX_SAFE_INTEGER - 2,
      schemaVersion: 1,
      id: 'a',
      change: { inner: { body: 'a 🙃 c' } },
      operators: { inner: { body: [2, 2, '🙂'] } },
      names: {},
    }))

  it('takes another `from` and `after`', () => {
    const texts = [{ place: ['inner', 'body'], from: 'c', to: 'a 🙃 c', after: 'former' }]
    expect(textsOf(decodeDraft('update', withTexts(stored, texts)))).toEqual(texts)
  })

  it.each([[[4, 3, '']], [[-1, 0, '']], [[0, 0.5, '']], [[0, 0, 1]], [[]], ['editText']])(
    'is malformed with %j',
    body => expect(decodeDraft('update', { ...stored, operators: { inner: { body } } }).kind).toBe('malformed'),
  )
})

const steps = (step: unknown) => ({ migrations: { 2: [step] } })
const sized = deriveFields(['body'], ['size'], ({ body }) => ({ size: `${body}`.length }))

it.each<[string, z.ZodRawShape, object, Row, string?]>([
  ['a rename', { text: body }, steps(renameField('body', 'text')), { text: both }],
  ['a drop', {}, steps(dropField('body')), {}],
  ['a derivation', { body, size: z.number() }, steps(sized), { body: both, size: both.length }],
  ['a step in another variant', { body }, steps(dropField('body.from')), { body: both }],
  ['a version without steps', { body }, { migrations: { 2: [] } }, { body: both }],
  ['a conversion', { body }, steps(convertField('body', String)), { body: theirs }, 'VALIDATION'],
  ['convertDocument', { body }, steps(convertDocument(row => row)), { body: theirs }, 'VALIDATION'],
])('D39 a pending edit meets %s', async (_, fields, migration, result, code = undefined) => {
  const start = await offlineDevice(releaseOf({ body }), {})
  const old = await start()
  await old.db.collections.rows.insert({ id: 'a', body: theirs })
  await old.db.draft.rows.update('a', { body: mine }).kept
  await old.db.close()
  const { db, connect } = await start(undefined, releaseOf(fields, migration))
  const { args, committed } = db.drafts.current![0]!
  expect(args).toEqual({ version: 1, id: 'a', change: { body: 'a\nmine' } })
  connect()
  expect(
    await committed.then(
      () => undefined,
      ({ cause }) => cause.code,
    ),
  ).toBe(code)
  expect(await db.collections.rows.get('a')).toEqual({ id: 'a', ...result })
})
