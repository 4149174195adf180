/**
 * Tracks what each guest has used of its limits on this host. All connections with one `who.id`
 * share a quota, and it outlives them until it has refilled. So neither another tab nor another
 * `openDatabase` gives a guest more.
 */
import { Budget } from '../../../base/budget.ts'
import type { Clock } from '../../../platform.ts'
import type { GuestLimits } from '../rules/limits.ts'
import { SnapshotPlaces } from './snapshot-places.ts'
import { attemptMsMax } from './way-claims.ts'

/** A connection, as its quota sees it. */
export interface Spender {
  /** The same for all connections of one `openDatabase`. */
  readonly tab: string
  /** Its open watches and unanswered requests. */
  held(): { readonly watches: number; readonly requests: number }
  end(): void
}

/** Writes that are executed one after the other. */
export interface WriteOrder {
  last: Promise<unknown>
  pending: number
}

export class Quota {
  readonly requests: Budget
  readonly writes: Budget
  readonly sent: Budget
  readonly busy: Budget
  /** The milliseconds for which the guest may have the right of way (PRIO5). */
  readonly way: Budget
  /**
   * The budget for bytes that decompression adds to the guest's writes. Their commits are sent back
   * to it, so `sent` runs out first.
   */
  readonly inflated: Budget
  readonly snapshots: SnapshotPlaces
  /**
   * The queue of the guest's calls over HTTP, or by `host.use`. All of them change one row, so at
   * the same time they would conflict.
   */
  readonly singleCalls: WriteOrder = { last: Promise.resolve(), pending: 0 }
  readonly spenders = new Set<Spender>()

  constructor(clock: Pick<Clock, 'now' | 'after'>, limits: GuestLimits) {
    const nowMs = clock.now()
    this.requests = new Budget(limits.requestsBurst, limits.requestsPerSecond, nowMs)
    this.writes = new Budget(limits.writesBurst, limits.writesPerSecond, nowMs)
    this.sent = new Budget(limits.bytesBurst, limits.bytesPerSecond, nowMs)
    this.busy = new Budget(limits.busyMsBurst, limits.busyMsPerSecond, nowMs)
    this.way = new Budget(attemptMsMax, 1000 / 4, nowMs)
    this.inflated = new Budget(4 * (limits.bytesBurst + limits.messageBytes), 4 * limits.bytesPerSecond, nowMs)
    this.snapshots = new SnapshotPlaces(limits)
  }

  /** Counts over all connections of this guest. */
  held(what: 'watches' | 'requests'): number {
    let sum = 0
    for (const spender of this.spenders) sum += spender.held()[what]
    return sum
  }

  /** True if the quota is idle and refilled, so it can be dropped. */
  isUnused(nowMs: number): boolean {
    return (
      this.spenders.size === 0 &&
      [this.requests, this.writes, this.sent, this.busy, this.way, this.inflated].every(budget => budget.isFull(nowMs))
    )
  }
}

/** More than one, so that unused quotas go faster than new ones come. */
const checkedPerJoin = 4

export class Quotas {
  private readonly clock: Pick<Clock, 'now' | 'after'>
  private readonly limits: GuestLimits
  /** The one that was checked longest ago comes first. */
  private readonly byId = new Map<string, Quota>()

  constructor(clock: Pick<Clock, 'now' | 'after'>, limits: GuestLimits) {
    this.clock = clock
    this.limits = limits
  }

  get size(): number {
    return this.byId.size
  }

  /** The spender takes itself out of `spenders` when it ends. */
  join(id: string, spender: Spender): Quota {
    this.dropUnused()
    const quota = this.byId.get(id) ?? new Quota(this.clock, this.limits)
    this.byId.set(id, quota)
    // The tab has lost that connection, but the host may not notice for a minute.
    for (const other of [...quota.spenders]) if (other.tab === spender.tab) other.end()
    quota.spenders.add(spender)
    return quota
  }

  private dropUnused(): void {
    const nowMs = this.clock.now()
    let left = Math.min(checkedPerJoin, this.byId.size)
    for (const [id, quota] of this.byId) {
      if (left-- === 0) return
      this.byId.delete(id)
      if (!quota.isUnused(nowMs)) this.byId.set(id, quota)
    }
  }
}
