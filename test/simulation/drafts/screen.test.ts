/** What a device has shown or acknowledged stays without a quorum, and its live results go on. */
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedCluster, simulate } from '../../../platform/simulation/entry.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { seededRandom } from '../../../src/base/random.ts'
import {
  collection,
  createDatabase,
  createLivePage,
  type Database,
  joinOnOpen,
  type Transaction,
} from '../../../src/index.ts'
import { browserWith, room, storeOf } from '../tabs/shared-tabs-setup.ts'

type Space = Pick<Database, 'live' | 'put'>

const set = (tx: Transaction, value: number) => tx.put('k', value)
const app = { offline: true, mutators: { set } }

/** All values that a live result shows from now on. */
function screenOf(space: Space, name = 'screen'): readonly unknown[] {
  const values: unknown[] = []
  const live = space.live([name], async state => (await state.get('k')) ?? 'empty')
  live.subscribe(value => void (value === undefined || values.push(value)))
  return values
}

const untilShown = (space: Space, expected: number) =>
  new Promise(resolve =>
    space.live(['until'], state => state.get('k')).subscribe(now => now === expected && resolve(now)),
  )

async function peerAs(cluster: SimulatedCluster, role: string, count: number) {
  const peers = await cluster.peers(count, app)
  await cluster.advance(15_000)
  const peer = peers.find(({ db }) => db.cluster.status().role === role)!
  return { peer, other: peers.find(one => one !== peer) ?? peer }
}

describe.each([
  ['leader', 1],
  ['leader', 2],
  ['learner', 2],
  ['leader', 3],
  ['follower', 3],
])('SHOWN1 a killed %s of %i that finds nobody', (role, count) => {
  test.each([
    ['its write', 'the database'],
    ['its draft', 'the database'],
    ['a write of others', 'the database'],
    ['its write', 'a space'],
    ['a write of others', 'a space'],
  ])('first shows %s in %s', async (what, where) => {
    const cluster = simulate('killed')
    const { peer, other } = await peerAs(cluster, role, count)
    const spaceOf = ({ db }: typeof peer): Space => (where === 'a space' ? db.space('s') : db)
    await cluster.run(spaceOf(peer).put('k', 1))
    await cluster.advance(3000)
    if (what === 'its write') await cluster.run(spaceOf(peer).put('k', 2))
    else if (what === 'its draft') await cluster.run(peer.db.mutate.set(2).committed)
    else {
      // It may fail when its leader is killed.
      spaceOf(other)
        .put('k', 2)
        .catch(() => {})
      await cluster.run(untilShown(spaceOf(peer), 2))
    }
    peer.crash('kept')
    cluster.isolate(peer.name)
    await peer.open()
    const screen = screenOf(spaceOf(peer))
    await cluster.advance(2000)
    expect(screen).toEqual([2])
  })
})

test('SHOWN2 a commit index survives a power failure soon, without a further write', async () => {
  const cluster = simulate('power')
  const { peer } = await peerAs(cluster, 'learner', 2)
  await cluster.run(peer.db.put('k', 1))
  await cluster.advance(1100)
  expect(storeOf(peer).wal.bufferedBytes).toBe(0)
})

test('SHOWN1 costs no sync', async () => {
  const cluster = simulate('syncs')
  const { peer } = await peerAs(cluster, 'leader', 3)
  await cluster.run(peer.db.put('k', 0))
  const { counters } = storeOf(peer).wal
  const before = counters.syncs
  for (let i = 0; i < 20; i++) await cluster.run(peer.db.put('k', i))
  expect(counters.syncs - before).toBeLessThanOrEqual(21)
})

test('SHOWN1 a peer shows no commit that its full disk cannot store', async () => {
  const cluster = simulate('full')
  const { peer, other } = await peerAs(cluster, 'learner', 2)
  await cluster.run(other.db.put('k', 1))
  await cluster.advance(3000)
  const screen = screenOf(peer.db)
  const { wal } = storeOf(peer)
  const { endLsn } = wal
  other.slowSyncMs = 200
  void other.db.put('k', 2)
  while (wal.durableLsn <= endLsn) await cluster.advance(0.1)
  peer.diskFull = true
  await cluster.advance(5000)
  expect(screen).toEqual([1])
})

test('SHOWN1 a peer shows a snapshot only once it is durable', async () => {
  const cluster = simulate('snapshot')
  const [leader, learner] = await cluster.peers(2, { checkpointBytes: 4096 })
  await cluster.run(learner!.db.put('k', 0))
  learner!.crash('kept')
  await cluster.advance(10_000)
  for (let i = 0; i < 60; i++) await cluster.run(leader!.db.put('ballast', new Uint8Array(2000)))
  await cluster.run(leader!.db.put('k', 1))
  const db = await learner!.open()
  learner!.slowSyncMs = 100
  void learner!.enter()
  let seen: unknown
  for (; seen !== 1; await cluster.advance(5)) {
    void db.get('k', { consistency: 'local' }).then(value => {
      seen = value
    })
  }
  learner!.crash('kept')
  expect(await cluster.run((await learner!.open()).get('k', { consistency: 'local' }))).toBe(1)
})

test('a draft is committed only when this peer has its part in another space', async () => {
  const cluster = simulate('across')
  const far = (tx: Transaction, value: number): void => void tx.in(phone.db.space('s')).put('k', value)
  const phone = (await cluster.peers(2, { mutators: { far } }))[1]!
  cluster.shape(phone.name, { roundTripMs: 200 })
  await cluster.run(phone.db.mutate.far(1).committed)
  phone.crash('kept')
  const screen = screenOf((await phone.open()).space('s'))
  await cluster.advance(2000)
  expect(screen).toEqual([1])
})

test.each(['a put', 'a deletion of nothing', 'a commit across spaces'])(
  'live results go on at a new holder without a quorum, after %s',
  async what => {
    const { browser, cluster, tabs, dbs, run } = await browserWith(2, 1)
    await run(dbs[0].cluster.join(room))
    const db = createDatabase(tabs[1].client.core, undefined, { live: createLivePage })
    await run(db.put('k', 1))
    const first = screenOf(db)
    await cluster.advance(3000)
    await run(db.put('k', 2))
    if (what === 'a deletion of nothing') await run(db.delete('absent'))
    if (what === 'a commit across spaces') {
      await run(db.transaction(tx => [tx, tx.in(db.space('s'))].map(part => part.put('other', 1))))
      await cluster.advance(100)
    }
    cluster.isolate('browser')
    browser.freeze(tabs[0])
    const second = screenOf(db, 'second')
    await cluster.advance(2000)
    expect([first, second]).toEqual([[1, 2], [2]])
  },
)

test('a draft that another tab has sent stays on the screen until this peer has its commit', async () => {
  const cluster = simulate('another tab')
  const [sender, tab] = await cluster.peers(2)
  // Both outboxes get the same id and the same draft. Only the sender has the lock.
  const openWith = async (peer: typeof tab, hasLock: boolean) => {
    const random = seededRandom('outbox')
    const outbox = await openFileOutbox(createMemoryDirectory(), random)
    if (!hasLock) outbox.exclusively = () => new Promise(() => {})
    await outbox.add({ id: 'draft', mutator: 'set', args: encodeArgument(1) })
    await openDrafts(peer!.db, { core: coreOf(peer!), outbox, mutators: { set }, random })
    return outbox
  }
  const outbox = await cluster.run(openWith(tab, false))
  const screen = screenOf(tab!.db)
  await cluster.advance(100)
  cluster.shape(tab!.name, { roundTripMs: 600 })
  await cluster.run(openWith(sender, true))
  const { version } = await cluster.run(sender!.db.drafts.current![0]!.committed)
  outbox.onChange({ type: 'removed', id: 'draft', version })
  await cluster.advance(2000)
  await cluster.run(tab!.db.put('k', 2))
  expect([screen, tab!.db.drafts.current]).toEqual([[1, 2], []])
})

test('a commit that arrives while results are read is shown with its own preview', async () => {
  const { cluster, tabs, run } = await browserWith(2)
  const { core } = tabs[1].client
  const rows = collection({ schema: z.object({ id: z.string(), n: z.number() }), key: 'id' })
  const layers = () => ({ live: createLivePage, collections: collectionLayer({ rows }) })
  const writer = createDatabase(tabs[0].client.core, undefined, layers())
  const db = createDatabase<{ rows: typeof rows }, { copy: undefined }>(core, undefined, layers())
  const copy = async ({ collections: { rows } }: Pick<typeof db, 'collections'>) =>
    void (await rows.put({ id: 'copy', n: (await rows.get('original'))!.n }))
  const random = seededRandom('outbox')
  const outbox = await run(openFileOutbox(createMemoryDirectory(), random))
  outbox.exclusively = () => new Promise(() => {})
  await run(openDrafts(db, { core, outbox, mutators: { copy }, random }))
  await run(writer.collections.rows.put({ id: 'original', n: 0 }))
  await run(db.mutate.copy(undefined).kept)
  const screens: number[][] = []
  db.collections.rows.live().subscribe(all => void (all && screens.push(all.map(({ n }) => n))))
  for (let n = 1; n <= 30; n++) {
    await cluster.advance(500)
    void writer.collections.rows.put({ id: 'original', n })
    await cluster.advance(n / 2)
    screenOf(db, `${n}`)
  }
  await cluster.advance(10_000)
  expect([screens.at(-1), screens.filter(([a, b]) => a !== b)]).toEqual([[30, 30], []])
})

async function besideLearner() {
  const cluster = simulate('first start')
  const [laptop, tablet, phone] = ['laptop', 'tablet', 'phone'].map(name => cluster.peer(name, app))
  for (const peer of [laptop!, tablet!]) {
    await peer.open()
    await peer.join(room)
  }
  await cluster.run(laptop!.db.put('k', 0))
  laptop!.crash()
  return { cluster, laptop, tablet, phone }
}

test('SHOWN3 live results show drafts while a call of join finds only a learner', async () => {
  const { cluster, phone } = await besideLearner()
  const db = await phone!.open()
  const screen = screenOf(db)
  void phone!.enter(room)
  await cluster.advance(1000)
  db.mutate.set(1)
  await cluster.advance(4000)
  expect(screen).toEqual([1])
})

test('SHOWN3 live results show drafts at a first start beside a learner, also after a reload', async () => {
  const { cluster, laptop, tablet, phone } = await besideLearner()
  let typed = 0
  for (const _ of ['first start', 'reload']) {
    phone!.crash('kept')
    const db = await phone!.open()
    await cluster.run(joinOnOpen(coreOf(phone!), room))
    const screen = screenOf(db)
    for (const pauseMs of [0, 1000, 5000, 40_000]) {
      await cluster.advance(pauseMs)
      db.mutate.set(++typed)
      await cluster.advance(300)
      expect(screen.at(-1)).toBe(typed)
    }
    expect(db.cluster.status().clusterId).toBe(tablet!.db.cluster.status().clusterId)
  }
  const screen = screenOf(phone!.db)
  await laptop!.open()
  await laptop!.join(room)
  await cluster.run(phone!.db.drafts.current!.at(-1)!.committed)
  expect([screen, await cluster.run(laptop!.db.get('k'))]).toEqual([[typed], typed])
})

test.each(['empty', 'half downloaded'])('SHOWN3 live results show drafts after a room that was %s', async former => {
  const { cluster, tablet, phone } = await besideLearner()
  const other = { ...room, room: 'other' }
  const friend = cluster.peer('friend', app)
  await friend.open()
  await friend.join(other)
  const db = await phone!.open()
  if (former === 'empty') await phone!.join(other)
  else {
    for (let n = 0; n < 20; n++) await cluster.run(friend.db.put(n, new Uint8Array(100_000)))
    await cluster.run(joinOnOpen(coreOf(phone!), other))
    while (db.cluster.status().leader !== friend.db.cluster.status().self) await cluster.advance(0.1)
    friend.crash()
  }
  const { self } = db.cluster.status()
  await cluster.run(db.cluster.leave())
  await cluster.run(joinOnOpen(coreOf(phone!), room))
  await cluster.advance(10_000)
  expect(db.cluster.status().self).not.toBe(self)
  expect(db.cluster.status().clusterId).toBe(tablet!.db.cluster.status().clusterId)
  db.mutate.set(1)
  const screen = screenOf(db)
  await cluster.advance(1000)
  expect(screen).toEqual([1])
  phone!.crash('kept')
  await phone!.open()
  await cluster.run(joinOnOpen(coreOf(phone!), room))
  await cluster.advance(10_000)
  const reloaded = screenOf(phone!.db)
  await cluster.advance(1000)
  expect(reloaded).toEqual([1])
})
