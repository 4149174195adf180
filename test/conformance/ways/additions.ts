/** Additions, alike over every way in. The rules are in `src/engine/raft-group/additions/`. */

import { expect } from 'vitest'
import { outsideScope } from '../../../src/base/async-context.ts'
import { codeOf, resultOrError } from '../../support/outcomes.ts'
import { eventually, type Way } from './ways.ts'

const [a, b, note] = [
  ['k', 'a'],
  ['k', 'b'],
  ['k', 'note'],
] as const

const bound = { code: 'BOUND', retryable: false, maybeCommitted: false }

export const additionRules: readonly { title: string; needs?: 'drafts'; run(way: Way): Promise<void> }[] = [
  {
    title: 'ADD1, ADD2 add returns the sum, keeps its bounds, and takes only integers',
    async run({ db, elsewhere }) {
      const first = await db.add(a, 5, { idempotencyKey: 'first' })
      expect(await elsewhere.getEntry(a)).toEqual({ key: a, value: 5, version: first.version })
      expect(first).toEqual({ value: 5, version: first.version })
      expect(await db.add(a, -9, { min: 0, idempotencyKey: 'first' })).toEqual(first)
      const message = expect.stringMatching(/"k", "a".*min of 0/)
      expect(await resultOrError(db.add(a, -6, { min: 0 }))).toMatchObject({ ...bound, message })
      expect(await resultOrError(db.add(a, 1, { max: 5 }))).toMatchObject(bound)
      expect(await codeOf(db.add(a, -6, { min: 0, ifVersion: null }))).toBe('CONFLICT')
      expect((await db.add(a, 1, { min: 10, ifVersion: first.version })).value).toBe(6)
      expect((await db.add(a, -1, { max: 2 })).value).toBe(5)
      expect([await db.add(a, 5, { idempotencyKey: 'first' }), await db.get(a)]).toEqual([first, 5])

      expect(await codeOf(db.add(a, Number.MAX_SAFE_INTEGER))).toBe('INVALID_VALUE')
      expect((await db.add(a, 2n ** 70n, { min: 0 })).value).toBe(2n ** 70n + 5n)
      await db.put(b, 0.5)
      expect(await codeOf(db.add(b, 1))).toBe('INVALID_VALUE')
      const wrong = [db.add(a, 0.5), db.add(a, 1, { min: 2, max: 1 }), db.add(a, 1, { minimum: 0 } as never)]
      expect(await Promise.all(wrong.map(codeOf))).toEqual(['VALIDATION', 'VALIDATION', 'VALIDATION'])
    },
  },
  {
    title: 'ADD4 callers on two ways get the last pieces, each once, and watches see puts',
    async run({ db, elsewhere }) {
      const { version: since } = await db.put(a, 8)
      const calls = Array.from({ length: 12 }, (_, i) => codeOf((i % 2 ? db : elsewhere).add(a, -1, { min: 0 })))
      expect((await Promise.all(calls)).sort()).toEqual([...Array(4).fill('BOUND'), ...Array(8).fill('done')])
      const seen: unknown[] = []
      for await (const { events } of elsewhere.watch([a], { since })) if (seen.push(...events) >= 8) break
      expect(seen).toMatchObject([7, 6, 5, 4, 3, 2, 1, 0].map(value => ({ type: 'put', value })))
    },
  },
  {
    title: 'ADD3 a batch and a transaction add in order, and a bound refuses all of them',
    async run({ db, elsewhere }) {
      await db.batch([
        { type: 'add', key: a, delta: 3 },
        { type: 'add', key: a, delta: -1, min: 2 },
        { type: 'add', key: b, delta: 7 },
        { type: 'put', key: b, value: 10 },
        { type: 'add', key: b, delta: 1 },
      ])
      const crossing = db.batch([
        { type: 'put', key: note, value: 'never' },
        { type: 'add', key: b, delta: 1 },
        { type: 'add', key: a, delta: -3, min: 0 },
        { type: 'add', key: a, delta: 3 },
      ])
      expect(await resultOrError(crossing)).toMatchObject({ ...bound, message: expect.stringContaining('"a"') })
      const afterPut = db.transaction(tx => {
        tx.put(note, 1)
        tx.add(note, 1, { max: 1 })
      })
      expect(await resultOrError(afterPut)).toMatchObject(bound)
      expect(await db.getMany([a, b, note])).toEqual([2, 11, undefined])

      // Only a transaction that reads the number runs again, at both of these levels.
      for (const isolation of ['serializable', 'snapshot'] as const) {
        for (const reads of [false, true]) {
          await db.put(a, 0)
          const seen: unknown[] = []
          const work: Parameters<typeof db.transaction>[0] = async tx => {
            await tx.get(b)
            tx.add(a, 1)
            if (seen.push(reads && (await tx.get(a))) === 1) await outsideScope(() => elsewhere.add(a, 10))
          }
          await db.transaction(work, { isolation })
          expect([seen, await db.get(a)]).toEqual([reads ? [1, 11] : [false], 11])
        }
      }

      // Outdated reads are a conflict, and not a reason for BOUND.
      const scans: unknown[] = []
      await db.transaction(async tx => {
        tx.add(note, 4)
        tx.add(b, -11)
        const values = (await tx.scan({ prefix: 'k' }).toArray()).map(({ value }) => value as number)
        tx.add(a, -values[0]!, { min: 0 })
        if (scans.push(values) === 1) await outsideScope(() => elsewhere.add(a, -1))
      })
      expect(scans).toEqual([
        [11, 0, 4],
        [10, 0, 4],
      ])
      expect(await db.getMany([a, b, note])).toEqual([0, 0, 4])
    },
  },
  {
    title: 'WAY7 a bound refuses a draft, and live results show additions',
    needs: 'drafts',
    async run(way) {
      const { db } = way
      const stock = db.live(['stock'], state => state.get(a))
      const stop = stock.subscribe(() => {})
      await stock.ready
      await db.add(a, 3)
      expect(stock.current).toBe(3)
      const drafts = [2, 2, 1].map(count => db.mutate.take(count))
      expect(await Promise.all(drafts.map(({ committed }) => codeOf(committed)))).toEqual(['done', 'REFUSED', 'done'])
      await eventually(way, () => {
        expect(db.drafts.current).toMatchObject([{ state: 'refused', reason: expect.stringContaining('min of 0') }])
        expect(stock.current).toBe(0)
      })
      stop()
    },
  },
]
