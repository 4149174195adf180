/**
 * The presence changes and messages that one receiver, a tab or a linked peer, has yet to get.
 *
 * PRESENCE1  A backlog has the ids of changed tabs, and no states. So a slow receiver gets only the
 *       newest state of each tab. Messages wait up to a limit, and then the oldest are dropped.
 */
import type { Absence, Entry, Gone, Message, News } from './wire.ts'

/** The limit for the entries in one batch of news, and for the waiting messages. */
const bytesMax = 128 * 1024
/** The id, the serial, and the lengths. */
const originBytes = 32

const bytesOf = ({ who, name, data }: Message): number => originBytes + who.length + name.length + data.length

export class Backlog {
  /** What the receiver has, by tab. */
  private readonly told = new Map<string, Entry>()
  /**
   * The changed tabs, in the order of their first change, with the reason to give if one is gone.
   */
  private readonly due = new Map<string, Absence>()
  private messages: Message[] = []
  private messageBytes = 0
  private startsAgain = false

  /** The next news replace all that the receiver has. */
  get isWhole(): boolean {
    return this.startsAgain
  }

  mark(id: string, why: Absence): void {
    this.due.set(id, why)
  }

  /** Checks every tab again, because the receiver may now be interested in other ones. */
  review(ids: Iterable<string>): void {
    for (const id of [...this.told.keys(), ...ids]) if (!this.due.has(id)) this.due.set(id, 'lost')
  }

  /** Starts over with the full state, because it is unknown what the receiver has. */
  restart(ids: Iterable<string>): void {
    this.startsAgain = true
    this.told.clear()
    this.due.clear()
    this.review(ids)
  }

  add(message: Message): void {
    this.messages.push(message)
    this.messageBytes += bytesOf(message)
    while (this.messageBytes > bytesMax) this.messageBytes -= bytesOf(this.messages.shift()!)
  }

  dropMessages(): void {
    this.messages = []
    this.messageBytes = 0
  }

  /** @returns Undefined if there are no news. Those that do not fit stay for the next call. */
  take(entryOf: (id: string) => Entry | undefined): News | undefined {
    const { told, due, messages, startsAgain: isWhole } = this
    const entries: Entry[] = []
    const gone: Gone[] = []
    let bytes = 0
    for (const [id, why] of due) {
      if (bytes >= bytesMax) break
      due.delete(id)
      const entry = entryOf(id)
      if (entry === undefined) {
        if (told.delete(id)) gone.push({ id, why })
      } else if (entry !== told.get(id)) {
        told.set(id, entry)
        entries.push(entry)
        bytes += originBytes + entry.who.length + entry.state.length
      }
    }
    if (!isWhole && entries.length + gone.length + messages.length === 0) return undefined
    this.startsAgain = false
    this.dropMessages()
    return { isWhole, entries, gone, messages }
  }
}
