/** One sweep of idempotency keys, with small numbers in place of the real ones. */
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { nodeClock, nodeRandom } from '../../../platform/node/host.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { type Retention, retentionUnder, sweepKeys } from '../../../src/kv/peer/old-keys/sweep.ts'
import { Newest } from '../../../src/kv/rows/newest.ts'
import { storedKeys } from '../../support/key-rows.ts'
import { loneTransport, openLoneCore } from '../../support/lone-core.ts'
import { casesOf } from '../../support/seeds.ts'

const hourMs = 3_600_000

async function shop(kept: Partial<Retention>) {
  const time = { wallMs: 1000 * hourMs }
  const clock = { ...nodeClock, wall: () => time.wallMs }
  const core = await openLoneCore({
    platform: { kind: 'node', clock, random: nodeRandom, transport: loneTransport, foundingLock: undefined },
  })
  const db = createDatabase(core)
  onTestFinished(() => db.close())
  /** Each key comes an hour after the one before. */
  const use = async (keys: string) => {
    for (const idempotencyKey of keys) {
      await db.put('last', idempotencyKey, { idempotencyKey })
      time.wallMs += hourMs
    }
  }
  const sweep = () => sweepKeys(core, { ...retentionUnder(Number.POSITIVE_INFINITY), ...kept })
  const left = async () => [...(await storedKeys(core)).keys()].join('')
  return { db, core, time, use, sweep, left }
}

test('the newest items that fill a budget are found in any order', async () => {
  const items = fc.array(fc.record({ rank: fc.integer({ min: 1, max: 50 }), weight: fc.integer({ min: 1, max: 9 }) }), {
    size: 'medium',
  })
  const property = fc.property(items, fc.integer({ min: 1, max: 40 }), (all, budget) => {
    const newest = new Newest(budget)
    for (const { rank, weight } of all) newest.add(rank, weight)
    const { lowestRank } = newest
    const weightFrom = (lowest: number) => all.reduce((sum, { rank, weight }) => sum + (rank >= lowest ? weight : 0), 0)
    expect(weightFrom(lowestRank)).toBeGreaterThanOrEqual(Math.min(budget, weightFrom(0)))
    if (weightFrom(0) >= budget + 9) expect(weightFrom(lowestRank + 1)).toBeLessThan(budget)
  })
  await fc.assert(property, { numRuns: casesOf(300) })
})

test('ONCE5 a key goes only when it is a day old, and not among the newest', async () => {
  const { time, use, sweep, left } = await shop({ keys: 2 })
  await use('edcba')
  time.wallMs += 19 * hourMs
  await sweep()
  expect(await left()).toBe('abcde')
  time.wallMs += 1.5 * hourMs
  await sweep()
  expect(await left()).toBe('abc')
  time.wallMs += 10_000 * hourMs
  expect(await sweep()).toMatchObject({ early: 0 })
  expect(await left()).toBe('ab')
})

test('ONCE5 a caller whose clock is far behind keeps the newest keys', async () => {
  const { time, use, sweep, left } = await shop({ keys: 2 })
  await use('ab')
  time.wallMs = 0
  await use('cde')
  time.wallMs = 1003 * hourMs
  await sweep()
  expect(await left()).toBe('abde')
})

test.each(['binary', 'jsonl'] as const)('ONCE5 keys keep their order of age in a %s backup', async format => {
  const [from, to] = [await shop({}), await shop({ keys: 2 })]
  await from.use('dbca')
  await to.db.import(from.db.export({ format }))
  await to.use('e')
  to.time.wallMs += 100 * hourMs
  await to.sweep()
  expect(await to.left()).toBe('ae')
})

test('ONCE6 under a size limit, the oldest keys go early, but never the newest', async () => {
  const { use, sweep, left } = await shop({ keys: 2, furtherBytes: 60 })
  await use('fedcba')
  expect(await sweep()).toMatchObject({ early: 2 })
  expect(await left()).toBe('abcd')
})

test('ONCE6 keys never fill a small room, and those that go for it still stop their calls', async () => {
  const { db, use, sweep, left } = await shop({ allBytes: 100 })
  await use('fedcba')
  expect(await sweep()).toMatchObject({ early: 3 })
  expect(await left()).toBe('abc')
  await use('f')
  expect(await db.get('last')).toBe('a')
})

test('ONCE6 no key goes for a result that goes itself', async () => {
  const { db, sweep, left } = await shop({ allBytes: 2000, resultBytes: 1000 })
  for (const idempotencyKey of 'abcdef')
    await db.transaction(tx => [tx.add('calls', 1), 'x'.repeat(1000)][1], { idempotencyKey })
  expect(await sweep()).toMatchObject({ early: 0 })
  expect(await left()).toBe('abcdef')
})

test('ONCE7 an old result goes before its key, unless it is tiny', async () => {
  const { db, sweep } = await shop({ resultBytes: 2000 })
  const call = (idempotencyKey: string, length: number) =>
    db.transaction(tx => [tx.add('calls', 1), 'x'.repeat(length)][1], { idempotencyKey })
  const begun = async () => {
    const tx = await db.begin({ idempotencyKey: 'old' })
    tx.add('calls', 1)
    return tx.commit()
  }
  await call('tiny', 5)
  for (const key of ['old', 'newer', 'newest']) await call(key, 1000)
  const first = await begun()
  await sweep()
  await expect(call('old', 1)).rejects.toMatchObject({ code: 'EXISTS' })
  expect(await begun()).toEqual(first)
  expect([await call('tiny', 1), await call('newer', 1)]).toEqual(['x'.repeat(5), 'x'.repeat(1000)])
  expect(await db.get('calls')).toBe(4)
})
