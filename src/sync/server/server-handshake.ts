/**
 * A connection from its first byte until its guest is in a room. No room is touched before the
 * token has been checked (SLEEP5).
 *
 *   hello     the guest has not said who it is
 *   proof     the host has answered, and waits for the guest's proof (U1)
 *   entering  the token is checked, and then the room is found. The guest has to wait.
 *   inside    a `GuestSession` has the connection
 *   over
 *
 * Anything that does not belong here and now closes the connection.
 */
import { copyBytes } from '../../base/bytes.ts'
import type { ErrorCode } from '../../base/errors.ts'
import { peerId } from '../../base/ids.ts'
import { randomBytes } from '../../base/random.ts'
import { decodeText } from '../../base/text.ts'
import {
  checkedGuestProof,
  commonVersion,
  decodeGuestHello,
  encodeHostHello,
  guestNonceBytes,
  guestTranscript,
  hostedVersions,
  ownVersions,
  proveHost,
  tokenBytesMax,
  tokenTooLarge,
} from '../../mesh/guest-handshake.ts'
import { idOfKey, signatureBytes } from '../../mesh/identity.ts'
import type { Clock, Random } from '../../platform.ts'
import { encodeHostMessage, type HostMessage } from '../protocol/answers.ts'
import { isAck } from '../protocol/chunks.ts'
import { negotiated, overLimit, refusedMessage } from '../protocol/errors.ts'
import { type HandshakeOptions, handshakeOptionsIn } from '../protocol/handshake-options.ts'
import { helloType, proofBytesMax, proofType, proofWithOptionsType } from '../protocol/requests.ts'
import type { GuestLimits } from '../rules/limits.ts'
import type { Lane } from './guest-queue.ts'
import type { Caller, Destination, Entrant, GuestLink, Inside } from './way-in.ts'

export interface HandshakeGateway {
  readonly clock: Pick<Clock, 'now' | 'after'>
  readonly random: Random
  readonly report: (error: unknown) => void
  readonly limits: GuestLimits
  readonly queue: Lane
  readonly memory: { bytes: number }
  countHandshake(): void
  identify(to: Destination, visitor: string, token: string | undefined): Promise<Omit<Caller, 'requested'>>
}

interface Hello {
  readonly publicKey: Uint8Array
  readonly transcript: Uint8Array
  readonly run: string
  readonly version: number
}

type State =
  | { readonly type: 'hello' | 'over' }
  | { readonly type: 'entering'; readonly requested: HandshakeOptions }
  | { readonly type: 'proof'; readonly hello: Hello }
  | { readonly type: 'inside'; readonly session: Inside }

const handshakeMs = 10_000
const noPeer = '0'.repeat(32)

export class ServerHandshake {
  private readonly gateway: HandshakeGateway
  private readonly link: GuestLink
  private readonly destination: Destination
  private readonly onLeft: () => void
  private readonly cancelDeadline: () => void
  private state: State = { type: 'hello' }

  /** @param onLeft Called once, when the guest is inside or gone. */
  constructor(gateway: HandshakeGateway, link: GuestLink, destination: Destination, onLeft: () => void) {
    this.gateway = gateway
    this.link = link
    this.destination = destination
    this.onLeft = onLeft
    this.cancelDeadline = gateway.clock.after(handshakeMs, () => this.end())
  }

  /** Takes a message, and processes it when it is the turn of its room. */
  receive(bytes: Uint8Array): void {
    const { memory, limits, queue, report } = this.gateway
    if (this.state.type === 'over') return
    // Messages come faster than they are processed. An `ack` frees memory.
    if (memory.bytes + bytes.length > 2 * limits.memoryBytes && !isAck(bytes))
      return this.fail(overLimit('memoryBytes', 'the host is busy with other guests'))
    memory.bytes += bytes.length
    const lane = this.state.type === 'inside' ? this.state.session.lane : queue
    lane.add(() => {
      memory.bytes -= bytes.length
      try {
        this.onMessage(bytes)
      } catch (error) {
        // A bug costs one guest its connection, not the host its life.
        report(error)
        this.end()
      }
    })
  }

  end(): void {
    const { state } = this
    if (state.type === 'over') return
    if (state.type === 'inside') return state.session.end()
    this.leave({ type: 'over' })
    this.link.close()
  }

  private onMessage(bytes: Uint8Array): void {
    const { state } = this
    switch (state.type) {
      case 'hello':
        return this.onHello(bytes)
      case 'proof':
        return this.onProof(bytes, state.hello)
      case 'inside':
        return state.session.onMessage(bytes)
      case 'entering':
      case 'over':
        return this.end()
    }
  }

  private onHello(bytes: Uint8Array): void {
    if (bytes[0] !== helloType) return this.end()
    const payload = copyBytes(bytes, 1)
    const hello = decodeGuestHello(payload)
    if (hello === undefined) return this.end()
    const { gateway, destination } = this
    const versions = destination.proof === undefined ? hostedVersions : ownVersions
    const version = commonVersion(hello, versions)
    if (version === undefined) {
      const ours = `${versions.version} (oldest ${versions.versionMin})`
      return this.refuse('VERSION_MISMATCH', `the guest speaks version ${hello.version}, its host ${ours}`)
    }
    try {
      gateway.countHandshake()
    } catch (error) {
      return this.fail(error)
    }
    const proof = destination.proof?.()
    const nonce = randomBytes(gateway.random, guestNonceBytes)
    const own = encodeHostHello({ ...versions, peer: peerId(proof?.peer ?? noPeer), nonce })
    const transcript = guestTranscript(payload, own)
    this.state = { type: 'proof', hello: { publicKey: hello.publicKey, transcript, run: hello.run, version } }
    const signature = proof === undefined ? new Uint8Array(signatureBytes) : proveHost(proof.identity, transcript)
    this.send({ type: 'hello', hello: own, proof: signature })
  }

  private onProof(bytes: Uint8Array, { publicKey, transcript, run, version }: Hello): void {
    const hasOptions = bytes[0] === proofWithOptionsType && version >= 2
    if (bytes.length > (hasOptions ? proofBytesMax : 1 + signatureBytes + tokenBytesMax))
      return this.refuse('UNAUTHORIZED', tokenTooLarge)
    if (!hasOptions && bytes[0] !== proofType) return this.end()
    const signed = checkedGuestProof(bytes.subarray(1), transcript, publicKey)?.token
    const said =
      signed && (hasOptions ? handshakeOptionsIn(signed) : { requested: {} as HandshakeOptions, token: signed })
    if (said === undefined) return this.end()
    if (said.token.length > tokenBytesMax) return this.refuse('UNAUTHORIZED', tokenTooLarge)
    this.state = { type: 'entering', requested: said.requested }
    const token = said.token.length === 0 ? undefined : (decodeText(said.token) ?? '')
    this.enter({ visitor: idOfKey(publicKey), run, version, requested: said.requested }, token).catch(error =>
      this.fail(error),
    )
  }

  private async enter(known: Omit<Entrant, 'who' | 'signed'>, token: string | undefined): Promise<void> {
    const { gateway, destination } = this
    const identify = (text: string | undefined) => gateway.identify(destination, known.visitor, text)
    const entrant = { ...known, identify, ...(await identify(token)) }
    if (this.state.type !== 'entering') return
    const { guests, release } = await destination.enter(entrant)
    if (this.state.type !== 'entering') return release()
    this.leave({ type: 'inside', session: guests.admit(this.link, entrant, release) })
  }

  private leave(next: State): void {
    this.state = next
    this.cancelDeadline()
    this.onLeft()
  }

  private fail(error: unknown): void {
    const { state } = this
    if (state.type === 'inside') return state.session.refuse(error)
    // Until its proof has arrived, the guest may be of any release.
    this.send(negotiated(refusedMessage(error, this.gateway.report), state.type === 'entering' ? state.requested : {}))
    this.end()
  }

  private refuse(code: ErrorCode, message: string): void {
    this.send({ type: 'refused', code, message })
    this.end()
  }

  private send(message: HostMessage): void {
    if (this.state.type !== 'over') this.link.send(encodeHostMessage(message), () => {})
  }
}
