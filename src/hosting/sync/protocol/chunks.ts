/**
 * Splits large messages into chunks and joins them again, with flow control, at both ends of a
 * guest's connection. It begins after the welcome. A WebSocket shows nothing of a message until it
 * is whole, so large messages travel in chunks. A frame is a whole message, or one of these:
 *
 *   6 chunk    varint bytes that follow in later chunks | `chunkBytes` bytes, or fewer in the last
 *   7 ack      nothing (`send-window.ts`). It does not count towards the window.
 *   8 backlog  a whole message, behind which others wait
 *
 * CHUNK2  A receiver holds at most one incomplete message, and only the bytes that have arrived.
 * CHUNK3  Progress of a transfer pauses the clock for timeouts, until the transfer ends or stalls.
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { concatAll, concatBytes, copyBytes } from '../../../base/bytes.ts'
import type { Clock } from '../../../platform.ts'
import type { PausableClock } from './pausable-clock.ts'
import { chunkBytes, SendQueue } from './send-queue.ts'
import { ackBytes, SendWindow } from './send-window.ts'

const types = { chunk: 6, ack: 7, backlog: 8 } as const
/** A frame is at most this much larger than its message. */
export const frameHeadBytesMax = 9
/** The time for one chunk at 32 kbit/s. */
const stallMs = 4_100

/** Messages of this stream are sent whole and at once. So nothing overtakes them. */
export const control = 'control'

export const isAck = (frame: Uint8Array): boolean => frame.length === 1 && frame[0] === types.ack

export interface ChunksOptions {
  readonly clock: Pick<Clock, 'now'>
  readonly timeouts: Pick<PausableClock, 'pause'>
  /** The maximum size of a message that arrives in chunks. */
  readonly messageBytesMax: number
  write(frame: Uint8Array): void
}

/** A whole message, nothing yet, or a reason to close the connection. */
export type Received = Uint8Array | undefined | 'malformed'

export class Chunks {
  readonly queue = new SendQueue()
  private readonly options: ChunksOptions
  private readonly window: SendWindow
  private incomplete: { readonly parts: Uint8Array[]; readonly rest: number; readonly atMs: number } | undefined
  private unacknowledged = 0

  constructor(options: ChunksOptions) {
    this.options = options
    this.window = new SendWindow(options.clock)
  }

  get heldBytes(): number {
    return this.queue.bytes + (this.incomplete?.parts.length ?? 0) * chunkBytes
  }

  get isSending(): boolean {
    return this.window.waitsSinceMs !== undefined
  }

  /** Since when the other end owes a chunk or an `ack`. Infinite if it owes none. */
  get waitsSinceMs(): number {
    const never = Number.POSITIVE_INFINITY
    return Math.min(this.window.waitsSinceMs ?? never, this.incomplete?.atMs ?? never)
  }

  /** @param onLeft Called before the socket gets the last byte. Not for `control`. */
  send(message: Uint8Array, stream?: string, onLeft?: () => void): void {
    if (stream === control) return this.write(message)
    this.queue.add(message, stream, onLeft)
    this.fillWindow()
  }

  receive(frame: Uint8Array): Received {
    const [type] = frame
    const received = type === types.ack ? this.onAck(frame) : this.onData(frame)
    const isBusy = type === types.backlog || this.isSending || this.incomplete !== undefined
    if (!isBusy) this.options.timeouts.pause(0)
    else if (received !== frame) this.options.timeouts.pause(stallMs)
    return received
  }

  /** Sends the small messages that wait. Large ones would only delay the close. */
  close(): void {
    this.incomplete = undefined
    this.queue.dropBulk()
    while (this.queue.bytes > 0) this.write(this.queue.take().bytes)
    this.options.timeouts.pause(0)
  }

  private onAck(frame: Uint8Array): Received {
    if (!isAck(frame) || !this.window.onAck()) return 'malformed'
    this.fillWindow()
    return undefined
  }

  private onData(frame: Uint8Array): Received {
    this.unacknowledged += frame.length
    if (this.unacknowledged >= ackBytes) {
      this.unacknowledged = 0
      this.options.write(Uint8Array.of(types.ack))
    }
    if (frame[0] === types.chunk) return this.onChunk(new ByteReader(frame.subarray(1)))
    return frame[0] === types.backlog ? frame.subarray(1) : frame
  }

  private onChunk(reader: ByteReader): Received {
    const rest = reader.varint()
    const bytes = reader.rest()
    const { parts = [], rest: expected = rest + bytes.length } = this.incomplete ?? {}
    const fits = bytes.length === Math.min(chunkBytes, expected) && rest === expected - bytes.length
    if (reader.failed || !fits || expected > this.options.messageBytesMax) return 'malformed'
    // A view would retain the whole buffer of the socket.
    parts.push(copyBytes(bytes))
    this.incomplete = rest === 0 ? undefined : { parts, rest, atMs: this.options.clock.now() }
    return rest === 0 ? concatAll(parts) : undefined
  }

  private fillWindow(): void {
    const { queue, window } = this
    while (queue.bytes > 0 && window.isOpen) {
      const { bytes, rest } = queue.take()
      if (rest !== undefined) this.write(concatBytes(new ByteWriter(16).u8(types.chunk).varint(rest).finish(), bytes))
      else this.write(queue.bytes === 0 ? bytes : concatBytes(Uint8Array.of(types.backlog), bytes))
    }
  }

  private write(frame: Uint8Array): void {
    this.window.onSent(frame.length)
    this.options.write(frame)
  }
}
