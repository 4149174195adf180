/** Writes of many documents, by list and by query, over every way in. */
import { expect } from 'vitest'
import { increment } from '../../../src/app/collections/operators.ts'
import { type App, lineOf, mine, owner, type Task, taskOf } from './app.ts'
import { eventually, type Way } from './ways.ts'

const withSlug = (id: string, slug: string): Task => ({ ...taskOf(id), slug })
const idsIn = async (db: App) => (await db.collections.tasks.find(mine)).map(({ id }) => id)
const failsAt = (call: Promise<unknown>, code: string, ...path: unknown[]) =>
  expect(call).rejects.toMatchObject({ code, issues: [{ path }] })

export const manyRules = [
  ...[true, false].map(atomic => ({
    title: `K30 a write by query changes each match once, and keeps constraints (atomic: ${atomic})`,
    async run({ db }: Way) {
      const { tasks, people, cards, lines } = db.collections
      expect(await tasks.deleteMany(mine, { atomic })).toEqual({ count: 0 })
      await tasks.insertMany(Array.from({ length: 40 }, (_, i) => taskOf(`t${i}`, i)))
      expect(
        await tasks.updateMany({ where: { owner, rank: { gte: 2 } } }, { rank: increment(100) }, { atomic }),
      ).toEqual({ count: 38 })
      expect(await tasks.deleteMany({ ...mine, orderBy: 'rank', offset: 4 }, { atomic })).toEqual({ count: 36 })
      await failsAt(tasks.updateMany(mine, { slug: 'same' }, { atomic }), 'UNIQUE', 'slug')
      await expect(tasks.deleteMany({ ...mine, lt: undefined as never }, { atomic })).rejects.toThrow('lt is undefined')
      expect(await tasks.find(mine)).toEqual([0, 1, 102, 103].map((rank, i) => taskOf(`t${i}`, rank)))

      await people.putMany(['ada', 'bob'].map(id => ({ id, team: owner, name: id })))
      await cards.insert({ id: 'c', board: 'todo', rank: 0, done: false, author: 'bob' })
      const deleting = people.deleteMany({ index: 'byTeam', eq: [owner] }, { atomic })
      await expect(deleting).rejects.toMatchObject({ code: 'REFERENCED' })
      await failsAt(
        cards.updateMany({ index: 'byBoard', eq: ['todo'] }, { author: 'eve' }, { atomic }),
        'ABSENT',
        'author',
      )

      await lines.insertMany([lineOf('a', 'lamp', 1), lineOf('b', 'lamp', 2)])
      await expect(lines.updateMany(mine, { count: 6 }, { atomic })).rejects.toMatchObject({ code: 'BOUND' })
      await lines.deleteMany({ ...mine, where: { count: 1 } }, { atomic })
      expect(await lines.total('stock', ['lamp'])).toBe(2)
    },
  })),
  {
    title: 'K30 a write by query keeps its place among other writes, also in a transaction',
    async run({ db }: Way) {
      const { tasks } = db.collections
      await Promise.all([tasks.insert(taskOf('a')), tasks.deleteMany(mine), tasks.insert(taskOf('b'))])
      await db.transaction(({ collections: { tasks } }) => {
        void tasks.insert(taskOf('c'))
        void tasks.updateMany(mine, { title: 'seen' })
        void tasks.insert(taskOf('d'))
      })
      expect(await tasks.find(mine)).toEqual([taskOf('b', 0, 'seen'), taskOf('c', 0, 'seen'), taskOf('d')])
    },
  },
  {
    title: 'K30 a mutator writes by query, and db.draft refuses to',
    needs: 'drafts' as const,
    async run(way: Way) {
      const { db } = way
      await db.collections.tasks.insertMany([taskOf('a', 1), taskOf('b', 2)])
      const live = db.collections.tasks.live(mine)
      const stop = live.subscribe(() => {})
      await live.ready
      const { committed } = db.mutate.prune(2)
      await way.holdingDrafts?.(() => eventually(way, () => expect(live.current).toEqual([taskOf('b', 2, 'kept')])))
      await committed
      expect(await db.collections.tasks.find(mine)).toEqual([taskOf('b', 2, 'kept')])
      // @ts-expect-error: only a caller without types gets here
      expect(() => db.draft.tasks.deleteMany({})).toThrow('deleteMany in a mutator')
      stop()
    },
  },
  {
    title: 'K17 many documents are stored together, or an error names the first that fails',
    async run({ db }: Way) {
      const { tasks, people, cards, lines } = db.collections
      const given = [withSlug('b', 'x'), withSlug('a', 'y')]
      const written = await tasks.insertMany(given)
      expect(written).toEqual(given.map(document => ({ document, version: written[0]!.version })))
      await failsAt(tasks.insertMany([taskOf('c'), taskOf('a')]), 'EXISTS', 1, 'id')
      await failsAt(tasks.insertMany([taskOf('c'), withSlug('d', 'x')]), 'UNIQUE', 1, 'slug')
      await failsAt(tasks.putMany([withSlug('c', 'z'), withSlug('d', 'z')]), 'UNIQUE', 1, 'slug')
      await tasks.putMany([withSlug('a', 'spare'), withSlug('b', 'y'), withSlug('a', 'x')])
      expect(await tasks.find(mine)).toEqual([withSlug('a', 'x'), withSlug('b', 'y')])

      await people.putMany([{ id: 'ada', team: owner, name: 'Ada' }])
      const cardBy = (author: string) => ({ id: author, board: 'todo', rank: 0, done: false, author })
      await failsAt(cards.insertMany(['ada', 'bob'].map(cardBy)), 'ABSENT', 1, 'author')
      await cards.insertMany([cardBy('ada')])

      await lines.insertMany([lineOf('out', 'lamp', -3), lineOf('in', 'lamp', 12)])
      const over = lines.putMany([lineOf('one', 'lamp', 1), lineOf('two', 'lamp', 1)])
      await expect(over).rejects.toMatchObject({ code: 'BOUND' })
      expect(await lines.total('stock', ['lamp'])).toBe(9)
    },
  },
  {
    title: 'K17 a transaction goes on without the documents of a call that has failed',
    async run({ db }: Way) {
      await db.transaction(async ({ collections: { tasks } }) => {
        expect(await tasks.putMany([taskOf('a'), taskOf('b')])).toEqual([taskOf('a'), taskOf('b')])
        await failsAt(tasks.insertMany([taskOf('c'), taskOf('b')]), 'EXISTS', 1, 'id')
        void tasks.insertMany([taskOf('d')])
      })
      expect(await idsIn(db)).toEqual(['a', 'b', 'd'])
    },
  },
  {
    title: 'K17 calls with many documents keep their order, their Blobs and their idempotency key',
    async run({ db }: Way) {
      const { tasks } = db.collections
      const withFile = (text: string): Task => ({ ...taskOf('a'), file: new Blob([text]) })
      const insert = () => tasks.insertMany([taskOf('a'), taskOf('b')], { idempotencyKey: 'both' })
      const [first] = await Promise.all([
        insert(),
        tasks.delete('b'),
        tasks.putMany([withFile('old'), taskOf('b', 1), withFile('new')]),
        tasks.update('b', { title: 'last' }),
      ])
      expect(await insert()).toEqual(first)
      const [a, b] = await tasks.find(mine)
      expect([await a!.file!.text(), b]).toEqual(['new', taskOf('b', 1, 'last')])
    },
  },
  {
    title: 'K17 a mutator drafts many documents, and db.draft refuses them',
    needs: 'drafts' as const,
    async run(way: Way) {
      const { db } = way
      const live = db.collections.tasks.live(mine)
      const stop = live.subscribe(() => {})
      await live.ready
      const drafts = ['ab', 'cb'].map(ids => db.mutate.addAll([...ids].map(id => taskOf(id))))
      const outcomes = Promise.allSettled(drafts.map(({ committed }) => committed))
      await way.holdingDrafts?.(() => eventually(way, () => expect(live.current).toEqual([taskOf('a'), taskOf('b')])))
      expect((await outcomes).map(({ status }) => status)).toEqual(['fulfilled', 'rejected'])
      expect(await idsIn(db)).toEqual(['a', 'b'])
      // @ts-expect-error: only a caller without types gets here
      expect(() => db.draft.tasks.insertMany([])).toThrow('in a mutator')
      stop()
    },
  },
]
