/**
 * One guest in its room, after the handshake (`guest-entrance.ts`). No byte of a guest comes
 * further than to the public interface of the database: nothing here knows consensus, membership or
 * locks.
 *
 *   rights   the rules are asked what the guest may read. It has to wait.
 *   open     requests
 *
 * A connection is that of a guest or of a member, with the limits of one of them. When the rule
 * `access` says something else, it ends soon, and the user comes back as what it is then.
 *
 * Anything that does not belong here and now closes the connection. So does the host when its peer
 * has given up its data to join a room: whatever is under way may mix them with those of the room.
 * The guest comes back, and reads everything again.
 */

import type { Database, Who } from '../../api/types.ts'
import { Budget } from '../../base/budget.ts'
import { HarmonyError } from '../../base/errors.ts'
import type { Data } from '../../core/ports.ts'
import { readDefaults } from '../../database/reader.ts'
import { parseVersion } from '../../shard/versioned.ts'
import { noAccess } from '../protocol/access.ts'
import { ancestryFor, ancestryOf } from '../protocol/ancestry.ts'
import { type About, type Answer, encodeHostMessage, type HostMessage } from '../protocol/answers.ts'
import { errorAnswer, ForGuest, isPassing, overLimit } from '../protocol/errors.ts'
import {
  decodeRequest,
  directCall,
  firstVersionOf,
  type GuestRequest,
  lookupsOf,
  requests,
} from '../protocol/requests.ts'
import { accessUnknown } from '../rules/read-rule.ts'
import type { Rules } from '../rules/rules.ts'
import type { Allowance, Allowances } from './allowances.ts'
import { type Admitted, admission } from './blocked-guests.ts'
import { type Exclusion, exclusionOf } from './exclusion.ts'
import type { Lane } from './guest-queue.ts'
import { GuestReads } from './guest-reads.ts'
import { GuestSeat, type SeatHost, seatRequestsPerSecond } from './guest-seat.ts'
import { GuestWatches } from './guest-watches.ts'
import { blockedGuest, GuestWrites, type WritesHost } from './guest-writes.ts'
import { CopyFeed, latestVersion } from './replica-feed.ts'
import { type RightsHost, RightsWatch } from './rights-watch.ts'
import type { SharedWatches } from './shared-watches.ts'
import type { Entrant, GuestLink, Inside, Registration } from './way-in.ts'
import { turnOfReadRule } from './work-time.ts'

export interface SessionHost
  extends Omit<RightsHost, 'rules' | 'readRule'>,
    Pick<SeatHost, 'collectionsIn'>,
    Omit<WritesHost, 'db' | 'clock' | 'queue' | 'rules'> {
  readonly rules: Rules
  readonly db: Database
  readonly core: Data
  readonly clock: Data['clock']
  readonly watches: SharedWatches
  readonly queue: Lane
  /** What its guests are told of the room. */
  readonly about: () => About
  readonly registration?: Registration | undefined
  readonly allowances: Allowances
  /** In the place of those of guests. */
  readonly members: Pick<SessionHost, 'limits' | 'allowances'>
  /** Blocked guests whose rows may not refuse their tokens yet. */
  readonly blockedTokens: Set<Admitted>
  /** Memory for the messages of all guests. */
  readonly memory: { bytes: number }
}

/** Far above its rate, a guest is disconnected. */
const floodFactor = 10
const admissionMs = 10_000
const idleMs = 60_000
/**
 * A new token is asked for this long before the old one expires, unless the token is short-lived.
 */
const renewMs = 60_000
const delayMsMax = 2 ** 31 - 1
/** How long commits wait while the messages of all guests take too much memory. */
const crowdedMs = 500
/** A request for many keys counts as several. */
const lookupsPerRequest = 100
const lookupsMax = 10_000
const withData: ReadonlySet<Answer['type']> = new Set(['entries', 'page', 'commits', 'rows', 'changes', 'presence'])
/** How long a user whose access has changed gets what it is still owed. */
const leavingMs = 2_000

type Executed = GuestRequest & {
  readonly type:
    | 'get'
    | 'page'
    | 'hold'
    | 'watch'
    | 'write'
    | 'call'
    | 'invoke'
    | 'done'
    | 'rows'
    | 'changes'
    | 'latest'
    | 'compare'
    | 'wasLost'
}

export class GuestSession implements Inside {
  readonly lane: Lane
  private readonly entrant: Entrant
  private host: SessionHost
  private readonly link: GuestLink
  private readonly onEnd: () => void
  /** The lineage of the data that this guest reads. */
  private readonly lineage: string | undefined
  /** These three are made at the admission, which decides about the limits. */
  private flood!: Budget
  private reads!: GuestReads
  private watches!: GuestWatches
  private access: 'member' | 'guest' = 'guest'
  /** Undefined until a member asks for its copy. */
  private feed: CopyFeed | undefined
  /** Undefined until the guest uses presence. */
  private seat: GuestSeat | undefined
  private cancelLeaving: (() => void) | undefined
  private stage: 'rights' | 'open' | 'over' = 'rights'
  /** Undefined until the guest is admitted. */
  private allowance: Allowance | undefined
  private rights: RightsWatch | undefined
  private writes: GuestWrites | undefined
  private cancelRenewal: () => void = () => {}
  /** The newest epoch that the guest knows; empty if there is none. */
  private toldEpoch: string | undefined
  private inFlight = 0
  private unsentBytes = 0
  private heardMs: number
  private cancelCheck: () => void

  /** @param onEnd Called once. */
  constructor(host: SessionHost, link: GuestLink, entrant: Entrant, onEnd: () => void) {
    const { core, clock } = host
    this.host = host
    this.link = link
    this.lane = host.queue
    this.entrant = entrant
    this.onEnd = onEnd
    this.lineage = core.lineage?.()
    this.heardMs = core.clock.now()
    this.cancelCheck = clock.after(admissionMs, () => this.checkAlive())
  }

  /** Admits the guest, or refuses it. */
  start(): void {
    this.admit().catch(error => {
      // The guest may have gone meanwhile, which ended everything that was there.
      this.rights?.close()
      const { code, message } = errorAnswer(error, this.host.report)
      this.refuse(code, message)
    })
  }

  /** Undefined before `start`. */
  admitted: Admitted | undefined
  /** Undefined while the guest may send no requests. */
  get who(): Who | undefined {
    return this.stage === 'open' ? this.entrant.who : undefined
  }

  get tab(): string {
    return `${this.entrant.visitor}/${this.entrant.run}`
  }

  held(): { readonly watches: number; readonly requests: number } {
    return { watches: this.watches.count, requests: this.inFlight }
  }

  onMessage(bytes: Uint8Array): void {
    if (this.stage === 'over') return
    const nowMs = this.host.core.clock.now()
    this.heardMs = nowMs
    if (this.stage !== 'open' || bytes.length > this.host.limits.messageBytes || this.isFormer) return this.end()
    if (!this.flood.take(nowMs)) return this.cut('requestsPerSecond', 'far too many requests')
    const request = decodeRequest(bytes)
    if (request === undefined || firstVersionOf(request.type) > this.entrant.version) return this.end()
    this.onRequest(request, nowMs)
  }

  /** Closes the connection and releases everything that the guest holds. */
  end(): void {
    if (this.stage === 'over') return
    const wasOpen = this.stage === 'open'
    this.stage = 'over'
    this.cancelCheck()
    this.cancelRenewal()
    this.cancelLeaving?.()
    this.rights?.close()
    this.feed?.close()
    this.seat?.end(true)
    if (wasOpen) {
      this.watches.close()
      this.reads.states.close()
    }
    this.allowance?.spenders.delete(this)
    this.link.close()
    this.onEnd()
  }

  /** As `end`, for a guest that does not come back. */
  expel(): void {
    this.seat?.end(false)
    this.end()
  }

  /** Ends the connection because of a limit. Requests that time out meanwhile name it. */
  private cut(limit: string, meaning: string): void {
    this.refuse('TIMEOUT', overLimit(limit, meaning).message)
  }

  private async admit(): Promise<void> {
    const { core, clock, rules } = this.host
    const { who, signed, visitor, run, account } = this.entrant
    this.admitted = { id: who.id, issuedMs: signed?.issuedMs ?? 0 }
    const turn = () => this.allowance && turnOfReadRule(this.host, this.allowance.busy)
    const rights = new RightsWatch(this.host, who, () => this.onRights(rights), turn)
    this.rights = rights
    await rights.start()
    const registration = this.entrant.wishes.ancestry ? await this.host.registration?.text() : undefined
    const { name, version } = await core.snapshot(readDefaults)
    core.release(name)
    const admitted = await admission(core, this.admitted)
    if (admitted === undefined) throw blockedGuest()
    this.admitted = admitted
    if (this.stage !== 'rights') return rights.close()
    const { access } = rights.current
    if (access === undefined) throw accessUnknown()
    if (access === false) throw new ForGuest(noAccess(who.id))
    this.access = access
    if (access === 'member') this.host = { ...this.host, ...this.host.members }
    const { host } = this
    const { limits } = host
    this.flood = this.floodBudget(0)
    // The two messages of the handshake.
    this.flood.spend(clock.now(), 2)
    this.reads = new GuestReads(core, limits, host.memory, host.documents)
    this.watches = new GuestWatches(host, () => this.commitsWaitMs())
    this.allowance = host.allowances.join(account ?? who.id, this)
    this.reads.states.countIn(this.allowance.snapshots)
    this.writes = new GuestWrites(host, {
      ...admitted,
      who,
      visitor,
      run,
      account,
      order: account === undefined ? undefined : this.allowance.singleCalls,
      protocol: this.entrant.version,
      rights,
      busy: this.allowance.busy,
    })
    this.stage = 'open'
    const about = host.about()
    // The entrance has checked it. A restored room has two.
    const { roomId = about.roomId } = this.entrant.wishes
    this.send({
      type: 'welcome',
      id: who.id,
      claims: who.claims,
      version: parseVersion(version) ?? 0,
      rules: rules.version,
      rights: rights.mark,
      messageBytes: Math.floor(limits.messageBytes),
      about:
        this.entrant.version >= 2
          ? {
              ...about,
              roomId,
              fields: true,
              ...(access === 'member' && { access, history: rights.dataHistory, registration }),
            }
          : undefined,
    })
    if (signed === undefined) return
    // The guest comes back at once, with a new token.
    const leftMs = signed.expiresMs - clock.wall()
    this.cancelRenewal = clock.after(Math.min(leftMs > 2 * renewMs ? leftMs - renewMs : leftMs, delayMsMax), () =>
      this.end(),
    )
  }

  /** @param beside Requests a second that have limits of their own. */
  private floodBudget(beside: number): Budget {
    const { requestsBurst, requestsPerSecond } = this.host.limits
    const nowMs = this.host.clock.now()
    return new Budget((requestsBurst + beside) * floodFactor, requestsPerSecond * floodFactor + 2 * beside, nowMs)
  }

  private onRights(rights: RightsWatch): void {
    if (this.stage !== 'open') return
    this.watches.check(rights)
    const { access = this.access } = rights.current
    if (access === this.access || this.cancelLeaving !== undefined) return
    this.seat?.end(access !== false && this.access === 'guest')
    // Its own write may have changed it, and the commits before that one are still its due.
    const { clock } = this.host
    const leave = (): void => {
      const { code, message } = noAccess(this.entrant.who.id)
      if (rights.current.access === false) this.refuse(code, message)
      else this.end()
    }
    this.cancelLeaving = clock.after(leavingMs, leave)
    void Promise.all([this.writes!.settled, this.feed?.drained]).then(() => clock.after(0, leave))
  }

  private onRequest(request: GuestRequest, nowMs: number): void {
    const { cost } = requests[request.type]
    switch (request.type) {
      case 'bye':
        return this.expel()
      case 'presence':
        return this.onPresence(request)
      case 'release':
        return this.reads.states.release(request.state)
      case 'requestProgress':
        return this.watches.requestProgress(request.watch)
      case 'unwatch':
        return this.watches.end(request.watch)
      case 'declare':
        return this.writes!.declare(request.fields)
      case 'hurry':
        return this.feed?.hurry()
      // This host has not offered it.
      case 'renew':
        return this.end()
      case 'ping':
        return this.answer(request.number, { type: 'pong' })
      case 'next': {
        this.inFlight++
        const isFirst = this.watches.ask(request.watch, commits => {
          this.inFlight--
          const answer: Answer =
            commits instanceof Uint8Array
              ? { type: 'commits', batches: commits }
              : errorAnswer(commits.error, this.host.report)
          this.answer(request.number, answer)
        })
        // No client asks twice.
        return isFirst ? undefined : this.end()
      }
      default: {
        const refusal =
          (cost > 0 ? this.overload(request, nowMs) : undefined) ??
          (request.type === 'write' || request.type === 'call' || request.type === 'invoke'
            ? this.writeOverload(nowMs)
            : undefined)
        this.answerWith(request.number, refusal === undefined ? this.execute(request) : Promise.reject(refusal))
      }
    }
  }

  private onPresence({ number, key, request }: GuestRequest & { readonly type: 'presence' }): void {
    const { host, access, entrant } = this
    // Its access has changed, and its next connection gets an answer.
    if (this.cancelLeaving !== undefined) return
    const turn = () => turnOfReadRule(host, this.allowance!.busy)
    if (this.seat === undefined) this.flood = this.floodBudget(seatRequestsPerSecond)
    this.seat ??= new GuestSeat(host, { who: entrant.who, access, key, turn, end: () => this.end() })
    const answer = this.seat.answer(key, request)
    if (answer === undefined) this.end()
    else this.answerWith(number, answer)
  }

  private async execute(request: Executed): Promise<Answer> {
    const rights = this.rights!
    switch (request.type) {
      case 'get':
      case 'page':
        return this.reads.read(request, rights)
      case 'hold':
        return this.reads.hold(request)
      case 'watch':
        await rights.allow(request)
        return this.watch(request, rights)
      case 'write':
      case 'call':
        return this.writes!.write(request)
      case 'invoke':
        return this.writes!.write(directCall(request, this.entrant.run))
      case 'rows':
      case 'changes':
        if (this.access !== 'member') throw new ForGuest(new HarmonyError('FORBIDDEN', 'only members have a copy'))
        this.feed ??= new CopyFeed(
          this.host.core,
          rights,
          this.entrant.visitor,
          this.entrant.wishes.ancestry ? this.host.sealed : undefined,
        )
        return this.feed.answer(request)
      case 'latest':
        return { type: 'latest', version: await latestVersion(this.host.core) }
      case 'compare': {
        const { core } = this.host
        const version = await latestVersion(core)
        return { type: 'compared', version, ancestry: ancestryFor(core.epochs?.() ?? [], request.ancestry) }
      }
      case 'wasLost':
        return { type: 'lost', isLost: (await this.host.registration?.isLost(request.registration)) === true }
      case 'done':
        return this.reads.done(request, this.entrant.visitor)
    }
  }

  /** Nothing may wait between the check of the limit and `start`, which counts the watch. */
  private async watch({ ranges, since }: Executed & { readonly type: 'watch' }, rights: RightsWatch): Promise<Answer> {
    const { watches } = this.host.limits
    if (this.allowance!.held('watches') >= watches)
      throw overLimit('watches', `a guest has at most ${watches} watches at a time`)
    return { type: 'watching', ...(await this.watches.start(ranges, since, rights)) }
  }

  private bytesOverload(): ForGuest | undefined {
    const { core, limits } = this.host
    if (this.allowance!.sent.waitMs(core.clock.now()) === 0) return undefined
    return overLimit('bytesPerSecond', `a guest receives ${limits.bytesPerSecond} bytes a second`)
  }

  private writeOverload(nowMs: number): ForGuest | undefined {
    const { writesPerSecond, writesBurst } = this.host.limits
    return this.allowance!.writes.take(nowMs)
      ? undefined
      : overLimit('writesPerSecond', `a guest has ${writesPerSecond} writes a second, ${writesBurst} in a burst`)
  }

  private overload(request: GuestRequest, nowMs: number): ForGuest | undefined {
    const { limits, memory } = this.host
    const { requestsPerSecond, requestsBurst, memoryBytes } = limits
    const allowance = this.allowance!
    const lookups = lookupsOf(request)
    if (lookups > lookupsMax)
      return new ForGuest(new HarmonyError('TOO_LARGE', `a request of a guest looks at most at ${lookupsMax} keys`))
    if (!allowance.requests.take(nowMs))
      return overLimit(
        'requestsPerSecond',
        `a guest has ${requestsPerSecond} requests a second, ${requestsBurst} in a burst`,
      )
    allowance.requests.spend(nowMs, Math.floor(lookups / lookupsPerRequest))
    if (allowance.held('requests') >= requestsBurst)
      return overLimit('requestsBurst', `a guest has at most ${requestsBurst} requests at a time`)
    return (
      this.bytesOverload() ??
      (memory.bytes > memoryBytes ? overLimit('memoryBytes', 'the host is busy with other guests') : undefined)
    )
  }

  private answerWith(number: number, answer: Promise<Answer>): void {
    this.inFlight++
    answer
      .catch(error => errorAnswer(error, this.host.report))
      .then(result => {
        this.inFlight--
        this.answer(number, result)
      })
      .catch(error => {
        // A bug costs one guest its connection, not the host its life.
        this.host.report(error)
        this.end()
      })
  }

  private answer(number: number, given: Answer): void {
    // Guests of version 1 close the connection at a field that they do not know.
    const answer = given.type === 'error' && this.entrant.version < 2 ? { ...given, refusedBy: undefined } : given
    const send = (): void => {
      // Reads that came at once have all passed the limit before the first answer was counted.
      const refusal = answer.type === 'entries' || answer.type === 'page' ? this.bytesOverload() : undefined
      if (refusal === undefined) this.send({ type: 'answer', number, answer })
      else this.answer(number, errorAnswer(refusal, this.host.report))
    }
    if (withData.has(answer.type)) this.unlessExcluded(send)
    else send()
  }

  private unlessExcluded(send: () => void): void {
    if (this.stage === 'over') return
    const { core, inForce, blockedTokens, report } = this.host
    const guest = this.admitted!
    const act = (exclusion: Exclusion): void => {
      if (exclusion === undefined) return send()
      if (exclusion !== 'blocked') return this.end()
      blockedTokens.add(guest)
      this.expel()
    }
    const fail = (error: unknown): void => {
      if (!isPassing(error)) report(error)
      this.end()
    }
    try {
      const exclusion = exclusionOf(core, guest, inForce)
      if (exclusion instanceof Promise) exclusion.then(act).catch(fail)
      else act(exclusion)
    } catch (error) {
      fail(error)
    }
  }

  refuse(code: HarmonyError['code'], message: string): void {
    this.send({ type: 'refused', code, message })
    this.end()
  }

  private send(message: HostMessage): void {
    if (this.stage === 'over') return
    if (this.isFormer) return this.end()
    if (message.type === 'welcome' || message.type === 'answer') this.tellAncestry()
    const { limits, memory, core } = this.host
    const bytes = encodeHostMessage(message)
    const { length } = bytes
    this.allowance?.sent.spend(core.clock.now(), length)
    this.unsentBytes += length
    memory.bytes += length
    this.link.send(bytes, () => {
      this.unsentBytes -= length
      memory.bytes -= length
    })
    // It reads too slowly, or not at all.
    if (this.unsentBytes > 2 * limits.bytesBurst) this.end()
  }

  private tellAncestry(): void {
    const epochs = this.entrant.wishes.ancestry ? this.host.core.epochs?.() : undefined
    const newest = epochs?.at(-1)?.id ?? ''
    if (epochs === undefined || newest === this.toldEpoch) return
    this.toldEpoch = newest
    this.send({ type: 'ancestry', ancestry: ancestryOf(epochs) })
  }

  /** The peer has other data now. */
  get isFormer(): boolean {
    return this.host.core.lineage?.() !== this.lineage
  }

  /** Requests are refused above the same limits. */
  private commitsWaitMs(): number {
    const { core, memory, limits } = this.host
    const waitMs = this.allowance!.sent.waitMs(core.clock.now())
    return memory.bytes > limits.memoryBytes ? Math.max(waitMs, crowdedMs) : waitMs
  }

  private checkAlive(): void {
    const { core, clock } = this.host
    const silentMs = core.clock.now() - this.heardMs
    if (this.stage !== 'open' || silentMs >= idleMs) return this.end()
    this.cancelCheck = clock.after(idleMs - silentMs, () => this.checkAlive())
  }
}
