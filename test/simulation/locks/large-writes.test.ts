/** TICKET8: a holder on a slow line keeps its lock while photos travel, and TICKET4 still holds. */
import { expect, test } from 'vitest'
import { type Lock, locksOf } from '../../../integrations/locks/entry.ts'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import type { Device } from '../../../src/hosting/sync/client/guest-core.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Database, JoinOptions } from '../../../src/index.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from '../guests/guest-world.ts'
import { ShapedLine } from '../shaped-line.ts'
import { browserWith, room } from '../tabs/shared-tabs-setup.ts'

/** 5 Mbit/s */
const slow = { roundTripMs: 60, bytesPerMs: 625 }

/** Requests the lock, and never releases it. */
function request(db: Database): { lock?: Lock } {
  const turn: { lock?: Lock } = {}
  const keep = (lock: Lock) => new Promise(() => Object.assign(turn, { lock }))
  locksOf(db)
    .request('clock', keep)
    .catch(() => {})
  return turn
}

/** It does not compress, and takes seven seconds on the slow line. */
const noise = randomBytes(seededRandom('photos'), 4_400_000)

function putPhotos(db: Database, count: number): Promise<unknown> {
  const bytes = noise.length / count
  const put = (_: unknown, n: number) =>
    db.put(['photo', n], noise.subarray(n * bytes, (n + 1) * bytes), { timeoutMs: 60_000 })
  return Promise.all(Array.from({ length: count }, put))
}

async function roomOf(options: Partial<JoinOptions> = {}) {
  const cluster = simulate(1)
  const peers: SimulatedPeer[] = []
  for (const name of ['leader', 'follower', 'third']) {
    const peer = cluster.peer(name)
    await peer.open()
    await peer.join(options)
    peers.push(peer)
  }
  await cluster.advance(3000)
  const [leader, follower, third] = peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  expect(leader.db.cluster.status().role).toBe('leader')
  return { cluster, leader, follower, third }
}

async function expectToHold(
  cluster: SimulatedCluster,
  holder: Database,
  waiter: Database,
  write: () => Promise<unknown>,
) {
  await cluster.advance(1000)
  const first = request(holder)
  await cluster.advance(1000)
  const second = request(waiter)
  // The first probe comes early in the transfer.
  await cluster.advance(3000)
  await cluster.run(write())
  const tick = first.lock!.transaction(tx => tx.put('tick', 1), { timeoutMs: 60_000 })
  const failure = await cluster.run(tick.catch(error => error.message))
  await cluster.advance(2000)
  expect([failure, first.lock!.signal.reason, second.lock]).toEqual([undefined, undefined, undefined])
}

test.each([
  ['follower', 'third', 1, true],
  ['follower', 'leader', 40, false],
  ['follower', 'follower', 1, true],
  ['follower', 'follower', 10, false],
  ['leader', 'leader', 40, false],
] as const)('a slow %s keeps its lock while the %s writes %i photos (compress: %s)', async (...given) => {
  const [holder, writer, count, compress] = given
  const peers = await roomOf({ compress })
  peers.cluster.shape(holder, slow)
  await expectToHold(peers.cluster, peers[holder].db, peers.third.db, () => putPhotos(peers[writer].db, count))
})

test.each(['downloads', 'uploads'])('a tab that does not run the peer keeps its lock while it %s', async what => {
  const { cluster, browser, dbs, others, run } = await browserWith(2, 2)
  await run(dbs[0].cluster.join(room))
  cluster.shape('browser', slow)
  await expectToHold(cluster, dbs[1], others[1]!, () => putPhotos(what === 'uploads' ? dbs[1] : others[0]!, 1))
  browser.dispose()
})

test("a host's member keeps its lock while its replica downloads", async () => {
  const cluster = simulate(1)
  const [host, phone] = [cluster.peer('host'), cluster.peer('phone')]
  await host.open()
  const world = new GuestWorld(cluster, 'locks')
  const { clock } = cluster.world.process('page').platform
  void new ShapedLine(world, clock, slow)
  const limits = { valueBytes: 2 ** 23, messageBytes: 2 ** 24 }
  const members = { write: 'allow', limits } as const
  await cluster.run(world.serve(host, { ...strict, version: 1, access: () => 'member', members }))
  const open: Device['open'] = async to => {
    await phone.start()
    return Replica.open(coreOf(phone), to)
  }
  const device = { hasReplica: async () => false, noteReplica: async () => {}, open }
  const member = await cluster.run(world.member(device, clock, () => false))
  await expectToHold(cluster, member, host.db, () => putPhotos(host.db, 1))
})

test('TICKET4: a holder that is cut off amid a download gives up before its successor begins', async () => {
  const { cluster, leader, follower, third } = await roomOf()
  cluster.shape('follower', slow)
  const first = request(follower.db)
  await cluster.advance(1000)
  const second = request(third.db)
  await cluster.run(putPhotos(leader.db, 1))
  await cluster.advance(5000)
  expect(first.lock!.signal.aborted).toBe(false)
  cluster.isolate('follower')
  while (!first.lock!.signal.aborted) await cluster.advance(50)
  expect(second.lock).toBeUndefined()
  await cluster.advance(10_000)
  expect(second.lock).toBeDefined()
})

test('a holder hears of a theft before its download has ended', async () => {
  const { cluster, leader, follower, third } = await roomOf()
  cluster.shape('follower', slow)
  const first = request(follower.db)
  await cluster.advance(1000)
  await cluster.run(putPhotos(leader.db, 1))
  await cluster.run(locksOf(third.db).request('clock', { steal: true }, () => cluster.nowMs))
  while (!first.lock!.signal.aborted) await cluster.advance(50)
  expect(first.lock!.signal.reason.message).toMatch(/has stolen it/)
  expect(await cluster.run(follower.db.get(['photo', 0], { consistency: 'local' }))).toBeUndefined()
})
