/**
 * What makes a store a peer of a room: the `Sharing` that can join, share, move and merge. It gives
 * the engine its network, and connects the room's state machine (`driver.ts`) and the data that
 * wait for a merge (`../merge/staging.ts`) with the core.
 *
 * A *link* is the invitation to a room. A device that joins a room with data of its own first
 * copies them to a file, and then *merges* them into the room.
 */
import * as advice from '../../../base/advice.ts'
import type { Diagnosis } from '../../../base/diagnosis.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { isId128, peerId } from '../../../base/ids.ts'
import { anyLevel, formatLevels } from '../../../base/levels.ts'
import { Adoption } from '../../../engine/cluster/adoption/adoption.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { hasRoomAlready, leftWhileJoining } from '../../../engine/cluster/lifecycle/messages.ts'
import { network } from '../../../engine/cluster/network/network.ts'
import type { Peer } from '../../../engine/cluster/peer.ts'
import { closed, fatalError } from '../../../engine/cluster/peer-errors.ts'
import { membershipOf, type PeerJoin, type PeerSummary, votersOf } from '../../../engine/cluster/peer-types.ts'
import { withOutages } from '../../../engine/cluster/refusals.ts'
import { roomHasMoved } from '../../../engine/cluster/revocation/revocation.ts'
import { linkFile } from '../../../engine/recovery/files.ts'
import { formerOf, movedRoomsOf } from '../../encoding/link.ts'
import type { MergeBatch, PlacedBatch, RejectedItem } from '../../merge/batch.ts'
import { CallOrder } from '../../ports/call-order.ts'
import type { Binding } from '../../ports/holding.ts'
import { isDirectOnly } from '../../ports/join-options.ts'
import type { CoreConflicts, CoreJoin, CoreMerge, CoreMove, CoreOrder, CoreShare } from '../../ports/ports.ts'
import { quorumLost } from '../../ports/quorum-loss.ts'
import { CompressOption } from '../compress-option.ts'
import { diagnose } from '../diagnosis/diagnose.ts'
import { type LocalCore, openCore } from '../local-core.ts'
import { Staging } from '../merge/staging.ts'
import { recordRemoval } from '../move/removal.ts'
import type { LocalCoreOptions } from '../options.ts'
import { outcome, settle } from '../outcome.ts'
import { refuseReplica } from '../replica-guard.ts'
import type { RoomCalls, Sharing, SharingDeps } from '../sharing.ts'
import { asShown } from '../status/cluster-status.ts'
import { setWitness } from '../witness/set-witness.ts'
import { startTransfer } from '../witness/transfer.ts'
import { Room } from './driver.ts'
import { underAllNames } from './names.ts'

/** Opens a core that can join a room. See `openCore`. */
export const openLocalCore = (options: LocalCoreOptions): Promise<LocalCore> =>
  openCore(options, deps => new RoomPeer(options, deps))

class RoomPeer implements Sharing, RoomCalls {
  readonly adoption: Adoption
  readonly room: Room
  readonly staging: Staging
  readonly calls = this
  private readonly options: LocalCoreOptions
  private readonly deps: SharingDeps
  private readonly lifecycle: Lifecycle
  private readonly compress: CompressOption
  private readonly roomCalls = new CallOrder()
  /** The connection options of the last join, for `diagnose`. */
  private lastJoin: Pick<CoreJoin, 'signaling' | 'rtc'> | undefined

  constructor(options: LocalCoreOptions, deps: SharingDeps) {
    this.options = options
    this.deps = deps
    const { core, peerOptions, emit } = deps
    const { platform } = peerOptions
    this.adoption = new Adoption(
      {
        ...peerOptions,
        network,
        startTransfer,
        compresses: () => this.room.file.compress,
        stageData: (job, done) =>
          this.staging.stageData(job, error => done(error === undefined ? undefined : fatalError(error))),
        // A tool that inspects a store leaves it as it is.
        hasStagedData: () => options.refuseDamaged !== true && this.staging?.hasItems === true && !this.awaitsRoom,
        awaitsRoom: () => this.awaitsRoom,
        awaitsJoin: () => this.staging !== undefined && this.room.awaitsJoin,
        // Data that were set aside for a failed join are written back first.
        soloBan: () => (this.staging?.hasItems === false ? this.room.soloBan : undefined),
        declaredServers: () => this.staging && this.room.currentJoin?.servers?.count,
        hasNewLink: () => this.room.hasNewLink,
        onForkDropped: () => emit({ type: 'replaced', message: "this peer follows its room's history now" }),
      },
      deps.store,
      deps.slots,
    )
    this.lifecycle = this.adoption.lifecycle
    const report = (error: HarmonyError): void => emit({ type: 'error', error })
    const common = { lifecycle: this.lifecycle, directory: deps.directory, report }
    this.room = new Room({
      ...common,
      platform,
      rows: core,
      rendezvous: join => options.rendezvous(join),
      copy: () => this.staging.copy,
      join: join => this.enter(join),
      leave: goesOnAlone => settle(done => this.adoption.leave(done, goesOnAlone)),
      onMoved: () => emit({ type: 'roomMoved', message: roomHasMoved }),
      onChange: () => this.peer.changed(),
      noteRoom: options.noteRoom,
    })
    this.compress = new CompressOption(this.lifecycle, this.room.file, report)
    const onChange = (): void => {
      deps.showState()
      deps.statusFeed().onChange()
    }
    this.staging = new Staging({ ...common, room: this.room, core, gate: deps.gate, random: platform.random, onChange })
  }

  private get peer(): Peer {
    return this.lifecycle.peer
  }

  /**
   * Whether the peer's former data, copied to a file, answer reads until the room's data arrive.
   * Every request reads this, even before the constructor has ended.
   */
  private get awaitsRoom(): boolean {
    return this.staging?.copy !== undefined && this.room.policy === 'wait'
  }

  load(files: readonly string[]): Promise<void> | undefined {
    return files.length === 0 ? undefined : this.loadFiles(files)
  }

  private async loadFiles(files: readonly string[]): Promise<void> {
    if (files.includes(linkFile)) await this.room.load()
    await this.staging.load(files)
    this.lifecycle.refresh()
    // The peer may be taking back the data of an unfinished merge (ROOM14). Wait for the new peer,
    // so that no call meets the one that is being replaced.
    if (this.lifecycle.current.phase.type === 'replacing')
      await new Promise(resolve => this.lifecycle.whenReplaced(this.peer, resolve))
    this.deps.statusFeed().onChange()
  }

  onChange(): void {
    this.room.onChange()
    this.compress.onChange()
    this.staging.refresh()
    if (this.room.isEmptied) this.deps.endLive()
    const statusFeed = this.deps.statusFeed()
    // Listeners must hear of the health `ok` before the join resolves, which follows at once.
    if (this.room.isExpecting && statusFeed.hasNewHolding) statusFeed.pushNow()
    else statusFeed.onChange()
  }

  get rememberedLink(): string | undefined {
    return this.room.link
  }

  get movedRooms(): readonly number[] {
    return movedRoomsOf(this.room.link)
  }

  rejoin(): void {
    this.room.open()
  }

  stayOutside(): void {
    this.room.openOutside()
  }

  get binding(): Binding | undefined {
    return this.room.binding
  }

  inherit(binding: Binding): void {
    this.room.inherit(binding)
    this.announce()
  }

  join(options: CoreJoin): Promise<void> {
    const { room } = this
    const join = (): Promise<void> =>
      // The caller may have given up while this join was queued, and may be writing already.
      room.isExpecting || room.isInRoom
        ? this.compress.during(options.compress, () => room.join(options))
        : Promise.reject(leftWhileJoining())
    const endExpecting = this.expectJoin(options)
    const joining = this.roomCalls.run(join, this.prepareEntry).finally(endExpecting)
    // A join that exceeds its time limit is undone, so only one without a limit also waits for an
    // abandoned import to be finished.
    const mayWait = options.background !== true && options.timeoutMs === undefined
    return mayWait ? joining.then(() => this.deps.untilImported()) : joining
  }

  expectJoin(options: CoreJoin): () => void {
    const end = this.room.expect(options)
    this.announce()
    return () => {
      end()
      this.announce()
    }
  }

  /**
   * Publishes the status now, because the caller may read it before the peer announces its change.
   */
  private readonly announce = (): void => void (!this.deps.isClosed() && this.deps.statusFeed().pushNow())

  noteJoin(options: CoreJoin | undefined): Promise<unknown> {
    return this.room.noteJoin(options).then(() => this.deps.statusFeed().pushNow())
  }

  async createRoom(room: string): Promise<void> {
    if (this.rememberedLink !== undefined) throw hasRoomAlready()
    await refuseReplica(this.deps.core)
    return settle(done => this.lifecycle.create(room, done))
  }

  joinAsPeer(join: PeerJoin): Promise<void> {
    return settle(done => this.adoption.join(join, done))
  }

  share(options: CoreShare): Promise<string> {
    const share = (): Promise<string> => this.compress.during(options.compress, () => this.room.share(options))
    return this.roomCalls.run(share, this.prepareEntry).finally(this.announce)
  }

  /**
   * Runs before a join or a share: loads the transport, and refuses a store that holds a user's
   * offline copy of a hosted room, because other peers would get its rows (REPL5).
   */
  private readonly prepareEntry = (): Promise<void> | undefined => {
    const { mayHaveReplica, loadTransport } = this.options
    // Only a peer without other members can hold such a copy, which is called a replica here.
    const check = (): Promise<void> | undefined =>
      mayHaveReplica === true && !membershipOf(this.peer.id, this.peer.summary().raft).hasOtherMembers
        ? refuseReplica(this.deps.core)
        : undefined
    return loadTransport?.().then(check) ?? check()
  }

  move(options: CoreMove): Promise<string> {
    const refusal = this.peer.room!.servers.refusalToMove()
    if (refusal !== undefined) return Promise.reject(refusal)
    return this.roomCalls.run(() => this.room.move(options), this.options.loadTransport)
  }

  private enter(options: CoreJoin): Promise<void> {
    const { room, secret, role, voters: voting, bootstrap, onConflict, background, levelMax } = options
    const server = role === 'server'
    return settle(done => {
      const rendezvous = underAllNames(this.options.rendezvous(options), room)
      this.lastJoin = { signaling: options.signaling, rtc: options.rtc }
      this.adoption.join(
        {
          room,
          secret,
          rendezvous,
          isDirectOnly: isDirectOnly(options),
          requestedRole: server ? 'auto' : role,
          server,
          isByLink: options.link !== undefined || this.options.joinsByLink,
          formerClusters: formerOf(options.link).map(({ cluster }) => cluster),
          voting,
          bootstrap,
          servers: options.servers,
          onConflict,
          background,
          keepsSeeking: options.keepsSeeking,
          levelMax,
        },
        error => done(withOutages(this.peer.room!.witness.explain(error), this.peer.room!.links.troubles)),
      )
    })
  }

  leave(cancelled?: string): Promise<void> {
    // The caller does not wait for the end of its join, and may make its next call at once.
    if (cancelled !== undefined) {
      this.room.giveUp(cancelled)
      this.announce()
    }
    return this.roomCalls.run(() => this.leaveNow(cancelled)).finally(this.announce)
  }

  private async leaveNow(cancelled: string | undefined): Promise<void> {
    const checkVoteIsGone = cancelled === undefined ? this.peer.room!.servers.beginLeave() : undefined
    const before = membershipOf(this.peer.id, this.peer.progress().raft)
    await this.room.leave(cancelled)
    if (cancelled !== undefined && this.room.isInRoom) return
    const { id, raft } = this.peer.progress()
    checkVoteIsGone?.(id, raft.configuration)
    const voters = votersOf(raft.configuration)
    // A hand-over may have stopped halfway. A complete one has made this peer vote for another.
    const isNeeded = voters.includes(id) && (voters.length === 1 || raft.vote === id)
    if (before.isSoleVoter && before.hasOtherMembers && isNeeded) this.deps.emit(quorumLost())
  }

  async merge(): Promise<CoreMerge | undefined> {
    return this.whileOpen(() => this.staging.merge)
  }

  async mergePiece(id: string, from: number): Promise<PlacedBatch | undefined> {
    return this.whileOpen(() => this.staging.batch(id, from))
  }

  async mergeLacking(id: string, space: Uint8Array, collection: string, keys: readonly Uint8Array[]) {
    return this.whileOpen(() => this.staging.lacking(id, space, collection, keys))
  }

  async mergeConflict(id: string, conflict: MergeBatch): Promise<void> {
    return this.whileOpen(() => this.staging.addConflict(id, conflict))
  }

  async mergeSetBack(id: string, at: number, rejectedItems: readonly RejectedItem[]): Promise<void> {
    return this.whileOpen(() => this.staging.setBack(id, at, rejectedItems))
  }

  async conflicts(after: Pick<CoreConflicts, 'id' | 'next'> | undefined): Promise<CoreConflicts | undefined> {
    return this.whileOpen(() => this.staging.conflicts(after))
  }

  async dismissConflict(name: string): Promise<void> {
    return this.whileOpen(() => this.staging.dismiss(name))
  }

  private whileOpen<T>(call: () => T): T {
    if (this.deps.isClosed()) throw closed()
    return call()
  }

  adopt(remote: string, connection: unknown): Promise<void> {
    return this.roomCalls.run(async () => this.peer.room!.links.adopt(peerId(remote), connection))
  }

  transferLeadership(to: string | undefined): Promise<void> {
    return settle(done => {
      if (to !== undefined && !isId128(to)) {
        return done(new HarmonyError('VALIDATION', `"${to}" is not the id of a peer; see ${advice.members}`))
      }
      this.peer.room!.transferLeadership(to === undefined ? undefined : peerId(to), done)
    })
  }

  async order(order: CoreOrder, id: string): Promise<void> {
    await settle(done => this.peer.room!.order(order, peerId(id), done))
    if (order !== 'remove' || id === this.peer.id || this.rememberedLink === undefined) return
    const error = await recordRemoval(this.lifecycle, this.deps.core, peerId(id))
    if (error !== undefined) this.deps.emit({ type: 'error', error })
  }

  setWitness(isWanted: boolean, waits: boolean, packs = false): Promise<void> {
    const { levelMax = anyLevel } = this.options
    return setWitness(this.lifecycle, isWanted, waits, packs && levelMax >= formatLevels.packedEntry)
  }

  async recover(): Promise<readonly Uint8Array[]> {
    // The new cluster would be open to the old link.
    const { revocation } = this.peer.room!
    if (revocation.isSealed && this.room.isInRoom) throw new HarmonyError('VALIDATION', revocation.refusal().message)
    return outcome<readonly Uint8Array[]>(done => {
      this.lifecycle.recover(result => done(result instanceof HarmonyError ? result : result.lostSpaces))
    })
  }

  partition(cut: boolean): void {
    this.peer.room!.partition(cut)
  }

  diagnose(): Promise<Diagnosis> {
    const isWorking = (): boolean => this.deps.core.statusSnapshot().cluster.health === 'ok'
    return diagnose({ ...this.options, platform: this.deps.peerOptions.platform }, this.peer, this.lastJoin, isWorking)
  }

  /**
   * The summary as the application sees it, given a pending join, and a fixed number of servers
   * (`engine/cluster/voters/declared-servers.ts`).
   */
  shown<S extends PeerSummary>(summary: S): S {
    const { room, peer } = this
    if (room.currentJoin === undefined && room.binding === undefined) return summary
    const health = peer.room!.servers.shown(summary.health)
    // Only the room's data say that it has a witness. `openRoom` tells why they will not come.
    const isNew = summary.witness === undefined && room.file.needsRoom && room.holding === 'nothing'
    const witness = isNew ? peer.room!.witness.closure : summary.witness
    const isSame = health === summary.health && witness === summary.witness
    return asShown(isSame ? summary : { ...summary, health, witness }, {
      holding: room.holding,
      isStranger: room.isStranger,
      holdsRequests: peer.holdsRequests,
      isDownloading: peer.room!.isDownloading,
    })
  }
}
