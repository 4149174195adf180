/** How long a join takes, in round trips of the newcomer's line. */
import { expect, test } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'
import { secret } from '../../support/room-secret.ts'

const room = { room: 'hall', secret }

async function joinOver(roundTripMs: number, seed: number) {
  const cluster = simulate(seed, { network: { relay: true } })
  cluster.world.network.signaling.host = 'server'
  const [server, newcomer] = [cluster.peer('server'), cluster.peer('newcomer')]
  await server.open()
  await server.join({ ...room, role: 'server' })
  await cluster.run(server.db.put('seat', 'ada'))
  cluster.shape('newcomer', { roundTripMs })
  const db = await newcomer.open()
  const sinceMs = cluster.nowMs
  await newcomer.join(room)
  return { roundTrips: (cluster.nowMs - sinceMs) / roundTripMs, seat: await cluster.run(db.get('seat')) }
}

// Either side dials in one of these seeds.
test.each([1, 2])('a join has no fixed wait where the room exists (seed %i)', async seed => {
  // One opens the socket. One more finds the server: only a real one repeats its announcement.
  expect((await joinOver(200, seed)).roundTrips).toBeLessThan(6 + 2)
})

test.each([1, 2])('a newcomer on a slow line founds no second room (seed %i)', async seed => {
  expect((await joinOver(2000, seed)).seat).toBe('ada')
})
