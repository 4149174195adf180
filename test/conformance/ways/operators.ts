/** Operators over every way in. `unit/collections/operators` has the details. */
import { expect } from 'vitest'
import { arrayRemove, arrayUnion, editText, increment, patch } from '../../../src/app/collections/operators.ts'
import { lineOf, mine, owner, type Task, taskOf } from './app.ts'
import { eventually, type Way } from './ways.ts'

const like = (tag: string) => ({ rank: increment(1), tags: arrayUnion(tag), votes: patch({ [tag]: increment(1) }) })
const append = (line: string) => ({ title: editText('old', `old\n${line}`) })
const linesOf = (task: Task | undefined): string[] => task?.title.split('\n').sort() ?? []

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
    title: 'WAY2 concurrent edits of a text are merged, each once',
    async run({ db, elsewhere }: Way) {
      const { tasks } = db.collections
      await tasks.insert(taskOf('a', 0, 'old'))
      await Promise.all([
        ...['a', 'b', 'c'].map(line => tasks.update('a', append(line))),
        elsewhere.collections.tasks.update('a', append('d')),
        db.transaction(tx => tx.collections.tasks.update('a', append('e'))),
      ])
      await tasks.upsert('a', { owner, rank: 0, ...append('f') })
      await tasks.updateMany(mine, append('g'))
      expect(linesOf(await tasks.get('a'))).toEqual([...'abcdefg', 'old'])
    },
  },
  {
    title: 'WAY7 the text edit of a draft is merged once, on the screen and in its commit',
    needs: 'drafts' as const,
    async run(way: Way) {
      const { db, elsewhere } = way
      await db.collections.tasks.insert(taskOf('a', 0, 'old'))
      const list = db.collections.tasks.live(mine)
      const shown: string[][] = []
      const stop = list.subscribe(rows => shown.push(linesOf(rows?.[0])))
      await list.ready
      await elsewhere.collections.tasks.update('a', append('a'))
      db.draft.tasks.update('a', append('b'))
      await db.draft.tasks.upsert('a', { owner, rank: 0, ...append('c') }).committed
      expect(await db.collections.tasks.get('a')).toMatchObject({ title: 'old\na\nb\nc' })
      await eventually(way, () => expect(shown.at(-1)).toEqual([...'abc', 'old']))
      expect(shown).toEqual(shown.map(lines => [...new Set(lines)]))
      stop()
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
