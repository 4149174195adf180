/** What strangers can do who know the name of a room, and speak there for its members. */
import { expect, it } from 'vitest'
import { LinkAttempt } from '../../../src/engine/mesh/attempt.ts'
import { encodeSignal } from '../../../src/engine/mesh/introduction.ts'
import type { Introduction, Platform, Rendezvous } from '../../../src/platform.ts'
import { identityOf, type Node, PuppetRendezvous, Room } from './mesh-kit.ts'

const offer = { type: 'offer', attempt: 99 }
const here = (instance: number) =>
  encodeSignal({ type: 'here', instance: instance.toString(16).padStart(16, '0'), reply: false })

/** Counts the connections that a peer begins. */
function counting(platform: Platform): { readonly platform: Platform; readonly count: () => number } {
  const { transport } = platform
  let begun = 0
  const connect: typeof transport.connect = (...given) => {
    begun++
    return transport.connect(...given)
  }
  const counted = {
    connect,
    adopt: transport.adopt.bind(transport),
    assertAdoptable() {},
    close: () => transport.close(),
  }
  return { platform: { ...platform, transport: counted }, count: () => begun }
}

it('a forged introduction with a high number does not keep two members apart', () => {
  const room = new Room(1)
  const puppets = { a: new PuppetRendezvous(), b: new PuppetRendezvous() }
  const nodes = [room.start('a', { rendezvous: [puppets.a] }), room.start('b', { rendezvous: [puppets.b] })] as const
  const [a, b] = nodes
  room.world.run(10)
  const { i: instance } = puppets.a.sent[0]!.message as { i: string }
  const forged = { type: 'intro', instance, instanceFor: undefined, session: 0xffff_ffff, number: 0 } as const
  puppets.b.events!.onMessage(a.id, encodeSignal({ ...forged, payload: offer }))
  room.world.run(11_000)
  for (let i = 0; i < 2000 && !room.allLinked(nodes); i++) {
    room.world.run(10)
    for (const { message } of puppets.a.sent.splice(0)) puppets.b.events!.onMessage(a.id, message)
    for (const { message } of puppets.b.sent.splice(0)) puppets.a.events!.onMessage(b.id, message)
  }
  expect(room.allLinked(nodes)).toBe(true)
})

it.each(['a', 'c'])('thousands of signals make a peer begin few connections (%s)', name => {
  const room = new Room(2)
  const puppet = new PuppetRendezvous()
  const { platform, count } = counting(room.world.process('b').platform)
  room.start('b', { rendezvous: [puppet], platform })
  room.world.run(10)
  for (let session = 1; session <= 1000; session++) {
    const intro = { type: 'intro', instance: '0'.repeat(16), instanceFor: undefined, session, number: 0 } as const
    puppet.events!.onMessage(
      identityOf(name).id,
      name === 'a' ? encodeSignal({ ...intro, payload: offer }) : here(session),
    )
  }
  expect(count()).toBeGreaterThan(0)
  expect(count()).toBeLessThanOrEqual(256)
})

it('introductions that arrive too early are kept up to a limit', () => {
  const got: Introduction[] = []
  const connection = { introduce: (message: Introduction) => got.push(message), close() {} }
  const transport = { connect: () => connection, adopt: () => connection, assertAdoptable() {}, close() {} }
  const events = { send() {}, onOpen() {}, onFailed() {} }
  const attempt = new LinkAttempt({
    kind: 'direct',
    session: 1,
    initiator: false,
    startedMs: 0,
    way: undefined,
    ...events,
  })
  attempt.connect(transport, identityOf('a').id)
  for (let number = 1; number < 256; number++) attempt.introduce(number, { text: 'x'.repeat(10_000) })
  attempt.introduce(0, {})
  expect(got.length).toBe(7)
})

/** Members meet in a place of their own, too. */
function publicRoom(seed: number) {
  const room = new Room(seed)
  const puppets = new Map<string, PuppetRendezvous>()
  const start = (name: string): Node => {
    const puppet = new PuppetRendezvous()
    puppets.set(name, puppet)
    const open: Rendezvous = { isPublic: true, connect: (...given) => puppet.connect(...given) }
    return room.start(name, { rendezvous: [open, room.world.process(name).rendezvous] })
  }
  return {
    room,
    start,
    said: (to: string, from: string, message: unknown) => {
      puppets.get(to)!.events!.onMessage(from, message)
    },
  }
}

it('members link while strangers speak in their names without a pause', () => {
  const { room, start, said } = publicRoom(3)
  const nodes = [start('a'), start('b')]
  room.world.run(1)
  let linkedMs = 0
  for (let instance = 1; instance < 20_000 && linkedMs === 0; instance++) {
    said('a', identityOf('b').id, here(instance))
    said('b', identityOf('a').id, here(instance))
    if (instance % 10 > 0) continue
    room.world.run(5)
    if (room.allLinked(nodes)) linkedMs = instance / 2
  }
  expect(linkedMs).toBeGreaterThan(0)
  expect(linkedMs).toBeLessThan(3000)
})

it('members link although strangers take all places in the table and all attempts', () => {
  const { room, start, said } = publicRoom(4)
  const nodes = [start('a')]
  room.world.run(10)
  let strangers = 0
  const flood = (): void => {
    for (let i = 0; i < 200; i++) said('a', `f${(++strangers).toString(16).padStart(31, '0')}`, here(1))
  }
  flood()
  nodes.push(start('b'))
  for (let i = 0; i < 300 && !room.allLinked(nodes); i++) {
    flood()
    room.world.run(10)
  }
  expect(room.allLinked(nodes)).toBe(true)
})

it('a peer that meets members takes no refusal of a stranger for one of the room', () => {
  const room = new Room(5)
  const places = (name: string) => {
    const { rendezvous } = room.world.process(name)
    const secret: Rendezvous = { connect: (_, self, events) => rendezvous.connect('secret', self, events) }
    const open: Rendezvous = { isPublic: true, connect: (...given) => rendezvous.connect(...given) }
    return [open, secret]
  }
  const stranger = room.start('b', { secret: 'hs1_zzzzzzzzzzzzzzzzzzzzzzzzzz', rendezvous: places('b').slice(0, 1) })
  const members = ['a', 'c'].map(name => room.start(name, { rendezvous: places(name) }))
  room.world.run(5000)
  expect(room.allLinked(members)).toBe(true)
  for (const { refused } of members) expect(refused).toMatchObject([{ peer: stranger.id, isStranger: true }])
  expect(stranger.refused.map(({ isStranger }) => isStranger)).toEqual([false, false])
})

it('REACH1 a stranger is not heard as a member', () => {
  const { room, start, said } = publicRoom(6)
  const { mesh } = start('a')
  room.world.run(10)
  said('a', identityOf('b').id, here(1))
  expect(mesh.unresolved()).toBe(1)
  expect(mesh.heard()).toEqual([])
})

it('REACH1 an announcement without a status is that of a member, until a minute of silence', () => {
  const room = new Room(7)
  const puppet = new PuppetRendezvous()
  const { mesh } = room.start('a', { rendezvous: [puppet] })
  room.world.run(10)
  puppet.events!.onMessage(identityOf('b').id, here(1))
  room.world.run(30_000)
  puppet.events!.onState('down', 'the server is away')
  room.world.run(120_000)
  puppet.events!.onState('open', 'the server is back')
  room.world.run(29_000)
  expect(mesh.heard()).toMatchObject([{ status: 'member', failure: 'timed out' }])
  room.world.run(2000)
  expect(mesh.heard()).toEqual([])
})

it('REACH1 a peer with another secret is not heard after its handshake', () => {
  const room = new Room(8)
  const nodes = [room.start('a'), room.start('b', { secret: 'hs1_zzzzzzzzzzzzzzzzzzzzzzzzzz' })]
  room.world.run(5000)
  expect(nodes.map(({ refused, mesh }) => [refused.length, mesh.heard()])).toEqual([
    [1, []],
    [1, []],
  ])
})
