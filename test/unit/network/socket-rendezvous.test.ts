/** How the client of a signalling server tests its connection and replaces it, in virtual time. */
import { expect, it } from 'vitest'
import { decodePipeFrame, encodePipeFrame, type PipeFrame } from '../../../platform/network/pipe-wire.ts'
import { closeCodes } from '../../../platform/network/signal-wire.ts'
import { createSocketRendezvous, type SocketLike } from '../../../platform/network/socket-rendezvous.ts'
import { peerId } from '../../../src/base/ids.ts'
import { buildLevel, oldestLevel } from '../../../src/base/levels.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { virtualClock } from '../virtual-clock.ts'

const ticket = '1'.repeat(32)
const other = peerId('b'.repeat(32))

class FakeSocket implements SocketLike {
  readyState = 1
  bufferedAmount = 0
  onopen: SocketLike['onopen'] = null
  onmessage: SocketLike['onmessage'] = null
  onclose: SocketLike['onclose'] = null
  onerror: SocketLike['onerror'] = null
  readonly sent: (string | undefined)[] = []
  url = ''

  send(frame: string | Uint8Array): void {
    this.sent.push(typeof frame === 'string' ? 'signal' : decodePipeFrame(frame)?.type)
  }

  close(): void {
    this.readyState = 3
  }

  open(offers = true, level = buildLevel): void {
    this.onopen?.(undefined as never)
    if (offers)
      this.receive({
        type: 'offer',
        level,
        relays: true,
        hasWitness: false,
        windowBytes: 1e6,
        ticket,
        ownPeer: undefined,
      })
  }

  receive(frame: PipeFrame | string): void {
    this.onmessage?.({ data: typeof frame === 'string' ? frame : encodePipeFrame(frame).buffer } as never)
  }

  end(code?: number, reason?: string): void {
    this.onclose?.({ code, reason } as never)
  }
}

function client({ offers = true, url = 'ws://server.test' } = {}) {
  const clock = virtualClock()
  const sockets: FakeSocket[] = []
  const told: string[] = []
  const witnesses: unknown[] = []
  const network = { offline: false, watchers: new Set<() => void>() }
  const session = createSocketRendezvous({
    url,
    clock,
    random: seededRandom('sockets'),
    network: {
      isOffline: () => network.offline,
      watch(onChange) {
        network.watchers.add(onChange)
        return () => network.watchers.delete(onChange)
      },
    },
    openSocket: address => sockets[sockets.push(Object.assign(new FakeSocket(), { url: address })) - 1]!,
  }).connect('r', peerId('a'.repeat(32)), {
    onMessage() {},
    onPipe() {},
    onWitness: (_url, offer) => witnesses.push(offer),
    onState: (state, reason, server) =>
      told.push(`${server?.isDeviceOffline ? 'offline' : state}: ${reason.replace(/ \(.*/, '')}`),
  })
  clock.pass(1)
  sockets[0]!.open(offers)
  const pipe = session.relay?.open(other)
  pipe?.listen({ onMessage() {}, onDrain() {}, onClose: () => told.push('pipe ended') })
  told.length = 0
  sockets[0]!.sent.length = 0
  const change = (): void => {
    for (const onChange of network.watchers) onChange()
  }
  return { clock, sockets, told, witnesses, session, network, change, pipe, probe: session.probe! }
}

it('OFFER1: a connection reports once that it has no witness', () => {
  const { sockets, witnesses } = client()
  for (let i = 0; i < 2; i++) {
    sockets[0]!.receive('{}')
    sockets[0]!.open()
  }
  expect(witnesses).toEqual([undefined])
})

it('a full room is reported once, also after an outage, and is never open', () => {
  const { clock, sockets, told } = client()
  sockets[0]!.end()
  for (let tries = 1; tries <= 4; tries++) {
    while (sockets.length === tries) clock.pass(50)
    sockets[tries]!.open(false)
    sockets[tries]!.end(closeCodes.roomFull)
  }
  expect(told.filter(text => text !== 'pipe ended')).toEqual([
    'down: the connection to the server was lost',
    'down: the room is full',
  ])
})

it.each<[string, (socket: FakeSocket) => void]>([
  ['stays silent', () => {}],
  ['begins with a signal', socket => socket.receive('{}')],
  ['offers too low a level', socket => socket.open(true, oldestLevel - 1)],
])('LEVEL9: a server that %s is down, until it is updated', (_, answer) => {
  const { clock, sockets, told, witnesses } = client({ offers: false })
  answer(sockets[0]!)
  while (sockets.length === 1) clock.pass(50)
  expect(told).toEqual([expect.stringMatching(/^down: .*older than.*update the server$/)])
  expect([sockets[0]!.readyState, sockets[0]!.sent, witnesses]).toEqual([3, [], []])
  sockets[1]!.open(true, oldestLevel)
  expect(told.slice(1)).toEqual(['open: connected'])
})

it('LEVEL9: a client tells its level, and reports a refusal of it also after an outage', () => {
  const { clock, sockets, told } = client()
  expect(sockets[0]!.url).toContain(`&v=2&level=${buildLevel}`)
  sockets[0]!.end()
  while (sockets.length === 1) clock.pass(50)
  sockets[1]!.open(false)
  sockets[1]!.end(closeCodes.outdated, 'update this client')
  expect(told.at(-1)).toBe('down: update this client')
})

it('a probe is one ping, however often it is asked for, and its answer ends it', () => {
  const { clock, sockets, told, probe } = client()
  for (let i = 0; i < 5; i++) probe()
  expect(sockets[0]!.sent).toEqual(['ping'])
  sockets[0]!.receive({ type: 'pong' })
  clock.pass(30_000)
  expect([sockets.length, told]).toEqual([1, []])
})

it.each(['probe', 'change'] as const)('PIPE4: two seconds after a %s, a new socket replaces a silent one', cause => {
  const all = client()
  const { clock, sockets, told } = all
  all[cause]()
  clock.pass(1_990)
  expect(sockets).toHaveLength(1)
  clock.pass(20)
  expect(sockets[1]!.url).toContain(`&replaces=${ticket}`)
  sockets[1]!.open()
  clock.pass(1)
  expect(told).toEqual(['down: the connection to the server went silent', 'open: connected', 'pipe ended'])
  expect(sockets.map(({ readyState }) => readyState)).toEqual([3, 1])
})

it('a device that was offline for a moment does not wait for the ping that it sent then', () => {
  const { clock, sockets, change } = client()
  change()
  clock.pass(300)
  change()
  expect(sockets.map(({ readyState }) => readyState)).toEqual([1, 1])
})

it('a late answer keeps the old socket and its pipes', () => {
  const { clock, sockets, told, probe } = client()
  probe()
  clock.pass(3_000)
  sockets[0]!.receive({ type: 'pong' })
  clock.pass(30_000)
  expect([told, sockets.map(({ readyState }) => readyState)]).toEqual([[], [1, 3]])
})

it('frames in front of the answer prolong the test, and do not end it', () => {
  const { clock, sockets, probe } = client()
  probe()
  for (let i = 0; i < 5; i++) {
    clock.pass(1_500)
    sockets[0]!.receive('{}')
  }
  expect(sockets).toHaveLength(1)
  clock.pass(2_100)
  expect(sockets).toHaveLength(2)
})

it('the new socket goes on when the old one ends first', () => {
  const { clock, sockets, told, probe } = client()
  probe()
  clock.pass(2_100)
  sockets[0]!.end()
  sockets[1]!.open()
  clock.pass(30_000)
  expect([sockets.length, told]).toEqual([
    2,
    ['down: the connection to the server was lost', 'open: connected', 'pipe ended'],
  ])
})

it('says that the server does not answer if neither socket does', () => {
  const { clock, told, probe, session } = client()
  probe()
  clock.pass(12_010)
  expect(told).toEqual(['down: the server does not answer', 'pipe ended'])
  expect(session.relay?.mediumTo(other)).toBeUndefined()
})

it('says that the device is offline, and connects at once when it is back', () => {
  const { clock, sockets, told, network, change, session } = client()
  sockets[0]!.end()
  network.offline = true
  clock.pass(100_000)
  expect(told).toEqual(['down: the connection to the server was lost', 'pipe ended', 'offline: this device is offline'])
  const before = sockets.length
  network.offline = false
  change()
  expect(sockets).toHaveLength(before + 1)
  expect(sockets.filter(({ readyState }) => readyState === 1)).toHaveLength(1)
  session.close()
  expect(network.watchers.size).toBe(0)
})

it('does not blame the network for a server on this device', () => {
  const { sockets, told, network } = client({ url: 'ws://127.0.0.1:8787' })
  network.offline = true
  sockets[0]!.end()
  expect(told).toEqual(['down: the connection to the server was lost'])
})

it('probes make a waiting client retry, at most every two seconds', () => {
  const { clock, sockets, probe } = client()
  const refuse = (ms: number, each: () => void): number => {
    const before = sockets.length
    for (let passed = 0; passed < ms; passed += 100) {
      sockets.at(-1)!.end()
      each()
      clock.pass(100)
    }
    return sockets.length - before
  }
  refuse(60_000, () => {})
  expect(refuse(20_000, probe)).toBe(10)
})

it('signals are sent while a pipe fills the socket', () => {
  const { sockets, session, pipe } = client()
  for (const lane of ['bulk', 'consensus'] as const)
    for (let i = 0; i < 8; i++) pipe!.send(lane, new Uint8Array(16_384))
  sockets[0]!.bufferedAmount = 16 * 16_400
  session.send('*', 1)
  expect(sockets[0]!.sent.at(-1)).toBe('signal')
})
