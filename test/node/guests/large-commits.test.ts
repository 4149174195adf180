/** Commits whose index entries exceed `batchOpsMax`, from peers, members and guests. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { commitKeysMax } from '../../../src/kv/options/limits.ts'
import { Site } from '../../released/board-site.ts'
import {
  app,
  deleteBook,
  fill,
  type Notebooks,
  type NotebookTransaction,
  notesWith,
  rulesWith,
} from '../../released/notebooks.ts'
import { current } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'

let site: Site
beforeEach(() => {
  const folder = temporaryFolder()
  site = new Site(folder.path)
  return () => folder.remove()
})
afterEach(() => site.close())

const keys = 10_500
const tooLarge = { code: 'TOO_LARGE' }
const found = ({ collections }: Pick<Notebooks, 'collections'>) =>
  collections.notes.count({ index: 'text', match: 'wa0' }, { consistency: 'linearizable' })
const mutate = (db: Notebooks, name = 'deleteBook') =>
  (db.mutate as Record<string, () => { committed: Promise<unknown> }>)[name]!().committed

async function open(role: string, rules = rulesWith()): Promise<Notebooks> {
  if (role === 'peer') return site.peer<Notebooks>(current, role, app)
  const listener = await site.listen()
  await (await site.host(current, 'host', { rules }, listener)).rooms.create('home')
  return site.user<Notebooks>(current, role, listener, app)
}

const deletions = [
  (db: Notebooks) => db.transaction(deleteBook),
  (db: Notebooks) => db.collections.notes.deleteMany({}),
  mutate,
]

test.each(['peer', 'member', 'guest'])('a %s writes them in a transaction, by query and in a mutator', async role => {
  const db = await open(role)
  for (const deleteAll of deletions) {
    await db.collections.books.put({ id: 'diary' })
    await db.collections.notes.insertMany(notesWith(keys))
    expect(await found(db)).toBe(21)
    await deleteAll(db)
    expect(await found(db)).toBe(0)
  }
  expect(site.errors).toEqual([])
})

test("a guest's large draft commits behind small ones", async () => {
  const small = ({ collections }: NotebookTransaction) => collections.books.put({ id: 'other' })
  const mutators = { deleteBook, small }
  const listener = await site.listen()
  await (await site.host(current, 'host', { rules: rulesWith(mutators) }, listener)).rooms.create('home')
  const db = await site.user<Notebooks>(current, 'guest', listener, { ...app, mutators })
  await fill(db, keys)
  await Promise.all(['small', 'small', 'small', 'deleteBook'].map(name => mutate(db, name)))
  expect(await found(db)).toBe(0)
})

test('the preview of a large draft shows its effect', async () => {
  let resume = (): void => {}
  const delay = new Promise<void>(resolve => (resume = resolve))
  const db = await open(
    'guest',
    rulesWith({ deleteBook: (tx: NotebookTransaction) => delay.then(() => deleteBook(tx)) }),
  )
  await fill(db, keys)
  const [notes, books] = [db.collections.notes.live({}), db.collections.books.live({})]
  for (const live of [notes, books]) live.subscribe(() => {})
  await Promise.all([notes.ready, books.ready])
  const committed = mutate(db)
  await expect.poll(() => notes.current?.length, { timeout: 30_000 }).toBe(0)
  resume()
  await committed
})

test.each(['snapshot', 'read-committed'] as const)('the entries are no reads at the level %s', async isolation => {
  const db = await open('peer')
  await fill(db, keys)
  await db.transaction(deleteBook, { isolation })
  expect(await found(db)).toBe(0)
})

test('one key above the cap is refused with advice, and leaves no part of its write', async () => {
  const db = await open('peer')
  await fill(db, 4, 4)
  await db.collections.notes.delete(0)
  const refusal = { ...tooLarge, message: expect.stringMatching(/mark the parent.*atomic: false/) }
  await expect(db.collections.notes.insertMany(notesWith(commitKeysMax + 1))).rejects.toMatchObject(refusal)
  async function fillUp(tx: NotebookTransaction): Promise<void> {
    await tx.collections.notes.insertMany(notesWith(commitKeysMax - 3))
    await expect(tx.collections.notes.insert({ id: -1, book: 'diary', body: 'one' })).rejects.toMatchObject(refusal)
    await tx.collections.notes.insert({ id: -1, book: 'diary', body: '' })
    expect(() => tx.put('more', 1)).toThrow('mark the parent')
    tx.abort()
  }
  await expect(db.transaction(fillUp)).rejects.toMatchObject({ code: 'ABORTED' })
})

test("a guest's write that leaves no room for the host's own rows is refused", async () => {
  const db = await open('guest')
  await fill(db, 4, 4)
  await db.collections.notes.delete(0)
  await expect(db.collections.notes.insertMany(notesWith(commitKeysMax))).rejects.toMatchObject(tooLarge)
  expect(site.errors).toEqual([])
})

test('a large draft that computes for longer than ruleMs is refused after one large run', async () => {
  let largeRuns = 0
  const busy = async (tx: NotebookTransaction) => {
    await deleteBook(tx)
    largeRuns++
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 210)
  }
  const db = await open('guest', rulesWith({ deleteBook: busy }, 200))
  await fill(db, keys)
  await expect(mutate(db)).rejects.toMatchObject({ cause: tooLarge })
  expect([largeRuns, await found(db)]).toEqual([1, 21])
})

test('a large draft that outlasts its transaction is refused, although ruleMs allows more', async () => {
  const slow = (tx: NotebookTransaction) => deleteBook(tx).then(() => new Promise(() => {}))
  const db = await open('guest', rulesWith({ deleteBook: slow }))
  await fill(db, keys)
  await expect(mutate(db)).rejects.toMatchObject({ cause: tooLarge })
  expect(await found(db)).toBe(21)
})

test("a large draft waits for its room's rate limit, and commits", async () => {
  let resume: (() => void) | undefined
  async function paused(tx: NotebookTransaction): Promise<void> {
    await deleteBook(tx)
    if (resume === undefined) await new Promise<void>(resolve => (resume = resolve))
  }
  const listener = await site.listen()
  const host = await site.host(current, 'host', { rules: rulesWith({ deleteBook: paused }) }, listener)
  await host.rooms.create('home')
  const db = await site.user<Notebooks>(current, 'guest', listener, app)
  await fill(db, keys)
  await host.rooms.update('home', { limits: { writesPerSecond: 1 } })
  const committed = mutate(db)
  await expect.poll(() => resume).toBeDefined()
  const put = () => host.use('home', room => room.put('other', 1)).catch(({ code }) => code)
  await expect.poll(put).toBe('TIMEOUT')
  resume!()
  await committed
  expect(await found(db)).toBe(0)
})

test('a large draft with others behind it commits after a few conflicts', async () => {
  const elsewhere = AsyncLocalStorage.snapshot()
  let losses = 0
  async function contended(tx: NotebookTransaction): Promise<void> {
    await deleteBook(tx)
    if (losses++ < 3) await elsewhere(() => db.collections.notes.update(0, { book: 'diary', body: `edit ${losses}` }))
  }
  const next = ({ collections }: NotebookTransaction) => collections.books.put({ id: 'next' })
  const mutators = { deleteBook: contended, next }
  const db: Notebooks = await site.peer<Notebooks>(current, 'peer', { ...app, mutators })
  await fill(db, 12_000)
  await Promise.all([mutate(db), mutate(db, 'next')])
  expect([losses > 3, await db.collections.notes.count()]).toEqual([true, 0])
})
