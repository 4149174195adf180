/** How many messages a call sends to the core: between a page and its worker, each one counts. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import type { Core, CoreScan } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const notes = collection({
  schema: z.object({ id: z.number(), at: z.number(), text: z.string().optional(), mail: z.string().optional() }),
  key: 'id',
  indexes: { at: ['at'], mail: { on: ['mail'], unique: true } },
})

let core: LocalCore
beforeEach(async () => {
  core = await openLoneCore()
})
afterEach(() => core.close())

/** @param peeks Whether the caller can read the core's memory. */
function counting(peeks: boolean) {
  const sent: string[] = []
  const counted = (verb: 'getMany' | 'scan' | 'snapshot' | 'write') => {
    const ask = core[verb].bind(core) as (...args: unknown[]) => unknown
    return {
      value: (...args: unknown[]) => {
        sent.push(verb)
        return ask(...args)
      },
    }
  }
  const through: Core = Object.create(core, {
    getMany: counted('getMany'),
    scan: counted('scan'),
    snapshot: counted('snapshot'),
    write: counted('write'),
    ...(peeks ? {} : { peek: { value: () => undefined } }),
  })
  const list = createDatabase(through, undefined, { collections: collectionLayer({ notes }) }).collections.notes
  const during = async (call: () => Promise<unknown>): Promise<string> => {
    sent.length = 0
    await call()
    return sent.join(' ')
  }
  return { list, during }
}

for (const peeks of [true, false]) {
  it(`one for most calls, ${peeks ? 'where memory is shared' : 'and one more to read what is changed'}`, async () => {
    const { list, during } = counting(peeks)
    for (let id = 0; id < 30; id++) await list.insert({ id, at: id % 3, mail: `${id}` })
    const read = peeks ? '' : 'getMany '
    expect(await during(() => list.insert({ id: 30, at: 1, mail: '30' }))).toBe('write')
    expect(await during(() => list.update(30, { at: 2 }))).toBe(`${read}write`)
    expect(await during(() => list.put({ id: 30, at: 0 }))).toBe(`${read}write`)
    expect(await during(() => list.delete(30))).toBe(`${read}write`)
    expect(await during(() => list.get(3))).toBe('getMany')
    expect(await during(() => list.find({ index: 'at', eq: [2] }))).toBe('scan')
    expect(await during(() => list.find({ index: 'at', limit: 5, reverse: true }))).toBe('scan')
    expect(await during(() => list.find({ gte: 5, lt: 20 }))).toBe('scan')
    expect(await during(() => list.count())).toBe('scan')
    expect(await during(() => list.count({ index: 'at', eq: [2] }))).toBe('scan')
    expect(await during(() => list.insert({ id: 3, at: 1 }).catch(() => {}))).toBe('write getMany')
    expect(core.statusSnapshot().status.snapshots.held).toBe(0)
  })
}

it('a query that does not fit into one page still finds everything, in one state', async () => {
  const { list, during } = counting(true)
  const text = 'x'.repeat(300_000)
  for (let id = 0; id < 10; id++) await list.insert({ id, at: -id, text })
  let found: readonly { id: number }[] = []
  const sent = await during(async () => {
    found = await list.find({ index: 'at' })
  })
  expect(found.map(({ id }) => id)).toEqual([9, 8, 7, 6, 5, 4, 3, 2, 1, 0])
  expect(sent).toContain('snapshot')
  expect((await list.find({ index: 'at', limit: 2 })).map(({ id }) => id)).toEqual([9, 8])
  expect(core.statusSnapshot().status.snapshots.held).toBe(0)
})

it('a write of many documents gives the page a turn whenever it has worked for some time', async () => {
  let [nowMs, worked] = [0, 0]
  const slices: number[] = []
  const nextTurn = async (): Promise<void> => {
    slices.push(worked)
    worked = 0
  }
  const clock = Object.create(core.clock, { now: { value: () => nowMs } })
  const slow: Core = Object.create(core, { nextTurn: { value: nextTurn }, clock: { value: clock } })
  const list = createDatabase(slow, undefined, { collections: collectionLayer({ notes }) }).collections.notes
  await list.insertMany(Array.from({ length: 500 }, (_, id) => ({ id, at: id })))
  expect(slices).toEqual([])
  const raise = <T extends { at: number }>(note: T): T => {
    nowMs += 0.25
    worked++
    return { ...note, at: note.at + 1000 }
  }
  expect(await list.updateMany({}, raise)).toEqual({ count: 500 })
  expect(Math.max(worked, ...slices)).toBeLessThanOrEqual(64)
  expect(await list.count({ index: 'at', gte: 1000 })).toBe(500)
  slices.length = 0
  await list.insertMany(Array.from({ length: 1500 }, (_, at) => ({ id: 500 + at, at })))
  expect(slices, 'after the schema has run, and before the write is packed').toHaveLength(2)
})

it('documents are counted where they are, each once, however many there are', async () => {
  const schema = z.object({ id: z.number(), tags: z.array(z.string()) })
  const tagged = collection({ schema, key: 'id', indexes: { tags: ['tags'] } })
  let bytes = 0
  const through: Core = Object.create(core, {
    scan: {
      value: async (request: CoreScan) => {
        const page = await core.scan({ ...request, limit: Math.min(request.limit, 50) })
        bytes += page.entries.bytes.length
        return page
      },
    },
  })
  const db = createDatabase(through, undefined, { collections: collectionLayer({ tagged }) })
  const list = db.collections.tagged
  const tags = (id: number) => (id % 4 === 0 ? ['a', 'b'] : ['a'])
  await db.transaction(tx => {
    for (let id = 0; id < 120; id++) tx.collections.tagged.insert({ id, tags: tags(id) })
  })
  bytes = 0
  expect(await list.count()).toBe(120)
  expect(await list.count({ limit: 110 })).toBe(110)
  expect(await list.count({ gte: 10 })).toBe(110)
  expect(await list.count({ index: 'tags', gte: 'b' })).toBe(30)
  expect(bytes).toBeLessThan(1000)
  // Of these pages, one has the first tag of a document, and another one the second.
  expect(await list.count({ index: 'tags' })).toBe(120)
})
