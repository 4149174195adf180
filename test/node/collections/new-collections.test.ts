/** K16: members, guests and peers over a release that declares more, and over an import. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { openDatabase } from '../../../platform/node/entry.ts'
import { collection, type Database, defineRules } from '../../../src/index.ts'
import { emptyMigrations } from '../../support/migrations.ts'
import { interruptOlderImport } from '../../support/older-import.ts'
import { authenticate, startHosted } from '../hosts/hosted-kit.ts'

const schema = z.object({ id: z.string(), text: z.string().default('milk'), label: z.string().optional() })
const plain = collection({ schema, key: 'id' })
const declaring = (version: number) => ({
  labels: collection({ schema, key: 'id', totals: { all: {} } }),
  notes: collection({
    schema,
    migrations: emptyMigrations(version),
    key: 'id',
    indexes: { byText: ['text'], search: { words: ['text'] } },
    totals: { all: {} },
    references: { label: 'labels' },
  }),
})
const [first, second] = [{ notes: plain }, declaring(1)]
type App = Database<typeof second>

const poll = <T>(look: () => T) => expect.poll(look, { timeout: 20_000 })
const ids = (rows: readonly { id: string }[] | undefined) => rows?.map(({ id }) => id).join()

/** What a component would show. */
function screenOf(db: App, name: keyof typeof second): () => unknown {
  const live = db.collections[name].live()
  live.subscribe(() => {})
  return () => (live.error as { code?: string } | undefined)?.code ?? ids(live.current)
}

async function site(initial: object = first) {
  let version = 0
  const rulesOf = (collections: object) =>
    defineRules({
      ...{ version: ++version, collections: collections as typeof first, authenticate },
      strict: true,
      members: { write: 'allow' },
      access: ({ id }) => (id === 'token:ada' ? 'member' : 'guest'),
      read: () => [Object.fromEntries(Object.keys(collections).map(name => [name, true as const]))],
    })
  const options = { rules: rulesOf(initial) }
  const hosted = await startHosted(options.rules, options)
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-releases-'))
  onTestFinished(async () => {
    await hosted[Symbol.asyncDispose]()
    rmSync(dir, { recursive: true, force: true })
  })
  const use = <T>(work: (db: App) => Promise<T>) => hosted.host.use('app', db => work(db as unknown as App))
  const enter = async (token: string, given: object) => (await hosted.guest('app', { token }, given)) as unknown as App
  await hosted.host.rooms.create('app')
  await use(db => db.collections.notes.put({ id: 'a' }))
  return {
    use,
    member: (collections: object) => enter('good:ada', { collections, offline: true, storage: { dir } }),
    guest: (collections: object) => enter('good:bob', { collections }),
    release(collections: object, meanwhile?: () => Promise<void>) {
      options.rules = rulesOf(collections)
      return hosted.restart(meanwhile)
    },
  }
}

test.each([1, 2])('a copy from before the release serves version %i offline, also drafts', async version => {
  const { member, release, use } = await site()
  await (await member(first)).close()
  let db!: App
  let screens!: () => unknown[]
  await release(declaring(version), async () => {
    db = await member(declaring(version))
    const { notes, labels } = db.collections
    expect(ids(await notes.find({ index: 'byText', eq: ['milk'], include: { label: true } }))).toBe('a')
    expect([await notes.count({ index: 'search', match: 'mil' }), await notes.total('all')]).toEqual([1, 1])
    expect([await labels.find(), await labels.get('x'), await labels.total('all')]).toEqual([[], undefined, 0])
    const looks = [screenOf(db, 'notes'), screenOf(db, 'labels')]
    screens = () => looks.map(look => look())
    db.draft.labels.insert({ id: 'red' })
    db.draft.notes.insert({ id: 'b', label: 'red' })
    await poll(screens).toEqual(['a,b', 'red'])
  })
  await db.collections.labels.insert({ id: 'blue' }).catch(error => expect(error).toMatchObject({ retryable: true }))
  await poll(() => db.drafts.current).toEqual([])
  await use(room => room.collections.labels.put({ id: 'blue' }))
  await poll(screens).toEqual(['a,b', 'blue,red'])
})

test('pages that are newer than their host follow its release, its rollback, and the next release', async () => {
  const { member, guest, release } = await site()
  const [ada, bob] = [await member(second), await guest(second)]
  const looks = [ada, bob].flatMap(db => [screenOf(db, 'notes'), screenOf(db, 'labels')])
  const screens = () => looks.map(look => look())
  await ada.collections.notes.put({ id: 'b' })
  await expect(ada.collections.labels.insert({ id: 'red' })).rejects.toThrow(/no such collection/)
  await poll(screens).toEqual(['a,b', '', 'a,b', 'FORBIDDEN'])
  await release(second)
  await ada.draft.labels.insert({ id: 'red' }).committed
  await poll(screens).toEqual(['a,b', 'red', 'a,b', 'red'])
  await release(first)
  await ada.draft.notes.delete('a').committed
  await poll(screens).toEqual(['b', 'red', 'b', 'FORBIDDEN'])
  await release(second)
  await poll(screens).toEqual(['b', 'red', 'b', 'red'])
})

/** Its collections have other numbers than those of the room. */
async function backup(): Promise<Blob> {
  await using db = await openDatabase({ name: 'backup', storage: 'memory', collections: first })
  for (const id of ['x', 'y']) await db.collections.notes.put({ id })
  return await new Response(db.export({ format: 'jsonl' })).blob()
}

test('members and guests follow an import, and drafts wait for its end', async () => {
  const [{ member, guest, use }, file] = [await site(second), await backup()]
  const [ada, bob] = [await member(second), await guest(second)]
  const [notes, labels, ofGuest] = [screenOf(ada, 'notes'), screenOf(ada, 'labels'), screenOf(bob, 'notes')]
  await poll(() => [notes(), ofGuest()]).toEqual(['a', 'a'])
  await use(db => interruptOlderImport(db, file))
  const reading = ada.collections.notes.find({}, { consistency: 'linearizable', timeoutMs: 300 })
  await expect(reading).rejects.toMatchObject({ code: 'TIMEOUT' })
  ada.draft.labels.insert({ id: 'red' })
  ada.draft.notes.delete('x')
  await poll(labels).toBe('red')
  await use(db => db.import(file))
  await poll(() => [notes(), labels(), ofGuest(), ada.drafts.current]).toEqual(['y', 'red', 'y', []])
  await ada.close()
  await use(db => db.import(file, { replace: true }))
  await poll(screenOf(await member(second), 'notes')).toBe('x,y')
})

test('members and guests see a staged import at once, and nothing of a refused one', async () => {
  const [{ member, guest, use }, file] = [await site(second), await backup()]
  const screens = [await member(second), await guest(second)].map(db => {
    const shown = new Set<string | undefined>()
    db.collections.notes.live().subscribe(rows => void (rows && shown.add(ids(rows))))
    return shown
  })
  const seen = () => screens.map(shown => [...shown].join(' '))
  await poll(seen).toEqual(['a', 'a'])
  const withSpace = new Blob([file, '{"space":["s"],"key":["k"],"value":1}\n'])
  await expect(use(db => db.import(withSpace, { replace: true }))).rejects.toThrow('no spaces')
  expect(ids(await use(db => db.collections.notes.find()))).toBe('a')
  await use(db => db.import(file, { replace: true }))
  await poll(seen).toEqual(['a x,y', 'a x,y'])
})

test('during an import, a peer does not take a document for absent when it is to change it', async () => {
  const file = await backup()
  await using db = await openDatabase({ name: 'peer', storage: 'memory', collections: first, offline: true })
  await interruptOlderImport(db, file)
  const drafts = [db.draft.notes.update('y', { text: 'tea' }), db.draft.notes.delete('x')]
  await expect(db.collections.notes.delete('x', { timeoutMs: 100 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await db.import(file)
  await Promise.all(drafts.map(({ committed }) => committed))
  expect(await db.collections.notes.find()).toEqual([{ id: 'y', text: 'tea' }])
})
