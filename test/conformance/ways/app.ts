/** The app that the suite opens over every way in. Each of its queries fits a guest's rights. */

import { z } from 'zod'
import type { Database, Document, OpenTransaction, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { increment, patch } from '../../../src/app/collections/operators.ts'
import type { ReadScope } from '../../../src/hosting/sync/rules/rules.ts'

export const owner = 'me'

/** The keys of the one lock that a host's users may take. */
export const lockPrefix = ['harmonydb/locks', 'clock'] as const

const tasks = collection({
  schema: z.object({
    id: z.string(),
    owner: z.string(),
    rank: z.number(),
    title: z.string().default(''),
    slug: z.string().optional(),
    tags: z.array(z.string()).optional(),
    votes: z.record(z.string(), z.number()).optional(),
    players: z.record(z.string(), z.object({ lives: z.number().default(3) })).optional(),
    file: z.instanceof(Blob).optional(),
  }),
  key: 'id',
  indexes: { byOwner: ['owner', 'rank'], slug: { on: ['slug'], unique: true } },
})

const lines = collection({
  schema: z.object({ id: z.string(), owner: z.string(), sku: z.string(), count: z.number() }),
  key: 'id',
  indexes: { byOwner: ['owner'] },
  totals: { stock: { by: ['sku'], sum: 'count', min: 0, max: 10 }, owned: { by: ['owner'] } },
})

const people = collection({
  schema: z.object({ id: z.string(), team: z.string(), name: z.string() }),
  key: 'id',
  indexes: { byTeam: ['team'] },
})

const cards = collection({
  schema: z.object({ id: z.string(), board: z.string(), rank: z.number(), done: z.boolean(), author: z.string() }),
  key: 'id',
  indexes: { byBoard: ['board', 'rank'] },
  references: { author: 'people' },
})

const tickets = collection({
  schema: z.object({ id: z.string().default(() => crypto.randomUUID()), owner: z.string() }),
  key: 'id',
  indexes: { byOwner: ['owner'] },
})

export const collections = { tasks, lines, people, cards, tickets }
export type Task = Document<typeof tasks>
export type Line = Document<typeof lines>
export type AppTransaction = Transaction<typeof collections>

export const mine = { index: 'byOwner', eq: [owner] } as const

export const hitOf = (name: string) => ({ players: patch({ [name]: patch({ lives: increment(-1) }) }) })

export const mutators = {
  add: async (tx: AppTransaction, task: Task) => void (await tx.collections.tasks.insert(task)),
  addAll: async (tx: AppTransaction, tasks: Task[]) => void (await tx.collections.tasks.insertMany(tasks)),
  async append(tx: AppTransaction, { id, text }: { id: string; text: string }) {
    const task = await tx.collections.tasks.get(id)
    if (task === undefined) throw tx.abort('no such task')
    await tx.collections.tasks.update(id, { title: task.title + text })
  },
  async vote(tx: AppTransaction, { id, name }: { id: string; name: string }) {
    await tx.collections.tasks.update(id, { votes: patch({ [name]: increment(1) }) })
  },
  async sign(tx: AppTransaction, { id, name }: { id: string; name: string }) {
    await tx.collections.tasks.upsert(id, { owner, rank: 0, votes: patch({ [name]: increment(1) }) })
  },
  async hit(tx: AppTransaction, { id, name }: { id: string; name: string }) {
    await tx.collections.tasks.update(id, hitOf(name))
  },
  async edit(tx: AppTransaction, { id, ...fields }: { id: string; title?: string }) {
    await tx.collections.tasks.update(id, fields)
  },
  take: (tx: AppTransaction, count: number) => tx.add(['k', 'a'], -count, { min: 0 }),
  stock: async (tx: AppTransaction, line: Line) => void (await tx.collections.lines.insert(line)),
  async prune(tx: AppTransaction, rank: number) {
    await tx.collections.tasks.deleteMany({ ...mine, lt: rank })
    await tx.collections.tasks.updateMany(mine, { title: 'kept' })
  },
  async countCards(tx: AppTransaction, field: string) {
    const count = await tx.collections.cards.count({ index: 'byBoard', eq: ['doing'], where: { [field]: 'bob' } })
    tx.put(['k', 'a'], count)
  },
  addAndCommit(tx: AppTransaction, n: number) {
    tx.add(['k', 'a'], n)
    void (tx as OpenTransaction<typeof collections>).commit()
  },
  /** Stores its receipt under this name. No two runs have the same one. */
  async order(tx: AppTransaction, name: string) {
    const receipt = { number: ((await tx.get<number>(['k', 'a'])) ?? 0) + 1, run: crypto.randomUUID() }
    tx.put(['k', 'a'], receipt.number)
    tx.put(['k', name], receipt)
    return receipt
  },
  echo: (_: AppTransaction, { value }: { value: unknown }) => value,
  blob: (_: AppTransaction, text: string) => new Blob([text], { type: 'text/plain' }),
  remove: (tx: AppTransaction, id: string) => tx.collections.tasks.delete(id),
}

export type Arguments = { [Name in keyof typeof mutators]: Parameters<(typeof mutators)[Name]>[1] }
export type App = Database<typeof collections, Arguments>

/** An app as the ways open it. Other suites pass their own, whose mutator `add` a host can hold. */
export interface OpenedApp {
  readonly collections: typeof collections
  readonly mutators: typeof mutators
  /** What a guest with narrow rights may read. */
  readonly scopes: readonly ReadScope[]
}

export const tasksApp: OpenedApp = {
  collections,
  mutators,
  scopes: [
    { tasks: { byOwner: [owner] }, lines: { byOwner: [owner], totals: { stock: true } } },
    { people: { byTeam: [owner] }, tickets: { byOwner: [owner] } },
    { cards: { byBoard: ['todo'] } },
    { cards: { byBoard: ['doing'] } },
  ],
}

export const lineOf = (id: string, sku: string, count: number): Line => ({ id, owner, sku, count })
export const taskOf = (id: string, rank = 0, title = ''): Task => ({ id, owner, rank, title })
