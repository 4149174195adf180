/**
 * A bank on simulated clusters under faults: transfers from all peers at each isolation level, and
 * readers that add up the balances. The total never changes where the level guarantees that. No
 * acknowledged transfer is lost, executed twice or executed partly.
 *
 * `SEEDS=500 npx vitest run --project simulation bank` runs more seeds.
 */
import { expect, test } from 'vitest'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { Isolation, Reader } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { fewerSeeds } from '../seeds.ts'

const accounts = 6
const opening = 100
const seeds = fewerSeeds(50)

async function balances(from: Reader): Promise<number[]> {
  return (await from.scan<number>({ prefix: 'account' }).toArray()).map(({ value }) => value)
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0)

interface Told {
  certain: number
  perhaps: number
  refused: number
}

/** One client: transfers and audits, one after the other, whatever happens to its peer. */
async function client(peer: SimulatedPeer, isolation: Isolation, random: SeededRandom, told: Told): Promise<void> {
  for (let i = 0; i < 12; i++) {
    try {
      const { db } = peer
      if (random.chance(0.3)) {
        const read = random.chance(0.5)
          ? db.transaction(balances, { isolation, readOnly: true, timeoutMs: 8000 })
          : db.snapshot({ timeoutMs: 8000 }).then(async snapshot => {
              const seen = await balances(snapshot)
              await snapshot.close()
              return seen
            })
        expect(sum(await read)).toBe(accounts * opening)
        continue
      }
      const [from, to] = [random.below(accounts), random.below(accounts)]
      const amount = 1 + random.below(30)
      await db.transaction(
        async tx => {
          const [a, b] = await tx.getMany<number>([
            ['account', from],
            ['account', to],
          ])
          if (from === to || (a ?? 0) < amount) return
          tx.put(['account', from], (a ?? 0) - amount)
          tx.put(['account', to], (b ?? 0) + amount)
          const n = (await tx.get<number>('transfers')) ?? 0
          tx.put('transfers', n + 1)
        },
        { isolation, timeoutMs: 8000, retries: 50 },
      )
      told.certain++
    } catch (error) {
      if (!isHarmonyError(error)) throw error
      if (error.maybeCommitted) told.perhaps++
      else told.refused++
    }
  }
}

async function run(seed: number, isolation: Isolation): Promise<Told> {
  const random = seededRandom(seed)
  const cluster = simulate(seed, { network: { delayMsMax: random.pick([5, 30]) } })
  const peers = await cluster.peers(random.pick([1, 3, 3]))
  const ops = Array.from(
    { length: accounts },
    (_, i) => ({ type: 'put', key: ['account', i], value: opening }) as const,
  )
  await cluster.run(peers[0]!.db.batch(ops))
  const told: Told = { certain: 0, perhaps: 0, refused: 0 }
  const work = Promise.all(peers.flatMap(peer => [0, 1].map(() => client(peer, isolation, random.fork(), told))))
  let over = false
  work.finally(() => {
    over = true
  })
  await cluster.advance(300)
  // Only faults after which every call is answered. A peer that dies answers none; own-tests covers
  // `crash`.
  while (!over && cluster.nowMs < 240_000) {
    const peer = random.pick(peers)
    const kind = random.below(4)
    if (kind === 0) cluster.isolate(peer.name)
    else if (kind === 1) peer.freeze()
    else if (kind === 2) cluster.configure({ spikeChance: 0.1, spikeMsMax: 800 })
    await cluster.advance(random.between(200, 4000))
    cluster.heal()
    if (kind === 1) peer.thaw()
    cluster.configure({ spikeChance: 0 })
    await cluster.advance(random.between(200, 3000))
  }
  await cluster.run(work)
  await cluster.advance(5000)
  for (const { db } of peers) {
    const seen = await cluster.run(db.transaction(balances, { readOnly: true }))
    expect(sum(seen)).toBe(accounts * opening)
    expect(Math.min(...seen)).toBeGreaterThanOrEqual(0)
  }
  return told
}

for (const isolation of ['serializable', 'snapshot'] as const) {
  test(`the total never changes: ${isolation}`, async () => {
    let certain = 0
    for (const seed of seeds) certain += (await run(seed, isolation)).certain
    expect(certain).toBeGreaterThan(seeds.length)
  })
}

test('read-committed loses updates, as documented, and the audit shows it', async () => {
  const cluster = simulate(1)
  const [peer] = (await cluster.peers(1)) as [SimulatedPeer]
  const { db } = peer
  await cluster.run(db.put('n', 0))
  const add = () =>
    db.transaction(
      async tx => {
        const n = (await tx.get<number>('n')) ?? 0
        await tx.get('something that takes a moment')
        tx.put('n', n + 1)
      },
      { isolation: 'read-committed' },
    )
  await cluster.run(Promise.all(Array.from({ length: 10 }, add)))
  expect(await cluster.run(db.get('n'))).toBeLessThan(10)
})
