/**
 * Additions in a room: their cost, their bounds under faults, and peers of the last release.
 */
import { afterAll, describe, expect, test } from 'vitest'
import { lastRelease } from '../../released/fixture.ts'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { MixedRoom, releasedBuild, thisBuild } from '../releases/mixed-builds.ts'
import { additionMutations } from './addition-mutations.ts'
import type * as Scenes from './addition-scenes.ts'
import { scenes, stockUnderFaults } from './addition-scenes.ts'

afterAll(removeBundles)

test.each(Object.keys(scenes))('%s', name => scenes[name]!())

test.each(seedsOf(2, 300))('ADD4: bounds hold and each addition counts once under faults (seed %i)', async seed => {
  const { done, BOUND } = await stockUnderFaults(seed)
  expect(done).toBeGreaterThan(20)
  expect(BOUND).toBeGreaterThan(0)
})

test('peers add beside the last release, whichever leads, at level 1', async () => {
  const room = new MixedRoom(1)
  const { cluster } = room
  const [old, one, other] = await room.start([await releasedBuild(lastRelease), thisBuild, thisBuild])
  for (const leader of [old, one]) {
    if (leader !== old) await cluster.run(old.db.cluster.transferLeadership(leader.id))
    await room.until(`${leader.name} leads`, () => leader.status.role === 'leader')
    await cluster.run(old.db.put('stock', 10))
    const calls = Array.from({ length: 14 }, (_, i) =>
      (i % 2 ? one : other).db.add('stock', -1, { min: 0 }).then(
        ({ value }) => value,
        ({ code }) => code,
      ),
    )
    const results = await cluster.run(Promise.all(calls))
    expect(results.sort()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 'BOUND', 'BOUND', 'BOUND', 'BOUND'])
    expect(await cluster.run(old.db.get('stock'))).toBe(0)
    await cluster.run(Promise.all([other.db.add('stock', 1), other.db.add('stock', 1), other.db.put('stock', 7)]))
    expect(await cluster.run(old.db.get('stock'))).toBe(7)
  }
  // Long enough for the peers to compare their states.
  await cluster.advance(60_000)
  expect([one.status.level, ...room.devices.map(({ status }) => status.health)]).toEqual([1, 'ok', 'ok', 'ok'])
  expect(room.devices.flatMap(({ events }) => events.filter(({ type }) => /error|Outdated/.test(type)))).toEqual([])
})

describe('mutations of additions', () => {
  test.each(additionMutations)('$name: still applies', expectToApply)

  test.runIf(isDeep).each(additionMutations)('$name: found', async mutation => {
    const mutated = (await import(
      await bundle('test/simulation/transactions/addition-scenes.ts', mutation)
    )) as typeof Scenes
    const chosen = Object.entries(mutated.scenes).filter(([name]) => name.startsWith(mutation.scene))
    await expect(Promise.all(chosen.map(([, scene]) => scene()))).rejects.toThrow()
  })
})
