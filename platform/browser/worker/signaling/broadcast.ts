/**
 * The Rendezvous of tabs of one origin: a BroadcastChannel named `harmonydb:room:<room>`, in a
 * worker or on a page. It needs no server and no network.
 *
 * A message is { to, from, message }, and peers ignore messages to others. Any code of this origin
 * can write to the channel, so the envelope is checked. `from` is not verified: peers authenticate
 * each other over the link.
 */
import { HarmonyError } from '../../../../src/base/errors.ts'
import { isId128 } from '../../../../src/base/ids.ts'
import type { Rendezvous } from '../../../../src/platform.ts'
import { isRoom } from '../../../network/signal-wire.ts'

const broadcastName = (room: string): string => `harmonydb:room:${room}`

export function createBroadcastRendezvous(): Rendezvous {
  return {
    isLocal: true,
    connect(room, self, events) {
      if (!isRoom(room)) throw new HarmonyError('VALIDATION', 'a room name has 1 to 128 characters')
      const channel = new BroadcastChannel(broadcastName(room))
      let closed = false
      channel.onmessage = ({ data }: MessageEvent<unknown>) => {
        if (closed || typeof data !== 'object' || data === null) return
        const { to, from, message } = data as Record<string, unknown>
        if (!isId128(from) || from === self || (to !== '*' && to !== self)) return
        events.onMessage(from, message)
      }
      // Deferred, so that the caller has the session before the first event.
      queueMicrotask(() => {
        if (!closed) events.onState('open', 'this browser')
      })
      return {
        send(to, message) {
          if (closed) return
          try {
            channel.postMessage({ to, from: self, message })
          } catch {
            // The message cannot be cloned. A rendezvous may lose messages.
          }
        },
        close() {
          if (closed) return
          closed = true
          channel.onmessage = null
          channel.close()
        },
      }
    },
  }
}
