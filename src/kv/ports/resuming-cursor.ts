/**
 * A cursor that keeps a watch going through interruptions, such as a lost connection. When the
 * watch below it fails or becomes stale, it opens another, and its caller notices nothing but a
 * delay or a `resync`. A `ResumePolicy` says how to reopen, and which errors are transient.
 *
 *   open         a watch is open, and `next` goes to it
 *   waiting      a transient error has ended the watch, and a delay is running
 *   interrupted  there is no watch. One is opened as soon as the caller asks for commits
 *   reopening    the new watch is being opened
 *   closed       final
 */
import { assert } from '../../base/assert.ts'
import type { Cancel, Clock } from '../../platform.ts'
import { watchEnded } from './cursor.ts'
import type { Cursor } from './ports.ts'
import { packBatches } from './watch-batches.ts'

export interface ResumePolicy {
  readonly clock: Pick<Clock, 'after'>
  /** Opens a watch that continues after the last delivered commit, or begins with a `resync`. */
  reopen(): Promise<Cursor>
  /** Whether the watch that was opened last must be replaced, although it has not failed. */
  isStale(): boolean
  /** The delay before the next `reopen`. Undefined: the error ends the cursor. */
  retryAfterMs(error: unknown, during: 'next' | 'reopen'): number | undefined
  /** Whether this failure of `reopen` shows that there are no commits yet. It answers a `flush`. */
  meansNoCommits?(error: unknown): boolean
  onClose?(): void
}

type State =
  | { readonly type: 'open'; readonly inner: Cursor }
  | { readonly type: 'waiting'; readonly cancel: Cancel }
  | { readonly type: 'interrupted' | 'reopening' | 'closed' }

interface PendingNext {
  readonly resolve: (packed: Uint8Array) => void
  readonly reject: (error: unknown) => void
  isFlushed: boolean
}

/**
 *   state             on                           goes to
 *   open              the watch is stale           interrupted
 *   open, reopening   a transient error            waiting; without a delay, interrupted
 *   reopening         an error answers `flush`     interrupted
 *   waiting           the delay ends               interrupted
 *   interrupted       `next` is pending            reopening
 *   reopening         the watch has opened         open
 *   any               `close`, a permanent error   closed
 *
 * A pending `next` and its `flush` carry over to the new watch. Late answers of the old one are
 * dropped.
 */
export class ResumingCursor implements Cursor {
  readonly version: string
  readonly versions: Cursor['versions']
  private readonly policy: ResumePolicy
  private state: State
  private pending: PendingNext | undefined

  constructor(first: Cursor, policy: ResumePolicy) {
    this.version = first.version
    this.versions = first.versions
    this.policy = policy
    this.state = { type: 'open', inner: first }
  }

  next(): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      assert(this.pending === undefined, 'a cursor has one call of next at a time')
      this.pending = { resolve, reject, isFlushed: false }
      this.advance()
    })
  }

  flush(): void {
    if (this.pending === undefined) return
    this.pending.isFlushed = true
    if (this.state.type === 'open') this.state.inner.flush()
  }

  close(): void {
    if (this.state.type === 'closed') return
    this.enter({ type: 'closed' })
    this.policy.onClose?.()
  }

  /** Call it when `isStale` may have changed, because a stale watch may never answer. */
  refresh(): void {
    if (this.state.type === 'open' && this.policy.isStale()) this.enter({ type: 'interrupted' })
  }

  private enter(state: State): void {
    const former = this.state
    this.state = state
    if (former.type === 'open') former.inner.close()
    if (former.type === 'waiting') former.cancel()
    this.advance()
  }

  private advance(): void {
    const { state, pending } = this
    if (pending === undefined) return
    if (state.type === 'closed') return this.take()?.reject(watchEnded())
    if (state.type === 'interrupted') return void this.reopen()
    if (state.type !== 'open') return
    if (this.policy.isStale()) return this.enter({ type: 'interrupted' })
    state.inner.next().then(
      packed => this.state === state && this.take()?.resolve(packed),
      error => this.state === state && this.fail(error, 'next'),
    )
    if (pending.isFlushed) state.inner.flush()
  }

  private async reopen(): Promise<void> {
    const state: State = { type: 'reopening' }
    this.state = state
    // The caller of `refresh` may be in the middle of its own change of state.
    await undefined
    if (this.state !== state) return
    this.policy.reopen().then(
      inner => (this.state === state ? this.enter({ type: 'open', inner }) : inner.close()),
      error => this.state === state && this.fail(error, 'reopen'),
    )
  }

  private fail(error: unknown, during: 'next' | 'reopen'): void {
    const delayMs = this.policy.retryAfterMs(error, during)
    if (delayMs === undefined) {
      this.take()?.reject(error)
      return this.close()
    }
    const retry = (): void => this.enter({ type: 'interrupted' })
    const answersFlush = during === 'reopen' && this.pending?.isFlushed && this.policy.meansNoCommits?.(error)
    if (answersFlush) this.take()?.resolve(packBatches([]))
    if (answersFlush || delayMs === 0) retry()
    else this.enter({ type: 'waiting', cancel: this.policy.clock.after(delayMs, retry, retry) })
  }

  private take(): PendingNext | undefined {
    const { pending } = this
    this.pending = undefined
    return pending
  }
}
