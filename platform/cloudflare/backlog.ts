/**
 * Bounds what an object has sent, and its clients have not read.
 *
 * The runtime buffers all that is sent, and does not tell how much. Windows do not help, because a
 * client can acknowledge what it has not read. So after every 64 KiB the object sends a *probe*: it
 * opens a pipe with a random number, in the client's own name. Clients refuse such a pipe, and the
 * refusal repeats the number. That proves that the client has read everything before the probe.
 *
 *   object   64 KiB | open 0x9c41e2a6 | 64 KiB | open 0xd07733f0      128 KiB count as unread
 *   client                              close 0x9c41e2a6              64 KiB do
 *
 * A socket that lags too far is closed. Its buffer stays until the connection is gone, and only a
 * reset of the object frees it earlier. That is the last resort.
 *
 * The close code of a slow socket is 4413. The runtime's buffer is assumed to be free once it has
 * reported the close.
 */
import { decodePipeFrame, encodePipeFrame, frameOverheadBytes } from '../network/pipe-wire.ts'
import type { Arrival } from '../network/server/connection.ts'
import { attempt, type Socket } from './workerd.ts'

/** The answer to each probe is billed as a message. */
const probeEveryBytes = 64 * 1024
/** Above the largest write, which a client on a slow line reads long after it was sent. */
const socketBytesMax = 12 * 1024 * 1024
/** For the open sockets together, and again for the closing ones. */
const objectBytesMax = 16 * 1024 * 1024

export interface OutletEvents {
  /** What waits for this socket in the object's own queues. */
  queuedBytes(): number
  onTooSlow(): void
}

/** The sending side of one socket. */
export class Outlet {
  state: 'open' | 'closing' = 'open'
  readonly events: OutletEvents
  private readonly socket: Socket
  private readonly arrival: Arrival
  private readonly onProbe: () => void
  /** In the order of sending. `sentBytes` is what an answer proves. */
  private readonly probes: { readonly pipe: number; readonly sentBytes: number }[] = []
  private sentBytes = 0
  private probedBytes = 0
  private readBytes = 0

  constructor(socket: Socket, arrival: Arrival, events: OutletEvents, onProbe: () => void) {
    this.socket = socket
    this.arrival = arrival
    this.events = events
    this.onProbe = onProbe
  }

  /** Without the bytes since the last probe, which the client has had no chance to confirm. */
  get heldBytes(): number {
    return this.probedBytes - this.readBytes + this.events.queuedBytes()
  }

  send(frame: string | Uint8Array): void {
    if (!attempt(() => this.socket.send(frame))) return
    // A character takes up to three bytes in UTF-8.
    this.sentBytes += frame.length * (typeof frame === 'string' ? 3 : 1) + frameOverheadBytes
    if (this.sentBytes - this.probedBytes >= probeEveryBytes) this.probe()
  }

  /** Returns false if the frame is not the answer to a probe. */
  receive(bytes: Uint8Array): boolean {
    const [oldest] = this.probes
    const frame = oldest && decodePipeFrame(bytes)
    if (frame?.type !== 'close' || frame.pipe !== oldest?.pipe) return false
    this.readBytes = oldest.sentBytes
    this.probes.shift()
    return true
  }

  private probe(): void {
    const { id } = this.arrival
    // Even, as the server's numbers are, and above those of real pipes.
    const pipe = ((crypto.getRandomValues(new Uint32Array(1))[0]! | 0x8000_0000) & ~1) >>> 0
    this.probedBytes = this.sentBytes
    this.probes.push({ pipe, sentBytes: this.sentBytes })
    attempt(() => this.socket.send(encodePipeFrame({ type: 'open', pipe, peer: id })))
    this.onProbe()
  }
}

export class Backlog {
  private readonly outlets = new Map<Socket, Outlet>()
  private readonly reset: (reason: string) => void

  constructor(reset: (reason: string) => void) {
    this.reset = reset
  }

  add(socket: Socket, arrival: Arrival, events: OutletEvents): Outlet {
    const outlet = new Outlet(socket, arrival, events, () => this.enforce())
    this.outlets.set(socket, outlet)
    return outlet
  }

  /** The runtime has reported the end of the connection. */
  release(socket: Socket): void {
    this.outlets.delete(socket)
  }

  private enforce(): void {
    const sums = { open: 0, closing: 0 }
    let slowest: Outlet | undefined
    for (const outlet of this.outlets.values()) {
      sums[outlet.state] += outlet.heldBytes
      if (outlet.state === 'open' && outlet.heldBytes > (slowest?.heldBytes ?? 0)) slowest = outlet
    }
    if (sums.closing > objectBytesMax) return this.reset('closed connections hold too much unread data')
    if (slowest && (slowest.heldBytes > socketBytesMax || sums.open > objectBytesMax)) slowest.events.onTooSlow()
  }
}
