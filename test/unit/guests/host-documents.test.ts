/** Which rows a host takes for those of the collections that its guests may use. */
import { expect, it, vi } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { catalogKey, prefixOf } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { HostDocuments } from '../../../src/hosting/sync/rules/host-documents.ts'
import { timeoutMsDefault } from '../../../src/kv/options/options.ts'
import { importRow } from '../../../src/kv/rows/backup-rows.ts'
import { openLoneCore } from '../../support/lone-core.ts'

it('no rows belong to a collection while an import replaces all data', async () => {
  const core = await openLoneCore()
  const documents = new HostDocuments(core, {
    notes: collection({ schema: z.object({ id: z.number() }), key: 'id' }),
  })
  await documents.load()
  const row = prefixOf(16)
  expect(documents.ownerOf(row)?.definition.name).toBe('notes')
  const write = (ops: Parameters<typeof core.write>[0]['ops']) =>
    core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: timeoutMsDefault })
  // From now on, the number may be that of another collection, which guests may not read.
  await write([
    { type: 'delete', key: catalogKey },
    { type: 'put', key: importRow, value: Uint8Array.of(1) },
  ])
  await expect(documents.load()).rejects.toMatchObject({ code: 'CONFLICT', retryable: true })
  expect(documents.ownerOf(row)).toBeUndefined()
  await write([{ type: 'delete', key: importRow }])
  await documents.load()
  expect(documents.ownerOf(row)?.definition.name).toBe('notes')
  await core.close()
})

it('waits for a prepared transaction that has read the catalog, without asking all the time', async () => {
  const core = await openLoneCore()
  const schema = z.object({ id: z.number() })
  const notes = collection({ schema, key: 'id' })
  const db = createDatabase(core, undefined, { collections: collectionLayer({ notes }) })
  await db.collections.notes.insert({ id: 1 })
  const tx = await db.begin()
  await tx.collections.notes.insert({ id: 2 })
  const { id } = await tx.prepare()
  const write = vi.spyOn(core, 'write')
  const loading = new HostDocuments(core, { notes, orders: notes }).load()
  await expect.poll(() => write.mock.calls.length).toBeGreaterThan(0)
  for (let turn = 0; turn < 100; turn++) await db.get('x')
  expect(write.mock.calls.length).toBeLessThan(5)
  await db.prepared.commit(id)
  await loading
  await core.close()
})
