/**
 * The rules of `Database.watchAll`:
 *
 *  WALL1  Each commit that changes a range arrives once, with the space that it changed. Those of
 *         one space arrive in order.
 *  WALL2  The parts of a transaction across spaces have its id. With `whole` they arrive together.
 *  WALL3  `versions` of any batch continue the watch after it.
 *  WALL4  What is invalid is refused in the iteration.
 */
import { afterEach, describe, expect, test } from 'vitest'
import type { Database, SpaceBatch, SpaceRange, WatchAllOptions } from '../../src/api/types.ts'
import { harmonyCodeOf } from '../support/errors.ts'
import { freshDatabases, type Opening } from './fresh-databases.ts'

const shown = ({ space, events, transaction }: SpaceBatch): unknown[] => [
  'name' in space ? (space.name as unknown[])[0] : 'db',
  transaction !== undefined,
  ...events.map(({ value }) => value),
]

export function watchAllSuite(name: string, open: Opening): void {
  const { fresh, closeAll } = freshDatabases(open)

  async function take<T>(watching: AsyncIterableIterator<T>, count: number): Promise<T[]> {
    const found: T[] = []
    while (found.length < count) found.push((await watching.next()).value as T)
    return found
  }

  const book = (db: Database, n: number) =>
    db.transaction(async tx => {
      tx.put(['seat', n], n)
      tx.in(db.space('a')).put('k', n)
      tx.in(db.space('unwatched')).put('k', n)
    })

  describe(name, () => {
    afterEach(closeAll)

    test('WALL1 WALL2 WALL3 commits of several spaces arrive in one watch, which can be resumed', async () => {
      const db = await fresh()
      const ranges = [{ prefix: 'seat' }, { space: db.space('a'), prefix: 'k' }, { space: db.space('a'), prefix: 'x' }]
      const watching = db.watchAll<number>(ranges)
      const first = watching.next()
      await db.put(['seat', 1], 1)
      await db.put('elsewhere', 1)
      await db.space('a').batch([
        { type: 'put', key: ['x', 1], value: 2 },
        { type: 'put', key: 'k', value: 3 },
      ])
      const plain = [(await first).value as SpaceBatch<number>, ...(await take(watching, 1))]
      expect(plain.map(shown).sort()).toEqual([
        ['a', false, 3, 2],
        ['db', false, 1],
      ])
      await book(db, 4)
      const parts = await take(watching, 2)
      expect(parts.map(shown).sort()).toEqual([
        ['a', true, 4],
        ['db', true, 4],
      ])
      expect(parts[0]?.transaction).toBe(parts[1]?.transaction)
      expect(parts.every(({ resync }) => !resync)).toBe(true)
      await watching.return?.()

      for (const [at, after] of [plain[1]!, parts[0]!].entries()) {
        const again = db.watchAll<number>(ranges, { since: after.versions })
        expect(await take(again, 2 - at)).toEqual(parts.slice(at))
        await again.return?.()
      }
      const whole = db.watchAll<number>(ranges, { since: plain[1]!.versions, whole: true })
      const [together] = await take(whole, 1)
      expect(together?.map(shown).sort()).toEqual(parts.map(shown).sort())
      expect(together?.[0]?.versions).toEqual(parts[1]?.versions)
      await whole.return?.()
    })

    test('WALL4 what is invalid is refused', async () => {
      const [db, other] = [await fresh(), await fresh()]
      const refused: [unknown, WatchAllOptions?][] = [
        [[]],
        [{ prefix: 'a' }],
        [[{ space: 'a' }]],
        [[{ space: other.space('a') }]],
        [[{}], { since: ['1', '2'] }],
        [[{}], { since: [7 as never] }],
        [[{}], { since: ['yesterday'] }],
        [[{}, {}], { since: ['00000000000001', '00000000000002'] }],
        [[{}], { whole: 1 as never }],
      ]
      for (const [ranges, options] of refused)
        expect(await harmonyCodeOf(db.watchAll(ranges as SpaceRange[], options as object).next())).toBe('VALIDATION')
      expect(await harmonyCodeOf(db.watchAll([{ prefixes: 'a' } as never]).next())).toBe('INVALID_KEY')
    })
  })
}
