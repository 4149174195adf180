/** Queries against an array in memory, at each step of a migration and of the builds after it. */

import { expect, it } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { indexStateIn } from '../../../src/app/collections/format/index-state.ts'
import { catalogKey, encodeId } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { IdSet } from '../../../src/app/collections/query/id-set.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { convertDocument } from '../../../src/index.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { seedsOf } from '../../support/seeds.ts'

const schema = z.object({ id: z.number(), rank: z.number(), days: z.array(z.number()), isBad: z.boolean() })
type Task = z.infer<typeof schema>
const old = collection({ schema, key: 'id', indexes: { rank: ['rank'] } })
const turned = (task: Task): Task => ({ ...task, rank: 9 - task.rank })
const tasks = collection({
  schema,
  key: 'id',
  indexes: { rank: ['rank'], days: ['days'] },
  migrations: { 2: [convertDocument((task: Task) => (task.isBad ? Promise.reject(new Error('bad')) : turned(task)))] },
})

/** Newer code over these documents. Its writes in the background wait until the test calls them. */
async function upgraded(stored: readonly Task[]) {
  const core = await openLoneCore()
  const before = createDatabase(core, undefined, { collections: collectionLayer({ tasks: old }) })
  await before.collections.tasks.insertMany(stored)
  const waiting: (() => void)[] = []
  const write: Core['write'] = async request => {
    if (request.idempotencyKey === undefined) await new Promise<void>(resolve => waiting.push(resolve))
    return core.write(request)
  }
  const layers = { collections: collectionLayer({ tasks }), live: createLivePage }
  const list = createDatabase(Object.create(core, { write: { value: write } }), undefined, layers).collections.tasks
  return { core, list, waiting, [Symbol.asyncDispose]: () => core.close() }
}

const taskOf = (random: SeededRandom, id: number, isBad = false): Task => ({
  id,
  rank: random.below(10),
  days: Array.from({ length: random.below(4) }, () => random.below(10)),
  isBad,
})

const queryOf = (random: SeededRandom) => ({
  index: random.pick([undefined, 'rank', 'days']) as 'rank',
  gte: random.below(8),
  reverse: random.chance(0.5),
  limit: random.pick([1, 3, 7, 1000]),
  where: random.pick<{ rank?: { not: number } }>([{}, {}, { rank: { not: 4 } }, { rank: { not: 8 } }]),
})

/** Without the limit. */
function selected(all: Iterable<Task>, { index, gte, reverse, where }: ReturnType<typeof queryOf>): Task[] {
  const sign = reverse ? -1 : 1
  const placeOf = (task: Task) =>
    Math.min(
      ...[task[index ?? 'id']]
        .flat()
        .filter(value => value >= gte)
        .map(value => sign * value),
    )
  return [...all]
    .filter(task => Number.isFinite(placeOf(task)) && task.rank !== where.rank?.not)
    .sort((a, b) => placeOf(a) - placeOf(b) || sign * (a.id - b.id))
}

const orRefused = (page: readonly Task[]) => (page.some(({ isBad }) => isBad) ? 'VALIDATION' : page)
const codeOf = (error: unknown) => (error as { code: string } | undefined)?.code

it.each(seedsOf(4, 200))('K19 find, pages, count and live results equal the model, SEED=%i', async seed => {
  const random = seededRandom(seed)
  const stored = Array.from({ length: 30 }, (_, id) => taskOf(random, id, seed % 2 === 0 && random.chance(0.15)))
  const model = new Map(stored.map(task => [task.id, task.isBad ? task : turned(task)]))
  await using app = await upgraded(stored)
  const { core, list, waiting } = app
  const lives = Array.from({ length: 5 }, () => queryOf(random)).map(query => ({
    query,
    rows: list.live(query),
    count: list.liveCount(query),
  }))
  for (const live of lives.flatMap(({ rows, count }) => [rows, count])) {
    live.subscribe(() => {})
    await live.ready.catch(() => {})
  }
  const states = new Set<string>()
  for (let step = 0, left = 10; left > 0; step++) {
    for (const write of waiting.splice(0, random.below(6))) write()
    const task = taskOf(random, random.below(40))
    const options = { idempotencyKey: `${step}` }
    if (random.chance(0.3) && model.delete(task.id)) await list.delete(task.id, options)
    else model.set(task.id, (await list.put(task, options)).document)
    for (const { query, rows, count } of lives) {
      const page = selected(model.values(), query).slice(0, query.limit)
      expect([codeOf(rows.error) ?? rows.current, count.error ?? count.current]).toEqual([orRefused(page), page.length])
    }

    const drawn = queryOf(random)
    const all = selected(model.values(), drawn)
    const from = random.below(Math.min(4, all.length + 1))
    const query = { ...drawn, after: all[from - 1] as Task }
    const page = all.slice(from, from + query.limit)
    expect([await list.find(query).catch(codeOf), await list.count(query)]).toEqual([orRefused(page), page.length])
    const seen: Task[] = []
    const odd = await list.find({ ...query, filter: one => seen.push(one) % 2 === 0 }).catch(codeOf)
    const offered = all.slice(from, from + 2 * query.limit)
    expect(odd).toEqual(orRefused(offered.filter(({ isBad }, i) => isBad || i % 2 === 1)))
    expect(seen).toEqual(offered.slice(0, seen.length))

    const row = new EntryReader(await core.getMany([catalogKey], readDefaults))
    row.next()
    const [now] = decodeCatalog(row.bytes, row.valueFrom, row.valueTo).collections
    const both = ['rank', 'days'].map(column => indexStateIn(now!, { on: [column], unique: false, to: undefined }))
    for (const state of both) states.add(state)
    if (both[1] === 'ready') left--
  }
  expect([...states].sort()).toEqual(['absent', 'building', 'ready', 'stale'])
})

it('a filter sees each document once and in order, also if one round of sorting is not enough', async () => {
  const stored = Array.from({ length: 4200 }, (_, id) => ({ id, rank: id, days: [], isBad: false }))
  await using app = await upgraded(stored)
  const seen: number[] = []
  await app.list.find({ index: 'rank', limit: 1, filter: ({ id }) => seen.push(id) === 0 })
  expect(seen).toEqual(stored.map(({ id }) => id).reverse())
})

it.each(seedsOf(1))('the ids of a count behave as a Set, SEED=%i', seed => {
  const random = seededRandom(seed)
  const [ids, model] = [new IdSet(), new Set<string>()]
  for (let step = 0; step < 5000; step++) {
    const n = (step >> 2) + random.below(100)
    const text = `${n}`.padEnd(n % 300)
    const id = encodeId(text, 'id')
    expect(ids.has(id)).toBe(model.has(text))
    if (random.chance(0.5)) expect(ids.delete(id)).toBe(model.delete(text))
    else expect(ids.add(id)).toBe(model.size < model.add(text).size)
  }
  expect(ids.size).toBe(model.size)
})
