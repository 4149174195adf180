/**
 * Brings the clients' commands into the Raft log. A follower forwards them to the leader. The
 * leader appends them, makes them wait, or *returns* them with a reason, so that the client
 * (`writes.ts`) can send them again or fail them. Success needs no reply: the client's own replica
 * applies the entry.
 *
 * A link that is up loses nothing, so a command is normally sent again only to another leader, or
 * over a new link. A timer covers the remaining case, a leader that has dropped the command, for
 * example because it had not started the group yet. The timer allows for slow links, and stands
 * still while large messages make progress.
 *
 * A command that waits for storage on a witness, or for an entry to be applied (SEQ3), stays on the
 * leader, with later ones behind it. If it were returned, others could overtake it for ever.
 *
 * An *addition* (`db.add`) never reaches the log. The leader reads the stored number, and replaces
 * the addition by a put of the sum.
 *
 * ADD8  While the numbers of a command are read from the disk, later commands wait behind it. So
 *       writes keep their order.
 * ADD9  A leader of release 0.2 does not know additions, so the client's own peer replaces them
 *       before it forwards the command. Therefore additions work at every format level.
 */
import { unwrap } from '../../../base/errors.ts'
import type { GroupId, PeerId } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import type { Clock } from '../../../platform.ts'
import type { ProposeResult } from '../../raft/types.ts'
import { roughOps } from '../../raft-group/additions/addition.ts'
import type { StoredNumbers } from '../../raft-group/additions/forecast.ts'
import { plainWrite } from '../../raft-group/additions/plain.ts'
import type { Replica } from '../../raft-group/replica.ts'
import { createsSpace, isReadable, withInitialConfiguration } from '../../raft-group/space-rows.ts'
import {
  type Command,
  decodeBody,
  encodeBody,
  encodeOwnBody,
  isAdding,
  type SessionId,
  stampsOf,
  type Write,
  type WritesCommand,
} from '../../raft-group/state-machine/command.ts'
import { firstKey } from '../../storage/engine.ts'
import type { Links } from '../network/links.ts'
import { stretchedMs } from '../network/margin.ts'
import type { PeerMessage, ReturnReason } from '../network/wire.ts'
import { Sequencer } from './sequencer.ts'
import type { PostResult } from './writes.ts'

/** Time without an answer after which a small command is sent again on a fast connection. */
const resendMs = 2000
/** Slower than the slowest connection on which a write meets its default deadline. */
const slowBytesPerMs = 32
/**
 * The longest wait on the leader. Then the commands are returned, so that those whose callers have
 * given up do not pile up.
 */
const spaceWaitMsMax = 30_000

/** How long a command waits for a lock. Then it is returned, so its client can report the cause. */
const lockWaitMs = 1000

/**
 * The longest key that is accepted: above all keys of users and indexes, within the engine's limit.
 */
const keyBytesMax = 0xf000

/**
 * Whether the state machine can execute the command. If one that it cannot were in the log, it
 * would stop all replicas, and again at each start. The sender may be of another version, or
 * broken.
 */
const isExecutable = (command: Command): boolean =>
  command.type !== 'writes' ||
  command.writes.every(write =>
    roughOps(write).every(op => op.key.length <= keyBytesMax && (op.key[0] ?? 0) >= firstKey[0]! && isReadable(op)),
  )

/** A command on its way into the log. */
interface Passing {
  readonly session: SessionId
  readonly serial: number
  readonly command: Command
  /** Only for an ordered command: the serial of the write that must be appended first (SEQ1). */
  readonly after: number | undefined
  /** Undefined for a command of this peer. */
  readonly forwarded?: { readonly from: PeerId; readonly body: Uint8Array } | undefined
  /** Set once it has met a lock: the time at which it is returned to its client. */
  readonly lockedUntilMs?: number
  /** It owns its bytes already; see `kept`. */
  readonly isKept?: boolean
}

const isOrdered = (
  passing: Passing,
): passing is Passing & { readonly command: WritesCommand; readonly after: number } =>
  passing.after !== undefined && passing.command.type === 'writes'

const isDecision = ({ phase }: Write): boolean => phase?.type === 'decide' || phase?.type === 'decideAtHome'

/** `undefined`: the command is on its way. */
type Refusal = ReturnReason | undefined

/** Proposes a command with the fields that only the leader can fill in. */
function propose(replica: Replica, { command, forwarded }: Passing, numbers: StoredNumbers | undefined): ProposeResult {
  let whole = replica.prepared.filled(command)
  if (createsSpace(whole)) {
    const { configuration } = replica.status()
    // A joint configuration lasts only for a moment.
    if (configuration.outgoing.length > 0) return { ok: false, reason: 'pending' }
    whole = withInitialConfiguration(whole, configuration)
  }
  if (numbers !== undefined && isAdding(whole))
    return replica.propose({ command: whole, numbers }, stampsOf(command), forwarded?.from)
  const bytes = whole === command && forwarded !== undefined ? forwarded.body : encodeOwnBody(whole)
  return replica.propose(bytes, stampsOf(command), forwarded?.from)
}

export interface ForwardingDeps {
  readonly self: PeerId
  readonly group: GroupId
  readonly clock: Pick<Clock, 'now' | 'soon'>
  readonly links: Pick<Links, 'send' | 'qualityOf' | 'bulkBytesFrom' | 'unsentBulkBytes' | 'adverts' | 'keepsOrder'>
  replica(): Replica | undefined
  /**
   * Asked on the leader before it appends. After `pending`, the command waits, and `resume` asks
   * again.
   */
  refusalOf?(command: Command): Refusal
  /** Changes while a large entry is on its way to a witness. */
  witnessProgress?(): number
  /** A command of this peer had to wait, and was then not accepted. */
  returned(session: SessionId, serial: number, reason: ReturnReason): void
}

export class Forwarding {
  private readonly deps: ForwardingDeps
  /** The byte counters of large messages at the last check, and when they last showed progress. */
  private transfer = { arrived: 0, unsent: 0, atMs: Number.NEGATIVE_INFINITY }
  /**
   * The commands that are held up, in order. Without `untilMs` they wait for numbers to be read
   * from the disk (ADD8). With it, they wait until the first one is no longer `pending`.
   */
  private waiting: { readonly replica: Replica; readonly behind: Passing[]; readonly untilMs?: number } | undefined
  private sequencer: Sequencer | undefined
  /** Ordered commands that wait for the decision of a transaction across spaces (SEQ2). */
  private locked: Passing[] = []

  constructor(deps: ForwardingDeps) {
    this.deps = deps
  }

  /** See `WritesDeps.leaderKeepsOrder`. */
  get leaderKeepsOrder(): boolean {
    const leader = this.deps.replica()?.leader
    return leader !== undefined && (leader === this.deps.self || this.deps.links.keepsOrder(leader))
  }

  post(session: SessionId, serial: number, command: Command, after: number | undefined): PostResult {
    const replica = this.deps.replica()
    if (replica?.leader === undefined) return 'later'
    const refusal = this.pass(replica, { session, serial, command, after })
    if (refusal !== 'quota' && refusal !== 'no-spaces') return refusal === undefined ? 'sent' : 'later'
    this.deps.clock.soon(() => this.giveBack({ session, serial }, refusal))
    return 'sent'
  }

  /** Call it when `refusalOf` may have another answer, or entries were applied. */
  resume(): void {
    const { waiting, deps } = this
    if (this.locked.length > 0) this.returnLocked()
    if (waiting?.untilMs === undefined) return
    const { replica, behind, untilMs } = waiting
    const isCurrent = replica === deps.replica()
    const isOver = !isCurrent || replica.leader !== deps.self || deps.clock.now() > untilMs
    if (!isOver && this.refusalOf(replica, behind[0]!) === 'pending') return
    this.waiting = undefined
    if (!isCurrent) return
    // Ordered commands go first. An unordered one may take locks, and each ordered command behind
    // it would have to wait for another commit (SEQ3).
    const sorted = [...behind.filter(isOrdered), ...behind.filter(next => !isOrdered(next))]
    const due = isOrdered(behind[0]!) ? sorted : behind
    for (const next of due) this.giveBack(next, isOver ? 'pending' : this.pass(replica, next))
  }

  private returnLocked(): void {
    const { deps, locked } = this
    const nowMs = deps.replica()?.leader === deps.self ? deps.clock.now() : Number.POSITIVE_INFINITY
    this.locked = locked.filter(({ lockedUntilMs }) => lockedUntilMs! > nowMs)
    for (const next of locked) if (next.lockedUntilMs! <= nowMs) this.giveBack(next, 'pending')
  }

  private awaitDecision(passing: Passing, lockedUntilMs: number): undefined {
    this.locked.push({ ...kept(passing), lockedUntilMs })
  }

  private sequencerOf(replica: Replica): Sequencer {
    const { term } = replica
    if (this.sequencer?.replica !== replica || this.sequencer.term !== term)
      this.sequencer = new Sequencer(replica, term)
    return this.sequencer
  }

  /** On the leader. `pending`: the command has to wait here. */
  private refusalOf(replica: Replica, passing: Passing): Refusal {
    const refusal = this.deps.refusalOf?.(passing.command)
    return (
      refusal ?? (isOrdered(passing) && this.sequencerOf(replica).isInDoubt(passing.command) ? 'pending' : undefined)
    )
  }

  /** On the leader: proposes the command, unless it has to wait or is refused. */
  private append(replica: Replica, passing: Passing, numbers: StoredNumbers | undefined): Refusal {
    const refusal = this.refusalOf(replica, passing)
    if (refusal !== undefined) return this.refuse(replica, passing, refusal)
    const sequencer = this.sequencerOf(replica)
    const { command } = passing
    if (isOrdered(passing)) {
      if (!sequencer.isNext(passing.command, passing.after)) {
        const untilMs = this.locked.find(({ session }) => session === passing.session)?.lockedUntilMs
        return untilMs === undefined ? 'pending' : this.awaitDecision(passing, untilMs)
      }
      const at = sequencer.firstLocked(passing.command)
      if (at > 0) return this.split(replica, passing, at)
      if (at === 0) return this.awaitDecision(passing, passing.lockedUntilMs ?? this.deps.clock.now() + lockWaitMs)
    }
    // The commands that wait for a lock come right after a decision, before the next lock is taken.
    const decided = this.locked.length > 0 && command.type === 'writes' ? command.writes.findIndex(isDecision) + 1 : 0
    if (command.type === 'writes' && decided > 0 && decided < command.writes.length)
      return this.split(replica, { ...passing, command }, decided)
    const result = propose(replica, passing, numbers)
    if (!result.ok) return result.reason
    sequencer.appended(command, isOrdered(passing), result.index)
    if (decided > 0) for (const next of this.locked.splice(0)) this.giveBack(next, this.pass(replica, next))
    return undefined
  }

  /**
   * Makes a `pending` command wait. Splits one that exceeds the quota, so that each write is judged
   * by itself, and a delete does not fail with the put beside it.
   */
  private refuse(replica: Replica, passing: Passing, refusal: ReturnReason): Refusal {
    const { clock } = this.deps
    const { command } = passing
    if (refusal === 'pending') {
      this.waiting = { replica, behind: [kept(passing)], untilMs: clock.now() + spaceWaitMsMax }
      return undefined
    }
    if (refusal !== 'quota' || command.type !== 'writes' || command.writes.length < 2) return refusal
    return this.split(replica, { ...passing, command }, command.writes.length >> 1)
  }

  /** Splits the command in two at this position, and passes on both halves in order. */
  private split(replica: Replica, passing: Passing & { readonly command: WritesCommand }, at: number): Refusal {
    const { command } = passing
    let { after } = passing
    for (const writes of [command.writes.slice(0, at), command.writes.slice(at)]) {
      const part = kept({
        ...passing,
        serial: writes[0]!.serial,
        after,
        command: { ...command, writes },
        isKept: false,
      })
      const reason = this.pass(replica, part)
      if (reason !== undefined) this.deps.clock.soon(() => this.giveBack(part, reason))
      // The client treats the later writes as returned, too, so the second half is not passed on.
      if (reason !== undefined && reason !== 'quota') break
      if (after !== undefined) after = writes.at(-1)!.serial
    }
    return undefined
  }

  /**
   * Takes a command: queues it behind those that are held up, or reads its numbers and delivers it.
   */
  private pass(replica: Replica, passing: Passing): Refusal {
    if (this.waiting?.replica === replica) {
      const { behind, untilMs } = this.waiting
      if (untilMs === undefined || !behind.some(other => repeats(passing, other))) behind.push(kept(passing))
      return undefined
    }
    const { command } = passing
    if (!isAdding(command) || !this.addsHere(replica)) return this.deliver(replica, passing, undefined)
    let atOnce: StoredNumbers | undefined
    let resume = (numbers: StoredNumbers): void => {
      atOnce = numbers
    }
    replica.readNumbers(command, numbers => resume(numbers))
    if (atOnce !== undefined) return this.deliver(replica, passing, atOnce)
    const first = kept(passing)
    const behind: Passing[] = []
    this.waiting = { replica, behind }
    resume = numbers => {
      if (replica !== this.deps.replica()) return
      this.waiting = undefined
      this.giveBack(first, this.deliver(replica, first, numbers))
      for (const next of behind) this.giveBack(next, this.pass(replica, next))
    }
    return undefined
  }

  /** Whether this peer replaces additions: it leads, or the leader is too old to do so (ADD9). */
  private addsHere({ leader }: Replica): boolean {
    const { self, links } = this.deps
    const advert = leader === undefined ? undefined : links.adverts.get(leader)
    return leader === self || (advert !== undefined && advert.level === undefined)
  }

  /** @param numbers Present if this peer replaces the additions of the command. */
  private deliver(replica: Replica, passing: Passing, numbers: StoredNumbers | undefined): Refusal {
    const { self, group, links } = this.deps
    const { leader } = replica
    const { session, serial, after, command } = passing
    if (leader === self) return this.append(replica, passing, numbers)
    if (leader === undefined || passing.forwarded !== undefined) return 'not-leader'
    replica.wake()
    const body = encodeBody(numbers !== undefined && isAdding(command) ? unchained(command, numbers) : command)
    return links.send(leader, { type: 'forward', group, session, serial, after, body }) ? undefined : 'not-leader'
  }

  /** Returns the command to its client, if there is a reason to. */
  private giveBack(
    { session, serial, forwarded }: Pick<Passing, 'session' | 'serial' | 'forwarded'>,
    reason: Refusal,
  ): void {
    if (reason === undefined) return
    const { group, links } = this.deps
    if (forwarded === undefined) this.deps.returned(session, serial, reason)
    else links.send(forwarded.from, { type: 'returned', group, session, serial, reason })
  }

  /** See `WritesDeps.progressMs`. */
  progressMs(): number {
    const { self, clock, links } = this.deps
    const leader = this.deps.replica()?.leader
    const before = this.transfer
    if (leader === undefined) return before.atMs
    const arrived = links.bulkBytesFrom(leader) + (this.deps.witnessProgress?.() ?? 0)
    let unsent = 0
    for (const peer of leader === self ? links.adverts.keys() : [leader]) unsent += links.unsentBulkBytes(peer)
    const atMs = arrived !== before.arrived || unsent < before.unsent ? clock.now() : before.atMs
    this.transfer = { arrived, unsent, atMs }
    return atMs
  }

  /** See `WritesDeps.resendAfterMs`. */
  resendAfterMs(bytes: number): number {
    const { self, clock, links } = this.deps
    const leader = this.deps.replica()?.leader
    // What this peer has proposed stays in its log for as long as it leads.
    if (leader === undefined || leader === self) return Number.POSITIVE_INFINITY
    const ms = stretchedMs(links, [leader], resendMs) + bytes / slowBytesPerMs
    // The command may still be leaving, or its answer may wait behind a large entry.
    return clock.now() - this.progressMs() < ms ? Number.POSITIVE_INFINITY : ms
  }

  /** A command from a peer that takes this one for the leader. */
  received(from: PeerId, { session, serial, after, body }: PeerMessage & { readonly type: 'forward' }): void {
    const replica = this.deps.replica()
    if (replica === undefined) return
    const decoded = decodeBody(body)
    const forwarded = { from, body }
    if (!decoded.ok || !isExecutable(decoded.value)) return this.giveBack({ session, serial, forwarded }, 'invalid')
    const passing = { session, serial, after, command: decoded.value, forwarded }
    this.giveBack(passing, this.pass(replica, passing))
  }
}

/**
 * Whether `next` is a resend of a command that waits here. It is dropped, because both copies would
 * take space.
 */
const repeats = (next: Passing, { session, serial, forwarded }: Passing): boolean =>
  next.serial === serial && next.session === session && next.forwarded?.body.length === (forwarded?.body.length ?? -1)

/** Copies a command that has to wait, because the caller or the link may reuse its buffers. */
function kept(passing: Passing): Passing {
  if (passing.isKept) return passing
  const body = encodeBody(passing.command)
  const { forwarded } = passing
  return {
    ...passing,
    isKept: true,
    command: unwrap(decodeBody(body)),
    forwarded: forwarded && { from: forwarded.from, body },
  }
}

/**
 * Replaces additions on a follower (ADD9). Only the leader knows the versions that earlier writes
 * will get, so each addition builds on the stored number, and not on the sum before it.
 */
const unchained = (command: WritesCommand, numbers: StoredNumbers): WritesCommand => ({
  ...command,
  writes: command.writes.map(write => plainWrite(write, key => numbers.get(keyText(key))!)),
})
