/** CLOCK5: what has closed has no timers, and all its pending calls settle. */
import { AsyncLocalStorage, createHook } from 'node:async_hooks'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { codeOf } from '../../support/outcomes.ts'
import { secret } from '../../support/room-secret.ts'
import { nextTurn, until } from '../../support/waiting.ts'
import { authenticate, startHosted } from '../hosts/hosted-kit.ts'

const collections = { notes: collection({ schema: z.object({ id: z.number(), text: z.string() }), key: 'id' }) }
const app = { collections, offline: true } as const
const inMemory = { ...app, name: 'closing', storage: 'memory' } as const
type Notes = Database<typeof collections>

const rulesFor = (access: 'member' | 'guest'): Rules => ({
  version: 1,
  strict: true,
  collections,
  authenticate,
  access: () => access,
  read: () => [['quiet'], { notes: true }],
  write: { notes: { collection: 'notes', allow: () => true } },
})
const login = { token: () => 'good:ann' }
const never = () => new Promise<never>(() => {})

/**
 * Follows the timers that `work` causes, also after it has ended.
 * @returns Lists the stacks of those that are pending.
 */
async function timersOf(work: () => Promise<unknown>): Promise<() => string[]> {
  const inside = new AsyncLocalStorage<true>()
  const stacks = new Map<{ _destroyed?: boolean }, string>()
  const hook = createHook({
    init(_id, type, _trigger, timer) {
      if (type !== 'Timeout' || !inside.getStore()) return
      const { stackTraceLimit } = Error
      Error.stackTraceLimit = 16
      const { stack = '' } = new Error()
      Error.stackTraceLimit = stackTraceLimit
      if (/node:timers.*\n.*\/platform\//.test(stack)) stacks.set(timer, stack)
    },
  }).enable()
  onTestFinished(() => {
    hook.disable()
    inside.disable()
  })
  await inside.run(true, work)
  expect(stacks.size).toBeGreaterThan(0)
  return () => [...stacks].flatMap(([timer, stack]) => (timer._destroyed ? [] : [stack]))
}

/** A socket's close handshake follows `close`, and has a time limit until it ends. */
async function expectNone(timers: () => string[]): Promise<void> {
  const own = () => timers().filter(stack => !/tcp\/connection|rtc\/native|closeSoon/.test(stack))
  expect(own()).toEqual([])
  await until(() => timers().length === own().length, 'the sockets close')
  await nextTurn()
  expect(timers()).toEqual([])
}

async function use(db: Notes): Promise<void> {
  await db.collections.notes.put({ id: 1, text: 'a' })
  await db.collections.notes.live({ limit: 10 }).ready
}

/** Closes the database amid calls, and returns how they have ended. */
async function closeAmid(db: Notes, calls: Record<string, Promise<unknown>>): Promise<Record<string, string>> {
  const codes = Object.entries(calls).map(async ([name, call]) => [name, await codeOf(call)])
  await nextTurn()
  await db.close()
  return Object.fromEntries(await Promise.all(codes))
}

async function useAndClose(db: Notes): Promise<void> {
  await use(db)
  await db.draft.notes.update(1, { text: 'b' }).committed
  await db.begin()
  const codes = await closeAmid(db, {
    transaction: db.transaction(async tx => {
      for (;;) await Promise.all([tx.get(['quiet']), nextTurn()])
    }),
    watch: db.watch({ prefix: ['quiet'] }).next(),
  })
  expect(codes).toEqual({ transaction: 'CLOSED', watch: 'CLOSED' })
}

describe('no timer remains', () => {
  it('of a lone peer, and another database keeps its own', async () => {
    await using other = await openDatabase(inMemory)
    await expectNone(await timersOf(async () => useAndClose(await openDatabase(inMemory))))
    expect(await codeOf(other.transaction(never, { timeoutMs: 5 }))).toBe('TIMEOUT')
  })

  it('of a peer that is cut off from its room', async () => {
    const server = await startSignalingServer({ port: 0 })
    onTestFinished(() => server.close())
    const cluster = { room: 'closing', secret, signaling: server.url }
    await using leader = await openDatabase({
      name: 'leader',
      storage: 'memory',
      cluster: { ...cluster, bootstrap: true },
    })
    await leader.put('a', 0)
    const timers = await timersOf(async () => {
      const db = await openDatabase({ ...inMemory, offline: false })
      await db.cluster.join({ ...cluster, role: 'learner' })
      await use(db)
      db.cluster.partition(true)
      const codes = await closeAmid(db, { write: db.put('a', 1), read: db.get('a') })
      expect(codes).toEqual({ write: 'CLOSED', read: 'CLOSED' })
    })
    await expectNone(timers)
    await leader.put('b', 1)
  })

  it.each(['member', 'guest'] as const)('of a %s', async access => {
    await using site = await startHosted(rulesFor(access))
    await site.host.rooms.create('a')
    await expectNone(await timersOf(async () => useAndClose((await site.guest('a', login, app)) as Notes)))
  })

  it('of an open that has failed', async () => {
    await using site = await startHosted(rulesFor('guest'))
    const cluster = { room: 'none', secret, signaling: site.url.replace('http', 'ws'), bootstrap: true, timeoutMs: 20 }
    const timers = await timersOf(async () => {
      expect(await codeOf(site.guest('a', { token: () => 'bad' }))).toBe('UNAUTHORIZED')
      expect(await codeOf(openDatabase({ name: 'closing', storage: 'memory', cluster }))).toBe('TIMEOUT')
    })
    await expectNone(timers)
  })

  it.each(['hibernated', 'deleted'])('of a room that is %s, and another room goes on', async how => {
    await using site = await startHosted(rulesFor('guest'), how === 'hibernated' ? { sleepAfterMs: 20 } : {})
    const { host } = site
    for (const name of ['a', 'b']) await host.rooms.create(name)
    const other = await site.guest('b', login, app)
    const timers = await host.use('a', async db => {
      await (db as Notes).collections.notes.put({ id: 2, text: 'a' })
      return timersOf(() => use(db as Notes))
    })
    if (how === 'deleted') await host.rooms.delete('a')
    else {
      await expect.poll(async () => (await host.rooms.get('a'))?.isAwake).toBe(false)
      // The next wake waits until the store has closed.
      await host.use('a', () => {})
    }
    await expectNone(timers)
    await use(other as Notes)
  })

  it('of a host', async () => {
    const timers = await timersOf(async () => {
      await using site = await startHosted(rulesFor('member'))
      await site.host.rooms.create('a')
      await use((await site.guest('a', login, app)) as Notes)
      await site.host.use('a', db => use(db as Notes), { as: 'app:bob' })
      await site.host.close()
      expect(site.reports).toEqual([])
    })
    await expectNone(timers)
  })
})

it('the deadline of a function that outlasts `close` ends when it returns', async () => {
  const timers = await timersOf(async () => {
    const db = await openDatabase(inMemory)
    await use(db)
    const closed = nextTurn().then(() => db.close())
    const slow = () => closed.then(nextTurn)
    const { notes } = db.collections
    await Promise.allSettled([db.transaction(slow), notes.update(1, slow as never), db.live(['slow'], slow).ready])
    await slow()
  })
  await expectNone(timers)
})
