/** STAGE9: a merge waits in a full room, unless it holds up a draft that frees space. */
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { collection } from '../../../src/index.ts'
import { via, witnessWorld } from '../witnesses/witness-world.ts'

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

// Each deletion that is drafted during such a merge is for the copy. If none ended the wait, the
// user could not make space with a draft.
test.each([0, 35_000])('the merge of a copy gives way after %i ms to a deletion that it refuses', async afterMs => {
  const w = await witnessWorld('full room of a copy')
  const phone = w.cluster.peer('phone', { collections, offline: true })
  await phone.open()
  await w.run(phone.db.cluster.join(w.link))
  const { notes } = phone.db.draft
  await w.run(notes.insert({ id: 'shared' }).committed)
  await w.run(phone.db.cluster.leave())
  await w.run(phone.db.cluster.share({ via }))
  const own = { id: 'own', photo: new Uint8Array(randomBytes(seededRandom(0), 12_000)) }
  await w.run(notes.insert(own).committed)
  await w.run(phone.db.cluster.leave())
  await w.restart(undefined, { roomBytesMax: 1 })
  await expect(w.run(phone.db.cluster.join(w.link, { onConflict: 'merge' }))).rejects.toMatchObject({ code: 'QUOTA' })
  await w.cluster.advance(afterMs)
  await expect(w.run(notes.delete('shared').committed)).rejects.toMatchObject({ cause: { code: 'ABSENT' } })
  expect((await w.run(phone.db.cluster.conflicts().next())).value).toMatchObject({ code: 'QUOTA', value: own })
  await w.run(notes.delete('shared').committed)
  expect(await w.run(phone.db.transaction(tx => tx.collections.notes.find()))).toEqual([])
})

/** The witness has lost the phone's last commits, and has no space for all of them any more. */
async function stuckAfterFork(roomBytesMax: number) {
  const w = await witnessWorld('full fork')
  await w.run(w.laptop.db.close())
  const phone = w.cluster.peer('phone', { collections, offline: true })
  await phone.open()
  await w.run(phone.db.cluster.join(w.link))
  const random = seededRandom(0)
  const withPhoto = (id: string) => ({ id, photo: new Uint8Array(randomBytes(random, 12_000)) })
  const { notes } = phone.db.draft
  for (const note of [{ id: 'edited' }, { id: 'gone' }, withPhoto('old')]) await w.run(notes.insert(note).committed)
  await w.cluster.advance(2000)
  const putBack = w.backUp('witness')
  await w.run(notes.update('edited', { text: 'a text that only the phone has' }).committed)
  // The batch of this entry will have nothing to add.
  await w.run(phone.db.put('on both sides', 1))
  await w.run(notes.delete('gone').committed)
  for (const id of ['p0', 'p1', 'p2']) await w.run(notes.insert(withPhoto(id)).committed)
  await w.cluster.advance(2000)
  await phone.close()
  await w.restart(putBack)
  const tablet = await w.join('tablet')
  await w.run(tablet.db.put('on both sides', 1))
  await tablet.close()
  await w.restart(undefined, { roomBytesMax })
  await phone.open()
  await w.until(phone, { witness: 'lost' })
  await expect(w.run(phone.db.cluster.join(w.link, { onConflict: 'merge' }))).rejects.toMatchObject({ code: 'QUOTA' })
  async function outcome() {
    const conflicts = []
    for await (const { id, code } of phone.db.cluster.conflicts()) conflicts.push(`${id} ${code}`)
    const stored = await phone.db.transaction(tx => tx.collections.notes.find())
    return { conflicts: conflicts.sort(), stored: stored.map(({ id, text }) => (text ? `${id} with text` : id)) }
  }
  return { ...w, phone, outcome: () => w.run(outcome()) }
}

describe.each([
  ['has space for one photo', 30_000, ['edited with text', 'p0'], ['p1', 'p2']],
  ['is above its limit', 1, ['edited'], ['edited', 'p0', 'p1', 'p2']],
])('after a fork, in a room that %s', (_, roomBytesMax, stored, refused) => {
  test('it resumes when the limit rises', async () => {
    const w = await stuckAfterFork(roomBytesMax)
    await w.restart(undefined, { roomBytesMax: 5_000_000 })
    await w.until(w.phone, { merge: undefined }, 60_000)
    expect(await w.outcome()).toEqual({ conflicts: [], stored: ['edited with text', 'old', 'p0', 'p1', 'p2'] })
  })

  test('it gives way to a deletion', async () => {
    const w = await stuckAfterFork(roomBytesMax)
    const draft = w.phone.db.draft.notes.delete('old')
    await w.until(w.phone, { merge: undefined })
    await w.run(draft.committed)
    expect(await w.outcome()).toEqual({ conflicts: refused.map(id => `${id} QUOTA`), stored })
  })
})
