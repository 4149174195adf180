/** The queue of a peer's writes under stress, for its test and for its mutations. */
import { expect } from 'vitest'
import { coreOf, newAborter } from '../../../platform/simulation/cluster.ts'
import { type SimulatedCluster, simulate } from '../../../platform/simulation/entry.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import type { Clients } from '../../../src/engine/cluster/clients/clients.ts'
import type { Lifecycle } from '../../../src/engine/cluster/lifecycle/driver.ts'
import { createDatabase, type Database, type Transaction } from '../../../src/index.ts'
import { SimulatedBrowser } from '../../../tools/runs/workloads/tabs/browser.ts'
import { codeOf } from '../../support/outcomes.ts'
import { advanceUntil } from '../../support/virtual-time.ts'
import type { Scenes } from '../scenes.ts'
import { isStaging, largeBackup } from './order-obstacles.ts'

const forever = { timeoutMs: Infinity }
const room = { room: 'simulation', secret: 'hs1_simulationsimulationsimulation' }
const mebibyte = 1024 * 1024

const range = (length: number): number[] => Array.from({ length }, (_, n) => n)
const enginePeerOf = (peer: object) => (coreOf(peer) as unknown as { lifecycle: Lifecycle }).lifecycle.peer

/** How many outcomes of writes the state machine keeps, in all sessions. */
const outcomesAt = (peer: object): number =>
  enginePeerOf(peer).replica!.sessionsWithOutcomes.reduce((sum, { count }) => sum + count, 0)

const putMany = (db: Pick<Database, 'put'>) => Promise.all(range(300).map(n => db.put(['price', n], n)))

async function roomOf(seed: string) {
  const cluster = simulate(seed)
  const peers = await cluster.peers(3)
  await cluster.advance(3000)
  const leader = peers.find(({ db }) => db.cluster.status().role === 'leader')!
  const [follower, other] = peers.filter(peer => peer !== leader) as [typeof leader, typeof leader]
  await cluster.run(follower.db.put('open', true))
  return { cluster, leader, follower, other, db: follower.db }
}

/** A browser in the room. `page` is the tab that does not hold the database. */
async function browserIn(cluster: SimulatedCluster) {
  const browser = new SimulatedBrowser(cluster, 'browser')
  const cores = await cluster.run(Promise.all([browser.open().opened, browser.open().opened]))
  const [holder, page] = cores.map(core => createDatabase(core)) as [Database, Database]
  await cluster.run(holder.cluster.join({ ...room, role: 'learner' }))
  return { browser, page }
}

async function cutOff(cluster: SimulatedCluster, peer: { name: string; db: Database }): Promise<void> {
  cluster.isolate(peer.name)
  await advanceUntil(cluster, () => peer.db.cluster.status().health === 'no-quorum', 60_000)
}

export const scenes: Scenes = {
  async 'WRITE10 behind a slow log, a steady writer makes few entries, and none of its writes fails'() {
    const { cluster, leader, follower, db } = await roomOf('gathering')
    cluster.shape(follower.name, { roundTripMs: 800 })
    await cluster.advance(5000)
    const { applied } = enginePeerOf(leader).replica!
    const puts: Promise<string>[] = []
    for (const n of range(1000)) {
      puts.push(codeOf(db.put('position', n)))
      await cluster.advance(4)
    }
    expect(new Set(await cluster.run(Promise.all(puts)))).toEqual(new Set(['done']))
    expect(await cluster.run(db.get('position'))).toBe(999)
    expect(enginePeerOf(leader).replica!.applied - applied).toBeLessThan(250)
  },

  async 'WRITE11 an idle session releases its outcomes'() {
    const { cluster, leader, db } = await roomOf('idle')
    await cluster.run(putMany(db))
    await cluster.advance(2000)
    expect(outcomesAt(leader)).toBeLessThan(5)
  },

  async 'WRITE11 a tab releases its outcomes, when it is idle and when it closes'() {
    const { cluster, leader } = await roomOf('tabs')
    const { browser, page } = await browserIn(cluster)
    for (const end of [async () => {}, () => page.close()]) {
      await cluster.run(putMany(page).then(end))
      await cluster.advance(2000)
      expect(outcomesAt(leader)).toBeLessThan(5)
    }
    browser.dispose()
  },

  async 'WRITE11 a database that is alone releases the outcomes of processes that have died'() {
    const cluster = simulate('alone')
    const peer = cluster.peer('alone')
    for (let run = 0; run < 40; run++) {
      await cluster.run(putMany(await peer.open()).then(() => peer.crash('kept')))
    }
    await cluster.run((await peer.open()).compact())
    expect(outcomesAt(peer)).toBeLessThan(5)
  },

  async 'STAY8 past 10,000 waiting calls a new one is refused, and the others commit once'() {
    const { cluster, follower, db } = await roomOf('many')
    await cutOff(cluster, follower)
    const scan = async (tx: Transaction, n: number) =>
      tx.put(['scan', n], ((await tx.get<number>(['scan', n])) ?? 0) + 1)
    const aborter = newAborter()
    const aborted = codeOf(db.put('first', 1, { ...forever, signal: aborter.signal }))
    const calls = range(9999).map(n =>
      codeOf(n % 100 === 0 ? db.transaction(tx => scan(tx, n), forever) : db.add('sum', 1, forever)),
    )
    await cluster.advance(20_000)
    expect(db.status().queues.pendingWrites).toBe(10_000)
    for (const late of [() => db.put('late', 1, forever), () => db.transaction(tx => scan(tx, -1), forever)])
      await expect(cluster.run<unknown>(late)).rejects.toMatchObject({
        code: 'TOO_LARGE',
        retryable: true,
        maybeCommitted: false,
      })
    aborter.abort('the user gave up')
    expect(await cluster.run(aborted)).toBe('ABORTED')
    calls.push(codeOf(db.add('sum', 1, forever)))
    cluster.heal()
    expect(new Set(await cluster.run(Promise.all(calls)))).toEqual(new Set(['done']))
    expect(await cluster.run(db.getMany(['sum', ['scan', 9900], 'late']))).toEqual([9900, 1, undefined])
    await cluster.advance(2000)
    expect(db.status().queues).toMatchObject({ pendingWrites: 0, bytes: 0 })
  },

  async 'STAY8 waiting calls hold at most 64 MiB, in puts and in transactions'() {
    const { cluster, follower, db } = await roomOf('large')
    await cutOff(cluster, follower)
    const value = new Uint8Array(10 * mebibyte)
    const ends: string[] = []
    for (const n of range(8)) {
      const call = n % 2 === 0 ? db.put(n, value, forever) : db.transaction(tx => tx.put(n, value), forever)
      void codeOf(call).then(code => ends.push(`${n} ${code}`))
      await cluster.advance(10)
    }
    expect(ends).toEqual(['6 TOO_LARGE', '7 TOO_LARGE'])
    expect(Math.round(db.status().queues.bytes / mebibyte)).toBe(60)
  },

  async 'STAY8 a burst in a healthy room is not refused'() {
    const { cluster, db } = await roomOf('burst')
    await cluster.run(Promise.all(range(12_000).map(() => db.add('sum', 1, forever))))
    expect(await cluster.run(db.get('sum'))).toBe(12_000)
  },

  async 'a write of a session that the room has forgotten is sent again, and is executed once'() {
    const { cluster, leader, db } = await roomOf('forgotten')
    const { clients } = enginePeerOf(leader)
    for (const n of range(4100)) {
      const name = { session: n.toString(16).padStart(32, '0'), serial: 0, floor: 0, isRepeated: false }
      const opening = { ops: [], checks: [], ranges: [], idempotencyKey: undefined, name }
      await cluster.run(new Promise(done => clients.write(opening, 10_000, done)))
    }
    const { session } = enginePeerOf(leader).clients.writes.own
    expect(enginePeerOf(leader).replica!.answersOf(session)).toBeUndefined()
    const sums = await cluster.run(Promise.all(range(3).map(() => db.add('sum', 1))))
    expect(sums.map(({ value }) => value)).toEqual([1, 2, 3])
  },

  async 'QUEUE1 transactions and the decision pass an add and a put that wait for a prepared transaction'() {
    const { cluster, db } = await roomOf('prepared')
    const tx = await cluster.run(db.begin())
    tx.put('stock', 5)
    await cluster.run(tx.prepare({ id: 'order' }))
    const waiting = Promise.all([db.add('stock', 1, forever), db.put('stock', 9, forever)])
    await cluster.advance(1000)
    await cluster.run(db.transaction(other => other.put('other', 1)))
    await cluster.run(db.prepared.commit('order'))
    const [{ value }] = await cluster.run(waiting)
    expect([value, await cluster.run(db.get('stock'))]).toEqual([6, 9])
  },

  async 'leave ends the writes that wait for an interrupted import at once'() {
    const { cluster, leader, other, db } = await roomOf('leave')
    void codeOf(leader.db.import(await largeBackup(cluster, 'source'), { replace: true }))
    // Reads wait while the data are being replaced.
    for (let hasAnswered = true; hasAnswered;) {
      hasAnswered = false
      void codeOf(db.get('open', { consistency: 'local' })).then(() => (hasAnswered = true))
      await cluster.advance(2)
    }
    for (const peer of [leader, other]) peer.crash('kept')
    const ends: string[] = []
    for (const timeoutMs of [Infinity, 600_000])
      void codeOf(db.put('seat', 1, { timeoutMs })).then(end => ends.push(end))
    await cluster.advance(100)
    await cluster.run(db.cluster.leave())
    await cluster.advance(1)
    expect(ends).toHaveLength(2)
    expect(ends).not.toContain('done')
  },

  async 'QUEUE4 the writes of a tab that wait behind a refused one all succeed, while it goes on writing'() {
    const { cluster, leader } = await roomOf('handed back')
    const { browser, page } = await browserIn(cluster)
    await cluster.run(page.put('open', true))
    cluster.shape(browser.name, { roundTripMs: 80 })
    await cluster.advance(3000)
    const tx = await cluster.run(leader.db.begin())
    tx.put('stock', 5)
    await cluster.run(tx.prepare({ id: 'order' }))
    const puts = [page.put('stock', 1, forever)]
    await cluster.advance(500)
    for (const n of range(500)) {
      puts.push(page.put(['key', n], n, forever))
      if (n === 300) void leader.db.prepared.commit('order')
      await cluster.advance(1)
    }
    const versions = (await cluster.run(Promise.all(puts))).map(({ version }) => version)
    expect(versions).toEqual(versions.toSorted())
    browser.dispose()
  },

  async 'WRITE2 a write whose space is dropped during its upload gets one answer, and is stored whole'() {
    const cluster = simulate('dropped', { network: { delayMsMin: 50, delayMsMax: 50 } })
    const [leader, follower] = [cluster.peer('leader'), cluster.peer('follower')]
    for (const peer of [leader, follower]) await peer.open().then(() => peer.join({ ...room, compress: true }))
    await cluster.run(follower.db.space('photos').put('first', 1))
    cluster.shape(follower.name, { roundTripMs: 100, bytesPerMs: 250 })
    await cluster.advance(10_000)
    const photo = randomBytes(seededRandom(1), 2_000_000)
    const putting = follower.db.space('photos').put('photo', photo, { timeoutMs: 120_000 })
    const engine = enginePeerOf(follower) as unknown as { groups: readonly { clients: Clients }[] }
    await advanceUntil(cluster, () => engine.groups.some(({ clients }) => clients.uploads?.progress !== undefined))
    await cluster.run(leader.db.space('photos').drop())
    await cluster.run(putting)
    const stored = await cluster.run(leader.db.space('photos').get<Uint8Array>('photo'))
    expect(Buffer.compare(stored!, photo)).toBe(0)
  },

  async 'STAY4 a write to a new space that waits for a merge does not commit alone after a leave'() {
    const { cluster } = await roomOf('new space')
    const device = cluster.peer('device')
    const db = await device.open()
    await cluster.run(db.put('mine', 1))
    void codeOf(db.cluster.join({ ...room, role: 'learner', onConflict: 'merge' }))
    while (!isStaging(device)) await cluster.advance(0.1)
    const puts = [Infinity, 30_000].map(timeoutMs => codeOf(db.space('new').put('seat', 1, { timeoutMs })))
    await cluster.run(db.cluster.leave())
    expect(await cluster.run(Promise.all(puts))).toEqual(['NOT_MEMBER', 'NOT_MEMBER'])
  },
}
