/**
 * Tries to open a direct path beside the pipe of a link, with the host's transport. The side that
 * dialled begins each attempt. The introductions travel as notes over the link itself, after the
 * room's handshake. So they are authentic, and with them the DTLS fingerprints: a direct path needs
 * no handshake of its own.
 *
 *   { a, m }   introduction `m` of attempt `a` (1, 2…)
 *   { a, f }   attempt `a` has failed, or its connection has ended, for the reason `f`
 *   { a, r }   true: close the connection of attempt `a`, and begin no other. false: begin again
 *
 * The pause before the next attempt starts at a second, and grows fourfold up to half an hour. A
 * connection that lasts resets it.
 */

import { backoffMs } from '../../../base/backoff.ts'
import type { PeerId } from '../../../base/ids.ts'
import { decodeText, encodeText } from '../../../base/text.ts'
import type { Cancel, Clock, Connection, Endpoint, Introduction, Transport } from '../../../platform.ts'
import type { TrialRecord } from '../trials.ts'
import { linkMessageBytesMax, pathMessageBytesMax } from './wire.ts'

const retryPolicy = { minMs: 1000, maxMs: 30 * 60_000, factor: 4 }
const lastingMs = 30_000
/** Keeps two ends that disagree about resting from connecting all the time. */
const suspendAfterMs = 20_000
const reasonCharsMax = 200

export interface DirectOptions {
  readonly peer: PeerId
  readonly initiator: boolean
  readonly clock: Clock
  readonly transport: Transport
  readonly record: TrialRecord
  sendNote(bytes: Uint8Array): void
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

  /** Both sides have introduced themselves, so the attempt may succeed without further notes. */
  get isPromising(): boolean {
    return this.attempt?.isAnswered === true
  }

  start(): void {
    if (this.options.initiator) this.begin(this.lastNumber + 1)
  }

  /** The other side closes the connection, because it must have the note before it sees the end. */
  suspend(): void {
    const { attempt, options } = this
    if (this.isSuspended || attempt?.openedMs === undefined) return
    if (options.clock.now() - attempt.openedMs < suspendAfterMs) return
    this.isSuspended = true
    this.note({ a: attempt.number, r: true })
  }

  resume(): void {
    if (!this.isSuspended) return
    this.note({ a: this.lastNumber, r: false })
    this.onResumed()
  }

  /** Returns false for a note that makes no sense. */
  onNote(bytes: Uint8Array): boolean {
    const note = decodeNote(bytes)
    if (note === undefined) return false
    if (note.number > this.lastNumber) {
      if (this.options.initiator) return false
      this.end('the other side has begun another attempt')
      this.begin(note.number)
    }
    if ('isResting' in note && !note.isResting && note.number === this.lastNumber) this.onResumed()
    const { attempt } = this
    if (attempt?.number !== note.number) return true
    if ('isResting' in note) {
      this.isSuspended = note.isResting
      this.end('the link rests')
    } else if ('failure' in note) this.end(`at the other peer: ${note.failure}`)
    else {
      attempt.isAnswered = true
      this.options.record.see('other', note.introduction)
      attempt.connection?.introduce(note.introduction)
    }
    return true
  }

  /** Ends the attempt or its connection, at both sides. */
  fail(reason: string): void {
    if (this.attempt === undefined) return
    this.note({ a: this.attempt.number, f: reason.slice(0, reasonCharsMax) })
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
        this.note({ a: number, m: introduction })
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

  private note(note: object): void {
    const bytes = encodeText(JSON.stringify(note))
    if (bytes.length <= linkMessageBytesMax) this.options.sendNote(bytes)
  }
}

type Note = { readonly number: number } & (
  | { readonly failure: string }
  | { readonly isResting: boolean }
  | { readonly introduction: Introduction }
)

function decodeNote(bytes: Uint8Array): Note | undefined {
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
