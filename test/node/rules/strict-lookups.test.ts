/** U22 and U23: what the rules may look up, and who learns of its errors. */
import { writeFileSync } from 'node:fs'
import { isDeepStrictEqual, types } from 'node:util'
import { transformSync } from 'esbuild'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase, type Transaction, testRules } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Who } from '../../../src/api/types.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { secret } from '../../support/room-secret.ts'
import { sleep } from '../../support/waiting.ts'
import { bundle, eventOf, initRoom, startServe, temporaryFolder } from '../cli-kit.ts'
import { post, startHosted } from '../hosts/hosted-kit.ts'

const collections = {
  orders: collection({
    schema: z.object({ id: z.string(), customer: z.string().nullable() }),
    key: 'id',
    indexes: { byCustomer: ['customer'] },
    totals: { each: { by: ['customer'] } },
  }),
}
const claims = z.object({ email: z.string().optional(), rights: z.object({ edit: z.boolean() }).optional() })
const strict = { version: 1, strict: true, access: () => 'guest' as const, claims, collections }
const ada = { email: 'ada@example.org' }

type Method = 'find' | 'page' | 'explain' | 'count' | 'total' | 'insert' | 'putMany' | 'updateMany' | 'deleteMany'
type Code = (tx: Transaction) => unknown
const ordersIn = (state: object): Record<Method, (...given: unknown[]) => Promise<unknown>> =>
  Object(state).collections.orders
const callsOf = (codes: Record<string, Code>) =>
  Object.fromEntries(Object.entries(codes).map(([name, run]) => [name, { args: null, run }]))
const textOf = (error: unknown): string => `${error} ${Object(error).cause}`

async function start(more: object, given: Who['claims'] = {}, mutators = {}) {
  const errors: string[] = []
  const host = await testHost({ ...strict, ...more } as Rules, { onError: error => errors.push(textOf(error)) })
  onTestFinished(() => host.close())
  await ordersIn(host.db).putMany([
    { id: 'ada', customer: ada.email },
    { id: 'public', customer: null },
  ])
  const db = await host.as('app:eve', { claims: given, mutators })
  const call = (name: string): Promise<unknown> => Object(db.call)[name]()
  const reported = (count = 1) =>
    vi.waitFor(() => expect(errors).toHaveLength(count), 10_000).then(() => errors.splice(0))
  return { host, db, call, errors, reported }
}

type Look = (state: Pick<Transaction, 'get' | 'scan'>, customer: never) => Promise<unknown>
const count: Look = (state, customer) => ordersIn(state).count({ where: { customer } })
const reads: Record<string, readonly [place: string, look: Look]> = {
  count: ['where.customer', count],
  find: ['eq[0]', (state, one) => ordersIn(state).find({ index: 'byCustomer', eq: [one] })],
  page: ['where.or[0].id.gt', (state, gt) => ordersIn(state).page({ where: { or: [{ id: { gt } }] }, limit: 1 })],
  total: ['values[0]', (state, one) => ordersIn(state).total('each', [one])],
  scan: ['start', async (state, start) => state.scan({ start }).toArray()],
  caught: ['where.customer', (state, one) => count(state, one).catch(() => 0)],
  caughtPage: [
    'gt',
    (state, gt) =>
      ordersIn(state)
        .page({ gt, limit: 1 })
        .catch(() => 0),
  ],
  caughtPlan: [
    'gt',
    (state, gt) =>
      ordersIn(state)
        .explain({ gt })
        .catch(() => 0),
  ],
  caughtTotal: [
    'values[0]',
    (state, one) =>
      ordersIn(state)
        .total('each', [one])
        .catch(() => 0),
  ],
  replaced: ['where.customer', (state, one) => count(state, one).catch(() => Promise.reject(new Error('other')))],
  // Vitest fails on an unhandled rejection.
  awaitedLate: [
    'where.customer',
    async (state, one) => {
      const counting = ordersIn(state).find({ where: { customer: one }, include: {} })
      await sleep(0)
      return counting
    },
  ],
}
const writes: typeof reads = {
  updateMany: [
    'where.id',
    (tx, id) =>
      ordersIn(tx)
        .updateMany({ where: { id } }, { customer: '' })
        .catch(() => {}),
  ],
  deleteMany: [
    'where.id',
    (tx, id) =>
      ordersIn(tx)
        .deleteMany({ where: { id } })
        .catch(() => {}),
  ],
}
const failureAt = (place: string) => expect.stringContaining(`TypeError: ${place} is undefined in a `)
const emailOf = (who: Who) => who.claims.email as never

test('each lookup by a lacking claim fails a write rule and a call, in one run', async () => {
  let runs = 0
  const [write, codes] = [{}, {}] as [Record<string, unknown>, Record<string, Code>]
  for (const [name, [, look]] of Object.entries({ ...reads, ...writes })) {
    const allow = async (who: Who, _: unknown, read: Transaction) => {
      runs++
      await look(read, emailOf(who))
      return true
    }
    write[name] = { prefix: [name], allow }
    codes[name] = async tx => tx.put(name, await allow(tx.who, undefined, tx))
  }
  const rules = { write, calls: callsOf(codes) }
  const [lacking, known] = [await start(rules), await start(rules, ada)]
  for (const [name, [place]] of Object.entries({ ...reads, ...writes })) {
    runs = 0
    await expect(lacking.call(name)).rejects.toMatchObject({ code: 'REFUSED', message: `${name} has failed` })
    expect([await lacking.reported(), runs, await lacking.host.db.get(name)]).toEqual([
      [failureAt(place)],
      1,
      undefined,
    ])
    await known.call(name)
    if (name in writes) continue
    await expect(lacking.db.put([name], 1), name).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect([await lacking.reported(), runs]).toEqual([[failureAt(place)], 3])
    await known.db.put([name], 1)
  }
  expect(known.errors).toEqual([])
})

test('a condition that stands beside where fails a write rule and a call', async () => {
  const look = (who: Who, state: object) => ordersIn(state).find({ customer: emailOf(who) })
  const allow = (who: Who, _: unknown, read: object) => look(who, read).then(() => true)
  const rules = { write: { all: { prefix: [], allow } }, calls: callsOf({ mine: tx => look(tx.who, tx) }) }
  const { db, call, reported } = await start(rules)
  await expect(call('mine')).rejects.toMatchObject({ code: 'REFUSED', message: 'mine has failed' })
  await expect(db.put('a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  expect(await reported(2)).toEqual([failureAt('customer'), failureAt('customer')])
})

const caught = reads.caught![1]

test.each([
  ['access', 'guest'],
  ['read', [['pay']]],
  ['presence', true],
])('a caught lookup fails the rule %s', async (name, verdict) => {
  const errors: string[] = []
  const rule = (who: Who, read: Transaction) => caught(read, emailOf(who)).then(() => verdict)
  const host = await testHost({ ...strict, [name]: rule } as Rules, { onError: one => errors.push(textOf(one)) })
  onTestFinished(() => host.close())
  host
    .as('app:eve')
    .then(db => (name === 'presence' ? db.presence.set('here') : db.get('pay')))
    .catch(() => {})
  await expect.poll(() => errors[0], { timeout: 10_000 }).toEqual(failureAt('where.customer'))
})

test('a caught lookup fails a job, setUp, a draft and testRules', async () => {
  const look = async (tx: Transaction, one?: unknown) => tx.put('done', await caught(tx, one as never))
  const rules = { jobs: { look }, calls: callsOf({ look }) }
  const { host, db, reported } = await start(rules, {}, { look() {} })
  await expect(Object(db.mutate).look().committed).rejects.toMatchObject({ code: 'REFUSED' })
  await host.db.transaction(tx => tx.schedule('look', undefined, { afterMs: 1000 }))
  await host.advance(1000)
  expect(await reported(2)).toEqual([failureAt('where.customer'), failureAt('where.customer')])
  expect(await host.db.get('done')).toBeUndefined()

  const advice = 'in a lookup of "orders"; check the value first, and refuse a user who lacks it: if (id'
  await expect(testHost({ ...strict, setUp: (tx: Transaction) => look(tx) })).rejects.toThrow(advice)
  const allow = (who: Who, _: unknown, read: Parameters<Look>[0]) => caught(read, emailOf(who)).then(() => true)
  const write = { type: 'put', key: 'a', value: 1 } as const
  const tested = testRules({ ...strict, write: { all: { prefix: [], allow } } } as Rules, { who: 'app:eve', write })
  await expect(tested).rejects.toThrow(advice)
})

test('a lookup is also refused after its call has returned', async () => {
  let late: Promise<unknown> | undefined
  const leave: Code = tx => ({
    // The host encodes the result between the return and the commit.
    get done() {
      late ??= count(tx, undefined as never).catch(textOf)
      return true
    },
  })
  await (await start({ calls: callsOf({ leave }) })).call('leave')
  expect(await late).toEqual(failureAt('where.customer'))
})

test('whole reads, paging, null and the exclusion of a new id work, with plain objects', async () => {
  const run = async (tx: Transaction) => {
    const queries = [
      undefined,
      { where: {} },
      { after: undefined, limit: undefined },
      { where: { id: { not: undefined } } },
    ]
    const counts = await Promise.all([...queries, { where: { customer: null } }].map(one => ordersIn(tx).count(one)))
    return [counts, (await tx.scan(undefined, { cursor: undefined }).toArray()).length]
  }
  const isPlain = ({ claims }: Who) => !types.isProxy(claims) && isDeepStrictEqual(claims.rights, { edit: true })
  const allow = async (who: Who, change: object, read: Transaction) =>
    isPlain(structuredClone(who)) && !types.isProxy(change) && isDeepStrictEqual(await run(read), [[2, 2, 2, 2, 1], 0])
  const rules = { calls: callsOf({ run, plain: tx => isPlain(tx.who) }), write: { all: { prefix: [], allow } } }
  const { db, call, errors } = await start(rules, { rights: { edit: true } })
  expect([await call('run'), await call('plain')]).toEqual([[[2, 2, 2, 2, 1], 0], true])
  await db.put('a', 1)
  expect(errors).toEqual([])
})

test.each([false, true])('a rule decides alike, minified: %s', async minify => {
  const source = `function read(who) {
    const customer = who.claims.email
    return { orders: { byCustomer: customer === undefined ? [null] : [customer] } }
  }`
  const read = new Function(`${transformSync(source, { minify }).code}; return read`)()
  const { db, errors } = await start({ read }, { email: undefined })
  expect([await ordersIn(db).find({ where: { customer: null } }), errors]).toEqual([
    [{ id: 'public', customer: null }],
    [],
  ])
})

test.each([
  [['order', 'app:eve'], 'each prefix as an array, but read[0] is "order"'],
  [[['mine'], 'order'], 'each prefix as an array, but read[1] is "order"'],
  [[['order'], { orders: { byCustomer: [undefined] } }], 'read.orders.byCustomer[0] is undefined'],
  [{ orders: { totals: { each: [] } } }, 'read.orders.totals.each is an empty list'],
])('read may not return %j', async (given, text) => {
  const { db, errors } = await start({ read: () => given })
  await expect(db.get(['order', 'app:ada'], { timeoutMs: 200 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await expect.poll(() => errors[0], { timeout: 10_000 }).toContain(text)
})

test('U23: a caller reads only the reasons of abort and of the database', async () => {
  const twice = (tx: Transaction) => ordersIn(tx).insert({ id: 'ada', customer: null })
  const hidden: Record<string, Code> = {
    error: () => Promise.reject(new Error('secret')),
    text: () => Promise.reject('secret'),
    wrapped: tx => twice(tx).catch(cause => Promise.reject(new Error('secret', { cause }))),
    quoted: tx =>
      tx.put('a', {
        get field() {
          throw new Error('secret')
        },
      }),
    quotedText: tx =>
      tx.put('a', {
        get field() {
          throw 'secret'
        },
      }),
  }
  const { call, errors, reported } = await start({
    calls: callsOf({ ...hidden, twice, abort: tx => tx.abort('sold out') }),
  })
  await expect(call('abort')).rejects.toMatchObject({ code: 'REFUSED', reason: 'sold out' })
  await expect(call('twice')).rejects.toThrow('"ada"')
  expect(errors).toEqual([])
  for (const name of Object.keys(hidden)) {
    const { message, reason } = Object(await call(name).catch(error => error))
    expect([message, reason]).toEqual([`${name} has failed`, undefined])
    expect(await reported()).toEqual([expect.stringMatching(/throw tx\.abort\(reason\).*secret/)])
  }
})

test('a draft commits without a result that is too large, and a direct call does not', async () => {
  const large: Code = tx => {
    tx.add('runs', 1)
    return 'x'.repeat(20_000)
  }
  const { host, db, call } = await start({ calls: callsOf({ large }) }, {}, { large() {} })
  await Object(db.mutate).large().committed
  await expect(call('large')).rejects.toMatchObject({ code: 'TOO_LARGE' })
  expect(await host.db.get('runs')).toBe(1)
})

test('a visitor gets no rows over HTTP', async () => {
  using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  const mine: Code = tx => ordersIn(tx).find({ where: { customer: tx.who.claims.email } })
  await using hosted = await startHosted({
    ...strict,
    visitors: ['mine'],
    calls: callsOf({ mine }),
  })
  await hosted.host.rooms.create('shop')
  const { body } = await post(`${hosted.url}/rooms/shop/calls/mine`)
  expect(JSON.stringify(body)).toContain('mine has failed')
  await expect.poll(() => hosted.reports.splice(0).map(textOf)).toEqual([failureAt('where.customer')])
  expect(warn.mock.calls).toEqual([])
})

test('serve fails a job at its lookup', async () => {
  const folder = temporaryFolder()
  const rules = folder.in('rules.mjs')
  const options = `version: 1, strict: true, access: 'guest', visitors: true,
    calls: { plan: { args: null, run: tx => tx.schedule('look') } },
    jobs: { look: tx => tx.scan({ start: undefined }).toArray() }`
  writeFileSync(rules, `export default { ${options} }`)
  await initRoom(folder.in('db'), 'shop')
  const args = ['--dir', folder.in('db'), '--room', 'shop', '--rules', rules]
  const host = await startServe((await bundle()).cli, args, { env: { HARMONYDB_SECRET: secret } })
  onTestFinished(() => host.stop().then(folder.remove))
  await host.line(line => eventOf(line, 'joined'), 'joined')
  await using db = await openDatabase({ name: 'page', cluster: { guest: Object(host).guest } })
  await Object(db.call).plan()
  await host.line(line => (line.includes('start is undefined in a scan') ? line : undefined), 'the failure')
})
