/** `anyOf`, `where` and `include`: their special cases, and what they cost. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import type { CollectionDefinitions, DatabaseEvent, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { Fields } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { anyOf } from '../../../src/app/collections/query/any-of.ts'
import { conditionsOf } from '../../../src/app/collections/query/where.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import type { Core, CoreScan } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { people, posts, references, schema } from './posts.ts'

let core: LocalCore
/** What the core was asked, and how many entries it has answered with. */
const asked = { verbs: [] as string[], entries: 0 }
const events: DatabaseEvent[] = []
let beforeScan: ((request: CoreScan) => Promise<unknown>) | undefined
const opened: { close(): Promise<void> }[] = []

beforeEach(async () => {
  core = await openLoneCore()
  events.length = 0
  beforeScan = undefined
})
afterEach(async () => {
  for (const db of opened.splice(0)) await db.close()
  await core.close()
})

function counted(): Core {
  const changed: Partial<Core> = {
    async scan(request) {
      asked.verbs.push('scan')
      await beforeScan?.(request)
      const page = await core.scan(request)
      asked.entries += page.entries.count
      return page
    },
    getMany(keys, options) {
      asked.verbs.push('getMany')
      asked.entries += keys.length
      return core.getMany(keys, options)
    },
  }
  return new Proxy(core, {
    get(target, name) {
      const value = changed[name as keyof Core] ?? (target as Core)[name as keyof Core]
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

function openWith<C extends CollectionDefinitions>(definitions: C) {
  const collections = collectionLayer(definitions, event => events.push(event))
  const db = createDatabase(counted(), undefined, { collections, live: createLivePage })
  opened.push(db)
  return db
}
const open = () => openWith({ people, posts })

async function costOf(call: () => Promise<unknown>): Promise<typeof asked> {
  Object.assign(asked, { verbs: [], entries: 0 })
  await call()
  return structuredClone(asked)
}

async function withPeople() {
  const db = open()
  for (const id of ['ada', 'bob', 'cy']) await db.collections.people.put({ id, name: id })
  return db
}

describe('anyOf', () => {
  const fill = (db: ReturnType<typeof open>, from: number, to: number) =>
    db.transaction(async tx => {
      for (let id = from; id < to; id++) await tx.collections.posts.put({ id, state: `s${id % 3}`, at: id })
    })

  it('reads as much for a page of a large collection as of a small one', async () => {
    const db = open()
    const list = db.collections.posts
    const page = async (id: number) => {
      const after = (await list.get(id))!
      return costOf(() => list.find({ index: 'byState', eq: [anyOf(['s0', 's1'])], limit: 10, after }))
    }
    await fill(db, 0, 60)
    const small = await page(3)
    await fill(db, 60, 900)
    expect(small).toEqual({ verbs: ['getMany', 'scan', 'scan', 'getMany'], entries: 31 })
    expect([await page(3), await page(600)]).toEqual([small, small])
    const all = await list.find({ index: 'byState', eq: [anyOf(['s2', 's0'])] })
    expect(all.map(({ id }) => id)).toEqual([...Array(900).keys()].filter(id => id % 3 !== 1))
  })

  it('has the same order while its index is not built', async () => {
    const before = openWith({ people, posts: collection({ schema, key: 'id', references }) })
    for (const id of [1, 2, 3, 4]) await before.collections.posts.put({ id, state: `s${id % 2}`, at: id > 2 ? 0 : 1 })
    await using snapshot = await open().snapshot()
    const query = { index: 'slot', eq: [anyOf(['s1', 's0'])], where: { id: { not: 1 } } } as const
    const found = await snapshot.collections.posts.find(query)
    expect(found.map(({ id }) => id)).toEqual([3, 4, 2])
    expect(await snapshot.collections.posts.find({ ...query, after: found[0] })).toEqual(found.slice(1))
  })

  it('takes 1,000 combinations, also in a transaction that locks, and refuses more', async () => {
    const db = open()
    await fill(db, 0, 5)
    const upTo = (length: number) => anyOf([...Array(length).keys()])
    const query = { index: 'byState', eq: [anyOf(['s0', 's1', 's1']), upTo(500)] } as const
    for (const locking of ['optimistic', 'pessimistic'] as const) {
      const counting = async (tx: Transaction<{ people: typeof people; posts: typeof posts }>) =>
        tx.put(locking, await tx.collections.posts.count(query))
      await db.transaction(counting, { locking })
      expect(await db.get(locking)).toBe(4)
    }
    const more = db.collections.posts.find({ index: 'byState', eq: [anyOf(['s0', 's1']), upTo(501)] })
    await expect(more).rejects.toMatchObject({ code: 'TOO_LARGE', message: expect.stringMatching(/1000 combinations/) })
  })

  it('reads one state at read-committed, also with include', async () => {
    const db = await withPeople()
    await db.collections.posts.put({ id: 1, state: 'b', author: 'ada' })
    let scans = 0
    beforeScan = async () => {
      // Between the first read of the query and the others.
      if (++scans !== 2) return
      await db.transaction(async ({ collections }) => {
        await collections.people.update('ada', { name: 'later' })
        await collections.posts.update(1, { state: 'c' })
      })
    }
    const query = { index: 'byState', eq: [anyOf(['a', 'b'])], include: { author: true } } as const
    const found = await db.transaction(tx => tx.collections.posts.find(query), { isolation: 'read-committed' })
    expect(found).toMatchObject([{ state: 'b', author: { name: 'ada' } }])
  })
})

describe('where', () => {
  const day = (number: number) => new Date(number * 86_400_000)
  const document: Fields = {
    text: 'tea',
    emoji: '😀',
    zero: -0,
    big: 5n,
    done: false,
    due: day(2),
    bytes: Uint8Array.of(1, 2),
    nothing: null,
    empty: [],
    numbers: [1, 9],
    address: { city: 'Rome' },
    lines: [{ sku: 'a' }, { sku: 'b' }],
    'a.b': 1,
  }
  const passes = (where: object) => conditionsOf(where).every(({ test }) => test(document))

  it.each([
    { text: 'tea', done: false, zero: 0, big: 5n, due: day(2), bytes: Uint8Array.of(1, 2) },
    { text: { gt: 'te', lte: 'tea', startsWith: 't' }, due: { lt: day(3), gte: day(2) }, big: { gt: 4n } },
    { emoji: { gt: '\uffff' }, bytes: { gt: Uint8Array.of(1) }, done: { lt: true } },
    { nothing: null, absent: null, empty: null, 'address.street': null, 'text.length': null, toString: null },
    { id: { not: undefined } },
    { absent: { not: 'x' }, address: { not: null }, numbers: { not: anyOf([2, 3]) }, text: { not: { gt: 'u' } } },
    { numbers: 9, 'address.city': 'Rome', 'lines.sku': 'b', 'a.b': 1 },
    { text: anyOf(['x', 'tea']), absent: anyOf(['x', null]), due: anyOf(new Set([day(2)])) },
  ] as object[])('lets pass %#', where => expect(passes(where)).toBe(true))

  it.each([
    { text: 'tea', done: true },
    { text: 'Tea' },
    { done: null },
    { done: 0 },
    { big: 5 },
    { address: null },
    { bytes: Uint8Array.of(1) },
    { due: { lt: day(2) } },
    { absent: { lt: 5 } },
    { nothing: { lte: 0 } },
    { text: { lt: 5 } },
    { numbers: { gt: 1, lt: 9 } },
    { numbers: { not: 9 } },
    { text: anyOf([]) },
    { 'lines.sku': 'c' },
  ] as object[])('keeps out %#', where => expect(passes(where)).toBe(false))

  it('takes one message, as long as one page has enough', async () => {
    const list = open().collections.posts
    await Promise.all([...Array(100).keys()].map(id => list.put({ id, state: 's', at: id, tags: [`${id % 2}`] })))
    const idsOf = async (where: { tags: string } | { id: number }) =>
      (await list.find({ index: 'byState', eq: ['s'], where, limit: 3 })).map(({ id }) => id)
    expect(await idsOf({ tags: '1' })).toEqual([1, 3, 5])
    expect((await costOf(() => idsOf({ tags: '1' }))).verbs).toEqual(['scan'])
    expect(await idsOf({ id: 99 })).toEqual([99])
  })

  it('shares the live result of equal queries, and of no others', () => {
    const list = open().collections.posts
    const live = (query: object) => list.live({ index: 'byState', ...query })
    const one = live({ eq: [anyOf(['a', 'b'])], where: { at: { gt: 1, lt: 5 }, tags: anyOf(['x', 'y']) } })
    const where = { tags: anyOf(['y', 'x', 'y']), at: { lt: 5, gt: 1 }, id: { not: undefined } }
    expect(live({ where, eq: [anyOf(['b', 'a', 'b'])], include: { author: false } })).toBe(one)
    expect(list.liveCount({ include: { author: true } })).toBe(list.liveCount({ where: {} }))
    const values = [
      1,
      '1',
      1n,
      null,
      'null',
      true,
      anyOf([]),
      anyOf(['a', 'b']),
      'a","b',
      { not: 1 },
      { gt: 1 },
      { gte: 1 },
    ]
    const others = [{}, { include: { author: true } }, ...values.map(at => ({ where: { at } })), { where: { id: 1 } }]
    expect(new Set(others.map(live)).size).toBe(others.length)
  })
})

describe('include', () => {
  const include = { author: true, readers: true } as const

  it('leaves fields without an id alone, and has undefined for a document that is not there', async () => {
    const before = openWith({ people, posts: collection({ schema, key: 'id' }) })
    await before.collections.people.put({ id: 'ada', name: 'Ada' })
    const stored = [
      { id: 1 },
      { id: 2, author: null },
      { id: 3, author: 'gone', readers: ['gone', 'ada'] },
      { id: 4, author: 'zed' },
    ]
    for (const post of stored) await before.collections.posts.put({ ...post, state: 's' })
    const list = open().collections.posts
    const plain = { state: 's', tags: [], readers: [] }
    expect(await list.getMany([1, 2, 3, 9], { include })).toStrictEqual([
      { id: 1, ...plain },
      { id: 2, ...plain, author: null },
      { id: 3, ...plain, author: undefined, readers: [undefined, { id: 'ada', name: 'Ada' }] },
      undefined,
    ])
    const query = { index: 'byAuthor', eq: ['s'], include } as const
    const [after] = await list.find({ ...query, gte: 'gone' })
    expect((await list.find({ ...query, after })).map(({ id }) => id)).toEqual([4])
  })

  it('refuses to store a row, which would lose the id of a document that is not there', async () => {
    await openWith({ people, posts: collection({ schema, key: 'id' }) }).collections.posts.put({
      id: 1,
      author: 'gone',
    })
    const db = open()
    const list = db.collections.posts
    const row = (await list.get(1, { include })) as never
    const writes = [
      () => list.put(row),
      () => list.insert(row),
      () => list.update(1, row),
      () => list.update(1, () => row),
      () => db.transaction(tx => tx.collections.posts.put(row)),
      async () => collectionLayer({ people, posts }).draftedArgument('posts', 'put', [row]),
      async () => collectionLayer({ people, posts }).draftedArgument('posts', 'update', [1, row]),
    ]
    for (const write of writes)
      await expect(write()).rejects.toMatchObject({ code: 'VALIDATION', message: expect.stringContaining('include') })
    expect(await list.get(1)).toMatchObject({ author: 'gone' })
  })

  it('continues after a copy of a row, in an index over the reference', async () => {
    const list = (await withPeople()).collections.posts
    for (const [id, author] of ['cy', 'bob', 'ada'].entries()) await list.put({ id, state: 's', author })
    const query = { index: 'byAuthor', eq: ['s'], include, limit: 2 } as const
    const after = structuredClone((await list.find(query))[1])
    expect(await list.find({ ...query, after })).toMatchObject([{ author: { id: 'cy' } }])
  })

  it('takes in a change of an included document without a read, and keeps the other rows', async () => {
    const db = await withPeople()
    const list = db.collections.posts
    for (const [id, author] of ['ada', 'bob', 'bob'].entries()) await list.put({ id, author })
    const live = list.live({ include })
    const seen: (typeof live.current)[] = []
    await live.ready
    live.subscribe(rows => seen.push(rows))
    await db.collections.people.update('cy', { name: 'not shown' })
    const { verbs } = await costOf(() => db.collections.people.update('bob', { name: 'Bob' }))
    expect([verbs.includes('scan'), seen.length]).toEqual([false, 2])
    await list.put({ id: 3, author: 'cy' })
    const [first, second, third] = seen as NonNullable<typeof live.current>[]
    expect(third!.map(({ author }) => author?.name)).toEqual(['ada', 'Bob', 'Bob', 'not shown'])
    expect(second!.map((row, i) => [row === first![i], row === third![i]])).toEqual([
      [true, true],
      [false, true],
      [false, true],
    ])
  })

  it('tells which rows and included documents a draft has written', async () => {
    const db = await withPeople()
    for (const id of [1, 2]) await db.collections.posts.put({ id, author: 'ada' })
    type Tx = Transaction<{ people: typeof people; posts: typeof posts }>
    const mutators = {
      // Its preview sees the draft before it.
      async copy({ collections }: Tx) {
        const [post] = await collections.posts.find({ index: 'byState', eq: [anyOf([null, 'a'])], include })
        await collections.posts.update(2, { state: post!.author!.name })
      },
      rename: (tx: Tx) => tx.collections.people.update('ada', { name: 'Ada' }),
    }
    const collections = collectionLayer({ people, posts })
    const drafting = createDatabase<
      { people: typeof people; posts: typeof posts },
      { copy: undefined; rename: undefined }
    >(core, undefined, { collections, live: createLivePage })
    opened.unshift(drafting)
    const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
    // Drafts stay undecided, as if another tab was about to send them.
    outbox.exclusively = () => new Promise(() => {})
    await openDrafts(drafting, { core, outbox, mutators, random: nodeRandom })
    const lives = [
      drafting.collections.posts.live({ include }),
      drafting.live(['all'], state => state.collections.posts.find({ include })),
    ]
    for (const live of lives) live.subscribe(() => {})
    await Promise.all(lives.map(({ ready }) => ready))
    drafting.mutate.rename(undefined)
    drafting.mutate.copy(undefined)
    for (const live of lives) {
      await expect.poll(() => live.current?.[1]?.state).toBe('Ada')
      const [one, two] = live.current!
      expect([one, two, one!.author].map(row => drafting.draftOf(row)?.mutator)).toEqual([undefined, 'copy', 'rename'])
    }
  })

  it('migrates included documents, and names their collection if newer code has changed it', async () => {
    const old = await withPeople()
    await old.collections.posts.put({ id: 1, author: 'ada' })
    const newer = collection({
      schema: z.object({ id: z.string(), name: z.string(), lot: z.number().default(Math.random) }),
      key: 'id',
      migrations: { 2: [] },
    })
    const found = await openWith({ people: newer, posts }).collections.posts.get(1, { include })
    const lot = found?.author?.lot
    expect(await openWith({ people: newer, posts }).collections.people.get('ada')).toEqual({
      id: 'ada',
      name: 'ada',
      lot,
    })
    await expect(old.collections.posts.find({ include })).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
    expect(events).toEqual([{ type: 'outdated', collection: 'people' }])
  })
})

it.each([
  [{ index: 'byState', eq: anyOf(['a']) }, 'VALIDATION', /write eq: \[anyOf/],
  [{ index: 'byState', eq: [{ anyOf: 'a' }] }, 'VALIDATION', /eq\[0\].anyOf must be an array/],
  [{ index: 'byState', eq: [anyOf([{ a: 1 }])] }, 'INVALID_KEY', /eq\[0\].anyOf\[0\]/],
  [{ index: 'byState', gt: anyOf(['a']) }, 'INVALID_KEY', /gt/],
  [{ where: () => true }, 'VALIDATION', /where must be an object/],
  [{ where: { at: { below: 1 } } }, 'VALIDATION', /where.at has the unknown operator "below"/],
  [{ where: { tags: ['a'] } }, 'VALIDATION', /where.tags is an array/],
  [{ where: { at: { lt: null } } }, 'VALIDATION', /where.at.lt needs a value/],
  [{ where: { at: new Date(Number.NaN) } }, 'VALIDATION', /a valid Date/],
  [{ where: { state: /a/ } }, 'VALIDATION', /where.state must be/],
  [{ where: { state: { startsWith: 1 } } }, 'VALIDATION', /must be a string/],
  [{ where: { at: { not: { not: 1 } } } }, 'VALIDATION', /another not/],
  [{ where: { at: anyOf([...Array(10_001).keys()]) } }, 'TOO_LARGE', /the limit is 10000/],
  [{ include: { state: true } }, 'VALIDATION', /it has author, readers, parent/],
  [{ include: { author: { name: true } } }, 'VALIDATION', /must be true or false/],
  [{ include: ['author'] }, 'VALIDATION', /include must be an object/],
] as const)('refuses mistake %#, also while there is no document', async (query, code, message) => {
  const list = open().collections.posts
  const refusal = { code, message: expect.stringMatching(message) }
  await expect(list.find(query as never)).rejects.toMatchObject(refusal)
  await expect(list.count(query as never)).rejects.toMatchObject(refusal)
  expect(() => list.live(query as never)).toThrow(message)
})

describe('a document from before the schema, which an index cannot hold', () => {
  const query = { where: { owner: 'ada' }, orderBy: 'due' } as const

  async function withSuchADocument() {
    const schema = z.object({ id: z.number(), owner: z.string(), due: z.number() })
    const db = openWith({ tasks: collection({ schema, key: 'id', indexes: { byOwner: ['owner', 'due'] } }) })
    await db.collections.tasks.put({ id: 1, owner: 'ada', due: 1 })
    const older = openWith({ tasks: collection({ schema: schema.extend({ due: z.unknown() }), key: 'id' }) })
    await older.collections.tasks.put({ id: 2, owner: 'ada', due: 'x'.repeat(2100) })
    // Now the handle knows the catalog, which its transactions start from.
    await db.collections.tasks.count()
    return db
  }

  it('is found after a transaction has deleted it, queried and failed', async () => {
    const db = await withSuchADocument()
    const failing = db.transaction(async ({ collections: { tasks } }) => {
      await tasks.delete(2)
      throw new Error(`${(await tasks.find(query)).length} left`)
    })
    await expect(failing).rejects.toThrow('1 left')
    expect(await db.collections.tasks.find(query)).toHaveLength(2)
  })

  it('is found in a snapshot after a query of a newer state without it', async () => {
    const db = await withSuchADocument()
    const snapshot = await db.snapshot()
    await db.collections.tasks.delete(2)
    expect(await db.collections.tasks.find(query)).toHaveLength(1)
    expect(await snapshot.collections.tasks.find(query)).toHaveLength(2)
  })
})
