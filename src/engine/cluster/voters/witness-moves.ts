/**
 * Plans how a room gets or drops its *witness*: a server that stores the encrypted log and holds
 * the only vote, so that any one device can commit while the others are off. `planWitness` is a
 * pure function from the leader's status to the next step. Each step is a Raft configuration, so
 * any later leader continues from there.
 *
 *   wanted → learner → only voter → leaving → none
 *
 * - wanted: the configuration names a witness, which is not a member yet.
 * - learner: the witness receives a snapshot and the log.
 * - only voter: the witness has the vote, and all devices are learners.
 * - leaving: a device has the vote again, and the witness's log is being erased.
 *
 * WIT7  The votes move by a joint configuration. The witness votes only once it has a snapshot, and
 *       has caught up. It is erased only when its removal is committed.
 */
import type { PeerId } from '../../../base/ids.ts'
import { membersOf } from '../../raft/configuration.ts'
import type { Configuration, ConfigurationChange, RaftStatus } from '../../raft/types.ts'
import { hasCaughtUp } from '../peer-types.ts'
import type { Finding } from '../witness/finding.ts'
import type { AutopilotPolicy, ClusterView } from './autopilot.ts'

export interface WitnessFacts {
  /** Whether an application has just asked for a witness, or for none. Undefined: neither. */
  readonly isWanted: boolean | undefined
  /** What this peer has found on the witness's server. */
  readonly finding: Finding['type']
  /** The address of that server. */
  readonly address: string | undefined
  readonly hasSpaces: boolean
  newId(): PeerId
}

export function planWitness(status: RaftStatus, facts: WitnessFacts): ConfigurationChange | undefined {
  const { id: leader, configuration, lastIndex, applied, progress } = status
  const { voters, learners, witness } = configuration
  const { isWanted, finding } = facts
  if (status.changePending) return undefined
  if (isWanted && (witness === undefined || (witness.isLeaving && finding !== 'own'))) {
    const wanted = { id: facts.newId(), address: '', generation: lastIndex + 1, predecessors: [], isLeaving: false }
    return { voters, learners, witness: wanted }
  }
  if (witness === undefined) return undefined
  const none = { voters, learners, witness: null }
  if (witness.isLeaving) return ['pending', 'unreachable', 'own'].includes(finding) ? undefined : none
  const devices = membersOf(configuration).filter(id => id !== witness.id)
  const isVoter = voters.includes(witness.id)
  const isMember = isVoter || learners.includes(witness.id)
  if (isWanted === false || (!isVoter && (facts.hasSpaces || finding === 'removed'))) {
    if (!isMember) return none
    const successors = isVoter ? [leader] : voters
    return {
      voters: successors,
      learners: devices.filter(id => !successors.includes(id)),
      witness: { ...witness, isLeaving: true },
    }
  }
  if (!isMember) {
    // A room with spaces cannot have a witness, and an unapplied entry may have created one.
    if (finding !== 'vacant' || applied < witness.generation) return undefined
    return { voters, learners: [...learners, witness.id], witness: { ...witness, address: facts.address! } }
  }
  const { match = 0, state } = progress.find(({ id }) => id === witness.id) ?? {}
  const isReady = finding === 'own' && state === 'replicate' && hasCaughtUp(match, lastIndex)
  return !isVoter && isReady ? { voters: [witness.id], learners: devices } : undefined
}

/**
 * Above this many devices, silent ones are removed at once. Leaders that are on only for moments
 * would otherwise never see an absent device expire.
 */
const devicesMax = 64

/** With a witness, all devices are learners. The leader admits itself like any other. */
export function planDevices(view: ClusterView, policy: AutopilotPolicy): ConfigurationChange | undefined {
  const { voters, learners: before, everyone: wasEveryone = false } = view.configuration
  const { members, everyone } = view
  const silentMsMax = members.length > devicesMax ? policy.aliveWithinMs : policy.removeAfterMs
  const staying = members.filter(({ departing, silentMs }) => departing !== 'remove' && silentMs <= silentMsMax)
  const learners = staying.map(({ id }) => id).sort()
  const isSame = learners.join() === before.join() && everyone === wasEveryone
  return view.changePending || isSame ? undefined : { voters, learners, everyone }
}

/** Adds a witness that is still a learner to a change, because the autopilot does not see it. */
export function keepingWitness({ witness, learners }: Configuration, change: ConfigurationChange): ConfigurationChange {
  return witness && learners.includes(witness.id) ? { ...change, learners: [...change.learners, witness.id] } : change
}
