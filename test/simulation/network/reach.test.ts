/** REACH2: whole peers on networks where a direct path is missing, or gets lost. */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { type Host, hosts } from '../hosts/simulated-host.ts'

/** @param isServed The first peer runs the signalling server, as `serve` does. */
function room(seed: number, count: number, isServed: boolean, prepare: (world: World) => void) {
  const world = new World(seed, { network: { relay: true } })
  const peers = hosts(world, count)
  if (isServed) world.network.signaling.host = 'h0'
  for (const { name } of peers.slice(1)) world.network.shape(name, { roundTripMs: 50 })
  prepare(world)
  for (const [n, host] of peers.entries()) expect(host.join({ server: isServed && n === 0 })).toBeUndefined()
  return { world, peers: peers as [Host, Host, ...Host[]] }
}

const mediaOf = (host: Host): unknown[] =>
  host.peer
    .status()
    .links.map(({ medium }) => medium)
    .sort()

function expectOneRoom(peers: readonly Host[]): void {
  for (const host of peers) {
    expect(host.put('seat', host.name)).toBe('ok')
    for (const other of peers) expect(other.get('seat')).toBe(host.name)
  }
}

// The seed decides which peer has the lower id, and so which one dials.
describe.each([1, 2])('REACH2 (seed %i)', seed => {
  it.each([
    ['a server that has only its HTTPS port', 'h0', ['websocket', 'websocket'], ['webrtc', 'websocket']],
    ['a visitor without UDP', 'h1', ['webrtc', 'websocket'], ['relay', 'websocket']],
  ])('%s', (_, blocked, ofServer, ofVisitor) => {
    const { world, peers } = room(seed, 3, true, ({ network }) => network.blockDirect(blocked))
    expectOneRoom(peers)
    world.run(16_000)
    expect([mediaOf(peers[0]), mediaOf(peers[1])]).toEqual([ofServer, ofVisitor])
  })

  it('two homes without a direct path are one room', () => {
    const { world, peers } = room(seed, 2, false, ({ network }) => network.blockDirect('h0', 'h1'))
    expectOneRoom(peers)
    expect(peers.map(mediaOf)).toEqual([[undefined], [undefined]])
    world.run(16_000)
    expect(peers.map(mediaOf)).toEqual([['relay'], ['relay']])
  })

  it('MOVE6 a resting link to a server gives up its direct path, until there is work', () => {
    const { world, peers } = room(seed, 3, true, () => {})
    const [server, visitor] = peers
    const failures = () => visitor.peer.room!.links.reach().flatMap(({ direct }) => direct?.failure ?? [])
    for (let round = 0; round < 2; round++) {
      world.run(3000)
      expect([mediaOf(server), mediaOf(visitor)]).toEqual([
        ['webrtc', 'webrtc'],
        ['webrtc', 'webrtc'],
      ])
      world.run(90_000)
      expect([mediaOf(server), mediaOf(visitor), failures()]).toEqual([
        ['websocket', 'websocket'],
        ['webrtc', 'websocket'],
        [],
      ])
      expectOneRoom(peers)
    }
  })

  it('a newcomer without a direct path to the leader is admitted', () => {
    expectOneRoom(room(seed, 3, false, ({ network }) => network.blockDirect('h0', 'h2')).peers)
  })

  it('REACH4 a room goes on without its signalling server', () => {
    const { world, peers } = room(seed, 3, false, () => {})
    world.run(2000)
    world.network.signaling.setDown(true)
    world.run(30_000)
    expectOneRoom(peers)
  })

  it.each([true, false])('PACE5 a write succeeds within four seconds of a new address (UDP: %s)', hasUdp => {
    const { world, peers } = room(seed, 2, true, ({ network }) => void (hasUdp || network.blockDirect('h1')))
    for (const restMs of [2000, 40_000]) {
      world.run(restMs)
      world.network.changeAddress('h1')
      const untilMs = world.nowMs + 4000
      while (world.nowMs < untilMs && peers[1].put('seat', 'moved') !== 'ok') world.run(100)
      expect(world.nowMs).toBeLessThan(untilMs)
    }
  })
})
