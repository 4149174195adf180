/** Transactions across spaces on whole clusters. */
import { expect, test } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'

async function three(seed: string) {
  const cluster = simulate(seed)
  const peers = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  return { cluster, peers }
}

/** Writes the same number in these spaces, again and again. */
async function keepWriting(db: Database, spaces: readonly string[], isOver: () => boolean): Promise<void> {
  for (let i = 1; !isOver(); i++) {
    await db.transaction(async tx => {
      for (const name of spaces) tx.in(db.space(name)).put('n', i)
    })
  }
}

/** Books a seat in a room, which is another space. */
const book = (db: Database, who: string) =>
  db.transaction(async tx => {
    const room = tx.in(db.space(['room', 42]))
    const free = (await room.get<number>('free')) ?? 3
    if (free === 0) throw new Error('full')
    room.put('free', free - 1)
    tx.put(['seat', who], 42)
    return free - 1
  })

test('a transaction in two spaces takes effect in both, and every peer sees it', async () => {
  const { cluster, peers } = await three('both')
  expect(await cluster.run(book(peers[0].db, 'ada'))).toBe(2)
  expect(await cluster.run(book(peers[1].db, 'bob'))).toBe(1)
  for (const { db } of peers) {
    expect(await cluster.run(db.space(['room', 42]).get('free'))).toBe(1)
    expect(await cluster.run(db.get(['seat', 'ada']))).toBe(42)
  }
  expect(await cluster.run(book(peers[2].db, 'eve'))).toBe(0)
  await expect(cluster.run(book(peers[2].db, 'dan'))).rejects.toThrow('full')
  expect(await cluster.run(peers[0].db.get(['seat', 'dan']))).toBeUndefined()
})

test('a caller sees all parts of its own transaction at once, also in local reads', async () => {
  const { cluster, peers } = await three('own')
  for (const [i, { db }] of peers.entries()) {
    const run = async () => {
      const [one, two] = [db.space('one'), db.space('two')]
      await db.transaction(async tx => {
        for (const space of [one, two]) tx.in(space).put('n', i)
      })
      const local = { consistency: 'local' } as const
      return [await one.get('n', local), await two.get('n', local), (await two.scan({}, local).toArray()).length]
    }
    expect(await cluster.run(run())).toEqual([i, i, 1])
  }
})

test('competing transactions in two spaces neither lose updates nor get stuck', async () => {
  const { cluster, peers } = await three('compete')
  const add = (db: Database) =>
    db.transaction(
      async tx => {
        for (const name of ['a', 'b']) {
          const part = tx.in(db.space(name))
          part.put('n', ((await part.get<number>('n')) ?? 0) + 1)
        }
      },
      { retries: 1000, timeoutMs: 60_000 },
    )
  const runs = peers.flatMap(({ db }) => [add(db), add(db), add(db), add(db)])
  await cluster.run(Promise.all(runs), 120_000)
  for (const { db } of peers) {
    expect(await cluster.run(db.space('a').get('n'))).toBe(12)
    expect(await cluster.run(db.space('b').get('n'))).toBe(12)
  }
})

test('a transaction that only reads sees one moment, and succeeds although others write all the time', async () => {
  const { cluster, peers } = await three('read')
  const [one, two] = peers
  const spaces = ['a', 'b'] as const
  let isRead = false
  const seen: unknown[][] = []
  const read = async () => {
    for (let i = 0; i < 30; i++) {
      seen.push(
        await two.db.transaction(
          async tx => {
            const found: unknown[] = []
            for (const name of spaces) found.push(await tx.in(two.db.space(name)).get('n'))
            return found
          },
          { readOnly: i % 2 === 0, retries: 8 },
        ),
      )
    }
    isRead = true
  }
  await cluster.run(Promise.all([keepWriting(one.db, spaces, () => isRead), read()]), 120_000)
  for (const [a, b] of seen) expect(a).toBe(b)
  expect(new Set(seen.map(([a]) => a)).size).toBeGreaterThan(3)
})

test('what a function throws after it has read half of a transaction is not taken for its result', async () => {
  const { cluster, peers } = await three('half')
  const [{ db: one }, { db: two }] = peers
  const move = (from: string, to: string) =>
    one.transaction(async tx => {
      tx.in(one.space(from)).delete('token')
      tx.in(one.space(to)).put('token', 1)
    })
  await cluster.run(move('a', 'b'))
  const ends = [
    () => {
      throw new Error('lost')
    },
    (tx: Transaction) => tx.abort('lost'),
  ]
  for (const end of ends) {
    let attempts = 0
    const find = two.transaction(async tx => {
      const [a, b] = [tx.in(two.space('a')), tx.in(two.space('b'))]
      if ((await a.get('token')) !== undefined) return 'a'
      if (attempts++ === 0) await move('b', 'a')
      return (await b.get('token')) === undefined ? end(tx) : 'b'
    })
    expect([await cluster.run(find), attempts]).toEqual(['a', 1])
    await cluster.run(move('a', 'b'))
  }
})

test('what a function throws after it has written is its result, although others write all the time', async () => {
  const { cluster, peers } = await three('throws')
  const [one, two] = peers
  const spaces = ['a', 'b'] as const
  let isOver = false
  const compare = async () => {
    for (let i = 0; i < 10; i++) {
      const comparing = two.db.transaction(
        async tx => {
          tx.put('compared', i)
          const found: unknown[] = []
          for (const name of spaces) found.push(await tx.in(two.db.space(name)).get('n'))
          throw new Error(found[0] === found[1] ? 'equal' : 'different')
        },
        { retries: 8 },
      )
      await expect(comparing).rejects.toThrow(/^equal$/)
    }
    isOver = true
  }
  await cluster.run(Promise.all([keepWriting(one.db, spaces, () => isOver), compare()]), 120_000)
})

test('a transaction that only reads does not miss what moves to another space and back', async () => {
  const { cluster, peers } = await three('moves')
  const [one, two] = peers
  const move = (from: string, to: string) =>
    one.db.transaction(async tx => {
      tx.in(one.db.space(from)).delete('token')
      tx.in(one.db.space(to)).put('token', 1)
    })
  const found = (name: string) => two.db.space(name).get('token')
  await cluster.run(move('a', 'b'))
  await cluster.run(Promise.all([found('a'), found('b')]))
  const { spaces } = insideOf(two)!
  const { reads } = spaces.groupOf([...spaces.directory.spaces.byName.values()][0]!)!.clients
  const barrier = reads.barrier.bind(reads)
  /** The check of the first space takes longer, and the token moves in between. */
  const slowly: typeof barrier = (timeoutMs, done) => {
    reads.barrier = barrier
    const meanwhile = async () => {
      await found('b')
      await move('a', 'b')
      await found('a')
    }
    void meanwhile().then(() => barrier(timeoutMs, done))
  }
  let attempts = 0
  const read = two.db.transaction(async tx => {
    const [a, b] = [tx.in(two.db.space('a')), tx.in(two.db.space('b'))]
    const first = await a.get('token')
    if (attempts++ > 0) return [first, await b.get('token')]
    await move('b', 'a')
    const second = await b.get('token')
    reads.barrier = slowly
    return [first, second]
  })
  expect(await cluster.run(read)).toEqual([undefined, 1])
  expect(attempts).toBe(2)
})

test('pitfall 41: a space that is dropped in the middle leaves no transaction undecided', async () => {
  const { cluster, peers } = await three('drop')
  const [one, two] = peers
  const move = async () => {
    for (let i = 0; i < 40; i++) {
      await one.db
        .transaction(async tx => {
          const [a, b] = [tx.in(one.db.space('a')), tx.in(one.db.space('b'))]
          const n = ((await a.get<number>('n')) ?? 0) + 1
          a.put('n', n)
          b.put('n', n)
          tx.put('n', n)
        })
        .catch(error => expect(isHarmonyError(error)).toBe(true))
    }
  }
  const drop = async () => {
    for (let i = 0; i < 4; i++) await two.db.space(i % 2 === 0 ? 'a' : 'b').drop()
  }
  await cluster.run(Promise.all([move(), drop()]), 120_000)
  await cluster.advance(10_000)
  for (const peer of peers) expect(insideOf(peer)?.spaces.unfinished).toBe(0)
  await cluster.run(one.db.space('a').put('n', 1))
  expect(await cluster.run(two.db.space('a').get('n'))).toBe(1)
})
