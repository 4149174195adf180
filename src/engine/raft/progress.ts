/**
 * What a leader knows of each peer, itself included, and what a majority of them has reached.
 *
 * For each follower, `match` is the last entry that it is known to have, and `next` the first one
 * to send. A follower starts in probe, and is in one of three states:
 *
 *   probe      It is unknown up to where the logs agree. The leader sends one append at a time,
 *              and moves `next` back at each refusal. The answer to a heartbeat allows another
 *              append, without data, in case the last one was lost.
 *   replicate  The logs agree up to `match`. Appends are pipelined: `next` runs ahead of the
 *              answers, as far as the limits on appends in flight allow.
 *   snapshot   The follower needs entries that the leader's log no longer has, or that are far
 *              larger than the data. The leader tells it so, again after each answer to a
 *              heartbeat. The follower fetches a snapshot, outside this core, and acknowledges it.
 *
 *   probe, snapshot --acknowledgement--> replicate
 *   replicate --refusal, so an append was lost--> probe, at match + 1
 *   any state --`next` has been compacted away, or a snapshot is preferred--> snapshot
 */
import { type Index, index, type PeerId } from '../../base/ids.ts'
import { membersOf } from './configuration.ts'
import { majorityReached } from './quorum.ts'
import type { Configuration, FollowerStatus, LinkMeasures, RaftLimits } from './types.ts'

/**
 * Appends that were sent and not acknowledged, oldest first: a ring buffer that grows to its limit.
 */
export class Inflight {
  private lastIndexes: number[] = []
  private sizes: number[] = []
  private start = 0
  private messages = 0
  private bytes = 0
  /**
   * The lane of the appends in flight (SEND2). `draining`: the ordinary one, and a large entry
   * waits until they are acknowledged. Meaningless while there are none.
   */
  lane: 'ordinary' | 'draining' | 'bulk' = 'ordinary'
  private readonly messagesMax: number
  private readonly bytesMax: number

  constructor(messagesMax: number, bytesMax: number) {
    this.messagesMax = messagesMax
    this.bytesMax = bytesMax
  }

  get isEmpty(): boolean {
    return this.messages === 0
  }

  get full(): boolean {
    if (this.lane === 'draining') return !this.isEmpty
    return this.messages >= this.messagesMax || this.bytes >= this.bytesMax
  }

  add(lastIndex: number, bytes: number): void {
    const at = (this.start + this.messages) % this.messagesMax
    this.lastIndexes[at] = lastIndex
    this.sizes[at] = bytes
    this.messages++
    this.bytes += bytes
  }

  /** Everything up to `match` has arrived. */
  free(match: number): void {
    while (this.messages > 0 && this.lastIndexes[this.start]! <= match) {
      this.bytes -= this.sizes[this.start]!
      this.start = (this.start + 1) % this.messagesMax
      this.messages--
    }
  }

  clear(): void {
    this.start = 0
    this.messages = 0
    this.bytes = 0
  }
}

export class Progress {
  readonly id: PeerId
  /** The last entry that the peer is known to have. On the leader itself: the last durable one. */
  match = index(0)
  next: Index
  state: 'probe' | 'replicate' | 'snapshot' = 'probe'
  /** In probe and snapshot: a message was sent and not answered yet. */
  paused = false
  /** Send an append even if it is empty. Its answer tells whether a message was lost. */
  nudged = false
  /** The last tick in which its answer to a heartbeat caused such an append (SEND1). */
  nudgedTick = -1
  /** The newest commit index sent in an append. */
  commitSent = 0
  /** One of its clients waits until everything up to here is committed. */
  awaits = 0
  /** The tick in which the leader last heard from it. */
  heardTick: number
  /** `LinkMeasures.largeBytesFrom` it, at the last tick. */
  largeBytes = 0
  /** The newest read round that it confirmed. */
  readRound = 0
  /** Its next entries must be read from the log file. The lowest `fetchServed` goes first. */
  awaitsFetch = false
  fetchServed = 0
  readonly inflight: Inflight

  constructor(id: PeerId, next: Index, tick: number, limits: RaftLimits) {
    this.id = id
    this.next = next
    this.heardTick = tick
    this.inflight = new Inflight(limits.inflightMessagesMax, limits.inflightBytesMax)
  }

  /** The peer has everything up to `match`. True if that is news. */
  acknowledge(match: Index): boolean {
    const news = match > this.match || this.state !== 'replicate'
    if (match < this.match) return false
    this.match = match
    if (this.next <= match) this.next = index(match + 1)
    if (this.state !== 'replicate') {
      this.state = 'replicate'
      this.next = index(match + 1)
      this.inflight.clear()
      this.paused = false
    } else this.inflight.free(match)
    return news
  }

  /**
   * The peer refused an append after `rejected`; `hint` is the last index that could still match.
   * False for a stale answer.
   */
  refuse(rejected: Index, hint: Index): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false
      this.state = 'probe'
      this.inflight.clear()
      this.next = index(this.match + 1)
    } else {
      if (rejected !== this.next - 1) return false
      this.next = index(Math.max(this.match + 1, Math.min(rejected, hint + 1)))
    }
    this.paused = false
    this.awaitsFetch = false
    return true
  }

  /** Forgets what the peer has confirmed, and asks it again, as a new leader does. */
  probeAgain(): void {
    this.next = index(this.state === 'replicate' ? this.match + 1 : this.next)
    this.match = index(0)
    this.state = 'probe'
    this.paused = false
    this.nudged = true
    this.awaitsFetch = false
    this.inflight.clear()
  }

  /** It has not been sent this commit index, and an append could carry it now. */
  mayHear(commit: Index): boolean {
    return this.state === 'replicate' && this.commitSent < commit
  }

  get blocked(): boolean {
    return this.state === 'replicate' ? this.inflight.full : this.paused
  }

  needSnapshot(): void {
    if (this.state === 'snapshot') return
    this.state = 'snapshot'
    this.paused = false
    this.awaitsFetch = false
    this.inflight.clear()
  }

  sent(lastIndex: Index, bytes: number): void {
    if (this.state === 'probe') {
      this.paused = true
      return
    }
    this.next = index(lastIndex + 1)
    this.inflight.add(lastIndex, bytes)
  }
}

/** The peers of the configuration in force. */
export class ProgressTracker {
  readonly self: Progress
  private readonly limits: RaftLimits
  private readonly links: LinkMeasures
  private readonly byId = new Map<PeerId, Progress>()
  private others: readonly Progress[] = []
  private voters: readonly Progress[] = []
  private outgoing: readonly Progress[] = []

  constructor(self: PeerId, limits: RaftLimits, links: LinkMeasures) {
    this.links = links
    this.limits = limits
    this.self = new Progress(self, index(1), 0, limits)
  }

  /**
   * A new peer starts after `last`, as if it had been heard just now. A peer that stays keeps its
   * progress.
   */
  configure(configuration: Configuration, last: Index, tick: number): void {
    const members = membersOf(configuration)
    for (const id of [...this.byId.keys()]) if (!members.includes(id)) this.byId.delete(id)
    for (const id of members) {
      if (id === this.self.id) this.byId.set(id, this.self)
      else if (!this.byId.has(id)) this.byId.set(id, new Progress(id, index(last + 1), tick, this.limits))
    }
    this.voters = configuration.voters.map(id => this.byId.get(id)!)
    this.outgoing = configuration.outgoing.map(id => this.byId.get(id)!)
    this.others = [...this.byId.values()].filter(peer => peer !== this.self)
  }

  /** All peers except this one, in a fixed order. */
  get followers(): readonly Progress[] {
    return this.others
  }

  get(id: PeerId): Progress | undefined {
    return this.byId.get(id)
  }

  /** The largest value that a majority (of each half) has reached. */
  private reached(measure: (peer: Progress) => number): number {
    return Math.min(majorityReached(this.voters.map(measure)), majorityReached(this.outgoing.map(measure)))
  }

  /** Whether these peers, with this one, are a majority (of each half). */
  areMajority(includes: (id: PeerId) => boolean): boolean {
    return this.reached(peer => (peer === this.self || includes(peer.id) ? 1 : 0)) === 1
  }

  /** The last index that a majority has on disk. */
  matchReached(): number {
    return this.reached(peer => peer.match)
  }

  /** The newest read round that a majority confirmed. */
  readRoundReached(): number {
    return this.reached(peer => peer.readRound)
  }

  /** The peer was heard recently enough for its connection (WAIT1). */
  isActive({ id, heardTick }: Progress, tick: number): boolean {
    const silence = tick - heardTick
    return silence < this.limits.electionTicks || silence < this.links.marginTicks(id)
  }

  hasActiveMajority(tick: number): boolean {
    return this.reached(peer => (peer === this.self || this.isActive(peer, tick) ? 1 : 0)) === 1
  }

  /** @param quiesced The group is quiesced, so silent peers still count as active. */
  describe(tick: number, quiesced: boolean): readonly FollowerStatus[] {
    return this.others.map(peer => ({
      id: peer.id,
      match: peer.match,
      next: peer.next,
      state: peer.state,
      active: quiesced || this.isActive(peer, tick),
    }))
  }
}
