/** A search finds other spellings of its words, with the entries that every release writes. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { spellingSamples } from '../../conformance/spelling-samples.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const notes = collection({
  schema: z.object({ id: z.number(), text: z.string(), boards: z.array(z.string()).default(['p', 'q']) }),
  key: 'id',
  indexes: { text: { words: ['text'] }, onBoard: { on: ['boards'], words: ['text'] } },
})

let core: LocalCore
beforeEach(async () => {
  core = await openLoneCore()
})
afterEach(() => core.close())

async function filled(texts: readonly string[], on: Core = core) {
  const db = createDatabase(on, undefined, { collections: collectionLayer({ notes }) })
  await db.transaction(tx => Promise.all(texts.map((text, id) => tx.collections.notes.insert({ id, text }))))
  return { db, list: db.collections.notes }
}

test.each(spellingSamples)('%s', async (text, hits, misses) => {
  const { db, list } = await filled([text])
  for (const match of [...hits, ...misses]) {
    const [query, count] = [{ index: 'text', match } as const, Number(hits.includes(match))]
    expect(await list.find(query), match).toHaveLength(count)
    expect(await list.count(query), match).toBe(count)
    expect(await db.transaction(tx => tx.collections.notes.find(query)), match).toHaveLength(count)
  }
})

test('every kind of apostrophe may be left out, or typed as another', async () => {
  const names = [..."'’‘‛`´ʼʻʹ′＇"].map(mark => `O${mark}Hara`)
  const { list } = await filled([...names, 'Ohara'])
  for (const match of [...names, 'ohara'])
    expect(await list.count({ index: 'text', match }), match).toBe(names.length + 1)
})

test('the first consonant of a Korean syllable finds it while it still ends the syllable before', async () => {
  const typed = '각 갂 간 갇 갈 감 갑 갓 갔 강 갖 갗 갘 같 갚 갛 갃 갅 갆 갉 갊 갋 갌 갍 갎 갏 값'.split(' ')
  const words = [...'가까나다라마바사싸아자차카타파하'].map(next => `가${next}`)
  words.push(...'각사 간자 간하 갈가 갈마 갈바 갈사 갈타 갈파 갈하 갑사'.split(' '))
  const { list } = await filled(words)
  for (const [id, match] of typed.entries())
    expect(await list.find({ index: 'text', match }), match).toContainEqual(expect.objectContaining({ id }))
})

test.each([12, 420])('pages over %i documents have each once, and the typed spelling first', async length => {
  const kinds = ["o'hara's", 'oharas', "o'haras", 'o haras', "oharas o'haras", "ohara's"]
  const { db, list } = await filled(Array.from({ length }, (_, id) => `${kinds[id % 6]} ${id % 11 ? 'x' : '۷'}`))
  const all = await list.find()
  const ordered = [[1, 4], [2], [5], [0]].flatMap(some => all.filter(({ id }) => some.includes(id % 6)))
  for (const index of [{ index: 'text' }, { index: 'onBoard', eq: [{ anyOf: ['p', 'q'] }] }] as const)
    for (const match of ['oharas', 'oharas 7'])
      for (const reverse of [false, true]) {
        const expected = ordered.filter(({ id }) => match === 'oharas' || id % 11 === 0)
        if (reverse) expected.reverse()
        for (let from = 0; from <= expected.length; from += Math.ceil(expected.length / 9)) {
          const query = { ...index, match, reverse, after: expected[from - 1] }
          const page = { ...query, limit: length / 6 }
          const locked = await db.transaction(tx => tx.collections.notes.find(page), { locking: 'pessimistic' })
          expect(locked).toEqual(expected.slice(from, from + page.limit))
          expect(await list.find(page)).toEqual(locked)
          expect(await list.count(query)).toBe(expected.length - from)
        }
      }
})

test('other spellings cost nothing for a full page, and few documents otherwise', async () => {
  const read = { scans: 0, documents: 0 }
  const scan: Core['scan'] = request => {
    read.scans++
    return core.scan(request)
  }
  const getMany: Core['getMany'] = (keys, options) => {
    read.documents += keys.length
    return core.getMany(keys, options)
  }
  const texts = [...Array.from({ length: 600 }, () => "letters o'clock"), "O'Brien letters ۷", 'کیکی']
  const { list } = await filled(texts, Object.create(core, { scan: { value: scan }, getMany: { value: getMany } }))
  const costOf = async (match: string, count: number) => {
    await list.find({ index: 'text', match })
    Object.assign(read, { scans: 0, documents: 0 })
    expect(await list.find({ index: 'text', match, limit: 20 })).toHaveLength(count)
    return read
  }
  expect(await costOf('letters', 20)).toEqual({ scans: 1, documents: 0 })
  expect((await costOf('obrien', 1)).documents).toBeLessThan(30)
  expect((await costOf('letters 7', 1)).documents).toBeLessThan(30)
  expect((await costOf('كيكي', 1)).scans).toBe(2)
})
