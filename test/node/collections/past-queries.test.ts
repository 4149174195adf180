/** `anyOf`, `where`, `include`, words and `fold` in past versions of an encrypted store. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { anyOf, collection, openDatabase } from '../../../platform/node/entry.ts'
import { collectionIn } from '../../../src/app/collections/format/catalog.ts'
import { catalogOf } from '../../../tools/cli/stored-collections.ts'
import { temporaryFolder } from '../cli-kit.ts'

const people = collection({ schema: z.object({ id: z.string(), name: z.string() }), key: 'id' })
const plain = {
  schema: z.object({ id: z.number(), state: z.string(), title: z.string(), author: z.string() }),
  key: 'id',
  references: { author: 'people' },
} as const
const notes = collection({ ...plain, indexes: { byState: { on: ['state'], fold: true }, text: { words: ['title'] } } })

test('a past version answers as it would have, also if it had no such index', async () => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  const dir = folder.in('db')
  const encryptionKey = await crypto.subtle.importKey('raw', new Uint8Array(32).fill(7), 'HKDF', false, ['deriveBits'])
  const options = { name: 'app', storage: { dir }, history: {}, encryptionKey }
  const versions: string[] = []
  {
    await using db = await openDatabase({ ...options, collections: { people, notes: collection(plain) } })
    await db.collections.people.put({ id: 'ada', name: 'Ada' })
    const stored = { Todo: 'Café milkshake', DOING: 'milkshake, no café', done: 'café milkshake', todo: 'tea' }
    for (const [id, [state, title]] of Object.entries(stored).entries())
      versions[0] = (await db.collections.notes.put({ id, state, title, author: 'ada' })).version
  }
  {
    await using db = await openDatabase({ ...options, collections: { people, notes } })
    await db.collections.notes.count()
    const built = async () =>
      collectionIn(await catalogOf(db, {}), 'notes')?.indexes.filter(({ state }) => state === 'ready')
    await expect.poll(built, { timeout: 30_000 }).toHaveLength(3)
    versions.push((await db.put('k', 1)).version)
    await db.collections.people.update('ada', { name: 'Changed' })
    await db.collections.notes.update(0, { state: 'done', title: 'water' })
    await db.collections.notes.delete(1)
  }
  await using db = await openDatabase({ ...options, collections: { people, notes } })
  const common = { where: { state: { not: 'done' } }, include: { author: true } } as const
  const queries = [
    { index: 'byState', eq: [anyOf(['todo', 'doing'])], limit: 2, ...common },
    { index: 'text', match: 'caf', ...common },
    { index: 'text', match: 'mil CAFE', ...common },
  ] as const
  for (const version of versions) {
    const past = (await db.at(version)).collections.notes
    for (const query of queries) {
      const rows = await past.find(query)
      expect(rows.map(({ id, author }) => `${id} ${author?.name}`)).toEqual(['0 Ada', '1 Ada'])
      expect(await past.find({ ...query, after: rows[0], limit: 1 })).toEqual([rows[1]])
      expect(await past.count(query)).toBe(2)
    }
    expect((await past.get(1, { include: { author: true } }))?.author?.name).toBe('Ada')
  }
  expect(await db.collections.notes.find(queries[2])).toEqual([])
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter(one => one.isFile())
  expect(files.filter(one => readFileSync(join(one.parentPath, one.name)).includes('milkshake'))).toEqual([])
})
