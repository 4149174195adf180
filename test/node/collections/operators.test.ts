/** Drafts with operators on a host: over restarts, and under rules (D28). */

import { mkdtempSync } from 'node:fs'
import http from 'node:http'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'vitest'
import { z } from 'zod'
import { arrayUnion, collection, defineRules, increment, openDatabase } from '../../../platform/node/entry.ts'
import { lastRelease } from '../../released/fixture.ts'
import { emptyMigrations } from '../../support/migrations.ts'
import { secret } from '../../support/room-secret.ts'
import { current, load, thisBuild } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { authenticate, originOf } from '../hosts/hosted-kit.ts'

const schema = z.object({ id: z.string(), likes: z.number(), tags: z.array(z.string()) })
const collections = { posts: collection({ schema, key: 'id' }) }
const post = { id: 'a', likes: 0, tags: [] }
const like = (tag: string) => ({ likes: increment(1), tags: arrayUnion(tag) })

describe.concurrent.each(['member', 'guest'] as const)('a %s', access => {
  async function site({ onTestFinished }: TestContext) {
    const folder = temporaryFolder()
    const server = http.createServer((_, response) => response.writeHead(503).end())
    const url = `${await originOf(server)}/db`
    onTestFinished(() => {
      server.close().closeAllConnections()
      folder.remove()
    })
    async function start(version = 1) {
      const rules = defineRules({
        version,
        strict: true,
        collections: { posts: collection({ schema, key: 'id', migrations: emptyMigrations(version) }) },
        authenticate,
        access: () => access,
        read: () => [{ posts: true }],
        write: { posts: { collection: 'posts', allow: (_, { value }) => (value?.likes ?? 0) < 10 } },
      })
      const host = await current.createHost({ dir: join(folder.path, 'host'), key: secret, rules })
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
    const first = await start()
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
    const host = await start(2)
    for (const [n, build] of [thisBuild, lastRelease].entries()) {
      await using db = await (await load(build)).openDatabase(devices[n]!)
      await Promise.all(db.drafts.current!.map(({ committed }) => committed))
    }
    context
      .expect(await host.use('app', room => room.collections.posts.get('a')))
      .toEqual({ id: 'a', likes: 2, tags: ['0', '1'] })
  })
})
