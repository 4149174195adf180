/** Guests who write documents that their host has migrated, or cannot migrate. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { convertDocument } from '../../../src/index.ts'
import { strict } from '../../support/open-rules.ts'
import { type App, nextApp } from '../laws/model/app.ts'
import type { Field } from '../laws/model/schema.ts'
import { preload, Site } from '../laws/site.ts'
import { thisBuild } from '../releases/mixed-builds.ts'
import { GuestWorld } from './guest-world.ts'

const failing = convertDocument(() => {
  throw new Error('the lamp of ada')
})
const lamps = (version: number) =>
  collection({ schema: z.object({ id: z.number() }), key: 'id', migrations: version === 1 ? {} : { 2: [failing] } })

test('a guest is told for good that a document cannot be migrated, and nothing of it', async () => {
  const cluster = simulate('migrations')
  const [older, host] = [1, 2].map(n => cluster.peer(`v${n}`, { collections: { lamps: lamps(n) } }))
  for (const peer of [older!, host!]) {
    await peer.open()
    await peer.join()
  }
  await cluster.run(older!.db.collections.lamps.insert({ id: 1 }))
  const collections = { lamps: lamps(2) }
  const world = new GuestWorld(cluster, 'migrations')
  const write = { all: { collection: 'lamps', allow: () => true } }
  await cluster.run(
    world.serve(
      host as never,
      defineRules({ ...strict, version: 1, collections, read: () => [{ lamps: true }], write }),
    ),
  )
  const { db } = await cluster.run(world.guest(collections))
  for (const writing of [db.collections.lamps.put({ id: 1 }), db.collections.lamps.delete(1)]) {
    const error = await cluster.run<unknown>(writing).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'VALIDATION', retryable: false })
    expect(String(error)).not.toContain('ada')
  }
})

test('a guest reads its own documents by an index, although that of another user cannot be migrated', async () => {
  const schema = z.object({ id: z.number(), owner: z.string() })
  const step = convertDocument(note => schema.parse(note.owner === 'ada' ? {} : note))
  const release = (version: number) => ({
    notes: collection({
      schema,
      key: 'id',
      indexes: { byOwner: ['owner'] },
      migrations: version === 1 ? {} : { 2: [step] },
    }),
  })
  const cluster = simulate('migrations')
  const [older, host] = [1, 2].map(n => cluster.peer(`v${n}`, { collections: release(n) }))
  for (const peer of [older!, host!]) {
    await peer.open()
    await peer.join()
  }
  await cluster.run(older!.db.collections.notes.insertMany(['ada', 'bob'].map((owner, id) => ({ id, owner }))))
  const collections = release(2)
  const world = new GuestWorld(cluster, 'migrations')
  const rules = defineRules({ ...strict, version: 1, collections, read: () => [{ notes: { byOwner: ['bob'] } }] })
  await cluster.run(world.serve(host as never, rules))
  const { notes } = (await cluster.run(world.guest(collections))).db.collections
  const own = { index: 'byOwner', eq: ['bob'] } as const
  expect(await cluster.run(notes.find(own))).toEqual([{ id: 1, owner: 'bob' }])
  expect(await cluster.run(notes.liveCount(own).ready)).toBe(1)
})

test('a guest lists the changes of stored documents that cross convertDocument, and sends the rest', async () => {
  const id: Field = { name: 'id', shape: { type: 'text' }, presence: 'required' }
  const field: Field = { name: 'old', shape: { type: 'number' }, presence: 'optional' }
  const first: App = { library: 'zod', shape: { type: 'object', fields: [id, field] }, indexes: {} }
  const second = nextApp(first, { kind: 'rename', field, path: 'old', failsFor: undefined })
  await preload(thisBuild)
  const site = new Site('guest', thisBuild)
  const play = async () => {
    await site.start(first)
    for (const id of ['a', 'b']) await site.other.collections.things.insert({ id, old: 0 })
    const page = await site.open(first)
    page.db.collections.things.live().subscribe(() => {})
    await site.settle()
    page.hold()
    const { things } = page.db.draft
    const changes = [things.update('a', { old: 1 }), things.put({ id: 'a', old: 2 }), things.upsert('a', { old: 3 })]
    things.delete('b')
    things.insert({ id: 'c', old: 4 })
    things.put({ id: 'd', old: 5 })
    await things.upsert('e', { old: 6 }).kept
    await page.close()
    await site.deploy(second, thisBuild)
    const { db } = await site.open(second)
    await Promise.allSettled((await db.drafts.ready).map(({ committed }) => committed))
    await site.settle()
    const reason = expect.stringContaining('convertDocument')
    expect(db.drafts.current).toMatchObject(changes.map(({ id, args }) => ({ id, args, code: 'VALIDATION', reason })))
    expect(await site.other.collections.things.find()).toEqual([
      { id: 'a', fresh: 0 },
      { id: 'c', fresh: 4 },
      { id: 'd', fresh: 5 },
      { id: 'e', fresh: 6 },
    ])
  }
  await site.run(play())
})
