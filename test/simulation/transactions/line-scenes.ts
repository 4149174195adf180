/** The line at a leader in this thread, for its test and for its mutations. */
import { expect, vi } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'
import { referableMax } from '../../../src/engine/cluster/clients/session-limits.ts'
import { createDatabase, type Database, type Transaction } from '../../../src/index.ts'
import { lentBytesMin } from '../../../src/kv/encoding/value-encode.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { sleep } from '../../support/waiting.ts'
import type { Scenes } from '../scenes.ts'
import { room } from '../tabs/shared-tabs-setup.ts'

type Fn<T> = (tx: Transaction) => T | Promise<T>

const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n + 1)

const increment =
  (key: string): Fn<number> =>
  async tx => {
    const count = ((await tx.get<number>(key)) ?? 0) + 1
    tx.put(key, count)
    return count
  }

/** Awaits the first step, and then runs the second. */
const both =
  <T>(first: Fn<unknown>, second: Fn<T>): Fn<T> =>
  async tx => {
    await first(tx)
    return second(tx)
  }

const readCold: Fn<unknown> = tx => tx.get('cold')

/** A handle whose keys are hot, over a peer whose answers a scene can delay. */
class HotHandle {
  readonly db: Database
  /** Another handle of the same peer. Neither knows the pending writes of the other. */
  readonly other: Database
  /** How often the functions of `run` have begun. */
  runs = 0
  /** How often the peer was asked for a snapshot. */
  snapshots = 0
  /** How often a timer of each length has fired. */
  readonly fired = new Map<number, number>()
  leads = true
  private readonly held: Partial<Record<'write' | 'snapshot', Promise<void>>> = {}

  constructor(core: LocalCore) {
    const delayed = <T>(verb: 'write' | 'snapshot', ask: () => T) => (this.held[verb]?.then(ask) ?? ask()) as T
    const after: Core['clock']['after'] = (ms, run, onClosed) => {
      const fire = (): void => {
        this.fired.set(ms, (this.fired.get(ms) ?? 0) + 1)
        run()
      }
      return core.clock.after(ms, fire, onClosed)
    }
    const { clock } = core
    const own: Partial<Core> = {
      clock: {
        now: () => clock.now(),
        wall: Date.now,
        soon: queueMicrotask,
        afterMicrotasks: clock.afterMicrotasks,
        after,
      },
      write: request => delayed('write', () => core.write(request)),
      snapshot: options => {
        this.snapshots++
        return delayed('snapshot', () => core.snapshot(options))
      },
      leadsHere: () => this.leads,
    }
    const random = { fill: (bytes: Uint8Array) => void bytes.fill(7) }
    this.db = createDatabase(Object.create(core, Object.getOwnPropertyDescriptors(own)), undefined, { random })
    this.other = createDatabase(core)
  }

  run<T>(fn: Fn<T>, options?: Parameters<Database['transaction']>[1]): Promise<T> {
    return this.db.transaction(tx => {
      this.runs++
      return fn(tx)
    }, options)
  }

  /** The calls of this verb from now on wait. Returns what lets them, and all later ones, go on. */
  hold(verb: 'write' | 'snapshot'): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.held[verb] = promise
    return () => {
      this.pass(verb)
      resolve()
    }
  }

  /** Later calls pass, and those that wait go on waiting. */
  pass(verb: 'write' | 'snapshot'): void {
    delete this.held[verb]
  }
}

async function withHandle(scene: (handle: HotHandle) => Promise<void>): Promise<void> {
  // Without turns of the event loop, a scene takes the same steps on a slow machine.
  const handle = new HotHandle(await openLoneCore({ nextTurn: queueMicrotask }))
  try {
    // The second round has no conflicts, so that the line runs without turns.
    for (const count of [8, 200]) await Promise.all(upTo(count).map(() => handle.db.transaction(increment('warm'))))
    handle.snapshots = 0
    await scene(handle)
  } finally {
    await handle.other.close()
  }
}

/** Moves 1 between two of the accounts `a`, `b` and `c`, whose sum is 0. */
const transfer =
  (from: string, to: string): Fn<void> =>
  async tx => {
    const [paying = 0, paid = 0] = await tx.getMany<number>([from, to])
    tx.put(from, paying - 1)
    tx.put(to, paid + 1)
  }

export const scenes: Scenes = {
  'LINE1 each function runs once, however it reads': () =>
    withHandle(async handle => {
      const ways: Fn<number>[] = [
        increment('n'),
        both(readCold, increment('n')),
        both(tx => Promise.all([tx.get('n'), tx.get('cold')]), increment('n')),
        both(tx => tx.getMany([...upTo(9), 'n']), increment('n')),
        both(tx => tx.put('first', 1), increment('n')),
      ]
      const patiently = (n: number) => (n % 7 === 0 ? { timeoutMs: Infinity } : undefined)
      const counts = await Promise.all(upTo(100).map(n => handle.run(ways[n % ways.length]!, patiently(n))))
      expect([counts.toSorted((a, b) => a - b), handle.runs]).toEqual([upTo(100), 100])
    }),

  'LINE1 a function starts at its call': () =>
    withHandle(async ({ db }) => {
      const order = { items: 1 }
      const calls = upTo(3).map(n => db.transaction(both(tx => tx.put(n, order), increment('n'))))
      order.items = 2
      await Promise.all(calls)
      expect(await db.getMany(upTo(3))).toEqual(upTo(3).map(() => ({ items: 1 })))
    }),

  'LINE1 a read is answered, although its function has failed meanwhile': () =>
    withHandle(async ({ db }) => {
      await db.put('name', 'Ada')
      const reads: Promise<unknown>[] = []
      const failing = (tx: Transaction): never => {
        reads.push(tx.get('name'))
        throw new Error('no')
      }
      const calls = upTo(4).map(n => db.transaction(n < 3 ? increment('n') : failing))
      expect((await Promise.allSettled(calls)).filter(({ status }) => status === 'rejected')).toHaveLength(2)
      expect(await Promise.all(reads)).toEqual(['Ada', 'Ada'])
      expect(db.status().snapshots.held).toBe(0)
    }),

  'LINE2 a head that waits for something else leaves at once': () =>
    withHandle(async handle => {
      const { promise: answer, resolve } = Promise.withResolvers<void>()
      const slow = upTo(5).map(() => handle.run(both(readCold, () => answer)))
      await handle.run(increment('n'))
      resolve()
      await Promise.all(slow)
      expect(handle.fired.get(20)).toBeUndefined()
    }),

  'LINE2 a head that waits for its read keeps its place for a while': () =>
    withHandle(async handle => {
      const go = handle.hold('snapshot')
      const calls = upTo(10).map(() => handle.run(increment('n')))
      await new Promise(setImmediate)
      const early = handle.snapshots - (handle.fired.get(20) ?? 0)
      go()
      await Promise.all(calls)
      expect(early).toBe(1)
    }),

  'LINE2 but not for ever': () =>
    withHandle(async handle => {
      const go = handle.hold('snapshot')
      const stuck = handle.run(increment('n'))
      handle.pass('snapshot')
      const next = await handle.run(increment('n'), { timeoutMs: 3000 }).catch(error => error)
      go()
      expect([await stuck, next]).toEqual([2, 1])
    }),

  'LINE2 all leave if the peer no longer leads': () =>
    withHandle(async handle => {
      const go = handle.hold('snapshot')
      const calls = upTo(50).map(() => handle.run(increment('n')))
      handle.leads = false
      await new Promise(setImmediate)
      const { snapshots } = handle
      go()
      expect([new Set(await Promise.all(calls)).size, snapshots]).toEqual([50, 50])
    }),

  'LINE3 each commit has its own version, and loses to an earlier write': () =>
    withHandle(async handle => {
      const { db, other } = handle
      const changes = db.watch<number>(['n'])
      const first = changes.next()
      const go = handle.hold('write')
      const calls = upTo(20).map(() => handle.run(increment('n')))
      await vi.waitUntil(() => handle.snapshots === 20, { interval: 1 })
      await other.put('n', 100)
      go()
      expect((await Promise.all(calls)).toSorted((a, b) => a - b)).toEqual(upTo(20).map(n => 100 + n))
      const versions = new Set([(await first).value!.version])
      while (versions.size < 21) versions.add((await changes.next()).value!.version)
      await changes.return!()
    }),

  'LINE4 a reader whose pending write fails gets the stored value, without a retry': () =>
    withHandle(async handle => {
      const { db, other } = handle
      const go = handle.hold('write')
      const seen: unknown[] = []
      const { retried } = db.status().transactions
      const writer = db.transaction(async tx =>
        (await tx.get('seat')) === undefined ? tx.put('seat', 'Ada') : 'taken',
      )
      const reader = db.transaction(async tx => seen[seen.push(await tx.get('seat')) - 1])
      await vi.waitUntil(() => seen.length === 1, { interval: 1 })
      await other.put('seat', 'Bob')
      go()
      expect([await writer, await reader, seen]).toEqual(['taken', 'Bob', ['Ada', 'Bob']])
      expect(db.status().transactions.retried - retried).toBe(1)
    }),

  'LINE4 so does a reader whose pending write takes longer than it has': () =>
    withHandle(async handle => {
      const { db, other } = handle
      await db.put('n', 5)
      // The reader's checks wait behind this write, whose Blob is never read in time.
      const { promise: bytes, resolve } = Promise.withResolvers<ArrayBuffer>()
      const blob = Object.assign(new Blob(['photo']), { arrayBuffer: () => bytes })
      const photo = db.put('photo', blob)
      const writer = db.transaction(increment('n'))
      const read = await db
        .transaction(tx => tx.get('n').finally(() => sleep(20)), { timeoutMs: 2000 })
        .finally(() => resolve(new ArrayBuffer(5)))
      await Promise.all([photo, writer])
      expect([read, await other.get('n')]).toEqual([5, 6])
    }),

  'LINE4 a reader that waits after its read still runs once': () =>
    withHandle(async handle => {
      const { db } = handle
      const { promise: work, resolve } = Promise.withResolvers<void>()
      const before = db.transaction(increment('n'))
      const report = handle.run(tx => tx.get('n').finally(() => work))
      await Promise.all([before, db.transaction(increment('n'))])
      resolve()
      expect([await report, handle.runs]).toEqual([1, 1])
    }),

  'LINE4 but what it reads after the wait is confirmed, too, however much has been committed': () =>
    withHandle(async handle => {
      const { db, other } = handle
      const { promise: work, resolve } = Promise.withResolvers<void>()
      const seen: unknown[] = []
      const before = db.transaction(both(increment('n'), increment('m')))
      const report = handle.run(async tx => {
        const n = await tx.get('n')
        await work
        return seen[seen.push([n, ...(await tx.getMany(['m', 'late']))]) - 1]
      })
      await Promise.all([before, ...upTo(3000).map(() => db.transaction(increment('warm'))), other.put('late', 1)])
      resolve()
      expect([await report, seen[0]]).toEqual([
        [1, 1, 1],
        [1, 1, undefined],
      ])
    }),

  'LINE5 a full chain that stands still holds up no reader for ever': () =>
    withHandle(async handle => {
      const go = handle.hold('write')
      const writers = Promise.all(upTo(referableMax).map(() => handle.run(increment('n'))))
      const read = await handle.db.transaction(readCold, { timeoutMs: 5000 }).catch(error => error)
      go()
      expect([await writers, read]).toEqual([upTo(referableMax), undefined])
    }),

  'LINE5 a burst that is longer than the chain runs once, too': () =>
    withHandle(async handle => {
      expect(await Promise.all(upTo(5000).map(() => handle.run(increment('n'))))).toEqual(upTo(5000))
      expect(handle.runs).toBe(5000)
    }),

  'LINE5 one retry causes no further ones': () =>
    withHandle(async handle => {
      // A call with a key keeps out of the line, so its first run loses.
      const options = (n: number) => (n === 5 ? { idempotencyKey: 'once' } : undefined)
      await Promise.all(upTo(500).map(n => handle.run(increment('n'), options(n))))
      expect(await handle.db.get('n')).toBe(500)
      expect(handle.runs).toBeLessThan(510)
    }),

  async 'the line starves no call that is slow, locks, or has a weaker level'() {
    const cluster = simulate('locks beside the line')
    const names = ['p0', 'p1', 'p2']
    const peers = names.map(name => cluster.peer(name))
    for (const peer of peers) {
      await peer.open()
      await peer.join(room)
    }
    for (const name of names) cluster.shape(name, { roundTripMs: 10 })
    await cluster.advance(4000)
    const { db } = peers.find(peer => peer.db.cluster.status().role === 'leader')!
    const slow: Fn<number> = tx => Promise.resolve(increment('n')(tx)).finally(() => sleepIn(cluster, 12))
    const others: (() => Promise<unknown>)[] = [
      () => db.transaction(slow, { retries: 3 }),
      () => db.transaction(increment('n'), { retries: 3, locking: 'pessimistic' }),
      () => db.transaction(increment('n'), { retries: 3, isolation: 'snapshot' }),
    ]
    // Several calls in each round trip, so that the key always has a pending commit.
    const calls: Promise<unknown>[] = []
    for (const step of upTo(700)) {
      const call = step % 200 === 0 ? others[step / 200 - 1]!() : db.transaction(increment('n'))
      calls.push(call.catch(error => error))
      await cluster.advance(3)
    }
    const counts = await cluster.run(Promise.all(calls))
    // Each count says how many calls have committed before this one.
    const overtaken = counts.filter((count, at) => !(Number(count) < at + 50))
    expect([overtaken, await cluster.run(db.get('n'))]).toEqual([[], 700])
  },

  'CHAIN3 a transaction on other keys may scan, lock and look at versions': () =>
    withHandle(async handle => {
      const ways: Fn<unknown>[] = [
        increment('n'),
        both(readCold, tx => tx.scan({ prefix: ['list'] }).toArray()),
        both(readCold, tx => tx.getEntry('cold')),
        both(readCold, tx => tx.get('cold', { forUpdate: true })),
      ]
      await Promise.all(upTo(40).map(n => handle.run(ways[n % ways.length]!)))
      expect(handle.runs).toBe(40)
    }),

  'CHAIN6 a run that scans after a pending write sees one state, and none of its steps fails': () =>
    withHandle(async handle => {
      const { db } = handle
      const seen: unknown[] = []
      const steps: Promise<unknown>[] = []
      const audit: Fn<unknown> = async tx => {
        const a = await tx.get('a')
        const [scan, entry] = [tx.scan({ start: 'b', end: 'c' }).toArray(), tx.getEntry('b')]
        steps.push(scan, entry, tx.in(db.space('other')).get('x'))
        await Promise.all(steps)
        seen.push([a, (await scan)[0]?.value, (await entry)?.value])
        return (await entry)?.version
      }
      const [, version] = await Promise.all([db.transaction(transfer('a', 'b')), db.transaction(audit)])
      expect([seen[0], version]).toEqual([[-1, 1, 1], (await db.getEntry('b'))?.version])
    }),

  'CHAIN6 so does one that locks, or meets a pending addition': () =>
    withHandle(async ({ db }) => {
      const sell = both(increment('orders'), tx => tx.add('sold', 1, { max: 5 }))
      const ways: Fn<unknown>[] = [
        tx => tx.get('sold'),
        tx => tx.get('sold', { forUpdate: true }),
        async tx => (await tx.scan({ start: 'sold', end: 'sole' }).toArray())[0]?.value,
      ]
      for (const [sold, way] of ways.entries()) {
        const seen: unknown[] = []
        const audit: Fn<void> = async tx => {
          const orders = await tx.get('orders')
          seen.push([orders, await Promise.resolve(way(tx)).catch(error => error)])
        }
        await Promise.all([db.transaction(sell), db.transaction(audit)])
        expect(seen[0]).toEqual([sold + 1, sold + 1])
      }
    }),

  'CHAIN4 a rejection without a reason is confirmed, too': () =>
    withHandle(async ({ db }) => {
      const refused = db.transaction(both(increment('orders'), tx => tx.add('stock', -1, { min: 0 })))
      const reader = db.transaction(async tx => ((await tx.get('orders')) === undefined ? 'none' : Promise.reject()))
      expect(await Promise.allSettled([refused, reader])).toMatchObject([{ status: 'rejected' }, { value: 'none' }])
    }),

  async 'LINE4 a slow reader gets the time of its first run back'() {
    const cluster = simulate('slow reader')
    const db = await cluster.peer('alone').open()
    await cluster.run(Promise.all(upTo(8).map(() => db.transaction(increment('n')))))
    let runs = 0
    const report: Fn<void> = async tx => {
      runs++
      await tx.get('n')
      await tx.getEntry('n')
      await sleepIn(cluster, 600)
    }
    await cluster.run(Promise.all([db.transaction(increment('n')), db.transaction(report, { timeoutMs: 1000 })]))
    expect(runs).toBe(2)
  },

  'CHAIN6 such a run commits nothing': () =>
    withHandle(async ({ db }) => {
      const copy: Fn<void> = async tx => {
        await tx.get('n')
        tx.put('copy', (await tx.getEntry('n'))!.version)
      }
      await Promise.all([db.transaction(increment('n')), db.transaction(copy)])
      expect(await db.get('copy')).toBe((await db.getEntry('n'))?.version)
    }),

  'CHAIN7 no pending put covers a later write that the snapshot has': () =>
    withHandle(async ({ db }) => {
      const seen: unknown[] = []
      // The first answer comes when all three writes are applied, and before the other two answers.
      const reading = db.put('first', 1).then(() => db.transaction(async tx => seen.push(await tx.getMany(['b', 'c']))))
      const later = [{ type: 'put', key: 'b', value: 0 } as const, { type: 'add', key: 'c', delta: 2 } as const]
      await Promise.all([reading, db.put('b', 1), db.batch(later)])
      expect(seen).not.toContainEqual([1, 2])
    }),

  'CHAIN7 a put that waits for a prepared transaction holds up no reader of its key': () =>
    withHandle(async handle => {
      const { db } = handle
      const held = await db.begin()
      held.put('seat', await held.get('price').then(() => 'Ada'))
      await held.prepare({ id: 'order' })
      const put = db.put('price', 11, { timeoutMs: Infinity })
      const copied = handle.run(async tx => tx.put('copy', (await tx.get('price')) ?? 10), { retries: 1 })
      const failure = await copied.catch(error => error)
      await Promise.all([db.prepared.commit('order'), put])
      expect([failure, handle.runs]).toEqual([undefined, 1])
    }),

  'CHAIN7 the head reads a pending put, batch or delete': () =>
    withHandle(async handle => {
      const { db } = handle
      const writes = [
        () => db.put('n', 10),
        () => db.batch([{ type: 'put', key: 'n', value: 20 }]),
        () => db.delete('n'),
      ]
      const counts: Promise<number>[] = []
      const written: Promise<unknown>[] = []
      for (const write of writes) {
        written.push(write())
        counts.push(handle.run(increment('n')))
        // The function has sent its commit by then, and the batch has not closed.
        for (let steps = 0; steps < 20; steps++) await undefined
      }
      await Promise.all(written)
      expect([await Promise.all(counts), handle.runs]).toEqual([[11, 21, 1], 3])
    }),

  'CHAIN7 but no value in a buffer that is used again': () =>
    withHandle(async ({ db }) => {
      const bytes = (fill: number) => new Uint8Array(lentBytesMin + 1).fill(fill)
      const first = db.put('file', bytes(1))
      const second = first.then(() => db.put('other file', bytes(2)))
      const seen: (number | undefined)[] = []
      await Promise.all([
        db.transaction(async tx => {
          await tx.get('cold')
          await second
          seen.push((await tx.get<Uint8Array>('file'))?.[0])
        }),
        first,
      ])
      expect(seen).toEqual([undefined])
    }),

  'CHAIN5 the head reads no pending write that is bound to lose': () =>
    withHandle(async handle => {
      const { db, other } = handle
      const go = handle.hold('write')
      const doomed = handle.run(transfer('a', 'b'))
      await sleep(0)
      await other.transaction(transfer('a', 'c'))
      const sums: number[] = []
      const audit = db.transaction(async tx => {
        const balances = await tx.getMany<number>(['a', 'b', 'c'])
        sums.push(balances.reduce((sum: number, balance = 0) => sum + balance, 0))
      })
      await vi.waitUntil(() => sums.length > 0, { interval: 1 }).finally(go)
      await Promise.all([doomed, audit])
      expect(sums).toEqual([0])
    }),

  'CHAIN5 nor one that does not fit what it has scanned': () =>
    withHandle(async handle => {
      const sums: number[] = []
      const audit: Fn<void> = async tx => {
        await tx.get('cold')
        const [entry] = await tx.scan<number>({ start: 'b', end: 'c' }).toArray()
        sums.push((entry?.value ?? 0) + ((await tx.get<number>('a')) ?? 0))
      }
      await Promise.all([handle.run(transfer('a', 'b')), handle.run(audit)])
      expect(sums).toEqual([0])
    }),
}
