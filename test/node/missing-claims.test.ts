/** U17: a lookup by a claim that the user lacks fails, and other `undefined` conditions warn. */
import { inspect } from 'node:util'
import * as v from 'valibot'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection } from '../../platform/node/entry.ts'
import { testHost } from '../../platform/node/hosting/entry.ts'
import type { Who } from '../../src/api/types.ts'
import type { RuleState, Rules } from '../../src/sync/rules/rules.ts'

const collections = {
  staff: collection({
    schema: z.object({ id: z.string(), mail: z.string().optional(), desk: z.string().optional() }),
    key: 'id',
    indexes: { byMail: ['mail'], byDesk: ['desk', 'mail'] },
    totals: { perMail: { by: ['mail'] } },
  }),
}
type Staff = Record<'find' | 'page' | 'count' | 'total', (...given: unknown[]) => Promise<unknown>>
type Look = (staff: Staff, mail: unknown) => Promise<unknown>

async function start(more: Partial<Rules>, claims: Who['claims'] = {}) {
  const errors: string[] = []
  const onError = (error: unknown) => errors.push(`${error} ${(error as Error).cause}`)
  const host = await testHost({ version: 1, collections, ...more } as Rules, { onError })
  onTestFinished(() => host.close())
  const db = await host.as('app:eve', { claims })
  const call = (name: string) => (db.call as Record<string, () => Promise<unknown>>)[name]!()
  return { host, db, call, errors }
}

const staffIn = (read: RuleState) => read.collections.staff as unknown as Staff
const lacksMail = expect.stringContaining('lacks the claim "mail"')
const byMail = (who: Who, read: RuleState) => staffIn(read).count({ where: { mail: who.claims.mail } })

const looks: Record<string, Look> = {
  where: (staff, mail) => staff.count({ where: { mail } }),
  operator: (staff, mail) => staff.find({ where: { mail: { not: { anyOf: [mail] } } } }),
  or: (staff, mail) => staff.page({ where: { or: [{ id: 'x' }, { mail }] }, limit: 1 }),
  eq: (staff, mail) => staff.find({ index: 'byMail', eq: [mail] }),
  bound: (staff, mail) => staff.count({ index: 'byMail', startsWith: mail }),
  total: (staff, mail) => staff.total('perMail', [mail]),
  caught: (staff, mail) => staff.count({ where: { mail } }).catch(() => 0),
}

test('each kind of lookup fails a write rule and a call, unless the user has the claim', async () => {
  const [write, calls] = [{}, {}] as [Record<string, unknown>, Record<string, unknown>]
  for (const [name, look] of Object.entries(looks)) {
    const allow = (who: Who, _: unknown, read: RuleState) => look(staffIn(read), who.claims.mail).then(() => true)
    write[name] = { prefix: [name], allow }
    calls[name] = (tx: RuleState & { who: Who }) => allow(tx.who, undefined, tx)
  }
  const rules = { write, calls } as Partial<Rules>
  const [visitor, known] = [await start(rules), await start(rules, { mail: 'eve@example.org' })]
  for (const name of Object.keys(looks)) {
    await expect(visitor.db.put([name], 1), name).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await expect(visitor.call(name), name).rejects.toMatchObject({ message: `${name} has failed` })
    expect(visitor.errors.splice(0)).toEqual([lacksMail, lacksMail])
    await known.db.put([name], 1)
    await known.call(name)
  }
  expect(known.errors).toEqual([])
})

test.each<[string, Partial<Rules>]>([
  ['access', { access: (who, read) => byMail(who, read).then(() => 'member') }],
  ['read', { read: (who, read) => byMail(who, read).then(() => [[]]) }],
  ['presence', { presence: (who, read) => byMail(who, read).then(() => true) }],
])('the rule %s fails', async (name, rule) => {
  const errors: unknown[] = []
  const host = await testHost({ version: 1, collections, ...rule } as Rules, { onError: one => errors.push(one) })
  onTestFinished(() => host.close())
  const use = async () => {
    const db = await host.as('app:eve')
    if (name === 'presence') db.presence.set('here')
    else await db.get('pay')
  }
  use().catch(() => {})
  const failure = { message: `the rule "${name}" has failed`, cause: { message: lacksMail } }
  await expect.poll(() => errors[0], { timeout: 10_000 }).toMatchObject(failure)
})

test.each<[Who['claims'], (claims: Who['claims']) => unknown]>([
  [{ profile: {} }, claims => Object(claims.profile).mail],
  [{ mail: undefined }, ({ mail }) => mail],
  [{ mail: null }, ({ mail }) => mail ?? undefined],
  [{}, claims => ('mail' in claims ? 'some' : undefined)],
  [{ mail: '' }, ({ mail }) => mail || undefined],
  [{ mail: [] }, ({ mail }) => Object(mail)[0]],
  [{ accounts: [{ phone: '1' }] }, ({ accounts }) => Object(accounts)[0].mail],
])('a rule fails for the claims %j under any field, and only in that run', async (claims, mailIn) => {
  const allow = async (who: Who, { value }: { value: unknown }, read: RuleState) => {
    const desk = value === 'by claim' ? mailIn(who.claims) : undefined
    return (await staffIn(read).count({ where: { desk } })) === 0
  }
  const { db, errors } = await start({ write: { all: { prefix: [], allow } } }, claims)
  await expect(db.put('a', 'by claim')).rejects.toMatchObject({ code: 'FORBIDDEN' })
  for (const key of ['a', 'b']) await db.put(key, 'a switch')
  expect(errors).toEqual([lacksMail, expect.stringMatching(/WARNING: the rule "all" .* where\.desk is undefined/)])
})

test('a call may test a claim beside an optional condition, and its claims stay plain data', async () => {
  const list = async (tx: RuleState & { who: Who }) => {
    if (!tx.who.claims.isAdmin) await staffIn(tx).find({ where: { desk: undefined } })
    return [tx.who.claims, structuredClone(tx.who).claims, JSON.parse(JSON.stringify(tx.who.claims))]
  }
  const claims = { profile: { name: 'Eve' }, groups: ['a'] }
  const { call, errors } = await start({ calls: { list } }, claims)
  for (const _ of [1, 2]) expect(await call('list')).toEqual([claims, claims, claims])
  expect(errors).toEqual([expect.stringContaining('WARNING: the function "list"')])
})

test('a rule that copies the claims fails for a user who has none', async () => {
  const allow = async (who: Who, _: unknown, read: RuleState) =>
    (await byMail({ ...who, claims: { plan: 'free', ...who.claims } }, read)) === 0
  const { db, errors } = await start({ write: { all: { prefix: [], allow } } })
  await expect(db.put('a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  expect(errors).toEqual([expect.stringContaining('the user has no claims')])
})

type Claims = Who['claims']

test.each<[string, (claims: Claims) => Claims]>([
  ['a spread', claims => ({ ...claims })],
  ['a rest', ({ phone: _, ...rest }) => rest],
  ['entries', claims => Object.fromEntries(Object.entries(claims))],
  ['a clone', claims => structuredClone(claims)],
  ['a part', ({ profile }) => ({ ...(profile as Claims) })],
  ['an object of zod', claims => z.object({ mail: z.string().optional() }).parse(claims)],
  ['a record of zod', claims => z.record(z.string(), z.unknown()).parse(claims)],
  ['an object of valibot', claims => v.parse(v.object({ mail: v.optional(v.string()) }), claims)],
  ['a record of valibot', claims => v.parse(v.record(v.string(), v.unknown()), claims)],
])('a rule that reads from its copy of the claims fails for a user who lacks one: %s', async (_, copy) => {
  const allow = async (who: Who, _: unknown, read: RuleState) =>
    (await byMail({ ...who, claims: copy(who.claims) }, read)) === 0
  const { host, db, errors } = await start({ write: { all: { prefix: [], allow } } }, { phone: '1', profile: { a: 1 } })
  await expect(db.put('a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  await (await host.as('app:ada', { claims: { mail: 'a', profile: { mail: 'a' } } })).put('a', 1)
  expect(errors).toEqual([expect.stringContaining('where.mail is undefined')])
})

test('a rule may log the claims beside a switch', async () => {
  const lines = new Set<string>()
  const allow = async (who: Who, _: unknown, read: RuleState) => {
    lines.add(inspect(who.claims)).add(JSON.stringify({ ...who }.claims))
    return (await staffIn(read).count({ where: { desk: undefined } })) === 0
  }
  const { db } = await start({ write: { all: { prefix: [], allow } } }, { profile: { name: 'Eve' } })
  await db.put('a', 1)
  expect([...lines]).toEqual([expect.stringContaining("name: 'Eve'"), '{"profile":{"name":"Eve"}}'])
})

const byDesk = (...values: unknown[]) => ({ staff: { byDesk: values } })
const nullable = z.object({ mail: z.string().nullable() })

test.each<[string, 'opens' | 'fails', (claims: Claims, id: string) => object[]]>([
  ['the claim of that field', 'fails', ({ mail }) => [{ staff: { byMail: [mail] } }]],
  ['a claim of another name', 'fails', ({ seat }) => [byDesk(seat)]],
  ['a claim in a later column', 'fails', ({ seat }) => [byDesk('front', seat)]],
  ['a claim in a list', 'fails', ({ seats }) => (seats as unknown[]).map(one => byDesk(one))],
  ['a copied claim', 'fails', claims => [byDesk(structuredClone(claims).seat)]],
  ['a parsed claim', 'fails', claims => [byDesk('front', nullable.parse(claims).mail)]],
  ['the group of a total', 'fails', ({ seat }) => [{ staff: { totals: { perMail: [seat] } } }]],
  ['a constant beside an absent claim', 'opens', ({ admin }) => (admin ? [] : [byDesk(null)])],
  ['a constant beside a null claim', 'opens', ({ seat }) => [byDesk(null), ...(seat ? [byDesk(seat)] : [])]],
  ['a constant beside a test for null', 'opens', ({ seat }) => [byDesk(seat === null ? null : Object.keys(seat!)[0])]],
  ['an explicit fallback', 'opens', ({ seat }) => [byDesk(seat ?? null)]],
  ['a claim beside the id', 'opens', ({ seat }, id) => [byDesk(seat, id)]],
])('null in a scope of read, as %s: it %s', async (_, outcome, scopes) => {
  const read = (who: Who) => scopes(who.claims, who.id)
  const { host, db, errors } = await start({ read } as Partial<Rules>, { mail: null, seat: null, seats: [null] })
  const staffOf = ({ collections }: { collections: object }) =>
    Reflect.get(collections, 'staff') as Record<'get' | 'put', (given: unknown) => Promise<unknown>>
  await staffOf(host.db).put({ id: 'a', mail: 'app:eve' })
  const found = await staffOf(db)
    .get('a')
    .catch(({ code }) => code)
  expect(found).toEqual(outcome === 'opens' ? { id: 'a', mail: 'app:eve' } : 'FORBIDDEN')
  expect(errors.slice(0, 1)).toEqual(
    outcome === 'opens' ? [] : [expect.stringContaining('is null, and the user lacks')],
  )
})

test('a rule may test an empty list beside a switch, and a call may store it', async () => {
  const allow = async (who: Who, _: unknown, read: RuleState) =>
    (who.claims.roles as string[]).includes('admin') ||
    (await staffIn(read).count({ where: { desk: undefined } })) === 0
  const calls = { roles: (tx: { who: Who }) => [tx.who.claims, structuredClone(tx.who.claims)] }
  const { db, call } = await start({ write: { all: { prefix: [], allow } }, calls }, { roles: [] })
  await db.put('a', 1)
  expect(await call('roles')).toEqual([{ roles: [] }, { roles: [] }])
})

test('a log shows the values of the claims', async () => {
  const { call } = await start(
    { calls: { log: (tx: { who: Who }) => inspect(tx.who.claims) } },
    { mail: 'eve@example.org' },
  )
  expect(await call('log')).toContain("mail: 'eve@example.org'")
})
