/** Functions that write over 10,000 keys, and also reach the limit of 10,000 reads. */
import { expect } from 'vitest'
import type { Site } from '../../released/board-site.ts'
import { app, deleteBook, fill, type Notebooks, type NotebookTransaction, rulesWith } from '../../released/notebooks.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const upTo = (length: number) => Array.from({ length }, (_, at) => at)

function ignoreTooLarge(error: { code?: string }): void {
  if (error.code !== 'TOO_LARGE') throw error
}

async function deleteAndAudit(tx: NotebookTransaction): Promise<void> {
  await deleteBook(tx)
  for (const page of upTo(10)) await tx.collections.books.getMany(upTo(1000).map(at => `${page} ${at}`))
}

async function openAs(role: string, site: Site, mutators: Parameters<typeof rulesWith>[0]): Promise<Notebooks> {
  const options = { ...app, mutators }
  if (role === 'peer') return site.peer<Notebooks>(current, role, options)
  const listener = await site.listen()
  await (await site.host(current, 'host', { rules: rulesWith(mutators) }, listener)).rooms.create('home')
  return site.user<Notebooks>(current, role, listener, options)
}

const transact = (db: Notebooks) => db.transaction(deleteAndAudit, { timeoutMs: 120_000 })
const call = (db: Notebooks) => db.call['deleteAndAudit']!()
const mutate = (db: Notebooks) =>
  (db.mutate as Record<string, () => { committed: Promise<unknown> }>)['deleteAndAudit']!().committed

for (const [role, ways] of Object.entries({ peer: [transact, mutate], guest: [transact, mutate, call] }))
  test(`a ${role}'s function that runs out of reads fails with TOO_LARGE`, async ({ site }) => {
    const db = await openAs(role, site, { deleteAndAudit })
    await fill(db, 12_000, 1000)
    const tooLarge = { code: 'TOO_LARGE' }
    for (const way of ways)
      await expect(way(db), way.name).rejects.toMatchObject(way === transact ? tooLarge : { cause: tooLarge })
    expect(await db.collections.notes.count()).toBe(12)
    expect(site.errors).toEqual([])
  })

test('a function that catches the limit of reads commits its large write', async ({ site }) => {
  const db = await openAs('peer', site, {})
  await fill(db, 12_000, 1000)
  await db.transaction(tx => deleteAndAudit(tx).catch(ignoreTooLarge), { timeoutMs: 120_000 })
  expect(await db.collections.notes.count()).toBe(0)
})

test('a function that fails at the limit of reads keeps its own error', async ({ site }) => {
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
