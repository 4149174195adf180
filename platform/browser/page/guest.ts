/**
 * Opens a database as a guest or a member, in a page. The core is on this thread, like the token.
 */

import type { GuestOptions, HostedOptions } from '../../../src/api/types.ts'
import { base64UrlDecode, base64UrlEncode } from '../../../src/base/base64.ts'
import { randomBytes } from '../../../src/base/random.ts'
import {
  type GuestCore,
  type GuestSocket,
  openGuestCore,
  type SocketEvents,
} from '../../../src/sync/client/guest-core.ts'
import { isLoopback } from '../../network/loopback.ts'
import type { CopyStoreOptions } from './copy-store.ts'
import { pageDevice } from './device.ts'

export function openPageGuest(cluster: GuestOptions | HostedOptions, store: CopyStoreOptions): Promise<GuestCore> {
  const { clock } = store
  const random = { fill: (bytes: Uint8Array) => void crypto.getRandomValues(bytes as Uint8Array<ArrayBuffer>) }
  const isOffline = (url: string): boolean => navigator.onLine === false && !isLoopback(url)
  const address = 'guest' in cluster ? cluster.guest : { ...cluster, host: absolute(cluster.host) }
  const options = { clock, random, openSocket, isOffline, token: cluster.token }
  const device = pageDevice(store, cluster.onConflict)
  const onNetwork = (connectNow: () => void): void => {
    globalThis.addEventListener?.('online', connectNow)
    store.opening.onEnd(() => globalThis.removeEventListener?.('online', connectNow))
  }
  return openGuestCore(address, visitorSeed(random), { ...options, device, onNetwork })
}

const absolute = (host: string): string => (host.startsWith('/') ? new URL(host, location.href).href : host)

const visitorKey = 'harmonydb/visitor'

/**
 * The same visitor for all tabs of this origin in one browser profile, until its site data is
 * deleted.
 */
function visitorSeed(random: { fill(bytes: Uint8Array): void }): Uint8Array {
  const made = randomBytes(random, 32)
  try {
    const known = base64UrlDecode(localStorage.getItem(visitorKey) ?? '')
    if (known?.length === made.length) return known
    localStorage.setItem(visitorKey, base64UrlEncode(made))
  } catch {
    // If local storage is blocked, each tab is another visitor.
  }
  return made
}

function openSocket(url: string, events: SocketEvents): GuestSocket {
  const socket = new WebSocket(url)
  socket.binaryType = 'arraybuffer'
  socket.onopen = () => events.onOpen()
  socket.onmessage = ({ data }) => {
    if (data instanceof ArrayBuffer) events.onMessage(new Uint8Array(data))
  }
  socket.onclose = () => events.onClose()
  return {
    send: bytes => {
      if (socket.readyState === WebSocket.OPEN) socket.send(bytes as Uint8Array<ArrayBuffer>)
    },
    close: () => socket.close(),
  }
}
