/** SUM7: which totals guests read, and what a refusal tells them. */
import { afterEach, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { collection, defineRules } from '../../../platform/node/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { rowsOf } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { groupOf, sumKeyOf } from '../../../src/app/collections/totals/shares.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import type { ReadScope } from '../../../src/hosting/sync/rules/rules.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { strict } from '../../support/open-rules.ts'
import { resultOrCode } from '../../support/outcomes.ts'
import { startHost, type TestHost } from './guest-kit.ts'

const schema = z.object({ id: z.number(), event: z.string(), user: z.string(), price: z.number().default(1) })
const indexes = { byUser: ['user'], taken: ['event'] } as const
const bookings = collection({
  schema,
  key: 'id',
  indexes,
  totals: {
    taken: { by: ['event'], max: 2 },
    spent: { by: ['event', 'user'], sum: 'price' },
    revenue: { by: ['event'], sum: 'price' },
  },
})
const collections = { bookings }

let host: TestHost
afterEach(() => host.close())

async function start(scope: ReadScope) {
  host = await startHost(
    defineRules({
      ...strict,
      version: 1,
      collections,
      read: () => scope,
      write: {
        bookings: {
          collection: 'bookings',
          allow: async (_who, _change, read) => (await read.collections.bookings.total('revenue', ['gig'])) < 100,
        },
      },
      calls: {
        // The guest does not know the event.
        follow: {
          args: z.number(),
          async run(tx, id) {
            await tx.collections.bookings.insert({
              id: 100,
              event: (await tx.collections.bookings.get(id))!.event,
              user: 'me',
            })
          },
        },
      },
    }),
  )
  const member = (host.db as unknown as Database<typeof collections>).collections.bookings
  await member.insert({ id: 1, event: 'gig', user: 'ada', price: 7 })
  const book = (tx: { collections: unknown }, given: object) =>
    (tx.collections as { bookings: typeof member }).bookings.insert(given as never)
  const db = await host.guest({ book }, collections)
  return { member, db, guest: db.collections.bookings }
}

it('a guest reads a total that the rules open, live, and none of its documents', async () => {
  const { member, guest } = await start({ bookings: { totals: { taken: true, revenue: ['talk'] } } })
  const taken = guest.liveTotal('taken', ['gig'])
  const stop = taken.subscribe(() => {})
  expect(await taken.ready).toBe(1)
  await member.delete(1)
  await expect.poll(() => taken.current).toBe(0)
  await guest.insert({ id: 2, event: 'gig', user: 'me' })
  expect(taken.current).toBe(1)
  stop()
  const reads = [
    guest.total('revenue', ['talk']),
    guest.total('revenue', ['gig']),
    guest.liveTotal('revenue', ['gig']).ready,
    guest.total('spent', ['gig', 'me']),
    guest.find({ index: 'taken', eq: ['gig'] }),
  ]
  expect(await Promise.all(reads.map(resultOrCode))).toEqual([0, ...Array(4).fill('FORBIDDEN')])
})

it('a guest reads the groups whose documents it may all read, and cannot list groups or entries', async () => {
  const { db, guest } = await start({ bookings: { byUser: ['me'], totals: { taken: true } } })
  await db.transaction(tx => tx.collections.bookings.insert({ id: 2, event: 'gig', user: 'me', price: 3 }))
  const reads = [
    guest.total('spent', ['gig', 'me']),
    guest.total('spent', ['gig', 'ada']),
    guest.total('revenue', ['gig']),
  ]
  expect(await Promise.all(reads.map(resultOrCode))).toEqual([3, 'FORBIDDEN', 'FORBIDDEN'])

  const { core } = spaceRefOf(db)
  // After the collection and its two indexes.
  const taken = 19
  const sum = sumKeyOf(taken, groupOf({ name: '', by: ['event'], sum: undefined, min: 0, max: 0 }, ['gig']))
  const entry = concatBytes(rowsOf(taken).from, Uint8Array.of(2), encodeKey(1))
  const page = {
    ...readDefaults,
    ...rowsOf(taken),
    reverse: false,
    keysOnly: true,
    limit: 9,
    continuation: undefined,
  }
  const raw = [
    async () => (await core.getMany([sum], readDefaults)).count,
    async () => core.getMany([entry], readDefaults),
    async () => core.scan(page),
    async () => core.watch({ ranges: [rowsOf(taken)], since: undefined, timeoutMs: 5000 }),
  ]
  expect(await Promise.all(raw.map(read => resultOrCode(read())))).toEqual([1, ...Array(3).fill('FORBIDDEN')])
})

it('SUM8 a refusal names only a group that the guest has sent, or may read', async () => {
  const { member, db, guest } = await start({ bookings: { byUser: ['me'], totals: { taken: ['gig'] } } })
  await member.insert({ id: 2, event: 'gig', user: 'bob' })
  for (const id of [3, 4]) await member.insert({ id, event: 'secret', user: 'bob' })
  const refusalOf = (call: Promise<unknown>) => call.then(String, (error: Error) => error.message)
  expect(await refusalOf(guest.insert({ id: 5, event: 'secret', user: 'me' }))).toContain('"bookings" for ["secret"]')
  expect(await refusalOf(db.call['follow']!(1))).toContain('the total "taken" of "bookings" for ["gig"]')
  const hidden = await refusalOf(db.call['follow']!(3))
  expect(hidden).toContain('the total "taken" of "bookings"')
  expect(hidden).not.toMatch(/secret|adding/)
})

it('a live total of a guest outlasts an import that builds it again, and a bound refuses its draft', async () => {
  const { member } = await start({ bookings: { totals: { taken: true } } })
  // An export as text has no sums, so the total is built again.
  const file = new Blob([await new Response(host.db.export({ format: 'jsonl' })).text()])
  await member.delete(1)
  const db = await host.guest({}, collections)
  const taken = db.collections.bookings.liveTotal('taken', ['gig'])
  const stop = taken.subscribe(() => {})
  expect(await taken.ready).toBe(0)
  await host.db.import(file, { replace: true })
  await expect.poll(() => [taken.current, taken.error], { timeout: 20_000 }).toEqual([1, undefined])
  const drafts = [2, 3].map(id => db.draft.bookings.insert({ id, event: 'gig', user: 'me' }).committed)
  expect(await Promise.allSettled(drafts)).toMatchObject([
    { status: 'fulfilled' },
    { reason: { code: 'REFUSED', message: expect.stringContaining('"taken"') } },
  ])
  expect(taken.current).toBe(2)
  stop()
})

it.each([
  ['all documents sums them', true, 1],
  ['only the total is told to retry', { totals: { taken: true } }, 'TIMEOUT'],
] as const)('SUM6 while a total is built, a guest that may read %s', async (_, scope, expected) => {
  await start({ bookings: scope })
  const file = new Blob([await new Response(host.db.export({ format: 'jsonl' })).text()])
  const write = host.core.write.bind(host.core)
  let release = (): void => {}
  const released = new Promise<void>(resolve => {
    release = resolve
  })
  const writes = vi
    .spyOn(host.core, 'write')
    .mockImplementation(request => (request.additions ? released.then(() => write(request)) : write(request)))
  await host.db.import(file, { replace: true })
  await expect.poll(() => writes.mock.calls.some(([{ additions }]) => additions), { timeout: 20_000 }).toBe(true)
  const guest = (await host.guest({}, collections)).collections.bookings
  expect(await resultOrCode(guest.total('taken', ['gig']))).toBe(expected)
  const inserts = [2, 3].map(id => resultOrCode(guest.insert({ id, event: 'gig', user: 'me' }).then(() => 'ok')))
  release()
  expect((await Promise.all(inserts)).sort()).toEqual(['BOUND', 'ok'])
  expect(await guest.total('taken', ['gig'])).toBe(2)
})

it('a host whose room cannot have a total admits guests at once, and tells them why a call fails', async () => {
  const core = await openLoneCore({ levelMax: 1 })
  const former = { bookings: collection({ schema, key: 'id', indexes }) }
  const before = createDatabase<typeof former>(core, undefined, { collections: collectionLayer(former) })
  await before.collections.bookings.insert({ id: 1, event: 'gig', user: 'me' })
  const rules = defineRules({
    ...strict,
    version: 1,
    collections,
    read: () => ({ bookings: { byUser: ['me'], totals: { taken: true } } }),
    write: {
      bookings: { collection: 'bookings', allow: () => true },
      photos: { prefix: ['photo'], allow: () => true },
    },
  })
  host = await startHost(rules, undefined, undefined, core)
  const db = await host.guest({}, collections)
  const guest = db.collections.bookings
  const refusal = { code: 'VERSION_MISMATCH', message: expect.stringContaining('needs level 2') }
  await expect(guest.insert({ id: 2, event: 'gig', user: 'me' })).rejects.toMatchObject(refusal)
  await expect(db.put(['photo', 1], new Blob(['a']))).rejects.toMatchObject(refusal)
  expect(host.reports).toContainEqual(expect.objectContaining({ message: expect.stringContaining('levelMax') }))
  await expect(guest.total('taken', ['gig'])).rejects.toThrow('does not keep the total')
  await guest.update(1, { price: 2 })
  expect(await guest.find({ index: 'byUser', eq: ['me'] })).toMatchObject([{ price: 2 }])
})
