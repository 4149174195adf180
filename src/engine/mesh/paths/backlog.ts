/**
 * The messages of one lane that the other side has not acknowledged, so that they can be sent again
 * on another path. They are kept without a copy.
 *
 *   acknowledged | on their way | unsent
 *                ^ first        ^ next
 */

/** Added to the size of each message, so that a stream of small ones is acknowledged, too. */
export const messageWeight = 1024
/** The receiver acknowledges whenever it has received this weight. */
export const ackWeight = 256 * 1024
/** The most that may be unacknowledged. It fills 300 Mbit/s at a round trip of 200 ms. */
const windowWeight = 8 * 1024 * 1024

export class Backlog {
  private messages: Uint8Array[] = []
  private first = 0
  /** The number of the message that `take` returns. */
  next = 0
  /** How many messages have been sent at least once. */
  private sent = 0
  private weightOnTheWay = 0
  unsentBytes = 0

  push(bytes: Uint8Array): void {
    this.messages.push(bytes)
    this.unsentBytes += bytes.length
  }

  /** A message is unsent, and the window has room for it. */
  get isReady(): boolean {
    return this.unsentBytes > 0 && this.weightOnTheWay < windowWeight
  }

  take(): Uint8Array {
    const bytes = this.messages[this.next++ - this.first]!
    this.sent = Math.max(this.sent, this.next)
    this.unsentBytes -= bytes.length
    this.weightOnTheWay += bytes.length + messageWeight
    return bytes
  }

  /**
   * Drops the first `count` messages of the lane.
   * `skipped`: some had arrived by an earlier path, so `next` has jumped over them.
   */
  acknowledge(count: number): 'done' | 'skipped' | 'never sent' {
    if (count > this.sent) return 'never sent'
    if (count <= this.first) return 'done'
    const hasSkipped = count > this.next
    while (this.next < count) this.take()
    for (const bytes of this.messages.splice(0, count - this.first)) this.weightOnTheWay -= bytes.length + messageWeight
    this.first = count
    return hasSkipped ? 'skipped' : 'done'
  }

  /** All that is not acknowledged counts as unsent again. */
  rewind(): void {
    this.unsentBytes += this.weightOnTheWay - (this.next - this.first) * messageWeight
    this.weightOnTheWay = 0
    this.next = this.first
  }

  clear(): void {
    this.messages = []
    this.unsentBytes = 0
  }
}
