/** Guests who write documents that their host has migrated, or cannot migrate. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import type { Draft } from '../../../src/index.ts'
import { strict } from '../../support/open-rules.ts'
import { type App, nextApp } from '../laws/model/app.ts'
import type { Field } from '../laws/model/schema.ts'
import type { Fields } from '../laws/model/values.ts'
import { draftOf } from '../laws/paths.ts'
import { preload, Site } from '../laws/site.ts'
import { thisBuild } from '../releases/mixed-builds.ts'
import { GuestWorld } from './guest-world.ts'

const lamps = (version: number) =>
  collection({
    schema: z.object({ id: z.number() }),
    key: 'id',
    version,
    migrate: () => {
      throw new Error('the lamp of ada')
    },
  })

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
  const migrate = (note: Record<string, unknown>) => schema.parse(note['owner'] === 'ada' ? {} : note)
  const release = (version: number) => ({
    notes: collection({ schema, key: 'id', indexes: { byOwner: ['owner'] }, version, migrate }),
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

type Update = readonly [id: string, change: Fields, path: 'draft' | 'mutator', end?: 'withdrawn']

/** A guest with a live query makes these updates, and the second release sends them. */
async function sentOver([first, second]: readonly [App, App], stored: readonly Fields[], updates: readonly Update[]) {
  await preload(thisBuild)
  const site = new Site('guest', thisBuild)
  const play = async () => {
    await site.start(first)
    for (const document of stored) await site.other.collections.things.insert(document)
    const page = await site.open(first)
    page.db.collections.things.live().subscribe(() => {})
    await site.settle()
    page.hold()
    const withdrawn: Draft[] = []
    for (const [id, change, path, end] of updates) {
      const draft = draftOf(page.db, { method: 'update', id, change }, path)
      if (end === 'withdrawn') withdrawn.push(draft)
      await site.settle()
    }
    // Withdrawals get their turn. The sender has asked for its own already, and goes on waiting.
    page.outbox.exclusively = work => work()
    for (const draft of withdrawn) await draft.withdraw()
    await page.close()
    await site.deploy(second, thisBuild)
    const { db } = await site.open(second)
    await Promise.allSettled((await db.drafts.ready).map(({ committed }) => committed))
    await site.settle()
    return { document: await site.other.collections.things.get('a'), refusals: db.drafts.current!.length }
  }
  return site.run(play())
}

const id: Field = { name: 'id', shape: { type: 'text' }, presence: 'required' }
const flag = (name: string): Field => ({ name, shape: { type: 'boolean' }, presence: 'optional' })
const [hidden, hiding] = [flag('hidden'), flag('hiding')]
const flags: App = { library: 'zod', shape: { type: 'object', fields: [id, hidden, hiding] }, indexes: {} }
const merging = [
  flags,
  nextApp(flags, { kind: 'rename', field: hidden, path: 'hidden', partner: hiding, failsFor: undefined }),
] as const

test('D18 a hidden field does not count if a guest has withdrawn the mutator that set it', async () => {
  const outcome = await sentOver(
    merging,
    [{ id: 'a', hiding: true }],
    [
      ['a', { hidden: true }, 'mutator', 'withdrawn'],
      ['a', { hiding: false }, 'draft'],
    ],
  )
  expect(outcome).toEqual({ document: { id: 'a', fresh: 'second' }, refusals: 1 })
})

test.each([
  ['mutator', 'second', 2],
  ['draft', 'first', 0],
] as const)('D18 a hidden field counts only if the %s in flight before is committed', async (path, fresh, refusals) => {
  const stored = ['a', 'b'].map(id => ({ id, hiding: true }))
  // The host asks for the base of the first draft. The others then leave with theirs.
  const outcome = await sentOver(merging, stored, [
    ['b', { hiding: false }, 'draft'],
    ['a', { hidden: true }, path],
    ['a', { hiding: false }, 'draft'],
  ])
  expect(outcome).toEqual({ document: { id: 'a', fresh }, refusals })
})

test('D18 the base of a guest has what a mutator has written between two drafts', async () => {
  const field: Field = { name: 'old', shape: { type: 'number' }, presence: 'optional' }
  const box: Field = { name: 'box', shape: { type: 'object', fields: [field] }, presence: 'optional' }
  const first: App = { library: 'zod', shape: { type: 'object', fields: [id, box] }, indexes: {} }
  const second = nextApp(first, { kind: 'rename', field, path: 'box.old', isConditional: true, failsFor: undefined })
  const outcome = await sentOver(
    [first, second],
    [{ id: 'a', box: { old: 0 } }],
    [
      ['a', { box: { old: 3 } }, 'draft'],
      ['a', { box: {} }, 'mutator'],
      ['a', { box: undefined }, 'draft'],
    ],
  )
  expect(outcome).toEqual({ document: { id: 'a' }, refusals: 0 })
})
