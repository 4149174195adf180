/**
 * Keeps the members and the leader of every space in step with space 0. Each space is a Raft group
 * with a configuration of its own, but all groups run on the same peers. So membership is decided
 * once, by the autopilot in space 0, and the leader of each other group copies the result.
 *
 * RECON1  A leader proposes the configuration of space 0 only after a linearizable read there that
 *       began in its own term. Otherwise it could bring back an older configuration than the one
 *       that an earlier leader of its group had proposed.
 * RECON2  The autopilot makes no further change, and a peer that leaves is not told so, until
 *       every group has followed. Otherwise peers that leave one after the other could take away
 *       the majority of a group that is slower than space 0. A group that has lost its leader for
 *       good does not hold up the others.
 * RECON3  Leadership goes to the leader of space 0, so that a transaction across spaces finds all
 *       leaders on one peer. One group at a time, because its writes wait during a transfer.
 * RECON4  A leader that hears nothing from space 0 passes leadership on. Space 0 may have removed
 *       it. It does not know that, and would hold up all further changes (RECON2), its own return
 *       included.
 */
import type { PeerId } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'
import { votesAlone } from '../../raft/configuration.ts'
import type { Configuration, RaftStatus } from '../../raft/types.ts'
import type { Group } from '../group.ts'
import { hasCaughtUp } from '../peer-types.ts'
import { approach } from './approach.ts'
import type { DepartureKind } from './departures.ts'

const barrierMs = 2000
const transferEveryMs = 5000
/** Longer than most elections in space 0. */
const outOfTouchMs = 3000
/** A group without a leader for this long no longer holds up changes of space 0. */
const lostMsMax = 10_000

export interface ReconcilerDeps {
  readonly clock: Pick<Clock, 'now'>
  readonly self: PeerId
  /** Space 0. */
  readonly home: Group
  isLinked(id: PeerId): boolean
  /** This peer's own departure. */
  departure(): DepartureKind | 'no'
}

export class Reconciler {
  private readonly deps: ReconcilerDeps
  /** Groups that wait for their read in space 0. */
  private readonly asking = new Set<Group>()
  private transferredMs = Number.NEGATIVE_INFINITY

  constructor(deps: ReconcilerDeps) {
    this.deps = deps
  }

  /** Called on every tick for each group but that of space 0. */
  tick(group: Group): void {
    const { home } = this.deps
    const status = group.replica?.status()
    const model = home.replica?.status()
    if (status?.role !== 'leader' || status.transferee !== undefined || model === undefined) return
    const hasFollowed = hasSameMembers(status.configuration, model.configuration)
    // A departing leader first copies the configuration, and only then hands over. If its
    // successors depart too, none of them would ever copy it.
    const handsOver = this.deps.departure() !== 'no' && hasFollowed && !status.changePending
    if (handsOver && group.replica?.transferLeadership() === true) return
    if (this.isOutOfTouch()) return this.giveUp(group)
    if (!hasFollowed && this.mayFollow(status, model)) this.follow(group, status)
    else this.passOn(group, status)
  }

  /** Whether these groups have the configuration of space 0 (RECON2). */
  haveFollowed(groups: Iterable<Group>): boolean {
    const model = this.deps.home.replica?.status()
    for (const { replica, leaderSeenMs } of groups) {
      if (replica === undefined || this.deps.clock.now() - leaderSeenMs > lostMsMax) continue
      const status = replica.status()
      if (status.changePending || model === undefined) return false
      if (!hasSameMembers(status.configuration, model.configuration)) return false
    }
    return true
  }

  /**
   * Neither group may have a change pending. The exception is a sole voter, which can take back a
   * promotion that is still pending in the group (PILOT12).
   */
  private mayFollow(status: RaftStatus, model: RaftStatus): boolean {
    return !model.changePending && (!status.changePending || votesAlone(model.configuration, this.deps.self))
  }

  private follow(group: Group, { term }: RaftStatus): void {
    if (this.asking.has(group)) return
    this.asking.add(group)
    const { home, self } = this.deps
    home.clients.reads.barrier(home.stretchedMs(barrierMs), error => {
      this.asking.delete(group)
      const { replica } = group
      const status = replica?.status()
      const model = home.replica?.status()
      if (error !== undefined || replica === undefined || model === undefined) return
      // The read counts only if this peer has led the group in the same term throughout (RECON1).
      if (status?.role !== 'leader' || status.term !== term || !this.mayFollow(status, model)) return
      const { voters, learners } = model.configuration
      if (hasSameMembers(status.configuration, model.configuration)) return
      approach(replica, status, { voters, learners }, id => id !== self && this.deps.isLinked(id))
    })
  }

  private isOutOfTouch(): boolean {
    const { home, clock } = this.deps
    return home.leader === undefined && clock.now() - home.leaderSeenMs > home.stretchedMs(outOfTouchMs)
  }

  /** Hands over a group, because space 0 is silent and may have removed this peer (RECON4). */
  private giveUp(group: Group): void {
    const now = this.deps.clock.now()
    if (now - this.transferredMs < transferEveryMs) return
    if (group.replica?.transferLeadership() === true) this.transferredMs = now
  }

  /** Transfers a group to the leader of space 0, so that one peer leads all groups (RECON3). */
  private passOn(group: Group, { configuration, progress, lastIndex, quiesced }: RaftStatus): void {
    const { home, self, clock } = this.deps
    const { leader } = home
    if (leader === undefined || leader === self || quiesced || !configuration.voters.includes(leader)) return
    if (!this.deps.isLinked(leader) || clock.now() - this.transferredMs < transferEveryMs) return
    const match = progress.find(({ id }) => id === leader)?.match ?? 0
    if (!hasCaughtUp(match, lastIndex)) return
    this.transferredMs = clock.now()
    group.replica?.transferLeadership(leader)
  }
}

const hasSameMembers = (a: Configuration, b: Configuration): boolean =>
  a.outgoing.length === 0 && b.outgoing.length === 0 && isSame(a.voters, b.voters) && isSame(a.learners, b.learners)

/** Both are sorted. */
const isSame = (a: readonly PeerId[], b: readonly PeerId[]): boolean =>
  a.length === b.length && a.every((id, i) => id === b[i])
