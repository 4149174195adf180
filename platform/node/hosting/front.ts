/** What a host answers below its path: its rooms, `/health` and `/ready` (HOST7). */
import type http from 'node:http'
import type { Duplex } from 'node:stream'
import type { HostCore } from '../../../src/hosting/host/host.ts'
import { RoomGuests } from '../../../src/hosting/host/room-guests.ts'
import { optionsOf } from '../../../src/kv/options/option-names.ts'
import { invalid, shown } from '../../../src/kv/options/options.ts'
import { GuestListener } from '../guests/listener.ts'
import { createTokenVerifier } from '../guests/tokens.ts'
import type { AddressOf } from '../proxies.ts'
import { type Route, Routes, type Server } from '../routes.ts'
import { cellPath, upgradeOfCell } from './cell-sockets.ts'

/** Where on your server the host answers. */
export interface MountOptions {
  /** Below it the host answers, such as `/db`. */
  readonly path?: string | undefined
}

export interface RequestOptions extends MountOptions {
  /** What a body parser has made of the body. Default: `request.body`, where Express puts it. */
  readonly body?: unknown
}

/** The ways to put a host on a port. These functions need no `this`. */
export interface Mountable {
  /**
   * Mounts the host on your HTTP server. Answers the requests and WebSockets below `path` (default:
   * the root), before any listener of the server sees them. All others go to the server as before.
   * Returns what undoes it, as `close` does, too.
   */
  attach(server: Server, options?: MountOptions): () => void
  /**
   * Handles one HTTP request, for a server that does its own routing. Without `path`, the routes
   * count behind any path.
   * @param options Or the `next` of Express or Connect, which gets the requests of others.
   * @returns False if the request is not for the host. It is untouched then.
   */
  request(
    request: http.IncomingMessage,
    response: http.ServerResponse,
    options?: RequestOptions | (() => void),
  ): boolean
  /**
   * Handles one WebSocket connection, from the event `upgrade` of your server. Returns false if it
   * is not for the host.
   */
  upgrade(request: http.IncomingMessage, socket: Duplex, head: Buffer, options?: MountOptions): boolean
}

export class Front {
  /** Other parts of the host add theirs. */
  readonly routes = new Routes()
  readonly guestListener: GuestListener
  readonly guests: RoomGuests
  private readonly core: HostCore
  private readonly detachers = new Set<() => void>()

  constructor(core: HostCore, addressOf: AddressOf) {
    const tokens = createTokenVerifier(error => core.report(error))
    const guests = new RoomGuests(core, tokens)
    const whyShut = () => (core.isOpen ? undefined : 'the host is stopping')
    this.core = core
    this.guests = guests
    this.guestListener = new GuestListener({
      gateway: guests.gateway,
      addressOf,
      whyShut,
      proxyOption: 'trustProxy (--trust-proxy)',
    })
    this.routes.add(
      ...this.guestListener.routes(room => guests.destination(room)),
      probe('/health', 'up', () => ({ up: true })),
      probe('/ready', 'ready', () => readinessOf(core)),
    )
    const toCell = upgradeOfCell(core)
    if (toCell !== undefined) this.routes.add({ path: cellPath, upgrade: toCell })
  }

  readonly mountable: Mountable = {
    attach: (server, options) => {
      // An app of Express is a function, and an event emitter, too.
      if (typeof server !== 'object' || typeof server?.listenerCount !== 'function')
        throw invalid('attach takes an HTTP server: that of app.listen() in Express, or app.server in Fastify')
      const detach = this.routes.attach(server, mountOf(optionsOf(options, { path: 1 })) ?? '')
      this.detachers.add(detach)
      return () => {
        this.detachers.delete(detach)
        detach()
      }
    },
    request: (request, response, given) => {
      const options = typeof given === 'function' ? {} : optionsOf(given, { path: 1, body: 1 })
      // A router has taken its mount from the URL.
      const mount = typeof given === 'function' ? '' : mountOf(options)
      const isTaken = this.routes.request(request, response, mount, options.body)
      if (!isTaken && typeof given === 'function') given()
      return isTaken
    },
    upgrade: (request, socket, head, options) =>
      this.routes.upgrade(request, socket, head, mountOf(optionsOf(options, { path: 1 }))),
  }

  /** Closes the host. Calls over HTTP have the same time to end as its other calls. */
  async closeWithHost(): Promise<void> {
    for (const answered of this.guestListener.calls) this.core.call(() => answered).catch(() => {})
    try {
      await this.core.close()
    } finally {
      this.guests.gateway.close()
      this.guestListener.close()
      for (const detach of this.detachers) detach()
    }
  }
}

function mountOf({ path }: MountOptions): string | undefined {
  if (path !== undefined && (typeof path !== 'string' || !/^(\/[^?#\s]*)?$/.test(path)))
    throw invalid(`path must begin with a slash, like "/db", not ${shown(path)}`)
  return path?.replace(/\/+$/, '')
}

/** It is open to the public, so it says no more than yes or no. */
const readinessOf = ({ readiness }: HostCore) => ({
  ready: readiness === 'ready',
  ...(readiness === 'outdated' && { outdated: true }),
})

const probe = (path: string, name: string, state: () => Readonly<Record<string, boolean>>): Route => ({
  path,
  request(_, response) {
    const found = state()
    const headers = { 'content-type': 'application/json', 'cache-control': 'no-store' }
    response.writeHead(found[name] ? 200 : 503, headers).end(`${JSON.stringify({ service: 'harmonydb', ...found })}\n`)
  },
})
