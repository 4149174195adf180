/**
 * Presence: tells each tab which other tabs are online, and what state (a cursor, say) each has
 * published. It needs no agreement and no durability, so it bypasses Raft, and stores nothing.
 *
 * Each peer has one *hub*, a state machine that knows only a clock. The peer's own tabs and guests
 * have *sessions* with it, and the hubs of linked peers are its *neighbours*. An *entry* is the
 * state of one tab. *News* are a batch of changed entries, departures and messages. *Whole* news
 * replace all that the receiver had.
 *
 *   tab ──say──> hub ──frame──> neighbour's hub ──answer to `listen`──> tab
 *
 * Frames may be lost, so they count the news that were sent. A neighbour is in one of three states:
 *
 *   following  No news were missed, so its changes are applied.
 *   broken     The count has a gap. Its changes are ignored until it sends whole news.
 *   silent     It has not answered for `silentTicks`. Its entries are dropped, until whole news.
 *
 * PRESENCE2  Each receiver has at most one batch of news under way. A tab asks for the next with
 *       `listen`, and a neighbour by acknowledging the last. After a gap the news are whole.
 * PRESENCE3  A hub sends entries only to neighbours that want them. So a room that does not use
 *       presence sends nothing, and a peer without tabs gets no states.
 * PRESENCE4  A hub relays the entries of a neighbour to those neighbours that have no link to it.
 *       It never relays what was relayed, so no entry can outlive its tab by going round.
 * PRESENCE5  The hub that holds an entry asks for signs of life, and the entry's source only
 *       answers. So the slowed timers of a hidden tab do no harm. Silence is counted in ticks and
 *       not by the clock, because a hub that was frozen has not listened.
 */
import { equalBytes } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import type { Cancel, Clock, Completion } from '../../platform.ts'
import { Backlog } from './backlog.ts'
import { askTicks, flushEveryMs, sessionsMax, silentTicks, tickMs } from './limits.ts'
import {
  type Absence,
  decodeFrame,
  decodeTabRequest,
  type Entry,
  encodeFrame,
  encodeHeard,
  type Interest,
  type Message,
  type News,
  noBytes,
  noNews,
  type Origin,
  type Say,
} from './wire.ts'

export interface HubDeps {
  readonly clock: Pick<Clock, 'now' | 'after' | 'soon'>
  /** Frames arrive in order. Any of them may be lost. */
  send(peer: string, frame: Uint8Array): void
}

interface Session {
  readonly id: string
  readonly who: Uint8Array
  readonly backlog: Backlog
  entry: Entry | undefined
  /** The `listen` that waits, and the number of the last one that was answered. */
  listening: { readonly number: number; readonly done: Completion<Uint8Array> } | undefined
  answered: number | undefined
  /** Since its last `listen`. */
  quietTicks: number
}

interface Neighbour {
  readonly id: string
  readonly backlog: Backlog
  readonly entries: Map<string, Entry>
  /** Which tabs the neighbour wants to hear of. */
  interest: Interest
  /** This hub's interest, as it was last sent to the neighbour. */
  told: string
  sent: number
  heard: number
  /** What the last frame with news carried, until the neighbour acknowledges it. */
  underWay: 'nothing' | 'news' | 'interest'
  /** `broken` and `silent` last until its next whole news. */
  state: 'following' | 'broken' | 'silent'
  owed: 'nothing' | 'answer' | 'question'
  quietTicks: number
}

const noInterest: Interest = { wants: false, links: undefined }
const textOf = ({ wants, links }: Interest): string => `${wants} ${links}`
/** A new tab waits at most this many ticks for the entries of other peers. */
const greetingTicks = 2
/** The most entries kept from one neighbour, including those that it relays. */
const entriesMax = 4 * sessionsMax

export class Hub {
  private readonly deps: HubDeps
  private readonly sessions = new Map<string, Session>()
  private readonly neighbours = new Map<string, Neighbour>()
  private flushedMs = Number.NEGATIVE_INFINITY
  private cancelFlush: Cancel | undefined
  private cancelTick: Cancel | undefined
  private isClosed = false

  constructor(deps: HubDeps) {
    this.deps = deps
  }

  /**
   * Takes a `TabRequest`. Errors: CLOSED, VALIDATION, TOO_LARGE.
   * @param who The identity under which others see the tab.
   */
  request(id: string, who: Uint8Array, bytes: Uint8Array, done: Completion<Uint8Array>): void {
    const refuse = (error: HarmonyError): void => done({ ok: false, error })
    const request = decodeTabRequest(bytes)
    if (request === undefined) return refuse(new HarmonyError('VALIDATION', 'a tab sent a malformed request'))
    if (this.isClosed) return refuse(new HarmonyError('CLOSED', 'the database is closed; open it again'))
    if (request.type === 'lost') {
      this.unseat(id, 'lost')
      return done({ ok: true, value: noBytes })
    }
    // Another user has signed in, and the connection of the former one has not ended yet.
    if (request.type === 'listen' && !equalBytes(who, this.sessions.get(id)?.who ?? who)) this.unseat(id, 'lost')
    const session = this.sessions.get(id) ?? this.session(id, who)
    if (session === undefined)
      return refuse(new HarmonyError('TOO_LARGE', `at most ${sessionsMax} tabs of one peer or host can use presence`))
    this.flushSoon()
    if (request.type === 'say') {
      this.say(session, request)
      return done({ ok: true, value: noBytes })
    }
    this.answer(session, noNews)
    if (request.after !== session.answered) session.backlog.restart(this.ids())
    session.listening = { number: request.number, done }
    session.quietTicks = 0
  }

  linked(peer: string): void {
    this.neighbours.set(peer, {
      id: peer,
      backlog: new Backlog(),
      entries: new Map(),
      interest: noInterest,
      told: textOf(noInterest),
      sent: 0,
      heard: 0,
      underWay: 'nothing',
      state: 'following',
      owed: 'nothing',
      quietTicks: 0,
    })
    this.flushSoon()
  }

  unlinked(peer: string, why: Absence = 'lost'): void {
    const neighbour = this.neighbours.get(peer)
    if (neighbour === undefined) return
    this.neighbours.delete(peer)
    this.forget(neighbour, why)
  }

  /** @returns False if the frame is malformed. */
  receive(peer: string, bytes: Uint8Array): boolean {
    const frame = decodeFrame(bytes)
    const from = this.neighbours.get(peer)
    if (frame === undefined || from === undefined) return frame !== undefined
    const { sent, heard, news, interest } = frame
    from.quietTicks = 0
    if (heard === from.sent) {
      from.underWay = 'nothing'
      if (frame.isBroken) from.backlog.restart(this.ids())
    }
    if (news?.isWhole) from.state = 'following'
    else if (sent !== from.heard + (news === undefined ? 0 : 1) && from.state === 'following') from.state = 'broken'
    const mustAnswer = frame.asks || sent !== from.heard || news !== undefined
    if (mustAnswer && from.owed === 'nothing') from.owed = 'answer'
    from.heard = sent
    if (news !== undefined && from.state === 'following') this.learn(from, news, interest)
    this.flushSoon()
    return true
  }

  close(): void {
    this.isClosed = true
    this.cancelFlush?.()
    this.cancelTick?.()
    for (const session of this.sessions.values()) this.answer(session, noNews)
    this.sessions.clear()
    this.neighbours.clear()
  }

  /** Sends what is due without the usual pause, as a peer has to before it closes its links. */
  flush(): void {
    this.cancelFlush?.()
    this.cancelFlush = undefined
    this.flushedMs = this.deps.clock.now()
    const neighbours = [...this.neighbours.values()]
    const links = this.sessions.size === 0 ? undefined : neighbours.filter(isHeard).map(({ id }) => id)
    for (const to of neighbours) {
      const wants = links !== undefined || neighbours.some(other => needsRelay(other, to))
      this.sendTo(to, { wants, links })
    }
    const isGreeting = neighbours.some(one => one.underWay === 'interest' && isHeard(one))
    for (const session of this.sessions.values()) {
      const { listening, backlog, quietTicks } = session
      if (listening === undefined || (isGreeting && backlog.isWhole && quietTicks < greetingTicks)) continue
      const news = backlog.take(id => (id === session.id ? undefined : this.newest(id, () => true)))
      if (news !== undefined || quietTicks >= askTicks) this.answer(session, news ?? noNews)
    }
    if (this.sessions.size > 0 || neighbours.some(isAwaited))
      this.cancelTick ??= this.deps.clock.after(tickMs, this.tick)
  }

  private flushSoon(): void {
    if (this.cancelFlush !== undefined || this.isClosed) return
    const { clock } = this.deps
    const waitMs = this.flushedMs + flushEveryMs - clock.now()
    if (waitMs > 0) this.cancelFlush = clock.after(waitMs, () => this.flush())
    else {
      const cancel = (): void => {}
      this.cancelFlush = cancel
      clock.soon(() => this.cancelFlush === cancel && this.flush())
    }
  }

  /** Asks quiet neighbours for a sign of life, and drops silent tabs and neighbours (PRESENCE5). */
  private readonly tick = (): void => {
    this.cancelTick = undefined
    for (const session of [...this.sessions.values()])
      if (++session.quietTicks >= silentTicks) this.unseat(session.id, 'silent')
    for (const neighbour of this.neighbours.values()) {
      neighbour.quietTicks = isAwaited(neighbour) ? neighbour.quietTicks + 1 : 0
      if (neighbour.quietTicks >= askTicks && neighbour.quietTicks % 2 === 0) neighbour.owed = 'question'
      if (neighbour.quietTicks !== silentTicks) continue
      neighbour.state = 'silent'
      neighbour.backlog.dropMessages()
      this.forget(neighbour, 'silent')
    }
    this.flush()
  }

  // Sessions

  private session(id: string, who: Uint8Array): Session | undefined {
    if (this.sessions.size >= sessionsMax) return undefined
    const backlog = new Backlog()
    const session: Session = {
      id,
      who,
      backlog,
      entry: undefined,
      listening: undefined,
      answered: undefined,
      quietTicks: 0,
    }
    this.sessions.set(id, session)
    return session
  }

  private unseat(id: string, why: Absence): void {
    const session = this.sessions.get(id)
    if (session === undefined) return
    this.sessions.delete(id)
    this.answer(session, noNews)
    if (session.entry !== undefined) this.changed(id, why)
    this.flushSoon()
  }

  private say(session: Session, { serial, state, messages, leaves }: Say): void {
    const { id, who } = session
    if (serial > (session.entry?.serial ?? 0)) {
      session.entry = state.length === 0 ? undefined : { id, serial, hops: 0, who, state }
      this.changed(id, 'left')
    }
    for (const message of messages) this.pass({ id, hops: 0, who, ...message }, undefined)
    if (leaves) this.unseat(id, 'left')
  }

  private answer(session: Session, news: News): void {
    const { listening } = session
    if (listening === undefined) return
    session.listening = undefined
    session.answered = listening.number
    listening.done({ ok: true, value: encodeHeard({ who: news.isWhole ? session.who : noBytes, news }) })
  }

  // Neighbours

  private learn(from: Neighbour, { isWhole, entries, gone, messages }: News, interest: Interest | undefined): void {
    if (isWhole) this.forget(from, 'lost')
    if (interest !== undefined) {
      from.interest = interest
      from.backlog.review(this.ids())
    }
    for (const { id, why } of gone) if (from.entries.delete(id)) this.changed(id, why)
    for (const entry of entries) {
      if (entry.hops > 1 || (from.entries.size >= entriesMax && !from.entries.has(entry.id))) continue
      from.entries.set(entry.id, { ...entry, hops: entry.hops + 1 })
      this.changed(entry.id, 'lost')
    }
    for (const message of messages) if (message.hops <= 1) this.pass({ ...message, hops: message.hops + 1 }, from)
  }

  private forget(neighbour: Neighbour, why: Absence): void {
    for (const id of neighbour.entries.keys()) this.changed(id, why)
    neighbour.entries.clear()
    neighbour.interest = noInterest
    this.flushSoon()
  }

  private sendTo(to: Neighbour, own: Interest): void {
    const { backlog, owed } = to
    let news: News | undefined
    let interest: Interest | undefined
    if (to.underWay === 'nothing') {
      if (backlog.isWhole || textOf(own) !== to.told) interest = own
      news = backlog.take(id => this.newest(id, (entry, from) => isFor(to, entry, from))) ?? (interest && noNews)
    }
    if (news === undefined && owed === 'nothing') return
    if (news !== undefined) {
      to.sent++
      to.underWay = interest === undefined ? 'news' : 'interest'
      to.told = textOf(own)
    }
    to.owed = 'nothing'
    const { sent, heard, state } = to
    const isBroken = state !== 'following'
    this.deps.send(to.id, encodeFrame({ sent, heard, isBroken, asks: owed === 'question', interest, news }))
  }

  // Entries and messages

  private *ids(): Generator<string> {
    for (const { id, entry } of this.sessions.values()) if (entry !== undefined) yield id
    for (const { entries } of this.neighbours.values()) yield* entries.keys()
  }

  /** A tab can be known from several sources: by relays, or after it has moved to another host. */
  private newest(id: string, counts: (entry: Entry, from: Neighbour | undefined) => boolean): Entry | undefined {
    const own = this.sessions.get(id)?.entry
    let found = own !== undefined && counts(own, undefined) ? own : undefined
    for (const from of this.neighbours.values()) {
      const entry = from.entries.get(id)
      if (entry !== undefined && entry.serial > (found?.serial ?? 0) && counts(entry, from)) found = entry
    }
    return found
  }

  /**
   * Marks the tab as changed for all receivers.
   * @param why The reason to report if the tab turns out to have no entry.
   */
  private changed(id: string, why: Absence): void {
    for (const { backlog } of this.sessions.values()) backlog.mark(id, why)
    for (const { backlog, interest } of this.neighbours.values()) if (interest.wants) backlog.mark(id, why)
  }

  private pass(message: Message, from: Neighbour | undefined): void {
    for (const { id, backlog } of this.sessions.values()) if (id !== message.id) backlog.add(message)
    for (const to of this.neighbours.values()) if (isFor(to, message, from)) to.backlog.add(message)
  }
}

/**
 * Whether to send an entry or message to a neighbour: an own one if it wants any (PRESENCE3), a
 * neighbour's if it has no link to that neighbour (PRESENCE4).
 */
const isFor = (to: Neighbour, { hops }: Origin, from: Neighbour | undefined): boolean =>
  from === undefined ? to.interest.wants : hops === 1 && needsRelay(to, from)

const needsRelay = (to: Neighbour, from: Neighbour): boolean =>
  to !== from && to.interest.links?.includes(from.id) === false

const isHeard = ({ state }: Neighbour): boolean => state !== 'silent'

const isAwaited = ({ entries, underWay, state }: Neighbour): boolean =>
  entries.size > 0 || underWay !== 'nothing' || state !== 'following'
