/** Collections in one database: what is stored, found and refused. */

import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { Collection, CollectionDefinitions, NoNames } from '../../../src/api/collection-types.ts'
import type { Database, WatchBatch } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { arrayUnion } from '../../../src/app/collections/operators.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { openApp, typedCalls } from './typed-app.ts'

const todos = collection({
  schema: z.object({
    id: z.string(),
    done: z.boolean().default(false),
    at: z.number(),
    mail: z.string().optional(),
    tags: z.array(z.string()).optional(),
  }),
  key: 'id',
  indexes: { byDone: ['done', 'at'], mail: { on: ['mail'], unique: true }, tags: ['tags', 'at'] },
})

let core: LocalCore
const opened: Database[] = []
const over = <C extends CollectionDefinitions = NoNames>(definitions: C): Database<C> => {
  const db = createDatabase(core, undefined, { collections: collectionLayer(definitions) })
  opened.push(db)
  return db
}

beforeAll(async () => {
  core = await openLoneCore()
})
afterAll(() => core.close())

/** A database of its own each time: a space. */
let spaces = 0
function fresh() {
  return over({ todos }).space(`space ${spaces++}`).collections.todos
}

const refusal = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'fulfilled',
    ({ code, issues }) => ({ code, paths: issues.map((issue: { path: unknown }) => issue.path) }),
  )

describe('documents', () => {
  it('are validated, and stored with defaults', async () => {
    const list = fresh()
    const { document, version } = await list.insert({ id: 'a', at: 1 })
    expect(document).toEqual({ id: 'a', done: false, at: 1 })
    expect(version).toMatch(/^[0-9a-f]{14}$/)
    expect(await list.get('a')).toEqual(document)
    expect(await list.getMany(['x', 'a'])).toEqual([undefined, document])
    expect(await refusal(list.insert({ id: 'b', at: 'late' as never }))).toEqual({
      code: 'VALIDATION',
      paths: [['at']],
    })
    expect(await list.count()).toBe(1)
  })

  it('wait for another write that creates a collection no longer than their own time', async () => {
    const stuck = new Proxy<Core>(core, {
      get(target, name) {
        const value = name === 'write' ? () => new Promise(() => {}) : target[name as keyof Core]
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
    const { notes } = createDatabase(stuck, undefined, {
      collections: collectionLayer({ notes: collection({ schema: z.object({ id: z.number() }), key: 'id' }) }),
    }).collections
    void notes.insert({ id: 1 })
    await expect(notes.insert({ id: 2 }, { timeoutMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true })
    const signal = AbortSignal.timeout(20)
    await expect(notes.insert({ id: 3 }, { signal })).rejects.toMatchObject({ code: 'ABORTED' })
  })

  it('are inserted once, replaced, updated and deleted', async () => {
    const list = fresh()
    await list.insert({ id: 'a', at: 1, mail: 'a@x' })
    expect(await refusal(list.insert({ id: 'a', at: 2 }))).toEqual({ code: 'EXISTS', paths: [['id']] })
    expect((await list.put({ id: 'a', at: 3 })).document).toEqual({ id: 'a', done: false, at: 3 })
    expect((await list.update('a', { done: true })).document).toEqual({ id: 'a', done: true, at: 3 })
    expect((await list.update('a', todo => ({ ...todo, at: todo.at + 1 }))).document.at).toBe(4)
    expect(await refusal(list.update('b', { done: true }))).toEqual({ code: 'ABSENT', paths: [] })
    expect(await refusal(list.update('a', { id: 'b' }))).toEqual({ code: 'VALIDATION', paths: [['id']] })
    await list.delete('a')
    await list.delete('a')
    expect(await list.get('a')).toBeUndefined()
    expect(await list.find({ index: 'byDone' })).toEqual([])
  })

  it('refuse a change that keeps its fields out of sight', async () => {
    const list = fresh()
    await list.insert({ id: 'a', at: 1 })
    const form = new FormData()
    form.set('mail', 'a@x')
    class Pairs {
      *[Symbol.iterator]() {
        yield ['mail', 'a@x']
      }
    }
    class Signal {
      at = 2
      get mail() {
        return 'a@x'
      }
    }
    const hidden = [form, new Map(form), new URLSearchParams('mail=a'), Promise.resolve({ at: 2 }), new Pairs()]
    for (const [change, path] of [
      ...hidden.map(one => [one, []]),
      [new Signal(), ['mail']],
      [Object.create({ mail: 'a@x' }), ['mail']],
    ] as [never, string[]][]) {
      const refused = { code: 'VALIDATION', paths: [path] }
      expect(await refusal(list.update('a', change))).toEqual(refused)
      expect(await refusal(list.upsert('a', change))).toEqual(refused)
      expect(await refusal(list.updateMany({ where: { id: 'a' } }, change))).toEqual(refused)
    }
    class Change {
      at = 3
      get label() {
        return 'not in the schema'
      }
    }
    expect((await list.update('a', new Change())).document).toEqual({ id: 'a', done: false, at: 3 })
  })

  it('are not made from a FormData or a promise, unless the schema converts it', async () => {
    const schema = z.object({ id: z.string().default('new'), title: z.string().default('') })
    const fromForm = z.preprocess(given => (given instanceof FormData ? Object.fromEntries(given) : given), schema)
    const definitions = { plain: collection({ schema, key: 'id' }), forms: collection({ schema: fromForm, key: 'id' }) }
    const { plain, forms } = over(definitions).space('forms').collections
    const form = new FormData()
    form.set('title', 'typed')
    await plain.insert({ title: 'old' })
    for (const given of [form, Promise.resolve({ title: 'typed' })] as never[])
      for (const write of [plain.insert(given), plain.put(given)])
        expect(await refusal(write)).toEqual({ code: 'VALIDATION', paths: [[]] })
    expect(await refusal(plain.update('new', () => form as never))).toEqual({ code: 'VALIDATION', paths: [[]] })
    expect((await forms.insert(form as never)).document).toEqual({ id: 'new', title: 'typed' })
  })

  it('refuse a promise or a Map in the place of an inner object, and take a File that has its fields', async () => {
    const part = z.object({ name: z.string().default('') })
    const schema = z.object({
      id: z.number(),
      main: part,
      more: z.array(part).default([]),
      any: z.unknown().optional(),
    })
    const { boxes } = over({ boxes: collection({ schema, key: 'id' }) }).space('boxes').collections
    const main = new File([], 'a.txt')
    expect((await boxes.insert({ id: 1, main, any: new Map([[1, 2]]) })).document.main).toEqual({ name: 'a.txt' })
    for (const hidden of [Promise.resolve({ name: 'b' }), new Map([['name', 'b']])] as never[]) {
      for (const [write, path] of [
        [() => boxes.insert({ id: 2, main, more: [main, hidden] }), ['more', 1]],
        [() => boxes.update(1, { main: hidden }), ['main']],
        [() => boxes.update(1, { more: arrayUnion(hidden) }), ['more', 0]],
        [() => boxes.update(1, box => ({ ...box, main: hidden })), ['main']],
      ] as const)
        expect(await refusal(write())).toEqual({ code: 'VALIDATION', paths: [path] })
    }
  })

  it('with a taken value are refused, until the value is free', async () => {
    const list = fresh()
    const taken = { code: 'UNIQUE', paths: [['mail']] }
    await list.insert({ id: 'a', at: 1, mail: 'a@x' })
    expect(await refusal(list.insert({ id: 'b', at: 1, mail: 'a@x' }))).toEqual(taken)
    // Apps show this text as the reason of a refused draft.
    await expect(list.insert({ id: 'b', at: 1, mail: 'a@x' })).rejects.toThrow(
      /^another document .* has the same mail; choose another value$/,
    )
    await list.insert({ id: 'b', at: 1 })
    await list.insert({ id: 'c', at: 1 })
    expect(await refusal(list.update('b', { mail: 'a@x' }))).toEqual(taken)
    await list.update('a', { mail: undefined })
    await list.update('b', { mail: 'a@x' })
    await list.delete('b')
    await list.put({ id: 'c', at: 1, mail: 'a@x' })
    expect(await list.find({ index: 'mail', eq: ['a@x'] })).toEqual([await list.get('c')])
  })

  it('written at the same time by several handles are all there, each value once', async () => {
    const name = `space ${spaces++}`
    const lists = [over({ todos }), over({ todos })].map(db => db.space(name).collections.todos)
    const made = await Promise.all(
      Array.from({ length: 40 }, (_, i) => refusal(lists[i % 2]!.insert({ id: `${i}`, at: i, mail: `${i % 20}@x` }))),
    )
    expect(made.filter(one => one === 'fulfilled').length).toBe(20)
    expect(await lists[0]!.count({ index: 'mail' })).toBe(20)
    await Promise.all(
      Array.from({ length: 20 }, () =>
        lists[0]!.update(made[0] === 'fulfilled' ? '0' : '20', todo => ({ ...todo, at: todo.at + 100 })),
      ),
    )
    expect((await lists[1]!.find({ index: 'byDone', reverse: true, limit: 1 }))[0]!.at).toBeGreaterThanOrEqual(2000)
  })

  it('are out of reach for keys and their ranges', async () => {
    const db = over({ todos }).space(`space ${spaces++}`)
    await db.put(true, 1)
    await db.collections.todos.insert({ id: 'a', at: 1 })
    expect(await db.scan().toArray()).toHaveLength(1)
    expect(await db.scan({ start: true }, { reverse: true }).toArray()).toHaveLength(1)
    const watch = db.watch({})
    await db.collections.todos.insert({ id: 'b', at: 1 })
    await db.put('k', 1)
    const batch: WatchBatch | undefined = (await watch.next()).value
    expect(batch?.events.map(({ key }) => key)).toEqual([['k']])
    await watch.return?.()
  })

  it('of another database that took the place of this one are found', async () => {
    const db = over({ todos, other: todos })
    const space = db.space(`space ${spaces++}`)
    await space.collections.todos.insert({ id: 'a', at: 1 })
    await space.drop()
    const same = over({ todos, other: todos }).space(space.name)
    await same.collections.other.insert({ id: 'a', at: 2 })
    await same.collections.todos.insert({ id: 'b', at: 3 })
    expect(await space.collections.todos.getMany(['a', 'b'])).toEqual([undefined, { id: 'b', at: 3, done: false }])
    await space.collections.todos.insert({ id: 'a', at: 4 })
    expect((await same.collections.other.get('a'))?.at).toBe(2)
  })
})

describe('queries', () => {
  const value = fc.constantFrom('', 'a', 'ab', 'b', 'é')
  const document = fc.record(
    {
      id: fc.constantFrom(...'abcdefgh'),
      done: fc.boolean(),
      at: fc.integer({ min: 0, max: 3 }),
      tags: fc.array(value, { maxLength: 3 }),
    },
    { requiredKeys: ['id', 'at'] },
  )
  type Todo = typeof todos extends { of?: { document: infer T } } ? T : never

  /** What a query over `tags` finds, without an index. */
  function expected(all: readonly Todo[], inRange: (tag: string | undefined) => boolean, reverse: boolean): string[] {
    const entries = all.flatMap(todo =>
      (todo.tags?.length ? todo.tags : [undefined])
        .filter(inRange)
        .map(tag => ({ tag: tag ?? '', missing: tag === undefined, todo })),
    )
    entries.sort((a, b) => {
      const byTag = a.missing === b.missing ? (a.tag < b.tag ? -1 : a.tag > b.tag ? 1 : 0) : a.missing ? -1 : 1
      return byTag || a.todo.at - b.todo.at || (a.todo.id < b.todo.id ? -1 : 1)
    })
    if (reverse) entries.reverse()
    return [...new Set(entries.map(({ todo }) => todo.id))]
  }

  const idsOf = async (found: Promise<{ id: string }[]>): Promise<string[]> => (await found).map(({ id }) => id)

  async function pagesOf(
    list: Collection<Todo, never, string, never>,
    query: object,
    limit: number,
  ): Promise<string[]> {
    const ids: string[] = []
    for (let after: Todo | undefined; ;) {
      const page = await list.find({ ...query, limit, ...(after === undefined ? {} : { after }) } as never)
      ids.push(...page.map(({ id }) => id))
      after = page.at(-1)
      if (page.length < limit) return ids
    }
  }

  it('find the same as a search through all documents, also page by page', async () => {
    const ranges = [
      [{}, () => true],
      [{ gte: 'a' }, tag => tag !== undefined && tag >= 'a'],
      [{ gt: 'a', lte: 'b' }, tag => tag !== undefined && tag > 'a' && tag <= 'b'],
      [{ lt: 'b' }, tag => tag !== undefined && tag < 'b'],
      [{ startsWith: 'a' }, tag => tag?.startsWith('a') === true],
      [{ eq: ['a'] }, tag => tag === 'a'],
      [{ eq: [null] }, tag => tag === undefined],
    ] as const satisfies readonly (readonly [object, (tag: string | undefined) => boolean])[]
    await fc.assert(
      fc.property(
        fc.array(document, { maxLength: 12 }),
        fc.boolean(),
        fc.boolean(),
        async (documents, reverse, isNew) => {
          const name = `space ${spaces++}`
          const { schema, key } = todos
          // Written by code that knows no index, and queried before there is one.
          const writer = over({ todos: isNew ? { schema, key } : todos }).space(name).collections.todos
          for (const one of documents) await writer.put(one)
          const list = over({ todos }).space(name).collections.todos
          const all = await list.find()
          for (const [range, inRange] of ranges) {
            const ids = expected(all, inRange, reverse)
            const query = { index: 'tags', reverse, ...range } as const
            expect(await idsOf(list.find(query)), JSON.stringify(query)).toEqual(ids)
            expect(await list.count(query)).toBe(ids.length)
            expect(await pagesOf(list as never, query, 2)).toEqual(ids)
          }
        },
      ),
      { numRuns: 20 },
    )
  })

  it('count matches of a filter, not what it has seen', async () => {
    const list = fresh()
    for (let at = 0; at < 30; at++) await list.insert({ id: `${at}`, at })
    const even = await list.find({ index: 'byDone', eq: [false], limit: 5, filter: todo => todo.at % 2 === 0 })
    expect(even.map(({ at }) => at)).toEqual([0, 2, 4, 6, 8])
    expect(await list.count({ index: 'byDone', eq: [false], gt: 10, limit: 7 })).toBe(7)
    expect(await list.count({ index: 'byDone', eq: [false], gt: 10 })).toBe(19)
    expect(await list.count({ gte: '2', lt: '3' })).toBe(11)
  })

  it('that are none are refused, with what would be right', async () => {
    const list = fresh()
    const find = (query: unknown) => list.find(query as never).catch(error => error.message)
    expect(await find({ index: 'byDate' })).toContain('byDone, mail, tags')
    expect(await find({ index: 'mail', eq: ['a', 'b'] })).toContain('only 1 columns')
    expect(await find({ index: 'mail', eq: ['a'], gt: 'b' })).toContain('gt needs a column')
    expect(await find({ index: 'mail', gt: null })).toContain('eq: [null]')
    expect(await find({ eq: ['a'] })).toContain('use get')
    expect(await find({ idnex: 'mail' })).toContain('did you mean "index"?')
    expect(await find({ index: 'mail', eq: ['a'], after: { id: 'x', mail: 'b' } })).toContain(
      'after must be a document',
    )
  })
})

it('a typed app runs as it compiles', async () => {
  const db = await openApp()
  const found = await typedCalls(db)
  expect(found.map(one => (one as unknown[]).length)).toEqual([1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1])
  await db.close()
})

it('a wrong definition is refused before anything is opened', () => {
  const refused = (definitions: unknown) => {
    try {
      collectionLayer(definitions as CollectionDefinitions)
      return 'taken'
    } catch (error) {
      return (error as Error).message
    }
  }
  expect(refused({ a: { key: 'id' } })).toContain('collections.a.schema')
  expect(refused({ a: { ...todos, key: 1 } })).toContain('collections.a.key')
  expect(refused({ a: { ...todos, indexes: { x: [] } } })).toContain('collections.a.indexes.x')
  expect(refused({ a: { ...todos, indexs: {} } })).toContain('did you mean "indexes"?')
})
