/**
 * Enforces the limits of a hosted room on size, write rate and timers, so that one room cannot use
 * up its host. All writes pass here, and keep their order: those of clients, calls, jobs, commands
 * and `host.use`. Before the first one, the host notes on disk that the room has changed (SLEEP4).
 *
 * HOST6  A write that would add data beyond `bytes` fails with QUOTA, and one that adds none goes
 *       on. Beyond `writesPerSecond`, a write fails with a retryable TIMEOUT.
 */

import { assert } from '../../base/assert.ts'
import { Budget } from '../../base/budget.ts'
import { isInRange } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { keyText } from '../../base/key-map.ts'
import { isInRanges, systemRangesFor, systemTag } from '../../engine/raft-group/system-rows.ts'
import { headBytes } from '../../engine/raft-group/versioned.ts'
import { readDefaults } from '../../kv/options/options.ts'
import type { LocalCore } from '../../kv/peer/local-core.ts'
import { EntryReader } from '../../kv/ports/entries.ts'
import type { CoreOp } from '../../kv/ports/ports.ts'
import { decodeHead, isHead } from '../../kv/replacement/rows.ts'
import { isKeyedRow } from '../../kv/rows/result-rows.ts'
import { scheduledRows } from '../../kv/rows/timer-rows.ts'
import { LimitError } from '../sync/protocol/errors.ts'
import { isScheduling, TimerLimit } from './timer-limit.ts'
import type { RoomLimits } from './types.ts'

export interface WriteLimitsDeps {
  readonly local: Pick<LocalCore, 'clock' | 'dataBytes' | 'getMany' | 'scan' | 'snapshot' | 'release'>
  readonly limits: RoomLimits
  /**
   * Notes on disk that a start after a crash must wake this room (SLEEP4). Undefined: the room is
   * marked already.
   */
  markDirty(): Promise<void> | undefined
  /** Counts a refusal, and returns it. */
  refused(error: LimitError): LimitError
}

const countedRanges = systemRangesFor('counted')

/**
 * A guest's delete needs some system rows, also in a full room. A new timer is data, because of its
 * arguments, but a runner's change of one is not.
 */
const isBookkeeping = (op: CoreOp): boolean =>
  op.key[0] === systemTag && (isInRange(op.key, scheduledRows) ? !isScheduling(op) : !isInRanges(op.key, countedRanges))

/**
 * The operations that count as data. The stored results of calls with idempotency keys pile up, so
 * they are data, unless their call deletes some.
 */
function dataOf(ops: readonly CoreOp[]): readonly CoreOp[] {
  const data = ops.filter(op => !isBookkeeping(op))
  if (data.length === ops.length || data.some(({ type }) => type === 'delete')) return data
  return [...data, ...ops.filter(({ type, key }) => type === 'put' && isKeyedRow(key))]
}

const bytesOf = (op: CoreOp): number => (op.type === 'put' ? op.key.length + op.value.length + headBytes : 0)

export class WriteLimits {
  private readonly deps: WriteLimitsDeps
  private readonly timers: TimerLimit
  private rate: { readonly perSecond: number; readonly budget: Budget } | undefined
  /** What the writes that have no answer yet may add. */
  private comingBytes = 0
  private underWay = 0
  /** Settles when the last of the writes that had to wait has passed, or was refused. */
  private queue: Promise<unknown> | undefined
  /** Set by `shut`. From then on, no more writes pass. */
  private onDrained: (() => void) | undefined

  constructor(deps: WriteLimitsDeps) {
    this.deps = deps
    this.timers = new TimerLimit(deps.local)
  }

  /**
   * Passes a step of an import. Only the size of the staged file counts. No limit may stop a
   * committed import halfway.
   */
  private passImport<T>(op: CoreOp, write: () => Promise<T>): Promise<T> {
    const head = op.type === 'put' ? decodeHead(op.value) : undefined
    const { bytes } = this.deps.limits
    if (head?.phase !== 'staging' || head.bytes <= bytes) return this.pass([], write)
    const meaning = `this room takes at most ${bytes} bytes, and the file has more`
    return Promise.reject(this.deps.refused(new LimitError('QUOTA', 'bytes', meaning)))
  }

  pass<T>(ops: readonly CoreOp[], write: () => Promise<T>): Promise<T> {
    if (this.onDrained !== undefined)
      return Promise.reject(new HarmonyError('CLOSED', 'this room was closed; use it only within host.use'))
    const last = ops.at(-1)
    if (last !== undefined && isHead(last)) return this.passImport(last, write)
    const data = dataOf(ops)
    let bytes = 0
    for (const op of data) bytes += bytesOf(op)
    // The host's own rows are written at any rate.
    if (data.length > 0 && !this.isInRate()) {
      const meaning = `this room takes at most ${this.deps.limits.writesPerSecond} writes a second`
      return Promise.reject(this.deps.refused(new LimitError('TIMEOUT', 'writesPerSecond', meaning)))
    }
    this.underWay++
    const marking = this.deps.markDirty()
    const scheduled = ops.filter(isScheduling).map(({ key }) => key)
    const hasPlace = (): boolean => this.timers.fitsSurely(scheduled, this.deps.limits.timers)
    if (marking === undefined && this.queue === undefined && this.fits(bytes) && hasPlace())
      return this.send(bytes, scheduled, write)
    return new Promise((resolve, reject) => {
      const turn = Promise.allSettled([this.queue, marking])
        .then(async () => {
          await marking
          if (!hasPlace()) await this.assertTimersFit(ops)
          resolve(this.send(this.fits(bytes) ? bytes : await this.growthBy(data), scheduled, write))
        })
        .catch(error => {
          this.answered(0)
          reject(error)
        })
        .then(() => {
          if (this.queue === turn) this.queue = undefined
        })
      this.queue = turn
    })
  }

  /** Refuses further writes. Resolves with whether all others had their answer in time. */
  shut(timeoutMs: number): Promise<boolean> {
    assert(this.onDrained === undefined, 'one caller waits for the last writes of a room')
    return new Promise(resolve => {
      const cancel = this.underWay === 0 ? resolve(true) : this.deps.local.clock.after(timeoutMs, () => resolve(false))
      this.onDrained = () => {
        cancel?.()
        resolve(true)
      }
    })
  }

  private isInRate(): boolean {
    const { writesPerSecond: perSecond } = this.deps.limits
    if (perSecond === Number.POSITIVE_INFINITY) return true
    const nowMs = this.deps.local.clock.now()
    if (this.rate?.perSecond !== perSecond) this.rate = { perSecond, budget: new Budget(perSecond, perSecond, nowMs) }
    return this.rate.budget.take(nowMs)
  }

  private fits(bytes: number): boolean {
    return bytes <= 0 || this.deps.local.dataBytes + this.comingBytes + bytes <= this.deps.limits.bytes
  }

  /** Near the limit, the bytes that a write replaces or deletes are subtracted. @throws QUOTA */
  private async growthBy(data: readonly CoreOp[]): Promise<number> {
    const last = [...new Map(data.map(op => [keyText(op.key), op])).values()]
    const keys = last.map(({ key }) => key)
    const rows = new EntryReader(await this.deps.local.getMany(keys, { ...readDefaults, consistency: 'local' }))
    let bytes = 0
    for (const op of last) {
      rows.next()
      const before = rows.valueApart?.length ?? rows.valueTo - rows.valueFrom
      bytes += bytesOf(op) - (rows.present ? op.key.length + before + headBytes : 0)
    }
    if (this.fits(bytes)) return Math.max(0, bytes)
    const meaning = `this room is full: it holds at most ${this.deps.limits.bytes} bytes`
    throw this.deps.refused(new LimitError('QUOTA', 'bytes', meaning))
  }

  /** @throws QUOTA */
  private async assertTimersFit(ops: readonly CoreOp[]): Promise<void> {
    const { timers } = this.deps.limits
    if (await this.timers.fitsExactly(ops, timers)) return
    throw this.deps.refused(new LimitError('QUOTA', 'timers', `this room has at most ${timers} timers`))
  }

  private send<T>(bytes: number, scheduled: readonly Uint8Array[], write: () => Promise<T>): Promise<T> {
    assert(bytes >= 0, 'HOST6: a write frees no space before its answer')
    this.comingBytes += bytes
    const answered = (): void => this.answered(bytes)
    let writing: Promise<T>
    try {
      writing = write()
    } catch (error) {
      writing = Promise.reject(error)
    }
    writing.then(answered, answered)
    this.timers.note(scheduled, writing)
    return writing
  }

  private answered(bytes: number): void {
    assert(this.underWay > 0 && this.comingBytes >= bytes, 'a write is answered once')
    this.comingBytes -= bytes
    if (--this.underWay === 0) this.onDrained?.()
  }
}
