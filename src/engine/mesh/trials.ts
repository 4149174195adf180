/** What was tried to reach one peer, and how it ended. It serves diagnosis and decides nothing. */
import type { Introduction } from '../../platform.ts'
import type { CandidateKind, Trial } from './types.ts'

const candidateKinds: readonly CandidateKind[] = ['host', 'srflx', 'prflx', 'relay']

export class TrialRecord {
  private attempts = 0
  private state: Trial['state'] = 'trying'
  private failure: string | undefined
  private readonly candidates = { own: new Set<CandidateKind>(), other: new Set<CandidateKind>() }

  begin(): void {
    this.attempts++
    this.state = 'trying'
  }

  /** Records the kind of an ICE candidate. Other introductions have none. */
  see(side: 'own' | 'other', { candidate }: Introduction): void {
    if (typeof candidate !== 'string') return
    for (const kind of candidateKinds) if (candidate.includes(` typ ${kind}`)) this.candidates[side].add(kind)
  }

  succeed(): void {
    this.state = 'open'
    this.failure = undefined
  }

  fail(reason: string): void {
    this.state = 'failed'
    this.failure = reason
  }

  /** Undefined if nothing was tried. */
  report(): Trial | undefined {
    const { attempts, state, failure, candidates } = this
    if (attempts === 0) return undefined
    return { attempts, state, failure, ownCandidates: [...candidates.own], otherCandidates: [...candidates.other] }
  }
}

export class Trials {
  readonly pipe = new TrialRecord()
  readonly direct = new TrialRecord()
}
