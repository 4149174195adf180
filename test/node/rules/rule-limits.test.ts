/** Rules that count, many rights, and the daily quota. */

import { randomBytes } from 'node:crypto'
import * as fc from 'fast-check'
import { describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection, testRules } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import type { Change, RuleRead, Rules, WriteRule } from '../../../src/hosting/sync/rules/rules.ts'
import { strict } from '../../support/open-rules.ts'

const collections = {
  loans: collection({
    schema: z.object({ id: z.number(), by: z.string() }),
    key: 'id',
    indexes: { byUser: ['by'] },
    totals: { taken: { by: ['by'] } },
  }),
  notes: collection({
    schema: z.object({ id: z.number(), title: z.string(), body: z.any(), at: z.number() }),
    key: 'id',
  }),
}
type App = Database<typeof collections>

async function start(allow: WriteRule['allow'], more: Partial<Rules> = {}, wholeWrite = false) {
  const write = {
    loans: { collection: 'loans', wholeWrite, allow },
    notes: { collection: 'notes', wholeWrite, allow },
    keys: { prefix: [], wholeWrite, allow },
  }
  const rules: Rules = {
    ...strict,
    version: 1,
    collections,
    read: () => [['open'], { loans: true, notes: true }],
    write,
    ...more,
  }
  const errors: string[] = []
  const host = await testHost(rules, { onError: error => errors.push(String(error)) })
  onTestFinished(() => host.close())
  return { rules, errors, room: host.db as unknown as App, db: (await host.as('app:ada')) as unknown as App }
}

const startWhole = (allow: WriteRule['allow']) => start(allow, {}, true)

const upTo = (length: number) => Array.from({ length }, (_, i) => i)
const loansOf = (count: number, by = 'ada') => upTo(count).map(id => ({ id, by }))
const mine = { index: 'byUser', eq: ['ada'] } as const
const count = (read: RuleRead) => read.collections.loans!.count(mine)
const refused = { code: 'FORBIDDEN', reason: 'three at most' }

describe.each(['guest', 'member'] as const)('a limit of three for a %s', access => {
  test.each<[string, (read: RuleRead) => Promise<number | bigint>]>([
    ['count', count],
    ['find', async read => (await read.collections.loans!.find(mine)).length],
    ['total', read => read.collections.loans!.total('taken', ['ada'])],
  ])('holds within one write, by %s', async (_, counted) => {
    const { db, room, errors } = await start(async (_, __, read) => (await counted(read)) < 3 || refused.reason, {
      access: () => access,
    })
    await expect(db.collections.loans.insertMany(loansOf(4))).rejects.toMatchObject(refused)
    await room.collections.loans.insertMany(loansOf(4, 'bob'))
    const take = (loans: number) =>
      db.transaction(async tx => {
        for (const id of upTo(loans)) await tx.collections.loans.update(id, { by: 'ada' })
      })
    await expect(take(4)).rejects.toMatchObject(refused)
    await take(3)
    expect([await room.collections.loans.count(mine), errors]).toEqual([3, []])
  })
})

test.each([{ type: 'put', value: 1 } as const, { type: 'add', delta: 1 } as const])(
  'a limit on keys holds for a batch of $type, also in testRules',
  async op => {
    const { db, rules } = await start(
      async (_, __, read) => (await read.scan({ prefix: ['open'] }).toArray()).length < 3 || refused.reason,
    )
    const batch = (keys: number) => upTo(keys).map(i => ({ ...op, key: ['open', i] }))
    await expect(db.batch(batch(4))).rejects.toMatchObject(refused)
    await db.batch(batch(3))
    const { verdicts } = await testRules(rules, { who: 'ada', write: batch(4) })
    expect(verdicts.map(({ allowed }) => allowed)).toEqual([true, true, true, false])
  },
)

test('a rule that adds change.all counts nothing twice', async () => {
  const { db, errors } = await startWhole(
    async (_, { all }, read) => (await count(read)) + all.length <= 3 || refused.reason,
  )
  await expect(db.collections.loans.insertMany(loansOf(4))).rejects.toMatchObject(refused)
  await db.collections.loans.insertMany(loansOf(3))
  expect(errors).toEqual([])
})

test('a limit holds when the transaction has no room for the reads of the second run', async () => {
  const allow: WriteRule['allow'] = async (_, { key }, read) => {
    const isBelow = (await count(read)) < 150
    if (key[0] === 0) await read.getMany(upTo(9500))
    return isBelow
  }
  const { db } = await start(allow, { guests: { limits: { ruleMs: 10_000 } } })
  await expect(db.collections.loans.insertMany(loansOf(200))).rejects.toMatchObject({ code: 'TOO_LARGE' })
})

test('with wholeWrite, a write may remove the right that allows it', async () => {
  const { db, room, errors } = await startWhole(async (_, __, read) => (await count(read)) > 0)
  await room.collections.loans.putMany([...loansOf(3, 'bob'), ...loansOf(1)])
  await db.transaction(async tx => {
    for (const id of upTo(3)) await tx.collections.loans.delete(id)
  })
  expect(errors).toEqual([])
})

test('a rule that uses read.after is judged before the write', async () => {
  const { db, errors } = await startWhole(
    async (_, __, read) => !(await read.after('closed')) && (await count(read)) < 3,
  )
  await db.collections.loans.insertMany(loansOf(5))
  expect(errors).toEqual([])
})

test('a minimum of keys holds, and a later operation on a key stays the later one', async () => {
  const values = async (read: RuleRead) => (await read.scan({ prefix: ['open'] }).toArray()).map(({ value }) => value)
  const allow: WriteRule['allow'] = async (_, { type, value }, read) =>
    type === 'delete' ? (await values(read)).length > 1 : !(await values(read)).includes(value)
  const rules = { ...strict, version: 1, write: { keys: { prefix: [], allow } } }
  const state = upTo(2).map(i => [['open', i], i] as const)
  const put = (at: number, value: number) => ({ type: 'put', key: ['open', at], value }) as const
  for (const write of [state.map(([key]) => ({ type: 'delete', key }) as const), [put(0, 5), put(1, 7), put(0, 7)]])
    expect((await testRules(rules, { who: 'ada', state, write })).allowed).toBe(false)
})

test('a replay finds its own documents in a unique index, also while they swap their values', async () => {
  const schema = z.object({ id: z.number(), rank: z.number() })
  const ranked = { loans: collection({ schema, key: 'id', indexes: { byRank: { on: ['rank'], unique: true } } }) }
  const seen: string[] = []
  const allow: WriteRule['allow'] = async (_, __, read) => {
    const found = await read.collections.loans!.find({ index: 'byRank', gte: 0, lte: 2 } as object)
    seen.push(found.map(({ id, rank }) => `${id}:${rank}`).join(' '))
    return true
  }
  const write = { loans: { collection: 'loans', allow } }
  const { db } = await start(allow, { collections: ranked, write, read: () => ({ loans: true }) })
  const { loans } = (db as unknown as Database<typeof ranked>).collections
  await loans.insertMany(upTo(3).map(id => ({ id, rank: id })))
  expect(seen.splice(0).slice(-2)).toEqual(['0:0', '0:0 1:1'])
  await loans.updateMany({}, loan => ({ ...loan, rank: (loan.rank + 1) % 3 }))
  const sorted = seen.slice(-2).map(text => text.split(' ').sort().join(' '))
  expect(sorted).toEqual(['0:1 1:1 2:2', '0:1 1:2 2:2'])
})

describe('with wholeWrite, a project with its memberships', () => {
  const team = {
    projects: collection({ schema: z.object({ id: z.string() }), key: 'id' }),
    seats: collection({
      schema: z.object({ id: z.string(), project: z.string(), chair: z.boolean().optional() }),
      key: 'id',
      indexes: { oneChair: { on: ['chair'], unique: true } },
      references: { project: 'projects' },
    }),
  }

  async function startTeam() {
    const allow: WriteRule['allow'] = async (who, _, { collections: { seats, projects } }) =>
      (await seats!.count({ where: { id: who.id, chair: true } } as object)) > 0 && (await projects!.count()) > 0
    const write = Object.fromEntries(
      Object.keys(team).map(name => [name, { collection: name, wholeWrite: true, allow }]),
    )
    const started = await start(allow, { collections: team, write, read: () => ({ projects: true, seats: true }) })
    const [db, room] = [started.db, started.room] as unknown as [Database<typeof team>, Database<typeof team>]
    await room.collections.projects.put({ id: 'p' })
    await room.collections.seats.put({ id: 'app:ada', project: 'p', chair: true })
    await room.collections.seats.put({ id: 'app:bob', project: 'p' })
    return { db, errors: started.errors }
  }

  test('can be deleted, although no order of single writes can', async () => {
    const { db, errors } = await startTeam()
    await db.transaction(async ({ collections: { seats, projects } }) => {
      await seats.deleteMany({})
      await projects.delete('p')
    })
    expect([await db.collections.projects.count(), errors]).toEqual([0, []])
  })

  test('can be handed over, although its chair first steps down', async () => {
    const { db, errors } = await startTeam()
    await db.transaction(async ({ collections: { seats, projects } }) => {
      await projects.insert({ id: 'q' })
      await seats.put({ id: 'app:ada', project: 'p' })
      await seats.put({ id: 'app:bob', project: 'q', chair: true })
    })
    expect([(await db.collections.seats.get('app:bob'))?.chair, errors]).toEqual([true, []])
  })
})

const walk = (value: unknown): unknown =>
  Array.isArray(value) ? value.map(walk) : value instanceof Object ? Object.values(value).map(walk) : value

const copies: [string, (change: Change) => unknown][] = [
  ['a spread', change => ({ ...change })],
  ['a rest', ({ type: _, ...rest }) => rest],
  ['a clone', change => structuredClone(change)],
  ['a log', change => JSON.stringify(change)],
  ['a line of text', change => Object.entries(change).map(([name, value]) => `${name}=${value}`)],
  ['a deep walk', walk],
  ['a loop that reads twice', change => Object.keys(change).map(n => Reflect.get(change, n) && Reflect.get(change, n))],
]

test.each(copies)('a limit holds although %s copies the change', async (_, copy) => {
  const { db } = await start(async (_, change, read) => {
    copy(change)
    return (await count(read)) < 3 || refused.reason
  })
  await expect(db.collections.loans.insertMany(loansOf(4))).rejects.toMatchObject(refused)
})

test('a rule may add the operations of a copy of its change', async () => {
  const { db } = await startWhole(async (_, { ...copy }, read) => (await count(read)) + copy.all.length <= 3)
  await db.collections.loans.insertMany(loansOf(3))
})

test.each(copies)('after %s, a rule may still add operations that are valid only together', async (_, copy) => {
  const { db } = await startWhole(async (_, change, read) => {
    copy(change)
    return (change.all.length === 2 && (await count(read)) + change.all.length <= 2) || refused.reason
  })
  const { loans } = db.collections
  await loans.insertMany(loansOf(2))
  await expect(loans.insertMany(loansOf(4).slice(2))).rejects.toMatchObject(refused)
})

test('a write may replace all documents of a minimum, but not only delete them', async () => {
  const { db, room } = await start(async (_, { type }, read) => type === 'put' || (await count(read)) > 1 || 'keep one')
  await room.collections.loans.insertMany(loansOf(3))
  const replace = (ids: number[]) =>
    db.transaction(async ({ collections: { loans } }) => {
      for (const id of ids) await loans.insert({ id, by: 'ada' })
      for (const id of upTo(3)) await loans.delete(id)
    })
  await expect(replace([])).rejects.toMatchObject({ reason: 'keep one' })
  await replace([7])
  expect(await room.collections.loans.find()).toEqual([{ id: 7, by: 'ada' }])
})

test('a rule that clones its claims, or its change too, may still add change.all', async () => {
  const { db } = await startWhole(async (who, change, read) => {
    structuredClone(who)
    const { length } = change.all
    if (change.key[0] === 0) structuredClone(change)
    return (await count(read)) + length <= 3 || refused.reason
  })
  await expect(db.collections.loans.insertMany(loansOf(4))).rejects.toMatchObject({
    message: expect.not.stringContaining('change.all'),
  })
  await db.collections.loans.insertMany(loansOf(3))
})

test('the refusal of a replay names wholeWrite, and keeps the reason', async () => {
  const { db } = await start(async (_, __, read) => (await count(read)) < 3 || refused.reason)
  const message = expect.stringMatching(/^rule "loans": three at most \(loans .*wholeWrite/)
  await expect(db.collections.loans.insertMany(loansOf(40))).rejects.toMatchObject({ ...refused, message })
})

test('a tree whose nodes need their parents can be deleted from its leaves, and in no other order', () => {
  const allow: WriteRule['allow'] = async (_, { key }, read) => {
    const parent = await read.get<number | null>(key)
    return parent === null || (await read.scan({ prefix: ['open', parent!] }).toArray()).length > 0 || 'no parent'
  }
  const rules = {
    ...strict,
    version: 1,
    write: { keys: { prefix: [], allow } },
    guests: { limits: { ruleMs: 60_000 } },
  }
  const state = [null, 0, 0, 1].map((parent, id) => [['open', id], parent] as const)
  const deletes = async (ids: number[]) => {
    const write = ids.map(id => ({ type: 'delete', key: ['open', id] }) as const)
    const isFromLeaves = state.every(([[, id], parent]) => parent === null || ids.indexOf(id) < ids.indexOf(parent))
    expect((await testRules(rules, { who: 'ada', state, write })).allowed).toBe(isFromLeaves)
  }
  const orders = fc.shuffledSubarray(upTo(4), { minLength: 4 })
  return fc.assert(fc.property(orders, deletes), { seed: 1, numRuns: 20, examples: [[[3, 2, 1, 0]]] })
})

test('a guest with thousands of rights has each of them, and no other', async () => {
  const read = () => upTo(2000).flatMap(i => [['open', 2 * i], { loans: { byUser: [`${2 * i}`] } }])
  const { db, room, errors } = await start(() => true, { read })
  await room.collections.loans.putMany([0, 1, 3998].map(id => ({ id, by: `${id}` })))
  expect((await db.collections.loans.getMany([0, 1, 3998])).map(loan => loan?.id)).toEqual([0, undefined, 3998])
  expect(await db.get(['open', 3998])).toBeUndefined()
  await expect(db.get(['open', 3997])).rejects.toMatchObject({ code: 'FORBIDDEN' })
  await expect(db.collections.loans.find({ index: 'byUser', eq: ['1'] })).rejects.toMatchObject({ code: 'FORBIDDEN' })
  const live = db.collections.loans.liveOne(3998)
  live.subscribe(() => {})
  await expect.poll(() => live.current?.id, { timeout: 10_000 }).toBe(3998)
  await room.collections.loans.update(3998, { by: '3997' })
  await expect.poll(() => live.current?.id, { timeout: 10_000 }).toBeUndefined()
  expect(errors).toEqual([])
})

describe('bytesPerDay', () => {
  const limited = { guests: { limits: { bytesPerDay: 100_000 } } }
  const usedUp = { message: expect.stringContaining('limit bytesPerDay') }
  const text = () => randomBytes(30_000).toString('hex')

  test.each([text(), new Blob([text()])])('does not count what stays between changed fields (%#)', async body => {
    const { db, room } = await start(() => true, limited)
    await db.collections.notes.put({ id: 1, title: '', body, at: 0 })
    await db.collections.notes.update(1, { title: 'direct', at: 1 })
    await Promise.all(upTo(20).map(at => db.draft.notes.update(1, { title: 'x'.repeat(at), at }).committed))
    expect(await room.collections.notes.get(1)).toMatchObject({ at: 19 })
    await expect(db.collections.notes.update(1, { body: text() })).rejects.toMatchObject(usedUp)
  })

  test('counts an edit within a text, and all growth', async () => {
    const { db } = await start(() => true, limited)
    const body = text()
    for (const i of upTo(5)) await db.put('open', body.slice(0, 30_000) + 'x'.repeat(i) + body.slice(30_000))
    await db.put('open', body.slice(0, 1000))
    await expect(db.put('open', body.slice(0, 1000).repeat(60))).rejects.toMatchObject(usedUp)
  })

  test('does not tell what a closed value has', async () => {
    const { db } = await start(() => true, limited)
    const body = text()
    await db.put('closed', body)
    await expect(db.put('closed', body)).rejects.toMatchObject(usedUp)
  })
})
