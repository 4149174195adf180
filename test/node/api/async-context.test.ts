/** Servers keep the user of a request in an `AsyncLocalStorage`, and read it in their functions. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import type { Transaction } from '../../../platform/node/entry.ts'

const user = new AsyncLocalStorage<string>()
const who = (): string => user.getStore() ?? 'none'
// A framework may load the package during its first request.
const { collection, openDatabase } = await user.run('loader', () => import('../../../platform/node/entry.ts'))
const users = ['ada', 'bob', 'cyd']
const asEach = <T>(call: (name: string) => T) => Promise.all(users.map(name => user.run(name, call, name)))

async function opened(more: object = {}) {
  /** For each run of a function: the caller that it is for, and the context that it has found. */
  const runs = new Set<string>()
  const note = (name: string) => runs.add(`${name} ${who()}`)
  const schema = z.object({ id: z.number(), by: z.string() }).refine(async ({ by }) => by === '' || note(by))
  const sign = (tx: Transaction, name: string) => {
    note(name)
    tx.put(name, who())
  }
  const options = { collections: { posts: collection({ schema, key: 'id' }) }, mutators: { sign }, jobs: { sign } }
  const db = await user.run('opener', () => openDatabase({ name: 'blog', storage: 'memory', ...options, ...more }))
  onTestFinished(() => db.close())
  return { db, note, runs: () => [...runs].sort() }
}

const own = users.map(name => `${name} ${name}`)

test('updates that share a write, or a transaction, and their schemas', async () => {
  const { db, runs } = await opened()
  const { posts } = db.collections
  const signed = () => ({ id: 1, by: who() })
  await posts.insert({ id: 1, by: '' })
  expect((await asEach(() => posts.update(1, signed))).map(({ document }) => document.by)).toEqual(users)
  await asEach(by => posts.update(1, { by }))
  const written = await db.transaction(tx => asEach(() => tx.collections.posts.update(1, signed)))
  expect(written.map(({ by }) => by)).toEqual(users)
  expect(runs()).toEqual(own)
})

test('mutators, in previews and when they are sent', async () => {
  const { db, runs } = await opened()
  const live = db.live(['signed'], state => state.get('ada'))
  live.subscribe(() => {})
  await live.ready
  await asEach(name => db.mutate.sign(name).committed)
  expect(await db.getMany(users)).toEqual(users)
  expect(runs()).toEqual(own)
})

test('live functions and listeners', async () => {
  const { db, note, runs } = await opened()
  await asEach(name => {
    const live = db.live([name], state => note(name) && state.get('ada'))
    for (const store of [live, db.drafts, db.presence.live()]) store.subscribe(() => note(name))
    return live.ready
  })
  await user.run('ada', () => db.mutate.sign('ada').committed)
  expect(runs()).toEqual(own)
})

test('a job has an empty context', async () => {
  const { db } = await opened()
  await user.run('ada', () => db.transaction(tx => tx.schedule('sign', 'job', { afterMs: 0 })))
  await expect.poll(() => db.get('job')).toBe('none')
})

test('a restored draft has an empty context', async () => {
  const storage = { dir: mkdtempSync(join(tmpdir(), 'harmonydb-')) }
  onTestFinished(() => rmSync(storage.dir, { recursive: true }))
  const first = await opened({ storage, mutators: { sign: () => new Promise(() => {}) } })
  await user.run('ada', () => first.db.mutate.sign('draft').kept)
  await first.db.close()
  const { db } = await opened({ storage })
  await expect.poll(() => db.get('draft')).toBe('none')
})
