/** `anyOf`, `where` and `include` over every way in. `unit/collections/queries` has the details. */
import { expect } from 'vitest'
import { anyOf } from '../../../src/collections/query/any-of.ts'
import { type App, type AppTransaction, owner } from './app.ts'
import { eventually, type Way } from './ways.ts'

/** A guest with narrow rights may read these two boards, and the people of its own team. */
const open = { index: 'byBoard', eq: [anyOf(['todo', 'doing'])], where: { done: false } } as const
const withAuthors = { ...open, include: { author: true } } as const

const personOf = (id: string, name = id, team = owner) => ({ id, name, team })
const cardOf = (id: string, board: string, rank: number, author = 'ada') => ({ id, board, rank, author, done: false })

async function fill({ db, elsewhere }: Way): Promise<void> {
  await elsewhere.transaction(async ({ collections: { people, cards } }) => {
    for (const id of ['ada', 'bob', 'cy']) await people.put(personOf(id))
    await cards.put(cardOf('a', 'todo', 3))
    await cards.put(cardOf('b', 'doing', 1, 'bob'))
    await cards.put({ ...cardOf('c', 'doing', 2), done: true })
    await cards.put(cardOf('d', 'doing', 3))
    await cards.put(cardOf('e', 'later', 0))
  })
  // Afterwards, also reads that may be stale see all of it.
  await db.collections.people.get('ada')
}

type Row = { readonly id: string; readonly author: { readonly name: string } | undefined }
const shown = (rows: readonly Row[] | undefined) => rows?.map(({ id, author }) => `${id} ${author?.name}`)
const all = ['b bob', 'a ada', 'd ada']

const rivals: Readonly<Record<string, (tx: AppTransaction) => Promise<unknown>>> = {
  'a new document in one of its ranges': tx => tx.collections.cards.put(cardOf('f', 'todo', 9)),
  'a document that now meets its condition': tx => tx.collections.cards.update('c', { done: false }),
  'a change of an included document': tx => tx.collections.people.update('bob', { name: 'Bob' }),
}

/** Until the database is closed. */
async function watched(db: App) {
  const list = db.collections.cards.live(withAuthors)
  list.subscribe(() => {})
  await list.ready
  return list
}

export const queryRules = [
  {
    title: 'WAY4 anyOf, where and include: in pages, snapshots and transactions',
    async run(way: Way) {
      const { db, elsewhere } = way
      const { cards } = db.collections
      await fill(way)
      const first = await cards.find({ ...withAuthors, limit: 2 })
      expect(shown([...first, ...(await cards.find({ ...withAuthors, after: first[1] }))])).toEqual(all)
      expect(shown(await cards.find({ ...withAuthors, reverse: true, after: first[1] }))).toEqual(['b bob'])
      expect([await cards.count(open), await cards.count({ ...open, where: undefined })]).toEqual([3, 4])
      expect(await cards.find({ index: 'byBoard', eq: [anyOf([])] })).toEqual([])
      expect((await cards.get('b', { include: { author: true } }))?.author).toEqual(personOf('bob'))

      const snapshot = await db.snapshot()
      await elsewhere.collections.people.update('ada', { name: 'Ada' })
      expect(shown(await snapshot.collections.cards.find(withAuthors))).toEqual(all)
      await snapshot.close()

      const inside = await db.transaction(async ({ collections: { cards, people } }) => {
        await people.update('bob', { name: 'Bob' })
        await cards.update('a', { done: true })
        await cards.put(cardOf('f', 'todo', 2, 'cy'))
        return shown(await cards.find(withAuthors))
      })
      expect(inside).toEqual(['b Bob', 'f cy', 'd Ada'])
    },
  },
  {
    title: 'WAY2 a query with anyOf, where and include',
    async run(way: Way) {
      await fill(way)
      for (const [what, rival] of Object.entries(rivals)) {
        let runs = 0
        await way.db.transaction(async tx => {
          await tx.collections.cards.find(withAuthors)
          if (++runs === 1) await way.elsewhere.transaction(rival)
          tx.put(['k', 1], runs)
        })
        expect([what, runs]).toEqual([what, 2])
      }
    },
  },
  {
    title: 'WAY6 a query with anyOf, where and include',
    async run(way: Way) {
      const { db, elsewhere } = way
      await fill(way)
      const list = await watched(db)
      const one = db.collections.cards.liveOne('b', { include: { author: true } })
      one.subscribe(() => {})
      expect([shown(list.current), (await one.ready)?.author?.name]).toEqual([all, 'bob'])
      await db.collections.people.update('bob', { name: 'Bob' })
      expect([shown(list.current), one.current?.author?.name]).toEqual([['b Bob', 'a ada', 'd ada'], 'Bob'])
      await db.collections.cards.update('c', { done: false, author: 'cy' })
      expect(shown(list.current)).toEqual(['b Bob', 'c cy', 'a ada', 'd ada'])
      await elsewhere.transaction(async ({ collections: { cards, people } }) => {
        await cards.update('b', { board: 'later' })
        await people.update('cy', { name: 'Cy' })
      })
      await eventually(way, () => expect(shown(list.current)).toEqual(['c Cy', 'a ada', 'd ada']))
    },
  },
  {
    title: 'WAY6 rows with included documents show drafts',
    needs: 'drafts',
    async run(way: Way) {
      const { db } = way
      await fill(way)
      const list = await watched(db)
      const drafts = [db.draft.people.update('bob', { name: 'Bob' }), db.draft.cards.put(cardOf('f', 'todo', 2, 'cy'))]
      const expected = ['b Bob', 'f cy', 'a ada', 'd ada']
      await eventually(way, () => expect(shown(list.current)).toEqual(expected))
      await Promise.all(drafts.map(({ committed }) => committed))
      expect(shown(list.current)).toEqual(expected)
    },
  },
  {
    title: 'WAY8 a guest learns nothing closed through anyOf, where or include',
    only: 'guest with narrow rights',
    async run(way: Way) {
      const { db, elsewhere } = way
      const { cards, people } = db.collections
      await fill(way)
      const closed = [
        () => cards.find({ index: 'byBoard', eq: [anyOf(['todo', 'later'])] }),
        () => cards.count({ index: 'byBoard', eq: [anyOf(['todo', 'unused'])] }),
        () => cards.count({ where: { board: 'todo' } }),
        () => people.find({ where: { name: 'bob' } }),
        () => cards.live({ index: 'byBoard', eq: [anyOf(['todo', 'later'])] }).ready,
      ]
      for (const read of closed) await expect(read()).rejects.toMatchObject({ code: 'FORBIDDEN' })
      const many = anyOf(Array.from({ length: 101 }, (_, rank) => rank))
      await expect(cards.find({ index: 'byBoard', eq: ['todo', many] })).rejects.toMatchObject({ code: 'TOO_LARGE' })

      const list = await watched(db)
      const seen: unknown[] = []
      const stop = list.subscribe(rows => seen.push(rows))
      await elsewhere.collections.people.put(personOf('bob', 'secret', 'others'))
      const without = ['b undefined', 'a ada', 'd ada']
      await eventually(way, () => expect(shown(list.current)).toEqual(without))
      await elsewhere.collections.people.update('bob', { name: 'secret, too' })
      expect(shown(await cards.find(withAuthors))).toEqual(without)
      expect(shown(await db.transaction(tx => tx.collections.cards.find(withAuthors)))).toEqual(without)
      expect((await cards.get('b', { include: { author: true } }))?.author).toBeUndefined()
      await elsewhere.collections.people.put(personOf('bob'))
      await eventually(way, () => expect(shown(list.current)).toEqual(all))
      expect(seen).toHaveLength(3)
      expect(JSON.stringify(seen)).not.toContain('secret')
      stop()
    },
  },
] as const
