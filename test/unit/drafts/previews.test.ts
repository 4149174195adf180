/** A waiting draft runs again only if something that it has read has changed. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { nodeWebAssembly } from '../../../platform/node/host.ts'
import type { Space, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { accelerateChecksums } from '../../../src/base/checksum.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { createPageCodec } from '../../../src/engine/storage/page-file/page-codec.ts'
import { seedsOf } from '../../support/seeds.ts'
import { sleep } from '../../support/waiting.ts'
import { offlineDevice, shownBy } from './device.ts'

const rows = collection({
  schema: z.object({ id: z.number(), group: z.number(), rank: z.number() }),
  key: 'id',
  indexes: { byGroup: ['group'] },
})
type Tx = Transaction<{ rows: typeof rows }>

async function counting() {
  const runs: number[] = []
  const start = await offlineDevice(
    { rows },
    {
      async add(tx: Tx, id: number) {
        runs.push(id)
        const group = (await tx.get<number>(['group of', id])) ?? 0
        await tx.collections.rows.insert({ id, group, rank: 0 })
      },
      async append(tx: Tx, id: number) {
        runs.push(id)
        const rank = await tx.collections.rows.count({ index: 'byGroup', eq: [0] })
        await tx.collections.rows.insert({ id, group: 0, rank })
      },
    },
  )
  return { ...(await start()), runs }
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

describe.each(['add', 'append'] as const)('drafts that %s documents', name => {
  it('run once each while more are made and other keys change', async () => {
    const { db, runs } = await counting()
    const list = db.collections.rows.live()
    const total = db.live(['total'], state => state.collections.rows.count())
    for (const id of upTo(30)) {
      db.mutate[name](id)
      await Promise.all([shownBy(list, ({ length }) => length > id), shownBy(total, count => count > id)])
      if (id % 3 === 0) await db.put('elsewhere', id)
    }
    expect(runs).toEqual(upTo(30))
  })

  it('do not run again when those before them are committed', async () => {
    const { db, runs, connect } = await counting()
    const list = db.collections.rows.live()
    list.subscribe(() => {})
    const drafts = upTo(30).map(id => db.mutate[name](id))
    await shownBy(list, ({ length }) => length === 30)
    runs.length = 0
    connect()
    await drafts.at(-1)?.committed
    await shownBy(list, all => all.every(row => db.draftOf(row) === undefined))
    // These are the runs of the sender.
    expect(runs).toEqual(upTo(30))
  })
})

it('a commit runs the drafts that have read what it changes, and no others', async () => {
  const { db, runs } = await counting()
  const list = db.collections.rows.live()
  for (const id of upTo(10)) db.mutate.add(id)
  await shownBy(list, ({ length }) => length === 10)
  runs.length = 0
  await db.put(['group of', 4], 9)
  await shownBy(list, all => all[4]?.group === 9)
  expect(runs).toEqual([4])
})

type Cells = ReadonlyMap<number, number>
interface Move {
  readonly kind: number
  readonly from: number
  readonly to: number
}

/** What a move makes of the cell `to`. Undefined deletes it. */
async function outcomeOf({ kind, from }: Move, get: (at: number) => unknown, tail: (at: number) => unknown) {
  if (kind === 0) return undefined
  if (kind === 1) return ((await tail(from)) as number[]).reduce((sum, value) => (sum * 3 + value) % 1000, 1)
  const value = (await get(from)) as number | undefined
  if (value === undefined && kind === 2) throw new Error('empty')
  return (value ?? 0) + 1
}

async function move(tx: Transaction, one: Move): Promise<void> {
  const tail = async (at: number) =>
    (await tx.scan<number>({ prefix: 'cell', start: ['cell', at] }, { limit: 3 }).toArray()).map(({ value }) => value)
  const value = await outcomeOf(one, at => tx.get(['cell', at]), tail)
  if (value === undefined) tx.delete(['cell', one.to])
  else tx.put(['cell', one.to], value)
}

const sorted = (cells: Cells) => [...cells].sort(([a], [b]) => a - b)

async function afterMoves(start: Cells, moves: readonly Move[]): Promise<Cells> {
  const cells = new Map(start)
  const tail = (from: number) =>
    sorted(cells)
      .flatMap(([at, value]) => (at >= from ? [value] : []))
      .slice(0, 3)
  for (const one of moves) {
    await outcomeOf(one, at => cells.get(at), tail).then(
      value => (value === undefined ? cells.delete(one.to) : cells.set(one.to, value)),
      () => {},
    )
  }
  return cells
}

it.each(seedsOf(3, 200))('the screen shows what running all drafts again would (seed %i)', async seed => {
  const random = seededRandom(seed)
  const { db } = await (await offlineDevice({}, { move }))()
  const screen = db.live(['cells'], async state =>
    (await state.scan<number>({ prefix: 'cell' }).toArray()).map(({ key, value }) => [key[1], value]),
  )
  screen.subscribe(() => {})
  let committed: Cells = new Map()
  const waiting: Move[] = []
  for (let step = 0; step < 50; step++) {
    const one = { kind: random.below(5), from: random.below(8), to: random.below(8) }
    if (random.chance(0.5)) {
      waiting.push(one)
      db.mutate.move(one)
    } else {
      committed = await afterMoves(committed, [one])
      await db.transaction(tx => move(tx, one)).catch(() => {})
    }
    const expected = sorted(await afterMoves(committed, waiting))
    await expect.poll(() => screen.current, { interval: 1, timeout: 10_000 }).toEqual(expected)
  }
})

it('D14 a waiting draft says why it would be refused, for as long as it would', async () => {
  const start = await offlineDevice(
    { rows },
    {
      sell: (tx: Tx) => void tx.add('stock', -1, { min: 0 }),
      insert: async (tx: Tx) => void (await tx.collections.rows.insert({ id: 1, group: 0, rank: 0 })),
      move: (tx: Tx) => void tx.in(annex()).put('moved', true),
      refuse() {
        throw new Error('closed today')
      },
    },
  )
  const { db, connect } = await start()
  const annex = (): Space => db.space('annex') as unknown as Space
  onTestFinished(db.collections.rows.live().subscribe(() => {}))
  const { sell, insert, move, refuse } = db.mutate
  const drafts = [sell(), insert(), insert(), move(), refuse()]
  const codes = () => db.drafts.current!.map(({ wouldBeRefused }) => wouldBeRefused?.code)
  await shownBy(db.drafts, all => all[4]?.wouldBeRefused?.reason === 'closed today')
  expect(codes()).toEqual(['BOUND', undefined, 'EXISTS', undefined, 'REFUSED'])
  await db.put('stock', 1)
  await shownBy(db.drafts, all => all[0]!.wouldBeRefused === undefined)
  expect(codes()).toEqual([undefined, undefined, 'EXISTS', undefined, 'REFUSED'])
  connect()
  await Promise.allSettled(drafts.map(({ committed }) => committed))
  expect(drafts.map(({ code }) => code)).toEqual([undefined, undefined, 'EXISTS', undefined, 'REFUSED'])
  expect(codes()).toEqual([undefined, undefined])
})

it('D5 a commit is not shown under a slow preview of the state before it', async () => {
  async function append(tx: Tx, id: number) {
    await sleep(100)
    await tx.collections.rows.insert({ id, group: 0, rank: await tx.collections.rows.count() })
  }
  const { db } = await (await offlineDevice({ rows }, { append }))()
  await db.collections.rows.insert({ id: 0, group: 0, rank: 0 })
  const list = db.collections.rows.live()
  await list.ready
  db.mutate.append(9)
  await shownBy(list, ({ length }) => length === 2)
  const all = shownBy(list, ({ length }) => length === 3)
  await db.collections.rows.insert({ id: 1, group: 0, rank: 1 })
  expect((await all).map(({ rank }) => rank)).toEqual([0, 1, 2])
})

it('a mutator that reads for update is previewed, and locks nothing meanwhile', async () => {
  const raise = async (tx: Transaction) => tx.put('n', ((await tx.get<number>('n', { forUpdate: true })) ?? 0) + 1)
  const { db, connect } = await (await offlineDevice({}, { raise }))()
  const live = db.live(['n'], state => state.get('n'))
  const draft = db.mutate.raise()
  await shownBy(live, n => n === 1)
  await db.transaction(raise)
  await shownBy(live, n => n === 2)
  connect()
  await draft.committed
  expect(await db.get('n')).toBe(2)
})

it('the bases of a burst ask for the status of the core as often as that of one draft', async () => {
  const { db, core } = await counting()
  await db.collections.rows.insertMany(upTo(40).map(id => ({ id, group: 0, rank: 0 })))
  const status = vi.spyOn(core, 'statusSnapshot')
  const callsFor = async (count: number): Promise<number> => {
    status.mockClear()
    await Promise.all(upTo(count).map(id => db.draft.rows.update(id, { rank: count }).kept))
    return status.mock.calls.length
  }
  expect(await callsFor(40)).toBe(await callsFor(1))
})

it('a document has the draft that is shown, also if a covered one has written the same', async () => {
  const { db } = await counting()
  const drafts = [0, 1, 0].map(rank => db.draft.rows.put({ id: 1, group: 0, rank }))
  const [row] = await db.collections.rows.live().ready
  expect(db.draftOf(row)?.id).toBe(drafts[2]!.id)
  expect(db.draftOf({ ...row, rank: 1 })).toBeUndefined()
})

it('a frame reads only the last of many drafts of a long text', async () => {
  const notes = collection({ schema: z.object({ id: z.number(), text: z.string() }), key: 'id' })
  const { db } = await (await offlineDevice({ notes }, {}))()
  const list = db.collections.notes.live()
  const type = async (length: number) => {
    const { kept } = db.draft.notes.put({ id: 1, text: 'x'.repeat(length) })
    await Promise.all([kept, shownBy(list, ([note]) => note?.text.length === length && !!db.draftOf(note))])
  }
  for (const n of upTo(40)) await type(1000 + n)
  const usual = createPageCodec(nodeWebAssembly).checksum
  const checksum = vi.fn(usual)
  accelerateChecksums(checksum)
  onTestFinished(() => accelerateChecksums(usual))
  await type(1040)
  expect(checksum.mock.calls.length).toBeLessThan(20)
})
