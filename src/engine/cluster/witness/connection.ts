/**
 * A device's connection to the witness of one signalling server: a *pipe* that shares the mesh's
 * socket to that server. Connecting creates nothing on the witness.
 *
 *   unknown  The server has not said yet whether it has a witness.
 *   none     It has none, or this connection is closed.
 *   opening  The server has offered a witness, and this device has sent its hello.
 *   open     The witness has sent its first `state`, which is kept up to date as the *report*.
 *   sealed   The room has moved to a new link, and its log is closed for good. A device that
 *            sends `seal` itself may still read it, and returns to `open`.
 *   down     The pipe has failed or was refused. While the offer stands, it is reopened with
 *            backoff.
 *
 *   unknown → opening → open        any → down → opening        any → none, sealed
 */
import { Backoff } from '../../../base/backoff.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { Cancel, Clock, Rendezvous, RendezvousSession, WitnessOffer } from '../../../platform.ts'
import { helloOf } from '../../witness/access.ts'
import { Channel } from '../../witness/channel.ts'
import {
  type Answer,
  answerCodec,
  movedMessage,
  type Request,
  removedMessage,
  requestCodec,
} from '../../witness/wire.ts'
import type { WitnessKeys } from './keys.ts'
import { decryptManifest, type Manifest, notAuthentic } from './manifest.ts'

/** A witness that owes an answer, and sends nothing for this long, is unreachable. */
export const silenceMsMax = 5000
const retryPolicy = { minMs: 100, maxMs: 10_000 }
const unanswered: readonly Request['type'][] = ['pong', 'remove']

/** What a witness last said of the room. The object stays the same for one pipe. */
export interface Report {
  state: Answer<'state'>
  /** Present with `state.log`. */
  manifest: Manifest | HarmonyError | undefined
  encryptedManifest: Uint8Array | undefined
}

export type ConnectionState =
  | { readonly type: 'unknown' | 'none' | 'sealed' }
  | { readonly type: 'down' | 'opening'; readonly problem: HarmonyError | undefined }
  | { readonly type: 'open'; readonly report: Report }

export interface ConnectionDeps {
  readonly clock: Clock
  readonly self: PeerId
  keys(): WitnessKeys
  /** For `RoomSide.partition`. */
  isCut(): boolean
  isLeading(): boolean
  /** The log that votes, as far as this device knows. */
  voter(): PeerId | undefined
  /** False in a room that works without a witness. */
  isNeeded(): boolean
  /** The application joins again, after this device has left or was removed. */
  isReturning(): boolean
  onRemoved(): void
  onSealed(): void
  onChange(): void
  onAnswer(from: WitnessConnection, answer: Answer): void
}

export class WitnessConnection {
  state: ConnectionState = { type: 'unknown' }
  url: string | undefined
  /** The answer to the last `seal` or `dismiss` on this pipe. */
  revocation: Answer<'revocation'> | undefined
  /** Counts messages and their fragments. */
  arrivals = 0
  /** By the wall clock. */
  heardMs: number | undefined
  private readonly deps: ConnectionDeps
  private readonly backoff = new Backoff(retryPolicy)
  private signaling: RendezvousSession | undefined
  private offer: WitnessOffer | undefined
  private channel: Channel<Answer, Request> | undefined
  private openedMs = 0
  private voterAtOpening: PeerId | undefined
  /** The retry while it is down, and else the limit for an answer. */
  private cancelTimer: Cancel | undefined

  constructor(deps: ConnectionDeps) {
    this.deps = deps
  }

  get report(): Report | undefined {
    return this.state.type === 'open' ? this.state.report : undefined
  }

  get isSealed(): boolean {
    return this.state.type === 'sealed' || this.revocation?.sealedBy !== undefined
  }

  /**
   * This pipe was opened before the device learned which log votes. So its report may predate that
   * log, and does not prove that the log is missing.
   */
  get precedesVoter(): boolean {
    const voter = this.deps.voter()
    return voter !== undefined && voter !== this.voterAtOpening
  }

  /** Wraps a rendezvous of the mesh, so that this connection shares its socket. */
  beside(way: Rendezvous): Rendezvous {
    const connect: Rendezvous['connect'] = (room, self, events) => {
      this.signaling = way.connect(room, self, {
        ...events,
        onWitness: (url, offer) => {
          this.url = url
          this.offer = offer
          this.open()
        },
        onState: (state, reason, server) => {
          this.url = server?.url ?? this.url
          this.offer = undefined
          if (state === 'down') this.lose(reason)
          // Nostr relays, and the signalling of an app, never make an offer.
          else if (this.url === undefined || way.isSparing) this.enter({ type: 'none' })
          events.onState(state, reason, server)
        },
      })
      return this.signaling
    }
    return { ...way, connect }
  }

  send(request: Request): void {
    if (this.channel === undefined) return
    if (request.type === 'seal' || request.type === 'dismiss') this.revocation = undefined
    this.channel.send(request)
    if (!unanswered.includes(request.type)) this.awaitAnswer()
  }

  /** Call it while more answers are due. */
  awaitAnswer(): void {
    if (this.channel === undefined) return
    this.cancelTimer ??= this.deps.clock.after(silenceMsMax, () => {
      this.signaling?.probe?.()
      this.lose('it does not answer')
    })
  }

  /** A caller needs the witness, so the socket does not wait for its backoff. */
  hurry(): void {
    if (this.state.type === 'down' && this.offer === undefined) this.signaling?.probe?.()
  }

  /** Replaces the pipe. */
  open(): void {
    const { deps, offer, state } = this
    if (deps.isCut())
      return this.enter({ type: 'down', problem: new HarmonyError('NO_QUORUM', 'this peer is cut off') })
    if (offer === undefined) return this.enter({ type: 'none' })
    this.enter({ type: 'opening', problem: 'problem' in state ? state.problem : undefined })
    const channel: Channel<Answer, Request> = new Channel(offer.open(), answerCodec, requestCodec, {
      onMessage: answer => this.receive(answer),
      onFragment: () => {
        this.hear()
        this.awaitAnswer()
      },
      onClose: reason => this.channel === channel && this.lose(reason),
    })
    this.channel = channel
    this.voterAtOpening = deps.voter()
    this.openedMs = deps.clock.now()
    channel.listen()
    this.send(helloOf(deps.keys().access, offer.challenge, deps.self))
  }

  /** Call it when `isCut` has changed, or a refusal may be out of date. */
  reconsider(): void {
    if (this.offer !== undefined) this.open()
  }

  close(): void {
    this.offer = undefined
    this.enter({ type: 'none' })
  }

  private lose(reason: string, code: HarmonyError['code'] = 'NO_QUORUM'): void {
    const { clock } = this.deps
    if (this.state.type === 'open' && clock.now() - this.openedMs > retryPolicy.maxMs) this.backoff.reset()
    this.enter({ type: 'down', problem: new HarmonyError(code, reason) })
    if (this.offer !== undefined) this.retryLater()
  }

  private retryLater(): void {
    const { clock, isNeeded } = this.deps
    this.cancelTimer = clock.after(this.backoff.nextMs(), () => (isNeeded() ? this.open() : this.retryLater()))
  }

  private enter(state: ConnectionState): void {
    const { channel } = this
    this.channel = undefined
    this.revocation = undefined
    channel?.close('the device has closed the pipe')
    this.cancelTimer?.()
    this.cancelTimer = undefined
    this.state = state
    this.deps.onChange()
  }

  private hear(): void {
    this.arrivals++
    this.heardMs = this.deps.clock.wall()
    this.cancelTimer?.()
    this.cancelTimer = undefined
  }

  private receive(answer: Answer): void {
    this.hear()
    if (answer.type === 'ping') return this.send({ type: 'pong', isLeading: this.deps.isLeading() })
    if (answer.type === 'refused') this.onRefused(answer)
    if (answer.type === 'revocation') this.revocation = answer
    if (answer.type === 'revocation' && this.isSealed) this.deps.onSealed()
    if (answer.type === 'state') this.updateReport(answer)
    this.deps.onAnswer(this, answer)
  }

  private onRefused({ code, message }: Answer<'refused'>): void {
    const { deps } = this
    if (message === movedMessage) {
      if (this.state.type === 'sealed') return
      this.state = { type: 'sealed' }
      return deps.onSealed()
    }
    if (message === removedMessage) {
      if (deps.isReturning()) return this.send({ type: 'dismiss', device: deps.self, isRemoved: false })
      deps.onRemoved()
    }
    this.lose(message, code)
  }

  private updateReport(state: Answer<'state'>): void {
    const { report = { state, manifest: undefined, encryptedManifest: undefined } } = this
    const { log } = state
    const manifest = state.manifest ? decryptManifest(this.deps.keys(), state.manifest) : report.manifest
    const fits =
      manifest instanceof HarmonyError ||
      (manifest?.snapshot === log?.snapshot &&
        manifest?.log === log?.id &&
        manifest?.position.index === log?.base.index)
    report.state = state
    report.manifest = log && (fits ? manifest : notAuthentic('a snapshot'))
    report.encryptedManifest = state.manifest ?? report.encryptedManifest
    this.state = { type: 'open', report }
  }
}
