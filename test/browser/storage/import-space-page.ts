/** The page of `import-space.spec.ts`. */
import { openDB } from 'idb'
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { backupOf, contents, fill, outcomeOf, type Shape } from '../../support/tagged-rows.ts'

const worker = () =>
  new Worker(new URL('../../../platform/browser/worker/entry.ts', import.meta.url), { type: 'module' })
let db: Database
let pauses = 0

export async function open(old?: Shape, storage: 'auto' | 'opfs' | 'indexeddb' = 'auto'): Promise<void> {
  db = await openDatabase({
    name: 'shop',
    storage,
    worker,
    onEvent: ({ type }) => type === 'paused' && pauses++,
  })
  if (old !== undefined) await fill(db, 'old', old)
}

let file: Blob

export async function makeFile(shape: Shape): Promise<void> {
  file = await backupOf(await openDatabase({ name: 'source', storage: 'memory', worker }), shape)
}

/** Without `replace`, it passes a stream, whose size the import cannot know. */
export const restore = (replace: boolean) => outcomeOf(db.import(replace ? file : file.stream(), { replace }))

/** The message with which the file is refused. */
export const refusal = (): Promise<string> =>
  db.import(file, { replace: true }).then(
    () => '',
    (error: Error) => error.message,
  )

/** Resolves once the import has staged this many entries, and leaves it running. */
export const restoreUpTo = (entries: number): Promise<void> =>
  new Promise((resolve, reject) => {
    db.import(file, { replace: true, onProgress: now => now.entries >= entries && resolve() }).catch(reject)
  })

/** Counts the records that a trial of space has left for the page file, and may add one first. */
export async function ballast(action?: 'add'): Promise<number> {
  const { name } = (await indexedDB.databases()).find(one => /shop.0$/.test(one.name!))!
  const store = await openDB(name!)
  if (action === 'add') await store.put('log', new Uint8Array(8), ['pages', 0])
  return store.count('log', IDBKeyRange.bound(['pages', 0], ['pages', Number.MAX_VALUE])).finally(() => store.close())
}

export const pageFileBytes = async (): Promise<number> => (await db.status()).storage.fileBytes

/** Writes some rows, deletes it again, and returns what is left. */
export async function use() {
  await fill(db, 'note', { rows: 10, valueBytes: 10_000, spaces: [] })
  for (let n = 0; n < 10; n++) await db.delete(['note', n])
  return { contents: await contents(db), pauses }
}
