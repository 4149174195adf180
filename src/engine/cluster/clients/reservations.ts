/**
 * Keeps new locks off the keys of ordered writes that wait on the leader (`leader-queue.ts`).
 *
 * A client's first waiting write has met the lock of a transaction across spaces, and its later
 * writes follow it. If their keys could be locked meanwhile, the writes would pass one lock at a
 * time, each taken while they waited for the one before. So a prepare that would lock one of those
 * keys *yields*: it waits until the write is appended.
 *
 * That is useless if the prepare's lock would be over before the write's turn comes. Behind the
 * two-second lock of a far peer, it would stop transactions that need 30 ms.
 *
 * SEQ4  A prepare yields to a write that has met a lock. It yields to the writes behind that one
 *       only until their wait has lasted several times as long as a lock of its own client does.
 */
import type { SessionId, Write } from '../../raft-group/state-machine/command.ts'
import { Footprints } from './footprints.ts'

/** Locks of one client vary, and each outlasts the append of its decision by a commit. */
const locksPerWait = 3

export class Reservations {
  private readonly locked = new Footprints()
  /** For each waiting client: when its first write met the lock, and the writes behind that one. */
  private readonly following = new Map<SessionId, { readonly lockedMs: number; readonly writes: Footprints }>()

  get isEmpty(): boolean {
    return this.following.size === 0
  }

  has(session: SessionId): boolean {
    return this.following.has(session)
  }

  /** @param lockedMs When the first of these writes met its lock. */
  addLocked(session: SessionId, writes: readonly Write[], lockedMs: number): void {
    this.locked.add(writes[0]!)
    if (!this.has(session)) this.following.set(session, { lockedMs, writes: new Footprints() })
    this.addFollowing(session, writes.slice(1))
  }

  addFollowing(session: SessionId, writes: readonly Write[]): void {
    for (const write of writes) this.following.get(session)!.writes.add(write)
  }

  /**
   * The time until which this write yields, unless the waiting writes are appended sooner.
   * @param lockMs How long the latest lock of its client has lasted.
   */
  yieldsUntilMs(write: Write, lockMs: number): number {
    let untilMs = Number.NEGATIVE_INFINITY
    // A freeze does not yield, because it blocks all writes of the other spaces while it waits.
    if (write.phase?.type !== 'prepareParticipant' || write.phase.freezes) return untilMs
    if (this.locked.conflictWith(write)) return Number.POSITIVE_INFINITY
    for (const { lockedMs, writes } of this.following.values())
      if (writes.conflictWith(write)) untilMs = Math.max(untilMs, lockedMs + locksPerWait * lockMs)
    return untilMs
  }
}
