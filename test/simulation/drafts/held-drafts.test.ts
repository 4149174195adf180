/** Drafts of a guest that a limit of its host, or a live function, holds up. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, DatabaseEvent, NoNames, Transaction } from '../../../src/api/types.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import type { GuestLimits } from '../../../src/hosting/sync/rules/limits.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { collection } from '../../../src/index.ts'
import { type App, collections, mine, mutators, owner, taskOf } from '../../conformance/ways/app.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { GuestWorld } from '../guests/guest-world.ts'

const fillWith = (letter: string) => (tx: Transaction, length: number) => tx.put(['text'], letter.repeat(length))

/** The page expects other letters than the host writes. */
async function drafting(limits: Partial<GuestLimits>, read: NonNullable<Rules['read']> = () => [[]]) {
  const cluster = simulate('held drafts')
  const [host] = (await cluster.peers(1)) as [SimulatedPeer]
  const world = new GuestWorld(cluster, 'held drafts')
  const hooks = { onCall() {} }
  const fill = (tx: Transaction, length: number) => {
    hooks.onCall()
    return fillWith('h')(tx, length)
  }
  await cluster.run(
    world.serve(host, defineRules({ ...strict, version: 1, read, guests: { limits }, calls: withAnyArgs({ fill }) })),
  )
  const db = (await cluster.run(world.guest())).db as unknown as Database<NoNames, { fill: number }>
  const { core } = db as unknown as { readonly core: GuestCore }
  const errors: unknown[] = []
  const onEvent = (event: DatabaseEvent) => void (event.type === 'error' && errors.push(event.error))
  const random = seededRandom('outbox')
  const outbox = await cluster.run(openFileOutbox(createMemoryDirectory(), random))
  const expected = { fill: fillWith('p') }
  await cluster.run(openDrafts(db, { core, outbox, mutators: expected, random, elsewhere: draftsOf(core), onEvent }))
  return { cluster, world, host, db, errors, hooks }
}

const daily = { code: 'TIMEOUT', message: expect.stringMatching(/"fill" cannot be sent.*limit bytesPerDay.*midnight/) }

test('a draft above the daily limit is reported once, and can be withdrawn', async () => {
  const { cluster, host, db, errors } = await drafting({ bytesPerDay: 1000 })
  await cluster.run(db.mutate.fill(600).committed)
  const [held, next] = [db.mutate.fill(1200), db.mutate.fill(1)]
  await cluster.advance(60_000)
  expect(errors).toMatchObject([daily])
  await cluster.run(held.withdraw())
  await expect(held.committed).rejects.toMatchObject({ code: 'REFUSED' })
  await cluster.run(next.committed)
  expect(await cluster.run(host.db.get(['text']))).toBe('h')
})

test('it cannot be withdrawn if it was also sent over a connection that broke', async () => {
  const { cluster, world, db, errors, hooks } = await drafting({ bytesPerDay: 1000 })
  await cluster.run(db.mutate.fill(600).committed)
  hooks.onCall = () => {
    hooks.onCall = () => {}
    world.cut()
  }
  const held = db.mutate.fill(1200)
  await cluster.advance(60_000)
  expect(errors).toMatchObject([daily])
  await expect(cluster.run(held.withdraw())).rejects.toMatchObject({ code: 'CONFLICT' })
})

test('a limit that passes soon is not reported, and does not hide one that lasts', async () => {
  const { cluster, db, errors } = await drafting({ writesBurst: 1, writesPerSecond: 2, bytesPerDay: 1000 })
  const drafts = [1, 2, 600, 1200].map(length => db.mutate.fill(length))
  await cluster.advance(60_000)
  expect(drafts.map(({ state }) => state)).toEqual(['committed', 'committed', 'committed', 'kept'])
  expect(errors).toMatchObject([daily])
})

test('a committed draft is shown as the host has written it, before it leaves the list', async () => {
  const { cluster, db } = await drafting({})
  const text = db.live(['text'], state => state.get(['text']))
  text.subscribe(() => {})
  await cluster.run(text.ready)
  const shown: unknown[] = []
  db.drafts.subscribe(drafts => drafts?.length === 0 && shown.push(text.current))
  for (const length of [1, 2, 3]) {
    expect(await cluster.run(db.mutate.fill(length).committed.then(() => text.current))).toBe('h'.repeat(length))
    await cluster.advance(1)
  }
  expect(shown).toEqual([undefined, 'h', 'hh', 'hhh'])
})

test('a draft that changes the rights of its guest waits until the results were read again', async () => {
  const { cluster, db } = await drafting({}, async (_, state) => [['text'], [`${await state.get(['text'])}`]])
  const text = db.live(['text'], state => state.get(['text']))
  text.subscribe(() => {})
  for (const length of [1, 2, 3]) {
    await cluster.advance(1_000)
    expect(await cluster.run(db.mutate.fill(length).committed.then(() => text.current))).toBe('h'.repeat(length))
  }
})

test.each(['time', 'close'])('a live function that hangs holds up no sending, and `committed` until %s', async end => {
  const { cluster, host, db } = await drafting({})
  db.live(['hangs'], () => new Promise(() => {})).subscribe(() => {})
  const drafts = [1, 2, 3].map(length => db.mutate.fill(length))
  await cluster.advance(1_000)
  expect(await cluster.run(host.db.get(['text']))).toBe('hhh')
  await (end === 'time' ? cluster.advance(3_000) : cluster.run(db.close()))
  expect(drafts.map(({ state }) => state)).toEqual(['committed', 'committed', 'committed'])
  await Promise.all(drafts.map(({ committed }) => committed))
})

test('a waiting draft that has read what its guest may not watch does not make the results fail', async () => {
  const cluster = simulate('narrow drafts')
  const [host] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer]
  const world = new GuestWorld(cluster, 'narrow drafts')
  const read = () => [{ tasks: { byOwner: [owner] } }]
  const guests = { limits: { writesBurst: 1, writesPerSecond: 0.001 } }
  await cluster.run(
    world.serve(host, defineRules({ ...strict, version: 1, collections, calls: withAnyArgs(mutators), read, guests })),
  )
  const db = (await cluster.run(world.guest(collections))).db as unknown as App
  const { core } = db as unknown as { readonly core: GuestCore }
  const random = seededRandom('outbox')
  const outbox = await cluster.run(openFileOutbox(createMemoryDirectory(), random))
  await cluster.run(openDrafts(db, { core, outbox, mutators, random, elsewhere: draftsOf(core) }))
  await cluster.run(db.mutate.add(taskOf('a')).committed)
  let runs = 0
  const list = db.live(['mine'], state => {
    runs++
    return state.collections.tasks.find(mine)
  })
  list.subscribe(() => {})
  await cluster.advance(1_000)
  db.mutate.add(taskOf('b'))
  await cluster.advance(5_000)
  // The first read, the early preview and the real one. A failing watch would add one for each
  // retry.
  expect([list.current, runs]).toEqual([[taskOf('a'), taskOf('b')], 3])
})

test('a draft for a newer schema than that of its host says so, and can be withdrawn', async () => {
  const cluster = simulate('older host')
  const schema = z.object({ id: z.number() })
  const older = { notes: collection({ key: 'id', schema }) }
  const newer = { notes: collection({ key: 'id', schema, migrations: { 2: [] } }) }
  const [host] = (await cluster.peers(1, { collections: older })) as unknown as [SimulatedPeer]
  const world = new GuestWorld(cluster, 'older host')
  const write = { notes: { collection: 'notes', allow: () => true } } as const
  await cluster.run(
    world.serve(host, defineRules({ ...strict, version: 1, collections: older, read: () => [{ notes: true }], write })),
  )
  const db = (await cluster.run(world.guest(newer))).db as unknown as Database<typeof newer>
  const { core } = db as unknown as { readonly core: GuestCore }
  const events: DatabaseEvent[] = []
  const onEvent = (event: DatabaseEvent) => void events.push(event)
  const random = seededRandom('outbox')
  const outbox = await cluster.run(openFileOutbox(createMemoryDirectory(), random))
  await cluster.run(openDrafts(db, { core, outbox, mutators: {}, random, elsewhere: draftsOf(core), onEvent }))
  const drafts = [1, 2].map(id => db.draft.notes.insert({ id }))
  await cluster.advance(20_000)
  expect(events).toMatchObject([{ error: { code: 'NO_QUORUM', message: expect.stringMatching(/version|schema/) } }])
  for (const draft of drafts) await cluster.run(draft.withdraw())
  expect(db.drafts.current).toEqual([])
})
