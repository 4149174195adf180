/**
 * The rules of locks that transactions hold. They apply to every core.
 *
 * LTX1  Once a transaction has read a key `forUpdate`, no other can lock it until that transaction
 *       ends. A waiting reader then sees what was written meanwhile.
 * LTX2  With `pessimistic`, reads take shared locks (at `serializable`) and writes exclusive ones.
 *       Locks on ranges conflict with locks on the keys inside.
 * LTX3  A deadlock ends one transaction with DEADLOCK. The error names the cycle, and `transaction`
 *       retries.
 * LTX4  No lock outlives its transaction, however it ends.
 * LTX5  Transactions without locks never wait. If one commits first, a conflicting transaction is
 *       refused at any level.
 * LTX6  After a wait, a transaction continues with the newest state if everything that it has read
 *       is unchanged there. Otherwise it gets CONFLICT.
 * LTX7  Waiting ends with the transaction: with its timeout, its signal or its rollback. The read
 *       that waits then fails.
 * LTX8  Invalid arguments are refused.
 */

import { afterEach, describe, expect, test } from 'vitest'
import type { Database, OpenTransaction, Transaction, TransactionOptions } from '../../src/api/types.ts'
import { outsideScope } from '../../src/base/async-context.ts'
import { deadlockPolicies as policies } from '../../src/engine/locks/lock-kinds.ts'
import { harmonyCodeOf } from '../support/errors.ts'
import { freshDatabases, type Opening } from './fresh-databases.ts'
import { levels, numberOf } from './transaction-anomalies.ts'

const forUpdate = { forUpdate: true } as const

/** @param rivals That want the same lock at once. Their attempts grow with the square. */
export function lockingSuite(name: string, open: Opening, rivals = 40): void {
  const { fresh, closeAll } = freshDatabases(open)
  const waitingIn = (db: Database, count: number) => expect.poll(() => db.status().locks.waiting).toBe(count)
  const nothingLocked = (db: Database) => expect.poll(() => db.status().locks.spans).toBe(0)

  describe(name, () => {
    afterEach(closeAll)

    test.each(levels)('LTX1 a transaction that waited for a key reads its newest value: %s', async isolation => {
      const db = await fresh({ a: 1 })
      const first = await db.begin({ isolation })
      expect(await first.get('a', forUpdate)).toBe(1)
      let seen: unknown
      const second = db.transaction(
        async tx => {
          seen = await tx.get<number>('a', forUpdate)
          tx.put('a', (seen as number) + 1)
        },
        { isolation, retries: 0 },
      )
      await waitingIn(db, 1)
      first.put('a', 10)
      await first.commit()
      await second
      expect(seen).toBe(10)
      expect(await db.get('a')).toBe(11)
      await nothingLocked(db)
    })

    test.each(['getEntry', 'getMany', 'scan'] as const)('LTX1 with %s', async how => {
      const db = await fresh({ a: 1, b: 2 })
      const read = async (tx: OpenTransaction): Promise<unknown> => {
        if (how === 'getEntry') return (await tx.getEntry('a', forUpdate))?.value
        if (how === 'getMany') return (await tx.getMany(['a', 'b'], forUpdate))[0]
        return (await tx.scan({}, forUpdate).toArray())[0]?.value
      }
      const [first, second] = [await db.begin(), await db.begin()]
      expect(await read(first)).toBe(1)
      const waiting = read(second)
      await waitingIn(db, 1)
      first.put('a', 5)
      await first.commit()
      expect(await waiting).toBe(5)
    })

    test('LTX2 pessimistic reads share a lock; a write waits for them, and later reads for the write', async () => {
      const db = await fresh({ a: 1 })
      const begin = () => db.begin({ locking: 'pessimistic' })
      const [r1, r2, w, r3] = [await begin(), await begin(), await begin(), await begin()]
      expect(await r1.get('a')).toBe(1)
      expect(await r2.get('a')).toBe(1)
      w.put('a', 2)
      const written = w.commit()
      await waitingIn(db, 1)
      const late = r3.get('a')
      await waitingIn(db, 2)
      await r1.commit()
      await r2.rollback()
      await written
      expect(await late).toBe(2)
    })

    test('LTX2 pitfall 39: a range that was read is locked, absent keys included', async () => {
      const db = await fresh({ a: 1, c: 3 })
      const reader = await db.begin({ locking: 'pessimistic' })
      expect((await reader.scan({ start: 'a', end: 'd' }, { limit: 1 }).toArray()).map(({ value }) => value)).toEqual([
        1,
      ])
      const writer = db.transaction(tx => tx.put('b', 2), { locking: 'pessimistic', retries: 0 })
      await waitingIn(db, 1)
      await db.transaction(tx => tx.put('d', 4), { locking: 'pessimistic', retries: 0 })
      expect(await reader.scan({ start: 'a', end: 'd' }).toArray()).toHaveLength(2)
      await reader.commit()
      await writer
      expect(await db.scan().toArray()).toHaveLength(4)
    })

    test('LTX3 a deadlock names its cycle, and only one of the two is aborted', async () => {
      const db = await fresh({ a: 1, b: 2 }, true)
      const [one, two] = [await db.begin(), await db.begin()]
      await one.get('a', forUpdate)
      await two.get('b', forUpdate)
      const waiting = one.get('b', forUpdate)
      await waitingIn(db, 1)
      const failed = two.get('a', forUpdate)
      await expect(failed).rejects.toMatchObject({
        code: 'DEADLOCK',
        retryable: true,
        message: expect.stringMatching(/transaction 2 of .*waited for transaction 1 of .*waited for transaction 2/),
      })
      expect(await waiting).toBe(2)
      one.put('a', 3)
      await one.commit()
      // The victim has lost its locks, and gets no new ones.
      expect(await harmonyCodeOf(two.get('c', forUpdate))).toBe('DEADLOCK')
      await two.rollback()
      await nothingLocked(db)
      expect(db.status().locks.deadlocks).toBe(1)
    })

    test.each(policies)('LTX3 transactions that lock in opposite orders all commit under %s', async deadlocks => {
      const db = await fresh({ a: 100, b: 100 }, true)
      const transfer = (from: string, to: string) =>
        db.transaction(
          async tx => {
            const had = await tx.get<number>(from, forUpdate)
            const has = await tx.get<number>(to, forUpdate)
            tx.put(from, had! - 1)
            tx.put(to, has! + 1)
          },
          { deadlocks, locking: 'pessimistic', timeoutMs: 60_000, retries: 1000 },
        )
      await Promise.all(
        Array.from({ length: rivals }, (_, i) => (i % 2 === 0 ? transfer('a', 'b') : transfer('b', 'a'))),
      )
      expect([await db.get('a'), await db.get('b')]).toEqual([100, 100])
      await nothingLocked(db)
      const { waited, deadlocks: cycles, wounds, deaths } = db.status().locks
      expect(waited).toBeGreaterThan(0)
      if (deadlocks !== 'detect') expect(cycles).toBe(0)
      if (deadlocks !== 'wound-wait') expect(wounds).toBe(0)
      if (deadlocks !== 'wait-die') expect(deaths).toBe(0)
    })

    test.each(policies)('LTX3 a counter under %s loses no increment, and takes few attempts', async deadlocks => {
      const db = await fresh({ n: 0 })
      let attempts = 0
      const add = () =>
        db.transaction(
          async tx => {
            attempts++
            tx.put('n', (await tx.get<number>('n', forUpdate))! + 1)
          },
          { deadlocks, timeoutMs: 60_000, retries: 1000 },
        )
      await Promise.all(Array.from({ length: rivals }, add))
      expect(await db.get('n')).toBe(rivals)
      // Requests that wait for one key do not block requests for others.
      if (deadlocks === 'detect') expect(attempts).toBe(rivals)
    })

    test('LTX4 locks are released when their transaction ends, however it ends', async () => {
      const db = await fresh({ a: 1 })
      const ends: [string, (tx: OpenTransaction) => Promise<unknown>][] = [
        ['commit', tx => tx.commit()],
        ['rollback', tx => tx.rollback()],
        ['abort', async tx => expect(() => tx.abort('enough')).toThrow()],
        ['dispose', tx => tx[Symbol.asyncDispose]() as Promise<void>],
        ['a bad write', async tx => expect(() => tx.put('b', undefined)).toThrow()],
      ]
      for (const [how, end] of ends) {
        const tx = await db.begin()
        await tx.get('a', forUpdate)
        await end(tx)
        if (how === 'a bad write') await tx.rollback()
        await nothingLocked(db)
      }
      const controller = new AbortController()
      const tx = await db.begin({ signal: controller.signal })
      await tx.get('a', forUpdate)
      controller.abort()
      await nothingLocked(db)
      await expect(
        db.transaction(async inner => {
          await inner.get('a', forUpdate)
          throw new Error('mine')
        }),
      ).rejects.toThrow('mine')
      await nothingLocked(db)
    })

    test('LTX4 the locks of a transaction are released when it expires', async () => {
      const db = await fresh({ a: 1 })
      // On a busy machine, a short transaction may expire before it has its lock.
      const holding = async (timeoutMs: number): Promise<OpenTransaction> => {
        const tx = await db.begin({ timeoutMs })
        const code = await harmonyCodeOf(tx.get('a', forUpdate))
        if (code === 'TIMEOUT') return holding(2 * timeoutMs)
        expect(code).toBe('done')
        return tx
      }
      const holder = await holding(40)
      // Only the expiry of the holder ends this wait.
      expect(await db.transaction(tx => tx.get('a', forUpdate), { timeoutMs: 60_000 })).toBe(1)
      expect(await harmonyCodeOf(holder.commit())).toBe('TIMEOUT')
      await nothingLocked(db)
    })

    test.each(levels)(
      'LTX5 a write without locks does not wait, and conflicting transactions fail: %s',
      async isolation => {
        const db = await fresh({ a: 1 })
        const tx = await db.begin({ isolation })
        expect(await tx.get('a', forUpdate)).toBe(1)
        await db.put('a', 2)
        tx.put('b', 1)
        expect(await harmonyCodeOf(tx.commit())).toBe('CONFLICT')
        let attempts = 0
        await db.transaction(
          async again => {
            const seen = await again.get<number>('a', forUpdate)
            if (attempts++ === 0) await outsideScope(() => db.put('a', 3))
            again.put('b', seen)
          },
          { isolation },
        )
        expect([attempts, await db.get('b')]).toEqual([2, 3])
      },
    )

    test('LTX6 earlier reads are checked again after a lock wait: changed ones are a CONFLICT', async () => {
      const db = await fresh({ a: 1, b: 2, c: 3 })
      for (const changed of ['none', 'a', 'd']) {
        const holder = await db.begin()
        await holder.get('b', forUpdate)
        const tx = await db.begin()
        expect(await tx.get('a')).toBe(1)
        expect(await tx.scan({ start: 'c' }).toArray()).toHaveLength(1)
        const waiting = tx.get('b', forUpdate)
        await waitingIn(db, 1)
        holder.put('b', changed)
        if (changed !== 'none') holder.put(changed, changed === 'a' ? 1 : 4)
        await holder.commit()
        if (changed === 'none') {
          expect(await waiting).toBe('none')
          tx.put('c', 4)
          await tx.commit()
        } else {
          await expect(waiting).rejects.toMatchObject({ code: 'CONFLICT', retryable: true })
          await tx.rollback()
        }
      }
    })

    test.each(['serializable', 'snapshot'] as const)('LTX6 so are the ranges of earlier scans: %s', async isolation => {
      const db = await fresh({ a: 1, b: 1 })
      const ways: readonly [TransactionOptions, (tx: OpenTransaction) => Promise<unknown>][] = [
        // Locks its writes when it commits, or a key explicitly.
        [{ isolation, locking: 'pessimistic' }, async () => {}],
        [{ isolation }, tx => tx.get('b', forUpdate)],
      ]
      for (const [options, lock] of ways) {
        const tx = await db.begin(options)
        const found = await tx.scan<number>({ start: 'a', end: 'b' }).toArray()
        await db.put('a', found[0]!.value + 10)
        const losing = async (): Promise<void> => {
          await lock(tx)
          tx.put('a', found[0]!.value + 1)
          await tx.commit()
        }
        expect(await harmonyCodeOf(losing())).toBe('CONFLICT')
        await tx.rollback()
      }
      expect(await db.get('a')).toBe(21)
    })

    test('LTX6 a scan stays at its version during a lock wait', async () => {
      const db = await fresh()
      const count = 1500
      const ops = Array.from({ length: count }, (_, i) => ({ type: 'put', key: ['k', i], value: i }) as const)
      await db.batch(ops)
      const holder = await db.begin()
      await holder.get('lock', forUpdate)
      let seen = 0
      const total = db.transaction(async tx => {
        seen = 0
        for await (const { value } of tx.scan<number>({ prefix: 'k' })) {
          if (seen++ === 10) await tx.get('lock', forUpdate)
          expect(value).toBe(seen - 1)
        }
        tx.put('total', seen)
      })
      await waitingIn(db, 1)
      holder.put('lock', 'mine')
      await holder.commit()
      await total
      expect(await numberOf(db, 'total')).toBe(count)
    })

    test.each(['serializable', 'snapshot'] as const)(
      'LTX6 all of its reads agree, written or not: %s',
      async isolation => {
        const count = 1500
        for (const writes of [false, true]) {
          const db = await fresh()
          const ops = Array.from(
            { length: count },
            (_, i) => ({ type: 'put', key: ['k', i], value: i === count - 1 }) as const,
          )
          await db.batch(ops)
          let attempts = 0
          // The truth is in one of two keys. It moves while the scan is between them.
          const found = await db.transaction(
            async tx => {
              let [seen, places] = [0, 0]
              attempts++
              for await (const { value } of tx.scan<boolean>({ prefix: 'k' })) {
                if (value) places++
                if (seen++ !== 10) continue
                if (attempts === 1)
                  await outsideScope(() =>
                    db.batch([
                      { type: 'put', key: ['k', count - 1], value: false },
                      { type: 'put', key: 'lock', value: true },
                    ]),
                  )
                if (await tx.get<boolean>('lock', forUpdate)) places++
              }
              if (writes) tx.put('other', places)
              return places
            },
            { isolation },
          )
          expect(found).toBe(1)
        }
      },
    )

    test('LTX7 a wait ends with its timeout or signal, and the next in the queue continues', async () => {
      const db = await fresh({ a: 1 })
      const holder = await db.begin()
      await holder.get('a', forUpdate)
      const late = db.transaction(tx => tx.get('a', forUpdate), { timeoutMs: 50 })
      expect(await harmonyCodeOf(late)).toBe('TIMEOUT')
      const controller = new AbortController()
      const aborted = db.transaction(tx => tx.get('a', forUpdate), { signal: controller.signal })
      await waitingIn(db, 1)
      controller.abort()
      expect(await harmonyCodeOf(aborted)).toBe('ABORTED')
      await waitingIn(db, 0)
      const one = await db.begin()
      const signal = new AbortController()
      const read = harmonyCodeOf(one.get('a', { forUpdate: true, signal: signal.signal }))
      await waitingIn(db, 1)
      signal.abort()
      expect(await read).toBe('ABORTED')
      await one.rollback()
      await holder.commit()
      expect(await db.transaction(tx => tx.get('a', forUpdate))).toBe(1)
      await nothingLocked(db)
    })

    test('LTX7 a read that waits for a lock fails when its transaction ends', async () => {
      const db = await fresh({ a: 1 })
      const holder = await db.begin()
      await holder.get('a', forUpdate)
      const late = await db.begin({ timeoutMs: 50 })
      expect(await harmonyCodeOf(late.get('a', forUpdate))).toBe('TIMEOUT')
      for (const [code, end] of [
        ['VALIDATION', tx => tx.rollback()],
        ['ABORTED', async tx => expect(() => tx.abort('enough')).toThrow()],
      ] satisfies [string, (tx: OpenTransaction) => Promise<void>][]) {
        const tx = await db.begin()
        const reads = [tx.get('a', forUpdate), tx.scan({}, forUpdate).toArray()].map(harmonyCodeOf)
        await waitingIn(db, 2)
        await end(tx)
        expect(await Promise.all(reads)).toEqual([code, code])
        await waitingIn(db, 0)
      }
      // The function of a transaction can clean up after itself.
      let isClean = false
      const run = (tx: Transaction): Promise<unknown> =>
        tx.get('a', forUpdate).finally(() => {
          isClean = true
        })
      expect(await harmonyCodeOf(db.transaction(run, { timeoutMs: 50 }))).toBe('TIMEOUT')
      await expect.poll(() => isClean).toBe(true)
      await holder.rollback()
      await nothingLocked(db)
    })

    test('LTX8 invalid input is refused', async () => {
      const db = await fresh({ a: 1 })
      const as = <T>(value: unknown): T => value as T
      expect(await harmonyCodeOf(db.get('a', as(forUpdate)))).toBe('VALIDATION')
      expect(await harmonyCodeOf(db.scan({}, as(forUpdate)).toArray())).toBe('VALIDATION')
      expect(await harmonyCodeOf(db.begin({ locking: as('hopeful') }))).toBe('VALIDATION')
      expect(await harmonyCodeOf(db.begin({ deadlocks: as('ignore') }))).toBe('VALIDATION')
      await using tx = await db.begin()
      expect(await harmonyCodeOf(tx.get('a', { forUpdate: as('yes') }))).toBe('VALIDATION')
      expect(await tx.get('a', { forUpdate: false })).toBe(1)
      await using reader = await db.begin({ readOnly: true, locking: 'pessimistic' })
      expect(await reader.get('a')).toBe(1)
      expect(await harmonyCodeOf(reader.get('a', forUpdate))).toBe('READ_ONLY')
      expect(db.status().locks.spans).toBe(0)
    })
  })
}
