/**
 * Finds out which addresses WebRTC can offer here. Two connections of this peer exchange their
 * descriptions, and none of their candidates, so only the ICE servers get a packet.
 */

import type { IceConfiguration } from '../../../api/types.ts'
import { checksOf, type DiagnosisCheck } from '../../../base/diagnosis.ts'
import { hexEncode } from '../../../base/hex.ts'
import { peerId } from '../../../base/ids.ts'
import { randomBytes } from '../../../base/random.ts'
import type { Connection, ConnectionEvents, Platform } from '../../../platform.ts'

/** Enough for three tries of a STUN request. */
const gatherMsMax = 4_000
const privateAddress = /^(10|127|172\.(1[6-9]|2\d|3[01])|192\.168|169\.254|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\./

interface Gathered {
  /** The types of the candidates, and `public` for an own IPv4 address that needs no router. */
  readonly kinds: ReadonlySet<string>
  readonly failure: string | undefined
}

export async function checkCandidates(platform: Platform, rtc: IceConfiguration = {}): Promise<DiagnosisCheck[]> {
  const { ok, warning, failed } = checksOf()
  const urls = (rtc.iceServers ?? []).flatMap(server => server.urls)
  const stunUrls = urls.filter(url => url.startsWith('stun'))
  const hasTurn = urls.some(url => url.startsWith('turn'))
  const needsTurn = rtc.iceTransportPolicy === 'relay'
  const { kinds, failure } = await gather(
    platform,
    hasTurn ? ['relay'] : urls.length > 0 ? ['srflx', 'public'] : ['host'],
  )
  if (needsTurn && !kinds.has('relay')) {
    const advice = "Check the address and the credentials of the TURN server, or leave out iceTransportPolicy: 'relay'"
    return [failed('candidates', 'this peer may only use TURN, and has got no address from a TURN server', advice)]
  }
  if (kinds.size === 0) {
    const advice =
      'Nothing needs to change where the signalling server relays. Otherwise enable WebRTC, or use another browser'
    return [
      warning('candidates', `WebRTC offers no address here${failure === undefined ? '' : ` (${failure})`}`, advice),
    ]
  }
  const offers = `WebRTC offers these kinds of address: ${[...kinds].filter(kind => kind !== 'public').join(', ')}`
  const checks: DiagnosisCheck[] = []
  if (kinds.has('srflx')) checks.push(ok('udp', 'a STUN server answers over UDP'))
  else if (stunUrls.length > 0 && !needsTurn && !kinds.has('public')) {
    const advice =
      'Check the address of the STUN server. If it is right, this network blocks UDP: allow it, or rely on the relay'
    checks.push(warning('udp', `no answer over UDP from ${stunUrls.join(', ')}`, advice))
  }
  const noTurn = `${offers}; the TURN server has given none`
  const lacksTurn = hasTurn && !kinds.has('relay')
  return [
    ...checks,
    lacksTurn
      ? warning('candidates', noTurn, 'Check its address and credentials, and that this network allows UDP')
      : ok('candidates', offers),
  ]
}

/** Ends early at the first candidate of a wanted kind. */
function gather({ transport, clock, random }: Platform, wanted: readonly string[]): Promise<Gathered> {
  return new Promise(resolve => {
    const kinds = new Set<string>()
    const sides: Connection[] = []
    const finish = (failure?: string): void => {
      cancel()
      resolve({ kinds: new Set(kinds), failure })
      clock.soon(() => {
        for (const side of sides.splice(0)) side.close()
      })
    }
    const cancel = clock.after(gatherMsMax, finish, finish)
    const eventsFor = (other: number): ConnectionEvents => ({
      onIntroduction(message) {
        if (typeof message.candidate !== 'string') return clock.soon(() => sides[other]?.introduce(message))
        const [, address = '', kind] = / (\S+) \d+ typ (\w+)/.exec(message.candidate) ?? []
        if (kind !== undefined) kinds.add(kind)
        if (kind === 'host' && /^[\d.]+$/.test(address) && !privateAddress.test(address)) kinds.add('public')
        if (wanted.some(one => kinds.has(one))) finish()
      },
      onOpen: () => finish(),
      onFailed: finish,
    })
    const nobody = peerId(hexEncode(randomBytes(random, 16)))
    sides.push(transport.connect(nobody, true, eventsFor(1)), transport.connect(nobody, false, eventsFor(0)))
  })
}
