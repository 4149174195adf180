/**
 * Decides what has outlived the retention. One reading of the wall clock deletes nothing, because
 * it may be wrong. The clock must have been steady for a grace period, or a stored time that is a
 * grace period old must prove the age.
 */
import type { Clock } from '../../platform.ts'
import type { Deleted } from './registry-rows.ts'

const jumpMsMin = 60_000

export class Retention {
  private readonly clock: Clock
  private readonly keepMs: number
  private readonly graceMs: number
  /** Of the wall clock from the monotonic one, at the last reading. */
  private offsetMs: number
  /** By `Clock.now`. */
  private steadySinceMs: number

  constructor(clock: Clock, keepMs: number) {
    this.clock = clock
    this.keepMs = keepMs
    this.graceMs = keepMs / 10
    this.steadySinceMs = clock.now()
    this.offsetMs = clock.wall() - this.steadySinceMs
  }

  /** Reads the clock. The result serves one pass over the objects or rows. */
  horizon(): Horizon {
    const { clock, keepMs, graceMs } = this
    const [nowMs, wallMs] = [clock.now(), Math.floor(clock.wall())]
    if (Math.abs(wallMs - nowMs - this.offsetMs) >= jumpMsMin) this.steadySinceMs = nowMs
    this.offsetMs = wallMs - nowMs
    return { wallMs, keepMs, graceMs, isSteady: nowMs - this.steadySinceMs >= graceMs }
  }
}

export interface Horizon {
  readonly wallMs: number
  readonly keepMs: number
  readonly graceMs: number
  readonly isSteady: boolean
}

/** The oldest moment that is kept. Undefined: neither the clock nor this stored time proves one. */
export function keptFrom({ wallMs, keepMs, graceMs, isSteady }: Horizon, storedMs: number): number | undefined {
  if (isSteady) return wallMs - keepMs
  return storedMs <= wallMs - graceMs ? storedMs - keepMs : undefined
}

/** The next row of a deleted room, which may be the same one. Undefined: its backup is erased. */
export function afterExpiry(horizon: Horizon, room: Deleted): Deleted | undefined {
  const { wallMs, keepMs } = horizon
  const { expiredMs, ...unexpired } = room
  // A slow clock may have dated the deletion before the creation.
  if (Math.max(room.deletedMs, room.createdMs) >= wallMs - keepMs) return expiredMs === undefined ? room : unexpired
  if (keptFrom(horizon, expiredMs ?? wallMs) !== undefined) return undefined
  return expiredMs !== undefined && expiredMs <= wallMs ? room : { ...room, expiredMs: wallMs }
}
