/** A generated `id` is the identity of a list's element. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { arrayRemove, type CollectionDefinition, type NoNames, openDatabase } from '../../../platform/node/entry.ts'

type Row = Record<string, unknown>

async function opened(schema: StandardSchemaV1, list: readonly Row[]) {
  const rows = { schema, key: 'id' } as CollectionDefinition<Row, Row, string, object, NoNames>
  const db = await openDatabase({ name: newId(), storage: 'memory', collections: { rows }, offline: true })
  onTestFinished(() => db.close())
  await db.collections.rows.insert({ id: 'a', list })
  return db
}
type Db = Awaited<ReturnType<typeof opened>>

const removals: Record<string, (db: Db, ...elements: Row[]) => Promise<unknown>> = {
  update: (db, ...elements) => db.collections.rows.update('a', { list: arrayRemove(...elements) }),
  'a draft': (db, ...elements) =>
    db.draft.rows.update('a', { list: arrayRemove(...elements) }).committed.catch(({ cause }) => Promise.reject(cause)),
}

const newId = (): string => crypto.randomUUID()
const listOf = (id: z.ZodType) => z.object({ id: z.string(), list: z.array(z.object({ id, done: z.boolean() })) })
const checklists = {
  zod: listOf(z.string().default(newId)),
  'zod behind a function': z.preprocess(row => row, listOf(z.string().default(newId))),
  'ids from the clock': listOf(z.union([z.string(), z.number()]).default(Date.now)),
  valibot: v.object({
    id: v.string(),
    list: v.array(v.object({ id: v.optional(v.string(), newId), done: v.boolean() })),
  }),
  arktype: type({ id: 'string', list: type({ id: ['string', '=', newId], done: 'boolean' }).array() }),
}
const [hat, map] = [
  { id: 'hat', done: false },
  { id: 'map', done: false },
]
const ticked = { ...hat, done: true }
const listIn = async (db: Db) => (await db.collections.rows.get('a'))!.list

describe.each(Object.entries(removals))('arrayRemove in %s', (_, remove) => {
  it.each(Object.entries(checklists))('fails for an element that has changed: %s', async (_, schema) => {
    const db = await opened(schema, [ticked, map])
    for (const operand of [hat, { id: 'hat' }])
      await expect(remove(db, map, operand)).rejects.toMatchObject({
        code: 'VALIDATION',
        message: expect.stringContaining('the one with its id differs'),
        issues: [{ path: ['list'] }],
      })
    expect(await listIn(db)).toEqual([ticked, map])
  })

  it('succeeds if the id is gone: after a double click, or with both forms of the element', async () => {
    const db = await opened(checklists.zod, [ticked, map])
    await remove(db, map)
    await remove(db, map)
    await remove(db, hat, ticked)
    expect(await listIn(db)).toEqual([])
  })

  it('removes one of two elements with the same generated id', async () => {
    const db = await opened(checklists.zod, [hat, ticked])
    await remove(db, hat)
    expect(await listIn(db)).toEqual([ticked])
  })

  it.each([z.string(), z.string().default('hat')])('warns once if the id is not generated (%#)', async id => {
    const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    const db = await opened(listOf(id), [hat, ticked])
    await remove(db, hat)
    expect(warn).not.toHaveBeenCalled()
    await remove(db, hat)
    await remove(db, hat)
    expect(await listIn(db)).toEqual([ticked])
    expect(warn.mock.calls).toEqual([[expect.stringContaining('has left an element in "list" of "rows"')]])
  })
})
