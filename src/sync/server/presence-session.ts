/**
 * The presence of one guest's connection: it passes the guest's requests to the hub of the host.
 *
 * PRESENCE9  A guest reaches the hub only while the rules allow it. One that loses the right, its
 *       access, or is blocked, leaves at once, and gets no further news.
 * PRESENCE10  The host says who a tab is. Others see the user's id, and of its claims only those
 *       that the rule `presence` has returned.
 */

import type { Who } from '../../api/types.ts'
import { Budget } from '../../base/budget.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { pause } from '../../core/pause.ts'
import type { Data, Presences } from '../../core/ports.ts'
import { flushEveryMs, messagesBurst, messagesPerSecond, sayEveryMs } from '../../presence/limits.ts'
import { decodeTabRequest, encodeTabRequest, noBytes, type Say } from '../../presence/wire.ts'
import { noPresence } from '../protocol/access.ts'
import type { Answer } from '../protocol/answers.ts'
import { ForGuest, overLimit } from '../protocol/errors.ts'
import { presenceIdOf } from '../protocol/presence-id.ts'
import { PresenceRights, PresenceRule } from '../rules/presence-rule.ts'
import type { ReadRights } from '../rules/read-rights.ts'
import { isSettled, type ReadRuleHost, undecided } from '../rules/read-rule.ts'
import { type RightsHost, RightsWatch } from './rights-watch.ts'

export interface PresenceSessionHost extends ReadRuleHost, Pick<RightsHost, 'room'> {
  readonly core: Data & Presences
}

export interface PresenceGuest {
  readonly who: Who
  readonly access: 'member' | 'guest'
  /** The key of its first request. It has no other tab on this connection. */
  readonly key: string
  /** See `RightsWatch`. */
  turn(): Promise<void> | undefined
  /** Ends the connection. */
  end(): void
}

const lost = encodeTabRequest({ type: 'lost' })
const left = encodeTabRequest({ type: 'say', serial: 0, state: noBytes, messages: [], leaves: true })
/** A network may deliver together what a tab has sent at its proper rate. */
const slack = 2
/** Presence takes at most this part of `bytesPerSecond`, so that reads are not refused for it. */
const bytesShare = 0.5
/** Well below the time after which the hub gives up a tab. */
const pauseMsMax = 3_000

/** How many requests a tab that keeps the limits sends at most. */
export const presenceRequestsPerSecond = 1000 / sayEveryMs + 1000 / flushEveryMs

export class PresenceSession {
  private readonly host: PresenceSessionHost
  private readonly guest: PresenceGuest
  private readonly id: string
  private readonly rights: RightsWatch
  private readonly started: Promise<void>
  private readonly states: Budget
  private readonly messages: Budget
  private phase: 'starting' | 'open' | 'over' = 'starting'
  private isListening = false
  private listensAtMs = 0

  constructor(host: PresenceSessionHost, guest: PresenceGuest) {
    const nowMs = host.clock.now()
    this.host = host
    this.guest = guest
    this.id = presenceIdOf(guest.key)
    this.states = new Budget(messagesBurst, (slack * 1000) / sayEveryMs, nowMs)
    this.messages = new Budget(slack * messagesBurst, slack * messagesPerSecond, nowMs)
    const readRule = new PresenceRule(host, guest.access)
    // With other claims, the tab finds its session gone, and takes a new one.
    const onChange = (): void => this.tell(this.rights.current instanceof PresenceRights ? lost : left)
    this.rights = new RightsWatch({ ...host, readRule }, guest.who, onChange, guest.turn)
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

  /** As `RightsWatch.holds`. */
  holds(): Promise<boolean> {
    return this.started.then(() => this.rights.holds())
  }

  /** @param isLost False: the tab will not come back, so the others drop it at once. */
  end(isLost: boolean): void {
    this.tell(isLost ? lost : left)
    this.phase = 'over'
    this.rights.close()
  }

  private async say({ messages }: Say, bytes: Uint8Array): Promise<Answer> {
    const nowMs = this.host.clock.now()
    if (!this.states.take(nowMs) || (messages.length > 0 && this.messages.waitMs(nowMs) > 0))
      throw overLimit('presence', `a tab sends ${messagesPerSecond} messages a second, and ${1000 / sayEveryMs} states`)
    this.messages.spend(nowMs, messages.length)
    return this.pass(bytes)
  }

  private async listen(bytes: Uint8Array): Promise<Answer> {
    const { clock, limits } = this.host
    this.isListening = true
    try {
      const waitMs = this.listensAtMs - clock.now()
      if (waitMs >= 1) await pause(clock, waitMs)
      const answer = await this.pass(bytes)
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
    const bytes = await this.host.core.presence?.(this.id, request, who).catch(error => {
      throw isHarmonyError(error, 'TOO_LARGE') ? new ForGuest(error) : error
    })
    this.allowed()
    return { type: 'presence', bytes: bytes ?? noBytes }
  }

  /** PRESENCE9 */
  private allowed(): PresenceRights {
    const rights: ReadRights = this.rights.current
    if (this.phase !== 'open') throw new ForGuest(new HarmonyError('TIMEOUT', 'this connection is ending; retry'))
    if (rights instanceof PresenceRights) return rights
    throw isSettled(rights) ? new ForGuest(noPresence()) : undecided()
  }

  private tell(request: Uint8Array): void {
    if (this.phase === 'open') this.host.core.presence?.(this.id, request).catch(() => {})
  }
}
