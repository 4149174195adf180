/**
 * The signalling server introduces the peers of a room to each other; afterwards they do not need
 * it. Wire: `network/signal-wire.ts`.
 *
 * It holds no secrets and authenticates no one: any client that knows a room's name can listen and
 * send in it, from any web page (the Origin header is ignored). Peers prove to each other over
 * their channel that they know the room's secret, bound to both certificates, so neither a stranger
 * nor this server can join or intercept. The server has to stay available:
 * - A frame has at most 64 KiB, and Node limits the head of a request.
 * - The numbers of connections and rooms are limited, and so are the connections of a room and of
 *   an address.
 * - A client is disconnected if it sends frames above its rate, has 1 MiB of unread backlog, or
 *   misses two pings.
 * - No input makes it throw: every socket has an error listener, and every frame goes through a
 *   total decoder.
 *
 * An id may be connected several times, because a peer may reconnect before its old socket has
 * timed out. Each connection gets what is sent to the id.
 */
import http from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { type RawData, type WebSocket, WebSocketServer } from 'ws'
import { HarmonyError } from '../../../src/base/errors.ts'
import {
  closeCodes,
  decodeClientFrame,
  decodeJoin,
  encodeServerFrame,
  frameBytesMax,
  heartbeatFrame,
  heartbeatIntervalMs,
} from '../../network/signal-wire.ts'
import { limitNotices } from '../limit-notices.ts'
import { addressesBehind } from '../proxies.ts'

export interface SignalingLimits {
  /** Connections in total; further ones get HTTP 503. Default 10,000. */
  readonly connectionsMax?: number
  /** Connections in one room; further ones are closed with 4409. Default 256. */
  readonly connectionsPerRoomMax?: number
  /**
   * Connections from one address, or one /64 network in IPv6; further ones get HTTP 429. Default
   * 1,024. Many tabs may share an address, and all clients behind a reverse proxy do, unless it is
   * named in `trustProxy`.
   */
  readonly connectionsPerAddressMax?: number
  /**
   * Frames that one connection may send in a burst, and per second on average. Defaults 2,000 and
   * 200.
   */
  readonly framesBurstMax?: number
  readonly framesPerSecondMax?: number
  /** Unread bytes that may wait for one connection. Default 1 MiB. */
  readonly backlogBytesMax?: number
}

export interface SignalingOptions extends SignalingLimits {
  /** The path to serve. Default '/signal'. */
  readonly path?: string
  /** Default 15,000; tests take less. */
  readonly heartbeatIntervalMs?: number
  /**
   * Reverse proxies that may tell a client's address in `X-Forwarded-For`: addresses, networks such
   * as `10.0.0.0/8`, or `loopback`. Default: none.
   */
  readonly trustProxy?: readonly string[] | undefined
  /** Hears that a limit refuses connections, at most once a minute for each limit. */
  readonly onLimit?: ((message: string) => void) | undefined
}

export interface SignalingStats {
  readonly connections: number
  readonly rooms: number
  readonly framesRelayed: number
  /** Connections that were refused or closed by the server: malformed, too slow, over a limit. */
  readonly refused: number
}

export interface Signaling {
  stats(): SignalingStats
  /** Closes every connection and accepts no new ones. The HTTP server keeps running. */
  close(): void
}

/** How long a client that is disconnected may take to answer. */
const farewellMs = 1_000
/** Bounds the retained message of each connection, and so what a new client receives at once. */
const retainedCharsMax = 1024

interface Client {
  readonly socket: WebSocket
  readonly room: string
  readonly id: string
  readonly address: string
  alive: boolean
  /** Its last short broadcast, repeated to clients that connect later. */
  retained: string | undefined
  tokens: number
  refilledAtMs: number
}

/**
 * Serves signalling on the caller's HTTP server. Upgrades to other paths are left to the caller,
 * who has to answer those that no listener takes (`declineUpgrade`), because Node leaves their
 * sockets open.
 */
export function attachSignaling(server: http.Server, options: SignalingOptions = {}): Signaling {
  const {
    path = '/signal',
    connectionsMax = 10_000,
    connectionsPerRoomMax = 256,
    connectionsPerAddressMax = 1_024,
    framesBurstMax = 2_000,
    framesPerSecondMax = 200,
    backlogBytesMax = 1_048_576,
  } = options
  const rooms = new Map<string, Set<Client>>()
  const clients = new Set<Client>()
  const perAddress = new Map<string, number>()
  let framesRelayed = 0
  let refused = 0
  const addressOf = addressesBehind(options.trustProxy)
  const notice = limitNotices(message => options.onLimit?.(message))
  const overLimit = (limit: keyof SignalingLimits, meaning: string): void =>
    notice(limit, `connections are refused: ${meaning} (limit ${limit})`)

  const acceptor = new WebSocketServer({ noServer: true, maxPayload: frameBytesMax, perMessageDeflate: false })

  function deliver(client: Client, frame: string): void {
    const { socket } = client
    if (socket.readyState !== socket.OPEN) return
    if (socket.bufferedAmount > backlogBytesMax) {
      refused++
      // A close frame would wait behind the backlog.
      socket.terminate()
      return
    }
    framesRelayed++
    socket.send(frame)
  }

  function cut(client: Client, code: number, reason: string): void {
    refused++
    client.socket.close(code, reason)
    // It may never answer, and holds a place until then.
    setTimeout(() => client.socket.terminate(), farewellMs).unref()
  }

  /** A token bucket: it holds one burst and refills at the allowed rate. */
  function allowed(client: Client): boolean {
    const nowMs = performance.now()
    const refill = ((nowMs - client.refilledAtMs) / 1_000) * framesPerSecondMax
    client.tokens = Math.min(framesBurstMax, client.tokens + refill)
    client.refilledAtMs = nowMs
    client.tokens -= 1
    return client.tokens >= 0
  }

  function relay(client: Client, data: RawData, isBinary: boolean): void {
    // A closing socket may still deliver messages that were under way.
    if (client.socket.readyState !== client.socket.OPEN) return
    if (!allowed(client)) return cut(client, closeCodes.tooMuch, 'too many frames')
    const frame = isBinary ? undefined : decodeClientFrame(data.toString())
    const text = frame && encodeServerFrame(client.id, frame.message)
    if (frame === undefined || text === undefined) return cut(client, closeCodes.malformed, 'malformed frame')
    if (frame.to === '*' && text.length <= retainedCharsMax) client.retained = text
    for (const other of rooms.get(client.room) ?? []) {
      if (other.id !== client.id && (frame.to === '*' || frame.to === other.id)) deliver(other, text)
    }
  }

  function accept(socket: WebSocket, room: string, id: string, address: string): void {
    const members = rooms.get(room) ?? new Set()
    const client: Client = {
      socket,
      room,
      id,
      address,
      alive: true,
      retained: undefined,
      tokens: framesBurstMax,
      refilledAtMs: performance.now(),
    }
    // Added first, because an error event without a listener would end the process. The close event
    // follows it.
    socket.on('error', () => {})
    clients.add(client)
    perAddress.set(address, (perAddress.get(address) ?? 0) + 1)
    socket.on('close', () => {
      clients.delete(client)
      members.delete(client)
      if (members.size === 0 && rooms.get(room) === members) rooms.delete(room)
      const left = (perAddress.get(address) ?? 1) - 1
      if (left > 0) perAddress.set(address, left)
      else perAddress.delete(address)
    })
    if (members.size >= connectionsPerRoomMax) {
      overLimit('connectionsPerRoomMax', `a room has ${connectionsPerRoomMax}`)
      return cut(client, closeCodes.roomFull, 'the room is full')
    }
    for (const other of members) if (other.retained !== undefined && other.id !== id) deliver(client, other.retained)
    rooms.set(room, members.add(client))
    socket.on('pong', () => {
      client.alive = true
    })
    socket.on('message', (data, isBinary) => relay(client, data, isBinary))
  }

  function onUpgrade(request: http.IncomingMessage, socket: Duplex, head: Buffer): void {
    const [asked, query = ''] = (request.url ?? '').split('?', 2)
    if (asked !== path) return
    socket.on('error', () => {})
    const join = decodeJoin(query)
    const address = addressOf(request)
    if (join === undefined) return refuse(socket, '400 Bad Request')
    if (clients.size >= connectionsMax) {
      overLimit('connectionsMax', `the server has ${connectionsMax}`)
      return refuse(socket, '503 Service Unavailable')
    }
    if ((perAddress.get(address) ?? 0) >= connectionsPerAddressMax) {
      overLimit('connectionsPerAddressMax', `${connectionsPerAddressMax} come from ${address}`)
      return refuse(socket, '429 Too Many Requests')
    }
    acceptor.handleUpgrade(request, socket, head, webSocket => accept(webSocket, join.room, join.id, address))
  }

  function refuse(socket: Duplex, status: string): void {
    refused++
    refuseUpgrade(socket, status)
  }

  const heartbeat = setInterval(() => {
    for (const client of clients) {
      if (!client.alive) {
        refused++
        client.socket.terminate()
        continue
      }
      client.alive = false
      client.socket.ping()
      client.socket.send(heartbeatFrame)
    }
  }, options.heartbeatIntervalMs ?? heartbeatIntervalMs)
  heartbeat.unref()

  server.on('upgrade', onUpgrade)

  return {
    stats: () => ({ connections: clients.size, rooms: rooms.size, framesRelayed, refused }),
    close() {
      clearInterval(heartbeat)
      server.off('upgrade', onUpgrade)
      for (const client of clients) {
        client.socket.close(1001, 'the server stops')
        client.socket.terminate()
      }
      acceptor.close()
    },
  }
}

/**
 * Answers an upgrade request that no listener takes. HTTP lets a server ignore an upgrade, and
 * clients that offer HTTP/2 (h2c) expect an ordinary response. Only WebSockets are refused.
 */
export function declineUpgrade(server: http.Server, request: http.IncomingMessage, socket: Duplex): void {
  socket.on('error', () => {})
  if (request.headers.upgrade?.toLowerCase() === 'websocket') return refuseUpgrade(socket, '404 Not Found')
  const response = new http.ServerResponse(request)
  response.shouldKeepAlive = false
  response.assignSocket(socket as Socket)
  response.on('finish', () => socket.end(() => socket.destroy()))
  server.emit('request', request, response)
}

/**
 * Answers an upgrade request with an error status and closes its socket, without waiting for the
 * client: HTTP servers leave the other half open, and look after such a socket no more.
 */
export function refuseUpgrade(socket: Duplex, status: string): void {
  socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`, () => socket.destroy())
}

export interface SignalingServerOptions extends SignalingOptions {
  /** 0 takes any free port. */
  readonly port: number
  /** Default '127.0.0.1'; '::' or '0.0.0.0' for all interfaces. */
  readonly host?: string
}

export interface SignalingServer {
  readonly port: number
  /** The address for clients: ws://host:port. */
  readonly url: string
  stats(): SignalingStats
  close(): Promise<void>
}

/**
 * Starts a stand-alone signalling server. `GET /` returns its statistics, for health checks.
 * @throws HarmonyError LOCKED if the port is in use, VALIDATION if the address cannot be used.
 */
export async function startSignalingServer(options: SignalingServerOptions): Promise<SignalingServer> {
  const { port, host = '127.0.0.1', path = '/signal' } = options
  const server = http.createServer((request, response) => {
    const known = request.method === 'GET' && request.url === '/'
    response.writeHead(known ? 200 : 404, { 'content-type': 'application/json', 'cache-control': 'no-store' })
    response.end(known ? `${JSON.stringify({ service: 'harmonydb-signal', ...signaling.stats() })}\n` : '{}\n')
  })
  server.on('clientError', (_error, socket) => socket.destroy())
  server.on('upgrade', (request, socket) => {
    if (request.url?.split('?', 1)[0] !== path) declineUpgrade(server, request, socket)
  })
  const signaling = attachSignaling(server, { ...options, path })
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen(port, host, resolve)
    })
  } catch (error) {
    signaling.close()
    throw listenError(error, host, port)
  }
  server.on('error', () => {})
  const address = server.address() as AddressInfo
  const shownHost = address.family === 'IPv6' ? `[${address.address}]` : address.address
  return {
    port: address.port,
    url: `ws://${shownHost}:${address.port}`,
    stats: signaling.stats,
    close() {
      signaling.close()
      return new Promise(resolve => {
        server.close(() => resolve())
        server.closeAllConnections()
      })
    },
  }
}

function listenError(cause: unknown, host: string, port: number): HarmonyError {
  const code = (cause as NodeJS.ErrnoException).code
  if (code === 'EADDRINUSE')
    return new HarmonyError('LOCKED', `port ${port} on ${host} is in use: choose another`, { cause })
  return new HarmonyError('VALIDATION', `cannot listen on ${host} port ${port} (${code ?? String(cause)})`, { cause })
}
