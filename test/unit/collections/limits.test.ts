/** What ids, indexes, totals and the catalog can hold. A refused write stores nothing. */
import { expect } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import { encodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey } from '../../../src/app/collections/format/layout.ts'
import { onDevice } from './device.ts'

const schema = z.object({ id: z.any(), tag: z.any() })
const plain = collection({ schema, key: 'id' })
const indexed = collection({ schema, key: 'id', indexes: { byTag: ['tag'] } })
const counted = collection({ schema, key: 'id', totals: { perTag: { by: ['tag'] } } })
const numbers = (length: number) => Array.from({ length }, (_, i) => i)
const refusal = (code: string, field: string, text: string) => ({
  code,
  message: expect.stringContaining(text),
  issues: [{ path: [field] }],
})

onDevice('an id takes at most 1,024 bytes, and is no Date', async ({ open }) => {
  const { notes } = open({ notes: plain }).collections
  const longest = { id: 'x'.repeat(1022), tag: 1 }
  await notes.insert(longest)
  const id = `${longest.id}x`
  await expect(notes.get(id)).rejects.toMatchObject({ code: 'TOO_LARGE' })
  await expect(notes.insert({ id, tag: 1 })).rejects.toMatchObject(refusal('VALIDATION', 'id', 'takes 1025 bytes'))
  await expect(notes.put({ id: new Date(0), tag: 1 })).rejects.toMatchObject(
    refusal('VALIDATION', 'id', 'must be a string'),
  )
  expect(await notes.find()).toEqual([longest])
})

onDevice('an index refuses an object, and more than 1,000 elements', async ({ open }) => {
  const { notes } = open({ notes: indexed }).collections
  await notes.insert({ id: 1, tag: numbers(1000) })
  await expect(notes.update(1, { tag: numbers(1001) })).rejects.toMatchObject(
    refusal('TOO_LARGE', 'tag', 'at most 1000 entries'),
  )
  await expect(notes.update(1, { tag: {} })).rejects.toMatchObject(
    refusal('VALIDATION', 'tag', '"byTag" cannot hold it'),
  )
  expect(await notes.find({ index: 'byTag', eq: [999] })).toEqual([{ id: 1, tag: numbers(1000) }])
})

onDevice(
  'a new index gets all entries of documents that have more than one step writes',
  async ({ open, stored, pause }) => {
    await open({ notes: plain }).collections.notes.insertMany([1000, 1000, 1].map((n, id) => ({ id, tag: numbers(n) })))
    const { notes } = open({ notes: indexed }).collections
    await notes.get(0)
    await pause()
    expect((await stored()).indexes).toMatchObject([{ state: 'ready' }])
    expect(await notes.count({ index: 'byTag', eq: [0] })).toBe(3)
  },
)

onDevice('a total refuses to group by an object, or by a text that fits no key', async ({ open }) => {
  const { notes } = open({ notes: counted }).collections
  await notes.insert({ id: 1, tag: 'a' })
  await expect(notes.update(1, { tag: {} })).rejects.toMatchObject(
    refusal('VALIDATION', 'tag', '"perTag" cannot group by it'),
  )
  await expect(notes.update(1, { tag: 'x'.repeat(5000) })).rejects.toMatchObject(
    refusal('TOO_LARGE', 'tag', 'cannot count this document'),
  )
  expect([await notes.get(1), await notes.total('perTag', ['a'])]).toEqual([{ id: 1, tag: 'a' }, 1])
})

onDevice(
  'a catalog without free numbers refuses a collection, and keeps the others',
  async ({ open, catalog, putRow }) => {
    const { first, last, extra } = open({ first: plain, last: plain, extra: plain }).collections
    const note = { id: 1, tag: 'a' }
    await first.insert(note)
    await putRow(catalogKey, encodeCatalog({ ...(await catalog()), next: 0xfffe }))
    await last.insert(note)
    await expect(extra.insert(note)).rejects.toMatchObject({
      code: 'TOO_LARGE',
      message: expect.stringContaining('at most 65519 collections'),
    })
    expect(await Promise.all([first, last, extra].map(one => one.find()))).toEqual([[note], [note], []])
  },
)
