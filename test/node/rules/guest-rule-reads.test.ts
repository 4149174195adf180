/** What rules and the conditions of a guest's write read, and rules that return a mistake. */

import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { collection, defineRules } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { keyIn } from '../../../src/app/collections/format/layout.ts'
import { timestamp } from '../../../src/base/ids.ts'
import { parseVersion } from '../../../src/engine/raft-group/versioned.ts'
import type { Change } from '../../../src/hosting/sync/rules/rules.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost } from '../guests/guest-kit.ts'
import { RawGuest } from '../guests/raw-guest.ts'

const seats = collection({
  schema: z.object({ id: z.number(), owner: z.string() }),
  key: 'id',
  indexes: { byOwner: ['owner'] },
  totals: { sold: {} },
})
const collections = { seats }
const stored = ['ada', 'bob'].map((owner, id) => ({ id, owner }))
const forbidden = { code: 'FORBIDDEN' }

/** The texts of the errors that a host reports to its operator. */
function reports() {
  const texts: string[] = []
  return { texts, onError: (error: unknown) => void texts.push(`${error} ${(error as Error).cause}`) }
}

it('a rule reads entries, pages, plans and several documents, and each counts towards its limit', async () => {
  let seen: unknown[] = []
  const rules = defineRules({
    ...strict,
    version: 1,
    collections,
    guests: { limits: { ruleReads: 5 } },
    write: {
      wishes: {
        prefix: 'wish',
        async allow(_, { value }, state) {
          const { seats } = state.collections
          seen = [
            await state.getEntry('open'),
            await seats.page({ limit: 1 }),
            await seats.explain({ where: { owner: 'ada' } }),
            await seats.getMany(value as number[]),
          ]
          return true
        },
      },
    },
  })
  const { texts, onError } = reports()
  await using host = await testHost(rules, { onError })
  await host.db.put('open', true)
  await host.db.collections.seats.insertMany(stored)
  const ada = await host.as('app:ada')
  await ada.put('wish', [1, 7])
  expect(seen).toMatchObject([
    await host.db.getEntry('open'),
    { documents: [stored[0]] },
    { index: 'byOwner' },
    [stored[1], undefined],
  ])
  await expect(ada.put('wish', [0, 1, 7])).rejects.toMatchObject(forbidden)
  expect(texts.join()).toContain('ruleReads')
  expect(await host.db.get('wish')).toEqual([1, 7])
})

it('a read rule that takes a total for an index opens nothing, and the operator is told the right form', async () => {
  const { texts, onError } = reports()
  const rules = defineRules({ ...strict, version: 1, collections, read: () => ({ seats: { sold: [] } }) as never })
  await using host = await testHost(rules, { onError })
  await host.db.collections.seats.insertMany(stored)
  const ada = await host.as('app:ada')
  await expect(ada.collections.seats.total('sold', [], { timeoutMs: 200 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  expect(texts.join()).toContain('open it with { seats: { totals: { sold: true } } }')
})

it('a user whose presence claims are too large is shown to no other tab', async () => {
  const { texts, onError } = reports()
  const rules = defineRules({
    ...strict,
    version: 1,
    presence: ({ id }) => ({ claims: { photo: id === 'app:bob' ? 'x'.repeat(4096) : '' } }),
  })
  await using host = await testHost(rules, { onError })
  const [ada, bob, cy] = [await host.as('app:ada'), await host.as('app:bob'), await host.as('app:cy')]
  bob.presence.set('here')
  await expect.poll(() => texts.join()).toContain('take at most 4096 bytes')
  cy.presence.set('here')
  const tabs = ada.presence.live()
  tabs.subscribe(() => {})
  await expect.poll(() => tabs.current).toMatchObject([{ who: { id: 'app:cy' } }])
})

it('a value that can be no id is no readable reference', async () => {
  const tickets = collection({ schema: z.object({ id: z.number(), seat: z.any() }), key: 'id' })
  const host = await startHost({
    ...strict,
    version: 1,
    collections: { seats, tickets: { ...tickets, references: { seat: 'seats' } } },
    read: () => [{ seats: true, tickets: true }],
    write: { tickets: { collection: 'tickets', readableReferences: true, allow: () => true } },
  })
  onTestFinished(() => host.close())
  const page = (await host.guest({}, { tickets })).collections.tickets
  await expect(page.insert({ id: 1, seat: { id: 0 } })).rejects.toMatchObject({
    ...forbidden,
    message: expect.stringContaining('seat refers to no document'),
  })
  expect([await page.count(), host.reports]).toEqual([0, []])
})

it('U12 a condition on a range holds up to its last key, beyond the first thousand', async () => {
  const host = await startHost({
    ...strict,
    version: 1,
    read: () => [[]],
    write: { all: { prefix: 'serial', allow: () => true } },
  })
  onTestFinished(() => host.close())
  const count = 1002
  await host.db.transaction(tx => {
    for (let i = 0; i < count; i++) tx.put(i, i)
  })
  const at = timestamp(parseVersion((await host.db.getEntry(0))!.version)!)
  const guest = await RawGuest.in(host.address, 'admitted')
  onTestFinished(() => void guest.end())
  const write = (serial: number) =>
    guest.ask({
      type: 'write',
      number: serial,
      serial,
      startVersion: 1000,
      idempotencyKey: undefined,
      ops: [{ type: 'put', key: encodeKey('serial'), value: encodeValue(serial) }],
      checks: [],
      ranges: [{ from: encodeKey(0), to: encodeKey(count), count, at }],
    })
  expect(await write(1)).toMatchObject({ type: 'written' })
  await host.db.put(count - 1, 'changed')
  expect(await write(2)).toMatchObject({ code: 'CONFLICT' })
  expect(await host.db.get('serial')).toBe(1)
})

it('a verdict does not count if an earlier write of the document was not validated yet', async () => {
  let calls = 0
  const allow = (_: unknown, change: Change): boolean => {
    try {
      // The second write is the first one that the rule reads.
      return calls++ === 0 || (change.value as { owner: string }).owner === 'ada'
    } catch {
      return true
    }
  }
  const schema = z.object({ id: z.number(), owner: z.string() }).refine(async () => true)
  const slow = { seats: collection({ schema, key: 'id' }) }
  const host = await startHost({
    ...strict,
    version: 1,
    collections: slow,
    read: () => [{ seats: true }],
    write: { seats: { collection: 'seats', allow } },
  })
  onTestFinished(() => host.close())
  const { seats } = (host.db as unknown as Database<typeof slow>).collections
  await seats.insertMany(stored)
  const guest = await RawGuest.in(host.address, 'admitted')
  onTestFinished(() => void guest.end())
  const key = keyIn(16, encodeKey(2))
  const ops = stored.map(({ owner }) => ({ type: 'put', key, value: encodeValue({ id: 2, owner }) }) as const)
  const rest = { startVersion: 1000, idempotencyKey: undefined, checks: [], ranges: [] }
  expect(await guest.ask({ type: 'write', number: 1, serial: 1, ops, ...rest })).toMatchObject({
    ...forbidden,
    message: expect.stringContaining('rule "seats"'),
  })
  expect(await seats.find()).toEqual(stored)
})
