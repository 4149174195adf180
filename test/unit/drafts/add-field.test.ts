/** `addField`, in the cases that `step-laws.test.ts` does not draw. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { definitionsOf } from '../../../src/app/collections/layer.ts'
import { migrated } from '../../../src/app/collections/migrations/migrated-document.ts'
import {
  addField,
  arrayRemove,
  arrayUnion,
  collection,
  convertDocument,
  convertField,
  deriveFields,
  editText,
  increment,
  type Migrations,
  patch,
  renameField,
} from '../../../src/index.ts'
import { offlineDevice } from './device.ts'
import type { Row } from './migrations.ts'

type Schema = z.ZodType<{ id: string } & Row, { id: string } & Row>

const releaseOf = (fields: z.ZodRawShape, migrations: Migrations = {}) => ({
  rows: collection({ schema: z.object({ id: z.string(), ...fields }) as Schema, key: 'id', migrations }),
})
type Release = ReturnType<typeof releaseOf>
const definitionOf = (...given: Parameters<typeof releaseOf>) => definitionsOf(releaseOf(...given))[0]!

describe('K24 a stored document', () => {
  it.each([null, 0, '', false])('keeps %j', async x => {
    const definition = definitionOf({ x: z.any() }, { 2: [addField('x', 7)] })
    expect(await migrated({ id: 'a', x }, 1, definition)).toEqual({ id: 'a', x })
  })

  it('shares the value neither with the app nor with another document', async () => {
    const value = { tags: ['new'], at: new Date(5) }
    const definition = definitionOf({ x: z.any() }, { 2: [addField('x', value)] })
    const first = (await migrated({ id: 'a' }, 1, definition)).x as typeof value
    for (const one of [value, first]) one.at.setTime(one.tags.push('changed'))
    expect((await migrated({ id: 'b' }, 1, definition)).x).toEqual({ tags: ['new'], at: new Date(5) })
  })

  it('gets the value as stored, also after convertDocument', async () => {
    const convert = convertDocument(old => (old.id === 'b' ? { ...old, x: 3 } : old))
    const definition = definitionOf(
      { x: z.number().transform(x => x * 100) },
      { 2: [convert], 3: [addField('x', 500)] },
    )
    expect((await migrated({ id: 'a' }, 2, definition)).x).toBe(500)
    expect((await migrated({ id: 'a' }, 1, definition)).x).toBe(500)
    expect((await migrated({ id: 'b' }, 1, definition)).x).toBe(3)
  })

  it('that the schema refuses names the repair', async () => {
    const failing = migrated({ id: 'a', x: null }, 1, definitionOf({ x: z.int() }, { 2: [addField('x', 1)] }))
    await expect(failing).rejects.toThrow(/stricter, add version 3 .* convertField .* deriveFields/)
  })
})

it.each([
  ['x', undefined, 'needs a value'],
  ['x', () => 1, 'not a function'],
  ['x', { at: Date.now }, 'cannot store'],
  ['x', Symbol(), 'cannot store'],
  ['x', increment(1), 'cannot store'],
  ['x', Promise.resolve(1), 'cannot store'],
  ['x.y', 1, 'use convertField'],
  ['*', 1, 'top-level name'],
  ['__proto__', 1, 'top-level name'],
  ['id', 'a', 'writes the key'],
  ['y', 1, 'the schema lacks'],
])('addField(%j, %o) is refused', (name, value, message) => {
  expect(() => definitionOf({ x: z.any() }, { 2: [addField(name, value)] })).toThrow(message)
})

describe('D39 a pending update', () => {
  async function carry(first: Release, second: Release, stored: Row, change: Row) {
    const start = await offlineDevice(first, {})
    const old = await start()
    await old.db.collections.rows.insert({ id: 'a', ...stored })
    await old.db.draft.rows.update('a', change).kept
    await old.db.close()
    const { db, connect } = await start(undefined, second)
    const { committed } = db.drafts.current![0]!
    connect()
    await committed
    return (await db.collections.rows.get('a'))!
  }

  const [list, pair] = [z.array(z.int()), z.object({ a: z.int(), b: z.int().optional() })]
  const cases: [string, z.ZodType, value: unknown, stored: unknown, change: unknown, result: unknown][] = [
    ['increments', z.int(), 9, 4, increment(1), 5],
    ['increments the added value', z.int(), 9, undefined, increment(1), 10],
    ['adds an element', list, [9], [1], arrayUnion(2), [1, 2]],
    ['removes an element', list, [9], [1, 2], arrayRemove(2), [1]],
    ['patches', pair, { a: 9, b: 9 }, { a: 1, b: 1 }, patch({ b: undefined }), { a: 1 }],
    ['sets null', z.int().nullable(), 9, 4, null, null],
    ['removes an object', pair, { a: 9 }, { a: 1, b: 1 }, undefined, { a: 9 }],
    ['removes a transformed value', z.int().transform(x => x * 100), 900, 4, undefined, 900],
  ]
  const edit: (typeof cases)[0] = ['edits a text', z.string(), 'none', 'a b', editText('a b', 'a c'), 'a c']

  it.each([...cases, edit])('%s', async (_, x, value, stored, change, result) => {
    const second = releaseOf({ x }, { 2: [addField('x', value)] })
    expect((await carry(releaseOf({ x: x.optional() }), second, { x: stored }, { x: change })).x).toEqual(result)
  })

  it('hands the value of a removal to later steps', async () => {
    const migrations = { 2: [addField('x', 2)], 3: [renameField('x', 'y'), convertField('y', y => y * 10)] }
    const [first, third] = [releaseOf({ x: z.int().optional() }), releaseOf({ y: z.int().default(7) }, migrations)]
    expect(await carry(first, third, { x: 4 }, { x: undefined })).toEqual({ id: 'a', y: 20 })
  })

  it('still gets the stored inputs of an earlier derivation', async () => {
    const sum = deriveFields(['x', 'y'], ['sum'], ({ x, y = 0 }) => ({ sum: x + y || undefined }))
    const fields = { x: z.int(), y: z.int().optional() }
    const third = releaseOf({ ...fields, sum: z.int() }, { 2: [sum], 3: [addField('y', 0), addField('sum', -1)] })
    expect(await carry(releaseOf(fields), third, { x: 0 }, { x: 5 })).toEqual({ id: 'a', x: 5, y: 0, sum: 5 })
  })
})
