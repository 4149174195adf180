/** U17: a lookup by a lacking claim grants nothing, and other `undefined` conditions warn. */
import { inspect } from 'node:util'
import * as v from 'valibot'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Who } from '../../../src/api/types.ts'
import type { Change, RuleState, Rules } from '../../../src/hosting/sync/rules/rules.ts'

const collections = {
  staff: collection({
    schema: z.object({ id: z.string(), mail: z.string().optional(), desk: z.string().optional() }),
    key: 'id',
    indexes: { byMail: ['mail'], byDesk: ['desk', 'mail'] },
    totals: { perMail: { by: ['mail'] } },
  }),
}
type Staff = Record<'find' | 'page' | 'count' | 'total' | 'putMany', (...given: unknown[]) => Promise<unknown>>
type Look = (staff: Staff, mail: unknown) => Promise<unknown>

const stored = [{ id: 'ada', mail: 'ada@example.org' }, { id: 'eve', mail: 'eve@example.org' }, { id: 'new' }]

async function start(more: Partial<Rules>, claims: Who['claims'] = {}) {
  const errors: string[] = []
  const onError = (error: unknown) => errors.push(`${error} ${(error as Error).cause}`)
  const host = await testHost({ version: 1, collections, ...more } as Rules, { onError })
  onTestFinished(() => host.close())
  await staffIn(host.db).putMany(stored)
  const db = await host.as('app:eve', { claims })
  const call = (name: string) => (db.call as Record<string, () => Promise<unknown>>)[name]!()
  return { host, db, call, errors }
}

const staffIn = (read: object): Staff => Object(read).collections.staff
const lacksMail = expect.stringContaining('lacks the claim "mail"')
const finds = async (found: Promise<unknown>): Promise<boolean> =>
  found.then(one => (Object(one).documents?.length ?? Object(one).length ?? one) > 0)
const isStaff = (who: Who, read: RuleState) => finds(staffIn(read).count({ where: { mail: who.claims.mail } }))

const looks: Record<string, Look> = {
  where: (staff, mail) => staff.count({ where: { mail } }),
  operator: (staff, mail) => staff.find({ where: { mail: { not: { anyOf: [mail] } } } }),
  or: (staff, mail) => staff.page({ where: { or: [{ id: 'x' }, { mail }] }, limit: 1 }),
  eq: (staff, mail) => staff.find({ index: 'byMail', eq: [mail] }),
  anyOf: (staff, mail) => staff.find({ where: { mail: { anyOf: ['x', mail] } } }),
  anyOfInEq: (staff, mail) => staff.find({ index: 'byMail', eq: [{ anyOf: ['x', mail] }] }),
  nested: (staff, mail) => staff.count({ where: { or: [{ id: 'x' }, { or: [{ id: 'y' }, { mail }] }] } }),
  page: (staff, mail) => staff.page({ where: { mail }, limit: 1 }),
  bound: (staff, mail) => staff.count({ index: 'byMail', startsWith: mail }),
  total: (staff, mail) => staff.total('perMail', [mail]),
  caught: (staff, mail) => staff.count({ where: { mail } }).catch(() => 0),
}

test('each kind of lookup fails a write rule and a call, unless the user has the claim', async () => {
  const [write, calls] = [{}, {}] as [Record<string, unknown>, Record<string, unknown>]
  for (const [name, look] of Object.entries(looks)) {
    const allow = (who: Who, _: unknown, read: RuleState) => finds(look(staffIn(read), who.claims.mail))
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
  ['access', { access: (who, read) => isStaff(who, read).then(is => (is ? 'member' : 'guest')) }],
  ['read', { read: (who, read) => isStaff(who, read).then(is => (is ? ['open', 'pay'] : ['open'])) }],
  ['presence', { presence: async (who, read) => (await isStaff(who, read)) || Object(who).no.such }],
])('the rule %s fails', async (name, rule) => {
  const errors: unknown[] = []
  const host = await testHost({ version: 1, collections, ...rule } as Rules, { onError: one => errors.push(one) })
  onTestFinished(() => host.close())
  await staffIn(host.db).putMany(stored)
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
    return finds(staffIn(read).count({ where: { desk } }))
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
    isStaff({ ...who, claims: { plan: 'free', ...who.claims } }, read)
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
  const allow = async (who: Who, _: unknown, read: RuleState) => isStaff({ ...who, claims: copy(who.claims) }, read)
  const { host, db, errors } = await start({ write: { all: { prefix: [], allow } } }, { phone: '1', profile: { a: 1 } })
  await expect(db.put('a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  const mail = 'ada@example.org'
  await (await host.as('app:ada', { claims: { mail, profile: { mail } } })).put('a', 1)
  expect(errors).toEqual([expect.stringContaining('where.mail is undefined')])
})

test('a rule may log the claims beside a switch', async () => {
  const lines = new Set<string>()
  const allow = async (who: Who, _: unknown, read: RuleState) => {
    lines.add(inspect(who.claims)).add(JSON.stringify({ ...who }.claims))
    return finds(staffIn(read).count({ where: { desk: undefined } }))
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
  ['a claim beside an equal constant', 'opens', ({ seat }) => [byDesk(null), byDesk(seat)]],
  ['a claim beside a narrower constant', 'fails', ({ seat }) => [byDesk(null, 'x'), byDesk(seat)]],
  ['two equal claims', 'fails', ({ seat, mail }) => [byDesk(mail), byDesk(seat)]],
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
    (who.claims.roles as string[]).includes('admin') || finds(staffIn(read).count({ where: { desk: undefined } }))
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

type Allow = (who: Who, read: RuleState, change: Change) => unknown
const ruleOf = (allow: Allow): Partial<Rules> => ({
  write: { all: { prefix: [], allow: (who, change, read) => allow(who, read, change) } },
})
const has = (read: RuleState, where: object) => finds(staffIn(read).count({ where }))
/** An overlap check for a new document, which has no id to leave out. */
const isFree = async (read: RuleState, mail: string) => !(await has(read, { mail, id: { not: undefined } }))

test.each<[string, Allow]>([
  ['under not', ({ claims }, read) => has(read, { mail: { not: claims.mail } })],
  ['under not on the key', ({ claims }, read) => has(read, { id: { not: claims.mail } })],
  ['beside the id', ({ id, claims }, read) => has(read, { id, desk: claims.mail })],
  ['as the first of an empty list', ({ claims }, read) => has(read, { mail: Object(claims.mails)[0] })],
  ['as the end of a scan', ({ claims }, read) => finds(read.scan({ start: claims.mail as string }).toArray())],
  ['before an overlap check', async (who, read) => (await isStaff(who, read)) || isFree(read, 'ada@example.org')],
  ['before an empty claim', async (who, read) => (await isStaff(who, read)) || has(read, { desk: who.claims.desk })],
  ['before a rule that throws', async (who, read) => (await isStaff(who, read)) || Object(who).no.such],
  [
    'in one helper with a switch',
    async (who, read) => (await has(read, { mail: who.claims.mail })) || !(await has(read, { mail: undefined })),
  ],
  [
    'in too many conditions',
    async ({ claims }, read) => {
      for (const field of 'abcdef') await has(read, { [field]: claims.mail })
      return true
    },
  ],
])('a lacking claim admits no stranger %s', async (_, allow) => {
  const { host, db, errors } = await start(ruleOf(allow), { mails: [], desk: null })
  await staffIn(host.db).putMany([{ id: 'app:eve' }])
  await host.db.put('k', 1)
  await expect(db.put('a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  expect(errors).toEqual([expect.stringMatching(/is undefined, and the user lacks the claim.*leave out a condition/)])
})

test.each<[string, Allow]>([
  ['an overlap check', (_, read) => isFree(read, 'free')],
  ['a constant in anyOf', ({ claims }, read) => has(read, { mail: { anyOf: ['ada@example.org', claims.mail] } })],
  ['another branch', ({ claims }, read) => has(read, { or: [{ mail: claims.mail }, { id: 'ada' }] })],
  ['the other way in', async (who, read) => (await isStaff(who, read)) || isFree(read, 'free')],
  [
    'a loop of overlap checks',
    async (_, read) => {
      for (const mail of 'abcdefghij') if (!(await isFree(read, mail))) return false
      return true
    },
  ],
])('a rule allows what each reading of its conditions allows: %s', async (_, allow) => {
  const claimsSeen = new Set<string>()
  const { db, errors } = await start(
    ruleOf((who, ...rest) => {
      claimsSeen.add(JSON.stringify(who.claims))
      return who.claims.role === 'clerk' || allow(who, ...rest)
    }),
    { name: 'Eve' },
  )
  for (const key of ['a', 'b']) await db.put(key, 1)
  expect([[...claimsSeen], errors]).toEqual([['{"name":"Eve"}'], [expect.stringContaining('WARNING')]])
})

test('a refusal without the condition stands, with its reason', async () => {
  const { db } = await start(
    ruleOf(async (who, read) => who.claims.role === 'clerk' || (await isFree(read, 'ada@example.org')) || 'taken'),
  )
  await expect(db.put('a', 1)).rejects.toMatchObject({ reason: 'taken' })
})

test('a refusal tells nothing of the documents that a lacking claim would find', async () => {
  const { db } = await start(
    ruleOf(async (who, read) => {
      const [me] = (await staffIn(read).find({ where: { mail: who.claims.mail } })) as typeof stored
      return me === undefined ? 'register first' : `${me.mail} is in debt`
    }),
  )
  await expect(db.put('a', 1)).rejects.toMatchObject({ reason: 'register first' })
})

test.each([
  ['each result', [true, false]],
  ['only a match', [true]],
])('a rule that caches %s of its lookup refuses a stranger each time', async (_, kept) => {
  const cache = new Map<string, boolean>()
  const allow: Allow = async (who, read) => {
    const is = cache.get(who.id) ?? (await has(read, { id: 'ada', mail: who.claims.mail }))
    if (kept.includes(is)) cache.set(who.id, is)
    return is
  }
  for (const claims of [{}, { mail: null }]) {
    cache.clear()
    const { db } = await start(ruleOf(allow), claims)
    await expect(db.put('a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await expect(db.put('b', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  }
})

test('a rule fails if its further run does not meet the condition', async () => {
  let cached: Promise<boolean> | undefined
  const { db, errors } = await start(
    ruleOf((who, read) => {
      if (who.claims.role === 'clerk') return true
      cached ??= isFree(read, 'free')
      return cached
    }),
  )
  await expect(db.put('a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  expect(errors).toEqual([expect.stringContaining('leave out a condition')])
})

test('a further run meets its condition also if only the first run has waited', async () => {
  const cache: { settings?: object } = {}
  const { db } = await start(
    ruleOf(async (who, read) => {
      cache.settings ??= await Promise.resolve({})
      return who.claims.role === 'clerk' || isFree(read, 'free')
    }),
  )
  await db.put('a', 1)
})

test('a rule that clones its change after a switch keeps it', async () => {
  const allow: Allow = async (_, read, change) => (await has(read, { id: undefined })) && !!structuredClone(change)
  await (await start(ruleOf(allow), { name: 'Eve' })).db.put('a', 1)
})

test('access and read keep what each reading grants', async () => {
  const { db, errors } = await start({
    access: async (who, read) => ((await isStaff(who, read)) ? 'guest' : 'member'),
    read: async (who, read) => ((await isStaff(who, read)) ? ['open'] : ['pay', 'open']),
  })
  expect(await db.get('open')).toBeUndefined()
  await expect(db.get('pay')).rejects.toMatchObject({ code: 'FORBIDDEN' })
  expect(errors.filter(text => !text.includes('WARNING'))).toEqual([])
})

test.each<[string, (change: Change) => boolean]>([
  ['everything', () => true],
  ['small writes', ({ all }) => all.length < 10],
])('a limit holds in a batch, although the dropped condition allows %s', async (_, ofStaff) => {
  const { db } = await start(
    ruleOf(async (who, read, change) =>
      (await isStaff(who, read)) ? ofStaff(change) : (await read.scan({ prefix: ['k'] }).toArray()).length < 2,
    ),
  )
  const batch = (keys: number[]) => db.batch(keys.map(n => ({ type: 'put', key: ['k', n], value: 1 })))
  await expect(batch([1, 2, 3])).rejects.toMatchObject({ code: 'FORBIDDEN' })
  await batch([1, 2])
})

test('a switch beside a copy of the claims works once the condition is left out', async () => {
  const ruleWith = (whereOf: (id: string | undefined) => object) =>
    ruleOf((who, read) => {
      const user = { ...who.claims, id: who.id } as { id: string; rights?: { edit: boolean } }
      return has(read, whereOf(user.rights!.edit ? undefined : user.id))
    })
  const claims = { rights: { edit: true } }
  const before = await start(
    ruleWith(id => ({ id })),
    claims,
  )
  await expect(before.db.put('a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  expect(before.errors).toEqual([expect.stringContaining('{ ...(id === undefined ? {} : { id }) }')])
  const after = await start(
    ruleWith(id => ({ ...(id === undefined ? {} : { id }) })),
    claims,
  )
  await after.db.put('a', 1)
  expect(after.errors).toEqual([])
})

test('a rule that clones its change keeps its switches', async () => {
  const allow: Allow = (who, read, change) =>
    structuredClone(change) && has(read, { id: who.claims.name ? undefined : who.id })
  await (await start(ruleOf(allow), { name: 'Eve' })).db.put('a', 1)
})
