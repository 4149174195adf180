/** A guest that sends whatever bytes a test wants, to a host that the same test has started. */
import { WebSocket } from 'ws'
import { nodeRandom } from '../../../platform/node/host.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { encodeGuestHello, guestTranscript, ownVersions, proveGuest } from '../../../src/engine/mesh/guest-handshake.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { ChunkedTransport } from '../../../src/hosting/sync/client/transport.ts'
import { type Answer, decodeHostMessage, type HostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { isAck } from '../../../src/hosting/sync/protocol/chunks.ts'
import { type HandshakeOptions, withHandshakeOptions } from '../../../src/hosting/sync/protocol/handshake-options.ts'
import {
  encodeRequest,
  type GuestRequest,
  helloType,
  proofWithOptionsType,
} from '../../../src/hosting/sync/protocol/requests.ts'

const filled = (length: number): Uint8Array => {
  const bytes = new Uint8Array(length)
  nodeRandom.fill(bytes)
  return bytes
}

/** Gives a write or a draft the head that a client sends when all earlier ones are answered. */
export const pipelined = (request: GuestRequest): GuestRequest =>
  request.type === 'write' || request.type === 'call'
    ? {
        type: 'pipelined',
        sequence: { acknowledged: Math.max(0, request.serial - 1), predecessor: 0, isRepeated: false },
        write: request,
      }
    : request

export class RawGuest {
  readonly socket: WebSocket
  /** All messages except `ancestry`, which may come at any time. */
  readonly received: HostMessage[] = []
  /** All bytes from the host. */
  readonly bytes: Uint8Array[] = []
  isClosed = false
  /** Resolves with the error if the host refuses the connection. */
  readonly opened: Promise<string | undefined>
  readonly hello: Uint8Array
  private readonly visitor = makeIdentity(filled(32))
  private wake: () => void = () => {}
  /** Joins and acknowledges the host's chunks. This guest's own messages bypass it. */
  private readonly transport = new ChunkedTransport({
    clock: performance,
    timeouts: { pause: () => {} },
    write: frame => this.send(frame),
  })

  constructor(address: string, headers: Readonly<Record<string, string>> = {}) {
    const { publicKey } = this.visitor
    this.hello = encodeGuestHello({ ...ownVersions, publicKey, nonce: filled(32), run: '0'.repeat(32) })
    this.socket = new WebSocket(address.split('#')[0]!, { perMessageDeflate: false, headers })
    this.socket.on('message', (data: Buffer) => {
      const frame = new Uint8Array(data)
      this.bytes.push(frame)
      // The host's window begins after its welcome. An earlier acknowledgement is malformed.
      const isWelcomed = this.received.some(({ type }) => type === 'welcome')
      const whole = !isWelcomed ? frame : isAck(frame) ? undefined : this.transport.receive(frame)
      if (whole === undefined) return
      const message = whole === 'malformed' ? undefined : decodeHostMessage(whole)
      if (message === undefined) throw new Error('a host has sent what no guest understands')
      if (message.type !== 'ancestry') this.received.push(message)
      this.wake()
    })
    this.opened = new Promise(resolve => {
      this.socket.on('open', () => resolve(undefined))
      this.socket.on('error', error => resolve(error.message))
    })
    this.socket.on('close', () => {
      this.isClosed = true
      this.wake()
    })
  }

  static async in(address: string, stage: 'connected' | 'greeted' | 'admitted'): Promise<RawGuest> {
    const guest = new RawGuest(address)
    const refusal = await guest.opened
    if (refusal !== undefined) throw new Error(refusal)
    if (stage === 'connected') return guest
    guest.send(concatBytes(Uint8Array.of(helloType), guest.hello))
    await guest.until(() => guest.received.length === 1)
    if (stage === 'admitted') {
      guest.send(guest.proof())
      await guest.until(() => guest.received.length === 2)
    }
    return guest
  }

  /** The answer to the host's hello. */
  proof(token: Uint8Array = new Uint8Array(0), options: HandshakeOptions = {}): Uint8Array {
    const [hello] = this.received
    if (hello?.type !== 'hello') throw new Error('the host has not said hello')
    const transcript = guestTranscript(this.hello, hello.hello)
    const signed = withHandshakeOptions(options, token)
    return concatBytes(Uint8Array.of(proofWithOptionsType), proveGuest(this.visitor, transcript, signed))
  }

  send(bytes: Uint8Array | string): void {
    this.socket.send(bytes)
  }

  /** Undefined if the host closes the connection instead. */
  async ask(request: GuestRequest & { readonly number: number }): Promise<Answer | undefined> {
    this.send(encodeRequest(pipelined(request)))
    return this.answerTo(request.number)
  }

  async answerTo(number: number): Promise<Answer | undefined> {
    const find = () => this.received.find(one => one.type === 'answer' && one.number === number)
    await this.until(() => find() !== undefined)
    const found = find()
    return found?.type === 'answer' ? found.answer : undefined
  }

  /** Also returns when the connection is closed. */
  async until(condition: () => boolean): Promise<void> {
    while (!this.isClosed && !condition()) {
      await new Promise<void>(resolve => {
        this.wake = resolve
      })
    }
  }

  end(): void {
    this.socket.terminate()
  }
}
