/**
 * Brings a group from its present configuration to another one, step by step, from its leader. A
 * leader that is to give up its vote transfers leadership first, so that no election is needed, and
 * its successor makes the change.
 */
import type { PeerId } from '../../../base/ids.ts'
import type { ConfigurationChange, RaftStatus } from '../../raft/types.ts'
import type { Replica } from '../../raft-group/replica.ts'

/** @param isAlive Whether a member can answer, as far as the leader knows. */
export function approach(
  replica: Pick<Replica, 'proposeConfiguration' | 'transferLeadership'>,
  { id: self, configuration: current, progress }: RaftStatus,
  change: ConfigurationChange,
  isAlive: (id: PeerId) => boolean,
): void {
  const staysVoter = change.voters.includes(self) || !current.voters.includes(self)
  if (staysVoter) {
    replica.proposeConfiguration(change)
    return
  }
  const others = current.voters.filter(id => id !== self)
  const successors = others.filter(id => change.voters.includes(id))
  if (successors.length > 0) {
    const match = (id: PeerId): number => progress.find(one => one.id === id)?.match ?? 0
    // Writes wait during a transfer, so it must not go to a peer that cannot answer.
    const [successor] = successors.filter(isAlive).sort((a, b) => match(b) - match(a))
    if (successor !== undefined) replica.transferLeadership(successor)
    return
  }
  // None of the new voters has a vote yet, so none can take over leadership. Promote them first,
  // and keep this leader. Keep one more old voter if one is alive, so that the number stays odd.
  const voters = [...change.voters, self, ...others.filter(isAlive).slice(0, 1)].sort()
  replica.proposeConfiguration({ ...change, voters, learners: change.learners.filter(id => !voters.includes(id)) })
}
