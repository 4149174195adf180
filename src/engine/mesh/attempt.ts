/**
 * One attempt to connect to one peer. To open a direct connection, the two transports exchange
 * *introductions*, such as WebRTC's offer, answer and candidates. This class numbers the outgoing
 * ones. It passes the incoming ones to the transport in order and once each, even if signalling
 * reordered or duplicated them.
 */
import type { PeerId } from '../../base/ids.ts'
import type { Connection, ConnectionEvents, Endpoint, Introduction, Transport } from '../../platform.ts'
import { introductionsPerSessionMax } from './introduction.ts'
import type { Link } from './link.ts'

/** The most characters in introductions that wait for earlier ones. A whole session has fewer. */
const aheadCharsMax = 64 * 1024

/** How introductions travel: a rendezvous, by its number, or a neighbour that relays them. */
export type Way = number | PeerId

/**
 * `direct`: by the platform's transport, with introductions. `pipe`: through a signalling server.
 * `adopted`: over a connection that the application made.
 */
export type AttemptKind = 'direct' | 'pipe' | 'adopted'

export interface AttemptOptions {
  readonly kind: AttemptKind
  /** Numbers the introductions. 0 if there are none. */
  readonly session: number
  readonly initiator: boolean
  readonly startedMs: number
  readonly way: Way | undefined
  send(attempt: LinkAttempt, number: number, payload: Introduction): void
  onOpen(attempt: LinkAttempt, endpoint: Endpoint): void
  onFailed(attempt: LinkAttempt, reason: string): void
}

export class LinkAttempt {
  readonly kind: AttemptKind
  readonly session: number
  readonly initiator: boolean
  readonly startedMs: number
  way: Way | undefined
  /** True once the other side has answered. */
  answered = false
  /** Set when the connection opened. From then on the attempt succeeds or fails with this link. */
  link: Link | undefined
  private readonly options: AttemptOptions
  private connection: Connection | undefined
  private over = false
  private sent = 0
  private expected = 0
  private readonly ahead = new Map<number, Introduction>()
  private aheadChars = 0

  constructor(options: AttemptOptions) {
    this.options = options
    this.kind = options.kind
    this.session = options.session
    this.initiator = options.initiator
    this.startedMs = options.startedMs
    this.way = options.way
  }

  connect(transport: Transport, peer: PeerId): void {
    this.begin(transport.connect(peer, this.initiator, this.events()))
  }

  pipe(open: (events: ConnectionEvents) => Connection): void {
    this.begin(open(this.events()))
  }

  /** @throws HarmonyError VALIDATION if the transport does not support the connection. */
  adopt(transport: Transport, connection: unknown): void {
    this.begin(transport.adopt(connection, this.initiator, this.events()))
  }

  introduce(number: number, payload: Introduction): void {
    if (this.over || number < this.expected) return
    this.answered = true
    if (this.ahead.has(number) || !this.hasRoom(number, payload)) return
    this.ahead.set(number, payload)
    for (;;) {
      const next = this.ahead.get(this.expected)
      if (next === undefined || this.connection === undefined || this.over) return
      this.ahead.delete(this.expected++)
      this.connection.introduce(next)
    }
  }

  /** Strangers can send introductions whose predecessors never come. */
  private hasRoom(number: number, payload: Introduction): boolean {
    if (number === this.expected) return true
    try {
      this.aheadChars += JSON.stringify(payload).length
    } catch {
      return false
    }
    return this.aheadChars <= aheadCharsMax
  }

  /** Abandons the attempt and closes its link, if it has one. */
  close(reason: string): void {
    if (this.over) return
    this.over = true
    this.ahead.clear()
    // A link closes its endpoint itself, after a last message.
    if (this.link !== undefined) this.link.close(reason)
    else this.connection?.close()
  }

  private begin(connection: Connection): void {
    this.connection = connection
    // A link closes its endpoint itself.
    if (this.over && this.link === undefined) connection.close()
  }

  private events() {
    return {
      onIntroduction: (payload: Introduction) => {
        if (!this.over && this.sent < introductionsPerSessionMax) this.options.send(this, this.sent++, payload)
      },
      onOpen: (endpoint: Endpoint) => {
        if (this.over) endpoint.close('given up')
        else this.options.onOpen(this, endpoint)
      },
      onFailed: (reason: string) => {
        if (this.over) return
        this.over = true
        this.options.onFailed(this, reason)
      },
    }
  }
}
