/**
 * The line between one process and the internet: its round trip, its loss, and its bandwidth in
 * each direction. A message crosses the line of its sender, and then that of its receiver.
 *
 * - Messages that exceed the bandwidth wait in a queue. Busy links get equal shares of the bytes,
 *   as TCP connections do. Both lanes of one link have one share, as on one socket.
 * - A lost packet is sent again by the transport. So loss delays a message, and all later ones on
 *   its lane, by a round trip and a timeout. That time doubles if the packet is lost again.
 */
import { HarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import type { Scheduler } from '../scheduler.ts'

export interface LineOptions {
  /** To the internet and back. The round trip between two peers is the sum. Default: 0. */
  readonly roundTripMs?: number
  /** Each crossing takes up to this much longer. Default: 0. */
  readonly jitterMs?: number
  /** In each direction, for all links together: 625 is 5 Mbit/s. Default: no limit. */
  readonly bytesPerMs?: number
  /** Chance per packet that it is lost, and has to be sent again. Default: 0. */
  readonly lossChance?: number
}

const bounds = {
  roundTripMs: [0, 60_000],
  jitterMs: [0, 60_000],
  bytesPerMs: [0.001, Number.POSITIVE_INFINITY],
  lossChance: [0, 0.5],
} as const
const packetBytes = 1200
/** What a transport waits for an acknowledgement besides the round trip. */
const retransmitMs = 200

/** @throws HarmonyError VALIDATION */
export function assertLine(options: LineOptions): void {
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(bounds, name))
      throw new HarmonyError('VALIDATION', `a line has no option "${name}", only ${Object.keys(bounds).join(', ')}`)
    const [least, most] = bounds[name as keyof LineOptions]
    if (value !== undefined && !(typeof value === 'number' && value >= least && value <= most))
      throw new HarmonyError('VALIDATION', `${name} must be a number from ${least} to ${most}, not ${String(value)}`)
  }
}

interface Waiting {
  /** The value of `servedBytes` at which it has passed. */
  readonly finish: number
  readonly bytes: number
  readonly passed: () => void
}

/** One direction of a line, with self-clocked fair queueing. */
class Queue {
  passedBytes = 0
  /** What a link that was always busy would have sent by now. */
  private servedBytes = 0
  private readonly scheduler: Scheduler
  private readonly line: Line
  /** By link, in the order of their turns. */
  private readonly waiting = new Map<object, Waiting[]>()

  constructor(scheduler: Scheduler, line: Line) {
    this.scheduler = scheduler
    this.line = line
  }

  carry(link: object, bytes: number, passed: () => void): void {
    const isIdle = this.waiting.size === 0
    if (isIdle && this.line.options.bytesPerMs === undefined) {
      this.passedBytes += bytes
      return passed()
    }
    const ofLink = this.waiting.get(link) ?? []
    ofLink.push({ bytes, passed, finish: (ofLink.at(-1)?.finish ?? this.servedBytes) + bytes })
    this.waiting.set(link, ofLink)
    if (isIdle) this.serve()
  }

  /** The link is dead, so its messages take no more bandwidth, except for the first one. */
  forget(link: object): void {
    this.waiting.get(link)?.splice(1)
  }

  private serve(): void {
    const [next] = [...this.waiting].sort(([, a], [, b]) => a[0]!.finish - b[0]!.finish)
    if (next === undefined) return
    const [link, ofLink] = next
    const { bytes, passed, finish } = ofLink[0]!
    this.servedBytes = finish
    this.scheduler.after(bytes / (this.line.options.bytesPerMs ?? Number.POSITIVE_INFINITY), 'line', () => {
      ofLink.shift()
      this.passedBytes += bytes
      this.waiting.delete(link)
      if (ofLink.length > 0) this.waiting.set(link, ofLink)
      this.serve()
      passed()
    })
  }
}

export class Line {
  options: LineOptions = {}
  readonly up: Queue
  readonly down: Queue
  private readonly random: SeededRandom

  constructor(scheduler: Scheduler, name: string) {
    this.random = scheduler.random(`line of ${name}`)
    this.up = new Queue(scheduler, this)
    this.down = new Queue(scheduler, this)
  }

  /** Latency of one crossing. */
  delayMs(): number {
    const { roundTripMs = 0, jitterMs = 0 } = this.options
    return roundTripMs / 2 + this.random.unit() * jitterMs
  }

  /**
   * The time that retransmissions add to a message.
   * @param roundTripMs Between the ends of its link.
   */
  lossMs(bytes: number, roundTripMs: number): number {
    const { lossChance = 0 } = this.options
    let chance = 1 - (1 - lossChance) ** Math.ceil(bytes / packetBytes)
    let ms = 0
    for (let waitMs = roundTripMs + retransmitMs; this.random.chance(chance); waitMs *= 2) {
      ms += waitMs
      chance = lossChance
    }
    return ms
  }
}
