/**
 * The leader's next step to or from a witness: a pure function. Each step is a configuration, so
 * any later leader goes on from there.
 *
 *   wanted → learner → only voter → leaving → none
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
  /** What an application has just asked for. */
  readonly isWanted: boolean | undefined
  readonly finding: Finding['type']
  /** Of the server on which that was found. */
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
    // An entry before the wish may have created a space.
    if (finding !== 'vacant' || applied < witness.generation) return undefined
    return { voters, learners: [...learners, witness.id], witness: { ...witness, address: facts.address! } }
  }
  const { match = 0, state } = progress.find(({ id }) => id === witness.id) ?? {}
  const isReady = finding === 'own' && state === 'replicate' && hasCaughtUp(match, lastIndex)
  return !isVoter && isReady ? { voters: [witness.id], learners: devices } : undefined
}

/** Devices that are on only for moments would otherwise never see an absent one expire. */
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

/** The autopilot does not see a witness that is still a learner. */
export function keepingWitness({ witness, learners }: Configuration, change: ConfigurationChange): ConfigurationChange {
  return witness && learners.includes(witness.id) ? { ...change, learners: [...change.learners, witness.id] } : change
}
