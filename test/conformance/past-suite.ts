/**
 * The rules of past versions. They apply to every core that keeps them.
 *
 * PAST1  `at` reads the state at a version: what was written or deleted later does not show, in
 *        gets and in scans of both directions.
 * PAST2  A scan at a version can continue at any time, from another reader of the same version.
 * PAST3  `history` yields every change of a key once, the newest first; a deletion has no value.
 * PAST4  What is no version of this database, or not yet, is refused with VALIDATION.
 */
import { afterEach, describe, expect, test } from 'vitest'
import type { PastVersion } from '../../src/api/types.ts'
import { harmonyCodeOf } from '../support/errors.ts'
import { freshDatabases, type Opening } from './fresh-databases.ts'

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const item of items) found.push(item)
  return found
}

export function pastSuite(name: string, open: Opening): void {
  const { fresh, closeAll } = freshDatabases(open)

  describe(name, () => {
    afterEach(closeAll)

    test('PAST1 a reader sees one moment, whatever follows', async () => {
      const db = await fresh({ a: 1, gone: true, 'also gone': 2 })
      const { version } = await db.put(['b', 'long'], 'x'.repeat(100_000))
      await db.put('a', 'new')
      await db.delete('gone')
      await db.delete('also gone')
      await db.put('later', 1)
      await db.put(['b', 'long'], 'short')
      const past = await db.at(version)
      expect(await past.get('a')).toBe(1)
      expect(await past.get('later')).toBeUndefined()
      expect((await past.getEntry(['b', 'long']))?.version).toBe(version)
      expect(await past.getMany(['gone', 'never', 'later', ['b', 'long']])).toEqual([
        true,
        undefined,
        undefined,
        'x'.repeat(100_000),
      ])
      const keys = (await past.scan().toArray()).map(({ key }) => key[0])
      expect(keys).toEqual(['a', 'also gone', 'b', 'gone'])
      expect((await past.scan({}, { reverse: true }).toArray()).map(({ key }) => key[0])).toEqual(keys.reverse())
      expect((await db.scan().toArray()).map(({ key }) => key[0])).toEqual(['a', 'b', 'later'])
    })

    test('PAST2 a cursor continues at its version in another reader', async () => {
      const db = await fresh(Object.fromEntries(Array.from({ length: 40 }, (_, i) => [`key ${i + 10}`, i])))
      const { version } = await db.put('last', 1)
      const first = (await db.at(version)).scan({}, { limit: 25 })
      expect(await first.toArray()).toHaveLength(25)
      for (let i = 0; i < 40; i++) await (i % 2 === 0 ? db.delete(`key ${i + 10}`) : db.put(`key ${i + 10}`, 'new'))
      const rest = await (await db.at(version)).scan({}, { cursor: first.cursor }).toArray()
      expect(rest.map(({ value }) => value)).toEqual([...Array.from({ length: 15 }, (_, i) => i + 25), 1])
    })

    test('PAST3 the history of a key has every change, the newest first', async () => {
      const db = await fresh()
      const changes: PastVersion[] = []
      for (let i = 0; i < 300; i++) {
        if (i % 7 === 6) changes.push({ version: (await db.delete('a')).version })
        else changes.push({ version: (await db.put('a', { i })).version, value: { i } })
        if (i % 50 === 0) await db.put(['a', 'b'], i)
      }
      changes.reverse()
      expect(await all(db.history('a'))).toEqual(changes)
      expect(await all(db.history('never'))).toEqual([])
      await db.delete('a')
      for await (const change of db.history('a')) {
        expect(Object.keys(change)).toEqual(['version'])
        break
      }
    })

    test('PAST4 unknown versions are refused', async () => {
      const db = await fresh({ a: 1 })
      for (const version of ['', 'yesterday', 17 as never, 'f'.repeat(14)])
        expect(await harmonyCodeOf(db.at(version))).toBe('VALIDATION')
      const { version } = await db.put('a', 2)
      const next = (Number.parseInt(version, 16) + 100).toString(16).padStart(14, '0')
      expect(await harmonyCodeOf(db.at(next))).toBe('VALIDATION')
    })
  })
}
