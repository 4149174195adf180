/**
 * Chooses the frame to evict, by the clock algorithm: a hand goes round, and skips a frame once if
 * it was used meanwhile (Corbató 1969).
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

  /** Returns a frame that `mayGo` accepts, or -1. */
  victim(mayGo: (frame: number) => boolean): number {
    const { used } = this
    for (let step = 0; step < 2 * used.length; step++) {
      const frame = this.hand
      this.hand = this.hand + 1 === used.length ? 0 : this.hand + 1
      if (used[frame] === 1) used[frame] = 0
      else if (mayGo(frame)) return frame
    }
    return -1
  }
}
