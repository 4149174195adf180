/**
 * What one tab knows of the others. It has no clock: its owner says what time it is.
 *
 * PRESENCE6  A tab that has left disappears at once. One whose link was lost stays for `graceMs`,
 *       so that a new connection, holder or relay causes no flicker.
 * PRESENCE7  A state never goes back to an older one, and a message is delivered at most once.
 */
import { graceMs } from './limits.ts'
import type { Absence, Entry, Message, News } from './wire.ts'

/** How many senders are remembered, to drop repeated messages. */
const sendersMax = 4_096

export class Roster {
  private readonly known = new Map<string, Entry>()
  /** When each absent tab is dropped. */
  private readonly lost = new Map<string, number>()
  /** The serial of the last message of each sender. */
  private readonly delivered = new Map<string, number>()

  get entries(): ReadonlyMap<string, Entry> {
    return this.known
  }

  /** When `expire` has something to do. */
  get dueMs(): number | undefined {
    return this.lost.size === 0 ? undefined : Math.min(...this.lost.values())
  }

  /** @returns The messages that are new. */
  learn({ isWhole, entries, gone, messages }: News, nowMs: number): Message[] {
    if (isWhole) this.loseAll(nowMs)
    for (const { id, why } of gone) this.lose(id, why, nowMs)
    for (const entry of entries) {
      this.lost.delete(entry.id)
      if (entry.serial >= (this.known.get(entry.id)?.serial ?? 0)) this.known.set(entry.id, entry)
    }
    return messages.filter(message => this.isNew(message))
  }

  loseAll(nowMs: number): void {
    for (const id of this.known.keys()) this.lose(id, 'lost', nowMs)
  }

  expire(nowMs: number): void {
    for (const [id, untilMs] of this.lost) if (untilMs <= nowMs) this.drop(id)
  }

  clear(): void {
    this.known.clear()
    this.lost.clear()
  }

  private lose(id: string, why: Absence, nowMs: number): void {
    const untilMs = nowMs + graceMs[why]
    if (why === 'left') this.drop(id)
    else if (this.known.has(id)) this.lost.set(id, Math.min(untilMs, this.lost.get(id) ?? untilMs))
  }

  private drop(id: string): void {
    this.known.delete(id)
    this.lost.delete(id)
  }

  private isNew({ id, serial }: Message): boolean {
    const { delivered } = this
    if (serial <= (delivered.get(id) ?? 0)) return false
    delivered.delete(id)
    delivered.set(id, serial)
    if (delivered.size > sendersMax) delivered.delete(delivered.keys().next().value!)
    return true
  }
}
