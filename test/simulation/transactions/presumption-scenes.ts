/** Transactions at a leader that skips the read round, for their test and for its mutations. */

import { expect } from 'vitest'
import { coreOf, newAborter } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { createDatabase, type Database, type HarmonyError, type Transaction } from '../../../src/index.ts'
import type { CoreTransaction } from '../../../src/kv/database/transaction/transaction.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import { connectCore } from '../../../src/kv/rpc/client.ts'
import { serveClient } from '../../../src/kv/rpc/service.ts'
import { Port } from '../../../tools/runs/workloads/tabs/browser.ts'
import { advanceUntil, sleepIn } from '../../support/virtual-time.ts'

const roundTripMs = 100

type Way = 'in its process' | 'from a page'

async function roomOf(way: Way) {
  const cluster = simulate('presumption', { network: { delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2 } })
  const peers = await cluster.peers(3)
  const leader = peers.find(({ db }) => db.cluster.status().role === 'leader')!
  const others = peers.filter(peer => peer !== leader)
  let db: Database = leader.db
  if (way === 'from a page') {
    const { clock } = cluster.world.process('page').platform
    const [near, far] = [0, 1].map(seed => new Port(cluster, seededRandom(seed), clock)) as [Port, Port]
    near.other = far
    far.other = near
    serveClient(coreOf(leader), far)
    db = createDatabase((await cluster.run(connectCore(near, { clock }))).core)
  }
  await cluster.run(db.put('open', true))
  await cluster.run(db.space('other').put('open', true))
  await cluster.advance(1000)

  /** The others elect one of them, and `meanwhile` commits there. The old leader has no idea. */
  async function replaceLeader(meanwhile: (db: Database) => Promise<unknown>): Promise<void> {
    cluster.isolate(leader.name)
    leader.freeze()
    await advanceUntil(cluster, () => others.some(({ db }) => db.cluster.status().role === 'leader'))
    await cluster.run(meanwhile(others[0]!.db))
    leader.thaw()
  }
  return { cluster, leader, others, db, replaceLeader }
}

const isSold = async (tx: Transaction): Promise<boolean> => (await tx.get('sold')) === true

/** Each reports, in its own way, whether it has found the key `sold`. `saw` gets every run. */
const ends: Record<string, (db: Database, saw: (isSold: boolean) => boolean) => Promise<unknown>> = {
  returns: (db, saw) => db.transaction(async tx => saw(await isSold(tx))),
  throws: (db, saw) => db.transaction(async tx => Promise.reject(saw(await isSold(tx)))).catch(thrown => thrown),
  aborts: (db, saw) => db.transaction(async tx => tx.abort(saw(await isSold(tx)))).catch(({ cause }) => cause),
  writes: (db, saw) =>
    db.transaction(async tx => {
      tx.put('note', 1)
      return saw(await isSold(tx))
    }),
  'writes another space': (db, saw) =>
    db.transaction(async tx => {
      tx.in(db.space('other')).put('note', 1)
      return saw(await isSold(tx))
    }),
  'writes after a read that no commit checks': (db, saw) =>
    db.transaction(async tx => {
      tx.put('note', 1)
      const entry = new EntryReader(await (tx as CoreTransaction).reads.unrecorded([encodeKey('sold')], readDefaults))
      entry.next()
      return saw(entry.present)
    }),
}

/** These must not even run on the outdated state. */
const cautious = {
  'an idempotency key that was used': { idempotencyKey: 'sale' },
  'no retries': { retries: 0 },
  'snapshot isolation': { isolation: 'snapshot' },
} as const

const noting = (runs: boolean[]) => (seen: boolean) => {
  runs.push(seen)
  return seen
}

const sell = (db: Database) =>
  db.transaction(
    tx => {
      tx.put('sold', true)
      return true
    },
    { idempotencyKey: 'sale' },
  )

function scenesOf(way: Way): [string, () => Promise<void>][] {
  async function runsAtReplacedLeader(end: (typeof ends)[string]): Promise<boolean[]> {
    const { cluster, db, replaceLeader } = await roomOf(way)
    await replaceLeader(sell)
    const runs: boolean[] = []
    const ending = end(db, noting(runs))
    await cluster.advance(2 * roundTripMs)
    cluster.heal()
    expect(await cluster.run(ending)).toBe(true)
    return runs
  }
  const scenes: Record<string, () => Promise<void>> = {
    async 'a transaction takes one round trip, whether it writes or not'() {
      const { cluster, db } = await roomOf(way)
      for (const name of ['returns', 'throws', 'aborts', 'writes']) {
        const beganMs = cluster.nowMs
        await cluster.run(ends[name]!(db, seen => seen))
        expect(Math.round((cluster.nowMs - beganMs) / roundTripMs), name).toBe(1)
      }
    },

    async 'PRESUME1: without a round, the caller gets our error and not that of the function'() {
      for (const stop of ['timeout', 'signal']) {
        const { cluster, db, replaceLeader } = await roomOf(way)
        await replaceLeader(sell)
        const aborter = newAborter()
        const options = { timeoutMs: 300, signal: aborter.signal }
        const call = db.transaction(async tx => Promise.reject(await isSold(tx)), options).catch(error => error)
        await cluster.advance(roundTripMs)
        if (stop === 'signal') aborter.abort('stop')
        const { code, maybeCommitted } = (await cluster.run(call)) as HarmonyError
        expect([code, maybeCommitted]).toEqual([stop === 'signal' ? 'ABORTED' : 'TIMEOUT', false])
      }
    },

    async 'PRESUME2: commits of the same leader do not make a reader run again'() {
      const { cluster, db } = await roomOf(way)
      const selling = sell(db)
      const runs: boolean[] = []
      await cluster.run(Promise.all([selling, ends.returns!(db, noting(runs))]))
      expect(runs).toHaveLength(1)
    },

    async 'PRESUME2: nor does a new leader that has written nothing'() {
      const { cluster, db, replaceLeader } = await roomOf(way)
      await replaceLeader(async () => {})
      const runs: boolean[] = []
      const reading = ends.returns!(db, noting(runs))
      await cluster.advance(2 * roundTripMs)
      cluster.heal()
      await cluster.run(reading)
      expect(runs).toEqual([false])
    },

    async 'PRESUME3: a slow reader runs once, even if its peer is alone at its end'() {
      const { cluster, db, leader } = await roomOf(way)
      let runs = 0
      const call = db.transaction(async tx => {
        runs++
        await isSold(tx)
        await sleepIn(cluster, 3 * roundTripMs)
        cluster.isolate(leader.name)
        return isSold(tx)
      })
      expect([await cluster.run(call), runs]).toEqual([false, 1])
    },

    async 'a leader that has not heard of its followers sends no commit'() {
      const { cluster, db, leader } = await roomOf(way)
      cluster.isolate(leader.name)
      await cluster.advance(3 * roundTripMs)
      const failure = await cluster.run(ends.writes!(db, seen => seen).catch(error => error))
      expect(failure).toMatchObject({ maybeCommitted: false })
    },
  }
  for (const [name, end] of Object.entries(ends))
    scenes[`PRESUME1: a replaced leader runs a function again that ${name}`] = async () =>
      expect(await runsAtReplacedLeader(end)).toEqual([false, true])
  for (const [name, options] of Object.entries(cautious))
    scenes[`nothing is presumed with ${name}`] = async () => {
      const end: (typeof ends)[string] = (db, saw) =>
        db.transaction(async tx => {
          tx.put('note', 1)
          return saw(await isSold(tx))
        }, options)
      expect(await runsAtReplacedLeader(end)).toEqual([true])
    }
  return Object.entries(scenes).map(([name, scene]) => [`${name} (${way})`, scene])
}

export const scenes = Object.fromEntries([...scenesOf('in its process'), ...scenesOf('from a page')])
