/** Which index a query gets and what it reads, cursors, and the answers to mistakes. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const schema = z.object({
  id: z.number(),
  owner: z.string(),
  due: z.number(),
  title: z.string(),
  tags: z.array(z.string()),
  or: z.number(),
})
const indexes = {
  byOwner: ['owner', 'due'],
  due: { on: ['due'], unique: true },
  tags: ['tags'],
  title: { on: ['title'], fold: true },
  text: { words: ['title'] },
} as const
const declared = collection({ schema, key: 'id', indexes })
const openOn = (core: Core, tasks = declared) =>
  createDatabase(core, undefined, { collections: collectionLayer({ tasks }) }).collections.tasks
const size = 6000
const stored = Array.from({ length: size }, (_, id) => ({
  id,
  owner: id % 200 === 0 ? 'ada' : id < 3 || id > 3000 ? 'bob' : 'cy',
  due: (id * 7) % size,
  title: ["O'Brien", 'obrien obrienne', 'tea'][Math.min(2, id % 500)]!,
  tags: id % 500 === 0 ? [`t${id}`, 'home'] : [],
  or: id % 3,
}))
const idsOf = (found: readonly { id: number }[]) => found.map(({ id }) => id)

const read = { requests: 0, rows: 0 }
let core: Core
let tasks: ReturnType<typeof openOn>
beforeAll(async () => {
  core = await openLoneCore()
  const counted = <T>(answer: T, rows: number): T => {
    read.requests++
    read.rows += rows
    return answer
  }
  const getMany: Core['getMany'] = (keys, options) => counted(core.getMany(keys, options), keys.length)
  const scan: Core['scan'] = async request => {
    const page = await core.scan(request)
    return counted(page, page.entries.count)
  }
  tasks = openOn(Object.create(core, { getMany: { value: getMany }, scan: { value: scan } }))
  expect(await tasks.explain({ orderBy: 'due' })).toEqual({ index: 'due', sorts: false })
  for (let at = 0; at < size; at += 1000) await tasks.insertMany(stored.slice(at, at + 1000))
}, 120_000)
afterAll(() => core.close())

describe('the planner', () => {
  it.each<[object, string | null, boolean]>([
    [{}, null, false],
    [{ orderBy: { id: 'desc' } }, null, false],
    [{ where: { owner: 'ada' }, orderBy: 'due' }, 'byOwner', false],
    [{ where: { owner: 'ada' }, orderBy: ['owner', { due: 'desc' }] }, 'byOwner', false],
    [{ where: { owner: { anyOf: ['ada', 'bob'] } }, orderBy: 'due' }, 'byOwner', false],
    [{ where: { owner: 'ada' } }, 'byOwner', true],
    [{ where: { owner: 'ada', due: 0 } }, 'byOwner', false],
    [{ where: { due: { lt: 9 } }, orderBy: ['owner', 'due'] }, 'due', true],
    [{ where: { tags: 'home' }, orderBy: 'due' }, 'tags', true],
    [{ where: { title: 'tea' } }, 'title', false],
    [{ orderBy: ['owner', { due: 'desc' }] }, null, true],
    [{ orderBy: 'tags' }, null, true],
    [{ orderBy: 'title' }, null, true],
    [{ where: { tags: null } }, null, false],
    [{ where: { or: [{ owner: 'ada' }, { tags: 'home' }] } }, 'byOwner', true],
    [{ where: { or: [{ owner: 'ada' }, { or: 1 }] } }, null, false],
    [{ where: { due: 7, or: [{ tags: 'home' }] } }, 'due', false],
    [{ index: 'due', where: { owner: 'ada' }, orderBy: 'due' }, 'due', false],
    [{ index: 'text', match: 'tea', orderBy: 'due' }, 'text', true],
  ])('plans %j with %s', async (query, index, sorts) => {
    expect(await tasks.explain(query)).toEqual({ index, sorts })
  })

  it.each<[object, number, number]>([
    [{ where: { owner: 'bob' }, orderBy: { due: 'desc' }, limit: 20 }, 1, 21],
    [{ where: { owner: 'ada' } }, 1, 31],
    [{ where: { id: 77 } }, 1, 2],
    [{ where: { or: [{ owner: 'bob' }, { due: { lt: 9 } }, { id: 7 }] }, orderBy: 'due', limit: 20 }, 8, 200],
    [{ where: { id: { anyOf: [5000, 7, -1] } } }, 2, 4],
    [{ where: { owner: 'cy' }, limit: 20 }, 8, 2000],
  ])('answers %j with at most %i requests and %i rows', async (query, requests, rows) => {
    await tasks.find(query)
    Object.assign(read, { requests: 0, rows: 0 })
    expect(await tasks.find(query)).not.toEqual([])
    expect(read.requests).toBeLessThanOrEqual(requests)
    expect(read.rows).toBeLessThanOrEqual(rows)
  })

  it('keeps the order of the ids if a scan and an index each find some of the documents', async () => {
    for (const reverse of [false, true])
      for (const limit of [10, 2000]) {
        const own = idsOf(stored.filter(({ owner }) => owner === 'bob'))
        const wanted = (reverse ? own.reverse() : own).slice(1, 1 + limit)
        expect(idsOf(await tasks.find({ where: { owner: 'bob' }, reverse, limit, after: stored[own[0]!] }))).toEqual(
          wanted,
        )
      }
  })

  it('does not use up the reads of a transaction, which a scan would not', async () => {
    const db = createDatabase(core, undefined, { collections: collectionLayer({ tasks: declared }) })
    const seen: number[] = []
    await db.transaction(async tx => {
      const where = { title: 'tea' }
      expect(await tx.collections.tasks.find({ where, filter: ({ id }) => seen.push(id) === 1 })).toHaveLength(1)
      expect(await tx.collections.tasks.deleteMany({ where: { ...where, or: 9 } })).toEqual({ count: 0 })
      await tx.getMany(idsOf(stored))
      tx.put('done', true)
    })
    expect(seen).toEqual(idsOf(stored.filter(({ title }) => title === 'tea')))
  })

  it('sorts up to a large offset, by a field that is called "or"', async () => {
    expect(idsOf(await tasks.find({ orderBy: { or: 'desc' }, offset: size - 2 }))).toEqual([3, 0])
    expect(await tasks.count({ where: { or: 1 } })).toBe(size / 3)
  })
})

describe('a cursor', () => {
  it.each<object>([
    { gte: 10, lt: 30 },
    { index: 'due', lt: 20 },
    { index: 'byOwner', eq: [{ anyOf: ['bob', 'cy'] }], lt: 20 },
    { index: 'tags' },
    { index: 'title', startsWith: 'O' },
    { index: 'text', match: 'obrien' },
    { index: 'text', match: 'obrien', orderBy: 'due' },
    { index: 'byOwner', eq: ['ada'], orderBy: { due: 'desc' } },
  ])('leads through all of %j', async given => {
    for (const query of [given, { ...given, reverse: true }]) {
      const found = []
      let after: string | null = null
      do {
        const page: Awaited<ReturnType<typeof tasks.page>> = await tasks.page({ ...query, after, limit: 5 })
        found.push(...page.documents)
        after = page.cursor
      } while (after !== null && found.length < 100)
      expect(found.length).toBeGreaterThan(10)
      expect(found).toEqual(await tasks.find(query))
      expect(await tasks.find({ ...query, offset: 9, limit: 9 })).toEqual(found.slice(9, 18))
    }
  })

  it('outlasts its document and the numbers of the indexes', async () => {
    const other = await openLoneCore()
    const rebuilt = openOn(other, { ...declared, indexes: { due: indexes.due } })
    await rebuilt.insertMany([0, 1, 2].map(due => ({ ...stored[0]!, id: size + due, due })))
    for (const query of [{ index: 'due' }, { orderBy: 'due' }] as const) {
      const { cursor: after } = await tasks.page({ ...query, limit: 2 })
      expect(idsOf(await rebuilt.find({ ...query, after }))).toEqual([size + 1, size + 2])
    }
    await other.close()
  })

  it('is refused if it is damaged, or of another query', async () => {
    const query = { where: { owner: 'ada' }, orderBy: 'due', limit: 2 } as const
    const cursor = (await tasks.page(query)).cursor!
    expect(cursor).toMatch(/^[\w-]+$/)
    const damaged = [...cursor].flatMap((digit, at) => {
      const start = cursor.slice(0, at)
      return [{ after: start }, { after: start + (digit === 'A' ? 'B' : 'A') + cursor.slice(at + 1) }]
    })
    const others = [{ where: { owner: 'bob' } }, { orderBy: 'or' }, { reverse: true }, { index: 'due' }]
    for (const change of [...damaged, ...others] as object[])
      await expect(tasks.page({ ...query, after: cursor, ...change })).rejects.toMatchObject({ code: 'VALIDATION' })
  })
})

describe('a mistake', () => {
  it.each<[object, string]>([
    [{ where: { $or: [{ due: 1 }] } }, 'write where: { or: ['],
    [{ where: { or: { due: 1 } } }, 'write where: { or: ['],
    [{ where: { or: [{ due: { in: [1] } }] } }, 'where.or[0].due has the unknown operator "in"; write anyOf'],
    [{ where: { due: { ne: 1 } } }, 'write { not: value }'],
    [{ where: { or: [null] } }, 'where.or[0] must be an object'],
    [{ where: { not: { due: 1 } } }, 'write not inside the field'],
    [{ sort: 'due' }, 'write orderBy'],
    [{ skip: 1 }, 'write offset'],
    [{ take: 1 }, 'write limit'],
    [{ offset: -1 }, 'offset must be an integer'],
    [{ orderBy: { due: -1 } }, "'asc' or 'desc'"],
    [{ orderBy: ['due', 'desc'] }, "write orderBy: { due: 'desc' }"],
  ])('in %j is answered', async (query, advice) => {
    for (const call of ['find', 'count', 'page', 'explain'] as const)
      await expect(tasks[call](query)).rejects.toMatchObject({
        code: 'VALIDATION',
        message: expect.stringContaining(advice),
      })
  })

  it('such as an empty search deletes nothing', async () => {
    for (const match of ['', ' ?', null])
      await expect(tasks.deleteMany({ index: 'text', match })).rejects.toThrow('without a word')
  })

  it('in the size of or is refused before any read', async () => {
    const nested = (depth: number, width: number, leaf: object = { id: 1 }): object =>
      depth === 0 ? leaf : { or: Array(width).fill(nested(depth - 1, width, leaf)) }
    for (const where of [nested(16, 1), nested(1, 1000)]) expect(await tasks.count({ where, lt: 9 })).toBe(1)
    read.requests = 0
    for (const where of [
      nested(17, 1),
      nested(1, 1001),
      nested(15, 9),
      nested(1, 20, { id: { anyOf: idsOf(stored) } }),
    ])
      await expect(tasks.find({ where })).rejects.toMatchObject({ code: 'TOO_LARGE' })
    expect(read.requests).toBe(0)
  })
})
