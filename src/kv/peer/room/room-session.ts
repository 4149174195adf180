/**
 * A room session is a peer's time in one room (one replicated database). It begins when a join
 * starts to look for the room, and ends when that join fails or the peer leaves.
 *
 * The peer's lifecycle (`engine/cluster/lifecycle/`) takes one join, and refuses a second one. But
 * applications join again all the time: each tab does when it opens, and a user repeats a join with
 * `onConflict` to end a conflict. This file gives those later joins their meaning:
 *
 *   the peer                      a later join by the room's link
 *   has no session                goes to the lifecycle
 *   is still joining              waits for the first join, unless it runs in the background
 *   is a member                   succeeds. With `onConflict`, it first looks for a rival
 *   has a rival: another          with `onConflict`, gives up the peer's cluster, and joins the
 *     cluster is in the room        rival by a merge or by discarding its data
 *   is forked: its history        with `onConflict`, begins a new session, which repairs that
 *     contradicts the room's
 *
 * For example, a laptop and a phone each recover the room while the other is off, so it has two
 * clusters. The phone starts, and calls `join(link, { onConflict: 'merge' })`. It is a member
 * already, of its own cluster. So the call waits a moment for connections (`discoverRival`), and
 * finds the laptop's cluster. If that has the room (ROOM17), the phone merges into it. If the
 * laptop is still off, the call succeeds. A phone without other members then keeps the decision
 * (`decided`) until a rival appears.
 *
 * The lifecycle knows nothing of links. To it, a link is a room, a secret and `bootstrap: false`.
 *
 * INVITE2  A join by link founds no room. Only a peer whose own cluster already belongs to the room
 *       enters it without meeting a member.
 * INVITE4  A peer that is in the room of a link may join by that link again, any number of times.
 * INVITE5  With `merge` or `discard-local`, such a join ends a conflict in the room, or is rejected
 *       (ROOM15). `openDatabase` does so only for a peer without other members, because all devices
 *       of an app pass the same options.
 * INVITE7  A device that has none of the room's data yet commits no write and confirms no read by
 *       itself, from the call of `join` on. Only a join with `merge` allows it, because its writes
 *       then come along. INVITE8 (`machine.ts`) says what follows if the join fails.
 */
import { databaseClosed, HarmonyError } from '../../../base/errors.ts'
import { roomHash } from '../../../base/room-hash.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { decodeHome, type KnownHome } from '../../../engine/cluster/lifecycle/home.ts'
import { leftWhileJoining, notAdmitted } from '../../../engine/cluster/lifecycle/messages.ts'
import type { Decision } from '../../../engine/cluster/lifecycle/state.ts'
import { admissionMsMax, linkingMsMax, waitMs } from '../../../engine/cluster/lifecycle/timing.ts'
import { membershipOf } from '../../../engine/cluster/peer-types.ts'
import { lostVoteError } from '../../../engine/cluster/refusals.ts'
import type { Cancel, Platform } from '../../../platform.ts'
import { pause } from '../../clocks/pause.ts'
import type { CoreJoin } from '../../ports/ports.ts'
import { isIn } from './machine.ts'

const lookEveryMs = 50

export interface RoomSessionDeps {
  readonly lifecycle: Lifecycle
  readonly platform: Pick<Platform, 'clock'>
  join(join: CoreJoin): Promise<void>
  /** Reports errors that no caller would see. */
  report(error: unknown): void
}

/** The join that has sent the lifecycle looking for its room. */
interface RoomSession {
  /** The join as the application has asked for it. */
  readonly join: CoreJoin
  readonly sinceMs: number
  readonly joined: Promise<void>
}

export class RoomSessions {
  last: RoomSession | undefined
  private readonly deps: RoomSessionDeps
  /**
   * An `onConflict` that waits for a conflict. A sole member is in its room before it has met any
   * peer, so a rival may show up after the join has succeeded.
   */
  private decided: { readonly join: CoreJoin; readonly onConflict: Decision; readonly untilMs: number } | undefined
  /** Counts the calls of `dropDecisions`, so that a join can tell that it was cancelled. */
  private round = 0
  /** Callbacks that check whether a join in the background has ended. */
  private readonly waiting = new Set<() => void>()

  constructor(deps: RoomSessionDeps) {
    this.deps = deps
  }

  get current(): RoomSession | undefined {
    return this.deps.lifecycle.current.desired.type === 'room' ? this.last : undefined
  }

  /** The peer is looking for its room in the background, and has changed nothing yet. */
  get isSearching(): boolean {
    const { peer, current } = this.deps.lifecycle
    const join = this.current?.join
    if (join?.background !== true || peer.isForked || peer.room!.voteCheck.verdict !== undefined) return false
    const status = this.statusIn(join.room)
    return status !== 'member' && (status !== 'asked' || current.phase.type === 'looking')
  }

  /** Begins a room session. @param given The join that the lifecycle gets, if that differs. */
  enter(join: CoreJoin, given = join): Promise<void> {
    const sinceMs = this.deps.platform.clock.now()
    const joining = this.deps.join(given)
    this.last = { join, sinceMs, joined: join.background === true ? joining : this.unlessDiverged(join, joining) }
    return this.last.joined
  }

  /**
   * The lifecycle completes no join while the witness lacks commits of this peer, and a timeout
   * would end the hold on the room (WIT11). So the join decides, or the member is in as it is.
   */
  private unlessDiverged(join: CoreJoin, joining: Promise<void>): Promise<void> {
    const decides = join.onConflict !== 'fail'
    return new Promise((resolve, reject) => {
      const look = (): void => {
        const { peer } = this.deps.lifecycle
        if (!peer.room!.witness.isDiverged || peer.isForked || !(decides || this.statusIn(join.room) === 'member'))
          return
        this.waiting.delete(look)
        // The waiting join then repairs the fork (FORK5).
        if (decides) peer.room!.forked(false)
        else resolve()
      }
      this.waiting.add(look)
      void joining.then(resolve, reject).then(() => this.waiting.delete(look))
    })
  }

  /** Forgets the `onConflict` of earlier joins, so that it cannot take effect later. */
  dropDecisions(): void {
    this.decided = undefined
    this.round++
  }

  /**
   * Handles a later join, as in the header's table. It begins no session unless the peer is forked.
   */
  join(join: CoreJoin, hasLink: boolean): Promise<void> {
    if (this.deps.lifecycle.peer.isForked) return this.joinForked(join)
    const session = this.current
    if (session === undefined) return this.deps.join(join)
    // The sole voter has lost commits (FORK7). No join can help before a member has recovered.
    const { verdict } = this.deps.lifecycle.peer.room!.voteCheck
    if (verdict !== undefined && join.background !== true && !this.hasConflict)
      return Promise.reject(lostVoteError('ROOM_CONFLICT', verdict))
    // A search would go on without this `onConflict`, so the join must not pass for done.
    const decides = join.onConflict !== 'fail' && (!this.isSearching || this.hasConflict)
    // The lifecycle refuses any other join, with the right error.
    return (hasLink || decides) && isIn(session.join, join) ? this.joinAgain(session, join) : this.deps.join(join)
  }

  /**
   * Only a join with `merge` or `discard-local` repairs a fork (FORK5). If it fails, the peer keeps
   * its link, so that the application can try again.
   */
  private async joinForked(join: CoreJoin): Promise<void> {
    // The lifecycle refuses this join, with the right error.
    if (join.onConflict === 'fail' && join.background !== true) return this.deps.join(join)
    const session = this.current
    // A tab that only opens the database must not cancel the repair that another tab has begun.
    if (join.onConflict === 'fail' && session !== undefined) return
    // The lifecycle takes one join at a time, and the join by the stored link may still be waiting
    // for the log.
    const { round } = this
    if (session?.join.background === true && session.join.onConflict === 'fail') await session.joined
    if (this.round !== round) throw leftWhileJoining()
    await this.enter(join)
  }

  /**
   * Applies this join's `onConflict` if the peer turns out to be forked before it is a member
   * (FORK5). The join by the stored link has begun without the options of `openDatabase`.
   */
  private decideFork(join: CoreJoin, isWanted: () => boolean): void {
    const { lifecycle } = this.deps
    const look = (): void => {
      const isOver = !isWanted() || lifecycle.current.phase.type === 'member'
      const { peer } = lifecycle
      // A merge loses nothing, and the witness takes no writes until this peer decides (WIT11).
      const merges = join.onConflict === 'merge' && join.background === true && peer.room!.witness.isDiverged
      if (!isOver && !merges && !peer.isForked) return
      this.waiting.delete(look)
      if (isOver) return
      this.decided = undefined
      peer.room!.forked(false)
      this.joinForked({ ...join, background: true }).catch(this.deps.report)
    }
    this.waiting.add(look)
    look()
  }

  /** Joins the room that the peer is already in, or is entering (INVITE4). */
  private async joinAgain(session: RoomSession, join: CoreJoin): Promise<void> {
    const { round } = this
    const isWanted = (): boolean => this.current === session && this.round === round
    const isAwaited = join.background !== true
    const status = this.statusIn(join.room)
    if (isAwaited) await session.joined
    const mustDecide = (): boolean => join.onConflict !== 'fail' && this.isStranded
    if (isAwaited && status === 'asked') await this.untilMember(mustDecide)
    const { onConflict } = join
    const isMember = status === 'member' || (status === 'asked' && mustDecide())
    if (isAwaited && onConflict !== 'fail' && isMember) await this.discoverRival(session, join.timeoutMs)
    if (onConflict === 'fail' || !isWanted()) return
    if (isAwaited && this.deps.lifecycle.peer.isForked) return this.joinForked(join)
    this.decideFork(join, isWanted)
    if (!isMember) return
    if (isAwaited && this.deps.lifecycle.peer.room!.witness.isDiverged) {
      // The histories of the peer and its witness differ, and no device resolves that by itself
      // (WIT6). With this call, the application has chosen the witness's.
      this.deps.lifecycle.peer.room!.forked(false)
      return this.joinForked(join)
    }
    if (isAwaited && this.hasConflict) return this.giveWay(onConflict)
    const witness = this.deps.lifecycle.peer.room!.witness.report
    // The witness has lost data, so there is no history to adopt before a device has recovered.
    if (isAwaited && witness?.status === 'lost') throw new HarmonyError('NO_QUORUM', witness.explanation)
    // `discard-local` expires, because what is written long after the call must not be discarded.
    const validMs = onConflict === 'merge' ? Number.POSITIVE_INFINITY : linkingMsMax.answered
    this.decided = { join, onConflict, untilMs: this.deps.platform.clock.now() + validMs }
    this.applyDecision()
  }

  /**
   * Waits a limited time for another cluster to show up in the room (INVITE5). Right after a start
   * or a recovery, the peer is not connected to it yet.
   */
  private async discoverRival(session: RoomSession, timeoutMs = Number.POSITIVE_INFINITY): Promise<void> {
    const { lifecycle, platform } = this.deps
    const { clock } = platform
    const startMs = clock.now()
    while (this.current === session && !this.hasConflict) {
      const { peer } = lifecycle
      const { links } = peer.room!
      const linking = links.linking()
      const isCutOff = !links.reachable() && links.troubles.outages.length > 0
      const isSettled = peer.health() === 'ok' && clock.now() - session.sinceMs >= waitMs.discovery
      const limitMs = linking !== 'none' ? linkingMsMax[linking] : isCutOff || isSettled ? 0 : waitMs.discovery
      // Use at most half of the join's time limit: a timeout could make a member leave its room.
      if (clock.now() - startMs >= Math.min(limitMs, timeoutMs / 2 - lookEveryMs)) return
      await pause(clock, lookEveryMs)
    }
  }

  private get hasConflict(): boolean {
    const { peer } = this.deps.lifecycle
    return peer.isForked || peer.room!.hasRival
  }

  /** The peer was admitted (LIFE10), but its cluster cannot complete the join any more. */
  private get isStranded(): boolean {
    const { peer } = this.deps.lifecycle
    const isOver = this.hasConflict || peer.room!.witness.report?.status === 'lost'
    return isOver && this.hasOtherMembers && peer.health() === 'no-quorum'
  }

  private get hasOtherMembers(): boolean {
    const { peer } = this.deps.lifecycle
    return membershipOf(peer.id, peer.summary().raft).hasOtherMembers
  }

  /** Gives up the peer's cluster for its rival, and waits to be a member there (INVITE5). */
  private async giveWay(onConflict: Decision): Promise<void> {
    const { lifecycle } = this.deps
    const { cluster } = lifecycle.peer
    await new Promise<void>((resolve, reject) =>
      lifecycle.resolve(onConflict, error => (error ? reject(error) : resolve())),
    )
    if (lifecycle.peer.cluster !== cluster) await this.untilMember()
  }

  private applyDecision(): void {
    const { decided } = this
    if (decided === undefined) return
    const isOver = this.hasOtherMembers || this.deps.platform.clock.now() > decided.untilMs
    if (!isOver && !this.hasConflict) return
    this.decided = undefined
    if (isOver) return
    // If the conflict came before the peer was in the Raft configuration, it has ended the session.
    const isInRoom = this.current !== undefined && !this.deps.lifecycle.peer.isForked
    const joining = isInRoom ? this.giveWay(decided.onConflict) : this.enter({ ...decided.join, background: true })
    joining.catch(this.deps.report)
  }

  private untilMember(isInVain = () => false): Promise<void> {
    const { lifecycle, platform } = this.deps
    return new Promise((resolve, reject) => {
      const end = (error?: HarmonyError): void => {
        this.waiting.delete(look)
        cancel()
        if (error === undefined) resolve()
        else reject(error)
      }
      const look = (): void => {
        const { desired, phase } = lifecycle.current
        if (phase.type === 'member' || isInVain()) end()
        else if (desired.type !== 'room') end(leftWhileJoining())
      }
      let cancel: Cancel
      // The time limit starts again while data arrive, because a download may take much longer.
      const awaitData = (): void => {
        const { received } = lifecycle.peer.room!
        const check = (): void => (lifecycle.peer.room!.received === received ? end(notAdmitted()) : awaitData())
        cancel = platform.clock.after(admissionMsMax, check, () => end(databaseClosed()))
      }
      awaitData()
      this.waiting.add(look)
      look()
    })
  }

  /** Called after each change of the peer. */
  onChange(): void {
    if (this.waiting.size > 0) for (const look of [...this.waiting]) look()
    this.applyDecision()
  }

  private statusIn(room: string): KnownHome['status'] | undefined {
    const home = decodeHome(this.deps.lifecycle.store.superblock.home)
    return home.status !== 'none' && home.room === roomHash(room) ? home.status : undefined
  }
}
