/**
 * Links between Node peers that move from WebRTC to TCP (`platform/node/tcp`): the connection with
 * its key, the move, and what happens where there is no TCP.
 */
import net, { type AddressInfo } from 'node:net'
import tls, { type TLSSocket } from 'node:tls'
import { afterEach, describe, expect, it, test, vi } from 'vitest'
import {
  type Database,
  type DatabaseEvent,
  type JoinOptions,
  openDatabase,
  startSignalingServer,
} from '../../../platform/node/entry.ts'
import { createNodeTransport, type NodeTransportOptions } from '../../../platform/node/rtc/transport.ts'
import { acceptOne, createTcpChannel, dial, type Stop, type TcpChannel } from '../../../platform/node/tcp/connection.ts'
import type { Introduction, Transport } from '../../../src/platform.ts'
import { until } from '../../support/waiting.ts'
import { clock, idB, linked, type Side } from '../network-kit.ts'

const host = '127.0.0.1'
const key = new Uint8Array(32).fill(7)
const closing: (() => void)[] = []
const later = <T extends { destroy(): void }>(socket: T): T => {
  closing.push(() => socket.destroy())
  return socket
}

afterEach(() => {
  for (const close of closing.splice(0)) close()
})

/** Opens a port for one connection with the key. */
function accepting(): { port: Promise<number>; opened: TLSSocket[]; stop: Stop } {
  const opened: TLSSocket[] = []
  let stop: Stop = () => {}
  const port = new Promise<number>(resolve => {
    stop = acceptOne(host, key, { onPort: resolve, onOpen: socket => void opened.push(later(socket)) })
  })
  closing.push(stop)
  return { port, opened, stop }
}

/** One end of a connection, with what it received. */
function listening(socket: TLSSocket): { channel: TcpChannel; received: string[]; closed: number } {
  const end = {
    received: [] as string[],
    closed: 0,
    channel: createTcpChannel(socket, {
      onMessage: bytes => void end.received.push(Buffer.from(bytes).toString()),
      onDrain: () => {},
      onClose: () => void end.closed++,
    }),
  }
  end.channel.receive()
  return end
}

/**
 * A wire between a client and the port. `change` returns the bytes from the client that go on; no
 * bytes close the wire.
 */
async function wireTo(port: number, change: (bytes: Buffer) => readonly Buffer[]): Promise<number> {
  const server = net.createServer(client => {
    const onward = later(net.connect(port, host))
    const end = (): void => {
      later(client).destroy()
      onward.destroy()
    }
    for (const socket of [client, onward]) socket.on('error', end).on('close', end)
    onward.on('data', bytes => client.write(bytes))
    client.on('data', (bytes: Buffer) => {
      const changed = change(bytes)
      for (const one of changed) onward.write(one)
      if (changed.length === 0) end()
    })
  })
  closing.push(() => server.close())
  await new Promise<void>(resolve => server.listen(0, host, resolve))
  return (server.address() as AddressInfo).port
}

/** Made for this test, with openssl. */
const certificate = `-----BEGIN CERTIFICATE-----
MIIBcDCCARWgAwIBAgIUPvXmk3s3FiIt7hwPX2Xy6lnKrXIwCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBeDAgFw0yNjEyMjAwMDQyMTBaGA8yMTI2MTEyNjAwNDIxMFow
DDEKMAgGA1UEAwwBeDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABCWzvKOMc70p
+ixQ4m6IMzy9FaHPPKiMqVkXEjSMjWqe9wCLshct3mG3atEu6LlyP0uGx/3Kb+fG
4ij6h2p4jVqjUzBRMB0GA1UdDgQWBBQ6ZEL/XJhnRSagnBesiy6uwWBkTjAfBgNV
HSMEGDAWgBQ6ZEL/XJhnRSagnBesiy6uwWBkTjAPBgNVHRMBAf8EBTADAQH/MAoG
CCqGSM49BAMCA0kAMEYCIQCgbem36JTLC4qLnCyvo3uwKWeQhX1+csNtrn7gnIIx
owIhAO2nrkl+3FzRmCCsmZ7WUQgwRp1iB80g1O6bkK8dNThG
-----END CERTIFICATE-----`
const certificateKey = `-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgOTtc1kX+fLhUMCXm
cEztwoOGiNJrNeXu+U7nbL8HJMShRANCAAQls7yjjHO9KfosUOJuiDM8vRWhzzyo
jKlZFxI0jI1qnvcAi7IXLd5ht2rRLui5cj9Lhsf9ym/nxuIo+odqeI1a
-----END PRIVATE KEY-----`

describe('TCP1: the connection', () => {
  it('refuses a wrong key, no key, and other protocols; then the right key still gets in, once', async () => {
    const { port, opened } = accepting()
    let strangers = 0
    const wrong = new Uint8Array(32).fill(8)
    closing.push(dial(host, await port, wrong, () => strangers++))
    const secure = later(tls.connect({ host, port: await port, rejectUnauthorized: false }, () => strangers++))
    const plain = later(net.connect(await port, host, () => plain.write('GET / HTTP/1.1\r\n\r\n')))
    const ended: string[] = []
    secure.on('error', () => ended.push('secure'))
    plain.on('error', () => {}).on('close', () => ended.push('plain'))
    plain.resume()
    await until(() => ended.length === 2, 'both strangers are refused')
    const clients: TLSSocket[] = []
    closing.push(dial(host, await port, key, socket => void clients.push(later(socket))))
    await until(() => opened.length === 1 && clients.length === 1, 'the connection')
    expect(clients[0]!.getProtocol()).toBe('TLSv1.3')
    const late = later(net.connect(await port, host, () => strangers++)).on('error', () => {})
    await until(() => late.destroyed, 'the port is closed')
    expect([strangers, opened.length]).toEqual([0, 1])
  })

  it('refuses a server that has a certificate in place of the key', async () => {
    const server = tls.createServer({ cert: certificate, key: certificateKey })
    closing.push(() => server.close())
    let refused = 0
    server.on('tlsClientError', () => refused++)
    server.on('secureConnection', socket =>
      later(socket)
        .on('error', () => {})
        .on('close', () => refused++),
    )
    await new Promise<void>(resolve => server.listen(0, host, resolve))
    let opened = 0
    closing.push(dial(host, (server.address() as AddressInfo).port, key, () => opened++))
    await until(() => refused > 0, 'the client has left')
    expect(opened).toBe(0)
  })

  /** Each attack begins with the first message, after the handshake. */
  const attacks: readonly [string, (bytes: Buffer) => readonly Buffer[]][] = [
    ['a flipped bit', bytes => [Buffer.from(bytes.map((byte, i) => (i === bytes.length - 1 ? byte ^ 1 : byte)))]],
    ['a repeated record', bytes => [bytes, bytes]],
    ['a record that is cut', bytes => [bytes.subarray(0, bytes.length - 3), Buffer.alloc(3)]],
    ['a closed wire', () => []],
  ]
  for (const [name, attack] of attacks) {
    it(`ends after ${name}, and delivers nothing that was not sent`, async () => {
      const { port, opened } = accepting()
      let attacked = false
      const wire = await wireTo(await port, bytes => (attacked ? attack(bytes) : [bytes]))
      const clients: TLSSocket[] = []
      closing.push(dial(host, wire, key, socket => void clients.push(later(socket))))
      await until(() => opened.length === 1 && clients.length === 1, 'the connection')
      const [here, there] = [listening(clients[0]!), listening(opened[0]!)]
      here.channel.send(Buffer.from('before'))
      await until(() => there.received.length === 1, 'the first message')
      attacked = true
      here.channel.send(Buffer.from('attacked'))
      await until(() => here.closed === 1 && there.closed === 1, 'both ends are closed')
      expect(there.received.filter(text => text !== 'attacked')).toEqual(['before'])
      expect(there.received.length).toBeLessThanOrEqual(2)
      expect(here.channel.send(Buffer.from('late'))).toBe('gone')
    })
  }

  it('TCP3: a length that is not allowed ends it', async () => {
    for (const length of [0, 65_537, 0xffff_ffff]) {
      const { port, opened } = accepting()
      const clients: TLSSocket[] = []
      closing.push(dial(host, await port, key, socket => void clients.push(later(socket))))
      await until(() => opened.length === 1 && clients.length === 1, 'the connection')
      const there = listening(opened[0]!)
      const head = Buffer.alloc(4)
      head.writeUInt32LE(length)
      clients[0]!.on('error', () => {}).write(head)
      await until(() => there.closed === 1, 'the end')
      expect(there.received).toEqual([])
    }
  })
})

describe('the move', () => {
  const transport = (options: Partial<NodeTransportOptions> = {}): Transport => {
    const made = createNodeTransport({ clock, ...options })
    closing.push(() => made.close())
    return made
  }
  const trust = (...sides: readonly Side[]): void => {
    for (const { endpoint } of sides) endpoint!.trust?.()
  }
  const media = (...sides: readonly Side[]) => sides.map(({ endpoint }) => endpoint!.medium ?? 'webrtc')
  const numbers = (side: Side): number[] => side.received.map(({ bytes }) => Buffer.from(bytes).readUInt32LE())
  const numbered = (n: number, length = 4 + (n % 50) * 100): Buffer => {
    const bytes = Buffer.alloc(length)
    bytes.writeUInt32LE(n)
    return bytes
  }

  it('UP2: keeps the order of both directions while messages flow, and the last one before a close', async () => {
    const sides = await linked(transport(), transport())
    let sent = 0
    const send = (length?: number): void => {
      for (const { endpoint } of sides) endpoint!.send('consensus', numbered(sent, length))
      sent++
    }
    for (let i = 0; i < 100; i++) send()
    expect(media(...sides)).toEqual(['webrtc', 'webrtc'])
    trust(...sides)
    await until(() => {
      send()
      return media(...sides).every(medium => medium === 'tcp')
    }, 'both ends have moved')
    // As much as the host takes at once, both ways: the end that closes still has much to read.
    await until(() => sides.every(({ received }) => received.length === sent), 'all messages so far')
    for (let i = 0; i < 50; i++) send(5_000)
    const [a, b] = sides
    a.endpoint!.close('done')
    // Longer than the other end waits for the last messages: it has to read what is there.
    const busyUntil = performance.now() + 600
    while (performance.now() < busyUntil);
    await until(() => a.closed.length === 1 && b.closed.length === 1, 'the close')
    expect(numbers(b)).toEqual(Array.from({ length: sent }, (_, n) => n))
    expect(numbers(a)).toEqual(Array.from({ length: a.received.length }, (_, n) => n))
  })

  it('UP1, UP3: opens no port before trust, for a peer without TCP, or if it is switched off', async () => {
    const ports = vi.spyOn(tls, 'createServer')
    closing.push(() => ports.mockRestore())
    const asBrowser = (made: Transport): Transport => ({
      ...made,
      connect: (remote, initiator, events) =>
        made.connect(remote, initiator, {
          ...events,
          onIntroduction: ({ tcp: _, ...message }: Introduction) => events.onIntroduction(message),
        }),
    })
    const cases = [
      { pair: await linked(asBrowser(transport()), asBrowser(transport())), trusts: true },
      { pair: await linked(transport({ tcp: false }), transport()), trusts: true },
      { pair: await linked(transport(), transport({ tcp: false })), trusts: true },
      { pair: await linked(transport(), transport()), trusts: false },
    ]
    for (const { pair, trusts } of cases) {
      if (trusts) trust(...pair)
      for (const { endpoint } of pair) endpoint!.send('consensus', numbered(1))
      await until(() => pair.every(({ received }) => received.length === 1), 'a message each way')
      expect(media(...pair)).toEqual(['webrtc', 'webrtc'])
    }
    expect(ports).not.toHaveBeenCalled()
  })

  it('UP1: a peer behind a relay does not offer it, because that would show its address', async () => {
    const offers: Introduction[] = []
    for (const [i, iceTransportPolicy] of (['all', 'relay'] as const).entries()) {
      const events = {
        onIntroduction: (message: Introduction) => void offers.push(message),
        onOpen() {},
        onFailed() {},
      }
      const connection = transport({ rtc: { iceTransportPolicy } }).connect(idB, true, events)
      closing.push(() => connection.close())
      await until(() => offers.length > i, 'the offer')
    }
    expect(offers.map(({ tcp }) => tcp)).toEqual([1, undefined])
  })

  it('a broken connection ends the link at both ends; after three in a row the peer keeps WebRTC', async () => {
    const sockets = serverSockets()
    const transports = [transport(), transport()] as const
    for (let link = 1; link <= 4; link++) {
      const pair = await linked(...transports)
      trust(...pair)
      if (link === 4) {
        for (const { endpoint } of pair) endpoint!.send('consensus', numbered(1))
        await until(() => pair.every(({ received }) => received.length === 1), 'a message each way')
        expect([media(...pair), sockets.length]).toEqual([['webrtc', 'webrtc'], 3])
        return
      }
      await until(() => media(...pair).every(medium => medium === 'tcp'), 'both ends have moved')
      sockets.at(-1)!.destroy()
      await until(() => pair.every(({ closed }) => closed.length === 1), 'both ends are closed')
    }
  })

  it('a connection that has fallen silent counts as broken, too', async () => {
    let skippedMs = 0
    const slept = { ...clock, now: () => clock.now() + skippedMs }
    const transports = [transport({ clock: slept }), transport()] as const
    for (let link = 1; link <= 4; link++) {
      const pair = await linked(...transports)
      // An endpoint that stays on WebRTC has nothing to do once the other side is trusted.
      expect(pair[0].endpoint!.trust === undefined).toBe(link === 4)
      trust(...pair)
      if (link === 4) return
      await until(() => media(...pair).every(medium => medium === 'tcp'), 'both ends have moved')
      skippedMs += 4000
      pair[0].endpoint!.close('silent for 4000 ms')
      await until(() => pair.every(({ closed }) => closed.length === 1), 'both ends are closed')
    }
  })
})

/** The sockets that ports of this process accept from now on. */
function serverSockets(): TLSSocket[] {
  const sockets: TLSSocket[] = []
  const create = tls.createServer
  const spy = vi
    .spyOn(tls, 'createServer')
    .mockImplementation(((options: tls.TlsOptions) =>
      create(options).on('secureConnection', socket => void sockets.push(socket))) as typeof create)
  closing.push(() => spy.mockRestore())
  return sockets
}

test('a room with and without TCP is one database; a link outlives its broken connection', async () => {
  const sockets = serverSockets()
  const server = await startSignalingServer({ port: 0 })
  closing.push(() => void server.close())
  const join: JoinOptions = { room: 'mixed', secret: 'correct horse battery staple', signaling: server.url }
  const dbs: Database[] = []
  const said: string[] = []
  const onEvent = (event: DatabaseEvent): void => void (event.type === 'link' && said.push(event.message))
  for (const tcp of [true, true, false]) {
    const db = await openDatabase({ name: `db${dbs.length}`, storage: 'memory', onEvent })
    await db.cluster.join({ ...join, tcp, bootstrap: dbs.push(db) === 1 })
  }
  const [a, b, c] = dbs as [Database, Database, Database]
  const linkOf = (from: Database, to: Database): string | undefined =>
    from.cluster.members().find(({ id }) => id === to.cluster.status().self)?.link
  await until(() => linkOf(a, b) === 'tcp' && linkOf(b, a) === 'tcp', 'a and b have moved to TCP')
  await until(() => linkOf(b, c) !== undefined && linkOf(c, a) !== undefined, 'all links')
  expect([linkOf(a, c), linkOf(c, a), linkOf(b, c), linkOf(a, a)]).toEqual(['webrtc', 'webrtc', 'webrtc', undefined])
  await Promise.all(dbs.map((db, i) => db.put(['n', i], i)))
  said.length = 0
  for (const socket of sockets) socket.destroy()
  await until(() => linkOf(a, b) === 'relay', 'the link falls back to the server')
  await Promise.all(dbs.map((db, i) => db.put(['m', i], i)))
  await until(() => linkOf(a, b) === 'tcp', 'it moves to TCP again')
  expect(said).toEqual([])
  for (const db of dbs) expect(await db.scan().toArray()).toHaveLength(6)
  await Promise.all(dbs.map(db => db.close()))
})
