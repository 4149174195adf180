/** D33: a pending draft goes only where the data of its room go. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { via } from '../witnesses/witness-world.ts'

const collections = { notes: { schema: z.object({ id: z.string(), text: z.string() }), key: 'id' } } as const

async function world(seed: string) {
  const cluster = simulate(seed)
  const device = async (name: string, ...ids: string[]) => {
    const peer = cluster.peer(name, { collections, offline: true })
    await peer.open()
    for (const id of ids) await cluster.run(peer.db.collections.notes.insert({ id, text: name }))
    return peer
  }
  const [laptop, other, phone] = [
    await device('laptop', 'a', 'b'),
    await device('other', 'a', 'b'),
    await device('phone'),
  ]
  const first = await cluster.run(laptop.db.cluster.share({ via }))
  const second = await cluster.run(other.db.cluster.share({ via }))
  await cluster.run(phone.db.cluster.join(first))
  const leaveAndEdit = async (): Promise<void> => {
    await cluster.run(phone.db.cluster.leave())
    const { notes } = phone.db.draft
    const drafts = [notes.delete('a'), notes.update('b', { text: 'edit' }), notes.insert({ id: 'c', text: 'new' })]
    await cluster.run(Promise.all(drafts.map(({ kept }) => kept)))
  }
  const notesOf = async ({ db }: typeof phone): Promise<string> => {
    await cluster.advance(5000)
    const notes = (await cluster.run(db.collections.notes.find())) as readonly { id: string; text: string }[]
    return notes.map(({ id, text }) => `${id}=${text}`).join(' ')
  }
  const listed = () => phone.db.drafts.current!.map(({ code, state }) => code ?? state).join()
  /** The phone is killed as soon as it has dropped its store. */
  const joinAndCrash = async (link: string, onConflict: 'merge' | 'discard-local'): Promise<void> => {
    const { clusterId } = phone.db.cluster.status()
    phone.db.cluster.join(link, { onConflict }).catch(() => {})
    while (phone.db.cluster.status().clusterId === clusterId) await cluster.advance(1)
    phone.crash()
    await phone.open()
    await cluster.run(phone.db.cluster.join(link, { onConflict }))
  }
  const join = (link: string, onConflict: 'merge' | 'discard-local', crashes: boolean): Promise<unknown> =>
    crashes ? joinAndCrash(link, onConflict) : cluster.run(phone.db.cluster.join(link, { onConflict }))
  /** The phone gives up its join of the second room this long after it has dropped its store. */
  const dropAndAbort = async (ms: number, onConflict: 'merge' | 'discard-local' = 'discard-local'): Promise<void> => {
    const [{ clusterId }, stop] = [phone.db.cluster.status(), new AbortController()]
    const joining = phone.db.cluster.join(second, { onConflict, signal: stop.signal }).catch(() => {})
    while (phone.db.cluster.status().clusterId === clusterId) await cluster.advance(1)
    cluster.isolate('phone')
    await cluster.advance(ms)
    stop.abort()
    await cluster.run(joining)
    cluster.heal()
  }
  return { cluster, device, laptop, other, phone, first, second, leaveAndEdit, notesOf, listed, join, dropAndAbort }
}

const edited = 'b=edit c=new'

test.each([false, true])('discard-local refuses the drafts of another room; crash: %s', async crashes => {
  const w = await world('discard')
  await w.leaveAndEdit()
  await w.join(w.second, 'discard-local', crashes)
  w.phone.db.draft.notes.insert({ id: 'd', text: 'later' })
  expect(await w.notesOf(w.other)).toBe('a=other b=other d=later')
  expect(w.listed()).toBe('ABSENT,ABSENT,ABSENT')
  expect(w.phone.db.drafts.current![2]!.args).toMatchObject({ document: { id: 'c' } })
})

test.each([false, true])('the drafts of a copy only add to the first room; crash: %s', async crashes => {
  const w = await world('copy')
  await w.cluster.run(w.phone.db.cluster.leave())
  const [friend, copy] = [await w.device('friend'), await w.cluster.run(w.phone.db.cluster.share({ via }))]
  await w.cluster.run(friend.db.cluster.join(copy))
  await w.leaveAndEdit()
  await w.join(w.first, 'merge', crashes)
  expect([await w.notesOf(w.laptop), w.listed()]).toEqual(['a=laptop b=laptop c=new', 'ABSENT,ABSENT'])
})

test.each([false, true])('drafts follow a merge into another room; crash: %s', async crashes => {
  const w = await world('merge')
  for (const id of ['a', 'b']) await w.cluster.run(w.other.db.collections.notes.delete(id))
  await w.leaveAndEdit()
  await w.join(w.second, 'merge', crashes)
  expect([await w.notesOf(w.other), w.listed()]).toEqual([edited, ''])
})

test('a merge that has failed does not let the drafts follow a later discard-local', async () => {
  const w = await world('failed merge')
  await w.leaveAndEdit()
  w.cluster.isolate('phone')
  const joining = w.phone.db.cluster.join(w.second, { onConflict: 'merge', timeoutMs: 1000 })
  await expect(w.cluster.run(joining)).rejects.toMatchObject({ code: 'TIMEOUT' })
  w.cluster.heal()
  await w.join(w.second, 'discard-local', false)
  expect(await w.notesOf(w.other)).toBe('a=other b=other')
})

test('a room without data keeps its drafts from a room that needs no onConflict', async () => {
  const w = await world('empty')
  const owner = await w.device('owner')
  await w.cluster.run(w.phone.db.cluster.leave())
  await w.join(await w.cluster.run(owner.db.cluster.share({ via })), 'discard-local', false)
  await w.cluster.run(w.phone.db.cluster.leave())
  await w.cluster.run(w.phone.db.draft.notes.insert({ id: 'c', text: 'new' }).kept)
  await w.cluster.run(w.phone.db.cluster.join(w.second))
  expect([await w.notesOf(w.other), w.listed()]).toEqual(['a=other b=other', 'ABSENT'])
})

test('drafts return to their room after a join that has failed, also with discard-local', async () => {
  const w = await world('return')
  await w.leaveAndEdit()
  await expect(w.cluster.run(w.phone.db.cluster.join(w.second))).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  await w.join(w.first, 'discard-local', false)
  expect(await w.notesOf(w.laptop)).toBe(edited)
})

test.each([
  ['has no data', [], undefined],
  ['discards its data', ['old'], 'discard-local'],
] as const)('drafts wait for the room of an awaited join if the device %s', async (_, ids, onConflict) => {
  const w = await world('awaited')
  const { db } = await w.device('tablet', ...ids)
  w.cluster.isolate('laptop')
  w.cluster.isolate('phone')
  const joining = db.cluster.join(w.first, { ...(onConflict && { onConflict }) })
  await w.cluster.advance(500)
  db.draft.notes.update('b', { text: 'edit' })
  db.draft.notes.insert({ id: 'c', text: 'new' })
  await w.cluster.advance(500)
  w.cluster.heal()
  await w.cluster.run(joining)
  expect(await w.notesOf(w.laptop)).toBe(`a=laptop ${edited}`)
})

test.each([1, 2, 3, 4, 5, 6, 7, 8])('a draft just before a discard-local join stays local, seed %i', async seed => {
  const w = await world(`before ${seed}`)
  const { db } = await w.device('tablet', 'a')
  db.draft.notes.delete('a')
  await w.cluster.run(db.cluster.join(w.first, { onConflict: 'discard-local' }))
  expect(await w.notesOf(w.laptop)).toBe('a=laptop b=laptop')
})

test.each([0, 1, 2, 4, 8, 16])('drafts outlast a discard-local join that ends %i ms after the drop', async ms => {
  const w = await world('cancelled')
  await w.leaveAndEdit()
  await w.dropAndAbort(ms)
  await w.cluster.advance(3000)
  expect(w.listed()).toBe('kept,kept,kept')
  await w.join(w.first, 'discard-local', false)
  expect(await w.notesOf(w.laptop)).toBe(edited)
})

test('a draft on the emptied store ends the wait, and stays out of the next room', async () => {
  const w = await world('emptied')
  await w.leaveAndEdit()
  await w.dropAndAbort(4)
  await w.cluster.run(w.phone.db.cluster.leave())
  await w.cluster.run(w.phone.db.draft.notes.put({ id: 'b', text: 'alone' }).committed)
  await w.join(w.second, 'discard-local', false)
  expect(await w.notesOf(w.other)).toBe('a=other b=other')
})

test.each([0, 16])('a new draft runs alone if the merge of no data ends %i ms after the drop', async ms => {
  const w = await world('cancelled merge')
  const owner = await w.device('owner')
  await w.cluster.run(w.phone.db.cluster.leave())
  await w.join(await w.cluster.run(owner.db.cluster.share({ via })), 'discard-local', false)
  await w.cluster.run(w.phone.db.cluster.leave())
  await w.dropAndAbort(ms, 'merge')
  await w.cluster.advance(1000)
  w.phone.db.draft.notes.insert({ id: 'c', text: 'new' })
  expect([await w.notesOf(w.phone), w.listed()]).toEqual(['c=new', ''])
})

test('a draft stays with the data that are coming back from a cancelled merge', async () => {
  const w = await world('coming back')
  await w.leaveAndEdit()
  await w.dropAndAbort(4, 'merge')
  w.phone.db.draft.notes.delete('b')
  await w.join(w.second, 'discard-local', false)
  expect(await w.notesOf(w.other)).toBe('a=other b=other')
})

const named = { room: 'named', secret: '0123456789abcdef0123456789abcdef', signaling: [via] }

test('drafts on the emptied store return to a room that the join might also create', async () => {
  const w = await world('named')
  const owner = await w.device('owner', 'a', 'b')
  const join = () => w.cluster.run(w.phone.db.cluster.join({ ...named, bootstrap: true, onConflict: 'discard-local' }))
  await w.cluster.run(owner.db.cluster.join({ ...named, bootstrap: true }))
  await w.cluster.run(w.phone.db.cluster.leave())
  await join()
  await w.leaveAndEdit()
  await w.dropAndAbort(4)
  await w.cluster.advance(3000)
  await join()
  expect([await w.notesOf(owner), w.listed()]).toEqual([edited, ''])
})

test('a draft commits in a room that the emptied store has created', async () => {
  const w = await world('created')
  await w.cluster.run(w.phone.db.cluster.leave())
  await w.dropAndAbort(4)
  await w.cluster.run(w.phone.db.cluster.join({ ...named, bootstrap: true }))
  w.phone.db.draft.notes.insert({ id: 'c', text: 'new' })
  expect([await w.notesOf(w.phone), w.listed()]).toEqual(['c=new', ''])
})

test('drafts wait once an awaited join has failed, and run alone after leave', async () => {
  const w = await world('in vain')
  const tablet = await w.device('tablet')
  w.cluster.isolate('tablet')
  const joining = tablet.db.cluster.join(w.first, { timeoutMs: 1000 })
  await w.cluster.advance(500)
  tablet.db.draft.notes.insert({ id: 'c', text: 'new' })
  await expect(w.cluster.run(joining)).rejects.toMatchObject({ code: 'TIMEOUT' })
  await w.cluster.advance(10_000)
  expect(tablet.db.drafts.current).toMatchObject([{ state: 'kept' }])
  await w.cluster.run(tablet.db.cluster.leave())
  expect([await w.notesOf(tablet), tablet.db.drafts.current]).toEqual(['c=new', []])
})

test('drafts follow their data into a copy', async () => {
  const w = await world('share')
  await w.leaveAndEdit()
  await w.cluster.run(w.phone.db.cluster.share({ via }))
  expect([await w.notesOf(w.phone), await w.notesOf(w.laptop)]).toEqual([edited, 'a=laptop b=laptop'])
})

test('drafts follow a move of their room, also with discard-local', async () => {
  const w = await world('move')
  await w.leaveAndEdit()
  await w.join(await w.cluster.run(w.laptop.db.cluster.move()), 'discard-local', false)
  expect(await w.notesOf(w.laptop)).toBe(edited)
})

test.each([false, true])('the drafts of a copy follow its merge into an unrelated room; crash: %s', async crashes => {
  const w = await world('unrelated')
  for (const id of ['a', 'b']) await w.cluster.run(w.other.db.collections.notes.delete(id))
  await w.cluster.run(w.phone.db.cluster.leave())
  const [friend, copy] = [await w.device('friend'), await w.cluster.run(w.phone.db.cluster.share({ via }))]
  await w.cluster.run(friend.db.cluster.join(copy))
  await w.leaveAndEdit()
  await w.join(w.second, 'merge', crashes)
  expect([await w.notesOf(w.other), w.listed()]).toEqual([edited, ''])
})

test('a draft is for the room that the app has opened, also before the device is there', async () => {
  const w = await world('opened')
  await w.leaveAndEdit()
  await w.cluster.run(joinOnOpen(coreOf(w.phone), { link: w.second, onConflict: 'discard-local' }))
  w.phone.db.draft.notes.insert({ id: 'd', text: 'first' })
  expect([await w.notesOf(w.other), w.listed()]).toEqual(['a=other b=other d=first', 'ABSENT,ABSENT,ABSENT'])
})

test('drafts follow a merge elsewhere, after their data have come back from an interrupted one', async () => {
  const w = await world('came back')
  const third = await w.device('third', 'x')
  const link = await w.cluster.run(third.db.cluster.share({ via }))
  await w.leaveAndEdit()
  const { clusterId } = w.phone.db.cluster.status()
  w.phone.db.cluster.join(w.second, { onConflict: 'merge' }).catch(() => {})
  while (w.phone.db.cluster.status().clusterId === clusterId) await w.cluster.advance(1)
  w.phone.crash()
  await w.phone.open()
  await w.cluster.run(w.phone.db.cluster.leave())
  await w.cluster.advance(15_000)
  await expect(w.cluster.run(w.phone.db.cluster.join(link))).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  await w.join(link, 'merge', false)
  expect([await w.notesOf(third), w.listed()]).toEqual([`${edited} x=third`, ''])
})

test('a draft on the former data stays with them, while the device looks for another room', async () => {
  const w = await world('seeking')
  await w.cluster.run(w.phone.db.cluster.leave())
  w.cluster.isolate('phone')
  await w.cluster.run(joinOnOpen(coreOf(w.phone), { link: w.second }))
  await w.cluster.run(w.phone.db.draft.notes.delete('a').kept)
  w.cluster.heal()
  await w.join(w.second, 'discard-local', false)
  expect([await w.notesOf(w.other), w.listed()]).toEqual(['a=other b=other', 'ABSENT'])
})

test('a draft on a copy only adds, while the device looks for the first room', async () => {
  const w = await world('seeking copy')
  await w.cluster.run(w.phone.db.cluster.leave())
  const [friend, copy] = [await w.device('friend'), await w.cluster.run(w.phone.db.cluster.share({ via }))]
  await w.cluster.run(friend.db.cluster.join(copy))
  await w.cluster.run(w.phone.db.cluster.leave())
  w.cluster.isolate('phone')
  await w.cluster.run(joinOnOpen(coreOf(w.phone), { link: w.first, onConflict: 'merge' }))
  await w.cluster.run(w.phone.db.draft.notes.delete('a').kept)
  w.cluster.heal()
  await w.cluster.advance(30_000)
  expect([await w.notesOf(w.laptop), w.listed()]).toEqual(['a=laptop b=laptop', 'ABSENT'])
})
