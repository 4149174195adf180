/** What some way in does not offer. Each entry uses the ability once, and checks the result. */
import { expect } from 'vitest'
import { locksOf } from '../../../integrations/locks/entry.ts'
import { type App, taskOf } from './app.ts'

const key = ['k', 1]

export async function exportedText(db: App): Promise<string> {
  const chunks: BlobPart[] = []
  for await (const chunk of db.export({ format: 'jsonl' })) chunks.push(chunk)
  return new Blob(chunks).text()
}

export const abilities = {
  async 'all keys'(db) {
    await db.put(key, 1)
    expect(await db.scan().toArray()).toMatchObject([{ key, value: 1 }])
  },
  async 'all documents'(db) {
    await db.collections.tasks.insert(taskOf('a'))
    expect(await db.collections.tasks.find()).toEqual([taskOf('a')])
  },
  async drafts(db) {
    await db.mutate.add(taskOf('a')).committed
    expect(await db.collections.tasks.get('a')).toEqual(taskOf('a'))
  },
  async calls(db) {
    await db.call['add']!(taskOf('a'))
    const file = await db.call['twice']!(new Blob(['ab'], { type: 'a/b' }))
    expect([file.type, await file.text()]).toEqual(['a/b', 'abab'])
    expect([await db.call['count']!(), await db.collections.tasks.get('a')]).toEqual([1, taskOf('a')])
  },
  async locks(db) {
    const add = () =>
      db.transaction(async tx => tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1), { locking: 'pessimistic' })
    await Promise.all([add(), add()])
    expect(await db.get(key)).toBe(2)
  },
  async 'room locks of any name'(db) {
    expect(await locksOf(db).request('other', { takeoverMs: 600_000 }, lock => lock.name)).toBe('other')
  },
  async spaces(db) {
    await db.space('other').put(key, 1)
    expect([await db.space('other').get(key), await db.get(key)]).toEqual([1, undefined])
  },
  async 'list of spaces'(db) {
    expect(await db.spaces()).toEqual([])
  },
  async 'transactions across spaces'(db) {
    await db.transaction(tx => {
      tx.put(key, 1)
      tx.in(db.space('other')).put(key, 2)
    })
    expect([await db.get(key), await db.space('other').get(key)]).toEqual([1, 2])
  },
  async 'watches across spaces'(db) {
    const { version } = await db.space('other').put(key, 1)
    const watch = db.watchAll([{ prefix: 'k' }, { space: db.space('other') }], {
      since: ['0'.repeat(14), '0'.repeat(14)],
    })
    expect((await watch.next()).value).toMatchObject({ version })
    await watch.return?.()
  },
  async 'prepared transactions'(db) {
    const tx = await db.begin()
    tx.put(key, 1)
    const { id } = await tx.prepare()
    expect(await db.prepared.list()).toMatchObject([{ id, keys: 1 }])
    await db.prepared.commit(id)
    expect(await db.get(key)).toBe(1)
  },
  async 'past states'(db) {
    const { version } = await db.put(key, 1)
    await db.put(key, 2)
    expect(await (await db.at(version)).get(key)).toBe(1)
  },
  async 'history of a key'(db) {
    for (const value of [1, 2]) await db.put(key, value)
    const values: unknown[] = []
    for await (const { value } of db.history(key)) values.push(value)
    expect(values).toEqual([2, 1])
  },
  async export(db) {
    await db.put(key, 'exported')
    expect(await exportedText(db)).toContain('exported')
  },
  async import(db) {
    await db.import(new Response('{"key":["k",1],"value":"imported"}\n').body!)
    expect(await db.get(key)).toBe('imported')
  },
  async scheduling(db) {
    const [id, nowMs] = await db.transaction(tx => {
      tx.unschedule(tx.schedule('never'))
      return [tx.schedule('later', { n: 1n }, { afterMs: 5000 }), tx.nowMs] as const
    })
    const timer = { id, name: 'later', args: { n: 1n }, atMs: nowMs + 5000, state: 'waiting', tries: 0 }
    expect([await db.timers.list(), await db.timers.get(id)]).toEqual([[timer], timer])
    expect([await db.timers.retry(id), await db.timers.delete(id), await db.timers.delete(id)]).toEqual([
      true,
      true,
      false,
    ])
    expect(await db.scan().toArray()).toEqual([])
  },
  async timers(db) {
    expect(await db.timers.list({ state: 'failed' })).toEqual([])
    await db.timers.pause()
    expect(await db.timers.isPaused()).toBe(true)
    await db.timers.resume()
    expect(await db.timers.isPaused()).toBe(false)
  },
  async compaction(db) {
    expect(await db.compact()).toEqual({ bytesBefore: expect.any(Number), bytesAfter: expect.any(Number) })
  },
  async 'blocking guests'(db) {
    expect(await db.cluster.revoke('shop:ada')).toBeUndefined()
  },
  async 'list of guests'(db) {
    expect(db.cluster.guests()).toEqual([])
  },
  async diagnosis(db) {
    const { ok, checks } = await db.cluster.diagnose()
    expect([ok, checks.filter(({ result }) => result === 'failed')]).toEqual([true, []])
    expect(checks[0]).toMatchObject({ step: expect.any(String), message: expect.any(String) })
  },
  async 'conflicts of a merge'(db) {
    expect(await db.cluster.conflicts().next()).toEqual({ done: true, value: undefined })
  },
  async sharing(db) {
    // Without an address, the test needs no server.
    const link = await db.cluster.share({ via: [] })
    expect(link).toMatch(/^hl1_[\w-]+$/)
    expect(await db.cluster.share({ via: [] })).toBe(link)
  },
  async 'joining by link'(db) {
    await db.cluster.join(await db.cluster.share({ via: [] }))
    expect(db.cluster.status().room).toBeDefined()
  },
  async 'leaving the room'(db) {
    expect(await db.cluster.leave()).toBeUndefined()
  },
} satisfies Record<string, (db: App) => Promise<void>>

export type Ability = keyof typeof abilities
