/** `alphabetical` beside `orderBy`. `sorted-model.test.ts` has it in random queries. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import { anyText, needsLoading, provideTextRules } from '../../../src/app/collections/words/loaded.ts'
import { textRules } from '../../../src/app/collections/words/text-rules.ts'
import { offlineDevice } from '../drafts/device.ts'

const name = z.union([z.string(), z.number(), z.array(z.string())]).nullable()
const schema = z.object({ id: z.string(), name, at: z.object({ city: z.string() }).optional() })
const collections = { people: collection({ schema, key: 'id', indexes: { byName: ['name'] } }) }
const byName = { orderBy: 'name', alphabetical: true } as const
const named = (...names: string[]) => names.map((name, i) => ({ id: `${i}`, name }))
const idsOf = (found: readonly { id: string }[] | undefined) => found?.map(({ id }) => id).join('')

async function open(documents: z.input<typeof schema>[]) {
  const { db } = await (await offlineDevice(collections, {}))()
  await db.collections.people.putMany(documents)
  return db
}

describe('alphabetical', () => {
  it('ignores case, accents and strokes, although an index has the field', async () => {
    const names = ['adz', 'Æsir', 'afar', 'Đinh', 'dog', 'Émile', 'Evans', 'Łuk', 'lye', 'Øre', 'ox', 'ßa', 'St', 'Tea']
    await using db = await open(named(...names.toReversed()))
    const { people } = db.collections
    expect((await people.find(byName)).map(({ name }) => name)).toEqual(names)
    expect(await people.explain(byName)).toEqual({ index: null, sorts: true })
    expect(await people.find({ ...byName, alphabetical: false })).toEqual(await people.find({ orderBy: 'name' }))
    expect([await people.count(byName), await people.liveCount(byName).ready]).toEqual([14, 14])
  })

  it.each<[object, string]>([
    [{ orderBy: 'name' }, 'naLRrst7'],
    [{ orderBy: { name: 'desc' } }, '7LtsrRan'],
    [{ orderBy: 'name', reverse: true }, '7LtsrRan'],
    [{ orderBy: ['name', { 'at.city': 'desc' }] }, 'naLrsRt7'],
    [{ orderBy: 'id' }, '7aLnRrst'],
    [{ orderBy: { id: 'desc' } }, 'tsrRnLa7'],
    [{ orderBy: 'name', index: 'byName', gte: 'a' }, 'aLrs7'],
    [{ orderBy: 'name', where: { or: [{ name: 'rené' }, { name: { startsWith: 'R' } }, { id: 'a' }] } }, 'aRrt'],
  ])('leads through ties, lists and other values with %j', async (given, wanted) => {
    await using db = await open([
      { id: 'n', name: null },
      { id: 'a', name: 'apples' },
      { id: 'L', name: ['Zoe', 'bo'] },
      { id: 'R', name: 'RENÉ', at: { city: 'bern' } },
      { id: 'r', name: 'rené', at: { city: 'Ulm' } },
      { id: 's', name: 'rene\u0301', at: { city: 'Évry' } },
      { id: 't', name: 'Rene' },
      { id: '7', name: 7 },
    ])
    const { people } = db.collections
    const query = { ...given, alphabetical: true }
    expect(idsOf(await people.find(query))).toBe(wanted)
    let cursor: string | null = null
    for (const [i, id] of [...wanted].entries()) {
      const page: Awaited<ReturnType<typeof people.page>> = await people.page({ ...query, limit: 1, after: cursor })
      const rest = { ...query, after: page.documents[0] }
      const found = [page.documents, await people.find(rest), await people.live(rest).ready]
      expect(found.map(idsOf)).toEqual([id, wanted.slice(i + 1), wanted.slice(i + 1)])
      cursor = page.cursor
    }
    expect(await people.page({ ...query, limit: 1, after: cursor })).toEqual({ documents: [], cursor: null })
  })

  it('moves a renamed row across the limit of a live result, also as a draft', async () => {
    await using db = await open(named('Tea', 'apples', 'Émile', 'milk', 'Zoe', 'yam'))
    const { people } = db.collections
    const lists = [true, false].map(alphabetical => people.live({ ...byName, alphabetical, limit: 2 }))
    for (const list of lists) list.subscribe(() => {})
    const shown = () => lists.map(({ current }) => idsOf(current))
    await expect.poll(shown).toEqual(['12', '04'])
    await people.update('1', { name: 'Über' })
    await expect.poll(shown).toEqual(['23', '04'])
    db.draft.people.update('4', { name: 'Ångström' })
    await expect.poll(shown).toEqual(['42', '03'])
  })

  it('refuses mistakes in every call, and the cursor of the other order', async () => {
    await using db = await open(named('a', 'b'))
    const { people } = db.collections
    const cursorOf = async (alphabetical: boolean) => (await people.page({ ...byName, alphabetical, limit: 1 })).cursor
    const mistakes: [object, string][] = [
      [{ alphabetical: true }, 'alphabetical needs a field'],
      [{ alphabetical: true, orderBy: [] }, 'alphabetical needs a field'],
      [{ alphabetical: true, index: 'byName' }, 'alphabetical needs a field'],
      [{ ...byName, alphabetical: 'de' }, 'alphabetical must be true or false, not "de"'],
      [{ ...byName, alphabetical: null }, 'alphabetical must be true or false'],
      [{ ...byName, after: await cursorOf(false) }, 'belongs to another query'],
      [{ orderBy: 'name', after: await cursorOf(true) }, 'belongs to another query'],
    ]
    for (const [query, message] of mistakes) {
      const refusal = { code: 'VALIDATION', message: expect.stringContaining(message) }
      for (const call of ['find', 'page', 'count', 'explain', 'deleteMany'] as const)
        await expect(people[call](query)).rejects.toMatchObject(refusal)
      for (const call of ['live', 'liveCount'] as const) expect(() => people[call](query)).toThrow(message)
    }
  })

  it.each(['find', 'count', 'live', 'deleteMany'] as const)('loads its tables if %s comes first', async call => {
    // The test files of a process share their modules.
    provideTextRules(undefined as never)
    onTestFinished(() => provideTextRules(textRules))
    const documents = named('Émile', 'Tea', 'apples')
    await using db = await open(documents)
    const { people } = db.collections
    await people.find({ orderBy: 'name' })
    expect(needsLoading(anyText)).toBe(true)
    const query = { ...byName, after: documents[0] }
    const wanted = { find: [documents[1]], count: 1, live: [documents[1]], deleteMany: { count: 1 } }
    expect(await (call === 'live' ? people.live(query).ready : people[call](query))).toEqual(wanted[call])
  })
})
