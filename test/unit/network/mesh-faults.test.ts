import { describe, expect, it } from 'vitest'
import { equalBytes } from '../../../src/base/bytes.ts'
import { peerId } from '../../../src/base/ids.ts'
import { encodeSignal } from '../../../src/engine/mesh/introduction.ts'
import type { Rendezvous } from '../../../src/platform.ts'
import { identityOf, type Node, PuppetRendezvous, patterned, Room } from './mesh-kit.ts'

const ask = (room: Room, from: Node, to: Node): boolean => {
  const before = to.received.length
  from.mesh.send(to.id, 'consensus', patterned(5))
  return room.world.runUntil(() => to.received.length > before, 500)
}

describe('refusals', () => {
  it('reports a wrong secret as UNAUTHORIZED on both sides, without affecting other links', () => {
    const room = new Room(1)
    const [a, b] = [room.start('a'), room.start('b')]
    const stranger = room.start('c', { secret: 'hs1_zzzzzzzzzzzzzzzzzzzzzzzzzz' })
    room.world.run(5000)
    expect(room.allLinked([a, b])).toBe(true)
    expect(stranger.linked.size).toBe(0)
    for (const node of [a, b]) expect(node.refused.map(({ error }) => error.code)).toEqual(['UNAUTHORIZED'])
    expect(stranger.refused.map(({ error }) => error.code)).toEqual(['UNAUTHORIZED', 'UNAUTHORIZED'])
    expect(stranger.mesh.unresolved()).toBe(0)
    room.world.run(20_000)
    expect(a.refused.length).toBe(1)
  })

  it('accepts the same peer at once with the right secret', () => {
    const room = new Room(2)
    const a = room.start('a')
    const wrong = room.start('b', { secret: 'hs1_zzzzzzzzzzzzzzzzzzzzzzzzzz' })
    room.world.run(3000)
    wrong.mesh.close()
    const right = room.start('b')
    expect(room.world.runUntil(() => room.allLinked([a, right]), 2000)).toBe(true)
  })
})

describe('links that fail', () => {
  it('detects a crashed peer after four seconds, and links again after its restart', () => {
    const room = new Room(3)
    const [a] = room.pair()
    room.world.process('b').crash()
    expect(room.world.runUntil(() => a.linked.size === 0, 5500)).toBe(true)
    room.world.run(20_000)
    room.world.process('b').restart()
    const b = room.start('b')
    expect(room.world.runUntil(() => room.allLinked([a, b]), 3000)).toBe(true)
    expect(a.unlinked.length).toBe(1)
    expect(ask(room, a, b) && ask(room, b, a)).toBe(true)
  })

  it('a peer that dies while it connects is dialled again as soon as it is back', () => {
    for (let ms = 1; ms <= 40; ms++) {
      const room = new Room(1)
      const [a, b] = room.startAll('ab') as [Node, Node]
      room.world.run(ms)
      room.restart('b')
      room.world.run(1500)
      expect([...room.nodes.get('b')!.linked.keys(), ...a.linked.keys()], `after ${ms} ms`).toEqual([a.id, b.id])
    }
  })

  it.each(['a', 'b'])('a peer that restarts at once (%s) replaces its link, without waiting for silence', name => {
    const room = new Room(4)
    const pair = room.pair()
    const other = pair.find(node => node.name !== name)!
    const fresh = room.restart(name)
    expect(room.world.runUntil(() => fresh.linked.has(other.id), 2500)).toBe(true)
    // The old link is challenged first, and has half a second to answer.
    expect(room.world.runUntil(() => other.links === 2, 1000)).toBe(true)
    expect(other.unlinked.map(({ reason }) => reason)).toEqual(['replaced by a new connection'])
    expect(ask(room, other, fresh) && ask(room, fresh, other)).toBe(true)
  })

  it.each([false, true])(
    'reports a link that closes while its successor waits, whether that has closed, too (%s), or not',
    hasClosed => {
      for (let noticeMs = 200; noticeMs < 1500; noticeMs += 50) {
        const room = new Room(4, { network: { lossNoticeMsMin: noticeMs, lossNoticeMsMax: noticeMs } })
        const [, b] = room.pair()
        const a = room.restart('a')
        expect(room.world.runUntil(() => a.linked.has(b.id), 2500)).toBe(true)
        if (hasClosed) a.mesh.close()
        room.world.run(3000)
        expect([b.linked.size, b.unlinked.length], `${noticeMs} ms`).toEqual(
          hasClosed ? [0, b.links] : [1, b.links - 1],
        )
      }
    },
  )

  it('reconnects after a reset', () => {
    const room = new Room(5)
    const [a, b] = room.pair()
    room.world.network.reset('a', 'b')
    expect(room.world.runUntil(() => a.links === 2 && b.links === 2, 10_000)).toBe(true)
    expect(ask(room, a, b) && ask(room, b, a)).toBe(true)
  })

  it('reconnects soon after a reset that only one end has noticed', () => {
    for (let seed = 100; seed < 110; seed++) {
      const room = new Room(seed, { network: { resetNoticeMsMax: 3_600_000 } })
      const [a, b] = room.pair()
      room.world.run(2000)
      room.world.network.reset('a', 'b')
      expect(
        room.world.runUntil(() => a.links === 2 && b.links === 2, 1500),
        `seed ${seed}`,
      ).toBe(true)
      expect(ask(room, a, b) && ask(room, b, a)).toBe(true)
    }
  })

  it('detects a peer behind a network partition, and links again when it heals', () => {
    const room = new Room(6)
    const nodes = room.startAll('abcd')
    room.world.runUntil(() => room.allLinked(nodes), 5000)
    room.world.network.isolate('b')
    expect(room.world.runUntil(() => nodes.every(node => !node.linked.has(nodes[1]!.id)), 6000)).toBe(true)
    expect(nodes[1]!.linked.size).toBe(0)
    room.world.run(30_000)
    room.world.network.heal()
    expect(room.world.runUntil(() => room.allLinked(nodes), 12_000)).toBe(true)
    for (const node of nodes) if (node.name !== 'b') expect(node.links).toBe(4)
  })

  it('unlinks a leaving peer at once, and stops dialling it', () => {
    const room = new Room(7)
    const [a, b] = room.pair()
    b.mesh.close()
    expect(room.world.runUntil(() => a.linked.size === 0, 100)).toBe(true)
    expect(a.unlinked[0]!.reason).toBe('left: left the room')
    room.world.run(3000)
    expect(a.mesh.links()).toEqual([])
    expect(b.unlinked).toEqual([])
    expect(b.mesh.send(a.id, 'consensus', patterned(1))).toBe('unlinked')
  })
})

describe('partition switch', () => {
  it('blocks all messages during a short partition, and keeps the links', () => {
    const room = new Room(8)
    const [a, b] = room.pair()
    a.mesh.partition(true)
    a.mesh.send(b.id, 'consensus', patterned(1))
    b.mesh.send(a.id, 'consensus', patterned(1))
    room.world.run(2000)
    expect([...a.received, ...b.received, ...a.unlinked, ...b.unlinked]).toEqual([])
    a.mesh.partition(false)
    expect(ask(room, a, b) && ask(room, b, a)).toBe(true)
    room.world.run(10_000)
    expect([a.links, b.links]).toEqual([1, 1])
  })

  const cases = ['a', 'b'].flatMap(name => [17_000, 33_000, 41_000, 90_000].map(ms => [name, ms] as const))
  it.each(cases)('long (%s, %i ms): the others miss it; healed, it is back within two seconds', (name, durationMs) => {
    const room = new Room(9)
    const nodes = room.startAll('abc')
    room.world.runUntil(() => room.allLinked(nodes), 5000)
    const cut = nodes.find(node => node.name === name)!
    cut.mesh.partition(true)
    expect(room.world.runUntil(() => nodes.every(node => node === cut || node.linked.size === 1), 6000)).toBe(true)
    room.world.run(durationMs)
    cut.mesh.partition(false)
    expect(room.world.runUntil(() => room.allLinked(nodes), 2000)).toBe(true)
    for (const node of nodes) for (const other of nodes) if (node !== other) expect(ask(room, node, other)).toBe(true)
  })
})

describe('finding each other', () => {
  it('introduces peers through a common neighbour after signalling has died', () => {
    const room = new Room(10)
    room.world.network.partition(['a'], ['c'])
    const nodes = room.startAll('abc')
    const [a, b, c] = nodes as [Node, Node, Node]
    expect(room.world.runUntil(() => b.linked.size === 2, 5000)).toBe(true)
    room.world.run(1000)
    expect(a.linked.has(c.id)).toBe(false)
    room.world.network.signaling.setDown(true)
    room.world.run(70_000)
    room.world.network.heal()
    expect(room.world.runUntil(() => room.allLinked(nodes), 20_000)).toBe(true)
    expect(ask(room, a, c) && ask(room, c, a)).toBe(true)
  })

  it('keeps links without signalling', () => {
    const room = new Room(11)
    const [a, b] = room.pair()
    room.world.network.signaling.setDown(true)
    room.world.run(60_000)
    expect([a.links, b.links, a.linked.size]).toEqual([1, 1, 1])
  })

  it('links once a rendezvous that was down at first opens', () => {
    const room = new Room(12)
    room.world.network.signaling.setDown(true)
    const nodes = room.startAll('ab')
    room.world.run(5000)
    expect(nodes.map(node => node.mesh.reachable())).toEqual([false, false])
    room.world.network.signaling.setDown(false)
    expect(room.world.runUntil(() => room.allLinked(nodes), 3000)).toBe(true)
    expect(nodes.map(node => node.mesh.reachable())).toEqual([true, true])
    expect(room.start('c', { rendezvous: [] }).mesh.reachable()).toBe(true)
  })

  it('does not take the tabs of its browser for the whole room while a server is being reached', () => {
    const room = new Room(12)
    const tabs = Object.assign(new PuppetRendezvous(), { isLocal: true })
    const server = (state?: 'open' | 'down'): Rendezvous => ({
      connect(_room, _self, events) {
        if (state !== undefined) room.world.after(2000, 'the server answers', () => events.onState(state, ''))
        return { send() {}, close() {} }
      },
    })
    const nodes = (['open', 'down', undefined] as const).map((state, at) =>
      room.start('abc'[at]!, { rendezvous: [tabs, server(state)] }),
    )
    const reachableAfter = (ms: number): boolean[] => {
      room.world.run(ms)
      return nodes.map(({ mesh }) => mesh.reachable())
    }
    expect(reachableAfter(1900)).toEqual([false, false, false])
    expect(reachableAfter(200)).toEqual([true, true, false])
    expect(reachableAfter(6000)).toEqual([true, true, true])
  })

  it('links six peers over a rendezvous that loses a third of all signals', () => {
    for (const seed of [13, 14, 15]) {
      const room = new Room(seed, { network: { rendezvousLossChance: 0.33 } })
      const nodes = room.startAll('abcdef')
      expect(room.world.runUntil(() => room.allLinked(nodes), 40_000)).toBe(true)
    }
  })

  it('links over connections that lose, duplicate and reorder messages', () => {
    for (const seed of [16, 17, 18]) {
      const lossy = { dropChance: 0.05, duplicateChance: 0.05, reorderChance: 0.1 }
      const room = new Room(seed, { network: { lossy } })
      const nodes = room.startAll('abc')
      expect(room.world.runUntil(() => room.allLinked(nodes), 20_000)).toBe(true)
      for (let i = 0; i < 100; i++) {
        nodes[0]!.mesh.send(nodes[1]!.id, 'consensus', patterned(20, i))
        room.world.run(20)
      }
      expect(nodes[1]!.received.length).toBeGreaterThan(80)
      expect(nodes.flatMap(node => node.refused)).toEqual([])
    }
  })

  it('counts announced peers as unresolved until they are linked or have failed', () => {
    const room = new Room(19)
    const puppet = new PuppetRendezvous()
    const b = room.start('b', { rendezvous: [puppet] })
    room.world.run(10)
    expect(b.mesh.unresolved()).toBe(0)
    for (const name of ['a', 'c']) {
      const here = encodeSignal({ type: 'here', instance: '0'.repeat(16), reply: false })
      puppet.events!.onMessage(identityOf(name).id, here)
    }
    expect([b.mesh.unresolved(), b.mesh.isAnswered()]).toEqual([2, false])
    room.world.run(6000)
    expect(b.mesh.unresolved()).toBe(0)
  })

  it('ignores an introduction for a former instance of this peer', () => {
    const room = new Room(25)
    const puppet = new PuppetRendezvous()
    const b = room.start('b', { rendezvous: [puppet] })
    room.world.run(10)
    const [a, instance] = [identityOf('a').id, '0'.repeat(16)]
    const intro = { type: 'intro', instance, session: 1, number: 0, payload: { type: 'offer', attempt: 99 } } as const
    puppet.events!.onMessage(a, encodeSignal({ ...intro, instanceFor: 'f'.repeat(16) }))
    room.world.run(100)
    expect(b.mesh.links()).toEqual([])
    const { message } = puppet.sent.find(({ to }) => to === '*')!
    const { i: own } = message as { i: string }
    puppet.events!.onMessage(a, encodeSignal({ ...intro, instanceFor: own }))
    room.world.run(100)
    expect(b.mesh.links()).toMatchObject([{ id: a, state: 'connecting' }])
    expect(b.mesh.isAnswered()).toBe(true)
    expect(puppet.sent.at(-1)).toMatchObject({ to: a, message: { t: 'intro', f: instance, s: 1, n: 0 } })
  })

  it('adopts a connection that the application made, with no rendezvous at all', () => {
    const room = new Room(20)
    const [a, b] = [room.start('a', { rendezvous: [] }), room.start('b', { rendezvous: [] })]
    const [one, other] = room.world.network.adoptablePair()
    a.mesh.adopt(b.id, one)
    b.mesh.adopt(a.id, other)
    expect(room.world.runUntil(() => room.allLinked([a, b]), 3000)).toBe(true)
    expect(() => a.mesh.adopt(b.id, 'no connection')).toThrow(expect.objectContaining({ code: 'VALIDATION' }))
    expect(ask(room, a, b)).toBe(true)
    expect(a.adoptionsFailed).toEqual([])
  })

  it('keeps the adoption in progress when another connection cannot be adopted', () => {
    const room = new Room(31)
    const [a, b] = [room.start('a', { rendezvous: [] }), room.start('b', { rendezvous: [] })]
    const [one, other] = room.world.network.adoptablePair()
    a.mesh.adopt(b.id, one)
    expect(() => a.mesh.adopt(b.id, 'no connection')).toThrow(expect.objectContaining({ code: 'VALIDATION' }))
    expect(a.mesh.links().map(({ state }) => state)).toEqual(['connecting'])
    b.mesh.adopt(a.id, other)
    expect(room.world.runUntil(() => room.allLinked([a, b]), 3000)).toBe(true)
  })

  it('uses the later of two connections adopted for one peer', () => {
    const room = new Room(32)
    const [a, b] = [room.start('a', { rendezvous: [] }), room.start('b', { rendezvous: [] })]
    const [former, formerEnd] = room.world.network.adoptablePair()
    const [later, laterEnd] = room.world.network.adoptablePair()
    a.mesh.adopt(b.id, former)
    a.mesh.adopt(b.id, later)
    b.mesh.adopt(a.id, formerEnd)
    room.world.run(3000)
    expect(room.allLinked([a, b])).toBe(false)
    b.mesh.adopt(a.id, laterEnd)
    expect(room.world.runUntil(() => room.allLinked([a, b]), 3000)).toBe(true)
  })

  it('reports an adopted connection without a link once: no answer, wrong secret', () => {
    const room = new Room(33)
    const [a, b] = [
      room.start('a', { rendezvous: [] }),
      room.start('b', { rendezvous: [], secret: 'hs1_zzzzzzzzzzzzzzzzzzzzzzzzzz' }),
    ]
    a.mesh.adopt(b.id, room.world.network.adoptablePair()[0])
    room.world.run(30_000)
    expect(a.adoptionsFailed.map(({ peer }) => peer)).toEqual([b.id])
    const [one, other] = room.world.network.adoptablePair()
    a.mesh.adopt(b.id, one)
    b.mesh.adopt(a.id, other)
    room.world.run(30_000)
    expect(a.adoptionsFailed.map(({ peer }) => peer)).toEqual([b.id, b.id])
    expect(b.adoptionsFailed.map(({ peer }) => peer)).toEqual([a.id])
    expect(a.mesh.links()).toEqual([])
  })

  it('does not report a replaced link over an adopted connection as failed', () => {
    let replaced = 0
    for (let seed = 40; seed < 60; seed++) {
      const room = new Room(seed)
      const [a, b] = [room.start('a'), room.start('b')]
      const [one, other] = room.world.network.adoptablePair()
      // Signalling finds a second way at the same time: the later link replaces the other.
      room.world.run(seed - 40)
      a.mesh.adopt(b.id, one)
      b.mesh.adopt(a.id, other)
      room.world.run(3000)
      expect(room.allLinked([a, b])).toBe(true)
      expect([a.adoptionsFailed, b.adoptionsFailed]).toEqual([[], []])
      if (a.links === 2) replaced++
    }
    expect(replaced).toBeGreaterThan(0)
  })
})

describe('hostile signaling', () => {
  it('bounds a flood of strangers, garbage and forged introductions, and links the real peers', () => {
    const room = new Room(21)
    const puppet = new PuppetRendezvous()
    const nodes = [room.start('a', { rendezvous: [room.world.process('a').rendezvous, puppet] }), room.start('b')]
    const random = room.world.random('flood')
    room.world.run(1)
    for (let round = 0; round < 200; round++) {
      for (let i = 0; i < 20; i++) {
        const id = peerId(Array.from({ length: 32 }, () => random.below(16).toString(16)).join(''))
        const instance = id.slice(0, 16)
        const session = 1 + random.below(100)
        const payload = { type: 'offer', attempt: random.below(50) }
        puppet.events!.onMessage(id, encodeSignal({ type: 'here', instance, reply: random.chance(0.5) }))
        puppet.events!.onMessage(
          id,
          encodeSignal({ type: 'intro', instance, instanceFor: undefined, session, number: 0, payload }),
        )
        puppet.events!.onMessage(id, { t: 'intro', v: 1, p: { deep: [payload] } })
      }
      room.world.run(10)
      expect(nodes[0]!.mesh.links().length).toBeLessThanOrEqual(128)
    }
    expect(room.world.runUntil(() => room.allLinked(nodes), 30_000)).toBe(true)
  })

  it('keeps the link of a peer whose signals are forged', () => {
    const room = new Room(22)
    const puppets = { a: new PuppetRendezvous(), b: new PuppetRendezvous() }
    const a = room.start('a', { rendezvous: [room.world.process('a').rendezvous, puppets.a] })
    const b = room.start('b', { rendezvous: [puppets.b, room.world.process('b').rendezvous] })
    room.world.runUntil(() => room.allLinked([a, b]), 5000)
    for (let i = 0; i < 250; i++) {
      if (i % 50 === 0) {
        const instance = i.toString(16).padStart(16, '0')
        puppets.a.events!.onMessage(b.id, encodeSignal({ type: 'here', instance, reply: false }))
        puppets.a.events!.onMessage(b.id, encodeSignal({ type: 'bye', instance: '1'.repeat(16) }))
      }
      room.world.run(20)
      // The puppet relays what the forged signals made the victim send.
      for (const { to, message } of puppets.a.sent.splice(0))
        if (to === b.id) puppets.b.events!.onMessage(a.id, message)
      for (const { to, message } of puppets.b.sent.splice(0))
        if (to === a.id) puppets.a.events!.onMessage(b.id, message)
    }
    room.world.run(20_000)
    expect([a.links, b.links, a.unlinked.length]).toEqual([1, 1, 0])
  })
})

describe('a forged signal that a peer has lost its link', () => {
  it('changes nothing while the link answers', () => {
    const room = new Room(26)
    const puppets = { a: new PuppetRendezvous(), b: new PuppetRendezvous() }
    const a = room.start('a', { rendezvous: [room.world.process('a').rendezvous, puppets.a] })
    const b = room.start('b', { rendezvous: [puppets.b, room.world.process('b').rendezvous] })
    expect(room.world.runUntil(() => room.allLinked([a, b]), 5000)).toBe(true)
    const { i: instance } = puppets.b.sent.find(({ to }) => to === '*')!.message as { i: string }
    const before = puppets.a.sent.filter(({ to }) => to === b.id).length
    for (let i = 0; i < 50; i++) {
      puppets.a.events!.onMessage(b.id, encodeSignal({ type: 'here', instance, reply: false, unlinked: true }))
      room.world.run(100)
    }
    expect(puppets.a.sent.filter(({ to }) => to === b.id).length).toBe(before)
    expect([a.links, b.links]).toEqual([1, 1])
  })
})

describe('load', () => {
  it('sends consensus messages past a large bulk message, and drains a full lane', () => {
    const room = new Room(23, { network: { bytesPerMs: 1000 } })
    const [a, b] = room.pair()
    const large = patterned(3_000_000)
    expect(a.mesh.send(b.id, 'bulk', large)).toBe('sent')
    room.world.run(10)
    expect(a.mesh.send(b.id, 'bulk', large)).toBe('full')
    expect(ask(room, a, b)).toBe(true)
    expect(b.received.length).toBe(1)
    expect(a.mesh.counters().bytesInFlight).toBeGreaterThan(2_000_000)
    expect(room.world.runUntil(() => a.drained.length > 0, 10_000)).toBe(true)
    expect(a.mesh.send(b.id, 'bulk', patterned(10))).toBe('sent')
    expect(room.world.runUntil(() => b.received.length === 3, 10_000)).toBe(true)
    expect(equalBytes(b.received[1]!.bytes, large)).toBe(true)
    room.world.run(1000)
    expect(a.mesh.counters().bytesInFlight).toBeLessThan(2000)
  })

  it('runs deterministically from a seed', () => {
    const hashes = [1, 2].map(() => {
      const room = new Room(24, { network: { rendezvousLossChance: 0.1, resetChance: 0.001 } })
      room.startAll('abcd')
      room.world.run(10_000)
      return room.world.hash
    })
    expect(hashes[0]).toBe(hashes[1])
  })
})
