/** Apps that rely on the limits of a commit, and on the defaults of `harmonydb import`. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { Site } from '../../released/board-site.ts'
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
import { importInto } from '../backups/import-kit.ts'
import { bundle, run } from '../cli-kit.ts'
import { test } from '../site-kit.ts'

const tooLarge = { code: 'TOO_LARGE' }
const refused = { code: 'REFUSED', retryable: false, cause: tooLarge }
const tooLargeBy = (code: string) => ({ ...tooLarge, retryable: false, maybeCommitted: false, cause: { code } })
const upTo = (length: number) => Array.from({ length }, (_, at) => at)

async function filledHost(site: Site, rules = rulesWith()) {
  const listener = await site.listen()
  const host = await site.host(current, 'host', { rules }, listener)
  await host.rooms.create('home')
  const use = (work: (db: Notebooks) => Promise<unknown>) => host.use('home', db => work(db as unknown as Notebooks))
  await use(db => fill(db, 12_000, 1000))
  return { use, guest: (options: object = app) => site.user<Notebooks>(current, 'guest', listener, options) }
}

type FilledHost = Awaited<ReturnType<typeof filledHost>>

const hosted = async (site: Site, rules = rulesWith()) => (await filledHost(site, rules)).guest()

/** Deletes the book. @param afterwards Runs after the deletion, within the transaction. */
const archiveWith = (afterwards?: () => Promise<unknown>) => async (tx: NotebookTransaction) => {
  await deleteBook(tx)
  await afterwards?.()
}

/** An edit from there is no inner write of the transaction that waits for it. */
const elsewhere = AsyncLocalStorage.snapshot()
let edits = 0
const editNote = ({ collections }: Pick<Notebooks, 'collections'>) =>
  collections.notes.put({ id: 0, book: 'diary', body: `edit ${edits++}` })

const committed = (db: Notebooks, mutator: string) =>
  (db.mutate as Record<string, () => { committed: Promise<unknown> }>)[mutator]!().committed

test('plain keys, bytes and reads keep their limits', async ({ site }) => {
  const db = await site.peer<Notebooks>(current, 'laptop', app)
  await fill(db, 500)
  const keys = upTo(10_001)
  await expect(db.batch(keys.map(key => ({ type: 'delete', key })))).rejects.toMatchObject(tooLarge)
  const bodies: ((tx: NotebookTransaction) => unknown)[] = [
    tx => keys.map(key => tx.delete(key)),
    tx => deleteBook(tx).then(() => keys.slice(2).map(key => tx.delete(key))),
    tx => tx.collections.books.putMany(keys.map(key => ({ id: `${key}` }))),
    tx => upTo(3).map(key => tx.put(key, new Uint8Array(7 << 20))),
    tx => tx.getMany(keys.slice(1)).then(() => tx.get(0)),
  ]
  for (const body of bodies) await expect(db.transaction(body)).rejects.toMatchObject(tooLarge)
})

test('atomic: false keeps its batches small, also on a host', async ({ site }) => {
  const peer = await site.peer<Notebooks>(current, 'laptop', app)
  await fill(peer, 12_000, 1000)
  for (const db of [peer, await hosted(site)]) {
    const counts: number[] = []
    await db.collections.notes.deleteMany({}, { atomic: false, onProgress: ({ count }) => counts.push(count) })
    expect([counts[0], counts.at(-1)]).toEqual([6, 12])
  }
})

test('a large call that is too slow is refused, so the app can fall back', async ({ site }) => {
  let largeRuns = 0
  const slow = async (tx: NotebookTransaction) => {
    await deleteBook(tx)
    largeRuns++
    await new Promise(() => {})
  }
  const db = await hosted(site, rulesWith({ slow }, 1000))
  await expect(db.call['slow']!()).rejects.toMatchObject(refused)
  expect(await db.collections.notes.deleteMany({}, { atomic: false })).toEqual({ count: 12 })
  expect(largeRuns).toBeLessThanOrEqual(1)
  expect(site.errors).toEqual([])
})

test('a large call is refused even if it has used up the time of its guest', async ({ site }) => {
  async function busy(tx: NotebookTransaction): Promise<void> {
    await deleteBook(tx)
    await new Promise(() => {})
  }
  const limits = { ruleMs: 3000, busyMsPerSecond: 1, busyMsBurst: 20 }
  const db = await hosted(site, { ...rulesWith({ busy }), guests: { limits } })
  await expect(db.call['busy']!()).rejects.toMatchObject({ code: 'REFUSED', cause: tooLarge })
})

test("a guest's own large write is refused on a slow host, before it can time out", async ({ site }) => {
  const ruleMs = 500
  // Twelve documents take longer than `ruleMs`, also in an attempt that the host repeats.
  function allow(): boolean {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ruleMs / 10)
    return true
  }
  const db = await hosted(site, { ...rulesWith({}, ruleMs), write: { notes: { collection: 'notes', allow } } })
  await expect(db.collections.notes.deleteMany({})).rejects.toMatchObject({ ...tooLarge, maybeCommitted: false })
  expect(await db.collections.notes.deleteMany({}, { atomic: false })).toEqual({ count: 12 })
  expect(site.errors).toEqual([])
})

test("a peer's large write that keeps losing conflicts is too large", async ({ site }) => {
  const archive = vi.fn(archiveWith(() => elsewhere(editNote, db)))
  const next = ({ collections }: NotebookTransaction) => collections.books.put({ id: 'next' })
  const db: Notebooks = await site.peer<Notebooks>(current, 'laptop', { ...app, mutators: { archive, next } })
  await fill(db, 12_000, 1000)
  await expect(db.transaction(archive, { retries: 3 })).rejects.toMatchObject(tooLargeBy('CONFLICT'))
  expect(archive).toHaveBeenCalledTimes(2)
  const outcomes = await Promise.allSettled(['archive', 'next'].map(mutator => committed(db, mutator)))
  expect(outcomes).toMatchObject([{ reason: { cause: tooLarge } }, { status: 'fulfilled' }])
  expect([await db.collections.books.count(), await db.collections.notes.count()]).toEqual([2, 12])
})

test('a write with a single attempt may be large, too', async ({ site }) => {
  const db = await site.peer<Notebooks>(current, 'laptop', app)
  async function begun(body: (tx: NotebookTransaction) => Promise<void>): Promise<void> {
    const tx = await db.begin()
    await body(tx)
    await tx.commit()
  }
  const once = (body: (tx: NotebookTransaction) => Promise<void>) => db.transaction(body, { retries: 0 })
  for (const [attempt, error] of [[begun, { code: 'CONFLICT' }] as const, [once, tooLargeBy('CONFLICT')] as const]) {
    await fill(db, 12_000, 1000)
    await expect(attempt(archiveWith(() => elsewhere(editNote, db)))).rejects.toMatchObject(error)
    await attempt(archiveWith())
    expect(await db.collections.notes.count()).toBe(0)
  }
})

test("a peer's large write that is too slow is too large, after one run", async ({ site }) => {
  const db = await site.peer<Notebooks>(current, 'laptop', app)
  await fill(db, 12_000, 1000)
  const archive = vi.fn(archiveWith(() => new Promise(() => {})))
  await expect(db.transaction(archive, { timeoutMs: 5000 })).rejects.toMatchObject(tooLargeBy('TIMEOUT'))
  expect(archive).toHaveBeenCalledOnce()
})

test('a large write that may have committed is not too large', async ({ site }) => {
  const db = await site.peer<Notebooks>(current, 'laptop', app)
  await fill(db, 12_000, 1000)
  let runs = 0
  async function archive(tx: NotebookTransaction): Promise<void> {
    await deleteBook(tx)
    throw new HarmonyError(runs++ === 0 ? 'COMMIT_UNKNOWN' : 'TIMEOUT', 'no answer')
  }
  const archiving = db.transaction(archive, { idempotencyKey: 'archive' })
  await expect(archiving).rejects.toMatchObject({ code: 'TIMEOUT', maybeCommitted: true })
  expect(runs).toBe(2)
})

test("a large write that exceeds its room's quota is too large", async ({ site }) => {
  async function importAll({ collections }: NotebookTransaction): Promise<void> {
    await collections.notes.putMany(notesWith(12_000, 1000))
  }
  const listener = await site.listen()
  const host = await site.host(current, 'host', { rules: rulesWith({ importAll }) }, listener)
  await host.rooms.create('home', { limits: { bytes: 150_000 } })
  const use = <T>(work: (db: Notebooks) => Promise<T>) => host.use('home', db => work(db as unknown as Notebooks))
  await use(db => db.collections.books.put({ id: 'diary' }))
  const guest = await site.user<Notebooks>(current, 'guest', listener, app)
  const message = expect.stringContaining('exceeds the quota bytes')
  await expect(guest.call['importAll']!()).rejects.toMatchObject({ ...refused, message })
  await expect(use(db => db.transaction(importAll))).rejects.toMatchObject({ ...tooLargeBy('QUOTA'), message })
  await expect(guest.transaction(importAll)).rejects.toMatchObject({ ...tooLarge, message })
})

test('putMany beside a busy writer is stored, or can fall back', async ({ site }) => {
  const host = await filledHost(site)
  const db = await host.guest()
  const notes = notesWith(12_000, 1000).map(note => ({ ...note, body: note.body.replaceAll('w', 'v') }))
  let outcome: string | undefined
  db.collections.notes.putMany(notes).then(
    () => (outcome = 'stored'),
    ({ code }) => (outcome = code),
  )
  while (outcome === undefined) await host.use(editNote)
  expect(['stored', 'TOO_LARGE']).toContain(outcome)
})

test('a single document with many words commits after many conflicts', async ({ site }) => {
  const indexes = { body: { words: ['body'] }, book: { words: ['book'] } }
  const notes = { schema: app.collections.notes.schema, key: 'id', indexes }
  const db = await site.peer<Notebooks>(current, 'laptop', { collections: { notes } })
  const [before, after] = ['w', 'v'].map(letter => notesWith(3000, 3000)[0]!.body.replaceAll('w', letter))
  await db.collections.notes.put({ id: 0, book: before!, body: before! })
  let runs = 0
  async function change(note: { id: number; book: string; body: string }) {
    const rival = (tx: NotebookTransaction) => tx.collections.notes.put({ ...note, body: `${note.body} ` })
    if (runs++ < 17) await elsewhere(() => db.transaction(rival))
    return { ...note, book: after!, body: after! }
  }
  await db.collections.notes.update(0, change as never, { timeoutMs: 600_000 })
  expect([runs, (await db.collections.notes.get(0))!.body]).toEqual([18, after])
})

test("a guest's large call that keeps losing conflicts is refused", async ({ site }) => {
  const archive = archiveWith(() => elsewhere(host.use, editNote))
  const host: FilledHost = await filledHost(site, rulesWith({ archive }))
  const db = await host.guest()
  await expect(db.call['archive']!()).rejects.toMatchObject(refused)
  expect([await db.collections.books.count(), await db.collections.notes.count()]).toEqual([1, 12])
  expect(site.errors).toEqual([])
})

test("a large call is refused if its conflicts use up its guest's time", async ({ site }) => {
  const archive = archiveWith(() => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300)
    return elsewhere(host.use, editNote)
  })
  const limits = { ruleMs: 60_000, busyMsPerSecond: 1, busyMsBurst: 200 }
  const host: FilledHost = await filledHost(site, { ...rulesWith({ archive }), guests: { limits } })
  await expect((await host.guest()).call['archive']!()).rejects.toMatchObject(refused)
})

test("a guest's transaction is too large if the host has no room for it", async ({ site }) => {
  const rules = rulesWith()
  const db = await hosted(site, { ...rules, guests: { limits: { ...rules.guests!.limits, bytesPerDay: 50_000 } } })
  await expect(db.transaction(archiveWith())).rejects.toMatchObject(tooLarge)
  expect([await db.collections.books.count(), await db.collections.notes.count()]).toEqual([1, 12])
})

for (const [which, bytesPerDay] of Object.entries({ 'a small': 50_000, 'the rest of a': 300_000 }))
  test(`a large draft that exceeds ${which} daily quota is refused`, async ({ site }) => {
    const archive = archiveWith()
    const rules = rulesWith({ archive })
    const host = await filledHost(site, {
      ...rules,
      guests: { limits: { ...rules.guests!.limits, bytesPerDay, valueBytes: bytesPerDay } },
    })
    const db = await host.guest({ ...app, mutators: { archive } })
    await db.collections.notes.put({ id: -1, book: 'diary', body: ' '.repeat(bytesPerDay - 40_000) })
    await expect(committed(db, 'archive')).rejects.toMatchObject({ cause: tooLarge })
    expect([await db.collections.books.count(), await db.collections.notes.count()]).toEqual([1, 13])
    expect(site.errors).toEqual([])
  })

test('import keeps its batches small', async ({ site }) => {
  const before = await site.peer<Notebooks>(current, 'laptop', app)
  await fill(before, 4, 4)
  const start = await before.put('mark', 1)
  await before.close()
  const file = join(site.folder, 'notes.json')
  writeFileSync(file, JSON.stringify(notesWith(12_000)))
  await run((await bundle()).cli, ['import', file, '--collection', 'notes', '--dir', join(site.folder, 'laptop')])
  const after = await site.peer<Notebooks>(current, 'laptop', app)
  const end = await after.put('mark', 2)
  expect(await after.collections.notes.count()).toBe(24)
  // Versions count the commits: two openings, at least two batches, and the mark.
  expect(Number.parseInt(end.version, 16) - Number.parseInt(start.version, 16)).toBeGreaterThanOrEqual(5)
})

test('import keeps NA and 09.50, refuses a short row, and unwraps nothing', async ({ site }) => {
  const { cli } = await bundle()
  const load = (text: string) => importInto(site.folder, text, ['--key', 'id', '--typed'], args => run(cli, args))
  expect(await load('id,v,country\nNA,09.50,NA\nZA,12.25,ZA\nZM,3')).toMatchObject({ status: 1, values: [9.5, 12.25] })
  expect(await load('{"id":"ZW","v":[{"id":1}]}')).toMatchObject({ status: 0, values: [9.5, 12.25, [{ id: 1 }]] })
})
