/** Each end of a link knows what the other one says of itself, whenever that changes. */
import { describe, expect, it } from 'vitest'
import { advert, type Node, Room } from './mesh-kit.ts'

const grown = { ...advert, status: 'member', hasData: true } as const

/** Restarts `a` while `b` still has the link to its former instance, and challenges it. */
function restarted(seed: number): { room: Room; a: Node; b: Node } {
  const room = new Room(seed)
  const [, b] = room.pair()
  const a = room.restart('a')
  expect(room.world.runUntil(() => a.linked.has(b.id), 2500)).toBe(true)
  expect(b.links).toBe(1)
  return { room, a, b }
}

describe('adverts', () => {
  it('that change at any moment of the handshake reach the other side', () => {
    for (let afterMs = 0; afterMs < 800; afterMs += 20) {
      const room = new Room(1, { network: { delayMsMin: 30, delayMsMax: 30 } })
      const [a, b] = room.startAll('ab') as [Node, Node]
      room.world.run(afterMs)
      a.mesh.advertise(grown)
      expect(room.world.runUntil(() => room.allLinked([a, b]), 5000)).toBe(true)
      room.world.run(1000)
      expect(b.linked.get(a.id), `${afterMs} ms`).toEqual(grown)
    }
  })

  it('that change while a link is not accepted yet reach the other side', () => {
    const { room, a, b } = restarted(2)
    a.mesh.advertise(grown)
    b.mesh.advertise(grown)
    expect(room.world.runUntil(() => b.links === 2, 1000)).toBe(true)
    room.world.run(1000)
    expect([a.linked.get(b.id), b.linked.get(a.id)]).toEqual([grown, grown])
  })

  it('that change during a partition arrive after it', () => {
    const room = new Room(3)
    const [a, b] = room.pair()
    a.mesh.partition(true)
    a.mesh.advertise(grown)
    b.mesh.advertise(grown)
    room.world.run(1000)
    a.mesh.partition(false)
    room.world.run(1000)
    expect([a.linked.get(b.id), b.linked.get(a.id)]).toEqual([grown, grown])
  })

  it('and so do its neighbours, through which others are found without signalling', () => {
    const room = new Room(4)
    room.world.network.partition(['b'], ['c'])
    const [, b, c] = room.startAll('abc') as [Node, Node, Node]
    room.world.run(5000)
    room.restart('a')
    expect(room.world.runUntil(() => b.links === 2 && c.links === 2, 5000)).toBe(true)
    room.world.run(1000)
    room.world.network.signaling.setDown(true)
    room.world.run(70_000)
    room.world.network.heal()
    expect(room.world.runUntil(() => b.linked.has(c.id), 20_000)).toBe(true)
  })
})
