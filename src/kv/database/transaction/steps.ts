/**
 * Keeps a transaction whole, by finding the steps that its function has not awaited. After
 * `forEach(async …)` or a forgotten `await`, such a step would write too late, and the transaction
 * would commit without that write.
 *
 * A *step* is a read, or a write of a document that some code awaits. It is *open* until its caller
 * has the answer. A function *ends* when it returns, or calls `commit` or `prepare`.
 *
 * STEP1  A function that has written is refused if it ends with an open step. Waiting would be
 *        wrong: a step that throws "sold out" would leave the order committed.
 * STEP2  A read from memory stays open for a few microtasks, so that STEP1 holds in Node as it does
 *        in a browser, where each read takes a message.
 * STEP3  If steps have overlapped, their continuations run before the commit. A function is refused
 *        if one of them writes, or goes on to read after the function has written.
 * STEP4  A function that has written nothing waits for its open steps, because it may have left
 *        them on purpose, as with `Promise.race`. Then STEP3 applies.
 * STEP5  The function of an `update` may run after the end, because the commit waits for writes
 *        that no code awaits. Its steps are not late, but it must not leave one open.
 *
 * A step that first awaits something else, such as a timer, cannot be seen.
 *
 * For STEP3, a retry waits for a fixed number of microtasks, and not until none is left. A writer
 * in memory can commit many times before they run out, and would always win.
 */

import type { Scan } from '../../../api/types.ts'
import { assert } from '../../../base/assert.ts'
import { invalid } from '../../options/options.ts'
import type { Data } from '../../ports/ports.ts'

/** STEP2. Covers the async functions through which the app, or a host, returns. */
const heldMicrotasks = 6
/** STEP3, where `Clock.afterMicrotasks` is not used. */
const continuationMicrotasks = 32

async function after<T>(microtasks: number, value: T): Promise<T> {
  for (let left = microtasks; left > 0; left--) await undefined
  return value
}

type AfterMicrotasks = Data['clock']['afterMicrotasks']

/** STEP3 */
const continuations = (afterMicrotasks: AfterMicrotasks): Promise<void> =>
  afterMicrotasks ? new Promise(afterMicrotasks) : after(continuationMicrotasks, undefined)

/** The steps of one run of a function. */
export class Steps {
  private openCount = 0
  private hasWritten = false
  private hasOverlap = false
  /** `refused`: a step has come after the end. */
  private state: 'running' | 'ended' | 'refused' = 'running'
  private onIdle: (() => void) | undefined
  /** The functions of updates that are running. */
  private changeCount = 0

  /** Whether the function is not waiting for its transaction, or that waits for an update's. */
  get isInAppCode(): boolean {
    return this.openCount === 0 || this.changeCount > 0
  }

  /** Call `close` when the step has its answer. */
  open(): void {
    this.hasOverlap ||= this.openCount > 0
    this.openCount++
    if (this.hasWritten) this.refuseIfLate()
  }

  readonly close = (): void => {
    assert(this.openCount > 0, 'a step is closed once')
    if (--this.openCount === 0) this.onIdle?.()
  }

  onWrite(): void {
    this.hasOverlap ||= this.openCount > 0
    this.hasWritten = true
    this.refuseIfLate()
  }

  /** Runs the function of an update (STEP5). */
  change(run: () => unknown): unknown {
    const leave = (): void => {
      this.changeCount--
      if (this.openCount > 0) this.refuseIfLate()
    }
    let result: unknown
    this.changeCount++
    try {
      result = run()
      return result
    } finally {
      if (result instanceof Promise) result.then(leave, leave)
      else leave()
    }
  }

  /** Returns the promise for the app. */
  read<T>(reading: Promise<T>): Promise<T> {
    return this.counted(reading.then(this.hold))
  }

  /** Counts the reads of a scan, each from its own call. */
  scan<V>(scan: Scan<V>): Scan<V> {
    const { toArray, [Symbol.asyncIterator]: iterate } = scan
    scan.toArray = () => this.read(toArray.call(scan))
    scan[Symbol.asyncIterator] = () => {
      const entries = iterate.call(scan)
      const { next } = entries
      let calls = 0
      // A loop that has begun has an open step until it ends, so only the first needs STEP2.
      entries.next = () => (calls++ === 0 ? this.read(next.call(entries)) : this.counted(next.call(entries)))
      return entries
    }
    return scan
  }

  /**
   * The function has ended. Returns undefined if there is nothing to wait for, as in most runs.
   * After a wait, call `assertWhole`.
   * @throws VALIDATION
   */
  end(afterMicrotasks: AfterMicrotasks): Promise<void> | undefined {
    if (this.state === 'running') this.state = this.openCount > 0 && this.hasWritten ? 'refused' : 'ended'
    this.assertWhole()
    if (this.openCount === 0 && !this.hasOverlap) return undefined
    return this.hasWritten ? continuations(afterMicrotasks) : this.drain(afterMicrotasks)
  }

  /** Also ends the wait of `end`. */
  refuse(): void {
    this.state = 'refused'
    this.onIdle?.()
  }

  /** @throws VALIDATION */
  assertWhole(): void {
    if (this.state === 'refused')
      throw invalid(
        'nothing was written: the transaction ended while one of its steps was still running. Await each read and each function that gets tx, even an unused read. In place of forEach(async …), use for … of, or await Promise.all',
      )
  }

  private refuseIfLate(): void {
    if (this.state === 'ended' && this.changeCount === 0) this.refuse()
  }

  /** Most functions write after their reads, which then cost only one more microtask. */
  private readonly hold = <T>(value: T): T | Promise<T> => (this.hasWritten ? after(heldMicrotasks, value) : value)

  /** Subscribes before the app can, so that the step closes right before its continuation runs. */
  private counted<T>(answer: Promise<T>): Promise<T> {
    this.open()
    answer.then(this.close, this.close)
    return answer
  }

  /** STEP4 */
  private async drain(afterMicrotasks: AfterMicrotasks): Promise<void> {
    do {
      if (this.openCount > 0) await new Promise<void>(resolve => (this.onIdle = resolve))
      await continuations(afterMicrotasks)
    } while (this.openCount > 0 && this.state === 'ended')
  }
}
