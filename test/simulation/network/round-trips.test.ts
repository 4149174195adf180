/**
 * The round trips of one caller's calls, in virtual time, with 100 ms between any two peers. This
 * is the method behind the round trips in the manual. `DEEP=1` prints the figures.
 */
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { type SimulatedCluster, simulate } from '../../../platform/simulation/entry.ts'
import type { Database, TransactionOptions } from '../../../src/index.ts'

const roundTripMs = 100
const callsEach = 20
/** A room is idle after 30 seconds without activity. */
const silenceMs = 35_000
const noLimit = { timeoutMs: Infinity }

type Call = (db: Database, key: string) => Promise<unknown>

const put: Call = (db, key) => db.put(key, 1)
const get: Call = (db, key) => db.get(key)
const writing =
  (options?: TransactionOptions): Call =>
  (db, key) =>
    db.transaction(async tx => tx.put(key, Number(await tx.get(key)) + 1), options)
const reading =
  (options?: TransactionOptions): Call =>
  (db, key) =>
    db.transaction(tx => tx.get(key), options)

/**
 * The simulator runs only a few microtasks between two events. A call that needs more before it
 * sends anything would wait for the next timer, so they all run first, as on a real event loop.
 */
async function timeOf(cluster: SimulatedCluster, calling: Promise<unknown>): Promise<number> {
  const beganMs = cluster.nowMs
  await setImmediate()
  await cluster.run(calling)
  return cluster.nowMs - beganMs
}

interface Measure {
  readonly name: string
  readonly call: Call
  readonly count?: number
  /** Before each call. */
  readonly pauseMs?: number
  /** What disks and timers may add to each round trip. */
  readonly overheadMax?: number
}

const measures: readonly Measure[] = [
  // The first write of a process also opens its session.
  { name: 'first put', call: put, count: 1 },
  { name: 'put', call: put },
  { name: 'get', call: get },
  { name: 'transaction that writes', call: writing() },
  { name: 'the same without a time limit', call: writing(noLimit) },
  { name: 'transaction that only reads', call: reading() },
  { name: 'the same without a time limit', call: reading(noLimit) },
  { name: 'transaction that writes after a pause', call: writing(), count: 5, pauseMs: 700 },
  { name: 'the same without a time limit', call: writing(noLimit), count: 5, pauseMs: 700 },
  // One slow sync moves the mean of three short calls by several percent.
  { name: 'put after silence', call: put, count: 3, pauseMs: silenceMs, overheadMax: 0.2 },
  { name: 'transaction that writes after silence', call: writing(), count: 3, pauseMs: silenceMs },
  { name: 'the same without a time limit', call: writing(noLimit), count: 3, pauseMs: silenceMs },
]

/** Whole round trips for each of `measures`, in their order. */
const expected = [
  { room: '3 voters', devices: 3, role: 'leader', trips: [2, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2] },
  { room: '3 voters', devices: 3, role: 'follower', trips: [4, 2, 1, 3, 2, 1, 1, 3, 2, 2, 3, 3] },
  { room: '5 voters', devices: 5, role: 'follower', trips: [4, 2, 2, 4, 2, 2, 2, 4, 2, 2, 4, 4] },
  { room: '1 voter', devices: 2, role: 'learner', trips: [2, 1, 1, 2, 1, 1, 1, 2, 1, 1, 2, 2] },
  { room: 'a witness', devices: 3, role: 'leader', trips: [2, 1, 1, 1, 1, 1, 1, 2, 1, 1, 2, 2] },
  { room: 'a witness', devices: 3, role: 'learner', trips: [4, 2, 2, 4, 2, 2, 2, 4, 2, 2, 4, 4] },
]

test.each(expected)('the round trips at a $role in a room with $room', async ({ room, devices, role, trips }) => {
  const cluster = simulate(1)
  const peers = await cluster.peers(devices)
  // A message passes the lines of both its ends.
  const line = { roundTripMs: roundTripMs / 2 }
  if (room === 'a witness') {
    await cluster.addWitness()
    await cluster.run(peers[0]!.db.cluster.setWitness(true))
    cluster.shape('witness', line)
  }
  for (const { name } of peers) cluster.shape(name, line)
  await cluster.advance(30_000)
  const { db } = peers.find(({ db }) => db.cluster.status().role === role)!
  if (room === 'a witness') expect(db.cluster.status().witness).toBe('ok')
  else expect(db.cluster.members().filter(member => member.role === 'voter')).toHaveLength(Number.parseInt(room, 10))

  for (const [at, { name, call, count = callsEach, pauseMs, overheadMax = 0.1 }] of measures.entries()) {
    let spentMs = 0
    for (let n = 0; n < count; n++) {
      if (pauseMs !== undefined) await cluster.advance(pauseMs)
      spentMs += await timeOf(cluster, call(db, `key-${n}`))
    }
    const mean = spentMs / count / roundTripMs
    if (process.env.DEEP === '1') console.log(`${role} with ${room}, ${name}: ${mean.toFixed(2)}`)
    expect.soft(mean, `${at}: ${name}`).toBeGreaterThanOrEqual(trips[at]!)
    expect.soft(mean, `${at}: ${name}`).toBeLessThan(trips[at]! * (1 + overheadMax))
  }
  expect(db.cluster.status().role).toBe(role)
})

// The seed decides how long before a heartbeat the learner's own tick comes.
test.each([2, 3, 4, 5])('SEND3 an idle learner skips the read round between heartbeats (seed %i)', async seed => {
  const cluster = simulate(seed)
  const peers = await cluster.peers(2)
  for (const { name } of peers) cluster.shape(name, { roundTripMs: roundTripMs / 2 })
  await cluster.advance(30_000)
  const { db } = peers.find(({ db }) => db.cluster.status().role === 'learner')!
  await cluster.run(put(db, 'key'))
  const trips: number[] = []
  for (let pauseMs = 600; pauseMs < 1000; pauseMs += 20) {
    await cluster.advance(pauseMs)
    trips.push(Math.round((await timeOf(cluster, writing(noLimit)(db, 'key'))) / roundTripMs))
  }
  expect(trips).toEqual(trips.map(() => 1))
})
