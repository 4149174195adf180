/**
 * Moves the consensus lane of a link between two Node peers from WebRTC to TCP, which takes a
 * quarter of the processor time for each message. Snapshots stay on the bulk lane of WebRTC.
 *
 * The link starts on WebRTC, and stays there if no TCP connection comes about. What the two sides
 * need for that connection travels over the link itself, after the room's handshake:
 *
 *   side that did not dial   opens a port on the address of the link → { address, port, key }
 *   side that dialled        connects, if the link reaches the other side at this address
 *   both                     `moved`, after the last message that this side sends over WebRTC
 *
 * A link that has started over a pipe moves by itself (`src/engine/mesh/paths/moving-endpoint.ts`).
 * It takes the TCP connection as one more path, and `moved` is not sent. Other links need `moved`:
 * their messages have no numbers.
 *
 * UP1  Only the other end of an authenticated link learns the key, or makes this peer connect. The
 *      addresses are those that ICE has chosen, so its limits hold for TCP, too.
 * UP2  The lane keeps its order: messages that arrive over TCP wait for `moved`.
 * UP3  These texts are sent only to peers whose introduction says that they understand them.
 *      Browsers do not.
 *
 * The link keeps its handshake, because with a new link the peers would lose each other for a
 * moment. TLS protects the connection, because that is faster than encrypting each message with
 * `node:crypto`.
 */
import { randomBytes } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import { hexDecode, hexEncode } from '../../../src/base/hex.ts'
import type { Clock, Endpoint } from '../../../src/platform.ts'
import { type ChannelEndpoint, createChannelEndpoint, type HostChannel } from '../../network/channel-endpoint.ts'
import { setImmediate } from '../timers.ts'
import { acceptOne, createTcpChannel, dial, openMs, type Stop, type TcpChannel } from './connection.ts'

const keyBytes = 32
const moved = 'moved'
const lookEveryMs = 200
const lastWordsMs = 500
/** The mesh sends more often than this over a link that works. */
const silentMs = 3_000

const noChannel: HostChannel = { send: () => 'gone', bufferedBytes: () => 0, close() {} }

export interface LaneDeps {
  readonly initiator: boolean
  readonly clock: Clock
  /** The lane's channel of WebRTC. */
  readonly channel: HostChannel
  /** Sends a text over the same channel. */
  sendText(text: string): void
  /**
   * The addresses of both ends, as ICE sees them. Undefined if this end is translated or relayed.
   */
  addresses(): { readonly local: string; readonly remote: string } | undefined
  onMessage(bytes: Uint8Array): void
  onDrain(): void
  /** The lane had moved, and the TCP connection closed. */
  onClose(): void
  /** The TCP connection ended, and neither side had closed it; or it carried nothing any more. */
  onBreak(lastedMs: number): void
}

interface Offer {
  readonly atMs: number
  readonly address: string
  readonly port: number
  readonly key: Uint8Array
}

export class MovableLane implements HostChannel {
  private readonly deps: LaneDeps
  private isTrusted = false
  private onShortcut: ((shortcut: Endpoint) => void) | undefined
  private offer: Offer | undefined
  private stop: Stop = () => {}
  private tcp: TcpChannel | undefined
  private attachedMs = 0
  private heardMs = 0
  /** This side sends over TCP. */
  private hasMoved = false
  /** The other side does. */
  private otherMoved = false
  /** Messages may still wait in the channel of WebRTC. */
  private hasRest = true
  private readonly lastWordsWaits = new Set<() => void>()
  private closed = false

  constructor(deps: LaneDeps) {
    this.deps = deps
  }

  get medium(): 'webrtc' | 'tcp' {
    return this.hasMoved && this.otherMoved ? 'tcp' : 'webrtc'
  }

  /** The other side has proved itself, and understands the texts. */
  trust(onShortcut?: (shortcut: Endpoint) => void): void {
    if (this.closed || this.isTrusted) return
    this.onShortcut = onShortcut
    this.isTrusted = true
    if (this.deps.initiator) this.connect()
    else this.accept(this.deps.clock.now() + openMs)
  }

  /** Returns false for a text that makes no sense. */
  heard(text: string): boolean {
    if (this.closed) return true
    if (text === moved) return this.onMoved()
    const offer = decodeOffer(text, this.deps.clock.now())
    if (offer === undefined || this.otherMoved || !this.deps.initiator) return false
    // A later offer replaces the one before it.
    this.stop()
    this.tcp?.close()
    this.tcp = undefined
    this.offer = offer
    this.connect()
    return true
  }

  send(bytes: Uint8Array): 'taken' | 'full' | 'gone' {
    return this.hasMoved ? this.tcp!.send(bytes) : this.deps.channel.send(bytes)
  }

  bufferedBytes(): number {
    if (!this.hasMoved) return this.deps.channel.bufferedBytes()
    const rest = this.hasRest ? this.deps.channel.bufferedBytes() : 0
    this.hasRest = rest > 0
    return rest + this.tcp!.bufferedBytes()
  }

  close(): void {
    if (this.closed) return
    this.closed = true
    this.stop()
    for (const end of this.lastWordsWaits) end()
    const now = this.deps.clock.now()
    if (this.medium === 'tcp' && now - this.heardMs >= silentMs) this.deps.onBreak(now - this.attachedMs)
    this.tcp?.close()
    this.deps.channel.close()
  }

  /**
   * WebRTC has closed. The last messages may still be on their way over TCP, whose end is reported,
   * too. `report` is called after a while if no end comes, and after input that is ready: a busy
   * process may not have read it yet.
   */
  afterLastWords(report: () => void): void {
    if (!this.listensToTcp || this.closed) return report()
    const end = (): void => {
      cancel()
      this.lastWordsWaits.delete(end)
      setImmediate(report)
    }
    const cancel = this.deps.clock.after(lastWordsMs, end)
    this.lastWordsWaits.add(end)
  }

  private get listensToTcp(): boolean {
    return this.otherMoved || (this.onShortcut !== undefined && this.tcp !== undefined)
  }

  /** ICE may still move to another path, so the address is offered again if it changes. */
  private accept(untilMs: number): void {
    const { clock } = this.deps
    const address = this.deps.addresses()?.local
    const stopPort = address === undefined ? () => {} : this.openPort(address)
    const look = (): void => {
      if (this.tcp !== undefined || clock.now() > untilMs) return
      if (this.deps.addresses()?.local === address) {
        stopLooking = clock.after(lookEveryMs, look)
        return
      }
      stopPort()
      this.accept(untilMs)
    }
    let stopLooking = clock.after(lookEveryMs, look)
    this.stop = () => {
      stopLooking()
      stopPort()
    }
  }

  private openPort(address: string): Stop {
    const key = new Uint8Array(randomBytes(keyBytes))
    return acceptOne(address, key, {
      onPort: port => this.deps.sendText(JSON.stringify({ address, port, key: hexEncode(key) })),
      onOpen: socket => {
        this.attach(socket)
        if (this.onShortcut === undefined) this.move()
      },
    })
  }

  private connect(): void {
    const { offer, deps } = this
    if (offer === undefined || !this.isTrusted) return
    if (deps.addresses()?.remote === offer.address) {
      this.stop = dial(offer.address, offer.port, offer.key, socket => this.attach(socket))
      return
    }
    // The address is translated on its way, or ICE still moves to the path that it has chosen.
    if (deps.clock.now() - offer.atMs < openMs) this.stop = deps.clock.after(lookEveryMs, () => this.connect())
  }

  private attach(socket: TLSSocket): void {
    if (this.onShortcut !== undefined) return this.handOver(socket, this.onShortcut)
    const startedMs = this.deps.clock.now()
    this.attachedMs = startedMs
    this.heardMs = startedMs
    const tcp = createTcpChannel(socket, {
      onMessage: bytes => {
        this.heardMs = this.deps.clock.now()
        this.deps.onMessage(bytes)
      },
      onDrain: () => this.deps.onDrain(),
      onClose: isBreak => {
        if (this.tcp !== tcp) return
        if (isBreak) this.deps.onBreak(this.deps.clock.now() - startedMs)
        if (!this.hasMoved && !this.otherMoved) this.tcp = undefined
        else if (!this.closed) this.deps.onClose()
      },
    })
    this.tcp = tcp
  }

  private handOver(socket: TLSSocket, onShortcut: (shortcut: Endpoint) => void): void {
    const { clock, onBreak } = this.deps
    const startedMs = clock.now()
    const tcp = createTcpChannel(socket, {
      onMessage: bytes => shortcut.received('consensus', bytes),
      onDrain: () => shortcut.low('consensus'),
      onClose: isBreak => {
        if (isBreak) onBreak(clock.now() - startedMs)
        shortcut.closed('the TCP connection has ended')
      },
    })
    const shortcut: ChannelEndpoint = createChannelEndpoint({
      // The key of the connection has travelled over the link, so it needs no handshake.
      binding: new Uint8Array(0),
      channels: { consensus: tcp, bulk: noChannel },
      clock,
      released: () => {},
    })
    this.tcp = tcp
    onShortcut({ ...shortcut, medium: 'tcp' })
    tcp.receive()
  }

  private move(): void {
    this.deps.sendText(moved)
    this.hasMoved = true
  }

  private onMoved(): boolean {
    if (this.tcp === undefined || this.listensToTcp) return false
    this.otherMoved = true
    if (!this.hasMoved) this.move()
    this.tcp.receive()
    return true
  }
}

function decodeOffer(text: string, atMs: number): Offer | undefined {
  try {
    const { address, port, key } = JSON.parse(text) as Record<string, unknown>
    const bytes = typeof key === 'string' ? hexDecode(key) : undefined
    if (typeof address !== 'string' || bytes?.length !== keyBytes) return undefined
    if (typeof port !== 'number' || !Number.isInteger(port) || port < 1 || port > 65_535) return undefined
    return { atMs, address, port, key: bytes }
  } catch {
    return undefined
  }
}
