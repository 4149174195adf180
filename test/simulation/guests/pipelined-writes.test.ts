/** Several writes in flight to a host: their round trips, their order, and their outcomes. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { limitOf } from '../../../src/app/drafts/format/refusal.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { type Device, type GuestCoreOptions, openGuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { MemberLimits } from '../../../src/hosting/sync/rules/limits.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { resultRows } from '../../../src/hosting/sync/server/call-results.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { runDrained } from '../drained-run.ts'
import { GuestWorld } from './guest-world.ts'

const roundTripMs = 100
const collections = { cards: collection({ key: 'id', schema: z.object({ id: z.number(), n: z.number() }) }) }
const upTo = (length: number): number[] => Array.from({ length }, (_, i) => i)
const outcomesOf = (calls: readonly Promise<unknown>[]) => Promise.all(calls.map(one => one.catch(({ code }) => code)))

const resultOf = async (draft: { readonly committed: Promise<{ readonly result?: unknown }> }) =>
  (await draft.committed).result

const calls = {
  /** Only the third entry must not be 0. So a refused call would succeed if it ran again later. */
  async append(tx: Transaction, n: number) {
    const log = (await tx.get<number[]>('log')) ?? []
    tx.put('log', [...log, n])
    if (n === 0 && log.length === 2) throw tx.abort('not now')
    return log.length
  },
  versionOfLog: async (tx: Transaction) => (await tx.getEntry('log'))?.version,
  take: (tx: Transaction, n: number) => tx.add('stock', -n, { min: 0 }),
  open: (tx: Transaction, isOpen: boolean) => tx.put('open', isOpen),
}
type App = Database<typeof collections, { append: number; versionOfLog: undefined; take: number; open: boolean }>

async function scene(more: Partial<Rules>) {
  const cluster = simulate('pipelined writes')
  const [host] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer]
  const world = new GuestWorld(cluster, 'pipelined writes')
  world.latencyMs = roundTripMs / 2
  const rules = {
    ...strict,
    version: 1,
    collections,
    calls: withAnyArgs(calls),
    access: () => 'member',
    ...more,
    members: { write: 'allow', ...more.members },
  } as Rules
  await cluster.run(world.serve(host, rules))
  const { clock } = cluster.world.process('test').platform
  const random = seededRandom('pages')

  function page(name: string) {
    const [process, store] = [cluster.world.process(name), cluster.peer(`store of ${name}`)]
    const seed = new Uint8Array(32)
    random.fill(seed)
    let life = 0
    const device: Device = {
      hasReplica: async () => life > 0,
      noteReplica: async () => {},
      async open(to) {
        await store.start()
        return Replica.open(coreOf(store), to)
      },
    }
    const sent = { bytes: 0, connections: 0 }
    async function open(): Promise<App> {
      const born = life
      const openSocket: GuestCoreOptions['openSocket'] = (_, events) => {
        const socket = world.connect(name, {
          onOpen() {
            sent.connections++
            if (born === life) events.onOpen()
          },
          onMessage: bytes => born === life && events.onMessage(bytes),
          onClose: () => born === life && events.onClose(),
        })
        const send = (bytes: Uint8Array): void => {
          sent.bytes += bytes.length
          if (born === life) socket.send(bytes)
        }
        return { ...socket, send }
      }
      const core = await openGuestCore(world.address, seed, {
        clock: process.platform.clock,
        random,
        openSocket,
        device,
      })
      // A page in a browser has no rows in memory.
      Object.assign(core, { peek: () => undefined })
      const layers = { collections: collectionLayer(collections, () => {}, false), live: createLivePage }
      const db = createDatabase(core, undefined, layers)
      const outbox = await openFileOutbox(process.directory, random)
      await openDrafts(db, { core, outbox, mutators: calls, offline: true, random, elsewhere: draftsOf(core) })
      await pause(clock, 5 * roundTripMs)
      return db as unknown as App
    }
    /** The host still gets what was sent, and does not notice the end. */
    function kill(): void {
      life++
      store.crash()
      process.crash()
      process.restart()
    }
    return { open, kill, sent }
  }

  async function restartHost(changed: Partial<Rules> = {}): Promise<void> {
    world.leave(host)
    host.crash()
    await host.start()
    await world.serve(host, { ...rules, ...changed } as Rules)
  }
  const room = () => host.db as unknown as App
  const addCards = (count: number) =>
    room().transaction(tx => Promise.all(upTo(count).map(id => tx.collections.cards.insert({ id, n: 0 }))))
  return { cluster, world, host, clock, page, room, addCards, restartHost, sleep: (ms: number) => pause(clock, ms) }
}

async function play<T>(run: (given: Awaited<ReturnType<typeof scene>>) => Promise<T>, rules: Partial<Rules> = {}) {
  const made = await scene(rules)
  return runDrained(made.cluster, run(made), 600_000)
}

it.each(['draft', 'collections'] as const)('round trips until another device shows edits of db.%s', way =>
  play(async ({ cluster, page, addCards, clock, sleep }) => {
    await addCards(300)
    const [writer, reader] = [await page('writer').open(), await page('reader').open()]
    const list = reader.collections.cards.live()
    list.subscribe(() => {})
    await list.ready
    let n = 0
    const roundTrips = async (count: number): Promise<number> => {
      const startMs = clock.now()
      n++
      for (const id of upTo(count)) void writer[way].cards.update(id, { n })
      // Chains of promises advance only with events, so these have to be frequent.
      while (list.current![count - 1]!.n !== n || upTo(count).some(id => list.current![id]!.n !== n))
        await sleepIn(cluster, 0.02)
      const took = (clock.now() - startMs) / roundTripMs
      await sleep(1_000)
      return took
    }
    await roundTrips(1)
    const one = await roundTrips(1)
    for (let key = 1; key < 60; key++, await sleep(100)) void writer[way].cards.update(0, { n: ++n })
    const [typed, many] = [await roundTrips(1), await roundTrips(300)]
    expect(one).toBeLessThanOrEqual(1.3)
    expect(typed).toBeLessThanOrEqual(2)
    expect(many).toBeLessThanOrEqual(6)
  }),
)

describe.each([
  ['drafts', 'cut'],
  ['drafts', 'host kill'],
  ['drafts', 'page kill'],
  ['calls', 'cut'],
  ['calls', 'host kill'],
  ['puts', 'cut'],
  ['puts', 'host kill'],
] as const)('%s with a refusal among them', (kind, fault) => {
  const entries = [1, 2, 0, 3, 4]
  const patient = { timeoutMs: 60_000 }
  const hasStruck = (after: number) =>
    play(async ({ page, world, room, restartHost, sleep }) => {
      const tab = page('page')
      let db = await tab.open()
      const faults = {
        cut: async () => world.cut(),
        'host kill': restartHost,
        async 'page kill'() {
          tab.kill()
          db = await tab.open()
        },
      }
      let [messages, striking] = [0, undefined as Promise<void> | undefined]
      world.onDelivered = () => {
        if (++messages === after) striking = faults[fault]()
      }
      const start = {
        drafts: () => entries.map(n => resultOf(db.mutate.append(n))),
        calls: () => entries.map(n => db.call.append!(n, patient)),
        // The third one fails, and would succeed after the fourth. The others fail if repeated.
        puts: () =>
          ['a', 'b', 'a', undefined, 'c'].map(key =>
            (key ? db.put(key, 1, { ...patient, ifVersion: null }) : db.delete('a', patient)).then(() => 'ok'),
          ),
      }
      const outcomes = outcomesOf(start[kind]())
      await sleep(2_000)
      world.onDelivered = () => {}
      await striking
      await sleep(20_000)
      const where = `after message ${after}`
      if (kind === 'puts') {
        expect(await outcomes, where).toEqual(['ok', 'ok', 'CONFLICT', 'ok', 'ok'])
        expect(await room().getMany(['a', 'b', 'c']), where).toEqual([undefined, 1, 1])
      } else {
        if (fault !== 'page kill') expect(await outcomes, where).toEqual([0, 1, 'REFUSED', 2, 3])
        expect(await room().get('log'), where).toEqual([1, 2, 3, 4])
      }
      if (kind === 'drafts') expect(db.drafts.current, where).toMatchObject([{ args: 0, reason: 'not now' }])
      return striking !== undefined
    })

  it(`ORDER1 take effect once and in order, with a ${fault} after each message`, async () => {
    let after = 1
    while (await hasStruck(after)) after++
    expect(after).toBeGreaterThan(2 * entries.length)
  }, 120_000)
})

it.each([
  ['member', 1_500, 20_000],
  ['guest', 100, 16_000],
] as const)(
  'the waiting drafts of a %s drain at the rate limit, and each is sent once',
  (access, count, limitMs) =>
    play(
      async ({ page, host, clock }) => {
        const { open, sent } = page('page')
        const db = await open()
        const [startMs, padding] = [clock.now(), 'x'.repeat(500)]
        await Promise.all(upTo(count).map(() => db.mutate.open(padding as never).committed))
        expect((clock.now() - startMs) / limitMs).toBeCloseTo(1.05, 0.7)
        expect(sent.bytes).toBeLessThan(1.2 * count * padding.length)
        await db.mutate.open(true).committed
        const scan = {
          ...readDefaults,
          ...resultRows,
          limit: 9,
          reverse: false,
          keysOnly: true,
          continuation: undefined,
        }
        expect((await coreOf(host).scan(scan)).entries.count).toBe(1)
      },
      { access: () => access },
    ),
  120_000,
)

describe('direct writes above the burst', () => {
  const put = (db: App, i: number, timeoutMs = 120_000) => db.put(['n', i], i, { timeoutMs }).then(() => 'ok', limitOf)
  const limited = (limits: Partial<MemberLimits>) => ({ members: { limits } })

  it.each([
    [600, { writesPerSecond: 10 }],
    [100, { writesBurst: 20, writesPerSecond: 9 }],
    [100, { writesBurst: 20, writesPerSecond: 1000, requestsBurst: 40, requestsPerSecond: 30 }],
  ])('succeed if they would one at a time: %i with %o', (count, limits) =>
    play(async ({ page }) => {
      const db = await page('page').open()
      expect(new Set(await Promise.all(upTo(count).map(i => put(db, i))))).toEqual(new Set(['ok']))
      expect(await put(db, count)).toBe('ok')
    }, limited(limits)),
  )

  it.each([
    ['far above the rate', 1, 120_000],
    ['whose turn comes after their timeout', 10, 1_000],
  ])('%s name the limit, and have no effect', (_, writesPerSecond, timeoutMs) =>
    play(
      async ({ page, room, sleep }) => {
        const db = await page('page').open()
        const outcomes = await Promise.all(upTo(40).map(i => put(db, i, timeoutMs)))
        expect(new Set(outcomes)).toEqual(new Set(['ok', 'writesPerSecond']))
        await sleep(30_000)
        const stored = await room().getMany(upTo(40).map(i => ['n', i]))
        expect(stored).toEqual(outcomes.map((outcome, i) => (outcome === 'ok' ? i : undefined)))
      },
      limited({ writesBurst: 20, writesPerSecond }),
    ),
  )

  it('do not wait if each follows the answer to the last', () =>
    play(
      async ({ page }) => {
        const db = await page('page').open()
        expect([await put(db, 0), await put(db, 1)]).toEqual(['ok', 'writesPerSecond'])
      },
      limited({ writesBurst: 1, writesPerSecond: 5 }),
    ))
})

describe.each(['calls', 'drafts'] as const)('100 pending %s take effect in order over one new connection', kind => {
  const small = { writesBurst: 8, writesPerSecond: 100 }

  it.each([
    ['the same small window', small, small, 0],
    ['a smaller window', {}, small, 0],
    ['a smaller window, which has committed some', {}, small, 1],
    ['a small burst of requests', {}, { requestsBurst: 10, requestsPerSecond: 50 }, 0],
  ])('to a host with %s', (_, before, after, committed) =>
    play(
      async ({ page, room, restartHost, sleep }) => {
        const { open, sent } = page('page')
        const db = await open()
        const append = (n: number) =>
          kind === 'calls' ? db.call.append!(n, { timeoutMs: 60_000 }) : resultOf(db.mutate.append(n))
        await append(1)
        const entries = upTo(100).map(i => i + 1)
        const outcomes = outcomesOf(entries.map(append))
        await sleep(roundTripMs / 4)
        while ((await room().get<number[]>('log'))!.length <= committed) await sleep(1)
        await restartHost({ members: { limits: after } })
        await sleep(60_000)
        expect(sent.connections).toBe(2)
        expect(await outcomes).toEqual(entries)
        expect(await room().get('log')).toEqual([1, ...entries])
      },
      { members: { limits: before } },
    ),
  )
})

it('ORDER2 no draft overtakes one that a limit holds, and all of them can be withdrawn', () =>
  play(
    async ({ page, room, sleep }) => {
      const db = await page('page').open()
      const drafts = [1, 2, 3, 4].map(n => db.mutate.append(n))
      await sleep(5_000)
      for (const held of drafts.slice(2)) await held.withdraw()
      expect(await room().get('log')).toEqual([1, 2])
    },
    { members: { limits: { writesBurst: 2, writesPerSecond: 0.001 } } },
  ))

describe('ORDER3', () => {
  it('direct writes share a version only if their keys differ', () =>
    play(async ({ page, room }) => {
      const db = await page('page').open()
      const [a, b, again] = await Promise.all(['a', 'b', 'a'].map((key, i) => db.put(key, i)))
      expect(b).toEqual(a)
      expect(again!.version > a!.version).toBe(true)
      expect(await room().get('a')).toBe(2)
    }))

  it('an idempotency key counts within a group', () =>
    play(async ({ page, room }) => {
      const db = await page('page').open()
      const puts = await Promise.allSettled(['a', 'b'].map(key => db.put(key, 1, { idempotencyKey: 'once' })))
      expect(puts).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'VALIDATION' } }])
      expect(await room().getMany(['a', 'b'])).toEqual([1, undefined])
    }))

  it('a function reads real versions, and a bound applies to each draft', () =>
    play(async ({ page, room }) => {
      const { mutate } = await page('page').open()
      const drafts = [mutate.append(1), mutate.versionOfLog(undefined), mutate.take(1), mutate.take(-5)]
      const outcomes = await outcomesOf(drafts.map(resultOf))
      expect(outcomes).toEqual([0, (await room().getEntry('log'))!.version, 'REFUSED', undefined])
    }))

  it('a write has the rights that the write before it gives or takes', () =>
    play(
      async ({ page, addCards, room }) => {
        await addCards(1)
        const { mutate, draft } = await page('page').open()
        const drafts = [true, false].flatMap((isOpen, i) => [mutate.open(isOpen), draft.cards.update(0, { n: i + 1 })])
        await outcomesOf(drafts.map(({ committed }) => committed))
        expect(await room().collections.cards.get(0)).toEqual({ id: 0, n: 1 })
      },
      {
        access: () => 'guest',
        read: async (_, state) => ((await state.get('open')) ? [{ cards: true }] : []),
        write: { cards: { collection: 'cards', allow: () => true } },
      },
    ))
})

it('the host confirms an update that fails on an outdated replica', () =>
  play(async ({ page, addCards }) => {
    const db = await page('page').open()
    await addCards(1)
    await expect(db.collections.cards.update(0, { n: 1 })).resolves.toMatchObject({ document: { n: 1 } })
  }))
