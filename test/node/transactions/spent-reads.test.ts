/** Functions that write over 10,000 keys, and also reach the limit of 10,000 reads. */
import { expect } from 'vitest'
import { z } from 'zod'
import type { Site } from '../../released/board-site.ts'
import { app, deleteBook, fill, type Notebooks, type NotebookTransaction, rulesWith } from '../../released/notebooks.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const upTo = (length: number) => Array.from({ length }, (_, at) => at)

function ignoreTooLarge(error: { code?: string }): void {
  if (error.code !== 'TOO_LARGE') throw error
}

test('a purge deletes as many documents as fit, and finds the rest', async ({ site }) => {
  const schema = z.object({ id: z.number(), book: z.string(), body: z.string() })
  const notes = { schema, key: 'id', indexes: { book: ['book'], body: ['body'] } }
  const db = await site.peer<Notebooks>(current, 'laptop', { collections: { notes } })
  const all = upTo(10_500).map(id => ({ id, book: 'diary', body: 'text' }))
  while (all.length > 0) await db.collections.notes.putMany(all.splice(0, 3000))
  async function deleteAll({ collections }: NotebookTransaction): Promise<void> {
    for (const id of upTo(10_500)) await collections.notes.delete(id)
  }
  async function purge(tx: NotebookTransaction): Promise<number | undefined> {
    await deleteAll(tx).catch(ignoreTooLarge)
    return (await tx.collections.notes.find({ limit: 1 }))[0]?.id
  }
  // A note has three keys.
  expect(await db.transaction(purge, { timeoutMs: 120_000 })).toBe(3333)
  expect(await db.collections.notes.count()).toBe(10_500 - 3333)
})

/** The lower limit of writes stops it before it has read much. */
async function deleteAndAudit(tx: NotebookTransaction): Promise<void> {
  await deleteBook(tx)
  for (const page of upTo(10)) await tx.collections.books.getMany(upTo(1000).map(at => `${page} ${at}`))
}

async function archive(tx: NotebookTransaction): Promise<void> {
  await deleteAndAudit(tx).catch(ignoreTooLarge)
  await tx.collections.books.insert({ id: 'to purge' }).catch(() => Promise.reject(new Error('cannot mark the book')))
}

async function openAs(role: string, site: Site, mutators: Parameters<typeof rulesWith>[0]): Promise<Notebooks> {
  const options = { ...app, mutators }
  if (role === 'peer') return site.peer<Notebooks>(current, role, options)
  const listener = await site.listen()
  await (await site.host(current, 'host', { rules: rulesWith(mutators) }, listener)).rooms.create('home')
  return site.user<Notebooks>(current, role, listener, options)
}

const transact = (db: Notebooks) => db.transaction(archive, { timeoutMs: 120_000 })
const call = (db: Notebooks) => db.call['archive']!()
const mutate = (db: Notebooks) =>
  (db.mutate as Record<string, () => { committed: Promise<unknown> }>)['archive']!().committed

for (const [role, ways] of Object.entries({ peer: [transact, mutate], guest: [transact, mutate, call] }))
  test(`a ${role}'s function has reads left for its fallback`, async ({ site }) => {
    const db = await openAs(role, site, { archive })
    await fill(db, 12_000, 1000)
    for (const way of ways) {
      await way(db)
      expect([await db.collections.books.count(), await db.collections.notes.count()], way.name).toEqual([2, 12])
      await db.collections.books.delete('to purge')
    }
    expect(site.errors).toEqual([])
  })

test('a function that catches the limit of reads commits its large write', async ({ site }) => {
  const db = await openAs('peer', site, {})
  await fill(db, 12_000, 1000)
  await db.transaction(tx => deleteAndAudit(tx).catch(ignoreTooLarge), { timeoutMs: 120_000 })
  expect(await db.collections.notes.count()).toBe(0)
})

test('a function without a fallback keeps its own error', async ({ site }) => {
  async function audited(tx: NotebookTransaction, fail = (): never => tx.abort('too much to audit')): Promise<void> {
    await deleteBook(tx)
    await tx.collections.books.getMany(upTo(10_000).map(String)).catch(fail)
  }
  const throwing = (tx: NotebookTransaction) =>
    audited(tx, () => {
      throw new Error('too much to audit')
    })
  const aborting = (tx: NotebookTransaction) => audited(tx)
  const ownError = { message: expect.stringContaining('too much to audit') }

  const peer = await openAs('peer', site, {})
  await fill(peer, 12_000, 1000)
  for (const body of [throwing, aborting])
    await expect(peer.transaction(body, { timeoutMs: 120_000 })).rejects.toMatchObject(ownError)
  const guest = await openAs('guest', site, { throwing, aborting })
  await fill(guest, 12_000, 1000)
  await expect(guest.call['aborting']!()).rejects.toMatchObject(ownError)
  await expect(guest.call['throwing']!()).rejects.toMatchObject({ code: 'REFUSED', message: 'throwing has failed' })
  expect(site.errors).toMatchObject([{ cause: ownError }])
})
