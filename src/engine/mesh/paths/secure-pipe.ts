/**
 * A pipe whose messages the server can neither read nor change. The first message in each direction
 * belongs to the Noise handshake (`pipes.ts`). All later ones are Noise transport messages.
 *
 * - The lanes overtake each other, so each counts for itself: message n has the nonce 2n on the
 *   consensus lane, and 2n + 1 on the bulk lane. A message that is changed, repeated or moved to
 *   the other lane fails to decrypt, and so does the one after a dropped one. That closes the pipe.
 * - A long message is cut into pieces. A piece of the full length says that another follows, which
 *   may be empty.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { type EndpointEvents, type Lane, type Pipe, type PipeMedium, pipeMessageBytesMax } from '../../../platform.ts'
import { decrypt, encrypt, type NoiseSession, noiseTagBytes } from './noise.ts'
import type { Carrier } from './path.ts'
import { pathMessageBytesMax } from './wire.ts'

const pieceBytes = pipeMessageBytesMax - noiseTagBytes
const earlyBytesMax = 1024 * 1024
/** Memory of a waiting message besides its bytes. */
const itemBytes = 100

/** One of the two is called, once, unless the pipe is closed first. */
export interface Greeting {
  /** The other end's message of the handshake. Call `secure` or `close`. */
  onMessage(bytes: Uint8Array): void
  onClose(reason: string): void
}

export class SecurePipe implements Carrier {
  private readonly pipe: Pipe
  private greeting: Greeting | undefined
  private session: NoiseSession | undefined
  private events: EndpointEvents | undefined
  private readonly sendNonce: Record<Lane, number> = { consensus: 0, bulk: 1 }
  private readonly receiveNonce: Record<Lane, number> = { consensus: 0, bulk: 1 }
  private readonly unfinished: Record<Lane, Uint8Array | undefined> = { consensus: undefined, bulk: undefined }
  /** Messages that have overtaken the handshake, or have come before `listen`. */
  private early: { readonly lane: Lane; readonly bytes: Uint8Array }[] = []
  private earlyBytes = 0
  private earlyEnd: string | undefined
  private isClosed = false

  constructor(pipe: Pipe) {
    this.pipe = pipe
  }

  get medium(): PipeMedium {
    return this.pipe.medium
  }

  awaitGreeting(greeting: Greeting): void {
    this.greeting = greeting
    this.pipe.listen({
      onMessage: (lane, bytes) => this.receive(lane, bytes),
      onDrain: lane => {
        if (!this.isClosed) this.events?.onDrain(lane)
      },
      onClose: reason => this.end(reason),
    })
  }

  /** Sends this end's message of the handshake. */
  greet(bytes: Uint8Array): void {
    this.pipe.send('consensus', bytes)
  }

  secure(session: NoiseSession): void {
    this.session = session
  }

  listen(events: EndpointEvents): void {
    this.events = events
    const { early, earlyEnd } = this
    this.early = []
    for (const { lane, bytes } of early) this.receive(lane, bytes)
    if (earlyEnd !== undefined) this.end(earlyEnd)
  }

  send(lane: Lane, bytes: Uint8Array): void {
    for (let at = 0; at <= bytes.length && !this.isClosed; at += pieceBytes) {
      this.pipe.send(lane, encrypt(this.session!.sendKey, this.sendNonce[lane], bytes.subarray(at, at + pieceBytes)))
      this.sendNonce[lane] += 2
    }
  }

  bufferedBytes(lane: Lane): number {
    return this.pipe.bufferedBytes(lane)
  }

  /** No event follows. */
  close(reason: string): void {
    this.isClosed = true
    this.early = []
    this.pipe.close(reason)
  }

  private receive(lane: Lane, bytes: Uint8Array): void {
    if (this.isClosed) return
    const { greeting, events } = this
    if (events !== undefined) return this.open(lane, bytes, events)
    if (greeting !== undefined && lane === 'consensus') {
      this.greeting = undefined
      return greeting.onMessage(bytes)
    }
    this.earlyBytes += bytes.length + itemBytes
    if (this.earlyBytes > earlyBytesMax) this.end('too much before the pipe was secured')
    else this.early.push({ lane, bytes })
  }

  private open(lane: Lane, sealed: Uint8Array, events: EndpointEvents): void {
    const piece = decrypt(this.session!.receiveKey, this.receiveNonce[lane], sealed)
    if (piece === undefined) return this.end('a message was changed, dropped or repeated on its way')
    this.receiveNonce[lane] += 2
    const before = this.unfinished[lane]
    const bytes = before === undefined ? piece : concatBytes(before, piece)
    if (bytes.length === 0 || bytes.length > pathMessageBytesMax) return this.end('message of a forbidden size')
    this.unfinished[lane] = piece.length === pieceBytes ? bytes : undefined
    if (piece.length !== pieceBytes) events.onMessage(lane, bytes)
  }

  private end(reason: string): void {
    if (this.isClosed) return
    const listener = this.events ?? this.greeting
    if (listener === undefined) {
      this.earlyEnd ??= reason
      return this.pipe.close(reason)
    }
    this.close(reason)
    listener.onClose(reason)
  }
}
