/**
 * The rules of transactions across spaces, for whatever core stands below:
 *
 *  AC1  What a transaction does in several spaces is committed together, or not at all.
 *  AC2  In each space its reads see one state and its own writes. A space has one part, however
 *       often it is named, and the home is one of the spaces.
 *  AC3  A change in any of the spaces, of what was read there, is a conflict.
 *  AC4  A transaction that only read saw what was current at one moment.
 *  AC5  One idempotency key, one execution, whichever spaces it touches.
 *  AC6  What is invalid is refused with a typed error.
 *  AC7  Locks hold in each space, and no deadlock lasts, in whatever order spaces are locked.
 */

import { afterEach, describe, expect, test } from 'vitest'
import type { Database, KeySpace, Transaction } from '../../src/api/types.ts'
import { outsideScope } from '../../src/base/async-context.ts'
import { deadlockPolicies } from '../../src/engine/locks/lock-kinds.ts'
import { harmonyCodeOf } from '../support/errors.ts'
import { freshDatabases } from './fresh-databases.ts'

export function acrossSuite(name: string, open: () => Promise<Database>): void {
  const { fresh, closeAll } = freshDatabases(open)
  const contentOf = async (space: KeySpace): Promise<unknown[]> =>
    (await space.scan().toArray()).map(({ key, value }) => [...key, value])

  describe(name, () => {
    afterEach(closeAll)

    test('AC1 writes in several spaces are committed together', async () => {
      const db = await fresh({ a: 1, gone: true })
      const [one, two] = [db.space('one'), db.space(['two', 2])]
      await two.put('b', 2)
      const result = await db.transaction(async tx => {
        tx.put('sum', ((await tx.get<number>('a')) ?? 0) + ((await tx.in(two).get<number>('b')) ?? 0))
        tx.delete('gone')
        tx.in(one).put('new', 'here')
        tx.in(two).delete('b')
        return 'result'
      })
      expect(result).toBe('result')
      expect([await contentOf(db), await contentOf(one), await contentOf(two)]).toEqual([
        [
          ['a', 1],
          ['sum', 3],
        ],
        [['new', 'here']],
        [],
      ])
    })

    test('AC1 a transaction that fails or aborts leaves no trace in any space', async () => {
      const db = await fresh({ a: 1 })
      const one = db.space('one')
      await one.put('b', 2)
      const ends: ((tx: Transaction) => void)[] = [
        () => {
          throw new RangeError('mine')
        },
        tx => tx.in(one).abort('enough'),
      ]
      for (const end of ends) {
        const run = db.transaction(async tx => {
          tx.put('a', 2)
          tx.in(one).put('b', 3)
          end(tx)
        })
        await expect(run).rejects.toThrow()
      }
      const tx = await db.begin()
      tx.put('a', 2)
      tx.in(one).put('b', 3)
      await tx.rollback()
      expect([await db.get('a'), await one.get('b')]).toEqual([1, 2])
    })

    test('AC2 reads see own writes, and the home is one of the spaces', async () => {
      const db = await fresh({ a: 1 })
      const one = db.space('one')
      await one.put('b', 2)
      await one.transaction(async tx => {
        const main = tx.in(db)
        main.put('a', 10)
        tx.in(one).put('c', 3)
        tx.in(db.space('one')).delete('b')
        expect([await main.get('a'), await tx.in(db).get('a'), await tx.get('c'), await tx.get('b')]).toEqual([
          10,
          10,
          3,
          undefined,
        ])
        expect((await main.scan().toArray()).length).toBe(1)
      })
      expect([await db.get('a'), await contentOf(one)]).toEqual([10, [['c', 3]]])
    })

    test('AC3 a change of what was read in any space is a conflict', async () => {
      const db = await fresh({ a: 1 })
      const one = db.space('one')
      await one.put('b', 2)
      const changes: [string, () => Promise<unknown>][] = [
        ['a key of the home', () => db.put('a', 5)],
        ['a key of another space', () => one.put('b', 5)],
        ['a range of another space', () => one.put(['r', 1], 5)],
      ]
      for (const [what, change] of changes) {
        const tx = await db.begin()
        await tx.get('a')
        await tx.in(one).get('b')
        await tx.in(one).scan({ prefix: 'r' }).toArray()
        tx.put('mine', 1)
        tx.in(one).put('mine', 1)
        await change()
        expect(await harmonyCodeOf(tx.commit()), what).toBe('CONFLICT')
      }
      expect([await db.get('mine'), await one.get('mine')]).toEqual([undefined, undefined])
      let attempts = 0
      await db.transaction(async tx => {
        const seen = (await tx.in(one).get<number>('b')) ?? 0
        if (++attempts === 1) await outsideScope(() => one.put('b', 100))
        tx.put('a', seen + 1)
      })
      expect([attempts, await db.get('a')]).toEqual([2, 101])
    })

    test('AC4 a transaction that only read saw one moment', async () => {
      const db = await fresh({ a: 1 })
      const one = db.space('one')
      await one.put('b', 1)
      for (const readOnly of [false, true]) {
        let attempts = 0
        const seen = await db.transaction(
          async tx => {
            const a = await tx.get<number>('a')
            if (++attempts < 3) {
              const next = ((await db.get<number>('a')) ?? 0) + 1
              await outsideScope(() =>
                db.transaction(async other => {
                  other.put('a', next)
                  other.in(one).put('b', next)
                }),
              )
            }
            return [a, await tx.in(one).get<number>('b')]
          },
          { readOnly },
        )
        expect(seen[0]).toBe(seen[1])
      }
    })

    test('AC5 a transaction with an idempotency key is executed once', async () => {
      const db = await fresh({})
      const one = db.space('one')
      const add = (spaces: readonly KeySpace[]) =>
        db.transaction(
          async tx => {
            for (const space of spaces) tx.in(space).put('n', ((await tx.in(space).get<number>('n')) ?? 0) + 1)
          },
          { idempotencyKey: 'once' },
        )
      await add([one])
      await add([one, db])
      await add([db])
      expect([await one.get('n'), await db.get('n')]).toEqual([1, undefined])
    })

    test.each(deadlockPolicies)(
      'AC7 transactions that lock spaces in opposite orders all commit: %s',
      async deadlocks => {
        const db = await fresh({ n: 0 })
        const one = db.space('one')
        await one.put('n', 0)
        const add = (spaces: readonly KeySpace[]) =>
          db.transaction(
            async tx => {
              for (const space of spaces) {
                const part = tx.in(space)
                part.put('n', ((await part.get<number>('n', { forUpdate: true })) ?? 0) + 1)
              }
            },
            { deadlocks, timeoutMs: 20_000 },
          )
        const runs = Array.from({ length: 20 }, (_, i) => add(i % 2 === 0 ? [db, one] : [one, db]))
        await Promise.all(runs)
        expect([await db.get('n'), await one.get('n')]).toEqual([20, 20])
      },
    )

    test('AC7 pessimistic transactions lock what they write in every space', async () => {
      const db = await fresh({})
      const one = db.space('one')
      const holder = await db.begin()
      await holder.in(one).get('n', { forUpdate: true })
      const order: string[] = []
      const waiting = db
        .transaction(async tx => tx.in(one).put('n', 2), { locking: 'pessimistic' })
        .then(() => void order.push('second'))
      holder.in(one).put('n', 1)
      await db.get('a')
      order.push('first')
      await holder.commit()
      await waiting
      expect([order, await one.get('n')]).toEqual([['first', 'second'], 2])
    })

    test('AC6 what is invalid is refused', async () => {
      const db = await fresh({ a: 1 })
      const other = await fresh({})
      const tx = await db.begin()
      for (const bad of [undefined, 'one', {}, other, other.space('one')])
        expect(() => tx.in(bad as KeySpace)).toThrow(expect.objectContaining({ code: 'VALIDATION' }))
      tx.in(db.space('one')).put('b', 1)
      await tx.commit()
      expect(() => tx.in(db.space('one'))).toThrow(expect.objectContaining({ code: 'VALIDATION' }))
      expect(await db.space('one').get('b')).toBe(1)
      const reading = db.transaction(async reader => reader.in(db.space('one')).put('b', 2), { readOnly: true })
      expect(await harmonyCodeOf(reading)).toBe('READ_ONLY')
    })
  })
}
