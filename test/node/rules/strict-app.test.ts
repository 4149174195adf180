/** Strict rules as `docs/hosts/rules.md` teaches them. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { collection, defineRules } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'

const tickets = collection({
  schema: z.object({
    id: z.int(),
    owner: z.string(),
    team: z.string().default('sales'),
    isOpen: z.boolean().default(true),
  }),
  key: 'id',
  indexes: { byOwner: ['owner'], byTeam: ['team'] },
})

/** A busy machine must not end a rule. */
const limits = { ruleMs: 60_000 }

const rules = defineRules({
  version: 1,
  strict: true,
  collections: { tickets },
  claims: z.object({ role: z.enum(['customer', 'staff']), team: z.string().optional() }),
  access: async (who, read) =>
    !(await read.get(['banned', who.id])) && (who.claims.role === 'staff' ? 'member' : 'guest'),
  read: who => [{ tickets: { byOwner: [who.id] } }],
  write: {
    own: {
      collection: 'tickets',
      allow: (who, { before, value }) => [before, value].every(one => !one || one.owner === who.id) || 'not yours',
    },
  },
  calls: {
    resolve: {
      args: z.int(),
      async run(tx, id) {
        if (tx.who.claims.role !== 'staff') throw tx.abort('ask the staff')
        await tx.collections.tickets.update(id, { isOpen: false })
      },
    },
    // It forgets the users without a team.
    backlog: { args: null, run: tx => tx.collections.tickets.count({ where: { team: tx.who.claims.team! } }) },
    broken: { args: null, run: () => Promise.reject(new Error('marker')) },
  },
  guests: { limits },
})

const customer = { claims: { role: 'customer' } }
const staff = { claims: { role: 'staff', team: 'sales' } }
const ticket = { id: 1, owner: 'app:ada' }
const forbidden = { code: 'FORBIDDEN' }

test('guests read and write only their own documents', async () => {
  await using host = await testHost(rules)
  const ada = (await host.as('app:ada', customer)).collections.tickets
  const bob = (await host.as('app:bob', customer)).collections.tickets
  await ada.insert(ticket)
  await expect(ada.update(1, { owner: 'app:bob' })).rejects.toMatchObject({ ...forbidden, reason: 'not yours' })
  await expect(bob.put({ id: 1, owner: 'app:bob' })).rejects.toMatchObject({ code: 'EXISTS' })
  await expect(bob.insert({ ...ticket, id: 2 })).rejects.toMatchObject(forbidden)
  await expect(bob.find()).rejects.toMatchObject(forbidden)
  expect(await bob.get(1)).toBeUndefined()
  expect(await ada.find({ where: { owner: 'app:ada' } })).toMatchObject([ticket])
})

test('a member reads everything, writes only what a rule covers, and can be removed', async () => {
  await using host = await testHost(rules)
  await host.db.collections.tickets.insert(ticket)
  const kim = await host.as('app:kim', staff)
  expect(await kim.collections.tickets.find()).toMatchObject([ticket])
  await kim.collections.tickets.insert({ id: 2, owner: 'app:kim' })
  await expect(kim.put(['banned', 'app:ada'], true)).rejects.toMatchObject(forbidden)
  await host.db.put(['banned', 'app:kim'], true)
  await expect(kim.collections.tickets.delete(2)).rejects.toMatchObject(forbidden)
})

test('visitors, and users whose claims do not fit, stay outside', async () => {
  await using host = await testHost(rules, { onError() {} })
  await expect(host.as('visitor:eve')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await expect(host.as('app:eve', { claims: { role: 'boss' } })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

test('a call checks its argument, and tells its caller only the reason of tx.abort', async () => {
  const reports: unknown[] = []
  await using host = await testHost(rules, { onError: error => reports.push(error) })
  await host.db.collections.tickets.insert(ticket)
  const [ada, kim] = [await host.as('app:ada', customer), await host.as('app:kim', staff)]
  await expect(kim.call.resolve('1' as never)).rejects.toMatchObject({ code: 'VALIDATION' })
  await expect(ada.call.resolve(1)).rejects.toMatchObject({ code: 'REFUSED', message: 'ask the staff' })
  await expect(ada.call.broken()).rejects.toMatchObject({ code: 'REFUSED', message: 'broken has failed' })
  expect(reports).toMatchObject([{ cause: { message: 'marker' } }])
  await kim.mutate.resolve(1).committed
  expect(await host.db.collections.tickets.get(1)).toMatchObject({ isOpen: false })
})

test('a lookup by a missing or empty claim fails the call', async () => {
  await using host = await testHost(rules, { onError() {} })
  await host.db.collections.tickets.insert(ticket)
  const backlogOf = async (team: unknown) =>
    (await host.as('app:bob', { claims: { role: 'customer', team } })).call.backlog()
  expect([await backlogOf('sales'), await backlogOf('legal')]).toEqual([1, 0])
  for (const team of [undefined, null, '']) await expect(backlogOf(team)).rejects.toMatchObject({ code: 'REFUSED' })
})

test('rules without access, or with a call without args, do not start', async () => {
  await expect(testHost({ version: 1, strict: true, calls: { ping() {} } } as never)).rejects.toThrow(
    /access is missing.*calls.ping has no args/s,
  )
})
