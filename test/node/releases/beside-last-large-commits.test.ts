/**
 * Commits of `commitKeysMax` keys reach peers, members and witnesses of the last release, and
 * backups.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { z } from 'zod'
import type { Database } from '../../../src/api/types.ts'
import { commitKeysMax } from '../../../src/kv/options/limits.ts'
import { until } from '../../released/board-content.ts'
import { Site, untilSaved, untilWitnessIs } from '../../released/board-site.ts'
import { lastRelease } from '../../released/fixture.ts'
import { localSignaling } from '../../released/make-app.ts'
import { rulesWith } from '../../released/notebooks.ts'
import { current, load } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'

vi.setConfig({ testTimeout: 120_000 })

let site: Site
beforeEach(() => {
  const folder = temporaryFolder()
  site = new Site(folder.path)
  return () => folder.remove()
})
afterEach(() => site.close())

const schema = z.object({ id: z.number(), tags: z.array(z.number()) })
const collections = { notes: current.collection({ schema, key: 'id', indexes: { byTag: ['tags'] } }) }
const app = { collections, mutators: {} }
const rules = { ...rulesWith({}), collections, read: () => [], write: {} }
type App = Database<typeof collections>
type Space = Pick<App, 'collections'>

const tags = Array.from({ length: 499 }, (_, at) => at)
const notes = Array.from({ length: commitKeysMax / 500 }, (_, id) => ({ id, tags }))
const lastTag = { index: 'byTag', eq: [498] } as const

async function insert({ collections }: Space): Promise<void> {
  // The first write also stores the catalog.
  await collections.notes.put({ id: -1, tags: [] })
  await collections.notes.insertMany(notes)
}

const remove = ({ collections }: Space) => collections.notes.deleteMany(lastTag)
const untilHas = ({ collections }: Space, count: number) =>
  until(
    `it has ${count} notes`,
    async () => (await collections.notes.count(lastTag, { consistency: 'local' })) === count,
  )

test('a peer of the last release leads them, and another follows', async () => {
  const cluster = { room: 'notes', secret: 'the secret of the notes', signaling: localSignaling() }
  const released = await load(lastRelease)
  const peers: App[] = []
  try {
    for (const build of [released, released, current]) {
      const db = await build.openDatabase({
        name: 'notes',
        storage: { dir: `${site.folder}/${peers.length}` },
        collections,
      })
      peers.push(db)
      await db.cluster.join({
        ...cluster,
        ...(peers.length === 1 ? { role: 'server', bootstrap: true } : { role: 'learner' }),
      })
    }
    await insert(peers[2]!)
    for (const db of peers) await untilHas(db, notes.length)
    await remove(peers[2]!)
    for (const db of peers) await untilHas(db, 0)
  } finally {
    await Promise.all(peers.map(db => db.close()))
  }
})

test('a member of the last release follows them', async () => {
  const listener = await site.listen()
  const host = await site.host(current, 'host', { rules }, listener)
  await host.rooms.create('home')
  const member = await site.user<App>(await load(lastRelease), 'ada', listener, app)
  await untilHas(member, 0)
  await host.use('home', db => insert(db as unknown as App))
  await untilHas(member, notes.length)
  await host.use('home', db => remove(db as unknown as App))
  await untilHas(member, 0)
  expect(site.errors).toEqual([])
})

test('a witness of the last release passes one to a device of that release', async () => {
  const released = await load(lastRelease)
  const { url } = await site.witness(released, 'witness', 0)
  const phone = await site.peer<App>(released, 'phone', app)
  const link = await phone.cluster.share({ via: url, witness: true })
  await untilWitnessIs(phone, 'ok')
  await phone.close()
  const laptop = await site.peer<App>(current, 'laptop', app)
  await laptop.cluster.join(link)
  await insert(laptop)
  await laptop.close()
  await untilHas(await site.peer<App>(released, 'phone', app), notes.length)
  expect(site.errors).toEqual([])
})

test("this build and the last release restore one from a host's backup, and from a file", async () => {
  const { backup, objects } = await site.bucket()
  const host = await site.host(current, 'host', { rules, backup })
  await host.rooms.create('home')
  await host.use('home', db => db.put('before', true))
  await untilSaved(host)
  await host.use('home', db => insert(db as unknown as App))
  const file = await host.use('home', db => new Response(db.export() as ReadableStream).blob())
  await untilSaved(host)
  await host.close()
  for (const [at, build] of [current, await load(lastRelease)].entries()) {
    const copy = await site.bucket(Object.fromEntries(objects))
    const restored = await site.host(build, `restored-${at}`, { rules, backup: copy.backup, restore: true })
    await restored.use('home', db => untilHas(db as unknown as App, notes.length))
    const db = await site.peer<App>(build, `imported-${at}`, app)
    await db.import(file)
    await untilHas(db, notes.length)
  }
  expect(site.errors).toEqual([])
})

test('a transaction across spaces has the cap in each', async () => {
  const db = await site.peer<App>(current, 'laptop', app)
  const spaces = [db, db.space('archive')]
  for (const space of spaces) await insert(space)
  await db.transaction(async tx => {
    for (const space of spaces) await tx.in(space).collections.notes.deleteMany(lastTag)
  })
  for (const space of spaces) await untilHas(space, 0)
})
