/**
 * The recorded simulator of the last release runs its peers, so tests can compare builds by seed.
 */
import { expect, test } from 'vitest'
import { simulationOf } from '../../released/builds.ts'
import { lastRelease } from '../../released/fixture.ts'

test('the simulator of the last release repeats a run from its seed', async () => {
  const { simulate } = await simulationOf(lastRelease)

  async function run(seed: number) {
    const cluster = simulate(seed)
    const peers = await cluster.peers(3)
    const versions = await cluster.run(Promise.all(peers.map(({ db }, at) => db.put(['seat', at], at))))
    const seats = await cluster.run(Promise.all(peers.map((_, at) => peers[0]!.db.get(['seat', at]))))
    return { versions, seats }
  }
  const first = await run(1)
  expect(first.seats).toEqual([0, 1, 2])
  expect(await run(1)).toEqual(first)
  expect(await run(2)).not.toEqual(first)
})
