/**
 * A fifth application, as its author wrote it for release 0.7: a market with upserts, declared
 * steps and strict rules. Version 2 renames and converts, and version 3 derives and drops.
 */
import { z } from 'zod'
import type * as node from '../../platform/node/entry.ts'

export type MarketBuild = Pick<
  typeof node,
  'collection' | 'renameField' | 'convertField' | 'deriveFields' | 'dropField' | 'keepMutators'
>

const first = z.object({
  id: z.string(),
  title: z.string().trim(),
  price: z.number().default(1),
  place: z.string().trim().default('Porto, Portugal'),
  views: z.number().default(0),
  sold: z.boolean().default(false),
  remark: z.string().optional(),
})
const second = first.omit({ title: true }).extend({ name: z.string().trim(), price: z.int().default(100) })
const third = second.omit({ remark: true }).extend({ city: z.string().default('') })
const schemas = { 1: first, 2: second, 3: third }

export type Version = keyof typeof schemas

type Schema<V extends Version> = (typeof schemas)[V]
type Items<V extends Version> = {
  items: node.CollectionDefinition<
    z.output<Schema<V>>,
    z.input<Schema<V>>,
    string,
    { index?: 'price' },
    unknown,
    unknown,
    'id'
  >
}
type Tx = node.Transaction<Items<Version>>

export type Market<V extends Version> = node.Database<Items<V>, { sell: string; setPrice: [string, number] }>

const mutators = {
  sell: async (tx: Tx, id: string) => void (await tx.collections.items.update(id, { sold: true })),
  /** Takes euros in version 1, and cents later. So version 2 does not keep it. */
  setPrice: async (tx: Tx, [id, price]: [string, number]) => void (await tx.collections.items.update(id, { price })),
}

export function marketOf(build: MarketBuild, version: Version) {
  const { collection, renameField, convertField, deriveFields, dropField, keepMutators } = build
  const steps = {
    2: [
      renameField('title', 'name'),
      convertField('price', (euros: number) => Math.round(euros * 100)),
      keepMutators('sell'),
    ],
    3: [
      deriveFields(['place'], ['city'], ({ place }: { place: string }) => ({ city: place.split(', ')[0] })),
      dropField('remark'),
      keepMutators('sell', 'setPrice'),
    ],
  }
  const migrations = Object.fromEntries(Object.entries(steps).slice(0, version - 1))
  const items = collection({ schema: schemas[version], key: 'id', indexes: { price: ['price'] }, migrations })
  return { collections: { items }, mutators }
}

export const marketRules = (build: MarketBuild, version: Version): node.Rules => ({
  version,
  strict: true,
  collections: marketOf(build, version).collections,
  claims: z.object({ role: z.enum(['guest', 'member']), email: z.email().optional() }),
  authenticate: async sub => ({
    sub,
    claims: { role: sub.endsWith('guest') ? 'guest' : 'member', email: null },
    expiresMs: Date.now() + 3_600_000,
  }),
  access: who => (who.claims['role'] === 'guest' ? 'guest' : 'member'),
  members: { write: 'deny' },
  read: () => [{ items: true }],
  write: { items: { collection: 'items', allow: (_, { key }) => key[0] !== 'closed' } },
  calls: {
    sell: { args: z.string(), run: mutators.sell },
    setPrice: { args: z.tuple([z.string(), z.number()]), run: mutators.setPrice },
  } as NonNullable<node.Rules['calls']>,
})
