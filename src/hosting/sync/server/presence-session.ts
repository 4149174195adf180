/**
 * Serves `db.presence` for one guest's connection. It checks the rule `presence` and the rate
 * limits, and passes the guest's requests to the *hub*: the part of the host's peer that exchanges
 * states and messages among tabs.
 *
 * PRESENCE9  A guest reaches the hub only while the rules allow it. One that loses the right, its
 *       access, or is blocked, leaves at once, and gets no further news.
 * PRESENCE10  The host says who a tab is. Others see the user's id, and of its claims only those
 *       that the rule `presence` has returned.
 * PRESENCE11  A state or a message passes, in either direction, only after the rules have taken in
 *       all commits that came before it (`read-barrier.ts`).
 */

import type { Who } from '../../../api/types.ts'
import { Budget } from '../../../base/budget.ts'
import { equalBytes } from '../../../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { flushEveryMs, messagesBurst, messagesPerSecond, sayEveryMs } from '../../../engine/presence/limits.ts'
import {
  decodeTabRequest,
  encodeHeard,
  encodeTabRequest,
  noBytes,
  noNews,
  type Say,
} from '../../../engine/presence/wire.ts'
import { pause } from '../../../kv/clocks/pause.ts'
import type { Data, Presences } from '../../../kv/ports/ports.ts'
import { noPresence } from '../protocol/access.ts'
import type { Answer } from '../protocol/answers.ts'
import { ForGuest, overLimit } from '../protocol/errors.ts'
import { presenceIdOf } from '../protocol/presence-id.ts'
import { PresenceRights, PresenceRule } from '../rules/presence-rule.ts'
import type { ReadRights } from '../rules/read-rights.ts'
import { isSettled, type ReadRuleDeps, undecided } from '../rules/read-rule.ts'
import type { Exclusion } from './exclusion.ts'
import type { ReadBarrier } from './read-barrier.ts'
import { type RightsDeps, RightsWatch } from './rights-watch.ts'

export interface PresenceSessionDeps extends ReadRuleDeps, Pick<RightsDeps, 'room'> {
  readonly core: Data & Presences
  readonly barrier: ReadBarrier
}

export interface PresenceGuest {
  readonly who: Who
  readonly access: 'member' | 'guest'
  /** The key of its first request. It has no other tab on this connection. */
  readonly key: string
  /** The read rights of its connection, which follow the rule `access`. */
  readonly rights: Pick<RightsWatch, 'reach' | 'current'>
  exclusion(): Exclusion | Promise<Exclusion>
  /** Is awaited before each run of the rule but the first. */
  turn(): Promise<void> | undefined
  /** Ends the connection. */
  end(): void
}

const lost = encodeTabRequest({ type: 'lost' })
const left = encodeTabRequest({ type: 'say', serial: 0, state: noBytes, messages: [], leaves: true })
const heartbeat = encodeHeard({ who: noBytes, news: noNews })
/** A tab has one `say` under way, and a second one when it closes. */
const sayingMax = 8
/** A network may deliver together what a tab has sent at its proper rate. */
const slack = 2
/** Presence takes at most this part of `bytesPerSecond`, so that reads are not refused for it. */
const bytesShare = 0.5
/** Well below the time after which the hub gives up a tab. */
const pauseMsMax = 3_000

/** How many requests a tab that keeps the limits sends at most. */
export const presenceRequestsPerSecond = 1000 / sayEveryMs + 1000 / flushEveryMs

export class PresenceSession {
  private readonly deps: PresenceSessionDeps
  private readonly guest: PresenceGuest
  private readonly id: string
  private readonly rights: RightsWatch
  private readonly started: Promise<void>
  private readonly states: Budget
  private readonly messages: Budget
  private phase: 'starting' | 'open' | 'over' = 'starting'
  /** The `say` requests that wait for the rules, in their order. None rejects. */
  private readonly saying: Promise<unknown>[] = []
  private isListening = false
  private listensAtMs = 0

  constructor(deps: PresenceSessionDeps, guest: PresenceGuest) {
    const nowMs = deps.clock.now()
    this.deps = deps
    this.guest = guest
    this.id = presenceIdOf(guest.key)
    this.states = new Budget(messagesBurst, (slack * 1000) / sayEveryMs, nowMs)
    this.messages = new Budget(slack * messagesBurst, slack * messagesPerSecond, nowMs)
    const readRule = new PresenceRule(deps, guest.access)
    // With other claims, the tab finds its session gone, and takes a new one.
    const onChange = (): void => this.tell(this.rights.current instanceof PresenceRights ? lost : left)
    this.rights = new RightsWatch({ ...deps, readRule }, guest.who, onChange, guest.turn)
    this.started = this.rights.start('local').then(
      () => {
        if (this.phase === 'starting') this.phase = 'open'
      },
      // The guest comes back, and gets a new session.
      () => guest.end(),
    )
  }

  /** Undefined for a request that no tab sends. */
  answer(key: string, bytes: Uint8Array): Promise<Answer> | undefined {
    const request = decodeTabRequest(bytes)
    if (request === undefined || request.type === 'lost' || key !== this.guest.key) return undefined
    if (request.type === 'say') return this.say(request, encodeTabRequest(request))
    return this.isListening ? undefined : this.listen(encodeTabRequest(request))
  }

  /**
   * After the claims have changed: whether the rule still reads the same, and gives the same
   * rights.
   */
  holds(): Promise<boolean> {
    return this.started.then(() => this.rights.holds())
  }

  /** @param isLost False: the tab will not come back, so the others drop it at once. */
  end(isLost: boolean): void {
    this.afterSaid(() => {
      this.tell(isLost ? lost : left)
      this.phase = 'over'
      this.rights.close()
    })
  }

  /** Calls back when all that the tab has said so far has passed, or was refused. */
  afterSaid(run: () => void): void {
    const last = this.saying.at(-1)
    if (last === undefined) run()
    else void last.then(run)
  }

  private async say({ messages }: Say, bytes: Uint8Array): Promise<Answer> {
    const nowMs = this.deps.clock.now()
    if (!this.states.take(nowMs) || (messages.length > 0 && this.messages.waitMs(nowMs) > 0))
      throw overLimit('presence', `a tab sends ${messagesPerSecond} messages a second, and ${1000 / sayEveryMs} states`)
    if (this.saying.length >= sayingMax)
      throw overLimit('presence', `a tab has at most ${sayingMax} requests at a time`)
    this.messages.spend(nowMs, messages.length)
    const previous = this.saying.at(-1)
    const answer = this.catchUp()
      .finally(() => previous)
      .then(() => this.pass(bytes))
    const dequeue = (): void => void this.saying.shift()
    this.saying.push(answer.then(dequeue, dequeue))
    return answer
  }

  private async listen(bytes: Uint8Array): Promise<Answer> {
    const { clock, limits } = this.deps
    this.isListening = true
    try {
      const waitMs = this.listensAtMs - clock.now()
      if (waitMs >= 1) await pause(clock, waitMs)
      const answer = await this.pass(bytes)
      // An idle room stays quiescent.
      if (!equalBytes(answer.bytes, heartbeat)) await this.catchUp()
      this.allowed()
      const pauseMs = (1000 * answer.bytes.length) / (bytesShare * limits.bytesPerSecond)
      this.listensAtMs = clock.now() + Math.min(pauseMsMax, pauseMs)
      return answer
    } finally {
      this.isListening = false
    }
  }

  private async pass(request: Uint8Array): Promise<Answer & { readonly type: 'presence' }> {
    if (this.phase === 'starting') await this.started
    const { who } = this.allowed()
    const bytes = await this.deps.core.presence?.(this.id, request, who).catch(error => {
      throw isHarmonyError(error, 'TOO_LARGE') || isHarmonyError(error, 'FORBIDDEN') ? new ForGuest(error) : error
    })
    return { type: 'presence', bytes: bytes ?? noBytes }
  }

  /** Waits until the rules have taken in all commits so far (PRESENCE11). */
  private async catchUp(): Promise<void> {
    if (this.phase === 'starting') await this.started
    const version = await this.deps.barrier.version()
    await Promise.all([this.rights.reach(version), this.guest.rights.reach(version)])
    if ((await this.guest.exclusion()) !== undefined) throw ending()
  }

  /** The guest's rights in presence. Throws unless the rules let it take part now (PRESENCE9). */
  private allowed(): PresenceRights {
    const rights: ReadRights = this.rights.current
    if (this.phase !== 'open') throw ending()
    // Its next connection is told what it may do.
    if (this.guest.rights.current.access !== this.guest.access) throw undecided()
    if (rights instanceof PresenceRights) return rights
    throw isSettled(rights) ? new ForGuest(noPresence()) : undecided()
  }

  private tell(request: Uint8Array): void {
    if (this.phase === 'open') this.deps.core.presence?.(this.id, request).catch(() => {})
  }
}

const ending = (): ForGuest => new ForGuest(new HarmonyError('TIMEOUT', 'this connection is ending; retry'))
