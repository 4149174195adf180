/**
 * A guest's connection to a host. It is made again whenever it breaks, and requests that were not
 * answered are then repeated: they only read. States and watches belong to one connection, which
 * `epoch` counts.
 *
 *   state      known by        until
 *   waiting    no `socket`     the pause has ended
 *   greeting   `socket`        the welcome
 *   checking   `shake.host`    the host's history is compared with what this device has
 *   up         `host`          the connection ends
 */

import { concatBytes } from '../../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { hexEncode } from '../../base/hex.ts'
import { randomBytes } from '../../base/random.ts'
import type { HostedOptions } from '../../database/api/types.ts'
import { limitOf } from '../../drafts/refusal.ts'
import {
  commonVersion,
  decodeHostHello,
  encodeGuestHello,
  guestNonceBytes,
  guestTranscript,
  hostedVersions,
  isHostProof,
  ownVersions,
  proveGuest,
} from '../../mesh/guest-handshake.ts'
import type { Identity } from '../../mesh/types.ts'
import { type Cancel, type Clock, offlineReason, type Random } from '../../platform.ts'
import { type Answer, decodeHostMessage, type HostMessage, type Welcome, wrongAnswer } from '../wire/answers.ts'
import { encodeRequest, type GuestRequest, helloType, proofType, versionFor, wishingProofType } from '../wire/door.ts'
import type { GuestAddress } from '../wire/guest-address.ts'
import { historyIn } from '../wire/history-mark.ts'
import { type Wishes, withWishes } from '../wire/wishes.ts'
import { errorOf, lost, type Outgoing, refusalOf, unknown } from './link-errors.ts'
import { SeenHistory } from './seen-history.ts'
import { Silence } from './silence.ts'
import { tokenOf } from './token.ts'

/** What a WebSocket has in browsers and in Node. */
export interface GuestSocket {
  send(bytes: Uint8Array): void
  close(): void
}

export interface SocketEvents {
  onOpen(): void
  onMessage(bytes: Uint8Array): void
  /** Called once, also if the socket never opened. */
  onClose(): void
}

export interface HostLinkOptions {
  readonly address: GuestAddress
  readonly visitor: Identity
  readonly clock: Pick<Clock, 'now' | 'after'>
  readonly random: Random
  /** For users who have signed in. Called for each connection. */
  readonly token?: HostedOptions['token']
  /** The id of the hosted room that this device has been in. No other room is entered. */
  readonly roomId?: string | undefined
  readonly openSocket: (url: string, events: SocketEvents) => GuestSocket
  /** True only if the device certainly has no network that leads to this address. */
  readonly isOffline?: (url: string) => boolean
  /** The connection is up, has gone, has fallen silent, or is heard again. */
  readonly onChange: () => void
  /** Called before a new connection gets the waiting requests. */
  readonly onUp?: () => void
  /** The host does not admit this guest any more. Called once, until it does. */
  readonly onRefused: (error: HarmonyError) => void
  /** A connection has ended before the host admitted this guest. */
  readonly onAttempt?: () => void
  /** The connection is up once this has resolved. @throws Why it must not be used. */
  readonly check?: (host: Host) => Promise<void> | undefined
}

export interface Host extends Welcome {
  /** The id of the peer. */
  readonly peer: string
  /** The version of the protocol that both speak. */
  readonly protocol: number
}

interface Pending extends Outgoing {
  /** It names a state or a watch of this connection, and cannot be repeated. */
  readonly isBound: boolean
  readonly isWrite: boolean
  /** It does not wait for something to happen, as a watch does. */
  readonly isPrompt: boolean
  /** It has been sent, and may have taken effect without an answer. */
  mayCommit: boolean
  /** It was sent on an earlier connection, too. */
  isRepeated: boolean
  readonly settle: (result: Answer | HarmonyError) => void
}

interface Asking {
  readonly epoch?: number | undefined
  readonly timeoutMs?: number
  readonly isWrite?: boolean
  /** The request means nothing in another one (`history-mark.ts`). */
  readonly history?: string | undefined
  /** Who asks. It must not take effect in the name of another user, who has signed in since. */
  readonly user?: string | undefined
}

const probing = {
  ...{ protocol: 2, history: undefined, user: undefined },
  ...{ isBound: true, isPrompt: true, isWrite: false, mayCommit: false, isRepeated: false },
}

const connectMs = 10_000
const pingMs = 20_000
const silentMsMax = 45_000
const delayFirstMs = 250
const delayMsTurnedAway = 4 * delayFirstMs
const delayMsMax = 10_000

export class HostLink {
  /** Counts connections that were up. */
  epoch = 0
  /** Undefined while there is no connection. */
  host: Host | undefined
  /** The host of the last established connection. */
  last: Host | undefined
  /** The version of the database when this run was admitted for the first time. */
  startVersion: number | undefined
  /** Why the last attempt has failed, if there was an answer. */
  problem: HarmonyError | undefined
  /** The last FORBIDDEN since the last admission. */
  refusal: HarmonyError | undefined
  readonly seen = new SeenHistory(request => this.probe(request))
  private readonly options: HostLinkOptions
  private readonly silence: Silence
  private run: string
  private readonly pending = new Map<number, Pending>()
  private readonly waiting = new Set<(error?: HarmonyError) => void>()
  private socket: GuestSocket | undefined
  private shake: { readonly hello: Uint8Array; answer?: Pick<Host, 'peer' | 'protocol'>; host?: Host } | undefined
  private nextNumber = 1
  private delayMs = delayFirstMs
  private heardMs = 0
  private cancelTimer: Cancel = () => {}
  private ended: HarmonyError | undefined

  constructor(options: HostLinkOptions) {
    this.options = options
    this.run = newRun(options.random)
    this.silence = new Silence(options.clock, {
      unansweredBytes: () => this.unansweredBytes(),
      ping: () => this.ping(),
      onChange: options.onChange,
    })
    this.connect()
  }

  /** There is a connection, but its host does not answer. */
  get isSilent(): boolean {
    return this.silence.isSilent
  }

  private unansweredBytes(): number {
    let sum = 0
    for (const { isPrompt, bytes } of this.pending.values()) if (isPrompt) sum += bytes.length
    return sum
  }

  /** Undefined until a host of many rooms has admitted this guest. */
  get roomId(): string | undefined {
    return this.last?.about?.roomId ?? this.options.roomId
  }

  /** The last answer of a host was that it does not have this room. */
  get isRoomGone(): boolean {
    return this.problem?.code === 'ABSENT'
  }

  /** For a device that opens without a connection: takes this admission for the last one. */
  presume(earlier: Host): void {
    this.last = earlier
  }

  /** Ends the pause before the next attempt. */
  retry(): void {
    if (this.socket !== undefined || this.ended !== undefined) return
    this.cancelTimer()
    this.delayMs = delayFirstMs
    this.connect()
  }

  private get versions(): typeof ownVersions {
    return this.options.address.key === undefined ? hostedVersions : ownVersions
  }

  private wishes(): Wishes {
    return { create: this.options.address.create, roomId: this.roomId, ancestry: true }
  }

  /** The lineage of the host's data, as of the last established connection. */
  get history(): string {
    return this.seen.lineageOf(historyIn(this.last?.rights ?? 0))
  }

  /**
   * Begins a new run. Hosts remember the last writes of a few tabs of a visitor, and refuse the
   * others, whose writes could be repeated ones.
   */
  private renew(): void {
    this.run = newRun(this.options.random)
    this.startVersion = undefined
    this.reconnect()
  }

  /** Ends the connection. The next one is checked anew. */
  reconnect(): void {
    const { socket } = this
    this.lose()
    socket?.close()
  }

  /**
   * Resolves when the host has admitted this guest. Rejects if it does not, or cannot be reached.
   */
  ready(timeoutMs: number): Promise<void> {
    if (this.ended !== undefined) return Promise.reject(this.ended)
    if (this.host !== undefined) return Promise.resolve()
    if (this.problem?.code === 'ROOM_CONFLICT') return Promise.reject(this.problem)
    return new Promise((resolve, reject) => {
      const settle = (error?: HarmonyError): void => {
        cancel()
        this.waiting.delete(settle)
        if (error === undefined) resolve()
        else reject(error)
      }
      const cancel = this.options.clock.after(timeoutMs, () => settle(this.late(timeoutMs)))
      this.waiting.add(settle)
    })
  }

  /**
   * Sends the request, or keeps it for the next connection. Rejects with TIMEOUT, TOO_LARGE,
   * CLOSED, and the errors of the host.
   * @param epoch For a request that names a state or a watch: the connection that it belongs to.
   * @param timeoutMs Undefined: waits as long as the connection lasts.
   */
  ask<T extends Answer['type']>(
    type: T,
    request: (number: number) => GuestRequest,
    { epoch, timeoutMs, isWrite = false, history, user }: Asking,
  ): Promise<Answer & { readonly type: T }> {
    if (this.ended !== undefined) return Promise.reject(this.ended)
    if (this.host === undefined && this.problem?.retryable === false) return Promise.reject(this.problem)
    const isBound = epoch !== undefined
    if (isBound && (this.host === undefined || epoch !== this.epoch)) return Promise.reject(lost())
    const number = this.nextNumber++
    const asked = request(number)
    const sent = { bytes: encodeRequest(asked), protocol: versionFor(asked), history, user }
    const refusal = refusalOf(sent, this)
    if (refusal !== undefined) return Promise.reject(refusal)
    return new Promise((resolve, reject) => {
      let cancel: Cancel = () => {}
      const settle = (result: Answer | HarmonyError): void => {
        cancel()
        this.pending.delete(number)
        if (result instanceof HarmonyError) reject(result)
        else if (result.type === 'error') {
          // The host has not looked at it, so it does not know what became of it the first time.
          if (pending.isRepeated && result.retryable) reject(unknown(result.message))
          else reject(errorOf(result))
          if (isWrite && result.code === 'COMMIT_UNKNOWN') this.renew()
        } else if (result.type === type) resolve(result as Answer & { readonly type: T })
        else reject(wrongAnswer())
      }
      if (timeoutMs !== undefined)
        cancel = this.options.clock.after(timeoutMs, () =>
          settle(pending.mayCommit ? unknown(`no answer within ${timeoutMs} ms`) : this.late(timeoutMs)),
        )
      const mayCommit = isWrite && this.host !== undefined
      const isPrompt = timeoutMs !== undefined || type === 'pong'
      const pending: Pending = { ...sent, isBound, settle, mayCommit, isRepeated: false, isWrite, isPrompt }
      this.pending.set(number, pending)
      if (this.host === undefined) return
      if (isPrompt) this.silence.expect()
      this.socket?.send(sent.bytes)
    })
  }

  private probe(request: (number: number) => GuestRequest): Promise<Answer> {
    return new Promise((resolve, reject) => {
      if (this.socket === undefined || this.shake?.host === undefined) return reject(lost())
      const number = this.nextNumber++
      const bytes = encodeRequest(request(number))
      const settle = (result: Answer | HarmonyError): void => {
        this.pending.delete(number)
        if (result instanceof HarmonyError) reject(result)
        else if (result.type === 'error') reject(errorOf(result))
        else resolve(result)
      }
      this.pending.set(number, { ...probing, bytes, settle })
      this.socket.send(bytes)
    })
  }

  /** Sends a request without an answer, if its connection is still there. */
  tell(request: GuestRequest, epoch: number): void {
    if (this.host !== undefined && epoch === this.epoch) this.socket?.send(encodeRequest(request))
  }

  close(): void {
    if (this.ended !== undefined) return
    this.tell({ type: 'bye' }, this.epoch)
    this.ended = new HarmonyError('CLOSED', 'this database was closed; open it again')
    this.cancelTimer()
    this.silence.reset()
    this.host = undefined
    this.socket?.close()
    this.socket = undefined
    for (const { settle, mayCommit } of [...this.pending.values()])
      settle(mayCommit ? new HarmonyError('CLOSED', this.ended.message, { maybeCommitted: true }) : this.ended)
    for (const settle of [...this.waiting]) settle(this.ended)
  }

  private connect(): void {
    const { address, openSocket, clock } = this.options
    // A former connection can still deliver answers, whose watches and states mean others now.
    const isCurrent = (): boolean => this.socket === socket
    const end = (): void => {
      if (isCurrent()) this.lose()
    }
    const socket = openSocket(address.url, {
      onOpen: () => {
        if (isCurrent()) this.greet()
      },
      onMessage: bytes => {
        if (!isCurrent()) return
        this.heardMs = clock.now()
        const message = decodeHostMessage(bytes)
        if (message === undefined || !this.onMessage(message)) {
          socket.close()
          end()
        } else if (isCurrent() && this.host !== undefined) this.silence.heard(this.isAnswerDue())
      },
      onClose: end,
    })
    this.socket = socket
    this.cancelTimer = clock.after(connectMs, () => {
      socket.close()
      end()
    })
  }

  private isAnswerDue(): boolean {
    for (const { isPrompt } of this.pending.values()) if (isPrompt) return true
    return false
  }

  private greet(): void {
    const { random, visitor } = this.options
    const nonce = randomBytes(random, guestNonceBytes)
    const hello = encodeGuestHello({ ...this.versions, publicKey: visitor.publicKey, nonce, run: this.run })
    this.shake = { hello }
    this.seen.ancestry = undefined
    this.socket?.send(concatBytes(Uint8Array.of(helloType), hello))
  }

  /** Returns false for a message that does not belong here. */
  private onMessage(message: HostMessage): boolean {
    switch (message.type) {
      case 'refused':
        this.fail(new HarmonyError(message.code, message.message))
        return false
      case 'hello':
        return this.onHello(message.hello, message.proof)
      case 'welcome':
        return this.onWelcome(message)
      case 'ancestry':
        this.seen.ancestry = message.ancestry
        return this.shake?.answer !== undefined
      case 'answer': {
        if (this.shake?.host === undefined) return false
        const pending = this.pending.get(message.number)
        if (pending === undefined) this.giveBack(message.answer)
        else pending.settle(message.answer)
        return true
      }
    }
  }

  /** Its caller waits no longer, but the host counts what it has opened. */
  private giveBack(answer: Answer): void {
    if (answer.type === 'watching') this.tell({ type: 'unwatch', watch: answer.watch }, this.epoch)
    if (answer.type === 'state') this.tell({ type: 'release', state: answer.state }, this.epoch)
  }

  /** U1: without the host's proof, this guest says nothing more. */
  private onHello(hello: Uint8Array, proof: Uint8Array): boolean {
    const { shake, socket } = this
    const { address, visitor } = this.options
    const decoded = decodeHostHello(hello)
    if (shake === undefined || shake.answer !== undefined || decoded === undefined) return false
    const protocol = commonVersion(decoded, this.versions)
    if (protocol === undefined) {
      this.fail(new HarmonyError('VERSION_MISMATCH', 'the host speaks another version; reload the page'))
      return false
    }
    const transcript = guestTranscript(shake.hello, hello)
    if (address.key !== undefined && !isHostProof(proof, transcript, address.key)) {
      this.fail(
        new HarmonyError(
          'UNAUTHORIZED',
          `${address.url} does not belong to the room of this guest key; if its secret was changed, use the new address`,
        ),
      )
      return false
    }
    shake.answer = { peer: decoded.peer, protocol }
    const prove = (bytes: Uint8Array): void => {
      if (this.shake !== shake) return
      const hasWishes = protocol >= 2
      const proof = proveGuest(visitor, transcript, hasWishes ? withWishes(this.wishes(), bytes) : bytes)
      socket?.send(concatBytes(Uint8Array.of(hasWishes ? wishingProofType : proofType), proof))
    }
    const { token } = this.options
    if (!token) prove(new Uint8Array(0))
    else {
      tokenOf(token).then(prove, (error: HarmonyError) => {
        // A later connection may be up by now.
        if (this.shake !== shake) return
        this.fail(error)
        socket?.close()
      })
    }
    return true
  }

  private onWelcome({ id, claims, version, rules, rights, messageBytes, about }: Welcome): boolean {
    const { shake, socket } = this
    if (shake?.answer === undefined || shake.host !== undefined) return false
    const { answer } = shake
    const host = {
      id,
      claims,
      version,
      rules,
      rights,
      messageBytes,
      about,
      ...answer,
      peer: about?.peer ?? answer.peer,
    }
    shake.host = host
    this.check(host).then(
      isForked => this.socket === socket && this.goUp(host, isForked),
      cause => {
        if (this.socket !== socket) return
        this.fail(isHarmonyError(cause) ? cause : new HarmonyError('CORRUPT', `${cause}`, { cause }))
        if (this.socket === socket) this.reconnect()
      },
    )
    return true
  }

  /** Returns whether the host lacks what this tab has seen under the same name of a history. */
  private async check(host: Host): Promise<boolean> {
    const isNamedAlike = this.last !== undefined && historyIn(this.last.rights) === historyIn(host.rights)
    const isForked = isNamedAlike && (await this.seen.isLost(host.version))
    await this.options.check?.(host)
    return isForked
  }

  private goUp(host: Host, isForked: boolean): void {
    // This attempt began before `presume`. The next one names the room, and is refused.
    // A host of 0.2 names no id, and has proved its room by the guest key.
    if (this.roomId !== undefined && (host.about?.roomId ?? this.roomId) !== this.roomId) return this.reconnect()
    this.cancelTimer()
    this.epoch++
    const { history } = this
    this.host = host
    this.last = host
    if (isForked) this.seen.fork()
    if (this.history !== history) {
      this.seen.forget()
      this.startVersion = undefined
    }
    this.startVersion ??= host.version
    this.delayMs = delayFirstMs
    this.problem = undefined
    this.refusal = undefined
    this.pingLater()
    this.options.onUp?.()
    for (const pending of [...this.pending.values()]) {
      const refusal = refusalOf(pending, this)
      if (refusal !== undefined) {
        pending.settle(pending.mayCommit ? unknown(refusal.message) : refusal)
        continue
      }
      pending.isRepeated = pending.mayCommit
      pending.mayCommit = pending.isWrite
      this.socket?.send(pending.bytes)
    }
    for (const settle of [...this.waiting]) settle()
    this.options.onChange()
  }

  /** A later attempt may succeed, but callers are told at once. */
  fail(error: HarmonyError): void {
    const isNew = this.problem?.message !== error.message
    this.problem = error
    if (error.code === 'FORBIDDEN') this.refusal = error
    if (error.retryable && !this.isTurnedAway(error)) return
    if (isNew && this.last !== undefined) this.options.onRefused(error)
    for (const settle of [...this.waiting]) settle(error)
    for (const { settle, mayCommit } of [...this.pending.values()])
      settle(mayCommit ? new HarmonyError(error.code, error.message, { maybeCommitted: true }) : error)
  }

  /**
   * A full host stays so for a while. After a few attempts, `open` leaves the waiting to the app.
   */
  private isTurnedAway(error: HarmonyError): boolean {
    const isOpening = this.options.address.key === undefined && this.last === undefined
    return (
      isOpening &&
      this.delayMs >= delayMsTurnedAway &&
      ['links', 'linksPerAddress', 'awakeMax'].includes(limitOf(error) ?? '')
    )
  }

  private lose(): void {
    const wasUp = this.host !== undefined
    this.cancelTimer()
    this.silence.reset()
    this.socket = undefined
    this.host = undefined
    this.shake = undefined
    if (this.ended !== undefined) return
    for (const { isBound, settle } of [...this.pending.values()]) if (isBound) settle(lost())
    // Spread out, because all guests of a host lose it at the same time.
    const jitter = randomBytes(this.options.random, 1)
    const delayMs = this.delayMs * (0.5 + jitter[0]! / 256)
    this.delayMs = Math.min(delayMsMax, this.delayMs * 2)
    this.cancelTimer = this.options.clock.after(delayMs, () => this.connect())
    if (wasUp) this.options.onChange()
    else this.options.onAttempt?.()
  }

  private pingLater(): void {
    const { clock } = this.options
    this.cancelTimer = clock.after(pingMs, () => {
      if (clock.now() - this.heardMs > silentMsMax) return this.reconnect()
      this.ping()
      this.pingLater()
    })
  }

  private ping(): void {
    this.ask('pong', number => ({ type: 'ping', number }), { epoch: this.epoch }).catch(() => {})
  }

  private late(timeoutMs: number): HarmonyError {
    const { url, key } = this.options.address
    const server = key === undefined ? 'a host' : '`harmonydb serve --rules`'
    const why =
      (this.options.isOffline?.(url) ? offlineReason : this.problem?.message) ??
      (this.host === undefined ? `there is no connection to ${url}; does ${server} run there?` : 'retry')
    return new HarmonyError('TIMEOUT', `no answer within ${timeoutMs} ms: ${why}`)
  }
}

const newRun = (random: Random): string => hexEncode(randomBytes(random, 16))
