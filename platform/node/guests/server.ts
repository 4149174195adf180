/**
 * Serves guests on an HTTP server: one WebSocket for each, at `/guest`. Cookies and the Origin
 * header are not looked at: a page of another site holds no visitor's key.
 */
import type http from 'node:http'
import type { Duplex } from 'node:stream'
import { type WebSocket, WebSocketServer } from 'ws'
import { GuestHost, type GuestHostOptions, proofBytesMax, rulesOf } from '../../../src/guests/guest-host.ts'
import type { CollectionLayer, DatabaseEvent, NoNames, Rules } from '../../../src/index.ts'
import { networkOf, refuseUpgrade } from '../signaling/server.ts'
import { createTokenVerifier } from './tokens.ts'

export const guestPath = '/guest'

export interface GuestServer {
  readonly key: string
  /** Guests are refused until then: they may come back in a moment. */
  open(): Promise<void>
  close(): void
}

export function attachGuests(server: http.Server, options: Omit<GuestHostOptions, 'tokens'>): GuestServer {
  const host = new GuestHost({ ...options, tokens: createTokenVerifier(options.report) })
  const { links, linksPerAddress, messageBytes } = host.limits
  const maxPayload = Math.max(messageBytes, proofBytesMax)
  const acceptor = new WebSocketServer({ noServer: true, maxPayload, perMessageDeflate: false })
  const perAddress = new Map<string, number>()
  const sockets = new Set<WebSocket>()

  function accept(socket: WebSocket, address: string): void {
    // An error event without a listener would end the process. The close event follows it.
    socket.on('error', () => {})
    sockets.add(socket)
    perAddress.set(address, (perAddress.get(address) ?? 0) + 1)
    const guest = host.accept({
      send: (bytes, sent) => socket.send(bytes, () => sent()),
      close: () => {
        socket.close()
        // Frames that the guest does not read would keep the socket open.
        setTimeout(() => socket.terminate(), 1_000).unref()
      },
    })
    socket.on('message', (data, isBinary) => {
      if (isBinary) guest.onMessage(data as Buffer)
      else socket.terminate()
    })
    socket.on('close', () => {
      sockets.delete(socket)
      const left = (perAddress.get(address) ?? 1) - 1
      if (left > 0) perAddress.set(address, left)
      else perAddress.delete(address)
      guest.onClosed()
    })
  }

  function onUpgrade(request: http.IncomingMessage, socket: Duplex, head: Buffer): void {
    if ((request.url ?? '').split('?', 1)[0] !== guestPath) return
    socket.on('error', () => {})
    const address = networkOf(request.socket.remoteAddress)
    if (!host.isAdmitting || sockets.size >= links) return refuseUpgrade(socket, '503 Service Unavailable')
    if ((perAddress.get(address) ?? 0) >= linksPerAddress) return refuseUpgrade(socket, '429 Too Many Requests')
    acceptor.handleUpgrade(request, socket, head, webSocket => accept(webSocket, address))
  }
  server.on('upgrade', onUpgrade)

  return {
    key: host.key,
    open: () => host.start(),
    close() {
      server.off('upgrade', onUpgrade)
      host.close()
      for (const socket of sockets) socket.terminate()
      acceptor.close()
    },
  }
}

/**
 * The host's database has the collections of its rules.
 * @param onEvent Hears what is wrong with the documents that are there.
 * @throws VALIDATION
 */
export async function collectionsOf(
  rules: Rules | undefined,
  onEvent: (event: DatabaseEvent) => void,
): Promise<CollectionLayer<NoNames> | undefined> {
  if (rules?.collections === undefined) return undefined
  const { collectionLayer } = await import('../../../src/collections/layer.ts')
  return collectionLayer(rules.collections, onEvent)
}

export { rulesOf }
