/**
 * Tries to open a direct path (WebRTC) for a link that runs through a signalling server. The side
 * that dialled begins each attempt. The two sides exchange *negotiation* messages over the link
 * itself, after the room's handshake. So these are authentic, and with them the DTLS fingerprints:
 * a direct path needs no handshake of its own.
 *
 *   { a, m }   introduction `m` (an offer, an answer or a candidate) of attempt `a` (1, 2…)
 *   { a, f }   attempt `a` has failed, or its connection has ended, for the reason `f`
 *   { a, r }   true: suspend, that is, close the connection of attempt `a` and begin no other.
 *              false: begin again
 *
 * After a failure, the pause before the next attempt starts at a second, and grows fourfold up to
 * half an hour. A connection that lasts for 30 seconds resets it.
 */

import { backoffMs } from '../../../base/backoff.ts'
import type { PeerId } from '../../../base/ids.ts'
import { decodeText, encodeText } from '../../../base/text.ts'
import type { Cancel, Clock, Connection, Endpoint, Introduction, Transport } from '../../../platform.ts'
import type { TrialRecord } from '../trials.ts'
import { linkMessageBytesMax, pathMessageBytesMax } from './wire.ts'

const retryPolicy = { minMs: 1000, maxMs: 30 * 60_000, factor: 4 }
const lastingMs = 30_000
/**
 * A younger connection is not suspended. Otherwise two ends that disagree on whether the link is
 * idle would reconnect all the time.
 */
const suspendAfterMs = 20_000
const reasonCharsMax = 200

export interface DirectOptions {
  readonly peer: PeerId
  readonly initiator: boolean
  readonly clock: Clock
  readonly transport: Transport
  readonly record: TrialRecord
  sendNegotiation(bytes: Uint8Array): void
  onOpen(endpoint: Endpoint): void
  /** The attempt has failed, or its connection has ended. */
  onEnded(reason: string): void
}

interface Attempt {
  readonly number: number
  connection: Connection | undefined
  isAnswered: boolean
  openedMs: number | undefined
}

export class DirectAttempts {
  private readonly options: DirectOptions
  private attempt: Attempt | undefined
  private lastNumber = 0
  private failures = 0
  private pause: Cancel | undefined
  private isSuspended = false

  constructor(options: DirectOptions) {
    this.options = options
  }

  /** Both sides have introduced themselves, so the attempt may succeed without more messages. */
  get isPromising(): boolean {
    return this.attempt?.isAnswered === true
  }

  start(): void {
    if (this.options.initiator) this.begin(this.lastNumber + 1)
  }

  /**
   * Asks the other side to close the direct connection. If this side closed it, the other might see
   * the end before the request, and take it for a failure.
   */
  suspend(): void {
    const { attempt, options } = this
    if (this.isSuspended || attempt?.openedMs === undefined) return
    if (options.clock.now() - attempt.openedMs < suspendAfterMs) return
    this.isSuspended = true
    this.send({ a: attempt.number, r: true })
  }

  resume(): void {
    if (!this.isSuspended) return
    this.send({ a: this.lastNumber, r: false })
    this.onResumed()
  }

  /** Returns false for a malformed or impossible message. */
  onNegotiation(bytes: Uint8Array): boolean {
    const message = decodeNegotiation(bytes)
    if (message === undefined) return false
    if (message.number > this.lastNumber) {
      if (this.options.initiator) return false
      this.end('the other side has begun another attempt')
      this.begin(message.number)
    }
    if ('isResting' in message && !message.isResting && message.number === this.lastNumber) this.onResumed()
    const { attempt } = this
    if (attempt?.number !== message.number) return true
    if ('isResting' in message) {
      this.isSuspended = message.isResting
      this.end('the link rests')
    } else if ('failure' in message) this.end(`at the other peer: ${message.failure}`)
    else {
      attempt.isAnswered = true
      this.options.record.see('other', message.introduction)
      attempt.connection?.introduce(message.introduction)
    }
    return true
  }

  /** Ends the attempt or its connection, at both sides. */
  fail(reason: string): void {
    if (this.attempt === undefined) return
    this.send({ a: this.attempt.number, f: reason.slice(0, reasonCharsMax) })
    this.end(reason)
  }

  /** No event follows. */
  close(): void {
    const { attempt } = this
    this.attempt = undefined
    this.pause?.()
    attempt?.connection?.close()
  }

  private onResumed(): void {
    if (!this.isSuspended) return
    this.end('the link rests')
    this.isSuspended = false
    this.start()
  }

  private begin(number: number): void {
    const { peer, initiator, clock, transport, record } = this.options
    const attempt: Attempt = { number, connection: undefined, isAnswered: false, openedMs: undefined }
    this.attempt = attempt
    this.lastNumber = number
    this.isSuspended = false
    record.begin()
    attempt.connection = transport.connect(peer, initiator, {
      onIntroduction: introduction => {
        if (this.attempt !== attempt) return
        record.see('own', introduction)
        this.send({ a: number, m: introduction })
      },
      onOpen: endpoint => {
        if (this.attempt !== attempt) return endpoint.close('given up')
        if (endpoint.messageBytesMax < pathMessageBytesMax) return this.fail('its messages are too small')
        attempt.openedMs = clock.now()
        record.succeed()
        this.options.onOpen(endpoint)
      },
      onFailed: reason => {
        if (this.attempt === attempt) this.fail(reason)
      },
    })
  }

  private end(reason: string): void {
    const { attempt } = this
    if (attempt === undefined) return
    const { initiator, clock, record } = this.options
    this.attempt = undefined
    if (attempt.openedMs !== undefined && clock.now() - attempt.openedMs >= lastingMs) this.failures = 0
    if (!this.isSuspended) {
      record.fail(reason)
      const pauseMs = backoffMs(retryPolicy, this.failures++)
      if (initiator) this.pause = clock.after(pauseMs, () => this.start())
    }
    this.options.onEnded(reason)
    attempt.connection?.close()
  }

  private send(message: object): void {
    const bytes = encodeText(JSON.stringify(message))
    if (bytes.length <= linkMessageBytesMax) this.options.sendNegotiation(bytes)
  }
}

type Negotiation = { readonly number: number } & (
  | { readonly failure: string }
  | { readonly isResting: boolean }
  | { readonly introduction: Introduction }
)

function decodeNegotiation(bytes: Uint8Array): Negotiation | undefined {
  try {
    const { a: number, m, f, r } = JSON.parse(decodeText(bytes) ?? '') as Record<string, unknown>
    if (typeof number !== 'number' || !Number.isSafeInteger(number)) return undefined
    if (typeof r === 'boolean') return { number, isResting: r }
    if (typeof f === 'string') return { number, failure: f.slice(0, reasonCharsMax) }
    return typeof m === 'object' && m !== null ? { number, introduction: m as Introduction } : undefined
  } catch {
    return undefined
  }
}
