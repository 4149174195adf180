/** Transactions that keep changing one key take turns, also if a round trip outlasts a turn. */
import { expect, test } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'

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
