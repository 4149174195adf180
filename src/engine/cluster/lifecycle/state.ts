/**
 * The states, events and effects of a peer's lifecycle. Two machines share them: `store-machine.ts`
 * runs a store, and `machine.ts` a peer that can enter rooms. The latter explains the phases.
 */
import type { HarmonyError } from '../../../base/errors.ts'
import type { ClusterId, PeerId } from '../../../base/ids.ts'
import { anyLevel, buildLevel } from '../../../base/levels.ts'
import type { RequestedRole } from '../../mesh/types.ts'
import type { Voting } from '../network/wire.ts'
import type { PeerJoin } from '../peer-types.ts'
import type { DepartureKind } from '../voters/departures.ts'
import type { Origin } from './choose.ts'
import type { KnownHome, RoomHash } from './home.ts'

// State

export type CallId = number

export interface State {
  /**
   * `adopted`: the peer runs on the store of a closed tab. It never asks for admission, and never
   * replaces or reopens that store.
   */
  readonly role: 'own' | 'adopted'
  /** What the application asked for last. */
  readonly desired: DesiredState
  readonly phase: Phase
  /** The calls that wait for an answer, oldest first. */
  readonly callers: readonly Caller[]
}

type DesiredState =
  | { readonly type: 'none' }
  | DesiredRoom
  /** An undefined `room` is the one that `home` names. `isRemoved`: another member has asked. */
  | { readonly type: 'left'; readonly room: RoomHash | undefined; readonly isRemoved?: true | undefined }
  | { readonly type: 'closed'; readonly departure: DepartureKind | undefined }

export interface DesiredRoom {
  readonly type: 'room'
  /** The call of `join` that made this desired state. */
  readonly id: CallId
  readonly room: RoomHash
  readonly options: PeerJoin
}

/** What to do with this peer's data if the room has other data: merge them, or discard them. */
export type Decision = Exclude<PeerJoin['onConflict'], 'fail'>

/** A call that tells a member to give way to another cluster in its room (ROOM15). */
interface Resolve {
  readonly type: 'resolve'
  readonly id: CallId
  readonly onConflict: Decision
}

/** A call that makes this peer the first member of a room (ROOM16). */
interface Create {
  readonly type: 'create'
  readonly id: CallId
  readonly room: RoomHash
}

export type Caller =
  | Resolve
  | Create
  | { readonly type: 'join' | 'close' | 'recover'; readonly id: CallId }
  | {
      readonly type: 'leave'
      readonly id: CallId
      readonly room: RoomHash | undefined
      readonly goesOnAlone?: boolean | undefined
    }

/** One room session, from the opening of the links to their closing. */
export interface Visit {
  readonly desired: DesiredRoom
  readonly sinceMs: number
  /** The origins `member` and `admitting` (waiting for its cluster's data) skip `looking`. */
  readonly origin: Origin | 'member' | 'admitting'
  /** No caller waits for the whole join. */
  readonly inBackground: boolean
  /**
   * The peer was alone in this room before, so it may found it again, and its data are the room's.
   */
  readonly isCreator: boolean
  /**
   * The join has `bootstrap: false`, and the application uses the peer before it finds the room.
   */
  readonly isSeeking: boolean
  /** The keys of the obstacles that were reported, so that each is reported once. */
  readonly reported: readonly string[]
  /** The disk has had no space for the copy that a merge needs. */
  readonly unsaved?: { readonly failures: number; readonly retryAtMs: number }
}

/** Why the disk takes no writes, and how many attempts have found it full since. */
export interface FullDisk {
  readonly why: HarmonyError
  readonly failures: number
}

export interface Looking {
  readonly type: 'looking'
  readonly visit: Visit
  /** The time limit of the search counts from here. */
  readonly sinceMs: number
  /** When signalling began to work. Undefined until then. */
  readonly reachableSinceMs: number | undefined
  /**
   * The founding lock, if this peer takes part in the founding. `withheldFor`: the database on this
   * device that has the room already.
   */
  readonly lock: { readonly isHeld: boolean; readonly sinceMs: number; readonly withheldFor?: string } | undefined
  /** The newcomer that should found the room instead of this peer. */
  readonly founder: { readonly id: PeerId; readonly sinceMs: number } | undefined
}

/** The amount of data that has arrived, and when it last changed. */
interface Transfer {
  readonly received: number
  readonly sinceMs: number
}

export interface Asking {
  readonly type: 'asking'
  readonly visit: Visit
  /** Undefined once a leader of the chosen cluster was heard. */
  readonly leaderlessSinceMs: number | undefined
  readonly transfer: Transfer
  readonly askedMs: number
}

/** What `catchingUp` and `member` share. The times pace requests for admission and dissolution. */
export interface Inside {
  readonly visit: Visit
  readonly askedMs: number
  readonly proposedMs: number
}

export interface CatchingUp extends Inside {
  readonly type: 'catchingUp'
  readonly transfer: Transfer
  /**
   * What the peer waits for. `reading`: a linearizable read. `ordering`: the rule for voters that
   * the join has asked for. `seating`: the leader's choice of voters.
   */
  readonly stage: 'reading' | 'ordering' | 'seating'
  /** When the last read was sent, or the stage began. */
  readonly stageMs: number
}

export interface Member extends Inside {
  readonly type: 'member'
}

/** A member waits for a leader of the cluster to which it gives way (ROOM15). */
export interface Yielding {
  readonly type: 'yielding'
  /**
   * Its `desired` has the new `onConflict`, and becomes the machine's once the data are dropped.
   */
  readonly visit: Visit
  readonly sinceMs: number
  /** Where the peer goes on if it keeps its data. */
  readonly otherwise: CatchingUp | Member
}

export type InRoom = Looking | Asking | CatchingUp | Member | Yielding

/** The peer answers local reads only. */
export interface Paused {
  readonly type: 'paused'
  readonly full: FullDisk
}

/** Work that ends with the event `done`. */
export type Job =
  /** Closes the files and starts a paused peer from what is on disk. */
  | { readonly type: 'opening'; readonly full: FullDisk }
  /**
   * Reopens the peer as the only member of a new cluster (`recovery/lost-majority.ts`). `replaces`:
   * the cluster of an outdated log on the witness. `keeps`: a pending join that goes on afterwards.
   */
  | { readonly type: 'recovering'; readonly caller: CallId; readonly replaces?: ClusterId; readonly keeps?: CallId }
  /** Reopens a copied or restored store under a new id. The peer asks for admission (ROOM4). */
  | { readonly type: 'renaming' }
  /** Tests whether the disk has space again. */
  | { readonly type: 'probing'; readonly full: FullDisk }
  /** Writes `home` to the superblock, and then goes to `next`. `caller`: that of `create`. */
  | {
      readonly type: 'recording'
      readonly home: KnownHome
      readonly next: Outside | Paused | InRoom
      readonly caller?: CallId
    }
  /** Copies the data for a merge, before the peer drops them for the cluster `into`. */
  | { readonly type: 'saving'; readonly from: InRoom; readonly into: ClusterId }
  /** Like `saving`, for a cluster that has all the peer's commits. Local reads go on (STAGE8). */
  | { readonly type: 'following'; readonly from: InRoom; readonly into: ClusterId }
  | Replacing
  /** Hands over leadership and vote. An undefined `kind` is the default of a peer that closes. */
  | {
      readonly type: 'departing'
      readonly kind: DepartureKind | undefined
      readonly from: InRoom
    }
  | { readonly type: 'closing'; readonly full: FullDisk | undefined }

/** The peer starts empty. It waits for admission to `into`, or else is a cluster of its own. */
type Replacing = { readonly type: 'replacing'; readonly into: ClusterId | undefined } & (
  | { readonly what: 'history'; readonly next: Outside | Asking }
  /** Replaces the store by new files under a new id. Files with `damage` are kept. */
  | { readonly what: 'store'; readonly damage: HarmonyError | undefined; readonly failures: number }
)

export interface Outside {
  readonly type: 'outside'
}

export type Phase =
  | Outside
  | InRoom
  | Paused
  | Job
  /** The disk was too full for this job, so no peer runs. */
  | { readonly type: 'blocked'; readonly full: FullDisk; readonly job: Job }
  /** `isLost`: another process has the files now. */
  | { readonly type: 'stopped'; readonly why: HarmonyError; readonly isLost: boolean }
  | { readonly type: 'closed' }

// Events and effects

export type Call =
  | Resolve
  | Create
  | { readonly type: 'join'; readonly id: CallId; readonly options: PeerJoin }
  /** `goesOnAlone`: the peer will not come back for a download that it has begun. */
  | { readonly type: 'leave'; readonly id: CallId; readonly isRemoved?: true; readonly goesOnAlone?: boolean }
  | { readonly type: 'recover'; readonly id: CallId }
  | { readonly type: 'close'; readonly id: CallId; readonly departure?: DepartureKind | undefined }

export type Event =
  | Call
  /** Time has passed, or the view has changed. */
  | { readonly type: 'tick' }
  | { readonly type: 'done'; readonly error?: HarmonyError | undefined }
  /** The time of the last `wake` is over. */
  | { readonly type: 'due' }
  | { readonly type: 'lockGranted' }
  | { readonly type: 'lockWithheld'; readonly database: string }
  /** `read` is the result of the effect `barrier`, and `ordered` that of `setVoting`. */
  | { readonly type: 'read'; readonly isDone: boolean }
  | { readonly type: 'ordered' }
  /** A handshake has failed. */
  | { readonly type: 'refused'; readonly error: HarmonyError }
  /** The lock of the storage is lost. */
  | { readonly type: 'lost'; readonly error: HarmonyError }

export type Effect =
  | { readonly type: 'start'; readonly job: Job }
  | { readonly type: 'answer'; readonly id: CallId; readonly error: HarmonyError | undefined }
  /**
   * `error`: the peer goes on. `warning`: the same, but the developer's console shows it too.
   * `paused`: another peer follows. `stopped`: none does.
   */
  | { readonly type: 'report'; readonly as: 'error' | 'warning' | 'paused' | 'stopped'; readonly error: HarmonyError }
  | { readonly type: 'openLinks'; readonly options: PeerJoin; readonly onlyJoins: boolean }
  | { readonly type: 'lockFounding'; readonly room: string }
  | { readonly type: 'askAdmission'; readonly requestedRole: RequestedRole }
  | { readonly type: 'proposeDissolution'; readonly into: ClusterId }
  | { readonly type: 'setVoting'; readonly voting: Voting }
  | { readonly type: 'wake'; readonly afterMs: number }
  /** The peer keeps its data, and commits nothing more (FORK5). */
  | { readonly type: 'fork'; readonly error: HarmonyError }
  /** Stops the peer at once. */
  | { readonly type: 'stop'; readonly why: HarmonyError }
  /** `resume` ends a pause. `abandon` closes the files without a write. */
  | { readonly type: 'resume' | 'abandon' }
  /**
   * `barrier` is a linearizable read. `probeLeaders` asks whether other clusters have a leader.
   * `failRequests` fails the reads and writes of a peer that has left.
   */
  | { readonly type: 'closeLinks' | 'unlockFounding' | 'probeLeaders' | 'barrier' | 'failRequests' }

// What both machines use

export const outside: Outside = { type: 'outside' }

export const initialState = (role: State['role']): State => ({
  role,
  desired: { type: 'none' },
  phase: outside,
  callers: [],
})

export const isWaiting = ({ callers }: State, type: Caller['type']): boolean =>
  callers.some(caller => caller.type === type)

const jobs: readonly Phase['type'][] = [
  'opening',
  'recovering',
  'renaming',
  'probing',
  'recording',
  'saving',
  'following',
  'replacing',
  'departing',
  'closing',
]

export const isJob = (phase: Phase): phase is Job => jobs.includes(phase.type)

/** Undefined while the disk takes writes. */
export function fullDiskIn(phase: Phase): FullDisk | undefined {
  if ('full' in phase) return phase.full
  return phase.type === 'recording' ? fullDiskIn(phase.next) : undefined
}

export const failedAgain = ({ why, failures }: FullDisk): FullDisk => ({ why, failures: failures + 1 })

/**
 * The format levels that this peer advertises: the highest that its build can read, and the highest
 * that it agrees to. For that, the lower option of `openDatabase` and `join` counts.
 */
export function buildIn(
  { desired }: State,
  levelMax = anyLevel,
): { readonly level: number; readonly levelMax: number } {
  const ofJoin = desired.type === 'room' ? desired.options.levelMax : undefined
  return { level: buildLevel, levelMax: Math.min(levelMax, ofJoin ?? anyLevel) }
}

/** The machine waits for no deadline, so it needs no ticks. */
export const isAtRest = ({ phase, callers }: State): boolean =>
  (phase.type === 'member' || phase.type === 'outside') && callers.length === 0
