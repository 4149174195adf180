/** REACH3: a signalling server that reads, changes, drops and replays what passes through it. */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { encodeText } from '../../../src/base/text.ts'
import { meetingsOn } from '../../../src/engine/mesh/meeting.ts'
import * as noise from '../../../src/engine/mesh/paths/noise.ts'
import type { Pipe, Rendezvous } from '../../../src/platform.ts'
import { secret } from '../../support/room-secret.ts'
import { advert, identityOf, patterned, Room } from '../../unit/network/mesh-kit.ts'
import { type PipeMessage, type Tap, tapped } from '../../unit/network/tapped-pipes.ts'
import { hosts } from '../hosts/simulated-host.ts'

const contains = (seen: readonly Uint8Array[], bytes: Uint8Array): boolean =>
  Buffer.concat(seen).includes(Buffer.from(bytes))

/** Each attack gets a message, and all that the server has seen before. */
const attacks: Readonly<
  Record<string, (message: PipeMessage, seen: readonly PipeMessage[], random: SeededRandom) => PipeMessage[]>
> = {
  changes: ({ lane, bytes }, _, random) => {
    const at = random.below(bytes.length)
    return [{ lane, bytes: bytes.map((byte, i) => (i === at ? byte ^ 0x10 : byte)) }]
  },
  drops: () => [],
  repeats: message => [message, message],
  replays: (message, seen, random) => [random.pick(seen), message],
  'moves to the other lane': ({ lane, bytes }) => [{ lane: lane === 'bulk' ? 'consensus' : 'bulk', bytes }],
}

describe.each(Object.entries(attacks))('a relay that %s messages', (name, attack) => {
  it('learns no key or value of a room, and changes no data', () => {
    const world = new World(name, { network: { relay: true } })
    const random = world.random('relay')
    const seen: PipeMessage[] = []
    let attacked = 0
    let chance = 0
    const tap: Tap = (message, pass) => {
      seen.push(message)
      if (!random.chance(chance)) return pass(message)
      attacked++
      for (const one of attack(message, seen, random)) pass(one)
    }
    const peers = hosts(world, 3)
    for (const host of peers) {
      world.network.blockDirect(host.name)
      expect(host.join({ rendezvous: [tapped(host.process.rendezvous, tap)] })).toBeUndefined()
    }
    chance = 0.03
    const rows = Array.from({ length: 30 }, (_, n) => [`private key ${n}`, `private value ${n}`] as const)
    const results = rows.map(([key, value], n) => [key, value, peers[n % 3]!.put(key, value)] as const)
    chance = 0
    world.run(12_000)
    expect(attacked).toBeGreaterThan(5)
    // A relay can keep a write from being made, but not undo or change one.
    const made = results.filter(([, , result]) => result === 'ok')
    expect(made.length).toBeGreaterThan(15)
    for (const host of peers) {
      for (const [key, value, result] of results)
        expect(result === 'ok' ? [value] : [value, undefined]).toContain(host.get(key))
      expect(host.told).toEqual([])
    }
    const all = seen.map(({ bytes }) => bytes)
    expect(contains(all, encodeText('private'))).toBe(false)
  })

  it('MOVE4 costs a link its pipe, and none of its messages', () => {
    const room = new Room(name, { network: { relay: true } })
    const random = room.world.random('relay')
    room.world.network.blockDirect('a')
    const seen: PipeMessage[] = []
    let isDue = false
    const tap: Tap = (message, pass) => {
      for (const one of isDue ? attack(message, seen, random) : [message]) pass(one)
      seen.push(message)
      isDue = false
    }
    const a = room.start('a', { rendezvous: [tapped(room.world.process('a').rendezvous, tap)] })
    const b = room.start('b')
    room.world.run(1000)
    const sent = Array.from({ length: 50 }, (_, n) => patterned(100, n))
    for (const [n, bytes] of sent.entries()) {
      isDue ||= n % 10 === 9
      a.mesh.send(b.id, 'consensus', bytes)
      room.world.run(100)
    }
    room.world.run(2000)
    expect(b.received.map(({ bytes }) => bytes)).toEqual(sent)
    expect([a.links, b.links]).toEqual([1, 1])
    expect(a.mesh.reach()[0]!.pipe!.attempts + b.mesh.reach()[0]!.pipe!.attempts).toBeGreaterThan(6)
  })
})

describe('a relay that makes a Noise session with each side', () => {
  function between(meet: (server: Rendezvous) => Rendezvous) {
    const room = new Room(1, { network: { relay: true } })
    room.world.network.blockDirect('a')
    const ids = encodeText(identityOf('a').id + identityOf('b').id)
    const options = { prologue: concatBytes(encodeText('harmonydb pipe v1\x01'), ids), psk: new Uint8Array(32) }
    const read: Uint8Array[] = []
    let first: { flow: object; invitation: noise.Invitation; initiation: noise.Initiation } | undefined
    let sessions: readonly [toA: noise.NoiseSession, toB: noise.NoiseSession] | undefined
    const counts = new Map<object, number>()
    const tap: Tap = ({ lane, bytes }, pass, flow) => {
      if (first === undefined) {
        const invitation = noise.respond(options, bytes.subarray(1))
        if (invitation === undefined) return pass({ lane, bytes })
        first = { flow, invitation, initiation: noise.initiate(options, patterned(32, 1), invitation.payload) }
        return pass({ lane, bytes: concatBytes(bytes.subarray(0, 1), first.initiation.message) })
      }
      if (sessions === undefined) {
        const { payload, session } = first.initiation.finish(bytes)!
        const answer = first.invitation.answer(patterned(32, 2), payload)!
        sessions = [answer.session, session]
        return pass({ lane, bytes: answer.message })
      }
      const [from, to] = flow === first.flow ? sessions : [sessions[1], sessions[0]]
      const nonce = counts.get(flow) ?? 0
      counts.set(flow, nonce + 2)
      const plain = noise.decrypt(from.receiveKey, nonce, bytes)!
      read.push(plain)
      pass({ lane, bytes: noise.encrypt(to.sendKey, nonce, plain) })
    }
    const a = room.start('a', { rendezvous: [meet(tapped(room.world.process('a').rendezvous, tap))] })
    const b = room.start('b', { rendezvous: [meet(room.world.process('b').rendezvous)] })
    room.world.run(5000)
    return { a, b, read }
  }

  it("is found out by the room's handshake, before any word about the room", () => {
    const { a, b, read } = between(server => server)
    expect([a, b].map(({ links, refused }) => [links, refused[0]?.error.code])).toEqual([
      [0, 'UNAUTHORIZED'],
      [0, 'UNAUTHORIZED'],
    ])
    expect(contains(read, identityOf('b').publicKey)).toBe(true)
    expect(contains(read, Buffer.from(advert.cluster, 'hex'))).toBe(false)
  })

  it('cannot begin to under the second name of a room', () => {
    const { a, read } = between(server => meetingsOn(server, { room: 'room', secret })[0]!)
    expect([a.links, read]).toEqual([1, []])
  })
})

it('a relay that replays a whole pipe gets no link, and does not disturb the one that is there', () => {
  const room = new Room(2, { network: { relay: true } })
  const { world } = room
  world.network.blockDirect('a')
  const flows = new Map<object, PipeMessage[]>()
  const tap: Tap = (message, pass, flow) => {
    flows.set(flow, [...(flows.get(flow) ?? []), message])
    pass(message)
  }
  const a = room.start('a', { rendezvous: [tapped(world.process('a').rendezvous, tap)] })
  const b = room.start('b')
  world.run(500)
  a.mesh.send(b.id, 'consensus', patterned(50))
  world.run(500)
  const events = { onMessage() {}, onState() {}, onPipe() {} }
  const session = world.process('relay').rendezvous.connect('room', a.id, events)
  world.run(100)
  const pipe: Pipe = session.relay!.open(b.id)!
  const answers: string[] = []
  pipe.listen({ onMessage: () => answers.push('message'), onDrain() {}, onClose: () => answers.push('close') })
  for (const { lane, bytes } of [...flows.values()][0]!) pipe.send(lane, bytes)
  world.run(3000)
  expect(answers.at(-1)).toBe('close')
  expect([b.links, b.unlinked, b.received.length]).toEqual([1, [], 1])
})
