/** The connections between the hosts of a cell: WebSockets at `<address>/cell`. */
import type { IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { WebSocket, WebSocketServer } from 'ws'
import { HarmonyError } from '../../../src/base/errors.ts'
import { CellOfThree } from '../../../src/hosting/host/cell/cell.ts'
import {
  type CellSocket,
  type SocketEvents,
  socketMessageBytesMax,
} from '../../../src/hosting/host/cell/mux-connection.ts'
import type { Dial } from '../../../src/hosting/host/cell/mux-connections.ts'
import type { HostCore } from '../../../src/hosting/host/host.ts'
import { clearTimeout, setTimeout } from '../timers.ts'

export const cellPath = '/cell'

const limits = { maxPayload: socketMessageBytesMax, perMessageDeflate: false }
/** The other end of a broken line never answers the closing frame. */
const closingMsMax = 500

/**
 * The addresses in one form and order, so that all hosts compare them alike. Undefined: one host.
 * @throws HarmonyError VALIDATION
 */
export function cellAddresses(cell: unknown): readonly string[] | undefined {
  if (cell === undefined) return undefined
  const example = "such as ['http://a:8787', 'http://b:8787', 'http://c:8787']"
  if (!Array.isArray(cell) || (cell.length !== 1 && cell.length !== 3))
    throw invalid(`cell must list one host or three, ${example}`)
  const addresses = cell.map(addressOf).sort()
  if (new Set(addresses).size < addresses.length) throw invalid(`cell lists an address twice: each host needs its own`)
  return addresses.length === 1 ? undefined : addresses
}

function addressOf(given: unknown): string {
  const url = typeof given === 'string' && given.length <= 1024 && URL.canParse(given) ? new URL(given) : undefined
  if (url !== undefined && url.username + url.password !== '')
    throw invalid('an address in cell must have no user and no password: hosts prove the host key to each other')
  if (url === undefined || !/^(http|ws)s?:$/.test(url.protocol) || url.search + url.hash !== '')
    throw invalid(`${JSON.stringify(given)} in cell is no address of a host, such as http://a:8787 or https://a/db`)
  return `${url.protocol.replace('ws', 'http')}//${url.host}${url.pathname.replace(/\/+$/, '')}`
}

const invalid = (message: string): HarmonyError => new HarmonyError('VALIDATION', message)

export const dialHost: Dial = (address, events) => {
  const socket = new WebSocket(address.replace('http', 'ws') + cellPath, limits)
  listen(socket, events)
  return adapt(socket)
}

export type CellUpgrade = (request: IncomingMessage, socket: Duplex, head: Buffer) => void

/** Takes the upgrades of `cellPath`. Undefined for a host that is alone. */
export function upgradeOfCell({ cell }: HostCore): CellUpgrade | undefined {
  if (!(cell instanceof CellOfThree)) return undefined
  const acceptor = new WebSocketServer({ noServer: true, clientTracking: false, ...limits })
  return (request, connection, head) => {
    connection.on('error', () => {})
    acceptor.handleUpgrade(request, connection, head, socket => listen(socket, cell.muxes.accept(adapt(socket))))
  }
}

function listen(socket: WebSocket, events: SocketEvents): void {
  let reason = 'it has closed the connection'
  socket.on('error', error => {
    // An attempt at several addresses of one name fails without a message.
    reason = error.message || `${(error as NodeJS.ErrnoException).code}`
  })
  socket.on('message', data => events.onMessage(data as Buffer))
  socket.on('close', () => events.onClose(reason))
}

function adapt(socket: WebSocket): CellSocket {
  return {
    get bufferedBytes() {
      return socket.bufferedAmount
    },
    send(bytes) {
      if (socket.readyState === WebSocket.OPEN) socket.send(bytes)
      else if (socket.readyState === WebSocket.CONNECTING) socket.once('open', () => socket.send(bytes))
    },
    close() {
      socket.close()
      if (socket.readyState === WebSocket.CLOSED) return
      const linger = setTimeout(() => socket.terminate(), closingMsMax).unref()
      socket.once('close', () => clearTimeout(linger))
    },
  }
}
