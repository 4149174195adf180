/** Documents in a snapshot and at an earlier version. */

import { afterEach, expect, test } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import type { CollectionDefinitions } from '../../../src/api/collection-types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { convertDocument } from '../../../src/index.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const cores: LocalCore[] = []
afterEach(async () => {
  for (const core of cores.splice(0)) await core.close()
})

const newCore = async (): Promise<LocalCore> => {
  const core = await openLoneCore({ directory: createMemoryDirectory(), historyBytes: 2 ** 20 })
  cores.push(core)
  return core
}
const over = <C extends CollectionDefinitions>(core: LocalCore, definitions: C) =>
  createDatabase<C>(core, undefined, { collections: collectionLayer(definitions) })

const schema = z.object({ id: z.string(), done: z.boolean(), at: z.number() })
const plain = collection({ schema, key: 'id' })
const todos = collection({ schema, key: 'id', indexes: { byDone: ['done', 'at'] } })
const open = { index: 'byDone', eq: [false] } as const

test('both have the documents as they were, also by an index', async () => {
  const db = over(await newCore(), { todos })
  const list = db.collections.todos
  expect(await (await db.snapshot()).collections.todos.find()).toEqual([])
  const tea = { id: 'tea', done: false, at: 1 }
  const { version } = await list.insert(tea)
  const state = await db.snapshot()
  await list.update('tea', { done: true })
  await list.insert({ id: 'milk', done: false, at: 2 })
  for (const { collections } of [state, await db.at(version)]) {
    expect(await collections.todos.get('tea')).toEqual(tea)
    expect(await collections.todos.getMany(['milk', 'tea'])).toEqual([undefined, tea])
    expect(await collections.todos.find(open)).toEqual([tea])
    expect(await collections.todos.count(open)).toBe(1)
  }
  await state.close()
  await expect(state.collections.todos.get('tea')).rejects.toMatchObject({ code: 'CLOSED' })
})

test('an earlier version is read with its own indexes', async () => {
  const core = await newCore()
  const { version } = await over(core, { todos: plain }).collections.todos.insert({ id: 'tea', done: false, at: 1 })
  const db = over(core, { todos })
  await db.collections.todos.insert({ id: 'milk', done: false, at: 0 })
  const before = await db.at(version)
  expect((await before.collections.todos.find(open)).map(({ id }) => id)).toEqual(['tea'])
})

test('documents of an older schema are migrated, and nothing can be written or locked', async () => {
  const core = await newCore()
  const { version } = await over(core, { todos: plain }).collections.todos.insert({ id: 'tea', done: false, at: 1 })
  const newer = collection({
    schema: z.object({ id: z.string(), title: z.string() }),
    key: 'id',
    migrations: { 2: [convertDocument(({ id }) => ({ id: String(id), title: `a cup of ${id}` }))] },
  })
  const db = over(core, { todos: newer })
  await db.collections.todos.put({ id: 'tea', title: 'green' })
  const { collections } = await db.at(version)
  expect(await collections.todos.find()).toEqual([{ id: 'tea', title: 'a cup of tea' }])
  const untyped = collections.todos as unknown as typeof db.collections.todos
  await expect(untyped.delete('tea')).rejects.toMatchObject({ code: 'READ_ONLY' })
  await expect(untyped.get('tea', { forUpdate: true } as object)).rejects.toMatchObject({ code: 'VALIDATION' })
  await expect(untyped.get('tea', { consistency: 'local' })).rejects.toMatchObject({ code: 'VALIDATION' })
})

test('a query at read-committed finds documents as they were when its index was read', async () => {
  const core = await newCore()
  const db = over(core, { todos })
  const list = db.collections.todos
  await list.insert({ id: 'tea', done: false, at: 1 })
  await list.insert({ id: 'milk', done: false, at: 2 })
  const found = await db.transaction(
    async tx => {
      await tx.collections.todos.get('tea')
      const scan = core.scan.bind(core)
      core.scan = async request => {
        core.scan = scan
        const page = await scan(request)
        await list.update('tea', { done: true })
        return page
      }
      return tx.collections.todos.find(open)
    },
    { isolation: 'read-committed' },
  )
  expect(found.map(({ id, done }) => [id, done])).toEqual([
    ['tea', false],
    ['milk', false],
  ])
})
