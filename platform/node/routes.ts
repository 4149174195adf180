/**
 * Finds the route of a request below the path at which a host is mounted, and puts the routes into
 * an app's HTTP server (HOST7).
 */
import type http from 'node:http'
import type { Duplex } from 'node:stream'
import { answerStatus, pathOf } from './listener.ts'
import { refuseUpgrade } from './signaling/server.ts'

/** What a route gets beside the request. */
export interface Routed {
  /** The segments for the stars of its path, decoded. */
  readonly names: readonly string[]
  /** What a body parser in front has made of the body, if the caller has passed it. */
  readonly body?: unknown
}

export interface Route {
  /** Below the mount, such as `/health`. A star stands for one segment. */
  readonly path: string
  request?(request: http.IncomingMessage, response: http.ServerResponse, routed: Routed): void
  /** For WebSockets. */
  upgrade?(request: http.IncomingMessage, socket: Duplex, head: Buffer, routed: Routed): void
}

/** What `node:http`, `node:https` and `node:http2` have in common. */
export type Server = NodeJS.EventEmitter

/** Their types lack this member. */
interface UpgradingServer extends Server {
  shouldUpgradeCallback?: (request: http.IncomingMessage) => boolean
}

/** A mount is `''`, or a path without a slash at its end. Undefined: any. */
type Mount = string | undefined

export class Routes {
  private readonly routes: Route[] = []

  add(...routes: readonly Route[]): void {
    this.routes.push(...routes)
    // The longest first, because a call may have the name of another route.
    this.routes.sort((a, b) => b.path.length - a.path.length)
  }

  /** Returns false, and touches nothing, if the request is not for these routes. */
  request(request: http.IncomingMessage, response: http.ServerResponse, mount: Mount, body?: unknown): boolean {
    const found = this.find(request, mount)
    if (found === undefined) return false
    if (found.route?.request !== undefined) found.route.request(request, response, { names: found.names, body })
    else if (found.route === undefined) answerStatus(response, 404)
    else answerStatus(response, 426, { upgrade: 'websocket' })
    return true
  }

  /** As `request`. Only WebSockets are taken. */
  upgrade(request: http.IncomingMessage, socket: Duplex, head: Buffer, mount: Mount): boolean {
    const found = isWebSocket(request) ? this.find(request, mount) : undefined
    if (found === undefined) return false
    socket.on('error', () => {})
    if (found.route?.upgrade === undefined) refuseUpgrade(socket, '404 Not Found')
    else found.route.upgrade(request, socket, head, found)
    return true
  }

  /**
   * Takes the requests for these routes before any listener of the server sees them: a framework
   * answers each request that it gets, and may add its listener later. Returns what undoes it.
   */
  attach(server: UpgradingServer, mount: string): () => void {
    const { emit, shouldUpgradeCallback } = server
    let isAttached = true
    // Fastify forwards upgrades to the `emit` that it has found at its start.
    const takesUpgrade = (request: http.IncomingMessage, socket: Duplex, head: Buffer): boolean =>
      this.upgrade(request, socket, head, mount)
    // Clients such as that of Java offer HTTP/2 with each request, and expect an ordinary answer.
    server.shouldUpgradeCallback = request => {
      if (isAttached && this.find(request, mount) !== undefined) return isWebSocket(request)
      const hasOtherListener = !isAttached || server.listenerCount('upgrade') > 1
      return hasOtherListener && shouldUpgradeCallback?.call(server, request) === true
    }
    const first: Server['emit'] = (event, ...args) =>
      (isAttached && event === 'request' && this.request(args[0], args[1], mount)) ||
      (isAttached && event === 'upgrade' && takesUpgrade(args[0], args[1], args[2])) ||
      emit.call(server, event, ...args)
    server.emit = first
    server.on('upgrade', takesUpgrade)
    return () => {
      isAttached = false
      server.off('upgrade', takesUpgrade)
      if (server.emit === first) server.emit = emit
    }
  }

  /** All below a mount with a name is taken, with or without a route. */
  private find(request: http.IncomingMessage, mount: Mount): (Routed & { readonly route?: Route }) | undefined {
    const path = pathOf(request)
    if (mount !== undefined && !path.startsWith(`${mount}/`)) return undefined
    const segments = path.slice(mount?.length ?? 0).split('/')
    for (const route of this.routes) {
      const wanted = route.path.split('/').slice(1)
      const before = segments.length - wanted.length
      if (mount === undefined ? before < 1 : before !== 1) continue
      const given = segments.slice(before)
      if (wanted.every((one, i) => (one === '*' ? given[i] !== '' : one === given[i])))
        return { route, names: given.filter((_, i) => wanted[i] === '*').map(decoded) }
    }
    return mount ? { names: [] } : undefined
  }
}

export const isWebSocket = ({ headers }: http.IncomingMessage): boolean =>
  headers.upgrade?.toLowerCase() === 'websocket'

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    return segment
  }
}
