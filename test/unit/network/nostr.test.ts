/** Peers that meet at Nostr relays, in virtual time. */
import { describe, expect, it } from 'vitest'
import { RelaySession } from '../../../platform/network/nostr/relay-session.ts'
import type { SocketLike } from '../../../platform/network/socket-rendezvous.ts'
import { nostrRelayAt } from '../../../src/engine/mesh/nostr-meeting.ts'
import { coreJoin } from '../../../src/kv/ports/join-options.ts'
import type { Rendezvous } from '../../../src/platform.ts'
import { Relay } from '../../support/nostr-relay.ts'
import { secret } from '../../support/room-secret.ts'
import { identityOf, Room } from './mesh-kit.ts'

const otherSecret = 'hs1_anotheranotheranotheranother'

class RelayedRoom extends Room {
  readonly relays = [new Relay(), new Relay()] as const
  /** The sockets that were opened before this time carry nothing. */
  deadBeforeMs = 0
  sockets = 0

  rendezvous(name: string, at: number, roomSecret = secret): Rendezvous {
    const { clock, random } = this.world.process(name).platform
    const relay = nostrRelayAt(`nostr+ws://relay${at}`, { room: 'room', secret: roomSecret })!
    const openSocket = (): SocketLike => this.socketTo(this.relays[at]!, run => clock.after(20, run))
    return {
      isSparing: true,
      connect: (_, self, events) => new RelaySession({ clock, random, openSocket }, relay, self, events),
    }
  }

  enter(name: string, relays = [0, 1]) {
    return this.start(name, { rendezvous: relays.map(at => this.rendezvous(name, at)) })
  }

  /** A session without a mesh. */
  listen(name: string, roomSecret = secret) {
    const heard: unknown[] = []
    const states: string[] = []
    const session = this.rendezvous(name, 0, roomSecret).connect('room', identityOf(name).id, {
      onMessage: (_from, message) => void heard.push(message),
      onState: (state, reason) => void states.push(`${state}: ${reason}`),
    })
    return { session, heard, states }
  }

  get events(): number {
    return this.relays[0].accepted.length + this.relays[1].accepted.length
  }

  links(names: string, withinMs: number): boolean {
    return this.world.runUntil(() => this.allLinked([...names].map(name => this.nodes.get(name)!)), withinMs)
  }

  private socketTo(relay: Relay, later: (run: () => void) => void): SocketLike {
    const openedMs = this.world.nowMs
    // Simulated timers may overtake each other, and the messages of a socket do not.
    const queue: (() => void)[] = []
    const carry = (run: () => void): void => {
      queue.push(run)
      later(() => openedMs >= this.deadBeforeMs && queue.shift()!())
    }
    const client = { send: (data: string) => carry(() => socket.onmessage?.({ data } as never)) }
    const socket: SocketLike = {
      ...{ readyState: 1, bufferedAmount: 0, onopen: null, onmessage: null, onclose: null, onerror: null },
      send: text => carry(() => relay.receive(client, text as string)),
      close: () => carry(() => relay.forget(client)),
    }
    this.sockets++
    carry(() => socket.onopen?.(undefined as never))
    return socket
  }
}

describe('a room at Nostr relays', () => {
  it('falls silent once linked, and is still found by a newcomer and by a peer that has restarted', () => {
    const room = new RelayedRoom(1)
    const expectSilence = (): void => {
      room.world.run(2000)
      const { events } = room
      room.world.run(200_000)
      expect(room.events).toBe(events)
    }
    for (const name of 'bc') room.enter(name)
    expect(room.links('bc', 2000)).toBe(true)
    expectSilence()
    // One dials the silent peers, and the other is dialled by them.
    for (const name of 'ad') room.enter(name)
    expect(room.links('abcd', 2000)).toBe(true)
    expectSilence()
    room.world.process('b').crash()
    room.world.process('b').restart()
    room.enter('b')
    expect(room.world.runUntil(() => room.nodes.get('b')!.linked.size === 3, 3000)).toBe(true)
    expectSilence()
    expect(room.relays.flatMap(({ invalid }) => invalid)).toEqual([])
  })

  it('heals a partition in which each side has kept a link', () => {
    const room = new RelayedRoom(2)
    for (const name of 'abcd') room.enter(name, [0])
    expect(room.links('abcd', 3000)).toBe(true)
    room.world.run(70_000)
    room.world.network.partition(['a', 'b'], ['c', 'd'])
    room.world.run(150_000)
    expect(room.nodes.get('a')!.linked.size).toBe(1)
    room.world.network.heal()
    expect(room.links('abcd', 60_000)).toBe(true)
  })

  it('NOSTR2: links through the one relay that both peers can use', () => {
    const room = new RelayedRoom(3)
    room.relays[0].refusal = 'blocked: pay first'
    for (const name of 'ab') room.enter(name)
    room.enter('c', [1])
    expect(room.links('abc', 3000)).toBe(true)
  })

  it.each([
    ['accepts events', {}, ['clear']],
    ['passes them on without an OK', { isTerse: true }, ['clear']],
    ['refuses them', { refusal: 'rate-limited: slow down' }, ['no-server']],
    ['refuses each time that is tried', { isTimely: () => false }, ['no-server']],
  ])('NOSTR6: the lookout of a lone peer whose relay %s', (_, habits, expected) => {
    const room = new RelayedRoom(13)
    Object.assign(room.relays[0], habits)
    const { mesh } = room.enter('a', [0])
    const lookouts = new Set()
    room.world.run(200)
    for (let step = 0; step < 60; step++) {
      room.world.run(50)
      lookouts.add(mesh.lookout?.())
    }
    expect([...lookouts]).toEqual(expected)
  })

  it("NOSTR6: a relay's latest answer counts, and one relay that accepts is enough", () => {
    const room = new RelayedRoom(14)
    const nodes = [
      room.enter('a', [0]),
      room.start('b', { rendezvous: [0, 1].map(at => room.rendezvous('b', at, otherSecret)) }),
    ]
    const lookouts = [undefined, 'blocked: no', undefined].map(refusal => {
      room.relays[0].refusal = refusal
      room.world.run(60_000)
      return nodes.map(({ mesh }) => mesh.lookout?.()).join()
    })
    expect(lookouts).toEqual(['clear,clear', 'no-server,clear', 'clear,clear'])
  })
})

describe('a session at a relay', () => {
  const pair = (room: RelayedRoom) => {
    const both = [room.listen('a'), room.listen('b')] as const
    room.world.run(3000)
    return both
  }

  it('NOSTR3: delivers a burst in order in few events, and its last word', () => {
    const room = new RelayedRoom(4)
    const [a, b] = pair(room)
    const c = room.listen('c')
    room.world.run(100)
    const burst = Array.from({ length: 30 }, (_, n) => ({ n, text: 'é'.repeat(1000) }))
    for (const signal of burst) a.session.send(identityOf('b').id, signal)
    a.session.send('*', 'bye')
    a.session.close()
    room.world.run(1000)
    expect([a.heard, b.heard, c.heard]).toEqual([[], [...burst, 'bye'], ['bye']])
    expect(room.events).toBeLessThan(6)
    expect(Math.max(...room.relays[0].accepted.map(event => JSON.stringify(event).length))).toBeLessThan(65_536)
  })

  it('shows a relay neither peers nor signals, and meets nobody with another secret', () => {
    const room = new RelayedRoom(5)
    const other = room.listen('c', otherSecret)
    const [a, b] = pair(room)
    for (const { session } of [a, other]) session.send('*', 'candidate 192.0.2.1')
    room.world.run(1000)
    expect([b.heard.length, other.heard.length]).toEqual([1, 0])
    const { accepted } = room.relays[0]
    expect(new Set(accepted.map(({ tags }) => tags.join())).size).toBe(2)
    const seen = accepted.map(event => JSON.stringify(event) + Buffer.from(event.content, 'base64').toString('latin1'))
    for (const word of ['candidate', identityOf('a').id, secret]) expect(seen.join()).not.toContain(word)
  })

  it('ignores repeated, changed and malformed messages', () => {
    const room = new RelayedRoom(6)
    const [a, b] = pair(room)
    a.session.send('*', 'once')
    room.world.run(1000)
    const [relay] = room.relays
    const event = relay.accepted[0]!
    const contents = [
      event.content,
      `${event.content[0] === 'A' ? 'B' : 'A'}${event.content.slice(1)}`,
      '',
      'AAAA',
      '%',
      7,
    ]
    for (const odd of [null, 1, ...contents.map(content => ({ ...event, content }))])
      relay.tell(name => JSON.stringify(['EVENT', name, odd]))
    for (const text of ['', '{', '{}', 'null', '[]', '["NOTICE","hello"]', '["OK"]', '["CLOSED","other"]'])
      relay.tell(() => text)
    a.session.send('*', 'again')
    room.world.run(1000)
    expect([b.heard, b.states.length]).toEqual([['once', 'again'], 1])
  })

  it('NOSTR1: ignores what the relay has kept, also when it renews the subscription', () => {
    const room = new RelayedRoom(7)
    room.relays[0].keeps = true
    pair(room)[0].session.send('*', 'old')
    room.world.run(1000)
    const late = room.listen('c')
    room.world.run(120_000)
    expect(late.heard).toEqual([])
  })

  it('NOSTR1: asks for no stored signal, which a slow relay would deliver like a new one', () => {
    const room = new RelayedRoom(15)
    pair(room)[0].session.send('*', 'old')
    room.world.run(1000)
    expect([room.events, room.relays[0].requested]).toEqual([1, []])
  })

  it('NOSTR1: during a test, hears new events, and no stored one that it has never seen', () => {
    const room = new RelayedRoom(16)
    const a = room.listen('a')
    room.world.run(1000)
    a.session.send('*', 'old')
    room.world.run(1000)
    const b = room.listen('b')
    room.world.run(1000)
    Object.assign(room.relays[0], { keeps: true, confirms: false })
    b.session.probe?.()
    room.world.run(1000)
    a.session.send('*', 'new')
    room.world.run(1000)
    expect(b.heard).toEqual(['new'])
  })

  it('works with a relay that confirms no subscription', () => {
    const room = new RelayedRoom(8)
    room.relays[0].confirms = false
    const [a, b] = pair(room)
    room.world.run(120_000)
    a.session.send('*', 'hello')
    room.world.run(1000)
    expect([b.heard, room.sockets]).toEqual([['hello'], 2])
  })

  it.each([
    ['first', true],
    ['last', true],
    ['ignored', true],
    ['refused', true],
    ['last', false],
    ['ignored', false],
    ['refused', false],
  ] as const)('NOSTR7: works with a relay that takes one filter (%s, confirms: %s)', (severalFilters, confirms) => {
    const room = new RelayedRoom(17)
    Object.assign(room.relays[0], { severalFilters, confirms })
    const [a, b] = pair(room)
    for (const pauseMs of [0, 120_000]) {
      room.world.run(pauseMs)
      a.session.send('*', pauseMs)
      room.world.run(1000)
    }
    expect([b.heard, room.sockets, room.relays[0].filters]).toEqual([[0, 120_000], 2, 2])
  })

  it('NOSTR7: tests the connection to a relay that takes one filter, and confirms that late', () => {
    const room = new RelayedRoom(18)
    const [relay] = room.relays
    Object.assign(relay, { severalFilters: 'ignored', confirms: false })
    const [, b] = pair(room)
    relay.tell(name => JSON.stringify(['EOSE', name]))
    room.world.run(1000)
    room.deadBeforeMs = room.world.nowMs
    room.world.run(60_000)
    expect(b.states[1]).toBe('down: the relay does not answer (nostr+ws://relay0)')
  })

  it('NOSTR7: reports a relay that ends the first subscription during the trial, and subscribes again', () => {
    const room = new RelayedRoom(19)
    const [relay] = room.relays
    relay.confirms = false
    const [, b] = pair(room)
    relay.tell(name => JSON.stringify(['CLOSED', name, 'error: busy']))
    room.world.run(10_000)
    expect(b.states.map(state => state.replace(' (nostr+ws://relay0)', ''))).toEqual([
      'open: connected',
      'down: the relay has ended the subscription: error: busy',
      'open: connected',
    ])
  })

  it('NOSTR7: ignores a late refusal of the trial, also during a test', () => {
    const room = new RelayedRoom(20)
    const [relay] = room.relays
    relay.confirms = false
    const [, b] = pair(room)
    relay.tell(name => (name === 'room1' ? JSON.stringify(['EOSE', name]) : undefined))
    room.world.run(1000)
    b.session.probe?.()
    relay.tell(() => JSON.stringify(['CLOSED', 'room2', 'error: too many filters']))
    room.world.run(1000)
    expect(b.states).toHaveLength(1)
  })

  it.each([false, true])('NOSTR4: replaces a socket that has died without a word (needsLimit: %s)', needsLimit => {
    const room = new RelayedRoom(9)
    room.relays[0].needsLimit = needsLimit
    const [a, b] = pair(room)
    room.deadBeforeMs = room.world.nowMs
    room.world.run(60_000)
    a.session.send('*', 'hello')
    room.world.run(1000)
    expect(b.heard).toEqual(['hello'])
    expect(b.states[1]).toBe('down: the relay does not answer (nostr+ws://relay0)')
  })

  it('NOSTR4: keeps one socket and one subscription at a relay that ignores a repeated one', () => {
    const room = new RelayedRoom(11)
    room.relays[0].ignoresRepeats = true
    pair(room)
    room.world.run(170_000)
    expect([room.sockets, room.relays[0].filters]).toEqual([2, 2])
  })

  it.each([90, 1200, 3600, -1000, -3600, 1e6])('NOSTR5: meets a relay whose clock is %i s ahead', aheadS => {
    const room = new RelayedRoom(12)
    const [a, b] = pair(room)
    const nowS = room.world.process('a').platform.clock.wall() / 1000 + aheadS
    room.relays[0].isTimely = at => at > nowS - 60 && at < nowS + 900
    for (const signal of [1, 2, 3]) a.session.send('*', signal)
    room.world.run(5000)
    if (aheadS === 1e6) expect(a.states[1]).toContain("this device's clock")
    else expect([b.heard, a.states.length]).toEqual([[1, 2, 3], 1])
  })

  it("reports a relay's own failure as such, at its first refusal", () => {
    const room = new RelayedRoom(10)
    room.relays[0].refusal = 'error: could not connect to the database'
    const { session, states } = room.listen('a')
    room.world.run(1000)
    session.send('*', 'hello')
    room.world.run(200)
    expect(states[1]).toContain('down: the relay has failed: error: could not connect to the database')
    expect(states[1]).not.toContain('clock')
  })

  it('names a refusal, and asks such a relay ever more rarely', () => {
    const room = new RelayedRoom(10)
    room.relays[0].refusal = 'rate-limited: slow down'
    const { session, states } = room.listen('a')
    for (let seconds = 0; seconds < 120; seconds++) {
      session.send('*', 'hello')
      room.world.run(1000)
    }
    expect(states[1]).toContain('down: the relay has refused a message: rate-limited: slow down')
    expect(room.sockets).toBeLessThan(12)
  })
})

describe('the option signaling', () => {
  const addressesOf = (signaling: unknown) => coreJoin({ room: 'r', secret, signaling: signaling as string }).signaling

  it('names relays in two forms', () => {
    expect(addressesOf({ nostr: ['wss://a.example', 'ws://b.example:7/x'] })).toEqual([
      'nostr+wss://a.example',
      'nostr+ws://b.example:7/x',
    ])
    expect(addressesOf([' Nostr+wss://a.example ', 'wss://own.example'])).toEqual([
      'nostr+wss://a.example',
      'wss://own.example',
    ])
  })

  it.each([
    { nostr: [] },
    { nostr: [1] },
    { nostr: 'a.example' },
    { nostr: 'wss://a.example', more: 1 },
    'nostr+https://a.example',
    'nostr+',
  ])('refuses %j', signaling =>
    expect(() => addressesOf(signaling)).toThrow(expect.objectContaining({ code: 'VALIDATION' })),
  )
})
