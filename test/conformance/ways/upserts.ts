/** `upsert` over every way in. `unit/collections/upsert` has the details. */
import { expect } from 'vitest'
import { increment, patch } from '../../../src/app/collections/operators.ts'
import { mine, owner, taskOf } from './app.ts'
import { eventually, type Way } from './ways.ts'

const signed = (name: string) => ({ owner, rank: 0, votes: patch({ [name]: increment(1) }) })

export const upsertRules = [
  {
    title: 'WAY2 concurrent upserts create one document, and each counts once',
    async run({ db, elsewhere }: Way) {
      const { tasks } = db.collections
      await Promise.all([
        tasks.upsert('a', { ...signed('a'), title: 'kept' }),
        tasks.upsert('a', signed('a')),
        elsewhere.collections.tasks.upsert('a', signed('b')),
        db.transaction(tx => tx.collections.tasks.upsert('a', signed('c'))),
      ])
      expect(await tasks.find(mine)).toEqual([{ ...taskOf('a', 0, 'kept'), votes: { a: 2, b: 1, c: 1 } }])
    },
  },
  {
    title: 'K37 an upsert returns its document, and needs the required fields in both cases',
    async run({ db }: Way) {
      const { tasks } = db.collections
      expect((await tasks.upsert('a', { owner, rank: 1, slug: 's' })).document).toEqual({
        ...taskOf('a', 1),
        slug: 's',
      })
      for (const _ of [1, 2])
        expect((await tasks.upsert('b', signed('a'), { idempotencyKey: 'once' })).document.votes).toEqual({ a: 1 })
      for (const id of ['a', 'c'])
        await expect(tasks.upsert(id, { owner } as never)).rejects.toMatchObject({ code: 'VALIDATION' })
      for (const id of ['b', 'c'])
        await expect(tasks.upsert(id, { owner, rank: 1, slug: 's' })).rejects.toMatchObject({ code: 'UNIQUE' })
    },
  },
  {
    title: 'WAY7 the upserts of drafts and mutators are shown, and keep what another user has created',
    needs: 'drafts' as const,
    async run(way: Way) {
      const { db, elsewhere } = way
      const list = db.collections.tasks.live(mine)
      const stop = list.subscribe(() => {})
      await list.ready
      const drafts = [
        db.mutate.add(taskOf('last', 100)),
        db.draft.tasks.upsert('a', signed('a')),
        db.mutate.sign({ id: 'a', name: 'm' }),
        db.draft.tasks.update('a', { slug: 's' }),
      ]
      const shown = { slug: 's', votes: { a: 1, m: 1 } }
      await way.holdingDrafts?.(() => eventually(way, () => expect(list.current?.[0]).toMatchObject(shown)))
      const other = elsewhere.collections.tasks.upsert('a', { ...signed('b'), title: 'theirs' })
      await Promise.all([other, ...drafts.map(one => one.committed)])
      const expected = { ...taskOf('a', 0, 'theirs'), slug: 's', votes: { a: 1, b: 1, m: 1 } }
      expect(await db.collections.tasks.get('a')).toEqual(expected)
      await eventually(way, () => expect(list.current?.[0]).toEqual(expected))
      stop()
    },
  },
]
