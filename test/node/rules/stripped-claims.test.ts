/** A rule that tests a claim which its schema strips admits no user who has it, on any way in. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { openDatabase, type Rules, type Transaction, testRules, type Who } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import { startHost } from '../guests/guest-kit.ts'
import { post, startHosted } from '../hosts/hosted-kit.ts'

const good = { meta: { role: 'staff' } }
const suspended = { meta: { role: 'staff', suspended: true } }
const path = 'who.claims.meta.suspended is in the token'
const isWelcome = (who: Who): boolean => !Object(who.claims['meta']).suspended
const tokenOf = (claims: object, lifeMs = 3_600_000) => Buffer.from(JSON.stringify([claims, lifeMs])).toString('hex')
const causesIn = (reports: readonly unknown[]) => reports.map(error => `${Object(error).cause}`).join()

const base: Rules = {
  version: 1,
  strict: true,
  access: 'guest',
  claims: z.object({ meta: z.object({ role: z.string() }) }),
  async authenticate(token) {
    const [claims, lifeMs] = JSON.parse(Buffer.from(token, 'hex').toString())
    return { sub: 'ada', claims, expiresMs: Date.now() + lifeMs }
  },
  calls: { enter: { args: null, run: (tx: Transaction) => isWelcome(tx.who) } },
}

test('a call fails over a socket, over HTTP and with as, and only the operator learns why', async () => {
  await using hosted = await startHosted(base)
  const { host, url, reports } = hosted
  await host.rooms.create('a')
  const ways = (claims: Who['claims']) => [
    async () => (await hosted.guest('a', { token: tokenOf(claims) })).call['enter']!(),
    () => host.use('a', db => db.call['enter']!(), { as: { id: 'token:ada', claims } }),
    async () => {
      const { status, body } = await post(`${url}/rooms/a/calls/enter`, null, {
        authorization: `Bearer ${tokenOf(claims)}`,
      })
      return status === 200 ? body : Promise.reject(body)
    },
  ]
  for (const way of ways(good)) expect(await way()).toBe(true)
  for (const way of ways(suspended)) {
    await expect(way()).rejects.toMatchObject({ code: 'REFUSED', message: 'enter has failed' })
    await expect.poll(() => causesIn(reports.splice(0))).toContain(path)
  }
})

test('a server of one room refuses the write of an invited user', async () => {
  const { authenticate: _, ...rules } = base
  const host = await startHost({ ...rules, write: { all: { prefix: [], allow: isWelcome } } })
  onTestFinished(() => host.close())
  const write = async (claims: Who['claims']) => {
    const cluster = { guest: host.address, token: await host.invite({ claims }) }
    await using db = await openDatabase({ name: 'guest', storage: 'memory', cluster })
    await db.put('a', 1)
  }
  await write(good)
  await expect(write(suspended)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  expect(causesIn(host.reports)).toContain(path)
})

test.each<[string, Partial<Rules>]>([
  ['create', { create: isWelcome }],
  ['setUp', { setUp: (_, who) => isWelcome(who) }],
  ['access', { access: who => isWelcome(who) && 'guest' }],
  ['read', { read: who => (isWelcome(who) ? [[]] : []) }],
  ['presence', { presence: isWelcome }],
])('a test host names the claim that %s reads', async (_, rule) => {
  const visit = async (claims: Who['claims']) => {
    await using host = await testHost({ ...base, read: () => [[]], ...rule }, { creator: { id: 'app:ada', claims } })
    const db = await host.as('app:ada', { claims })
    await db.get('a')
    if (rule.presence === undefined) return
    const tabs = db.presence.live()
    tabs.subscribe(() => {})
    await tabs.ready
  }
  await visit(good)
  const error = await visit(suspended).catch(error => error.error ?? error)
  expect(`${error} ${error?.cause}`).toContain(path)
})

test('so does testRules', async () => {
  const rules = { ...base, write: { all: { prefix: [], allow: isWelcome } } }
  const who = { id: 'app:ada', claims: suspended }
  await expect(testRules(rules, { who, write: { type: 'delete', key: 'a' } })).rejects.toThrow(path)
})

test('a renewed token brings its own stripped claims', async () => {
  await using hosted = await startHosted(base)
  await hosted.host.rooms.create('a')
  const tokens = [tokenOf(good, 2000)]
  const db = await hosted.guest('a', { token: () => tokens.shift() ?? tokenOf(suspended) })
  const guests = () => hosted.host.use('a', own => own.cluster.guests())
  await expect.poll(guests, { timeout: 30_000 }).toMatchObject([{ claims: suspended }])
  await expect(db.call['enter']!()).rejects.toMatchObject({ code: 'REFUSED' })
})

test('the declared claims can be stored, returned, shown to other tabs and given to a job', async () => {
  const keep = (tx: Transaction) => {
    tx.put('stored', tx.who.claims)
    tx.schedule('later', tx.who.claims)
    return tx.who.claims
  }
  await using host = await testHost({
    ...base,
    presence: ({ claims }) => ({ claims }),
    calls: { keep: { args: null, run: keep } },
    jobs: { later: (tx, claims) => tx.put('of the job', claims) },
  } satisfies Rules)
  const [ada, bob] = [await host.as('app:ada', { claims: suspended }), await host.as('app:bob', { claims: good })]
  expect(await ada.call.keep()).toEqual(good)
  await ada.mutate.keep().committed
  await host.advance(0)
  expect(await host.db.getMany(['stored', 'of the job'])).toEqual([good, good])
  ada.presence.set('here')
  const tabs = bob.presence.live()
  tabs.subscribe(() => {})
  await expect.poll(() => tabs.current).toMatchObject([{ who: { id: 'app:ada', claims: good } }])
})
