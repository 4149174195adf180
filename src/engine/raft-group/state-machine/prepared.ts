/**
 * The participant's half of two-phase commit (`two-phase-commit/coordinator.ts`). A prepared
 * transaction has passed validation, and waits here until it is committed or rolled back. It locks
 * what it read and what it will write, so that no later write can make its commit fail.
 *
 * There are two kinds:
 *
 * - A *held* transaction was prepared by a user, who also decides it, perhaps minutes later. The
 *   decision is an entry in this log. If it spans several spaces, each of them holds a *part*.
 * - An *undecided* transaction is a participant in a commit across spaces. It is decided in the log
 *   of another group, its *home*, and may have committed there before this group learns of it.
 *
 * This table is part of the replicated state, so every rule here depends on the log alone, and
 * never on a clock. Even the expiry of a transaction is a decision in the log, which the leader
 * proposes (`cluster/clients/prepared-deadlines.ts`). All replicas must have the same limits.
 *
 * PREP1  Until it is decided, a prepared transaction holds exclusive locks on what it writes, and
 *        shared locks on the keys and ranges that its validation checked (at `serializable`,
 *        everything that it read).
 * PREP2  A write is refused (`held`) if it writes anything locked. A prepare is also refused if its
 *        validation checks anything that is locked exclusively.
 * PREP3  The first decision in the log wins. The newest `decidedMax` decisions about held
 *        transactions are remembered, and answer repeated ones. For undecided transactions, the
 *        home does that.
 *
 * So at its decision, everything that a prepared transaction read is as it was when it was
 * prepared, and no other prepared transaction has read what it will change. The effect is the same
 * as if all of it happened at the decision, whose timestamp its writes have. A plain write may have
 * read keys that a held transaction locks exclusively: it saw committed data, and is serialized
 * before the decision.
 *
 * PREP4  A write is refused (`busy`) if it writes anything that an undecided transaction has
 *        locked, or if its validation checks anything that such a transaction writes. The second
 *        condition is needed because the home may have committed already, which makes the old value
 *        stale.
 *
 * For the same reason, readers wait for the decision when they meet a key that an undecided
 * transaction writes (`raft-group/undecided.ts`), but ignore the locks of held transactions.
 *
 * PREP5  To be committed, a held part becomes a participant. It keeps its locks, so it needs no
 *        validation. It is refused (`busy`) if another transaction has locked what it changes,
 *        which only a freeze of the whole group can do. After a rollback it is held again.
 * PREP6  A held transaction with parts commits only by two-phase commit: `prepareParticipant` for
 *        the parts, then `decideAtHome`. A part has no time limit of its own. Its leader drops it
 *        when the home no longer holds the transaction.
 */
import { assert } from '../../../base/assert.ts'
import { copyBytes, equalBytes } from '../../../base/bytes.ts'
import type { Timestamp } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import { SpanIndex, type Spanned } from '../../locks/span-index.ts'
import { isEmpty, keySpan, rangeSpan, type Span } from '../../locks/spans.ts'
import type { Command, RangeCheck, Write, WriteOp } from './command.ts'
import {
  type Decide,
  type Decision,
  type HeldPart,
  isAcrossSpaces,
  isStored,
  type Phase,
  type Prepare,
  type PrepareParticipant,
} from './phase.ts'
import { decidedMax, lockedKeysMax, lockedRangesMax, preparedBytesMax, preparedMax } from './prepared-limits.ts'
import type { Outcome } from './sessions.ts'

/** A prepared transaction of either kind, as it is stored. */
export interface Kept<P extends Prepare | PrepareParticipant = Prepare | PrepareParticipant> {
  /** Milliseconds since 1970, by the clock of the leader that proposed it. */
  readonly sinceMs: number
  readonly write: Write & { readonly phase: P }
}

/** The held transaction, `decided` if it has ended recently, or undefined if it is unknown. */
export type FoundHeld = Kept<Prepare> | 'decided' | undefined

interface Decided {
  readonly decision: Decision
  /** Timestamp of the decision. */
  readonly at: Timestamp
}

export interface PreparedTable {
  /** In the order of the log. */
  readonly kept: readonly Kept[]
  /** The first one is forgotten next. */
  readonly decided: readonly (readonly [id: string, Decided])[]
}

interface Lock extends Spanned {
  readonly owner: string
  readonly isExclusive: boolean
  /** The owner is a participant in a commit across spaces, and not held by a user. */
  readonly isUndecided: boolean
}

/** A prepared transaction of either kind, with what is derived from it in memory. */
interface Held extends Kept {
  readonly cost: Cost
  readonly locks: readonly Lock[]
}

/** The most bytes that `filled` copies into one command, unless a single transaction has more. */
const filledBytesMax = 64 * 1024

interface Cost {
  readonly bytes: number
  readonly keys: number
  readonly ranges: number
}

export interface PreparedStatus {
  readonly transactions: number
  /** Number of keys that they will write. */
  readonly keys: number
  readonly bytes: number
}

export class PreparedTransactions {
  private readonly byId = new Map<string, Held>()
  private readonly decided = new Map<string, Decided>()
  private locks = new SpanIndex<Lock>()
  /** Total cost of all prepared transactions. */
  bytes = 0
  keys = 0
  ranges = 0
  /** Number of undecided transactions. */
  undecidedCount = 0

  get size(): number {
    return this.byId.size
  }

  get status(): PreparedStatus {
    let [transactions, keys] = [0, 0]
    for (const { write } of this.byId.values()) {
      keys += write.ops.length
      // The home counts the transaction, and each space its keys.
      if (write.phase.type === 'prepareParticipant' || write.phase.partOf === undefined) transactions++
    }
    return { transactions, keys, bytes: this.bytes }
  }

  /** Transactions that users have prepared, and parts of them, in the order of the log. */
  get held(): readonly Kept<Prepare>[] {
    return [...this.byId.values()].filter(isHeld)
  }

  /** What is known of a transaction that a user holds, or held lately. */
  find(id: string): FoundHeld {
    const held = this.byId.get(id)
    if (held !== undefined) return isHeld(held) ? held : undefined
    return this.decided.has(id) ? 'decided' : undefined
  }

  /** The participants in commits across spaces, in the order of the log. */
  get undecided(): readonly Kept<PrepareParticipant>[] {
    return this.undecidedCount === 0 ? [] : [...this.byId.values()].filter(isUndecided)
  }

  /** When this participant was prepared, as `Kept.sinceMs`. Undefined if it is not undecided. */
  undecidedSinceMs(id: string): number | undefined {
    const kept = this.byId.get(id)
    return kept !== undefined && isUndecided(kept) ? kept.sinceMs : undefined
  }

  /** Why a write is refused although its conditions hold; undefined if it is not. */
  refusal(write: Write): Outcome | undefined {
    const { phase } = write
    const refusal = isStored(phase) ? this.refusalToStore(write, phase) : undefined
    if (refusal !== undefined) return refusal
    const lock = this.byId.size === 0 ? undefined : this.obstacle(write)
    return lock === undefined ? undefined : { type: lock.isUndecided ? 'busy' : 'held', by: lock.owner }
  }

  /** Why a transaction cannot be stored, whatever others have locked. */
  refusalToStore(write: Write, { id }: Prepare | PrepareParticipant): Outcome | undefined {
    if (this.byId.has(id) || this.decided.has(id)) return { type: 'exists' }
    return this.hasRoom(write) ? undefined : { type: 'full' }
  }

  private hasRoom(write: Write): boolean {
    return this.byId.size < preparedMax && hasRoomBeside(this, write)
  }

  /** The first lock that is in the way of a write. */
  private obstacle({ ops, checks, ranges, phase }: Write): Lock | undefined {
    let found: Lock | undefined
    const any = (lock: Lock): boolean => {
      found = lock
      return true
    }
    for (const { key } of ops) if (this.locks.some(keySpan(key), any)) return found
    if (phase === undefined && this.undecidedCount === 0) return undefined
    const written = (lock: Lock): boolean => lock.isExclusive && (phase !== undefined || lock.isUndecided) && any(lock)
    for (const { key } of checks) if (this.locks.some(keySpan(key), written)) return found
    for (const { from, to } of ranges) if (this.locks.some(rangeSpan(from, to), written)) return found
    return undefined
  }

  /**
   * Stores a prepare that was validated and not refused. Copies the write, because its bytes are a
   * view of the log entry.
   */
  add(write: Write, phase: Prepare | PrepareParticipant, sinceMs: number): void {
    assert(!this.byId.has(phase.id), 'a transaction is prepared once')
    this.keep({ sinceMs, write: copied(write, phase) })
  }

  private keep(kept: Kept): void {
    const { phase } = kept.write
    const cost = costOf(kept.write)
    const locks = locksOf(kept.write)
    this.byId.set(phase.id, { ...kept, cost, locks })
    for (const lock of locks) this.locks.add(lock)
    if (phase.type === 'prepareParticipant') this.undecidedCount++
    this.bytes += cost.bytes
    this.keys += cost.keys
    this.ranges += cost.ranges
  }

  /**
   * Commits or rolls back a prepared transaction. The caller applies `ops`.
   * @returns `committed` if the decision stands, even if it is a rollback: with `at` if it is the
   *   first one, and with the first one's timestamp if it repeats that.
   */
  decide({ id, decision, isParticipant }: Decide, ops: readonly WriteOp[], at: Timestamp): Outcome {
    const known = this.decided.get(id)
    if (known !== undefined && !isParticipant) {
      const isSame = (known.decision === 'committed') === (decision === 'committed')
      return isSame ? { type: 'committed', at: known.at } : { type: 'decided', decision: known.decision }
    }
    const held = this.byId.get(id)
    if (held === undefined || isUndecided(held) !== (isParticipant === true)) return { type: 'unknown' }
    const { phase } = held.write
    if (phase.type === 'prepare' && decision === 'committed' && isAcrossSpaces(phase)) return { type: 'unknown' }
    if (decision === 'committed' && !areSame(held.write.ops, ops)) return { type: 'unready' }
    this.drop(held)
    if (phase.type === 'prepare') this.remember(id, { decision, at })
    else if (phase.held !== undefined && decision !== 'committed')
      this.keep({ ...held, write: { ...held.write, phase: { type: 'prepare', ...phase.held } } })
    return { type: 'committed', at }
  }

  /** Turns a held part into a participant of a commit across spaces (PREP5). */
  prepareHeld(phase: PrepareParticipant, { id }: HeldPart, at: Timestamp): Outcome {
    const held = this.byId.get(id)
    const earlier = this.undecided.find(({ write }) => write.phase.held?.id === id)
    if (earlier !== undefined) return { type: 'busy', by: earlier.write.phase.id }
    if (held === undefined || this.byId.has(phase.id)) return { type: 'unknown' }
    const obstacle = this.obstacleTo(held)
    if (obstacle !== undefined) return { type: 'busy', by: obstacle.owner }
    this.drop(held)
    this.keep({ ...held, write: { ...held.write, phase } })
    return { type: 'committed', at }
  }

  /** Commits the home's part of a held transaction. Returns the refusal; undefined on success. */
  commitHeld(id: string, ops: readonly WriteOp[], at: Timestamp): Outcome | undefined {
    const known = this.decided.get(id)
    if (known !== undefined) return { type: 'decided', decision: known.decision }
    const held = this.byId.get(id)
    if (held === undefined) return { type: 'unknown' }
    if (!areSame(held.write.ops, ops)) return { type: 'unready' }
    const obstacle = this.obstacleTo(held)
    if (obstacle !== undefined) return { type: 'busy', by: obstacle.owner }
    this.drop(held)
    this.remember(id, { decision: 'committed', at })
    return undefined
  }

  /**
   * Another owner's lock on a key that this held transaction writes. Only a freeze can have one.
   */
  private obstacleTo({ locks }: Held): Lock | undefined {
    let found: Lock | undefined
    for (const own of locks) {
      if (!own.isExclusive) continue
      this.locks.some(own.span, lock => {
        if (lock.owner !== own.owner) found = lock
        return found !== undefined
      })
    }
    return found
  }

  private drop({ write, cost, locks }: Held): void {
    this.byId.delete(write.phase.id)
    for (const lock of locks) this.locks.remove(lock)
    this.bytes -= cost.bytes
    this.keys -= cost.keys
    this.ranges -= cost.ranges
    if (write.phase.type === 'prepareParticipant') this.undecidedCount--
  }

  private remember(id: string, decided: Decided): void {
    this.decided.set(id, decided)
    for (const oldest of this.decided.keys()) {
      if (this.decided.size <= decidedMax) break
      this.decided.delete(oldest)
    }
  }

  /**
   * Called by the leader before it proposes a command: copies the prepared changes into each write
   * that commits them, so that readers of the log find them where they take effect. If the leader
   * does not know the transaction (yet), or `filledBytesMax` is reached, the write stays unchanged.
   * Its outcome is then `unready`, which makes the client send it again, or `unknown`.
   */
  filled(command: Command): Command {
    if (this.byId.size === 0 || command.type !== 'writes') return command
    if (!command.writes.some(({ phase }) => committedId(phase) !== undefined)) return command
    let bytes = 0
    const writes = command.writes.map(write => {
      const id = committedId(write.phase)
      const held = id === undefined ? undefined : this.byId.get(id)
      if (held === undefined || (bytes > 0 && bytes + held.cost.bytes > filledBytesMax)) return write
      bytes += held.cost.bytes
      return { ...write, ops: held.write.ops }
    })
    return { ...command, writes }
  }

  export(): PreparedTable {
    return {
      kept: [...this.byId.values()].map(({ sinceMs, write }) => ({ sinceMs, write })),
      decided: [...this.decided],
    }
  }

  import({ kept, decided }: PreparedTable): void {
    this.clear()
    for (const { sinceMs, write } of kept) this.keep({ sinceMs, write: copied(write, write.phase) })
    for (const [id, one] of decided) this.remember(id, one)
  }

  clear(): void {
    this.byId.clear()
    this.decided.clear()
    this.locks = new SpanIndex<Lock>()
    this.bytes = 0
    this.keys = 0
    this.ranges = 0
    this.undecidedCount = 0
  }
}

/** The transaction whose changes a write with this phase executes. */
function committedId(phase: Phase | undefined): string | undefined {
  if (phase?.type === 'decideAtHome') return phase.commit?.held
  return phase?.type === 'decide' && phase.decision === 'committed' ? phase.id : undefined
}

const isHeld = (kept: Held): kept is Held & Kept<Prepare> => kept.write.phase.type === 'prepare'
const isUndecided = (kept: Held): kept is Held & Kept<PrepareParticipant> =>
  kept.write.phase.type === 'prepareParticipant'

/** Checks a decoded table. Undefined if it has duplicate ids or exceeds the limits. */
export function tableOf(kept: PreparedTable['kept'], decided: PreparedTable['decided']): PreparedTable | undefined {
  const ids = new Set([...kept.map(({ write }) => write.phase.id), ...decided.map(([id]) => id)])
  if (ids.size < kept.length + decided.length || kept.length > preparedMax) return undefined
  let there: Cost = { bytes: 0, keys: 0, ranges: 0 }
  for (const { write } of kept) {
    if (!hasRoomBeside(there, write)) return undefined
    const { bytes, keys, ranges } = costOf(write)
    there = { bytes: there.bytes + bytes, keys: there.keys + keys, ranges: there.ranges + ranges }
  }
  return { kept, decided }
}

function hasRoomBeside(there: Cost, write: Omit<Write, 'serial'>): boolean {
  const { bytes, keys, ranges } = costOf(write)
  return (
    there.bytes + bytes <= preparedBytesMax &&
    there.keys + keys <= lockedKeysMax &&
    there.ranges + ranges <= lockedRangesMax
  )
}

/** Whether there would be room for it if no other transaction were prepared. */
export const fitsAlone = (prepare: Omit<Write, 'serial'>): boolean =>
  hasRoomBeside({ bytes: 0, keys: 0, ranges: 0 }, prepare)

function costOf({ ops, checks, ranges, phase, additions = [] }: Omit<Write, 'serial'>): Cost {
  let bytes = isStored(phase) ? phase.id.length : 0
  for (const op of ops) bytes += op.key.length + (op.type === 'put' ? op.value.length : 0) + 32
  for (const { key } of checks) bytes += key.length + 32
  for (const { from, to } of ranges) bytes += (from?.length ?? 0) + (to?.length ?? 0) + 32
  // The leader will replace each addition by a put and a check.
  for (const { key } of additions) bytes += 2 * (key.length + 32)
  return { bytes, keys: ops.length + checks.length + 2 * additions.length, ranges: mergedSpans(ranges).length }
}

function copied({ serial, ops, checks, ranges }: Write, phase: Prepare | PrepareParticipant): Kept['write'] {
  return {
    serial,
    idempotencyKey: undefined,
    checks: checks.map(({ key, at }) => ({ key: copyBytes(key), at })),
    ranges: ranges.map(({ from, to, at, count }) => ({
      from: from && copyBytes(from),
      to: to && copyBytes(to),
      at,
      count,
    })),
    ops: ops.map(op =>
      op.type === 'put'
        ? { type: 'put', key: copyBytes(op.key), value: copyBytes(op.value) }
        : { type: 'delete', key: copyBytes(op.key) },
    ),
    phase,
  }
}

function locksOf({ ops, checks, ranges, phase }: Kept['write']): Lock[] {
  // Errors name the lock's owner, so a part uses the id that the user gave the whole transaction.
  const name = phase.type === 'prepare' ? phase.partOf?.id : undefined
  const owner = { owner: name ?? phase.id, isUndecided: phase.type === 'prepareParticipant' }
  const written = new Map(ops.map(({ key }) => [keyText(key), key]))
  const locks = [...written.values()].map((key): Lock => ({ span: keySpan(key), ...owner, isExclusive: true }))
  for (const { key } of checks) {
    if (!written.has(keyText(key))) locks.push({ span: keySpan(key), ...owner, isExclusive: false })
  }
  for (const span of mergedSpans(ranges)) locks.push({ span, ...owner, isExclusive: false })
  return locks
}

/**
 * Merges adjacent and overlapping ranges, such as the pages of a scan. The result does not depend
 * on how a platform sorts equal elements, because spans that begin with the same key are merged.
 */
function mergedSpans(ranges: readonly RangeCheck[]): Span[] {
  const spans = ranges
    .map(({ from, to }) => rangeSpan(from, to))
    .filter(span => !isEmpty(span))
    .sort((a, b) => (a.from < b.from ? -1 : 1))
  const found: Span[] = []
  for (const span of spans) {
    const last = found.at(-1)
    if (last === undefined || (last.to !== undefined && last.to < span.from)) found.push(span)
    else if (last.to !== undefined && (span.to === undefined || span.to > last.to))
      found[found.length - 1] = { from: last.from, to: span.to }
  }
  return found
}

function areSame(a: readonly WriteOp[], b: readonly WriteOp[]): boolean {
  return (
    a.length === b.length &&
    a.every((op, i) => {
      const other = b[i] as WriteOp
      if (!equalBytes(op.key, other.key)) return false
      if (op.type === 'delete' || other.type === 'delete') return op.type === other.type
      return equalBytes(op.value, other.value)
    })
  )
}
