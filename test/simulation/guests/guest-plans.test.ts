/** The queries of a guest cost about as much as they return, and no index changes their results. */
import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { idsOf, planScene, tooLong } from './guest-plans-scene.ts'

const byOwner = ['owner']
const byDue = ['owner', 'due']
const mine = { where: { owner: 'ada' }, orderBy: 'due' } as const

describe('an alike index', () => {
  it.each(isDeep ? [3000, 30_000] : [3000])('gives a page of 20 among %i own rows in under 10 kB', async count => {
    const { tasks, fill, cost, shown } = await planScene({ indexes: { byOwner, byDue }, opens: { byOwner: ['ada'] } })
    await fill(count, id => ({ owner: 'ada', due: `day ${count + ((id * 7919) % count)}`, text: `task number ${id}` }))
    const first = await cost(() => tasks.page({ ...mine, limit: 20 }))
    const second = await cost(() => tasks.page({ ...mine, limit: 20, after: first.result.cursor }))
    const live = await cost(() => shown(tasks.live({ ...mine, limit: 20 })))
    if (isDeep) console.log(`${count} rows: ${first.bytes}, ${second.bytes} and ${live.bytes} bytes`)
    expect(second.result.documents.map(({ due }) => due)).toEqual(
      Array.from({ length: 20 }, (_, i) => `day ${count + 20 + i}`),
    )
    expect(live.result.current).toEqual(first.result.documents)
    expect(Math.max(first.bytes, second.bytes, live.bytes)).toBeLessThan(10_000)
    expect(second.messages).toBe(1)
  })

  it('gives a page also if a count has loaded the entries of the other index', async () => {
    const setting = { indexes: { byOwner, byDue }, opens: { byOwner: ['ada'] }, hasDrafts: true }
    const { db, tasks, fill, cost, shown } = await planScene(setting)
    await fill(500, id => ({ owner: 'ada', due: `${id}` }))
    await shown(db.live(['count'], state => state.collections.tasks.count({ where: mine.where })))
    expect((await cost(() => shown(tasks.live({ ...mine, limit: 20 })))).bytes).toBeLessThan(10_000)
  })

  it.each<[string, object, string[]]>([
    ['is folded, unlike that of the rule', { byOwner, other: { on: byDue, fold: true } }, ['ada']],
    ['is not folded, unlike that of the rule', { byOwner: { on: byOwner, fold: true }, other: byDue }, ['ada']],
    ['lacks a column that the rule names', { byOwner: byDue, other: ['owner', 'rank'] }, ['ada', 'a']],
    ['is unique, and may have hidden entries', { byOwner: byDue, other: { on: byOwner, unique: true } }, ['ada']],
  ])('is none that %s', async (_, indexes, values) => {
    const { tasks, run } = await planScene({ indexes, opens: { byOwner: values } })
    await expect(run(tasks.find({ index: 'other', eq: ['ada'] } as object))).rejects.toMatchObject({
      code: 'FORBIDDEN',
    })
  })

  it('K20 changes no result, whatever other code stores', async () => {
    for (const seed of seedsOf(4, 300)) {
      const random = seededRandom(seed)
      const fold = random.chance(0.3)
      const column = random.pick(['owner', 'readers'])
      const value = random.chance(0.2) ? null : 'ada'
      const indexes = {
        rule: { on: random.pick([[column], [column, 'rank']]), fold },
        other: { on: [column, 'due'], fold },
        last: { on: [column, 'id'], fold, unique: true },
      }
      const scene = await planScene({ indexes, opens: { rule: [value] }, hasDrafts: seed % 2 === 0, seed })
      const { db, tasks, former, run, pass, shown } = scene
      const taskOf = () => ({
        owner: random.pick(['ada', 'ada', 'Ada', 'bob', null]),
        readers: random.pick([['ada'], ['ada', 'bob'], ['ADA'], ['bob'], [], undefined]),
        rank: random.pick([1, 2, undefined, [], {}]),
        due: random.chance(0.07) ? tooLong : random.pick(['a', 'b', 'c', undefined]),
      })
      await scene.fill(10, taskOf)
      const query = { where: { [column]: value }, orderBy: 'due' } as object
      const byRule = { ...query, index: 'rule', eq: [value] } as object
      const ofIndex = { index: 'other', eq: [value] } as object
      const list = await shown(tasks.live({ ...query, limit: 3 }))
      const computed = await shown(db.live(['planned'], state => state.collections.tasks.find(query)))
      const entries = await shown(db.live(['entries'], state => state.collections.tasks.count(ofIndex)))
      for (let step = 0; step < 15; step++) {
        const id = random.below(10)
        await run<unknown>(random.chance(0.15) ? former.delete(id) : former.put({ id, ...taskOf() }))
        await pass(300)
        const wanted = idsOf(await run(tasks.find(byRule)))!
        const at = `seed ${seed}, step ${step}`
        expect(idsOf(await run(tasks.find(query))), at).toEqual(wanted)
        expect(await run(tasks.count(query)), at).toBe(wanted.length)
        expect([idsOf(list.current), idsOf(computed.current)], at).toEqual([wanted.slice(0, 3), wanted])
        expect(entries.current, at).toBe(await run(tasks.count(ofIndex)))
      }
    }
  })
})

describe('an index on an optional text', () => {
  it.each([false, true])(
    'reads only the matches, and misses none that it cannot hold (drafts: %s)',
    async hasDrafts => {
      const scene = await planScene({ indexes: { due: ['due'] }, opens: true, hasDrafts })
      const { tasks, former, run, cost, shown, pass } = scene
      await scene.fill(1000, id => (id < 3 ? { due: `day ${id}` } : {}))
      const query = { where: { due: { gte: 'day' } }, orderBy: 'due' } as const
      const live = await cost(() => shown(tasks.live(query)))
      await run(former.put({ id: 500, done: true }))
      await pass()
      const found = await cost(() => tasks.find(query))
      expect([idsOf(found.result), found.messages]).toEqual([[0, 1, 2], 1])
      expect(live.bytes + found.bytes).toBeLessThan(3000)
      await run(former.put({ id: 500, due: tooLong }))
      await pass()
      expect(idsOf(await run(tasks.find(query)))).toEqual([0, 1, 2, 500])
      expect(idsOf(live.result.current)).toEqual([0, 1, 2, 500])
      expect(idsOf((await shown(tasks.live({ ...query, limit: 9 }))).current)).toEqual([0, 1, 2, 500])
      await run(former.delete(500))
      await pass()
      expect((await cost(() => tasks.count(query))).messages).toBe(1)
    },
  )
})

describe('or', () => {
  const setting = {
    indexes: { byOwner, byDue, byReader: ['readers', 'due'] },
    opens: { byOwner: ['ada'], byReader: ['ada'] },
  }
  const query = { where: { or: [{ owner: 'ada' }, { readers: 'ada' }] }, orderBy: 'due' } as object

  it.each([false, true])('works if the rules open each branch (drafts: %s)', async hasDrafts => {
    const { db, tasks, former, fill, run, cost, shown, pass } = await planScene({ ...setting, hasDrafts })
    await fill(900, id => ({ owner: id % 2 ? 'bob' : 'ada', readers: id % 3 ? [] : ['ada'], due: `${1000 + id}` }))
    const first = await cost(() => tasks.page({ ...query, limit: 4 }))
    expect(idsOf(first.result.documents)).toEqual([0, 2, 3, 4])
    expect(first.bytes).toBeLessThan(10_000)
    const second = await cost(() => tasks.find({ ...query, limit: 3, after: first.result.cursor }))
    expect([idsOf(second.result), second.messages]).toEqual([[6, 8, 9], 2])
    expect(idsOf(await run(tasks.find({ ...query, limit: 3, offset: 4 })))).toEqual([6, 8, 9])
    expect(idsOf(await run(tasks.find({ ...query, limit: 3, reverse: true })))).toEqual([898, 897, 896])
    const [list, count] = [await shown(tasks.live({ ...query, limit: 3 })), await shown(tasks.liveCount(query))]
    await run(former.update(1, { readers: ['ada'] }))
    await run(former.update(0, { owner: 'bob', readers: [] }))
    await pass()
    expect([idsOf(list.current), count.current, await run(tasks.count(query))]).toEqual([[1, 2, 3], 600, 600])
    await run(db.transaction(async tx => tx.put(['note'], await tx.collections.tasks.count(query))))
    expect(await run(db.get(['note']))).toBe(600)
  })

  it('finds a document that moves between its branches meanwhile', async () => {
    const { world, tasks, former, run } = await planScene(setting)
    world.latencyMs = undefined
    const forms = [{ owner: 'ada' }, { readers: ['ada'] }]
    await run(former.put({ id: 1, ...forms[1] }))
    const move = async () => {
      for (let i = 0; i < 200; i++) await former.put({ id: 1, ...forms[i % 2] })
    }
    const look = async () => {
      for (let i = 0; i < 20; i++) expect(idsOf(await tasks.find(query))).toEqual([1])
    }
    await run(Promise.all([move(), look()]))
  })

  it.each([
    [{ owner: 'bob' }, 'FORBIDDEN'],
    [{ done: true }, 'FORBIDDEN'],
    [{ owner: undefined }, 'VALIDATION'],
  ])('is refused with the branch %o', async (branch, code) => {
    const { tasks, run } = await planScene(setting)
    const found = tasks.find({ where: { or: [{ owner: 'ada' }, branch] } } as object)
    await expect(run(found)).rejects.toMatchObject({ code })
  })
})

describe('offline, a draft uses what the screen has loaded', () => {
  const indexes = { byOwner, byDue, byRank: ['rank'], byDone: ['owner', 'done'] }
  it.each<[object, true | object]>([
    [mine, true],
    [mine, { byOwner: ['ada'] }],
    [{ index: 'byDue', eq: ['ada'] }, true],
    [{ index: 'byDue', eq: ['ada'] }, { byOwner: ['ada'] }],
    [{ orderBy: 'rank' }, true],
  ])('for %j, if the rule opens %j', async (query, opens) => {
    const { db, tasks, fill, shown, pass, goOffline } = await planScene({ indexes, opens, hasDrafts: true })
    await fill(3, id => ({ owner: 'ada', rank: id, due: 'a', done: false }))
    const list = await shown(tasks.live(query))
    goOffline()
    await pass()
    db.mutate.tick({ owner: 'ada', done: false })
    await pass()
    expect(list.current?.map(({ done }) => done)).toEqual([true, true, true])
  })
})
