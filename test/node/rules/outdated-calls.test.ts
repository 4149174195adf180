/** A page that stays open over a deploy calls with arguments of its old schema. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import {
  collection,
  convertField,
  type DatabaseEvent,
  keepMutators,
  openDatabase,
  type Rules,
  type Transaction,
} from '../../../platform/node/entry.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost } from '../guests/guest-kit.ts'
import { post, startHosted } from '../hosts/hosted-kit.ts'

const schema = z.object({ id: z.string(), price: z.number() })
const inEuros = { shops: collection({ schema, key: 'id' }), items: collection({ schema, key: 'id' }) }
const toCents = convertField('price', (euros: number) => euros * 100)
const inCents = {
  ...inEuros,
  items: collection({ schema, key: 'id', migrations: { 2: [toCents, keepMutators('kept')] } }),
}
const store = { args: z.number(), run: (tx: Transaction, price: number) => void tx.put('price', price) }
const first: Rules = { ...strict, version: 1, collections: inEuros, calls: { changed: store, kept: store } }
const second: Rules = { ...first, version: 2, collections: inCents }
const refusal = { code: 'VERSION_MISMATCH', retryable: false, message: expect.stringContaining('reload the page') }
const outdated = { type: 'outdated', collection: 'items' }

function oldPage() {
  const events: DatabaseEvent[] = []
  const onEvent = (event: DatabaseEvent) => void (event.type === 'outdated' && events.push(event))
  return { events, options: { collections: inEuros, onEvent } }
}

async function deploy(next: Rules) {
  const hosted = await startHosted(first)
  onTestFinished(async () => hosted[Symbol.asyncDispose]())
  await hosted.host.rooms.create('shop')
  const { events, options } = oldPage()
  const { call } = await hosted.guest('shop', {}, options)
  await call['changed']!(12)
  await hosted.restart(undefined, next)
  return { hosted, events, call, price: () => hosted.host.use('shop', db => db.get('price')) }
}

test('the call is refused unless the migration keeps it, and the page emits outdated once', async () => {
  const { events, call, price } = await deploy(second)
  await call['kept']!(13)
  expect(events).toEqual([])
  for (const euros of [14, 15]) await expect(call['changed']!(euros)).rejects.toMatchObject(refusal)
  expect(await price()).toBe(13)
  await expect.poll(() => events).toEqual([outdated])
})

test("outdatedCalls: 'run' lets it run", async () => {
  const { events, call, price } = await deploy({ ...second, outdatedCalls: 'run' })
  await call['changed']!(14)
  expect([await price(), events]).toEqual([14, []])
})

test('a new page, HTTP and as are not outdated', async () => {
  await using hosted = await startHosted(second)
  const { host, url } = hosted
  await host.rooms.create('shop')
  await (await hosted.guest('shop', {}, { collections: inCents })).call['changed']!(1400)
  await host.use('shop', db => db.call['changed']!(1500), { as: 'app:ada' })
  expect((await post(`${url}/rooms/shop/calls/changed`, 1600)).status).toBe(200)
})

test('a server of one room refuses it, too', async () => {
  const host = await startHost(second)
  onTestFinished(() => host.close())
  const { events, options } = oldPage()
  await using db = await openDatabase({ name: 'old', storage: 'memory', cluster: { guest: host.address }, ...options })
  await expect(db.call['changed']!(14)).rejects.toMatchObject(refusal)
  await expect.poll(() => events).toEqual([outdated])
})
