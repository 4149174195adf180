/** `startsWith` finds the same on every path, also if its text ends within a surrogate pair. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { anyOf } from '../../../src/app/collections/query/any-of.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { openLoneCore } from '../../support/lone-core.ts'

/** In the order of their code points. */
const ends = [
  '',
  'z',
  '\ud83c',
  '\ud83cz',
  '\ud83d',
  '\udf82',
  '\uffff',
  '\u{1f000}',
  '🎂',
  '🎂 z',
  '\u{1f3ff}',
  '\u{1f400}',
]
const names = [...ends.slice(0, 1), ...ends.map(end => `a${end}`), ...ends.slice(1)].map(name => name || ' ')

const lists = collection({
  schema: z.object({ id: z.string(), name: z.string(), group: z.number() }),
  key: 'id',
  indexes: {
    byName: { on: ['name'], unique: true },
    folded: { on: ['name'], fold: true },
    byGroup: ['group', 'name'],
  },
})
const listOf = (id: string, group = 0) => ({ id, name: id, group })
const idsOf = (documents: readonly { id: string }[] | undefined) => documents?.map(({ id }) => id)

const paths: Record<string, (bounds: object) => object> = {
  where: name => ({ where: { name } }),
  ids: bounds => bounds,
  'a unique index': bounds => ({ index: 'byName', ...bounds }),
  'an index that ignores case': bounds => ({ index: 'folded', ...bounds }),
  'a later column': bounds => ({ index: 'byGroup', eq: [anyOf([0, 1])], ...bounds }),
}

it.each(Object.entries(paths))(
  'half of a character begins the texts that have all of it, by %s',
  async (_, queryOf) => {
    const collections = collectionLayer({ lists })
    await using db = createDatabase(await openLoneCore(), undefined, { collections, live: createLivePage })
    const all = db.collections.lists
    await all.putMany(names.map((name, i) => listOf(name, i % 2)))

    for (const startsWith of ['\ud83c', 'a\ud83c', '\ud83d', '\udf82', '🎂'])
      for (const reverse of [false, true]) {
        const query = { ...queryOf({ startsWith }), reverse }
        const wanted = names.filter(name => name.startsWith(startsWith))
        if (reverse) wanted.reverse()
        expect([idsOf(await all.find(query)), await all.count(query)]).toEqual([wanted, wanted.length])
        for (const [i, after] of (await all.find(query)).entries()) {
          const { cursor } = await all.page({ ...query, limit: i + 1 })
          expect(idsOf(await all.find({ ...query, after: cursor }))).toEqual(wanted.slice(i + 1))
          expect(idsOf(await all.find({ ...query, after }))).toEqual(wanted.slice(i + 1))
        }
      }
    expect(idsOf(await all.find(queryOf({ startsWith: '\ud83c', gt: '🎂' })))).toEqual(['🎂 z', '\u{1f3ff}'])
    expect(idsOf(await all.find(queryOf({ startsWith: '\ud83c', lt: '\uffff' })))).toEqual(['\ud83c', '\ud83cz'])

    const query = queryOf({ startsWith: '\ud83d' })
    const [list, count] = [all.live(query), all.liveCount(query)]
    for (const live of [list, count]) live.subscribe(() => {})
    await Promise.all([list.ready, count.ready])
    await all.putMany([listOf('😀'), listOf('🥐')])
    expect([idsOf(list.current), count.current]).toEqual([['\ud83d', '\u{1f400}', '😀'], 3])
    expect(await all.deleteMany(query)).toEqual({ count: 3 })
  },
)
