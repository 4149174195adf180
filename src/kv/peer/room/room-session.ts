/**
 * The stay of a peer in its room: the join that has begun it, and later joins of the same room. The
 * life machine knows nothing of links. To it, a link is a room, a secret and `bootstrap: false`.
 *
 * INVITE2  A join by link founds no room. Only a peer whose own cluster is at home in the room
 *       enters it without meeting a member.
 * INVITE4  A peer that is in the room of a link may join by that link again, any number of times.
 * INVITE5  With `merge` or `discard-local`, such a join ends a conflict in the room, or is rejected
 *       (ROOM15). `open` does so only for a peer without other members: all devices of an app
 *       pass the same options.
 * INVITE7  A device with nothing yet (`holding.ts`) commits and confirms nothing alone, from the
 *       call of `join` on. Only a join with `merge` lets it: its writes then come along.
 */
import { databaseClosed, HarmonyError } from '../../../base/errors.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { decodeHome, type KnownHome, roomHash } from '../../../engine/cluster/lifecycle/home.ts'
import type { Decision } from '../../../engine/cluster/lifecycle/machine.ts'
import { leftWhileJoining, notAdmitted } from '../../../engine/cluster/lifecycle/messages.ts'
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

/** The join that has made the life machine aim for its room. */
interface RoomSession {
  /** The join as the application has asked for it. */
  readonly join: CoreJoin
  readonly sinceMs: number
  readonly joined: Promise<void>
}

export class RoomSessions {
  last: RoomSession | undefined
  private readonly deps: RoomSessionDeps
  /** A lone member is in its room before it has met any peer, so its decision has to wait. */
  private decided: { readonly join: CoreJoin; readonly onConflict: Decision; readonly untilMs: number } | undefined
  /** Counts the calls of `dropDecisions`. */
  private round = 0
  /** Callbacks that check whether a join in the background has ended. */
  private readonly waiting = new Set<() => void>()

  constructor(deps: RoomSessionDeps) {
    this.deps = deps
  }

  get current(): RoomSession | undefined {
    return this.deps.lifecycle.current.desired.type === 'room' ? this.last : undefined
  }

  /** The stay looks for its room in the background, and has changed nothing yet. */
  get isSearching(): boolean {
    const { peer, current } = this.deps.lifecycle
    const join = this.current?.join
    if (join?.background !== true || peer.isForked || peer.voteCheck.verdict !== undefined) return false
    const status = this.statusIn(join.room)
    return status !== 'member' && (status !== 'asked' || current.phase.type === 'looking')
  }

  /** @param given What the life machine gets, if that differs. */
  enter(join: CoreJoin, given = join): Promise<void> {
    this.last = { join, sinceMs: this.deps.platform.clock.now(), joined: this.deps.join(given) }
    return this.last.joined
  }

  /** What earlier joins have asked for must not take effect later. */
  dropDecisions(): void {
    this.decided = undefined
    this.round++
  }

  /** A join that begins no stay, unless the peer is forked. */
  join(join: CoreJoin, hasLink: boolean): Promise<void> {
    if (this.deps.lifecycle.peer.isForked) return this.joinForked(join)
    const session = this.current
    if (session === undefined) return this.deps.join(join)
    // FORK7. No join can help before a member has recovered.
    const { verdict } = this.deps.lifecycle.peer.voteCheck
    if (verdict !== undefined && join.background !== true && !this.hasConflict)
      return Promise.reject(lostVoteError('ROOM_CONFLICT', verdict))
    const decides = join.onConflict !== 'fail' && this.hasConflict
    // The life machine refuses any other join.
    return (hasLink || decides) && isIn(session.join, join) ? this.joinAgain(session, join) : this.deps.join(join)
  }

  /** FORK5. Whatever fails, the peer keeps its link, with which the application can try again. */
  private async joinForked(join: CoreJoin): Promise<void> {
    // The life machine refuses this join.
    if (join.onConflict === 'fail' && join.background !== true) return this.deps.join(join)
    const session = this.current
    // A tab that only opens must not cancel the decision of another one.
    if (join.onConflict === 'fail' && session !== undefined) return
    // The life machine takes one join at a time, and that of a remembered link waits for the log.
    const { round } = this
    if (session?.join.background === true && session.join.onConflict === 'fail') await session.joined
    if (this.round !== round) throw leftWhileJoining()
    await this.enter(join)
  }

  /** FORK5. The join of a remembered link has begun without the options of `open`. */
  private decideFork(join: CoreJoin, isWanted: () => boolean): void {
    const { lifecycle } = this.deps
    const look = (): void => {
      const isOver = !isWanted() || lifecycle.current.phase.type === 'member'
      if (!isOver && !lifecycle.peer.isForked) return
      this.waiting.delete(look)
      if (!isOver) this.joinForked({ ...join, background: true }).catch(this.deps.report)
    }
    this.waiting.add(look)
    look()
  }

  /** INVITE4 */
  private async joinAgain(session: RoomSession, join: CoreJoin): Promise<void> {
    const { round } = this
    const isWanted = (): boolean => this.current === session && this.round === round
    if (join.onConflict !== 'fail') this.decideFork(join, isWanted)
    const isAwaited = join.background !== true
    const status = this.statusIn(join.room)
    if (isAwaited) await session.joined
    const mustDecide = (): boolean => join.onConflict !== 'fail' && this.isStranded
    if (isAwaited && status === 'asked') await this.untilMember(mustDecide)
    const { onConflict } = join
    const isMember = status === 'member' || (status === 'asked' && mustDecide())
    if (isAwaited && onConflict !== 'fail' && isMember) await this.discoverRival(session, join.timeoutMs)
    if (onConflict === 'fail' || !isMember || !isWanted()) return
    if (isAwaited && this.deps.lifecycle.peer.witness.isDiverged) {
      // WIT6: the application has chosen the history of the witness.
      this.deps.lifecycle.peer.forked(false)
      return this.joinForked(join)
    }
    if (isAwaited && this.hasConflict) return this.giveWay(onConflict)
    const witness = this.deps.lifecycle.peer.witness.report
    // There is nothing to follow before a device has recovered.
    if (isAwaited && witness?.status === 'lost') throw new HarmonyError('NO_QUORUM', witness.explanation)
    // What is written long after the call must not be discarded.
    const validMs = onConflict === 'merge' ? Number.POSITIVE_INFINITY : linkingMsMax.answered
    this.decided = { join, onConflict, untilMs: this.deps.platform.clock.now() + validMs }
    this.applyDecision()
  }

  /** INVITE5. Right after an opening or a recovery, the other cluster is not linked yet. */
  private async discoverRival(session: RoomSession, timeoutMs = Number.POSITIVE_INFINITY): Promise<void> {
    const { lifecycle, platform } = this.deps
    const { clock } = platform
    const startMs = clock.now()
    while (this.current === session && !this.hasConflict) {
      const { peer } = lifecycle
      const { links } = peer
      const linking = links.linking()
      const isCutOff = !links.reachable() && links.troubles.outages.length > 0
      const isSettled = peer.health() === 'ok' && clock.now() - session.sinceMs >= waitMs.discovery
      const limitMs = linking !== 'none' ? linkingMsMax[linking] : isCutOff || isSettled ? 0 : waitMs.discovery
      // A member must not lose its room over this wait.
      if (clock.now() - startMs >= Math.min(limitMs, timeoutMs / 2 - lookEveryMs)) return
      await pause(clock, lookEveryMs)
    }
  }

  private get hasConflict(): boolean {
    return this.deps.lifecycle.peer.hasRival
  }

  /** The peer was admitted (LIFE10), but its cluster cannot complete the join any more. */
  private get isStranded(): boolean {
    const { peer } = this.deps.lifecycle
    const isOver = this.hasConflict || peer.witness.report?.status === 'lost'
    return isOver && this.hasOtherMembers && peer.health() === 'no-quorum'
  }

  private get hasOtherMembers(): boolean {
    const { peer } = this.deps.lifecycle
    return membershipOf(peer.id, peer.summary().raft).hasOtherMembers
  }

  /** INVITE5 */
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
    // The conflict has ended the stay if it came before the peer had entered the configuration.
    const joining = this.current ? this.giveWay(decided.onConflict) : this.enter({ ...decided.join, background: true })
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
      // A download on a slow line may take much longer.
      const awaitData = (): void => {
        const { received } = lifecycle.peer
        const check = (): void => (lifecycle.peer.received === received ? end(notAdmitted()) : awaitData())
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
