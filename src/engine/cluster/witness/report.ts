/** Derives the witness's status for the application, with its cause and remedy: a pure function. */

import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { hasWitnessVote, isWitnessed } from '../../raft/configuration.ts'
import type { Replica } from '../../raft-group/replica.ts'
import { witnessIsFull } from '../peer-errors.ts'
import type { Finding, WitnessStatus } from './finding.ts'
import type { WitnessSession } from './session.ts'

export interface WitnessReport {
  /** Undefined: the devices have the votes again. */
  readonly status: WitnessStatus | undefined
  /** Whether the witness will let this device commit. Undefined: devices decide that. */
  readonly outlook?: 'soon' | 'unknown' | 'never' | undefined
  /** The cause and the way out, for errors and diagnosis. */
  readonly explanation: string
  /** Present if a person has to act. */
  readonly code?: HarmonyError['code'] | undefined
}

interface Facts {
  readonly replica: Pick<Replica, 'status' | 'isWitnessed'>
  readonly isForked: boolean
  readonly finding: Finding
  readonly stage: WitnessSession['stage'] | undefined
  /** The witness knows that it is the only voter. */
  readonly votes: boolean
  readonly isFull: boolean | undefined
  readonly declined: HarmonyError | undefined
  /** The witness takes no writes, because another device is lost (WIT11). */
  readonly isHeld: boolean
  readonly isStalled: boolean
  readonly isDownloading: boolean
}

const refill = `This device keeps its data. ${advice.refillWitness}`
const follow = advice.followWitness
const choose = `This device keeps its data. ${advice.chooseSide}`
const held = `the witness runs on an old copy of its files, and takes no writes while a connected device has commits that it lacks. Decide on the device whose witness status is 'lost', or close that one. ${advice.chooseSide}`
const makeSpace =
  'Keep this device, because the witness lacks its data until there is space. After a move, the operator can free that of the sealed room with harmonydb witness delete'

export function reportOf({ replica, finding, stage, votes, declined, ...facts }: Facts): WitnessReport {
  const { configuration } = replica.status()
  const { witness } = configuration
  const isVoter = hasWitnessVote(configuration)
  const problem = (status: WitnessStatus, code: HarmonyError['code'], explanation: string): WitnessReport => ({
    status,
    explanation,
    outlook: isVoter ? 'never' : undefined,
    code,
  })
  const lost = isVoter ? 'lost' : 'refused'
  const { type, cause: explanation, code = 'ROOM_CONFLICT' } = finding
  if (type === 'removed' || (witness?.isLeaving && !isVoter)) return { status: undefined, explanation }
  if (facts.isForked) return { status: 'lost', explanation: `this device has another history than its room. ${choose}` }
  if (stage instanceof HarmonyError) {
    if (stage.code === 'VERSION_MISMATCH') return problem('refused', stage.code, stage.message)
    return problem('lost', stage.code, `${stage.message}. ${stage.code === 'CORRUPT' ? refill : choose}`)
  }
  if (type === 'refused') return problem('refused', code, explanation)
  // No error here: the peer's lifecycle follows that recovery, or reports the conflict.
  if (type === 'other') return { ...problem(lost, code, `${explanation}: ${follow}`), code: undefined }
  if (type === 'damaged' || (type === 'vacant' && isVoter)) return problem(lost, code, `${explanation}. ${refill}`)
  if (type === 'unreachable') return { status: type, explanation, outlook: isVoter ? 'unknown' : undefined }
  if (facts.isHeld) return { ...problem('refused', 'ROOM_CONFLICT', held), outlook: 'never' }
  const isSoleVoter = isWitnessed(configuration)
  if (isSoleVoter && facts.isStalled)
    return {
      status: 'unreachable',
      explanation: `the witness answers, but elects no leader. ${refill}`,
      outlook: 'unknown',
    }
  const outlook = isSoleVoter || facts.isDownloading || (votes && !isVoter) ? 'soon' : undefined
  if (!isVoter && declined?.code === 'FORBIDDEN') return problem('refused', 'QUOTA', declined.message)
  if (!isVoter && declined?.code === 'QUOTA') {
    const isReplacing = witness !== undefined && witness.predecessors.length > 0
    return problem('full', 'QUOTA', isReplacing ? `${declined.message}. ${makeSpace}` : declined.message)
  }
  if (type === 'full' || facts.isFull) return { status: 'full', explanation: witnessIsFull, outlook }
  const isDone = isSoleVoter && replica.isWitnessed && votes && stage === 'current'
  return {
    status: isDone ? 'ok' : 'joining',
    explanation,
    outlook: type === 'pending' && isVoter ? 'unknown' : outlook,
  }
}
