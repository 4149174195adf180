/** PRIO5: what a user's device computes gets through, although others keep changing its keys. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { increment } from '../../../src/app/collections/operators.ts'
import type { Device } from '../../../src/hosting/sync/client/guest-core.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Change, RuleState, Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { strict } from '../../support/open-rules.ts'
import { codeOf } from '../../support/outcomes.ts'
import { GuestWorld } from './guest-world.ts'

const post = z.object({ id: z.number(), likes: z.number(), title: z.string().default('') })
type Post = z.infer<typeof post>
const collections = { posts: collection({ key: 'id', schema: post }) }
type App = Database<typeof collections>
type Role = 'guest' | 'member'

const key = ['shop', 'count']
const count = async (tx: Transaction) => tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1)
const liked = (one: Post): Post => ({ ...one, likes: one.likes + 1 })
const unlimited = { timeoutMs: Number.POSITIVE_INFINITY }

async function scene(role: Role) {
  const cluster = simulate('way')
  const peers = (await cluster.peers(2, { collections })) as unknown as SimulatedPeer[]
  const [host, other] = peers.map(({ db }) => db as unknown as App) as [App, App]
  const world = new GuestWorld(cluster, 'way')
  world.latencyMs = 100
  const gate = { isOpen: true }
  // A stale write fails these rules on the present values.
  const byOne = async (_: unknown, { value }: Change, state: RuleState) =>
    gate.isOpen && value === (await state.get<number>(key))! + 1
  const oneLike = (_: unknown, { before, value }: Change) =>
    (value as Post).likes <= (before as Post).likes + 1 && (value as Post).likes >= (before as Post).likes
  const rules = {
    ...strict,
    version: 1,
    collections,
    access: () => role,
    read: () => [['shop'], { posts: true }],
    write: { shop: { prefix: ['shop'], allow: byOne }, posts: { collection: 'posts', allow: oneLike } },
  } as unknown as Rules
  await cluster.run(world.serve(peers[0]!, rules))
  await cluster.run(Promise.all([host.put(key, 0), host.collections.posts.put({ id: 1, likes: 0 })]))
  const { clock } = cluster.world.process('test').platform
  const sleep = (ms: number) => pause(clock, ms)
  let devices = 0

  async function user(): Promise<App> {
    if (role === 'guest') return (await world.guest(collections)).db
    const store = cluster.peer(`store ${++devices}`)
    const device: Device = {
      hasReplica: async () => false,
      noteReplica: async () => {},
      open: to => store.start().then(() => Replica.open(coreOf(store), to)),
    }
    const seed = new Uint8Array(32).fill(devices)
    return (await world.member(device, clock, () => false, undefined, { seed, collections })) as unknown as App
  }

  let isOver = false
  /** Makes a call every 50 ms. Returns the outcomes so far, and the longest time of a call. */
  function keepBusy(call: () => Promise<unknown>) {
    const busy = { codes: [] as string[], longestMs: 0 }
    const run = async (beganMs: number): Promise<void> => {
      busy.codes.push(await codeOf(call()))
      busy.longestMs = Math.max(busy.longestMs, clock.now() - beganMs)
    }
    // Chains of promises advance only with events.
    void (async () => {
      for (let ms = 0; !isOver; ms += 2, await sleep(2)) if (ms % 50 === 0) void run(clock.now())
    })()
    return busy
  }
  const end = () => (isOver = true)
  return { cluster, world, gate, host, other, user, sleep, keepBusy, end }
}

async function play(role: Role, run: (given: Awaited<ReturnType<typeof scene>>) => Promise<void>): Promise<void> {
  const made = await scene(role)
  await made.cluster.run(() => run(made).finally(made.end), 60_000)
  expect(made.world.reports).toEqual([])
}

describe.each(['guest', 'member'] as const)('a %s', role => {
  it.each(['host', 'other'] as const)('commits a transaction beside busy ones of the %s peer', busy =>
    play(role, async ({ user, keepBusy, sleep, end, ...peers }) => {
      const db = await user()
      await sleep(1500)
      const { codes } = keepBusy(() => peers[busy].transaction(count))
      await sleep(500)
      let runs = 0
      const counted = (tx: Transaction) => {
        runs++
        return count(tx)
      }
      for (let left = 2; left > 0; left--) await db.transaction(counted, unlimited)
      end()
      await sleep(1000)
      // A member's first retry may read a replica that lacks the commit to which it has lost.
      expect(runs).toBeLessThanOrEqual(role === 'guest' ? 6 : 8)
      expect(new Set(codes)).toEqual(new Set(['done']))
      expect(await peers.host.get(key)).toBe(codes.length + 2)
    }),
  )

  it('commits an update with a function beside direct writes of the host', () =>
    play(role, async ({ user, keepBusy, sleep, end, host }) => {
      const { posts } = (await user()).collections
      await sleep(1500)
      const { codes } = keepBusy(() => host.collections.posts.update(1, { likes: increment(1) }))
      await sleep(500)
      await posts.update(1, liked)
      end()
      await sleep(1000)
      expect(new Set(codes)).toEqual(new Set(['done']))
      expect(await host.collections.posts.get(1)).toMatchObject({ likes: codes.length + 1 })
    }))
})

it.each([
  [
    'finds its key by a scan',
    async (tx: Transaction) => {
      const [entry] = await tx.scan<number>({ prefix: ['shop'] }).toArray()
      tx.put(key, entry!.value + 1)
    },
  ],
  [
    'writes another row at each run',
    async (tx: Transaction) => {
      const next = (await tx.get<number>(key))!
      tx.put(key, next + 1)
      await (tx as unknown as Transaction<typeof collections>).collections.posts.update(2 + (next % 97), liked)
    },
  ],
])('a guest commits a transaction that %s', (_, work) =>
  play('guest', async ({ user, keepBusy, sleep, host }) => {
    await host.collections.posts.putMany(Array.from({ length: 97 }, (_, n) => ({ id: 2 + n, likes: 0 })))
    const db = await user()
    keepBusy(() => host.transaction(count))
    await sleep(500)
    expect(await codeOf(db.transaction(work, { retries: 3 }))).toBe('done')
  }),
)

it('each of several guests gets its turn', () =>
  play('guest', async ({ user, keepBusy, sleep, end, host }) => {
    const users = await Promise.all(Array.from({ length: 6 }, user))
    const { codes } = keepBusy(() => host.transaction(count))
    await sleep(500)
    await Promise.all(users.map(db => db.transaction(count, unlimited)))
    end()
    await sleep(1000)
    expect([await host.get(key), new Set(codes)]).toEqual([codes.length + 6, new Set(['done'])])
  }))

describe('the host does not wait', () => {
  it('for a guest whose write the rules refuse', () =>
    play('guest', async ({ user, keepBusy, sleep, gate, host }) => {
      const db = await user()
      gate.isOpen = false
      const busy = keepBusy(() => host.transaction(count))
      await sleep(500)
      expect(await codeOf(db.transaction(count, { retries: 5 }))).toBe('CONFLICT')
      expect(busy.longestMs).toBeLessThan(200)
    }))

  it('for a guest that repeats a stale condition', () =>
    play('guest', async ({ user, keepBusy, sleep, host }) => {
      const db = await user()
      const { version } = (await db.getEntry(key))!
      const busy = keepBusy(() => host.transaction(count))
      await sleep(500)
      for (let left = 4; left > 0; left--) expect(await codeOf(db.put(key, 1, { ifVersion: version }))).toBe('CONFLICT')
      await sleep(2000)
      expect(busy.longestMs).toBeLessThan(200)
    }))

  it('for a guest that names old versions, at which the rules may have allowed more', () =>
    play('guest', async ({ user, keepBusy, sleep, host }) => {
      const db = await user()
      const old = [await host.put(key, 1), await host.put(key, 2)]
      const busy = keepBusy(() => host.transaction(count))
      await sleep(500)
      for (const [n, { version }] of old.entries())
        expect(await codeOf(db.put(key, n + 2, { ifVersion: version }))).toBe('CONFLICT')
      await sleep(2000)
      expect(busy.longestMs).toBeLessThan(200)
    }))

  it('after the connection has ended', () =>
    play('guest', async ({ user, keepBusy, sleep, host, world }) => {
      const db = await user()
      const busy = keepBusy(() => host.transaction(count))
      await sleep(500)
      let runs = 0
      const cutting = (tx: Transaction) => {
        if (++runs < 3) return count(tx)
        world.cut()
        throw new Error('the user has left')
      }
      await db.transaction(cutting).catch(() => {})
      await sleep(3000)
      expect(runs).toBe(3)
      expect(busy.longestMs).toBeGreaterThan(50)
      expect(busy.longestMs).toBeLessThan(700)
    }))

  it('for most of the time, if a guest keeps taking the way without using it', () =>
    play('guest', async ({ user, keepBusy, sleep, host }) => {
      const db = await user()
      const waited = { calls: 0, all: 0 }
      keepBusy(async () => {
        const first = await Promise.race([host.transaction(count), sleep(200).then(() => 'late')])
        waited.all++
        if (first === 'late') waited.calls++
      })
      while (waited.all < 800) {
        await db.transaction(count, { retries: 1 }).catch(() => {})
        await sleep(1500)
      }
      expect(waited.calls).toBeGreaterThan(0)
      expect(waited.calls / waited.all).toBeLessThan(0.35)
    }))
})
