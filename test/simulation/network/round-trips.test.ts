/**
 * The round trips of one caller's calls, in virtual time, with 100 ms between any two peers. This
 * is the method behind the round trips in the manual. `DEEP=1` prints the figures.
 */
import { expect, test } from 'vitest'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'

const roundTripMs = 100
const callsEach = 20

const calls = {
  put: ({ db }, key) => db.put(key, 1),
  get: ({ db }, key) => db.get(key),
  'transaction that writes': ({ db }, key) => db.transaction(async tx => tx.put(key, Number(await tx.get(key)) + 1)),
  'transaction that only reads': ({ db }, key) => db.transaction(tx => tx.get(key)),
} satisfies Record<string, (peer: SimulatedPeer, key: string) => Promise<unknown>>

/** Whole round trips for each of `calls`, in their order. */
const expected = [
  { voters: 3, role: 'leader', trips: [1, 1, 1, 1] },
  { voters: 3, role: 'follower', trips: [2, 1, 3, 1] },
  { voters: 5, role: 'follower', trips: [2, 2, 4, 2] },
]

/** What disks and timers may add to each round trip. */
const overheadMax = 0.1

test.each(expected)('the round trips at a $role among $voters voters', async ({ voters, role, trips }) => {
  const cluster = simulate(1)
  const peers = await cluster.peers(voters)
  // A message passes the lines of both its ends.
  for (const { name } of peers) cluster.shape(name, { roundTripMs: roundTripMs / 2 })
  await cluster.advance(30_000)
  const caller = peers.find(({ db }) => db.cluster.status().role === role)!
  expect(caller.db.cluster.members().filter(member => member.role === 'voter')).toHaveLength(voters)
  // The first write of a process also opens its session.
  await cluster.run(caller.db.put('first', 1))

  for (const [at, [name, call]] of Object.entries(calls).entries()) {
    const beganMs = cluster.nowMs
    for (let n = 0; n < callsEach; n++) await cluster.run<unknown>(call(caller, `key-${n}`))
    const mean = (cluster.nowMs - beganMs) / callsEach / roundTripMs
    if (process.env.DEEP === '1') console.log(`${role} among ${voters}, ${name}: ${mean.toFixed(2)}`)
    expect.soft(mean, name).toBeGreaterThanOrEqual(trips[at]!)
    expect.soft(mean, name).toBeLessThan(trips[at]! * (1 + overheadMax))
  }
})
