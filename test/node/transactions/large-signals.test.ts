/** A slow large write with an `AbortSignal`: when it is aborted, and when it is too large. */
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

/** Deletes the book, and hangs. */
const archiveWith = (onSlow?: () => void) => async (tx: NotebookTransaction) => {
  await deleteBook(tx)
  onSlow?.()
  await new Promise(() => {})
}

test('a signal ends a slow large write, which stores nothing', async ({ site }) => {
  const { db, controller } = await filled(site)
  const archive = archiveWith(() => controller.abort())
  const archiving = db.transaction(archive, { signal: controller.signal, timeoutMs: 120_000 })
  await expect(archiving).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: false })
  expect([await db.collections.books.count(), await db.collections.notes.count()]).toEqual([1, 12])
})

test('it is too large if timeoutMs passes before its signal fires', async ({ site }) => {
  const { db, controller } = await filled(site)
  const archiving = db.transaction(archiveWith(), { signal: controller.signal, timeoutMs: 5000 })
  await expect(archiving).rejects.toMatchObject({ code: 'TOO_LARGE', cause: { code: 'TIMEOUT' } })
})
