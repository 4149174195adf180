/** Operators over every way in. `unit/collections/operators` has the details. */
import { expect } from 'vitest'
import { arrayRemove, arrayUnion, increment, patch } from '../../../src/collections/operators.ts'
import { lineOf, mine, taskOf } from './app.ts'
import { eventually, type Way } from './ways.ts'

const like = (tag: string) => ({ rank: increment(1), tags: arrayUnion(tag), votes: patch({ [tag]: increment(1) }) })

export const operatorRules = [
  {
    title: 'WAY2 each operator of concurrent updates and transactions counts once',
    async run({ db, elsewhere }: Way) {
      const { tasks } = db.collections
      await tasks.insert({ ...taskOf('a'), tags: ['old'] })
      await Promise.all([
        tasks.update('a', like('a')),
        tasks.update('a', like('a')),
        elsewhere.collections.tasks.update('a', like('b')),
        db.transaction(async tx => {
          await tx.collections.tasks.update('a', like('c'))
          await tx.collections.tasks.update('a', { tags: arrayRemove('old') })
        }),
      ])
      const [task] = await tasks.find({ ...mine, gte: 4 })
      expect([task?.rank, task?.tags?.sort(), task?.votes]).toEqual([4, ['a', 'b', 'c'], { a: 2, b: 1, c: 1 }])
      await expect(tasks.update('b', like('a'))).rejects.toMatchObject({ code: 'ABSENT' })
      await expect(db.put(['k', 1], like('a'))).rejects.toMatchObject({ code: 'VALIDATION' })
    },
  },
  {
    title: 'SUM1 a total follows an increment, and its bound refuses one',
    async run({ db }: Way) {
      const { lines } = db.collections
      await lines.insert(lineOf('a', 'lamp', 1))
      await lines.update('a', { count: increment(5) })
      await expect(lines.update('a', { count: increment(5) })).rejects.toMatchObject({ code: 'BOUND' })
      expect(await lines.total('stock', ['lamp'])).toBe(6)
    },
  },
  {
    title: 'WAY7 the operators of drafts and mutators are shown once, and count once',
    needs: 'drafts' as const,
    async run(way: Way) {
      const { db, elsewhere } = way
      await db.collections.tasks.insert(taskOf('a'))
      const list = db.collections.tasks.live(mine)
      const counts = new Set<number>()
      const stop = list.subscribe(rows => {
        for (const count of Object.values(rows?.[0]?.votes ?? {})) counts.add(count)
      })
      await list.ready
      const drafts = [
        db.mutate.add(taskOf('last', 100)),
        db.draft.tasks.update('a', like('a')),
        db.mutate.vote({ id: 'a', name: 'm' }),
        db.draft.tasks.update('a', like('b')),
      ]
      await way.holdingDrafts?.(() => eventually(way, () => expect(list.current?.[0]?.rank).toBe(2)))
      await Promise.all([elsewhere.collections.tasks.update('a', like('c')), ...drafts.map(one => one.committed)])
      const expected = { rank: 3, votes: { a: 1, b: 1, c: 1, m: 1 } }
      expect(await db.collections.tasks.get('a')).toMatchObject(expected)
      await eventually(way, () => expect(list.current?.[0]).toMatchObject(expected))
      expect([...counts]).toEqual([1])
      stop()
    },
  },
]
