/**
 * A second application, as its author wrote it for release 0.3: totals, words, Blobs, timers,
 * drafts of documents, and the rules of a host. Every build runs it, in Node and in browsers.
 */
import { z } from 'zod'
import type { Database, Transaction } from '../../src/api/types.ts'
import { collection } from '../../src/app/collections/define.ts'
import { convertField, keepMutators, renameField } from '../../src/app/collections/migrations/define.ts'
import type { Rules } from '../../src/hosting/sync/rules/rules.ts'

const fields = {
  id: z.string(),
  title: z.string(),
  list: z.string(),
  grams: z.number().default(1),
  isPrivate: z.boolean().default(false),
  photo: z.instanceof(Blob).optional(),
}

const layout = {
  key: 'id',
  indexes: { list: ['list'], text: { words: ['title'] }, title: { on: ['title'], unique: true, fold: true } },
  totals: { count: { by: ['list'], max: 4 }, weight: { by: ['list'], sum: 'grams' } },
} as const

const schema = z.object({ ...fields, price: z.number() })

export const collections = { cards: collection({ ...layout, schema }) }

/** The next version of the application converts a field. */
export const nextCollections = {
  cards: collection({
    ...layout,
    schema: z.object({ ...fields, cents: z.number() }),
    migrations: {
      2: [renameField('price', 'cents'), convertField('cents', (price: number) => price * 100), keepMutators('log')],
    },
  }),
}

const line = z.object({ list: z.string(), text: z.string() })

type Line = z.output<typeof line>

/** Shows the order of the calls, and each one that takes effect twice. */
async function log(tx: Pick<Transaction, 'get' | 'put'>, { list, text }: Line): Promise<number> {
  const lines = [...((await tx.get<string[]>(['log', list])) ?? []), text]
  tx.put(['log', list], lines)
  return lines.length
}

export const timerCode = {
  jobs: { log },
  actions: { mail: ({ list, text }: Line, { db }: { db: Pick<Database, 'put'> }) => db.put(['mailed', list], text) },
}

export const board = { collections, mutators: { log }, offline: true } as const

export type Board = Database<typeof collections, { log: Line }>

/**
 * A token is the name of its user. All but `guest` are members. The hosts of releases up to 0.10
 * have stored version 1, which lacked `strict`.
 */
export const rules: Rules = {
  version: 2,
  strict: true,
  visitors: true,
  collections,
  authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
  setUp: (tx, who) => tx.put('owner', who.id),
  access: who => (who.id === 'token:guest' ? 'guest' : 'member'),
  read: () => [['log'], { cards: true }],
  write: { cards: { collection: 'cards', allow: () => true } },
  members: { write: 'allow' },
  calls: { log: { args: line, run: log } },
  ...timerCode,
}

export const nextRules: Rules = { ...rules, version: 3, collections: nextCollections }
