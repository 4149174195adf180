/**
 * A graceful departure. To Raft, a voter that just closes has crashed: it still counts towards the
 * size of the majority, and if it led, writes wait for an election. So a peer that closes or leaves
 * first hands over its leadership and, depending on the `DepartureKind`, its vote or membership.
 *
 * A follower repeats its request to the leader. A departing leader sends none: its membership
 * controller reads `kind`, and transfers leadership. The departure ends when the leader confirms
 * it, when the configuration shows it, or after a few seconds. A closing tab has little time, and
 * the other members usually cope with a peer that vanishes.
 *
 * Departures in the same moment can cross. If the member that was to take the only vote has gone,
 * the closing one keeps it, and so may one that has left. If votes are given to members that have
 * just gone, the leader takes them back (`takeVoteBack` in `raft/leader.ts`). If it is killed
 * first, the room needs a majority of both the former and the new voters to complete the change.
 *
 * The only voter is replaced in three steps: it promotes its successor, transfers leadership, and
 * is demoted. Two voters are worse than one, so a departure waits longer while a change is under
 * way.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { ClusterId, PeerId } from '../../../base/ids.ts'
import type { Clock, Done } from '../../../platform.ts'
import type { Advert } from '../../mesh/types.ts'
import { isJoint, isWitnessed, membersOf, votersOf } from '../../raft/configuration.ts'
import type { RaftStatus } from '../../raft/types.ts'
import type { Replica } from '../../raft-group/replica.ts'
import { stretchedMs } from '../network/margin.ts'
import { leaderOf, type Membership } from '../peer-types.ts'
import type { VotersDeps } from './deps.ts'

/**
 * `hand-over`: stays a voter and only transfers leadership. `demote`: stays as a learner. `remove`:
 * leaves for good.
 */
export type DepartureKind = 'hand-over' | 'demote' | 'remove'

const askEveryMs = 200
const patienceMs: Record<DepartureKind, number> = { 'hand-over': 1000, demote: 1500, remove: 5000 }
/**
 * For a change of voters that has begun, and for the vote of a server. A hand-over takes five syncs
 * and more in a row, which can be seconds on a busy machine.
 */
const longPatienceMs = 5000

export interface DeparturesDeps extends VotersDeps {
  /** Stands still while this process cannot run, because its hand-over does not advance then. */
  readonly awakeClock: Pick<Clock, 'now'>
  /** The other groups of this peer, with the same members. */
  readonly spaces: {
    /** All of them have taken over the configuration of space 0 (RECON2). */
    readonly haveFollowed: boolean
    /** One of them still has this peer's leadership, vote or membership. */
    need(kind: DepartureKind): boolean
  }
}

/**
 * The leader is about to complete a joint configuration, or to take it back. A voter that went now
 * would need majorities of both halves to be elected when it returns.
 */
const isAmidJoint = (status: RaftStatus): boolean => isJoint(status.configuration) && leaderOf(status) !== undefined

export class Departures {
  private readonly deps: DeparturesDeps
  private current:
    | { readonly kind: DepartureKind; readonly sinceMs: number; askedMs: number; readonly done: () => void }
    | undefined

  constructor(deps: DeparturesDeps) {
    this.deps = deps
  }

  /** This peer's own departure, which the autopilot needs while the peer leads. */
  get kind(): DepartureKind | 'no' {
    return this.current?.kind ?? 'no'
  }

  begin(kind: DepartureKind, done: () => void): void {
    this.finish()
    this.current = { kind, sinceMs: this.deps.awakeClock.now(), askedMs: Number.NEGATIVE_INFINITY, done }
    this.tick()
  }

  confirmed(): void {
    this.finish()
  }

  tick(): void {
    const { current } = this
    if (current === undefined) return
    const { awakeClock, links } = this.deps
    const { kind } = current
    const status = this.deps.replica()?.status()
    const now = awakeClock.now()
    if (status === undefined || this.isOver(kind, status) || now - current.sinceMs >= this.patienceMs(kind, status))
      return this.finish()
    if (status.role === 'leader' || kind === 'hand-over') return
    const leader = leaderOf(status)
    if (leader === undefined || now - current.askedMs < askEveryMs) return
    current.askedMs = now
    links.send(leader, { type: 'depart', remove: kind === 'remove' })
  }

  /** The others no longer need this peer, or cannot take over from it. */
  private isOver(kind: DepartureKind, status: RaftStatus): boolean {
    const { self, links, spaces } = this.deps
    const { configuration, changePending, role } = status
    const { voters, outgoing } = configuration
    // The witness tells the others at once when the leader's connection ends.
    if (isWitnessed(configuration) && kind !== 'remove') return true
    if (isAmidJoint(status)) return false
    const members = membersOf(configuration)
    // Only a voter can take over leadership.
    const successors = kind === 'hand-over' ? voters : members
    if (!successors.some(id => id !== self && links.adverts.has(id))) {
      // No successor is linked. If one was lost amid a hand-over, the leader must still take its
      // vote back (PILOT12).
      const mayTakeBack =
        kind !== 'hand-over' && role === 'leader' && members.length > 1 && votersOf(configuration).length <= 2
      return !mayTakeBack || !this.isChanging(status)
    }
    // The change that takes this peer's vote needs a majority of the former voters, too.
    const isDeciding =
      outgoing.includes(self) && outgoing.filter(id => links.adverts.has(id)).length * 2 <= outgoing.length
    if (isDeciding || spaces.need(kind)) return false
    const isOut = kind === 'demote' && !voters.includes(self) && !changePending
    return !members.includes(self) || (role !== 'leader' && (kind === 'hand-over' || isOut))
  }

  /** An even number of voters is only a step, and spaces follow each change (RECON2). */
  private isChanging({ configuration, changePending }: RaftStatus): boolean {
    return changePending || configuration.voters.length % 2 === 0 || !this.deps.spaces.haveFollowed
  }

  private patienceMs(kind: DepartureKind, status: RaftStatus): number {
    const { self, links } = this.deps
    const isLong = kind === 'demote' && (links.about(self)?.server === true || this.isChanging(status))
    return stretchedMs(
      links,
      status.configuration.voters,
      isLong || isAmidJoint(status) ? longPatienceMs : patienceMs[kind],
    )
  }

  private finish(): void {
    const { current } = this
    this.current = undefined
    current?.done()
  }
}

/**
 * How a closing peer departs. A tab gives up its vote. A Node peer will come back, so it keeps the
 * vote if the others can commit without it. A server keeps it in any case, unless another server
 * has none. Otherwise the last of three to close would be the only voter.
 */
export function defaultDeparture(
  kind: 'tab' | 'node',
  { id: self, voters, cluster, everyone }: Pick<Membership, 'voters' | 'everyone'> & { id: PeerId; cluster: ClusterId },
  isServer: boolean,
  linked: ReadonlyMap<PeerId, Pick<Advert, 'cluster' | 'server'>>,
  hasUnmetLearner: boolean,
): 'demote' | 'hand-over' {
  const remaining = voters.filter(id => id !== self && linked.has(id)).length
  if (remaining * 2 > voters.length) return kind === 'node' || isServer ? 'hand-over' : 'demote'
  // Two voters are amid a hand-over, which has to end with one (PILOT12).
  if (!isServer || everyone || voters.length === 2) return 'demote'
  const servers = [...linked].filter(([, said]) => said.server === true && said.cluster === cluster)
  // A learner that this peer has never met may be a new server.
  return servers.some(([id]) => hasUnmetLearner || !voters.includes(id)) ? 'demote' : 'hand-over'
}

const handOverMsMax = 5000

/**
 * Transfers leadership to `to`, or to the most advanced voter, and checks every `everyMs` whether
 * that succeeded.
 */
export function transferLeadership(
  replica: () => Replica | undefined,
  to: PeerId | undefined,
  clock: Clock,
  everyMs: number,
  done: Done,
): void {
  const leader = replica()
  if (leader?.status().role !== 'leader') {
    const message = 'only the leader can transfer leadership: call this on the leading peer'
    return done(new HarmonyError('NOT_MEMBER', message, { retryable: true }))
  }
  if (!leader.transferLeadership(to)) {
    const message = `leadership cannot go to ${to ?? 'another peer'}: it must be a voter other than the leader`
    return done(new HarmonyError('VALIDATION', message))
  }
  const began = clock.now()
  const look = (): void => {
    const now = replica()?.status()
    if (now === undefined || now.role !== 'leader') return done(undefined)
    if (now.transferee === undefined || clock.now() - began > handOverMsMax) {
      return done(new HarmonyError('TIMEOUT', 'no other peer took over leadership in time; this peer still leads'))
    }
    clock.after(everyMs, look)
  }
  look()
}
