/** A member with two tabs and a guest, whose host restarts often, and gets older files back. */

import { expect, it } from 'vitest'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, DatabaseEvent, Transaction } from '../../../src/api/types.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import type { Device } from '../../../src/hosting/sync/client/guest-core.ts'
import { returnCall, sealedKeys, sealedTimers } from '../../../src/hosting/sync/protocol/replicated-rows.ts'
import { visitorName } from '../../../src/hosting/sync/protocol/requests.ts'
import { loadOwnMerge, Replica } from '../../../src/hosting/sync/replica/replica.ts'
import { sideOf, versionBytes } from '../../../src/hosting/sync/replica/replica-layout.ts'
import { keysIn as scanOf } from '../../../src/hosting/sync/replica/stored-replica.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import { strict } from '../../support/open-rules.ts'
import { seedsOf } from '../../support/seeds.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { GuestWorld } from '../guests/guest-world.ts'
import { ofTab } from './member-run.ts'

await loadOwnMerge()

const member = visitorName(makeIdentity(new Uint8Array(32)).id)
const local = { consistency: 'local' } as const
const keysIn = async (db: Pick<Database, 'scan'>, options = {}): Promise<string[]> =>
  (await db.scan({ prefix: ['k'] }, options).toArray()).map(({ key }) => `${key}`)

function screenOf(db: Database): () => string[] | undefined {
  const live = db.live(['keys'], read => keysIn(read as Database))
  live.subscribe(() => {})
  return () => live.current
}

async function pay(tx: Transaction): Promise<string> {
  const count = ((await tx.get<number>('paid')) ?? 0) + 1
  tx.put('paid', count)
  return `receipt ${count}`
}

function household(seed: number | string) {
  const cluster = simulate(`forks ${seed}`)
  const world = new GuestWorld(cluster, `${seed}`)
  const [host, phone] = [cluster.peer('host'), cluster.peer('phone')]
  const { disk } = cluster.world.process('host')
  const shelf = cluster.world.process('shelf').disk
  let life = { isOver: false }
  let hasReplica = false
  const serve = async (): Promise<void> => {
    await host.start()
    await world.serve(host, {
      ...strict,
      version: 1,
      members: { write: 'allow' },
      access: ({ id }) => (id === member ? 'member' : 'guest'),
      read: () => [['k']],
      calls: { pay: { args: null, run: pay } },
    })
  }
  return {
    ...{ cluster, world, host, phone, serve },
    pause: (ms: number) => sleepIn(cluster, ms),
    backUp: () => shelf.copyFrom(disk),
    restart(files: 'own' | 'older'): Promise<void> {
      world.leave(host)
      host.crash()
      if (files === 'older') disk.copyFrom(shelf)
      return serve()
    },
    kill(): void {
      life.isOver = true
      phone.crash()
    },
    async boot(): Promise<void> {
      life = { isOver: false }
      await phone.start()
    },
    tab(onConflict: Device['onConflict'], onEvent?: (event: DatabaseEvent) => void): Promise<Database> {
      const [own, store] = [life, coreOf(phone)]
      const device: Device = {
        onConflict,
        hasReplica: async () => hasReplica,
        async noteReplica() {
          hasReplica = true
        },
        open: given => Replica.open(ofTab(store), given),
      }
      return world.member(device, store.clock, () => own.isOver, undefined, { onEvent })
    },
  }
}

it('REPL6 one tab decides for all, and what another has read before is no condition', async () => {
  const { cluster, host, serve, pause, backUp, restart, boot, tab } = household('tabs')
  await cluster.run(async () => {
    await Promise.all([serve(), boot()])
    backUp()
    const first = await tab('fail')
    const screen = screenOf(first)
    await host.db.put(['k', 'lost'], 1)
    const { version } = await host.db.put('stock', 1)
    const tx = await first.begin({ timeoutMs: 60_000 })
    tx.put('stock', (await tx.get<number>('stock'))! + 1)
    await restart('older')
    while ((await host.db.put('stock', 100)).version < version);
    expect((await host.db.getEntry('stock'))?.version).toBe(version)
    await pause(3000)
    expect([first.cluster.status().health, screen()]).toEqual(['no-quorum', ['k,lost']])
    await tab('discard-local')
    await pause(500)
    expect([first.cluster.status().health, screen()]).toEqual(['ok', []])
    await expect(tx.commit()).rejects.toMatchObject({ code: 'CONFLICT' })
    await first.transaction(async next => next.put('stock', (await next.get<number>('stock'))! + 1))
    expect(await host.db.get('stock')).toBe(101)
  })
})

it('REPL8 the former generation is deleted after the event, also in a quiet room', async () => {
  const { cluster, host, phone, serve, pause, backUp, restart, boot, tab } = household('quiet')
  await cluster.run(async () => {
    await Promise.all([serve(), boot()])
    backUp()
    await host.db.put(['k', 'lost'], 1)
    const events: string[] = []
    await tab('discard-local', ({ type }) => events.push(type))
    await restart('older')
    await pause(5000)
    expect(events.filter(type => type === 'replaced')).toHaveLength(1)
    const found = await Promise.all([0, 1].map(side => coreOf(phone).scan(scanOf(sideOf(side).all, 1))))
    expect(found.map(({ entries }) => entries.count).sort()).toEqual([0, 1])
  })
})

it('REPL7 a merge returns the lost timers once, and a member can neither read nor repeat one', async () => {
  const { cluster, host, phone, serve, pause, backUp, restart, boot, tab } = household('timers')
  const schedule = (id: string) => host.db.transaction(tx => tx.schedule('remind', 'a secret', { id }))
  await cluster.run(async () => {
    await Promise.all([serve(), boot()])
    await schedule('shared')
    backUp()
    const db = await tab('merge')
    for (const id of ['lost', 'cancelled']) await schedule(id)
    await host.db.timers.delete('cancelled')
    await pause(500)
    const sealed: Uint8Array[] = []
    for (const side of [0, 1].map(sideOf)) {
      const { entries } = await coreOf(phone).scan({ ...scanOf(side.range(sealedTimers), 9), keysOnly: false })
      for (const row = new EntryReader(entries); row.next();)
        sealed.push(row.bytes.slice(row.valueFrom + versionBytes, row.valueTo))
    }
    await restart('older')
    await host.db.timers.delete('shared')
    await pause(5000)
    expect(await host.db.timers.list()).toMatchObject([{ id: 'lost', args: 'a secret', state: 'waiting' }])
    expect(sealed.map(one => Buffer.from(one).includes('secret'))).toEqual([false, false])
    await host.db.timers.delete('lost')
    await db.call[returnCall]!([...sealed, sealed[0]!.slice(1), new Uint8Array()])
    expect(await host.db.timers.list()).toEqual([])
    await expect(db.call[returnCall]!(['text'])).rejects.toMatchObject({ code: 'VALIDATION' })
  })
})

it('REPL7 a lost timer returns also if the host has committed nothing since its restart', async () => {
  const { cluster, host, serve, pause, backUp, restart, boot, tab } = household('quiet')
  await cluster.run(async () => {
    await Promise.all([serve(), boot()])
    await tab('merge')
    backUp()
    await host.db.transaction(tx => tx.schedule('remind', null, { id: 'lost' }))
    await pause(500)
    await restart('older')
    await pause(5000)
    expect(await host.db.timers.list()).toMatchObject([{ id: 'lost' }])
  })
})

it("REPL7 a merge returns the lost idempotency keys of its user, and holds nobody else's", async () => {
  const { cluster, world, host, phone, serve, pause, backUp, restart, boot, tab } = household('keys')
  await cluster.run(async () => {
    await Promise.all([serve(), boot()])
    const db = await tab('merge')
    const calls = async () => [
      await db.transaction(pay, { idempotencyKey: 'a' }),
      await db.put('k', 1, { idempotencyKey: 'b' }),
      await db.call.pay!(undefined, { idempotencyKey: 'c' }),
    ]
    backUp()
    const first = await calls()
    await (await world.guest()).db.call.pay!(undefined, { idempotencyKey: 'c' })
    await pause(500)
    const held = await Promise.all([0, 1].map(side => coreOf(phone).scan(scanOf(sideOf(side).range(sealedKeys), 9))))
    expect(held.map(({ entries }) => entries.count).sort()).toEqual([0, 3])
    await restart('older')
    await pause(5000)
    expect(await calls()).toEqual(first)
    expect(await host.db.get('paid')).toBe(3)
  })
})

it('a member that was away for many epochs has no conflict', async () => {
  const { cluster, host, serve, restart, boot, kill, tab } = household('away')
  await cluster.run(async () => {
    await Promise.all([serve(), boot()])
    for (let epoch = 0; epoch < 14; epoch++) {
      await restart('own')
      await host.db.put('epoch', epoch)
      if (epoch === 2) await tab('fail').then(kill)
    }
    await boot()
    expect(await (await tab('fail')).get('epoch')).toBe(13)
  })
})

it.each(seedsOf(2, 200))('REPL6 merges bring back all that a replica has had, under kills (seed %i)', async seed => {
  const random = seededRandom(`forks ${seed}`)
  const { cluster, world, host, serve, pause, backUp, restart, boot, kill, tab } = household(seed)
  const had = new Set<string>()
  let tabs: { db: Database; screen: ReturnType<typeof screenOf> }[] = []
  const start = async (): Promise<void> => {
    await boot()
    const own: typeof tabs = []
    tabs = own
    for (const choice of ['merge', 'fail'] as const) void tab(choice).then(db => own.push({ db, screen: screenOf(db) }))
  }
  await cluster.run(async () => {
    await serve()
    backUp()
    const guest = screenOf((await world.guest()).db)
    await start()
    for (let step = 0; step < 50; step++) {
      await host.db.put(['k', step], new Uint8Array(random.below(8) === 0 ? 100_000 : 1))
      const fault = random.below(16)
      if (fault < 2) backUp()
      else if (fault < 5) await restart(fault === 2 ? 'own' : 'older')
      else if (fault === 5) world.cut()
      else if (fault < 8) {
        kill()
        await start()
      }
      await pause(random.below(random.below(3) === 0 ? 1500 : 200))
      for (const { db } of tabs) for (const key of await keysIn(db, local)) had.add(key)
    }
    await pause(30_000)
    const keys = await keysIn(host.db)
    expect([...had].filter(key => !keys.includes(key))).toEqual([])
    expect([guest(), ...tabs.map(({ screen }) => screen())]).toEqual([keys, keys, keys])
    expect(had.size).toBeGreaterThan(10)
  }, 600_000)
})
