/** The results of idempotency keys at a host: what they hold, and how much room they take. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import * as current from '../../../platform/node/entry.ts'
import * as hosting from '../../../platform/node/hosting/entry.ts'
import { Site } from '../../released/board-site.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const fields = { id: z.string().default(() => crypto.randomUUID()), text: z.string() }
const notesWith = (text = fields.text) => ({
  notes: current.collection({ key: 'id', schema: z.object({ ...fields, text }) }),
})
type App = current.Database<ReturnType<typeof notesWith>>

let folder: TemporaryFolder
let site: Site

beforeEach(() => {
  folder = temporaryFolder()
  site = new Site(folder.path)
})

afterEach(async () => {
  await site.close()
  folder.remove()
})

async function room(access: 'member' | 'guest', collections = notesWith(), bytes = 1e9) {
  const listener = await site.listen()
  const rules: current.Rules = {
    version: 1,
    strict: true,
    access,
    collections,
    authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    ...(access === 'guest' && { read: () => [{ notes: true }] }),
    write: { notes: { collection: 'notes', allow: () => true } },
  }
  const host = await site.host(hosting, 'host', { rules }, listener)
  await host.rooms.create('home', { limits: { bytes } })
  const open = (more: object = {}) => site.user<App>(current, 'ada', listener, { collections: notesWith(), ...more })
  return { host, listener, open }
}

test("a member's repetition returns the documents as its host has stored them", async () => {
  const { open } = await room('member', notesWith(z.string().trim()))
  const { notes } = (await open()).collections
  const calls = async () => [
    await notes.insert({ text: ' one ' }, { idempotencyKey: 'one' }),
    ...(await notes.insertMany([{ text: 'two' }, { text: ' three ' }], { idempotencyKey: 'many' })),
  ]
  const first = await calls()
  expect(first.map(({ document }) => document.text)).toEqual(['one', 'two', 'three'])
  await notes.deleteMany({ filter: () => true })
  expect(await calls()).toEqual(first)
})

test("a member's repetition reads its documents by their ids if only its host's are too large", async () => {
  const { open } = await room('member', notesWith(z.string().overwrite(text => text.padEnd(200))))
  const { notes } = (await open()).collections
  const insert = () => notes.insertMany(Array(100).fill({ text: 'x' }), { idempotencyKey: 'a' })
  const first = await insert()
  expect(first[0]!.document.text).toHaveLength(200)
  expect(await insert()).toEqual(first)
})

test('a repetition returns its first result, although the schema refuses its input by now', async () => {
  let isOpen = true
  const { open } = await room('guest')
  const { notes } = (await open({ collections: notesWith(z.string().refine(() => isOpen)) })).collections
  const insert = (idempotencyKey: string) => notes.insert({ text: 'tea' }, { idempotencyKey })
  const first = await insert('a')
  isOpen = false
  expect(await insert('a')).toEqual(first)
  await expect(insert('b')).rejects.toMatchObject({ code: 'VALIDATION', maybeCommitted: false })
})

test('a key makes no write of a guest too large', async () => {
  const { notes } = (await (await room('guest')).open()).collections
  const insert = (count: number, options?: current.DocumentWriteOptions) =>
    notes.insertMany(
      Array.from({ length: count }, () => ({ text: 'x'.repeat(20) })),
      options,
    )
  await expect(insert(2000)).rejects.toMatchObject({ code: 'TOO_LARGE' })
  expect(await insert(1500, { idempotencyKey: 'a' })).toHaveLength(1500)
  await expect(insert(1500, { idempotencyKey: 'a' })).rejects.toMatchObject({ code: 'EXISTS' })
  expect(await notes.count()).toBe(1500)
})

test("ONCE7 neither a user's results nor the ids of the owner's documents fill a room", async () => {
  const bytes = 400_000
  const { host, open } = await room('guest', notesWith(), bytes)
  const { notes } = (await open()).collections
  const put = (n: number) => notes.put({ id: 'a', text: `${n}`.padEnd(10_000) }, { idempotencyKey: `put ${n}` })
  const asOwner = <T>(work: (db: App) => Promise<T>) => host.use('home', db => work(db as unknown as App))
  for (let n = 0; n < 12; n++) {
    await put(n)
    await asOwner(async ({ collections: { notes } }) => {
      const many = Array.from({ length: 300 }, () => ({ text: '' }))
      await notes.insertMany(many, { idempotencyKey: `many ${n}` })
      await notes.deleteMany({ where: { text: '' } })
    })
  }
  const size = () => asOwner(async db => db.status().storage.bytes)
  await expect.poll(size, { timeout: 30_000 }).toBeLessThan(0.4 * bytes)
  // The oldest result has gone, so its document is read by its id.
  for (const n of [0, 11]) expect((await put(n)).document.text.trim()).toBe('11')
})

test('ONCE7 a generated id outlasts its result', async () => {
  const { host, open } = await room('guest', notesWith(), 400_000)
  const guest = await open()
  await host.use('home', async room => {
    const owner = room as unknown as App
    const insert = (db: App) => db.collections.notes.insert({ text: 'x'.repeat(5000) }, { idempotencyKey: 'first' })
    const first = [await insert(owner), await insert(guest)]
    for (let n = 0; n < 12; n++)
      for (const { collections } of [owner, guest])
        await collections.notes.put({ id: 'a', text: `${n}`.padEnd(10_000) }, { idempotencyKey: `put ${n}` })
    await expect.poll(() => room.status().storage.bytes, { timeout: 30_000 }).toBeLessThan(160_000)
    for (const { document } of first) await owner.collections.notes.update(document.id, { text: 'read by its id' })
    expect([await insert(owner), await insert(guest)]).toEqual(
      first.map(({ document, version }) => ({ document: { ...document, text: 'read by its id' }, version })),
    )
  })
})

test("a member's merge brings many keys in few writes", async () => {
  const { host, listener, open } = await room('member')
  const insert = ({ collections }: App, n: number) =>
    collections.notes.put({ id: 'a', text: `${n}` }, { idempotencyKey: `${n}` })
  const alone = await site.peer<App>(current, 'ada', { collections: notesWith(), jobs: undefined, actions: undefined })
  const first = await Promise.all(Array.from({ length: 250 }, (_, n) => insert(alone, n)))
  await alone.close()
  const db = await open({ cluster: { host: listener.url, room: 'home', token: () => 'ada', onConflict: 'merge' } })
  expect(await host.use('home', async room => room.status().log.lastIndex)).toBeLessThan(25)
  for (const n of [0, 100, 249]) expect(await insert(db, n)).toEqual(first[n])
})
