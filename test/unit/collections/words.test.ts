/** Indexes with `words` and `fold`. `test/golden/words.test.ts` has the rules for text itself. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import type { CollectionDefinitions } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { seedsOf } from '../../support/seeds.ts'

const schema = z.object({
  id: z.number(),
  title: z.string().optional(),
  body: z.union([z.string(), z.array(z.string())]).optional(),
  boards: z.array(z.string()).optional(),
  mail: z.string().optional(),
})
const plain = collection({ schema, key: 'id' })
const notes = collection({
  schema,
  key: 'id',
  indexes: {
    text: { words: ['title', 'body'] },
    onBoard: { on: ['boards'], words: ['title'] },
    mail: { on: ['mail'], unique: true, fold: true },
  },
})

let core: LocalCore
beforeEach(async () => {
  core = await openLoneCore()
})
afterEach(() => core.close())

const opened = <C extends CollectionDefinitions>(collections: C, on: Core = core) =>
  createDatabase(on, undefined, { collections: collectionLayer(collections) })
const idsOf = async (found: Promise<readonly { id: number }[]>) => (await found).map(({ id }) => id)
const wordsFrom = (first: number, count: number) => Array.from({ length: count }, (_, i) => `w${first + i}x`).join(' ')

describe('match', () => {
  it('finds each document once, by the beginnings of all words, in any of the fields', async () => {
    const list = opened({ notes }).collections.notes
    await list.insert({ id: 1, title: 'Cafés', body: 'Milk, café and more CAFÉ' })
    await list.insert({ id: 2, title: 'caf', body: ['mild', '東京都に行く', 'ไปกินข้าวกัน', '한국어'] })
    await list.insert({ id: 3, title: 'decaf milk' })
    await list.insert({ id: 4 })
    const expected = {
      'caf mil': [2, 1],
      ' MILK,  cafe!': [1],
      'ca caf c': [2, 1],
      milks: [],
      京都: [2],
      都に行: [2],
      く: [2],
      東都: [],
      ข้าว: [2],
      하: [2],
      '': [1, 2, 3, 4],
      ' ?! ': [1, 2, 3, 4],
    }
    for (const [match, ids] of Object.entries(expected)) {
      expect(await idsOf(list.find({ index: 'text', match })), match).toEqual(ids)
      expect(await list.count({ index: 'text', match }), match).toBe(ids.length)
    }
    expect(await idsOf(list.find({ index: 'text' }))).toEqual([1, 2, 3, 4])
  })

  it('finds text without spaces only in one piece, and either kind of kana', async () => {
    const list = opened({ notes }).collections.notes
    await list.insert({ id: 1, title: '東京 京都府', body: 'ラーメン あああ' })
    await list.insert({ id: 2, title: 'ｶﾞｲﾄﾞ', body: ['x', '西東京都のりんご', 'ああああ'] })
    await list.insert({ id: 3, title: '東京', body: '京都' })
    const expected = {
      東京都: [2],
      '東京 京都': [1, 2, 3],
      '東京都 x': [2],
      らーめん: [1],
      都ノリンゴ: [2],
      がいど: [2],
      ああああ: [2],
    }
    for (const [match, ids] of Object.entries(expected)) {
      expect((await idsOf(list.find({ index: 'text', match }))).sort(), match).toEqual(ids)
      expect(await list.count({ index: 'text', match }), match).toBe(ids.length)
    }
  })

  // Enough documents for several rounds, with terms of every frequency.
  it('equals a filter and a sort, in pages, in both directions', async () => {
    for (const seed of seedsOf(1, 20)) {
      const random = seededRandom(seed)
      const db = opened({ [`notes ${seed}`]: notes })
      const word = (): string =>
        Array.from({ length: random.between(1, 4) }, () => random.pick([...'aaaaaabbcd'])).join('')
      const all = Array.from({ length: 900 }, (_, id) => ({
        id,
        title: [word(), word(), random.pick(['xxxxx', 'xxxxx', 'xxxxy']), `y${id}`, id % 9 ? 'z' : 'r'].join(' '),
        boards: ['p', 'q', 'r'].filter(() => random.chance(0.6)),
      }))
      for (const some of [all.slice(0, 450), all.slice(450)])
        await db.transaction(tx => Promise.all(some.map(note => tx.collections[`notes ${seed}`]!.insert(note))))
      const list = db.collections[`notes ${seed}`]!
      for (let round = 0; round < 40; round++) {
        const lead = random.pick(['xxxxx', 'xxxx', 'y', 'y1', 'aa'])
        const others = random.pick([['r'], ['r', 'z'], ['b'], ['c', 'd'], ['d', 'r'], []])
        const terms = lead.length > 2 ? [lead, word().slice(0, 3), ...others] : [lead, ...(lead === 'y' ? [] : others)]
        const [reverse, limit] = [random.chance(0.5), random.pick([3, 20, 1000])]
        const boards = random.pick([undefined, ['p'], ['p', 'q']])
        const placeOf = (title: string) =>
          title
            .split(' ')
            .filter(one => one.startsWith(lead))
            .sort()
            .at(reverse ? -1 : 0)!
        const expected = all
          .filter(({ title }) => terms.every(term => ` ${title}`.includes(` ${term}`)))
          .filter(note => boards?.some(board => note.boards.includes(board)) ?? true)
          .sort((a, b) => (placeOf(a.title) < placeOf(b.title) ? -1 : Number(placeOf(a.title) > placeOf(b.title))))
        if (reverse) expected.reverse()
        const from = random.below(expected.length + 1)
        const page = { match: terms.join(' '), reverse, limit, after: expected[from - 1] }
        const query = boards ? ({ index: 'onBoard', eq: [{ anyOf: boards }] } as const) : ({ index: 'text' } as const)
        expect(await list.find({ ...query, ...page }), JSON.stringify({ ...query, ...page })).toEqual(
          expected.slice(from, from + limit),
        )
      }
    }
  })

  it('misses nothing of a rare term that begins several words', async () => {
    const db = opened({ notes })
    const all = Array.from({ length: 1200 }, (_, id) => ({
      id,
      title: `common ${id % 10 === 0 ? 'ra' : id % 15 === 1 ? 'rb' : ''}`,
    }))
    await db.transaction(tx => Promise.all(all.map(note => tx.collections.notes.insert(note))))
    const expected = all.filter(({ title }) => title.includes('r'))
    for (const reverse of [false, true]) {
      // A small limit makes small rounds, and the filter makes the search go to its end.
      const found: object[] = []
      const filter = (note: object): boolean => found.push(note) === 0
      await db.collections.notes.find({ index: 'text', match: 'r common', reverse, limit: 1, filter })
      expect(found).toEqual(reverse ? expected.toReversed() : expected)
    }
  })

  it.each([
    { isolation: 'read-committed' },
    { isolation: 'snapshot' },
    { locking: 'pessimistic' },
    { isolation: 'read-committed', locking: 'pessimistic' },
  ] as const)('sees the writes of a transaction in a space, with %j', async options => {
    const space = opened({ notes }).space('other')
    for (const id of [1, 2]) await space.collections.notes.insert({ id, title: 'green tea' })
    await space.transaction(async ({ collections }) => {
      await collections.notes.update(1, { title: 'black tea' })
      await collections.notes.insert({ id: 3, title: 'Tea', body: 'Greens' })
      expect(await idsOf(collections.notes.find({ index: 'text', match: 'gree te' }))).toEqual([2, 3])
    }, options)
  })

  it('writes two entries when one word of a long text changes', async () => {
    const sizes: number[] = []
    const write: Core['write'] = request => {
      sizes.push(request.ops.length)
      return core.write(request)
    }
    const list = opened({ notes }, Object.create(core, { write: { value: write } })).collections.notes
    await list.insert({ id: 1, body: `old ${wordsFrom(0, 3000)}` })
    await list.update(1, { body: `${wordsFrom(0, 3000)} new` })
    expect(sizes[1]).toBe(3)
  })

  it('refuses more than 4,000 different words, and indexes the first ones for other code', async () => {
    const list = opened({ notes }).collections.notes
    await list.insert({ id: 1, body: wordsFrom(0, 4000) })
    await list.update(1, { body: wordsFrom(4000, 4000) })
    await expect(list.update(1, { title: 'more' })).rejects.toMatchObject({
      code: 'TOO_LARGE',
      message: expect.stringContaining('more than 4000 different words'),
    })
    await opened({ notes: plain }).collections.notes.update(1, { title: 'more' })
    const counts = ['more w7998x', 'w7999x', 'more w7999'].map(match => list.count({ index: 'text', match }))
    expect(await Promise.all(counts)).toEqual([1, 0, 0])
    await list.delete(1)
    expect(await list.count({ index: 'text', match: 'w' })).toBe(0)
  })

  it('finds a word that is longer than a key', async () => {
    const list = opened({ notes }).collections.notes
    await list.insert({ id: 1, title: '𐐀'.repeat(5000) })
    expect(await list.count({ index: 'text', match: '𐐨'.repeat(5000) })).toBe(1)
  })

  it.each([
    [{ match: 'a' }, 'match needs an index with words'],
    [{ index: 'mail', match: '' }, 'match needs an index with words'],
    [{ index: 'text', match: 7 }, 'match must be a string'],
    [{ index: 'text', startsWith: 'a' }, 'use match'],
    [{ index: 'onBoard', match: 'a' }, 'eq needs a value for boards'],
  ])('refuses %j', async (query, message) => {
    await expect(opened({ notes }).collections.notes.find(query as never)).rejects.toThrow(message)
  })
})

describe('fold', () => {
  it('orders, finds and refuses without case, and keeps accents apart', async () => {
    const list = opened({ notes }).collections.notes
    for (const [id, mail] of ['bob', 'Émile', 'ANNA', 'emile', 'Straße', 'Zoe'].entries())
      await list.insert({ id, mail })
    for (const mail of ['Bob', 'e\u0301MILE', 'STRASSE', 'ｚｏｅ'])
      await expect(list.insert({ id: 9, mail })).rejects.toMatchObject({ code: 'UNIQUE' })
    await list.update(0, { mail: 'BOB' })
    expect(await idsOf(list.find({ index: 'mail' }))).toEqual([2, 0, 3, 1, 4, 5])
    expect(await list.find({ index: 'mail', eq: ['anna'] })).toEqual([{ id: 2, mail: 'ANNA' }])
    expect(await idsOf(list.find({ index: 'mail', eq: [{ anyOf: ['zoe', 'ZOE', 'bob'] }] }))).toEqual([0, 5])
    expect(await idsOf(list.find({ index: 'mail', gt: 'Anna', lte: 'EMILE' }))).toEqual([0, 3])
    expect(await idsOf(list.find({ index: 'mail', startsWith: 'STRAS' }))).toEqual([4])
  })
})

describe('beside other code', () => {
  it('is built for documents from before, and goes through an export as text', async () => {
    await opened({ notes: plain }).collections.notes.insert({ id: 1, title: 'Tea', mail: 'A' })
    const db = opened({ notes })
    expect(await db.collections.notes.count({ index: 'text', match: 'te' })).toBe(1)
    let text = ''
    await vi.waitFor(async () => {
      text = ''
      for await (const bytes of db.export({ format: 'jsonl' })) text += new TextDecoder().decode(bytes)
      expect(text).toContain('"fold"')
    })
    const other = await openLoneCore()
    const older = opened({ notes: plain }, other)
    await older.import(new Response(text).body!)
    await older.collections.notes.insert({ id: 2, title: 'Téléphone' })
    await expect(older.collections.notes.insert({ id: 3, mail: 'a' })).rejects.toMatchObject({ code: 'UNIQUE' })
    expect(await opened({ notes }, other).collections.notes.count({ index: 'text', match: 'te' })).toBe(2)
    await other.close()
  })
})

it.each([
  [{ words: [] }, 'words must list 1 to 16 names'],
  [{ words: 'title' }, 'words must list 1 to 16 names'],
  [{ words: ['title'], unique: true }, 'cannot be unique'],
  [{ on: ['mail'], fold: 1 }, 'fold must be true or false'],
  [{ fold: true }, 'must list 1 to 16 names'],
])('refuses the index %j', (index, message) => {
  expect(() => collectionLayer({ notes: { ...plain, indexes: { index } } })).toThrow(message)
})

it('has types that refuse what the calls refuse', () => {
  const list = opened({ notes }).collections.notes
  // @ts-expect-error: only strings have words
  collection({ schema, key: 'id', indexes: { text: { words: ['id'] } } })
  // @ts-expect-error: the columns need values
  expect(() => list.live({ index: 'onBoard', match: 'a' })).toThrow()
  // @ts-expect-error: words have no ranges
  expect(() => list.live({ index: 'text', gt: 'a' })).toThrow()
  // @ts-expect-error: this index has no words
  expect(() => list.live({ index: 'mail', match: 'a' })).toThrow()
})
