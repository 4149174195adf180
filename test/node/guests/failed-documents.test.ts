/** U24: what guests get of a document that fails to migrate. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import type { Database, Who } from '../../../src/api/types.ts'
import { keyText } from '../../../src/base/key-map.ts'
import { GuestReads } from '../../../src/hosting/sync/server/guest-reads.ts'
import { Site } from '../../released/board-site.ts'
import { lastRelease } from '../../released/fixture.ts'
import { current, load, thisBuild } from '../any-build.ts'

const ada = 'token:ada'
const secret = 'CONFIDENTIAL'
const schema = z.looseObject({ id: z.string(), owner: z.string().nullish(), text: z.string().optional() })
const anyPost = current.collection({ schema, key: 'id' })
type App = Database<{ posts: typeof anyPost; links: typeof anyPost }>
type Steps = (harmony: typeof current) => unknown[]

function refuse(value: unknown): never {
  throw new Error(`cannot convert ${JSON.stringify(value)}`)
}

async function start(build: string, documents: readonly object[], steps: Steps, scope: unknown = { mine: [ada] }) {
  const site = new Site(mkdtempSync(join(tmpdir(), 'harmonydb-failed-')))
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await site.close()
    rmSync(site.folder, { recursive: true })
  })
  const listener = await site.listen()
  const collectionsOf = (harmony: typeof current, version: number) => ({
    posts: harmony.collection({
      schema,
      key: 'id',
      indexes: { mine: ['owner'], search: { on: ['owner'], words: ['text'] } },
      ...(version === 2 && { migrations: { 2: steps(harmony) } }),
    } as never),
    links: harmony.collection({
      schema: z.object({ id: z.string(), post: z.string() }),
      key: 'id',
      references: { post: 'posts' },
    }),
  })
  const hostOf = (version: number) => {
    const rules = {
      version,
      strict: true,
      access: 'guest',
      collections: collectionsOf(current, version),
      authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
      read: (_: Who) => ({ posts: scope, links: true }),
      write: { posts: { collection: 'posts', allow: () => true } },
      guests: { limits: { snapshots: 8, ruleMs: 60_000, requestsBurst: 10_000, busyMsBurst: 60_000 } },
    }
    return site.host(current, 'host', { rules } as never, listener)
  }
  let host = await hostOf(1)
  const use = <T>(work: (db: App) => Promise<T>) => host.use('home', db => work(db as unknown as App))
  await host.rooms.create('home')
  await use(async ({ collections: { posts, links } }) => {
    await posts.putMany(documents as never)
    await links.put({ id: 'link', post: 'bad' })
  })
  await host.close()
  const reads = vi.spyOn(GuestReads.prototype, 'read')
  host = await hostOf(2)
  const harmony = await load(build)
  const page = (version: number, offline = false) =>
    site.user<App>(harmony, `page ${version} ${offline}`, listener, {
      cluster: { host: listener.url, room: 'home', token: () => 'ada' },
      collections: collectionsOf(harmony, version),
      mutators: {},
      offline,
      onEvent() {},
    })
  const sent = () =>
    reads.mock.settledResults.map(({ value }) => (value?.entries ? keyText(value.entries.bytes) : '')).join()
  return { use, page, sent, db: await page(2) }
}

const failure = { code: 'VALIDATION', message: expect.stringContaining('"bad"') }
const linked = (db: App) => db.collections.links.get('link', { include: { post: true } } as never)

describe.for([thisBuild, lastRelease])('a guest of %s', build => {
  const failing: Steps = ({ convertField, dropField }) => [convertField('year', refuse), dropField('pay')]
  const bad = { id: 'bad', owner: ada, year: secret, pay: secret }

  it.for([true, { mine: [ada] }])('gets the failure and none of its fields, if it reads %j', async scope => {
    const { db, page, sent } = await start(build, [bad], failing, scope)
    const query = { where: { owner: ada } }
    for (const one of [db, await page(2, true)]) {
      const { posts } = one.collections
      await expect(posts.get('bad')).rejects.toMatchObject(failure)
      await expect(posts.find(query)).rejects.toMatchObject(failure)
      await expect(posts.live(query).ready).rejects.toMatchObject(failure)
      await expect(linked(one)).rejects.toMatchObject(failure)
      await expect(one.transaction(tx => tx.collections.posts.get('bad'))).rejects.toMatchObject(failure)
      expect(await posts.count(query)).toBe(1)
    }
    await expect((await page(1)).collections.posts.get('bad')).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
    expect(sent()).toContain('link')
    expect(sent()).not.toContain(secret)
  })

  it('is refused a query outside its scope for good, although the migration never ends', async () => {
    const { posts } = (await start(build, [bad], failing)).db.collections
    expect(await posts.count({ where: { owner: ada } })).toBe(1)
    await expect(posts.find()).rejects.toMatchObject({ code: 'FORBIDDEN' })
  })

  it('neither sees nor counts a document that the working steps take from it', async () => {
    const steps: Steps = ({ convertField, deriveFields, dropField }) => [
      convertField('year', refuse),
      deriveFields(['owner', 'isBanned'], ['owner'], ({ owner, isBanned }) => ({ owner: isBanned ? 'nobody' : owner })),
      dropField('isBanned'),
    ]
    const good = { id: 'good', owner: ada, text: 'plum' }
    const banned = ['bad', 'worse'].map(id => ({ ...good, id, year: secret, isBanned: true }))
    const { db, use, sent } = await start(build, [good, ...banned], steps, { mine: [ada], search: [ada] })
    const { posts } = db.collections
    const query = { where: { owner: ada } }
    expect(await posts.get('bad')).toBeUndefined()
    expect(await posts.find(query)).toEqual([good])
    expect(await posts.find({ index: 'search', eq: [ada], match: 'plum' } as never)).toEqual([good])
    expect(await posts.count(query)).toBe(1)
    expect(await linked(db)).toMatchObject({ id: 'link' })
    await expect(db.draft.posts.update('bad', { text: 'a' }).committed).rejects.toMatchObject({
      cause: { code: 'ABSENT' },
    })
    await db.transaction(async tx => {
      expect(await tx.collections.posts.find(query)).toEqual([good])
      await tx.collections.posts.update('good', { text: 'pear' })
    })
    const [count, list] = [posts.liveCount(query), posts.live(query)]
    for (const live of [count, list]) live.subscribe(() => {})
    await Promise.all([count.ready, list.ready])
    await use(room => room.collections.posts.delete('worse'))
    await use(room => room.collections.posts.putMany(['x', 'y'].map(id => ({ id, owner: ada }))))
    await expect.poll(() => [count.current, list.current?.length]).toEqual([3, 3])
    expect(sent()).not.toMatch(/CONFIDENTIAL|worse/)
  })

  it('gets the failure, and no value in its message, if a dropped field is the cause', async () => {
    const steps: Steps = ({ deriveFields, dropField }) => [
      deriveFields(['pay'], ['band'], ({ pay }) => (pay === undefined ? { band: 0 } : refuse(pay))),
      dropField('pay'),
    ]
    const { db, sent } = await start(build, [bad], steps)
    await expect(db.collections.posts.get('bad')).rejects.toMatchObject(failure)
    await expect(db.collections.posts.find({ where: { owner: ada } })).rejects.toMatchObject(failure)
    const refused = await db.draft.posts.update('bad', { text: 'a' }).committed.catch(error => error)
    expect(refused).toMatchObject({ cause: { code: 'VALIDATION' } })
    expect(`${refused.message} ${refused.cause.message} ${sent()}`).not.toContain(secret)
  })

  it.for(['band', 'text'])(
    'gets the answer of the host or the failure, if "%s" is derived from a dropped field',
    async output => {
      const steps: Steps = ({ deriveFields, dropField }) => [
        deriveFields(['pay', 'text'], [output], ({ pay, text }) => ({ [output]: pay ? refuse(pay) : text })),
        dropField('pay'),
      ]
      const others = ['a', 'c'].map(id => ({ id, owner: ada, text: id }))
      const { db, use } = await start(build, [...others, { ...bad, text: 'b' }], steps, { mine: [ada], search: [ada] })
      const conditions = [
        ...['text', 'id'].flatMap(field => {
          const own = field === 'id' ? 'bad' : 'b'
          const tests = [own, 'a', { not: own }, { anyOf: [own, 'a'] }, { gte: 'b' }, { gt: 'bz' }, { startsWith: 'b' }]
          return tests.flatMap(test => [{ [field]: test }, { or: [{ [field]: test }, { year: 'none' }] }])
        }),
        ...[null, { not: null }, { not: 'a' }].map(band => ({ band })),
      ]
      const search = (match: string) => ({ index: 'search', eq: [ada], match }) as never
      const orders = ['id', 'text'].flatMap(field => [field, { [field]: 'desc' }])
      const queries = [
        ...conditions.map(one => ({ where: { owner: ada, ...one } })),
        ...orders.flatMap(orderBy => [0, 1, 2].map(offset => ({ where: { owner: ada }, orderBy, offset, limit: 1 }))),
        ...(output === 'text' ? [] : [search('b')]),
      ]
      const outcomesIn = async ({ collections: { posts } }: App, query: never) => {
        const outcomes: unknown[] = []
        for (const call of [() => posts.find(query), () => posts.count(query), () => posts.live(query).ready])
          outcomes.push(await call().catch(({ code }) => code))
        return outcomes
      }
      for (const query of queries as never[]) {
        const ofHost = await use(room => outcomesIn(room, query))
        // The guest has no field by which it could rule the document out.
        for (const [at, outcome] of (await outcomesIn(db, query)).entries())
          expect([ofHost[at], 'VALIDATION'], JSON.stringify(query)).toContainEqual(outcome)
      }
      expect(await outcomesIn(db, search('a'))).toMatchObject([[{ id: 'a' }], 1, [{ id: 'a' }]])
      // A failure would tell the guest a word of the old text.
      if (output === 'text') expect(await outcomesIn(db, search('b'))).toEqual([[], 0, []])
    },
  )
})

const places: Record<string, readonly [fields: object, steps: Steps]> = {
  'was renamed': [{ a: { b: secret } }, h => [h.renameField('a', 'c'), h.renameField('c.b', 'd'), h.dropField('c.d')]],
  'is the taken target of a rename': [{ a: secret, b: secret }, h => [h.renameField('a', 'b'), h.dropField('b')]],
  'is in each element': [{ a: [{ b: secret }] }, h => [h.renameField('a.*.b', 'c'), h.dropField('a.*.c')]],
  'is named with and without *': [
    { a: { k: { b: secret } } },
    h => [h.renameField('a.k.b', 'c'), h.dropField('a.*.c')],
  ],
  'has a path that does not fit': [{ a: [secret] }, h => [h.dropField('a.0')]],
  'is within a converted field': [{ a: secret }, h => [h.convertField('a', b => ({ b })), h.dropField('a.b')]],
  'fails to convert': [{ a: secret }, h => [h.convertField('a', refuse), h.dropField('a')]],
}

it.for(Object.entries(places))('a dropped field stays on the host if it %s', async ([name, [fields, steps]]) => {
  const bad = { id: 'bad', owner: ada, ...fields, ...(name !== 'fails to convert' && { year: '?' }) }
  const { db, sent } = await start(thisBuild, [bad], h => [h.convertField('year', refuse), ...steps(h)])
  const { posts } = db.collections
  await expect(posts.get('bad')).rejects.toMatchObject(failure)
  await expect(posts.find({ where: { owner: ada } })).rejects.toMatchObject(failure)
  await expect(posts.live({ where: { owner: ada } }).ready).rejects.toMatchObject(failure)
  await expect(posts.live({ where: { owner: ada, text: 'other' } }).ready).rejects.toMatchObject(failure)
  expect(sent()).not.toContain(secret)
})

it('a document that the steps give an owner is closed to the readers of those without one', async () => {
  const steps: Steps = h => [h.convertField('year', refuse), h.renameField('user', 'owner')]
  const { db, sent } = await start(thisBuild, [{ id: 'bad', user: secret, year: '?' }], steps, { mine: [null] })
  expect(await db.collections.posts.get('bad')).toBeUndefined()
  expect(await db.collections.posts.find({ where: { owner: null } })).toEqual([])
  expect(sent()).not.toMatch(/CONFIDENTIAL|bad/)
})
