/** What the membership controller, departures and administrative requests use of their peer. */
import type { PeerId } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'
import type { Advert } from '../../mesh/types.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { Links } from '../network/links.ts'
import { leaderOf } from '../peer-types.ts'

export interface VotersDeps {
  readonly self: PeerId
  readonly clock: Clock
  readonly links: Links
  /** The replica of space 0. */
  replica(): Replica | undefined
  /** What this peer says in its hello. */
  build(): Required<Pick<Advert, 'level' | 'levelMax'>>
}

export function leaderAt(deps: Pick<VotersDeps, 'replica'>): PeerId | undefined {
  const status = deps.replica()?.status()
  return status && leaderOf(status)
}
