/** Multiplexed connections between hosts: strangers, changed and malformed bytes, and limits. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { clusterId, peerId } from '../../../src/base/ids.ts'
import type { CellSocket, SocketEvents } from '../../../src/hosting/host/cell/mux-connection.ts'
import { MuxConnections } from '../../../src/hosting/host/cell/mux-connections.ts'
import { decodeBatch, type Frame, writeFrame } from '../../../src/hosting/host/cell/wire.ts'

const room = 'ab'.repeat(16)
const peer = peerId('cd'.repeat(16))
const disk = { type: 'disk', hasRooms: true, backup: 'none' } as const

/** Hosts `a` and `b` of a cell whose third one is down. `a` dials. */
function twoHosts(listOfB = ['a', 'b', 'c'], reachesItself = true) {
  const world = new World(1)
  const { clock, random } = world.process('both').platform
  const log: string[] = []
  const line = { change: (bytes: Uint8Array) => [bytes], bufferedBytes: 0, sent: [] as Uint8Array[] }
  const socketTo = (events: () => SocketEvents, isFromA: boolean): CellSocket => ({
    get bufferedBytes() {
      return line.bufferedBytes
    },
    send(bytes) {
      if (isFromA) line.sent.push(bytes)
      for (const one of isFromA ? line.change(bytes) : [bytes]) world.after(1, 'socket', () => events().onMessage(one))
    },
    close: () => void world.after(1, 'socket', () => events().onClose('closed')),
  })
  const hosts: Record<string, MuxConnections> = {}
  for (const name of ['a', 'b']) {
    hosts[name] = new MuxConnections({
      ...{ clock, random, addresses: name === 'a' ? ['a', 'b', 'c'] : listOfB, keys: [new Uint8Array(32)] },
      dial(address, near) {
        const target = address === name && name === 'b' && !reachesItself ? undefined : hosts[address]
        const far = target?.accept(socketTo(() => near, false))
        return far ? socketTo(() => far, name === 'a' && address === 'b') : { bufferedBytes: 0, send() {}, close() {} }
      },
      onLinked: ({ host }) => log.push(`${name}: linked to ${host}`),
      onNews: (_, { type }) => log.push(`${name}: ${type}`),
      onData: (_, { to }, _isBulk, bytes) => log.push(`${name}: ${bytes.length} bytes for ${to}`),
      onEnd: (_, reason) => log.push(`${name}: ${reason}`),
      report: ({ message }) => log.push(`${name}: ${message}`),
    })
  }
  for (const host of Object.values(hosts)) host.dialAll()
  world.run(100)
  return { world, log, line, a: hosts.a!, b: hosts.b!, toB: hosts.a!.linked.get('b')! }
}

function stranger(host: MuxConnections) {
  const seen = { bytes: 0, isClosed: false }
  const events = host.accept({
    bufferedBytes: 0,
    send(bytes) {
      seen.bytes += bytes.length
    },
    close() {
      seen.isClosed = true
    },
  })
  return { seen, events }
}

describe('a multiplexed connection', () => {
  it.each([
    ['changed', (bytes: Uint8Array) => [bytes.map((byte, at) => (at === 0 ? byte ^ 1 : byte))]],
    ['repeated', (bytes: Uint8Array) => [bytes, bytes]],
  ])('MUX1: ends at a piece that was %s', (how, change) => {
    const { world, log, line, toB } = twoHosts()
    line.change = change
    toB.send(disk)
    world.run(5)
    expect(log.filter(entry => entry === 'b: disk')).toHaveLength(how === 'changed' ? 0 : 1)
    expect(log).toContain('b: a message was changed, dropped or repeated on its way')
  })

  it('MUX1: carries messages whose batch ends at the end of a piece, or next to it', () => {
    const { world, log, toB } = twoHosts()
    const lengths = Array.from({ length: 12 }, (_, at) => 65_508 + at)
    for (const length of lengths) {
      toB.send({ type: 'data', to: 1, from: 1, bytes: new Uint8Array(length) })
      world.run(2)
    }
    expect(log.slice(2)).toEqual(lengths.map(length => `b: ${length} bytes for 1`))
  })

  it('MUX2: small bulk messages and other frames overtake a large one', () => {
    const { world, log, toB } = twoHosts()
    for (let to = 1; to <= 12; to++)
      toB.sendBulk({ to, from: 1 }, new Uint8Array(to === 1 ? 1_000_000 : 40_000), () => {})
    world.run(0.5)
    toB.send(disk)
    world.run(100)
    expect(log).toHaveLength(2 + 13)
    expect([log[2], log.at(-1)]).toEqual(['b: disk', 'b: 1000000 bytes for 1'])
  })

  it('MUX3: ends after two seconds of silence, and is made again', () => {
    const { world, log, line, b } = twoHosts()
    line.change = () => []
    world.run(2400)
    expect(log).toContain('b: it was silent for 2 s')
    line.change = bytes => [bytes]
    world.run(7000)
    expect([...b.linked.keys()]).toEqual(['a'])
  })

  it('MUX4: ends if the other host does not read', () => {
    const { world, log, line, toB } = twoHosts()
    line.bufferedBytes = 2 ** 28
    toB.send(disk)
    world.run(1)
    expect(log).toContain('a: the other host does not read fast enough')
  })

  it('MUX5: a handshake that is replayed replaces no multiplexed connection', () => {
    const { world, log, line, b } = twoHosts()
    for (const at of line.sent.keys()) {
      const { events, seen } = stranger(b)
      for (const bytes of line.sent.slice(at)) events.onMessage(bytes)
      world.run(1)
      expect(seen.isClosed).toBe(true)
    }
    expect(log).toEqual(['a: linked to b', 'b: linked to a'])
  })

  it('MUX6: strangers get no byte, are bounded, and keep no host out', () => {
    const { world, b, toB } = twoHosts()
    const loud = [0, 1, 31, 48, 65_536].map(length => {
      const { events, seen } = stranger(b)
      events.onMessage(new Uint8Array(length).fill(7))
      return seen
    })
    expect(loud).toEqual(loud.map(() => ({ bytes: 0, isClosed: true })))
    const silent = Array.from({ length: 200 }, () => stranger(b).seen)
    expect(silent.filter(({ isClosed }) => !isClosed)).toHaveLength(64)
    toB.end('for the test')
    world.run(500)
    expect(b.linked.size).toBe(1)
    world.run(5000)
    expect(silent.every(({ isClosed }) => isClosed)).toBe(true)
  })

  it('MUX7: a host that cannot reach its own address learns it from another', () => {
    const { a, b } = twoHosts(undefined, false)
    expect([a.self, b.self, b.linked.size]).toEqual(['a', 'b', 1])
  })

  it.each([
    [['b', 'c', 'd'], 1],
    [['b', 'd', 'e'], 0],
  ])('MUX8: says so if the lists differ, and accepts only one other address: %j', (list, links) => {
    const { log, b } = twoHosts(list)
    expect(b.linked.size).toBe(links)
    expect(log.join()).toContain('b: another host lists a in its cell, and this one does not')
  })
})

describe('the frames of a multiplexed connection', () => {
  const advert = { kind: 'node', server: true, status: 'member', hasData: true, level: 1, levelMax: 9 } as const
  const frames: readonly Frame[] = [
    { type: 'ping', atMs: 1 },
    { type: 'pong', atMs: 1 },
    { type: 'data', to: 1, from: 300, bytes: Uint8Array.of(9) },
    { type: 'chunk', to: 1, from: 2, isLast: true, bytes: Uint8Array.of(9) },
    { type: 'taken', bytes: 5 },
    { type: 'use', room, name: 'r', use: 'recent' },
    { type: 'peer', room, channel: 3, peer, advert: { ...advert, cluster: clusterId(room) }, linked: [peer] },
    { type: 'noPeer', room },
    { type: 'closed', room, name: 'r', version: 7, isSleep: true, wakeAtMs: 2, isUnsent: false },
    { type: 'versions', isLast: true, rooms: [[room, 7]] },
    disk,
    { ...disk, backup: { address: 'file: /backup', key: '0a1b2c3d', keepMs: 0.5 } },
  ]
  const encode = (...all: Frame[]): Uint8Array => {
    const batch = new ByteWriter()
    for (const frame of all) writeFrame(batch, frame)
    return batch.finish()
  }

  it('keep their bytes, because hosts are upgraded one by one', () => {
    expect(frames.map(frame => hexEncode(encode(frame)))).toMatchInlineSnapshot(`
      [
        "0108000000000000f03f",
        "0208000000000000f03f",
        "030401ac0209",
        "040401020109",
        "050105",
        "0613abababababababababababababababab017201",
        "0749abababababababababababababababab03cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdabababababababababababababababab01010100090001cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd48",
        "0810abababababababababababababababab",
        "091dabababababababababababababababab01720701000000000000004000",
        "0a130101abababababababababababababababab07",
        "0b020100",
        "0b2101010d66696c653a202f6261636b7570083061316232633364000000000000e03f",
      ]
    `)
    for (const frame of frames) expect(decodeBatch(encode(frame))).toEqual([frame])
  })

  it('of a later version are skipped, and so are further fields', () => {
    expect(decodeBatch(Uint8Array.of(99, 2, 0, 0, 11, 3, 1, 0, 5))).toEqual([disk])
  })

  it('are decoded from any bytes without an exception', async () => {
    const whole = encode(...frames)
    expect(decodeBatch(whole.subarray(0, -1))).toBeUndefined()
    const place = fc.nat(whole.length - 1)
    await fc.assert(fc.property(place, fc.nat(255), (at, byte) => void decodeBatch(whole.with(at, byte))))
  })
})
