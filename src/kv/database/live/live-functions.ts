/**
 * Chooses which function runs for a live result. Components that call `db.live` with the same key
 * share one result, but each passes its own closure.
 *
 * A closure may read props or reactive state, so it matches the key only until its component moves
 * to another key. The component then unsubscribes. So the function of the oldest remaining listener
 * runs. A listener's function is the one that was passed last before it subscribed.
 */
import type { LiveState } from '../../../api/types.ts'

export type LiveRead = (state: LiveState) => unknown

export class LiveFunctions {
  /** The function of the next listener. It also runs while there is no listener. */
  latest: LiveRead
  /** A function has run after its listener had left, so new callers need another result. */
  isSuspect = false
  private readonly subscribed = new Set<{ readonly read: LiveRead }>()
  private readonly retired = new WeakSet<LiveRead>()

  constructor(first: LiveRead) {
    this.latest = first
  }

  get current(): LiveRead {
    const [oldest] = this.subscribed
    return oldest?.read ?? this.latest
  }

  /** Call it for a new listener. Returns the release. */
  retain(): () => void {
    const one = { read: this.latest }
    this.subscribed.add(one)
    this.retired.delete(one.read)
    return () => {
      this.subscribed.delete(one)
      this.retired.add(one.read)
      const [oldest = one] = this.subscribed
      this.latest = oldest.read
    }
  }

  /** Call it after a run. False: its listener has left, and another function has to run. */
  accept(read: LiveRead): boolean {
    if (!this.retired.has(read)) return true
    if (this.current !== read) return false
    this.isSuspect ||= this.subscribed.size === 0
    return true
  }
}
