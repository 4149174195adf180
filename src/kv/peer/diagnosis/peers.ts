/**
 * The part of `cluster.diagnose` that is about other peers. It turns the record of this peer's
 * attempts to connect to each of them into findings, each with advice.
 */
import { checksOf, type DiagnosisCheck } from '../../../base/diagnosis.ts'
import type { HarmonyError } from '../../../base/errors.ts'
import type { LinkInfo, Reach, Trial } from '../../../engine/mesh/types.ts'

export interface PeersSeen {
  readonly reach: readonly Reach[]
  readonly links: readonly LinkInfo[]
  readonly refusals: ReadonlyMap<string, HarmonyError>
  /** This peer's room works, so peers that it does not reach are no failure of its own. */
  readonly isWorking: boolean
}

export function checkPeers({ reach, links, refusals, isWorking }: PeersSeen): DiagnosisCheck[] {
  const own = checksOf()
  const isLinked = reach.some(peer => peer.isLinked)
  const level = isWorking || isLinked ? 'warning' : 'failed'
  const checks = isLinked ? [own.ok('secret', 'the other peers have the same secret')] : []
  for (const [peer, { code, message }] of refusals) {
    const bad = checksOf(peer)[level]
    checks.push(
      code === 'VERSION_MISMATCH'
        ? bad('version', message, 'Update HarmonyDB on the older side, and reload its page')
        : bad('secret', message, 'Give both peers the same secret. generateSecret() makes a new one at each call'),
    )
  }
  for (const peer of reach) {
    const link = links.find(({ id }) => id === peer.id)
    if (!refusals.has(peer.id)) checks.push(...checkPeer(peer, link, level))
  }
  if (checks.length > 0) return checks
  const advice = 'If there should be one: check that it runs, and that both have the same room and signalling server'
  return [own[level]('members', 'no other peer has announced itself in this room', advice)]
}

function checkPeer(
  { id, isLinked, pipe, direct }: Reach,
  link: LinkInfo | undefined,
  level: 'warning' | 'failed',
): DiagnosisCheck[] {
  const about = checksOf(id)
  if (isLinked) {
    const medium = link?.medium ?? 'the signalling server'
    const roundTrip = link?.rttMs === undefined ? '' : `, round trip ${Math.round(link.rttMs)} ms`
    const linked = about.ok('link', link === undefined ? 'was linked' : `linked by ${medium}${roundTrip}`)
    const isDirect = medium === 'webrtc' || medium === 'tcp' || medium === 'browser'
    return isDirect || direct === undefined || direct.state === 'open'
      ? [linked]
      : [linked, ...checkDirect(direct, about.warning)]
  }
  const bad = about[level]
  const noPipe =
    pipe === undefined
      ? 'no link through the signalling server was tried'
      : `the link through the signalling server has failed: ${pipe.failure ?? 'no answer'}`
  const advice =
    "Such a link needs a server that relays, and on both peers this version, without tcp: false or iceTransportPolicy: 'relay'"
  return [bad('link', `it has announced itself, but ${noPipe}`, advice), ...(direct ? checkDirect(direct, bad) : [])]
}

function checkDirect(
  { failure, ownCandidates, otherCandidates }: Trial,
  bad: ReturnType<typeof checksOf>['failed'],
): DiagnosisCheck[] {
  const why = failure === undefined ? '' : ` (${failure})`
  const sides = [
    ['this peer', ownCandidates],
    ['the other peer', otherCandidates],
  ] as const
  const without = sides.filter(([, kinds]) => kinds.length === 0).map(([name]) => name)
  if (without.length > 0) {
    const advice = 'Enable WebRTC there, or rely on the relay of the signalling server'
    return [bad('candidates', `${without.join(' and ')} offered no address for WebRTC${why}`, advice)]
  }
  const firewall = 'Allow UDP in the firewalls of both; `serve --udp-port` needs only one port'
  const udp = `WebRTC has not connected${why}: UDP does not get through`
  const local = sides.filter(([, kinds]) => kinds.every(kind => kind === 'host')).map(([name]) => name)
  if (local.length === 0)
    return [bad('udp', udp, `${firewall}. If a router changes ports (symmetric NAT), add a TURN server`)]
  const advice =
    'A peer behind a router needs a STUN server (rtc.iceServers, --ice-server), or `serve --public-address`'
  return [
    bad('udp', udp, firewall),
    bad('candidates', `${local.join(' and ')} offered no address from STUN or TURN`, advice),
  ]
}
