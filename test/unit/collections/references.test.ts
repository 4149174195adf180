/** The declaration of references, and the documents that `include` reads through them. */
import { expect } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { onDevice } from './device.ts'

const lists = collection({ schema: z.object({ id: z.number() }), key: 'id' })
const schema = z.object({ id: z.number(), list: z.number() })
const tasks = collection({ schema, key: 'id', references: { list: 'lists' } })
const include = { list: true } as const

onDevice('a reference must name a collection that is opened with it', async ({ open }) => {
  expect(() => open({ tasks })).toThrow('references.list must name a collection that is opened with it, not "lists"')
})

onDevice('a value from before the reference that can be no id includes nothing', async ({ open }) => {
  const old = open({
    lists,
    tasks: collection({ schema: schema.extend({ list: z.unknown() }), key: 'id' }),
  }).collections
  await old.lists.insert({ id: 1 })
  await old.tasks.insertMany([true, 1].map((list, id) => ({ id, list })))
  expect(await open({ lists, tasks }).collections.tasks.find({ include })).toEqual([
    { id: 0, list: undefined },
    { id: 1, list: { id: 1 } },
  ])
})

onDevice('at read-committed, a document and the one that it includes are of one state', async ({ open, core }) => {
  const rival = open({ lists, tasks }).collections
  let list = 0
  await rival.lists.insert({ id: list })
  await rival.tasks.insert({ id: 1, list })
  const getMany: Core['getMany'] = async (...request) => {
    const entries = await core.getMany(...request)
    await rival.lists.insert({ id: ++list })
    await rival.tasks.update(1, { list })
    await rival.lists.delete(list - 1)
    return entries
  }
  const db = open({ lists, tasks }, { getMany, peek: () => undefined })
  const task = await db.transaction(tx => tx.collections.tasks.get(1, { include }), { isolation: 'read-committed' })
  expect(task).toEqual({ id: 1, list: { id: expect.toSatisfy(id => id < list) } })
})
