/** ADOPT13: calls wait for an adoption that restores the majority, and for nothing else. */
import { describe, expect, test } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { thisBuild } from '../releases/mixed-builds.ts'
import { votingTabs } from './voting-tabs.ts'

describe.each([...seedsOf(2, 30)])('seed %s', seed => {
  test.each([0, 2])('calls of tab %i wait in every space after the two others have closed', async survivor => {
    const { cluster, tabs, outcome } = await votingTabs(thisBuild, { seed })
    const { db } = tabs.splice(survivor, 1)[0]!
    await cluster.run(db.space('notes').put('k', 0))
    await cluster.advance(3000)
    for (const { process } of tabs) process.crash('kept')
    const calls: Promise<string>[] = []
    for (let n = 0; n < 20; n++) {
      for (const space of [db, db.space('notes')]) calls.push(outcome(space.put('k', n)), outcome(space.get('k')))
      await cluster.advance(400)
    }
    expect(new Set(await cluster.run(Promise.all(calls)))).toEqual(new Set(['ok']))
    expect(await cluster.run(db.get('k'))).toBe(19)
  })

  test('the last two of five tabs wait, whichever adopts', async () => {
    const { cluster, tabs, outcome } = await votingTabs(thisBuild, { seed, count: 5 })
    for (const { process } of tabs.splice(0, 3)) process.crash('kept')
    expect(await cluster.run(Promise.all(tabs.map(({ db }) => outcome(db.put('k', 1)))))).toEqual(['ok', 'ok'])
  })

  test.each([
    ['frozen tabs', {}, ['freeze', 'freeze']],
    ['tabs that are cut off', {}, ['cut', 'cut']],
    ['other devices', { isOneProfile: false }, ['close', 'close']],
    ['adopt: false', { adoption: 'none' }, ['close', 'close']],
    ['too few closed tabs', { count: 5 }, ['close', 'freeze', 'freeze', 'freeze']],
  ] as const)('calls fail as soon as the quorum is lost: %s', async (_, options, faults) => {
    const { cluster, tabs, outcome } = await votingTabs(thisBuild, { seed, ...options })
    const { db } = tabs.pop()!
    for (const [n, { name, process }] of tabs.entries()) {
      if (faults[n] === 'close') process.crash('kept')
      else if (faults[n] === 'freeze') process.freeze()
      else cluster.world.network.isolate(name)
    }
    while (db.cluster.status().health !== 'no-quorum') await cluster.advance(10)
    for (let n = 0; n < 50; n++) {
      let answer = 'waits'
      void outcome(db.put('k', n)).then(code => {
        answer = code
      })
      await cluster.advance(200)
      expect([n, answer]).toEqual([n, 'NO_QUORUM'])
    }
  })
})

test('a call waits no longer than its timeoutMs, and then names the cause', async () => {
  const { cluster, tabs } = await votingTabs(thisBuild)
  const { db } = tabs.pop()!
  for (const { process } of tabs) process.crash('kept')
  while (db.cluster.status().health !== 'no-quorum') await cluster.advance(10)
  const options = { timeoutMs: 400 }
  const calls = [db.put('k', 1, options), db.get('k', options), db.transaction(tx => tx.get('k'), options)]
  const refused = { reason: { code: 'NO_QUORUM', maybeCommitted: false } }
  expect(await cluster.run(Promise.allSettled(calls))).toMatchObject(calls.map(() => refused))
})

test('a tab that has cut itself off does not wait', async () => {
  const { cluster, tabs, outcome } = await votingTabs(thisBuild)
  const { db } = tabs.pop()!
  db.cluster.partition(true)
  for (const { process } of tabs) process.crash('kept')
  while (db.cluster.status().health !== 'no-quorum') await cluster.advance(10)
  expect(await cluster.run(outcome(db.get('k')), 100)).toBe('NO_QUORUM')
})

test('the wait ends if the adopted replicas cannot be reached', async () => {
  const { cluster, tabs, outcome } = await votingTabs(thisBuild)
  const { db } = tabs.pop()!
  cluster.world.network.signaling.setDown(true)
  for (const { process } of tabs) process.crash('kept')
  expect(await cluster.run(outcome(db.get('k', { timeoutMs: 60_000 })))).toBe('NO_QUORUM')
})
