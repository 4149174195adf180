/**
 * The buffer pool's replacement policy: the clock algorithm (Corbató 1969), which approximates
 * "least recently used" without reordering a list on each access. An access only sets the frame's
 * `used` bit. To find a victim, a hand goes round the frames. It clears a bit that is set, which
 * gives that page a second chance, and stops at the first evictable frame whose bit is clear.
 * `buffer-pool.ts` has an example.
 */

export class Replacement {
  private used: Uint8Array
  private hand = 0

  /** @param used A byte for each frame. Readers in other threads may set it. */
  constructor(used: Uint8Array) {
    this.used = used
  }

  /** For the demo's drawings. */
  get inside(): { readonly used: ArrayLike<number>; readonly hand: number } {
    return { used: this.used, hand: this.hand }
  }

  /** The pool has another number of frames now. */
  moveTo(used: Uint8Array): void {
    used.set(this.used.subarray(0, used.length))
    this.used = used
    this.hand %= used.length
  }

  /** The frame got a page, or its page was found. Called for every access: must be cheap. */
  touched(frame: number): void {
    this.used[frame] = 1
  }

  /** The frame's page left the pool. */
  removed(frame: number): void {
    this.used[frame] = 0
  }

  /** Returns the frame to evict, or -1. Two rounds suffice, because the first clears every bit. */
  victim(isEvictable: (frame: number) => boolean): number {
    const { used } = this
    for (let step = 0; step < 2 * used.length; step++) {
      const frame = this.hand
      this.hand = this.hand + 1 === used.length ? 0 : this.hand + 1
      if (used[frame] === 1) used[frame] = 0
      else if (isEvictable(frame)) return frame
    }
    return -1
  }
}
