/** An insert that repeats its `idempotencyKey` never returns an id that is not stored. */
import { expect } from 'vitest'
import { resultOrError } from '../../support/outcomes.ts'
import { type App, mine, owner } from './app.ts'
import type { Way } from './ways.ts'

const buy = async (db: App): Promise<string> =>
  (await db.collections.tickets.insert({ owner }, { idempotencyKey: 'order 1' })).document.id

const userOf = (db: App) => db.cluster.status().guest?.id

const storedIds = async (db: App): Promise<string[]> => (await db.collections.tickets.find(mine)).map(({ id }) => id)

export const repetitionRules = [
  {
    title: 'K9 a repeated insert returns the id that its first call has generated',
    async run({ db }: Way) {
      const id = await buy(db)
      expect([await buy(db), await storedIds(db)]).toEqual([id, [id]])
    },
  },
  {
    title: 'K9 an insert that repeats that of another database stores nothing, unless the user is another',
    async run({ db, elsewhere }: Way) {
      const first = await buy(elsewhere)
      const second = await resultOrError(buy(db))
      const stored = await storedIds(db)
      if (userOf(db) !== userOf(elsewhere)) expect(stored).toEqual([first, second].toSorted())
      else if (db === elsewhere) expect([second, stored]).toEqual([first, [first]])
      else expect([second, stored]).toMatchObject([{ code: 'EXISTS' }, [first]])
    },
  },
]
