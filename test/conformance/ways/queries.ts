/** The parts of a query over every way in. `unit/collections/queries` has the details. */

import { expect } from 'vitest'
import { anyOf } from '../../../src/app/collections/query/any-of.ts'
import { outsideScope } from '../../../src/base/async-context.ts'
import { type App, type AppTransaction, owner, taskOf } from './app.ts'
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

const slips: readonly (readonly [query: object, words: string])[] = [
  [{ ...open, where: { author: undefined } }, 'where.author is undefined; skip the call until you have a value'],
  [{ ...open, where: undefined }, 'where is undefined'],
  [{ ...open, where: { or: [{ done: true }, {}] } }, 'where.or[1] is {}'],
  [{ index: 'byBoard', eq: [undefined] }, 'eq[0] is undefined'],
  [{ index: 'byBoard', eq: ['todo'], gte: undefined }, 'gte is undefined'],
  [{ ...open, where: { auhtor: null } }, 'where has the field "auhtor"'],
  [{ ...open, orderBy: 'rnak' }, 'orderBy has the field "rnak"'],
  [{ ...open, where: { rank: { not: '3' } } }, 'where.rank.not is "3"'],
]

/** Without the types that forbid those slips. */
interface Readers {
  readonly cards: Record<'find' | 'page' | 'count' | 'explain', (query: object) => Promise<unknown>>
  readonly lines: { total(name: string, values: readonly unknown[]): Promise<unknown> }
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
      expect([await cards.count(open), await cards.count({ ...open, where: {} })]).toEqual([3, 4])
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
    title: 'WAY4 orderBy, or, offset, page and explain: in snapshots, transactions and live results',
    async run(way: Way) {
      const { db, elsewhere } = way
      await fill(way)
      const ids = (rows: readonly { id: string }[] | undefined) => rows?.map(({ id }) => id).join('')
      const doing = { where: { board: 'doing' }, orderBy: { rank: 'desc' } } as const
      const where = { board: anyOf(['todo', 'doing']), or: [{ done: true }, { rank: { gte: 3 } }] }
      const either = { where, orderBy: ['done', { board: 'desc' }] } as const
      const check = async (cards: Pick<App['collections']['cards'], 'find' | 'count' | 'page' | 'explain'>) => {
        expect(await cards.explain(doing)).toEqual({ index: 'byBoard', sorts: false })
        expect(await cards.explain(either)).toEqual({ index: 'byBoard', sorts: true })
        expect(ids(await cards.find({ where: doing.where, limit: 2 }))).toBe('bc')
        expect(ids(await cards.find({ ...either, offset: 1 }))).toBe('dc')
        expect([await cards.count(doing), await cards.count({ ...either, offset: 1 })]).toEqual([3, 2])
        const first = await cards.page({ ...doing, limit: 2, after: null })
        const second = await cards.page({ ...doing, limit: 1, after: first.cursor, include: { author: true } })
        expect([ids(first.documents), shown(second.documents)]).toEqual(['dc', ['b bob']])
        // The last page is full, so its cursor must not lead back to the first one.
        expect(await cards.page({ ...doing, limit: 1, after: second.cursor })).toEqual({ documents: [], cursor: null })
      }
      await check(db.collections.cards)
      await db.transaction(tx => check(tx.collections.cards))
      const snapshot = await db.snapshot()
      await check(snapshot.collections.cards).finally(() => snapshot.close())

      const lists = [db.collections.cards.live({ ...doing, offset: 1, limit: 2 }), db.collections.cards.live(either)]
      for (const list of lists) list.subscribe(() => {})
      expect((await Promise.all(lists.map(({ ready }) => ready))).map(ids)).toEqual(['cb', 'adc'])
      await elsewhere.collections.cards.update('b', { rank: 7 })
      await eventually(way, () => expect(lists.map(({ current }) => ids(current))).toEqual(['dc', 'adbc']))
    },
  },
  {
    title: 'WAY4 alphabetical: in pages, snapshots, transactions, live results and writes by query',
    async run(way: Way) {
      const { db, elsewhere } = way
      const { people } = db.collections
      await people.putMany([personOf('a', 'Tea'), personOf('b', 'Émile'), personOf('c', 'apples')])
      const ids = (rows: readonly { id: string }[] | undefined) => rows?.map(({ id }) => id).join('')
      const query = { where: { team: owner }, orderBy: 'name', alphabetical: true, limit: 2 } as const
      const check = async (from: Pick<typeof people, 'page'>) => {
        const first = await from.page(query)
        const second = await from.page({ ...query, after: first.cursor })
        expect([ids(first.documents), ids(second.documents), second.cursor]).toEqual(['cb', 'a', null])
      }
      await check(people)
      await db.transaction(tx => check(tx.collections.people))
      const snapshot = await db.snapshot()
      await check(snapshot.collections.people).finally(() => snapshot.close())

      const list = people.live(query)
      list.subscribe(() => {})
      expect(ids(await list.ready)).toBe('cb')
      await elsewhere.collections.people.update('c', { name: 'zebra' })
      await eventually(way, () => expect(ids(list.current)).toBe('ba'))
      expect(await people.deleteMany({ ...query, limit: 1 })).toEqual({ count: 1 })
      expect(ids(await people.find(query))).toBe('ac')
    },
  },
  {
    title: 'WAY4 a read refuses an undefined condition, a misspelt field, and a not of another type',
    async run(way: Way) {
      const { db } = way
      await fill(way)
      const refusal = (words: string) => ({ code: 'VALIDATION', message: expect.stringContaining(words) })
      const check = async ({ cards, lines }: Readers) => {
        for (const [query, words] of slips)
          for (const call of ['find', 'page', 'count', 'explain'] as const)
            await expect(cards[call](query), call).rejects.toMatchObject(refusal(words))
        await expect(lines.total('stock', [undefined])).rejects.toMatchObject(refusal('values[0] is undefined'))
        const unset = { after: undefined, limit: undefined, offset: undefined, orderBy: undefined }
        expect(await cards.count({ ...open, ...unset, where: { id: { not: undefined } } })).toBe(4)
      }
      await check(db.collections as Readers)
      await db.transaction(tx => check(tx.collections as Readers))
      const snapshot = await db.snapshot()
      await check(snapshot.collections as Readers).finally(() => snapshot.close())

      const { cards, lines } = db.collections
      for (const [query, words] of slips) {
        expect(() => cards.live(query)).toThrow(words)
        expect(() => cards.liveCount(query)).toThrow(words)
        const live = db.live([words], state => state.collections.cards.find(query))
        await expect(live.ready).rejects.toMatchObject(refusal(words))
      }
      expect(() => lines.liveTotal('stock', [undefined as never])).toThrow('values[0] is undefined')
    },
  },
  {
    title: 'WAY4 a mutator that queries a misspelt field is refused',
    needs: 'drafts',
    async run(way: Way) {
      await fill(way)
      await expect(way.db.mutate.countCards('auhtor').committed).rejects.toThrow('where has the field "auhtor"')
      await way.db.mutate.countCards('author').committed
      expect(await way.elsewhere.get(['k', 'a'], { consistency: 'linearizable' })).toBe(1)
    },
  },
  {
    title: 'WAY4 startsWith takes half of an emoji in a named index',
    needs: 'all documents',
    async run({ db }: Way) {
      const { tasks } = db.collections
      await tasks.putMany(['🎂', '😀', 'a'].map(slug => ({ ...taskOf(slug), slug })))
      for (const query of [{ index: 'slug' } as const, {}])
        expect(await tasks.find({ ...query, startsWith: '🎂'[0]! })).toMatchObject([{ id: '🎂' }])
    },
  },
  {
    title: 'WAY4 where uses an index that the rules open, although another fits better',
    async run({ db }: Way) {
      const { tasks } = db.collections
      await tasks.put({ ...taskOf('a'), slug: 'first' })
      expect(await tasks.find({ where: { owner, slug: 'first' } })).toMatchObject([{ id: 'a' }])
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
          if (++runs === 1) await outsideScope(() => way.elsewhere.transaction(rival))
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
        () => cards.count({ where: { board: 'later' } }),
        () => cards.page({ orderBy: 'rank', limit: 1 }),
        () => cards.find({ where: { or: [{ board: 'todo' }, { board: 'later' }] } }),
        () => cards.live({ where: { board: anyOf(['todo', 'later']) }, orderBy: 'rank' }).ready,
        () => people.find({ where: { name: 'bob' } }),
        () => cards.live({ index: 'byBoard', eq: [anyOf(['todo', 'later'])] }).ready,
      ]
      for (const read of closed) await expect(read()).rejects.toMatchObject({ code: 'FORBIDDEN' })
      const later = { where: { board: 'later' }, orderBy: 'rank', limit: 1 } as const
      await elsewhere.collections.cards.put(cardOf('z', 'later', 1))
      const { cursor: after } = await elsewhere.collections.cards.page(later)
      await expect(cards.page({ ...later, after })).rejects.toMatchObject({ code: 'FORBIDDEN' })
      expect([await cards.find({ where: { id: 'e' } }), await cards.count({ where: { id: 'e' } })]).toEqual([[], 0])
      expect(await cards.find({ where: { id: anyOf(['e', 'a', 'z']) } })).toMatchObject([{ id: 'a' }])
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
