/** Rows that do not compress, with a tag in their keys that tells old data from imported ones. */
import type { Database } from '../../src/api/types.ts'
import { randomBytes, seededRandom } from '../../src/base/random.ts'

export interface Shape {
  /** In the database itself, and in each of its spaces. */
  readonly rows: number
  readonly valueBytes: number
  readonly spaces: readonly string[]
}

export async function fill(db: Database, tag: string, { rows, valueBytes, spaces }: Shape): Promise<void> {
  const random = seededRandom(tag)
  const row = (n: number) => ({ type: 'put', key: [tag, n], value: randomBytes(random, valueBytes) }) as const
  for (const space of [db, ...spaces.map(name => db.space(name))]) {
    const ops = Array.from({ length: rows }, (_, n) => row(n))
    while (ops.length > 0) await space.batch(ops.splice(0, Math.ceil(250_000 / valueBytes)))
  }
}

/** The number of rows, by space and tag. */
export async function contents(db: Database): Promise<Record<string, number>> {
  const counts: Record<string, number> = {}
  for (const space of [db, ...(await db.spaces())]) {
    for (const { key } of await space.scan({}, { keysOnly: true }).toArray()) {
      const name = `${'name' in space ? space.name : ''}/${key[0]}`
      counts[name] = (counts[name] ?? 0) + 1
    }
  }
  return counts
}

/** What `contents` returns after `fill`. */
export const contentsOf = (tag: string, { rows, spaces }: Shape): Record<string, number> =>
  Object.fromEntries(['', ...spaces].map(name => [`${name}/${tag}`, rows]))

/** Closes the database. */
export async function backupOf(db: Database, shape: Shape): Promise<Blob> {
  await fill(db, 'new', shape)
  return new Response(db.export()).blob().finally(() => db.close())
}

/** Rejects unless the import has succeeded, or was refused for lack of space before its commit. */
export const outcomeOf = (importing: Promise<void>): Promise<'new' | 'old'> =>
  importing.then(
    () => 'new',
    error => (error.code === 'QUOTA' && !error.maybeCommitted ? 'old' : Promise.reject(error)),
  )
