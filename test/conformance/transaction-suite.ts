/**
 * The rules of transactions and snapshots, for whatever core stands below:
 *
 *  TX1  A transaction is all or nothing; what its function throws, or `abort`, ends it without a
 *       trace.
 *  TX2  Its reads see its own writes, ranges too, and no other read sees them before it commits.
 *  TX3  It reads one state (at `read-committed`: what is committed at each read).
 *  TX4  Each level forbids its anomalies, and does allow the others: a level that forbids more than
 *       it says costs conflicts.
 *  TX5  `transaction` tries again after a conflict, and after nothing else; conflicts are
 *       `retryable`.
 *  TX6  A transaction that has ended is VALIDATION; one that takes too long TIMEOUT; one whose
 *       signal fires ABORTED, at every step.
 *  TX7  What is invalid or too large is refused with a typed error, and the transaction stays
 *       usable or ends without a trace.
 *  TX8  A snapshot reads one state until it is closed.
 *  TX9  One idempotency key, one execution.
 * TX10  A function may call `commit` itself. The call's answer then agrees with the data.
 */

import * as fc from 'fast-check'
import { afterEach, describe, expect, test } from 'vitest'
import type { OpenTransaction, Transaction } from '../../src/api/types.ts'
import { outsideScope } from '../../src/base/async-context.ts'
import { type ErrorCode, HarmonyError } from '../../src/base/errors.ts'
import { harmonyCodeOf } from '../support/errors.ts'
import { sleep } from '../support/waiting.ts'
import { freshDatabases, type Opening } from './fresh-databases.ts'
import { anomalies, keysIn, levels, numberOf } from './transaction-anomalies.ts'

/**
 * @param numRuns Of properties.
 * @param rivals That change the same key at once. Their attempts grow with the square.
 */
export function transactionSuite(name: string, open: Opening, numRuns = 60, rivals = 30): void {
  const { fresh, closeAll } = freshDatabases(open)

  describe(name, () => {
    afterEach(closeAll)

    test('TX1 what is committed is there, all of it, with one version; the result is what the function returned', async () => {
      const db = await fresh({ a: 1, gone: true })
      const result = await db.transaction(async tx => {
        tx.put('b', (await numberOf(tx, 'a')) + 1)
        tx.put(['c', 1], 'text')
        tx.delete('gone')
        return 'result'
      })
      expect(result).toBe('result')
      const entries = await db.scan().toArray()
      expect(entries.map(({ key, value }) => [key, value])).toEqual([
        [['a'], 1],
        [['b'], 2],
        [['c', 1], 'text'],
      ])
      expect(entries[1]?.version).toBe(entries[2]?.version)
      const tx = await db.begin()
      tx.put('d', 1)
      const { version } = await tx.commit()
      expect((await db.getEntry('d'))?.version).toBe(version)
    })

    test('TX1 what the function throws comes out as it is, abort as ABORTED, and nothing is written', async () => {
      const db = await fresh({ a: 1 })
      const mine = new RangeError('mine')
      for (const fail of [
        () => {
          throw mine
        },
        async () => {
          await Promise.resolve()
          throw mine
        },
      ]) {
        const failing = db.transaction(tx => {
          tx.put('a', 2)
          return fail()
        })
        await expect(failing).rejects.toBe(mine)
      }
      const aborted = db.transaction(async tx => {
        tx.put('a', 3)
        await tx.get('a')
        tx.abort('sold out')
      })
      await expect(aborted).rejects.toMatchObject({ code: 'ABORTED', cause: 'sold out', maybeCommitted: false })
      await using tx = await db.begin()
      tx.put('a', 4)
      await tx.rollback()
      expect(await db.get('a')).toBe(1)
    })

    test('TX2 its own writes are seen by its reads alone', async () => {
      const db = await fresh({ a: 1, b: 1 })
      for (const isolation of levels) {
        await using tx = await db.begin({ isolation })
        const value = { list: [1] }
        tx.put('a', value)
        value.list.push(2)
        tx.delete('b')
        tx.put('new', 5)
        expect(await tx.get('a')).toEqual({ list: [1] })
        expect(await tx.get('b')).toBeUndefined()
        expect(await tx.getEntry('new')).toEqual({ key: ['new'], value: 5, version: '0'.repeat(14) })
        expect(await tx.getMany(['new', 'b', 'none', 'a'])).toEqual([5, undefined, undefined, { list: [1] }])
        expect(await db.getMany(['a', 'b', 'new'])).toEqual([1, 1, undefined])
        tx.put('b', 7)
        expect(await tx.get('b')).toBe(7)
      }
      expect(await db.getMany(['a', 'b', 'new'])).toEqual([1, 1, undefined])
    })

    test('TX2 ranges have its own writes in their places, in pages, limits and both directions', async () => {
      const key = fc.nat({ max: 60 })
      const change = fc.record({ key, remove: fc.boolean() })
      const property = fc.property(
        fc.uniqueArray(key, { maxLength: 40 }),
        fc.array(change, { maxLength: 40 }),
        fc.record({ limit: fc.option(fc.integer({ min: 1, max: 30 })), reverse: fc.boolean(), one: key, other: key }),
        async (stored, changes, { limit, reverse, one, other }) => {
          const [start, end] = [Math.min(one, other), Math.max(one, other)]
          const db = await fresh()
          const model = new Map<number, string>()
          for (const k of stored) model.set(k, 'old')
          if (stored.length > 0) await db.batch(stored.map(k => ({ type: 'put', key: ['k', k], value: 'old' })))
          const tx = await db.begin()
          for (const { key: k, remove } of changes) {
            if (remove) {
              tx.delete(['k', k])
              model.delete(k)
            } else {
              tx.put(['k', k], 'new')
              model.set(k, 'new')
            }
          }
          const wanted = [...model]
            .filter(([k]) => k >= start && k < end)
            .sort(([a], [b]) => (reverse ? b - a : a - b))
            .slice(0, limit ?? undefined)
          const range = { start: ['k', start], end: ['k', end] }
          const options = { reverse, ...(limit === null ? {} : { limit }) }
          const found = await tx.scan(range, options).toArray()
          expect(found.map(entry => [entry.key[1], entry.value])).toEqual(wanted)
          const bare = await tx.scan(range, { ...options, keysOnly: true }).toArray()
          expect(bare.map(entry => [entry.key[1], entry.value])).toEqual(wanted.map(([k]) => [k, undefined]))
          // In pieces, by cursors.
          const pieces: unknown[] = []
          let cursor = ''
          do {
            const scan = tx.scan(range, { reverse, limit: 7, cursor })
            for await (const entry of scan) pieces.push(entry.key[1])
            cursor = scan.cursor
          } while (cursor !== '')
          const whole = [...model.keys()].filter(k => k >= start && k < end).sort((a, b) => (reverse ? b - a : a - b))
          expect(pieces).toEqual(whole)
          await tx.commit()
          expect((await db.scan().toArray()).map(entry => [entry.key[1], entry.value])).toEqual(
            [...model].sort(([a], [b]) => a - b),
          )
          await closeAll()
        },
      )
      await fc.assert(property, { numRuns })
    })

    test('TX2 writes that do not fit into the last page lead to another one, at every level', async () => {
      const db = await fresh({ 'k-000': 0 })
      for (const isolation of ['serializable', 'snapshot', 'read-committed'] as const) {
        const found = await db
          .transaction(
            async tx => {
              for (let i = 1; i < 600; i++) tx.put(`k-${String(i).padStart(3, '0')}`, i)
              const all = await tx.scan({ start: 'k-' }).toArray()
              const last = await tx.scan({ start: 'k-' }, { reverse: true }).toArray()
              tx.abort([all.length, last.length, last.at(-1)?.value])
            },
            { isolation, retries: 0 },
          )
          .catch(error => error.cause)
        expect(found, isolation).toEqual([600, 600, 0])
      }
    })

    test('TX2 so do writes behind a page of which everything was deleted here, at every level', async () => {
      const db = await fresh()
      const key = (i: number) => ['k', i] as const
      await db.batch(Array.from({ length: 300 }, (_, i) => ({ type: 'put', key: key(i), value: i })))
      for (const isolation of ['serializable', 'snapshot', 'read-committed'] as const) {
        const found = await db
          .transaction(
            async tx => {
              for (let i = 0; i < 256; i++) tx.delete(key(i))
              for (let i = 300; i < 900; i++) tx.put(key(i), i)
              tx.abort((await tx.scan({ prefix: 'k' }).toArray()).length)
            },
            { isolation, retries: 0 },
          )
          .catch(error => error.cause)
        expect(found, isolation).toBe(644)
      }
    })

    test('TX2 a scan does not see what is written while it goes on', async () => {
      const db = await fresh()
      const key = (i: number) => ['k', i] as const
      await db.batch(Array.from({ length: 600 }, (_, i) => ({ type: 'put', key: key(i), value: i })))
      await db.transaction(async tx => {
        tx.put(key(600), 600)
        // Moves each value to the next key.
        for await (const { value } of tx.scan<number>({ prefix: 'k' })) tx.put(key(value + 1), value)
      })
      const moved = await db.scan<number>({ start: key(1) }).toArray()
      expect(moved.map(({ value }) => value)).toEqual(Array.from({ length: 601 }, (_, i) => i))
    })

    test('TX2 a page of which everything was deleted here leads to the next', async () => {
      const db = await fresh()
      await db.batch(Array.from({ length: 1200 }, (_, i) => ({ type: 'put', key: ['k', i], value: i })))
      await using tx = await db.begin()
      for (let i = 10; i < 1100; i++) tx.delete(['k', i])
      expect(await keysIn(tx, 'k')).toEqual([...Array(10).keys(), ...Array.from({ length: 100 }, (_, i) => 1100 + i)])
      expect(await keysIn(tx, 'k', { reverse: true, limit: 102 })).toEqual([
        ...Array.from({ length: 100 }, (_, i) => 1199 - i),
        9,
        8,
      ])
    })

    anomalies(fresh)

    test('TX4 what does not conflict commits: other keys, other ranges, a limit that was not reached', async () => {
      const db = await fresh({ a: 1, b: 1 })
      await db.batch(Array.from({ length: 20 }, (_, i) => ({ type: 'put', key: ['k', i], value: i })))
      const tx = await db.begin()
      await tx.get('a')
      expect(await keysIn(tx, 'k', { limit: 5 })).toEqual([0, 1, 2, 3, 4])
      expect(await keysIn(tx, 'k', { limit: 3, reverse: true })).toEqual([19, 18, 17])
      tx.put('sum', 10)
      await db.put('b', 2)
      await db.put(['k', 10], 'changed')
      await db.delete(['k', 11])
      await db.put(['l', 1], 1)
      expect(await harmonyCodeOf(tx.commit())).toBe('done')
      for (const touched of [4, 17]) {
        const other = await db.begin()
        await keysIn(other, 'k', { limit: 5 })
        await keysIn(other, 'k', { limit: 3, reverse: true })
        other.put('sum', 1)
        await db.put(['k', touched], 'changed')
        expect(await harmonyCodeOf(other.commit())).toBe('CONFLICT')
      }
    })

    test('TX4 ranges of many pages and keys are checked to their ends', async () => {
      const db = await fresh()
      await db.batch(Array.from({ length: 3000 }, (_, i) => ({ type: 'put', key: ['k', i], value: i })))
      const attempt = async (disturb: () => Promise<unknown>): Promise<ErrorCode | 'done'> => {
        const tx = await db.begin()
        expect((await keysIn(tx, 'k')).length).toBeGreaterThanOrEqual(3000)
        expect(await tx.getMany(Array.from({ length: 500 }, (_, i) => ['k', i * 6]))).toHaveLength(500)
        tx.put('sum', 1)
        await disturb()
        return harmonyCodeOf(tx.commit())
      }
      expect(await attempt(async () => {})).toBe('done')
      expect(await attempt(() => db.put('elsewhere', 1))).toBe('done')
      for (const i of [0, 255, 256, 1500, 2999]) {
        expect(await attempt(() => db.put(['k', i], 'new')), `put ${i}`).toBe('CONFLICT')
        await db.put(['k', i], i)
      }
      expect(await attempt(() => db.put(['k', 3000], 'new'))).toBe('CONFLICT')
      expect(await attempt(() => db.delete(['k', 3000]))).toBe('CONFLICT')
    })

    test('TX4 concurrent increments lose nothing at serializable and snapshot', async () => {
      for (const isolation of ['serializable', 'snapshot'] as const) {
        const db = await fresh({ n: 0 })
        const add = () =>
          db.transaction(async tx => tx.put('n', (await numberOf(tx, 'n')) + 1), {
            isolation,
            retries: 500,
            timeoutMs: 60_000,
          })
        await Promise.all(Array.from({ length: rivals }, add))
        expect(await db.get('n')).toBe(rivals)
      }
    })

    test('TX5 it is tried again after a conflict, as often as is said', async () => {
      const db = await fresh({ n: 0 })
      let runs = 0
      const disturbed = (times: number, retries: number) =>
        db.transaction(
          async tx => {
            runs++
            const n = await numberOf(tx, 'n')
            if (runs <= times) await outsideScope(() => db.put('n', n + 100))
            tx.put('n', n + 1)
            return n
          },
          { retries },
        )
      expect(await disturbed(2, 5)).toBe(200)
      expect(runs).toBe(3)
      runs = 0
      await expect(disturbed(9, 2)).rejects.toMatchObject({ code: 'CONFLICT', retryable: true })
      expect(runs).toBe(3)
      runs = 0
      const failing = db.transaction(() => {
        runs++
        return outsideScope(() => db.put('n', 1, { ifVersion: null }))
      })
      await expect(failing).rejects.toMatchObject({ code: 'CONFLICT', retryable: false })
      expect(runs).toBe(1)
    })

    test('TX6 what has ended cannot be used', async () => {
      const db = await fresh({ a: 1 })
      const ends: ((tx: OpenTransaction) => Promise<unknown>)[] = [tx => tx.commit(), tx => tx.rollback()]
      for (const end of ends) {
        const tx = await db.begin()
        await tx.get('a')
        await end(tx)
        expect(await harmonyCodeOf(tx.get('a'))).toBe('VALIDATION')
        expect(await harmonyCodeOf(tx.scan().toArray())).toBe('VALIDATION')
        expect(() => tx.put('a', 2)).toThrowError(expect.objectContaining({ code: 'VALIDATION' }))
        expect(await harmonyCodeOf(tx.commit())).toBe('VALIDATION')
        expect(await harmonyCodeOf(tx.rollback())).toBe('done')
      }
      const twice = await db.begin()
      twice.put('a', ((await twice.get<number>('a')) ?? 0) + 0)
      const [first, second] = [harmonyCodeOf(twice.commit()), harmonyCodeOf(twice.commit())]
      expect(() => twice.put('a', 9)).toThrowError(expect.objectContaining({ code: 'VALIDATION' }))
      await twice.rollback()
      expect([await first, await second]).toEqual(['done', 'VALIDATION'])
      let kept: Transaction | undefined
      await db.transaction(tx => {
        kept = tx
      })
      expect(await harmonyCodeOf(kept!.get('a'))).toBe('VALIDATION')
      expect(await db.get('a')).toBe(1)
    })

    test.each(['awaits', 'does not await'])(
      'TX10 a function that %s its commit succeeds, also after a conflict',
      async how => {
        const db = await fresh({ a: 1 })
        const seen: number[] = []
        const result = await db.transaction(async tx => {
          seen.push(await numberOf(tx, 'a'))
          if (seen.length === 1) await outsideScope(() => db.put('a', 2))
          tx.put('a', seen.at(-1)! * 10)
          const committed = (tx as OpenTransaction).commit()
          if (how === 'awaits') await committed
          return seen.at(-1)
        })
        expect([result, seen, await db.get('a')]).toEqual([2, [1, 2], 20])
      },
    )

    test('TX10 a function that fails after its commit does not run again, and our error says that it is committed', async () => {
      const db = await fresh({ a: 0 })
      const failing = (fail: (tx: OpenTransaction) => unknown) =>
        db.transaction(async tx => {
          tx.put('a', (await numberOf(tx, 'a')) + 1)
          void (tx as OpenTransaction).commit()
          await fail(tx as OpenTransaction)
        })
      const own = new Error('of the app')
      await expect(failing(() => Promise.reject(own))).rejects.toBe(own)
      const committed = { maybeCommitted: true, retryable: false }
      for (const fail of [(tx: OpenTransaction) => tx.put('b', 1), (tx: OpenTransaction) => tx.commit()])
        await expect(failing(fail)).rejects.toMatchObject({ code: 'VALIDATION', ...committed })
      const ofAnother = new HarmonyError('CONFLICT', 'of another call', { retryable: true })
      await expect(failing(() => Promise.reject(ofAnother))).rejects.toMatchObject({ code: 'CONFLICT', ...committed })
      expect(await db.getMany(['a', 'b'])).toEqual([4, undefined])
    })

    test('TX10 a refused commit fails the call, even if the function ignores that', async () => {
      const db = await fresh({ a: 1 })
      const taking = db.transaction(async tx => {
        tx.add('a', -2, { min: 0 })
        await (tx as OpenTransaction).commit().catch(() => {})
      })
      await expect(taking).rejects.toMatchObject({ code: 'BOUND', maybeCommitted: false })
      expect(await db.get('a')).toBe(1)
    })

    test('TX6 nothing is read any more once it is being committed', async () => {
      const db = await fresh({ a: 1, b: 2 })
      const tx = await db.begin()
      expect(await tx.get('a')).toBe(1)
      tx.put('a', 3)
      const committing = tx.commit()
      const [get, scan] = [harmonyCodeOf(tx.get('a')), harmonyCodeOf(tx.scan().toArray())]
      expect([await get, await scan]).toEqual(['VALIDATION', 'VALIDATION'])
      await committing
      expect(await db.get('a')).toBe(3)
    })

    test('TX6 a function that never ends is TIMEOUT, and its transaction writes nothing', async () => {
      const db = await fresh({ a: 1 })
      let late: Transaction | undefined
      const hanging = db.transaction(
        tx => {
          late = tx
          tx.put('a', 2)
          return new Promise(() => {})
        },
        { timeoutMs: 60 },
      )
      await expect(hanging).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true, maybeCommitted: false })
      expect(() => late!.put('a', 3)).toThrowError(expect.objectContaining({ code: 'TIMEOUT' }))
      const tx = await db.begin({ timeoutMs: 40 })
      tx.put('a', 4)
      await sleep(120)
      expect(await harmonyCodeOf(tx.commit())).toBe('TIMEOUT')
      expect(await db.get('a')).toBe(1)
    })

    test('TX6 a signal ends it at every step', async () => {
      const db = await fresh({ a: 1 })
      const before = new AbortController()
      before.abort('early')
      expect(await harmonyCodeOf(db.transaction(() => 1, { signal: before.signal }))).toBe('ABORTED')
      expect(await harmonyCodeOf(db.begin({ signal: before.signal }))).toBe('ABORTED')
      for (const step of [0, 1, 2]) {
        const controller = new AbortController()
        let runs = 0
        const stopped = db.transaction(
          async tx => {
            runs++
            if (step === 0) controller.abort('stop')
            await tx.get('a')
            tx.put('a', 2)
            if (step === 1) controller.abort('stop')
            await tx.get('a')
            if (step === 2) {
              controller.abort('stop')
              await new Promise(() => {})
            }
          },
          { signal: controller.signal },
        )
        await expect(stopped, `step ${step}`).rejects.toMatchObject({
          code: 'ABORTED',
          cause: 'stop',
          maybeCommitted: false,
        })
        expect(runs).toBe(1)
      }
      expect(await db.get('a')).toBe(1)
    })

    test('TX7 invalid input is refused, and what was right stays', async () => {
      const db = await fresh({ a: 1, b: 1 })
      const bad = <T>(value: T) => value as never
      expect(await harmonyCodeOf(db.transaction(bad('no function')))).toBe('VALIDATION')
      for (const options of [
        { isolation: 'chaos' },
        { retries: -1 },
        { retries: 1.5 },
        { timeoutMs: 0 },
        { readOnly: 'yes' },
        { idempotencyKey: '' },
        { signal: 1 },
      ]) {
        expect(await harmonyCodeOf(db.begin(bad(options))), JSON.stringify(options)).toBe('VALIDATION')
        expect(await harmonyCodeOf(db.transaction(() => 1, bad(options))), JSON.stringify(options)).toBe('VALIDATION')
      }
      await using tx = await db.begin()
      expect(() => tx.put([], 1)).toThrowError(expect.objectContaining({ code: 'INVALID_KEY' }))
      expect(() => tx.put('a', () => 1)).toThrowError(expect.objectContaining({ code: 'INVALID_VALUE' }))
      expect(await harmonyCodeOf(tx.get('a', { consistency: 'local' }))).toBe('VALIDATION')
      expect(await harmonyCodeOf(tx.getMany(bad('a')))).toBe('VALIDATION')
      // A cursor of a later state than the one that the transaction reads.
      await tx.get('a')
      await db.put('b', 2)
      const whole = db.scan(undefined, { limit: 1 })
      await whole.toArray()
      expect(await harmonyCodeOf(tx.scan(undefined, { cursor: whole.cursor }).toArray())).toBe('VALIDATION')
      tx.put('a', 2)
      await tx.commit()
      expect(await db.get('a')).toBe(2)
    })

    test('TX7 read-only transactions write nothing', async () => {
      const db = await fresh({ a: 1 })
      const refused = db.transaction(tx => tx.put('a', 2), { readOnly: true })
      await expect(refused).rejects.toMatchObject({ code: 'READ_ONLY' })
      const seen = await db.transaction(async tx => [await tx.get('a'), await keysIn(tx, 'a')], { readOnly: true })
      expect(seen[0]).toBe(1)
    })

    test('TX7 pitfall 42: too many keys and too many bytes are TOO_LARGE', async () => {
      const db = await fresh()
      const many = db.transaction(tx => {
        for (let i = 0; i <= 10_000; i++) tx.put(['k', i], i)
      })
      expect(await harmonyCodeOf(many)).toBe('TOO_LARGE')
      const large = new Uint8Array(4 * 1024 * 1024)
      const heavy = db.transaction(tx => {
        for (let i = 0; i < 6; i++) tx.put(['k', i], large)
      })
      expect(await harmonyCodeOf(heavy)).toBe('TOO_LARGE')
      const read = async (tx: Transaction): Promise<void> => {
        for (let i = 0; i < 3; i++) await tx.getMany(Array.from({ length: 5000 }, (_, n) => ['r', i, n]))
      }
      expect(await harmonyCodeOf(db.transaction(read))).toBe('TOO_LARGE')
      await db.transaction(read, { readOnly: true })
      expect(await db.scan().toArray()).toEqual([])
    })

    test('TX8 a snapshot is one state until it is closed', async () => {
      const db = await fresh({ a: 1, b: 1 })
      const snapshot = await db.snapshot()
      const entry = await db.getEntry('b')
      expect(snapshot.version >= entry!.version).toBe(true)
      const { version } = await db.put('a', 2)
      expect(version > snapshot.version).toBe(true)
      await db.delete('b')
      await db.put('c', 3)
      expect(await snapshot.get('a')).toBe(1)
      expect(await snapshot.getEntry('b')).toEqual(entry)
      expect(await snapshot.getMany(['a', 'b', 'c'])).toEqual([1, 1, undefined])
      expect((await snapshot.scan().toArray()).map(({ key }) => key[0])).toEqual(['a', 'b'])
      expect(await harmonyCodeOf(snapshot.get('a', { consistency: 'local' }))).toBe('VALIDATION')
      await snapshot.close()
      await snapshot.close()
      expect(await harmonyCodeOf(snapshot.get('a'))).toBe('CLOSED')
      expect(await harmonyCodeOf(snapshot.scan().toArray())).toBe('CLOSED')
      await using again = await db.snapshot({ consistency: 'local' })
      expect(await again.get('a')).toBe(2)
    })

    test('TX9 one idempotency key, one execution', async () => {
      const db = await fresh({ n: 0 })
      const add = () =>
        db.transaction(async tx => tx.put('n', (await numberOf(tx, 'n')) + 1), { idempotencyKey: 'only once' })
      await add()
      await add()
      expect(await db.get('n')).toBe(1)
    })

    test('after close everything is CLOSED', async () => {
      const db = await fresh({ a: 1 })
      const [tx, snapshot] = [await db.begin(), await db.snapshot()]
      await tx.get('a')
      await db.close()
      expect(await harmonyCodeOf(tx.get('a'))).toBe('CLOSED')
      expect(await harmonyCodeOf(snapshot.get('a'))).toBe('CLOSED')
      expect(await harmonyCodeOf(db.transaction(() => 1))).toBe('CLOSED')
      expect(await harmonyCodeOf(db.begin())).toBe('CLOSED')
      expect(await harmonyCodeOf(db.snapshot())).toBe('CLOSED')
    })
  })
}
