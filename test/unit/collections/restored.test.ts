/** Backups that are restored while the application goes on, and from another version of it. */
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import type { CollectionDefinitions } from '../../../src/api/collection-types.ts'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const schema = z.object({ id: z.number(), tag: z.string(), text: z.string() })
const notes = collection({ schema, key: 'id' })
const today = collection({ schema, key: 'id', indexes: { tag: ['tag'] } })
const count = 400
/** So that a file has several pieces. */
const text = 'x'.repeat(10_000)

let cores: Core[] = []
beforeEach(() => {
  cores = []
})
afterEach(() => Promise.all(cores.map(core => core.close())))

async function open<C extends CollectionDefinitions>(definitions: C): Promise<{ core: Core; db: Database<C> }> {
  const core = await openLoneCore()
  cores.push(core)
  return {
    core,
    db: createDatabase(core, undefined, { collections: collectionLayer(definitions), live: createLivePage }),
  }
}

async function chunksOf(db: Pick<Database, 'export'>, format: 'binary' | 'jsonl'): Promise<readonly Uint8Array[]> {
  const chunks: Uint8Array[] = []
  for await (const chunk of db.export({ format }) as unknown as AsyncIterable<Uint8Array>) chunks.push(chunk)
  return chunks
}

const indexesOf = async (core: Core): Promise<readonly string[]> => {
  const reader = new EntryReader(await core.getMany([catalogKey], readDefaults))
  if (!reader.next() || !reader.present) return []
  return decodeCatalog(reader.bytes, reader.valueFrom, reader.valueTo).collections.flatMap(({ indexes }) =>
    indexes.map(({ state }) => state),
  )
}

/** Lets the application work between two chunks of the file. */
async function* slowly(
  chunks: readonly Uint8Array[],
  meanwhile: (chunk: number) => Promise<unknown>,
): AsyncGenerator<Uint8Array> {
  for (const [i, chunk] of chunks.entries()) {
    yield chunk
    for (let turn = 0; turn < 30; turn++) await meanwhile(i)
  }
}

async function saved(format: 'binary' | 'jsonl'): Promise<readonly Uint8Array[]> {
  const { db } = await open({ notes })
  await db.transaction(async tx => {
    for (let id = 0; id < count; id++) void tx.collections.notes.insert({ id, tag: 'a', text })
  })
  const file = await chunksOf(db, format)
  expect(file.length).toBeGreaterThan(3)
  return file
}

it.each(['binary', 'jsonl'] as const)(
  'an index is complete if documents are shown while they are restored (%s)',
  async format => {
    const file = await saved(format)
    const { core, db } = await open({ notes: today })
    const shown = db.collections.notes.liveCount()
    shown.subscribe(() => {})
    await db.import(slowly(file, () => db.collections.notes.find({ limit: 1 })))
    await expect.poll(() => shown.current).toBe(count)
    await expect.poll(async () => (await db.collections.notes.get(0)) && (await indexesOf(core))).toEqual(['ready'])
    expect(await db.collections.notes.count({ index: 'tag', eq: ['a'] })).toBe(count)
  },
)

it('a document that is written while the file is being read is kept, and the import is refused', async () => {
  const file = await saved('binary')
  const { db } = await open({ notes: today })
  const late = { id: -1, tag: 'b', text }
  const write = async (chunk: number) => chunk === 3 && db.collections.notes.put(late)
  await expect(db.import(slowly(file, write))).rejects.toMatchObject({ code: 'EXISTS' })
  expect(await db.collections.notes.find()).toEqual([late])
})

it('a collection that another tab creates at the last moment is not overwritten', async () => {
  const file = await saved('binary')
  const { core, db } = await open({ notes })
  const mine = { id: -1, tag: 'b', text }
  const write = core.write.bind(core)
  core.write = async request => {
    core.write = write
    await db.collections.notes.insert(mine)
    return write(request)
  }
  const importing = db.import(slowly(file, async () => {}))
  await expect(importing).rejects.toMatchObject({ code: 'EXISTS' })
  expect(await db.collections.notes.find()).toEqual([mine])
})

it('of two imports at a time, one stores its file, also within one millisecond', async () => {
  const file = await saved('binary')
  const { core, db } = await open({ notes })
  const wall = vi.spyOn(core.clock, 'wall').mockReturnValue(Date.now())
  onTestFinished(() => wall.mockRestore())
  const outcomes = await Promise.allSettled([0, 1].map(() => db.import(slowly(file, async () => {}))))
  expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
  expect(await db.collections.notes.count()).toBe(count)
})

it('a text file that has lost the definition of a collection is refused', async () => {
  const { db } = await open({ notes })
  await db.collections.notes.insertMany([1, 2].map(id => ({ id, tag: '', text: '' })))
  const lines = Buffer.concat(await chunksOf(db, 'jsonl'))
    .toString()
    .split('\n')
  const file = new Blob([lines.filter(line => !line.includes('"definition"')).join('\n')])
  const copy = db.space('copy')
  await expect(copy.import(file.stream())).rejects.toMatchObject({
    code: 'CORRUPT',
    message: expect.stringContaining('the first document of "notes" has no definition'),
  })
  expect(await copy.collections.notes.count()).toBe(0)
})
