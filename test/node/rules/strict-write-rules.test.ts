/** Write rules: the turn of each operation, and `wholeWrite`. */
import { inspect, types } from 'node:util'
import { describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection, increment, testRules } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Database, Op } from '../../../src/api/types.ts'
import type { Change, RuleRead, Rules, WriteRule } from '../../../src/hosting/sync/rules/rules.ts'

const schema = z.object({ id: z.number(), n: z.number().default(0), role: z.number().optional() })
const collections = {
  roles: collection({ schema, key: 'id', totals: { all: { by: [] } } }),
  cards: collection({ schema, key: 'id', references: { role: 'roles' } }),
}
type App = Database<typeof collections>

async function start(allow: WriteRule['allow'], more: Partial<Rules> = {}, options: Partial<WriteRule> = {}) {
  const rules: Rules = {
    version: 1,
    strict: true,
    collections,
    access: () => 'guest',
    read: () => [[], { roles: true, cards: true }],
    write: {
      ...Object.fromEntries(Object.keys(collections).map(name => [name, { collection: name, allow, ...options }])),
      keys: { prefix: [], allow, ...options },
    },
    ...more,
  }
  const errors: Error[] = []
  const host = await testHost(rules, { onError: error => errors.push(error as Error) })
  onTestFinished(() => host.close())
  return { host, rules, errors, room: host.db as unknown as App, db: (await host.as('app:ada')) as unknown as App }
}

const upTo = (length: number) => Array.from({ length }, (_, i) => i)
const put = (...key: (string | number)[]): Op => ({ type: 'put', key, value: 1 })
const inTurn = { code: 'FORBIDDEN', reason: 'no', message: expect.stringMatching(/earlier operations.*wholeWrite/) }
const beforeWrite = { code: 'FORBIDDEN', reason: 'no', message: expect.not.stringContaining('earlier') }
const withRole = { include: { role: true } } as never
const roleOf = (card: unknown): unknown => Object(card).role

describe.each(['guest', 'member'] as const)('U20 a %s', access => {
  test.each<[string, boolean, (read: RuleRead) => Promise<unknown>]>([
    ['get', true, read => read.get(['role', 1])],
    ['getEntry', true, read => read.getEntry(['role', 1])],
    ['getMany', true, async read => (await read.getMany(['other', ['role', 1]]))[1]],
    ['scan', true, async read => (await read.scan({ prefix: 'role' }).toArray())[0]],
    ['get of a document', false, read => read.collections.roles!.get(1)],
    ['getMany of documents', false, async read => (await read.collections.roles!.getMany([0, 1]))[1]],
    ['find', false, async read => (await read.collections.roles!.find())[0]],
    ['page', false, async read => (await read.collections.roles!.page()).documents[0]],
    ['count', false, read => read.collections.roles!.count()],
    ['total', false, read => read.collections.roles!.total('all')],
  ])('edits and then gives up a role that is read by %s, but not the other way round', async (_, isKey, roleIn) => {
    const allow: WriteRule['allow'] = async (_, __, read) => Boolean(await roleIn(read)) || 'no'
    const { db, room, errors } = await start(allow, { access: () => access })
    await room.put(['role', 1], 1)
    await room.collections.roles.put({ id: 1 })
    type Step = (tx: App) => unknown
    const leave: Step = tx => (isKey ? tx.delete(['role', 1]) : tx.collections.roles.delete(1))
    const edits: Step[] = [tx => tx.put('card', 1), tx => tx.collections.cards.put({ id: 1 })]
    const write = (steps: readonly Step[]) =>
      db.transaction(async tx => {
        for (const step of steps) await step(tx as never)
      })
    for (const edit of edits) await expect(write([leave, edit])).rejects.toMatchObject(inTurn)
    await write([...edits, leave])
    expect([await room.collections.cards.count(), errors]).toEqual([1, []])
  })

  test('votes once, also in one write', async () => {
    const allow: WriteRule['allow'] = async (_, { key }, read) =>
      !(await read.collections.cards!.get(1 - Number(key[0]))) || 'no'
    const { db, room } = await start(allow, { access: () => access })
    await expect(db.collections.cards.insertMany([{ id: 0 }, { id: 1 }])).rejects.toMatchObject(inTurn)
    expect(await room.collections.cards.count()).toBe(0)
  })
})

test.each<[string, (cards: RuleRead['collections'][string]) => Promise<unknown>]>([
  ['get', cards => cards.get(1, withRole)],
  ['getMany', async cards => (await cards.getMany([0, 1], withRole))[1]],
  ['find', async cards => (await cards.find(withRole))[0]],
  ['page', async cards => (await cards.page(withRole)).documents[0]],
])('U20 include in %s counts by its keys', async (_, cardIn) => {
  let runs = 0
  const { db, room } = await start(async (_, __, read) => {
    runs++
    return Object(roleOf(await cardIn(read.collections.cards!))).n === 0 || 'no'
  })
  await room.collections.roles.put({ id: 1 })
  await room.collections.cards.put({ id: 1, role: 1 })
  const rolesOf = (...ids: number[]) => ids.map(id => ({ id, n: 1 }))
  await expect(db.collections.roles.putMany(rolesOf(1, 2))).rejects.toMatchObject(inTurn)
  runs = 0
  await db.collections.roles.putMany(rolesOf(3, 2, 1))
  expect(runs).toBe(3)
})

test('U20 no operation gains a right from an earlier one', async () => {
  const allow: WriteRule['allow'] = async (_, { key }, read) => key[0] === 'role' || !!(await read.get('role')) || 'no'
  const { db } = await start(allow)
  await expect(db.batch([put('role'), put('card')])).rejects.toMatchObject(beforeWrite)
})

test('U20 what a rule reads only in its turn has the earlier operations, too', async () => {
  const { db } = await start(async (_, __, read) => !(await read.get('a')) || !(await read.get('b')) || 'no')
  await expect(db.batch([put('b'), put('a'), put('c')])).rejects.toMatchObject(inTurn)
  await db.batch([put('a'), put('c'), put('b')])
})

test('U6 what a rule reads only in its turn still holds at the commit', async () => {
  let interfere = async (): Promise<unknown> => room.put('closed', true)
  const { db, room } = await start(async (_, __, read) => {
    if (!(await read.get('a'))) return true
    const isClosed = await read.get('closed')
    await interfere()
    interfere = async () => {}
    return !isClosed || 'no'
  })
  await expect(db.batch([put('a'), put('b')])).rejects.toMatchObject(inTurn)
})

test('ADD12 a sum that a rule reads only in its turn is the one that is committed', async () => {
  let interfere = async (): Promise<unknown> => room.add('sum', 5)
  const { db, room } = await start(async (_, __, read) => {
    if (!(await read.get('a'))) return true
    const sum = await read.get<number>('sum')
    await interfere()
    interfere = async () => {}
    return sum! < 3 || 'no'
  })
  await expect(db.batch([{ type: 'add', key: 'sum', delta: 1 }, put('a'), put('b')])).rejects.toMatchObject(inTurn)
})

test('U20 additions come first, and the refusal says so', async () => {
  const { db } = await start(async (_, __, read) => !(await read.get('sum')) || 'no')
  await expect(db.batch([put('a'), { type: 'add', key: 'sum', delta: 1 }])).rejects.toThrow('Additions count as the')
})

test('U20 a cache for each `read` hides no read', async () => {
  const cache = new WeakMap<RuleRead, Promise<unknown>>()
  const { db } = await start(async (_, __, read) => {
    if (!cache.has(read)) cache.set(read, read.get('closed'))
    return !(await cache.get(read)) || 'no'
  })
  await expect(db.batch([put('closed'), put('a')])).rejects.toMatchObject(inTurn)
})

test.each<[string, (read: RuleRead) => object]>([
  ['read.collections', read => read.collections],
  ['a collection', read => read.collections.cards!],
])('U20 a cache for each %s hides no read', async (_, ownerIn) => {
  const cache = new WeakMap<object, Promise<number>>()
  const { db } = await start(async (_, __, read) => {
    const owner = ownerIn(read)
    if (!cache.has(owner)) cache.set(owner, read.collections.cards!.count())
    return (await cache.get(owner)) === 0 || 'no'
  })
  await expect(db.collections.cards.insertMany([{ id: 0 }, { id: 1 }])).rejects.toMatchObject(inTurn)
})

test('U20 a rule runs once for each operation, unless an earlier one changes what it has read', async () => {
  let runs = 0
  const { db } = await start(async (_, { key }, read) => {
    runs++
    await Promise.all([read.get(key), read.scan({ prefix: key }).toArray(), read.get(['n', 150])])
    return (await read.collections.roles!.count()) === 0
  })
  await db.batch(upTo(200).map(n => put('n', n)))
  expect(runs).toBe(200 + 49)
})

test('concurrent edits of one document each see the result of the one before', async () => {
  const { db, room } = await start(async (_, { key, value, before }, read) => {
    const stored = await read.collections.cards!.get(key[0]!)
    return (Object(value).n === Object(before).n + 1 && stored?.n === Object(before).n) || 'no'
  })
  await room.collections.cards.put({ id: 1 })
  await Promise.all(upTo(8).map(() => db.collections.cards.update(1, { n: increment(1) })))
  expect(await room.collections.cards.get(1)).toMatchObject({ n: 8 })
})

test('an asynchronous schema changes no verdict', async () => {
  const slow = { ...collections, roles: collection({ schema: schema.refine(async () => true), key: 'id' }) }
  const allow: WriteRule['allow'] = async (_, { value }, read) =>
    !(await read.collections.roles!.get(Object(value).id - 1)) || 'no'
  const { db } = await start(allow, { collections: slow })
  await expect(db.collections.roles.putMany([{ id: 1 }, { id: 2 }])).rejects.toMatchObject(inTurn)
  await db.collections.roles.putMany([{ id: 2 }, { id: 1 }])
})

describe.each<[string, (change: Change, read: RuleRead) => unknown]>([
  ['change.all', change => change.all],
  ['read.after', (_, read) => read.after('a')],
])('U21 %s', (name, look) => {
  test.each(['passes on', 'catches'])('fails a rule that %s the error', async what => {
    const { db, errors } = await start(async (_, change, read) => {
      try {
        await look(change, read)
      } catch (error) {
        if (what !== 'catches') throw error
      }
      return true
    })
    await expect(db.put('a', 1)).rejects.toThrow('the rule has failed')
    expect(errors.map(({ cause }) => String(cause))).toEqual([
      expect.stringContaining(`${name} needs wholeWrite: true in write.keys`),
    ])
  })
})

test('U21 a rule with wholeWrite sees the write in its order, and is not replayed', async () => {
  const seen: unknown[] = []
  const allow: WriteRule['allow'] = async (_, { all }, read) => {
    seen.push([all.map(({ key }) => key[0]), await read.get('a'), await read.after('a')])
    return true
  }
  const { db } = await start(allow, {}, { wholeWrite: true })
  await db.transaction(async tx => {
    await tx.collections.cards.put({ id: 1 })
    tx.put('a', 2)
    await tx.collections.roles.put({ id: 3 })
  })
  expect(seen).toEqual(upTo(3).map(() => [[1, 'a', 3], undefined, 2]))
})

test('U21 the operations under wholeWrite count in the turns of other rules', async () => {
  const write: Rules['write'] = {
    a: { prefix: 'a', wholeWrite: true, allow: () => true },
    b: { prefix: 'b', allow: async (_, __, read) => !(await read.get('a')) || 'no' },
  }
  const { db } = await start(() => true, { write })
  await expect(db.batch([put('a'), put('b')])).rejects.toMatchObject(inTurn)
})

test('U21 a rule can log, spread and clone its plain arguments, and its limit still holds', async () => {
  const copies: unknown[] = []
  const { db, errors } = await start(async (_, change, read) => {
    inspect([change, read], { showHidden: true })
    copies.push(
      [{ ...change }, structuredClone(change), JSON.parse(JSON.stringify(change))],
      [change, read].some(types.isProxy),
    )
    return (await { ...read }.collections.cards!.count()) < 1 || 'no'
  })
  await expect(db.collections.cards.putMany([{ id: 1 }, { id: 2 }])).rejects.toMatchObject(inTurn)
  const first = { type: 'put', key: [1], value: { id: 1, n: 0 }, collection: 'cards' }
  expect([copies.slice(0, 2), errors]).toEqual([[[first, first, first], false], []])
})

test('a rule can spread the claims, and leave out the key for an editor', async () => {
  const allow: WriteRule['allow'] = async (who, _, read) => {
    const user = { ...who.claims, id: 1 } as { id: number; rights?: { edit: boolean } }
    return (await read.collections.cards!.count(user.rights?.edit ? {} : ({ where: { id: user.id } } as object))) > 0
  }
  const claims = z.object({ rights: z.object({ edit: z.boolean() }).optional() })
  const { db, room, host } = await start(allow, { claims })
  await room.collections.cards.put({ id: 2 })
  await (await host.as('app:bob', { claims: { rights: { edit: true } } })).put('star', 1)
  await expect(db.put('star', 2)).rejects.toThrow('not allowed')
})

test('testRules decides as the host does', async () => {
  const { db, rules } = await start(async (_, { key }, read) => {
    if (key[1] === 9) return 'never'
    return (await read.scan({ prefix: 'n' }).toArray()).length < 2 || 'no'
  })
  for (const [ids, reason, allowed] of [
    [[0, 1, 2, 3], 'no', [true, true, false, false]],
    [[0, 1, 2, 9], 'never', [true, true, true, false]],
  ] as const) {
    const write = ids.map(n => put('n', n))
    await expect(db.batch(write)).rejects.toMatchObject({ reason })
    const result = await testRules(rules, { who: 'app:ada', write })
    expect([result.reason, result.verdicts.map(one => one.allowed)]).toEqual([reason, allowed])
  }
})

test.each([undefined, 'allow'] as const)('members.write is %s', async write => {
  const { db, rules } = await start(() => true, { access: () => 'member', write: {}, members: write ? { write } : {} })
  const isAllowed = write === 'allow'
  expect(await db.put('a', 1).then(Boolean, () => false)).toBe(isAllowed)
  expect((await testRules(rules, { who: 'app:ada', write: put('a') })).allowed).toBe(isAllowed)
})
