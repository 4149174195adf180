/** A page of `words.spec.ts`. Each call is the first of a page that has just been loaded. */
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/browser/page/entry.ts'
import { needsLoading } from '../../../src/app/collections/words/loaded.ts'
import { samples } from '../../conformance/word-samples.ts'

const plain = { schema: z.object({ id: z.number(), text: z.string() }), key: 'id' } as const
const older = { notes: collection(plain) }
const newer = {
  notes: collection({ ...plain, indexes: { words: { words: ['text'] }, folded: { on: ['text'], fold: true } } }),
}

const hasTables = (): boolean => !needsLoading({ indexes: [{ fold: true }] })

/** Returns an export as text. */
export async function create(): Promise<string> {
  const db = await openDatabase({ name: 'words', collections: newer })
  // It cannot wait for the tables.
  db.collections.notes.live({ index: 'words', match: 'É' })
  await db.collections.notes.insert({ id: 0, text: samples[0]![0] })
  const text = await new Response(db.export({ format: 'jsonl' })).text()
  await db.close()
  return text
}

/** Returns whether the tables are loaded after a read, and after writes. */
export async function writeWithoutIndexes(exported?: string): Promise<boolean[]> {
  const db = await openDatabase({ name: exported === undefined ? 'words' : 'imported', collections: older })
  await db.collections.notes.find()
  const before = hasTables()
  if (exported !== undefined) await db.import(new Response(exported).body!)
  await db.transaction(tx => Promise.all(samples.map(([text], id) => tx.collections.notes.put({ id, text }))))
  await db.close()
  return [before, hasTables()]
}

/** The samples that are not found by their folded form, or by their words. */
export async function missed(name: string): Promise<string[]> {
  const db = await openDatabase({ name, collections: newer })
  const { notes } = db.collections
  const texts: string[] = []
  for (const [id, [text, folded, match]] of samples.entries())
    for (const found of [
      await notes.find({ index: 'folded', eq: [folded] }),
      await notes.find({ index: 'words', match }),
    ])
      if (!found.some(note => note.id === id)) texts.push(text)
  await db.close()
  return texts
}
