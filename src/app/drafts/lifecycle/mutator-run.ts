/**
 * Notices that a mutator awaits a write of documents through `db`. That mistake is refused at the
 * call where an async context shows it (INNER1), which a browser has none of after an `await`. Such
 * a mutator may then fail at each run, and hold up all later drafts for ever:
 *
 *   its write    why the mutator fails
 *   blocked      the write times out, because it waits for drafts that are behind the mutator
 *   enclosed     the write commits, and conflicts with what the mutator has read
 *
 * Other code of the page may write while a mutator runs. But a correct mutator then awaits its
 * transaction, so a write counts only if this one awaits something else.
 */

import type { Steps } from '../../../kv/database/transaction/steps.ts'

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
      else if (wasElsewhere && this.write === 'none') this.write = 'enclosed'
    }
  }

  end(): void {
    this.tx = undefined
  }

  private isElsewhere(): boolean {
    return this.tx?.steps.isInAppCode === true
  }
}
