/** A restore finds out what is wrong with a file before it deletes anything. */
import { afterEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import type { CollectionDefinitions } from '../../../src/api/collection-types.ts'
import type { ImportSource, Key, KeySpace } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { catalogKey, prefixOf } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { blockedOf } from '../../../src/hosting/sync/server/blocked-guests.ts'
import { claimDatabase } from '../../../src/hosting/witness/store.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { blockedRow } from '../../../src/kv/rows/blocked-guests.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const formats = ['binary', 'jsonl'] as const
const schema = z.object({ id: z.number(), code: z.number().default(0) })
const notes = collection({ schema, key: 'id' })
const cores: Core[] = []
afterEach(() => Promise.all(cores.splice(0).map(core => core.close())))

async function open<const C extends CollectionDefinitions>(definitions: C) {
  const core = await openLoneCore()
  cores.push(core)
  return { core, db: createDatabase<C>(core, undefined, { collections: collectionLayer(definitions) }) }
}

const saved = (from: Pick<KeySpace, 'export'>, format: (typeof formats)[number]): Promise<Blob> =>
  new Response(from.export({ format })).blob()
const lines = (...records: readonly object[]): Blob => new Blob(records.map(record => `${JSON.stringify(record)}\n`))
const gzipped = (file: Blob): ImportSource => file.stream().pipeThrough(new CompressionStream('gzip'))
const putRow = (core: Core, key: Uint8Array, value: Uint8Array) =>
  core.write({ ops: [{ type: 'put', key, value }], checks: [], idempotencyKey: undefined, timeoutMs: 10_000 })

/** Offers the file as a blob, a stream and compressed, to a database with data. */
async function expectRefused(file: Blob, error: object, intoSpace = false): Promise<void> {
  const { db } = await open({ notes })
  await db.put('title', 'mine')
  await db.collections.notes.insert({ id: 7 })
  await db.space('attic').put('box', 1)
  const before = await (await saved(db, 'jsonl')).text()
  for (const given of [file, file.stream(), gzipped(file)]) {
    await expect((intoSpace ? db.space('attic') : db).import(given, { replace: true })).rejects.toMatchObject(error)
    expect(await (await saved(db, 'jsonl')).text()).toBe(before)
  }
  await db.collections.notes.insert({ id: 8 })
}

describe('the backup of a witness', () => {
  const rooms = [
    ['head', 'a'],
    ['terms', 'a'],
    ['entry', 'a', 1, 0],
    ['chunk', 'a', 's', -1],
  ]
  async function fileWith(keys: readonly Key[], format: (typeof formats)[number]): Promise<Blob> {
    const { db } = await open({})
    await claimDatabase(db as never)
    for (const key of keys) await db.put(key, new Uint8Array(3))
    return saved(db, format)
  }

  test.each(formats)('replaces nothing, as %s', async format => {
    const error = { code: 'VALIDATION', message: expect.stringContaining('harmonydb witness restore') }
    for (const keys of [[], rooms]) await expectRefused(await fileWith(keys, format), error)
  })

  test('is told from an app that has the same keys among others', async () => {
    const { db } = await open({})
    await db.import(await fileWith([...rooms, 'title'], 'binary'), { replace: true })
    expect(await db.get('witness')).toBe(1)
  })
})

describe('blank files', () => {
  test.each(['\n', '\r\n', '  ', '\n\n\t', '\ufeff'])('%j replaces nothing', text =>
    expectRefused(new Blob([text]), { code: 'CORRUPT', message: expect.stringContaining('blank') }),
  )

  test('a line feed, which earlier versions wrote for an empty database, is restored into an empty one', async () => {
    const { db } = await open({ notes })
    for (const replace of [false, true]) await db.import(new Blob(['\n']), { replace })
    await db.collections.notes.insert({ id: 1 })
    expect(await db.collections.notes.count()).toBe(1)
  })

  test.each(formats)('the backup of an empty database is not blank (%s)', async format => {
    const { db } = await open({ notes })
    const file = await saved(db, format)
    await db.put('title', 'mine')
    await db.import(file, { replace: true })
    expect(await db.scan().toArray()).toEqual([])
  })
})

describe.each(formats)('documents that this app cannot read (%s)', format => {
  const newer = { notes: collection({ schema, key: 'id', migrations: { 2: [] } }) }

  test.each(['the database', 'a space'])('a newer version in %s', async where => {
    const { db } = await open(newer)
    await db.put('title', 'theirs')
    await (where === 'a space' ? db.space('far') : db).collections.notes.insert({ id: 1 })
    const message = expect.stringMatching(/"notes".*version 2.*version 1/)
    await expectRefused(await saved(db, format), { code: 'VERSION_MISMATCH', message })
  })

  test('ids in another field', async () => {
    const { db } = await open({ notes: collection({ schema, key: 'code' }) })
    await db.collections.notes.insert({ id: 1 })
    await expectRefused(await saved(db, format), { code: 'VALIDATION', message: expect.stringContaining('"code"') })
  })

  test('an empty database refuses them, too, and stays usable', async () => {
    const from = await open(newer)
    await from.db.put('title', 'theirs')
    await from.db.collections.notes.insert({ id: 1 })
    const file = await saved(from.db, format)
    const { db } = await open({ notes })
    await expect(db.import(file)).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
    expect(await db.get('title')).toBeUndefined()
    await db.collections.notes.insert({ id: 2 })
    await expect((await open({ notes })).db.import(file.stream())).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
  })

  test('collections that it does not declare are restored', async () => {
    const from = await open(newer)
    await from.db.collections.notes.insert({ id: 1 })
    const { db } = await open({ others: notes })
    await db.import(await saved(from.db, format), { replace: true })
    expect(await (await saved(db, 'jsonl')).text()).toContain('"version":2')
  })
})

describe('files with sound checksums or lines', () => {
  const definition = { key: 'id', version: 1, isMigrating: false, indexes: [] }

  test.each([
    ['VERSION_MISMATCH', 'a catalog of a newer format', catalogKey, encodeValue({ format: 99 })],
    ['CORRUPT', 'a catalog without collections', catalogKey, encodeValue({ format: 1 })],
    ['CORRUPT', 'a document that is cut off', Uint8Array.of(...prefixOf(16), 1), encodeValue({ id: 1 }).slice(0, -1)],
  ])('%s for %s', async (code, _, key, value) => {
    const { db, core } = await open({ notes })
    await db.collections.notes.insert({ id: 1 })
    await putRow(core, key, value)
    await expectRefused(await saved(db, 'binary'), { code })
  })

  test.each([
    ['VERSION_MISMATCH', { version: 2, definition }],
    ['CORRUPT', { definition: { ...definition, version: 'one' } }],
    ['CORRUPT', { definition: { ...definition, indexes: [{ on: ['id'], unique: 'yes' }] } }],
  ])('%s for a document with %j', (code, fields) =>
    expectRefused(lines({ collection: 'notes', document: { id: 1 }, ...fields }), { code }),
  )

  test('more spaces than a database can have, or a name that is too long', async () => {
    const many = Array.from({ length: 65 }, (_, i) => ({ space: [i], key: ['a'], value: 1 }))
    await expectRefused(lines(...many), { code: 'TOO_LARGE' })
    await expectRefused(lines({ space: ['x'.repeat(1500)], key: ['a'], value: 1 }), { code: 'TOO_LARGE' })
  })

  test('text with several spaces, for one space', () =>
    expectRefused(
      lines({ key: ['a'], value: 1 }, { space: ['b'], key: ['a'], value: 1 }),
      { code: 'VALIDATION' },
      true,
    ))
})

describe.each(formats)('blocked guests (%s)', format => {
  const blocked = async (core: Core, issuedMs: number): Promise<string[]> => {
    const guests = ['shop:ada', 'shop:bob', 'shop:eve'].map(id => ({ id, issuedMs }))
    return (await blockedOf(core, guests)).map(({ id }) => id)
  }

  test('are saved, and a restore unblocks none', async () => {
    const from = await open({ notes })
    await from.db.collections.notes.insert({ id: 1 })
    await putRow(from.core, blockedRow('shop:ada'), encodeValue(100))
    await putRow(from.core, blockedRow('shop:bob'), encodeValue(100))
    const file = await saved(from.db, format)

    const fresh = await open({ notes })
    await putRow(fresh.core, blockedRow('shop:eve'), encodeValue(100))
    await fresh.db.import(file)
    expect(await blocked(fresh.core, 99)).toEqual(['shop:ada', 'shop:bob', 'shop:eve'])
    expect(await blocked(fresh.core, 101)).toEqual([])
    expect(await fresh.db.collections.notes.count()).toBe(1)

    await putRow(from.core, blockedRow('shop:bob'), encodeValue(200))
    await putRow(from.core, blockedRow('shop:eve'), encodeValue(200))
    await from.db.import(file, { replace: true })
    expect(await blocked(from.core, 150)).toEqual(['shop:bob', 'shop:eve'])
  })
})
