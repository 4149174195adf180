/** The page of `import-space.spec.ts`. */
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { backupOf, contents, fill, outcomeOf, type Shape } from '../../support/tagged-rows.ts'

const worker = () =>
  new Worker(new URL('../../../platform/browser/worker/entry.ts', import.meta.url), { type: 'module' })
let db: Database
let pauses = 0

export async function open(old?: Shape): Promise<void> {
  db = await openDatabase({
    name: 'shop',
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

/** Resolves once the import has staged this many entries, and leaves it running. */
export const restoreUpTo = (entries: number): Promise<void> =>
  new Promise((resolve, reject) => {
    db.import(file, { replace: true, onProgress: now => now.entries >= entries && resolve() }).catch(reject)
  })

export const pageFileBytes = async (): Promise<number> => (await db.status()).storage.fileBytes

/** Writes some rows, deletes it again, and returns what is left. */
export async function use() {
  await fill(db, 'note', { rows: 10, valueBytes: 10_000, spaces: [] })
  for (let n = 0; n < 10; n++) await db.delete(['note', n])
  return { contents: await contents(db), pauses }
}
