/**
 * Prepared transactions with parts in several spaces, whose preparers and deciders die at any
 * moment. All parts are decided alike, once, and keep no lock.
 */
import { expect, test } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { harmonyCodeOf } from '../../support/errors.ts'
import { fewerSeeds } from '../seeds.ts'

/** Moves one from a to b, both in spaces of their own, and notes that in the database. */
async function prepareMove(db: Database, id: string, holdMs: number): Promise<void> {
  const tx = await db.begin({ timeoutMs: 20_000 })
  const [a, b] = [tx.in(db.space('a')), tx.in(db.space('b'))]
  a.put('n', ((await a.get<number>('n')) ?? 100) - 1)
  b.put('n', ((await b.get<number>('n')) ?? 0) + 1)
  tx.put(['moved', id], true)
  await tx.prepare({ id, holdMs })
}

async function reopen(peer: SimulatedPeer): Promise<void> {
  await peer.open()
  await peer.join()
}

test('when a peer dies, all parts of a prepared transaction are decided alike', async () => {
  const seen = new Set<string>()
  for (const seed of fewerSeeds(25)) {
    const cluster = simulate(`parts ${seed}`)
    const peers = (await cluster.peers(3, { checkpointBytes: 4000 })) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    const random = seededRandom(`parts ${seed}`)
    let moved = 0
    for (let step = 0; step < 6; step++) {
      const id = `move ${step}`
      const [first, second] = [peers[random.below(3)]!, peers[random.below(3)]!]
      // A decider that has died leaves its locks for a few seconds.
      let prepared = ''
      for (let tries = 0; prepared !== 'done' && tries < 20; tries++) {
        if (tries > 0) await cluster.advance(500)
        prepared = await cluster.run(harmonyCodeOf(prepareMove(first.db, id, 600_000)), 60_000)
      }
      expect(prepared).toBe('done')
      // Readers do not wait for the decision.
      expect(await cluster.run(second.db.space('b').get('n'))).toBe(moved === 0 ? undefined : moved)
      expect(await harmonyCodeOf(cluster.run(second.db.space('a').put('n', 0), 60_000))).toBe('CONFLICT')
      // The first decision, by a peer that may die while it is made.
      const wants = step % 2 === 0 ? 'commit' : 'rollback'
      const deciding = harmonyCodeOf(first.db.prepared[wants](id))
      await cluster.advance(random.below(40))
      const dies = random.below(3) > 0
      if (dies) {
        first.crash()
        await reopen(first)
      } else await cluster.run(deciding, 60_000)
      // The second one tells what has become of it, and decides if nothing has.
      const then = random.below(2) === 0 ? 'commit' : 'rollback'
      const result = await cluster.run(harmonyCodeOf(second.db.prepared[then](id)), 60_000)
      expect(['done', 'CONFLICT']).toContain(result)
      const isCommitted = (then === 'commit') === (result === 'done')
      seen.add(`${wants} ${dies} ${isCommitted}`)
      if (!dies) expect(isCommitted).toBe(wants === 'commit')
      if (isCommitted) moved++
      for (const { db } of peers) {
        const found = [db.space('a').get('n'), db.space('b').get('n'), db.get(['moved', id])]
        const [a = 100, b = 0, isMoved = false] = await cluster.run(Promise.all(found), 60_000)
        expect([a, b, isMoved]).toEqual([100 - moved, moved, isCommitted])
      }
    }
    await cluster.advance(10_000)
    // Nothing is locked any more.
    for (const name of ['a', 'b']) await cluster.run(peers[0].db.space(name).put('n', 0), 60_000)
    expect(await cluster.run(peers[1].db.prepared.list())).toEqual([])
  }
  expect(seen.size).toBeGreaterThan(4)
})

test('after its time is over, no space keeps a part', async () => {
  const cluster = simulate('expires')
  const peers = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  await cluster.run(prepareMove(peers[0].db, 'late', 3000))
  peers[0].crash()
  await cluster.advance(2000)
  expect(await harmonyCodeOf(cluster.run(peers[1].db.space('a').put('n', 0)))).toBe('CONFLICT')
  await cluster.advance(5000)
  for (const name of ['a', 'b']) await cluster.run(peers[1].db.space(name).put('n', 0))
  expect(await harmonyCodeOf(cluster.run(peers[2].db.prepared.commit('late')))).toBe('CONFLICT')
  expect(await cluster.run(peers[1].db.get(['moved', 'late']))).toBeUndefined()
})

test('nothing is prepared if the space that decides is dropped meanwhile', async () => {
  const cluster = simulate('dropped home')
  const [one, two] = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  const room = one.db.space('room')
  await cluster.run(room.put('n', 0))
  const { spaces } = insideOf(one)!
  const write = spaces.writeIn.bind(spaces)
  /** The room is dropped right after the other part was prepared. */
  spaces.writeIn = (group, request, timeoutMs, done) => {
    spaces.writeIn = write
    write(group, request, timeoutMs, result => {
      void two.db
        .space('room')
        .drop()
        .then(() => done(result))
    })
  }
  const prepare = async () => {
    const tx = await room.begin()
    tx.put('seat', 'ada')
    tx.in(one.db).put('order', 'paid')
    await tx.prepare({ id: 'order-17', holdMs: 600_000 })
  }
  await expect(cluster.run(prepare())).rejects.toMatchObject({ code: 'CONFLICT', retryable: true })
  await cluster.advance(100)
  await cluster.run(two.db.put('order', 'open'))
  expect(await cluster.run(two.db.space('room').prepared.list())).toEqual([])
})

test('a moment of several spaces has all parts of a transaction or none', async () => {
  const cluster = simulate('moment')
  const peers = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  let isDone = false
  const move = async () => {
    for (let n = 0; n < 25; n++) {
      // Parts of the last move may still be locked.
      while ((await harmonyCodeOf(prepareMove(peers[0].db, `${n}`, 60_000))) === 'CONFLICT');
      await peers[0].db.prepared.commit(`${n}`, { timeoutMs: 20_000 })
    }
    isDone = true
  }
  const sums = new Set<number>()
  const read = async () => {
    const { db } = peers[1]
    while (!isDone) {
      const sum = await db.transaction(
        async tx =>
          ((await tx.in(db.space('a')).get<number>('n')) ?? 100) + ((await tx.in(db.space('b')).get<number>('n')) ?? 0),
        { readOnly: true, timeoutMs: 60_000 },
      )
      sums.add(sum)
    }
  }
  await cluster.run(Promise.all([move(), read()]), 120_000)
  expect([...sums]).toEqual([100])
})

test('a commit that reaches the home late is made again', async () => {
  const cluster = simulate('late commits')
  const [, second] = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  const ends: string[] = []
  for (let ms = 4; ms <= 24; ms += 2) {
    const id = `move after ${ms}`
    await cluster.run(prepareMove(second.db, id, 600_000), 60_000)
    const deciding = harmonyCodeOf(second.db.prepared.commit(id, { timeoutMs: 20_000 }))
    await cluster.advance(ms)
    // The other spaces have asked the home for the decision before it hears of the commit.
    cluster.isolate(second.name)
    await cluster.advance(1400)
    cluster.heal()
    ends.push(await cluster.run(deciding, 60_000))
    while (second.db.cluster.status().health !== 'ok') await cluster.advance(100)
    await cluster.advance(3000)
    // What the first call left undecided, a client decides later.
    await cluster.run(second.db.prepared.commit(id, { timeoutMs: 20_000 }), 60_000)
  }
  expect(ends).not.toContain('VALIDATION')
  expect(await cluster.run(second.db.space('b').get('n'))).toBe(ends.length)
})
