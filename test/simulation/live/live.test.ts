/**
 * Live results on a simulated cluster. Peers move amounts between two accounts in transactions,
 * while the peer that shows them is cut off and comes back. Whatever a listener sees must add up.
 */
import { describe, expect, it } from 'vitest'
import { simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Live, LiveState } from '../../../src/api/types.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { seedsOf } from '../../support/seeds.ts'

const rows = 10
const total = 2 * rows * 100

const sumOf = async (state: LiveState, side: string): Promise<number> =>
  (await state.scan<number>({ prefix: side }).toArray()).reduce((sum, { value }) => sum + value, 0)

async function move(db: Database, times: number, random: ReturnType<typeof seededRandom>): Promise<void> {
  for (let i = 0; i < times; i++) {
    await db.transaction(async tx => {
      const from = ['left', random.below(rows)]
      const to = ['right', random.below(rows)]
      const amount = random.below(20) - 10
      tx.put(from, ((await tx.get<number>(from)) ?? 0) - amount)
      tx.put(to, ((await tx.get<number>(to)) ?? 0) + amount)
    })
  }
}

describe('live results', () => {
  it('L4 all belong to one commit, also when some are new, and when the peer was cut off', async () => {
    for (const seed of seedsOf(1, 50)) {
      const cluster = simulate(`live ${seed}`)
      const peers = await cluster.peers(3)
      const db = peers[2]!.db
      const ops = Array.from({ length: rows }, (_, i) => i).flatMap(i =>
        ['left', 'right'].map(side => ({ type: 'put', key: [side, i], value: 100 }) as const),
      )
      await cluster.run(db.batch(ops))
      const sum = (side: string) => db.live(['sum', side], state => sumOf(state, side))
      const left = sum('left')
      const right = sum('right')
      const both = db.live(['both'], async state => (await sumOf(state, 'left')) + (await sumOf(state, 'right')))
      const shown: Live<number>[] = [left, right, both]
      let torn = 0
      let late: Live<number> | undefined
      const seen = new Set<number | undefined>()
      const check = (): void => {
        seen.add(left.current)
        const [l, r, b] = shown.map(({ current }) => current)
        const isWhole = l === undefined ? r === undefined && b === undefined : l + (r ?? 0) === total && b === total
        if (!isWhole || (late?.current !== undefined && late.current !== r)) torn++
      }
      for (const live of shown) live.subscribe(check)
      await cluster.run(Promise.all(shown.map(({ ready }) => ready)))
      const moving = Promise.all(peers.map(({ db: one }, i) => move(one, 20, seededRandom(seed * 3 + i))))
      await cluster.advance(40)
      late = db.live(['late'], state => sumOf(state, 'right'))
      late.subscribe(check)
      cluster.isolate('p2')
      await cluster.advance(300)
      cluster.heal()
      await cluster.run(moving)
      await cluster.advance(1000)
      expect({ seed, torn }).toEqual({ seed, torn: 0 })
      expect(seen.size).toBeGreaterThan(5)
      const fresh = await cluster.run(sumOf(db, 'left'))
      expect([left.current, late.current]).toEqual([fresh, total - fresh])
    }
  })

  it('hold up a write no longer than its time, if a function does not return', async () => {
    const cluster = simulate('live waits')
    const { db } = (await cluster.peers(1))[0]!
    await cluster.run(db.put('n', 1))
    const live = db.live(['n'], async state => {
      const n = await state.get<number>('n')
      return n === 1 ? n : new Promise<number>(() => {})
    })
    live.subscribe(() => {})
    await cluster.run(live.ready)
    await cluster.run(db.put('n', 2, { timeoutMs: 1000 }))
    await cluster.run(db.transaction(async tx => tx.put('n', 3), { timeoutMs: 1000 }))
    expect([live.current, live.error]).toEqual([1, undefined])
    await cluster.advance(10_000)
    expect(live.error).toMatchObject({ code: 'TIMEOUT' })
  })

  it('are dropped five seconds after the last listener, and start again when they are used', async () => {
    const cluster = simulate('live drops')
    const { db } = (await cluster.peers(1))[0]!
    let runs = 0
    const get = () =>
      db.live(['n'], state => {
        runs++
        return state.get('n')
      })
    const live = get()
    const { ready } = live
    const stop = live.subscribe(() => {})
    expect(get()).toBe(live)
    await cluster.run(ready)
    expect(live.ready).toBe(ready)
    await cluster.advance(6000)
    await cluster.run(db.put('n', 1))
    await cluster.advance(100)
    expect([runs, live.current]).toEqual([2, 1])
    stop()
    await cluster.advance(4900)
    expect(get()).toBe(live)
    await cluster.advance(5100)
    await cluster.run(db.put('n', 2))
    expect(runs).toBe(2)
    expect(live.current).toBe(undefined)
    expect(await cluster.run(live.ready)).toBe(2)
    expect(get()).toBe(live)
  })
})
