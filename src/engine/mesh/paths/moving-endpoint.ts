/**
 * A connection that survives a change of its transport. A link starts through a signalling server,
 * which works at once, and moves to WebRTC or TCP when those open. Each such connection is a
 * *path*. To the link they are one endpoint, which sends each lane over the best path that works:
 *
 *   consensus   shortcut (TCP), direct (WebRTC), pipe (through the server)
 *   bulk        pipe if the server is one of the two ends, direct, any other pipe
 *
 * The messages of a lane are numbered, and kept until the receiver acknowledges them. If 0 to 4
 * were sent over the pipe and 0 to 2 are acknowledged, a move sends "from 3" and then 3, 4, 5… on
 * the new path. A receiver that already has 3 drops the copy.
 *
 * The endpoint is `proving` until the link's handshake has succeeded (`trust`), then `trusted`, and
 * at last `closed`.
 *
 * MOVE1  A lane that changes its path announces the number with which it continues there, and
 *       resends all that is not acknowledged. The receiver drops duplicates. So a change needs no
 *       agreement, and loses, repeats and reorders nothing, whether the former path works or not.
 * MOVE2  A new path is used once it has answered. A silent one is left once another has answered,
 *       and the other side is told to leave it, too.
 * MOVE3  Before `trust` the first pipe is the only path. Later paths are authenticated by secrets
 *       that have travelled over it.
 * MOVE4  A lost pipe is opened again at once, and whenever the peer announces itself. The endpoint
 *       closes when it has no path and none is about to open.
 * MOVE5  Acknowledgements are cumulative and rare (`backlog.ts`). An idle endpoint sends nothing.
 * MOVE6  An idle link to a server closes its direct path, and opens one when there is work. The
 *       WebSocket stays open anyway, and WebRTC's own checks would keep a phone's radio awake.
 */
import { assert } from '../../../base/assert.ts'
import { Budget } from '../../../base/budget.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { Cancel, Clock, Endpoint, EndpointEvents, Lane, LinkMedium, Transport } from '../../../platform.ts'
import type { Trials } from '../trials.ts'
import { ackWeight, Backlog, messageWeight } from './backlog.ts'
import { DirectAttempts } from './direct-attempts.ts'
import { type Carrier, Path, type PathDeps, type PathKind } from './path.ts'
import type { SecurePipe } from './secure-pipe.ts'
import {
  type Counts,
  decodePathMessage,
  encodePathMessage,
  linkMessageBytesMax,
  marker,
  type StatusKind,
} from './wire.ts'

const lanes: readonly Lane[] = ['consensus', 'bulk']
const lowWaterBytes = 65_536
/** A path holds this much of a lane. The rest waits here, where it can take another path. */
const pathBytesMax = 4 * lowWaterBytes
const bufferedBytesMax = 16 * 1024 * 1024
/**
 * On a narrow connection the sender of much data needs signs of life before `ackWeight` has
 * arrived.
 */
const keepAliveMs = 150
const keepAliveBytes = 4096
/** The least silence after which a path is left. */
const silenceMsMin = 1000
/**
 * How long a silent path is kept after another has answered. A peer that was only busy answers on
 * both, in any order.
 */
const graceMs = 100
const earlyNegotiationsMax = 64
/** Bounded, because a replayed handshake message opens a pipe that never answers. */
const pipesMax = 4
const reopeningsBurstMax = 16
const reopeningsPerSecondMax = 2

export interface PipeEvents {
  onOpen(pipe: SecurePipe): void
  onFailed(reason: string): void
}

export interface MovingOptions {
  readonly peer: PeerId
  readonly initiator: boolean
  readonly clock: Clock
  readonly transport: Transport
  readonly trials: Trials
  readonly binding: Uint8Array
  readonly pipe: SecurePipe
  /** A message of the consensus lane that has come with the handshake of the pipe. */
  readonly greeting: Uint8Array | undefined
  /** Opens another pipe for this link. Undefined: no server offers one now. */
  reopen(events: PipeEvents): Cancel | undefined
  /** A path has gone silent, perhaps because this device has another address now. */
  onSilent(): void
  /** `medium` has changed. */
  onMoved(): void
  onClosed(): void
}

interface Sending {
  readonly backlog: Backlog
  path: Path | undefined
  /** The path has been told the number of the next message. */
  isAnnounced: boolean
  isDrainOwed: boolean
}

const sending = (): Sending => ({ backlog: new Backlog(), path: undefined, isAnnounced: false, isDrainOwed: false })

export class MovingEndpoint implements Endpoint, PathDeps {
  readonly binding: Uint8Array
  readonly messageBytesMax = linkMessageBytesMax
  readonly clock: Clock
  readonly received: Record<Lane, number> = { consensus: 0, bulk: 0 }
  medium: LinkMedium | 'undecided' = 'undecided'
  private readonly options: MovingOptions
  private readonly sending: Readonly<Record<Lane, Sending>> = { consensus: sending(), bulk: sending() }
  private readonly direct: DirectAttempts
  private readonly reopenings: Budget
  /** The oldest first. */
  private paths: readonly Path[]
  private state: 'proving' | 'trusted' | 'closed' = 'proving'
  private closeReason = ''
  private events: EndpointEvents | undefined
  /**
   * Held until `trust`, because the other side may finish the handshake first, and send at once.
   */
  private earlyNegotiations: Uint8Array[] = []
  private reopening: Cancel | undefined
  private leaving: Cancel | undefined
  /** Received since the last acknowledgement. */
  private owedBytes = 0
  private owedMessages = 0

  constructor(options: MovingOptions) {
    const { peer, initiator, clock, transport, trials, pipe } = options
    this.options = options
    this.binding = options.binding
    this.clock = clock
    this.reopenings = new Budget(reopeningsBurstMax, reopeningsPerSecondMax, clock.now())
    this.paths = [new Path('pipe', pipe.medium, pipe, this)]
    for (const lane of lanes) this.sending[lane].path = this.paths[0]
    this.direct = new DirectAttempts({
      peer,
      initiator,
      clock,
      transport,
      record: trials.direct,
      sendNegotiation: bytes => this.queue('consensus', encodePathMessage({ kind: 'negotiation', bytes })),
      onOpen: endpoint => {
        this.add('direct', mediumOf(endpoint), endpoint)
        endpoint.trust?.(shortcut => this.add('shortcut', mediumOf(shortcut), shortcut))
      },
      onEnded: reason => {
        if (this.medium === 'undecided') this.show(pipe.medium)
        this.remove(({ kind }) => kind !== 'pipe', reason)
        this.recover(reason)
      },
    })
  }

  // The endpoint

  listen(events: EndpointEvents): void {
    assert(this.events === undefined, 'an endpoint has one listener')
    this.events = events
    if (this.state === 'closed') return events.onClose(this.closeReason)
    const first = this.paths[0]!
    // Measures the round trip, by which the path's silence is judged.
    first.ask()
    if (this.options.greeting !== undefined) events.onMessage('consensus', this.options.greeting)
    this.listenTo(first)
  }

  trust(): void {
    if (this.state !== 'proving') return
    this.state = 'trusted'
    this.direct.start()
    for (const message of this.earlyNegotiations.splice(0)) this.onNegotiation(message)
  }

  rest(isResting: boolean): void {
    if (!isResting) this.direct.resume()
    else if (this.paths.some(path => path.medium === 'websocket' && path.state === 'calm')) this.direct.suspend()
  }

  send(lane: Lane, bytes: Uint8Array): void {
    assert(bytes.length > 0 && bytes.length <= linkMessageBytesMax, 'a message has 1 to messageBytesMax bytes')
    this.queue(lane, bytes[0] === marker ? encodePathMessage({ kind: 'data', bytes }) : bytes)
  }

  bufferedBytes(lane: Lane): number {
    const { backlog, path } = this.sending[lane]
    return backlog.unsentBytes + (path?.carrier.bufferedBytes(lane) ?? 0)
  }

  close(reason: string): void {
    if (this.state === 'closed') return
    this.sending.consensus.path?.tell('close')
    this.end(reason)
  }

  // Pipes

  /** Whether it would take a pipe that the other side has opened. */
  get takesPipe(): boolean {
    return this.state === 'trusted' && this.paths.filter(isPipe).length < pipesMax
  }

  addPipe(pipe: SecurePipe): void {
    this.add('pipe', pipe.medium, pipe)
  }

  /** Opens a pipe if there is none (MOVE4). */
  ensurePipe(): void {
    if (this.state !== 'trusted' || this.reopening !== undefined || this.paths.some(isPipe)) return
    if (!this.reopenings.take(this.clock.now())) return
    const record = this.options.trials.pipe
    this.reopening = this.options.reopen({
      onOpen: pipe => {
        this.reopening = undefined
        this.addPipe(pipe)
      },
      onFailed: reason => {
        this.reopening = undefined
        record.fail(reason)
        this.endIfLost(reason)
      },
    })
    if (this.reopening !== undefined) record.begin()
  }

  // Events of the paths

  onSilent(): void {
    this.options.onSilent()
    for (const path of this.paths) path.ask()
    this.ensurePipe()
  }

  onExpired(path: Path): void {
    this.lose(path, 'it has stopped answering')
  }

  // Sending

  private queue(lane: Lane, bytes: Uint8Array): void {
    if (this.state === 'closed') return
    this.sending[lane].backlog.push(bytes)
    if (this.feed(lane) > bufferedBytesMax) this.close('overflow')
  }

  /** Passes messages to the lane's path, as far as it has room. Returns `bufferedBytes`. */
  private feed(lane: Lane): number {
    const own = this.sending[lane]
    const { backlog, path } = own
    let held = path?.carrier.bufferedBytes(lane) ?? 0
    while (path !== undefined && backlog.isReady && held < pathBytesMax) {
      if (!own.isAnnounced) path.carrier.send(lane, encodePathMessage({ kind: 'from', number: backlog.next }))
      own.isAnnounced = true
      path.send(lane, backlog.take())
      held = path.carrier.bufferedBytes(lane)
    }
    const total = held + backlog.unsentBytes
    own.isDrainOwed ||= total > lowWaterBytes
    return total
  }

  private relieve(lane: Lane): void {
    const own = this.sending[lane]
    if (this.state === 'closed' || this.feed(lane) > lowWaterBytes || !own.isDrainOwed) return
    own.isDrainOwed = false
    this.events?.onDrain(lane)
  }

  /** Gives each lane its best path (MOVE1). */
  private choose(): void {
    for (const lane of lanes) {
      let best: Path | undefined
      for (const path of this.paths) {
        if (path.isUsable && rank(path, lane) >= (best === undefined ? 1 : rank(best, lane))) best = path
      }
      const own = this.sending[lane]
      if (best === own.path) continue
      own.path = best
      own.isAnnounced = false
      own.backlog.rewind()
    }
    const { path } = this.sending.consensus
    if (path !== undefined && (this.medium !== 'undecided' || !isPipe(path))) this.show(path.medium)
    for (const lane of lanes) this.relieve(lane)
  }

  private show(medium: LinkMedium): void {
    if (medium === this.medium) return
    this.medium = medium
    this.options.onMoved()
  }

  // Receiving

  private listenTo(path: Path): void {
    path.carrier.listen({
      onMessage: (lane, bytes) => this.receive(path, lane, bytes),
      onDrain: lane => this.relieve(lane),
      onClose: reason => this.lose(path, reason),
    })
  }

  private receive(path: Path, lane: Lane, bytes: Uint8Array): void {
    if (path.state === 'closed') return
    const now = this.clock.now()
    path.onHeard(now)
    if (bytes[0] !== marker) {
      if (this.isNext(path, lane, bytes, now)) this.events!.onMessage(lane, bytes)
      return
    }
    const message = decodePathMessage(bytes)
    if (message === 'skipped') return
    if (message === 'malformed') return this.close('malformed: message of a path')
    if ('received' in message) return this.onStatus(path, message.kind, message.received)
    if ('number' in message) {
      if (message.number > this.received[lane]) return this.close('malformed: a path skips messages')
      path.cursor[lane] = message.number
    } else if (this.isNext(path, lane, bytes, now)) {
      if (message.kind === 'data') this.events!.onMessage(lane, message.bytes)
      else this.onNegotiation(message.bytes)
    }
  }

  /** Counts a numbered message. False if it has arrived before, by another path. */
  private isNext(path: Path, lane: Lane, bytes: Uint8Array, nowMs: number): boolean {
    const number = path.cursor[lane]
    if (number === undefined) {
      this.close('malformed: message without a number')
      return false
    }
    path.cursor[lane] = number + 1
    const isNew = number === this.received[lane]
    if (isNew) this.received[lane]++
    this.owedBytes += bytes.length
    const isMuch = this.owedBytes + ++this.owedMessages * messageWeight >= ackWeight
    if (isMuch || (bytes.length >= keepAliveBytes && nowMs - path.sentMs >= keepAliveMs)) {
      this.owedBytes = 0
      this.owedMessages = 0
      path.tell('ack')
    }
    return isNew && this.state !== 'closed'
  }

  private onNegotiation(bytes: Uint8Array): void {
    if (this.state === 'closed') return
    const isFine =
      this.state === 'proving'
        ? this.earlyNegotiations.push(bytes) <= earlyNegotiationsMax
        : this.direct.onNegotiation(bytes)
    if (!isFine) this.close('malformed: note about a direct path')
  }

  private onStatus(path: Path, kind: StatusKind, received: Counts): void {
    if (kind === 'close') return this.end('closed by the other side')
    for (const lane of lanes) {
      const own = this.sending[lane]
      const result = own.backlog.acknowledge(received[lane])
      if (result === 'never sent') return this.close('malformed: acknowledgement of unsent messages')
      if (result === 'skipped') own.isAnnounced = false
    }
    if (kind === 'ask') {
      // The other side may ask without reading the answers.
      if (path.carrier.bufferedBytes('consensus') > 4 * pathBytesMax) return this.close('overflow')
      path.tell('answer')
    } else if (kind === 'answer') this.onAnswer(path)
    else if (kind === 'left') {
      for (const other of this.paths) if (rank(other, 'consensus') > rank(path, 'consensus')) other.demote()
    }
    this.choose()
  }

  // Paths come and go

  private add(kind: PathKind, medium: LinkMedium, carrier: Carrier): void {
    if (this.state === 'closed') return carrier.close('the link has closed')
    const path = new Path(kind, medium, carrier, this)
    this.paths = [...this.paths, path]
    path.demote()
    this.listenTo(path)
  }

  private onAnswer(path: Path): void {
    const isNewPipe = isPipe(path) && !path.isUsable
    path.onAnswer()
    if (isNewPipe) {
      this.options.trials.pipe.succeed()
      // Both sides may have opened a pipe. Only one side chooses, or each could close the other's.
      if (this.options.initiator) this.remove(other => isPipe(other) && other !== path, 'another pipe replaces it')
    }
    const silent = this.paths.find(({ state }) => state === 'silent')
    if (silent === undefined || this.leaving !== undefined) return
    const delayMs = Math.max(graceMs, silent.waitingSinceMs + silenceMsMin - this.clock.now())
    this.leaving = this.clock.after(delayMs, () => this.leave(path))
  }

  /** Leaves the silent paths for one that has answered (MOVE2). */
  private leave(alive: Path): void {
    this.leaving = undefined
    if (!alive.isUsable || alive.state === 'silent') return
    const silent = this.paths.filter(({ state }) => state === 'silent')
    const now = this.clock.now()
    if (silent.length === 0) return
    // The path has answered in between, and has fallen silent again.
    if (silent.every(({ waitingSinceMs }) => now - waitingSinceMs < silenceMsMin - 1)) return alive.ask()
    const former = this.sending.consensus.path
    for (const path of silent) path.demote()
    this.choose()
    if (former?.isUsable === false) this.sending.consensus.path?.tell('left')
  }

  private lose(path: Path, reason: string): void {
    if (path.state === 'closed') return
    // A killed process closes its TCP connections at once, while WebRTC looks open for long. So the
    // end of a working shortcut also ends the direct path.
    if (path.kind === 'direct' || (path.kind === 'shortcut' && path.isUsable)) return this.direct.fail(reason)
    this.remove(other => other === path, reason)
    if (isPipe(path) && !this.paths.some(isPipe)) this.options.trials.pipe.fail(reason)
    this.recover(reason)
  }

  private remove(isGone: (path: Path) => boolean, reason: string): void {
    const gone = this.paths.filter(isGone)
    this.paths = this.paths.filter(path => !gone.includes(path))
    // The newest first: a shortcut would report the end of its direct path as its own.
    for (const path of gone.reverse()) path.close(reason)
  }

  private recover(reason: string): void {
    this.ensurePipe()
    this.endIfLost(reason)
    if (this.state !== 'closed') this.choose()
  }

  private endIfLost(reason: string): void {
    if (this.paths.length === 0 && this.reopening === undefined && !this.direct.isPromising) this.end(reason)
  }

  private end(reason: string): void {
    if (this.state === 'closed') return
    this.state = 'closed'
    this.closeReason = reason
    this.reopening?.()
    this.leaving?.()
    this.remove(() => true, reason)
    this.direct.close()
    for (const lane of lanes) {
      this.sending[lane].backlog.clear()
      this.sending[lane].path = undefined
    }
    this.options.onClosed()
    this.events?.onClose(reason)
  }
}

const isPipe = ({ kind }: Path): boolean => kind === 'pipe'

const mediumOf = ({ medium = 'webrtc' }: Endpoint): LinkMedium => (medium === 'undecided' ? 'webrtc' : medium)

/** Higher is better. 0: the path does not carry this lane. */
function rank({ kind, medium }: Path, lane: Lane): number {
  if (kind === 'direct') return 2
  if (kind === 'shortcut') return lane === 'consensus' ? 3 : 0
  // On a connection that loses packets, TCP carries several times as much as SCTP.
  return lane === 'bulk' && medium === 'websocket' ? 3 : 1
}
