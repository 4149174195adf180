/**
 * Leader leases (Ongaro's thesis, 6.4.1). Before a linearizable read, a leader must know that it
 * has not been replaced. It learns that from a *round*: heartbeats that a majority answers. But for
 * a while after a confirmed round, no other peer can be elected. During that lease, reads need no
 * round of their own.
 *
 * A peer that hears a leader withholds its vote for at least `electionTicks` - 1 ticks of its own
 * clock, through restarts and later terms (`keepsVoteBack` in `raft/state.ts`). So the lease begins
 * when its round was *sent*, not when it was answered, and lasts as long as that promise divided by
 * the allowed clock drift:
 *
 * LEASE1  While no voter's clock runs more than `driftMax` times as fast as the leader's, no read
 *       under a lease is stale. Beyond that there is no guarantee.
 * LEASE2  The age of a round is the larger of what the monotonic clock and the wall clock say,
 *       because a monotonic clock may stand still while the machine sleeps, and a wall clock may be
 *       set. If the wall clock went back, the age is unknown, and there is no lease.
 * LEASE3  The lease is checked between the question and its answer, in one step with the commit
 *       index. A process that is suspended after the check answers late, but not wrongly: it
 *       returns the newest state as of a moment after the question.
 * LEASE4  There is no lease after a leadership transfer was started in this term, none before an
 *       entry of this term is committed, and none except from a majority of the current
 *       configuration (`leaseRound` in `raft/leader.ts`).
 */
import type { Clock } from '../../platform.ts'

/** More than the rounds that can be in progress. */
const sentMax = 16

interface Sent {
  readonly round: number
  readonly nowMs: number
  readonly wallMs: number
}

export class Lease {
  private readonly clock: Pick<Clock, 'now' | 'wall'>
  private readonly ms: number
  /** Oldest first. */
  private sent: Sent[] = []

  /** @param ms How long a lease lasts from when its round was sent; 0: no leases. */
  constructor(clock: Pick<Clock, 'now' | 'wall'>, ms: number) {
    this.clock = clock
    this.ms = ms
  }

  get isOffered(): boolean {
    return this.ms > 0
  }

  /** Records when a round is sent. If it is sent again, the first time counts. */
  sending(round: number): void {
    if (!this.isOffered || round <= (this.sent.at(-1)?.round ?? 0)) return
    this.sent.push({ round, nowMs: this.clock.now(), wallMs: this.clock.wall() })
    if (this.sent.length > sentMax) this.sent.shift()
  }

  /** @param confirmed The newest round that counts (`Raft.leaseRound`); 0 if there is none. */
  holds(confirmed: number): boolean {
    if (confirmed === 0) return false
    while (this.sent.length > 1 && this.sent[1]!.round <= confirmed) this.sent.shift()
    const [newest] = this.sent
    if (newest === undefined || newest.round > confirmed) return false
    const wallMs = this.clock.wall() - newest.wallMs
    return wallMs >= 0 && Math.max(wallMs, this.clock.now() - newest.nowMs) < this.ms
  }
}
