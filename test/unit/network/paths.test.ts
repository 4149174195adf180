/**
 * Links that start over a pipe, move to a direct path, and fall back (`src/engine/mesh/paths/`).
 */
import { describe, expect, it } from 'vitest'
import type { NetworkOptions } from '../../../platform/simulation/conditions.ts'
import type { MeshOptions } from '../../../src/engine/mesh/types.ts'
import type { Lane, Platform, Transport } from '../../../src/platform.ts'
import { type Node, patterned, Room } from './mesh-kit.ts'
import { tapped } from './tapped-pipes.ts'

const lanes: readonly Lane[] = ['consensus', 'bulk']
const relayed = (seed: number, network: Partial<NetworkOptions> = {}): Room =>
  new Room(seed, { network: { relay: true, ...network } })
const mediumOf = ({ mesh }: Node) => mesh.links()[0]?.medium

function expectMedium(room: Room, nodes: readonly Node[], medium: string | undefined, limitMs = 30_000): void {
  room.world.runUntil(() => room.allLinked(nodes) && nodes.every(node => mediumOf(node) === medium), limitMs)
  expect(nodes.map(node => [node.linked.size, mediumOf(node)])).toEqual(nodes.map(() => [1, medium]))
}

/** Both peers send numbered messages of many sizes on both lanes, until `finish` checks them. */
function load(room: Room, pair: readonly [Node, Node]): { finish(): void } {
  const { world } = room
  const random = world.random('load')
  const flows = [pair, [pair[1], pair[0]] as const].flatMap(([from, to]) =>
    lanes.map(lane => ({ from, to, lane, sent: [] as string[] })),
  )
  let isOver = false
  const send = (): void => {
    if (isOver) return
    for (const { from, to, lane, sent } of flows) {
      const bytes = new Uint8Array(random.chance(0.02) ? random.between(4, 90_000) : random.between(4, 200))
      new DataView(bytes.buffer).setUint32(0, sent.length)
      const result = from.mesh.send(to.id, lane, bytes)
      if (result !== 'full' || lane === 'consensus') sent.push(nameOf(bytes))
    }
    world.after(random.between(1, 80), 'load', send)
  }
  world.after(0, 'load', send)
  return {
    finish() {
      isOver = true
      world.run(3000)
      expect(pair.map(({ unlinked }) => unlinked)).toEqual([[], []])
      for (const { to, lane, sent } of flows) {
        expect(sent.length).toBeGreaterThan(20)
        expect(to.received.filter(one => one.lane === lane).map(({ bytes }) => nameOf(bytes))).toEqual(sent)
      }
    },
  }
}

const nameOf = (bytes: Uint8Array): string =>
  `${new DataView(bytes.buffer, bytes.byteOffset).getUint32(0)}: ${bytes.length}`

/** The platform of a process, with another way to connect. */
function withTransport(room: Room, name: string, connect: (inner: Transport) => Transport['connect']): Platform {
  const { platform } = room.world.process(name)
  const inner = platform.transport
  const transport: Transport = {
    connect: connect(inner),
    adopt: (...given) => inner.adopt(...given),
    assertAdoptable: given => inner.assertAdoptable(given),
    close: () => inner.close(),
  }
  return { ...platform, transport }
}

describe('REACH2 where a link starts', () => {
  it.each(['ab', 'ba'])('a newcomer is linked after two round trips, whichever side dials (%s)', order => {
    const room = relayed(1, { delayMsMin: 0, delayMsMax: 0 })
    room.world.network.shape(order[1]!, { roundTripMs: 100 })
    const member = room.start(order[0]!)
    room.world.run(5000)
    const { rendezvous } = room.world.process(order[1]!)
    let openedMs = 0
    const newcomer = room.start(order[1]!, {
      rendezvous: [
        {
          connect: (name, self, events) =>
            rendezvous.connect(name, self, {
              ...events,
              onState(state, reason) {
                openedMs = room.world.nowMs
                events.onState(state, reason)
                // The real server repeats the latest announcement of each member.
                events.onMessage(member.id, { t: 'here', v: 1, i: instance, re: false, pp: true })
              },
            }),
        },
      ],
    })
    const { instance } = member.mesh as unknown as { instance: string }
    room.world.runUntil(() => newcomer.linked.size > 0, 5000)
    expect(Math.round((room.world.nowMs - openedMs) / 50) / 2).toBe(2)
    expect(mediumOf(newcomer)).toBeUndefined()
  })

  it.each([
    ['the dialler', { a: { isDirectOnly: true } }, true],
    ['the other peer', { b: { isDirectOnly: true } }, true],
    ['the server', {}, false],
  ] as [string, Record<string, Partial<MeshOptions>>, boolean][])(
    'directly, if %s offers no pipe',
    (_, options, relay) => {
      const room = relayed(2, { relay })
      const nodes = ['a', 'b'].map(name => room.start(name, options[name]))
      expectMedium(room, nodes, 'webrtc')
      expect(nodes.map(({ mesh }) => mesh.reach()[0]!.pipe)).toEqual([undefined, undefined])
    },
  )

  it('directly between tabs of one browser', () => {
    const room = relayed(3)
    const nodes = ['a', 'b'].map(name => {
      const { rendezvous } = room.world.process(name)
      return room.start(name, { rendezvous: [{ ...rendezvous, isLocal: true }] })
    })
    expectMedium(room, nodes, 'webrtc')
    expect(nodes[0]!.mesh.reach()[0]!.pipe).toBeUndefined()
  })

  it('directly, after pipes that carry nothing', () => {
    const room = relayed(4)
    const a = room.start('a', { rendezvous: [tapped(room.world.process('a').rendezvous, () => {})] })
    expectMedium(room, [a, room.start('b')], 'webrtc')
    expect(a.mesh.reach()[0]).toMatchObject({ pipe: { failure: 'timed out' }, direct: { state: 'open' } })
  })

  it('a wrong secret is refused over a pipe', () => {
    const room = relayed(5)
    room.world.network.blockDirect('a')
    const nodes = [room.start('a'), room.start('b', { secret: 'hs1_anothersecretanothersecretx' })]
    room.world.run(3000)
    expect(nodes.map(({ links, refused }) => [links, refused[0]?.error.code])).toEqual([
      [0, 'UNAUTHORIZED'],
      [0, 'UNAUTHORIZED'],
    ])
  })
})

describe('REACH4 moves', () => {
  it.each([1, 2, 3, 4, 5, 6])('MOVE1 under load they lose and reorder nothing (seed %i)', seed => {
    const room = relayed(seed, { delayMsMax: 40, resetNoticeMsMax: 500 })
    const { world } = room
    if (seed % 2 === 0) world.network.signaling.host = 'b'
    const piped = seed % 2 === 0 ? 'websocket' : 'relay'
    const pair = room.pair()
    const traffic = load(room, pair)
    for (let round = 0; round < 2; round++) {
      expectMedium(room, pair, 'webrtc')
      world.run(500)
      world.network.blockDirect('a', 'b')
      expectMedium(room, pair, piped, 3500)
      world.run(500)
      world.network.allowDirect()
    }
    expectMedium(room, pair, 'webrtc', 60_000)
    // The pipe is lost and opened again, with the bulk lane on it if `b` is the server.
    world.network.signaling.setDown(true)
    world.run(1000)
    world.network.signaling.setDown(false)
    world.run(1000)
    world.network.blockDirect('a', 'b')
    expectMedium(room, pair, piped, 3500)
    traffic.finish()
  })

  it('MOVE2 a peer that stands still keeps its direct path', () => {
    const room = relayed(7)
    const pair = room.pair()
    expectMedium(room, pair, 'webrtc')
    const traffic = load(room, pair)
    room.world.process('b').freeze()
    room.world.run(3000)
    room.world.process('b').thaw()
    expect(room.world.runUntil(() => pair.some(node => mediumOf(node) !== 'webrtc'), 2000)).toBe(false)
    traffic.finish()
  })

  it('a link goes on when the signalling server is gone', () => {
    const room = relayed(8)
    const pair = room.pair()
    expectMedium(room, pair, 'webrtc')
    const traffic = load(room, pair)
    room.world.network.signaling.setDown(true)
    room.world.run(10_000)
    traffic.finish()
  })

  it('MOVE4 a link without a direct path ends with its server, and comes back with it', () => {
    const room = relayed(9)
    room.world.network.blockDirect('a')
    const pair = room.pair()
    expectMedium(room, pair, 'relay')
    room.world.network.signaling.setDown(true)
    room.world.run(100)
    expect(pair.map(({ linked }) => linked.size)).toEqual([0, 0])
    room.world.run(20_000)
    room.world.network.signaling.setDown(false)
    expectMedium(room, pair, undefined, 300)
  })

  it('a peer that leaves says goodbye over the pipe', () => {
    const room = relayed(10)
    room.world.network.blockDirect('a')
    const [a, b] = room.pair()
    a.mesh.close()
    room.world.run(100)
    expect([b.linked.size, b.mesh.heard()]).toEqual([0, []])
  })

  it('a peer without WebRTC is linked, and both sides know why it stays on the pipe', () => {
    const room = relayed(11)
    const platform = withTransport(room, 'b', () => (_remote, _initiator, events) => {
      room.world.after(0, 'no WebRTC', () => events.onFailed('there is no RTCPeerConnection'))
      return { introduce() {}, close() {} }
    })
    const pair = [room.start('a'), room.start('b', { platform })]
    expectMedium(room, pair, 'relay', 500)
    expect(pair.map(({ mesh }) => mesh.reach()[0]!.direct?.failure)).toEqual([
      'at the other peer: there is no RTCPeerConnection',
      'there is no RTCPeerConnection',
    ])
  })
})

describe('REACH5', () => {
  it('failed attempts at a direct path become rare', () => {
    const room = relayed(12)
    room.world.network.blockDirect('a')
    const pair = room.pair()
    for (const { mesh } of pair) mesh.setPace('resting')
    room.world.run(20 * 60_000)
    expect(pair[0].mesh.reach()[0]!.direct).toMatchObject({
      attempts: 6,
      failure: expect.stringContaining('timed out'),
    })
    expect(pair.map(({ links }) => links)).toEqual([1, 1])
  })

  it.each([
    ['the server', 'b', true],
    ['another peer', undefined, false],
  ])('after the move, bulk to %s stays on the pipe: %#', (_, host, stays) => {
    const room = relayed(13)
    room.world.network.signaling.host = host
    let piped = 0
    const rendezvous = tapped(room.world.process('a').rendezvous, (message, pass) => {
      piped += message.bytes.length
      pass(message)
    })
    const [a, b] = [room.start('a', { rendezvous: [rendezvous] }), room.start('b')]
    expectMedium(room, [a, b], 'webrtc')
    piped = 0
    a.mesh.send(b.id, 'bulk', patterned(100_000))
    a.mesh.send(b.id, 'consensus', patterned(200_000))
    room.world.run(1000)
    expect([b.received.length, Math.floor(piped / 100_000)]).toEqual([2, stays ? 1 : 0])
  })
})

describe('MOVE5 the cost of the paths', () => {
  /** Two peers on a direct path, and the messages that they send on it. */
  function counted(seed: number) {
    const room = relayed(seed)
    const sent: Uint8Array[] = []
    const start = (name: string): Node => {
      const platform = withTransport(
        room,
        name,
        inner => (remote, initiator, events) =>
          inner.connect(remote, initiator, {
            ...events,
            onOpen(endpoint) {
              const send = endpoint.send.bind(endpoint)
              endpoint.send = (lane, bytes) => void (sent.push(bytes) && send(lane, bytes))
              events.onOpen(endpoint)
            },
          }),
      )
      return room.start(name, { platform })
    }
    const pair = [start('a'), start('b')] as const
    expectMedium(room, pair, 'webrtc')
    return { room, pair, sent, own: () => sent.filter(bytes => bytes[0] === 0xff).length }
  }

  it('at rest they add no message', () => {
    const { room, pair, sent, own } = counted(14)
    for (const { mesh } of pair) mesh.setPace('resting')
    room.world.run(30_000)
    sent.length = 0
    room.world.run(120_000)
    expect([sent.length > 0, own()]).toEqual([true, 0])
  })

  it('under load they add one message to a hundred at most', () => {
    const { room, pair, sent, own } = counted(15)
    room.world.run(1000)
    sent.length = 0
    for (let i = 0; i < 1000; i++) {
      pair[0].mesh.send(pair[1].id, 'consensus', patterned(100))
      pair[1].mesh.send(pair[0].id, 'consensus', patterned(100))
      room.world.run(2)
    }
    expect(own()).toBeGreaterThan(0)
    expect(own()).toBeLessThan(sent.length / 100)
  })
})

describe.each(['a', 'b'])('PACE5 %s gets another address', name => {
  it.each([true, false])('messages arrive again within four seconds (direct path: %s)', hasDirect => {
    const room = relayed(16)
    const { world } = room
    world.network.shape(name, { roundTripMs: 50 })
    if (!hasDirect) world.network.blockDirect(name)
    const pair = room.pair()
    expectMedium(room, pair, hasDirect ? 'webrtc' : 'relay')
    for (const { mesh } of pair) mesh.setPace('resting')
    world.run(20_000)
    const [mover, other] = name === 'a' ? pair : [pair[1], pair[0]]
    world.network.changeAddress(name)
    for (let ms = 0; ms < 3800 && other.received.length === 0; ms += 100) {
      mover.mesh.send(other.id, 'consensus', patterned(60, ms / 100))
      world.run(100)
    }
    expect(other.received.length).toBeGreaterThan(0)
    // With a direct path the link has lived on, so not even the first message is lost.
    if (hasDirect) expect([other.received[0]!.bytes, other.links]).toEqual([patterned(60), 1])
  })
})

it('PACE5 a link that has no pipe is made again soon after a change of address', () => {
  const room = relayed(17, { relay: false })
  const pair = room.pair()
  room.world.network.changeAddress('b')
  expect(room.world.runUntil(() => pair.every(({ links }) => links === 2), 6000)).toBe(true)
})
