/** Rooms on far, lossy and narrow lines: elections, reads, large values and snapshots. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { type LineOptions, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Database } from '../../../src/index.ts'
import { isDeep } from '../../support/seeds.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { someOf } from '../seeds.ts'

const collections = {
  photos: collection({ key: 'id', schema: z.object({ id: z.number(), value: z.instanceof(Uint8Array).optional() }) }),
}
type Photos = Database<typeof collections>

/** Bytes per millisecond. */
const fiveMbit = 625
const statusOf = ({ db }: SimulatedPeer) => db.cluster.status()
const sentBy = ({ db }: SimulatedPeer): number => db.status().frames.bytesSent

function photo(bytes: number): Uint8Array<ArrayBuffer> {
  const value = new Uint8Array(bytes)
  seededRandom('photo').fill(value)
  return value
}

/** Three voters, each on this line. Their links have measured it. */
async function voters(seed: number, line: LineOptions) {
  const cluster = simulate(seed)
  const peers = await cluster.peers(3)
  for (const { name } of peers) cluster.shape(name, line)
  await cluster.advance(15_000)
  const leader = peers.find(peer => statusOf(peer).role === 'leader')!
  expect(leader, 'a leader').toBeDefined()
  const followers = peers.filter(peer => peer !== leader) as [SimulatedPeer, SimulatedPeer]
  const { term } = statusOf(leader)
  const elections = (): number => Math.max(...peers.map(peer => statusOf(peer).term)) - term
  const pause = (ms: number) => sleepIn(cluster, ms)
  return { cluster, peers, leader, followers, elections, pause }
}

describe('on far lines', () => {
  it.each([330, 2000])('a read of a follower takes one round trip of %i ms', async roundTripMs => {
    const { cluster, followers } = await voters(1, { roundTripMs: roundTripMs / 2 })
    await cluster.run(followers[0].db.put('k', 1))
    const beganMs = cluster.nowMs
    expect(await cluster.run(followers[1].db.get('k'))).toBe(1)
    expect(Math.floor((cluster.nowMs - beganMs) / roundTripMs)).toBe(1)
  })

  it.each([900, 2000])('a newcomer joins a server that is %i ms away, and uses a space', async roundTripMs => {
    const cluster = simulate(2)
    const [server, far] = [cluster.peer('server'), cluster.peer('far')]
    await server.open()
    await server.join({ role: 'server' })
    await cluster.run(server.db.space('notes').put('k', 'near'))
    cluster.shape('far', { roundTripMs })
    await far.open()
    await far.join({ bootstrap: false })
    expect(await cluster.run(far.db.space('notes').get('k', { timeoutMs: 30_000 }))).toBe('near')
  })

  it.each(someOf(1, 2))('600 ms and 5 percent loss fail no call and cause no election (seed %i)', async seed => {
    const { cluster, peers, elections, pause } = await voters(seed, {
      roundTripMs: 300,
      jitterMs: 30,
      lossChance: 0.025,
    })
    const untilMs = cluster.nowMs + 60_000
    const work = async ({ name, db }: SimulatedPeer): Promise<void> => {
      for (let n = 0; cluster.nowMs < untilMs; n++) {
        await db.put(name, n)
        expect(await db.get(name)).toBe(n)
        await pause(250)
      }
    }
    await cluster.run(Promise.all(peers.map(work)))
    expect(elections()).toBe(0)
  })

  it.each(someOf(1, 8))('a leader 700 ms away is replaced within 10 round trips, in one term (seed %i)', async seed => {
    const { cluster, leader, followers } = await voters(seed, { roundTripMs: 350 })
    await cluster.run(Promise.all(followers.map(({ name, db }) => db.put(name, 0))))
    const { term } = statusOf(leader)
    const beganMs = cluster.nowMs
    leader.crash()
    await cluster.run(Promise.all(followers.map(({ name, db }) => db.put(name, 1))))
    expect(cluster.nowMs - beganMs).toBeLessThan(7000)
    expect(followers.map(peer => statusOf(peer).term)).toEqual([term + 1, term + 1])
  })

  it('a far peer commits across spaces, although others wait for its keys', async () => {
    const { cluster, leader, followers, pause } = await voters(3, { roundTripMs: 400 })
    const limits = { timeoutMs: 60_000 }
    for (const name of ['a', 'b']) await cluster.run(leader.db.space(name).put('k', 0, limits))
    let isOver = false
    const reading = async (): Promise<void> => {
      for (; !isOver; await pause(100)) for (const name of ['a', 'b']) void leader.db.space(name).get('k', limits)
    }
    void reading()
    const both = followers[0].db.transaction(
      async tx => {
        for (const name of ['a', 'b']) tx.in(followers[0].db.space(name)).put('k', 1)
      },
      { ...limits, retries: 0 },
    )
    await cluster.run(both)
    isOver = true
    expect(await cluster.run(leader.db.space('b').get('k'))).toBe(1)
  })
})

describe('on narrow lines', () => {
  it.each([
    ['leader', 300_000],
    ['leader', 900_000],
    ['follower', 900_000],
    ['leader', isDeep ? 2 ** 24 - 64 : 3_000_000],
    ['follower', isDeep ? 2 ** 24 - 64 : 3_000_000],
  ])('a value that a %s writes beside others, of %i bytes, crosses each link once', async (role, bytes) => {
    const { cluster, peers, leader, followers, elections, pause } = await voters(4, {
      roundTripMs: 25,
      bytesPerMs: fiveMbit,
    })
    const before = peers.map(sentBy)
    let isOver = false
    const others = peers.map(async ({ name, db }) => {
      for (let n = 0; !isOver; await pause(100)) await db.put(name, n++, { timeoutMs: 100_000 })
    })
    await cluster.advance(500)
    const writer = role === 'leader' ? leader : followers[0]
    await cluster.run(writer.db.put('photo', photo(bytes)), 200_000)
    isOver = true
    await cluster.run(Promise.all(others))
    await cluster.advance(3000 + bytes / fiveMbit)
    expect(elections()).toBe(0)
    const copies = peers.map((peer, n) => (sentBy(peer) - before[n]!) / bytes)
    // A writer gets its own value back as a delta.
    expect(copies).toEqual(peers.map(peer => expect.closeTo(Number(peer === leader) + Number(peer === writer), 0.5)))
  })

  it.each([
    ['server', 500_000, 30],
    ['phone', 500_000, 30],
    ['phone', 1_000_000, 15],
    ['phone', 2_000_000, 30],
    ['phone', isDeep ? 16_000_000 : 3_000_000, 62.5],
  ])('a draft of the %s with %i bytes crosses a line of %i kB/s once', async (writer, bytes, bytesPerMs) => {
    const cluster = simulate(7)
    const options = { collections, offline: true }
    const peers = [cluster.peer('server', options), cluster.peer('phone', options)] as const
    for (const peer of peers) await peer.open()
    await peers[0].join({ role: 'server' })
    await peers[1].join()
    cluster.shape('phone', { bytesPerMs, roundTripMs: 100 })
    const { draft } = peers.find(({ name }) => name === writer)!.db
    draft.photos.insert({ id: 1, value: photo(bytes) })
    await cluster.run(draft.photos.insert({ id: 2 }).committed, 20_000 + (3 * bytes) / bytesPerMs)
    await cluster.advance((2 * bytes) / bytesPerMs)
    for (const peer of peers) {
      expect(await cluster.run(peer.db.collections.photos.count())).toBe(2)
      expect(peer.db.status().frames.bytesSent / bytes).toBeLessThan(1.2)
    }
  })

  const exchanges = [2, 3].flatMap(count =>
    [15, 30].flatMap(bytesPerMs =>
      [40_000, isDeep ? 500_000 : 300_000].map(bytes => [count, bytesPerMs, bytes] as const),
    ),
  )
  it.each(exchanges)('%i peers at %i kB/s exchange photos of %i bytes, once each', async (count, bytesPerMs, bytes) => {
    const cluster = simulate(8)
    const peers = ['a', 'b', 'c'].slice(0, count).map(name => cluster.peer(name, { collections, offline: true }))
    for (const peer of peers) {
      await peer.open()
      await peer.join()
      // The first writes of a collection settle its catalog, and would conflict.
      await cluster.run(peer.db.collections.photos.insert({ id: -1 }))
      await cluster.run(peer.db.collections.photos.delete(-1))
    }
    await cluster.advance(15_000)
    for (const { name } of peers) cluster.shape(name, { bytesPerMs, roundTripMs: 50 })
    // The links measure the line, and the group quiesces.
    await cluster.advance(60_000)
    const before = peers.map(({ db }) => db.cluster.status())
    const { lastIndex } = peers[0]!.db.status().log
    const drafts = peers.flatMap(({ db }, n) =>
      [0, count].map(offset => db.draft.photos.insert({ id: n + offset, value: photo(bytes) }).committed),
    )
    // The leader sends each photo to each follower.
    const copies = drafts.length * (count - 1)
    const healths = new Set<string>()
    for (let ms = 0; ms < 10_000 + (2 * copies * bytes) / bytesPerMs; ms += 500) {
      await cluster.advance(500)
      for (const { db } of peers) healths.add(db.cluster.status().health)
    }
    expect([...healths]).toEqual(['ok'])
    await cluster.run(Promise.all(drafts), 1000)
    for (const [n, { db }] of peers.entries()) {
      expect(db.cluster.status().term).toBe(before[n]!.term)
      expect(await cluster.run(db.collections.photos.count())).toBe(drafts.length)
      // Each upload becomes an entry, also a repeated one. Two small photos share an upload.
      expect(db.status().log.lastIndex - lastIndex).toBe(bytes === 40_000 ? count : drafts.length)
    }
  })

  const value = photo(400_000)
  const calls = {
    put: (db: Photos, options = {}) => db.put('photo', value, options),
    transaction: (db: Photos, options = {}) => db.transaction(async tx => tx.put('photo', value), options),
    insert: (db: Photos, options = {}) => db.collections.photos.insert({ id: 1, value }, options),
  }
  it.each(Object.entries(calls))('the default deadline of a %s allows for its size', async (_, call) => {
    const cluster = simulate(6)
    const [server, phone] = [cluster.peer('server', { collections }), cluster.peer('phone', { collections })]
    for (const peer of [server, phone]) await peer.open()
    await server.join({ role: 'server' })
    await phone.join({ compress: false })
    // The first writes of a collection settle its catalog.
    for (const id of [2, 3]) await cluster.run(phone.db.collections.photos.insert({ id }))
    // There and back in 12 seconds.
    cluster.shape('phone', { bytesPerMs: 66 })
    const beganMs = cluster.nowMs
    await cluster.run<unknown>(call(phone.db))
    expect(cluster.nowMs - beganMs).toBeGreaterThan(10_000)
    await cluster.run(phone.db.collections.photos.delete(1))
    await expect(cluster.run<unknown>(call(phone.db, { timeoutMs: 10_000 }))).rejects.toMatchObject({
      maybeCommitted: true,
    })
  })

  it('a snapshot fills the line, and no piece is sent twice', async () => {
    const cluster = simulate(5)
    const [server, late] = [cluster.peer('server', { checkpointBytes: 400_000 }), cluster.peer('late')]
    await server.open()
    await server.join({ role: 'server' })
    const [count, value] = [50, photo(100_000)]
    for (let n = 0; n < count; n++) await cluster.run(server.db.put(['photo', n], value))
    const bytesPerMs = fiveMbit
    cluster.shape('late', { roundTripMs: 300, bytesPerMs })
    await late.open()
    const joining = late.enter({ bootstrap: false })
    const receivedMs = async (bytes: number): Promise<number> => {
      while (late.db.status().frames.bytesReceived < bytes && cluster.nowMs < 200_000) await cluster.advance(20)
      return cluster.nowMs
    }
    const [from, to] = [1_000_000, 4_500_000]
    const beganMs = await receivedMs(from)
    expect((await receivedMs(to)) - beganMs).toBeLessThan((1.15 * (to - from)) / bytesPerMs)
    await cluster.run(joining)
    expect(late.db.status().log.firstIndex).toBeGreaterThan(count / 2)
    expect(sentBy(server)).toBeLessThan(1.05 * count * value.length)
  })
})

it('a link that was slow only at first does not compress the whole snapshot', async () => {
  const cluster = simulate(5)
  const [server, late] = [cluster.peer('server', { checkpointBytes: 400_000 }), cluster.peer('late')]
  await server.open()
  await server.join({ role: 'server' })
  const [count, value] = [50, new Uint8Array(100_000)]
  for (let n = 0; n < count; n++) await cluster.run(server.db.put(['blank', n], value))
  cluster.shape('late', { roundTripMs: 20 })
  await late.open()
  const joining = late.enter({ bootstrap: false })
  while (!late.db.status().log.receivedBytes && cluster.nowMs < 200_000) await cluster.advance(1)
  expect(sentBy(server)).toBeLessThan(value.length)
  cluster.shape('late', { roundTripMs: 0 })
  await cluster.run(joining)
  expect(sentBy(server)).toBeGreaterThan((count * value.length) / 2)
})
