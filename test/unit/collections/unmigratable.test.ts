/** A document that its migration refuses fails only the queries that select it. */

import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { z } from 'zod'
import type { DatabaseEvent } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { convertDocument } from '../../../src/index.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const schema = z.object({ id: z.number(), owner: z.number(), seat: z.number() })
type Note = z.infer<typeof schema>
const indexes = { byOwner: ['owner'], seat: { on: ['seat'], unique: true } } as const
const refused = { code: 'VALIDATION', message: expect.stringContaining('id 30 cannot be migrated') }

let core: Core
let events: DatabaseEvent[]
let scanned = 0

function open(release: object = {}) {
  const notes = collection({ schema, key: 'id', indexes, totals: { owned: { by: ['owner'] } }, ...release })
  const scan: Core['scan'] = async request => {
    const page = await core.scan(request)
    scanned += page.entries.count
    return page
  }
  const collections = collectionLayer({ notes }, event => events.push(event))
  const counting = Object.create(core, { scan: { value: scan } })
  return createDatabase(counting, undefined, { collections, live: createLivePage }).collections.notes
}

const failing = (change = (note: Note) => note) => ({
  migrations: {
    2: [
      convertDocument((note: Note) => {
        if (note.id === 30) throw new TypeError('no title')
        return change(note)
      }),
    ],
  },
})

async function stored() {
  const row = new EntryReader(await core.getMany([catalogKey], readDefaults))
  row.next()
  return decodeCatalog(row.bytes, row.valueFrom, row.valueTo).collections[0]!
}
const passed = () => expect.poll(stored).toMatchObject({ isMigrating: true, rewrittenTo: 2 })
const ids = (notes: readonly Note[] = []) => notes.map(({ id }) => id)

beforeEach(async () => {
  core = await openLoneCore()
  events = []
  await open().insertMany(Array.from({ length: 200 }, (_, id) => ({ id, owner: id % 10, seat: id })))
})
afterEach(() => core.close())

it('the answers are the same before and after the other documents are rewritten', async () => {
  const notes = open(failing())
  const own = { index: 'byOwner', eq: [0] } as const
  const check = () =>
    Promise.all([
      expect(notes.find({ index: 'byOwner', eq: [7] })).resolves.toHaveLength(20),
      expect(notes.find({ where: { owner: 7 } })).resolves.toHaveLength(20),
      expect(notes.find({ ...own, limit: 3 }).then(ids)).resolves.toEqual([0, 10, 20]),
      expect(notes.find({ ...own, limit: 1, filter: ({ id }) => id > 10 }).then(ids)).resolves.toEqual([20]),
      expect(notes.count(own)).resolves.toBe(20),
      expect(notes.total('owned', [7])).resolves.toBe(20),
      expect(notes.find({ ...own, limit: 4 })).rejects.toMatchObject(refused),
      expect(notes.find({ where: { owner: 0 } })).rejects.toMatchObject(refused),
      expect(notes.total('owned', [0])).rejects.toMatchObject(refused),
    ])
  await check()
  await passed()
  await check()
  expect(events).toMatchObject([{ type: 'error', error: refused }])
})

it('old and new indexes are used after the pass', async () => {
  const notes = open({ ...failing(), indexes: { ...indexes, both: ['owner', 'seat'] } })
  await notes.get(0)
  await expect.poll(async () => (await stored()).indexes.map(({ state }) => state)).toEqual(Array(3).fill('ready'))
  scanned = 0
  for (const index of ['byOwner', 'both'] as 'byOwner'[]) expect(await notes.find({ index, eq: [7] })).toHaveLength(20)
  expect(scanned).toBe(40)
})

it('a live result fails only while it would show the document', async () => {
  const notes = open(failing())
  const live = notes.live({ index: 'byOwner', eq: [0], limit: 3 })
  live.subscribe(() => {})
  expect(ids(await live.ready)).toEqual([0, 10, 20])
  await notes.delete(10)
  expect(live.error).toMatchObject(refused)
  await notes.delete(30)
  expect([live.error, ids(live.current)]).toEqual([undefined, [0, 20, 40]])
})

it.each(['delete', 'put'])('the migration ends after a %s of the document, with no further call', async repair => {
  const notes = open(failing())
  await notes.get(0)
  await passed()
  await (repair === 'put' ? notes.put({ id: 30, owner: 0, seat: 30 }) : notes.delete(30))
  await expect.poll(stored).toMatchObject({ isMigrating: false })
})

it('it ends after more repairs than a pass reports, although a read fails', async () => {
  const notes = open({ migrations: { 2: [convertDocument((note: Note) => (note.id < 25 ? {} : note))] } })
  await notes.get(100)
  await passed()
  const scan = vi.spyOn(core, 'scan').mockRejectedValueOnce(new HarmonyError('NO_QUORUM', 'no leader'))
  for (let id = 0; id < 25; id++) await notes.delete(id)
  await expect.poll(stored).toMatchObject({ isMigrating: false })
  expect(scan.mock.settledResults[0]).toMatchObject({ type: 'rejected' })
})

it('corrected code finds the document by its new values at once, and ends the migration', async () => {
  await open(failing()).get(0)
  await passed()
  const notes = open({ migrations: { 2: [convertDocument((note: Note) => ({ ...note, owner: 99 }))] } })
  expect(ids(await notes.find({ index: 'byOwner', eq: [99] }))).toEqual([30])
  await expect.poll(stored).toMatchObject({ isMigrating: false })
  expect(await stored()).not.toHaveProperty('rewrittenTo')
})

it('its old unique value holds up no other document, and unique values stay unique', async () => {
  const notes = open(failing(note => (note.id === 150 ? { ...note, seat: 30 } : note)))
  await notes.get(0)
  await passed()
  await expect(notes.insert({ id: 500, owner: 0, seat: 30 })).rejects.toMatchObject({ code: 'UNIQUE' })
  await notes.delete(30)
  expect(ids(await notes.find({ index: 'seat', eq: [30] }))).toEqual([150])
  expect(events.filter(({ type }) => type === 'duplicate')).toEqual([])
})
