/** Direct writes behind slow drafts of their documents. */
import { expect } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/node/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import type { Site } from '../../released/board-site.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const schema = z.object({
  id: z.number(),
  text: z.string().trim(),
  n: z.number().default(0),
  updatedAt: z.number().optional(),
})
const collections = { notes: collection({ schema, key: 'id' }) }
type App = Database<typeof collections>

const brief = { timeoutMs: 4000 }

const outcomeOf = (writing: Promise<unknown>) =>
  writing.then(
    () => 'written',
    ({ code, maybeCommitted }) => (maybeCommitted ? 'unknown' : code),
  )

/** The host's rule holds the first draft, and so all later ones, until `send` is called. */
async function withSlowDrafts(site: Site, access: 'member' | 'guest') {
  const listener = await site.listen()
  let open = (_: true): void => {}
  const opened = new Promise<true>(resolve => (open = resolve))
  const rules = {
    version: 1,
    strict: true,
    collections,
    authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    access: () => access,
    ...(access === 'guest' && { read: () => ({ notes: true }) }),
    write: {
      notes: { collection: 'notes', allow: (_: unknown, { key }: { key: unknown[] }) => !key.includes(0) || opened },
    },
  }
  const host = await site.host(current, 'host', { rules } as never, listener)
  await host.rooms.create('home')
  const db = await site.user<App>(current, 'ada', listener, { collections, mutators: {}, offline: true, onEvent() {} })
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
  test(`only an update of other fields overtakes the slow drafts of a ${access}`, async ({ site }) => {
    const { notes, send } = await withSlowDrafts(site, access)
    const writes = [
      notes.update(1, { n: 1 }, brief),
      notes.update(2, note => ({ ...note, n: 1 }), brief),
      notes.upsert(3, { text: 'draft', n: 1 }, brief),
      notes.update(4, { text: 'draft', n: 1 }, brief),
    ]
    expect(await Promise.all(writes.map(outcomeOf))).toEqual(['written', 'TIMEOUT', 'TIMEOUT', 'TIMEOUT'])
    expect(await send()).toEqual([1, 2, 3, 4].map(id => ({ id, text: 'draft', n: id === 1 ? 1 : 0 })))
  })

  test(`a ${access} waits for a slow draft that shares only its time of edit`, async ({ site }) => {
    const { notes, draft, send } = await withSlowDrafts(site, access)
    const { committed } = draft.update(1, { updatedAt: Date.now() - 1 })
    expect(await outcomeOf(notes.update(1, { n: 1, updatedAt: Date.now() }, brief))).toBe('TIMEOUT')
    await Promise.all([send(), committed])
    expect(await notes.get(1)).toMatchObject({ text: 'draft', n: 0 })
  })

  test(`a ${access} is not told that a put has succeeded which its earlier draft replaces`, async ({ site }) => {
    const { notes, send } = await withSlowDrafts(site, access)
    const outcome = await outcomeOf(notes.put({ id: 1, text: 'later' }, brief))
    expect([outcome, (await send())[0]!.text]).toEqual(['TIMEOUT', 'draft'])
  })
}

test('a direct write behind a draft is answered when its database closes', async ({ site }) => {
  const options = { name: 'notes', storage: { dir: site.folder }, collections, offline: true }
  const db = await openDatabase(options)
  await db.collections.notes.put({ id: 1, text: '' })
  db.draft.notes.update(1, { text: 'draft' })
  const [{ document }] = await Promise.all([db.collections.notes.update(1, { text: 'later', n: 1 }), db.close()])
  expect(document.n).toBe(1)
})

test('drafts and direct writes keep their order when their database closes', async ({ site }) => {
  const options = { name: 'notes', storage: { dir: site.folder }, collections, offline: true }
  const db = await openDatabase(options)
  const { notes } = db.collections
  await notes.putMany([1, 2].map(id => ({ id, text: '' })))
  const writes = ['a', 'b', 'c'].map(text => {
    db.draft.notes.update(1, { text })
    return notes.update(1, note => ({ ...note, text: `${note.text}!` })).then(({ document }) => document.text)
  })
  db.draft.notes.update(1, { text: 'last' })
  const hanging = outcomeOf(notes.update(2, (() => new Promise(() => {})) as never))
  db.draft.notes.update(2, { text: 'behind' })
  await db.close()
  expect(await Promise.all([...writes, hanging])).toEqual(['a!', 'b!', 'c!', 'CLOSED'])
  await using again = await openDatabase({ ...options, offline: false })
  expect((await again.collections.notes.find()).map(({ text }) => text)).toEqual(['last', 'behind'])
})
