/**
 * Moves a room to a new link, and follows such a move. All calls about the room pass through here
 * on their way to `Room`. The link file says how far a move has come:
 *
 *   no move → `sealing`, with the old link → `founding`, with the new one → no move
 *
 * SEAL6  Each stage is durable before it begins, and can be repeated.
 * SEAL7  The new link says where the old history ended. A device that is not beyond that place
 *       follows by itself: as after a recovery if the witness proves that, and else by a merge.
 *       Any other needs `onConflict`, because its later commits may be a thief's.
 * SEAL8  A device that is in the new room never returns to the old one by its link.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { decodeHome, roomHash } from '../../cluster/life/home.ts'
import { closed } from '../../cluster/life/messages.ts'
import { membershipOf } from '../../cluster/peer-types.ts'
import { coreJoin } from '../../core-ports/join-options.ts'
import { decodeLink, encodeLink, type FormerRoom, formerOf, formerRoomsMax } from '../../core-ports/link.ts'
import { invalid } from '../../core-ports/options.ts'
import { pause } from '../../core-ports/pause.ts'
import type { CoreJoin, CoreMove, CoreShare } from '../../core-ports/ports.ts'
import type { Remembered } from '../link-file.ts'
import { outcome } from '../outcome.ts'
import { newRoom, type Room, type RoomHost, rememberedOf } from '../room.ts'
import { recordReturn } from './removal.ts'
import type { Rows } from './rows.ts'
import { lookEveryMs, patienceMs, type SealOptions, seal } from './seal.ts'

export interface MovesHost extends RoomHost {
  readonly rows: Rows
  /** Another device has moved the room. */
  onMoved(): void
  onChange(): void
}

export class Moves {
  private readonly host: MovesHost
  private readonly room: Room
  /** The move of this device. It resolves with the new link. */
  private running: (SealOptions & { readonly link: Promise<string> }) | undefined
  /** Ends when this device has left the old room, to follow a move. */
  private leaving: Promise<unknown> | undefined
  /** The cluster of whose seal the application knows. */
  private told: string | undefined

  constructor(host: MovesHost, room: Room) {
    this.host = host
    this.room = room
  }

  /** The device waits for the new link, or for the room of that link. */
  get hasMoved(): boolean {
    return this.running === undefined && this.host.life.peer.lockout.isSealed
  }

  /**
   * Such a device does not take its data back while it waits (ROOM14). Its drafts would commit in
   * a cluster of its own, and then conflict with the room.
   */
  isFollowingFrom(origin: string | undefined): boolean {
    const former = formerOf(this.room.file.remembered?.link)
    return this.home.standing !== 'member' && former.some(({ cluster }) => cluster === origin)
  }

  private get home() {
    return decodeHome(this.host.life.store.superblock.home)
  }

  rejoin(): void {
    const { room, host } = this
    const { remembered } = room.file
    if (remembered === undefined) return
    const { move } = remembered
    if (move?.stage === 'founding') return void this.run(false, () => this.found(remembered)).catch(room.report)
    if (move === undefined && this.succeedsHome(remembered.link))
      return void this.leaveFor(async () => room.rejoin(), remembered).catch(room.report)
    if (move?.stage === 'moved') host.life.peer.lockout.setAbandoned(true)
    room.rejoin()
    if (move?.stage === 'sealing')
      this.run(move.force, () => this.sealAndFound(remembered, move.to, withoutMove(remembered))).catch(room.report)
  }

  async move({ signaling, force }: CoreMove): Promise<string> {
    if ((this.founding ?? this.running) === undefined) this.begin(signaling, force)
    const running = this.running!
    running.isAwaited = true
    running.force ||= force
    const link = await running.link
    // The call has met a move to other addresses.
    if (signaling !== undefined && `${signaling}` !== `${decodeLink(link).signaling}`)
      return this.move({ signaling, force })
    // The caller will pass the link on, and may then close this device.
    const witness = () => this.host.life.peer.witness
    await this.until(
      () => witness().standing?.status !== 'joining',
      () => witness().uploaded !== undefined,
    )
    return link
  }

  private begin(given: CoreMove['signaling'], force: boolean): void {
    const { room, host } = this
    const join = room.stay?.join
    if (join === undefined) throw invalid('this peer is in no room, so there is none to move: call cluster.share')
    if (this.home.room !== roomHash(join.room) || this.home.standing !== 'member')
      throw new HarmonyError('NO_QUORUM', 'this peer has not entered its room yet: call again once it has joined')
    const signaling = given ?? (join.ownSignaling === undefined ? (join.signaling ?? []) : undefined)
    if (signaling === undefined) throw invalid('move needs via here: a link cannot carry an object with connect()')
    const before = room.file.remembered
    const old = before ?? rememberedOf(join, join.link ?? encodeLink({ ...join, signaling: join.signaling ?? [] }))
    // With the former rooms, so that a link that is too long fails before the seal.
    const former = [this.endOfHistory(false), ...formerOf(old.link)].slice(0, formerRoomsMax)
    const to = encodeLink({ ...newRoom(host.platform.random, signaling), former })
    void this.run(force, () => this.sealAndFound({ ...old, move: { stage: 'sealing', to, force } }, to, before))
  }

  private run(force: boolean, work: () => Promise<string>): Promise<string> {
    const link = work().finally(() => {
      this.running = undefined
      this.host.onChange()
    })
    this.running = { link, isAwaited: false, force }
    return link
  }

  /** @param before What the store remembers if the room cannot be sealed. */
  private async sealAndFound(sealing: Remembered, to: string, before: Remembered | undefined): Promise<string> {
    const { file } = this.room
    const { life, rows } = this.host
    let isWhole: boolean
    try {
      await file.save(sealing)
      isWhole = await seal(life, rows, this.running!)
    } catch (error) {
      // A seal whose answer was lost names this device, so its next call goes on from there.
      if (!isHarmonyError(error, 'CLOSED') && file.remembered === sealing) await file.save(before).catch(() => {})
      throw error
    }
    const { former = [], ...room } = decodeLink(to)
    const link = encodeLink({ ...room, former: [this.endOfHistory(isWhole), ...former.slice(1)] })
    return this.found({ ...sealing, link, onConflict: 'fail', move: { stage: 'founding' } })
  }

  /** SEAL7. @param isWhole This peer has the sealed log, of which it may not have applied all. */
  private endOfHistory(isWhole: boolean): FormerRoom {
    const { cluster, replica, witness, spaces } = this.host.life.peer
    const room = this.home.room ?? 0
    // The place in space 0 says nothing of later commits in the others.
    if (replica === undefined || (!isWhole && spaces.directory.spaces.byName.size > 0))
      return { room, cluster, index: 0, at: 0 }
    const sealedIndex = (isWhole && witness.server?.report?.state.log?.last.index) || 0
    return { room, cluster, index: Math.max(sealedIndex, replica.status().commit), at: replica.stateTimestamp }
  }

  /** Makes a new cluster of the data that are here, and founds the room of the link with it. */
  private async found(founding: Remembered): Promise<string> {
    const { room, host } = this
    const { life } = host
    const { link } = founding
    const { peer } = life
    const join = { ...coreJoin(withoutMove(founding)), bootstrap: true }
    const voters = peer.progress().raft.configuration.everyone ? 'everyone' : undefined
    if (peer.cluster === formerOf(link)[0]?.cluster || peer.isForked) {
      peer.lockout.setAbandoned(true)
      // The recovery reads the pulled entries from the disk.
      await outcome(done => life.store.wal.flush(done))
      await room.file.save(founding)
      await host.leave()
      life.peer.lockout.setAbandoned(true)
      await outcome(done => life.recover(done))
    }
    const background = this.home.room === roomHash(join.room)
    await room.enter({ ...join, voters, background }).joined
    await room.file.save(withoutMove(founding))
    return link
  }

  /** After a failure, such as a full disk, any call that needs the new room goes on with it. */
  private get founding(): Promise<string> | undefined {
    const { remembered } = this.room.file
    if (remembered?.move?.stage !== 'founding') return undefined
    return this.running?.link ?? this.run(false, () => this.found(remembered))
  }

  share(options: CoreShare): Promise<string> {
    const { room, host } = this
    const earlier = this.founding ?? this.leaving
    if (earlier !== undefined) return earlier.then(() => this.share(options))
    // The old link is about to be useless, but `share` must not wait for a network.
    if (this.running !== undefined)
      return this.until(() => this.running === undefined).then(() => this.founding ?? room.share(options))
    const { peer } = host.life
    const { signaling, rtc, tcp, role } = options
    const isShared = peer.lockout.isSealed || membershipOf(peer.id, peer.progress().raft).hasOtherMembers
    if (room.stay !== undefined || this.home.standing !== 'left' || !isShared || signaling === undefined)
      return room.share(options)
    // The old room goes on without this peer, as after a move with `force`.
    return this.run(true, async () => {
      const link = encodeLink({ ...newRoom(host.platform.random, signaling), former: [this.endOfHistory(false)] })
      return this.found({ link, rtc, tcp, role, onConflict: 'fail', move: { stage: 'founding' } })
    })
  }

  join(join: CoreJoin): Promise<void> {
    const { room, host } = this
    const { remembered } = room.file
    // SEAL8
    if (formerOf(remembered?.link).some(former => former.room === roomHash(join.room))) {
      if ((room.stay ?? this.running ?? this.leaving) === undefined) this.rejoin()
      return Promise.resolve()
    }
    // The database has to open, also if a full disk holds up its move.
    if (remembered?.move !== undefined && remembered.link === join.link && join.background === true)
      return Promise.resolve()
    const isOldRoom = this.home.room === roomHash(join.room)
    if (remembered?.move !== undefined && isOldRoom && room.stay !== undefined) return Promise.resolve()
    const earlier = this.founding ?? this.leaving
    if (earlier !== undefined) return earlier.then(() => this.join(join))
    const present = room.stay?.join
    const isFollowing =
      present?.link === join.link && formerOf(join.link).length > 0 && host.life.current.phase.type !== 'member'
    // A tab that only opens must not cancel the merge by which this device follows.
    if (isFollowing) return room.join(join.onConflict === 'fail' ? { ...join, onConflict: present!.onConflict } : join)
    if (this.succeedsHome(join.link)) return this.follow(join, join.link!)
    if (!isOldRoom || this.home.standing !== 'left' || join.link === undefined || join.background === true)
      return room.join(join)
    const { lockout, id } = host.life.peer
    lockout.returning.add(id)
    return room
      .join(join)
      .then(() => recordReturn(host.life, host.rows))
      .finally(() => lockout.returning.delete(id))
  }

  private succeedsHome(link: string | undefined): boolean {
    // A peer that is still joining has no home yet.
    const sought = this.room.stay && roomHash(this.room.stay.join.room)
    return formerOf(link).some(({ room }) => room === this.home.room || room === sought)
  }

  /** SEAL7 */
  private async follow(given: CoreJoin, link: string): Promise<void> {
    const { room, host } = this
    const join: CoreJoin = given.onConflict === 'fail' ? { ...given, onConflict: 'merge' } : given
    await this.until(() => host.life.peer.progress().raft.applied >= host.life.peer.progress().raft.commit)
    if (this.leaving !== undefined || room.stay?.join.link === link) return this.join(given)
    const { peer } = host.life
    const end = formerOf(link).find(({ cluster }) => cluster === peer.cluster)
    const own = peer.replica?.position()
    // Its data were on their way into the old room, and are its own.
    const isMerging = end === undefined && this.home.standing !== 'member' && room.stay?.join.onConflict === 'merge'
    const isWithin = end !== undefined && own !== undefined && (own.index <= end.index || own.at <= end.at)
    if (given.onConflict === 'fail' && !isWithin && !isMerging && peer.summary().hasData) {
      const error = new HarmonyError(
        'ROOM_CONFLICT',
        "this device has commits that the moved room may lack, and a lost device may have made them: join with onConflict: 'merge' to bring them along, or with 'discard-local'",
      )
      if (given.background !== true) throw error
      return host.report(error)
    }
    const wasAbandoned = peer.lockout.isAbandoned
    const remembered = rememberedOf(join, link)
    const isSeeking = peer.holdsRequests && !peer.isForked
    const joining = isSeeking ? this.seekInstead(join, remembered) : this.leaveFor(() => room.join(join), remembered)
    await joining.catch(error => {
      if (peer.cluster === this.told) peer.lockout.setAbandoned(wasAbandoned)
      throw error
    })
  }

  /** Leaves the old room without a word to it. After a crash, the remembered link goes on. */
  private async leaveFor(enter: () => Promise<void>, remembered: Remembered): Promise<void> {
    const { room, host } = this
    this.abandon()
    this.leaving = room.file.save(remembered).then(() => host.leave())
    try {
      await this.leaving
    } finally {
      this.leaving = undefined
    }
    return enter()
  }

  /** The same for a device that is still seeking the old room (INVITE6). */
  private async seekInstead(join: CoreJoin, remembered: Remembered): Promise<void> {
    this.abandon()
    await Promise.all([this.room.file.save(remembered), this.room.replaceSearch(join)])
  }

  private abandon(): void {
    // A newcomer that has not found the old room goes on with its own data.
    if (this.home.standing === 'none') return
    const { peer } = this.host.life
    this.told = peer.cluster
    peer.lockout.setAbandoned(true)
  }

  leave(): Promise<void> {
    const isFounding = this.room.file.remembered?.move?.stage === 'founding'
    const earlier = (isFounding ? this.running?.link : undefined) ?? this.leaving
    const leave = () => this.room.leave()
    return earlier?.then(leave, leave) ?? leave()
  }

  /** Called after each change of the peer. */
  onChange(): void {
    const { room, host } = this
    const { lockout, cluster } = host.life.peer
    if (!this.hasMoved || this.told === cluster) return
    this.told = cluster
    const { remembered } = room.file
    // The next opening may meet the lost device before the witness.
    if (lockout.isAbandoned && remembered !== undefined && remembered.move === undefined)
      room.file.save({ ...remembered, move: { stage: 'moved' } }).catch(room.report)
    host.onMoved()
  }

  /** Gives up after a while without progress, and without an error. */
  private async until(isDone: () => boolean, isBusy = () => false): Promise<void> {
    const { life } = this.host
    const clock = life.clientClock
    for (let sinceMs = clock.now(); !isDone() && clock.now() - sinceMs < patienceMs; await pause(clock, lookEveryMs)) {
      if (life.current.desired.type === 'closed') throw closed()
      if (isBusy()) sinceMs = clock.now()
    }
  }
}

const withoutMove = ({ move: _, ...rest }: Remembered): Remembered => rest
