/** Indexes that newer code adds to documents that are there already. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import type { DatabaseEvent } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { convertField } from '../../../src/app/collections/migrations/define.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { withTimeouts } from '../../../src/kv/clocks/timeout-clock.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const schema = z.object({ id: z.number(), mail: z.string(), tags: z.array(z.string()).optional() })
const old = { people: collection({ schema, key: 'id' }) }
const today = {
  people: collection({ schema, key: 'id', indexes: { mail: { on: ['mail'], unique: true }, tags: ['tags'] } }),
}

let core: LocalCore
const events: DatabaseEvent[] = []
beforeEach(async () => {
  core = await openLoneCore()
  events.length = 0
})
afterEach(() => core.close())

const layer = () => collectionLayer(today, event => events.push(event))
const openAll = (over: Core = core) => createDatabase(over, undefined, { collections: layer() })
const open = (over: Core = core) => openAll(over).collections.people

async function states(): Promise<string[]> {
  const reader = new EntryReader(await core.getMany([catalogKey], readDefaults))
  reader.next()
  const { collections } = decodeCatalog(reader.bytes, reader.valueFrom, reader.valueTo)
  return collections[0]!.indexes.map(({ state }) => state)
}

/** The builder works in the background, and each of its steps is a write. */
async function becomes(...wanted: readonly string[]): Promise<void> {
  const ops = [{ type: 'put', key: Uint8Array.of(0x51), value: Uint8Array.of(1, 1) }] as const
  for (let writes = 0; writes < 1000 && (await states()).join() !== wanted.join(); writes++)
    await core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 1000 })
  expect(await states()).toEqual(wanted)
}

it('a query finds everything while its index is built, and afterwards by the index', async () => {
  const before = createDatabase(core, undefined, { collections: collectionLayer(old) }).collections.people
  await Promise.all(
    Array.from({ length: 1000 }, (_, id) => before.insert({ id, mail: `${id}`, tags: [`${id % 10}`, 'all'] })),
  )
  const people = open()
  expect(await people.count({ index: 'tags', eq: ['3'] })).toBe(100)
  await becomes('ready', 'ready')
  expect(await people.count({ index: 'tags', eq: ['all'] })).toBe(1000)
  expect(await people.find({ index: 'tags', eq: ['3'], limit: 2 })).toEqual(await people.getMany([3, 13]))
  await expect(people.insert({ id: 1000, mail: '999' })).rejects.toMatchObject({ code: 'UNIQUE' })
})

it('an index is also built for an app that does everything in transactions', async () => {
  const before = createDatabase(core, undefined, { collections: collectionLayer(old) }).collections.people
  for (let id = 0; id < 5; id++) await before.insert({ id, mail: `${id}` })
  const db = createDatabase(core, undefined, { collections: collectionLayer(today) })
  await db.transaction(tx => tx.collections.people.update(3, { mail: 'x' }))
  await becomes('ready', 'ready')
})

type People = ReturnType<typeof open>
const collisions: Readonly<Record<string, (people: People) => Promise<unknown>>> = {
  insert: people => people.insert({ id: -1, mail: '449' }),
  update: people => people.update(0, { mail: '449' }),
  'a write beside the builder': people =>
    people.insert({ id: -1, mail: 'a' }).then(() => people.put({ id: -2, mail: '449' })),
  'two new documents': people => Promise.all([-1, -2].map(id => people.insert({ id, mail: 'a' }))),
  'putMany with the owner': people => people.putMany([449, -1].map(id => ({ id, mail: '449' }))),
  insertMany: people =>
    people.insertMany([
      { id: -1, mail: 'a' },
      { id: -2, mail: '449' },
    ]),
  'a transaction that reads the new catalog, too': () =>
    openAll().transaction(
      async ({ collections: { people } }) => {
        await people.insert({ id: -1, mail: '449' })
        await people.insert({ id: -2, mail: 'a' })
      },
      { isolation: 'read-committed' },
    ),
  'a transaction that locks all documents': () =>
    openAll().transaction(
      async ({ collections: { people } }) => {
        await people.find()
        await people.update(0, { mail: '449' })
      },
      { locking: 'pessimistic' },
    ),
  'a transaction': () => openAll().transaction(tx => tx.collections.people.insert({ id: -1, mail: '449' })),
}

async function insertWithoutIndex(): Promise<void> {
  const { people } = createDatabase(core, undefined, { collections: collectionLayer(old) }).collections
  await people.insertMany(Array.from({ length: 450 }, (_, id) => ({ id, mail: `${id}` })))
}

it.each(Object.entries(collisions))('K18 a new unique index holds before it is built: %s', async (_, collide) => {
  await insertWithoutIndex()
  const people = open()
  await expect(collide(people)).rejects.toMatchObject({ code: 'UNIQUE' })
  await people.get(0)
  await becomes('ready', 'ready')
})

it('K18 a value that its owner gives up is free before the index is built', async () => {
  await insertWithoutIndex()
  const people = open()
  await people.putMany([
    { id: 449, mail: 'other' },
    { id: 448, mail: '449' },
  ])
  await people.insert({ id: -1, mail: '448' })
  await becomes('ready', 'ready')
})

/** The builder never gets its snapshot. `beforeScan` can delay the other reads of documents. */
const withoutBuild = (beforeScan: () => unknown, clock = core.clock): Core =>
  new Proxy<Core>(core, {
    get(target, name) {
      if (name === 'clock') return clock
      if (name === 'snapshot') return () => new Promise(() => {})
      const value = target[name as keyof Core]
      if (name !== 'scan') return typeof value === 'function' ? value.bind(target) : value
      return async (request: Parameters<Core['scan']>[0]) => {
        await beforeScan()
        return core.scan(request)
      }
    },
  })

it('K18 writes share one read of the documents, which the default timeout does not count', async () => {
  const { people: before } = createDatabase(core, undefined, { collections: collectionLayer(old) }).collections
  await before.insertMany(Array.from({ length: 2500 }, (_, id) => ({ id, mail: `${id}` })))
  let scans = 0
  const clock = withTimeouts(core.clock, { now: () => scans * 8000, after: (ms, run) => core.clock.after(ms, run) })
  const people = open(withoutBuild(() => scans++, clock))
  await people.insert({ id: -1, mail: 'a' })
  const atFirst = scans
  await people.insert({ id: -2, mail: 'b' })
  expect(scans).toBe(atFirst)
  for (const mail of ['0', '999', '1000', '2499', 'b'])
    await expect(people.insert({ id: -3, mail })).rejects.toMatchObject({ code: 'UNIQUE' })
  expect(await states()).toEqual(['building'])
})

it('K18 the default timeout does not count that read for a write that gives the page turns', async () => {
  await insertWithoutIndex()
  let scans = 0
  const timers = new Set<() => void>()
  const after = (_: number, run: () => void) => {
    timers.add(run)
    return () => void timers.delete(run)
  }
  const slowScan = (): void => {
    scans++
    for (const run of [...timers]) if (timers.delete(run)) run()
  }
  const clock = withTimeouts(core.clock, { now: () => scans * 60_000, after })
  const nextTurn = () => new Promise<void>(resolve => void core.clock.after(2, resolve))
  const base = withoutBuild(slowScan, clock)
  const people = open(new Proxy(base, { get: (_, name: keyof Core) => (name === 'nextTurn' ? nextTurn : base[name]) }))
  const added = Array.from({ length: 1100 }, (_, n) => ({ id: -1 - n, mail: `new ${n}` }))
  expect(await people.insertMany(added)).toHaveLength(1100)
  expect(scans).toBeGreaterThan(0)
})

it('K18 only a write of a new value waits, and no longer than its timeoutMs', async () => {
  await insertWithoutIndex()
  const people = open(withoutBuild(() => new Promise(() => {})))
  const late = people.insert({ id: -1, mail: 'a' }, { timeoutMs: 100 })
  await expect(late).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true, maybeCommitted: false })
  await people.update(0, { tags: ['a'] })
  await people.delete(1)
  expect(await people.getMany([-1, 0, 1])).toEqual([undefined, { id: 0, mail: '0', tags: ['a'] }, undefined])
})

it('K18 stored duplicates can be repaired, and the index holds from the next opening', async () => {
  await insertContradiction()
  await openAll().transaction(tx => tx.collections.people.update(249, { mail: '249' }))
  await expect(open().insert({ id: -1, mail: '248' })).rejects.toMatchObject({ code: 'UNIQUE' })
})

it.each(Object.entries(collisions))('K18 two stored documents with one value do not admit %s', async (_, write) => {
  await insertWithoutIndex()
  await createDatabase(core, undefined, { collections: collectionLayer(old) }).collections.people.update(2, {
    mail: '1',
  })
  const people = open()
  await people.count()
  await becomes('failed', 'ready')
  await expect(write(people)).rejects.toMatchObject({ code: 'UNIQUE' })
})

it('K18 such a pair stays editable, gets no third document, and is reported once', async () => {
  const before = createDatabase(core, undefined, { collections: collectionLayer(old) }).collections.people
  await before.insertMany([0, 1].map(id => ({ id, mail: 'twin' })))
  const people = open()
  await people.count()
  await becomes('failed', 'ready')
  const third = () => expect(people.insert({ id: 2, mail: 'twin' })).rejects.toMatchObject({ code: 'UNIQUE' })
  await third()
  await people.update(0, { tags: ['a'] })
  await people.put({ id: 1, mail: 'twin', tags: ['b'] })
  await people.updateMany({}, { tags: [] })
  await people.delete(0)
  await third()
  await people.update(1, { mail: 'other' })
  await people.insert({ id: 2, mail: 'twin' })
  expect(events).toHaveLength(1)
})

it('K18 a duplicate that a migration makes admits no other, while a document holds that up', async () => {
  await open().insertMany(['ADA', 'ada', 'bob', 'fails'].map((mail, id) => ({ id, mail })))
  await becomes('ready', 'ready')
  const lower = convertField('mail', (mail: string) => (mail === 'fails' ? (undefined as never) : mail.toLowerCase()))
  const next = { people: { ...today.people, migrations: { 2: [lower] } } }
  const collections = collectionLayer(next, event => events.push(event))
  const { people } = createDatabase(core, undefined, { collections }).collections
  await people.get(2)
  await expect.poll(() => events.map(({ type }) => type)).toEqual(['duplicate', 'error'])
  for (const mail of ['ada', 'bob'])
    await expect(people.insert({ id: 9, mail })).rejects.toMatchObject({ code: 'UNIQUE' })
  await people.insert({ id: 9, mail: 'cy' })
  for (const id of [0, 1]) await people.update(id, { tags: ['a'] })
})

it('K18 only the draft with a taken value is refused', async () => {
  await insertWithoutIndex()
  const db = createDatabase<typeof today, { add: number }>(core, undefined, {
    collections: layer(),
    live: createLivePage,
  })
  const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
  const add = (tx: Pick<typeof db, 'collections'>, id: number) =>
    tx.collections.people.insert({ id: -id, mail: `${id}` })
  await openDrafts(db, { core, outbox, mutators: { add }, random: nodeRandom })
  const results = await Promise.allSettled([449, 450].map(id => db.mutate.add(id).committed))
  expect(results).toMatchObject([
    { status: 'rejected', reason: { code: 'REFUSED', cause: { code: 'UNIQUE' } } },
    { status: 'fulfilled' },
  ])
})

it('two documents with one value are reported, and a later open tries again', async () => {
  const before = createDatabase(core, undefined, { collections: collectionLayer(old) }).collections.people
  for (let id = 0; id < 5; id++) await before.insert({ id, mail: `${id % 4}` })
  const people = open()
  await people.count()
  await becomes('failed', 'ready')
  expect(events).toEqual([{ type: 'duplicate', collection: 'people', index: 'mail', ids: [0, 4] }])
  expect(await people.find({ index: 'mail', eq: ['0'] })).toHaveLength(2)
  await people.update(4, { mail: '4' })
  expect(await states()).toEqual(['building', 'ready'])
  await open().count()
  await expect.poll(states, { timeout: 20_000 }).toEqual(['ready', 'ready'])
  await expect(people.update(4, { mail: '0' })).rejects.toMatchObject({ code: 'UNIQUE' })
  expect(events).toHaveLength(1)
})

/** Two of these documents have one value, which the builder finds in its second step. */
async function insertContradiction(): Promise<void> {
  const before = createDatabase(core, undefined, { collections: collectionLayer(old) }).collections.people
  await Promise.all(Array.from({ length: 250 }, (_, id) => before.insert({ id, mail: `${id % 249}` })))
  await open().count()
  await becomes('failed', 'ready')
}

it('a peer that tries again later than another one deletes nothing of its index', async () => {
  await insertContradiction()
  // Newer code would begin to build the index, and the late peer might have nothing left to write.
  await createDatabase(core, undefined, { collections: collectionLayer(old) }).collections.people.update(249, {
    mail: '249',
  })
  let go = (): void => {}
  const isLate = new Promise<void>(resolve => {
    go = resolve
  })
  let isWriting = (): void => {}
  const written = new Promise<void>(resolve => {
    isWriting = resolve
  })
  const late = new Proxy<Core>(core, {
    get(target, name) {
      const value = target[name as keyof Core]
      if (name !== 'write') return typeof value === 'function' ? value.bind(target) : value
      return async (request: Parameters<Core['write']>[0]) => {
        isWriting()
        await isLate
        return core.write(request)
      }
    },
  })
  await open(late).count()
  await written
  const people = open()
  await people.count()
  await becomes('ready', 'ready')
  go()
  await becomes('ready', 'ready')
  for (let reads = 0; reads < 10; reads++) await people.get(0)
  expect(await people.count({ index: 'mail' })).toBe(250)
})

it('queries over an index that has failed find each document on some page', async () => {
  await insertContradiction()
  const people = open()
  const query = { index: 'mail', eq: ['0'], limit: 1 } as const
  const [first] = await people.find(query)
  const [second] = await people.find({ ...query, after: first! })
  expect([first?.id, second?.id]).toEqual([0, 249])
})

it('documents are saved as text while an index is being built, or has failed', async () => {
  await insertContradiction()
  const text = await new Response(createDatabase(core).export({ format: 'jsonl' })).text()
  expect(text.match(/"document":/g)).toHaveLength(250)
})

/** With drafts that are shown, and never sent. */
async function openDrafted() {
  const db = createDatabase<typeof today, { add: number }>(core, undefined, {
    collections: layer(),
    live: createLivePage,
  })
  const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
  outbox.exclusively = () => new Promise(() => {})
  const add = (tx: Pick<typeof db, 'collections'>, id: number) => tx.collections.people.insert({ id, mail: `${id}` })
  await openDrafts(db, { core, outbox, mutators: { add }, random: nodeRandom })
  return db
}

it('drafts that run for the screen build no index', async () => {
  await insertContradiction()
  const db = await openDrafted()
  const count = db.collections.people.liveCount()
  count.subscribe(() => {})
  for (let id = 1000; id < 1003; id++) {
    db.mutate.add(id)
    await expect.poll(() => count.current).toBe(id - 749)
  }
  // Once when the documents were there, and once because of this handle.
  expect(events).toHaveLength(2)
})

it('a collection that only a draft has created is created by the first write', async () => {
  const db = await openDrafted()
  const count = db.collections.people.liveCount()
  count.subscribe(() => {})
  db.mutate.add(1)
  await expect.poll(() => count.current).toBe(1)
  await db.collections.people.insert({ id: 2, mail: '2' })
  expect(await open().find()).toEqual([{ id: 2, mail: '2' }])
  expect(count.current).toBe(2)
})

it('K18 an owner that keeps its value in the same putMany counts, however far the build is', async () => {
  await insertWithoutIndex()
  const layers = { collections: collectionLayer(today) }
  const stalled = withoutBuild(() => {})
  const { people } = createDatabase(stalled, undefined, layers).collections
  await expect(people.putMany([449, -1].map(id => ({ id, mail: '449' })))).rejects.toMatchObject({ code: 'UNIQUE' })
})
