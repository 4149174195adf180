/** Tabs that share a database, one rule at a time. The workload `tabs` mixes them under faults. */

import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import {
  createDatabase,
  createLivePage,
  type Database,
  type DatabaseEvent,
  HarmonyError,
  ReconnectingClient,
  type RpcPort,
  serveClient,
} from '../../../src/index.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { MemoryCore, testClock } from '../../conformance/memory-core.ts'
import { browserWith, delay, room, storeOf } from './shared-tabs-setup.ts'

describe('when the holder ends', () => {
  test.each(['serializable', 'snapshot', 'read-committed'] as const)(
    'a %s transaction commits nothing that rests on a lost lock',
    async isolation => {
      const { browser, dbs, run } = await browserWith(2)
      const [other, db] = dbs
      await run(db.put('k', 0))
      let attempts = 0
      const increment = db.transaction(
        async tx => {
          const count = await tx.get<number>('k', { forUpdate: true })
          if (attempts++ === 0) {
            browser.crashWorker()
            await other.put('k', 10)
          }
          tx.put('k', count! + 1)
          tx.put('unread', 0)
        },
        { isolation },
      )
      await run(increment)
      expect([attempts, await run(db.get('k'))]).toEqual([2, 11])
    },
  )

  test.each([false, true])('a transaction in the middle of a scan runs again (readOnly: %s)', async readOnly => {
    const { browser, dbs, run } = await browserWith(2)
    const [, db] = dbs
    await run(
      db.batch(Array.from({ length: 900 }, (_, n) => ({ type: 'put', key: ['k', n], value: 'x'.repeat(4000) }))),
    )
    let attempts = 0
    const counting = db.transaction(
      async tx => {
        let count = 0
        const isFirst = attempts++ === 0
        for await (const _ of tx.scan({ prefix: 'k' })) if (count++ === 0 && isFirst) browser.crashWorker()
        return count
      },
      { readOnly },
    )
    expect([await run(counting), attempts]).toEqual([900, 2])
  })

  test('snapshots and cursors are too old, also beside new ones of the same state', async () => {
    const { browser, dbs, run, failure } = await browserWith(2)
    const [, db] = dbs
    await run(db.batch([1, 2].map(n => ({ type: 'put', key: ['k', n], value: n }))))
    browser.crashWorker()
    const snapshot = await run(db.snapshot({ consistency: 'local' }))
    const scan = db.scan({ prefix: 'k' }, { limit: 1 })
    await run(scan.toArray())
    browser.crashWorker()
    const fresh = await run(db.snapshot({ consistency: 'local' }))
    const tooOld = { code: 'SNAPSHOT_TOO_OLD' }
    expect(await failure(snapshot.get(['k', 1]))).toMatchObject(tooOld)
    expect(await failure(db.scan({ prefix: 'k' }, { cursor: scan.cursor }).toArray())).toMatchObject(tooOld)
    await run(snapshot.close())
    expect(await run(fresh.get(['k', 1]))).toBe(1)
  })

  test('RPC11 a watch goes on without a resync, also one that was starting', async () => {
    const { browser, tabs, dbs, run } = await browserWith(3)
    const [, db, writer] = dbs
    const watch = db.watch({ prefix: 'k' })
    await run(db.put(['k', 1], 1))
    expect((await run(watch.next())).value).toMatchObject({ events: [{ value: 1 }] })
    await run(writer.put(['k', 2], 2))
    const late = db.watch({ prefix: 'k' })
    const put = db.put(['k', 3], 3)
    browser.kill(tabs[0])
    await run(put)
    const batches = await run(Promise.all([watch.next(), watch.next(), late.next()]))
    expect(batches).toMatchObject([2, 3, 3].map(value => ({ value: { resync: false, events: [{ value }] } })))
  })

  test.each(['resumes', 'starts'])('RPC11 a watch that %s while the data are replaced gets a resync', async how => {
    const { cluster, browser, tabs, dbs, others, run } = await browserWith(2, 1)
    const [holder, db] = dbs
    const first = db.watch({ prefix: 'k' })
    await run(db.put(['k', 0], 'discarded'))
    const since = (await run(first.next())).value!.version
    for (let n = 1; n < 9; n++) await run(others[0]!.put(['k', n], n))
    browser.cut(tabs[1])
    await cluster.advance(500)
    const deliver = delay(tabs[1].port!)
    const watch = how === 'resumes' ? first : db.watch({ prefix: 'k' }, { since })
    const next = watch.next()
    await run(holder.cluster.join({ ...room, onConflict: 'discard-local' }))
    await run(holder.get(['k', 1]))
    deliver()
    expect((await run(next)).value).toMatchObject({ resync: true })
    await run(holder.put(['k', 9], 9))
    expect((await run(watch.next())).value).toMatchObject({ resync: false, events: [{ value: 9 }] })
  })

  test('RPC11 a watch gets a resync if the data are those of another cluster by then', async () => {
    const { browser, tabs, dbs, others, run } = await browserWith(2, 1)
    const [holder, db] = dbs
    const watch = db.watch({ prefix: 'k' })
    await run(db.put(['k', 1], 1))
    await run(watch.next())
    await run(others[0]!.put(['k', 2], 2))
    const next = watch.next()
    browser.freeze(tabs[1])
    await run(holder.cluster.join({ ...room, onConflict: 'discard-local' }))
    browser.thaw(tabs[1])
    expect((await run(next)).value).toMatchObject({ resync: true })
  })

  test('an index is built to its end', async () => {
    const { browser, cluster, tabs, run, failure } = await browserWith(2)
    const withIndexes = (indexes: { byRank?: { on: ['rank']; unique: true } }) => {
      const tasks = collection({ schema: z.object({ id: z.number(), rank: z.number() }), key: 'id', indexes })
      const collections = collectionLayer({ tasks }, undefined)
      return createDatabase<{ tasks: typeof tasks }>(tabs[1].client.core, undefined, { collections })
    }
    const before = withIndexes({})
    await run(Promise.all(Array.from({ length: 1500 }, (_, id) => before.collections.tasks.put({ id, rank: -id }))))
    let kills = 0
    const { core } = tabs[1].client
    const { write } = core
    core.write = request => {
      cluster.world.after(2, 'a kill', () => kills++ < 3 && browser.crashWorker())
      return write(request)
    }
    const { tasks } = withIndexes({ byRank: { on: ['rank'], unique: true } }).collections
    await run(tasks.get(0))
    await cluster.advance(5000)
    expect(await failure(tasks.insert({ id: 1500, rank: -1499 }))).toMatchObject({ code: 'UNIQUE' })
    expect(kills).toBeGreaterThan(2)
  })

  test('a lock that waits for the next holder is not taken after its transaction has ended', async () => {
    const { browser, cluster, tabs, dbs, run, failure } = await browserWith(2)
    const tx = await run(dbs[1].begin())
    browser.kill(tabs[0])
    tabs[1].client.detach()
    const locking = failure(tx.get('k', { forUpdate: true }))
    await Promise.resolve().then(() => {})
    await tx.rollback()
    await locking
    await cluster.advance(1000)
    expect(browser.store.db.status().locks.spans).toBe(0)
  })

  test('each tab has one event `opened`, and its subscriptions go on', async () => {
    const { browser, cluster, tabs, dbs, run } = await browserWith(2)
    const events: DatabaseEvent[] = []
    const rooms = new Set<string | undefined>()
    tabs[1].client.core.events(event => events.push(event))
    dbs[1].cluster.subscribe(status => rooms.add(status.room))
    browser.kill(tabs[0])
    await run(dbs[1].cluster.join({ ...room, bootstrap: true }))
    await cluster.advance(100)
    expect(events.filter(({ type }) => type === 'opened')).toEqual([{ type: 'opened', storage: 'simulation' }])
    expect(events).toContainEqual({ type: 'health', health: 'ok' })
    expect([...rooms]).toEqual([undefined, 'tabs'])
  })
})

describe('a new holder that is behind, and has no leader', () => {
  async function behind(writer: 'the tab' | 'another machine') {
    const world = await browserWith(2, 3)
    const { browser, cluster, tabs, dbs, others, run } = world
    await run(dbs[0].cluster.join(room))
    const db = createDatabase(tabs[1].client.core, undefined, { live: createLivePage })
    await run(db.put('k', 1))
    await cluster.advance(2000)
    const live = db.live(['k'], state => state.get('k'))
    const shown = new Promise(resolve => live.subscribe(value => value === 2 && resolve(value)))
    await run(live.ready)
    // As a holder of 0.3, which shows a commit before it stores the commit index.
    storeOf(browser.store).wal.write = done => done(undefined)
    await run(Promise.all([shown, (writer === 'the tab' ? db : others[0]!).put('k', 2)]))
    cluster.isolate('browser')
    browser.crashWorker('lost')
    await cluster.advance(31_000)
    expect(await run(browser.store.db.get('k', { consistency: 'local' }))).toBe(1)
    return { ...world, db, live }
  }

  test("RPC10 answers no local read without the tab's own write", async () => {
    const { cluster, db, run, failure } = await behind('the tab')
    expect(await failure(db.get('k', { consistency: 'local' }))).toMatchObject({ code: 'NO_QUORUM' })
    cluster.heal()
    await cluster.advance(20_000)
    expect(await run(db.get('k', { consistency: 'local' }))).toBe(2)
  })

  test("RPC11 answers local reads without others' writes, and live results catch up later", async () => {
    const { cluster, db, live, run } = await behind('another machine')
    const second = db.live(['again'], state => state.get('k'))
    second.subscribe(() => {})
    expect(await run(second.ready)).toBe(1)
    cluster.heal()
    await cluster.advance(20_000)
    expect([live.current, second.current]).toEqual([2, 2])
  })
})

describe('RPC12 time limits', () => {
  test('a silent holder gives TIMEOUT that says so, and RPC13 a write may still be committed', async () => {
    const { browser, tabs, dbs, run, failure } = await browserWith(2)
    const [, db] = dbs
    await run(db.put('k', 0))
    browser.hang(tabs[0])
    const silent = { code: 'TIMEOUT', message: expect.stringContaining('does not answer') }
    expect(await failure(db.get('k', { timeoutMs: 2000 }))).toMatchObject({ ...silent, maybeCommitted: false })
    expect(await failure(db.put('k', 1))).toMatchObject({ ...silent, maybeCommitted: true, retryable: false })
    expect(await failure(db.cluster.leave())).toMatchObject(silent)
    browser.thaw(tabs[0])
    await run(db.put('other', 0))
    expect(await run(db.get('k'))).toBe(1)
  })

  test('a write that has waited for a holder in vain is never sent', async () => {
    const { browser, tabs, dbs, run, failure } = await browserWith(2)
    const [, db] = dbs
    await run(db.put('k', 0))
    browser.hang(tabs[0])
    tabs[1].client.detach()
    expect(await failure(db.put('k', 1, { timeoutMs: 500 }))).toMatchObject({ code: 'TIMEOUT', maybeCommitted: false })
    browser.thaw(tabs[0])
    await run(db.put('other', 0))
    expect(await run(db.get('k'))).toBe(0)
  })

  test('the time in which a tab was frozen does not count', async () => {
    const { browser, cluster, tabs, dbs, run } = await browserWith(2)
    const put = dbs[0].put('k', 1)
    browser.freeze(tabs[0])
    await cluster.advance(60_000)
    browser.thaw(tabs[0])
    await run(put)
    expect(await run(dbs[1].get('k'))).toBe(1)
  })

  test('a holder that needs long to find its leader fails no call, and keeps their order', async () => {
    const { browser, cluster, tabs, dbs, run } = await browserWith(2, 2)
    const [holder, db] = dbs
    await run(holder.cluster.join(room))
    await run(db.put('k', 0))
    browser.kill(tabs[0])
    cluster.isolate('browser')
    const calls: Promise<unknown>[] = [db.get('k', { timeoutMs: 30_000 })]
    for (let n = 1; n <= 8; n++) {
      calls.push(db.put('k', n, { timeoutMs: 30_000 }))
      await cluster.advance(1000)
    }
    expect(db.cluster.status().health).toBe('no-quorum')
    cluster.heal()
    await run(Promise.all(calls))
    expect(await run(db.get('k'))).toBe(8)
  })

  test('calls of a new tab wait for the join of another tab', async () => {
    const { browser, cluster, tabs, dbs, run } = await browserWith(1, 2)
    await run(dbs[0].cluster.join(room))
    await run(dbs[0].space('notes').put('k', 0))
    browser.kill(tabs[0])
    cluster.isolate('browser')
    const cores = await run(Promise.all([browser.open().opened, browser.open().opened]))
    const [joining, other] = cores.map(core => createDatabase(core)) as [Database, Database]
    const joined = joining.cluster.join(room)
    await cluster.advance(100)
    const calls = Promise.all([joined, other.put('k', 1), other.space('notes').put('k', 1)])
    await cluster.advance(2000)
    cluster.heal()
    await run(calls)
    expect(await run(joining.space('notes').get('k'))).toBe(1)
  })

  test('RPC15 a write that such a holder has refused does not overwrite a later one', async () => {
    const { browser, cluster, tabs, dbs, run } = await browserWith(2, 2)
    const [holder, db] = dbs
    await run(holder.cluster.join(room))
    await run(db.put('k', 0))
    browser.kill(tabs[0])
    cluster.isolate('browser')
    await cluster.advance(8000)
    const deliver = delay(tabs[1].port!.other)
    const first = db.put('k', 1, { timeoutMs: 30_000 }).catch(error => error)
    await cluster.advance(100)
    cluster.heal()
    while (browser.store.db.cluster.status().health !== 'ok') await cluster.advance(100)
    const second = db.put('k', 2)
    await cluster.advance(100)
    deliver()
    await run(Promise.all([first, second]))
    expect([await first, await run(db.get('k'))]).toMatchObject([{ code: 'NO_QUORUM', maybeCommitted: false }, 2])
  })

  test('WRITE6 puts that wait for an import keep their order', async () => {
    const { cluster, dbs, run } = await browserWith(2)
    const [holder, db] = dbs
    const value = 'x'.repeat(300)
    for (const part of [0, 1, 2])
      await run(db.batch(Array.from({ length: 1000 }, (_, at) => ({ type: 'put', key: [part, at], value }))))
    const chunks: Uint8Array[] = []
    await cluster.run(async () => {
      const reader = holder.export().getReader()
      for (let next = await reader.read(); !next.done; next = await reader.read()) chunks.push(next.value)
    })
    const file = new ReadableStream<Uint8Array>({
      start(stream) {
        for (const chunk of chunks) stream.enqueue(chunk)
        stream.close()
      },
    })
    let isImporting = true
    const importing = holder.import(file, { replace: true }).finally(() => {
      isImporting = false
    })
    const puts: Promise<{ readonly version: string }>[] = []
    for (let after = 0; after < 30; after += isImporting ? 0 : 1) {
      puts.push(db.put('text', puts.length))
      await cluster.advance(3)
    }
    await run(importing)
    const versions = (await run(Promise.all(puts))).map(({ version }) => version)
    expect(versions).toEqual(versions.toSorted())
  })

  test('a write that waits behind a full window goes on in another cluster', async () => {
    const { tabs, dbs, others, run } = await browserWith(2, 1)
    const [holder, db] = dbs
    await run(others[0]!.put('theirs', 0))
    const { version } = await run(db.put('k', 0))
    const deliver = delay(tabs[1].port!)
    const refused = Array.from({ length: 2048 }, () => db.put('k', 1, { ifVersion: version }).catch(() => {}))
    const last = db.put('last', 1)
    await run(holder.cluster.join({ ...room, onConflict: 'discard-local' }))
    deliver()
    await run(Promise.all([...refused, last]))
    expect(await run(others[0]!.getMany(['k', 'last']))).toEqual([undefined, 1])
  })
})

describe('the end of a tab', () => {
  test.each(['close', 'kill'])('RPC4 by %s ends its locks and snapshots, and no other tab', async how => {
    const { browser, cluster, tabs, dbs, run } = await browserWith(3)
    const [, leaving, staying] = dbs
    // Both are the first transaction of their tab.
    const [first, second] = await run(Promise.all([leaving.begin(), staying.begin()]))
    await run(first.get('k', { forUpdate: true }))
    const waiting = second.get('k', { forUpdate: true })
    await cluster.advance(100)
    expect(browser.store.db.status().locks).toMatchObject({ waiting: 1 })
    if (how === 'close') await run(leaving.close())
    else browser.kill(tabs[1])
    await run(waiting)
    await run(second.commit())
    await cluster.advance(100)
    expect(browser.store.db.status()).toMatchObject({ locks: { spans: 0 }, snapshots: { held: 0 } })
  })

  test('by its host gives every call that error', async () => {
    const { browser, tabs, dbs, run, failure } = await browserWith(2)
    const [, db] = dbs
    await run(db.put('k', 0))
    browser.hang(tabs[0])
    const calls = [db.get('k'), db.put('k', 1), db.watch(['k']).next()]
    tabs[1].client.end(new HarmonyError('CLOSED', 'it was deleted'))
    const errors = await Promise.all([...calls, db.put('k', 2)].map(failure))
    const deleted = { code: 'CLOSED', message: expect.stringContaining('deleted') }
    expect(errors).toMatchObject([false, true, false, false].map(maybeCommitted => ({ ...deleted, maybeCommitted })))
  })
})

describe('the room', () => {
  test('RPC6 is joined once; another room, another secret and own signaling are refused', async () => {
    const { dbs, run, failure } = await browserWith(3, 1)
    const [first, second, third] = dbs
    const joins = [first.cluster.join(room), second.cluster.join(room)]
    await run(Promise.all(joins))
    await run(third.cluster.join(room))
    const signaling = { connect: () => Promise.reject(new Error('not reached')) }
    for (const other of [{ room: 'other' }, { secret: 'another long secret' }, { signaling }])
      expect(await failure(second.cluster.join({ ...room, ...other }))).toMatchObject({ code: 'VALIDATION' })
    expect(third.cluster.status()).toMatchObject({ room: 'tabs', health: 'ok' })
  })

  test('RPC6 can be joined with discard-local after a conflict has ended a join in the background', async () => {
    const { cluster, dbs, others, run } = await browserWith(2, 1)
    const [holder, db] = dbs
    await run(others[0]!.put('k', 'of the room'))
    await run(db.put('k', 'of this browser'))
    await run(joinOnOpen(spaceRefOf(holder).database, { ...room, bootstrap: false }))
    await cluster.advance(5000)
    expect(db.cluster.status().room).toBeUndefined()
    await run(db.cluster.join({ ...room, onConflict: 'discard-local' }))
    expect(await run(holder.get('k'))).toBe('of the room')
  })

  test.each([0, 1])('D33 tab %i knows the room of its next draft as soon as it has opened it', async n => {
    const { dbs, others, run } = await browserWith(2, 1)
    const link = await run(others[0]!.cluster.share({ via: 'ws://app.example/signal' }))
    const core = spaceRefOf(dbs[n]!).database
    const opening = async () => {
      // The next status has to wait for its push.
      await dbs[n]!.put('k', 1)
      await joinOnOpen(core, { link, onConflict: 'discard-local' })
      return core.statusSnapshot().draftRooms?.current
    }
    expect(await run(opening())).toBeTypeOf('number')
  })

  test('RPC6 a full disk refuses a join that would end a conflict, but a tab still opens', async () => {
    const { cluster, browser, dbs, others, run, failure } = await browserWith(2, 1)
    const [holder, db] = dbs
    await run(others[0]!.put('k', 'of the room'))
    await run(db.put('own', 'of this browser'))
    await run(joinOnOpen(spaceRefOf(holder).database, { ...room, bootstrap: false }))
    await cluster.advance(5000)
    browser.store.diskFull = true
    expect(await failure(db.put('large', 'x'.repeat(500_000)))).toBeInstanceOf(HarmonyError)
    for (const onConflict of ['merge', 'discard-local'] as const)
      expect(await failure(db.cluster.join({ ...room, onConflict }))).toMatchObject({ code: 'QUOTA' })
    await run(joinOnOpen(await run(browser.open().opened), { ...room, onConflict: 'merge' }))
    browser.store.diskFull = false
    await cluster.advance(60_000)
    await run(db.cluster.join({ ...room, onConflict: 'discard-local' }))
    expect(await run(holder.get('k'))).toBe('of the room')
  })

  test('is entered again as the same member, also by a tab that never joined it', async () => {
    const { browser, tabs, dbs, others, run } = await browserWith(2, 2)
    const [holder, db] = dbs
    await run(holder.cluster.join(room))
    const { self } = holder.cluster.status()
    await run(db.get('k'))
    browser.kill(tabs[0])
    await run(db.put('k', 1))
    expect([await run(others[0]!.get('k')), db.cluster.status().self]).toEqual([1, self])
  })

  test.each(['a tab has left it', 'a member has removed the peer'])(
    'RPC7 is not entered again by a tab that was frozen while %s',
    async how => {
      const { browser, cluster, tabs, dbs, others, run } = await browserWith(2, 2)
      const [holder, db] = dbs
      await run(db.cluster.join(room))
      browser.freeze(tabs[1])
      const { self } = holder.cluster.status()
      await run(how.includes('left') ? holder.cluster.leave() : others[0]!.cluster.remove(self))
      await cluster.advance(5000)
      browser.kill(tabs[0])
      browser.thaw(tabs[1])
      await cluster.advance(10_000)
      expect([db.cluster.status().room, others[0]!.cluster.members().length]).toEqual([undefined, 2])
      await run(db.cluster.join(room))
      browser.crashWorker()
      await run(db.put('k', 1))
      expect(await run(others[0]!.get('k'))).toBe(1)
    },
  )
})

test('a holder of another protocol is VERSION_MISMATCH, and the tab can go on with the next', async () => {
  const client = new ReconnectingClient(testClock)
  const attach = (change: (message: { argumentList?: { value: unknown }[] }) => void) => {
    const { port1, port2 } = new MessageChannel()
    port2.addEventListener('message', ({ data }) => change(data))
    serveClient(new MemoryCore(), port2 as unknown as RpcPort)
    return client.attach(port1 as unknown as RpcPort)
  }
  const older = attach(({ argumentList = [] }) => Object.assign(argumentList[0] ?? {}, { value: 12 }))
  await expect(older).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
  await attach(() => {})
  const db = createDatabase(client.core)
  expect(await db.get('k')).toBeUndefined()
  await db.close()
})
