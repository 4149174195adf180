/** K14: writes that wait in a transaction share their reads, and end as they would one by one. */
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { Isolation, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { keyText } from '../../../src/base/key-map.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import type { Core, CoreWrite } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { resultOrCode } from '../../support/outcomes.ts'

const definitions = {
  halls: collection({ schema: z.object({ id: z.number() }).refine(async ({ id }) => id !== 3), key: 'id' }),
  seats: collection({
    schema: z.object({
      id: z.number(),
      holder: z.string().optional(),
      hall: z.number().optional(),
      row: z.number().default(1),
      text: z.string().optional(),
    }),
    key: 'id',
    indexes: { holder: { on: ['holder'], unique: true }, row: ['row'] },
    references: { hall: 'halls' },
    totals: { inRow: { by: ['row'] } },
  }),
}
type Tx = Transaction<typeof definitions>

let core: LocalCore
beforeAll(async () => {
  core = await openLoneCore()
})
afterAll(() => core.close())

let spaces = 0

/** An empty space whose reads and writes are noted. */
function watched() {
  const seen = {
    /** The number of keys in each read. */
    reads: [] as number[],
    writes: [] as CoreWrite[],
    /** Runs between a read and its answer. */
    onRead: async (_keys: number): Promise<unknown> => undefined,
  }
  const spaceOf: Core['space'] = name => {
    const inner = core.space(name)
    const getMany: Core['getMany'] = async (keys, options) => {
      seen.reads.push(keys.length)
      const entries = await inner.getMany(keys, options)
      await seen.onRead(keys.length)
      return entries
    }
    const write: Core['write'] = request => {
      seen.writes.push(request)
      return inner.write(request)
    }
    return Object.create(inner, { getMany: { value: getMany }, write: { value: write } })
  }
  const name = spaces++
  const open = (over: Core) =>
    createDatabase(over, undefined, { collections: collectionLayer(definitions) }).space(name)
  return { seen, space: open(Object.create(core, { space: { value: spaceOf } })), other: open(core) }
}

/** Its collections exist. */
async function begun() {
  const made = watched()
  await made.space.collections.halls.insert({ id: 0 })
  await made.space.collections.seats.insert({ id: -1 })
  made.seen.reads.length = 0
  return made
}

const upTo = (length: number): number[] => Array.from({ length }, (_, i) => i)

describe('the number of reads', () => {
  it.each(['insert', 'put'] as const)(
    'is small for 1,000 calls of %s with unique values and references',
    async verb => {
      const { space, seen } = await begun()
      await space.transaction(({ collections: { seats } }) =>
        Promise.all(upTo(1000).map(id => seats[verb]({ id, holder: `${id}`, hall: 0 }))),
      )
      expect(seen.reads.length).toBeLessThan(20)
      expect(await space.collections.seats.total('inRow', [1])).toBe(1001)
    },
  )

  it('is small if the transaction creates the collection, and for updates and deletions', async () => {
    const { space, seen } = watched()
    const readsOf = async (call: (tx: Tx, id: number) => Promise<unknown>): Promise<number> => {
      seen.reads.length = 0
      await space.transaction(tx => Promise.all(upTo(300).map(id => call(tx, id))))
      return seen.reads.length
    }
    expect(await readsOf((tx, id) => tx.collections.seats.insert({ id }))).toBeLessThan(15)
    expect(await readsOf((tx, id) => tx.collections.seats.update(id, { row: 2 }))).toBeLessThan(10)
    expect(await readsOf((tx, id) => tx.collections.seats.delete(id))).toBeLessThan(10)
  })

  it('is larger where documents are large, so that answers stay small', async () => {
    const { space, seen } = await begun()
    const text = 'x'.repeat(100_000)
    await space.transaction(tx => Promise.all(upTo(70).map(id => tx.collections.seats.insert({ id, text }))))
    seen.reads.length = 0
    await space.transaction(tx => Promise.all(upTo(70).map(id => tx.collections.seats.delete(id))))
    expect(seen.reads.filter(keys => keys > 13)).toHaveLength(1)
  })
})

const id = fc.nat(5)
const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined })
const fields = fc.record({ holder: maybe(fc.constantFrom('Ada', 'Bob', 'Cy')), hall: maybe(fc.nat(2)), row: fc.nat(2) })
const call = fc.record({ verb: fc.nat(7), id, fields })
type Call = typeof call extends fc.Arbitrary<infer T> ? T : never

function made({ collections: { seats, halls } }: Tx, { verb, id, fields }: Call): Promise<unknown> {
  if (verb < 3) return seats.insert({ id, ...fields })
  if (verb === 3) return seats.put({ id, ...fields })
  if (verb === 4) return seats.update(id, fields)
  if (verb === 5) return seats.delete(id)
  return verb === 6 ? halls.insert({ id: id % 4 }) : halls.delete(id % 3)
}

it('calls that wait together have the outcomes and the commit of calls that are awaited', async () => {
  const run = async (first: readonly Call[], then: readonly Call[], isolation: Isolation, isAwaited: boolean) => {
    const { space, seen } = watched()
    const results: unknown[] = []
    for (const calls of [first, then]) {
      seen.writes.length = 0
      const all = async (tx: Tx): Promise<void> => {
        if (isAwaited) for (const one of calls) results.push(await resultOrCode(made(tx, one)))
        else results.push(...(await Promise.all(calls.map(one => resultOrCode(made(tx, one))))))
      }
      await space.transaction(all, { isolation })
      const { ops, checks, additions } = seen.writes.find(({ ops }) => ops.length > 0) ?? {}
      results.push(
        ops,
        additions,
        checks?.map(({ key, at }) => [keyText(key), at > 0]),
      )
    }
    return results
  }
  const calls = fc.array(call, { maxLength: 25, size: 'max' })
  const isolation = fc.constantFrom<Isolation>('serializable', 'snapshot', 'read-committed')
  await fc.assert(
    fc.property(calls, calls, isolation, async (first, then, level) => {
      expect(await run(first, then, level, false)).toEqual(await run(first, then, level, true))
    }),
    { numRuns: 25 },
  )
})

describe('what was fetched ahead', () => {
  it.each(['serializable', 'snapshot', 'read-committed'] as const)('is checked by the commit: %s', async isolation => {
    const { space, other } = await begun()
    const tx = await space.begin({ isolation })
    await Promise.all(upTo(5).map(id => tx.collections.seats.insert({ id, holder: `${id}` })))
    await other.collections.seats.insert({ id: 3 })
    expect(await resultOrCode(tx.commit())).toBe('CONFLICT')
  })

  it('does not serve a later call', async () => {
    const { space, other } = await begun()
    const tx = await space.begin({ isolation: 'read-committed' })
    const { seats } = tx.collections
    await Promise.all(upTo(5).map(id => seats.delete(id)))
    await other.collections.seats.insert({ id: 3 })
    expect(await resultOrCode(seats.update(3, { row: 2 }))).toEqual({ id: 3, row: 2 })
    await tx.rollback()
  })

  it('is not used after the transaction has gone on to a newer state', async () => {
    const { space, seen } = await begun()
    const holder = await space.begin()
    await holder.get('key', { forUpdate: true })
    await holder.collections.seats.insert({ id: 3 })
    holder.put('key', 'new')
    const tx = await space.begin()
    let locked: Promise<unknown> | undefined
    seen.onRead = async keys => {
      if (keys < 4) return
      seen.onRead = async () => {}
      locked = resultOrCode(Promise.all([tx.get('key', { forUpdate: true }), holder.commit()]).then(([value]) => value))
      await locked
    }
    const outcomes = await Promise.all(upTo(5).map(id => resultOrCode(tx.collections.seats.insert({ id }))))
    expect(await locked).toBe('new')
    expect(outcomes.filter(outcome => outcome === 'EXISTS')).toHaveLength(1)
    await tx.commit()
  })

  it('may be refused, and each write then reads for itself', async () => {
    const { space, seen } = await begun()
    seen.onRead = async keys => {
      if (keys > 3) throw new HarmonyError('FORBIDDEN', 'too many keys')
    }
    await space.transaction(tx => Promise.all(upTo(10).map(id => tx.collections.seats.insert({ id }))))
    expect(seen.reads.filter(keys => keys > 3)).toHaveLength(1)
    expect(await space.collections.seats.count()).toBe(11)
  })
})

it('a get sees the writes that were called before it, and not the next one', async () => {
  const { space } = await begun()
  const found = await space.transaction(({ collections: { seats } }) =>
    Promise.all(
      upTo(4).map(row => {
        const before = seats.get(1)
        void seats.put({ id: 1, row })
        return before
      }),
    ),
  )
  expect(found.map(seat => seat?.row)).toEqual([undefined, 0, 1, 2])
})
