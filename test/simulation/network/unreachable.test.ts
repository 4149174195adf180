/** REACH1: peers that hear each other at a signalling server, and have no way to each other. */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { type Host, hosts } from '../hosts/simulated-host.ts'

function withoutWay(seed: number): { world: World; a: Host; b: Host } {
  const world = new World(seed)
  const [a, b] = hosts(world, 2) as [Host, Host]
  world.network.partition([a.name], [b.name])
  return { world, a, b }
}

function withMember(seed: number): ReturnType<typeof withoutWay> {
  const peers = withoutWay(seed)
  expect(peers.a.join()).toBeUndefined()
  expect(peers.a.put('seat', 'ada')).toBe('ok')
  return peers
}

const noWay = { code: 'TIMEOUT', message: expect.stringMatching(/found 1 member, but no way to it \(.+\).*STUN/) }

// The seed decides which of the two has the lower id, and so which one dials.
describe.each([1, 2, 3, 4])('REACH1 a newcomer without a way to the member that it hears (seed %i)', seed => {
  it.each(['auto', false] as const)('fails and names the network, with bootstrap %s', bootstrap => {
    expect(withMember(seed).b.join({ bootstrap })).toMatchObject(noWay)
  })

  it('does not bring data of its own into a second room', () => {
    const { b } = withMember(seed)
    expect(b.put('seat', 'bob')).toBe('ok')
    expect(b.join()).toMatchObject(noWay)
    expect(b.get('seat')).toBe('bob')
  })

  it('joins once there is a way', () => {
    const { world, b } = withMember(seed)
    b.startJoin()
    world.run(20_000)
    world.network.heal()
    expect(world.runUntil(() => b.joinError === undefined, 20_000)).toBe(true)
    expect(b.get('seat')).toBe('ada')
  })

  it('in the background, reports it once and looks on', () => {
    const { world, b } = withMember(seed)
    expect(b.join({ bootstrap: false, background: true })).toBeUndefined()
    world.run(200_000)
    expect(b.told.filter(event => event === 'error TIMEOUT')).toHaveLength(1)
    world.network.heal()
    world.run(30_000)
    expect(b.get('seat')).toBe('ada')
  })

  it('does not take its own sleep for the silence of the member', () => {
    const { world, a, b } = withMember(seed)
    b.startJoin()
    world.run(14_000)
    a.process.freeze()
    b.process.freeze()
    world.run(120_000)
    b.process.thaw()
    world.run(40_000)
    expect(b.joinError).toMatchObject(noWay)
  })

  it('founds the room after the goodbye of the member', () => {
    const { world, a, b } = withMember(seed)
    b.startJoin()
    world.run(15_000)
    a.lifecycle.leave(() => {})
    expect(world.runUntil(() => b.joinError === undefined, 10_000)).toBe(true)
  })

  it('founds the room if it was told to', () => {
    expect(withMember(seed).b.join({ bootstrap: true })).toBeUndefined()
  })

  it('enters the room whose data it has', () => {
    const { a, b } = withMember(seed)
    expect(b.join({ bootstrap: true })).toBeUndefined()
    a.crash('kept')
    expect(a.restart().join()).toBeUndefined()
    expect(a.get('seat')).toBe('ada')
  })
})

it('REACH1 of two newcomers without a way to each other one founds the room, whenever they arrive', () => {
  for (let delayMs = 0; delayMs <= 14_000; delayMs += 500) {
    const { world, a, b } = withoutWay(delayMs)
    a.startJoin()
    world.run(delayMs)
    b.startJoin()
    world.run(45_000)
    const outcomes = [a, b].map(({ joinError }) => (joinError === undefined ? 'founded' : joinError))
    expect(outcomes, `after ${delayMs} ms`).toEqual(expect.arrayContaining(['founded', expect.objectContaining(noWay)]))
  }
})
