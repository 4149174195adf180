/**
 * What a room adds to a peer (`../peer.ts`): links to other peers, a witness, and the choice of
 * members. It routes their messages, and explains why a request cannot be served without them.
 *
 * Take a `put` on a follower:
 *
 * 1. The group's clients ask `refusal` whether it can succeed. Without a quorum it fails at once.
 * 2. The group forwards the write over a link. On the leader, `onMessage` passes it to the same
 *    group there, which appends it to the Raft log.
 * 3. Raft replicates and commits the entry. The follower answers its caller when its own replica
 *    has applied the entry, so the caller can read its write locally.
 *
 * It does not decide when to join or leave. The lifecycle machine (`../lifecycle/machine.ts`) does:
 * it reads `view`, and `join-driver.ts` calls the methods under "Effects".
 */

import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { type ClusterId, clusterId, type PeerId, peerId } from '../../../base/ids.ts'
import type { Done } from '../../../platform.ts'
import { hashDomain } from '../../mesh/room-key.ts'
import type { Advert } from '../../mesh/types.ts'
import { hasWitnessVote, isWitnessed, membersOf, votersOf } from '../../raft/configuration.ts'
import type { RaftStatus } from '../../raft/types.ts'
import { newGroup } from '../../raft-group/group-log.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { Command } from '../../raft-group/state-machine/command.ts'
import { group0, noMembers } from '../../recovery/group-replay.ts'
import { writeBootstrapRecord } from '../../recovery/groups.ts'
import { randomId, type Store, sole } from '../../recovery/store.ts'
import type { Clients } from '../clients/clients.ts'
import type { ClusterMetadata } from '../cluster-metadata.ts'
import { VoteCheck } from '../divergence/lost-vote.ts'
import type { Group, GroupSide } from '../group.ts'
import { absence, failedJoin, healthOf, holdsRequests, isArriving, type Vitals } from '../lifecycle/health.ts'
import { decodeHome } from '../lifecycle/home.ts'
import { awaitsCreator, isUnattended, roomOf, statusIn } from '../lifecycle/machine.ts'
import { buildIn } from '../lifecycle/state.ts'
import { barrierMs } from '../lifecycle/timing.ts'
import { type Failure, otherCluster, type Repair, type View } from '../lifecycle/view.ts'
import { Links } from '../network/links.ts'
import type { Order, PeerMessage } from '../network/wire.ts'
import type { PeerDeps } from '../peer-deps.ts'
import type { LinksStatus } from '../peer-types.ts'
import {
  defaultTiming,
  initialStatus,
  noSession,
  type PeerHealth,
  type PeerJoin,
  type PeerSettings,
  type PeerSummary,
} from '../peer-types.ts'
import { isInConflict, linksStatus, peerView, peerVitals, type Standing, standingOf } from '../peer-view.ts'
import { QuorumWait } from '../quorum-wait.ts'
import {
  downloadingError,
  forkError,
  forkFailure,
  missingVoters,
  noQuorumError,
  oldCopyError,
  wouldRestoreQuorum,
} from '../refusals.ts'
import { isInOwnRoom, RevocationEffects } from '../revocation/effects.ts'
import { Revocation } from '../revocation/revocation.ts'
import type { Directory } from '../spaces/space-list.ts'
import type { Spaces, SpacesRoom } from '../spaces/spaces.ts'
import type { Ticker } from '../ticker.ts'
import { Administration } from '../voters/administration.ts'
import { DeclaredServers } from '../voters/declared-servers.ts'
import { type DepartureKind, defaultDeparture, transferLeadership } from '../voters/departures.ts'
import { Reconciler } from '../voters/reconciler.ts'
import { WitnessClient } from '../witness/client.ts'
import { LinkedGroup } from './group-side.ts'

/** What the room side uses of its peer. See `Peer`. */
export interface OwnPeer {
  readonly id: PeerId
  cluster: ClusterId
  isRestored: boolean
  readonly store: Store
  readonly group: Group
  readonly groups: readonly Group[]
  readonly replica: Replica | undefined
  readonly clients: Clients
  readonly spaces: Spaces
  readonly directory: Directory
  readonly clusterMetadata: ClusterMetadata
  readonly ticker: Ticker
  readonly end: Failure | undefined
  readonly paused: HarmonyError | undefined
  readonly isForked: boolean
  readonly hasData: boolean
  inactive(): HarmonyError | undefined
  refusal(): HarmonyError | undefined
  guarded(run: () => void): void
  changed(): void
  fail(error: unknown, repair?: Repair): void
  stop(why: HarmonyError, repair: Repair, refusal: HarmonyError): void
}

export type RoomSummary = Pick<
  PeerSummary,
  'room' | 'waitingFor' | 'witness' | 'transfers' | 'isSignallingDown' | 'isInConflict'
>

export class RoomSide implements SpacesRoom {
  /** The connections to the other peers of the room. */
  readonly links: Links
  /** The connection to the room's witness, a server that stores an encrypted copy of the log. */
  readonly witness: WitnessClient
  /** Detects that the only voter was restored from an old copy of its files. */
  readonly voteCheck: VoteCheck
  /** Knows whether the room is sealed, and which devices were removed from it. */
  readonly revocation: Revocation
  /** The rules for a peer that has joined as one of a fixed number of servers. */
  readonly servers: DeclaredServers
  /** Admits and removes members, and chooses the voters. */
  readonly administration: Administration
  readonly reconciler: Reconciler
  /** That of space 0 while the peer starts a new history, and has no replica. */
  readonly blankStatus: RaftStatus
  private readonly peer: OwnPeer
  private readonly options: PeerSettings
  private readonly deps: PeerDeps
  private readonly revocationEffects: RevocationEffects
  /** The facts from which the peer's health is computed. */
  private readonly vitals: Vitals
  private readonly quorumWait: QuorumWait
  /** Set when the log has ended this cluster, and tells its members to join another one. */
  private dissolvedInto: ClusterId | undefined

  /** The peer has no groups yet. So the parts reach them through callbacks, and call none here. */
  constructor(peer: OwnPeer, options: PeerSettings, deps: PeerDeps) {
    const { platform } = options
    const { clock } = platform
    const { store } = deps
    this.peer = peer
    this.options = options
    this.deps = deps
    this.blankStatus = initialStatus(peer.id)
    this.revocation = new Revocation({
      engine: store.engine,
      cluster: () => peer.cluster,
      hasNewLink: () => deps.hasNewLink(),
      onChange: () => clock.soon(() => peer.end === undefined && peer.guarded(() => this.revocationEffects.onChange())),
    })
    this.links = new Links({
      isSealed: () => this.revocation.isSealed,
      platform,
      identity: store.identity,
      cluster: () => peer.cluster,
      groups: () => peer.groups,
      levelNeeded: () => this.administration.gate.levelNeeded(),
      onMessage: (from, message) => peer.guarded(() => this.onMessage(from, message)),
      onChange: linked => peer.guarded(() => this.onLinks(linked)),
      onStatus: () => peer.changed(),
      packing: {
        isWanted: () => options.compresses?.() !== false,
        engineOf: id => (id === group0 ? peer.group : peer.spaces.get(id))?.engine,
        guarded: run => peer.guarded(run),
        onDropped: by => {
          for (const { clients, leader } of peer.groups) if (leader === by) clients.writes.kick(true)
        },
      },
      onRefused: (error, isStranger) => this.onRefused(error, isStranger),
      onEvent: options.onEvent,
    })
    this.revocationEffects = new RevocationEffects({
      deps,
      revocation: this.revocation,
      links: this.links,
      groups: () => peer.groups,
      report: error => options.onEvent({ type: 'error', error }),
      changed: () => peer.changed(),
    })
    this.servers = new DeclaredServers(deps, {
      links: this.links,
      home: () => peer.group,
      spaces: () => peer.spaces,
      cluster: () => peer.cluster,
      inactive: () => peer.inactive(),
      isLasting: () => this.quorumWait.isReported,
    })
    this.voteCheck = new VoteCheck(
      {
        links: this.links,
        get replica() {
          return peer.replica
        },
        changed: () => peer.changed(),
      },
      options.onEvent,
    )
    this.witness = this.makeWitness()
    const haveFollowed = (): boolean => this.haveSpacesFollowed
    this.administration = new Administration({
      self: peer.id,
      clock,
      policy: options.policy,
      links: this.links,
      spaces: {
        get haveFollowed() {
          return haveFollowed()
        },
        need: kind => this.spacesNeed(kind),
      },
      refusal: () => peer.refusal(),
      seeks: () => this.holdsRequests,
      awakeClock: deps.clientClock,
      replica: () => peer.replica,
      build: () => buildIn(deps.state(), options.levelMax),
      votersMin: () => this.servers.count,
      dismissed: () => deps.onDismissed(),
      witnessFacts: () => ({
        finding: this.witness.finding.type,
        address: this.witness.server?.url,
        hasSpaces: peer.directory.spaces.byName.size > 0,
        newId: () => peerId(randomId(platform.random)),
      }),
    })
    this.vitals = peerVitals(deps, peer)
    this.quorumWait = new QuorumWait({
      clock: { now: () => deps.clientClock.now(), wall: () => clock.wall() },
      links: this.links,
      missing: () => this.missingVoters(),
      heardMs: id => (id === peer.replica?.witness?.id ? this.witness.server?.heardMs : undefined),
      changed: () => peer.changed(),
      report: waitingFor =>
        options.onEvent({ type: 'quorumMissing', waitingFor, message: this.noQuorum(peer.group, false).message }),
    })
    this.reconciler = new Reconciler({
      clock,
      self: peer.id,
      get home() {
        return peer.group
      },
      isLinked: id => this.links.adverts.has(id),
      departure: () => this.administration.departure,
    })
  }

  private makeWitness(): WitnessClient {
    const { peer, options } = this
    const { id: self, store } = peer
    const { platform } = options
    const soon = (run: () => void): void => platform.clock.soon(() => peer.end === undefined && peer.guarded(run))
    // A server may only do signalling. What it says of seals and removals counts only if it is the
    // witness of this peer's own room.
    const isTrusted = (): boolean => isInOwnRoom(this.deps) && peer.replica?.witness !== undefined
    return new WitnessClient({
      platform,
      self,
      directory: store.directory,
      startTransfer: options.startTransfer,
      engine: store.engine,
      compresses: () => this.links.mayPack,
      cluster: () => peer.cluster,
      replica: () => peer.replica,
      isLinked: peer => this.links.adverts.has(peer),
      qualityOf: peer => this.links.qualityOf(peer),
      // A little less than an equal share, since the order of the devices' commits is random.
      writesOften: () => peer.group.clients.writes.share >= 1 / (this.links.adverts.size + 2),
      bulkBytesFrom: peer => this.links.bulkBytesFrom(peer),
      readThroughLeader: done => peer.group.clients.reads.barrier(barrierMs, done),
      flushLog: done => store.wal.flush(error => error === undefined && done()),
      isWorking: () => this.deps.state().phase.type === 'member' && peer.group.leader !== undefined,
      isArriving: () => isArriving(this.deps.state(), this.deps.clientClock.now()),
      isStranger: () => !isInOwnRoom(this.deps) && decodeHome(store.superblock.home).status !== 'none',
      guarded: run => peer.guarded(run),
      forked: isRedundant => soon(() => this.forked(isRedundant())),
      onSameId: () => soon(() => peer.isForked || this.takeNewId()),
      onLink: witness => soon(() => peer.group.side?.linksChanged(witness)),
      onChange: () => {
        peer.ticker.rouse()
        peer.changed()
      },
      report: error => soon(() => this.revocation.isSealed || options.onEvent({ type: 'error', error })),
      isReturning: () => this.revocation.returning.has(self),
      onRemoved: () => soon(() => isTrusted() && this.deps.onDismissed()),
      onSealed: () =>
        isTrusted() ? this.revocation.setAbandoned(true) : soon(() => this.revocationEffects.refuseOldLink()),
    })
  }

  linkGroup(group: Group): GroupSide {
    const { platform, trace, traceReceived } = this.options
    return new LinkedGroup(group, group.id === group0 ? this.witness : undefined, {
      self: this.peer.id,
      clock: platform.clock,
      links: this.links,
      trace,
      traceReceived,
      diverged: (error, repair) => this.diverged(error, repair),
      forked: isRedundant => this.forked(isRedundant),
    })
  }

  // Status

  /** The lifecycle's view of the health, corrected by what is known of seals and the witness. */
  health(): PeerHealth {
    const health = healthOf(this.deps.state(), this.vitals)
    if (this.revocation.isSealed && health !== 'left') return 'no-quorum'
    // The only voter has lost entries and cannot lead (FORK7), so no election will come. The error
    // advises `recover`, which is refused while the health is `electing`.
    if (health === 'electing' && this.voteCheck.verdict !== undefined) return 'no-quorum'
    if ((health !== 'electing' && health !== 'no-quorum') || this.peer.paused !== undefined) return health
    const { outlook, status } = this.witness.report ?? {}
    if (outlook !== undefined && status === 'unreachable' && !this.peer.group.isElecting) return 'no-quorum'
    return outlook === 'never' ? 'no-quorum' : outlook === 'soon' ? 'electing' : health
  }

  /** The voters that this peer waits for. Undefined unless the health is `no-quorum`. */
  private missingVoters(): readonly PeerId[] | undefined {
    if (this.health() !== 'no-quorum') return undefined
    if (this.peer.paused !== undefined || this.holdsRequests || this.revocation.isSealed) return []
    const { configuration = noMembers } = this.peer.replica?.status() ?? {}
    // The witness was removed while this peer was away, so any of the devices may vote now.
    const isRemoved = isWitnessed(configuration) && this.witness.finding.type === 'removed'
    const known = isRemoved ? { ...configuration, voters: configuration.learners } : configuration
    return missingVoters(this.peer.id, this.links, known).filter(id => this.witness.arrivalsFrom(id) === undefined)
  }

  summary(health: PeerHealth): RoomSummary {
    const { peer, links, witness } = this
    const state = this.deps.state()
    return {
      room: peer.end === undefined && (links.open || !peer.isForked) ? roomOf(state) : undefined,
      waitingFor: health === 'no-quorum' ? this.quorumWait.waitingFor : undefined,
      witness: health === 'left' ? undefined : witness.report?.status,
      transfers: links.open ? this.transfers : undefined,
      isSignallingDown: links.isSignallingDown(),
      isInConflict: peer.isForked ? health !== 'left' : isInConflict(state, { cluster: peer.cluster, links, witness }),
    }
  }

  status({ configuration }: RaftStatus): LinksStatus {
    return linksStatus(this.links, configuration)
  }

  private get transfers(): PeerSummary['transfers'] {
    let up = this.witness.uploaded
    let down = this.witness.downloaded
    for (const group of this.peer.groups) {
      up ??= group.clients.uploads?.progress
      down ??= group.side?.downloaded
    }
    return (up ?? down) && { ...(up && { up }), ...(down && { down }) }
  }

  /** Changes with each part of the cluster's data that arrives. */
  get received(): number {
    return (this.peer.replica?.received ?? 0) + this.witness.received
  }

  /**
   * The peer is in its configuration, and need not wait for a first catch-up: it is alone, has had
   * one, or knows no leader to catch up with (SHOWN4).
   */
  get isAdmitted(): boolean {
    const { inConfiguration, hasOtherMembers } = this.vitals.membership()
    return inConfiguration && (!hasOtherMembers || this.peer.group.hasCaughtUp || this.peer.group.leader === undefined)
  }

  /** The facts from which the lifecycle machine decides its next step. */
  view(isHeldNearby: () => boolean): View {
    const { cluster, store, group, isRestored, isForked, end: failure } = this.peer
    const { links, dissolvedInto } = this
    const { controller } = this.administration
    const hasFoundingLock = this.options.platform.foundingLock !== undefined
    const parts = {
      store,
      group,
      links,
      witness: this.witness,
      controller,
      standing: this.standing,
      isHeldNearby,
      isSeated: () => this.servers.isSeated,
      hasStagedData: this.deps.hasStagedData(),
    }
    const facts = {
      cluster,
      failure,
      isRestored,
      isForked,
      dissolvedInto,
      hasFoundingLock,
      isSealed: this.revocation.isSealed,
      received: this.received,
    }
    return peerView({ health: this.health(), ...facts, ...parts })
  }

  /** The peers that are here could lead without this one, in every space. */
  get isSpare(): boolean {
    return this.peer.clusterMetadata.isSpare(
      id => this.links.adverts.has(id) || this.witness.arrivalsFrom(id) !== undefined,
    )
  }

  /** Whether all groups have the members of space 0. Further changes wait for that (RECON2). */
  private get haveSpacesFollowed(): boolean {
    const { spaces, directory } = this.peer
    const isComplete = directory.isCurrent && [...directory.spaces.byName.values()].every(row => spaces.groupOf(row))
    return isComplete && this.reconciler.haveFollowed([...spaces.groups].filter(group => !group.isOver))
  }

  /** Whether a space still needs this peer, which is leaving. */
  private spacesNeed(kind: DepartureKind): boolean {
    return [...this.peer.spaces.groups].some(group => {
      const { replica, isOver } = group
      const status = replica?.status()
      if (status === undefined || isOver || this.hasNoQuorum(group)) return false
      if (kind === 'hand-over') return status.role === 'leader'
      const { configuration, changePending } = status
      const ids = kind === 'demote' ? votersOf(configuration) : membersOf(configuration)
      return ids.includes(this.peer.id) || (kind === 'demote' && changePending)
    })
  }

  // Refusals

  /** Why the peer takes no part in its cluster. */
  absence(): HarmonyError | undefined {
    return this.revocation.isSealed ? this.revocation.refusal() : absence(this.deps.state(), this.vitals)
  }

  /** Why space 0 cannot serve a call that needs a quorum, although the peer is active. */
  refusal(waitsForQuorum: boolean): HarmonyError | undefined {
    const { group, replica } = this.peer
    if ((waitsForQuorum || this.health() !== 'no-quorum') && !this.servers.isPaused) return undefined
    if (replica?.witness !== undefined) this.witness.server?.hurry()
    return this.awaitsAdoption(group) ? undefined : this.noQuorum(group, false)
  }

  refusalIn(group: Group, waitsForQuorum: boolean | undefined): HarmonyError | undefined {
    const refuses = !waitsForQuorum && this.hasNoQuorum(group) && !this.awaitsAdoption(group)
    return refuses || this.servers.isPaused ? this.noQuorum(group, false) : undefined
  }

  /** Just after a join has begun, calls wait instead of failing. */
  hasNoQuorum(group: Group): boolean {
    const { deps } = this
    return group.leader === undefined && !isArriving(deps.state(), deps.clientClock.now()) && !group.isElecting
  }

  /** Whether the leader may append this command. False once the room's log is sealed (SEAL2). */
  admits(command: Command, group: Group): boolean {
    const { revocation } = this
    return !revocation.isSealed && (group !== this.peer.group || revocation.admits(command, group.replica!))
  }

  /**
   * Whether calls should wait instead of failing, because replicas of closed tabs are about to run
   * and would restore the majority (ADOPT13).
   */
  private awaitsAdoption({ replica }: Group): boolean {
    const expected = this.options.expectedPeers?.() ?? []
    if (expected.length === 0 || replica === undefined) return false
    if (this.holdsRequests || this.revocation.isSealed || this.servers.isPaused || this.links.isCut()) return false
    return wouldRestoreQuorum(expected, this.peer.id, this.links, replica.status().configuration)
  }

  /**
   * Fails the waiting calls of a group without a quorum. If an adoption is expected, only those
   * that are about to time out.
   */
  failCalls(group: Group): void {
    const why = (sent: boolean): HarmonyError => this.noQuorum(group, sent)
    if (this.awaitsAdoption(group)) group.clients.failDue(why)
    else group.clients.failLimited(why)
  }

  /** The NO_QUORUM error, with the most specific cause that this peer knows. */
  private noQuorum({ replica }: Group, maybeCommitted: boolean): HarmonyError {
    if (this.revocation.isSealed) return this.revocation.refusal(maybeCommitted)
    if (this.servers.areMissing || this.servers.conflict || this.servers.remedy)
      return this.servers.missingError(maybeCommitted)
    if (this.isDownloading) return downloadingError(maybeCommitted)
    const configuration = (this.holdsRequests ? undefined : replica?.status().configuration) ?? noMembers
    const obstacle = configuration.voters.length === 0 ? this.witness.obstacle : undefined
    if (obstacle !== undefined)
      return new HarmonyError('NO_QUORUM', `this peer cannot enter its room: ${obstacle}`, { maybeCommitted })
    const report = hasWitnessVote(configuration) ? this.witness.report : undefined
    if (report !== undefined && (report.outlook !== undefined || isWitnessed(configuration)))
      return new HarmonyError('NO_QUORUM', `${report.explanation}. Reads with ${advice.localReads} still answer`, {
        maybeCommitted,
      })
    const seen = { id: this.peer.id, links: this.links, configuration, isLasting: this.quorumWait.isReported }
    const mayBeNew =
      this.servers.count === 0 &&
      otherCluster({ cluster: this.peer.cluster, linked: this.links.adverts }) === undefined &&
      awaitsCreator(this.deps.state())
    const hasOwnData = this.servers.count === 0 && this.holdsRequests && this.peer.hasData && this.deps.awaitsJoin()
    return noQuorumError({ ...seen, maybeCommitted, mayBeNew, hasOwnData }, this.voteCheck.verdict)
  }

  /** Requests must not run on this peer's own log, because it may give that up for its room's. */
  get holdsRequests(): boolean {
    return holdsRequests(this.deps.state(), this.vitals)
  }

  /** The room has a leader, and this peer holds requests only until it has the data from there. */
  get isDownloading(): boolean {
    const { leader } = this.peer.group
    if (leader === undefined || this.peer.isForked || this.revocation.isSealed) return false
    return this.links.adverts.has(leader) && this.holdsRequests
  }

  // Calls of the application

  transferLeadership(to: PeerId | undefined, done: Done): void {
    const { platform, timing } = this.options
    transferLeadership(() => this.peer.replica, to, platform.clock, timing?.tickMs ?? defaultTiming.tickMs, done)
  }

  /**
   * Asks the leader for a change of membership, such as a promotion or a removal. Works on any
   * peer. Errors: VALIDATION, TIMEOUT, and those of a refused write.
   */
  order(order: Order, id: PeerId, done: Done): void {
    const refusal = this.peer.refusal() ?? (order === 'remove' ? this.servers.refusalToLose(id) : undefined)
    if (refusal !== undefined) return done(refusal)
    if (this.links.open) this.administration.orders.begin(order, id, done)
    else done(new HarmonyError('VALIDATION', 'this peer is in no room: join one first'))
  }

  /** Cuts this peer off from the network, or reconnects it. For demonstrations and tests. */
  partition(cut: boolean): void {
    this.links.partition(cut || this.revocationEffects.isInAbandonedRoom)
    this.witness.partition(cut)
    for (const { replica } of this.peer.groups) replica?.wake()
    this.peer.changed()
  }

  // Effects of the lifecycle machine

  openLinks(join: PeerJoin, status: Advert['status'], onlyJoins: boolean): void {
    const { kind, domain, clock } = this.options.platform
    this.peer.group.leaderSeenMs = clock.now()
    this.links.start(
      { ...join, rendezvous: this.witness.open(join) },
      {
        kind,
        cluster: this.peer.cluster,
        status,
        hasData: this.peer.group.isKept,
        server: join.server === true,
        domain: domain === undefined ? undefined : hashDomain(join.room, domain),
        requestedRole: this.deps.state().role === 'own' ? join.requestedRole : undefined,
        onlyJoins,
        ...buildIn(this.deps.state(), this.options.levelMax),
      },
    )
    if (this.revocationEffects.isInAbandonedRoom) this.links.partition(true)
    if (join.mesh === undefined) this.revocation.reload()
  }

  closeLinks(): void {
    this.witness.close()
    this.links.close()
  }

  get standing(): Standing {
    const { cluster, store, group } = this.peer
    return standingOf(this.deps.state(), cluster, { store, group, links: this.links, witness: this.witness })
  }

  /** Another cluster with data is in the room and has not lost it, or has its witness. */
  get hasRival(): boolean {
    return this.links.rivals.some(said => !this.standing.hasLost(said)) || this.witness.finding.type === 'other'
  }

  /** Tells the linked peers this peer's cluster and status, if they have changed. */
  advertise(status = statusIn(this.deps.state().phase)): void {
    if (status === undefined) return
    this.links.advertise({ cluster: this.peer.cluster, status, hasData: this.peer.group.isKept })
  }

  /** The log has ended this cluster. */
  onDissolved(into: ClusterId): void {
    this.dissolvedInto = into
    this.deps.onView()
  }

  /** Proposes the entry that ends this cluster and sends its members to another one (ROOM3). */
  proposeDissolution(into: ClusterId): void {
    this.peer.group.post(noSession, 0, { type: 'dissolve', into })
  }

  /** Hands over this peer's duties, as far as that is possible within a few seconds. */
  depart(kind: DepartureKind | undefined, done: () => void): void {
    // A sealed room must commit nothing more, so no other peer should get this one's vote.
    if (this.revocation.isSealed) return done()
    const { id, cluster } = this.peer
    const { links } = this
    const { platform } = this.options
    const own = { id, cluster, ...this.vitals.membership() }
    const isServer = links.about(id)?.server === true
    const { learners } = this.peer.replica?.status().configuration ?? noMembers
    const hasUnmetLearner = learners.some(other => links.about(other) === undefined)
    const usual = defaultDeparture(platform.kind, own, isServer, links.adverts, hasUnmetLearner)
    const keepsVote = this.options.policy?.keepsVoterCount === true || this.servers.count > 0
    this.administration.depart(kind ?? (keepsVote ? 'hand-over' : usual), done)
  }

  /**
   * Fails the requests that have waited for a join which has now failed, or was left. Otherwise
   * they would commit on this peer alone, outside the room that they were meant for (INVITE8).
   */
  failHeldRequests(): void {
    const why = this.deps.soloBan() === 'failed-join' ? failedJoin : 'the join for which this call has waited is over'
    const failed = (sent: boolean) => new HarmonyError('NOT_MEMBER', why, { maybeCommitted: sent })
    for (const { clients } of this.peer.groups) clients.failAll(failed)
  }

  /** Fails the requests in flight, because this peer has left its cluster. */
  failRequests(): void {
    const why = 'this peer left the cluster before the answer came'
    const failed = (sent: boolean) => new HarmonyError('NOT_MEMBER', why, { maybeCommitted: sent })
    for (const { clients } of this.peer.groups) clients.failAll(failed)
  }

  /**
   * Drops this peer's history and starts an empty one. Waiting requests continue there.
   * @param into The cluster that is to admit the peer. Undefined: it becomes a cluster of its own.
   */
  replaceHistory(into: ClusterId | undefined, done: Done): void {
    const { group, store } = this.peer
    const { platform } = this.options
    const cluster = into ?? clusterId(randomId(platform.random))
    const initialConfiguration = into === undefined ? sole(this.peer.id) : noMembers
    // Waiting requests would run on the empty store, before the peer has its data back.
    if (into === undefined && (this.deps.hasStagedData() || this.deps.awaitsRoom())) this.failRequests()
    this.peer.cluster = cluster
    this.dissolvedInto = undefined
    this.peer.isRestored = true
    group.discard()
    this.peer.spaces.discard()
    group.leaderSeenMs = platform.clock.now()
    store.engine.reset()
    this.peer.directory.reload()
    group.restartClients()
    const { lsn: from } = writeBootstrapRecord(store.wal, group0, cluster, initialConfiguration)
    store.groups.forget()
    store.wal.flush(error => {
      if (error !== undefined) this.peer.fail(error)
      if (this.peer.end === undefined) group.start({ ...newGroup(group0, cluster, initialConfiguration), from })
      done(error)
    })
  }

  // Failures

  /**
   * This replica disagrees with the leader. If its files are an old copy, it rejoins as a new
   * member. It keeps its store only if the other voters could already lead when the copy was made.
   * An earlier store may have no members at all, or a space in which this peer has elected itself.
   */
  private diverged(error: HarmonyError, repair: Repair): void {
    if (repair === 'none' || this.peer.end !== undefined) return this.peer.fail(error, repair)
    this.peer.stop(error, this.peer.clusterMetadata.isSpare() ? repair : 'new-store', oldCopyError())
    this.deps.onView()
  }

  /**
   * This peer's history contradicts the leader's. It keeps its data and disconnects, until the
   * application decides what happens to them (FORK5).
   * @param isRedundant The leader has every write of this replica, so the store can be replaced.
   * @param cause The error to report, if more is known than that the histories differ.
   */
  forked(isRedundant: boolean, cause?: HarmonyError): void {
    if (this.peer.end !== undefined || this.peer.isForked) return
    // The verdict of one group says nothing about the writes in other spaces.
    if (isRedundant && this.peer.store.groups.opened.length === 0) return this.peer.fail(forkFailure(true), 'new-store')
    if (isUnattended(this.deps.state())) return this.peer.fail(forkFailure(false), 'none')
    this.closeLinks()
    this.peer.cluster = clusterId(this.peer.id)
    for (const { clients } of this.peer.groups) clients.failAll(sent => forkError('NO_QUORUM', sent))
    this.peer.store.superblock.markForked(error =>
      error === undefined ? this.reportFork(cause) : this.peer.fail(error),
    )
    this.deps.onView()
  }

  reportFork(error = forkError('ROOM_CONFLICT')): void {
    this.options.onEvent({ type: 'error', error })
  }

  // Links and messages

  private onLinks(linked: PeerId | undefined): void {
    this.peer.ticker.rouse()
    this.voteCheck.linksChanged(linked)
    if (linked !== undefined) this.administration.controller.onLinked(linked)
    this.deps.onView()
    this.peer.group.side?.linksChanged(linked)
    for (const { side } of this.peer.spaces.groups) side?.linksChanged(linked)
    this.peer.changed()
  }

  /**
   * This store is a copy of another device's. The witness has all commits and the only vote, so the
   * copy can safely rejoin as a new device.
   */
  private takeNewId(): void {
    const message = 'another device runs with a copy of this store, so this one joins again with a new id'
    this.peer.fail(new HarmonyError('LOCKED', message), 'new-id')
  }

  /** A handshake with another peer has failed. */
  private onRefused(error: HarmonyError, isStranger: boolean): void {
    // This peer is a copy of a running one, so it must send nothing more.
    if (error.code === 'LOCKED') {
      if (this.peer.replica?.isWitnessed !== true || this.peer.isForked) return this.peer.fail(error, 'none')
      return this.takeNewId()
    }
    this.options.onEvent({ type: 'error', error })
    // If members are reachable the secret is right, so a stranger's refusal must not end the join.
    if (!isStranger) this.deps.onRefused(error)
  }

  private onMessage(from: PeerId, message: PeerMessage): void {
    const { administration } = this
    const { group } = this.peer
    if (this.peer.replica === undefined || this.revocationEffects.handles(from, message)) return
    this.peer.ticker.rouse()
    administration.heard(from)
    if (message.type === 'committed' || message.type === 'forgotten') return this.voteCheck.received(from, message)
    if (message.type === 'clockAsk' || message.type === 'clock') return group.side?.leaderClock.received(from, message)
    if (!('group' in message)) return administration.received(from, message)
    // This peer may not know the group yet.
    const receiver = message.group === group.id ? group : this.peer.spaces.get(message.group)
    receiver?.side?.received(from, message)
  }

  // Time

  /** Called on every tick, after the replica's. */
  tick(): void {
    this.advanceWitness()
    if (this.revocation.isSealed) this.administration.stop(this.revocation.refusal())
    else this.administration.tick()
    // The witness may have missed the removal, so the device checks the list itself. It does so
    // only as a member: before its catch-up, it may see a removal that has been undone.
    if (this.deps.state().phase.type === 'member' && this.revocation.keepsOut(this.peer.id)) this.deps.onDismissed()
  }

  /** Looks for signs of a fork, a lost vote or a lasting outage. */
  check(): void {
    if (this.links.open) this.peer.group.side?.compare()
    this.voteCheck.tick()
    this.quorumWait.tick()
  }

  /** Fails the waiting calls that cannot succeed. */
  failHopeless(lacksQuorum: boolean): void {
    if (lacksQuorum) this.failCalls(this.peer.group)
    if (this.servers.isPaused)
      for (const { clients } of this.peer.groups) clients.failWrites(sent => this.servers.missingError(sent))
  }

  advanceWitness(): void {
    this.witness.advance()
    this.peer.group.forwarding.resume()
    this.expediteOwnJoin()
  }

  /**
   * Speeds up the join of a newcomer that the witness has elected as leader. It admits itself
   * without waiting for a tick, so that its admission, its client session and the read that
   * completes its join share one round trip.
   */
  private expediteOwnJoin(): void {
    const { replica, id } = this.peer
    const { deps } = this
    if (replica?.leader !== id || !replica.isWitnessed) return
    const { configuration, applied, lastIndex } = replica.status()
    const { type } = deps.state().phase
    if (applied < lastIndex || (type !== 'asking' && type !== 'catchingUp')) return
    if (!configuration.learners.includes(id)) {
      this.peer.clients.writes.own.openSession()
      this.administration.tick()
    }
    deps.onView()
  }

  /**
   * Declared servers never rest: a resting link would hide for twenty seconds that a server is
   * gone, and readiness depends on that (SERVERS4).
   */
  get mayRest(): boolean {
    return this.witness.isIdle && this.servers.count === 0
  }

  /**
   * A hosted room still has a single voter, and may be waiting for its third member (PILOT11). Only
   * a tick ends that wait, so the ticker must not sleep.
   */
  get awaitsVoters(): boolean {
    if (this.options.policy?.keepsVoterCount !== true || this.links.adverts.size === 0) return false
    return this.peer.replica?.status().configuration.voters.length === 1
  }
}
