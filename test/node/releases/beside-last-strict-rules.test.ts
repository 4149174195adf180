/** Pages of the last release, and of this build, use a host with strict rules. */

import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { type DatabaseEvent, defineRules } from '../../../platform/node/entry.ts'
import { board, collections } from '../../released/board.ts'
import { until } from '../../released/board-content.ts'
import { Site } from '../../released/board-site.ts'
import { lastRelease } from '../../released/fixture.ts'
import { startProxy, type TcpProxy } from '../../support/tcp-proxy.ts'
import { current, load, thisBuild } from '../any-build.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const rules = defineRules({
  version: 1,
  strict: true,
  collections,
  claims: z.object({ role: z.enum(['guest', 'member']), email: z.email().optional() }),
  authenticate: async sub => ({ sub, claims: { role: sub, email: null }, expiresMs: Date.now() + 3_600_000 }),
  access: who => who.claims.role,
  members: { write: 'deny' },
  read: () => [['log'], { cards: true }],
  write: { cards: { collection: 'cards', allow: (_, { key }) => key[0] !== 'closed' } },
  calls: {
    log: { args: z.object({ list: z.string(), text: z.string() }), run: board.mutators.log },
    role: { args: null, run: tx => tx.who.claims.role },
  },
})

describe.each([lastRelease, thisBuild])('a page of %s', ofPage => {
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
  })

  async function start() {
    const listener = await site.listen()
    const host = await site.host(current, 'host', { rules }, listener)
    await host.rooms.create('home')
    proxy = await startProxy(Number(new URL(listener.url).port))
    const build = await load(ofPage)
    const errors: unknown[] = []
    const onEvent = (event: DatabaseEvent) => event.type === 'error' && errors.push(event.error.code)
    const user = (token: () => string | null) =>
      site.user(build, 'device', listener, {
        onEvent,
        cluster: { host: `http://${proxy.address}/db`, room: 'home', token },
      })
    return { host, user, errors }
  }

  test('is refused without a token, and with claims that do not fit', async () => {
    const { user } = await start()
    for (const token of [null, 'admin']) await expect(user(() => token)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    expect(site.errors.map(String)).toEqual([expect.stringContaining('role')])
  })

  test.each(['guest', 'member'])('works as a %s, and keeps its drafts while its token is null', async role => {
    const { host, user, errors } = await start()
    let token: string | null = role
    const db = await user(() => token)
    expect([db.cluster.status().access, await db.call['role']!()]).toEqual([role, role])
    const card = { id: 'a', title: 'Tea', list: 'shop', price: 2 }
    await db.collections.cards.insert(card)
    await expect(db.collections.cards.insert({ ...card, id: 'closed', title: 'Milk' })).rejects.toMatchObject({
      code: 'FORBIDDEN',
    })
    await expect(db.put('uncovered', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
    const live = db.live(['lines'], state => state.get(['log', 'a']))
    live.subscribe(() => {})
    await live.ready

    token = null
    proxy.cutAfter(0)
    const sent = db.mutate.log({ list: 'a', text: 'before' })
    await until('the host has refused the page', () => errors.includes('UNAUTHORIZED'))
    const drafts = [db.mutate.log({ list: 'a', text: 'meanwhile' }), db.draft.cards.update('a', { price: 3 })]
    token = role
    await Promise.all([sent, ...drafts].map(draft => draft.committed))
    await db.mutate.log({ list: 'a', text: 'after' }).committed
    const lines = ['before', 'meanwhile', 'after']
    expect(await host.use('home', own => own.get(['log', 'a']))).toEqual(lines)
    expect(await db.collections.cards.get('a')).toMatchObject({ price: 3 })
    await host.use('home', own => own.put(['log', 'a'], ['of the host']))
    await until('the live result follows', () => `${live.current}` === 'of the host')
    expect(site.errors).toEqual([])
  })
})
