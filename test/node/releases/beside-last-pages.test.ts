/** Pages and hosts of the last release and of this build, in all pairs, under load. */
import { randomBytes } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { increment } from '../../../src/app/collections/operators.ts'
import { limitOf } from '../../../src/app/drafts/format/refusal.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { rules } from '../../released/board.ts'
import { until } from '../../released/board-content.ts'
import { Site } from '../../released/board-site.ts'
import { burstOfDrafts, linesOfBurst, outcomesOfBurst } from '../../released/bursts.ts'
import { lastRelease } from '../../released/fixture.ts'
import {
  committedRows,
  goShopping,
  meantRows,
  openScreen,
  refusals,
  type Shop,
  shop,
  shopRules,
} from '../../released/shop.ts'
import { startProxy, type TcpProxy } from '../../support/tcp-proxy.ts'
import { current, load, thisBuild } from '../any-build.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const pairs = [
  [lastRelease, thisBuild],
  [thisBuild, lastRelease],
  [thisBuild, thisBuild],
]

const planned = {
  tasks: collection({
    schema: z.object({ id: z.number(), owner: z.string(), readers: z.array(z.string()), due: z.string().optional() }),
    key: 'id',
    indexes: { byOwner: ['owner'], byOwnerDue: ['owner', 'due'], byReader: ['readers'], byDue: ['due'] },
  }),
}

describe.each(pairs)('a page of %s, a host of %s', (ofPage, ofHost) => {
  let folder: TemporaryFolder
  let site: Site
  let proxy: TcpProxy

  beforeEach(() => {
    folder = temporaryFolder()
    site = new Site(folder.path)
  })

  afterEach(async () => {
    await site.close()
    proxy.close()
    folder.remove()
    expect(site.errors).toEqual([])
  })

  async function start(changes: Partial<Rules> = {}) {
    const listener = await site.listen()
    const host = await site.host(await load(ofHost), 'host', { rules: { ...rules, ...changes } }, listener)
    await host.rooms.create('home')
    proxy = await startProxy(Number(new URL(listener.url).port))
    const build = await load(ofPage)
    const user = (name: string, token = () => name, of = build) =>
      site.user(of, name, listener, { cluster: { host: `http://${proxy.address}/db`, room: 'home', token } })
    const shopper = (name: string) =>
      site.user<Shop>(build, name, { ...listener, url: `http://${proxy.address}/db` }, shop)
    const planner = () =>
      site.user<Database<typeof planned>>(build, 'guest', listener, { collections: planned, mutators: {} })
    return { host, user, shopper, planner }
  }

  test.each(['member', 'guest'])('the drafts of a %s take effect once and in order, also over a cut', async name => {
    const { user } = await start({ guests: { limits: { writesBurst: 1000, requestsBurst: 1000 } } })
    const db = await user(name)
    for (const answers of [Infinity, 0, 1, 3]) {
      proxy.cutAfter(answers)
      expect(await burstOfDrafts(db, `${answers}`)).toEqual(outcomesOfBurst)
      expect(await db.get(['log', `${answers}`])).toEqual(linesOfBurst)
    }
    expect(proxy.connections()).toBeGreaterThan(2)
  })

  test.each(['member', 'guest'])(
    'the live results of a %s follow its drafts and others, also over a cut',
    async name => {
      const { host, user } = await start({ guests: { limits: { writesBurst: 1000, requestsBurst: 1000 } } })
      const db = await user(name)
      for (const answers of [Infinity, 0, 1, 2, 4]) {
        const key = ['log', `${answers}`]
        const live = db.live(key, async state => (await state.get<string[]>(key)) ?? [])
        const frames: string[][] = []
        live.subscribe(() => frames.push(live.current ?? []))
        await live.ready
        proxy.cutAfter(answers)
        expect(await burstOfDrafts(db, `${answers}`)).toEqual(outcomesOfBurst)
        const lines = [...linesOfBurst, 'of the host']
        await host.use('home', own => own.put(key, lines))
        await expect.poll(() => live.current).toEqual(lines)
        // No frame has a draft twice, or lacks one that an earlier frame had.
        const lengths = frames.map(({ length }) => length).sort((a, b) => a - b)
        expect(frames).toEqual(lengths.map(length => lines.slice(0, length)))
      }
      expect(proxy.connections()).toBeGreaterThan(3)
    },
  )

  test.each([false, true])('the planned queries of a guest find the same (it reads all: %s)', async readsAll => {
    const read = () => ({ tasks: readsAll || { byOwner: ['ada'], byReader: ['ada'] } })
    const { host, planner } = await start({
      collections: planned,
      read,
      write: {},
      calls: {},
    } as Partial<Rules>)
    const put = (...some: [number, string, string[], string?][]) =>
      host.use('home', own =>
        (own as unknown as Database<typeof planned>).collections.tasks.putMany(
          some.map(([id, owner, readers, due]) => ({ id, owner, readers, due })),
        ),
      )
    await put([1, 'ada', [], 'c'], [2, 'ada', []], [3, 'bob', ['ada'], 'b'], [4, 'bob', []], [5, 'ada', [], 'a'])
    const { tasks } = (await planner()).collections
    const idsOf = (found: readonly { id: number }[] = []) => found.map(({ id }) => id)
    const mine = { where: { owner: 'ada' }, orderBy: 'due', limit: 2 } as const
    const { documents, cursor } = await tasks.page(mine)
    expect(idsOf([...documents, ...(await tasks.find({ ...mine, after: cursor }))])).toEqual([2, 5, 1])
    expect((await tasks.explain(mine)).sorts).toBe(false)
    if (readsAll) expect(idsOf(await tasks.find({ where: { due: { gte: 'b' } }, orderBy: 'due' }))).toEqual([3, 1])
    const either = tasks.find({ where: { or: [{ owner: 'ada' }, { readers: 'ada' }] }, orderBy: 'due' })
    expect(idsOf(await either)).toEqual([2, 5, 3, 1])
    const live = tasks.live(mine)
    live.subscribe(() => {})
    await live.ready
    await put([2, 'bob', []], [4, 'ada', [], 'b'])
    await expect.poll(() => idsOf(live.current)).toEqual([5, 4])
  })

  test.each(['member', 'guest'])('the drafts of a %s reach the ids on its screen, also over a cut', async name => {
    const db = await (await start(shopRules)).shopper(name)
    for (const answers of [Infinity, 0, 1, 3]) {
      const owner = `${answers}`
      const screen = await openScreen(db, owner)
      proxy.cutAfter(answers)
      const meant = meantRows(await goShopping(db, owner, screen), owner)
      expect(await refusals(db)).toEqual([])
      expect(await committedRows(db, owner)).toEqual(meant)
      await expect.poll(screen).toEqual(meant)
    }
    expect(proxy.connections()).toBeGreaterThan(2)
  })

  test('D24 an update is refused with its insert', async () => {
    const { shopper } = await start(shopRules)
    const [db, other] = [await shopper('guest'), await shopper('member')]
    const { document } = await other.collections.lists.insert({ owner: 'bob', text: 'his' })
    const refused = [expect.stringContaining('insert'), 'draft.lists.update: ABSENT']
    // The second time, the page must not take its own drafts for the committed document.
    for (const expected of [refused, [...refused, ...refused]]) {
      db.draft.lists.insert({ ...document, owner: 'ada' })
      db.draft.lists.update(document.id, { text: 'hers' })
      await db.draft.lists.insert({ owner: 'ada', text: 'later' }).committed
      expect(await refusals(db)).toEqual(expected)
    }
    expect(await other.collections.lists.get(document.id)).toEqual(document)
  })

  test.each(['member', 'guest'])('a %s takes over a batch of this build whose answers were lost', async name => {
    const { host, user } = await start({ guests: { limits: { writesBurst: 1000, requestsBurst: 1000 } } })
    const lines = () => host.use('home', own => own.get(['log', 'burst']))
    const patient = { timeout: 20_000 }
    const first = await user(name, undefined, current)
    await first.mutate.log({ list: 'before', text: '' }).committed
    proxy.dropAnswers()
    void burstOfDrafts(first, 'burst')
    await expect.poll(lines, patient).toEqual(linesOfBurst.slice(0, outcomesOfBurst.indexOf('ABSENT')))
    expect(first.drafts.current).toHaveLength(outcomesOfBurst.length)
    await first.close()
    const second = await user(name)
    await second.mutate.log({ list: 'after', text: '' }).committed
    expect(await lines()).toEqual(linesOfBurst)
    await expect
      .poll(() => second.drafts.current, patient)
      .toMatchObject([{ reason: expect.stringContaining('missing') }])
  })

  test.each(['member', 'guest'])('a %s stores many documents, or none if a rule refuses one', async name => {
    const { user } = await start({
      write: { cards: { collection: 'cards', allow: (_, { key }) => key[0] !== 'secret' } },
    })
    const { cards } = (await user(name)).collections
    const card = (id: string, title = id) => ({ id, title, list: id, price: 1 })
    await cards.insertMany([card('a'), card('b')])
    await cards.putMany([card('a', 'spare'), card('b', 'a'), card('a', 'b')])
    await expect(cards.insertMany([card('c'), card('a', 'd')])).rejects.toMatchObject({
      code: 'EXISTS',
      issues: [{ path: [1, 'id'] }],
    })
    await expect(cards.putMany([card('c'), card('secret')])).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect(await cards.find()).toMatchObject([card('a', 'b'), card('b', 'a')])
  })

  test.each(['member', 'guest'])('a %s uses operators and writes by query, also over a cut', async name => {
    const { host, user } = await start({ guests: { limits: { writesBurst: 1000, requestsBurst: 1000 } } })
    const { cards } = (await user(name)).collections
    await cards.insertMany(['a', 'b', 'c'].map(id => ({ id, title: id, list: id, price: 0 })))
    const raise = { price: increment(1) }
    let price = 0
    for (const answers of [Infinity, 0, 1]) {
      proxy.cutAfter(answers)
      const results = await Promise.all([1, 2, 3].map(() => cards.update('a', raise)))
      expect(results.map(({ document }) => document.price)).toEqual([++price, ++price, ++price])
      proxy.cutAfter(answers)
      expect(await cards.updateMany({ where: { price: { gt: 0 } } }, raise)).toEqual({ count: 1 })
      price++
    }
    for (const _ of [1, 2]) await cards.update('a', raise, { idempotencyKey: 'once' })
    await expect(cards.update('z', raise)).rejects.toMatchObject({ code: 'ABSENT' })
    await expect(cards.update('b', { ...raise, title: 'a' })).rejects.toMatchObject({ code: 'UNIQUE' })
    expect(await cards.deleteMany({ where: { price: 0 } }, { atomic: false })).toEqual({ count: 2 })
    expect(await cards.deleteMany({ where: { price: 0 } })).toEqual({ count: 0 })
    expect(await host.use('home', own => own.collections.cards!.find())).toMatchObject([{ price: price + 1 }])
    expect(proxy.connections()).toBeGreaterThan(2)
  })

  test('writes at once take effect once and in order around a refusal, also over a cut', async () => {
    const db = await (await start()).user('ada')
    for (const answers of [Infinity, 0, 1, 4]) {
      const key = `sum ${answers}`
      proxy.cutAfter(answers)
      // Each bound holds only if exactly the writes before it have taken effect.
      const add = (sum: number) =>
        db.add(key, 1, { min: sum, max: sum }).then(
          () => sum,
          ({ code }) => code,
        )
      expect(await Promise.all([1, 2, 3, 0, 4, 5, 6].map(add))).toEqual([1, 2, 3, 'BOUND', 4, 5, 6])
      expect(await db.get(key)).toBe(6)
    }
    expect(proxy.connections()).toBeGreaterThan(1)
  })

  test('a large value goes up, comes down over a cut, and is part of a first opening', async () => {
    const { user } = await start({
      members: { write: 'allow', limits: { valueBytes: 2 ** 21, messageBytes: 2 ** 22 } },
    })
    const [ada, bob] = [await user('ada'), await user('bob')]
    const bytes = randomBytes(1_500_000)
    proxy.cutAfter(5)
    ada.draft.cards.insert({ id: 'a', title: 'a', list: 'a', price: 1, photo: new Blob([bytes]) })
    await ada.draft.cards.update('a', { price: 2 }).committed
    for (const db of [bob, await user('cyd')]) {
      const { price, photo } = (await db.collections.cards.get('a'))!
      expect([price, bytes.equals(new Uint8Array(await photo!.arrayBuffer()))]).toEqual([2, true])
    }
    expect(proxy.connections()).toBeGreaterThan(3)
  })

  test('edits of a long text reach another member as deltas', async () => {
    const { user } = await start()
    const [ada, bob] = [await user('ada'), await user('bob')]
    const text = randomBytes(10_000).toString('hex')
    for (let at = 0; at < 10; at++) {
      await ada.put('text', text.slice(at))
      expect(await bob.get('text')).toBe(text.slice(at))
    }
    expect(proxy.bytes()).toBeLessThan(5 * text.length)
  })

  test('drafts go on while a token is renewed', async () => {
    const accepted = new Set<string>()
    const { user } = await start({
      authenticate: async token => ({
        sub: 'ada',
        expiresMs: Date.now() + (accepted.add(token).size === 1 ? 2500 : 3_600_000),
      }),
    })
    let tokens = 0
    const db = await user('ada', () => `ada ${tokens++}`)
    const lines: string[] = []
    await until('a second token is in use', async () => {
      const isRenewed = accepted.size > 1
      await db.mutate.log({ list: 'ada', text: `${lines.length}` }).committed
      lines.push(`${lines.length}`)
      return isRenewed
    })
    expect(await db.get(['log', 'ada'])).toEqual(lines)
    expect(proxy.connections()).toBe(1)
  })

  test('a guest learns which limit it has met', async () => {
    const db = await (await start({ guests: { limits: { bytesPerDay: 3000 } } })).user('guest')
    const insert = (id: string) =>
      db.collections.cards.insert(
        { id, title: id, list: id, price: 1, photo: new Blob([randomBytes(1800)]) },
        { timeoutMs: 3000 },
      )
    await insert('a')
    const error = await insert('b').catch(error => error)
    expect(error).toMatchObject({ code: 'TIMEOUT', message: expect.stringContaining('(limit bytesPerDay)') })
    expect(limitOf(error)).toBe('bytesPerDay')
  })

  test('a member learns of its removal', async () => {
    const { host, user } = await start({ access: async (_, db) => ((await db.get('closed')) ? false : 'member') })
    const db = await user('ada')
    await host.use('home', own => own.put('closed', true))
    await expect.poll(() => db.cluster.status().access).toBe(false)
  })
})

test('offline, a page of the last release previews the right ids on a copy that this build has stored', async () => {
  const folder = temporaryFolder()
  const site = new Site(folder.path)
  onTestFinished(() => site.close().finally(() => folder.remove()))
  const id = z.string().default(() => crypto.randomUUID())
  const collections = { tickets: collection({ schema: z.object({ id, code: id }), key: 'id' }) }
  const issue = async (tx: Transaction<typeof collections>) => void (await tx.collections.tickets.insert({}))
  const ticketRules = { ...rules, collections, read: () => [], write: {}, calls: { issue: { args: null, run: issue } } }
  const listener = await site.listen()
  const startHost = () => site.host(current, 'host', { rules: ticketRules as Rules }, listener)
  const open = (build: typeof current) =>
    site.user<Database<typeof collections, { issue: undefined }>>(build, 'member', listener, {
      collections,
      mutators: { issue },
    })
  const host = await startHost()
  await host.rooms.create('home')
  await (await open(current)).close()
  await host.close()

  const db = await open(await load(lastRelease))
  const live = db.collections.tickets.live()
  live.subscribe(() => {})
  const { committed } = db.mutate.issue(undefined)
  await expect.poll(() => live.current).toHaveLength(1)
  const previewed = live.current
  await startHost()
  await committed
  expect(await db.collections.tickets.find()).toEqual(previewed)
})
