/**
 * Notices that a mutator awaits a write of documents through `db`. That mistake is refused at the
 * call where an async context shows it (INNER1), which a browser has none of after an `await`. Such
 * a mutator may then fail at each run, and hold up all later drafts for ever:
 *
 *   its write    why the mutator fails
 *   blocked      the write times out, because it waits for drafts that are behind the mutator
 *   enclosed     the write commits, and conflicts with what the mutator has read
 *
 * Other code of the page may write while a mutator runs. So a write counts only if the mutator
 * awaits something else than its transaction. That may be a timer or a request, beside which the
 * page writes steadily. So an enclosed write counts only if its end lets the mutator go on.
 */

import type { Steps } from '../../../kv/database/transaction/steps.ts'

/** Covers the async functions through which the outcome of a write reaches the app. */
const resumingMicrotasks = 32

/** One call of a mutator by the sender. */
export class MutatorRun {
  /** What has become of the direct writes that the mutator seems to await. */
  write: 'none' | 'enclosed' | 'blocked' = 'none'
  /** Undefined once the mutator has returned. */
  private tx: { readonly steps: Steps } | undefined

  constructor(tx: { readonly steps: Steps }) {
    this.tx = tx
  }

  /** A direct write is called. Call the result when it ends. */
  onDirectWrite(): (wasBlocked: boolean) => void {
    const wasElsewhere = this.isElsewhere()
    return wasBlocked => {
      if (!this.isElsewhere()) return
      if (wasBlocked) this.write = 'blocked'
      else if (wasElsewhere) void this.noteIfResumed()
    }
  }

  end(): void {
    this.tx = undefined
  }

  /** No timer and no other answer can come between these microtasks. */
  private async noteIfResumed(): Promise<void> {
    const { steps } = this.tx!
    for (let left = resumingMicrotasks; left > 0 && this.write === 'none'; left--) {
      // A transaction begins new steps when its mutator returns.
      if (this.tx?.steps !== steps || !steps.isInAppCode) this.write = 'enclosed'
      await undefined
    }
  }

  private isElsewhere(): boolean {
    return this.tx?.steps.isInAppCode === true
  }
}
