/**
 * What a room adds to a Raft group (`../group.ts`): its messages to and from other peers and the
 * witness. Messages from a leader pass the check for forks before the replica sees them.
 */

import { stagedBytesMin } from '../../../base/compression/parts.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'
import type { Message } from '../../raft/types.ts'
import type { Loser } from '../../raft-group/lost-entries.ts'
import type { Progress } from '../../raft-group/part-rows.ts'
import type { Replica } from '../../raft-group/replica.ts'
import { replicaNetwork } from '../../raft-group/replica-network.ts'
import type { AppliedWrite } from '../../raft-group/state-machine/apply.ts'
import type { Clients } from '../clients/clients.ts'
import { LeaderClock } from '../clients/leader-clock.ts'
import { LeaderReads } from '../clients/leader-reads.ts'
import { Ancestry, type Checked } from '../divergence/ancestry.ts'
import { Comparison } from '../divergence/comparison.ts'
import type { Group, GroupSide } from '../group.ts'
import type { Repair } from '../lifecycle/view.ts'
import type { Links } from '../network/links.ts'
import { marginMs } from '../network/margin.ts'
import { type GroupMessage, questionsLevel } from '../network/wire.ts'
import type { PeerSettings } from '../peer-types.ts'
import { Download } from '../traffic/download.ts'
import { Uploads, type UploadsDeps } from '../traffic/uploads.ts'
import type { WitnessClient } from '../witness/client.ts'
import { silenceMsMax } from '../witness/connection.ts'

interface LinkedGroupDeps {
  readonly trace: PeerSettings['trace']
  readonly traceReceived: PeerSettings['traceReceived']
  readonly self: PeerId
  readonly clock: Clock
  readonly links: Links
  /** The state differs from that of the leader. */
  diverged(error: HarmonyError, repair: Repair): void
  /** The history contradicts that of the room. See `AncestryDeps`. */
  forked(isRedundant: boolean): void
}

export class LinkedGroup implements GroupSide {
  readonly ofReplica = replicaNetwork
  leaderClock!: LeaderClock
  leaderReads!: LeaderReads
  readonly witness: WitnessClient | undefined
  private readonly group: Group
  /** The Engine page of the demo sets its traces. */
  readonly deps: LinkedGroupDeps
  private readonly download = new Download()
  private readonly comparison = new Comparison(error => this.deps.diverged(error, 'none'))
  /** The check for forks. Each replica gets a new one. */
  private ancestry: Ancestry | undefined

  constructor(group: Group, witness: WitnessClient | undefined, deps: LinkedGroupDeps) {
    this.group = group
    this.witness = witness
    this.deps = deps
  }

  startUploads(clients: UploadsDeps): Uploads {
    const { group, witness, deps } = this
    return new Uploads({
      ...clients,
      isUseful: () => this.uploadsInParts,
      freeBytes: () => witness?.freeBytes,
      isFull: () => witness?.report?.status === 'full',
      sweeps: () => deps.links.mayPack && group.leader === deps.self && group.refusal() === undefined,
      onProgress: () => group.deps.onChange(),
    })
  }

  linkClients(clients: Clients): void {
    const { group } = this
    const { self, clock, links } = this.deps
    const level = { consistency: 'linearizable' } as const
    const both = {
      clock,
      leader: () => (group.deps.seeks() ? undefined : group.leader),
      canAsk: (peer: PeerId) => (links.adverts.get(peer)?.level ?? 0) >= questionsLevel,
    }
    this.leaderReads = new LeaderReads({
      ...both,
      firstId: clients.writes.own.runId,
      shortestMs: peer => links.qualityOf(peer)?.shortestMs ?? 0,
      send: (to, message) => links.send(to, { ...message, group: group.id }),
      read: (timeoutMs, operation, done) => clients.read(level, timeoutMs, operation, done),
    })
    this.leaderClock = new LeaderClock({
      ...both,
      self,
      clientClock: group.deps.clientClock,
      send: (to, message) => links.send(to, message),
      barrier: (timeoutMs, done) => clients.barrier(level, timeoutMs, done),
    })
  }

  replicaChanged(): void {
    const { replica } = this.group
    this.ancestry = replica && this.makeAncestry(replica)
  }

  restart(): void {
    this.comparison.restart()
  }

  leaderChanged(): void {
    if (this.group.id === 0) this.ancestry?.tellAll()
  }

  applied(writes: readonly AppliedWrite[]): void {
    this.download.applied(writes, this.deps.clock)
  }

  get downloaded(): Progress | undefined {
    const { group } = this
    return group.replica && this.download.progress(group.replica, () => group.size.bytes)
  }

  bulkBytesFrom(peer: PeerId): number {
    return this.witness?.arrivalsFrom(peer) ?? this.deps.links.bulkBytesFrom(peer)
  }

  marginMs(peer: PeerId): number {
    return this.isWitness(peer) ? 2 * silenceMsMax : marginMs(this.deps.links, peer)
  }

  received(from: PeerId, message: GroupMessage): void {
    this.ancestry?.received(from, message)
  }

  private deliver(from: PeerId, message: Checked): void {
    const { replica, clients } = this.group
    if (replica === undefined) return
    switch (message.type) {
      case 'raft':
        // The link authenticates the sender; the message must not claim another one.
        if (message.message.from !== from || message.message.to !== this.deps.self) return
        if (this.witness?.admits(message.message) === false) return
        this.deps.traceReceived?.(message.message, this.group.id)
        if (message.message.type === 'appendReply' && !message.message.ok) this.tellSize(replica, from)
        return this.lost(replica.step(message.message), from)
      case 'snapshotAsk':
        // A follower that has restarted amid a snapshot is sent no append that it could refuse.
        if (message.ask.snapshot === 0) this.tellSize(replica, from)
        return replica.snapshotAsked(from, message.ask)
      case 'snapshotPiece':
        this.group.deps.onChange()
        return replica.snapshotArrived(message.piece)
      case 'forward':
        return this.group.forwarding.received(from, message)
      case 'returned':
        return clients.writes.of(message.session).returned(message.session, message.serial, message.reason)
      case 'state':
        // A deposed leader may send the state of an entry that the group never committed.
        if (from !== replica.leader) return
        this.download.leaderHas(message.mark, replica, this.group.size.bytes)
        return this.comparison.received(replica, from, message.mark)
      case 'readAsk':
      case 'rows':
        return this.leaderReads.received(from, message)
      default:
        return clients.locks.received(from, message)
    }
  }

  /**
   * Sends the size of the leader's state ahead of the data, so that a follower that is far behind
   * can show its progress.
   */
  private tellSize(replica: Replica, to: PeerId): void {
    const mark = replica.leader === this.deps.self ? replica.mark() : undefined
    if (mark !== undefined && mark.bytes > stagedBytesMin)
      this.deps.links.send(to, { type: 'state', group: this.group.id, mark })
  }

  linksChanged(linked: PeerId | undefined): void {
    this.ancestry?.linksChanged(linked)
    if (this.group.id === 0) this.ancestry?.tellAll()
    // The leader of space 0 chooses the voters by which peers are linked, so it must not stay
    // quiesced.
    if (this.group.id === 0) this.group.replica?.wake()
    this.group.replica?.linksChanged(this.isLinked, linked)
    if (linked !== undefined) this.group.clients.writes.kick(linked === this.group.followed?.id)
  }

  readonly isLinked = (id: PeerId): boolean => this.deps.links.adverts.has(id) || this.isWitness(id)

  /** Whether this id is the room's witness, and the witness is reachable. */
  private isWitness(id: PeerId): boolean {
    return this.witness?.arrivalsFrom(id) !== undefined
  }

  compare(): void {
    const { replica, id: group } = this.group
    const { links } = this.deps
    if (replica === undefined) return
    if (this.download.expire(this.deps.clock.now())) this.group.deps.onChange()
    this.comparison.tick(replica, mark => {
      for (const to of links.adverts.keys()) links.send(to, { type: 'state', group, mark })
    })
  }

  private makeAncestry(replica: Replica): Ancestry {
    const { deps } = this
    return new Ancestry({
      group: this.group.id,
      replica,
      clock: deps.clock,
      links: deps.links,
      deliver: (from, message) => this.deliver(from, message),
      awaitsWitness: () => this.witness?.isInDoubt === true,
      forked: isRedundant => deps.forked(isRedundant),
    })
  }

  /** Raft has found that this replica or the leader lacks entries that it once had. */
  private lost(loser: Loser | undefined, leader: PeerId): void {
    if (loser === undefined) return
    if (loser === 'leader') return this.deps.forked(false)
    const message =
      'this peer lacks log entries that it had confirmed: its files are an old copy, or its disk has lost what was written.'
    // The store can be kept only if the check for forks has shown that its remaining entries are
    // the leader's (FORK3).
    const repair = this.deps.links.adverts.has(leader) ? 'new-id' : 'new-store'
    this.deps.diverged(new HarmonyError('CORRUPT', message), repair)
  }

  send(message: Message): void {
    this.ancestry?.sending(message)
    // Raft tolerates lost messages: a peer without a link catches up later.
    this.deps.trace?.(message, this.group.id)
    if (this.isWitness(message.to)) this.witness?.send(message)
    else this.deps.links.send(message.to, { type: 'raft', group: this.group.id, message })
  }

  /**
   * Whether a large write should be uploaded in parts. That pays only on slow connections that can
   * send deltas. Any other connection would carry the write twice.
   */
  private get uploadsInParts(): boolean {
    const { links, self } = this.deps
    const { witness } = this
    const configuration = this.group.replica?.status().configuration
    if (!links.mayPack || configuration === undefined) return false
    if (configuration.witness !== undefined) return witness?.packs === true
    const linked = [...links.adverts.keys()]
    // A phone that is off now will download the write later.
    const isAway = (id: PeerId): boolean => id !== self && !linked.includes(id)
    const isSlow = linked.some(id => links.distanceTo(id) === 'far') || configuration.learners.some(isAway)
    return isSlow && linked.every(id => links.packsFor(id))
  }
}
