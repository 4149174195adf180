/** `db.draft` of guests and members: the rules `read` and `write` decide, without any call. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { openDatabase } from '../../../platform/node/entry.ts'
import { collection, type Database, type Draft, defineRules, type Mutator } from '../../../src/index.ts'
import { slowFile } from '../../conformance/ways/blobs.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { sleep } from '../../support/waiting.ts'
import { authenticate, startHosted } from '../hosts/hosted-kit.ts'

const notes = collection({
  schema: z.object({ id: z.string(), owner: z.string(), text: z.string().default('') }),
  key: 'id',
  indexes: { byOwner: ['owner'] },
})
const collections = { notes }
type App = Database<typeof collections>

const reasonsOf = async (drafts: readonly Draft[]) => {
  await Promise.allSettled(drafts.map(({ committed }) => committed))
  return drafts.map(({ reason }) => reason)
}

test('a draft can do what the same write could, and tells nothing of closed documents', async () => {
  await using hosted = await startHosted(
    defineRules({
      ...strict,
      version: 1,
      collections,
      authenticate,
      read: who => [{ notes: { byOwner: [who.id] } }],
      write: {
        notes: {
          collection: 'notes',
          allow: (who, { value }) => (value as { owner: string } | undefined)?.owner === who.id || 'only your own',
        },
      },
      guests: { limits: { valueBytes: 1000 } },
    }),
  )
  await hosted.host.rooms.create('app')
  const secret = { id: 'closed', owner: 'token:bob', text: 'secret' }
  await hosted.host.use('app', db => (db as unknown as App).collections.notes.insert(secret))
  const given = { collections: { notes, others: notes }, offline: true }
  const db = (await hosted.guest('app', { token: 'good:ada' }, given)) as unknown as Database<typeof given.collections>
  const { draft } = db
  const owner = 'token:ada'
  const reasons = await reasonsOf([
    draft.notes.insert({ id: 'own', owner }),
    draft.notes.update('own', { text: 'mine' }),
    draft.notes.update('own', { owner: 'token:bob' }),
    draft.notes.delete('own'),
    draft.notes.update('own', { text: 'x'.repeat(1000) }),
    draft.notes.update('closed', { owner }),
    draft.notes.delete('closed'),
    draft.notes.delete('absent'),
    draft.notes.put({ id: 'closed', owner }),
    draft.others.insert({ id: 'own', owner }),
    (db as Database<object, Record<string, object>>).mutate['draft.notes.put']!({
      version: 1,
      document: { id: 'raw', owner, text: 1 },
    }),
  ])
  const expected = [
    undefined,
    undefined,
    'only your own',
    'only your own',
    'valueBytes',
    'has no document',
    undefined,
    undefined,
    'with this id already',
    'no collection',
    'schema',
  ]
  expect(reasons).toEqual(expected.map(text => text && expect.stringContaining(text)))
  const stored = await hosted.host.use('app', db => (db as unknown as App).collections.notes.find())
  expect([stored, hosted.reports]).toEqual([[secret, { id: 'own', owner, text: 'mine' }], []])

  await db.collections.notes.putMany(['moved', 'gone'].map(id => ({ id, owner })))
  await hosted.host.use('app', async room => {
    await (room as unknown as App).collections.notes.update('moved', { owner: 'token:bob' })
    await (room as unknown as App).collections.notes.delete('gone')
  })
  const [moved, gone] = await reasonsOf([draft.notes.delete('moved'), draft.notes.delete('gone')])
  expect([moved, gone]).toEqual([expect.stringContaining('that this guest may read'), moved])
})

test('an app that began alone goes on as a member, also while its host is away', async () => {
  const rules = defineRules({
    ...strict,
    version: 1,
    collections,
    authenticate,
    access: 'member',
    members: { write: 'allow' },
  })
  await using hosted = await startHosted(rules)
  await hosted.host.rooms.create('app')
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-drafts-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const app = { name: 'notes', storage: { dir }, collections, offline: true }
  const alone = await openDatabase(app)
  await alone.draft.notes.insert({ id: 'a', owner: 'bob' }).committed
  // The last keystroke before the user signs in.
  alone.draft.notes.update('a', { owner: 'ada' })
  await alone.close()
  const cluster = { host: hosted.url, room: 'app', token: 'good:ada', onConflict: 'merge' } as const
  await (await openDatabase({ ...app, cluster })).close()
  await hosted.restart(async () => {
    await using db = await openDatabase<typeof rules>({ ...app, cluster })
    expect(await db.collections.notes.find()).toEqual([{ id: 'a', owner: 'ada', text: '' }])
    db.draft.notes.update('a', { text: 'offline' })
    expect(await db.collections.notes.liveOne('a').ready).toMatchObject({ text: 'offline' })
  })
  await using db = await openDatabase({ ...app, cluster })
  await reasonsOf(db.drafts.current!)
  expect(await db.collections.notes.get('a')).toMatchObject({ text: 'offline' })
})

describe("an offline guest's upsert", () => {
  const days = collection({
    schema: z.object({ id: z.string(), slug: z.string().optional(), text: z.string().default('') }),
    key: 'id',
    indexes: { bySlug: { on: ['slug'], unique: true } },
  })
  const name: Mutator<string, { days: typeof days }> = async (tx, id) => {
    await tx.collections.days.upsert(id, { slug: id })
  }
  const rules = defineRules({
    ...strict,
    version: 1,
    collections: { days },
    authenticate,
    read: () => [{ days: true }],
    write: { days: { collection: 'days', allow: () => true } },
    calls: withAnyArgs({ name }),
  })

  test.each(['db.draft', 'a mutator'])('by %s shows a document only if it is known to be absent', async way => {
    await using hosted = await startHosted(rules)
    await hosted.host.rooms.create('app')
    const given = { collections: { days }, mutators: { name }, offline: true }
    const opened = await hosted.guest('app', { token: 'good:ada' }, given)
    const db = opened as unknown as Database<typeof given.collections, { name: string }>
    await hosted.host.use('app', room =>
      (room as unknown as typeof db).collections.days.put({ id: 'old', text: 'long' }),
    )
    const shown = (id: string) => {
      const [live, texts] = [db.collections.days.liveOne(id), [] as (string | undefined)[]]
      onTestFinished(live.subscribe(day => texts.push(day?.text)))
      return { live, texts }
    }
    const absent = shown('new')
    await absent.live.ready
    let unloaded!: ReturnType<typeof shown>
    await hosted.restart(async () => {
      await expect.poll(() => db.cluster.status().health).not.toBe('ok')
      for (const id of ['old', 'new']) {
        await (way === 'db.draft' ? db.draft.days.upsert(id, { slug: id }) : db.mutate.name(id)).kept
        if (id === 'old') unloaded = shown(id)
      }
      await expect.poll(() => absent.live.current).toEqual({ id: 'new', slug: 'new', text: '' })
    })
    await expect
      .poll(() => unloaded.live.current, { timeout: 10_000 })
      .toEqual({ id: 'old', slug: 'old', text: 'long' })
    expect(unloaded.texts).not.toContain('')
  })
})

test('BLOB4 a photo that is written just before close arrives, as a text does', async () => {
  await using hosted = await startHosted(
    defineRules({ ...strict, version: 1, authenticate, access: 'member', members: { write: 'allow' } }),
  )
  await hosted.host.rooms.create('app')
  const db = await hosted.guest('app', { token: 'good:ada' })
  const photo = slowFile('photo', () => sleep(5))
  const writes = Promise.allSettled([db.put('photo', photo), db.put('text', 'behind it')])
  await db.close()
  await writes
  const stored = await hosted.host.use('app', db => db.getMany(['photo', 'text']))
  expect(stored).toEqual([expect.any(File), 'behind it'])
})
