/** Making or committing a draft does no work for the others, and has the result of rebuilding. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import type { Draft, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { Call } from '../../../src/app/drafts/lifecycle/call.ts'
import { hasFailed } from '../../../src/app/drafts/lifecycle/machine.ts'
import { inSerialOrder, Ordered } from '../../../src/app/drafts/lifecycle/ordered.ts'
import { Preview } from '../../../src/app/drafts/preview/preview.ts'
import { basesOf, resultOf, runOf } from '../../../src/app/drafts/record/runs.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { KeyMap } from '../../../src/base/key-map.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Fields } from '../../../src/kv/database/layers/collection-layer.ts'
import { headOf } from '../../../src/kv/encoding/document-head.ts'
import { seedsOf } from '../../support/seeds.ts'
import { offlineDevice, shownBy } from './device.ts'

const rows = collection({
  schema: z.object({ id: z.number(), group: z.number(), rank: z.number() }),
  key: 'id',
  indexes: { byGroup: ['group'] },
})
type Tx = Transaction<{ rows: typeof rows }>

const mutators = {
  note: (tx: Tx, value: number) => void tx.put('note', value),
  async copyNote(tx: Tx, id: number) {
    await tx.collections.rows.update(id, { rank: (await tx.get<number>('note')) ?? 0 })
  },
  async count(tx: Tx, id: number) {
    await tx.collections.rows.update(id, { rank: await tx.collections.rows.count({ index: 'byGroup', eq: [0] }) })
  },
  async visit(tx: Tx, page: number) {
    const key = page.toString(16)
    tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1)
  },
  refuse() {
    throw new Error('no')
  },
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

/** A device that sends a draft only when the test asks for it. */
async function deviceWith(documents: number) {
  const { db, connect, outbox } = await (await offlineDevice({ rows }, mutators))()
  await db.collections.rows.insertMany(upTo(documents).map(id => ({ id, group: 0, rank: 0 })))
  const noteAttempt = outbox.noteAttempt.bind(outbox)
  let allowed = 0
  outbox.noteAttempt = serial =>
    serial <= allowed ? noteAttempt(serial) : Promise.reject(new HarmonyError('TIMEOUT', 'not yet'))
  /** The next new draft wakes the sender. */
  function allow(draft: Draft): void {
    allowed = (draft as Call).stored!.serial
    connect()
  }
  return { db, connect, allow }
}

afterEach(() => void vi.restoreAllMocks())

/** All that a preview answers. */
function answersOf({ executions, calls, isBlocked }: Preview): string {
  const ops = executions.within(undefined, undefined)
  const values = ops.flatMap(op => (op.type === 'put' && op.value.length > 0 ? [op.value] : []))
  const names = calls.flatMap(({ target }) => target?.name ?? [])
  return JSON.stringify({
    isBlocked,
    hasWrites: executions.hasWrites,
    calls: calls.map(({ id }) => id),
    executions: executions.slice().map(({ call, refusal }) => [call.id, refusal]),
    writes: ops.map(op => `${op.key} ${op.type === 'put' && op.value} ${executions.get(op.key) === op}`),
    authors: values.map(value => executions.authorOf(value.subarray(headOf(value, 0, value.length).from))?.id),
    creators: names.map(name => [executions.creatorOf(name)?.call.id, executions.firstPutOf(name)?.id]),
  })
}

/** Rebuilds each preview from nothing. */
function rebuilding() {
  const { of } = Preview
  const pairs: { readonly preview: Preview; readonly answers: string; readonly rebuilt: Preview }[] = []
  vi.spyOn(Preview, 'of').mockImplementation(async (ground, calls, given, ...former) => {
    const host = { ...given, endsBefore: undefined }
    const failed = () => `${calls.flatMap(({ creators }) => creators).filter(id => hasFailed(host.state, id))}`
    for (;;) {
      const before = failed()
      const preview = await of(ground, calls, host, ...former)
      const pair = { preview, answers: answersOf(preview), rebuilt: await of(ground, calls, host) }
      // If a creator has failed between the two, the next preview has to notice that.
      former = [preview]
      if (failed() !== before) continue
      pairs.push(pair)
      return preview
    }
  })
  return pairs
}

function expectRebuilt(pairs: ReturnType<typeof rebuilding>): void {
  expect(pairs).not.toHaveLength(0)
  for (const { preview, answers, rebuilt } of pairs) {
    expect(answers).toBe(answersOf(rebuilt))
    expect(answersOf(preview), 'later previews have not changed it').toBe(answers)
    expect(preview.ranges.covers(rebuilt.ranges)).toBe(true)
  }
}

it.each(seedsOf(3, 200))('D8, D18 previews and bases equal those that are rebuilt (seed %i)', async seed => {
  const random = seededRandom(seed)
  const { db, connect, allow } = await deviceWith(4)
  const pairs = rebuilding()
  const list = db.collections.rows.live()
  list.subscribe(() => {})
  connect()
  const made: Call[] = []
  const waiting = () => made.filter(({ isDecided }) => !isDecided)
  const kinds = [
    (id: number, rank: number) => db.draft.rows.update(id, { rank }),
    (id: number, rank: number) => db.draft.rows.update(id, { group: rank % 2 }),
    (id: number, rank: number) => db.draft.rows.put({ id, group: 1, rank }),
    (_: number, rank: number) => db.draft.rows.insert({ id: 10 + (rank % 9), group: 0, rank }),
    (_: number, rank: number) => db.mutate.note(rank),
    (id: number) => db.mutate.copyNote(id),
    (id: number) => db.mutate.count(id),
  ].slice(0, [4, 6, 7][seed % 3])
  for (const step of upTo(50)) {
    const [id, roll, before] = [random.below(4), step < 8 ? 9 : random.below(10), waiting()]
    const sent = roll < 3 ? before[random.below(2)] : undefined
    if (sent !== undefined) allow(sent)
    if (roll === 3) await before[random.below(before.length + 1)]?.withdraw()
    if (roll === 4) await db.transaction(tx => tx.collections.rows.update(id, { rank: -step, group: step % 2 }))
    if (roll === 5) await db.put('note', -step)
    const call = kinds[random.below(kinds.length)]!(id, step) as Call
    made.push(call)
    await Promise.all([call.kept, sent?.committed.catch(() => {})])
    await list.ready
    // A new result reads the frame, and the old one has followed the differences.
    if (step % 10 === 9) expect(list.current).toEqual(await db.collections.rows.live({ limit: 100 + step }).ready)
    if (sent !== undefined || call.isOfApp || call.target!.write === 'insert') continue
    const run = runOf(call, waiting())
    const committed: Fields | undefined = await db.collections.rows.get(id)
    const base = basesOf(run).at(-1)
    if (waiting().some(({ isOfApp }) => isOfApp)) expect(resultOf(call, base)).toEqual(list.current![id])
    else expect(base).toEqual(run.slice(0, -1).reduce((document, one) => resultOf(one, document), committed))
  }
  expect(pairs.length).toBeGreaterThanOrEqual(50)
  expectRebuilt(pairs)
})

it.each(seedsOf(3, 200))('D8, D24 previews equal those that are rebuilt while creators fail (seed %i)', async seed => {
  const random = seededRandom(seed)
  const { db, connect } = await deviceWith(2)
  const pairs = rebuilding()
  connect()
  const list = db.collections.rows.live()
  list.subscribe(() => {})
  // Equal documents let a creator fail without a change to what later drafts read.
  const row = (id: number) => ({ id, group: 0, rank: 0 })
  const made: Draft[] = []
  const make = (draft: Draft) => made[made.push(draft) - 1]!.kept
  const kinds = [
    (id: number) => make(db.draft.rows.insert(row(id))),
    (id: number) => make(db.draft.rows.put(row(id))),
    (id: number) => make(db.draft.rows.update(id, { rank: 1 })),
    (id: number) => make(db.draft.rows.upsert(id, { group: 0, rank: 0 })),
    (id: number) => make(db.draft.rows.delete(id)),
    (id: number) => db.transaction(tx => tx.collections.rows.put(row(id))),
    (id: number) => db.transaction(tx => tx.collections.rows.delete(id)),
    // The draft may have been refused with its creator.
    (at: number) =>
      made
        .splice(at - 1, 1)[0]
        ?.withdraw()
        .catch(error => expect(error.code).toBe('CONFLICT')),
  ]
  for (const step of upTo(40)) {
    await (step < 2 ? kinds[0]!(2 + step) : random.pick(kinds)(1 + random.below(3)))
    await list.ready
  }
  expectRebuilt(pairs)
})

it('D24 an edit is shown only while its creator succeeds, even if it reads the same document', async () => {
  const { db, connect } = await deviceWith(1)
  connect()
  const one = db.collections.rows.liveOne(1)
  one.subscribe(() => {})
  const row = { id: 1, group: 0, rank: 0 }
  const creator = db.draft.rows.insert(row)
  const edit = db.draft.rows.update(1, { rank: 1 })
  const shown = async () => [(await one.ready)?.rank, edit.wouldBeRefused?.code]
  await edit.kept
  expect(await shown()).toEqual([1, undefined])
  await db.transaction(tx => tx.collections.rows.put(row))
  expect(await shown()).toEqual([0, 'ABSENT'])
  await db.transaction(tx => tx.collections.rows.delete(1))
  expect(await shown()).toEqual([1, undefined])
  await creator.withdraw()
  expect(await one.ready).toBeNull()
})

it.each(seedsOf(5, 200))('the order of drafts equals that of sorting them again (seed %i)', seed => {
  const random = seededRandom(seed)
  const drafts = new Ordered<{ readonly id: number; stored: { serial: number } | undefined }>()
  for (const id of upTo(300)) {
    const [all, roll] = [inSerialOrder(drafts.added), random.below(4)]
    const any = random.chance(0.2) ? all[random.below(all.length + 1)] : undefined
    const draft = any ?? (roll === 0 ? all[0] : all.find(({ stored }) => stored === undefined))
    if (draft === undefined || roll > 2) drafts.add({ id, stored: any && { serial: id } })
    else if (roll === 0) drafts.delete(draft)
    else drafts.add(Object.assign(draft, { stored: { serial: id } }))
    if (random.chance(0.5)) expect(drafts.all).toEqual(inSerialOrder(drafts.added))
  }
})

describe.each([
  ['one document', () => 0, false],
  ['many documents', (i: number) => i, false],
  ['one document, with a mutator', () => 0, true],
])('with a backlog in %s', (_, idOf, hasMutator) => {
  /** Counts the lookups of keys, and how often a draft of the backlog is applied to a base. */
  async function workAfter(count: number) {
    const { db, allow } = await deviceWith(count)
    const list = db.collections.rows.live({ limit: 5 })
    list.subscribe(() => {})
    const backlog = upTo(count).map(i => db.draft.rows.update(idOf(i), { rank: i + 1 }) as Call)
    if (hasMutator) db.mutate.note(1)
    const type = async (rank: number) => {
      await Promise.all([db.draft.rows.update(0, { rank }).kept, shownBy(list, ([row]) => row?.rank === rank)])
      await list.ready
    }
    await type(-1)
    await type(-2)
    const spies = [
      vi.spyOn(KeyMap.prototype, 'get'),
      vi.spyOn(KeyMap.prototype, 'set'),
      ...backlog.map(({ edit }) => vi.spyOn(edit!, 'after')),
    ]
    const work = () => spies.reduce((sum, { mock }) => sum + mock.calls.length, 0)
    await type(-3)
    const making = work()
    allow(backlog[0]!)
    await backlog[0]!.committed
    const committing = work() - making
    vi.restoreAllMocks()
    return { making, committing }
  }

  it('making a draft, and committing the first, take no more work after 400 than after 10', async () => {
    const [few, many] = [await workAfter(10), await workAfter(400)]
    // The number of frames varies.
    expect(many.making).toBeLessThan(2 * few.making)
    expect(many.committing).toBeLessThan(2 * few.committing)
  })
})

it('D18 a base has what was committed since the last draft of its document', async () => {
  const { db } = await deviceWith(1)
  for (const rank of [1, 2, 3]) await db.draft.rows.update(0, { rank }).kept
  await db.transaction(tx => tx.collections.rows.update(0, { group: 7 }))
  const call = db.draft.rows.update(0, { rank: 4 }) as Call
  await call.kept
  expect(call.defaults.base.document).toEqual({ id: 0, group: 7, rank: 3 })
})

it('a commit reaches a draft whose range was joined with others', async () => {
  const { db } = await deviceWith(300)
  const first = db.collections.rows.live({ limit: 1 })
  first.subscribe(() => {})
  const drafts = upTo(300).map(id => db.draft.rows.update(id, { rank: 1 }))
  await shownBy(first, ([row]) => row?.rank === 1)
  await db.transaction(tx => tx.collections.rows.delete(250))
  await shownBy(db.drafts, all => all[250]?.wouldBeRefused !== undefined)
  expect(drafts.filter(({ wouldBeRefused }) => wouldBeRefused)).toHaveLength(1)
})

it('a commit reaches a result while drafts have many ranges on both sides of the watermark', async () => {
  const { db } = await deviceWith(2)
  const list = db.collections.rows.live()
  list.subscribe(() => {})
  db.draft.rows.update(0, { rank: 1 })
  db.draft.rows.update(1, { rank: 1 })
  // These keys have no more in common than the catalog and the documents.
  await Promise.all(upTo(250).map(page => db.mutate.visit(page).kept))
  await list.ready
  await db.transaction(tx => tx.collections.rows.update(1, { group: 7 }))
  expect((await list.ready)[1]).toEqual({ id: 1, group: 7, rank: 1 })
})

it('sending a draft does not read the refused ones again', async () => {
  const { db, connect, outbox } = await (await offlineDevice({ rows }, mutators))()
  connect()
  await Promise.allSettled(upTo(20).map(() => db.mutate.refuse().committed))
  await db.mutate.note(1).committed
  const reads = vi.spyOn(outbox, 'drafts')
  await db.mutate.note(2).committed
  const found = await Promise.all(reads.mock.results.map(({ value }) => value))
  expect(found.flat().map(({ mutator }) => mutator)).toEqual(['note'])
})
