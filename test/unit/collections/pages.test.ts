/** Which pages a query asks its core for, and when. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeRange } from '../../../src/kv/encoding/range.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { keysOf } from '../../../src/kv/ports/entries.ts'
import type { Core, CoreScan } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const schema = z.object({ id: z.number(), at: z.number() })
const collections = {
  notes: collection({ schema, key: 'id', indexes: { at: ['at'] } }),
}
const all = Array.from({ length: 2100 }, (_, id) => ({ id, at: -id }))

let core: LocalCore
beforeAll(async () => {
  core = await openLoneCore({ cacheBytes: 16 * 1024 * 1024 })
  await opened().db.transaction(tx => Promise.all(all.map(note => tx.collections.notes.insert(note))))
})
afterAll(() => core.close())

/** A new handle, which does not know the catalog. `onScan` may fail the read. */
function opened(over: LocalCore = core, onScan: (request: CoreScan) => void = () => {}) {
  const log: string[] = []
  const noted = (what: string): void => void log.push(what)
  const noting = (what: string, call: (...args: never[]) => unknown) => ({
    value: (...args: never[]) => {
      noted(what)
      return call(...args)
    },
  })
  const through: Core = Object.create(over, {
    getMany: noting('get', over.getMany.bind(over)),
    snapshot: noting('snapshot', over.snapshot.bind(over)),
    scan: {
      value: async (request: CoreScan) => {
        // Not the sample that each handle takes in the background.
        if (request.consistency !== 'local') noted(request.continuation === undefined ? 'first' : 'next')
        onScan(request)
        return over.scan(request)
      },
    },
  })
  const db = createDatabase(through, undefined, { collections: collectionLayer(collections) })
  /** A filter that notes each run of documents between two requests. */
  const filter = (): boolean => {
    if (log.at(-1) !== 'rows') noted('rows')
    return true
  }
  return { db, notes: db.collections.notes, filter, taken: () => log.splice(0).join(' ') }
}

it('the first query reads the catalog and one page', async () => {
  const finding = opened()
  expect(await finding.notes.find({ index: 'at', limit: 50 })).toEqual(all.slice(-50).reverse())
  expect(finding.taken()).toBe('get first')
  const counting = opened()
  expect(await counting.notes.count()).toBe(all.length)
  expect(counting.taken()).toBe('get first')
})

it('the first query of a collection that does not exist reads the catalog alone', async () => {
  const empty = await openLoneCore()
  const { notes, taken } = opened(empty)
  expect(await notes.find({ index: 'at' })).toEqual([])
  expect(taken()).toBe('get')
  expect(await opened(empty).notes.count()).toBe(0)
  await expect(opened(empty).notes.find({ index: 'none' as never })).rejects.toThrow(/has no index/)
  await empty.close()
})

it('a page that is certainly needed is asked for before the previous one is decoded', async () => {
  const { notes, filter, taken } = opened()
  await notes.get(0)
  taken()
  expect(await notes.find({ filter })).toEqual(all)
  expect(taken()).toBe('snapshot get first next rows next rows')
  expect(await notes.find({ filter, limit: 1024 })).toEqual(all.slice(0, 1024))
  expect(taken()).toBe('snapshot get first rows')
  expect(await notes.find({ filter, index: 'at', limit: 300 })).toEqual(all.slice(-300).reverse())
  expect(taken()).toBe('snapshot get first next get rows get rows')
})

it('a transaction does not read ahead, because its commit checks all that it has read', async () => {
  const { db, filter, taken } = opened()
  await db.transaction(tx => tx.collections.notes.find({ filter, limit: 300 }))
  expect(taken()).toMatch(/first rows next rows$/)
})

it('a page that was read ahead reports its error only if the query gets there', async () => {
  const { notes } = opened(core, ({ continuation }) => {
    if (continuation !== undefined) throw new HarmonyError('TIMEOUT', 'of the page')
  })
  const filter = (): boolean => {
    throw new Error('of the filter')
  }
  await expect(notes.find({ filter })).rejects.toThrow('of the filter')
  await expect(notes.find()).rejects.toThrow('of the page')
  expect(core.statusSnapshot().status.snapshots.held).toBe(0)
})

it('a page of followed entries that is full names the last entry that it covers', async () => {
  const { db } = opened()
  const [prefix, ids] = [encodeKey('long'), [0, 1, 2, 3, 4]]
  for (const id of ids) await db.put(['long', id], new Uint8Array(400_000))
  const ops = ids.map(id => ({ type: 'put', key: encodeKey(['index', id]), value: encodeKey(id) }) as const)
  await core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 10_000 })
  const range = { ...readDefaults, ...encodeRange({ prefix: ['index'] }), keysOnly: false, continuation: undefined }
  for (const [reverse, limit, covered] of [
    [false, 2, [0, 1]],
    [false, 5, [0, 1, 2]],
    [true, 5, [4, 3, 2]],
  ] as const) {
    const { entries, done, last } = await core.scan({ ...range, reverse, limit, follow: prefix, once: true })
    expect(keysOf(entries)).toEqual(covered.map(id => encodeKey(['long', id])))
    expect([done, last]).toEqual([false, encodeKey(['index', covered.at(-1)!])])
  }
})
