/**
 * Enforces the limit `timers`: how many scheduled jobs and actions a hosted room may have (HOST6).
 * Timers are rows without a counter, and a scan for each write would be slow. So this keeps an
 * upper bound, and counts the rows only when the bound is a second old or reaches the limit.
 */

import { locally } from '../../app/timers/agenda.ts'
import { KeyMap } from '../../base/key-map.ts'
import { inState } from '../../kv/options/options.ts'
import type { LocalCore } from '../../kv/peer/local-core.ts'
import { EntryReader, lastKey } from '../../kv/ports/entries.ts'
import type { CoreOp } from '../../kv/ports/ports.ts'
import { decodeTimer, scheduledRows, timerIdOf } from '../../kv/rows/timer-rows.ts'

/**
 * How long the upper bound is trusted. It misses the timers that other hosts of a cell schedule.
 */
const boundMs = 1000

/** Whether this comes from `tx.schedule`, and not from a runner that records a try. */
export const isScheduling = (op: CoreOp): boolean =>
  op.type === 'put' && timerIdOf(op.key) !== undefined && decodeTimer(op.value)?.tries === 0

type Local = Pick<LocalCore, 'clock' | 'getMany' | 'scan' | 'snapshot' | 'release'>

export class TimerLimit {
  private readonly local: Local
  /** The keys of each write that schedules, and has no answer yet. */
  private readonly coming = new Set<readonly Uint8Array[]>()
  private bound = { count: 0, untilMs: Number.NEGATIVE_INFINITY }

  constructor(local: Local) {
    this.local = local
  }

  /** Checks new timers against the upper bound. If it returns false, ask `fitsExactly`. */
  fitsSurely(keys: readonly Uint8Array[], limit: number): boolean {
    if (keys.length === 0 || limit === Number.POSITIVE_INFINITY) return true
    return this.local.clock.now() < this.bound.untilMs && this.bound.count + keys.length <= limit
  }

  /**
   * Counts the stored timers. A write that does not raise their number always fits. One call at a
   * time.
   */
  async fitsExactly(ops: readonly CoreOp[], limit: number): Promise<boolean> {
    const { local } = this
    const own = ops.filter(({ key }) => timerIdOf(key) !== undefined)
    const coming = [...this.coming].flat()
    const { name } = await local.snapshot(locally)
    try {
      const keys = [...coming, ...own.map(({ key }) => key)]
      const rows = new EntryReader(await local.getMany(keys, inState(locally, name)))
      const exists = new KeyMap<boolean>()
      for (const key of keys) exists.set(key, rows.next() && rows.present)
      const change = (key: Uint8Array, isPut: boolean): number => {
        const before = exists.get(key)
        exists.set(key, isPut)
        return Number(isPut) - Number(before)
      }
      const count = coming.reduce((sum, key) => sum + change(key, true), await this.count(name))
      const added = own.reduce((sum, { key, type }) => sum + change(key, type === 'put'), 0)
      this.bound = { count, untilMs: local.clock.now() + boundMs }
      return added <= 0 || count + added <= limit
    } finally {
      local.release(name)
    }
  }

  /** Counts a write that is sent now. */
  note(keys: readonly Uint8Array[], writing: Promise<unknown>): void {
    if (keys.length === 0) return
    this.bound.count += keys.length
    this.coming.add(keys)
    const answered = (): boolean => this.coming.delete(keys)
    writing.then(answered, answered)
  }

  private async count(snapshot: string): Promise<number> {
    const request = { ...locally, ...scheduledRows, snapshot, reverse: false, keysOnly: true, limit: 10_000 }
    let count = 0
    for (let after: Uint8Array | undefined; ;) {
      const { entries, done } = await this.local.scan({ ...request, continuation: after && { snapshot, after } })
      count += entries.count
      if (done) return count
      after = lastKey(entries)
    }
  }
}
