/**
 * A mutex with a queue for changes of the tree. The Raft groups of a peer share one tree, and a
 * change can be suspended while it waits for a page. So each change takes a turn, in the order of
 * the calls, and one that waits for pages delays those behind it.
 */
import type { HarmonyError } from '../../base/errors.ts'

/** Starts a change. Gets an error instead if the change is refused. */
type Turn = (refused: HarmonyError | undefined) => void

export class ChangeTurns {
  private waiting: Turn[] = []
  private running = false
  private isPassing = false
  private why: HarmonyError | undefined

  /** Why no change can be made any more. */
  get refusal(): HarmonyError | undefined {
    return this.why
  }

  /** Calls `turn` once the changes before it have ended; at once if there are none. */
  take(turn: Turn): void {
    if (this.why !== undefined) turn(this.why)
    else if (this.running || this.waiting.length > 0) this.waiting.push(turn)
    else {
      this.running = true
      turn(undefined)
    }
  }

  /** The running change has ended. Call `pass` after its completion callback. */
  end(): void {
    this.running = false
  }

  /** Starts the next changes. Never re-entered, so that many short ones need no deep stack. */
  pass(): void {
    if (this.waiting.length === 0 || this.isPassing) return
    this.isPassing = true
    while (!this.running && this.waiting.length > 0) {
      const turn = this.waiting.shift() as Turn
      this.running = true
      turn(this.why)
    }
    this.isPassing = false
  }

  /** The tree was emptied: the running change is over, and those that wait are refused. */
  cancel(why: HarmonyError): void {
    const { waiting } = this
    this.waiting = []
    this.running = false
    for (const turn of waiting) turn(why)
  }

  /** The tree can no longer be changed. */
  fail(why: HarmonyError): void {
    this.why ??= why
    this.cancel(this.why)
  }
}
