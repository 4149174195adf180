/** With `worker: false`, a peer in a hidden tab gets its messages at once, but its timers late. */
import { expect, it } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'

it.each([
  ['learner', 2],
  ['voter', 3],
])('WAIT5 a %s keeps working while the timers of all other peers fire once a second', async (_, count) => {
  const cluster = simulate(1)
  const peers = await cluster.peers(count)
  await cluster.advance(5000)
  const visible = peers.find(({ db }) => db.cluster.status().leader !== db.cluster.status().self)!
  for (const peer of peers) if (peer !== visible) peer.time.throttle(1000)
  for (let n = 0; n < 100; n++) {
    await cluster.run(visible.db.put('n', n))
    await cluster.advance(2000 + 37 * n)
    expect(await cluster.run(visible.db.get('n'))).toBe(n)
  }
})
