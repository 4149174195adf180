/**
 * `timeoutMs: Infinity` over every way in: a call takes it, or is refused at once and says what to
 * use. Outages are in the simulations of tabs and guests.
 */
import { expect } from 'vitest'
import { codeOf, resultOrError } from '../../support/outcomes.ts'
import { type AppTransaction, mine, taskOf } from './app.ts'
import type { Way } from './ways.ts'

const forever = { timeoutMs: Infinity } as const
const [pot, note] = [
  ['k', 'pot'],
  ['k', 'note'],
] as const

async function pay(tx: AppTransaction): Promise<number> {
  const left = (await tx.get<number>(pot))! - 7
  tx.put(pot, left)
  return left
}

async function expectRefused(calls: Record<string, () => Promise<unknown>>): Promise<void> {
  const refusal = { code: 'VALIDATION', maybeCommitted: false, message: expect.stringContaining('use a transaction') }
  for (const [name, call] of Object.entries(calls))
    expect({ [name]: await resultOrError((async () => call())()) }).toMatchObject({ [name]: refusal })
}

export const waitingRules: readonly {
  title: string
  needs?: 'transactions across spaces'
  run(way: Way): Promise<void>
}[] = [
  {
    title: 'STAY3 transactions without a time limit compete, and each pays once',
    async run({ db, elsewhere }) {
      await db.put(pot, 100)
      const calls = Array.from({ length: 6 }, (_, i) => (i % 2 ? db : elsewhere).transaction(pay, forever))
      expect((await Promise.all(calls)).sort()).toEqual([58, 65, 72, 79, 86, 93])
      expect(await elsewhere.scan({ prefix: 'k' }).toArray()).toMatchObject([{ key: pot, value: 58 }])
    },
  },
  {
    title: 'STAY1 a transaction without a time limit has documents, keys of its own, and its own errors',
    async run({ db, elsewhere }) {
      await db.transaction(tx => tx.collections.tasks.insert(taskOf('a')), forever)
      const found = await db.transaction(tx => tx.collections.tasks.find(mine), { ...forever, readOnly: true })
      expect(found).toEqual([taskOf('a')])
      expect(await codeOf(db.transaction(tx => tx.collections.tasks.insert(taskOf('a')), forever))).toBe('EXISTS')
      expect(await codeOf(db.transaction(tx => tx.add(pot, -7, { min: 0 }), forever))).toBe('BOUND')
      for (let i = 0; i < 2; i++) await db.transaction(tx => tx.add(pot, 7), { ...forever, idempotencyKey: 'once' })
      expect(await elsewhere.get(pot)).toBe(7)
    },
  },
  {
    title: 'STAY3 a transaction across spaces takes no time limit',
    needs: 'transactions across spaces',
    async run({ db, elsewhere }) {
      await db.put(pot, 100)
      const move = (tx: AppTransaction): Promise<number> => {
        tx.in(db.space('shop')).add('till', 7)
        return pay(tx)
      }
      expect([await db.transaction(move, forever), await db.transaction(move, forever)]).toEqual([93, 86])
      expect([await elsewhere.get(pot), await elsewhere.space('shop').get('till')]).toEqual([86, 14])
    },
  },
  {
    title: 'STAY3 plain writes without a time limit keep their order at a peer, and guests are refused',
    async run({ db, elsewhere }) {
      const writes = {
        put: () => db.put(pot, 100, forever),
        add: () => db.add(pot, -7, forever),
        batch: () =>
          db.batch(
            [
              { type: 'add', key: pot, delta: -7 },
              { type: 'put', key: note, value: 1 },
            ],
            forever,
          ),
        delete: () => db.delete(note, forever),
      }
      const isGuest = db.cluster.status().guest !== undefined
      await (isGuest ? expectRefused(writes) : Promise.all(Object.values(writes).map(write => write())))
      expect(await elsewhere.getMany([pot, note])).toEqual([isGuest ? undefined : 86, undefined])
    },
  },
  {
    title: 'WAY8 other calls refuse timeoutMs: Infinity, and name a transaction',
    async run({ db, elsewhere }) {
      const { tasks } = db.collections
      await expectRefused({
        get: () => db.get(pot, forever),
        getMany: () => db.getMany([pot], forever),
        scan: () => db.scan({ prefix: 'k' }, forever).toArray(),
        snapshot: () => db.snapshot(forever),
        begin: () => db.begin(forever),
        find: () => tasks.find(mine, forever),
        insert: () => tasks.insert(taskOf('a'), forever),
        put: () => tasks.put(taskOf('a'), forever),
        update: () => tasks.update('a', { rank: 1 }, forever),
        delete: () => tasks.delete('a', forever),
      })
      expect(await elsewhere.collections.tasks.find(mine)).toEqual([])
    },
  },
]
