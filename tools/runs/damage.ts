/**
 * Limits how much stored data may be damaged at a time. HarmonyDB guarantees that what a majority
 * of the voters has on disk survives. So a peer's store is damaged (rot, a misdirected write, a
 * lost disk) only while a majority stays undamaged in every configuration that any peer knows, and
 * in each half of a joint one, even if all damaged peers that run become voters. This is the only
 * place that decides it.
 *
 * A damaged store counts by the id of its peer, for good, whether the damage was noticed or not.
 * Its peer rejoins as a new member with another id, and the budget is restored once a configuration
 * has replaced the old id. Crashes, failed syncs and failed reads do not count, because synced data
 * survives them.
 */

import type { SimulatedDisk } from '../../platform/simulation/disk/disk.ts'
import { detailsOf } from '../../src/base/error-details.ts'
import { type HarmonyError, isHarmonyError } from '../../src/base/errors.ts'
import type { PeerProgress } from '../../src/engine/cluster/peer-types.ts'

/** The member's view of the configuration; for a stopped member, its last one. */
export interface Seat {
  readonly id: string
  /** Voters of its newest configuration, and of the outgoing half if that is joint. */
  readonly halves: readonly (readonly string[])[]
}

export function seatOf({ id, raft }: PeerProgress): Seat {
  const { voters, outgoing } = raft.configuration
  return { id, halves: [voters, outgoing] }
}

export class DamageBudget {
  private readonly damaged = new Set<string>()

  /** Whether this peer's store may be damaged now. If so, it counts as damaged from now on. */
  take(id: string, seats: readonly Seat[]): boolean {
    if (this.damaged.has(id)) return true
    const present = seats.map(seat => seat.id)
    for (const seat of seats) {
      for (const half of seat.halves) {
        // An empty half, or one that consists only of its own peer.
        if (half.length === 0 || (half.length === 1 && half[0] === seat.id && id !== seat.id)) continue
        const damaged = new Set([...half, ...present].filter(one => this.damaged.has(one)))
        if ((damaged.size + 1) * 2 >= half.length) return false
      }
    }
    this.damaged.add(id)
    return true
  }

  /** Whether no peer with a damaged store is there, or has a seat in any configuration. */
  isWhole(seats: readonly Seat[]): boolean {
    return !seats.some(({ id, halves }) => [id, ...halves.flat()].some(one => this.damaged.has(one)))
  }

  /** For damage that began before the peer had this id. */
  add(id: string): void {
    this.damaged.add(id)
  }
}

/**
 * Whether the faults of this disk explain the error. Nothing explains a state that differs from the
 * leader's.
 */
export function isDisksFault({ harm }: SimulatedDisk, error: HarmonyError): boolean {
  const { code, cause } = error
  // The disk may have space again when a sync reports the write that found none.
  if (code === 'QUOTA') return harm.refusedWrites > 0
  // The peer was stopped by a bug.
  if (cause instanceof Error && !isHarmonyError(cause)) return false
  if (code === 'CORRUPT') return harm.rotten + harm.misdirectedWrites > 0 && !detailsOf(error).isDiverged
  return code === 'STORAGE_LOST' && harm.failedSyncs + harm.failedReads > 0
}
