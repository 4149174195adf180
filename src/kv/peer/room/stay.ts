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
import type { Life } from '../../../engine/cluster/life/driver.ts'
import { decodeHome, type KnownHome, roomHash } from '../../../engine/cluster/life/home.ts'
import type { Decision } from '../../../engine/cluster/life/machine.ts'
import { leftWhileJoining, notAdmitted } from '../../../engine/cluster/life/messages.ts'
import { admissionMsMax, linkingMsMax, waitMs } from '../../../engine/cluster/life/timing.ts'
import { membershipOf } from '../../../engine/cluster/peer-types.ts'
import { lostVoteError } from '../../../engine/cluster/refusals.ts'
import type { Cancel, Platform } from '../../../platform.ts'
import { pause } from '../../clocks/pause.ts'
import type { CoreJoin } from '../../ports/ports.ts'
import { isIn } from './machine.ts'

const lookEveryMs = 50

export interface StayHost {
  readonly life: Life
  readonly platform: Pick<Platform, 'clock'>
  join(join: CoreJoin): Promise<void>
  /** Reports errors that no caller would see. */
  report(error: unknown): void
}

/** The join that has made the life machine aim for its room. */
interface Stay {
  /** The join as the application has asked for it. */
  readonly join: CoreJoin
  readonly sinceMs: number
  readonly joined: Promise<void>
}

export class Stays {
  last: Stay | undefined
  private readonly host: StayHost
  /** A lone member is in its room before it has met any peer, so its decision has to wait. */
  private decided: { readonly join: CoreJoin; readonly onConflict: Decision; readonly untilMs: number } | undefined
  /** Counts the calls of `dropDecisions`. */
  private round = 0
  /** Callbacks that check whether a join in the background has ended. */
  private readonly waiting = new Set<() => void>()

  constructor(host: StayHost) {
    this.host = host
  }

  get current(): Stay | undefined {
    return this.host.life.current.desired.type === 'room' ? this.last : undefined
  }

  /** The stay looks for its room in the background, and has changed nothing yet. */
  get isSearching(): boolean {
    const { peer, current } = this.host.life
    const join = this.current?.join
    if (join?.background !== true || peer.isForked || peer.voteCheck.verdict !== undefined) return false
    const standing = this.standingIn(join.room)
    return standing !== 'member' && (standing !== 'asked' || current.phase.type === 'looking')
  }

  /** @param given What the life machine gets, if that differs. */
  enter(join: CoreJoin, given = join): Promise<void> {
    this.last = { join, sinceMs: this.host.platform.clock.now(), joined: this.host.join(given) }
    return this.last.joined
  }

  /** What earlier joins have asked for must not take effect later. */
  dropDecisions(): void {
    this.decided = undefined
    this.round++
  }

  /** A join that begins no stay, unless the peer is forked. */
  join(join: CoreJoin, hasLink: boolean): Promise<void> {
    if (this.host.life.peer.isForked) return this.joinForked(join)
    const stay = this.current
    if (stay === undefined) return this.host.join(join)
    // FORK7. No join can help before a member has recovered.
    const { verdict } = this.host.life.peer.voteCheck
    if (verdict !== undefined && join.background !== true && !this.hasConflict)
      return Promise.reject(lostVoteError('ROOM_CONFLICT', verdict))
    const decides = join.onConflict !== 'fail' && this.hasConflict
    // The life machine refuses any other join.
    return (hasLink || decides) && isIn(stay.join, join) ? this.joinAgain(stay, join) : this.host.join(join)
  }

  /** FORK5. Whatever fails, the peer keeps its link, with which the application can try again. */
  private async joinForked(join: CoreJoin): Promise<void> {
    // The life machine refuses this join.
    if (join.onConflict === 'fail' && join.background !== true) return this.host.join(join)
    const stay = this.current
    // A tab that only opens must not cancel the decision of another one.
    if (join.onConflict === 'fail' && stay !== undefined) return
    // The life machine takes one join at a time, and that of a remembered link waits for the log.
    const { round } = this
    if (stay?.join.background === true && stay.join.onConflict === 'fail') await stay.joined
    if (this.round !== round) throw leftWhileJoining()
    await this.enter(join)
  }

  /** FORK5. The join of a remembered link has begun without the options of `open`. */
  private decideFork(join: CoreJoin, isWanted: () => boolean): void {
    const { life } = this.host
    const look = (): void => {
      const isOver = !isWanted() || life.current.phase.type === 'member'
      if (!isOver && !life.peer.isForked) return
      this.waiting.delete(look)
      if (!isOver) this.joinForked({ ...join, background: true }).catch(this.host.report)
    }
    this.waiting.add(look)
    look()
  }

  /** INVITE4 */
  private async joinAgain(stay: Stay, join: CoreJoin): Promise<void> {
    const { round } = this
    const isWanted = (): boolean => this.current === stay && this.round === round
    if (join.onConflict !== 'fail') this.decideFork(join, isWanted)
    const isAwaited = join.background !== true
    const standing = this.standingIn(join.room)
    if (isAwaited) await stay.joined
    const mustDecide = (): boolean => join.onConflict !== 'fail' && this.isStranded
    if (isAwaited && standing === 'asked') await this.untilMember(mustDecide)
    const { onConflict } = join
    const isMember = standing === 'member' || (standing === 'asked' && mustDecide())
    if (isAwaited && onConflict !== 'fail' && isMember) await this.discoverRival(stay, join.timeoutMs)
    if (onConflict === 'fail' || !isMember || !isWanted()) return
    if (isAwaited && this.host.life.peer.witness.isDiverged) {
      // WIT6: the application has chosen the history of the witness.
      this.host.life.peer.forked(false)
      return this.joinForked(join)
    }
    if (isAwaited && this.hasConflict) return this.giveWay(onConflict)
    const witness = this.host.life.peer.witness.standing
    // There is nothing to follow before a device has recovered.
    if (isAwaited && witness?.status === 'lost') throw new HarmonyError('NO_QUORUM', witness.explanation)
    // What is written long after the call must not be discarded.
    const validMs = onConflict === 'merge' ? Number.POSITIVE_INFINITY : linkingMsMax.answered
    this.decided = { join, onConflict, untilMs: this.host.platform.clock.now() + validMs }
    this.applyDecision()
  }

  /** INVITE5. Right after an opening or a recovery, the other cluster is not linked yet. */
  private async discoverRival(stay: Stay, timeoutMs = Number.POSITIVE_INFINITY): Promise<void> {
    const { life, platform } = this.host
    const { clock } = platform
    const startMs = clock.now()
    while (this.current === stay && !this.hasConflict) {
      const { peer } = life
      const { links } = peer
      const linking = links.linking()
      const isCutOff = !links.reachable() && links.troubles.outages.length > 0
      const isSettled = peer.health() === 'ok' && clock.now() - stay.sinceMs >= waitMs.discovery
      const limitMs = linking !== 'none' ? linkingMsMax[linking] : isCutOff || isSettled ? 0 : waitMs.discovery
      // A member must not lose its room over this wait.
      if (clock.now() - startMs >= Math.min(limitMs, timeoutMs / 2 - lookEveryMs)) return
      await pause(clock, lookEveryMs)
    }
  }

  private get hasConflict(): boolean {
    return this.host.life.peer.hasRival
  }

  /** The peer was admitted (LIFE10), but its cluster cannot complete the join any more. */
  private get isStranded(): boolean {
    const { peer } = this.host.life
    const isOver = this.hasConflict || peer.witness.standing?.status === 'lost'
    return isOver && this.hasOtherMembers && peer.health() === 'no-quorum'
  }

  private get hasOtherMembers(): boolean {
    const { peer } = this.host.life
    return membershipOf(peer.id, peer.summary().raft).hasOtherMembers
  }

  /** INVITE5 */
  private async giveWay(onConflict: Decision): Promise<void> {
    const { life } = this.host
    const { cluster } = life.peer
    await new Promise<void>((resolve, reject) => life.resolve(onConflict, error => (error ? reject(error) : resolve())))
    if (life.peer.cluster !== cluster) await this.untilMember()
  }

  private applyDecision(): void {
    const { decided } = this
    if (decided === undefined) return
    const isOver = this.hasOtherMembers || this.host.platform.clock.now() > decided.untilMs
    if (!isOver && !this.hasConflict) return
    this.decided = undefined
    if (isOver) return
    // The conflict has ended the stay if it came before the peer had entered the configuration.
    const joining = this.current ? this.giveWay(decided.onConflict) : this.enter({ ...decided.join, background: true })
    joining.catch(this.host.report)
  }

  private untilMember(isInVain = () => false): Promise<void> {
    const { life, platform } = this.host
    return new Promise((resolve, reject) => {
      const end = (error?: HarmonyError): void => {
        this.waiting.delete(look)
        cancel()
        if (error === undefined) resolve()
        else reject(error)
      }
      const look = (): void => {
        const { desired, phase } = life.current
        if (phase.type === 'member' || isInVain()) end()
        else if (desired.type !== 'room') end(leftWhileJoining())
      }
      let cancel: Cancel
      // A download on a slow line may take much longer.
      const awaitData = (): void => {
        const { received } = life.peer
        const check = (): void => (life.peer.received === received ? end(notAdmitted()) : awaitData())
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

  private standingIn(room: string): KnownHome['standing'] | undefined {
    const home = decodeHome(this.host.life.store.superblock.home)
    return home.standing !== 'none' && home.room === roomHash(room) ? home.standing : undefined
  }
}
