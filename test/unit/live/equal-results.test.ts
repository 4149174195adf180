/** A result that is equal to the one before calls no listener, and its equal parts stay. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { Live, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { sharedWith } from '../../../src/kv/database/live/equal-results.ts'
import { offlineDevice, shownBy } from '../drafts/device.ts'

const tasks = collection({
  schema: z.object({ id: z.number(), size: z.number(), due: z.date().optional() }),
  key: 'id',
  indexes: { bySize: ['size'] },
})
const add = (tx: Transaction<{ tasks: typeof tasks }>, id: number) => tx.collections.tasks.insert({ id, size: 1 })

async function open() {
  const device = await (await offlineDevice({ tasks }, { add }))()
  const list = device.db.collections.tasks
  for (const id of [2, 4, 6]) await list.insert({ id, size: 1, due: new Date(id) })
  return { ...device, list }
}

/** The values with which a listener is called from now on. */
async function heard<T>(live: Live<T>): Promise<(T | undefined)[]> {
  await live.ready
  const values: (T | undefined)[] = []
  live.subscribe(value => values.push(value))
  values.length = 0
  return values
}

describe('a live function', () => {
  it('calls no listener if it returns something equal', async () => {
    const { db, list } = await open()
    const small = db.live(['small'], async state => {
      const found = await state.collections.tasks.find({ filter: ({ size }) => size < 5 })
      return { found, ids: new Set(found.map(({ id }) => id)) }
    })
    const calls = await heard(small)
    await list.insert({ id: 9, size: 9 })
    await list.update(2, { size: 1 })
    expect(calls).toEqual([])
    await list.update(2, { due: new Date(3) })
    expect(calls).toHaveLength(1)
  })

  it('keeps unchanged documents, also if they move', async () => {
    const { db, list } = await open()
    const cards = db.live(['cards'], async state =>
      (await state.collections.tasks.find()).map((task, place) => ({ place, task })),
    )
    await heard(cards)
    const before = cards.current?.map(({ task }) => task) ?? []
    await list.insert({ id: 1, size: 1 })
    await list.update(4, { size: 2 })
    expect(cards.current?.map(({ task }) => before.indexOf(task))).toEqual([-1, 0, -1, 2])
  })

  it('reports an error once while it lasts, and the value after it', async () => {
    const { db } = await open()
    const fussy = db.live(['fussy'], async state => {
      if (await state.get('broken')) throw new Error('broken')
      return ['fine']
    })
    const calls = await heard(fussy)
    for (const broken of [1, 2, 3, 0]) await db.put('broken', broken)
    expect([calls.length, fussy.error]).toEqual([2, undefined])
  })
})

describe('a live query', () => {
  it('calls no listener for a write that leaves its documents as they are', async () => {
    const { db, list } = await open()
    const calls = [await heard(list.live({ index: 'bySize' })), await heard(list.liveOne(4))]
    await list.put({ id: 4, size: 1, due: new Date(4) })
    await db.transaction(async tx => {
      await tx.collections.tasks.update(4, { size: 3 })
      await tx.collections.tasks.update(4, { size: 1 })
    })
    expect(calls).toEqual([[], []])
  })

  it('keeps a document that a commit has changed when it is read again', async () => {
    const { list } = await open()
    for (const id of [7, 8, 9]) await list.insert({ id, size: 1 })
    const first = list.live({ limit: 2 })
    await heard(first)
    await list.update(2, { size: 5 })
    const changed = first.current?.[0]
    for (const id of [4, 6, 7]) await list.delete(id)
    expect(first.current?.map(({ id }) => id)).toEqual([2, 8])
    expect(first.current?.[0]).toBe(changed)
  })

  it('is the query of its call', async () => {
    const { list } = await open()
    const query = { index: 'bySize' as const, eq: [1] as [number], after: { id: 2, size: 1 } }
    const live = list.live(query)
    query.eq[0] = 7
    query.after.id = 4
    expect((await shownBy(live, () => true)).map(({ id }) => id)).toEqual([4, 6])
    await list.insert({ id: 3, size: 1 })
    expect(live.current?.map(({ id }) => id)).toEqual([3, 4, 6])
  })
})

it.each(['query', 'function'])('a %s shows another object when a draft is committed', async kind => {
  const { db, list, connect } = await open()
  const live = kind === 'query' ? list.live() : db.live(['all'], state => state.collections.tasks.find())
  const calls = await heard<readonly object[]>(live)
  db.mutate.add(7)
  const drafted = await shownBy<readonly object[]>(live, ({ length }) => length === 4)
  expect(db.draftOf(drafted[3])).toBeDefined()
  connect()
  await expect.poll(() => calls.length).toBe(2)
  expect(calls[1]?.map((task, i) => task === drafted[i])).toEqual([true, true, true, false])
  expect(db.draftOf(calls[1]?.[3])).toBeUndefined()
})

it('the list of drafts calls no listener when a draft is merely stored', async () => {
  const { db } = await open()
  const calls = await heard(db.drafts)
  await db.mutate.add(7).kept
  await db.put('later', 1)
  expect(calls).toHaveLength(1)
})

describe('sharedWith', () => {
  class Point {
    x = 1
  }
  const loop = (): object => {
    const node: Record<string, unknown> = {}
    return Object.assign(node, { left: node, right: node })
  }

  it.each([
    ['the order of fields', { a: 1, b: 2 }, { b: 2, a: 1 }],
    ['a field without a value', { a: 1 }, { a: 1, b: undefined }],
    ['the sign of zero', [0], [-0]],
    ['dates', [new Date(1)], [new Date(2)]],
    ['the type of an array', [Uint8Array.of(1)], [Int8Array.of(1)]],
    ['the values of maps', new Map([[1, 'a']]), new Map([[1, 'b']])],
    ['instances of classes', [new Point()], [new Point()]],
    ['symbols as names', { [Symbol.for('s')]: 1 }, { [Symbol.for('s')]: 2 }],
    ['values with cycles', loop(), loop()],
  ])('tells apart %s', (_, before, now) => {
    expect(sharedWith(before, now)).toBe(now)
  })

  it('changes neither value, and keeps a frozen list frozen', () => {
    const [kept, fresh] = [{ id: 1 }, { id: 1 }]
    const now = Object.freeze([{ id: 0 }, fresh])
    const result = sharedWith([kept], now) as readonly object[]
    expect([result[1] === kept, now[1] === fresh, Object.isFrozen(result)]).toEqual([true, true, true])
  })

  it('gives equal items an object each', () => {
    const result = sharedWith([{ n: 1 }], [{ n: 0 }, { n: 1 }, { n: 1 }]) as readonly object[]
    expect(new Set(result).size).toBe(3)
  })
})
