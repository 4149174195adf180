/** What a guest's screen keeps, and shows of its drafts, while its line and its rights change. */

import { describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Live, LiveState, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { seedsOf } from '../../support/seeds.ts'
import { advance, GuestWorld } from './guest-world.ts'

const collections = {
  projects: collection({
    schema: z.object({ id: z.string(), owner: z.string().default('ada') }),
    key: 'id',
    indexes: { byOwner: ['owner'] },
  }),
  tasks: collection({
    schema: z.object({ id: z.number(), project: z.string(), n: z.number().default(0), code: z.string().optional() }),
    key: 'id',
    indexes: { byProject: ['project'], byN: ['n'], byCode: { on: ['code'], unique: true } },
    references: { project: 'projects' },
    totals: { each: { by: ['project'] } },
  }),
}
type App = Database<typeof collections, { raise: number; adopt: string; clear: string }>
type Tx = Transaction<typeof collections>
const mutators = {
  raise: async (tx: Tx, id: number) =>
    void (await tx.collections.tasks.update(id, task => ({ ...task, n: task.n + 1 }))),
  clear: async (tx: Tx, project: string) =>
    void (await tx.collections.tasks.deleteMany({ where: { project, id: { not: 1 } } })),
  adopt: async (tx: Tx, id: string) => void (await tx.collections.projects.update(id, { owner: 'ada' })),
}
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i)
const ids = (live: Live<readonly { id: unknown }[]>) => live.current?.map(({ id }) => id)
const of = (project: string) => ({ index: 'byProject', eq: [project] }) as const

async function readOneByOne(state: LiveState<typeof collections>): Promise<boolean> {
  for (const id of upTo(60)) await state.collections.tasks.get(id)
  return true
}

/** @param rights `own`: the guest reads only its projects, and their tasks. */
async function board({ rights = 'all', count = 8, seed = 0, hasDrafts = true } = {}) {
  const cluster = simulate(`screen ${seed}`)
  const [host] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer]
  const world = new GuestWorld(cluster, `${seed}`)
  const rules = defineRules({
    ...strict,
    version: 1,
    collections,
    calls: withAnyArgs(mutators),
    authenticate: async sub => ({ sub, expiresMs: 1e15, claims: {} }),
    async read(who, state) {
      if (who.id !== 'token:ada') return { projects: true }
      if (rights === 'all') return { projects: true, tasks: true }
      const own = await state.collections.projects.find({ index: 'byOwner', eq: ['ada'] })
      return [{ projects: { byOwner: ['ada'] } }, ...own.map(({ id }) => ({ tasks: { byProject: [id] } }))]
    },
    write: {
      projects: { collection: 'projects', allow: () => true },
      tasks: { collection: 'tasks', allow: () => true },
    },
  })
  await cluster.run(world.serve(host, rules))
  const room = (host.db as unknown as App).collections
  await cluster.run(room.projects.putMany([{ id: 'home' }, { id: 'work', owner: 'bob' }]))
  await cluster.run(room.tasks.putMany(upTo(count).map(id => ({ id, project: 'home' }))))
  const login = { user: 'ada' }
  const db = (await cluster.run(world.guest(collections, () => login.user))).db as unknown as App
  const { core } = db as unknown as { readonly core: GuestCore }
  const random = seededRandom(seed)
  const outbox = await cluster.run(openFileOutbox(createMemoryDirectory(), random))
  if (hasDrafts) await cluster.run(openDrafts(db, { core, outbox, mutators, random, elsewhere: draftsOf(core) }))
  world.latencyMs = 40
  const errors: unknown[] = []
  const pass = (ms: number) => advance(cluster, ms)
  return {
    ...db.collections,
    ...{ cluster, world, room, db, errors, pass, random, login },
    shown<T>(live: Live<T>): Live<T> {
      live.subscribe(() => void (live.error && errors.push(live.error)))
      return live
    },
    async goOffline(ms = 200) {
      world.leave(host)
      await pass(ms)
    },
    async goOnline() {
      await cluster.run(world.serve(host, rules))
      await cluster.run(core.connectNow())
    },
  }
}

it.each(seedsOf(4, 200))('every result counts each draft once, over any line (seed %i)', async seed => {
  const app = await board({ seed, rights: seed % 2 === 0 ? 'all' : 'own' })
  const { db, tasks, projects, room, shown, pass, random, world } = app
  const [list, one] = [shown(tasks.live(of('home'))), shown(tasks.liveOne(0))]
  const sum = shown(db.live(['sum'], state => state.collections.tasks.find({ ...of('home'), limit: 3 })))
  const added = [{ live: shown(tasks.liveCount(of('home'))), project: 'home', count: 8 }]
  shown(projects.live({ index: 'byOwner', eq: ['ada'] }))
  await pass(2000)
  let raised = 0
  const seen: number[] = []
  one.subscribe(task => void seen.push(task!.n))
  for (let step = 0, isOnline = true; step < 80; step++) {
    const roll = random.below(20)
    if (roll < 8) {
      db.mutate.raise(0)
      raised++
    } else if (roll < 10) {
      const target = random.pick(added)
      db.draft.tasks.insert({ id: 100 + step, project: target.project, code: `${step}` })
      target.count++
    } else if (roll < 11 && !isOnline) {
      const project = db.draft.projects.insert({ id: `new ${step}` }).document.id
      added.push({ live: shown(tasks.liveCount(of(project))), project, count: 0 })
    } else if (roll < 13) void room.tasks.update(1, { n: step })
    else if (roll < 14) void room.projects.put({ id: `given ${step}` })
    else if (roll < 15) void tasks.liveOne(1000 + step).ready
    else if (roll < 17) world.cut()
    else {
      await (isOnline ? app.goOffline() : app.goOnline())
      isOnline = !isOnline
    }
    await pass(60 + random.below(200))
    expect([list.current![0]!.n, one.current!.n, sum.current![0]!.n], `step ${step}`).toEqual([raised, raised, raised])
    expect(
      added.map(({ live }) => live.current),
      `step ${step}`,
    ).toEqual(added.map(({ count }) => count))
  }
  await app.goOnline()
  await pass(20_000)
  expect(list.current).toEqual(await app.cluster.run(room.tasks.find(of('home'))))
  expect([seen, app.errors, db.drafts.current]).toEqual([seen.toSorted((a, b) => a - b), [], []])
})

it('SCREEN4 a list that was left is there offline, with the commits since', async () => {
  const { cluster, tasks, projects, room, shown, pass, goOffline } = await board({ count: 2 })
  await cluster.run(tasks.live(of('home')).ready)
  await pass(12_000)
  await cluster.run(room.tasks.put({ id: 7, project: 'home' }))
  shown(projects.live())
  await pass(1000)
  await goOffline()
  const list = shown(tasks.live(of('home')))
  await pass(100)
  expect(ids(list)).toEqual([0, 1, 7])
})

it('a list that was left is gone once the guest has lost the right to it', async () => {
  const { cluster, tasks, room, shown, pass, goOffline } = await board({ rights: 'own' })
  await cluster.run(tasks.live(of('home')).ready)
  await pass(12_000)
  await cluster.run(room.projects.update('home', { owner: 'bob' }))
  await pass(2000)
  await goOffline()
  const list = shown(tasks.live(of('home')))
  await pass(100)
  expect(list.current).toBeUndefined()
})

it('a new result of known rows has what was committed before it', async () => {
  const { cluster, tasks, room, shown, pass } = await board()
  shown(tasks.live())
  await pass(1000)
  for (const id of upTo(4)) {
    await cluster.run(room.tasks.update(id, { n: 5 }))
    expect(await cluster.run(tasks.liveOne(id).ready)).toMatchObject({ n: 5 })
  }
})

it.each(['all', 'own'])('a project that was made offline opens (rights: %s)', async rights => {
  const { db, tasks, shown, pass, errors, goOffline, goOnline } = await board({ rights })
  shown(tasks.live(of('home')))
  await pass(1000)
  await goOffline()
  db.draft.projects.insert({ id: 'trip' })
  db.draft.tasks.insert({ id: 50, project: 'trip' })
  const [list, total] = [shown(tasks.live(of('trip'))), shown(tasks.liveTotal('each', ['trip']))]
  // Other tasks may have the number of the new one in this field.
  const unrelated = tasks.live({ index: 'byN', eq: [50] })
  await pass(100)
  expect([ids(list), total.current, unrelated.current]).toEqual([[50], 1, undefined])
  const lengths = new Set<unknown>()
  list.subscribe(rows => void lengths.add(rows?.length))
  await goOnline()
  await pass(5000)
  expect([[...lengths], total.current, errors, db.drafts.current]).toEqual([[1], 1, [], []])
})

it('a new result is forbidden only once no waiting draft can give the right', async () => {
  const { db, tasks, shown, pass, errors } = await board({ rights: 'own' })
  // The rate limit holds up the drafts behind these.
  for (const _ of upTo(35)) db.mutate.raise(0)
  db.draft.projects.insert({ id: 'trip' })
  db.mutate.adopt('work')
  const [drafted, adopted, closed] = [shown(tasks.live(of('trip'))), shown(tasks.live(of('work'))), tasks.live(of('x'))]
  closed.subscribe(() => {})
  await pass(10_000)
  expect([ids(drafted), ids(adopted), errors, closed.error]).toMatchObject([[], [], [], { code: 'FORBIDDEN' }])
})

it('SCREEN6 offline, results with a limit follow drafts with the rows that are known', async () => {
  const { db, tasks, shown, pass, errors, goOffline } = await board()
  const list = shown(tasks.live({ ...of('home'), limit: 2 }))
  const found = shown(db.live(['two'], state => state.collections.tasks.find({ ...of('home'), limit: 2 })))
  const count = shown(db.live(['count'], state => state.collections.tasks.count(of('home'))))
  await pass(1000)
  await goOffline()
  for (const id of upTo(4)) db.draft.tasks.delete(id)
  db.mutate.raise(4)
  await pass(100)
  expect([list.current, found.current, count.current, errors]).toMatchObject([[{ n: 1 }], [{ n: 1 }], 4, []])
})

it('SCREEN6 drafts and new results do not wait for a result that loads slowly', async () => {
  const { db, tasks, shown, pass } = await board()
  const task = shown(tasks.liveOne(0))
  await pass(1000)
  const slow = shown(db.live(['slow'], readOneByOne))
  await pass(500)
  const other = shown(tasks.liveOne(99))
  db.mutate.raise(0)
  await pass(300)
  expect([task.current?.n, other.current, slow.current]).toEqual([1, null, undefined])
  await pass(10_000)
  expect([task.current?.n, slow.current]).toEqual([1, true])
})

it('L4 a commit is shown when all results have loaded what it makes them need', async () => {
  const { cluster, db, tasks, room, shown, pass } = await board()
  const task = shown(tasks.liveOne(0))
  const linked = shown(
    db.live(['link'], async ({ collections }) => collections.tasks.get((await collections.tasks.get(0))!.n)),
  )
  await pass(1000)
  const pairs: unknown[] = []
  task.subscribe(now => void pairs.push(`${now?.n} ${linked.current?.id}`))
  await cluster.run(room.tasks.update(0, { n: 5 }))
  await pass(1000)
  expect(pairs).toEqual(['0 0', '5 5'])
})

it('a function that reads another range in each run gets its value', async () => {
  const { db, shown, pass } = await board()
  let now = 100
  const due = shown(db.live(['due'], state => state.collections.tasks.count({ index: 'byN', lt: now++ })))
  await pass(2000)
  expect([due.current, now < 105]).toEqual([8, true])
})

describe.each([true, false])('results that start together (drafts: %s)', hasDrafts => {
  it.each(['liveOne', 'live', 'liveCount'] as const)('share requests: 300 of %s', async call => {
    const { tasks, world, shown, pass, errors } = await board({ count: 300, hasDrafts })
    let answers = 0
    world.onBytes = () => void answers++
    const all = upTo(300).map(n =>
      shown<unknown>(call === 'liveOne' ? tasks.liveOne(n) : tasks[call]({ index: 'byN', eq: [n] })),
    )
    await pass(2000)
    expect([all.filter(({ current }) => current === undefined).length, errors]).toEqual([0, []])
    expect(answers).toBeLessThan(20)
  })

  it('get their own errors', async () => {
    const { tasks, shown, pass } = await board({ rights: 'own', count: 1, hasDrafts })
    const all = [of('home'), of('work'), { ...of('home'), reverse: true }].map(query => shown(tasks.live(query)))
    await pass(2000)
    expect(all.map(live => live.error ?? ids(live))).toMatchObject([[0], { code: 'FORBIDDEN' }, [0]])
  })
})

it('SCREEN6 a long load lets commits pass, and the results that need them', async () => {
  const { cluster, db, tasks, room, shown, pass } = await board()
  const task = shown(tasks.liveOne(0))
  await pass(1000)
  const slow = shown(db.live(['slow'], readOneByOne))
  await pass(300)
  await cluster.run(room.tasks.update(0, { n: 5 }))
  await pass(300)
  const other = shown(tasks.liveOne(99))
  await pass(1000)
  expect([task.current?.n, other.current, slow.current]).toEqual([5, null, undefined])
  await pass(10_000)
  expect(slow.current).toBe(true)
})

it.each([1, 2, 3, 4, 5, 6])(
  'SCREEN5 the next user keeps no rows of the last, if message %i is its last',
  async last => {
    const { world, db, tasks, login, shown, pass, goOffline } = await board({ rights: 'own' })
    const list = shown(tasks.live(of('home')))
    await pass(1000)
    expect(list.current).toHaveLength(8)
    login.user = 'bob'
    world.cut()
    let messages = 0
    world.onDelivered = () => {
      if (db.cluster.status().guest?.id === 'token:bob' && ++messages === last) void goOffline(0)
    }
    await pass(5000)
    expect([db.cluster.status().health, list.current]).toEqual(['no-quorum', undefined])
  },
)

it.each([{}, { where: { project: 'work' } }, { where: { project: 'home' }, orderBy: 'code' }] as const)(
  'offline, the planner uses the rows that %j has loaded',
  async loaded => {
    const { db, tasks, shown, pass, goOffline } = await board({ count: 3 })
    shown(tasks.live(loaded))
    await pass(2000)
    await goOffline()
    const sorted = shown(tasks.live({ where: { project: 'home' }, orderBy: { n: 'desc' } }))
    await pass(500)
    expect(ids(sorted)).toEqual([2, 1, 0])
    db.mutate.clear('home')
    await pass(500)
    expect(ids(sorted)).toEqual([1])
  },
)

it('a result that reads a new key in each run is shown after its snapshot has expired', async () => {
  const { db, shown, pass, errors } = await board({ count: 40 })
  const { core } = db as unknown as { readonly core: GuestCore }
  let runs = 0
  const live = db.live(['moving'], state => {
    // The first run is the prefetch.
    if (++runs === 2) vi.spyOn(core, 'getMany').mockRejectedValueOnce(new HarmonyError('SNAPSHOT_TOO_OLD', 'expired'))
    return state.collections.tasks.get(runs)
  })
  shown(live)
  await pass(3000)
  expect(runs).toBeGreaterThan(2)
  expect([live.current?.id, errors]).toEqual([runs, []])
})

it('results that lack the same rows fetch them once', async () => {
  async function requestsOf(lists: number) {
    const { db, tasks, shown, pass } = await board({ count: 300 })
    const { core } = db as unknown as { readonly core: GuestCore }
    const spies = [vi.spyOn(core, 'scan'), vi.spyOn(core, 'getMany')]
    const all = upTo(lists).map(n => shown(tasks.live({ where: { n } })))
    await pass(5000)
    expect(all.map(({ current }) => current?.length)).toEqual(upTo(lists).map(n => (n === 0 ? 300 : 0)))
    return spies.map(({ mock }) => mock.calls.length)
  }
  expect(await requestsOf(20)).toEqual(await requestsOf(1))
})
