/** D5: live results include what the drafts of this device would write. */
import { describe, expect, it } from 'vitest'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Mutator } from '../../../src/api/types.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { seedsOf } from '../../support/seeds.ts'

const add: Mutator<number> = async (tx, by) => tx.put('sum', ((await tx.get<number>('sum')) ?? 0) + by)
const book: Mutator<{ seat: number; by: string }> = async (tx, { seat, by }) => {
  if ((await tx.get(['seat', seat])) !== undefined) throw new Error('taken')
  tx.put(['seat', seat], { seat, by })
}

const accounts = 6
const halves: readonly (readonly number[])[] = [
  [0, 1, 2],
  [3, 4, 5],
]

interface Transfer {
  readonly from: number
  readonly to: number
  readonly amount: number
}
/** Refuses to overdraw an account, so drafts are refused now and then. */
const transfer: Mutator<Transfer> = async (tx, { from, to, amount }) => {
  const [a = 0, b = 0] = await tx.getMany<number>([
    ['account', from],
    ['account', to],
  ])
  if (a < amount) throw new Error('too little')
  tx.put(['account', from], a - amount)
  tx.put(['account', to], b + amount)
}

/**
 * Transfers here and elsewhere, while this peer is cut off now and then. Returns what was shown.
 */
async function transfers(seed: number): Promise<{ readonly totals: readonly number[]; readonly isSame: boolean }> {
  const cluster = simulate(`transfers ${seed}`)
  const random = seededRandom(seed)
  const [other] = (await cluster.peers(2)) as [SimulatedPeer]
  const me = cluster.peer('me', { mutators: { transfer } })
  await me.open()
  await me.join()
  for (let n = 0; n < accounts; n++) await cluster.run(me.db.put(['account', n], 100))
  const parts = halves.map((numbers, i) =>
    me.db.live(['half', i], async state => {
      const found = await state.getMany<number>(numbers.map(n => ['account', n]))
      return found.reduce<number>((sum, value = 0) => sum + value, 0)
    }),
  )
  const totals: number[] = []
  const total = (): number => parts.reduce((sum, { current = 0 }) => sum + current, 0)
  for (const part of parts) part.subscribe(() => {})
  await cluster.run(Promise.all(parts.map(({ ready }) => ready)))
  for (const part of parts) part.subscribe(() => void totals.push(total()))
  const draw = (): Transfer => {
    const from = random.below(accounts)
    return { from, to: (from + 1 + random.below(accounts - 1)) % accounts, amount: 1 + random.below(80) }
  }
  for (let step = 0; step < 60; step++) {
    if (random.chance(0.1)) cluster.isolate('me')
    if (random.chance(0.2)) cluster.heal()
    if (random.chance(0.6)) me.db.mutate.transfer(draw())
    if (random.chance(0.4)) void other.db.transaction(tx => transfer(tx, draw())).catch(() => {})
    await cluster.advance(random.below(200))
  }
  cluster.heal()
  const isDecided = (): boolean => me.db.drafts.current!.every(({ state }) => state === 'refused')
  for (let ms = 0; ms < 120_000 && !isDecided(); ms += 50) await cluster.advance(50)
  await cluster.advance(2000)
  const stored = await cluster.run(me.db.scan<number>({ prefix: 'account' }, { consistency: 'local' }).toArray())
  const sums = halves.map(numbers => numbers.reduce((sum, n) => sum + stored[n]!.value, 0))
  return { totals, isSame: parts.every(({ current }, i) => current === sums[i]) }
}

describe('live results with drafts', () => {
  it('always belong to one state, and are the data in the end', async () => {
    for (const seed of seedsOf(2, 50)) {
      const { totals, isSame } = await transfers(seed)
      expect(totals.length).toBeGreaterThan(20)
      expect(new Set(totals), `seed ${seed}`).toEqual(new Set([accounts * 100]))
      expect(isSame, `seed ${seed}`).toBe(true)
    }
  })

  it('count each draft once, whether it waits, is being sent, or is committed', async () => {
    for (const seed of seedsOf(2, 50)) {
      const cluster = simulate(`live drafts ${seed}`)
      const [other] = (await cluster.peers(2)) as [SimulatedPeer]
      const me = cluster.peer('me', { mutators: { add } })
      await me.open()
      await me.join()
      const sums: (number | undefined)[] = []
      const sum = me.db.live(['sum'], async state => (await state.get<number>('sum')) ?? 0)
      sum.subscribe(value => sums.push(value))
      await cluster.run(sum.ready)
      cluster.isolate('me')
      const calls = [1, 2, 3].map(by => me.db.mutate.add(by))
      await cluster.advance(100)
      expect(sum.current).toBe(6)
      expect(await cluster.run(me.db.get('sum', { consistency: 'local' }))).toBeUndefined()
      await cluster.run(other.db.transaction(tx => add(tx, 10)))
      cluster.heal()
      const committed = cluster.run(Promise.all(calls.map(call => call.committed)))
      await committed
      await cluster.run(me.db.mutate.add(4).committed)
      expect(sum.current).toBe(20)
      await cluster.advance(1000)
      expect(sums.at(-1)).toBe(20)
      // Every change adds something, so a draft that counts twice or not at all shows as a step
      // down.
      expect(sums.slice(1)).toEqual([...new Set(sums.slice(1))].sort((a, b) => a! - b!))
    }
  })

  it('tell which draft a document comes from, and drop it when it is refused', async () => {
    const cluster = simulate('draft of')
    const [other] = (await cluster.peers(2)) as [SimulatedPeer]
    const me = cluster.peer('me', { mutators: { book } })
    await me.open()
    await me.join()
    const seats = me.db.live(['seats'], async state => {
      const found = await state.scan<{ seat: number; by: string }>({ prefix: 'seat' }).toArray()
      return found.map(({ value }) => value)
    })
    seats.subscribe(() => {})
    await cluster.run(seats.ready)
    const shown = () => seats.current?.map(one => [one.seat, one.by, me.db.draftOf(one)?.state ?? 'committed'])
    cluster.isolate('me')
    me.db.mutate.book({ seat: 1, by: 'me' })
    me.db.mutate.book({ seat: 2, by: 'me' })
    await cluster.advance(100)
    expect(shown()).toEqual([
      [1, 'me', expect.stringMatching('kept|sending')],
      [2, 'me', expect.stringMatching('kept|sending')],
    ])
    await cluster.run(other.db.put(['seat', 2], { seat: 2, by: 'ada' }))
    cluster.heal()
    for (let ms = 0; ms < 60_000 && me.db.drafts.current![0]?.state !== 'refused'; ms += 10) await cluster.advance(10)
    await cluster.advance(100)
    expect(shown()).toEqual([
      [1, 'me', 'committed'],
      [2, 'ada', 'committed'],
    ])
  })
})
