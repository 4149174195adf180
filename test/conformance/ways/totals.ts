/** Totals over every way in. Guests with narrow rights read `stock` without its documents. */
import { expect } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { codeOf } from '../../support/outcomes.ts'
import { type Line, lineOf, owner } from './app.ts'
import { eventually, type Way } from './ways.ts'

export const totalRules = [
  {
    title: 'SUM1 a group is never overbooked, and no writer has a conflict',
    async run({ db, elsewhere }: Way) {
      await db.collections.lines.insert(lineOf('first', 'lamp', 1))
      const calls = Array.from({ length: 12 }, (_, n) =>
        (n % 2 === 0 ? db : elsewhere).transaction(tx => tx.collections.lines.insert(lineOf(`${n}`, 'lamp', 1)), {
          retries: 0,
        }),
      )
      const outcomes = await Promise.all(calls.map(codeOf))
      expect(outcomes.sort()).toEqual([...Array(3).fill('BOUND'), ...Array(9).fill('done')])
      await expect(db.collections.lines.insert(lineOf('last', 'lamp', 1))).rejects.toMatchObject({
        code: 'BOUND',
        retryable: false,
        message: expect.stringContaining('the total "stock" of "lines" for ["lamp"]'),
      })
      expect(await codeOf(db.collections.lines.insert(lineOf('first', 'lamp', 1)))).toBe('EXISTS')
      expect(await db.collections.lines.total('stock', ['lamp'])).toBe(10)
    },
  },
  {
    title: 'SUM1 a transaction sees its own writes, and its net change has to keep the bounds',
    async run({ db }: Way) {
      const { lines } = db.collections
      await lines.insert(lineOf('in', 'lamp', 2))
      const before = await db.snapshot()
      const seen = await db.transaction(async ({ collections: { lines } }) => {
        await lines.insert(lineOf('out', 'lamp', -5))
        await lines.update('in', { count: 6 })
        return [await lines.total('stock', ['lamp']), await lines.total('owned', [owner])]
      })
      expect(seen).toEqual([1, 2])
      expect(await before.collections.lines.total('stock', ['lamp'])).toBe(2)
      await before.close()
      expect(await codeOf(db.transaction(tx => tx.collections.lines.delete('in')))).toBe('BOUND')
      expect(await lines.total('stock', ['lamp'])).toBe(1)
    },
  },
  {
    title: 'SUM1 random writes give the totals of a plain model, also live',
    async run(way: Way) {
      const skus = ['a', 'b']
      const live = skus.map(sku => way.db.collections.lines.liveTotal('stock', [sku]))
      const stops = live.map(one => one.subscribe(() => {}))
      expect(await Promise.all(live.map(({ ready }) => ready))).toEqual([0, 0])
      const sumsOf = (all: ReadonlyMap<string, Line>): number[] =>
        skus.map(sku => [...all.values()].reduce((sum, line) => sum + (line.sku === sku ? line.count : 0), 0))
      const random = seededRandom(way.name)
      let model = new Map<string, Line>()
      for (let step = 0; step < 16; step++) {
        const isHere = random.chance(0.7)
        const { lines } = (isHere ? way.db : way.elsewhere).collections
        const line = lineOf(`${random.below(4)}`, skus[random.below(2)]!, random.below(12) - 3)
        const next = new Map(model)
        const deletes = random.chance(0.3)
        if (deletes) next.delete(line.id)
        else next.set(line.id, line)
        const fits = sumsOf(next).every(sum => sum >= 0 && sum <= 10)
        expect(await codeOf(deletes ? lines.delete(line.id) : lines.put(line))).toBe(fits ? 'done' : 'BOUND')
        if (fits) model = next
        const assertShown = () => expect(live.map(({ current }) => current)).toEqual(sumsOf(model))
        if (isHere) assertShown()
        else await eventually(way, assertShown)
        expect(await Promise.all(skus.map(sku => way.db.collections.lines.total('stock', [sku])))).toEqual(
          sumsOf(model),
        )
      }
      for (const stop of stops) stop()
    },
  },
  {
    title: 'SUM1 a live total counts drafts, and a bound refuses one',
    needs: 'drafts' as const,
    async run(way: Way) {
      const { db } = way
      const stock = db.collections.lines.liveTotal('stock', ['lamp'])
      const shown = new Set<unknown>()
      const stop = stock.subscribe(sum => shown.add(sum))
      await stock.ready
      const drafts = [6, 5, 3].map(count => db.mutate.stock(lineOf(`${count}`, 'lamp', count)))
      const outcomes = Promise.allSettled(drafts.map(({ committed }) => committed))
      await way.holdingDrafts?.(() => eventually(way, () => expect(stock.current).toBe(9)))
      expect((await outcomes).map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
      await eventually(way, () =>
        expect(db.drafts.current).toMatchObject([{ state: 'refused', reason: expect.stringContaining('"stock"') }]),
      )
      expect(stock.current).toBe(9)
      for (const sum of shown) expect([undefined, 0, 6, 9]).toContain(sum)
      stop()
    },
  },
]
