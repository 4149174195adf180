/** Upserts of members and guests on a host. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { increment } from '../../../src/app/collections/operators.ts'
import type { Change, Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { Site } from '../../released/board-site.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { startProxy, type TcpProxy } from '../../support/tcp-proxy.ts'
import { current } from '../any-build.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const schema = z.object({
  id: z.string(),
  team: z.string().default('red'),
  home: z.string().default(''),
  theme: z.string().default('light'),
  visits: z.number().default(0),
})
const collections = { settings: collection({ schema, key: 'id', indexes: { byTeam: ['team'] } }) }
const mutators = {
  visit: (tx: Transaction<typeof collections>, id: string) =>
    tx.collections.settings.upsert(id, { visits: increment(1) }),
}
type App = Database<typeof collections, { visit: string }>

const fresh = schema.parse({ id: 'a' })
const patient = { timeout: 20_000 }

let folder: TemporaryFolder
let site: Site
let line: TcpProxy
let judged: Pick<Change, 'before' | 'value'>[]

const rules: Rules = {
  version: 1,
  strict: true,
  collections,
  authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
  access: who => (who.id.includes('guest') ? 'guest' : 'member'),
  members: { write: 'deny' },
  read: () => ({ settings: { byTeam: ['red'] } }),
  write: {
    settings: {
      collection: 'settings',
      allow: (_, { before, value }) => judged.push({ before, value }) > 0 && (value as typeof fresh).home !== 'Mars',
    },
  },
  calls: withAnyArgs(mutators) as never,
}

beforeEach(() => {
  folder = temporaryFolder()
  site = new Site(folder.path)
  judged = []
})

afterEach(async () => {
  await site.close()
  line.close()
  folder.remove()
  expect(site.errors).toEqual([])
})

async function start() {
  const listener = await site.listen()
  const host = await site.host(current, 'host', { rules }, listener)
  await host.rooms.create('home')
  line = await startProxy(Number(new URL(listener.url).port))
  const use = <T>(run: (db: App) => Promise<T>) => host.use('home', db => run(db as unknown as App))
  return {
    use,
    stored: () => use(db => db.collections.settings.get('a')),
    user: (name: string) =>
      site.user<App>(current, name, { url: `http://${line.address}/db` }, { collections, mutators }),
  }
}

describe.each(['member', 'guest'])('a %s', role => {
  test('and another one create a document offline, and the fields of both stay', async () => {
    const { user, stored } = await start()
    const [ada, bob] = [await user(`${role}-ada`), await user(`${role}-bob`)]
    const screens = [ada, bob].map(db => db.collections.settings.liveOne('a'))
    for (const screen of screens) screen.subscribe(() => {})
    await Promise.all(screens.map(screen => screen.ready))
    line.hold()
    const drafts = [
      ada.draft.settings.upsert('a', { home: 'Bern', visits: increment(1) }),
      bob.draft.settings.upsert('a', { theme: 'dark' }),
      bob.mutate.visit('a'),
    ]
    const shown = () => screens.map(screen => screen.current)
    await expect.poll(shown, patient).toEqual([
      { ...fresh, home: 'Bern', visits: 1 },
      { ...fresh, theme: 'dark', visits: 1 },
    ])
    line.release()
    await Promise.all(drafts.map(draft => draft.committed))
    const both = { ...fresh, home: 'Bern', theme: 'dark', visits: 2 }
    expect(await stored()).toEqual(both)
    await expect.poll(shown, patient).toEqual([both, both])
    expect((await ada.call['visit']!('b')) as object).toEqual({ ...fresh, id: 'b', visits: 1 })
  })

  test('is judged by the insert or the update that results', async () => {
    const { user, stored } = await start()
    const db = await user(role)
    await expect(db.collections.settings.upsert('a', { home: 'Mars' })).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await db.draft.settings.upsert('a', { home: 'Bern' }).committed
    expect(judged.at(-1)).toEqual({ before: undefined, value: { ...fresh, home: 'Bern' } })
    const refused = db.draft.settings.upsert('a', { home: 'Mars' })
    await db.draft.settings.upsert('a', { theme: 'dark' }).committed
    expect(judged.at(-1)).toEqual({ before: { ...fresh, home: 'Bern' }, value: await stored() })
    expect(refused.code).toBe('FORBIDDEN')
  })
})

test("a guest's upsert of a hidden document fails with EXISTS", async () => {
  const { user, use, stored } = await start()
  await use(db => db.collections.settings.insert({ id: 'a', team: 'blue' }))
  const db = await user('guest')
  const exists = { code: 'EXISTS' }
  await expect(db.collections.settings.upsert('a', { visits: increment(1) })).rejects.toMatchObject(exists)
  await expect(db.transaction(tx => tx.collections.settings.upsert('a', {}))).rejects.toMatchObject(exists)
  await expect(db.draft.settings.upsert('a', { home: 'Bern' }).committed).rejects.toMatchObject({ cause: exists })
  expect(await stored()).toEqual({ ...fresh, team: 'blue' })
})
