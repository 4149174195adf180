/** U24: what guests get from a host that admits them amid a migration. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import type { Database, Transaction, Who } from '../../../src/api/types.ts'
import { keyText } from '../../../src/base/key-map.ts'
import { GuestReads } from '../../../src/hosting/sync/server/guest-reads.ts'
import { until } from '../../released/board-content.ts'
import { Site } from '../../released/board-site.ts'
import { lastRelease } from '../../released/fixture.ts'
import { current, load, thisBuild } from '../any-build.ts'

const ada = 'token:ada'
const base = z.object({ id: z.string(), owner: z.string(), text: z.string().optional() })
const anyPost = current.collection({ schema: base, key: 'id' })
type Collections = Record<'posts' | 'pages' | 'news', typeof anyPost>
type App = Database<Collections>

const stored = [
  { id: 'first', owner: 'bob', isBanned: false },
  // Enough for the others to be in a later batch of the migration.
  ...Array.from({ length: 70 }, (_, n) => ({ id: `g${n}`, owner: 'bob', isBanned: false })),
  { id: 'kept', owner: ada, isBanned: false },
  { id: 'lost', owner: ada, isBanned: true },
  { id: 'won', owner: 'ada', isBanned: false },
  { id: 'won too', owner: 'ada', isBanned: false },
].map(one => ({ ...one, remark: 'CONFIDENTIAL' }))

/** The second release takes banned documents from their owners, and completes the ids of others. */
function collectionsOf({ collection, deriveFields, dropField, keepMutators }: typeof current, fits?: Fits) {
  const reassign = ({ owner, isBanned }: Record<string, unknown>) => ({
    owner: isBanned ? 'nobody' : owner === 'ada' ? ada : owner,
  })
  const steps = [
    deriveFields(['owner', 'isBanned'], ['owner'], reassign),
    dropField('isBanned'),
    dropField('remark'),
    keepMutators(),
  ]
  const shared = { key: 'id', indexes: { mine: ['owner'] } } as const
  const kind =
    fits === undefined
      ? collection({ ...shared, schema: base.extend({ isBanned: z.boolean(), remark: z.string() }) })
      : collection({ ...shared, schema: base.refine(fits), migrations: { 2: steps } })
  // The host migrates `posts` first, so the others have to wait.
  return { posts: kind, pages: kind, news: kind }
}
type Fits = (document: { id: string }) => boolean | Promise<boolean>

async function start(build: string) {
  const site = new Site(mkdtempSync(join(tmpdir(), 'harmonydb-migration-')))
  let finish = (): void => {}
  const finished = new Promise<void>(resolve => (finish = resolve))
  onTestFinished(async () => {
    finish()
    vi.restoreAllMocks()
    await site.close()
    rmSync(site.folder, { recursive: true })
  })
  const listener = await site.listen()
  const hostOf = (fits?: Fits) => {
    const rules = {
      version: fits === undefined ? 1 : 2,
      strict: true,
      access: 'guest',
      collections: collectionsOf(current, fits),
      authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
      read: (who: Who) => ({ posts: { mine: [who.id] }, pages: { mine: [who.id] }, news: true }),
      write: { posts: { collection: 'posts', allow: () => true } },
      calls: {
        look: { args: z.string(), run: (tx: Transaction<Collections>, id: string) => tx.collections.posts.get(id) },
      },
      guests: { limits: { snapshots: 8, ruleMs: 60_000 } },
    }
    return site.host(current, 'host', { rules } as never, listener)
  }
  let host = await hostOf()
  const use = <T>(work: (db: App) => Promise<T>) => host.use('home', db => work(db as unknown as App))
  await host.rooms.create('home')
  await use(async ({ collections: { posts, pages, news } }) => {
    for (const one of [posts, pages]) await one.putMany(stored)
    await news.putMany(stored.slice(-1))
  })
  const harmony = await load(build)
  let count = 0
  const page = (version: 1 | 2, options: object = {}) =>
    site.user<App>(harmony, `page ${count++}`, listener, {
      cluster: { host: listener.url, room: 'home', token: () => 'ada' },
      collections: collectionsOf(harmony, version === 1 ? undefined : () => true),
      mutators: {},
      onEvent() {},
      ...options,
    })

  /** The migration stands still at the document `first`, until `finish` is called. */
  async function deploy() {
    const methods = await use(async db => Object.getPrototypeOf(db.collections.posts))
    await host.close()
    const reads = vi.spyOn(GuestReads.prototype, 'read')
    let hasBegun = false
    host = await hostOf(async ({ id }) => {
      if (id !== 'first') return true
      hasBegun = true
      return finished.then(() => true)
    })
    const entering = page(2).then(async db => {
      await db.collections.news.get('none')
      return db
    })
    await until('the migration has begun', () => hasBegun)
    // A host keeps guests waiting for 30 seconds, or until one of its looks at the progress fails.
    vi.spyOn(methods, 'find').mockRejectedValueOnce(new Error('no more waiting'))
    const sent = () =>
      reads.mock.settledResults.map(({ value }) => (value?.entries ? keyText(value.entries.bytes) : '')).join()
    return { db: await entering, reads, sent }
  }
  return { use, page, deploy, finish }
}

const own = (id: string) => ({ id, owner: ada })

describe.for([thisBuild, lastRelease])('a guest of %s', build => {
  it('reads by the migrated fields, and gets no dropped one', async () => {
    const { db, sent } = await (await start(build)).deploy()
    const ids = ['kept', 'lost', 'won', 'g69']
    const readable = [own('kept'), undefined, own('won'), undefined]
    for (const name of ['posts', 'pages'] as const) {
      const documents = db.collections[name]
      expect(await documents.getMany(ids)).toEqual(readable)
      expect(await db.transaction(tx => tx.collections[name].getMany(ids))).toEqual(readable)
      const shown = await Promise.all(ids.map(id => documents.liveOne(id).ready))
      expect(shown).toEqual(readable.map(one => one ?? null))
    }
    expect(await db.collections.news.find()).toEqual([own('won too')])
    expect(await db.call.look!('lost')).toEqual({ id: 'lost', owner: 'nobody' })
    expect(sent()).toContain('kept')
    expect(sent()).not.toMatch(/CONFIDENTIAL|nobody|lost/)
  })

  it.for(['posts', 'pages'] as const)('has its count of %s deferred until they are migrated', async name => {
    const app = await start(build)
    const { db, reads } = await app.deploy()
    const counting = db.collections[name].count({ where: { owner: ada } })
    await until('it is deferred', () => reads.mock.settledResults.some(({ value }) => value?.error?.code === 'TIMEOUT'))
    app.finish()
    expect(await counting).toBe(3)
  })

  it('writes by the migrated fields', async () => {
    const app = await start(build)
    const { db } = await app.deploy()
    const { posts } = db.collections
    await expect(posts.update('lost', { text: 'a' })).rejects.toMatchObject({ code: 'ABSENT' })
    await expect(db.draft.posts.update('lost', { text: 'a' }).committed).rejects.toMatchObject({
      cause: { code: 'ABSENT' },
    })
    await posts.delete('lost')
    await posts.delete('won')
    await posts.update('won too', { text: 'a' })
    expect(await app.use(room => room.collections.posts.getMany(['lost', 'won', 'won too']))).toEqual([
      { id: 'lost', owner: 'nobody' },
      undefined,
      { ...own('won too'), text: 'a' },
    ])
  })

  it.for([false, true])('sees documents go that have no index entry yet, with offline: %s', async offline => {
    const app = await start(build)
    await app.deploy()
    const { posts } = (await app.page(2, { offline })).collections
    const results = ['won', 'won too'].map(id => posts.liveOne(id))
    for (const live of results) live.subscribe(() => {})
    await expect.poll(() => results.map(live => live.current)).toEqual([own('won'), own('won too')])
    await app.use(room => room.collections.posts.delete('won'))
    await app.use(room => room.collections.posts.update('won too', { owner: 'bob' }))
    await expect.poll(() => results.map(live => live.current)).toEqual([null, null])
  })

  it('is told that its open page is outdated, and gets nothing by an old index entry', async () => {
    const app = await start(build)
    const old = await app.page(1)
    const query = { where: { owner: ada } }
    expect(await old.collections.posts.find(query)).toHaveLength(2)
    const { reads, sent } = await app.deploy()
    const codeOf = (read: Promise<unknown>) => read.catch(({ code }) => code)
    await until('it is told', async () => (await codeOf(old.collections.posts.find(query))) === 'VERSION_MISMATCH')
    for (const name of ['posts', 'pages'] as const)
      expect(await codeOf(old.transaction(tx => tx.collections[name].get('won')))).toBe('VERSION_MISMATCH')
    // A page can also ask for those entries without the catalog, as one with drafts does.
    const at = reads.mock.calls.findLastIndex(([request]) => request.type === 'page' && request.catalog)
    const [request, rights] = reads.mock.calls[at]!
    for (const follow of [true, false]) {
      const answer = (reads.mock.contexts[at] as GuestReads).read(
        { ...request, catalog: false, follow } as never,
        rights,
      )
      expect(await answer).toMatchObject({ entries: { count: 1 } })
    }
    expect(sent()).not.toMatch(/CONFIDENTIAL|lost/)
  })
})
