/** What the order of writes makes wait, and what it does not. */
import { expect, it } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import type { Transaction } from '../../../src/index.ts'
import { codeOf } from '../../support/outcomes.ts'

const oneWayMs = 50

async function roomOf(seed: string) {
  const cluster = simulate(seed, { network: { delayMsMin: oneWayMs, delayMsMax: oneWayMs } })
  const peers = ['p0', 'p1', 'p2'].map(name => cluster.peer(name))
  for (const peer of peers) {
    await peer.open()
    await peer.join({ compress: false })
  }
  await cluster.advance(3000)
  const follower = peers.find(({ db }) => db.cluster.status().role !== 'leader')!
  const { db } = follower
  const hall = db.space('hall')
  await cluster.run(Promise.all([db.put('open', true), hall.put('open', true)]))
  /** Resolves once the transaction has locked the seat here. Its decision is still to come. */
  const lockSeat = async () => {
    const sale = hall.transaction(tx => {
      tx.put('sold', 1)
      tx.in(db).put('seat', 'sold')
    })
    while (insideOf(follower)!.clients.calm !== undefined) await cluster.advance(1)
    return { sale }
  }
  return { cluster, follower, db, lockSeat }
}

const isAscending = (written: readonly { readonly version: string }[]): boolean =>
  written.every(({ version }, at) => at === 0 || version > written[at - 1]!.version)

it('WRITE6 a keystroke does not wait for the answer to the one before', async () => {
  const { cluster, db } = await roomOf('pipelined')
  const tookMs: Promise<number>[] = []
  for (let n = 0; n < 20; n++) {
    const { nowMs } = cluster
    tookMs.push(db.put('field', n).then(() => cluster.nowMs - nowMs))
    await cluster.advance(10)
  }
  const [first, ...later] = await cluster.run(Promise.all(tookMs))
  expect(Math.max(...later)).toBeLessThan(first! + oneWayMs)
})

it('WRITE6 a small write has the time that the large one before it needs', async () => {
  const { cluster, follower, db } = await roomOf('slow line')
  cluster.shape(follower.name, { bytesPerMs: 200 })
  const photo = randomBytes(seededRandom(1), 1_500_000)
  const { nowMs } = cluster
  expect(isAscending(await cluster.run(Promise.all([db.put('note', photo), db.put('note', 'no photo')])))).toBe(true)
  expect(cluster.nowMs - nowMs).toBeGreaterThan(10_000)
})

it('PACK1 a smaller photo is no delta of a large one, which it would overtake at each attempt', async () => {
  // In a local network, there are deltas, but no uploads in parts.
  const cluster = simulate('delta')
  const peers = await cluster.peers(3)
  for (const { name } of peers) cluster.shape(name, { roundTripMs: 4 })
  await cluster.advance(3000)
  const { db } = peers.find(({ db }) => db.cluster.status().role !== 'leader')!
  await cluster.run(db.put('open', true))
  const photo = randomBytes(seededRandom(1), 1_100_000)
  const writes = [photo, photo.subarray(0, 70_000)].map(value => db.put('photo', value, { timeoutMs: 1000 }))
  expect(isAscending(await cluster.run(Promise.all(writes)))).toBe(true)
})

it('WRITE7 a write that meets a lock holds back later writes', async () => {
  const { cluster, db, lockSeat } = await roomOf('locked')
  const { sale } = await lockSeat()
  const writes = [db.put('seat', 'free'), db.put('ready', true)]
  expect(isAscending(await cluster.run(Promise.all(writes)))).toBe(true)
  await cluster.run(sale)
  expect(await cluster.run(db.get('seat'))).toBe('free')
})

it('WRITE7 writes that wait for a lock and fill the window let its decision pass', async () => {
  const { cluster, db, lockSeat } = await roomOf('full window')
  await lockSeat()
  // After a second, the leader would decide by itself.
  const first = codeOf(db.put('seat', 'free', { timeoutMs: 900 }))
  const later = Array.from({ length: 1500 }, (_, at) => db.put(['row', at], at))
  expect(await cluster.run(first)).toBe('done')
  expect(isAscending(await cluster.run(Promise.all(later)))).toBe(true)
})

it('SEQ2 a write gets its turn at a key that transactions lock without a pause', async () => {
  const { cluster, db } = await roomOf('contended')
  const { db: shop } = cluster.peer('p0')
  let isSelling = true
  const sell = async (): Promise<void> => {
    const work = (tx: Transaction): void => void [tx.put('sold', true), tx.in(shop).add('sold', 1)]
    while (isSelling) await shop.space('hall').transaction(work)
  }
  const sellers = [codeOf(sell()), codeOf(sell())]
  const writes: Promise<{ readonly version: string }>[] = []
  for (let n = 0; n < 30; n++) {
    writes.push(db.add('sold', 1, { timeoutMs: 2000 }), db.put('other', n, { timeoutMs: 2000 }))
    await cluster.advance(130)
  }
  expect(isAscending(await cluster.run(Promise.all(writes)))).toBe(true)
  isSelling = false
  await cluster.run(Promise.all(sellers))
})

it('WRITE6 a transaction does not wait behind a large put', async () => {
  const { cluster, follower, db } = await roomOf('beside')
  cluster.shape(follower.name, { bytesPerMs: 200 })
  const writes = [db.put('photo', new Uint8Array(1_500_000)), db.transaction(tx => tx.put('note', 1))]
  expect(await cluster.run(Promise.all(writes.map(codeOf)))).toEqual(['done', 'done'])
})

it('SEQ3 additions keep their pace beside transactions that leave their number in doubt', async () => {
  const { cluster, db } = await roomOf('doubt')
  const additions: Promise<{ readonly version: string }>[] = []
  const others: Promise<unknown>[] = []
  for (let n = 0; n < 200; n++) {
    others.push(db.transaction(async tx => [await tx.scan({ prefix: 'row' }).toArray(), tx.add('n', 1)]))
    additions.push(db.add('n', 1, { timeoutMs: 1000 }))
    await cluster.advance(10)
  }
  expect(isAscending(await cluster.run(Promise.all(additions)))).toBe(true)
  await cluster.run(Promise.all(others))
  expect(await cluster.run(db.get('n'))).toBe(400)
})
