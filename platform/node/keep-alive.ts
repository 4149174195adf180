/**
 * Decides what keeps a Node process running. An open database alone does not: a script that forgets
 * `close` still ends, without losing an acknowledged write. Pending calls do, and so does a room:
 * its peers run until they leave or close.
 */
import { clearInterval, setInterval } from './timers.ts'

/** The longest interval that Node takes. */
const periodMs = 2 ** 31 - 1

export class KeepAlive {
  /** Infinite after `close`, so that no later call starts the timer again. */
  private holds = 0
  private timer: NodeJS.Timeout | undefined

  /** Holds until the returned function is called. Calling it again does nothing. */
  hold(): () => void {
    let held = true
    this.begin()
    return () => {
      if (!held) return
      held = false
      this.end()
    }
  }

  /** Like `during`, but free for calls that return a result at once. */
  whileWaiting<R>(started: R): R {
    if (!(started instanceof Promise)) return started
    this.begin()
    started.then(this.end, this.end)
    return started
  }

  async during<T>(run: () => Promise<T>): Promise<T> {
    this.begin()
    try {
      return await run()
    } finally {
      this.end()
    }
  }

  /** Releases everything for good. */
  close(): void {
    this.holds = Number.POSITIVE_INFINITY
    clearInterval(this.timer)
    this.timer = undefined
  }

  private begin(): void {
    if (this.holds++ > 0) return
    // Created once and reused: a timer costs more than many of the calls.
    if (this.timer === undefined) this.timer = setInterval(() => {}, periodMs)
    else this.timer.ref()
  }

  private readonly end = (): void => {
    if (--this.holds === 0) this.timer?.unref()
  }
}
