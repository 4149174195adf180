/** While the rule `read` fails, what needs a right to read waits. All else goes on. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { collection, type DatabaseOf, type Draft, defineRules } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import { GuestWrites } from '../../../src/hosting/sync/server/guest-writes.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost } from '../guests/guest-kit.ts'
import { post, startHosted } from '../hosts/hosted-kit.ts'

const schema = z.object({ id: z.string(), text: z.string(), parent: z.string().optional() })
const collections = {
  notes: collection({
    schema,
    key: 'id',
    references: { parent: 'notes' },
    indexes: { byText: ['text'] },
    totals: { all: {} },
  }),
}
const rules = defineRules({
  ...strict,
  version: 1,
  collections,
  async read(_, state) {
    const mode = await state.get('mode')
    if (mode === 'throws') throw new Error('a bug')
    if (mode === 'returns a mistake') return undefined as never
    return mode === 'denies' ? [] : [['open'], { notes: true }]
  },
  write: {
    notes: { collection: 'notes', readableReferences: true, allow: () => true },
    keys: { prefix: 'open', allow: () => true },
  },
  calls: { mend: { args: null, run: tx => tx.delete('mode') } },
})
type App = DatabaseOf<typeof rules>

/** Each returns the room without rules, and a user's database. */
const hosts: Record<string, () => Promise<readonly [room: unknown, db: unknown]>> = {
  async createHost() {
    const hosted = await startHosted(rules)
    onTestFinished(async () => hosted[Symbol.asyncDispose]())
    await hosted.host.rooms.create('a')
    // The guest keeps the room awake.
    const db = await hosted.guest('a', {}, { collections, mutators: {} })
    return [await hosted.host.use('a', room => room), db]
  },
  async 'a server of one room'() {
    const host = await startHost(rules)
    onTestFinished(() => host.close())
    return [host.db, await host.guest({}, collections)]
  },
  async testHost() {
    const host = await testHost(rules, { onError() {} })
    onTestFinished(() => host.close())
    return [host.db, await host.as('app:ada')]
  },
}

async function start(mode: string, host = 'testHost') {
  const [room, db] = (await hosts[host]!()) as readonly [App, App]
  await room.collections.notes.insert({ id: 'a', text: 'old' })
  await db.collections.notes.get('a')
  await room.put('mode', mode)
  return { room, db, texts: async () => (await room.collections.notes.find()).map(({ text }) => text) }
}

/** Resolves when the host has answered an attempt of the draft with an error. */
async function failedOnce(write: () => Draft): Promise<{ draft: Draft }> {
  using execute = vi.spyOn(GuestWrites.prototype, 'execute')
  const draft = write()
  await expect.poll(() => execute.mock.settledResults.map(({ type }) => type)).toContain('rejected')
  return { draft }
}

const drafts: [string, (db: App) => Draft, string[]][] = [
  ['an update', db => db.draft.notes.update('a', { text: 'new' }), ['new']],
  ['a put', db => db.draft.notes.put({ id: 'a', text: 'new' }), ['new']],
  ['a deletion', db => db.draft.notes.delete('a'), []],
  ['an insert with a reference', db => db.draft.notes.insert({ id: 'b', text: 'new', parent: 'a' }), ['old', 'new']],
]

describe.each(drafts)('%s', (_, write, expected) => {
  test.each(['throws', 'returns a mistake'])('waits while read %s, and then commits', async mode => {
    const { room, db, texts } = await start(mode)
    const { draft } = await failedOnce(() => write(db))
    expect(await texts()).toEqual(['old'])
    await room.delete('mode')
    await draft.committed
    expect(await texts()).toEqual(expected)
  })

  test('is refused if read returns no right', async () => {
    const { db } = await start('denies')
    await expect(write(db).committed).rejects.toMatchObject({ cause: { code: 'FORBIDDEN' } })
  })
})

test.each(Object.keys(hosts))('%s lets inserts and calls run, which may mend the rule', async host => {
  const { db, texts } = await start('throws', host)
  await db.draft.notes.insert({ id: 'b', text: 'inserted' }).committed
  await db.collections.notes.insert({ id: 'c', text: 'direct' })
  await db.put('open', 1)
  const { draft } = await failedOnce(() => db.draft.notes.update('a', { text: 'new' }))
  await db.call.mend()
  await draft.committed
  expect(await texts()).toEqual(['new', 'inserted', 'direct'])
})

test('reads, and writes that need a right to read, fail with a retryable TIMEOUT', async () => {
  const { db, texts } = await start('throws')
  const { notes } = db.collections
  const soon = { timeoutMs: 300 }
  const reads = [
    db.get('open', soon),
    db.scan({ prefix: ['open'] }, soon).toArray(),
    notes.get('a', soon),
    notes.find({}, soon),
    notes.count({ where: { text: 'old' } }, soon),
    notes.total('all', [], soon),
  ]
  const writes = [() => notes.update('a', { text: 'new' }), () => db.add('open', 1)]
  const timeout = { status: 'rejected', reason: { code: 'TIMEOUT', retryable: true } }
  expect(await Promise.allSettled(reads)).toMatchObject(reads.map(() => timeout))
  for (const write of writes) expect(await Promise.allSettled([write()])).toMatchObject([timeout])
  expect(await texts()).toEqual(['old'])
})

test('a live result goes on when the rule works again', async () => {
  const { room, db } = await start('works')
  const note = db.collections.notes.liveOne('a')
  note.subscribe(() => {})
  await note.ready
  await room.put('mode', 'throws')
  await room.collections.notes.update('a', { text: 'new' })
  await db.put('open', 1)
  expect(note.current?.text).not.toBe('new')
  await db.mutate.mend().committed
  await expect.poll(() => note.current?.text, { timeout: 10_000 }).toBe('new')
})

test('a call over HTTP runs', async () => {
  await using hosted = await startHosted(rules)
  await hosted.host.rooms.create('a')
  await hosted.host.use('a', room => room.put('mode', 'throws'))
  expect((await post(`${hosted.url}/rooms/a/calls/mend`)).status).toBe(200)
})
