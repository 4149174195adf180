/** Drafts: mutators that hang, withdrawals, and the room that a draft is meant for. */
import { expect, it } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Draft, Mutator, NoNames } from '../../../src/api/types.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { collections, type NotebookTransaction, notesWith } from '../../released/notebooks.ts'

const put: Mutator<string> = async (tx, key) => {
  const count = (await tx.get<number>(key)) ?? 0
  tx.put(key, count + 1)
}

it('a mutator that never returns is refused, and holds up neither other drafts nor the screen', async () => {
  const cluster = simulate('hanging')
  const mutators = { put, hang: () => new Promise(() => {}) }
  const [peer] = (await cluster.peers(1, { mutators })) as [SimulatedPeer<NoNames, { hang: unknown; put: string }>]
  const { db } = peer
  const live = db.live(['n'], state => state.get('n'))
  live.subscribe(() => {})
  await cluster.run(live.ready)
  const hanging = db.mutate.hang()
  const next = db.mutate.put('n')
  await cluster.advance(3000)
  expect([hanging.state, live.current]).toEqual(['sending', 1])
  await cluster.run(next.committed)
  expect(hanging).toMatchObject({ state: 'refused', reason: expect.stringContaining('hang does not return') })
  expect(db.drafts.current).toHaveLength(1)
  expect(cluster.nowMs).toBeLessThan(30_000)
})

it.for([
  [500, 12, 'committed', undefined],
  // The first run reads local data, which may be stale, so its failure refuses nothing.
  [10_500, 12, 'committed', undefined],
  [10_500, 22, 'refused', 'TOO_LARGE'],
] as const)('a mutator that writes %i keys and stalls for %i s ends as %s', async ([keys, seconds, state, code]) => {
  const cluster = simulate('slow')
  let resume = (): void => {}
  const delay = new Promise<void>(resolve => (resume = resolve))
  async function slow(tx: NotebookTransaction): Promise<void> {
    await tx.collections.books.put({ id: 'diary' })
    await tx.collections.notes.putMany(notesWith(keys))
    await delay
  }
  const [peer] = await cluster.peers(1, { collections, mutators: { slow } })
  const draft = peer!.db.mutate.slow()
  await cluster.advance(seconds * 1000)
  resume()
  await cluster.run(Promise.allSettled([draft.committed]))
  expect([draft.state, draft.code]).toEqual([state, code])
})

it('a draft can be withdrawn until it is sent', async () => {
  const cluster = simulate('withdrawn')
  const [other] = (await cluster.peers(2)) as [SimulatedPeer]
  const me = cluster.peer('me', { mutators: { put } })
  await me.open()
  await me.join()
  const { db } = me
  const live = db.live(['all'], async state => (await state.scan().toArray()).map(({ key }) => key[0]))
  live.subscribe(() => {})
  cluster.isolate('me')
  const [a, , c] = ['a', 'b', 'c'].map(key => db.mutate.put(key)) as [Draft, Draft, Draft]
  await cluster.advance(500)
  expect(live.current).toEqual(['a', 'b', 'c'])
  await cluster.run(Promise.all([a.withdraw(), c.withdraw()]))
  await cluster.advance(500)
  expect(live.current).toEqual(['b'])
  expect(db.drafts.current).toMatchObject([{ args: 'b' }])
  await expect(a.committed).rejects.toMatchObject({ code: 'REFUSED' })
  me.crash()
  await me.open()
  void me.enter().catch(() => {})
  cluster.heal()
  for (let ms = 0; ms < 60_000 && me.db.drafts.current!.length > 0; ms += 100) await cluster.advance(100)
  expect(await cluster.run(other.db.scan().toArray())).toMatchObject([{ key: ['b'], value: 1 }])
  const late = me.db.mutate.put('d')
  await cluster.run(late.committed)
  await expect(late.withdraw()).rejects.toMatchObject({ code: 'CONFLICT' })
})

it('a draft for a room is not committed to other data while its database looks for the room', async () => {
  const cluster = simulate('own data')
  const [host, me] = [cluster.peer('host'), cluster.peer('me')]
  for (const peer of [host, me]) {
    await peer.open()
    await cluster.run(peer.db.put(`of ${peer.name}`, 1))
  }
  await host.join()
  const room = { room: 'simulation', secret: 'hs1_simulationsimulationsimulation' }
  await cluster.run(joinOnOpen(coreOf(me), room))
  const random = seededRandom('drafts')
  const outbox = await openFileOutbox(createMemoryDirectory(), random)
  await openDrafts(me.db, { core: coreOf(me), outbox, mutators: { put }, random, ...room })
  const draft = (me.db as unknown as Database<object, { put: string }>).mutate.put('a')
  await cluster.advance(12_000)
  // It has data of its own, so it has not been admitted.
  expect([me.db.cluster.status().room, draft.state]).toEqual([undefined, 'kept'])
  expect(await cluster.run(me.db.getMany(['of me', 'a'], { consistency: 'local' }))).toEqual([1, undefined])
})

it('drafts of a user who is always alone in the room are committed at once, also without a network', async () => {
  const cluster = simulate('alone')
  const me = cluster.peer('me')
  const room = { room: 'simulation', secret: 'hs1_simulationsimulationsimulation' }
  await me.open()
  await cluster.run(joinOnOpen(coreOf(me), { ...room, bootstrap: true }))
  await cluster.run(me.db.put('created', 1))
  for (const isDown of [false, true]) {
    await me.close()
    cluster.world.network.signaling.setDown(isDown)
    await me.open()
    await cluster.run(joinOnOpen(coreOf(me), room))
    const random = seededRandom(`drafts ${isDown}`)
    const outbox = await openFileOutbox(createMemoryDirectory(), random)
    await openDrafts(me.db, { core: coreOf(me), outbox, mutators: { put }, random, ...room })
    const draft = (me.db as unknown as Database<object, { put: string }>).mutate.put(`${isDown}`)
    await cluster.run(draft.committed, 2000)
  }
  cluster.world.network.signaling.setDown(false)
  await cluster.advance(10_000)
  const other = cluster.peer('other')
  await other.open()
  await other.join({ bootstrap: false })
  expect(await cluster.run(other.db.getMany(['created', 'true']))).toEqual([1, 1])
})

it('drafts for a room wait until their database is there, and are not sent to another one', async () => {
  const cluster = simulate('rooms')
  const [first, second] = [cluster.peer('first'), cluster.peer('second')]
  for (const [n, peer] of [first, second].entries()) {
    await peer.open()
    await peer.join({ room: `room ${n}` })
    await cluster.run(peer.db.put('there', 1))
  }
  const me = cluster.peer('me')
  const db = await me.open()
  await me.join({ room: 'room 0' })
  const events: unknown[] = []
  const outbox = await openFileOutbox(createMemoryDirectory(), seededRandom('outbox'))
  await openDrafts(db, {
    core: coreOf(me),
    outbox,
    mutators: { put },
    random: seededRandom('drafts'),
    room: 'room 0',
    onEvent: event => void (event.type === 'error' && events.push(event.error)),
  })
  await cluster.run(db.cluster.leave())
  await me.join({ room: 'room 1', onConflict: 'discard-local' })
  const draft = (db as unknown as Database<object, { put: string }>).mutate.put('a')
  await cluster.advance(12_000)
  expect(draft.state).toBe('kept')
  expect(events).toMatchObject([{ code: 'NOT_MEMBER' }])
  await cluster.run(db.cluster.leave())
  await me.join({ room: 'room 0', onConflict: 'discard-local' })
  await cluster.run(draft.committed)
  expect(await cluster.run(Promise.all([first, second].map(peer => peer.db.get('a'))))).toEqual([1, undefined])
})
