/** Guests and hosts whose code has another version of the collections. */
import { afterEach, expect, it } from 'vitest'
import { z } from 'zod'
import { collection, convertDocument, defineRules, openDatabase } from '../../../platform/node/entry.ts'
import { collectionsOf } from '../../../platform/node/guests/server.ts'
import type { CollectionDefinitions, Database, DatabaseEvent } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost, type TestHost } from './guest-kit.ts'

let host: TestHost
afterEach(() => host.close())

const schema = z.object({ id: z.number(), owner: z.string() })
const orders = collection({ schema, key: 'id' })

it('a host with a new index admits guests when they can use it', async () => {
  let newer: Database | undefined
  host = await startHost(
    defineRules({ ...strict, version: 1, collections: { orders }, read: () => [] }),
    db => newer ?? db,
  )
  const member = host.db as unknown as Database<{ orders: typeof orders }>
  await member.transaction(async tx => {
    for (let id = 0; id < 1000; id++) void tx.collections.orders.insert({ id, owner: id % 2 === 0 ? 'ada' : 'bob' })
  })
  const collections = { orders: collection({ schema, key: 'id', indexes: { byOwner: ['owner'] } }) }
  newer = createDatabase(slow(host.core), undefined, {
    collections: collectionLayer(collections),
    live: createLivePage,
  }) as Database
  const read = () => [{ orders: { byOwner: ['ada'] } }]
  const also = await host.also(defineRules({ ...strict, version: 2, collections, read }))
  const guest = await openDatabase({ name: 'guest', cluster: { guest: also.address }, collections })
  try {
    expect(await guest.collections.orders.count({ index: 'byOwner', eq: ['ada'] })).toBe(500)
  } finally {
    await guest.close()
    also.close()
  }
})

it('K18 a new unique index holds for a guest with older code', async () => {
  let newer: Database | undefined
  host = await startHost(
    defineRules({ ...strict, version: 1, collections: { orders }, read: () => [] }),
    db => newer ?? db,
  )
  const member = host.db as unknown as Database<{ orders: typeof orders }>
  await member.collections.orders.insertMany(Array.from({ length: 450 }, (_, id) => ({ id, owner: `${id}` })))
  const collections = { orders: collection({ schema, key: 'id', indexes: { owner: { on: ['owner'], unique: true } } }) }
  newer = createDatabase(slow(host.core), undefined, {
    collections: collectionLayer(collections),
    live: createLivePage,
  }) as Database
  const also = await host.also(
    defineRules({
      ...strict,
      version: 2,
      collections,
      read: () => [{ orders: true }],
      write: { orders: { collection: 'orders', allow: () => true } },
    }),
  )
  const guest = await openDatabase({ name: 'guest', cluster: { guest: also.address }, collections: { orders } })
  try {
    await expect(guest.collections.orders.insert({ id: -1, owner: '449' })).rejects.toMatchObject({ code: 'UNIQUE' })
    await guest.collections.orders.insert({ id: -1, owner: 'ada' })
  } finally {
    await guest.close()
    also.close()
  }
})

/** Others have their turn between the writes of whoever uses this core. */
const slow = (core: Core): Core =>
  new Proxy(core, {
    get(target, name) {
      const value = target[name as keyof Core]
      if (name !== 'write') return typeof value === 'function' ? value.bind(target) : value
      return async (request: Parameters<Core['write']>[0]) => {
        await new Promise<void>(resolve => void core.clock.after(200, resolve))
        return core.write(request)
      }
    },
  })

const priced = z.object({ id: z.number(), price: z.number() })
const inEuros = collection({ schema: priced, key: 'id' })
const inCents = collection({
  schema: priced,
  key: 'id',
  migrations: { 2: [convertDocument(({ id, price }) => ({ id: Number(id), price: Number(price) * 100 }))] },
})
const rules = defineRules({
  ...strict,
  version: 1,
  collections: { lamps: inEuros },
  read: () => [{ lamps: true }],
  write: { lamps: { collection: 'lamps', allow: () => true } },
})

it('a host with an older schema goes on to close the connections of blocked guests', async () => {
  host = await startHost(rules)
  const guest = await host.guest({}, { lamps: inEuros })
  const member = createDatabase(host.core, undefined, { collections: collectionLayer({ lamps: inCents }) })
  await member.collections.lamps.insert({ id: 1, price: 700 })
  await host.db.cluster.revoke(guest.cluster.status().guest!.id)
  await expect.poll(() => host.db.cluster.guests()).toEqual([])
  expect(host.reports).toMatchObject([{ code: 'VERSION_MISMATCH' }])
})

it('a host with an older schema takes no documents of newer pages', async () => {
  host = await startHost(rules)
  const [older, newer] = [await host.guest({}, { lamps: inEuros }), await host.guest({}, { lamps: inCents })]
  await older.collections.lamps.insert({ id: 1, price: 5 })
  expect(await newer.collections.lamps.get(1)).toEqual({ id: 1, price: 500 })
  await expect(newer.collections.lamps.insert({ id: 2, price: 700 })).rejects.toMatchObject({
    code: 'NO_QUORUM',
    message: expect.stringContaining('version 1 of "lamps"'),
  })
  await newer.collections.lamps.delete(1)
  expect(await newer.collections.lamps.count()).toBe(0)
})

it('the operator of a host hears of documents that cannot be migrated, or contradict an index', async () => {
  const schema = z.object({ id: z.number(), mail: z.string() })
  const rulesWith = (people: CollectionDefinitions[string]): Rules => ({
    ...strict,
    version: 1,
    collections: { people },
  })
  host = await startHost(rulesWith(collection({ schema, key: 'id' })))
  const member = host.db as unknown as Database<{ people: ReturnType<typeof collection<typeof schema, 'id'>> }>
  for (const id of [1, 2]) await member.collections.people.insert({ id, mail: 'a@x' })
  const events: DatabaseEvent[] = []
  const restart = async (people: CollectionDefinitions[string]): Promise<void> => {
    const collections = await collectionsOf(rulesWith(people), event => events.push(event))
    const db = createDatabase(host.core, undefined, { collections }) as unknown as typeof member
    await db.collections.people.find({ limit: 0 })
  }
  await restart(collection({ schema, key: 'id', indexes: { mail: { on: ['mail'], unique: true } } }))
  await expect.poll(() => events).toMatchObject([{ type: 'duplicate', ids: [1, 2] }])
  await restart(collection({ schema, key: 'id', migrations: { 2: [convertDocument(() => ({}) as never)] } }))
  await expect.poll(() => events[1]).toMatchObject({ type: 'error', error: { code: 'VALIDATION' } })
})
