/**
 * Announces this peer at the rendezvous and receives the signals of other peers, within a budget.
 * It announces itself when a rendezvous opens, again after a few moments, because signals get lost
 * and peers arrive at the same time, and then at regular intervals.
 *
 * A *sparing* rendezvous, such as a Nostr relay, belongs to strangers, and gets as little traffic
 * as possible. A peer that has a link announces itself there once, and then only answers others. It
 * announces itself again when it loses its last link, or any link without a goodbye.
 */

import { Budget } from '../../base/budget.ts'
import { isId128, type PeerId, peerId } from '../../base/ids.ts'
import type { Clock, Pipe, Rendezvous, RendezvousServer, RendezvousSession } from '../../platform.ts'
import type { Way } from './attempt.ts'
import { decodeSignal, encodeSignal, type Signal, type SignalHere } from './introduction.ts'
import type { KeyedPipe } from './paths/pipes.ts'
import type { Lookout } from './types.ts'

const firstDelaysMs = [250, 1000, 3000] as const
const sparingFirstDelaysMs = [1000, 3000, 10_000] as const
/** Even with jitter, this is less than the minute after which others forget a silent peer. */
const seldomEveryMs = 45_000
/** TCP, TLS and the upgrade, with round trips of two seconds. */
const openingMsMax = 7000
const signalsBurstMax = 4096
const signalsPerSecondMax = 512

export interface AnnouncerOptions {
  readonly clock: Clock
  /** Uniform in [0, 1). */
  readonly unit: () => number
  readonly room: string
  readonly self: PeerId
  readonly instance: string
  readonly everyMs: number
  isCut(): boolean
  isNewcomer(): boolean
  isResting(): boolean
  /** A rendezvous has delivered something, or the next announcement is due sooner. */
  onNews(): void
  onSignal(way: number, from: PeerId, signal: Signal): void
  /** Undefined: this peer takes no pipes, and opens none. */
  readonly onPipe: ((way: number, from: PeerId, pipe: KeyedPipe) => void) | undefined
  onState(state: 'open' | 'down', reason: string, server?: RendezvousServer): void
  /** `isDown` has changed. */
  onOutage(): void
}

interface RendezvousState {
  readonly host: Rendezvous
  session: RendezvousSession | undefined
  open: boolean
  /**
   * The best outcome of its attempts so far. A refusal for a full room counts as opened. A sparing
   * rendezvous that has opened is `unheard` until it accepts a signal, and again after it has
   * refused one (NOSTR6).
   */
  past: 'none' | 'failed' | 'unheard' | 'opened'
  /** The server has refused this peer for a full room, and has not accepted it since. */
  isFull: boolean
  /** Announcements since it opened, or since the series was restarted. */
  said: number
  nextMs: number
  readonly budget: Budget
}

const isRemote = ({ host }: RendezvousState): boolean => host.isLocal !== true
const wasOpen = ({ past }: RendezvousState): boolean => past === 'unheard' || past === 'opened'

export class Announcer {
  private readonly options: AnnouncerOptions
  private readonly places: RendezvousState[] = []
  private readonly linked = new Set<PeerId>()
  private readonly startedMs: number
  private closed = false
  /**
   * The last state that was reported. A room uses several rendezvous on one server, which open and
   * close together, and are reported once.
   */
  private reportedState = ''

  constructor(options: AnnouncerOptions) {
    this.options = options
    this.startedMs = options.clock.now()
  }

  /**
   * True if a rendezvous has been open at least once. The local one between a browser's tabs opens
   * at once, so it counts only after each server has answered or failed, or after a timeout.
   * Otherwise a peer on a slow connection would find no members, and found the room a second time.
   */
  get hasOpened(): boolean {
    const opened = this.places.filter(wasOpen)
    if (opened.length === 0 || opened.some(({ host }) => host.isLocal !== true)) return opened.length > 0
    const isLate = this.options.clock.now() - this.startedMs > openingMsMax
    return isLate || this.places.every(({ past }) => past !== 'none')
  }

  /** There are servers, and the latest attempt at each has failed. Tabs need none to meet. */
  get isDown(): boolean {
    return this.places.some(isRemote) && this.places.every(one => !isRemote(one) || (!one.open && one.past !== 'none'))
  }

  /** Whether the servers allow a peer that finds no member to conclude that the room is empty. */
  get lookout(): Lookout {
    const servers = this.places.filter(isRemote)
    // Strangers can fill a public rendezvous, so that says nothing about the members.
    if (servers.some(({ host, isFull }) => isFull && host.isPublic !== true)) return 'room-full'
    return servers.length === 0 || servers.some(({ past }) => past === 'opened') ? 'clear' : 'no-server'
  }

  start(rendezvous: readonly Rendezvous[]): void {
    const { room, self, clock, onState } = this.options
    for (const [way, host] of rendezvous.entries()) {
      if (this.closed) return
      const budget = new Budget(signalsBurstMax, signalsPerSecondMax, clock.now())
      const place: RendezvousState = {
        host,
        session: undefined,
        open: false,
        past: 'none',
        isFull: false,
        said: 0,
        nextMs: Number.POSITIVE_INFINITY,
        budget,
      }
      this.places.push(place)
      const firstOpened = host.isSparing ? 'unheard' : 'opened'
      place.session = host.connect(room, self, {
        onMessage: (from, message) => this.receive(way, place, from, message),
        onPipe: this.options.onPipe && ((from, pipe) => this.receivePipe(way, place, from, pipe)),
        onReceipt: isAccepted => {
          if (wasOpen(place)) place.past = isAccepted ? 'opened' : 'unheard'
        },
        onState: (state, reason, server) => {
          if (this.closed) return
          const wasDown = this.isDown
          place.open = state === 'open'
          place.isFull = !place.open && (place.isFull || server?.isRoomFull === true)
          if (!wasOpen(place)) place.past = place.open || place.isFull ? firstOpened : 'failed'
          place.said = 0
          place.nextMs = place.open ? clock.now() : Number.POSITIVE_INFINITY
          // A rendezvous may report this from within `connect`, before the session is returned.
          if (place.open && place.session !== undefined) this.speak(place)
          const news = `${state}: ${reason}`
          if (news !== this.reportedState) onState(state, reason, server)
          this.reportedState = news
          if (this.isDown !== wasDown) this.options.onOutage()
        },
      })
      if (place.open && place.said === 0) this.speak(place)
    }
  }

  isOpen(way: number): boolean {
    return this.places[way]?.open === true
  }

  /** Strangers can speak there in the name of members. */
  isPublic(way: Way): boolean {
    return typeof way === 'number' && this.places[way]?.host.isPublic === true
  }

  isLocal(way: Way): boolean {
    return typeof way === 'number' && this.places[way]?.host.isLocal === true
  }

  /** The server there offers a pipe to this peer now. */
  offersPipe(way: number, to: PeerId): boolean {
    return !this.closed && this.places[way]?.session?.relay?.mediumTo(to) !== undefined
  }

  openPipe(way: number, to: PeerId): KeyedPipe | undefined {
    const place = this.places[way]
    const pipe = place?.session?.relay?.open(to)
    return pipe && { pipe, key: place?.host.key }
  }

  /** Tests the connections to the servers (PACE5). */
  probe(): void {
    if (!this.closed) for (const { session } of this.places) session?.probe?.()
  }

  /** This peer's announcement. */
  here(reply: boolean): SignalHere {
    const { instance, isNewcomer } = this.options
    return { type: 'here', instance, reply, ...(isNewcomer() && { newcomer: true }) }
  }

  /** Sends a signal to one peer, or to all. Returns false if the rendezvous is down. */
  send(way: number, to: PeerId | '*', signal: Signal): boolean {
    const place = this.places[way]
    if (place?.session === undefined || !place.open || this.closed) return false
    this.post(place, to, signal)
    return true
  }

  /** Announces this peer at every rendezvous, now and as often as after opening. */
  announce(): void {
    for (const place of this.places) {
      place.said = 0
      if (place.open) this.speak(place)
    }
  }

  onLinked(peer: PeerId): void {
    this.linked.add(peer)
  }

  onUnlinked(peer: PeerId, hasLeft: boolean): void {
    const now = this.options.clock.now()
    this.linked.delete(peer)
    if (hasLeft && this.linked.size > 0) return
    for (const place of this.places)
      if (place.host.isSparing && place.open) Object.assign(place, { said: 0, nextMs: now })
  }

  /** When the next announcement is due. */
  get dueMs(): number {
    return Math.min(...this.places.map(({ nextMs }) => nextMs))
  }

  tick(): void {
    const now = this.options.clock.now()
    for (const place of this.places) if (place.open && now >= place.nextMs) this.speak(place)
  }

  close(): void {
    for (const way of this.places.keys()) this.send(way, '*', { type: 'bye', instance: this.options.instance })
    this.closed = true
    for (const { session } of this.places) session?.close()
  }

  private speak(place: RendezvousState): void {
    const { clock, unit, everyMs } = this.options
    if (place.host.isSparing && place.said > 0 && this.linked.size > 0) {
      place.nextMs = Number.POSITIVE_INFINITY
      return
    }
    const delayMs = place.host.isSparing
      ? (sparingFirstDelaysMs[place.said] ?? seldomEveryMs)
      : (firstDelaysMs[place.said] ?? (this.options.isResting() ? seldomEveryMs : everyMs))
    this.options.onNews()
    place.said++
    place.nextMs = clock.now() + delayMs * (0.8 + 0.4 * unit())
    this.post(place, '*', this.here(false))
  }

  private post({ session }: RendezvousState, to: PeerId | '*', signal: Signal): void {
    if (this.options.isCut()) return
    const takesPipes = signal.type === 'here' && session?.relay !== undefined
    session?.send(to, encodeSignal(takesPipes ? { ...signal, pipes: true } : signal))
  }

  private receivePipe(way: number, place: RendezvousState, from: PeerId, pipe: Pipe): void {
    const { clock, self, onPipe } = this.options
    this.options.onNews()
    if (this.closed || from === self || !place.budget.take(clock.now())) pipe.close('the other peer is busy')
    else onPipe?.(way, from, { pipe, key: place.host.key })
  }

  private receive(way: number, place: RendezvousState, from: string, message: unknown): void {
    const { clock, self, isCut, onSignal } = this.options
    if (this.closed || isCut() || !place.budget.take(clock.now())) return
    if (!isId128(from) || from === self) return
    this.options.onNews()
    const signal = decodeSignal(message)
    if (signal !== undefined) onSignal(way, peerId(from), signal)
  }
}
