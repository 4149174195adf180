/**
 * An application as its author wrote it for release 0.11: a kiosk that gives each sale an
 * idempotency key, so that it can repeat the sale after a restart. It runs alone, at a host, and
 * over guest links.
 */
import { z } from 'zod'
import type * as node from '../../platform/node/entry.ts'
import { collection } from '../../src/app/collections/define.ts'

const schema = z.object({ id: z.string().default(() => crypto.randomUUID()), buyer: z.string() })

const collections = { orders: collection({ schema, key: 'id' }) }

/** Shows who has called, and each call that takes effect twice. */
async function sign(tx: Pick<node.Transaction, 'get' | 'put' | 'who'>, page: string): Promise<number> {
  const names = [...((await tx.get<string[]>(['book', page])) ?? []), tx.who.id]
  tx.put(['book', page], names)
  return names.length
}

export const kiosk = { collections, mutators: { sign }, jobs: undefined, actions: undefined }

export type Kiosk = node.Database<typeof collections, { sign: string }>

export const linkRules: node.Rules = {
  version: 1,
  strict: true,
  visitors: true,
  collections,
  claims: z.object({ role: z.string().optional() }),
  access: 'guest',
  read: () => [['status'], ['sold'], ['book'], { orders: true }],
  write: {
    status: { prefix: ['status'], allow: () => true },
    sold: { prefix: ['sold'], allow: () => true },
    orders: { collection: 'orders', allow: () => true },
  },
  calls: {
    sign: { args: z.string(), run: sign },
    claims: { args: null, run: (tx: Pick<node.Transaction, 'who'>) => ({ ...tx.who.claims }) },
  },
}

/** A token is the name of its user. */
export const hostRules: node.Rules = {
  ...linkRules,
  authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
}

/** The calls of one sale. Their keys follow from `sale`. Only a guest has `db.call`. */
export function callsOfSale(db: Kiosk, buyer: string, sale: string): (() => Promise<unknown>)[] {
  const keyed = (step: string) => ({ idempotencyKey: `${sale} ${step}` })
  const count = async (tx: Pick<node.Transaction, 'get' | 'put'>) =>
    tx.put(['sold', buyer], ((await tx.get<number>(['sold', buyer])) ?? 0) + 1)
  return [
    () => db.put(['status', buyer], 'ordered', keyed('put')),
    () => db.transaction(count, keyed('transaction')),
    () => db.collections.orders.insert({ buyer }, keyed('insert')),
    ...(buyer === peerBuyer ? [] : [() => db.call['sign']!(buyer, keyed('call'))]),
  ]
}

/** The buyer at a database that is no guest. */
export const peerBuyer = 'peer'

export const storedSale = 'first sale'

/** Makes the stored sale. The last write has no key, so a put that is applied again undoes it. */
export async function sell(db: Kiosk, buyer: string): Promise<void> {
  for (const call of callsOfSale(db, buyer, storedSale)) await call()
  await db.put(['status', buyer], 'served')
}
