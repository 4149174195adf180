/** What rules must declare, and whom they let in, on each way into a room. */
import { inspect } from 'node:util'
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { type Database, defineRules, type Rules, testRules, type Who } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import { limitsOf } from '../../../src/hosting/sync/rules/limits.ts'
import { hasMembers } from '../../../src/hosting/sync/rules/rules.ts'
import { identityOf } from '../../../src/hosting/sync/rules/strict/identity.ts'
import { presentIn } from '../../../src/hosting/sync/rules/strict/present-claims.ts'
import { codeOf } from '../../support/outcomes.ts'
import { sleep } from '../../support/waiting.ts'
import { post, startHosted } from '../hosts/hosted-kit.ts'

const unauthorized = { code: 'UNAUTHORIZED' }
const define = (rules: object): Rules => defineRules({ version: 1, ...rules } as Rules)
const tokenOf = (claims: object, lifeMs = 3_600_000) =>
  Buffer.from(JSON.stringify({ claims, lifeMs })).toString('base64url')
const bearer = (claims: object) => ({ authorization: `Bearer ${tokenOf(claims)}` })
const authenticate = async (token: string) => {
  const { claims, lifeMs } = JSON.parse(Buffer.from(token, 'base64url').toString())
  return { sub: 'ada', claims, expiresMs: Date.now() + lifeMs }
}
const calls = { me: { args: null, run: (tx: { who: Who }) => tx.who.claims }, ping: { args: null, run: () => 'pong' } }
const claims = z.object({ role: z.string(), email: z.email().optional() })
const base = { strict: true, access: 'guest', authenticate, calls }

/** A mutator runs on the page only for a live query. */
async function startPreviews(db: Pick<Database, 'live'>): Promise<void> {
  const live = db.live(['a'], state => state.get('a'))
  live.subscribe(() => {})
  await live.ready
}

describe('the start', () => {
  test('one error lists all that is missing', () => {
    const rules = { strict: true, visitors: ['a', 'toString'], calls: { a() {}, b: { run() {} }, c: calls.ping } }
    expect(() => define(rules)).toThrow(
      /raise version:\n- access is missing.*\n- calls.a has no args.*\n- calls.b has no args.*\n- visitors names "toString".*$/,
    )
  })

  test.each([
    [{ ...base, access: false }, /access must be a function, 'guest' or 'member'/],
    [{ ...base, claims: { role: z.string() } }, /claims must be a schema/],
    [{ ...base, claims: null }, /claims must be a schema/],
    [{ ...base, visitors: 'ping' }, /visitors must be true, false or a list/],
    [{ ...base, write: { a: { prefix: [], wholeWrite: 1, allow() {} } } }, /wholeWrite must be true or false/],
  ])('refuses wrong options: %#', (rules, message) => {
    expect(() => define(rules)).toThrow(message)
  })

  test('each way to start checks rules that no defineRules has seen', async () => {
    const rules = { version: 1, strict: true } as Rules
    await expect(testHost(rules)).rejects.toThrow('access is missing')
    await expect(testRules(rules, { who: 'app:a', write: [] })).rejects.toThrow('access is missing')
  })

  test.each(['guest', 'member'])('access may be the constant %s', async access => {
    const rules = define({ ...base, access, members: { write: 'allow' } })
    expect(hasMembers(rules)).toBe(access === 'member')
    await using host = await testHost(rules)
    const db = await host.as('app:ada')
    expect(db.cluster.status().access).toBe(access)
    expect(await db.put('a', 1).then(Boolean, error => error.code)).toBe(access === 'member' || 'FORBIDDEN')
  })

  test('args: null takes no argument, in calls, drafts and previews', async () => {
    const count = { args: null, run: (_: unknown, ...given: unknown[]) => given }
    await using host = await testHost(define({ ...base, read: () => [['a']], calls: { count } }))
    const previewed: unknown[] = []
    const mutators = { count: (_: unknown, given: unknown) => void previewed.push(given) }
    // The types forbid an argument.
    const db = Object(await host.as('app:ada', { mutators }))
    for (const given of [undefined, null, {}]) expect(await db.call.count(given)).toEqual([undefined])
    await startPreviews(db)
    await db.mutate.count().committed
    expect(new Set(previewed)).toEqual(new Set([undefined]))
    for (const given of [0, '', [], { idempotencyKey: 'a' }])
      await expect(db.call.count(given)).rejects.toMatchObject({
        code: 'VALIDATION',
        message: expect.stringContaining('takes no argument'),
      })
    await expect(db.mutate.count(1).committed).rejects.toThrow('takes no argument')
  })
})

describe('ENTRY3 a user without a token', () => {
  test.each([
    [undefined, 'UNAUTHORIZED', [401, 401]],
    [false, 'UNAUTHORIZED', [401, 401]],
    [['me'], 'UNAUTHORIZED', [200, 401]],
    [true, 'done', [200, 200]],
  ])('with visitors: %j', async (visitors, expected, statuses) => {
    const rules = define({ ...base, claims, visitors, create: () => true })
    await using hosted = await startHosted(rules)
    const { host, url } = hosted
    await host.rooms.create('a')
    const ways = [
      () => hosted.guest('a'),
      () => hosted.guest('b', { create: true, token: () => null }),
      () => host.use('a', () => {}, { as: 'visitor:anonymous' }),
      () => host.rooms.create('c', { who: { id: 'visitor:anonymous' } }),
      () => testHost(rules, { creator: 'visitor:anonymous' }).then(one => one.close()),
    ]
    for (const way of ways) expect(await codeOf(way()), `${way}`).toBe(expected)
    expect((await host.rooms.get('b')) !== undefined).toBe(expected === 'done')
    const answers = [await post(`${url}/rooms/a/calls/me`), await post(`${url}/rooms/a/calls/ping`)]
    expect(answers.map(({ status }) => status)).toEqual(statuses)
    if (statuses[0] === 200) expect(answers[0]!.body).toEqual({})
    const { rule } = await testRules(rules, { who: 'visitor:a', write: { type: 'delete', key: 'a' } })
    expect(rule).toBe(expected === 'done' ? undefined : 'visitors')
    expect(hosted.reports).toEqual([])
  })

  test('still needs access', async () => {
    await using hosted = await startHosted(define({ ...base, visitors: ['ping'], access: () => false }))
    await hosted.host.rooms.create('a')
    expect((await post(`${hosted.url}/rooms/a/calls/ping`)).status).toBe(403)
  })
})

describe('ENTRY2 claims', () => {
  test('lose what is empty, at every depth', () => {
    const given = { a: null, b: '', c: [null, 0, '', { d: '', e: false }, [undefined]], f: { g: { h: null } } }
    const before = structuredClone(given)
    expect(presentIn(given)).toStrictEqual({ c: [0, { e: false }, []], f: { g: {} } })
    expect(given).toStrictEqual(before)
    expect(Object(presentIn(JSON.parse('{ "__proto__": { "role": "staff" } }'))).role).toBeUndefined()
  })

  test('of authenticate may have classes and cycles', () => {
    class Account {
      readonly self = this
      readonly name = null
      readonly since = new Date(1)
      readonly teams = new Set(['', 'a'])
      readonly roles = new Map([
        ['a', null],
        ['b', 'staff'],
      ])
      get isBanned() {
        return true
      }
    }
    const { self, ...others } = presentIn(new Account()) as Account
    expect(self.self).toBe(self)
    expect(others).toStrictEqual({
      since: new Date(1),
      teams: new Set(['a']),
      roles: new Map([['b', 'staff']]),
      isBanned: true,
    })
  })

  test.each([
    ['zod', claims],
    ['async zod', claims.refine(async () => true)],
    ['valibot', v.object({ role: v.string(), email: v.optional(v.string()) })],
    ['ArkType', type({ '+': 'delete', role: 'string', 'email?': 'string' })],
  ])('ENTRY1 are parsed on each way in: %s', async (_, schema) => {
    const seen = new Map<string, Set<string>>()
    const see = (rule: string, { claims }: Who) =>
      Boolean(seen.set(rule, new Set(seen.get(rule)).add(JSON.stringify(claims))))
    const rules = define({
      ...base,
      claims: schema,
      access: (who: Who) => see('access', who) && 'member',
      presence: (who: Who) => see('presence', who),
      create: (who: Who) => see('create', who),
      setUp: (tx: { who: Who }, who: Who) => see('setUp', who) && see('setUp', tx.who),
      write: { all: { prefix: [], allow: (who: Who) => see('write', who) } },
    })
    await using hosted = await startHosted(rules)
    const { host, url, reports } = hosted
    const ways = (claims: Who['claims'], room: string) => [
      async () => {
        const db = await hosted.guest(room, { create: true, token: tokenOf(claims) })
        db.presence.set({ is: 'here' })
        await db.put('a', 1)
        await expect.poll(() => seen.has('presence')).toBe(true)
        expect(await host.use(room, own => own.cluster.guests())).toMatchObject([{ claims }])
      },
      () => host.rooms.create(`${room}2`, { who: { id: 'app:ada', claims } }),
      () => host.use('good', db => db.put('a', 2), { as: { id: 'app:ada', claims } }),
      async () => (await testHost(rules, { creator: { id: 'app:ada', claims } })).close(),
    ]
    const [good, bad] = [{ role: 'staff', email: null, other: 1 }, { role: '' }]
    for (const way of ways(good, 'good')) await way()
    for (const way of ways(bad, 'bad')) await expect(way(), `${way}`).rejects.toMatchObject(unauthorized)
    expect((await post(`${url}/rooms/good/calls/me`, undefined, bearer(good))).status).toBe(200)
    const refused = await post(`${url}/rooms/good/calls/me`, undefined, bearer(bad))
    expect([refused.status, /role/.test(JSON.stringify(refused.body))]).toEqual([401, false])
    const verdict = (claims: Who['claims']) =>
      testRules(rules, { who: { id: 'app:a', claims }, write: { type: 'delete', key: 'a' } })
    expect(await verdict(good)).toMatchObject({ allowed: true })
    expect(await verdict(bad)).toMatchObject({
      allowed: false,
      rule: 'claims',
      reason: expect.stringContaining('role'),
    })
    const parsed = new Set(['{"role":"staff"}'])
    expect(Object.fromEntries(seen)).toEqual({
      access: parsed,
      presence: parsed,
      create: parsed,
      setUp: parsed,
      write: parsed,
    })
    // One from the gateway, and one from `rooms.create`.
    expect(reports.map(String)).toEqual(
      Array(2).fill(expect.stringMatching(/claims of ".*:ada" do not fit .*: role: /)),
    )
  })

  test('reach the page as the token has them, because a schema may add secrets', async () => {
    const schema = claims.transform(parsed => ({ ...parsed, secret: 1 }))
    await using host = await testHost(define({ ...base, claims: schema, read: () => [['a']] }))
    const previewed: unknown[] = []
    const mutators = { ping: (tx: { who: Who }) => void previewed.push(tx.who.claims) }
    const db = await host.as('app:ada', { claims: { role: 'a', email: null }, mutators })
    await startPreviews(db)
    await Object(db.mutate).ping().committed
    expect(previewed[0]).toEqual({ role: 'a', email: null })
  })

  test('of invitations must fit, too', async () => {
    await using hosted = await startHosted(define({ ...base, authenticate: undefined, claims }))
    await hosted.host.rooms.create('a')
    const invited = async (claims: Who['claims']) =>
      hosted.guest('a', { token: await hosted.host.use('a', db => db.cluster.invite({ claims })) })
    expect(await (await invited({ role: 'staff', email: '' })).call['me']!()).toEqual({ role: 'staff' })
    await expect(invited({ role: null })).rejects.toMatchObject(unauthorized)
  })

  test('a block counts from the iat that the schema strips', async () => {
    await using hosted = await startHosted(define({ ...base, claims }))
    const { host } = hosted
    await host.rooms.create('a')
    const before = { role: 'a', iat: Date.now() / 1000 - 100 }
    await host.use('a', db => db.cluster.revoke('token:ada'))
    await sleep(5)
    const as = (claims: Who['claims']) => host.use('a', () => {}, { as: { id: 'token:ada', claims } })
    await expect(hosted.guest('a', { token: tokenOf(before) })).rejects.toThrow('blocked')
    await expect(as(before)).rejects.toThrow('blocked')
    const after = { role: 'a', iat: Date.now() / 1000 + 50 }
    await hosted.guest('a', { token: tokenOf(after) })
    await as(after)
  })

  test.each([true, false])('a renewed token enters like the first (with a schema: %s)', async hasSchema => {
    await using hosted = await startHosted(define({ ...base, claims: hasSchema ? claims : undefined }))
    await hosted.host.rooms.create('a')
    const tokens = [tokenOf({ role: 'first' }, 2000)]
    const later = { role: 'second', email: '' }
    const db = await hosted.guest('a', { token: () => tokens.shift() ?? tokenOf(later) })
    const guests = () => hosted.host.use('a', own => own.cluster.guests())
    await expect.poll(guests, { timeout: 30_000 }).toMatchObject([{ claims: later }])
    expect(await db.call['me']!().catch(() => 'throws')).toEqual(hasSchema ? { role: 'second' } : 'throws')
    expect(await db.call['ping']!()).toBe('pong')
  })

  test('cannot be read without a schema, but who can be logged and copied', async () => {
    const users: Who[] = []
    const note = (who: Who) => users.push(who) > 0
    const rules = define({
      ...base,
      visitors: true,
      access: (who: Who) => note(who) && 'guest',
      read: (who: Who) => note(who) && [['a']],
      create: note,
      setUp: (tx: { who: Who }, who: Who) => note(who) && note(tx.who),
      calls: { note: { args: null, run: (tx: { who: Who }) => note(tx.who) } },
    })
    await using hosted = await startHosted(rules)
    await (await hosted.guest('a', { create: true, token: tokenOf({ role: 'staff' }) })).call['note']!()
    await hosted.guest('b', { create: true })
    await hosted.host.rooms.create('c', { who: { id: 'app:ada', claims: { role: 'staff' } } })
    expect(await hosted.host.use('a', db => db.cluster.guests())).toMatchObject([{ claims: { role: 'staff' } }])
    expect(users.length).toBeGreaterThan(10)
    for (const who of users) {
      expect(() => who.claims).toThrow('who.claims needs a schema')
      const plain = { id: who.id, room: expect.any(String) }
      expect([{ ...who }, structuredClone(who), JSON.parse(JSON.stringify(who))]).toEqual([plain, plain, plain])
      expect(inspect(who)).not.toContain('claims')
    }
    expect(hosted.reports).toEqual([])
  })
})

describe('a schema that refuses or fails', () => {
  function hostWith(validate: (claims: never) => unknown) {
    const rules = define({ ...base, claims: { '~standard': { version: 1, vendor: 'test', validate } } })
    const time = { nowMs: 0, timers: [] as (() => void)[] }
    const after = (_: number, run: () => void) => {
      time.timers.push(run)
      return () => {}
    }
    const reports: unknown[] = []
    const clock = { now: () => time.nowMs, after }
    const host = { rules, limits: limitsOf(undefined), clock, report: (error: unknown) => void reports.push(error) }
    const enter = async (claims = {}) => identityOf(host, { id: 'app:ada', claims }, { by: 'socket' })
    return { time, reports, refusal: (claims?: Who['claims']) => enter(claims).catch(({ error }) => error) }
  }

  test('is reported in one line, once a minute for each kind, and for few kinds', async () => {
    const { time, reports, refusal } = hostWith(({ path }) => ({
      issues: [{ message: `a\n${'b'.repeat(999)}`, path }],
    }))
    for (let at = 0; at < 50; at++) await refusal({ path: ['teams', at] })
    expect(reports.map(String)).toEqual([expect.stringMatching(/^.{100,600}$/)])
    for (let at = 0; at < 50; at++) await refusal({ path: [`name ${at}`] })
    expect(reports).toHaveLength(10)
    time.nowMs += 60_000
    await refusal({ path: ['teams', 0] })
    expect(reports).toHaveLength(11)
  })

  test.each([
    ['throws', () => JSON.parse('{'), unauthorized],
    ['returns no object', () => ({ value: undefined }), unauthorized],
    [
      'has an outage',
      () => Promise.reject(Object.assign(new Error('down'), { retryable: true })),
      { code: 'TIMEOUT', retryable: true },
    ],
  ])('admits no user if it %s', async (_, validate, error) => {
    const { reports, refusal } = hostWith(validate)
    expect([await refusal(), await refusal()]).toMatchObject([error, error])
    expect(reports).toHaveLength(1)
  })

  test('has a time limit', async () => {
    const { time, refusal } = hostWith(() => new Promise(() => {}))
    const refused = refusal()
    time.timers[0]!()
    expect(await refused).toMatchObject({ code: 'TIMEOUT', retryable: true })
  })
})
