/**
 * The outgoing queue of one link, with one queue per lane. `flush` runs at the end of an event-loop
 * turn and packs the queues into as few channel messages as possible.
 *
 * - `flush` feeds each lane while the endpoint holds less than 256 KiB of it, the bulk lane in
 *   chunks of 16 KiB. The rest waits here for a drain.
 * - Each lane keeps its order, except that an *urgent* message overtakes a backlog that waits here.
 *   Otherwise the parts of a photo would delay every read on a slow line by seconds.
 * - A message that does not fit into one channel message is sent in fragments, one message per lane
 *   at a time.
 * - If more than `consensusBytesMax` wait here and in the endpoint, the other side is not reading:
 *   `overflow`. The bulk lane accepts no more messages once `bulkQueueBytesMax` wait here, so it
 *   holds at most that plus one message.
 * - `message` and `control` keep the given bytes without a copy: the caller must not change them.
 */
import { assert, bug } from '../../base/assert.ts'
import type { Endpoint, Lane } from '../../platform.ts'
import {
  type FrameType,
  FrameWriter,
  fragmentOverheadBytes,
  frameBytes,
  framesPerMessageMax,
  headerBytes,
} from './frame.ts'
import { messageBytesMax } from './limits.ts'

/**
 * Largest channel message of the bulk lane, so that the consensus lane never waits long behind one.
 */
const bulkChunkBytes = 16 * 1024
/**
 * The SCTP of libdatachannel stays with one channel until it has sent a message that fits one
 * packet, and then gives the other channel one message. Heartbeats would wait until a whole value
 * has crossed. So for each channel message of the consensus lane, the bulk lane sends two short
 * ones: the endpoint may have messages of its own.
 */
const shortChunkBytes = 1000
const shortChunksMax = 16
/**
 * The receiver hears nothing until a channel message is whole. This size crosses a line of 15 kB/s
 * well within an election timeout, also if two links share the line.
 */
const smallChunkBytes = 2048
const highWaterBytes = 256 * 1024
const bulkQueueBytesMax = 1024 * 1024
/** Memory of a queued item besides its payload. */
const itemBytes = 64
/** `onDrain` fires at this level, so that the lane is refilled before it is empty. */
const bulkQueueBytesLow = 256 * 1024
const consensusBytesMax = 8 * 1024 * 1024
const consensusBytesHigh = 1024 * 1024
/** Endpoints with smaller messages are refused, because control frames are never fragmented. */
export const endpointBytesMin = 20 * 1024
/** A fragment smaller than this goes into the next channel message. */
const fragmentBytesMin = 1024

interface Item {
  readonly type: FrameType
  readonly payload: Uint8Array
  readonly isUrgent?: true
  /** Sent bytes of a fragmented message. */
  sent: number
}

/** Channel messages and their bytes, summed over all links of a mesh. */
export interface Traffic {
  sent: number
  received: number
  bytesSent: number
  bytesReceived: number
}

class LaneQueue {
  private items: Item[] = []
  private head = 0
  /** Unsent payload bytes. */
  payloadBytes = 0

  /** Approximate memory of the queue. */
  get bytes(): number {
    return this.payloadBytes + itemBytes * (this.items.length - this.head)
  }

  get first(): Item | undefined {
    return this.items[this.head]
  }

  push(item: Item): void {
    this.items.push(item)
    this.payloadBytes += item.payload.length
  }

  /** Puts the item behind the other urgent ones, and behind a message that is half sent. */
  pushAhead(item: Item): void {
    const { items } = this
    let at = this.head
    while (at < items.length && (items[at]!.isUrgent || items[at]!.sent > 0)) at++
    items.splice(at, 0, item)
    this.payloadBytes += item.payload.length
  }

  shift(): void {
    this.head++
    if (this.head < 64 || this.head * 2 < this.items.length) return
    this.items = this.items.slice(this.head)
    this.head = 0
  }

  clear(): void {
    this.items = []
    this.head = 0
    this.payloadBytes = 0
  }
}

export class Outbox {
  private readonly endpoint: Endpoint
  private readonly queues: Readonly<Record<Lane, LaneQueue>> = { consensus: new LaneQueue(), bulk: new LaneQueue() }
  private readonly writer = new FrameWriter()
  /** `message` returned 'full' for the bulk lane, and the caller has yet to get `onDrain`. */
  private drainOwed = false
  /** How many of the next channel messages of the bulk lane are short. */
  private shortChunks = 0
  private readonly traffic: Traffic
  private readonly prefersSmall: () => boolean

  /** @param prefersSmall Asked for each channel message that could exceed `smallChunkBytes`. */
  constructor(endpoint: Endpoint, traffic: Traffic, prefersSmall = () => false) {
    assert(endpoint.messageBytesMax >= endpointBytesMin, 'the endpoint takes too little per message')
    this.endpoint = endpoint
    this.traffic = traffic
    this.prefersSmall = prefersSmall
  }

  /** Bytes waiting here and in the endpoint, in both lanes. */
  get bufferedBytes(): number {
    return this.held('consensus') + this.held('bulk')
  }

  /** @param isUrgent Counts only in the consensus lane. */
  message(lane: Lane, bytes: Uint8Array, isUrgent = false): 'sent' | 'full' | 'overflow' {
    if (bytes.length > messageBytesMax[lane]) bug(`a message of ${bytes.length} bytes is too long for the ${lane} lane`)
    if (lane === 'bulk') {
      if (this.queues.bulk.bytes >= bulkQueueBytesMax) {
        this.drainOwed = true
        return 'full'
      }
      this.queues.bulk.push({ type: 'whole', payload: bytes, sent: 0 })
      return 'sent'
    }
    const queue = this.queues.consensus
    if (isUrgent && this.held(lane) > highWaterBytes)
      queue.pushAhead({ type: 'whole', payload: bytes, sent: 0, isUrgent })
    else queue.push({ type: 'whole', payload: bytes, sent: 0 })
    const held = this.held('consensus')
    if (held > consensusBytesMax) return 'overflow'
    return held > consensusBytesHigh ? 'full' : 'sent'
  }

  control(type: Exclude<FrameType, 'whole' | 'first' | 'more'>, payload: Uint8Array): 'sent' | 'overflow' {
    this.queues.consensus.push({ type, payload, sent: 0 })
    return this.held('consensus') > consensusBytesMax ? 'overflow' : 'sent'
  }

  /** Passes queued frames to the endpoint, as far as it accepts them. */
  flush(): void {
    this.flushLane('consensus', this.endpoint.messageBytesMax)
    const chunk = Math.min(this.endpoint.messageBytesMax, bulkChunkBytes + headerBytes + 2 * fragmentOverheadBytes)
    this.flushLane('bulk', chunk)
  }

  /** Returns true once after the bulk lane was full and has room again. */
  takeDrain(): boolean {
    if (!this.drainOwed || this.queues.bulk.bytes > bulkQueueBytesLow) return false
    this.drainOwed = false
    return true
  }

  /** Discards both queues. The rest of a half-sent message is lost with them. */
  clear(): void {
    this.queues.consensus.clear()
    this.queues.bulk.clear()
  }

  held(lane: Lane): number {
    return this.queues[lane].bytes + this.endpoint.bufferedBytes(lane)
  }

  private flushLane(lane: Lane, channelBytesMax: number): void {
    const queue = this.queues[lane]
    while (queue.first !== undefined && this.endpoint.bufferedBytes(lane) < highWaterBytes) {
      this.fill(queue, this.nextChunkBytes(lane, channelBytesMax))
      const bytes = this.writer.finish()
      this.traffic.sent++
      this.traffic.bytesSent += bytes.length
      this.endpoint.send(lane, bytes)
    }
  }

  private nextChunkBytes(lane: Lane, channelBytesMax: number): number {
    if (lane === 'bulk' && this.shortChunks > 0) {
      this.shortChunks--
      return shortChunkBytes
    }
    const isBehindBulk =
      lane === 'consensus' && this.queues.bulk.first !== undefined && this.endpoint.bufferedBytes('bulk') > 0
    if (isBehindBulk) this.shortChunks = Math.min(shortChunksMax, this.shortChunks + 2)
    return this.queues[lane].payloadBytes > smallChunkBytes && this.prefersSmall() ? smallChunkBytes : channelBytesMax
  }

  /** Fills one channel message with frames. */
  private fill(queue: LaneQueue, channelBytesMax: number): void {
    const { writer } = this
    while (writer.frames < framesPerMessageMax) {
      const item = queue.first
      if (item === undefined) return
      const room = channelBytesMax - writer.bytes
      const { type, payload, sent } = item
      if (sent === 0 && frameBytes(payload.length) <= room) {
        writer.frame(type, payload)
      } else {
        // A message that fits into a channel message of its own is not fragmented.
        const fits = sent === 0 && frameBytes(payload.length) <= channelBytesMax - headerBytes
        if (writer.frames > 0 && (fits || room < fragmentBytesMin)) return
        const chunk = payload.subarray(sent, sent + room - fragmentOverheadBytes)
        writer.fragment(sent === 0 ? 'first' : 'more', sent === 0 ? payload.length : sent, chunk)
        item.sent += chunk.length
        queue.payloadBytes -= chunk.length
        if (item.sent < payload.length) return
        queue.shift()
        continue
      }
      queue.payloadBytes -= payload.length
      queue.shift()
    }
  }
}
