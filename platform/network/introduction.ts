/**
 * The introductions that WebRTC transports exchange before they have a link. They are the same for
 * all hosts:
 *
 *   { type: 'offer' | 'answer', sdp }          a session description; the initiator offers, once
 *   { type: 'candidate', candidate, mid }      an ICE candidate; at most `candidatesMax`
 *
 * A description may have further fields, which hosts that do not know them ignore. Node adds
 * `tcp: 1` if it understands the texts of `node/tcp/lane.ts`.
 *
 * Decoding never throws: anything else gives undefined and ends the attempt (TRANS3). Introductions
 * come from unauthenticated peers, so their size is limited before a host's SDP parser sees them.
 */
import type { Introduction } from '../../src/platform.ts'
import { fingerprintOf } from './binding.ts'

export type RtcIntroduction =
  | { readonly type: 'offer' | 'answer'; readonly sdp: string; readonly tcp?: 1 }
  | { readonly type: 'candidate'; readonly candidate: string; readonly mid: string }

/**
 * A description with data channels alone has about 600 characters. That of an adopted connection
 * may be longer.
 */
const sdpCharsMax = 16_384
const candidateCharsMax = 1_024
const midCharsMax = 64
/** A host with many interfaces sends one or two dozen. */
const candidatesMax = 128

export function decodeIntroduction(message: unknown): RtcIntroduction | undefined {
  if (typeof message !== 'object' || message === null) return undefined
  const { type, sdp, candidate, mid } = message as Introduction
  if (type === 'offer' || type === 'answer') {
    if (!isText(sdp, sdpCharsMax) || !sdp.startsWith('v=0') || fingerprintOf(sdp) === undefined) return undefined
    return { type, sdp }
  }
  if (type === 'candidate') {
    if (!isText(candidate, candidateCharsMax) || !isText(mid, midCharsMax)) return undefined
    return /^(a=)?candidate:[\x20-\x7e]+$/.test(candidate) ? { type, candidate, mid } : undefined
  }
  return undefined
}

/**
 * Checks the incoming introductions of one attempt. Returns undefined, or what is wrong. The
 * initiator expects one answer, the other side one offer.
 */
export function introductionChecker(initiator: boolean): (message: RtcIntroduction) => string | undefined {
  const expected = initiator ? 'answer' : 'offer'
  let described = false
  let candidates = 0
  return message => {
    if (message.type === 'candidate') {
      candidates++
      return candidates > candidatesMax ? 'too many candidates' : undefined
    }
    if (message.type !== expected) return `unexpected ${message.type}`
    if (described) return `second ${message.type}`
    described = true
    return undefined
  }
}

const isText = (value: unknown, charsMax: number): value is string =>
  typeof value === 'string' && value.length > 0 && value.length <= charsMax
