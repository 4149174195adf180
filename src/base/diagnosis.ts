/** What `cluster.diagnose()` and `harmonydb doctor` report. */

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
