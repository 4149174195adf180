/**
 * Turns `tx.schedule` and `tx.unschedule` into writes.
 *
 * TIME1  A timer is a row of the database, written in the caller's transaction. The same id
 *       replaces it.
 * TIME12  `afterMs` counts from the later of the caller's and the leader's clock, so a slow device
 *       does not end its own hold. A timer that is due at once gets the earlier of the two, so a
 *       fast device does not delay it. `atMs` stays as it is.
 *
 * `schedule` cannot wait for the leader. So it writes the row by the caller's clock, and the commit
 * corrects it (`OwnWrites.correctTimes`).
 */

import type { ScheduleOptions } from '../../../api/timer-types.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { Random } from '../../../platform.ts'
import { hasBlob } from '../../encoding/blobs.ts'
import { encodeWithGaps } from '../../encoding/value-encode.ts'
import { optionsOf } from '../../options/option-names.ts'
import { invalid, shown } from '../../options/options.ts'
import { asPeer } from '../../ports/peers-only.ts'
import type { CoreOp, Data, LeaderTime } from '../../ports/ports.ts'
import { decodeTimer, type TimerRow, timerRow } from '../../rows/timer-rows.ts'
import { newKey } from '../new-key.ts'
import type { TransactionDefaults } from '../transaction/defaults.ts'
import type { TimedOp } from '../transaction/own-writes.ts'

const textLengthMax = 256
/** Kept small, because the peer that runs timers reads all of them when it starts. */
const argsBytesMax = 256 * 1024
/** The range of a `Date`. */
const timeMsMax = 8.64e15
const scheduleNames: { readonly [Name in keyof Required<ScheduleOptions>]: 1 } = { afterMs: 1, atMs: 1, id: 1 }

export interface TransactionTime {
  readonly nowMs: number
  /** How far the wall clock has jumped since `nowMs` was read. */
  jumpMs(): number
}

interface Scheduling {
  readonly time: TransactionTime
  readonly defaults: TransactionDefaults
}

/** What the transactions of a database need to schedule. Its spaces have none. */
export class Scheduler {
  private readonly core: Data
  private readonly random: Random | undefined
  private readonly isPreview: boolean

  /** @param isPreview Its transactions only show what drafts would write. */
  constructor(core: Data, random: Random | undefined, isPreview: boolean) {
    this.core = core
    this.random = random
    this.isPreview = isPreview
  }

  /** @throws VALIDATION, INVALID_VALUE, TOO_LARGE, FORBIDDEN */
  schedule(
    write: (op: CoreOp) => void,
    { time, defaults }: Scheduling,
    name: string,
    args: unknown,
    given?: ScheduleOptions,
  ): string {
    asPeer(this.core, 'schedule timers')
    const options = optionsOf(given, scheduleNames)
    const key =
      defaults.timerKey?.(encodeWithGaps({ name: checkedText(name, 'name'), args }, 'timer')) ??
      newKey(this.core, this.random)
    const { id = key } = options
    const row: TimerRow = { name: checkedText(name, 'name'), args, atMs: dueMsOf(options, time.nowMs), key, tries: 0 }
    const op = { type: 'put', key: timerRow(checkedText(id, 'id')), value: encodeWithGaps(row, 'timer') } as const
    if (op.value.length > argsBytesMax) {
      const message = `the arguments of a timer take at most ${argsBytesMax} bytes; store the data under a key, and pass that`
      throw new HarmonyError('TOO_LARGE', message)
    }
    // `share` is not the app's data, so it does not count towards the limit above.
    const share = defaults.timerShare
    if (this.isPreview) return id
    const stored = share === undefined ? row : { ...row, share }
    const put = stored === row ? op : { ...op, value: encodeWithGaps(stored, 'timer') }
    const pick = options.afterMs === undefined ? Math.min : Math.max
    write(options.atMs === undefined ? timed(put, stored, time, pick) : put)
    return id
  }

  /** @throws VALIDATION, FORBIDDEN */
  unschedule(write: (op: CoreOp) => void, id: string): void {
    asPeer(this.core, 'unschedule timers')
    const key = timerRow(checkedText(id, 'id'))
    if (!this.isPreview) write({ type: 'delete', key })
  }
}

/** As `LeaderTime.leaderAheadMs`. @param database The core of the database, not of a space. */
export const leaderAheadMsOf = (database: Data & LeaderTime, timeoutMs: number): number | Promise<number> =>
  database.leaderAheadMs?.(timeoutMs) ?? 0

/** TIME12. @param pick Chooses between the times by the two clocks. */
const timed = (
  op: CoreOp & { type: 'put' },
  row: TimerRow,
  time: TransactionTime,
  pick: (a: number, b: number) => number,
): TimedOp => ({
  ...op,
  corrected(leaderAheadMs) {
    // The leader's clock is compared with this one as it is now, and not as it was at `nowMs`.
    const ownMs = row.atMs + time.jumpMs()
    const atMs = pick(row.atMs, pick(ownMs, ownMs + leaderAheadMs))
    if (atMs === row.atMs) return op
    // The app may have changed its arguments since. Only Blobs are not in the bytes yet.
    const written = hasBlob(op.value) ? row : decodeTimer(op.value)
    return { ...op, value: encodeWithGaps({ ...written, atMs }, 'timer') }
  },
})

/** @throws VALIDATION */
export function checkedText(text: string, what: 'id' | 'name'): string {
  if (typeof text === 'string' && text.length > 0 && text.length <= textLengthMax) return text
  throw invalid(`the ${what} of a timer must be a string of 1 to ${textLengthMax} characters, not ${shown(text)}`)
}

function dueMsOf({ afterMs, atMs }: ScheduleOptions, nowMs: number): number {
  if (afterMs !== undefined && atMs !== undefined) throw invalid('a timer takes afterMs or atMs, not both')
  const [what, ms = 0] = atMs === undefined ? ['afterMs', afterMs] : ['atMs', atMs]
  if (typeof ms !== 'number' || !(ms >= 0 && ms <= timeMsMax))
    throw invalid(`${what} must be 0 to ${timeMsMax} milliseconds, not ${shown(ms)}`)
  return atMs ?? nowMs + ms
}
