/** The names and the defaults of an update, over every way in. */
import { expect } from 'vitest'
import { hitOf, mine, owner, taskOf } from './app.ts'
import { eventually, type Way } from './ways.ts'

const misspelt = { owner, rank: 1, titel: 'lost' }
const refusal = { code: 'VALIDATION', message: expect.stringContaining('titel: is not in the schema') }

export const updateRules = [
  {
    title: 'K21 an update with a misspelt field is refused, and changes nothing',
    async run({ db }: Way) {
      const { tasks } = db.collections
      await tasks.insert(taskOf('a'))
      for (const write of [
        () => tasks.update('a', misspelt),
        () => tasks.update('a', { ...misspelt, ...hitOf('ada') }),
        () => tasks.update('a', old => ({ ...old, ...misspelt })),
        () => tasks.upsert('a', misspelt),
        () => tasks.upsert('b', misspelt),
        () => tasks.updateMany(mine, misspelt),
        () => db.transaction(tx => tx.collections.tasks.update('a', misspelt)),
      ])
        await expect(write()).rejects.toMatchObject(refusal)
      expect(await tasks.find(mine)).toEqual([taskOf('a')])
    },
  },
  {
    title: 'K21 a draft with a misspelt field throws at its call, and such a mutator is refused',
    needs: 'drafts' as const,
    async run({ db }: Way) {
      await db.collections.tasks.insert(taskOf('a'))
      expect(() => db.draft.tasks.update('a', misspelt)).toThrow('titel')
      expect(() => db.draft.tasks.upsert('b', misspelt)).toThrow('titel')
      await expect(db.mutate.edit({ id: 'a', ...misspelt }).committed).rejects.toMatchObject({ cause: refusal })
      expect(await db.collections.tasks.find(mine)).toEqual([taskOf('a')])
    },
  },
  {
    title: 'an update with a Map or a promise in the place of its fields is refused',
    async run({ db }: Way) {
      const { tasks } = db.collections
      await tasks.insert(taskOf('a'))
      for (const change of [new Map([['rank', 7]]), Promise.resolve({ rank: 7 })] as never[])
        for (const write of [
          () => tasks.update('a', change),
          () => tasks.upsert('a', change),
          () => tasks.updateMany(mine, change),
          () => db.transaction(tx => tx.collections.tasks.update('a', change)),
        ])
          await expect(write()).rejects.toMatchObject({ code: 'VALIDATION' })
    },
  },
  {
    title: 'WAY2 an operator in a new entry of a map starts from the default',
    async run({ db }: Way) {
      const { tasks } = db.collections
      await tasks.upsert('a', { owner, rank: 0, ...hitOf('upsert') })
      await tasks.update('a', hitOf('update'))
      await tasks.updateMany(mine, hitOf('many'))
      await db.transaction(tx => tx.collections.tasks.update('a', hitOf('tx')))
      const hit = { lives: 2 }
      expect((await tasks.get('a'))?.players).toEqual({ upsert: hit, update: hit, many: hit, tx: hit })
    },
  },
  {
    title: 'WAY7 the preview of such an operator agrees with its commit',
    needs: 'drafts' as const,
    async run(way: Way) {
      const { db } = way
      await db.collections.tasks.insert(taskOf('a'))
      const list = db.collections.tasks.live(mine)
      const stop = list.subscribe(() => {})
      await list.ready
      const drafts = [
        db.mutate.add(taskOf('last', 100)),
        db.draft.tasks.update('a', hitOf('ada')),
        db.mutate.hit({ id: 'a', name: 'ada' }),
        db.mutate.hit({ id: 'a', name: 'bob' }),
      ]
      const players = { ada: { lives: 1 }, bob: { lives: 2 } }
      await way.holdingDrafts?.(() => eventually(way, () => expect(list.current?.[0]?.players).toEqual(players)))
      await Promise.all(drafts.map(one => one.committed))
      expect((await db.collections.tasks.get('a'))?.players).toEqual(players)
      stop()
    },
  },
]
