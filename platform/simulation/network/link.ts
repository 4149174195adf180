/**
 * An open connection between two simulated processes: two ends and two lanes, each in order in both
 * directions (END1).
 *
 * Fault model
 * - A message arrives after a delay, and never before an earlier one on its lane. A spike also
 *   delays the messages after it.
 * - The lines of the two processes add latency, a queue and retransmissions (`line.ts`).
 * - While a direction is cut, nothing arrives, and both ends look open. Sent messages wait, as in a
 *   sender that retransmits. When it heals, the link delivers them late, or is reset and loses them
 *   (`healDeliversChance`). The ends of a link that stays cut give up, each at its own time.
 * - A reset loses all messages in transit. The ends notice it at different times.
 * - When a process crashes, its end falls silent. The other end notices that as it notices a cut
 *   link.
 * - In lossy mode, single messages are dropped, duplicated or reordered, against END1.
 * - With `corruptChance`, bits of a message flip in transit.
 */
import { assert } from '../../../src/base/assert.ts'
import { copyBytes } from '../../../src/base/bytes.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import type { Cancel, Endpoint, EndpointEvents, Lane } from '../../../src/platform.ts'
import type { NetworkConditions } from '../conditions.ts'
import type { Incarnation } from '../incarnation.ts'

const messageBytesMax = 65_536
const lowWaterBytes = 65_536
const bufferedBytesMax = 16 * 1024 * 1024
const lanes: readonly Lane[] = ['consensus', 'bulk']

/** Messages in transit from one end to the other on one lane. */
interface LaneQueue {
  readonly messages: Uint8Array[]
  /** Arrivals that were due while the direction was cut. */
  missed: number
  bufferedBytes: number
  lastArrivalMs: number
  /** When the last byte sent so far leaves the sender. */
  departureMs: number
  drainOwed: boolean
}

const emptyQueue = (): LaneQueue => ({
  messages: [],
  missed: 0,
  bufferedBytes: 0,
  lastArrivalMs: 0,
  departureMs: 0,
  drainOwed: false,
})

export class SimulatedLink {
  readonly ends: readonly [LinkEnd, LinkEnd]
  private readonly conditions: NetworkConditions
  private readonly ended: () => void
  private wasCut = false
  private loss: Cancel | undefined

  /** `ended` is called when both ends are closed. */
  constructor(conditions: NetworkConditions, processes: readonly [Incarnation, Incarnation], ended: () => void) {
    this.conditions = conditions
    this.ended = ended
    const binding = new Uint8Array(32)
    conditions.random.fill(binding)
    this.ends = [
      new LinkEnd(this, conditions, processes[0], binding),
      new LinkEnd(this, conditions, processes[1], binding),
    ]
  }

  otherEnd(end: LinkEnd): LinkEnd {
    return this.ends[0] === end ? this.ends[1] : this.ends[0]
  }

  connects(a: string, b: string): boolean {
    const [one, other] = this.ends
    const names = [one.process.name, other.process.name]
    return names.includes(a) && names.includes(b)
  }

  isCutFrom(end: LinkEnd): boolean {
    return this.conditions.isCut(end.process.name, this.otherEnd(end).process.name)
  }

  /** Must be called after every cut and heal in the network. */
  reconsider(): void {
    const isCut = this.ends.some(end => this.isCutFrom(end))
    if (isCut && !this.wasCut) this.loseLater('connection lost')
    if (!isCut && this.wasCut) {
      this.loss?.()
      this.loss = undefined
      if (!this.conditions.random.chance(this.conditions.options.healDeliversChance)) this.reset('connection reset')
    }
    this.wasCut = isCut
    for (const end of this.ends) if (!this.isCutFrom(end)) end.resume()
  }

  /**
   * Loses all messages in transit. One end notices soon, the other up to `resetNoticeMsMax` later.
   */
  reset(reason: string): void {
    const { random, options } = this.conditions
    const first = random.below(2)
    this.ends.forEach((end, i) => {
      end.abandon()
      end.closeLater(i === first ? this.conditions.delayMs() : random.unit() * options.resetNoticeMsMax, reason)
    })
  }

  /** Nothing arrives any more, and each end notices that as it notices a cut link. */
  fallSilent(): void {
    for (const end of this.ends) {
      end.abandon()
      end.closeLater(this.lossNoticeMs(), 'connection lost')
    }
  }

  /** A process ended without closing its connections. */
  processDied(process: Incarnation): void {
    for (const end of this.ends) {
      if (end.process !== process) continue
      end.vanish()
      const other = this.otherEnd(end)
      other.abandon()
      other.closeLater(this.lossNoticeMs(), 'connection lost')
    }
  }

  /** The process of this end closed it. */
  closedBy(end: LinkEnd, reason: string): void {
    const other = this.otherEnd(end)
    if (this.isCutFrom(end)) return other.closeLater(this.lossNoticeMs(), 'connection lost')
    // Messages that were sent before may or may not arrive.
    if (this.conditions.random.chance(this.conditions.options.closeLossChance)) end.abandon()
    other.closeLater(
      end.settledInMs() + this.conditions.delayMs(end.process.name, other.process.name),
      `closed by the other side: ${reason}`,
    )
  }

  endClosed(): void {
    if (!this.ends.every(end => end.closed)) return
    this.loss?.()
    this.ended()
  }

  private loseLater(reason: string): void {
    const names = this.ends.map(end => end.process.name).join('-')
    this.loss = this.conditions.scheduler.after(this.lossNoticeMs(), `${names} lost`, () => {
      this.loss = undefined
      for (const end of this.ends) {
        end.abandon()
        end.closeLater(this.conditions.random.unit() * this.conditions.options.resetNoticeMsMax, reason)
      }
    })
  }

  private lossNoticeMs(): number {
    const { lossNoticeMsMin, lossNoticeMsMax } = this.conditions.options
    return this.conditions.between(lossNoticeMsMin, lossNoticeMsMax)
  }
}

export class LinkEnd implements Endpoint {
  readonly binding: Uint8Array
  readonly messageBytesMax = messageBytesMax
  readonly process: Incarnation
  closed = false
  private readonly link: SimulatedLink
  private readonly conditions: NetworkConditions
  private readonly queues: Record<Lane, LaneQueue> = { consensus: emptyQueue(), bulk: emptyQueue() }
  /** The link is dead, but this end does not know it yet: what it sends will not arrive. */
  private abandoned = false
  private events: EndpointEvents | undefined
  private early: { lane: Lane; bytes: Uint8Array }[] = []
  private earlyBytes = 0
  private closeReason: string | undefined

  constructor(link: SimulatedLink, conditions: NetworkConditions, process: Incarnation, binding: Uint8Array) {
    this.link = link
    this.conditions = conditions
    this.process = process
    this.binding = copyBytes(binding)
  }

  listen(events: EndpointEvents): void {
    assert(this.events === undefined, 'an endpoint has one listener')
    this.events = events
    const waiting = this.early
    this.early = []
    this.earlyBytes = 0
    const reason = this.closeReason
    for (const { lane, bytes } of waiting) {
      if (this.closed && reason === undefined) return
      events.onMessage(lane, bytes)
    }
    if (reason !== undefined) events.onClose(reason)
  }

  send(lane: Lane, bytes: Uint8Array): void {
    assert(bytes.length > 0 && bytes.length <= messageBytesMax, 'a message has 1 to messageBytesMax bytes')
    if (this.closed || !this.process.alive) return
    const queue = this.queues[lane]
    queue.bufferedBytes += bytes.length
    if (queue.bufferedBytes > lowWaterBytes) queue.drainOwed = true
    if (this.queues.consensus.bufferedBytes + this.queues.bulk.bufferedBytes > bufferedBytesMax)
      return this.close('overflow')
    if (this.abandoned) return
    const { scheduler, options } = this.conditions
    const message = this.conditions.carried(copyBytes(bytes))
    queue.departureMs = Math.max(scheduler.nowMs, queue.departureMs) + bytes.length / options.bytesPerMs
    const { departureMs } = queue
    const [from, to] = [this.process.name, this.link.otherEnd(this).process.name]
    this.conditions.carry(from, to, this, bytes.length, () => {
      if (this.abandoned) return
      const delayMs = this.conditions.delayMs(from, to) + this.conditions.lossMs(from, to, message.length)
      this.travel(lane, message, Math.max(scheduler.nowMs, departureMs) + delayMs)
    })
  }

  private travel(lane: Lane, message: Uint8Array, arrivalMs: number): void {
    const { options, random } = this.conditions
    const queue = this.queues[lane]
    if (options.lossy !== undefined) return this.sendLossy(lane, message, arrivalMs)
    queue.lastArrivalMs = Math.max(queue.lastArrivalMs, arrivalMs)
    queue.messages.push(message)
    this.arriveAt(queue.lastArrivalMs, lane)
    if (options.resetChance > 0 && random.chance(options.resetChance)) this.link.reset('connection reset')
  }

  bufferedBytes(lane: Lane): number {
    return this.closed ? 0 : this.queues[lane].bufferedBytes
  }

  close(reason: string): void {
    if (this.closed || !this.process.alive) return
    this.link.closedBy(this, reason)
    this.end(reason)
  }

  /** Loses all messages in transit, and all that will be sent. */
  abandon(): void {
    this.abandoned = true
    for (const lane of lanes) this.queues[lane].messages.length = 0
    this.conditions.lineOf(this.process.name)?.up.forget(this)
    this.conditions.lineOf(this.link.otherEnd(this).process.name)?.down.forget(this)
  }

  /** The process of this end is gone. No event is reported. */
  vanish(): void {
    this.abandon()
    this.closed = true
    this.link.endClosed()
  }

  closeLater(delayMs: number, reason: string): void {
    if (!this.closed) this.process.after(delayMs, 'link closes', () => this.end(reason))
  }

  /** The direction is open again: delayed messages arrive now, in order. */
  resume(): void {
    const { scheduler } = this.conditions
    for (const lane of lanes) {
      const queue = this.queues[lane]
      const missed = queue.missed
      queue.missed = 0
      for (let i = 0; i < missed; i++) this.arriveAt(scheduler.nowMs + this.conditions.delayMs(), lane)
    }
  }

  /** Time until everything sent so far has arrived, if nothing goes wrong. */
  settledInMs(): number {
    let lastMs = this.conditions.scheduler.nowMs
    for (const lane of lanes) {
      const { messages, lastArrivalMs } = this.queues[lane]
      if (messages.length > 0) lastMs = Math.max(lastMs, lastArrivalMs)
    }
    return lastMs - this.conditions.scheduler.nowMs
  }

  private arriveAt(timeMs: number, lane: Lane): void {
    const other = this.link.otherEnd(this)
    const { scheduler } = this.conditions
    scheduler.after(Math.max(0, timeMs - scheduler.nowMs), `${this.process.name} to ${other.process.name}`, () => {
      const queue = this.queues[lane]
      if (queue.messages.length === 0) return
      if (this.link.isCutFrom(this)) {
        queue.missed++
        return
      }
      const bytes = queue.messages.shift()!
      other.arrived(lane, bytes, () => this.taken(lane, bytes.length))
    })
  }

  private sendLossy(lane: Lane, message: Uint8Array, arrivalMs: number): void {
    const { scheduler, random, options } = this.conditions
    const { dropChance, duplicateChance, reorderChance } = options.lossy!
    const queue = this.queues[lane]
    const other = this.link.otherEnd(this)
    const copies = random.chance(dropChance) ? 0 : random.chance(duplicateChance) ? 2 : 1
    const overtakes = random.chance(reorderChance)
    if (!overtakes) queue.lastArrivalMs = Math.max(queue.lastArrivalMs, arrivalMs)
    const usualMs = (overtakes ? arrivalMs : queue.lastArrivalMs) - scheduler.nowMs
    // A lost message leaves the sender's buffer like any other.
    scheduler.after(usualMs, 'left', () => this.taken(lane, message.length))
    for (let copy = 0; copy < copies; copy++) {
      const delayMs = copy === 0 && !overtakes ? usualMs : usualMs + random.unit() * 10 * this.conditions.delayMs()
      scheduler.after(delayMs, `${this.process.name} to ${other.process.name}`, () => {
        if (!this.abandoned && !this.link.isCutFrom(this)) other.arrived(lane, copyBytes(message), () => {})
      })
    }
  }

  /**
   * Called on the receiving end. The message stays in the sender's buffer until this process takes
   * it.
   */
  private arrived(lane: Lane, bytes: Uint8Array, taken: () => void): void {
    this.conditions.scheduler.note(crc32c(bytes))
    this.process.deliver('message', () => {
      taken()
      if (this.closed) return
      if (this.events !== undefined) return this.events.onMessage(lane, bytes)
      this.early.push({ lane, bytes })
      this.earlyBytes += bytes.length
      if (this.earlyBytes > bufferedBytesMax) this.close('overflow')
    })
  }

  private taken(lane: Lane, length: number): void {
    const queue = this.queues[lane]
    queue.bufferedBytes -= length
    if (this.closed || !queue.drainOwed || queue.bufferedBytes > lowWaterBytes) return
    queue.drainOwed = false
    this.process.soon('drain', () => {
      if (!this.closed) this.events?.onDrain(lane)
    })
  }

  private end(reason: string): void {
    if (this.closed) return
    this.closed = true
    this.closeReason = reason
    this.link.endClosed()
    this.events?.onClose(reason)
  }
}
