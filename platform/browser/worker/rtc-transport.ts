/**
 * The WebRTC Transport of browsers, for the realm in which the core runs: a dedicated worker, or
 * the page itself. The page's host (`page/rtc-host.ts`) owns the connections;
 * `network/rtc-host-wire.ts` has the protocol and describes how the port is passed.
 *
 * Channels arrive in one of three ways: transferred, so that a busy page does not delay them; as
 * objects, if the core runs on the page; or not at all. In the last case their messages go through
 * the page, and this side counts the bytes that have not left it yet.
 */
import { HarmonyError } from '../../../src/base/errors.ts'
import { openBridge } from '../../../src/kv/rpc/bridge.ts'
import type { Clock, Connection, ConnectionEvents, Lane } from '../../../src/platform.ts'
import { assertNotAdopted } from '../../network/adopted-once.ts'
import { connectTimeoutMs, createAttempt, type RtcAttempt } from '../../network/attempt.ts'
import { type HostChannel, lanes, lowWaterBytes } from '../../network/channel-endpoint.ts'
import {
  type HostPort,
  isLentConnection,
  type LentConnection,
  type PostTraffic,
  type RtcCalls,
  type RtcEvents,
  type Traffic,
} from '../../network/rtc-host-wire.ts'
import type { RtcOptions, RtcTransport } from '../../network/rtc-transport.ts'
import { unwrapped } from '../../network/unwrapped.ts'

export interface RtcTransportOptions {
  readonly clock: Clock
  readonly rtc?: RtcOptions
  /**
   * For a core on the page: the host's `lend`, so that `adopt` accepts an RTCPeerConnection itself.
   */
  readonly lend?: (connection: never) => LentConnection
  /** An attempt that has not opened after this time has failed. Default 15,000. */
  readonly timeoutMs?: number
}

/** How the channels of the last link arrived: for tests and status displays. */
export type HandedOver = 'channels' | 'bridge'

/** Only dedicated workers can receive transferred channels. */
const takesChannels = 'DedicatedWorkerGlobalScope' in globalThis

export interface BrowserTransport extends RtcTransport {
  readonly handedOver: HandedOver | undefined
}

export function createRtcTransport(
  port: HostPort,
  options: RtcTransportOptions,
): BrowserTransport & { readonly page: RtcCalls } {
  const { clock, lend, timeoutMs = connectTimeoutMs } = options
  const links = new Map<number, Link>()
  let rtc = options.rtc
  let count = 0
  let closed = false
  let handedOver: HandedOver | undefined

  const post: PostTraffic = (message, buffers = []) => port.postMessage(message, buffers)
  const attemptOf = (id: number) => links.get(id)?.attempt
  const calls = openBridge<RtcEvents, RtcCalls>(port, {
    channels({ id, slot, channels }) {
      const link = links.get(id)
      if (link === undefined) {
        // The attempt was abandoned while its channels were in transit.
        for (const channel of channels as RTCDataChannel[]) channel.close()
        return
      }
      handedOver = channels.length > 0 ? 'channels' : 'bridge'
      link.take(slot, channels as RTCDataChannel[])
    },
    introduction: ({ id, message }) => attemptOf(id)?.introduction(message),
    described: ({ id, local, remote }) => attemptOf(id)?.described(local, remote),
    opened: ({ id, slot, lane }) => attemptOf(id)?.channelOpened(slot, lane),
    closed: ({ id, slot }) => attemptOf(id)?.channelClosed(slot),
    refused: ({ id, reason }) => attemptOf(id)?.refused(reason),
    ended({ id, reason }) {
      const attempt = attemptOf(id)
      // The page has already released it, so there is nothing to close.
      links.delete(id)
      attempt?.ended(reason)
    },
  })
  const page: RtcCalls = calls.remote

  function start(
    initiator: boolean,
    adopted: boolean,
    events: ConnectionEvents,
    request: (id: number) => void,
  ): Connection {
    const id = ++count
    const link = createLink(id, page, post)
    const attempt = createAttempt({
      initiator,
      adopted,
      events,
      clock,
      channels: link.channels,
      timeoutMs,
      introduceToHost: message => page.introduction({ id, message }),
      openSlot: slot => page.slot({ id, slot }),
      dispose: () => {
        if (links.delete(id)) page.close({ id })
      },
    })
    if (closed) {
      clock.soon(() => attempt.ended('the transport is closed'))
      return attempt
    }
    link.attempt = attempt
    links.set(id, link)
    request(id)
    attempt.begin()
    return attempt
  }

  port.onmessage = ({ data }: { readonly data: Traffic }) => {
    const { id, slot, lane } = data
    const link = links.get(id)
    if (link?.attempt === undefined) return
    if (data.op === 'message') receive(data.data, slot, lane, link.attempt)
    if (data.op !== 'left') return
    link.channels(slot)[lane].left(data.bytes)
    link.attempt.low(slot, lane)
  }

  return {
    page,
    get handedOver() {
      return handedOver
    },
    configure(next) {
      rtc = next
    },
    connect: (_remote, initiator, events) =>
      start(initiator, false, events, id => page.connect({ id, initiator, rtc, takesChannels })),
    adopt(connection, initiator, events) {
      const lent = isLentConnection(connection)
        ? connection
        : lend !== undefined
          ? lend(asLendable(connection))
          : undefined
      if (lent === undefined) throw notLent()
      return start(initiator, true, events, id => page.adopt({ id, lent: lent.harmonydbLent, takesChannels }))
    },
    assertAdoptable(connection) {
      if (isLentConnection(connection)) return
      if (lend === undefined) throw notLent()
      assertNotAdopted(asLendable(connection))
    },
    close() {
      closed = true
      for (const link of [...links.values()]) link.attempt?.close()
    },
  }
}

function notLent(): HarmonyError {
  const message =
    'adopt takes an RTCPeerConnection in browsers; if the database runs in a worker, the page must lend it'
  return new HarmonyError('VALIDATION', message)
}

/** Checks the shape, because the class exists only on the page. */
function asLendable(value: unknown): never {
  const connection = unwrapped(value)
  const verbs = ['createDataChannel', 'setLocalDescription', 'addEventListener']
  const fits =
    typeof connection === 'object' &&
    connection !== null &&
    verbs.every(verb => typeof (connection as Record<string, unknown>)[verb] === 'function')
  if (!fits) throw new HarmonyError('VALIDATION', 'adopt takes an RTCPeerConnection in browsers')
  return connection as never
}

interface Link {
  channels(slot: number): Readonly<Record<Lane, LaneChannel>>
  attempt: RtcAttempt | undefined
  take(slot: number, handed: readonly RTCDataChannel[]): void
}

function createLink(id: number, page: RtcCalls, post: PostTraffic): Link {
  const slots = new Map<number, Record<Lane, LaneChannel>>()
  function channels(slot: number): Record<Lane, LaneChannel> {
    const known = slots.get(slot)
    if (known !== undefined) return known
    const closeBridged = (): void => page.closeSlot({ id, slot })
    const made = { consensus: createLaneChannel(closeBridged), bulk: createLaneChannel(closeBridged) }
    slots.set(slot, made)
    return made
  }
  /** Copies, because the same bytes may be on their way to several peers. */
  const sendCopy = (bytes: Uint8Array, slot: number, lane: Lane): void => {
    const copy = bytes.slice()
    post({ op: 'send', id, slot, lane, bytes: copy }, [copy.buffer])
  }
  const link: Link = {
    channels,
    attempt: undefined,
    take(slot, handed) {
      for (const [i, lane] of lanes.entries()) {
        const channel = handed[i]
        const own = channels(slot)[lane]
        if (channel === undefined) own.bridge(bytes => sendCopy(bytes, slot, lane))
        else own.use(channel, slot, lane, link.attempt!)
      }
    },
  }
  return link
}

function receive(data: unknown, slot: number, lane: Lane, attempt: RtcAttempt): void {
  if (data instanceof ArrayBuffer) attempt.received(slot, lane, new Uint8Array(data))
  else attempt.receivedOther()
}

/** One lane, whichever way its channel arrived. Until then it accepts nothing. */
interface LaneChannel extends HostChannel {
  use(channel: RTCDataChannel, slot: number, lane: Lane, attempt: RtcAttempt): void
  bridge(send: (bytes: Uint8Array) => void): void
  left(bytes: number): void
}

/** @param closeBridged Asks the page to close a channel that was never passed to this realm. */
function createLaneChannel(closeBridged: () => void): LaneChannel {
  let channel: RTCDataChannel | undefined
  let sendBridged: ((bytes: Uint8Array) => void) | undefined
  let closed = false
  let postedBytes = 0
  let leftBytes = 0
  return {
    use(handed, slot, lane, attempt) {
      // The channel was in transit when another slot was chosen.
      if (closed) return handed.close()
      channel = handed
      sendBridged = undefined
      handed.binaryType = 'arraybuffer'
      handed.bufferedAmountLowThreshold = lowWaterBytes
      handed.onopen = () => attempt.channelOpened(slot, lane)
      handed.onmessage = ({ data }: MessageEvent<unknown>) => receive(data, slot, lane, attempt)
      handed.onbufferedamountlow = () => attempt.low(slot, lane)
      // An error is always followed by a close.
      handed.onclose = () => attempt.channelClosed(slot)
      if (handed.readyState === 'open') attempt.channelOpened(slot, lane)
    },
    bridge(send) {
      if (closed) return
      sendBridged = send
      postedBytes = leftBytes = 0
    },
    left(bytes) {
      leftBytes = bytes
    },
    send(bytes) {
      if (sendBridged !== undefined) {
        postedBytes += bytes.length
        sendBridged(bytes)
        return 'taken'
      }
      if (channel?.readyState !== 'open') return 'gone'
      try {
        channel.send(bytes as Uint8Array<ArrayBuffer>)
        return 'taken'
      } catch {
        return channel.readyState === 'open' ? 'full' : 'gone'
      }
    },
    bufferedBytes: () => (channel === undefined ? postedBytes - leftBytes : channel.bufferedAmount),
    close() {
      if (!closed && channel === undefined) closeBridged()
      closed = true
      sendBridged = () => {}
      if (channel === undefined) return
      channel.onopen = channel.onmessage = channel.onbufferedamountlow = channel.onclose = null
      channel.close()
      channel = undefined
    },
  }
}
