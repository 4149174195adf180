/** The app of the model test, and an older version of it that declares no indexes and no totals. */
import { z } from 'zod'
import type { Database, Document, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { OpenedApp } from '../ways/app.ts'

const person = {
  schema: z.object({ id: z.string(), team: z.string(), mail: z.string().optional() }),
  key: 'id',
} as const
const post = {
  schema: z.object({
    id: z.string(),
    owner: z.string(),
    state: z.string(),
    rank: z.number().optional(),
    title: z.string(),
    body: z.string().optional(),
    tags: z.array(z.string()),
    author: z.string().optional(),
    amount: z.number(),
  }),
  key: 'id',
  references: { author: 'people' },
} as const

export const olderCollections = { people: collection(person), posts: collection(post) }

export const postsInStateMax = 3

export const collections = {
  people: collection({ ...person, indexes: { byTeam: ['team'], byMail: { on: ['mail'], unique: true, fold: true } } }),
  posts: collection({
    ...post,
    indexes: {
      text: { words: ['title', 'body'] },
      ownText: { on: ['owner'], words: ['title', 'tags'] },
      byState: ['owner', 'state', 'rank'],
      byTag: ['owner', 'tags', 'rank'],
      byTitle: { on: ['owner', 'title'], fold: true },
    },
    totals: {
      inState: { by: ['owner', 'state'], max: postsInStateMax },
      balance: { by: ['owner'], sum: 'amount', min: 0 },
      tagged: { by: ['owner', 'tags'], sum: 'amount' },
    },
  }),
}

export type Person = Document<typeof collections.people>
export type Post = Document<typeof collections.posts>

/** A write of one document, as data. */
export type Change = { readonly collection: 'people' | 'posts'; readonly id: string } & (
  | { readonly kind: 'put' | 'update'; readonly fields: Partial<Person & Post> }
  | { readonly kind: 'delete' }
)

interface Writer {
  put(document: never): Promise<unknown>
  update(id: string, fields: never): Promise<unknown>
  delete(id: string): Promise<unknown>
}

export function write(into: Readonly<Record<Change['collection'], Writer>>, change: Change): Promise<unknown> {
  const { collection, id } = change
  if (change.kind === 'delete') return into[collection].delete(id)
  if (change.kind === 'update') return into[collection].update(id, change.fields as never)
  return into[collection].put({ ...change.fields, id } as never)
}

const mutators = {
  add: async (tx: Transaction<typeof collections>, change: Change) => void (await write(tx.collections, change)),
}

export type App = Database<typeof collections, { add: Change }>

const own = ['me']

const scope = {
  people: { byTeam: ['us'] },
  posts: { ownText: own, byState: own, byTag: own, byTitle: own },
}

export const postsApp = { collections, mutators, scopes: [scope] } as unknown as OpenedApp
