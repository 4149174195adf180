/** Direct writes behind slow drafts of their documents. In 0.8, each overtook them. */
import { expect } from 'vitest'
import { z } from 'zod'
import type { Database } from '../../../src/api/types.ts'
import { type Package, type Setting, testCorrection, testProgram } from './program.ts'

const schema = z.object({
  id: z.number(),
  text: z.string().trim(),
  n: z.number().default(0),
  updatedAt: z.number().optional(),
})
const notesOf = ({ collection }: Package) => ({ notes: collection({ schema, key: 'id' }) })
type App = Database<ReturnType<typeof notesOf>>

const brief = { timeoutMs: 4000 }

/** The host's rule holds the first draft, and so all later ones, until `send` is called. */
async function withSlowDrafts({ harmony, site }: Setting, access: 'member' | 'guest') {
  const [listener, collections] = [await site.listen(), notesOf(harmony)]
  let open = (_: true): void => {}
  const opened = new Promise<true>(resolve => (open = resolve))
  const rules = {
    version: 1,
    collections,
    authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    access: () => access,
    members: { write: 'deny' },
    ...(access === 'guest' && { read: () => ({ notes: true }) }),
    write: {
      notes: { collection: 'notes', allow: (_: unknown, { key }: { key: unknown[] }) => !key.includes(0) || opened },
    },
  }
  const host = await site.host(harmony, 'host', { rules } as never, listener)
  await host.rooms.create('home')
  const db = await site.user<App>(harmony, 'ada', listener, { collections, mutators: {}, offline: true, onEvent() {} })
  await db.collections.notes.putMany([1, 2, 3, 4].map(id => ({ id, text: '' })))
  db.draft.notes.put({ id: 0, text: '' })
  const drafts = [1, 2, 3, 4].map(id => db.draft.notes.update(id, { text: 'draft' }))
  async function send() {
    open(true)
    await Promise.all(drafts.map(({ committed }) => committed))
    return (await db.collections.notes.find()).slice(1)
  }
  return { notes: db.collections.notes, draft: db.draft.notes, send }
}

for (const access of ['member', 'guest'] as const) {
  testProgram('0.8', `the harmless writes of a ${access} overtake its slow drafts`, async setting => {
    const { notes, send } = await withSlowDrafts(setting, access)
    await Promise.all([
      notes.update(1, { text: ' draft ', n: 1 }, brief),
      notes.update(2, note => ({ ...note, n: 1 }), brief),
      notes.upsert(3, { text: 'draft', n: 1 }, brief),
      notes.put({ id: 4, text: 'draft', n: 1 }, brief),
    ])
    expect(await send()).toEqual([1, 2, 3, 4].map(id => ({ id, text: 'draft', n: 1 })))
  })

  testProgram('0.8', `a ${access} overtakes a slow draft that shares only its time of edit`, async setting => {
    const { notes, draft, send } = await withSlowDrafts(setting, access)
    const { committed } = draft.update(1, { text: 'draft', updatedAt: Date.now() - 1 })
    await notes.update(1, { n: 1, updatedAt: Date.now() }, brief)
    await Promise.all([send(), committed])
    expect(await notes.get(1)).toMatchObject({ text: 'draft', n: 1 })
  })

  testCorrection(
    '0.8',
    `a ${access} is not told that a put has succeeded which its earlier draft replaces`,
    {
      page: 'docs/reference/collections.md',
      promise: 'A database applies its writes to one document in the order of the calls',
      wrong: ['written', 'draft'],
      right: ['TIMEOUT', 'draft'],
    },
    async setting => {
      const { notes, send } = await withSlowDrafts(setting, access)
      const outcome = await notes.put({ id: 1, text: 'later' }, brief).then(
        () => 'written',
        ({ code, maybeCommitted }) => (maybeCommitted ? 'unknown' : code),
      )
      return [outcome, (await send())[0]!.text]
    },
  )
}

testProgram('0.8', 'a direct write behind a draft is answered when its database closes', async ({ harmony, site }) => {
  const options = { name: 'notes', storage: { dir: site.folder }, collections: notesOf(harmony), offline: true }
  const db = await harmony.open(options)
  await db.collections.notes.put({ id: 1, text: '' })
  db.draft.notes.update(1, { text: 'draft' })
  const [{ document }] = await Promise.all([db.collections.notes.update(1, { text: 'later', n: 1 }), db.close()])
  expect(document.n).toBe(1)
})
