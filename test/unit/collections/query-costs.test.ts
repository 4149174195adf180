/** A search and a page by `anyOf` read at most twice as much of ten times as many documents. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { collections, loadNotes, queryCases } from '../../bench/query-cases.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { isDeep } from '../../support/seeds.ts'

async function loaded(size: number) {
  const core = await openLoneCore({ cacheBytes: 64 * 1024 * 1024 })
  const read = { requests: 0, rows: 0 }
  const getMany: Core['getMany'] = (keys, options) => {
    read.requests++
    read.rows += keys.length
    return core.getMany(keys, options)
  }
  const scan: Core['scan'] = async request => {
    const page = await core.scan(request)
    read.requests++
    read.rows += page.entries.count * (request.follow === undefined ? 1 : 2)
    return page
  }
  const counting: Core = Object.create(core, { getMany: { value: getMany }, scan: { value: scan } })
  const writer = createDatabase(core, undefined, { collections: collectionLayer(collections) })
  await loadNotes(writer, size)
  const { notes } = createDatabase(counting, undefined, { collections: collectionLayer(collections) }).collections
  await notes.get(0)
  return { size, core, notes, read }
}

const databases: Awaited<ReturnType<typeof loaded>>[] = []
beforeAll(async () => {
  for (const size of isDeep ? [20_000, 200_000] : [2000, 20_000]) databases.push(await loaded(size))
}, 600_000)
afterAll(() => Promise.all(databases.map(({ core }) => core.close())))

test.each(Object.entries(queryCases))('%s', async (_, { count, prepare }) => {
  for (const { size, notes, read } of databases) {
    const run = await prepare(notes, size)
    // The first call of a handle also surveys the collection.
    await run()
    Object.assign(read, { requests: 0, rows: 0 })
    expect(await run()).toHaveLength(count)
  }
  const [small, large] = databases.map(({ read }) => read)
  expect(large!.rows).toBeLessThanOrEqual(Math.min(2 * small!.rows, 400))
  expect(large!.requests).toBeLessThanOrEqual(2 * small!.requests)
})
