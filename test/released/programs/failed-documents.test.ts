/** A guest's rights to a document that fails to migrate. */
import { z } from 'zod'
import type { Database } from '../../../src/api/types.ts'
import { testCorrection } from './program.ts'

testCorrection(
  '0.9',
  'a step takes a document from its owner, and the schema refuses that document',
  {
    page: 'docs/reference/migrations.md',
    promise: 'rights follow the migrated fields, also of documents that are not rewritten yet',
    wrong: 1,
    right: 0,
  },
  async ({ harmony, site }) => {
    const schema = z.object({ id: z.string(), owner: z.string(), text: z.string() })
    const shared = { key: 'id', indexes: { mine: ['owner'] } } as const
    const first = { notes: harmony.collection({ ...shared, schema }) }
    const migrations = { 2: [harmony.convertField('owner', () => 'archive')] }
    const second = { notes: harmony.collection({ ...shared, schema: schema.refine(({ text }) => text), migrations }) }
    const listener = await site.listen()
    const start = (version: number, collections: object) => {
      const authenticate = (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 })
      const rules = { version, collections, authenticate, read: () => ({ notes: { mine: ['ada'] } }) }
      return site.host(harmony, 'host', { rules } as never, listener)
    }
    type App = Database<typeof first>
    const host = await start(1, first)
    await host.rooms.create('home')
    await host.use('home', db => (db as unknown as App).collections.notes.put({ id: 'a', owner: 'ada', text: '' }))
    await host.close()
    await start(2, second)
    const cluster = { host: listener.url, room: 'home', token: () => 'ada' }
    const db = await site.user<App>(harmony, 'page', listener, { cluster, collections: second, mutators: {} })
    return db.collections.notes.count({ where: { owner: 'ada' } })
  },
)
