/** Transactions that keep changing one key take turns, also if a round trip outlasts a turn. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { newAborter } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { collection, type TransactionOptions } from '../../../src/index.ts'
import { codeOf } from '../../support/outcomes.ts'

const [callers, each] = [12, 5]

test.each([
  ['leader', 100, {}],
  ['leader', 100, { isolation: 'snapshot' }],
  ['follower', 48, {}],
  ['follower', 100, {}],
] as const)('at the %s, %i ms from the others, with %o', async (role, roundTripMs, options) => {
  const cluster = simulate('far turns', { network: { delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2 } })
  const { db } = (await cluster.peers(3)).find(peer => peer.db.cluster.status().role === role)!
  let runs = 0
  const caller = async (): Promise<void> => {
    for (let call = 0; call < each; call++)
      await db.transaction(async tx => {
        runs++
        tx.put('visits', ((await tx.get<number>('visits')) ?? 0) + 1)
      }, options)
  }
  await cluster.run(Promise.all(Array.from({ length: callers }, caller)))
  expect(await cluster.run(db.get('visits'))).toBe(callers * each)
  expect(runs / (callers * each)).toBeLessThan(2.5)
})

async function farFollower() {
  const cluster = simulate('first retries', { network: { delayMsMin: 50, delayMsMax: 50 } })
  const totals = collection({ key: 'id', schema: z.object({ id: z.string(), sum: z.number() }) })
  const peers = await cluster.peers(3, { collections: { totals } })
  const [leader, db] = ['leader', 'follower'].map(role => peers.find(({ db }) => db.cluster.status().role === role)!.db)
  await cluster.run(db!.collections.totals.put({ id: 'all', sum: 0 }))
  const burst = <T>(length: number, call: (n: number) => Promise<T>) =>
    cluster.run(Promise.all(Array.from({ length }, (_, n) => call(n))))
  return { cluster, leader: leader!, db: db!, burst }
}

test.each([{}, { isolation: 'snapshot' }] as const)(
  'RETRY1 a turn for a document at a follower takes two round trips, with %o',
  async options => {
    const { cluster, db, burst } = await farFollower()
    const beganMs = cluster.nowMs
    await burst(20, () =>
      db.transaction(async ({ collections: { totals } }) => {
        const { sum } = (await totals.get('all'))!
        await totals.update('all', { sum: sum + 1 })
      }, options),
    )
    expect((cluster.nowMs - beganMs) / 20 / 100).toBeLessThan(2.6)
  },
)

test('RETRY1 a retry that waits before it reads sees what was committed meanwhile', async () => {
  const { leader, db, burst } = await farFollower()
  const missed: number[] = []
  let retries = 0
  await burst(16, (n: number, runs = 0) =>
    db.transaction(
      async tx => {
        const run = ++runs
        if (run > 1) retries++
        // The follower hears of this commit half a round trip after the leader's caller.
        await leader.put(['note', n], run)
        if ((await tx.get(['note', n])) !== run) missed.push(n)
        tx.put('visits', ((await tx.get<number>('visits')) ?? 0) + 1)
      },
      { timeoutMs: 60_000 },
    ),
  )
  expect(retries).toBeGreaterThan(14)
  expect(missed).toEqual([])
})

async function lonePeer() {
  const cluster = simulate('short turns')
  const { db } = (await cluster.peers(1))[0]!
  const visit = (options?: TransactionOptions) =>
    codeOf(db.transaction(async tx => tx.put('visits', ((await tx.get<number>('visits')) ?? 0) + 1), options))
  return { cluster, visit }
}

test('a short time limit may be spent waiting for a turn', async () => {
  const { cluster, visit } = await lonePeer()
  const beganMs = cluster.nowMs
  const burst = (options?: TransactionOptions) =>
    cluster.run(Promise.all(Array.from({ length: 200 }, () => visit(options))))
  await burst()
  const timeoutMs = Math.ceil(1.4 * (cluster.nowMs - beganMs))
  expect(new Set(await burst({ timeoutMs }))).toEqual(new Set(['done']))
})

test('aborted calls pass their turns on at once', async () => {
  const { cluster, visit } = await lonePeer()
  const aborter = newAborter()
  const calls = Array.from({ length: 100 }, () => visit({ signal: aborter.signal }))
  await cluster.run(calls[5]!)
  aborter.abort('stop')
  const later = Array.from({ length: 3 }, () => visit({ timeoutMs: 200 }))
  expect(await cluster.run(Promise.all(later))).toEqual(['done', 'done', 'done'])
})

test.each([
  ['returns', () => 'sold out'],
  ['throws', () => Promise.reject(new Error('sold out'))],
])('late buyers do not learn one by one that the seat is sold, if the function %s', async (_, refuse) => {
  const cluster = simulate('one seat')
  const peers = await cluster.peers(3)
  for (const { name } of peers) cluster.shape(name, { roundTripMs: 50 })
  await cluster.advance(4000)
  const { db } = peers.find(({ db }) => db.cluster.status().role === 'follower')!
  await cluster.run(db.put('open', true))
  const buy = () =>
    db
      .transaction(async tx => ((await tx.get('seat')) ? refuse() : tx.put('seat', true)), { timeoutMs: 60_000 })
      .catch(({ message }) => message)
  const beganMs = cluster.nowMs
  const answers = await cluster.run(Promise.all(Array.from({ length: 60 }, buy)))
  expect(answers.filter(answer => answer === 'sold out')).toHaveLength(59)
  expect(cluster.nowMs - beganMs).toBeLessThan(2000)
})
