/** `Database.watchAll` on whole clusters: several spaces in one watch. */
import { expect, test } from 'vitest'
import { type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { Database, SpaceBatch } from '../../../src/api/types.ts'
import { seedsOf } from '../../support/seeds.ts'
import { sleepIn } from '../../support/virtual-time.ts'

const spaces = ['a', 'b', 'c'] as const

async function three(seed: string) {
  const cluster = simulate(seed)
  const peers = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  return { cluster, peers }
}

const nameOf = ({ space }: SpaceBatch): unknown => ('name' in space ? (space.name as unknown[])[0] : 'db')

/** Writes n to the same key of some spaces, always to at least two. */
async function writeAll(db: Database, who: number, count: number): Promise<void> {
  for (let n = 1; n <= count; n++) {
    await db.transaction(async tx => {
      for (const [i, name] of spaces.entries()) if ((n + who) % 3 !== i) tx.in(db.space(name)).put([who], n)
      if (n % 2 === 0) tx.put([who], n)
    })
    if (n % 4 === 0) await db.space('a').put('alone', n)
  }
}

test('with whole, all watched parts of a transaction arrive together', async () => {
  let crossed = 0
  for (const seed of ['whole']) {
    const { cluster, peers } = await three(seed)
    const { db } = peers[2]
    const count = 24
    const seen = new Map<string, Set<unknown>>()
    const newest = new Map<unknown, string>()
    const parts: string[] = []
    const watch = async () => {
      // Without `b`: its parts are not awaited.
      const ranges = [{}, { space: db.space('a') }, { space: db.space('c') }]
      let since: readonly string[] | undefined = ranges.map(() => '0'.repeat(14))
      for (let last = 0; last < 3;) {
        // A new watch now and then.
        let left = 7
        for await (const batches of db.watchAll<number>(ranges, { whole: true, since })) {
          const ids = new Set(batches.map(({ transaction }) => transaction))
          if (ids.size > 1) crossed++
          for (const batch of batches) {
            expect(batch.resync).toBe(false)
            const name = nameOf(batch)
            expect(batch.version > (newest.get(name) ?? '')).toBe(true)
            newest.set(name, batch.version)
            const [{ key, value } = { key: [], value: 0 }] = batch.events
            if (batch.transaction === undefined) continue
            parts.push(`${name} ${key[0]} ${value}`)
            if (value === count && name !== 'c') last++
          }
          for (const id of ids) {
            if (id === undefined) continue
            expect(seen.has(id)).toBe(false)
            seen.set(id, new Set(batches.filter(({ transaction }) => transaction === id).map(nameOf)))
          }
          since = batches[0]!.versions
          if (--left === 0 || last >= 3) break
        }
      }
    }
    const writing = peers.map(({ db }, who) => writeAll(db, who, count))
    await cluster.run(Promise.all([...writing, watch()]), 120_000)
    expect(new Set(parts).size).toBe(parts.length)
    expect(seen.size).toBeGreaterThan(3 * (count - 3))
  }
  expect(crossed).toBeGreaterThan(0)
})

/** The peers of a cluster, of which one is down at times. */
class Fallible {
  private readonly cluster: SimulatedCluster
  private readonly peers: readonly SimulatedPeer[]
  private down: { readonly peer: SimulatedPeer; readonly isBack: Promise<void> } | undefined
  private tellDown: () => void = () => {}
  private next = new Promise<void>(resolve => {
    this.tellDown = resolve
  })

  constructor(cluster: SimulatedCluster, peers: readonly SimulatedPeer[]) {
    this.cluster = cluster
    this.peers = peers
  }

  /** Calls to a peer that crashes are never answered. Then this returns undefined. */
  async use<T>(at: number, call: (db: Database) => Promise<T>): Promise<T | undefined> {
    const peer = this.peers[at]!
    while (this.down?.peer === peer) await this.down.isBack
    let isDown = false
    const crashed = async (): Promise<undefined> => {
      while (!isDown) {
        await this.next
        isDown = this.down?.peer === peer
      }
    }
    return Promise.race([call(peer.db), crashed()])
  }

  /** Crashes the peer, and starts it again after this time. */
  async strike(at: number, cache: 'kept' | 'lost', ms: number): Promise<void> {
    const peer = this.peers[at]!
    peer.crash(cache)
    const isBack = this.pause(ms).then(async () => {
      await peer.start()
      await peer.enter()
      this.down = undefined
    })
    this.down = { peer, isBack }
    const { tellDown } = this
    this.next = new Promise(resolve => {
      this.tellDown = resolve
    })
    tellDown()
    await isBack
  }

  pause(ms: number): Promise<void> {
    return sleepIn(this.cluster, ms)
  }
}

test.each(seedsOf(3, 100))('seed %i: with whole, nothing is missing or cut while peers crash', async seed => {
  const { cluster, peers } = await three(`crashes ${seed}`)
  const fallible = new Fallible(cluster, peers)
  const random = cluster.world.random('crashes')
  const [writers, count] = [3, 15]
  const partsOf = (who: number, n: number): string[] => [
    ...(n % 2 === 0 ? ['db'] : []),
    ...spaces.filter((name, i) => name !== 'b' && (n + who) % 3 !== i),
  ]
  const write = async (who: number): Promise<void> => {
    for (let n = 1; n <= count; n++) {
      const writing = fallible.use(who % peers.length, db =>
        db.transaction(async tx => {
          for (const [i, name] of spaces.entries()) if ((n + who) % 3 !== i) tx.in(db.space(name)).put([who], n)
          if (n % 2 === 0) tx.put([who], n)
        }),
      )
      // It may have been committed all the same.
      await writing.catch(() => {})
      await fallible.pause(random.below(300))
    }
  }
  const seen = new Set<string>()
  const watch = async (): Promise<void> => {
    let since: readonly string[] = ['0', '0', '0'].map(zero => zero.repeat(14))
    for (let isOver = false; !isOver;) {
      await fallible
        .use(2, async db => {
          const ranges = [{}, { space: db.space('a') }, { space: db.space('c') }]
          for await (const batches of db.watchAll<number>(ranges, { whole: true, since })) {
            const parts = new Map<string | undefined, string[]>()
            for (const { transaction, events, resync, space } of batches) {
              expect(resync).toBe(false)
              const [{ key, value } = { key: [], value: 0 }] = events
              const name = nameOf({ space } as SpaceBatch) as string
              const label = `${key[0]} ${value}`
              expect(seen.has(`${name} ${label}`), `${name} ${label} again`).toBe(false)
              seen.add(`${name} ${label}`)
              parts.set(label, [...(parts.get(label) ?? []), name])
              isOver ||= transaction !== undefined && key[0] === writers
            }
            for (const [label, names] of parts) {
              const [who, n] = label!.split(' ').map(Number) as [number, number]
              if (who < writers) expect(names.sort(), label).toEqual(partsOf(who, n).sort())
            }
            since = batches[0]!.versions
            if (isOver) return
          }
        })
        .catch(error => {
          if ((error as { code?: string }).code === undefined) throw error
        })
    }
  }
  const strike = async (): Promise<void> => {
    for (let i = 0; i < 6; i++) {
      await fallible.pause(500 + random.below(1500))
      await fallible.strike(random.below(3), random.pick(['kept', 'lost']), 500 + random.below(3000))
    }
  }
  const changes = Promise.all([...Array.from({ length: writers }, (_, who) => write(who)), strike()]).then(() =>
    fallible.use(0, db =>
      db.transaction(async tx => {
        tx.put([writers], 0)
        for (const name of ['a', 'c']) tx.in(db.space(name)).put([writers], 0)
      }),
    ),
  )
  await cluster.run(Promise.all([changes, watch()]), 300_000)
  for (const [name, space] of [
    ['db', peers[0].db] as const,
    ...['a', 'c'].map(name => [name, peers[0].db.space(name)] as const),
  ])
    for (const { key, value } of await cluster.run(space.scan().toArray()))
      expect(seen.has(`${name} ${key[0]} ${value}`), `${name} ${key[0]} ${value}`).toBe(true)
  expect(seen.size).toBeGreaterThan(writers * count)
})
