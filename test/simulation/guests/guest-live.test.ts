/** The live results of a guest while it types, is offline, meets limits, or loses its login. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { arrivalOf, failureOf, viewOf } from '../../../integrations/bindings/live-value.ts'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Live, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import type { GuestLimits } from '../../../src/hosting/sync/rules/limits.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { advance, GuestWorld } from './guest-world.ts'

const tasks = collection({
  schema: z.object({ id: z.string(), text: z.string(), list: z.string().default('open') }),
  key: 'id',
  indexes: { byList: ['list', 'text'] },
  totals: { each: { by: ['list'] } },
})
const collections = { tasks }
type Tx = Transaction<typeof collections>
type App = Database<typeof collections, { append: string; copy: string }>
const mutators = {
  append: (tx: Tx, id: string) => tx.collections.tasks.update(id, task => ({ ...task, text: `${task.text}+` })),
  copy: async (tx: Tx, id: string) =>
    tx.collections.tasks.update('a', { text: (await tx.collections.tasks.get(id))?.text ?? 'guessed' }),
}

async function scene(limits: Partial<GuestLimits> = {}, ids = ['a', 'b'], seed = 'guest live') {
  const cluster = simulate(seed)
  const [host] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer]
  const world = new GuestWorld(cluster, seed)
  const rules = defineRules({
    ...strict,
    version: 1,
    collections,
    calls: withAnyArgs(mutators),
    authenticate: async sub => ({ sub, expiresMs: 1e15, claims: {} }),
    read: who => (who.id.startsWith('token:') ? [{ tasks: true }, ['n']] : []),
    write: { tasks: { collection: 'tasks', allow: () => true } },
    guests: { limits },
  })
  const serve = () => cluster.run(world.serve(host, rules))
  await serve()
  const room = host.db as unknown as App
  for (const id of ids) await cluster.run(room.collections.tasks.put({ id, text: id }))
  const login = { token: (): string | null => 'ada' }
  const db = (await cluster.run(world.guest(collections, () => login.token()))).db as unknown as App
  const { core } = db as unknown as { readonly core: GuestCore }
  const random = seededRandom('outbox')
  const outbox = await cluster.run(openFileOutbox(createMemoryDirectory(), random))
  await cluster.run(openDrafts(db, { core, outbox, mutators, random, elsewhere: draftsOf(core) }))
  const errors: unknown[] = []
  const shown = <T>(live: Live<T>): Live<T> => {
    live.subscribe(() => void (live.error && errors.push(live.error)))
    return live
  }
  const list = shown(db.collections.tasks.live({ index: 'byList', eq: ['open'] }))
  const textsAfter = async (ms = 300) => {
    await advance(cluster, ms)
    return list.current?.map(({ text }) => text).join()
  }
  await advance(cluster, 3000)
  return { cluster, world, room, db, login, errors, shown, list, textsAfter, serve, leave: () => world.leave(host) }
}

it('an offline guest sees its drafts in all results, until they are withdrawn or refused', async () => {
  const { cluster, room, db, errors, shown, textsAfter, serve, leave } = await scene()
  const total = shown(db.collections.tasks.liveTotal('each', ['open']))
  const count = shown(db.live(['count'], state => state.collections.tasks.count({ index: 'byList', eq: ['open'] })))
  await advance(cluster, 1000)
  await cluster.run(room.collections.tasks.put({ id: 'c', text: 'c' }))
  expect(await textsAfter(1000)).toBe('a,b,c')
  leave()
  await advance(cluster, 100)
  const renamed = db.draft.tasks.update('a', { text: 'z' })
  expect(await textsAfter()).toBe('b,c,z')
  db.draft.tasks.insert({ id: 'd', text: 'd' })
  db.draft.tasks.put({ id: 'e', text: 'e' })
  db.draft.tasks.delete('b')
  db.mutate.append('c')
  const [known, unknown] = [shown(db.collections.tasks.liveOne('c')), shown(db.collections.tasks.liveOne('x'))]
  expect([await textsAfter(), total.current, count.current]).toEqual(['c+,d,e,z', 4, 4])
  expect([known.current?.text, unknown.current]).toEqual(['c+', undefined])
  expect(await cluster.run(db.collections.tasks.liveOne('d').ready)).toMatchObject({ text: 'd' })
  const guess = db.mutate.copy('x')
  await cluster.run(renamed.withdraw())
  expect([await textsAfter(40_000), guess.wouldBeRefused]).toEqual(['a,c+,d,e', undefined])
  await cluster.run(guess.withdraw())
  await cluster.run(room.collections.tasks.put({ id: 'd', text: 'taken', list: 'done' }))
  await serve()
  expect([await textsAfter(40_000), total.current, unknown.current, errors]).toEqual(['a,c+,e', 3, null, []])
})

it('the counts of an offline guest follow drafts of documents that no list shows', async () => {
  const { cluster, room, db, errors, shown, serve, leave } = await scene()
  await cluster.run(room.collections.tasks.insertMany(['x', 'y', 'z'].map(id => ({ id, text: id, list: 'done' }))))
  const { tasks } = db.collections
  const counts = [shown(tasks.liveCount({ index: 'byList', eq: ['done'] })), shown(tasks.liveCount())]
  const countsAfter = (ms: number) => advance(cluster, ms).then(() => counts.map(({ current }) => current))
  expect(await countsAfter(2000)).toEqual([3, 5])
  leave()
  await advance(cluster, 100)
  db.draft.tasks.update('x', { list: 'later' })
  const deleted = db.draft.tasks.delete('y')
  db.draft.tasks.update('z', { text: 'still done' })
  expect(await countsAfter(300)).toEqual([1, 4])
  await cluster.run(deleted.withdraw())
  db.draft.tasks.insert({ id: 'n', text: 'n' })
  expect(await countsAfter(300)).toEqual([2, 6])
  await serve()
  expect([await countsAfter(40_000), db.drafts.current, errors]).toEqual([[2, 6], [], []])
})

it('an offline guest sees the first document of a collection', async () => {
  const { db, textsAfter, leave } = await scene({}, [])
  leave()
  db.draft.tasks.insert({ id: 'a', text: 'a' })
  expect(await textsAfter()).toBe('a')
})

it.each(Array.from({ length: 12 }, (_, i) => i))(
  'typed text never moves back over a lost connection (%i)',
  async seed => {
    const { cluster, db, list, errors, textsAfter, leave, serve } = await scene({}, ['a'], `typing ${seed}`)
    const view = viewOf(list)
    let text = 'a'
    const wrong: unknown[] = []
    const look = () => void (view.current()?.[0]?.text === text || wrong.push([text, view.current()]))
    view.subscribe(look)
    for (let key = 0; key < 20; key++) {
      text += key % 10
      db.draft.tasks.update('a', { text })
      look()
      await advance(cluster, key < 12 ? 15 + 17 * seed : 600)
      if (key === 8) leave()
    }
    expect(await textsAfter()).toBe(text)
    await serve()
    expect([await textsAfter(40_000), wrong, errors, db.drafts.current]).toEqual([text, [], [], []])
  },
)

it.each([10, 30, 50, 70, 90, 110, 130, 150])('a draft shows once if the connection ends %i ms after it', async ms => {
  const { cluster, db, textsAfter, leave } = await scene()
  db.mutate.append('a')
  await advance(cluster, ms)
  leave()
  expect(await textsAfter(5000)).toBe('a+,b')
  db.mutate.append('b')
  expect(await textsAfter()).toBe('a+,b+')
})

it.each<[string, Partial<GuestLimits>]>([
  ['the default limits', {}],
  ['requestsPerSecond', { requestsPerSecond: 3, requestsBurst: 5 }],
  ['bytesPerSecond', { bytesPerSecond: 500, bytesBurst: 1000 }],
  ['snapshotMs', { snapshotMs: 1000, snapshots: 1 }],
])('results arrive under %s, and show one state of a busy room', async (_, limits) => {
  const { cluster, room, db, errors, shown, textsAfter } = await scene(limits)
  const numbers = Array.from({ length: 200 }, (_, i) => i)
  const totals = shown(
    db.live(['totals'], state => Promise.all(numbers.map(i => state.collections.tasks.total('each', [`${i}`])))),
  )
  const ends = shown(
    db.live(['ends'], async state => {
      const values = []
      for (const i of numbers) values.push(await state.get(['n', i]))
      await Promise.all(numbers.map(i => state.scan({ prefix: ['n', i, 'below'] }).toArray()))
      return [values[0], values[199], await state.get(['n', 200])]
    }),
  )
  for (let second = 0; second < 400 && ends.current === undefined; second++) {
    await cluster.run(
      room.transaction(async tx => void (await Promise.all([0, 199, 200].map(i => tx.put(['n', i], second))))),
    )
    await advance(cluster, 1000)
  }
  expect([new Set(ends.current).size, totals.current?.length, await textsAfter(), errors]).toEqual([1, 200, 'a,b', []])
})

it('a result outlasts a token function that throws, and is back after a sign-out', async () => {
  const { cluster, world, room, db, login, errors, list, textsAfter } = await scene()
  login.token = () => {
    throw new Error('the session is being refreshed')
  }
  world.cut()
  expect([await textsAfter(30_000), errors]).toEqual(['a,b', []])
  db.draft.tasks.update('b', { text: 'c' })
  expect([await textsAfter(), errors]).toEqual(['a,c', []])
  login.token = () => null
  expect([await textsAfter(40_000), failureOf(list)]).toMatchObject([undefined, { code: 'FORBIDDEN' }])
  await cluster.run(room.collections.tasks.delete('a'))
  login.token = () => 'ada'
  expect([await textsAfter(60_000), list.error]).toEqual(['c', undefined])
})

it('components wait through a transient error', async () => {
  const { cluster, db } = await scene()
  let runs = 0
  const live = db.live(['late'], () => (++runs < 5 ? Promise.reject(new HarmonyError('TIMEOUT', 'busy')) : runs))
  const arrival = arrivalOf(live)
  await advance(cluster, 500)
  expect([live.error, failureOf(live)]).toMatchObject([{ code: 'TIMEOUT' }, undefined])
  expect(await cluster.run(arrival)).toBe(5)
})

it.each([50, 90, 150])('drafts %i ms apart show once, whichever message is the last', async gapMs => {
  const wrong: string[] = []
  for (let last = 1, messages = 1; messages >= last - 1; last++) {
    const { cluster, world, room, db, shown, leave } = await scene({}, [])
    await cluster.run(room.collections.tasks.put({ id: 'a', text: '', list: 'done' }))
    const task = shown(db.collections.tasks.liveOne('a'))
    await advance(cluster, 500)
    world.latencyMs = 20
    messages = 0
    world.onBytes = () => void (++messages === last && leave())
    for (const count of [1, 2, 3, 4, 5, 6]) {
      db.mutate.append('a')
      await advance(cluster, count < 5 ? gapMs : 4000)
      if (count >= 5 && task.current?.text.length !== count) wrong.push(`${last}: ${task.current?.text} of ${count}`)
    }
  }
  expect(wrong).toEqual([])
})

it.each([60, 140, 250, 700])('a connected guest sees drafts %i ms apart at once, and each once', async gapMs => {
  const { cluster, world, room, db, list, errors, textsAfter } = await scene()
  world.latencyMs = 150
  const lengths: number[][] = []
  list.subscribe(rows => void lengths.push(rows!.map(({ text }) => text.length)))
  for (let count = 1; count <= 20; count++) {
    db.mutate.append('a')
    await advance(cluster, 60)
    expect(list.current![0]!.text).toBe(`a${'+'.repeat(count)}`)
    if (count % 4 === 0) void room.collections.tasks.update('b', task => ({ ...task, text: `${task.text}+` }))
    await advance(cluster, gapMs - 60)
  }
  db.draft.tasks.insert({ id: 'c', text: 'c' })
  expect(await textsAfter(60)).toMatch(/,c$/)
  expect([await textsAfter(10_000), errors, db.drafts.current]).toEqual([`a${'+'.repeat(20)},b+++++,c`, [], []])
  expect(lengths.filter((now, i) => lengths[i - 1]?.some((before, row) => before > (now[row] ?? 0)))).toEqual([])
})

it.each([60, 140, 250, 700])('drafts %i ms apart show once while other results come and go', async gapMs => {
  const { cluster, world, db, list, errors, textsAfter } = await scene()
  world.latencyMs = 70
  let [typed, seen] = [1, 1]
  const wrong: unknown[] = []
  list.subscribe(rows => {
    const { length } = rows![0]!.text
    if (length < seen || length > typed) wrong.push({ length, seen, typed })
    seen = length
  })
  while (typed < 60) {
    db.mutate.append('a')
    if (++typed % 7 === 0) void db.collections.tasks.liveOne(`other ${typed}`).ready
    if (typed === 30) void db.live(['a'], state => state.collections.tasks.get('a')).ready
    await advance(cluster, gapMs)
  }
  await textsAfter(15_000)
  expect([seen, wrong, errors, db.drafts.current]).toEqual([typed, [], [], []])
})

it.each([100, 300, 900])('functions and totals of a connected guest show drafts %i ms apart at once', async gapMs => {
  const { cluster, world, db, shown, errors, textsAfter } = await scene()
  const total = shown(db.collections.tasks.liveTotal('each', ['open']))
  const task = shown(db.live(['a'], state => state.collections.tasks.get('a')))
  await advance(cluster, 1000)
  world.latencyMs = 150
  for (let count = 1; count <= 8; count++) {
    db.mutate.append('a')
    db.draft.tasks.insert({ id: `c${count}`, text: 'c' })
    await advance(cluster, 100)
    expect([task.current?.text.length, total.current]).toEqual([1 + count, 2 + count])
    await advance(cluster, gapMs - 100)
  }
  await textsAfter(10_000)
  expect([task.current?.text.length, total.current, errors, db.drafts.current]).toEqual([9, 10, [], []])
})

it.each(['b', 'closed'])('a function follows a draft to the document %s, which changes meanwhile', async id => {
  const { cluster, world, room, db, shown, errors } = await scene()
  await cluster.run(room.collections.tasks.put({ id: 'closed', text: '', list: 'done' }))
  const linked = shown(db.live(['link'], async ({ collections: { tasks } }) => tasks.get((await tasks.get('a'))!.text)))
  await advance(cluster, 1000)
  world.latencyMs = 150
  db.draft.tasks.update('a', { text: id })
  await cluster.run(room.collections.tasks.update(id, { text: 'new' }))
  await advance(cluster, 10_000)
  expect([linked.current?.text, errors]).toEqual(['new', []])
})

it('a connected guest loses the preview of a draft that its host refuses', async () => {
  const { cluster, world, room, db, textsAfter } = await scene()
  world.latencyMs = 150
  await cluster.run(room.collections.tasks.put({ id: 'c', text: 'taken', list: 'done' }))
  db.draft.tasks.insert({ id: 'c', text: 'c' })
  expect([await textsAfter(60), await textsAfter(5000)]).toEqual(['a,b,c', 'a,b'])
})
