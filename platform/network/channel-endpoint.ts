/**
 * The Endpoint over two channels of a host, one for each lane. It serves the RTCDataChannels of
 * browsers, channels bridged through the page, and those of libdatachannel. The host's adapter
 * reports events (`received`, `low`, `closed`), and the endpoint enforces the rules END1 to END4.
 *
 * - Per lane, the host holds at most 256 KiB of unsent data, or as much as it accepts; the rest
 *   waits in `queued`, in order. Some hosts have one queue for all channels, where a long one would
 *   delay the other lane.
 * - `bufferedBytes` is the unsent data in the host and here. Above 16 MiB the endpoint closes
 *   (`overflow`).
 * - A lane above the low-water mark will get one `onDrain`. Hosts report the drain with an event,
 *   but some of them lose it, so a poll checks as well.
 * - Messages that arrive before `listen` wait. Above 16 MiB the endpoint closes.
 * - After `close` there are no events and no timers.
 */
import { assert } from '../../src/base/assert.ts'
import type { Cancel, Clock, Endpoint, EndpointEvents, Lane } from '../../src/platform.ts'

export const lanes: readonly Lane[] = ['consensus', 'bulk']
/** Every implementation accepts 64 KiB. Larger messages delay the ones behind them. */
export const messageBytesMax = 65_536
export const lowWaterBytes = 65_536
export const bufferedBytesMax = 16 * 1024 * 1024
/**
 * Approximate memory of a waiting message besides its bytes, so that many small ones cannot exceed
 * the limit.
 */
export const messageOverheadBytes = 100
const hostBytesMax = 262_144
const pollIntervalMs = 50

/** The host's channel for one lane. Its methods never throw. */
export interface HostChannel {
  /**
   * `full`: try again after `low` or after a while. `gone`: the channel has closed, and the host
   * also reports `closed`.
   */
  send(bytes: Uint8Array): 'taken' | 'full' | 'gone'
  bufferedBytes(): number
  close(): void
}

export interface ChannelEndpoint extends Endpoint {
  /** The host's channel received a message. The caller must not change the bytes afterwards. */
  received(lane: Lane, bytes: Uint8Array): void
  /** The channel received a text message, which the protocol does not have. */
  receivedOther(): void
  /** The host's buffer fell to the low-water mark. */
  low(lane: Lane): void
  /** The host's channel or connection closed. */
  closed(reason: string): void
}

interface LaneState {
  readonly channel: HostChannel
  /** Messages that the host has not accepted yet, in order. */
  queued: Uint8Array[]
  queuedBytes: number
  drainOwed: boolean
}

/**
 * Calls `released` once, when the endpoint has closed for any reason and has told its channels to
 * close.
 */
export function createChannelEndpoint(options: {
  readonly binding: Uint8Array
  readonly channels: Readonly<Record<Lane, HostChannel>>
  readonly clock: Clock
  readonly released: (reason: string) => void
}): ChannelEndpoint {
  const { binding, channels, clock, released } = options
  const states: Record<Lane, LaneState> = {
    consensus: { channel: channels.consensus, queued: [], queuedBytes: 0, drainOwed: false },
    bulk: { channel: channels.bulk, queued: [], queuedBytes: 0, drainOwed: false },
  }
  let events: EndpointEvents | undefined
  let early: { lane: Lane; bytes: Uint8Array }[] = []
  let earlyBytes = 0
  let closedReason: string | undefined
  let isCloseReported = false
  let poll: Cancel | undefined

  function buffered(state: LaneState): number {
    return state.channel.bufferedBytes() + state.queuedBytes
  }

  /** Returns false if the host cannot accept the message now. */
  function offer({ channel }: LaneState, bytes: Uint8Array): boolean {
    return channel.bufferedBytes() < hostBytesMax && channel.send(bytes) !== 'full'
  }

  function flush(state: LaneState): void {
    let taken = 0
    for (const bytes of state.queued) {
      if (!offer(state, bytes)) break
      taken++
      state.queuedBytes -= bytes.length
    }
    if (taken > 0) state.queued = state.queued.slice(taken)
  }

  /** Sends waiting messages, and reports a lane that fell below its mark. */
  function relieve(lane: Lane): void {
    const state = states[lane]
    if (closedReason !== undefined) return
    flush(state)
    if (!state.drainOwed || buffered(state) > lowWaterBytes) return
    state.drainOwed = false
    events?.onDrain(lane)
  }

  function watch(): void {
    if (poll !== undefined || closedReason !== undefined) return
    if (!lanes.some(lane => states[lane].drainOwed)) return
    poll = clock.after(pollIntervalMs, () => {
      poll = undefined
      for (const lane of lanes) relieve(lane)
      watch()
    })
  }

  function end(reason: string): void {
    if (closedReason !== undefined) return
    closedReason = reason
    poll?.()
    for (const lane of lanes) {
      const state = states[lane]
      state.queued = []
      state.queuedBytes = 0
      state.channel.close()
    }
    released(reason)
    // Without a listener, messages that arrived before the close are delivered first (END4).
    if (events !== undefined) reportClosed(events)
  }

  function reportClosed(to: EndpointEvents): void {
    if (isCloseReported) return
    isCloseReported = true
    to.onClose(closedReason!)
  }

  return {
    binding,
    messageBytesMax,
    listen(listener) {
      assert(events === undefined, 'an endpoint has one listener')
      events = listener
      const waiting = early
      early = []
      earlyBytes = 0
      for (const { lane, bytes } of waiting) {
        if (isCloseReported) return
        listener.onMessage(lane, bytes)
      }
      if (closedReason !== undefined) reportClosed(listener)
    },
    send(lane, bytes) {
      assert(bytes.length > 0 && bytes.length <= messageBytesMax, 'a message has 1 to messageBytesMax bytes')
      if (closedReason !== undefined) return
      const state = states[lane]
      if (state.queued.length > 0 || !offer(state, bytes)) {
        state.queued.push(bytes)
        state.queuedBytes += bytes.length
      }
      const total = buffered(state)
      if (total > bufferedBytesMax) return end('overflow')
      if (total <= lowWaterBytes || state.drainOwed) return
      state.drainOwed = true
      watch()
    },
    bufferedBytes(lane) {
      return closedReason === undefined ? buffered(states[lane]) : 0
    },
    close(reason) {
      end(reason)
    },
    received(lane, bytes) {
      if (closedReason !== undefined) return
      if (bytes.length === 0 || bytes.length > messageBytesMax) return end('message of a forbidden size')
      if (events !== undefined) return events.onMessage(lane, bytes)
      early.push({ lane, bytes })
      earlyBytes += bytes.length + messageOverheadBytes
      if (earlyBytes > bufferedBytesMax) end('overflow')
    },
    receivedOther() {
      end('message that is not binary')
    },
    low: relieve,
    closed: end,
  }
}
