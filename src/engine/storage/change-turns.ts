/**
 * The groups of a peer share one tree, which changes one step at a time. Each change takes a turn,
 * in the order of the calls. A change that waits for pages delays those behind it.
 */
import type { HarmonyError } from '../../base/errors.ts'

/** Called with the reason if the change cannot be made. */
type Turn = (refused: HarmonyError | undefined) => void

export class ChangeTurns {
  private waiting: Turn[] = []
  private running = false
  private transient = false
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

  /** The running change has ended. Call `pass` when its caller has been told. */
  end(): void {
    this.running = false
  }

  /** Starts the next changes. Never re-entered, so that many short ones need no deep stack. */
  pass(): void {
    if (this.waiting.length === 0 || this.transient) return
    this.transient = true
    while (!this.running && this.waiting.length > 0) {
      const turn = this.waiting.shift() as Turn
      this.running = true
      turn(this.why)
    }
    this.transient = false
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
