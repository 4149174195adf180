/** What one arrival of a load does: one call, or several that nothing awaits in between. */
import type { Database, Transaction, TransactionOptions } from '../../../../src/index.ts'

/**
 * Returns its calls by their kinds.
 * @param n The number of the arrival.
 * @param pick Draws an integer below a limit.
 * @param others For calls that other peers make meanwhile.
 */
type Work = (
  db: Database,
  n: number,
  pick: (below: number) => number,
  others: Record<'follower' | 'learner', Database>,
) => Record<string, Promise<unknown>>

const items = 20

async function increment(tx: Transaction, key: string | [string, number]): Promise<void> {
  tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1)
}

/** Locks one counter of the store from its prepare to its decision. */
const order = (db: Database, n: number, item: number) =>
  db.transaction(tx => {
    tx.put(['order', n], item)
    tx.in(db.space('store')).add(['stock', item], -1)
  })

const hot = (db: Database, n: number, options?: TransactionOptions) =>
  db.transaction(async tx => {
    await increment(tx, 'total')
    tx.put(['order', n], true)
  }, options)

export const works = {
  puts: (db, n, pick) => ({ put: db.put(['stock', pick(items)], n) }),
  additions: (db, _, pick) => ({ add: db.add(['stock', pick(items)], 1) }),
  'hot key': (db, n) => ({ transaction: hot(db, n) }),
  'hot key with idempotency keys': (db, n) => ({ transaction: hot(db, n, { idempotencyKey: `order ${n}` }) }),
  'across spaces': (db, n, pick) => ({ order: order(db, n, pick(items)) }),

  'puts and additions': (db, n, pick) => ({
    add: db.add(['stock', pick(items)], 1),
    put: db.put(['stock', pick(items)], n),
  }),
  'hot key and additions': (db, n) => ({ transaction: hot(db, n), ...(n % 8 === 0 && { add: db.add('total', 1) }) }),
  'transactions and writes': (db, n, pick) => {
    const item = pick(items)
    return {
      transaction: db.transaction(tx => increment(tx, ['stock', item])),
      add: db.add(['stock', pick(items)], 1),
      put: db.put(['log', n], item),
    }
  },
  'across spaces and writes': (db, n, pick) => ({
    order: order(db, n, pick(items)),
    add: db.space('store').add(['stock', pick(items)], 1),
    put: db.space('store').put(['log', n], true),
  }),
  'few counters across spaces, and writes': (db, n, pick) => ({
    ...(n % 8 === 0 && { order: order(db, n, pick(2)) }),
    add: db.space('store').add(['stock', pick(2)], 1),
  }),
  // The follower's writes of the caller's item wait behind the locks of the learner.
  'across spaces beside other peers': (db, n, _, { follower, learner }) => ({
    order: order(db, n, 0),
    ...(n % 20 === 0 && { 'order of the learner': order(learner, -1 - n, 1) }),
    ...(n % 4 === 0 && {
      first: follower.space('store').add(['stock', 1], 1),
      second: follower.space('store').add(['stock', 0], 1),
    }),
  }),
  'across spaces with reads, and puts': (db, n, pick) => {
    const [store, item] = [db.space('store'), pick(2 * items)]
    return {
      order: db.transaction(async tx => {
        await increment(tx.in(store), ['stock', item])
        tx.put(['order', n], item)
      }),
      put: store.put(['stock', pick(2 * items)], n),
    }
  },
  'across spaces and additions at the home': (db, n, pick) => {
    const item = pick(items)
    return {
      order: db.transaction(tx => {
        tx.add('sold', 1)
        tx.in(db.space('store')).add(['stock', item], -1)
      }),
      add: db.add('sold', 1),
      put: db.put(['log', n], item),
    }
  },
  'across three spaces and additions': (db, n, pick) => {
    const [store, bank] = [db.space('store'), db.space('bank')]
    const [item, account] = [pick(2 * items), pick(2 * items)]
    return {
      order: db.transaction(tx => {
        tx.put(['order', n], item)
        tx.in(store).add(['stock', item], -1)
        tx.in(bank).add(['account', account], -1)
      }),
      restock: store.add(['stock', pick(2 * items)], 1),
      deposit: bank.add(['account', pick(2 * items)], 1),
    }
  },
  'across spaces, writes and audits': (db, n, pick) => {
    const store = db.space('store')
    const audit = async (tx: Transaction) => {
      await tx.scan({ prefix: ['order'] }, { limit: 1 }).toArray()
      await tx
        .in(store)
        .scan({ prefix: ['stock'] })
        .toArray()
    }
    return {
      order: order(db, n, pick(items)),
      add: store.add(['stock', pick(items)], 1),
      ...(n % 40 === 0 && { audit: db.transaction(audit) }),
    }
  },
  // Each space is the home of some transfers, and a participant in the others.
  'transfers both ways and additions': (db, n, pick) => {
    const [from, to] = n % 2 === 0 ? [db, db.space('bank')] : [db.space('bank'), db]
    const [payer, payee] = [pick(items), pick(items)]
    return {
      transfer: from.transaction(tx => {
        tx.add(['account', payer], -1)
        tx.in(to).add(['account', payee], 1)
      }),
      add: from.add(['account', pick(items)], 1),
    }
  },
} satisfies Record<string, Work>

export type WorkName = keyof typeof works
