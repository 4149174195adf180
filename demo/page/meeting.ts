/**
 * Where the peers of a page meet. The demo may be served as static files, without a signalling
 * server. Its joins must then leave `signaling` out, so that the tabs create their room alone.
 */
import { browserRandom } from '../../platform/browser/worker/host.ts'
import { trialUrl } from '../../platform/network/socket-check.ts'
import { signalingUrl } from '../../platform/network/socket-rendezvous.ts'
import type { JoinOptions } from '../../src/api/types.ts'
import { signalUrlOf } from './settings.ts'

export type Meeting = Pick<JoinOptions, 'bootstrap'> & { readonly signaling?: string }

/** A server that is only slow counts as present. */
const probeMsMax = 3000

/**
 * With a server, a join may create its room if it finds no member. That suits a demo, whose rooms
 * hold nothing of value. An app passes `bootstrap: true` only for a room that is new.
 */
export async function meetingAt(address: URL): Promise<Meeting> {
  const signaling = signalUrlOf(address)
  return signaling === undefined || (await isAbsent(signaling)) ? {} : { signaling, bootstrap: true }
}

/** A server refuses a socket that names no room, so this enters one that is new. */
function isAbsent(url: string): Promise<boolean> {
  return new Promise<boolean>(resolve => {
    const socket = new WebSocket(trialUrl(signalingUrl(url), browserRandom))
    socket.onerror = () => resolve(true)
    socket.onopen = () => {
      resolve(false)
      socket.close()
    }
    setTimeout(resolve, probeMsMax, false)
  }).catch(() => false) // The join reports an address that is none.
}
