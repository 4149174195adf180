/** What additions do in a simulated room, for `additions.test.ts` and for its mutations. */

import { expect } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { WriteRule } from '../../../src/hosting/sync/rules/rules.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import type { Database, HarmonyError, KeySpace, Transaction } from '../../../src/index.ts'
import { strict } from '../../support/open-rules.ts'
import { codeOf } from '../../support/outcomes.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { GuestWorld } from '../guests/guest-world.ts'

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i))

async function roomOf(seed: string) {
  const cluster = simulate(seed, { network: { delayMsMin: 20, delayMsMax: 20 } })
  const peers = await cluster.peers(3)
  const leader = peers.find(({ db }) => db.cluster.status().role === 'leader')!
  const followers = peers.filter(peer => peer !== leader)
  // Opens the sessions.
  for (const { db } of peers) await cluster.run(db.put('open', true))
  /** Each write in the log takes a timestamp, also one that fails. */
  const writesOf = async (work: () => Promise<unknown>): Promise<number> => {
    const before = insideOf(leader)!.clients.stateTimestamp
    await cluster.run(work)
    await cluster.advance(500)
    return insideOf(leader)!.clients.stateTimestamp - before
  }
  return { cluster, peers, leader, followers, writesOf }
}

export const scenes: Readonly<Record<string, () => Promise<void>>> = {
  async 'ADD6: callers on all peers need one write each, beside puts, repetitions and writes that fail'() {
    const { peers, leader, writesOf } = await roomOf('one round trip')
    const sums: unknown[] = []
    const caller = async (db: Database, i: number): Promise<void> => {
      for (let round = 0; round < 3; round++) {
        const others = [
          codeOf(db.add('n', 1000, { ifVersion: '0'.repeat(13) + 1 })),
          codeOf(db.put('n', 0, { ifVersion: '0'.repeat(13) + 1 })),
          codeOf(db.add('n', -1000, { min: 0 })),
          codeOf(db.add('once', 1, { idempotencyKey: 'once' })),
          codeOf(db.add('once', 1)),
          codeOf(db.put('mixed', i)),
          codeOf(db.add('mixed', 1)),
        ]
        sums.push((await db.add('n', 1)).value)
        expect(await Promise.all(others)).toEqual(['CONFLICT', 'CONFLICT', 'BOUND', 'done', 'done', 'done', 'done'])
      }
    }
    const writes = await writesOf(() => Promise.all(times(12, i => caller(peers[i % 3]!.db, i))))
    // Each peer then releases its outcomes, with one empty write (WRITE11).
    expect(writes).toBe(12 * 3 * 8 + peers.length)
    expect(new Set(sums)).toEqual(new Set(times(36, i => i + 1)))
    expect(leader.db.peek('once')?.value).toBe(37)
  },

  async 'a repetition on another peer returns the first sum while the key has it'() {
    const { cluster, peers } = await roomOf('repeated')
    const add = (i: number) => cluster.run(peers[i]!.db.add('n', 5, { idempotencyKey: 'once' }))
    const first = await add(0)
    expect([first.value, await add(1)]).toEqual([5, first])
    await cluster.run(peers[0]!.db.add('n', 1))
    expect([await add(0), await add(2)]).toStrictEqual([first, { version: first.version }])
  },

  async 'ADD7: additions go on after a write whose failure the leader could not foresee'() {
    const { cluster, leader, writesOf } = await roomOf('unforeseen')
    const { db } = leader
    const stale = await cluster.run(db.begin())
    await cluster.run(stale.scan({ prefix: 'row' }).toArray())
    await cluster.run(db.put(['row', 1], 1))
    // Unlike `db.add`, a transaction does not wait until the leader is sure (SEQ3).
    const adding = await cluster.run(Promise.all(times(100, () => db.begin())))
    await cluster.run(Promise.all(adding.map(tx => tx.get('open'))))
    stale.add('n', 1000)
    const calls: Promise<unknown>[] = [codeOf(stale.commit())]
    // The log of the leader is never without an addition that is not applied.
    const writes = await writesOf(async () => {
      for (let i = 0; i < 100; i++) {
        await sleepIn(cluster, 5)
        adding[i]!.add('n', 1)
        calls.push(adding[i]!.commit())
      }
      await Promise.all(calls)
    })
    expect([await calls[0], db.peek('n')?.value]).toEqual(['CONFLICT', 100])
    expect(writes).toBeGreaterThan(101)
    expect(writes).toBeLessThan(130)
  },

  async 'WRITE6: a later write does not overtake an addition that is repeated'() {
    const { cluster, followers } = await roomOf('overtaken')
    const { db } = followers[0]!
    const stale = await cluster.run(db.begin())
    await cluster.run(stale.scan({ prefix: 'row' }).toArray())
    await cluster.run(db.put(['row', 1], 1))
    stale.add('n', 1000)
    const failing = codeOf(stale.commit())
    await cluster.advance(5)
    const calls = [
      db.add('n', 1),
      db.batch([
        { type: 'add', key: 'n', delta: 1 },
        { type: 'put', key: 'note', value: 'first' },
      ]),
      db.put('note', 'second'),
      db.put('n', 10),
      db.add('n', 5),
    ]
    const versions = (await cluster.run(Promise.all(calls))).map(({ version }) => version)
    expect([await failing, await cluster.run(db.getMany(['n', 'note']))]).toEqual(['CONFLICT', [15, 'second']])
    expect(versions).toEqual(versions.toSorted())
  },

  async 'ADD5: a leader that is cut off refuses nothing by its outdated number'() {
    const { cluster, leader, followers } = await roomOf('deposed')
    cluster.isolate(leader.name)
    const taking = codeOf(leader.db.add('n', -1, { min: 0, timeoutMs: 60_000 }))
    await cluster.advance(4000)
    await cluster.run(followers[0]!.db.add('n', 1))
    cluster.heal()
    expect(['done', 'NO_QUORUM']).toContain(await cluster.run(taking))
  },

  async 'ADD5: a number that an undecided transaction writes refuses nothing'() {
    const { cluster, leader, followers } = await roomOf('undecided')
    const { db } = followers[0]!
    for (const peer of [leader, ...followers]) await cluster.run(peer.db.space('home').put('open', true))
    // Unlike `db.add`, a transaction enters the log while the number is locked.
    const taking = await cluster.run(leader.db.begin())
    await cluster.run(taking.get('open'))
    taking.add('n', -1, { min: 0 })
    const delivery = db.space('home').transaction(tx => {
      tx.put('delivered', 1)
      tx.in(db).add('n', 2)
    })
    // The number's space cannot know whether the home has committed already.
    for (let ms = 0; ms < 1000 && insideOf(leader)!.clients.calm !== undefined; ms++) await cluster.advance(1)
    await cluster.run(Promise.all([leader.db.add('n', -1, { min: 0 }), taking.commit(), delivery]))
    expect(await cluster.run(db.get('n'))).toBe(0)
  },

  async 'ADD10: transactions across spaces take turns, keep bounds, and can be repeated'() {
    const { cluster, peers, leader } = await roomOf('across')
    const sell = (db: Database, idempotencyKey: string): Promise<string> => {
      const work = (tx: Transaction): void => {
        tx.in(db.space('depot')).add('stock', -1, { min: 0 })
        tx.add('sold', 1)
      }
      return codeOf(db.transaction(work, { idempotencyKey, retries: 0 }))
    }
    const { db } = leader
    await cluster.run(db.space('depot').add('stock', 6))
    const codes = await cluster.run(Promise.all(times(9, i => sell(peers[i % 3]!.db, `sale ${i}`))))
    expect(codes.toSorted()).toEqual([...times(3, () => 'BOUND'), ...times(6, () => 'done')])
    expect(await cluster.run(sell(db, `sale ${codes.indexOf('done')}`))).toBe('done')
    expect(await cluster.run(Promise.all([db.get('sold'), db.space('depot').get('stock')]))).toEqual([6, 0])

    // The delta follows from a read in the home that is outdated at the commit.
    let runs = 0
    const work = async (tx: Transaction): Promise<void> => {
      const sold = (await tx.get<number>('sold'))!
      if (runs++ === 0) await db.put('sold', 0)
      tx.in(db.space('depot')).add('stock', -sold, { min: 0 })
    }
    expect([await cluster.run(codeOf(db.transaction(work))), runs]).toEqual(['done', 2])
  },

  async 'a prepared transaction holds its number, and a pessimistic one locks it'() {
    const { cluster, leader, followers } = await roomOf('prepared')
    const { db } = followers[0]!
    await cluster.run(async () => {
      for (const space of [db, db.space('depot')]) {
        await space.put('n', 1)
        const prepare = async (delta: number) => {
          const tx = await db.begin()
          tx.in(space).add('n', delta, { min: 0 })
          return tx.prepare()
        }
        expect(await codeOf(prepare(-2))).toBe('BOUND')
        const { id } = await prepare(-1)
        expect([await space.get('n'), await codeOf(space.add('n', -1, { min: 0 }))]).toEqual([1, 'CONFLICT'])
        expect(await db.prepared.list()).toMatchObject([{ id, keys: 1 }])
        await leader.db.prepared.commit(id)
        expect((await space.add('n', 5)).value).toBe(5)
      }
      const holder = await leader.db.begin()
      const found = await holder.get<number>('n', { forUpdate: true })
      const waiting = db.transaction(tx => tx.add('n', 1), { locking: 'pessimistic', retries: 0 })
      await sleepIn(cluster, 500)
      holder.put('n', found! * 10)
      await Promise.all([holder.commit(), waiting])
      expect(await db.get('n')).toBe(51)
    })
  },

  async 'ADD8: writes keep their order while the leader reads numbers from its encrypted disk'() {
    const cluster = simulate('cold')
    const encryptionKey = await crypto.subtle.importKey('raw', new Uint8Array(32), 'HKDF', false, ['deriveBits'])
    const peer = cluster.peer('alone', { cacheBytes: 1024 * 1024, encryptionKey })
    await peer.prepared
    const filler = 'x'.repeat(900)
    const rows = times(300, i => [
      { type: 'put' as const, key: [i, 'n'], value: i },
      { type: 'put' as const, key: [i, 'text'], value: filler },
    ])
    await cluster.run((await peer.open()).batch(rows.flat()))
    await peer.close()
    const db = await peer.open()
    await cluster.run(db.put('open', true))
    // No other rule keeps a transaction behind an addition.
    const tx = await cluster.run(db.begin())
    await cluster.run(tx.get('open'))
    tx.put([40, 'text'], 'last')
    expect(db.peek([40, 'n'])).toBeUndefined()
    const [first, second] = await cluster.run(Promise.all([db.add([40, 'n'], 1), tx.commit()]))
    expect(first.version < second.version).toBe(true)
    expect(db.peek([150, 'n'])).toBeUndefined()
    // Both puts wait in the leader, behind the additions.
    const calls = [db.add([150, 'n'], 1), addAll(db), db.put('later', true), db.put([150, 'n'], 0)] as const
    const [added, ...later] = await cluster.run(Promise.all(calls))
    const versions = [added, ...later].map(({ version }) => version)
    expect(versions).toEqual(versions.toSorted())
    expect([added.value, await cluster.run(db.getMany([0, 150, 299].map(i => [i, 'n'])))]).toEqual([151, [1, 0, 300]])
  },

  async 'ADD11, ADD12: guests add to what they may read, and rules see each put that is committed'() {
    const { cluster, leader, followers } = await roomOf('guests')
    const seen = new Set<string>()
    const allow: WriteRule['allow'] = (_, { type, value }) => {
      seen.add(`${type} ${value}`)
      return (value as number) <= 8
    }
    const rules = defineRules({
      ...strict,
      version: 1,
      read: () => [['open']],
      write: { open: { prefix: ['open'], allow }, closed: { prefix: ['closed'], allow: () => true } },
      calls: { take: { args: null, run: tx => tx.add(['closed', 'n'], -1, { min: 0 }) } },
    })
    const world = new GuestWorld(cluster, 'additions')
    for (const peer of followers) await cluster.run(world.serve(peer, rules))
    const guests = await cluster.run(Promise.all(times(10, () => world.guest())))
    const key = ['open', 'n']
    // A member adds in between, and takes no lock.
    const adding = guests.map(({ db }) =>
      db.add(key, 1).then(
        ({ value }) => value,
        ({ code }) => code,
      ),
    )
    await cluster.advance(300)
    const own = await cluster.run(leader.db.add(key, 1))
    const results = await cluster.run(Promise.all(adding))
    expect([own.value, ...results].sort()).toEqual([1, 2, 3, 4, 5, 6, 7, 8, ...times(3, () => 'FORBIDDEN')])
    for (const sum of results) expect(seen).toContain(`put ${sum === 'FORBIDDEN' ? 9 : sum}`)

    const { db } = guests[0]!
    await cluster.run(leader.db.put(['closed', 'n'], 1))
    const closed = [db.add(['closed', 'n'], 1), db.add(['closed', 'n'], -2, { min: 0 })]
    expect(await cluster.run(Promise.all(closed.map(codeOf)))).toEqual(['FORBIDDEN', 'FORBIDDEN'])
    const calls = times(2, () => codeOf(db.call['take']!()))
    expect([await cluster.run(Promise.all(calls)), world.reports]).toEqual([['done', 'BOUND'], []])
  },

  async 'ADD12: unless a rule looks at the sum, guests and members add while others never pause'() {
    const { cluster, leader, followers } = await roomOf('busy number')
    const rules = defineRules({
      ...strict,
      version: 1,
      access: async ({ id }, read) => (await read.get<'member'>(['access', id])) ?? 'guest',
      read: () => [['likes'], ['capped'], ['counted']],
      write: {
        likes: { prefix: ['likes'], allow: (_, { type }) => type === 'put' },
        counted: { prefix: ['counted'], allow: async (_, { key }, read) => (await read.get(key)) !== 3 },
        capped: {
          prefix: ['capped'],
          wholeWrite: true,
          allow: async (_, { key }, read) => (await read.after<number>(key))! <= 3,
        },
      },
      members: { write: 'allow' },
    })
    const world = new GuestWorld(cluster, 'busy number')
    await cluster.run(world.serve(followers[0]!, rules))
    const [member, ...guests] = await cluster.run(Promise.all(times(7, () => world.guest())))
    await cluster.run(leader.db.put(['access', member!.id], 'member'))
    await cluster.advance(3000)
    const own: Promise<{ readonly value?: number }>[] = []
    let isOver = false
    const addOn = (): void => {
      own.push(leader.db.add('likes', 1))
      void leader.db.add('unruled', 1)
      if (!isOver) cluster.world.after(20, 'the next call', addOn)
    }
    addOn()
    const added = await cluster.run(Promise.all(guests.map(({ db }) => db.add('likes', 1))))
    await cluster.run(member!.db.add('unruled', 1, { min: 0 }))
    isOver = true
    await cluster.advance(100)
    const sums = [...added, ...(await cluster.run(Promise.all(own)))].map(({ value }) => value)
    expect(new Set(sums)).toEqual(new Set(times(sums.length, i => i + 1)))

    for (const key of ['capped', 'counted']) {
      const codes = await cluster.run(Promise.all(guests.map(({ db }) => codeOf(db.add(key, 1)))))
      expect(codes.sort()).toEqual([...times(3, () => 'FORBIDDEN'), ...times(3, () => 'done')])
    }
  },

  async 'jobs add once each, and one that crosses a bound is tried again'() {
    const cluster = simulate('jobs')
    const jobs = { take: (tx: Transaction) => tx.add('stock', -1, { min: 0 }) }
    const { db } = (await cluster.peers(3, { jobs }))[0]!
    await cluster.run(db.put('stock', 11))
    await cluster.run(db.transaction(tx => times(12, () => tx.schedule('take'))))
    await cluster.advance(2000)
    expect(await cluster.run(db.timers.list())).toMatchObject([{ error: expect.stringContaining('min of 0') }])
    expect((await cluster.run(db.add('stock', 3))).value).toBe(3)
    await cluster.advance(10_000)
    expect(await cluster.run(Promise.all([db.get('stock'), db.timers.list()]))).toEqual([2, []])
  },

  async 'the preview of a draft shows its addition, unless a bound refuses it'() {
    const cluster = simulate('preview')
    const mutators = { take: (tx: Transaction, count: number) => tx.add('n', -count, { min: 0 }) }
    const [one, other] = await cluster.peers(3, { mutators })
    await cluster.run(one!.db.add('n', 5))
    const stock = one!.db.live(['n'], state => state.get('n'))
    stock.subscribe(() => {})
    cluster.isolate(one!.name)
    await cluster.advance(10_000)
    const drafts = [3, 3, 1].map(count => codeOf(one!.db.mutate.take(count).committed))
    await cluster.advance(1000)
    expect(stock.current).toBe(1)
    await cluster.run(other!.db.add('n', -3))
    cluster.heal()
    expect(await cluster.run(Promise.all(drafts))).toEqual(['REFUSED', 'REFUSED', 'done'])
  },
}

const addAll = (db: Database) => db.batch(times(300, i => ({ type: 'add', key: [i, 'n'], delta: 1 })))

const bounds = { min: 0, max: 12 }

/**
 * Callers change bounded numbers while peers are killed and cut off. Each change has a receipt in
 * the same commit, and in the space of its number. So the receipts tell what was committed, and in
 * which order.
 */
export async function stockUnderFaults(seed: number): Promise<Readonly<Record<string, number>>> {
  const random = seededRandom(`additions ${seed}`)
  const cluster = simulate(seed, { network: { delayMsMin: 2, delayMsMax: 30 } })
  // With few bytes between checkpoints, a peer that was away gets its answers from a snapshot.
  const peers = await cluster.peers(3, { checkpointBytes: 4096 })
  await cluster.run(peers[0]!.db.space('depot').put('stock', 0))
  const outcomes = new Map<number, string>()
  const counted: { readonly value?: number; readonly version: string }[] = []
  let counts = 0
  let isOver = false

  const change = async (db: Database, id: number): Promise<unknown> => {
    const delta = random.pick([-5, -2, -1, 1, 2, 5])
    const [key, receipt] = ['stock', ['receipt', id]]
    const write = (tx: Transaction): void => {
      tx.add(key, delta, bounds)
      tx.put(receipt, delta)
    }
    switch (random.below(5)) {
      case 0:
        return db.transaction(
          async tx => {
            await tx.scan({ prefix: 'receipt' }, { limit: 1, reverse: true }).toArray()
            write(tx)
          },
          { retries: 2 },
        )
      case 1:
        return db.transaction(tx => {
          write(tx.in(db.space('depot')))
          tx.add('moved', delta)
          tx.put(['moved', id], delta)
        })
      case 2:
        return db.space('depot').transaction(write, { idempotencyKey: `change ${id}` })
      default:
        counts++
        db.add('count', 1).then(added => counted.push(added), Boolean)
        return db.batch([
          { type: 'add', key, delta, ...bounds },
          { type: 'put', key: receipt, value: delta },
        ])
    }
  }
  const call = (): void => {
    if (isOver) return
    cluster.world.after(random.below(60), 'the next calls', call)
    for (let left = 1 + random.below(3); left > 0; left--) {
      const id = outcomes.size
      outcomes.set(id, 'unknown')
      new Promise(resolve => resolve(change(random.pick(peers).db, id))).then(
        () => outcomes.set(id, 'done'),
        (error: HarmonyError) => outcomes.set(id, error.maybeCommitted ? 'unknown' : error.code),
      )
    }
  }
  for (let round = 0; round < 4; round++) {
    isOver = false
    call()
    await cluster.advance(600)
    const leader = peers.find(({ db }) => db.cluster.status().role === 'leader')
    const victim = (random.chance(0.7) && leader) || random.pick(peers)
    if (round % 2 === 0) victim.crash(random.pick(['lost', 'kept'] as const))
    else cluster.isolate(victim.name)
    await cluster.advance(200)
    isOver = true
    await cluster.advance(random.pick([100, 1500, 4000]))
    cluster.heal()
    if (round % 2 === 0) await victim.open().then(() => victim.join())
    await cluster.advance(2000)
  }
  await cluster.advance(30_000)

  const { db } = peers[0]!
  const committed = new Set<unknown>()
  const audit = async (space: KeySpace): Promise<void> => {
    const receipts = await space.scan<number>({ prefix: 'receipt' }).toArray()
    let stock = 0
    for (const { key, value } of receipts.sort((a, b) => (a.version < b.version ? -1 : 1))) {
      committed.add(key[1])
      stock += value
      expect(stock >= bounds.min && stock <= bounds.max, `the stock was ${stock}`).toBe(true)
    }
    expect(await space.get('stock')).toBe(stock)
  }
  await cluster.run(Promise.all([audit(db), audit(db.space('depot'))]))
  const moves = await cluster.run(db.scan<number>({ start: 'moved', end: 'moved!' }).toArray())
  const [moved, ...deltas] = moves.map(({ value }) => value)
  expect(deltas.reduce((sum, delta) => sum + delta, 0)).toBe(moved ?? 0)
  const tally: Record<string, number> = {}
  for (const [id, outcome] of outcomes) {
    tally[outcome] = (tally[outcome] ?? 0) + 1
    if (outcome !== 'unknown') expect(committed.has(id), `call ${id}: ${outcome}`).toBe(outcome === 'done')
  }
  const sums = counted.sort((a, b) => (a.version < b.version ? -1 : 1)).flatMap(({ value }) => value ?? [])
  expect(sums).toEqual([...new Set(sums)].sort((a, b) => a - b))
  const count = (await cluster.run(db.get<number>('count')))!
  expect([count >= counted.length, count >= sums.at(-1)!, count <= counts]).toEqual([true, true, true])
  return tally
}
