/** `updateMany` and `deleteMany` under the rules and limits of a host. */
import { describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection, increment } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import type { GuestLimits } from '../../../src/hosting/sync/rules/limits.ts'
import type { Rules, WriteRule } from '../../../src/hosting/sync/rules/rules.ts'
import { strict } from '../../support/open-rules.ts'

const schema = z.object({
  id: z.number(),
  by: z.string(),
  text: z.string().default(''),
  next: z.number().optional(),
  place: z.number().optional(),
})
const collections = {
  notes: collection({
    schema,
    key: 'id',
    indexes: { byUser: ['by'], place: { on: ['place'], unique: true } },
    references: { next: 'notes' },
  }),
}
type App = Database<typeof collections>
const mine = { index: 'byUser', eq: ['ada'] } as const

describe.each(['guest', 'member'] as const)('a %s', access => {
  async function start(count: number, limits: Partial<GuestLimits> = {}, readsAll = false) {
    const allow: WriteRule['allow'] = (_, { before }) => {
      const { by, text } = schema.parse(before)
      return (by === 'ada' && text !== 'locked') || 'not yours'
    }
    const rules: Rules = {
      ...strict,
      version: 1,
      collections,
      access: () => access,
      read: () => ({ notes: readsAll || { byUser: ['ada'] } }),
      write: { notes: { collection: 'notes', allow } },
      [`${access}s`]: { limits },
    }
    const host = await testHost(rules)
    onTestFinished(() => host.close())
    const all = (host.db as unknown as App).collections.notes
    await all.insertMany(Array.from({ length: count + 1 }, (_, id) => ({ id, by: id === count ? 'bob' : 'ada' })))
    const db = (await host.as('app:ada')) as unknown as App
    return { all, db, notes: db.collections.notes }
  }

  test.each([true, false])('changes no document that its rules close (atomic: %s)', async atomic => {
    const { all, notes } = await start(3)
    await all.update(1, { text: 'locked' })
    const before = await all.find()
    for (const query of [{}, mine, { where: { by: 'bob' } }, { ...mine, eq: ['bob'] }] as const) {
      await expect(notes.deleteMany(query, { atomic })).rejects.toMatchObject({ code: 'FORBIDDEN' })
      await expect(notes.updateMany(query, { text: 'x' }, { atomic })).rejects.toMatchObject({ code: 'FORBIDDEN' })
    }
    expect(await all.find()).toEqual(before)
    expect(await notes.deleteMany({ where: { by: 'ada', text: '' } }, { atomic })).toEqual({ count: 2 })
  })

  test('deletes a cycle of references, unless another user refers to it', async () => {
    const { all, notes } = await start(5)
    await all.updateMany({}, note => ({ ...note, next: (note.id + 1) % 3 }))
    await expect(notes.deleteMany(mine)).rejects.toMatchObject({ code: 'REFERENCED' })
    await all.delete(5)
    expect([await notes.deleteMany(mine), await all.count()]).toEqual([{ count: 5 }, 0])
  })

  test('selects what ready gives, after a draft on a document that it has not loaded', async () => {
    const { db, notes } = await start(3, {}, true)
    const query = { index: 'place', gte: 0 } as const
    expect(await notes.liveCount(query).ready).toBe(0)
    db.draft.notes.update(1, { place: 1 })
    expect(await notes.liveCount(query).ready).toBe(1)
    db.draft.notes.update(2, { place: 2 })
    expect(await notes.deleteMany(query)).toEqual({ count: 2 })
  })

  test('shifts and swaps unique values, unless another user has one of them', async () => {
    const { all, notes } = await start(3)
    await all.updateMany({}, note => ({ ...note, place: note.by === 'ada' ? note.id : 4 }))
    expect(await notes.updateMany(mine, { place: increment(1) })).toEqual({ count: 3 })
    await expect(notes.updateMany(mine, { place: increment(1) })).rejects.toMatchObject({ code: 'UNIQUE' })
    await notes.updateMany(mine, note => ({ ...note, place: 4 - note.place! }))
    expect((await all.find({ index: 'place' })).map(({ id }) => id)).toEqual([2, 1, 0, 3])
  })

  test('fits its batches to the size of a message, and to the rate of writes', async () => {
    const { all, notes } = await start(300, { messageBytes: 20_000, writesBurst: 1, writesPerSecond: 4 })
    const change = { text: 'x'.repeat(150) }
    await expect(notes.updateMany(mine, change)).rejects.toMatchObject({ code: 'TOO_LARGE' })
    expect(await notes.updateMany(mine, change, { atomic: false })).toEqual({ count: 300 })
    expect(await all.count({ where: change })).toBe(300)
  })
})
