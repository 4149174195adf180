/**
 * The room of a peer in this realm: its joins, and the link that its store remembers. The life
 * machine knows nothing of links. To it, a link is a room, a secret and `bootstrap: false`.
 *
 * INVITE1  `share` founds a room at most once. In a room, it returns the link of that room.
 * INVITE2  A join by link founds no room. Only a peer whose own cluster is at home in the room
 *       enters it without meeting a member.
 * INVITE3  A link is remembered from the start of its join until that fails, or the peer leaves.
 *       So after a crash, the join goes on. Only `discard-local` is never repeated.
 * INVITE4  A peer that is in the room of a link may join by that link again, any number of times.
 * INVITE5  With `merge` or `discard-local`, such a join ends a conflict in the room, or is rejected
 *       (ROOM15). `open` does so only for a peer without other members: all devices of an app
 *       pass the same options.
 * INVITE6  A new device that seeks its room commits nothing alone, also if another join takes over
 *       the search. Its pending drafts are for the room to decide. If that join fails, the device
 *       leaves the room, as after any failed join.
 */
import { HarmonyError, isHarmonyError } from '../base/errors.ts'
import { generateSecret } from '../base/secret.ts'
import type { Life } from '../cluster/life/driver.ts'
import { decodeHome, type KnownHome, roomHash } from '../cluster/life/home.ts'
import type { Decision } from '../cluster/life/machine.ts'
import { notAdmitted } from '../cluster/life/messages.ts'
import { admissionMsMax, linkingMsMax, waitMs } from '../cluster/life/timing.ts'
import { membershipOf } from '../cluster/peer-types.ts'
import { lostVoteError } from '../cluster/refusals.ts'
import { coreJoin } from '../core-ports/join-options.ts'
import { decodeLink, encodeLink, formerOf, type LinkedRoom } from '../core-ports/link.ts'
import { invalid } from '../core-ports/options.ts'
import type { CoreJoin, CoreShare } from '../core-ports/ports.ts'
import { randomId } from '../peer-files/store.ts'
import type { Directory, Platform } from '../platform.ts'
import { LinkFile, type Remembered } from './link-file.ts'

/** 80 random bits. The name is no secret, and only has to differ from all others. */
const roomDigits = 20
const lookEveryMs = 50

export interface RoomHost {
  readonly life: Life
  readonly directory: Directory
  readonly platform: Pick<Platform, 'clock' | 'random'>
  join(join: CoreJoin): Promise<void>
  leave(): Promise<void>
  /** For errors that no caller would see. */
  report(error: HarmonyError): void
}

/** The join that has made the life machine aim for its room. */
interface Stay {
  readonly join: CoreJoin
  readonly sinceMs: number
  /** Settles with the join, once its link is durable. */
  readonly joined: Promise<void>
}

export class Room {
  readonly file: LinkFile
  private readonly host: RoomHost
  private last: Stay | undefined
  /** A lone member is in its room before it has met any peer, so its decision has to wait. */
  private decided: { readonly join: CoreJoin; readonly onConflict: Decision; readonly untilMs: number } | undefined
  /** Each looks whether a join in the background has ended. */
  private readonly waiting = new Set<() => void>()

  constructor(host: RoomHost) {
    this.host = host
    this.file = new LinkFile(host.directory)
  }

  get stay(): Stay | undefined {
    return this.host.life.current.desired.type === 'room' ? this.last : undefined
  }

  /** Joins the remembered room in the background. Its problems are events. */
  rejoin(): void {
    const { remembered } = this.file
    if (remembered === undefined) return
    try {
      const { move: _, ...given } = remembered
      const join = coreJoin(given)
      const standing = this.standingIn(join.room)
      // A crash came between the leave and the removal of the link.
      if (standing === 'left') return this.forget()
      const bootstrap = standing === 'member'
      const onConflict = bootstrap ? 'fail' : join.onConflict
      this.enter({ ...join, bootstrap, onConflict, background: true }).joined.catch(this.report)
    } catch (error) {
      this.report(error)
    }
  }

  join(join: CoreJoin): Promise<void> {
    if (this.host.life.peer.isForked) return this.joinForked(join)
    const { stay } = this
    if (stay !== undefined) {
      // FORK7. No join can help before a member has recovered.
      const { verdict } = this.host.life.peer.voteCheck
      if (verdict !== undefined && join.background !== true && !this.hasConflict)
        return Promise.reject(lostVoteError('ROOM_CONFLICT', verdict))
      const decides = join.onConflict !== 'fail' && this.hasConflict
      const isAgain = ((join.link ?? this.file.remembered) !== undefined || decides) && isSameRoom(stay.join, join)
      // The life machine refuses any other.
      return isAgain ? this.joinAgain(stay, join) : this.host.join(join)
    }
    const { desired, phase } = this.host.life.current
    if (desired.type === 'closed' || phase.type === 'stopped') return this.host.join(join)
    const before = this.file.remembered
    if (join.link === undefined && (before === undefined || isSameRoom(decodeLink(before.link), join)))
      return this.enter(join).joined
    const remembered = join.link === undefined ? undefined : rememberedOf(join, join.link)
    const joining = async (joined: Promise<void>): Promise<void> => {
      try {
        await Promise.all([joined, this.file.save(remembered)])
      } catch (error) {
        // INVITE3. The link of a former room stays, because the peer still belongs there.
        if (!isHarmonyError(error, 'CLOSED') && this.last?.join === join && this.file.remembered === remembered) {
          if (this.stay?.join === join) await this.host.leave().catch(() => {})
          await this.file.save(before?.link === join.link ? undefined : before).catch(() => {})
        }
        throw error
      }
    }
    return this.enter(join, joining).joined
  }

  /** FORK5. Whatever fails, the peer keeps its link, with which the application can try again. */
  private async joinForked(join: CoreJoin): Promise<void> {
    // The life machine refuses it.
    if (join.onConflict === 'fail' && join.background !== true) return this.host.join(join)
    // A tab that only opens must not cancel the decision of another one.
    if (join.onConflict === 'fail' && this.stay !== undefined) return
    // The life machine takes one join at a time, and that of a remembered link waits for the log.
    if (this.stay?.join.background === true && this.stay.join.onConflict === 'fail') await this.stay.joined
    await this.enter(join).joined
    if (this.stay?.join !== join) return
    const before = this.file.remembered
    if (join.link !== undefined) await this.file.save(rememberedOf(join, join.link))
    else if (before !== undefined && !isSameRoom(decodeLink(before.link), join)) await this.file.save(undefined)
  }

  /** FORK5. The join of a remembered link has begun without the options of `open`. */
  private decideFork(stay: Stay, join: CoreJoin): void {
    const { life } = this.host
    const look = (): void => {
      const isOver = this.stay !== stay || life.current.phase.type === 'member'
      if (!isOver && !life.peer.isForked) return
      this.waiting.delete(look)
      if (!isOver) this.joinForked({ ...join, background: true }).catch(this.report)
    }
    this.waiting.add(look)
    look()
  }

  /** INVITE4 */
  private async joinAgain(stay: Stay, join: CoreJoin): Promise<void> {
    if (join.onConflict !== 'fail') this.decideFork(stay, join)
    const isAwaited = join.background !== true
    const standing = this.standingIn(join.room)
    const hasAsked = standing === 'asked' && this.host.life.current.phase.type !== 'looking'
    const isLooking = stay.join.background === true && standing !== 'member' && !hasAsked
    if (isLooking && (isAwaited || join.onConflict !== stay.join.onConflict)) {
      // Nothing has happened yet, so the caller's join takes its place, with its options and
      // limits.
      return this.replaceSearch(join)
    }
    if (isAwaited) await stay.joined
    const mustDecide = (): boolean => join.onConflict !== 'fail' && this.isStranded
    if (isAwaited && standing === 'asked') await this.untilMember(mustDecide)
    if (join.link !== undefined && this.stay === stay) await this.file.save(rememberedOf(join, join.link))
    const { onConflict } = join
    const isMember = standing === 'member' || (standing === 'asked' && mustDecide())
    if (isAwaited && onConflict !== 'fail' && isMember) await this.discoverRival(stay, join.timeoutMs)
    if (onConflict === 'fail' || !isMember || this.stay !== stay) return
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

  /** INVITE6. The leave and the join are made in one turn, so that no write gets between them. */
  async replaceSearch(join: CoreJoin): Promise<void> {
    const keepsSeeking = this.host.life.peer.holdsRequests
    await Promise.all([this.host.leave(), this.join({ ...join, keepsSeeking })])
  }

  /** INVITE5. Right after an opening or a recovery, the other cluster is not linked yet. */
  private async discoverRival(stay: Stay, timeoutMs = Number.POSITIVE_INFINITY): Promise<void> {
    const { life, platform } = this.host
    const { clock } = platform
    const startMs = clock.now()
    while (this.stay === stay && !this.hasConflict) {
      const { peer } = life
      const { links } = peer
      const linking = links.linking()
      const isCutOff = !links.reachable() && links.troubles.outages.length > 0
      const isSettled = peer.health() === 'ok' && clock.now() - stay.sinceMs >= waitMs.discovery
      const limitMs = linking !== 'none' ? linkingMsMax[linking] : isCutOff || isSettled ? 0 : waitMs.discovery
      // A member must not lose its room over this wait.
      if (clock.now() - startMs >= Math.min(limitMs, timeoutMs / 2 - lookEveryMs)) return
      await new Promise<void>(resolve => void clock.after(lookEveryMs, resolve))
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
    const joining = this.stay ? this.giveWay(decided.onConflict) : this.join({ ...decided.join, background: true })
    joining.catch(this.report)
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
        else if (desired.type !== 'room')
          end(
            new HarmonyError(
              'ABORTED',
              'this peer left the room while it was joining; to return, call cluster.join again',
            ),
          )
      }
      const cancel = platform.clock.after(admissionMsMax, () => end(notAdmitted()))
      this.waiting.add(look)
      look()
    })
  }

  /** INVITE1 */
  async share({ signaling, ...options }: CoreShare): Promise<string> {
    const { stay } = this
    if (stay !== undefined) {
      if (stay.join.background !== true) await stay.joined
      const link = this.file.remembered?.link ?? stay.join.link
      return link ?? encodeLink({ ...stay.join, signaling: signaling ?? stay.join.signaling ?? [] })
    }
    const { platform } = this.host
    if (this.hasOtherMembers && decodeHome(this.host.life.store.superblock.home).standing !== 'left') {
      throw invalid(
        'these data belong to a room with other peers, so they cannot start another one. Join that room and share it, or call cluster.leave() to go on without it',
      )
    }
    if (signaling === undefined)
      throw invalid("share needs via: where the devices find each other, such as { via: 'wss://app.example/signal' }")
    const room = newRoom(platform.random, signaling)
    const link = encodeLink(room)
    const join: CoreJoin = { ...options, ...room, link, ownSignaling: undefined, bootstrap: true, onConflict: 'fail' }
    // The room comes first: a remembered link whose room was never founded would lead nowhere.
    const founding = async (joined: Promise<void>): Promise<void> => {
      await joined
      if (this.stay?.join !== join) return
      await this.file.save(rememberedOf(join, link)).catch(async error => {
        await this.leave().catch(() => {})
        throw error
      })
    }
    await this.enter(join, founding).joined
    return link
  }

  /** The link goes last. If a crash keeps it, the next start sees that the peer has left. */
  leave(): Promise<void> {
    const { file } = this
    this.decided = undefined
    const leaving = this.host.leave()
    if (!file.mayExist) return leaving
    file.remembered = undefined
    // Another link may have been given meanwhile.
    return leaving.finally(() => file.save(file.remembered))
  }

  /** Called after each change of the peer. */
  onChange(): void {
    if (this.waiting.size > 0) for (const look of [...this.waiting]) look()
    this.applyDecision()
    if (this.file.remembered === undefined) return
    const { desired, phase } = this.host.life.current
    // Another member has removed this peer.
    if (desired.type !== 'left' || phase.type !== 'outside' || desired.room !== roomHash(this.last?.join.room ?? ''))
      return
    // Or it is on its way to the link of a move.
    if (!formerOf(this.file.remembered.link).some(({ room }) => room === desired.room)) this.forget()
  }

  enter(join: CoreJoin, around = (joined: Promise<void>) => joined): Stay {
    this.last = { join, sinceMs: this.host.platform.clock.now(), joined: around(this.host.join(join)) }
    return this.last
  }

  private forget(): void {
    this.file.save(undefined).catch(this.report)
  }

  private standingIn(room: string): KnownHome['standing'] | undefined {
    const home = decodeHome(this.host.life.store.superblock.home)
    return home.standing !== 'none' && home.room === roomHash(room) ? home.standing : undefined
  }

  readonly report = (error: unknown): void => {
    if (!isHarmonyError(error)) throw error
    if (error.code !== 'CLOSED' && error.code !== 'ABORTED') this.host.report(error)
  }
}

export const newRoom = (random: Platform['random'], signaling: readonly string[]): LinkedRoom => ({
  room: randomId(random).slice(0, roomDigits),
  secret: generateSecret(random),
  signaling,
})

const isSameRoom = (a: Omit<LinkedRoom, 'signaling'>, b: CoreJoin): boolean =>
  a.room === b.room && a.secret === b.secret

export const rememberedOf = ({ rtc, tcp, role, onConflict }: CoreJoin, link: string): Remembered => ({
  link,
  rtc,
  tcp,
  role,
  onConflict: onConflict === 'merge' ? onConflict : 'fail',
})
