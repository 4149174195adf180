/** Drafts with operators on a host: over restarts, under rules, and beside release 0.4 (D28). */
import { mkdtempSync } from 'node:fs'
import http from 'node:http'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'vitest'
import { z } from 'zod'
import {
  arrayUnion,
  collection,
  type DatabaseEvent,
  defineRules,
  type HarmonyError,
  increment,
  openDatabase,
} from '../../../platform/node/entry.ts'
import { secret } from '../../support/room-secret.ts'
import { load, thisBuild } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { authenticate, originOf } from '../hosts/hosted-kit.ts'

const schema = z.object({ id: z.string(), likes: z.number(), tags: z.array(z.string()) })
const collections = { posts: collection({ schema, key: 'id' }) }
const post = { id: 'a', likes: 0, tags: [] }
const like = (tag: string) => ({ likes: increment(1), tags: arrayUnion(tag) })

function firstError() {
  let onEvent = (_: DatabaseEvent): void => {}
  const error = new Promise<HarmonyError>(resolve => {
    onEvent = event => void (event.type === 'error' && resolve(event.error as HarmonyError))
  })
  return { error, onEvent }
}

describe.concurrent.each(['member', 'guest'] as const)('a %s', access => {
  async function site({ onTestFinished }: TestContext) {
    const folder = temporaryFolder()
    const server = http.createServer((_, response) => response.writeHead(503).end())
    const url = `${await originOf(server)}/db`
    onTestFinished(() => {
      server.close().closeAllConnections()
      folder.remove()
    })
    async function start(build: string, version = 1) {
      const rules = defineRules({
        version,
        collections: { posts: collection({ schema, key: 'id', version }) },
        authenticate,
        access: () => access,
        read: () => [{ posts: true }],
        write: { posts: { collection: 'posts', allow: (_, { value }) => (value?.likes ?? 0) < 10 } },
      })
      const host = await (await load(build)).createHost({ dir: join(folder.path, 'host'), key: secret, rules })
      host.attach(server, { path: '/db' })
      onTestFinished(() => host.close())
      return host
    }
    const device = (user: string) => ({
      name: 'app',
      storage: { dir: mkdtempSync(join(folder.path, user)) },
      cluster: { host: url, room: 'app', token: `good:${user}` },
      collections,
      offline: true as const,
    })
    return { start, device }
  }

  test('keeps its like and its tag over a restart and a migration, whichever release sends them', async context => {
    const { start, device } = await site(context)
    const first = await start(thisBuild)
    await first.rooms.create('app')
    const devices = [device('ada'), device('bob')]
    const pages = await Promise.all(devices.map(one => openDatabase(one)))
    for (const db of pages) await db.collections.posts.put(post)
    const refused = pages[0]!.draft.posts.update('a', { likes: increment(10) })
    await context.expect(refused.committed).rejects.toMatchObject({ cause: { code: 'FORBIDDEN' } })
    await refused.dismiss()
    await first.close()
    for (const [n, db] of pages.entries()) {
      db.draft.posts.update('a', like(`${n}`))
      await db.close()
    }
    const host = await start(thisBuild, 2)
    for (const [n, build] of [thisBuild, '0.4'].entries()) {
      await using db = await (await load(build)).openDatabase(devices[n]!)
      await Promise.all(db.drafts.current!.map(({ committed }) => committed))
    }
    context
      .expect(await host.use('app', room => room.collections.posts.get('a')))
      .toEqual({ id: 'a', likes: 2, tags: ['0', '1'] })
  })

  test('waits for a host of 0.4, and says why', async context => {
    const { expect } = context
    const { start, device } = await site(context)
    const old = await start('0.4')
    await old.rooms.create('app')
    const app = device('ada')
    {
      const { error, onEvent } = firstError()
      await using db = await openDatabase({ ...app, onEvent })
      await db.collections.posts.put(post)
      // This one reaches the host as a put.
      await db.collections.posts.update('a', like('plain'))
      const before = db.draft.posts.put({ ...post, id: 'b' })
      db.draft.posts.update('a', like('draft'))
      db.draft.posts.delete('b')
      await before.committed
      expect(await error).toMatchObject({
        code: 'VERSION_MISMATCH',
        message: expect.stringContaining('too old for operators'),
      })
      expect(await db.collections.posts.live().ready).toMatchObject([{ likes: 2 }])
      expect(await db.collections.posts.find()).toMatchObject([{ likes: 1 }, { id: 'b' }])
    }
    {
      await using db = await (await load('0.4')).openDatabase(app)
      // Each attempt ends with the state `kept`.
      const states: unknown[] = []
      db.drafts.subscribe(drafts => states.push(drafts?.[0]?.state))
      await expect.poll(() => states.join(), { timeout: 30_000 }).toMatch(/sending,kept/)
    }
    await old.close()
    await start(thisBuild)
    await using db = await openDatabase(app)
    await Promise.all(db.drafts.current!.map(({ committed }) => committed))
    expect(await db.collections.posts.find()).toEqual([{ id: 'a', likes: 2, tags: ['plain', 'draft'] }])
  }, 90_000)
})

test.concurrent('a peer of 0.4 leaves the draft to newer code, and says why', async ({ expect, onTestFinished }) => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  const app = { name: 'app', storage: { dir: folder.path }, collections, mutators: {} }
  {
    // Without `offline`, the closing stores a draft and does not send it.
    await using db = await openDatabase(app)
    await db.collections.posts.put(post)
    db.draft.posts.update('a', like('draft'))
  }
  {
    const { error, onEvent } = firstError()
    await using db = await (await load('0.4')).openDatabase({ ...app, onEvent })
    expect(await error).toMatchObject({ code: 'VERSION_MISMATCH', message: expect.stringContaining('update it') })
    expect(await db.collections.posts.live().ready).toEqual([post])
  }
  await using db = await openDatabase(app)
  await Promise.all(db.drafts.current!.map(({ committed }) => committed))
  expect(await db.collections.posts.get('a')).toEqual({ id: 'a', likes: 1, tags: ['draft'] })
}, 90_000)
