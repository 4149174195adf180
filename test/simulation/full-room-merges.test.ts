/** STAGE9: a merge waits in a full room, unless it holds up a draft that frees space. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { randomBytes, seededRandom } from '../../src/base/random.ts'
import { collection } from '../../src/index.ts'
import { witnessWorld } from './witness-world.ts'

const schema = z.object({ id: z.string(), text: z.string().optional(), photo: z.instanceof(Uint8Array).optional() })
const collections = { notes: collection({ schema, key: 'id' }) }
const ids = ['mine', 'p0', 'p1', 'p2', 'p3']

/** Two of the phone's four photos fit, unless the limit is lowered. */
async function stuckMerge(roomBytesMax = 30_000) {
  const w = await witnessWorld('full room')
  await w.restart(undefined, { roomBytesMax })
  await w.run(w.laptop.db.close())
  const random = seededRandom(0)
  const documents = ids.map(id => (id === 'mine' ? { id } : { id, photo: new Uint8Array(randomBytes(random, 12_000)) }))
  const phone = w.cluster.peer('phone', { collections, offline: true })
  await phone.open()
  for (const document of documents) await w.run(phone.db.draft.notes.insert(document).committed)
  const joining = phone.db.cluster.join(w.link, { onConflict: 'merge' })
  await expect(w.run(joining)).rejects.toMatchObject({ code: 'QUOTA' })
  async function outcome() {
    const conflicts = []
    for await (const { code, value } of phone.db.cluster.conflicts()) conflicts.push([code, value])
    const stored = await phone.db.transaction(tx => tx.collections.notes.find())
    return { conflicts, stored: stored.map(({ id }) => id), merge: phone.db.cluster.status().merge }
  }
  const asConflicts = (from: number) => documents.slice(from).map(value => ['QUOTA', value])
  return { ...w, phone, asConflicts, outcome: () => w.run(outcome()) }
}

type Phone = Awaited<ReturnType<typeof stuckMerge>>['phone']

test.each([
  ['no draft', () => []],
  ['an edit', ({ db }: Phone) => [db.draft.notes.update('mine', { text: 'typed' })]],
  ['a draft and its deletion', ({ db }: Phone) => [db.draft.notes.insert({ id: 'x' }), db.draft.notes.delete('x')]],
])('with %s, it waits, and resumes when the limit rises', async (_, make) => {
  const w = await stuckMerge()
  const drafts = make(w.phone)
  await w.cluster.advance(20_000)
  expect(w.phone.db.cluster.status().merge).toBe('adding')
  await w.restart(undefined, { roomBytesMax: 5_000_000 })
  await w.until(w.phone, { merge: undefined }, 60_000)
  await w.run(Promise.all(drafts.map(({ committed }) => committed)))
  expect(await w.outcome()).toEqual({ conflicts: [], stored: ids, merge: undefined })
})

test('a deletion ends it without waiting for the next attempt', async () => {
  const w = await stuckMerge()
  await w.cluster.advance(35_000)
  const draft = w.phone.db.draft.notes.delete('p0')
  await w.until(w.phone, { merge: undefined }, 2500)
  await w.run(draft.committed)
  const { conflicts, stored } = await w.outcome()
  expect(conflicts).toEqual(w.asConflicts(3))
  expect(stored).toEqual(['mine', 'p1'])
})

test('so does an update that removes a photo', async () => {
  const w = await stuckMerge()
  await w.run(w.phone.db.draft.notes.update('p0', { photo: undefined }).committed)
  expect(await w.outcome()).toMatchObject({ conflicts: w.asConflicts(3), stored: ['mine', 'p0', 'p1'] })
})

test.each([10, 50, 150, 400, 900])('a crash %i ms after the deletion loses nothing', async afterMs => {
  const w = await stuckMerge()
  await w.run(w.phone.db.draft.notes.delete('mine').kept)
  await w.cluster.advance(afterMs)
  w.phone.crash()
  await w.phone.open()
  await w.until(w.phone, { merge: undefined, health: 'ok' })
  await w.run(Promise.all(w.phone.db.drafts.current!.map(({ committed }) => committed)))
  const { conflicts, stored } = await w.outcome()
  const kept = [...stored, ...conflicts.map(([, value]) => (value as { id: string }).id)]
  expect(kept.sort()).toEqual(ids.slice(1))
})

test('watermarks come along into a room that is above its limit', async () => {
  const w = await stuckMerge(1)
  await w.run(w.phone.db.draft.notes.delete('p0').committed)
  const { conflicts, ...rest } = await w.outcome()
  expect(conflicts).toHaveLength(ids.length)
  expect(conflicts).toEqual(expect.arrayContaining(w.asConflicts(0)))
  expect(rest).toEqual({ stored: [], merge: undefined })
})
