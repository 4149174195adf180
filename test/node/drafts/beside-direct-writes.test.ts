/** Direct writes that wait for pending drafts of their documents cause no deadlock. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../platform/node/entry.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { outsideScope } from '../../../src/base/async-context.ts'
import { until } from '../../released/board-content.ts'
import type { Site } from '../../released/board-site.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const schema = z.object({ id: z.number(), text: z.string() })
type Note = z.infer<typeof schema>
const collections = { notes: collection({ schema, key: 'id' }) }
type App = Database<typeof collections, { run: number }>

const three = [1, 2, 3].map(id => ({ id, text: '' }))
const textsOf = async (db: App) => (await db.collections.notes.find()).map(({ text }) => text)
/** A call with this limit outlasts the test if it waits for half of its time. */
const patient = { timeoutMs: 3_600_000 }

async function alone(site: Site, mutators: object = {}) {
  const db = await site.peer<App>(current, 'alone', {
    collections,
    mutators,
    offline: true,
    onEvent() {},
  })
  await db.collections.notes.putMany(three)
  return db
}

async function hosted(site: Site, access: 'member' | 'guest', mutators: object = {}) {
  const listener = await site.listen()
  const rules = {
    version: 1,
    strict: true,
    collections,
    authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    access: () => access,
    ...(access === 'guest' && { read: () => ({ notes: true }) }),
    write: { notes: { collection: 'notes', allow: () => true } },
  }
  const start = () => site.host(current, 'host', { rules } as never, listener)
  const host = await start()
  await host.rooms.create('home')
  const db = await site.user<App>(current, 'ada', listener, { collections, mutators, offline: true, onEvent() {} })
  await db.collections.notes.putMany(three)
  async function disconnect(): Promise<void> {
    await host.close()
    await until('the page is offline', () => db.cluster.status().health === 'no-quorum')
  }
  return { db, disconnect, start }
}

for (const access of ['member', 'guest'] as const)
  test(`a ${access} falls back to drafts when its writes find no host`, async ({ site }) => {
    const { db, disconnect, start } = await hosted(site, access)
    const { notes } = db.collections
    await disconnect()
    const drafts = [db.draft.notes.update(1, { text: 'a' })]
    const options = { timeoutMs: 50 }
    for (const write of [
      () => notes.update(1, { text: 'b' }, options),
      () => notes.putMany(three, options),
      () => notes.delete(1, options),
    ]) {
      await expect(write()).rejects.toMatchObject({ code: 'TIMEOUT', maybeCommitted: false })
      drafts.push(db.draft.notes.update(1, { text: `${drafts.length}` }))
    }
    await start()
    await Promise.all(drafts.map(({ committed }) => committed))
    expect(await textsOf(db)).toEqual(['3', '', ''])
  })

test('a mutator that writes through db is refused, ahead of a draft and a write of that document', async ({ site }) => {
  const run = () => db.collections.notes.put({ id: 1, text: 'inner' }, patient)
  const db: App = await alone(site, { run })
  const mutating = db.mutate.run(0)
  await mutating.kept
  const draft = db.draft.notes.update(1, { text: 'a' })
  await Promise.all([draft.committed, db.collections.notes.update(1, { text: 'a' }, patient)])
  await expect(mutating.committed).rejects.toThrow('Write through tx')
  expect(await textsOf(db)).toEqual(['a', '', ''])
})

test('a mutator is refused if it awaits a direct write that has a draft behind it', async ({ site }) => {
  let writing: Promise<unknown> | undefined
  const db = await alone(site, { run: () => writing })
  const [mutating, draft] = [db.mutate.run(0), db.draft.notes.update(1, { text: 'a' })]
  writing = db.collections.notes.putMany(
    [1, 2].map(id => ({ id, text: 'b' })),
    { timeoutMs: 300 },
  )
  await expect(writing).rejects.toMatchObject({ code: 'TIMEOUT', maybeCommitted: false })
  await expect(mutating.committed).rejects.toThrow('Write through tx')
  await draft.committed
  expect(await textsOf(db)).toEqual(['a', '', ''])
})

test('a mutator that awaits a timer outlasts the writes of the page that conflict with it', async ({ site }) => {
  const conflicts = 32
  let runs = 0
  const db = await alone(site, {
    async run(tx: Transaction<typeof collections>) {
      runs++
      const { text } = (await tx.collections.notes.get(1))!
      await sleep(30)
      await tx.collections.notes.update(2, { text })
    },
  })
  const mutating = db.mutate.run(0)
  for (let i = 0; runs <= conflicts && !['refused', 'committed'].includes(mutating.state); i++) {
    await db.collections.notes.update(1, { text: `${i}` })
    await sleep(1)
  }
  await mutating.committed
  expect((await textsOf(db))[1]).not.toBe('')
}, 60_000)

test('a mutator is refused if it awaits a direct write that conflicts with it', async ({ site }) => {
  const db = await alone(site, {
    async run(tx: Transaction<typeof collections>) {
      const { text } = (await tx.collections.notes.get(1))!
      await outsideScope(() => db.collections.notes.update(1, { text: `${text}a` }))
    },
  })
  await expect(db.mutate.run(0).committed).rejects.toThrow('seems to await a write through db')
}, 60_000)

test('the function of an update awaits a draft, and a write behind a draft', async ({ site }) => {
  const db = await alone(site)
  const { notes } = db.collections
  const logged = async (note: Note) => {
    await db.draft.notes.update(2, { text: 'log' }).committed
    db.draft.notes.update(3, { text: 'log' })
    await notes.update(3, { text: 'log' }, patient)
    return { ...note, text: 'a' }
  }
  await Promise.all([db.draft.notes.update(1, { text: 'b' }).committed, notes.update(1, logged as never, patient)])
  expect(await textsOf(db)).toEqual(['a', 'log', 'log'])
})

test('an app writes directly while a mutator of its former release is stuck', async ({ site }) => {
  const open = (mutators: object) => site.peer<App>(current, 'alone', { collections, mutators, onEvent() {} })
  const former = await open({ run: () => new Promise(() => {}) })
  await former.mutate.run(0).kept
  await former.close()
  const db = await open({ other() {} })
  const { notes } = db.collections
  const draft = db.draft.notes.put({ id: 1, text: 'a' })
  await notes.putMany(three.slice(1), patient)
  await expect(notes.putMany(three, { timeoutMs: 300 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await draft.withdraw()
  await notes.put({ id: 1, text: 'b' }, patient)
  expect(await textsOf(db)).toEqual(['b', '', ''])
})

test('a database is closed right after a draft and a write of one document', async ({ site }) => {
  const db = await alone(site)
  db.draft.notes.update(1, { text: 'a' })
  const writing = db.collections.notes.update(1, { text: 'a' }, patient).then(
    () => 'ok',
    ({ code }) => code,
  )
  await db.close()
  expect(['ok', 'CLOSED']).toContain(await writing)
})
