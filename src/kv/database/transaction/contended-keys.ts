/**
 * Turns for transactions of one space that keep changing the same keys. An optimistic transaction
 * finds out only when it commits that another one was first. Where that happens often, one that has
 * lost waits for its turn instead of losing again: no other transaction of this process that has a
 * turn changes its keys meanwhile, and those that are about to commit without one give way.
 *
 * Turns only save work. Correctness never depends on them, because each commit is validated, and
 * other peers do not know them. So nothing waits long: a turn ends if its function takes more than
 * `turnMsMax`. The round trips of its first read and of its commit do not count, because on a far
 * link each is longer than that. A transaction commits without a turn if its queue has stood still
 * for `stillMsMax`, for example behind a slow commit, or before its own time runs out.
 */
import type { Clock } from '../../../platform.ts'
import { Deadlines, type Expiring } from './deadlines.ts'

const turnMsMax = 50
/** A queue that moves is worth a longer wait: where most of it gives up, most lose again. */
const stillMsMax = 1000
/** Turns are given to those that can have them at once. After this time, nothing overtakes. */
const overtakenMsMax = 20

/** A key that a transaction has read or written. */
export interface Touched {
  readonly key: string
  readonly isWritten: boolean
  /** It stands for an end of a range (`contended-ranges.ts`). */
  readonly isRange?: boolean
}

export interface Turn extends Expiring {
  readonly keys: readonly Touched[]
  deadlineMs: number
  /** Its time runs only in `running`. */
  phase: 'running' | 'suspended' | 'committing' | 'over'
}

interface Waiting extends Expiring {
  readonly keys: readonly Touched[]
  readonly sinceMs: number
  /** When a transaction before it last got a turn for one of its keys. */
  movedMs: number
  deadlineMs: number
  readonly go: (turn: Turn | undefined) => void
}

const written = -1

/** For each key, how many transactions read it, or `written`. */
class Uses {
  private readonly byKey = new Map<string, number>()

  allow(keys: readonly Touched[]): boolean {
    return keys.every(({ key, isWritten }) => {
      const count = this.byKey.get(key)
      return count === undefined || (!isWritten && count !== written)
    })
  }

  add(keys: readonly Touched[]): void {
    for (const { key, isWritten } of keys) {
      const count = this.byKey.get(key) ?? 0
      this.byKey.set(key, isWritten || count === written ? written : count + 1)
    }
  }

  remove(keys: readonly Touched[]): void {
    for (const { key } of keys) {
      const count = this.byKey.get(key) ?? written
      if (count > 1) this.byKey.set(key, count - 1)
      else this.byKey.delete(key)
    }
  }
}

export class ContendedKeys {
  private readonly clock: Pick<Clock, 'now' | 'after'>
  private readonly deadlines: Deadlines
  private readonly taken = new Uses()
  private waiting: Waiting[] = []
  private isLooking = false

  constructor(clock: Pick<Clock, 'now' | 'after'>) {
    this.clock = clock
    this.deadlines = new Deadlines(clock)
  }

  /**
   * A turn for a commit that begins now. It lasts until `leave`. Undefined: it would have to wait.
   */
  takeNow(keys: readonly Touched[]): Turn | undefined {
    return this.taken.allow(keys) ? this.given(keys, 'committing') : undefined
  }

  /**
   * Waits for a turn, in which the caller runs its function. Then it calls `keep`, and `leave` at
   * the end. Resolves to undefined if no turn came in time.
   */
  take(keys: readonly Touched[], leftMs = stillMsMax): Promise<Turn | undefined> {
    return new Promise(resolve => {
      const sinceMs = this.clock.now()
      // A long wait leaves half of the time for attempts without a turn.
      const waitMs = keys.some(({ isRange }) => isRange)
        ? leftMs / 4
        : Math.max(leftMs / 2, Math.min(stillMsMax, leftMs))
      const dueMs = (movedMs: number): number => Math.min(sinceMs + waitMs, movedMs + stillMsMax)
      const waiting: Waiting = {
        keys,
        sinceMs,
        movedMs: sinceMs,
        deadlineMs: dueMs(sinceMs),
        slot: undefined,
        go: resolve,
        isAwaited: true,
        expire: () => {
          waiting.deadlineMs = dueMs(waiting.movedMs)
          if (waiting.deadlineMs > this.clock.now()) return this.deadlines.add(waiting)
          this.waiting = this.waiting.filter(one => one !== waiting)
          resolve(undefined)
        },
      }
      this.waiting.push(waiting)
      this.deadlines.add(waiting)
      this.look()
    })
  }

  /** The function waits for other peers. Its time begins anew when that wait has ended. */
  suspend(turn: Turn, wait: Promise<unknown>): void {
    if (turn.phase !== 'running') return
    turn.phase = 'suspended'
    this.deadlines.delete(turn)
    const resume = (): void => {
      if (turn.phase !== 'suspended') return
      turn.phase = 'running'
      turn.deadlineMs = this.clock.now() + turnMsMax
      this.deadlines.add(turn)
    }
    wait.then(resume, resume)
  }

  /** Keeps the turn for the commit. Returns false if the function was too slow for it. */
  keep(turn: Turn): boolean {
    if (turn.phase === 'over') return false
    turn.phase = 'committing'
    this.deadlines.delete(turn)
    return true
  }

  leave(turn: Turn): void {
    if (turn.phase === 'over') return
    turn.phase = 'over'
    this.deadlines.delete(turn)
    this.taken.remove(turn.keys)
    this.look()
  }

  /**
   * The function of this turn has written nothing, as when all seats are taken. Those that wait for
   * its ranges will likely only read, too, which they can do at the same time.
   */
  releaseRanges({ keys }: Turn): void {
    const ends = new Set(keys.filter(({ isRange }) => isRange).map(({ key }) => key))
    if (ends.size === 0) return
    this.waiting = this.waiting.filter(one => {
      if (!one.keys.some(({ key }) => ends.has(key))) return true
      this.deadlines.delete(one)
      one.go(undefined)
      return false
    })
  }

  private given(keys: readonly Touched[], phase: 'running' | 'committing'): Turn {
    this.taken.add(keys)
    const deadlineMs = this.clock.now() + turnMsMax
    const turn: Turn = { keys, phase, deadlineMs, slot: undefined, expire: () => this.leave(turn) }
    return turn
  }

  /** Looks once for all transactions that end together, as those of one log entry do. */
  private look(): void {
    if (this.isLooking) return
    this.isLooking = true
    void Promise.resolve().then(() => {
      this.isLooking = false
      this.give()
    })
  }

  private give(): void {
    if (this.waiting.length === 0) return
    const nowMs = this.clock.now()
    const [reserved, moved] = [new Uses(), new Uses()]
    this.waiting = this.waiting.filter(one => {
      if (this.taken.allow(one.keys) && reserved.allow(one.keys)) {
        const turn = this.given(one.keys, 'running')
        moved.add(one.keys)
        this.deadlines.delete(one)
        this.deadlines.add(turn)
        one.go(turn)
        return false
      }
      if (!moved.allow(one.keys)) one.movedMs = nowMs
      if (one.sinceMs < nowMs - overtakenMsMax) reserved.add(one.keys)
      return true
    })
  }
}
