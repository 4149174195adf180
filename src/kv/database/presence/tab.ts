/**
 * One tab's end of presence. Its core has a *hub*, which exchanges presence with the other tabs and
 * peers. The tab runs two loops against the hub, the same over every kind of core:
 *
 * - `say` sends the tab's state and messages, one request at a time, at most every `sayEveryMs`.
 * - `listen` is a long poll. Its answer has the *news*: changes since the last answer, or the whole
 *   list. They update the roster, from which the live list is made.
 *
 * The phase is `new` until the first whole list, a lost link or a timeout, so that the app does not
 * see an empty list first. It is then `open`, and shows the list, until it is `closed`.
 *
 * PRESENCE8  A whole list means that the hub may not know this tab, so the tab sends its state
 *            again. That brings it back after every kind of interruption.
 */

import type { PresenceEntry } from '../../../api/presence-types.ts'
import { Backoff } from '../../../base/backoff.ts'
import { equalBytes } from '../../../base/bytes.ts'
import { databaseClosed, failureOf, HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { encodeText } from '../../../base/text.ts'
import {
  graceMs,
  presenceBytesMax,
  requestBytes,
  sayEveryMs,
  silentTicks,
  tickMs,
} from '../../../engine/presence/limits.ts'
import { Roster } from '../../../engine/presence/roster.ts'
import {
  decodeHeard,
  type Entry,
  encodeTabRequest,
  type Heard,
  type Message,
  noBytes,
  type OwnMessage,
  type Say,
  type TabRequest,
} from '../../../engine/presence/wire.ts'
import type { Cancel } from '../../../platform.ts'
import { decodeValue } from '../../encoding/value-decode.ts'
import { encodeValue } from '../../encoding/value-encode.ts'
import type { Backend } from '../../ports/ports.ts'
import { isDenial, type LiveResult, tellListeners } from '../live/live-result.ts'

type Shown = PresenceEntry<unknown>

export interface MessageListener {
  readonly name: string
  readonly listener: (data: unknown, from: Shown) => void
}

/** What the facade has before this file is loaded. */
export interface TabOwner {
  readonly core: Backend
  readonly id: string
  readonly result: LiveResult
  readonly listeners: Set<MessageListener>
  /** Empty: none. */
  state: Uint8Array
  readonly unsent: (Omit<OwnMessage, 'serial'> & { readonly atMs: number })[]
}

const retryPolicy = { minMs: 100, maxMs: 3_000 }
/** A message that could not be sent within this time is dropped as stale. */
const staleMs = 5_000
const sayBytesMax = 4 * presenceBytesMax

type Timer = 'listen' | 'silence' | 'say' | 'expire'

export class PresenceTab {
  /** Why this tab takes no part at the moment. */
  refusal: HarmonyError | undefined
  private readonly own: TabOwner
  private readonly roster = new Roster()
  private readonly timers = new Map<Timer, Cancel>()
  /** Decoded once, so that an entry without a change stays the same object. */
  private decoded = new Map<string, { readonly of: Pick<Entry, 'who' | 'state'>; readonly shown: Shown | undefined }>()
  private who: Uint8Array
  private serial = 0
  private listens = 0
  /** The number of the last `listen` whose answer is in the roster. 0: it needs the whole list. */
  private heard = 0
  /** `new`: the list is not shown yet, because the first answer is near. */
  private phase: 'new' | 'open' | 'closed' = 'new'
  /** `busy` lasts from a request until its answer, and `sayEveryMs` at least. */
  private saying: 'idle' | 'busy' = 'idle'
  private isStateDue: boolean
  private readonly backoff = new Backoff(retryPolicy)

  constructor(own: TabOwner) {
    this.own = own
    this.who = encodeValue({ id: own.core.asGuest?.().user ?? 'member', claims: {} })
    this.isStateDue = own.state.length > 0
    this.listen()
    this.sayNext()
    this.after('expire', graceMs.lost, () => this.open())
  }

  onState(): void {
    this.isStateDue = true
    this.sayNext()
    // Not within the caller's `set`, which may run while a component renders.
    this.own.core.clock.soon(() => this.show())
  }

  onMessage(): void {
    this.sayNext()
  }

  close(): void {
    if (this.phase === 'closed') return
    this.ask(this.nextSay(true)).catch(() => {})
    this.phase = 'closed'
    for (const cancel of this.timers.values()) cancel()
    const { result, core } = this.own
    if (result.isPending && result.fail(databaseClosed())) tellListeners([result], core.clock)
  }

  private async ask(request: TabRequest): Promise<Uint8Array> {
    const { core, id } = this.own
    if (core.presence === undefined) throw new HarmonyError('VALIDATION', 'this database has no presence')
    return core.presence(id, encodeTabRequest(request))
  }

  private after(timer: Timer, delayMs: number, run: () => void): void {
    this.timers.get(timer)?.()
    if (this.phase !== 'closed') this.timers.set(timer, this.own.core.clock.after(Math.max(0, delayMs), run))
  }

  // To the hub

  private sayNext(): void {
    const { core, unsent } = this.own
    if (this.saying === 'busy' || this.phase === 'closed' || !(this.isStateDue || unsent.length > 0)) return
    this.saying = 'busy'
    const nextMs = core.clock.now() + sayEveryMs
    const rest = (): void => {
      const leftMs = nextMs - core.clock.now()
      if (leftMs > 0) return this.after('say', leftMs, rest)
      this.saying = 'idle'
      this.sayNext()
    }
    // What the caller sets and sends in one turn leaves together.
    core.clock.soon(() => {
      if (this.phase === 'closed') return
      const say = this.nextSay(false)
      this.ask(say).then(rest, error => {
        // After a failed link, the whole list arrives, and the state is sent again (PRESENCE8).
        // After a rate limit it does not, so the state is retried here.
        if (say.serial === 0 || !isHarmonyError(error, 'TIMEOUT')) return rest()
        this.isStateDue = true
        this.after('say', retryPolicy.minMs, rest)
      })
    })
  }

  private nextSay(leaves: boolean): Say {
    const { core, state, unsent } = this.own
    const serial = this.isStateDue ? ++this.serial : 0
    this.isStateDue = false
    const messages: OwnMessage[] = []
    const bytesMax = Math.min(sayBytesMax, core.asGuest?.().messageBytes ?? sayBytesMax)
    while (unsent.length > 0 && core.clock.now() - unsent[0]!.atMs > staleMs) unsent.shift()
    let bytes = serial === 0 ? 0 : requestBytes + state.length
    for (const { name, data } of unsent) {
      const isFirst = bytes === 0
      bytes += requestBytes + encodeText(name).length + data.length
      if (bytes > bytesMax && !isFirst) break
      messages.push({ serial: ++this.serial, name, data })
    }
    unsent.splice(0, messages.length)
    return { type: 'say', serial, state: serial === 0 ? noBytes : state, messages, leaves }
  }

  // From the hub

  private listen(): void {
    const number = ++this.listens
    const unlessOld =
      <T>(run: (result: T) => void) =>
      (result: T): void => {
        if (number === this.listens && this.phase !== 'closed') run(result)
      }
    this.after('silence', silentTicks * tickMs, () => this.onSilence())
    this.ask({ type: 'listen', number, after: this.heard }).then(
      unlessOld(bytes => {
        const heard = decodeHeard(bytes)
        if (heard !== undefined) return this.onHeard(number, heard)
        this.onFailure(new HarmonyError('VERSION_MISMATCH', 'the host has sent an unexpected answer; reload the page'))
      }),
      unlessOld(error => this.onFailure(error)),
    )
  }

  private onHeard(number: number, { who, news }: Heard): void {
    const messages = this.roster.learn(news, this.own.core.clock.now())
    this.backoff.reset()
    this.refusal = undefined
    if (news.isWhole || this.heard > 0) this.heard = number
    if (news.isWhole) {
      this.who = who
      this.isStateDue ||= this.serial > 0
    }
    this.listen()
    this.sayNext()
    const before = this.decoded
    if (news.isWhole) this.open()
    else this.show()
    // A tab may have left together with its last message.
    for (const one of messages) this.deliver(one, (this.decoded.get(one.id) ?? before.get(one.id))?.shown?.state)
  }

  /** The request stays under way, because its answer is the first sign that the link is back. */
  private onSilence(): void {
    this.heard = 0
    this.roster.loseAll(this.own.core.clock.now())
    this.open()
  }

  private onFailure(error: unknown): void {
    const { result, core } = this.own
    this.timers.get('silence')?.()
    this.after('listen', this.backoff.nextMs(), () => this.listen())
    // After CLOSED, another tab or host may answer.
    if (!isHarmonyError(error) || failureOf(error) !== 'final' || error.code === 'CLOSED') return this.onSilence()
    this.heard = 0
    this.refusal = error
    this.roster.clear()
    if (!isDenial(error) && result.error === undefined && result.isReady) result.reset()
    if (result.fail(error)) tellListeners([result], core.clock)
  }

  private deliver({ id, who, name, data }: Message, state: unknown): void {
    const { listeners, core } = this.own
    const user = whoOf(who)
    const decoded = data.length === 0 ? undefined : decodeValue(data)
    if (user === undefined || decoded?.ok === false) return
    const from = { id, who: user, state }
    // Each in a task of its own, so that one that throws stops no other.
    for (const one of listeners)
      if (one.name === name) core.clock.soon(() => listeners.has(one) && one.listener(decoded?.value, from))
  }

  // The list

  private open(): void {
    if (this.phase === 'new') this.phase = 'open'
    this.show()
  }

  private show(): void {
    if (this.phase !== 'open' || this.refusal !== undefined) return
    const { roster, own, who } = this
    const { result, core, state } = own
    const nowMs = core.clock.now()
    roster.expire(nowMs)
    const { dueMs } = roster
    if (dueMs === undefined) this.timers.get('expire')?.()
    else this.after('expire', dueMs - nowMs, () => this.show())
    const all = [...roster.entries.values(), ...(state.length === 0 ? [] : [{ id: own.id, who, state }])]
    all.sort((a, b) => (a.id < b.id ? -1 : 1))
    this.decoded = new Map(all.map(entry => [entry.id, this.decode(entry)]))
    const list = [...this.decoded.values()].flatMap(({ shown }) => shown ?? [])
    const before = result.error === undefined ? (result.value as readonly Shown[] | undefined) : undefined
    if (before?.length === list.length && list.every((shown, at) => shown === before[at])) return
    result.show(list)
    tellListeners([result], core.clock)
  }

  /** `shown` is undefined for bytes that are no value. */
  private decode(of: Pick<Entry, 'id' | 'who' | 'state'>) {
    const known = this.decoded.get(of.id)
    if (known?.of === of) return known
    if (known && equalBytes(known.of.state, of.state) && equalBytes(known.of.who, of.who)) return { ...known, of }
    const [who, state] = [whoOf(of.who), decodeValue(of.state)]
    return { of, shown: who !== undefined && state.ok ? { id: of.id, who, state: state.value } : undefined }
  }
}

function whoOf(bytes: Uint8Array): Shown['who'] | undefined {
  const decoded = decodeValue(bytes)
  const { id, claims } = Object(decoded.ok ? decoded.value : undefined) as Partial<Shown['who']>
  return typeof id === 'string' ? { id, claims: Object(claims) } : undefined
}
