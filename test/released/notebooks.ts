/** Notebooks whose notes have a search index, so that few documents make many keys. */
import { z } from 'zod'
import { collection } from '../../platform/node/entry.ts'
import type { Database, Transaction } from '../../src/api/types.ts'
import type { Rules } from '../../src/hosting/sync/rules/rules.ts'
import { withAnyArgs } from '../support/open-rules.ts'

export const collections = {
  books: collection({ schema: z.object({ id: z.string() }), key: 'id' }),
  notes: collection({
    schema: z.object({ id: z.number(), book: z.string(), body: z.string() }),
    key: 'id',
    references: { book: 'books' },
    indexes: { text: { words: ['body'] } },
  }),
}

export type Notebooks = Database<typeof collections>
export type NotebookTransaction = Transaction<typeof collections>

/** Notes with this many keys in all. Each has a row, a reference, words, and one further entry. */
export const notesWith = (keys: number, each = 500) =>
  Array.from({ length: Math.floor(keys / each) }, (_, id) => {
    const length = each - 3 + (id === 0 ? keys % each : 0)
    return { id, book: 'diary', body: Array.from({ length }, (_, at) => `w${(id + at).toString(36)}`).join(' ') }
  })

/** Writes in commits that every release takes. */
export async function fill({ collections }: Pick<Notebooks, 'collections'>, keys: number, each = 500): Promise<void> {
  await collections.books.put({ id: 'diary' })
  const notes = notesWith(keys, each)
  while (notes.length > 0) await collections.notes.putMany(notes.splice(0, 8000 / each))
}

/** Writes the keys of the notes, and one more. */
export async function deleteBook({ collections }: NotebookTransaction): Promise<void> {
  await collections.notes.deleteMany({ where: { book: 'diary' } })
  await collections.books.delete('diary')
}

export const app = { collections, mutators: { deleteBook } }

/** The default limits of time would depend on the load of the machine. */
export const rulesWith = (calls: Parameters<typeof withAnyArgs>[0] = { deleteBook }, ruleMs = 60_000) =>
  ({
    version: 1,
    strict: true,
    collections,
    authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    access: who => (who.id === 'token:guest' ? 'guest' : 'member'),
    read: () => [{ books: true }, { notes: true }],
    write: { books: { collection: 'books', allow: () => true }, notes: { collection: 'notes', allow: () => true } },
    members: { write: 'allow' },
    calls: withAnyArgs(calls),
    guests: { limits: { ruleMs, busyMsBurst: 600_000 } },
  }) as Rules
