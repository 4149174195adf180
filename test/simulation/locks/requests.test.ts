/** What a caller of `locksOf(db).request` sees: results, options, refusals, and its end. */
import { describe, expect, it, vi } from 'vitest'
import { type Lock, type LockOptions, locksOf } from '../../../integrations/locks/entry.ts'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { type Database, HarmonyError } from '../../../src/index.ts'
import { closeDeleted } from '../../../src/kv/database/core-database.ts'

/** Shows how a call has ended so far: 'pending', 'resolved', or the code of its error. */
function track(call: Promise<unknown>) {
  const seen: { outcome: string; error?: HarmonyError } = { outcome: 'pending' }
  call.then(
    () => Object.assign(seen, { outcome: 'resolved' }),
    error => Object.assign(seen, { outcome: error.code, error }),
  )
  return seen
}

/** A room of three. `ada` and `bob` follow, so that either can go without an election. */
async function room() {
  const cluster = simulate(1)
  const peers = await cluster.peers(3, { onEvent() {}, cacheBytes: 1 << 20 })
  await cluster.advance(15_000)
  const leader = peers.find(({ db }) => db.cluster.status().role === 'leader')!
  const [ada, bob] = peers.filter(peer => peer !== leader)
  /** Requests the lock "job", and holds it until `release`, or until its signal fires. */
  async function take(db: Database, options: LockOptions = {}) {
    const held: { lock?: Lock | null; release(): void } = { release() {} }
    const request = locksOf(db).request('job', options, lock => {
      held.lock = lock
      return new Promise<void>(release => {
        held.release = release
        if (lock === null) release()
        else lock.signal.addEventListener('abort', () => release())
      })
    })
    const taken = Object.assign(held, { request: track(request) })
    await cluster.advance(500)
    return taken
  }
  const stored = () => cluster.run(leader.db.scan({ prefix: 'harmonydb/locks' }).toArray())
  return { cluster, leader, ada: ada!, bob: bob!, take, stored }
}

describe('a request', () => {
  it('gives the result or the error of its callback, and leaves no key', async () => {
    const { cluster, ada, stored } = await room()
    const locks = locksOf(ada.db)
    const lock = await cluster.run(locks.request('job', lock => lock))
    expect([lock.name, lock.signal.aborted]).toEqual(['job', true])
    await expect(lock.transaction(tx => tx.put('late', 1))).rejects.toMatchObject({ code: 'ABORTED' })
    await expect(cluster.run(locks.request('job', () => Promise.reject(new Error('mine'))))).rejects.toThrow('mine')
    expect(await stored()).toEqual([])
  })

  it('waits in memory behind those of its own database', async () => {
    const { cluster, ada, take, stored } = await room()
    const all = [await take(ada.db), await take(ada.db), await take(ada.db)]
    for (const [turn, held] of all.entries()) {
      expect(all.filter(({ lock }) => lock)).toEqual(all.slice(0, turn + 1))
      expect(await stored()).toHaveLength(1)
      held.release()
      await cluster.advance(500)
    }
    expect(all.map(({ request }) => request.outcome)).toEqual(['resolved', 'resolved', 'resolved'])
  })

  it('ends at its signal while it waits, but not once it holds', async () => {
    const { cluster, ada, bob, take, stored } = await room()
    const stop = new AbortController()
    const { signal } = stop
    const all = [await take(ada.db, { signal }), await take(ada.db, { signal }), await take(bob.db, { signal })]
    stop.abort()
    await cluster.advance(500)
    expect(all.map(({ request }) => request.outcome)).toEqual(['pending', 'ABORTED', 'ABORTED'])
    expect(await stored()).toHaveLength(1)
  })

  it.each([{}, { ifAvailable: true }])(
    'with %j reads the queue again if its scan loses its snapshot',
    async options => {
      const { ada, take } = await room()
      vi.spyOn(ada.db, 'scan').mockImplementationOnce(() => {
        throw new HarmonyError('SNAPSHOT_TOO_OLD', 'another tab runs the peer now')
      })
      const { lock, request } = await take(ada.db, options)
      expect([request.outcome, lock?.name]).toEqual(['pending', 'job'])
    },
  )

  it('with ifAvailable gets null from a living holder, and the lock of a dead one', async () => {
    const { cluster, ada, bob, take } = await room()
    await take(ada.db)
    expect((await take(ada.db, { ifAvailable: true })).lock).toBeNull()
    expect((await take(bob.db, { ifAvailable: true })).lock).toBeNull()
    ada.crash()
    const later = await take(bob.db, { ifAvailable: true })
    await cluster.advance(6000)
    expect(later.lock?.name).toBe('job')
  })

  it('with steal ends the holder, and gets a greater token', async () => {
    const { ada, bob, take } = await room()
    const [first, second] = [await take(ada.db), await take(bob.db, { steal: true })]
    expect(first.request.outcome).toBe('ABORTED')
    expect(second.lock!.token > first.lock!.token).toBe(true)
  })

  it('fails as soon as its lock is stolen, although its callback never ends', async () => {
    const { cluster, ada, bob, take } = await room()
    const leading = track(locksOf(ada.db).request('job', () => new Promise(() => {})))
    await cluster.advance(500)
    expect(leading.outcome).toBe('pending')
    await take(bob.db, { steal: true })
    expect(leading.outcome).toBe('ABORTED')
  })

  it('says that its open transaction may have committed, if the lock is lost meanwhile', async () => {
    const { cluster, leader, ada, bob } = await room()
    const pay = (lock: Lock<unknown>) =>
      lock.transaction(tx => {
        tx.put('paid', true)
        for (const { name } of [leader, bob]) cluster.cut(name, ada.name)
      })
    const paying = track(locksOf(ada.db).request('job', { takeoverMs: 3000 }, pay))
    await cluster.advance(40_000)
    expect([paying.error?.maybeCommitted, await cluster.run(leader.db.get('paid'))]).toEqual([true, true])
  })

  it('names the loss of its lock as the reason, if that ends a transaction without a time limit', async () => {
    const { cluster, leader, ada, bob } = await room()
    const pay = (lock: Lock<unknown>) =>
      lock.transaction(
        tx => {
          tx.put('paid', true)
          for (const { name } of [leader, bob]) cluster.cut(name, ada.name)
        },
        { timeoutMs: Infinity },
      )
    const paying = track(locksOf(ada.db).request('job', { takeoverMs: 3000 }, pay))
    await cluster.advance(40_000)
    expect(paying.error).toMatchObject({ code: 'ABORTED', maybeCommitted: true })
    expect(paying.error?.message).toContain('the lock "job"')
  })

  it('TICKET7 with steal leaves the waiters in their order, with rising tokens', async () => {
    const cluster = simulate(1)
    const peers = await cluster.peers(5, { onEvent() {}, cacheBytes: 1 << 20 })
    const [holder, far, near, last, thief] = peers.map(({ db }) => locksOf(db))
    cluster.shape(peers[1]!.name, { roundTripMs: 120 })
    track(holder!.request('job', () => new Promise(() => {})))
    const turns: [name: string, token: string][] = []
    for (const [name, locks] of Object.entries({ far, near, last, thief })) {
      await cluster.advance(1500)
      track(locks!.request('job', { steal: name === 'thief' }, ({ token }) => turns.push([name, token])))
    }
    await cluster.advance(3000)
    expect(turns.map(([name]) => name)).toEqual(['thief', 'far', 'near', 'last'])
    const tokens = turns.map(([, token]) => token)
    expect([...new Set(tokens)].sort()).toEqual(tokens)
  })

  it('that ends in an outage deletes its ticket afterwards', async () => {
    const { cluster, ada, take, stored } = await room()
    const held = await take(ada.db)
    cluster.isolate(ada.name)
    await cluster.advance(30_000)
    expect([held.request.outcome, (await stored()).length]).toEqual(['ABORTED', 1])
    cluster.heal()
    await cluster.advance(30_000)
    expect(await stored()).toEqual([])
  })
})

describe('VALIDATION', () => {
  it('refuses bad arguments before anything is stored', async () => {
    const { cluster, ada, stored } = await room()
    const request = locksOf(ada.db).request as (...args: unknown[]) => Promise<unknown>
    const run = () => 'ran'
    const names = [1, undefined, ['a'], 'a'.repeat(513), '\ud800']
    const times = [999, 1000.5, '2000', null, Infinity].map(takeoverMs => ({ takeoverMs }))
    const flags = [{ steal: 1 }, { ifAvailable: 'yes' }, { steal: true, ifAvailable: true }]
    const options = [null, 'steal', { mode: 'shared' }, { signal: {} }, ...flags, ...times]
    const calls = [['a'], ['a', {}], ...names.map(name => [name, run]), ...options.map(one => ['a', one, run])]
    for (const args of calls) await expect(request(...args)).rejects.toMatchObject({ code: 'VALIDATION' })
    expect(() => locksOf({} as Database)).toThrow('locksOf takes an open database')
    expect(await stored()).toEqual([])
    expect(await cluster.run(request('€'.repeat(512), run))).toBe('ran')
  })

  it.each(['text', 5, null])('ends the holder and a waiter if the ticket is overwritten with %j', async value => {
    const { cluster, leader, ada, bob, take, stored } = await room()
    const all = [await take(ada.db), await take(bob.db)]
    const { key } = (await stored()).find(({ version }) => version === all[0]!.lock!.token)!
    await cluster.run(leader.db.put(key, value))
    await cluster.advance(1000)
    expect(all.map(({ request }) => request.outcome)).toEqual(['VALIDATION', 'VALIDATION'])
    expect((await take(bob.db)).lock?.name).toBe('job')
  })
})

describe('lock.transaction without a time limit', () => {
  it('commits once after an outage that the lock outlasts', async () => {
    const { cluster, ada, take } = await room()
    const { lock } = await take(ada.db, { takeoverMs: 600_000 })
    cluster.isolate(ada.name)
    const call = track(lock!.transaction(tx => tx.add('n', 1), { timeoutMs: Infinity }))
    await cluster.advance(30_000)
    expect(call.outcome).toBe('pending')
    cluster.heal()
    await cluster.advance(30_000)
    expect([call.outcome, await cluster.run(ada.db.get('n'))]).toEqual(['resolved', 1])
  })

  it('ends unsent at its own signal, and when the lock is lost', async () => {
    const { cluster, ada, take } = await room()
    const { lock } = await take(ada.db, { takeoverMs: 100_000 })
    cluster.isolate(ada.name)
    await cluster.advance(20_000)
    const stop = new AbortController()
    const calls = [stop.signal, undefined].map(signal =>
      track(lock!.transaction(tx => tx.put('n', 1), { timeoutMs: Infinity, signal })),
    )
    await cluster.advance(1000)
    stop.abort()
    await cluster.advance(1000)
    expect(calls.map(({ outcome }) => outcome)).toEqual(['ABORTED', 'pending'])
    await cluster.advance(30_000)
    for (const { error } of calls) expect(error).toMatchObject({ code: 'ABORTED', maybeCommitted: false })
    cluster.heal()
    await cluster.advance(30_000)
    expect(await cluster.run(ada.db.get('n'))).toBeUndefined()
  })
})

describe('the end of a database', () => {
  it.each(['ada', 'leader'] as const)('close releases the lock of %s without a takeover', async name => {
    const { cluster, bob, take, ...peers } = await room()
    const takeoverMs = 600_000
    const [first, second] = [await take(peers[name].db, { takeoverMs }), await take(bob.db)]
    await cluster.run(peers[name].db.close())
    await cluster.advance(10_000)
    expect([first.request.outcome, second.lock?.name]).toEqual(['CLOSED', 'job'])
  })

  it('a holder that closes the database when its signal fires joins the close that has begun', async () => {
    const { cluster, ada, bob, take } = await room()
    const [first, second] = [await take(ada.db, { takeoverMs: 600_000 }), await take(bob.db)]
    let inner: Promise<void> | undefined
    first.lock!.signal.addEventListener('abort', () => {
      inner = ada.db.close()
    })
    const outer = ada.db.close()
    expect(inner).toBe(outer)
    await cluster.run(outer)
    await cluster.advance(10_000)
    expect(second.lock?.name).toBe('job')
  })

  it.each(['aborts its wait', 'ends its callback'])('close also waits for a request that just %s', async how => {
    const { cluster, ada, leader, take, stored } = await room()
    const stop = new AbortController()
    const isWaiter = how === 'aborts its wait'
    if (isWaiter) await take(leader.db)
    const own = await take(ada.db, { signal: stop.signal })
    cluster.shape(ada.name, { roundTripMs: 200 })
    if (isWaiter) stop.abort()
    else own.release()
    // The request has begun to release its ticket, and the deletion has not left yet.
    for (let turn = 0; turn < 5; turn++) await undefined
    await cluster.run(ada.db.close())
    await cluster.advance(1000)
    expect(await stored()).toHaveLength(isWaiter ? 1 : 0)
  })

  it('a request that a slow line can never confirm fails, and names takeoverMs', async () => {
    const { cluster, ada, take } = await room()
    cluster.shape(ada.name, { roundTripMs: 400 })
    const { request } = await take(ada.db, { takeoverMs: 1000 })
    await cluster.advance(30_000)
    expect([request.outcome, request.error?.message]).toEqual(['ABORTED', expect.stringContaining('takeoverMs')])
  })

  const ends: Record<string, [(db: Database) => Promise<unknown>, string]> = {
    close: [db => db.close(), 'CLOSED'],
    deletion: [db => closeDeleted(db, 'the database was deleted'), 'CLOSED'],
    leave: [db => db.cluster.leave(), 'NOT_MEMBER'],
  }
  describe.each(Object.entries(ends))('%s', (_, [end, code]) => {
    it.each([false, true])('ends holders, waiters and parked requests; cut off: %s', async isCutOff => {
      const { cluster, ada, bob, take } = await room()
      const terms = { takeoverMs: 100_000 }
      const all = [await take(ada.db, terms), await take(ada.db), await take(bob.db), await take(bob.db)]
      if (isCutOff) for (const { name } of [ada, bob]) cluster.isolate(name)
      for (const { db } of [bob, ada]) await cluster.run(end(db))
      await cluster.advance(3000)
      expect(all.map(({ request }) => request.outcome)).toEqual([code, code, code, code])
      expect(all.filter(({ lock }) => lock)).toHaveLength(1)
    })
  })
})
