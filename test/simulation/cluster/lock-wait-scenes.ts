/** Ordered writes beside transactions across spaces, for their test and for its mutations. */
import { expect } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'
import type { Database, Key } from '../../../src/index.ts'
import { codeOf } from '../../support/outcomes.ts'
import { runLoad } from '../releases/loads/load.ts'

const roundTripMs = 100

async function roomOf(seed: string) {
  const cluster = simulate(seed, { network: { delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2 } })
  const peers = await cluster.peers(3)
  for (const { db } of peers)
    for (const space of [db, db.space('hall'), db.space('bank')]) await cluster.run(space.put('open', true))
  await cluster.advance(3000)
  const { db } = peers.find(({ db }) => db.cluster.status().role === 'leader')!
  const follower = peers.find(peer => peer.db !== db)!

  /** The round trips that a call takes from now on. */
  function tripsOf(call: Promise<unknown>): Promise<number> {
    const { nowMs } = cluster
    return call.then(() => Math.round((cluster.nowMs - nowMs) / roundTripMs))
  }

  /** For a second, the leader adds to `count` and puts another key. All must keep their order. */
  async function expectCountsInOrder(): Promise<void> {
    const writes: Promise<{ readonly version: string }>[] = []
    for (let n = 0; n < 100; n++) {
      writes.push(db.add('count', 1), db.put('other', n))
      await cluster.advance(10)
    }
    const versions = (await cluster.run(Promise.all(writes))).map(({ version }) => version)
    expect(versions).toEqual([...versions].sort())
  }
  return { cluster, db, follower, tripsOf, expectCountsInOrder }
}

/** Locks the key in the database itself, and decides in the hall. */
const sell = (db: Database, key: Key) =>
  db.space('hall').transaction(tx => {
    tx.put(key, true)
    tx.in(db).put(key, 'sold')
  })

export const scenes: Record<string, () => Promise<void>> = {
  async 'SEQ3 a write of another key waits neither for a prepare nor for a decision'() {
    const { cluster, db, follower, tripsOf } = await roomOf('other keys')
    const sale = sell(db, 'seat')
    await cluster.advance(5)
    const waiting = follower.db.put('seat', 'free')
    const trips: Promise<number>[] = []
    for (let n = 0; n < 20; n++) {
      trips.push(tripsOf(db.add('count', 1)))
      await cluster.advance(20)
    }
    expect(new Set(await cluster.run(Promise.all(trips)))).toEqual(new Set([1]))
    await cluster.run(Promise.all([sale, waiting]))
  },

  async 'SEQ3 an addition waits for a write of its number that a new lock may refuse'() {
    const { cluster, db, expectCountsInOrder } = await roomOf('refused by a lock')
    const sale = sell(db, 'seat')
    await cluster.advance(5)
    const reset = db.transaction(tx => {
      tx.put('seat', 'free')
      tx.put('count', 1000)
    })
    await cluster.advance(5)
    await expectCountsInOrder()
    await cluster.run(Promise.all([sale, reset]))
  },

  async 'SEQ3 an addition waits for a commit of its number that may have been aborted'() {
    const { cluster, follower, expectCountsInOrder } = await roomOf('aborted')
    const reset = follower.db.transaction(
      tx => {
        tx.put('count', 1000)
        tx.in(follower.db.space('hall')).put('seat', 'free')
      },
      { retries: 0 },
    )
    await cluster.advance(roundTripMs)
    // The hall gives up on the coordinator, which then asks the home to commit all the same.
    follower.freeze()
    await cluster.advance(2500)
    follower.thaw()
    const end = codeOf(reset)
    await expectCountsInOrder()
    expect(await cluster.run(end)).toBe('CONFLICT')
  },

  async 'SEQ4 a prepare yields only to writes of its own keys'() {
    const { cluster, db, tripsOf } = await roomOf('yielding')
    await cluster.run(sell(db, 'earlier'))
    await cluster.advance(1000)
    const first = sell(db, 'a')
    await cluster.advance(5)
    const writes = [db.put('a', 'free'), db.put('b', 'free')]
    await cluster.advance(5)
    const [yielding, passing] = await cluster.run(Promise.all([tripsOf(sell(db, 'b')), tripsOf(sell(db, 'c'))]))
    await cluster.run(Promise.all([first, ...writes]))
    expect(await cluster.run(db.getMany(['a', 'b']))).toEqual(['free', 'sold'])
    expect(passing).toBe(2)
    expect(yielding).toBeGreaterThan(2)
  },

  async 'SEQ4 quick transactions do not yield to writes that wait for the lock of a far peer'() {
    const arrivals = { count: 100, everyMs: 50 }
    const work = 'across spaces beside other peers'
    const load = { work, caller: 'leader', roundTripMs: 10, learnerMs: 400, arrivals } as const
    const { failures, slowestMs } = await runLoad({ simulate }, load, 1)
    expect(failures).toEqual([])
    expect(slowestMs).toBeLessThan(8 * load.learnerMs)
  },

  async 'SEQ5 a prepare does not yield for ever to a client whose writes keep waiting'() {
    const { cluster, db, follower } = await roomOf('endless queue')
    const calls: Promise<unknown>[] = []
    await cluster.run(sell(db, 'earlier'))
    let isSold = false
    const markSold = (): void => {
      isSold = true
    }
    // Each put meets a new lock before the lock of the put before it has ended.
    for (let n = 0; n < 80 && !isSold; n++) {
      calls.push(sell(follower.db, n))
      await cluster.advance(roundTripMs)
      calls.push(db.put(n, 'free'), db.put('seat', 'free'))
      if (n === 5) calls.push(sell(db, 'seat').then(markSold))
    }
    expect(isSold).toBe(true)
    await cluster.run(Promise.all(calls))
  },

  async 'SEQ5 on slow connections, a write waits for as long as a lock lasts there'() {
    const arrivals = { count: 100, everyMs: 150 }
    const load = { work: 'across spaces and writes', caller: 'follower', roundTripMs: 300, arrivals } as const
    const { failures } = await runLoad({ simulate }, load, 1)
    expect(failures.filter(failure => !failure.startsWith('order'))).toEqual([])
  },
}
