/** The WebSocket of a guest in Node, which has none of its own in version 20. */
import { WebSocket } from 'ws'
import type { GuestSocket, SocketEvents } from '../../../src/hosting/sync/client/guest-core.ts'
import { socketOptions } from '../signaling/client.ts'

/** A header. It asks a host that refuses the connection to say why in a message, as to a page. */
export const readsRefusals = 'harmonydb-reads-refusals'

export function openNodeSocket(url: string, events: SocketEvents): GuestSocket {
  const socket = new WebSocket(url, { ...socketOptions, headers: { [readsRefusals]: '1' } })
  socket.binaryType = 'arraybuffer'
  socket.on('open', () => events.onOpen())
  socket.on('message', (data, isBinary) => {
    // A copy, because its buffer may be a part of a larger one.
    if (isBinary) events.onMessage(new Uint8Array(data as ArrayBuffer))
  })
  socket.on('close', () => events.onClose())
  // The close event follows.
  socket.on('error', () => {})
  return {
    send: bytes => {
      if (socket.readyState === WebSocket.OPEN) socket.send(bytes)
    },
    close: () => socket.close(),
  }
}
