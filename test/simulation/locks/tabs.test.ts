/** A lock in a tab that does not run the peer, and so may miss what happens to its ticket. */
import { expect, test } from 'vitest'
import { type Lock, locksOf } from '../../../integrations/locks/entry.ts'
import type { SimulatedCluster } from '../../../platform/simulation/entry.ts'
import type { Database } from '../../../src/index.ts'
import { browserWith, room } from '../tabs/shared-tabs-setup.ts'

/** Takes the lock, and never releases it. */
function hold(cluster: SimulatedCluster, db: Database): Promise<Lock> {
  return cluster.run(
    new Promise<Lock>((resolve, reject) => {
      const keep = (lock: Lock) => new Promise(() => resolve(lock))
      locksOf(db).request('clock', keep).catch(reject)
    }),
  )
}

/** It starts on the local copy, so it can leave before the holder has confirmed its ticket. */
const tick = (lock: Lock): Promise<string> =>
  lock
    .transaction(tx => tx.add('ticks', 1), { timeoutMs: Infinity })
    .then(
      () => 'committed',
      error => error.code,
    )

async function mergeBehindFrozenTab(what: 'writes' | 'only holds'): Promise<void> {
  let coincidences = 0
  // The writes shift the tab's token past the version that the merge is going to use.
  for (let writes = 0; writes < 6; writes++) {
    const { cluster, browser, tabs, dbs, others, run } = await browserWith(2, 1)
    for (let n = 0; n < writes; n++) await run(dbs[0].put('note', n))
    const [ours, theirs] = [await hold(cluster, others[0]!), await hold(cluster, dbs[1])]
    browser.freeze(tabs[1])
    await run(dbs[0].cluster.join({ ...room, onConflict: 'merge' }))
    const tickets = await run(others[0]!.scan({ prefix: ['harmonydb/locks'] }).toArray())
    if (theirs.token !== ours.token && tickets.some(({ version }) => version === theirs.token)) coincidences++
    cluster.shape('browser', { roundTripMs: 300 })
    browser.thaw(tabs[1])
    if (what === 'writes') expect(await run(tick(theirs))).toBe('ABORTED')
    await cluster.advance(2000)
    expect([ours.signal.aborted, theirs.signal.aborted]).toEqual([false, true])
    expect(await run(tick(ours))).toBe('committed')
    expect(await run(others[0]!.get('ticks'))).toBe(1)
    browser.dispose()
  }
  expect(coincidences).toBe(1)
}

test('a tab that writes is refused, although a merge has given its ticket the old version', () =>
  mergeBehindFrozenTab('writes'))

test('a tab that only holds is told, although a merge has given its ticket the old version', () =>
  mergeBehindFrozenTab('only holds'))

test('a tab keeps its lock while its database founds a room, and while it takes over the peer', async () => {
  const { cluster, browser, tabs, dbs, run } = await browserWith(2)
  const lock = await hold(cluster, dbs[1])
  await run(dbs[0].cluster.join({ ...room, bootstrap: true }))
  expect(await run(tick(lock))).toBe('committed')
  browser.kill(tabs[0])
  await cluster.advance(10_000)
  expect(await run(tick(lock))).toBe('committed')
  browser.dispose()
})

test('a tab keeps its lock while its room moves', async () => {
  const { cluster, browser, dbs, run } = await browserWith(2)
  await run(dbs[0].cluster.share({ via: 'wss://app.example/signal' }))
  const lock = await hold(cluster, dbs[1])
  await run(dbs[0].cluster.move())
  expect(await run(tick(lock))).toBe('committed')
  await cluster.advance(10_000)
  expect(await run(tick(lock))).toBe('committed')
  browser.dispose()
})

test('a request that is made during a join gets the lock of the room, and keeps it', async () => {
  const { cluster, browser, dbs, others, run } = await browserWith(1, 1)
  await run(others[0]!.put('note', 1))
  const joining = dbs[0].cluster.join({ ...room, bootstrap: false })
  const lock = await hold(cluster, dbs[0])
  await run(joining)
  await cluster.advance(10_000)
  expect(await run(tick(lock))).toBe('committed')
  expect(await run(others[0]!.get('ticks'))).toBe(1)
  browser.dispose()
})
