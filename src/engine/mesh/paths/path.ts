/**
 * One of the connections that a link can use, with a failure detector. An idle path sends nothing.
 * It is tested only when traffic on it stays unanswered:
 *
 *   unproven ─ answer ─> calm ─ sent ─> waiting ─ time ─> asked ─ time ─> silent
 *      │ ^                ^                │                │               │
 *      │ │                └─────────────── any message arrives ─────────────┤
 *      │ └───────────────────────── demoted: another path works ────────────┘
 *      └─ time ─> closed
 *
 *   unproven  New or demoted. It is not used until it answers an `ask` message.
 *   calm      It works, and no answer is due.
 *   waiting   This side has sent something, and nothing has arrived since.
 *   asked     That took too long, so this side has sent `ask`.
 *   silent    The answer is overdue, too. The endpoint looks for another path.
 *
 * A silent path stays in use until another one answers, because a peer that is busy or frozen is
 * silent on all of them.
 */
import type { Cancel, Clock, Endpoint, Lane, LinkMedium } from '../../../platform.ts'
import { type Counts, encodePathMessage, type StatusKind } from './wire.ts'

/**
 * `pipe`: through a signalling server. `direct`: what the platform's transport connects.
 * `shortcut`: a faster connection that a direct one may offer in addition (END5).
 */
export type PathKind = 'pipe' | 'direct' | 'shortcut'
export type Carrier = Pick<Endpoint, 'listen' | 'send' | 'bufferedBytes' | 'close'>

/** An answer is overdue after this time plus two round trips. */
const patienceMs = 200
/** The wait before `ask` also allows for sending one message at 512 kbit/s. */
const slowBytesPerMs = 64
const slowBytesMax = 65_536
const unprovenMsMax = 5000
const roundTripMsMax = 2000
/** A message this short, sent this soon after one has arrived, is a pong: it expects no answer. */
const replyBytesMax = 32
const replyMsMax = 100

export interface PathDeps {
  readonly clock: Clock
  readonly received: Counts
  onSilent(path: Path): void
  /** The path has stayed unproven for too long. */
  onExpired(path: Path): void
}

export class Path {
  readonly kind: PathKind
  readonly medium: LinkMedium
  readonly carrier: Carrier
  /** The number of the next message that arrives in each lane. Undefined until `from`. */
  readonly cursor: Record<Lane, number | undefined> = { consensus: undefined, bulk: undefined }
  state: 'unproven' | 'calm' | 'waiting' | 'asked' | 'silent' | 'closed' = 'calm'
  /** When this side last sent anything here. */
  sentMs = 0
  /** Since when an answer is awaited. */
  waitingSinceMs = 0
  private readonly deps: PathDeps
  private heardMs = Number.NEGATIVE_INFINITY
  private askedMs = 0
  private unansweredBytes = 0
  private roundTripMs: number | undefined
  private timer: Cancel | undefined

  constructor(kind: PathKind, medium: LinkMedium, carrier: Carrier, deps: PathDeps) {
    this.kind = kind
    this.medium = medium
    this.carrier = carrier
    this.deps = deps
  }

  get isUsable(): boolean {
    return this.state !== 'unproven' && this.state !== 'closed'
  }

  /**
   * Sends a numbered message. The timer is not reset for each one: it checks the state when it
   * fires.
   */
  send(lane: Lane, bytes: Uint8Array): void {
    const now = this.deps.clock.now()
    this.sentMs = now
    if (this.state === 'calm' && (bytes.length > replyBytesMax || now - this.heardMs > replyMsMax)) this.wait(now)
    this.unansweredBytes += bytes.length
    this.carrier.send(lane, bytes)
  }

  tell(kind: StatusKind): void {
    this.sentMs = this.deps.clock.now()
    this.carrier.send('consensus', encodePathMessage({ kind, received: this.deps.received }))
  }

  /** Tests the path, unless a test is under way. */
  ask(): void {
    if (this.state === 'calm') this.wait(this.deps.clock.now())
    if (this.state !== 'waiting') return
    this.state = 'asked'
    this.sendQuestion()
  }

  /** The path is not used until it answers. */
  demote(): void {
    if (!this.isUsable) return
    this.state = 'unproven'
    this.timer?.()
    const limitMs = unprovenMsMax + 4 * (this.roundTripMs ?? roundTripMsMax)
    this.timer = this.deps.clock.after(limitMs, () => this.deps.onExpired(this))
    this.sendQuestion()
  }

  onHeard(nowMs: number): void {
    this.heardMs = nowMs
    if (this.isUsable) this.state = 'calm'
  }

  onAnswer(): void {
    const { roundTripMs } = this
    const sampleMs = Math.min(roundTripMsMax, this.deps.clock.now() - this.askedMs)
    // One late answer of a busy peer must not delay the next fallback for long.
    this.roundTripMs =
      roundTripMs === undefined ? sampleMs : (roundTripMs + Math.min(sampleMs, 2 * roundTripMs + patienceMs)) / 2
    this.stopTimer()
    this.state = 'calm'
  }

  close(reason: string): void {
    if (this.state === 'closed') return
    this.state = 'closed'
    this.stopTimer()
    this.carrier.close(reason)
  }

  private sendQuestion(): void {
    this.askedMs = this.deps.clock.now()
    this.tell('ask')
  }

  private wait(nowMs: number): void {
    this.state = 'waiting'
    this.waitingSinceMs = nowMs
    this.unansweredBytes = 0
    this.timer ??= this.deps.clock.after(this.limitMs(), () => this.look())
  }

  private limitMs(): number {
    const roundTripMs = this.roundTripMs ?? roundTripMsMax
    const sendingMs = this.state === 'waiting' ? Math.min(this.unansweredBytes, slowBytesMax) / slowBytesPerMs : 0
    return patienceMs + 2 * roundTripMs + sendingMs
  }

  private look(): void {
    const { clock } = this.deps
    this.timer = undefined
    if (this.state !== 'waiting' && this.state !== 'asked') return
    const sinceMs = this.state === 'waiting' ? this.waitingSinceMs : this.askedMs
    let leftMs = sinceMs + this.limitMs() - clock.now()
    if (leftMs < 1 && this.state === 'asked') {
      this.state = 'silent'
      return this.deps.onSilent(this)
    }
    if (leftMs < 1) {
      this.ask()
      leftMs = this.limitMs()
    }
    this.timer = clock.after(leftMs, () => this.look())
  }

  private stopTimer(): void {
    this.timer?.()
    this.timer = undefined
  }
}
