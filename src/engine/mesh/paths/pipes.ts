/**
 * Opens and accepts the *pipes* of a mesh: connections to another peer through a signalling server.
 * A Noise handshake (`noise.ts`) encrypts each against that server. A pipe either starts a link, or
 * resumes one that has lost its pipe:
 *
 *   opener     u8 purpose (1 start, 2 resume) | first Noise message
 *   acceptor   second Noise message
 *   prologue   'harmonydb pipe v1' | u8 purpose | id of the opener | id of the acceptor, as text
 *
 *                      start                                   resume
 *   pre-shared key     `Rendezvous.key`, or 32 zeros           the link's key
 *   opener's payload   its `hello`, which saves a round trip   none
 *   acceptor's payload the link's key: 32 random bytes         none
 *
 * The hash of the first handshake is the link's binding (END3), which the proofs of the room's
 * handshake cover. So that handshake fails if the server has made a Noise session with each side,
 * even where the pre-shared key is all zeros. It is zeros with a pass phrase, because the server
 * could otherwise test guesses on the first message.
 */
import { concatBytes } from '../../../base/bytes.ts'
import type { PeerId } from '../../../base/ids.ts'
import { randomBytes } from '../../../base/random.ts'
import { encodeText } from '../../../base/text.ts'
import type { Cancel, Connection, ConnectionEvents, Pipe, Platform } from '../../../platform.ts'
import type { Trials } from '../trials.ts'
import { MovingEndpoint, type MovingOptions, type PipeEvents } from './moving-endpoint.ts'
import { type Invitation, initiate, noiseKeyBytes, respond } from './noise.ts'
import { SecurePipe } from './secure-pipe.ts'

const purposes = { start: 1, resume: 2 } as const
const label = encodeText('harmonydb pipe v1')
const noKey = new Uint8Array(noiseKeyBytes)
const nothing = new Uint8Array(0)
/** How long the other end may take for its message of the handshake. */
const greetingMsMax = 10_000
const badGreeting = 'the handshake of the pipe failed'

/** A new pipe, and the key of the rendezvous through which it leads. */
export interface KeyedPipe {
  readonly pipe: Pipe
  readonly key: Uint8Array | undefined
}

/** Makes the link's endpoint at the side that has accepted a pipe. */
export type Acceptance = (trials: Trials, events: ConnectionEvents) => Connection

export interface PipesOptions {
  readonly self: PeerId
  readonly platform: Pick<Platform, 'clock' | 'random' | 'transport'>
  /** Undefined if no server offers a pipe to this peer now. */
  open(peer: PeerId): Pipe | undefined
  onSilent(): void
  onMoved(peer: PeerId): void
}

export class Pipes {
  private readonly options: PipesOptions
  private readonly links = new Set<{ peer: PeerId; key: Uint8Array; endpoint: MovingEndpoint }>()
  /** Closes the pipes whose handshake is under way. */
  private readonly unfinished = new Set<Cancel>()

  constructor(options: PipesOptions) {
    this.options = options
  }

  /** Starts a link. @param hello The first message of its consensus lane, if it may come twice. */
  dial(peer: PeerId, via: KeyedPipe, hello: Uint8Array | undefined, trials: Trials, events: ConnectionEvents) {
    let endpoint: MovingEndpoint | undefined
    const cancel = this.greet(peer, via, 'start', hello ?? nothing, events.onFailed, (pipe, binding, key) => {
      endpoint = this.makeEndpoint({ peer, initiator: true, trials, binding, pipe, greeting: undefined }, key)
      events.onOpen(endpoint)
    })
    return connection(() => (endpoint === undefined ? cancel() : endpoint.close('closed by this side')))
  }

  /**
   * Takes a pipe that another peer has opened.
   * @param onStart The pipe starts a link. It is closed unless this calls `accept`.
   */
  accept(peer: PeerId, { pipe: given, key = noKey }: KeyedPipe, onStart: (accept: Acceptance) => void): void {
    const pipe = new SecurePipe(given)
    const read = (bytes: Uint8Array, psk: Uint8Array): Invitation | undefined =>
      respond({ prologue: prologueOf(bytes[0]!, peer, this.options.self), psk }, bytes.subarray(1))
    const onGreeting = (bytes: Uint8Array): void => {
      if (bytes[0] === purposes.resume) return this.resume(peer, pipe, psk => read(bytes, psk))
      const invitation = bytes[0] === purposes.start ? read(bytes, key) : undefined
      if (invitation === undefined) return pipe.close(badGreeting)
      let isAccepted = false
      onStart((trials, events) => {
        isAccepted = true
        return this.start(peer, pipe, invitation, trials, events)
      })
      if (!isAccepted) pipe.close('the other peer does not take this link now')
    }
    this.awaitGreeting(pipe, onGreeting, () => {})
  }

  /** The peer has announced itself, so a link that has lost its pipe may get another. */
  onHeard(peer: PeerId): void {
    for (const link of [...this.links]) if (link.peer === peer) link.endpoint.ensurePipe()
  }

  close(): void {
    for (const cancel of [...this.unfinished]) cancel()
  }

  private start(peer: PeerId, pipe: SecurePipe, invitation: Invitation, trials: Trials, events: ConnectionEvents) {
    const key = this.secret()
    const binding = this.answer(pipe, invitation, key)
    if (binding === undefined) {
      events.onFailed(badGreeting)
      return connection(() => {})
    }
    const greeting = invitation.payload.length > 0 ? invitation.payload : undefined
    const endpoint = this.makeEndpoint({ peer, initiator: false, trials, binding, pipe, greeting }, key)
    events.onOpen(endpoint)
    return connection(() => endpoint.close('closed by this side'))
  }

  private resume(peer: PeerId, pipe: SecurePipe, read: (psk: Uint8Array) => Invitation | undefined): void {
    for (const { peer: other, key, endpoint } of this.links) {
      const invitation = other === peer && endpoint.takesPipe ? read(key) : undefined
      if (invitation === undefined) continue
      if (this.answer(pipe, invitation, nothing) !== undefined) endpoint.addPipe(pipe)
      return
    }
    pipe.close('the other peer has closed this link')
  }

  /** Returns the hash of the handshake; undefined if the pipe was closed instead. */
  private answer(pipe: SecurePipe, invitation: Invitation, payload: Uint8Array): Uint8Array | undefined {
    const answer = invitation.answer(this.secret(), payload)
    if (answer === undefined) return void pipe.close(badGreeting)
    pipe.greet(answer.message)
    pipe.secure(answer.session)
    return answer.session.hash
  }

  /** The opener's part of the handshake. */
  private greet(
    peer: PeerId,
    { pipe: given, key: psk = noKey }: KeyedPipe,
    purpose: keyof typeof purposes,
    payload: Uint8Array,
    onFailed: (reason: string) => void,
    onOpen: (pipe: SecurePipe, hash: Uint8Array, payload: Uint8Array) => void,
  ): Cancel {
    const pipe = new SecurePipe(given)
    const prologue = prologueOf(purposes[purpose], this.options.self, peer)
    const initiation = initiate({ prologue, psk }, this.secret(), payload)
    pipe.greet(concatBytes(Uint8Array.of(purposes[purpose]), initiation.message))
    const onGreeting = (bytes: Uint8Array): void => {
      const answer = initiation.finish(bytes)
      if (answer?.payload.length !== (purpose === 'start' ? noiseKeyBytes : 0)) {
        pipe.close(badGreeting)
        return onFailed(badGreeting)
      }
      pipe.secure(answer.session)
      onOpen(pipe, answer.session.hash, answer.payload)
    }
    return this.awaitGreeting(pipe, onGreeting, onFailed)
  }

  private awaitGreeting(pipe: SecurePipe, onMessage: (bytes: Uint8Array) => void, onFailed: (reason: string) => void) {
    const finish = (): void => {
      stopTimer()
      this.unfinished.delete(cancel)
    }
    const cancel = (): void => {
      finish()
      pipe.close('given up')
    }
    const stopTimer = this.options.platform.clock.after(greetingMsMax, () => {
      cancel()
      onFailed('timed out')
    })
    this.unfinished.add(cancel)
    pipe.awaitGreeting({
      onMessage: bytes => {
        finish()
        onMessage(bytes)
      },
      onClose: reason => {
        finish()
        onFailed(reason)
      },
    })
    return cancel
  }

  private makeEndpoint(
    own: Pick<MovingOptions, 'peer' | 'initiator' | 'trials' | 'binding' | 'pipe' | 'greeting'>,
    key: Uint8Array,
  ): MovingEndpoint {
    const { peer } = own
    const { platform, open, onSilent, onMoved } = this.options
    const endpoint = new MovingEndpoint({
      ...own,
      clock: platform.clock,
      transport: platform.transport,
      reopen: ({ onOpen, onFailed }: PipeEvents) => {
        const pipe = open(peer)
        return pipe && this.greet(peer, { pipe, key }, 'resume', nothing, onFailed, onOpen)
      },
      onSilent,
      onMoved: () => onMoved(peer),
      onClosed: () => this.links.delete(link),
    })
    const link = { peer, key, endpoint }
    this.links.add(link)
    return endpoint
  }

  private secret(): Uint8Array {
    return randomBytes(this.options.platform.random, noiseKeyBytes)
  }
}

const prologueOf = (purpose: number, opener: PeerId, acceptor: PeerId): Uint8Array =>
  concatBytes(label, Uint8Array.of(purpose), encodeText(opener + acceptor))

/** A pipe needs no introductions. */
const connection = (close: () => void): Connection => ({ introduce() {}, close })
