/**
 * Tells the drafts that were made since this database was opened from those that it found in the
 * outbox, by their numbers (*serials*).
 *
 * An outbox may have been restored from a backup. The *watermark*, the serial that the database has
 * recorded as committed, may then be above drafts that never ran. New drafts cannot come from a
 * backup, so `Outbox.attempted` tells whether they were sent.
 *
 * D21  If the watermark has passed a new draft before any was sent, a lost outbox has left it
 *      there. The new drafts stay on the screen, and get serials above the watermark.
 *
 * That a draft is new is never stored, because a backup would copy that, too. Nothing is renumbered
 * while a draft waits whose UUIDs a host derives from its serial, because later drafts may name
 * them. The passed drafts are then refused.
 */
import type { Outbox } from './outbox.ts'

export class NewSerials {
  /** The greatest serial of this outbox that this opening has seen. */
  last = 0
  private readonly outbox: Pick<Outbox, 'attempted'>
  private readonly lastFound: number
  private first = Number.POSITIVE_INFINITY
  /** As it was last read. It is not read again once it covers a new draft. */
  private attempted = 0

  /** @param lastFound The greatest serial in the outbox at the opening. */
  constructor(outbox: Pick<Outbox, 'attempted'>, lastFound: number) {
    this.outbox = outbox
    this.lastFound = lastFound
  }

  add(serial: number): void {
    this.last = Math.max(this.last, serial)
    if (serial > this.lastFound) this.first = Math.min(this.first, serial)
  }

  /** Whether there are new drafts up to `serial`, and none of them was sent. */
  areUnsent(serial: number, attempted = this.attempted): boolean {
    return attempted < this.first && this.first <= serial
  }

  /** The last draft that a state with this watermark may include. Never rejects. */
  async executedUpTo(watermark: number): Promise<number> {
    this.attempted = await this.outbox.attempted().catch(() => watermark)
    return this.areUnsent(watermark) ? this.first - 1 : watermark
  }
}
