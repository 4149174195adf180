/** Writes of guests and members on busy data, over a slow line: the host computes them. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { arrayRemove, arrayUnion, increment, patch } from '../../../src/app/collections/operators.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { type Device, openGuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { RuleState, Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { strict } from '../../support/open-rules.ts'
import { codeOf } from '../../support/outcomes.ts'
import { GuestWorld } from './guest-world.ts'

let drawn = 0
const schema = z.object({
  id: z.number(),
  likes: z.number().min(0).default(0),
  views: z.number().default(0),
  text: z.string().default(''),
  done: z.boolean().default(false),
  tags: z.array(z.string()).default([]),
  notes: z.array(z.object({ id: z.number().default(() => ++drawn), text: z.string() })).default([]),
  place: z.object({ city: z.string(), floor: z.number() }).optional(),
})
/** A commit with one addition has a sum, which is no result of an intent. */
const totals = { likes: { sum: 'likes' } } as const
const collections = { posts: collection({ key: 'id', schema, indexes: { byText: ['text'] }, totals }) }
const bounded = { posts: collection({ key: 'id', schema, totals: { views: { sum: 'views', min: 0 } } }) }
/** Its defaults depend on where it runs, as the current user and the time zone do. */
function signedBy(name: string) {
  const here = z.string().default(() => name)
  const notes = z.array(z.object({ id: z.number().default(() => ++drawn), text: z.string(), by: here })).default([])
  const place = z.object({ city: here, floor: z.number() }).optional()
  return { posts: collection({ key: 'id', schema: schema.extend({ notes, place }) }) }
}
type App = Database<typeof collections>
type Role = 'guest' | 'member'
type Allow = (who: unknown, change: { value?: z.output<typeof schema> }, state: RuleState) => unknown

const upTo = (length: number): number[] => Array.from({ length }, (_, i) => i)
const like = { likes: increment(1) }
/** It only reads the busy post, so the right of way does not help it. */
const copyViews = async ({ collections: { posts } }: Transaction<typeof collections>) =>
  posts.update(1, { views: (await posts.get(0))!.views })

async function scene(role: Role, more: Partial<Rules>) {
  const cluster = simulate('intents')
  const [host] = (await cluster.peers(1, { collections: more.collections ?? collections })) as unknown as [
    SimulatedPeer,
  ]
  const world = new GuestWorld(cluster, 'intents')
  world.latencyMs = 150
  const rule = { runs: 0, allow: (() => true) as Allow }
  const allow: Allow = (...given) => {
    rule.runs++
    return rule.allow(...given)
  }
  const rules = {
    ...strict,
    version: 1,
    collections,
    access: () => role,
    read: () => [{ posts: true }],
    write: { posts: { collection: 'posts', allow } },
    ...more,
  } as Rules
  await cluster.run(world.serve(host, rules))
  const { clock } = cluster.world.process('test').platform
  const random = seededRandom('pages')
  const sleep = (ms: number) => pause(clock, ms)
  const room = (host.db as unknown as App).collections.posts

  async function page(name = 'page', declared: object = collections): Promise<App> {
    const process = cluster.world.process(name)
    const seed = new Uint8Array(32)
    random.fill(seed)
    const device: Device = {
      hasReplica: async () => false,
      noteReplica: async () => {},
      async open(to) {
        const store = cluster.peer(`store of ${name}`)
        await store.start()
        return Replica.open(coreOf(store), to)
      },
    }
    const core = await openGuestCore(world.address, seed, {
      clock: process.platform.clock,
      random,
      openSocket: (_, events) => world.connect(name, events),
      device,
    })
    const layer = collectionLayer(declared as typeof collections, () => {}, false)
    const db = createDatabase(core, undefined, { collections: layer, live: createLivePage })
    const outbox = await openFileOutbox(process.directory, random)
    await openDrafts(db, { core, outbox, mutators: {}, offline: true, random, elsewhere: draftsOf(core) })
    await sleep(1_500)
    return db as unknown as App
  }

  let isOver = false
  /** Others view this post many times in each round trip. */
  async function keepBusy(id: number, everyMs = 100, posts = room): Promise<void> {
    // Chains of promises advance only with events. With few, the host would compute for ages.
    for (let ms = 0; !isOver; ms += 5, await sleep(5))
      if (ms % everyMs === 0) void posts.update(id, { views: increment(1) }).catch(() => {})
  }
  const end = (): void => {
    isOver = true
  }
  return { cluster, world, clock, rule, room, page, sleep, keepBusy, end }
}

async function play(role: Role, run: (given: Awaited<ReturnType<typeof scene>>) => Promise<void>, rules = {}) {
  const made = await scene(role, rules)
  await made.cluster.run(() => run(made).finally(made.end), 600_000)
}

it.each(['collections', 'draft'] as const)('100 users like one post at once, with db.%s', way =>
  play(
    'guest',
    async ({ room, page, rule }) => {
      await room.put({ id: 0 })
      const users = await Promise.all(upTo(100).map(n => page(`user ${n}`)))
      const likeOf = ({ draft, collections }: App) =>
        way === 'draft' ? draft.posts.update(0, like).committed : collections.posts.update(0, like)
      const versions = (await Promise.all(users.map(likeOf))).map(({ version }) => version)
      expect([(await room.get(0))!.likes, new Set(versions).size]).toEqual([100, 100])
      expect(rule.runs).toBeLessThanOrEqual(300)
    },
    { guests: { limits: { handshakesPerSecond: 1_000 } } },
  ),
)

describe.each(['guest', 'member'] as const)('a %s', role => {
  it('upserts a busy post, and one that is absent', () =>
    play(role, async ({ room, page, keepBusy, rule }) => {
      await room.put({ id: 0, likes: 5 })
      const { posts } = (await page()).collections
      void keepBusy(0)
      expect((await posts.upsert(0, { ...like, text: 'a' })).document).toMatchObject({ likes: 6, text: 'a' })
      // The right of way would take a run of its own.
      expect(rule.runs).toBe(1)
      expect((await posts.upsert(1, like)).document).toMatchObject({ likes: 1, text: '' })
    }))

  it('edits a busy post, and gets the result of each call in order', () =>
    play(role, async ({ room, page, keepBusy }) => {
      await room.put({ id: 0, tags: ['old'], place: { city: 'Rome', floor: 1 } })
      const { posts } = (await page()).collections
      const live = posts.liveOne(0)
      live.subscribe(() => {})
      await live.ready
      void keepBusy(0)
      const results = await Promise.all([
        posts.update(0, like),
        posts.update(0, { tags: arrayUnion('new') }),
        posts.update(0, { tags: arrayRemove('old'), ...like }),
        posts.update(0, { place: patch({ floor: increment(2) }) }),
        posts.update(0, { text: 'plain' }),
      ])
      expect(results.map(({ document }) => document)).toMatchObject([
        { likes: 1, tags: ['old'] },
        { likes: 1, tags: ['old', 'new'] },
        { likes: 2, tags: ['new'], place: { floor: 1 } },
        { place: { city: 'Rome', floor: 3 }, text: '' },
        { likes: 2, text: 'plain' },
      ])
      expect(live.current).toMatchObject({ likes: 2, text: 'plain' })
      await posts.update(0, { text: 'alone' })
      await posts.put({ id: 0, likes: 7 })
      expect(await room.get(0)).toMatchObject({ likes: 7, text: '' })
      await posts.delete(0)
      expect(await room.get(0)).toBeUndefined()
    }))

  it('gets the errors of single calls among others', () =>
    play(role, async ({ room, page, rule, keepBusy }) => {
      await room.put({ id: 0, likes: 2 })
      const { posts } = (await page()).collections
      rule.allow = (_, { value }) => !value?.tags.includes('spam') || 'no spam'
      void keepBusy(0)
      const take = () => codeOf(posts.update(0, { likes: increment(-1) }))
      const tag = (text: string) => codeOf(posts.update(0, { tags: arrayUnion(text) }))
      expect(await Promise.all([take(), take(), take(), tag('a'), tag('spam'), tag('b')])).toEqual([
        'done',
        'done',
        'VALIDATION',
        'done',
        'FORBIDDEN',
        'done',
      ])
      expect(await room.get(0)).toMatchObject({ likes: 0, tags: ['a', 'b'] })
      await expect(posts.update(0, { likes: increment(-1) })).rejects.toMatchObject({ issues: [{ path: ['likes'] }] })
      expect(await codeOf(posts.update(1, like))).toBe('ABSENT')
      const stop = new AbortController()
      const calls = [codeOf(posts.update(0, like)), codeOf(posts.update(0, like, { signal: stop.signal }))]
      stop.abort()
      expect([await Promise.all(calls), (await room.get(0))!.likes]).toEqual([['done', 'ABORTED'], 1])
    }))

  it('likes once, whenever its connection is cut, and once for each idempotency key', () =>
    play(role, async ({ room, page, world, sleep, keepBusy }) => {
      await room.put({ id: 0 })
      const { posts } = (await page()).collections
      void keepBusy(0)
      let likes = 0
      for (const cutMs of [0, 100, 160, 200, 290]) {
        const liking = posts.update(0, like)
        await sleep(cutMs)
        world.cut()
        expect((await liking).document.likes).toBe(++likes)
        const counting = posts.updateMany({}, like)
        await sleep(cutMs)
        world.cut()
        expect([await counting, (await room.get(0))!.likes]).toEqual([{ count: 1 }, ++likes])
      }
      const first = await posts.update(0, like, { idempotencyKey: 'one' })
      expect((await posts.update(0, like, { idempotencyKey: 'one' })).version).toBe(first.version)
      for (const _ of upTo(2)) expect(await posts.updateMany({}, like, { idempotencyKey: 'all' })).toEqual({ count: 1 })
      expect((await room.get(0))!.likes).toBe(likes + 2)
    }))

  it('aborts a write without an effect while it is offline', () =>
    play(role, async ({ room, page, world, sleep, keepBusy }) => {
      await room.putMany([{ id: 0 }, { id: 1, done: true }])
      const { posts } = (await page()).collections
      void keepBusy(0, 250)
      world.cut()
      await sleep(200)
      const stop = new AbortController()
      const aborted = posts.deleteMany({}, { signal: stop.signal }).catch(error => error)
      const clearing = posts.deleteMany({ where: { done: true } })
      await sleep(50)
      stop.abort()
      expect([await aborted, await clearing]).toMatchObject([{ code: 'ABORTED', maybeCommitted: false }, { count: 1 }])
      expect(await room.count()).toBe(1)
    }))

  it.each([true, false])('writes by query beside a busy post, with atomic: %s', atomic =>
    play(role, async ({ room, page, rule, keepBusy }) => {
      await room.putMany(upTo(40).map(id => ({ id, done: id >= 20 })))
      const { posts } = (await page()).collections
      void keepBusy(0, 100, (await page('other')).collections.posts)
      expect(await posts.updateMany({ where: { done: false } }, like, { atomic })).toEqual({ count: 20 })
      expect(await room.count({ where: { likes: 1 } })).toBe(20)
      rule.allow = () => false
      expect(await codeOf(posts.deleteMany({ where: { done: true } }, { atomic }))).toBe('FORBIDDEN')
      rule.allow = () => true
      const last = { where: { done: true }, orderBy: { id: 'desc' }, limit: 3 } as const
      expect(await posts.deleteMany(last, { atomic })).toEqual({ count: 3 })
      expect((await room.find()).map(({ id }) => id)).toEqual(upTo(37))
      expect(await posts.deleteMany({ where: { done: true } }, { atomic })).toEqual({ count: 17 })
      expect(await posts.deleteMany({ where: { done: true } }, { atomic })).toEqual({ count: 0 })
    }),
  )

  it('writes to the first matches in alphabetical order, beside a busy post', () =>
    play(role, async ({ room, page, keepBusy }) => {
      await room.putMany(['Tea', 'Émile', 'Zoe', 'apples'].map((text, id) => ({ id, text })))
      const { posts } = (await page()).collections
      void keepBusy(0, 100, (await page('other')).collections.posts)
      expect(await posts.deleteMany({ orderBy: 'text', alphabetical: true, limit: 2 })).toEqual({ count: 2 })
      expect((await room.find()).map(({ id }) => id)).toEqual([0, 2])
    }))

  it('deletes by query under a slow rule, while other users type', () =>
    play(role, async ({ room, page, rule, sleep }) => {
      await room.putMany(upTo(5).map(id => ({ id, done: id >= 2 })))
      const [ada, ...others] = await Promise.all(['ada', 'bob', 'cyd'].map(name => page(name)))
      rule.allow = async (_, { value }) => value !== undefined || sleep(150).then(() => true)
      const typing = others.map(async ({ draft }, id) => {
        for (let n = 0; n < 60; n++, await sleep(200)) draft.posts.update(id, like)
        await draft.posts.update(id, like).committed
      })
      expect(await ada!.collections.posts.deleteMany({ where: { done: true } })).toEqual({ count: 3 })
      await Promise.all(typing)
      expect(await room.find()).toMatchObject([{ likes: 61 }, { likes: 61 }])
    }))

  it('is told when a call has lost too many conflicts', () =>
    play(role, async ({ room, page, rule, sleep, keepBusy }) => {
      await room.putMany([{ id: 0 }, { id: 1, done: true }])
      const db = await page()
      const { posts } = db.collections
      void keepBusy(0)
      const calls = [
        () => posts.deleteMany({ filter: ({ done }) => done }),
        () => db.transaction(copyViews),
        () => {
          rule.allow = (_, __, state) => state.collections['posts']!.get(0).then(() => sleep(400).then(() => true))
          return posts.update(1, like)
        },
      ]
      for (const call of calls) {
        const lost = { code: 'CONFLICT', maybeCommitted: false, message: expect.stringContaining('too many conflicts') }
        await expect(call()).rejects.toMatchObject(lost)
      }
      expect(await room.find()).toMatchObject([{ likes: 0 }, { done: true, likes: 0, views: 0 }])
    }))

  it('K32 selects by itself if the index of that name is another one on the host', () =>
    play(role, async ({ room, page }) => {
      await room.putMany([
        { id: 0, text: 'a' },
        { id: 1, tags: ['a'] },
      ])
      const other = { posts: collection({ key: 'id', schema, indexes: { byText: ['tags'] } }) }
      const { posts } = (await page('page', other)).collections
      await posts.deleteMany({ index: 'byText', eq: ['a'] })
      expect(await room.find()).toMatchObject([{ id: 0 }])
    }))

  it('stores the defaults of its own schema', () =>
    play(
      role,
      async ({ room, page }) => {
        await room.putMany([{ id: 0 }, { id: 1 }])
        const { posts } = (await page('page', signedBy('page'))).collections
        await posts.updateMany({}, { notes: arrayUnion({ text: 'note' }) as never })
        await posts.update(0, { place: patch({ floor: 1 }) })
        await posts.updateMany({}, { place: patch({ floor: 2 }) })
        const stored = await room.find()
        const signed = { notes: [{ text: 'note', by: 'page' }], place: { city: 'page', floor: 2 } }
        expect(stored).toMatchObject([signed, signed])
        expect(stored[0]!.notes[0]!.id).not.toBe(stored[1]!.notes[0]!.id)
      },
      { collections: signedBy('host') },
    ))

  it('crosses no bound between queued updates', () =>
    play(
      role,
      async ({ room, page }) => {
        await room.put({ id: 0, views: 3 })
        const { posts } = (await page('page', bounded)).collections
        const calls = [-1, -5, 10, 1].map(by => codeOf(posts.update(0, { views: increment(by) })))
        expect([await Promise.all(calls), (await room.get(0))!.views]).toEqual([['done', 'BOUND', 'done', 'done'], 13])
      },
      { collections: bounded },
    ))

  it('sizes its batches by the time of the rule', () =>
    play(role, async ({ room, page, rule, sleep }) => {
      await room.putMany(upTo(400).map(id => ({ id })))
      const { posts } = (await page()).collections
      rule.allow = () => sleep(100).then(() => true)
      expect(await posts.updateMany({}, { done: true }, { atomic: false })).toEqual({ count: 400 })
    }))
})

it('a guest whose conflicts have used up its rate limit is told of the conflicts', () =>
  play('guest', async ({ room, page, world, rule, keepBusy }) => {
    await room.put({ id: 0 })
    world.latencyMs = 20
    // Only a write that the rules allow gets the right of way.
    rule.allow = () => false
    const { posts } = (await page()).collections
    void keepBusy(0, 15)
    await expect(posts.update(0, post => ({ ...post, likes: 1 }))).rejects.toThrow(/too many conflicts.*PerSecond/)
  }))

it('K32 a page does not write again if the host cannot store that it has declined a repetition', () =>
  play('guest', async ({ room, page, world, sleep }) => {
    const { posts } = (await page()).collections
    const liking = codeOf(posts.update(0, like))
    await sleep(100)
    world.cut()
    expect(await liking).toBe('COMMIT_UNKNOWN')
    // From its first commit on, the host has a record of this page.
    await posts.insert({ id: 1 })
    const again = codeOf(posts.update(0, like))
    await sleep(100)
    world.cut()
    expect([await again, await room.count()]).toEqual(['ABSENT', 1])
  }))

it('U18 a guest who reads a part of the collection changes only that part by query', () =>
  play(
    'guest',
    async ({ room, page }) => {
      await room.putMany([
        { id: 0, text: 'open' },
        { id: 1, text: 'closed' },
      ])
      const { posts } = (await page()).collections
      expect(await codeOf(posts.updateMany({ where: { text: 'closed' } }, like))).toBe('FORBIDDEN')
      expect(await posts.updateMany({ where: { text: 'open' } }, like)).toEqual({ count: 1 })
      expect(await codeOf(posts.update(1, like))).toBe('ABSENT')
      expect(await room.find()).toMatchObject([{ likes: 1 }, { likes: 0 }])
    },
    { read: () => [{ posts: { byText: ['open'] } }] },
  ))

it.each(['update', 'put', 'increment'] as const)('a guest types faster than its rate limit, with %s', way =>
  play('guest', async ({ room, page, world, sleep }) => {
    await room.put({ id: 0 })
    world.latencyMs = 5
    const { posts } = (await page()).collections
    const calls: Promise<string>[] = []
    for (let likes = 1; likes <= 160; likes++, await sleep(80))
      calls.push(
        codeOf(way === 'put' ? posts.put({ id: 0, likes }) : posts.update(0, way === 'update' ? { likes } : like)),
      )
    expect([new Set(await Promise.all(calls)), (await room.get(0))!.likes]).toEqual([new Set(['done']), 160])
  }),
)

it('an intent without an effect counts as no write', () =>
  play(
    'guest',
    async ({ room, page, world }) => {
      await room.put({ id: 0 })
      world.latencyMs = 1
      const { posts } = (await page()).collections
      for (let id = 1; id <= 18; id++) {
        if (id % 2 === 0) expect(await codeOf(posts.update(id, like))).toBe('ABSENT')
        else expect(await posts.deleteMany({ where: { id } })).toEqual({ count: 0 })
        await posts.insert({ id })
      }
    },
    { guests: { limits: { writesPerSecond: 0.01 } } },
  ))
