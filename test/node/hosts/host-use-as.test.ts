import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineRules } from '../../../platform/node/entry.ts'
import { nodeClock } from '../../../platform/node/host.ts'
import { coreOfHost } from '../../../platform/node/hosting/create-host.ts'
import type { Database } from '../../../src/api/types.ts'
import { withDrafts } from '../../../src/hosting/host/with-drafts.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { scanRows } from '../../../src/kv/rows/timer-rows.ts'
import { startHosted } from './hosted-kit.ts'

const rules = defineRules({
  version: 1,
  strict: true,
  claims: z.object({ isStaff: z.boolean().optional() }),
  access: who => (who.id === 'app:eve' ? false : who.claims.isStaff ? 'member' : 'guest'),
  read: who => [['own', who.id]],
  write: { own: { prefix: ['own'], allow: (who, { key }) => key[1] === who.id } },
  calls: {
    who: { args: null, run: tx => tx.who },
    note: { args: null, run: tx => tx.put('note', tx.who.id) },
    count: { args: null, run: tx => tx.add('count', 1) },
  },
})
const bob = { as: 'app:bob' }
const own = ['own', 'app:bob']

async function start(limits = {}) {
  const hosted = await startHosted({ ...rules, guests: { limits } }, { sleepAfterMs: 20 })
  await hosted.host.rooms.create('a')
  await hosted.host.use('a', db => db.put('secret', 1))
  return hosted
}

test('the rules decide for guests and members, and the room sleeps before and after', async () => {
  await using hosted = await start()
  const { host } = hosted
  const forbidden = { code: 'FORBIDDEN' }
  const staff = { as: { id: 'app:ada', claims: { isStaff: true } } }
  await expect.poll(() => host.stats().awake).toBe(0)
  expect(await host.use('a', db => db.get('secret'), staff)).toBe(1)
  expect(await host.use('a', db => db.call['who']!(), staff)).toEqual({ ...staff.as, room: 'a' })
  await expect(host.use('a', db => db.put(own, 1), staff)).rejects.toMatchObject(forbidden)
  await expect(host.use('a', db => db.get('secret'), bob)).rejects.toMatchObject(forbidden)
  await expect(host.use('a', () => 1, { as: 'app:eve' })).rejects.toMatchObject(forbidden)
  await expect(host.use('b', () => 1, bob)).rejects.toMatchObject({ code: 'ABSENT' })
  const kept = await host.use('a', db => db.snapshot().then(() => db), bob)
  expect(host.stats().links).toBe(0)
  await expect(kept.get(own)).rejects.toMatchObject({ code: 'CLOSED' })
  await host.use('a', db => db.cluster.revoke(bob.as))
  await expect(host.use('a', () => 1, bob)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await expect.poll(() => host.stats().awake).toBe(0)
  expect(hosted.reports).toEqual([])
})

test('a draft that was not awaited is committed, or fails the call', async () => {
  await using hosted = await start()
  const send = (name: string) => hosted.host.use('a', db => void Reflect.get(db.mutate, name)(), bob)
  await send('note')
  expect(await hosted.host.use('a', db => db.get('note'))).toBe(bob.as)
  await expect(send('unknown')).rejects.toMatchObject({ code: 'REFUSED' })
})

test.each(['throws', 'has a refused draft'])('all drafts are committed if the function %s', async how => {
  await using hosted = await start()
  const used = hosted.host.use(
    'a',
    db => {
      if (how !== 'throws') Reflect.get(db.mutate, 'unknown')()
      for (let n = 0; n < 300; n++) Reflect.get(db.mutate, 'count')()
      throw new Error('redirect')
    },
    bob,
  )
  await expect(used).rejects.toThrow(how === 'throws' ? 'redirect' : 'unknown')
  expect(await hosted.host.use('a', db => db.get('count'))).toBe(300)
})

test('a function that awaits a draft fails if the draft is never decided', async () => {
  const draft = { id: 'a', state: 'kept', mutator: 'note', committed: new Promise(() => {}) } as const
  const clock = { after: (_: number, run: () => void) => nodeClock.after(0, run) }
  await expect(withDrafts(draft.committed, () => [draft], clock)).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' })
})

test('a watch and waiting drafts end with their room', async () => {
  await using hosted = await start()
  const { host } = hosted
  const used = host.use(
    'a',
    async db => {
      const changes = db.watch({ prefix: own })[Symbol.asyncIterator]().next().catch(String)
      await db.get(own)
      await host.rooms.update('a', { limits: { bytes: 1 } })
      Reflect.get(db.mutate, 'note')()
      await host.rooms.delete('a')
      await changes
    },
    bob,
  )
  await expect(used).rejects.toMatchObject({ code: 'CLOSED' })
})

test('a document that cannot be migrated keeps no user waiting', async () => {
  const schema = z.object({ id: z.string() })
  await using hosted = await startHosted({ ...rules, collections: { notes: { schema, key: 'id' } } })
  await hosted.host.rooms.create('a')
  await hosted.host.use('a', db => Reflect.get(db.collections, 'notes').put({ id: 'n' }))
  const notes = {
    schema: schema.extend({ by: z.string() }),
    key: 'id',
    migrations: { 2: [] },
    indexes: { by: ['by'] },
  } as const
  await hosted.restart(undefined, { ...rules, version: 2, collections: { notes } })
  expect(await hosted.host.use('a', db => db.get(own), bob)).toBeUndefined()
})

test('options without a user are refused', async () => {
  await using hosted = await start()
  const users = [undefined, null, '', 'member', 'a:\0', 7, {}, { id: 'app:bob', claim: {} }]
  for (const options of [undefined, null, false, {}, 'app:bob', { who: 'app:bob' }, ...users.map(as => ({ as }))])
    await expect(hosted.host.use('a', () => 1, options as never)).rejects.toMatchObject({ code: 'VALIDATION' })
})

test('many calls of one user meet no default rate, and add no rows', async () => {
  await using hosted = await start({ handshakesPerSecond: 1 })
  const { host } = hosted
  const { room } = await coreOfHost(host).enter('a')
  const times = <T>(length: number, run: (db: Database) => Promise<T>) =>
    Promise.all(Array.from({ length }, () => host.use('a', run, bob)))
  const rowsAfter = async (calls: number) => {
    await times(calls, db => Promise.all([db.add(own, 1), db.call['who']!()]).then(() => db.add(own, 1)))
    let rows = 0
    await scanRows(room.core, readDefaults, { from: Uint8Array.of(0x60), to: Uint8Array.of(0x61) }, () => void rows++)
    return rows
  }
  const rows = await rowsAfter(8)
  expect(await rowsAfter(52)).toBeLessThanOrEqual(rows + 8)
  expect(new Set(await times(150, db => db.get(own)))).toEqual(new Set([120]))
})

test('a rate that the rules set holds across calls', async () => {
  // Each call takes three requests: its outbox opens with two.
  await using hosted = await start({ requestsBurst: 4, requestsPerSecond: 0.001 })
  await hosted.host.use('a', db => db.get(own), bob)
  await expect(hosted.host.use('a', db => db.get(own), bob)).rejects.toThrow('requestsPerSecond')
})

test('a call ends with its room, and finishes in a host that closes', async () => {
  await using hosted = await start()
  const { host } = hosted
  await host.rooms.create('b')
  const late = host.use('b', db => host.rooms.delete('b').then(() => db.get(own)), bob)
  await expect(late).rejects.toMatchObject({ code: 'CLOSED' })
  const [written] = await Promise.all([host.use('a', db => db.put(own, 1), bob), host.close()])
  expect(written).toHaveProperty('version')
})
