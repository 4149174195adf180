/** A slow large write with an `AbortSignal`: when it is aborted, and when it falls back. */
import { expect } from 'vitest'
import type { Site } from '../../released/board-site.ts'
import { app, deleteBook, fill, type Notebooks, type NotebookTransaction } from '../../released/notebooks.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

async function filled(site: Site) {
  const db = await site.peer<Notebooks>(current, 'laptop', app)
  await fill(db, 12_000, 1000)
  return { db, controller: new AbortController() }
}

/** Deletes the book, or else marks it. @param onSlow Runs when a deletion that has fitted hangs. */
const archiveWith = (onSlow?: () => void) => async (tx: NotebookTransaction) => {
  try {
    await deleteBook(tx)
    onSlow?.()
    return await new Promise<never>(() => {})
  } catch (error) {
    if ((error as { code?: string }).code !== 'TOO_LARGE') throw error
    await tx.collections.books.put({ id: 'to purge' })
    return 'marked'
  }
}

test('a signal ends a slow large write, which stores nothing', async ({ site }) => {
  const { db, controller } = await filled(site)
  const archive = archiveWith(() => controller.abort())
  const archiving = db.transaction(archive, { signal: controller.signal, timeoutMs: 120_000 })
  await expect(archiving).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: false })
  expect([await db.collections.books.count(), await db.collections.notes.count()]).toEqual([1, 12])
})

test('with retries: 0, it falls back before its signal fires', async ({ site }) => {
  const { db, controller } = await filled(site)
  const archive = archiveWith(() => controller.abort())
  expect(await db.transaction(archive, { signal: controller.signal, retries: 0 })).toBe('marked')
})

test('it falls back if timeoutMs passes before its signal fires', async ({ site }) => {
  const { db, controller } = await filled(site)
  expect(await db.transaction(archiveWith(), { signal: controller.signal, timeoutMs: 5000 })).toBe('marked')
})
