/** What an application needs to show who is present. */
import { expect, test } from 'vitest'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'

test('a subscriber is told who joins, disconnects and comes back, without any write', async () => {
  const cluster = simulate(11)
  const [ada, bob] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
  const present: string[][] = []
  const names = new Map([ada, bob].map(peer => [peer.db.cluster.status().self, peer.name]))
  ada.db.cluster.subscribe((_, members) => {
    const here = members.filter(({ state }) => state === 'self' || state === 'connected')
    present.push(here.map(({ id }) => names.get(id) ?? 'new').sort())
  })
  expect(present).toEqual([['p0', 'p1']])
  bob.crash()
  await cluster.advance(30_000)
  expect(present.at(-1)).toEqual(['p0'])
  await bob.open()
  await bob.join()
  expect(present.at(-1)).toEqual(['p0', 'p1'])
  const eve = cluster.peer('eve')
  await eve.open()
  await eve.join()
  expect(present.at(-1)).toEqual(['new', 'p0', 'p1'])
})
