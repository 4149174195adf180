/**
 * A slow large write with an `AbortSignal`. Release 0.7 refused it at once, so its function fell
 * back. Later ones cannot know when the signal fires, and these programs show what an app does.
 */
import { expect } from 'vitest'
import { app, deleteBook, fill, type Notebooks, type NotebookTransaction } from '../notebooks.ts'
import { type Setting, testProgram } from './program.ts'

async function filled({ harmony, site }: Setting) {
  const db = await site.peer<Notebooks>(harmony, 'laptop', app)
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

testProgram('0.8', 'a signal ends a slow large write, which stores nothing', async setting => {
  const { db, controller } = await filled(setting)
  const archive = archiveWith(() => controller.abort())
  const archiving = db.transaction(archive, { signal: controller.signal, timeoutMs: 120_000 })
  await expect(archiving).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: false })
  expect([await db.collections.books.count(), await db.collections.notes.count()]).toEqual([1, 12])
})

testProgram('0.7', 'with retries: 0, it falls back before its signal fires', async setting => {
  const { db, controller } = await filled(setting)
  const archive = archiveWith(() => controller.abort())
  expect(await db.transaction(archive, { signal: controller.signal, retries: 0 })).toBe('marked')
})

testProgram('0.7', 'it falls back if timeoutMs passes before its signal fires', async setting => {
  const { db, controller } = await filled(setting)
  expect(await db.transaction(archiveWith(), { signal: controller.signal, timeoutMs: 5000 })).toBe('marked')
})
