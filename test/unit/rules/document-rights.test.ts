/** What a guest learns of a commit that changes documents. */
import { expect, it, vi } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { behindAll, prefixOf } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { dropField } from '../../../src/app/collections/migrations/define.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { parseVersion } from '../../../src/engine/raft-group/versioned.ts'
import { DocumentRights } from '../../../src/hosting/sync/rules/document-rights.ts'
import { HostDocuments } from '../../../src/hosting/sync/rules/host-documents.ts'
import { decodeKey, encodeKey } from '../../../src/kv/encoding/key.ts'
import { timeoutMsDefault } from '../../../src/kv/options/options.ts'
import { unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { openLoneCore } from '../../support/lone-core.ts'

it('hears of the documents that have left its view, and of no others with a similar id', async () => {
  const schema = z.object({ id: z.string(), owner: z.string(), at: z.number().nullable() })
  const kind = collection({ schema, key: 'id', indexes: { byOwner: ['owner', 'at'] } })
  const collections = { orders: kind, notes: kind }
  const core = await openLoneCore()
  const db = createDatabase(core, undefined, { collections: collectionLayer(collections) })
  const documents = new HostDocuments(core, collections)
  await documents.load()
  const scope = { byOwner: ['ada'] }
  const rights = new DocumentRights(documents, [{ orders: scope, notes: scope }])
  const { orders, notes } = db.collections
  // As bytes, the id of the second one is the end of that of the first.
  for (const id of ['x y', 'y', 'z']) await orders.insert({ id, owner: id === 'x y' ? 'ada' : 'bob', at: null })
  for (const id of ['x y', 'y']) await notes.insert({ id, owner: 'bob', at: 1 })
  const all = { from: Uint8Array.of(0x60), to: Uint8Array.of(0x61) }
  const watch = await core.watch({ ranges: [all], since: undefined, timeoutMs: timeoutMsDefault })
  await db.transaction(async tx => {
    await tx.collections.orders.update('x y', { owner: 'bob' })
    for (const id of ['y', 'z']) await tx.collections.orders.update(id, { at: 2 })
    for (const id of ['x y', 'y']) await tx.collections.notes.update(id, { at: 2 })
  })
  const [commit] = unpackBatches(await watch.next())
  const told = rights.changes(commit!, () => true).ops.filter(({ key }) => documents.ownerOf(key)?.index === undefined)
  const shown = told.map(({ type, key }) => {
    const id = decodeKey(key, 3)
    return [type, documents.ownerOf(key)?.definition.name, id.ok && id.value[0]]
  })
  expect(shown).toEqual([['delete', 'orders', 'x y']])
  await db.close()
})

it('has to read again when a unique value goes from one document to another in one commit', async () => {
  const schema = z.object({ id: z.number(), holder: z.string().optional() })
  const seats = collection({ schema, key: 'id', indexes: { byHolder: { on: ['holder'], unique: true } } })
  const core = await openLoneCore()
  const db = createDatabase(core, undefined, { collections: collectionLayer({ seats }) })
  const documents = new HostDocuments(core, { seats })
  await documents.load()
  const rights = new DocumentRights(documents, [{ seats: { byHolder: ['ada'] } }])
  const all = { from: Uint8Array.of(0x60), to: Uint8Array.of(0x61) }
  const watch = await core.watch({ ranges: [all], since: undefined, timeoutMs: timeoutMsDefault })
  await db.collections.seats.insert({ id: 1, holder: 'ada' })
  await db.collections.seats.insert({ id: 2 })
  await db.transaction(async tx => {
    await tx.collections.seats.update(1, { holder: undefined })
    await tx.collections.seats.update(2, { holder: 'ada' })
  })
  const commits = unpackBatches(await watch.next())
  expect(commits.map(commit => rights.changes(commit, () => true).resync)).toEqual([false, false, true])
  await db.close()
})

it('looks at each document of a large commit a few times, however many unique values it has', async () => {
  const schema = z.object({ id: z.number(), owner: z.string() })
  const notes = collection({ schema, key: 'id', indexes: { byOwner: { on: ['owner', 'id'], unique: true } } })
  const core = await openLoneCore()
  const db = createDatabase(core, undefined, { collections: collectionLayer({ notes }) })
  const documents = new HostDocuments(core, { notes })
  await documents.load()
  const rights = new DocumentRights(documents, [{ notes: { byOwner: ['ada'] } }])
  const all = { from: Uint8Array.of(0x60), to: Uint8Array.of(0x61) }
  const watch = await core.watch({ ranges: [all], since: undefined, timeoutMs: timeoutMsDefault })
  await db.transaction(async tx => {
    for (let id = 0; id < 100; id++) await tx.collections.notes.insert({ id, owner: 'ada' })
  })
  const [commit] = unpackBatches(await watch.next())
  const mayRead = vi.spyOn(rights, 'mayRead')
  expect(rights.changes(commit!, () => true).resync).toBe(false)
  expect(mayRead.mock.calls.length).toBeLessThan(500)
  await db.close()
})

it('has to read again after a document that only a newer HarmonyDB can decode', async () => {
  const core = await openLoneCore()
  const schema = z.object({ id: z.string(), owner: z.string() })
  const documents = new HostDocuments(core, {
    notes: collection({ schema, key: 'id', indexes: { byOwner: ['owner'] } }),
  })
  await documents.load()
  const rights = new DocumentRights(documents, [{ notes: { byOwner: ['ada'] } }])
  const op = { type: 'put', key: concatBytes(prefixOf(16), encodeKey('x')), value: Uint8Array.of(0x7f) } as const
  const { version } = await core.write({ ops: [op], checks: [], idempotencyKey: undefined, timeoutMs: 3000 })
  const at = parseVersion(version)!
  const commit = { version: at, resync: false, ops: [op] }
  expect(await rights.readable([commit], () => true)).toEqual([{ version: at, resync: true, ops: [] }])
  await core.close()
})

it('U24 reads again after a commit with an outdated document of its own, and of no other', async () => {
  const core = await openLoneCore()
  const schema = z.object({ id: z.string(), owner: z.string() })
  const shared = { key: 'id', indexes: { byOwner: ['owner'] } } as const
  const before = collection({ ...shared, schema: schema.extend({ remark: z.string() }) })
  const db = createDatabase(core, undefined, { collections: collectionLayer({ notes: before }) })
  await db.collections.notes.insert({ id: 'first', owner: 'bob', remark: '' })
  const all = { from: Uint8Array.of(0x60), to: Uint8Array.of(0x61) }
  const watch = await core.watch({ ranges: [all], since: undefined, timeoutMs: timeoutMsDefault })
  for (const owner of ['ada', 'bob']) await db.collections.notes.insert({ id: owner, owner, remark: 'dropped' })
  const commits = unpackBatches(await watch.next())
  const documents = new HostDocuments(core, {
    notes: collection({ ...shared, schema, migrations: { 2: [dropField('remark')] } }),
  })
  await documents.load()
  await documents.beginMigrations()
  const rights = new DocumentRights(documents, [{ notes: { byOwner: ['ada'] } }])
  // The beginning of the migration changes what is readable.
  expect(await rights.readable(unpackBatches(await watch.next()), () => true)).toMatchObject([{ resync: true }])
  // As if the documents had come after it. Earlier commits are never sent.
  vi.spyOn(documents, 'rightFrom').mockResolvedValue(0)
  expect(await rights.readable(commits, () => true)).toMatchObject([
    { resync: true, ops: [] },
    { resync: false, ops: [] },
  ])
  await db.close()
})

it('is not told to wait for a unique index that two documents contradict', async () => {
  const core = await openLoneCore()
  const schema = z.object({ id: z.number(), mail: z.string() })
  const before = createDatabase(core, undefined, {
    collections: collectionLayer({ people: collection({ schema, key: 'id' }) }),
  })
  for (const id of [1, 2]) await before.collections.people.insert({ id, mail: 'a@x' })
  const people = collection({ schema, key: 'id', indexes: { byMail: { on: ['mail'], unique: true } } })
  const db = createDatabase(core, undefined, { collections: collectionLayer({ people }) })
  const documents = new HostDocuments(core, { people })
  const rights = new DocumentRights(documents, [{ people: { byMail: ['a@x'] } }])
  const prefix = prefixOf(16)
  const refusal = async (): Promise<string | undefined> => {
    await documents.load()
    return rights.refusesRange({ from: prefix, to: concatBytes(prefix, behindAll) }, false)?.code
  }
  expect(await refusal()).toBe('TIMEOUT')
  await db.collections.people.find({ limit: 0 })
  await expect.poll(refusal).toBe('FORBIDDEN')
  // What is left of the index leads to documents as they were, which its code could follow.
  const entries = concatBytes(prefixOf(17), encodeKey('a@x'))
  const refused = rights.refusesRange({ from: entries, to: concatBytes(entries, behindAll) }, false)
  expect(refused?.code).toBe('FORBIDDEN')
  await db.close()
})
