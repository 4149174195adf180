/** Calls without a time limit on peers, for their test and for its mutations. */
import { expect } from 'vitest'
import { newAborter } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import type { Database, HarmonyError, Transaction, TransactionOptions } from '../../../src/index.ts'
import { codeOf } from '../../support/outcomes.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import type { Scenes } from '../scenes.ts'

const roundTripMs = 100
const forever = { timeoutMs: Infinity }

/** A call that is not awaited. `end` is undefined while it waits. */
function follow<T>(call: Promise<T>) {
  const followed = { end: undefined as { value?: T; error?: HarmonyError } | undefined, call: codeOf(call) }
  call.then(
    value => Object.assign(followed, { end: { value } }),
    error => Object.assign(followed, { end: { error } }),
  )
  return followed
}

async function pay(tx: Transaction): Promise<number> {
  const left = (await tx.get<number>('budget'))! - 7
  tx.put('budget', left)
  return left
}

async function fileOf(exported: AsyncIterable<Uint8Array>): Promise<Blob> {
  const chunks: Uint8Array<ArrayBuffer>[] = []
  for await (const chunk of exported) chunks.push(chunk.slice())
  return new Blob(chunks)
}

const isAscending = (written: readonly { readonly version: string }[]): boolean =>
  written.every(({ version }, at) => at === 0 || version > written[at - 1]!.version)

/** Three voters with a budget of 100. `db` is a follower's. */
async function roomOf(seed: string) {
  const network = { delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2 }
  const cluster = simulate(seed, { network })
  const peers = await cluster.peers(3)
  // An answer can be lost only once the peer has its session.
  for (const { db } of peers) for (const space of [db, db.space('bank')]) await cluster.run(space.put('budget', 100))
  await cluster.advance(3000)
  const leader = peers.find(({ db }) => db.cluster.status().role === 'leader')!
  const [payer, other] = peers.filter(peer => peer !== leader) as [typeof leader, typeof leader]

  /** The payer's messages still leave, but none arrives. */
  function deafen(): void {
    for (const { name } of [leader, other]) cluster.cut(name, payer.name)
  }

  async function cutOff(): Promise<void> {
    cluster.isolate(payer.name)
    await cluster.advance(10_000)
  }

  async function hold(key: string, db = leader.db): Promise<void> {
    const tx = await cluster.run(db.begin())
    tx.put(key, 'held')
    await cluster.run(tx.prepare({ id: key, holdMs: 3_600_000 }))
  }

  async function tripsOf(call: () => Promise<unknown>): Promise<number> {
    const { nowMs } = cluster
    await cluster.run(call())
    return Math.round((cluster.nowMs - nowMs) / roundTripMs)
  }

  const budget = () => cluster.run(leader.db.get('budget'))
  return { cluster, leader, payer, other, db: payer.db, deafen, cutOff, hold, tripsOf, budget }
}

/** A learner that has not heard of the last commit, which has sold the seat. */
async function laggingLearner(seed: string) {
  const { cluster, leader } = await roomOf(seed)
  const learner = cluster.peer('learner')
  await learner.open()
  await learner.join({ role: 'learner' })
  await cluster.run(learner.db.put('open', true))
  cluster.shape(learner.name, { roundTripMs: 300 })
  await cluster.advance(3000)
  await cluster.run(leader.db.put('seat', 'sold'))
  return { cluster, leader, db: learner.db }
}

async function readBusyKey(waitMs: number): Promise<void> {
  const { cluster, leader, db } = await laggingLearner('busy key')
  let [runs, isRead] = [0, false]
  const write = async (): Promise<void> => {
    for (let n = 0; n < 400 && !isRead; n++) await Promise.all([leader.db.put('seat', n), sleepIn(cluster, 20)])
  }
  const writing = write()
  const read = async (tx: Transaction): Promise<unknown> => {
    if (++runs > 1 && waitMs > 0) await sleepIn(cluster, waitMs)
    return tx.get('seat')
  }
  await cluster.run(db.transaction(read, forever))
  isRead = true
  await cluster.run(writing)
  expect(runs).toBe(2)
}

export const scenes: Scenes = {
  async 'STAY1 a function sees no outage, also not at a lock'() {
    const { cluster, db, cutOff, budget } = await roomOf('reads')
    await cutOff()
    const seen: unknown[] = []
    const watched = (options: TransactionOptions) =>
      db.transaction(tx => pay(tx).catch(error => void seen.push(error)), { ...forever, ...options })
    const calls = follow(
      Promise.all([{}, { locking: 'pessimistic' } as const, { isolation: 'snapshot' } as const].map(watched)),
    )
    await cluster.advance(120_000)
    cluster.heal()
    await cluster.run(calls.call)
    expect(calls.end?.value?.sort()).toEqual([79, 86, 93])
    expect([seen, await budget()]).toEqual([[], 79])
  },

  async 'STAY2 a signal ends a write that waits for a quorum, without an effect'() {
    const { cluster, db, cutOff, budget } = await roomOf('signal')
    await cutOff()
    const aborter = newAborter()
    const options = { ...forever, signal: aborter.signal }
    const across = (tx: Transaction): void => void [tx.put('budget', 1), tx.in(db.space('bank')).put('budget', 1)]
    const calls: Promise<unknown>[] = [db.put('budget', 1, options), db.transaction(tx => tx.put('budget', 1), options)]
    const followed = [...calls, db.transaction(across, options)].map(follow)
    await cluster.advance(60_000)
    aborter.abort('no longer wanted')
    cluster.heal()
    await cluster.advance(30_000)
    for (const { end } of followed) expect(end?.error).toMatchObject({ code: 'ABORTED', maybeCommitted: false })
    expect(await budget()).toBe(100)
  },

  async 'STAY2 an ordinary write behind a waiting one fails as it would alone, and close does not wait'() {
    const { cluster, db, cutOff, tripsOf } = await roomOf('behind')
    await cutOff()
    const waiting = follow(db.put('budget', 1, forever))
    await cluster.advance(1000)
    const ordinary = follow(db.put('other', 1))
    await cluster.advance(10)
    expect(ordinary.end?.error).toMatchObject({ code: 'NO_QUORUM', maybeCommitted: false })
    expect(await tripsOf(() => db.close())).toBeLessThan(10)
    expect(await cluster.run(waiting.call)).toBe('CLOSED')
  },

  async 'WRITE8 a payment whose answer is lost returns the result of its only run'() {
    const { cluster, db, deafen, budget } = await roomOf('lost answer')
    let runs = 0
    const paying = follow(db.transaction(tx => pay(tx).finally(() => ++runs === 1 && deafen()), forever))
    await cluster.advance(120_000)
    expect([paying.end, await budget()]).toEqual([undefined, 93])
    cluster.heal()
    await cluster.run(paying.call)
    expect([paying.end, runs, await budget()]).toEqual([{ value: 93 }, 1, 93])
  },

  async 'WRITE8 a commit across spaces learns its outcome, although its key is too old to tell'() {
    const { cluster, leader, db, deafen, budget } = await roomOf('across')
    const transfer = (tx: Transaction): void => void [tx.add('budget', -7), tx.in(db.space('bank')).add('budget', 7)]
    const paying = follow(db.transaction(transfer, forever))
    // The prepare has its answer, and the decision is on its way.
    await cluster.advance(2.2 * roundTripMs)
    deafen()
    await cluster.advance(30_000)
    const key = (n: number) => `${n}`.padEnd(256, '€')
    const flood = Array.from({ length: 6000 }, (_, n) => leader.db.put('noise', n, { idempotencyKey: key(n) }))
    await cluster.run(Promise.all(flood))
    cluster.heal()
    expect([await cluster.run(paying.call), await budget()]).toEqual(['done', 93])
  },

  async 'WRITE8 neither a full backlog, an upload nor a new space makes a write fail, and all keep their order'() {
    const { cluster, db, deafen } = await roomOf('backlog')
    deafen()
    const photo = randomBytes(seededRandom(1), 300_000)
    const large = new Uint8Array(4_000_000)
    const values = [photo, ...Array(18).fill(large), 'last']
    const writes = follow(Promise.all(values.map(value => db.put('photo', value, forever))))
    const first = follow(db.space('new').put('first', true, forever))
    await cluster.advance(60_000)
    expect([writes.end, first.end]).toEqual([undefined, undefined])
    cluster.heal()
    expect(await cluster.run(Promise.all([writes.call, first.call]), 600_000)).toEqual(['done', 'done'])
    expect(isAscending(writes.end!.value!)).toBe(true)
  },

  async 'WRITE9 writes wait for a prepared transaction in silence, and keep their order'() {
    const { cluster, leader, db, hold } = await roomOf('held')
    await hold('seat')
    await cluster.advance(1000)
    const { lastIndex } = leader.db.cluster.status()
    const writes = ['seat', 'other', 'seat'].map((key, n) => db.put(key, n, forever))
    const paying = db.transaction(tx => tx.add('budget', -7), forever)
    const selling = db.transaction(tx => tx.put('seat', 2), forever)
    expect(await cluster.run(codeOf(db.put('late', true)))).toBe('TIMEOUT')
    await cluster.run(paying)
    await cluster.advance(60_000)
    expect(leader.db.cluster.status().lastIndex - lastIndex).toBe(1)
    await cluster.run(db.prepared.commit('seat'))
    expect(isAscending(await cluster.run(Promise.all(writes)))).toBe(true)
    await cluster.run(selling)
  },

  async 'WRITE9 writes that were sent before the lock was known come back to their place'() {
    const { cluster, leader, db, hold } = await roomOf('typing')
    const writes: Promise<{ readonly version: string }>[] = []
    for (let n = 0; n < 30; n++) cluster.world.after(20 * n, 'key', () => void writes.push(db.put('seat', n, forever)))
    await cluster.advance(100)
    await hold('seat')
    await cluster.advance(5000)
    const [written] = await cluster.run(Promise.all([Promise.all(writes), leader.db.prepared.rollback('seat')]))
    expect(isAscending(written)).toBe(true)
  },

  async 'WRITE9 a put that gives up behind a waiting addition of its key holds up no transaction'() {
    const { cluster, leader, db, hold } = await roomOf('addition')
    await hold('seat')
    await cluster.advance(1000)
    const adding = db.add('seat', 1, forever)
    expect(await cluster.run(codeOf(db.put('seat', 5)))).toBe('TIMEOUT')
    expect(await cluster.run(db.transaction(pay))).toBe(93)
    await cluster.run(leader.db.prepared.rollback('seat'))
    expect(await cluster.run(adding)).toMatchObject({ value: 1 })
  },

  async 'STAY4 a write that waits for an import does not commit in the next room'() {
    const { cluster, leader, other, payer, db } = await roomOf('import')
    const host = cluster.peer('host')
    await host.open()
    await host.join({ room: 'other' })
    for (let at = 0; at < 25; at++)
      await cluster.run(
        host.db.batch(Array.from({ length: 1000 }, (_, n) => ({ type: 'put', key: [at, n], value: n }))),
      )
    const file = await cluster.run(fileOf(host.db.export()))
    void codeOf(leader.db.import(file, { replace: true }))
    // Its reads wait while the data are being replaced.
    for (let hasAnswered = true; hasAnswered;) {
      const read = follow(db.get('budget', { consistency: 'local' }))
      await cluster.advance(10)
      hasAnswered = read.end !== undefined
    }
    for (const peer of [leader, other]) peer.crash('kept')
    const writing = follow(db.put('seat', 'sold', forever))
    await cluster.advance(20_000)
    await cluster.run(db.cluster.leave())
    await payer.join({ room: 'other', onConflict: 'discard-local' })
    expect([await cluster.run(writing.call), await cluster.run(host.db.get('seat'))]).toEqual(['NOT_MEMBER', undefined])
  },

  async 'conflicts are retried without a limit, unless retries is given'() {
    const { cluster, leader, db, hold } = await roomOf('retries')
    await hold('budget')
    const [endless, limited] = [{}, { retries: 3 }].map(more =>
      follow(db.transaction(tx => tx.put('budget', 1), { ...forever, ...more })),
    )
    await cluster.advance(60_000)
    expect([endless!.end, limited!.end?.error?.code]).toEqual([undefined, 'CONFLICT'])
    await cluster.run(leader.db.prepared.rollback('budget'))
    expect(await cluster.run(endless!.call)).toBe('done')
  },

  async 'STAY4 a function that outlasts its room commits nothing'() {
    const cluster = simulate('left')
    const { db } = (await cluster.peers(1))[0]!
    const leaving = db.transaction(async tx => {
      await db.cluster.leave()
      tx.put('seat', 'sold')
    }, forever)
    expect([await cluster.run(codeOf(leaving)), await cluster.run(db.get('seat'))]).toEqual(['NOT_MEMBER', undefined])
  },

  async 'STAY4 no call commits alone after its join has failed'() {
    const cluster = simulate('failed join')
    const peer = cluster.peer('alone')
    const db = await peer.open()
    const joining = codeOf(peer.enter({ bootstrap: false, timeoutMs: 20_000 }))
    await cluster.advance(100)
    const calls: Promise<unknown>[] = [
      db.add('seat', 1, forever),
      db.put('seat', 1, forever),
      db.space('new').put('seat', 1, forever),
      db.transaction(tx => tx.put('seat', 1), forever),
      db.transaction(async tx => tx.put('seat', (await tx.get('seat')) ?? 1), forever),
    ]
    const ends = await cluster.run(Promise.all(calls.map(codeOf)), 600_000)
    expect([await joining, new Set(ends)]).toEqual(['TIMEOUT', new Set(['NOT_MEMBER'])])
    await cluster.run(db.cluster.leave())
    expect(await cluster.run(Promise.all([db.get('seat'), db.space('new').get('seat')]))).toEqual([
      undefined,
      undefined,
    ])
  },

  async 'WRITE8 a merge does not wait for a write of the former cluster'() {
    const cluster = simulate('merge')
    const [creator, payer] = [cluster.peer('creator'), cluster.peer('payer')]
    await cluster.run((await creator.open()).put('budget', 100))
    const link = await cluster.run(creator.db.cluster.share({ via: 'wss://app.example/signal' }))
    const peers = [creator, payer, cluster.peer('other')]
    for (const peer of peers.slice(1)) await cluster.run((await peer.open()).cluster.join(link))
    await cluster.advance(10_000)
    for (const peer of peers) peer.crash('kept')
    await creator.open()
    await cluster.advance(30_000)
    await cluster.run(creator.db.cluster.recover({ confirmDataLoss: true }))
    creator.db.cluster.partition(true)
    // Right after its start, a peer does not know yet that it has no quorum.
    const db = await payer.open()
    const adding = follow(db.add('budget', -7, forever))
    await cluster.advance(30_000)
    expect(adding.end).toBeUndefined()
    creator.db.cluster.partition(false)
    await cluster.run(db.cluster.join(link, { onConflict: 'merge' }))
    await cluster.run(adding.call)
    expect([adding.end?.error?.maybeCommitted, await cluster.run(db.get('budget'))]).toEqual([false, 100])
  },

  async 'STAY4 a peer whose disk fails or fills gives that error, and not the one of a leave'() {
    for (const code of ['STORAGE_LOST', 'QUOTA']) {
      const { cluster, leader, payer, db, hold } = await roomOf('stopped')
      await hold('budget')
      const paying = follow(db.transaction(pay, forever))
      await cluster.advance(30_000)
      if (code === 'QUOTA') payer.diskFull = true
      else payer.failSync()
      await cluster.run(leader.db.put('other', 1))
      expect(await cluster.run(paying.call)).toBe(code)
    }
  },

  async 'STAY5 a peer whose disk fills reports no other code for an unknown outcome'() {
    const { cluster, payer, db, deafen, budget } = await roomOf('full disk')
    deafen()
    const adding = follow(db.add('budget', -7, forever))
    await cluster.advance(10_000)
    payer.diskFull = true
    cluster.heal()
    await cluster.run(adding.call)
    expect(adding.end?.error).toMatchObject({ code: 'COMMIT_UNKNOWN', cause: { maybeCommitted: true } })
    expect(await budget()).toBe(93)
  },

  async 'PRESUME4 a follower saves the read round, but only without a time limit'() {
    const { cluster, db, tripsOf } = await roomOf('round trips')
    const cases: [TransactionOptions, number][] = [
      [forever, 2],
      [{}, 3],
      [{ ...forever, retries: 3 }, 3],
      [{ ...forever, isolation: 'snapshot' }, 3],
      [{ ...forever, idempotencyKey: 'once' }, 3],
    ]
    for (const [options, trips] of cases) {
      await cluster.advance(500)
      expect(await tripsOf(() => db.transaction(pay, options)), JSON.stringify(options)).toBe(trips)
    }
  },

  async 'PRESUME4 no result and no error comes from a stale state'() {
    const ends = [(seat: unknown) => seat, (seat: unknown) => Promise.reject(seat)]
    for (const end of ends) {
      const { cluster, db } = await laggingLearner('stale')
      const runs: unknown[] = []
      const look = async (tx: Transaction) => end(runs[runs.push(await tx.get('seat')) - 1])
      expect(await cluster.run(db.transaction(look, forever).catch(thrown => thrown))).toBe('sold')
      expect(runs).toEqual([undefined, 'sold'])
    }
  },

  async 'PRESUME4 a reader of other keys runs once'() {
    const { cluster, db } = await laggingLearner('other keys')
    let runs = 0
    await cluster.run(db.transaction(tx => runs++ < 9 && tx.get('budget'), forever))
    expect(runs).toBe(1)
  },

  async 'PRESUME4 a peer that has been cut off for a moment sends no commit'() {
    const { cluster, payer, db } = await roomOf('just cut')
    cluster.isolate(payer.name)
    await cluster.advance(500)
    const aborter = newAborter()
    const paying = follow(db.transaction(pay, { ...forever, signal: aborter.signal }))
    await cluster.advance(5000)
    aborter.abort('no longer wanted')
    await cluster.run(paying.call)
    expect(paying.end?.error).toMatchObject({ code: 'ABORTED', maybeCommitted: false })
  },

  async 'PRESUME4 a transaction with a lock sees the writes of the last holder'() {
    const { cluster, leader, db } = await laggingLearner('locks')
    let runs = 0
    const take = (from: Database) =>
      from.transaction(async tx => {
        runs++
        tx.put('budget', (await tx.get<number>('budget', { forUpdate: true }))! - 7)
      }, forever)
    await cluster.run(Promise.all([leader.db, db, leader.db, db].map(take)))
    expect(runs).toBe(4)
  },

  async 'PRESUME5 a late buyer learns from its conflict, and needs no round'() {
    const { cluster, db } = await laggingLearner('late buyer')
    const buy = async (tx: Transaction) => (await tx.get('seat')) ?? tx.put('seat', 'mine')
    const { nowMs } = cluster
    expect(await cluster.run(db.transaction(buy, forever))).toBe('sold')
    const refusedMs = cluster.nowMs - nowMs
    await cluster.run(db.put('other', true))
    expect(refusedMs / (cluster.nowMs - nowMs - refusedMs)).toBeLessThan(1.2)
  },

  'PRESUME5 a reader of a busy key runs at most twice': () => readBusyKey(0),

  // Only a function that reads at once reuses the round of its former attempt.
  'PRESUME5 so does one whose retry waits before it reads': () => readBusyKey(1),
}
