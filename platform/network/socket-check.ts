/**
 * The part of a signalling server's diagnosis that is the same on every platform: the WebSocket.
 */
import { checksOf, type DiagnosisCheck } from '../../src/base/diagnosis.ts'
import { messageOf } from '../../src/base/errors.ts'
import { hexEncode } from '../../src/base/hex.ts'
import { oldestLevel } from '../../src/base/levels.ts'
import { randomBytes } from '../../src/base/random.ts'
import type { Clock, Random } from '../../src/platform.ts'
import { decodePipeFrame, encodePipeFrame, type Offer } from './pipe-wire.ts'
import { encodeJoin, type ServerInfo } from './signal-wire.ts'
import { outdatedServer, type SocketLike } from './socket-rendezvous.ts'

export const stepMsMax = 5_000
/** The offer follows the upgrade at once. */
const offerMsMax = 1_500

export const offlineAdvice = 'Connect it to a network: the peer then connects again'

export type SocketTrial =
  | { readonly isOpen: false; readonly failure: string }
  | { readonly isOpen: true; readonly offer: Offer | undefined; readonly roundTripMs: number | undefined }

/** An address on this server with a room in which no other peer is. */
export function trialUrl(base: string, random: Random): string {
  const id = hexEncode(randomBytes(random, 16))
  return `${base}?${encodeJoin(id, id)}`
}

/** Opens a socket, awaits the server's offer, and sends a ping. @param open May throw. */
export function trySocket(open: () => SocketLike, clock: Clock): Promise<SocketTrial> {
  return new Promise(resolve => {
    let socket: SocketLike
    try {
      socket = open()
    } catch (error) {
      return resolve({ isOpen: false, failure: messageOf(error) })
    }
    const finish = (trial: SocketTrial): void => {
      cancel()
      socket.onopen = socket.onmessage = socket.onclose = null
      socket.onerror = () => {}
      socket.close()
      resolve(trial)
    }
    const atLatest = (delayMs: number, trial: SocketTrial) => clock.after(delayMs, () => finish(trial))
    let cancel = atLatest(2 * stepMsMax, { isOpen: false, failure: 'no answer' })
    let offered: { readonly offer: Offer; readonly atMs: number } | undefined
    socket.onopen = () => {
      cancel()
      cancel = atLatest(offerMsMax, { isOpen: true, offer: undefined, roundTripMs: undefined })
    }
    socket.onmessage = ({ data }: { readonly data: string | ArrayBuffer }) => {
      const frame = typeof data === 'string' ? undefined : decodePipeFrame(new Uint8Array(data))
      if (frame?.type === 'pong' && offered !== undefined)
        finish({ isOpen: true, offer: offered.offer, roundTripMs: clock.now() - offered.atMs })
      if (frame?.type !== 'offer') return
      offered = { offer: frame, atMs: clock.now() }
      cancel()
      cancel = atLatest(stepMsMax, { isOpen: true, offer: frame, roundTripMs: undefined })
      socket.send(encodePipeFrame({ type: 'ping' }))
    }
    socket.onerror = ({ message }: { readonly message?: string }) =>
      finish({ isOpen: false, failure: message ?? 'it has failed' })
    socket.onclose = ({ reason }: { readonly reason?: string }) =>
      finish({ isOpen: false, failure: reason || 'it was closed' })
  })
}

export function checkOpenSocket(
  base: string,
  { offer, roundTripMs }: SocketTrial & { isOpen: true },
): DiagnosisCheck[] {
  const { ok, warning, failed } = checksOf(base)
  if (offer === undefined || offer.level < oldestLevel)
    return [failed('upgrade', outdatedServer, 'Check the address, and update the server')]
  if (roundTripMs === undefined) {
    const advice = 'Let the proxy pass binary WebSocket frames in both directions, without buffering'
    return [failed('upgrade', 'the WebSocket opens, but the server gets no frame from it', advice)]
  }
  const advice = 'Start it without --no-relay, or give the peers STUN and TURN servers'
  return [
    ok('upgrade', `the WebSocket opens, round trip ${Math.round(roundTripMs)} ms`),
    offer.relays
      ? ok('relay', 'the server relays for peers that cannot connect directly')
      : warning('relay', 'the server does not relay between two other peers', advice),
  ]
}

export const upgradeAdvice =
  'Let the proxy pass WebSockets on. In nginx: proxy_http_version 1.1; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection upgrade;'

/** The WebSocket has failed, and the signalling server has answered the same address over HTTP. */
export function checkInfo(base: string, { refusal }: ServerInfo): DiagnosisCheck {
  const { failed } = checksOf(base)
  if (refusal === undefined)
    return failed('upgrade', 'the server answers HTTP, but the upgrade to a WebSocket does not reach it', upgradeAdvice)
  // `harmonydb/cloudflare` names the binding or the variable that is wrong.
  const advice = refusal.includes('HARMONYDB')
    ? 'Correct that in wrangler.jsonc, and deploy again'
    : 'Raise that limit. Behind a proxy, name the proxy in --trust-proxy'
  return failed('upgrade', refusal, advice)
}
