/**
 * What `cluster.diagnose()` and `harmonydb doctor` report. The steps test this:
 *
 * - `address`: the device is online, the name resolves, and the port answers.
 * - `tls`: the port speaks TLS, and the certificate is trusted.
 * - `upgrade`: a WebSocket gets through the proxy, no limit refuses it, and frames pass both ways.
 * - `relay`: the server relays.
 * - `members`: another peer has announced itself in the room.
 * - `secret`, `version`: the handshake with that peer succeeds.
 * - `link`: what carries the link to each peer, and its round trip.
 * - `udp`: the STUN server answers, and WebRTC reaches each peer.
 * - `candidates`: which addresses WebRTC offers: `host` (its own), `srflx` (by STUN), `relay` (by
 *   TURN).
 */

/** In the order in which a connection passes them. */
export type DiagnosisStep =
  'address' | 'tls' | 'upgrade' | 'relay' | 'members' | 'secret' | 'version' | 'link' | 'udp' | 'candidates'

export interface DiagnosisCheck {
  readonly step: DiagnosisStep
  /** `warning`: the room works, but by a worse way than it could. */
  readonly result: 'ok' | 'warning' | 'failed'
  /** The address of a server, or the id of a peer. Absent if it is about this peer. */
  readonly subject?: string
  /** What was seen. */
  readonly message: string
  /** What to change. Absent if the result is `ok`. */
  readonly advice?: string
}

export interface Diagnosis {
  /** No check has failed. */
  readonly ok: boolean
  readonly checks: readonly DiagnosisCheck[]
}

/** Makes the checks of one subject. */
export function checksOf(subject?: string) {
  const about = subject === undefined ? {} : { subject }
  const bad =
    (result: 'warning' | 'failed') =>
    (step: DiagnosisStep, message: string, advice: string): DiagnosisCheck => ({
      step,
      result,
      ...about,
      message,
      advice,
    })
  return {
    ok: (step: DiagnosisStep, message: string): DiagnosisCheck => ({ step, result: 'ok', ...about, message }),
    warning: bad('warning'),
    failed: bad('failed'),
  }
}
