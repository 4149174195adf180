/**
 * Tracks the *undecided* transactions of a replica: those that have prepared here in a two-phase
 * commit, and whose decision has not arrived. The decision is made in another group, the
 * transaction's home. So the transaction may be committed already, and other clients may have seen
 * its writes in other spaces, while this replica still has the old values.
 *
 * A read must not return such an old value. `UndecidedKeys.guard` runs it over a view that stops at
 * the first key which an undecided transaction writes. The caller waits for the decision, and runs
 * the read again from its beginning (`cluster/clients/guarded-reads.ts`).
 */

import type { GroupId } from '../../base/ids.ts'
import { keyText } from '../../base/key-map.ts'
import { partitionPoint } from '../../base/search.ts'
import type { Clock } from '../../platform.ts'
import { keySpan, rangeSpan } from '../locks/spans.ts'
import type { Row, View } from '../storage/engine.ts'
import type { Write, WriteOp } from './state-machine/command.ts'
import type { Decide, Phase, PrepareParticipant } from './state-machine/phase.ts'
import type { Kept } from './state-machine/prepared.ts'

/**
 * The outcome of one transaction, filled in when its decision arrives. Snapshots that were taken
 * while it was undecided share this object, and so learn the decision, too.
 */
export interface PendingOutcome {
  readonly id: string
  /** The space whose log has the decision. */
  readonly home: GroupId
  decision: 'committed' | 'rolledBack' | undefined
}

/** Returned in place of a read's result if the read met a key that this transaction writes. */
export class MetUndecided {
  readonly outcome: PendingOutcome

  constructor(outcome: PendingOutcome) {
    this.outcome = outcome
  }
}

interface Writing {
  readonly outcome: PendingOutcome
  readonly ops: readonly WriteOp[]
}

/** The keys that undecided transactions write, as of one state of the replica. Immutable. */
export class UndecidedKeys {
  private readonly writing: readonly Writing[]
  /** Key and transaction, in the order of the keys. Undefined until the first read. */
  private sorted: readonly (readonly [key: string, outcome: PendingOutcome])[] | undefined

  constructor(writing: readonly Writing[]) {
    this.writing = writing
  }

  /** Number of transactions. */
  get size(): number {
    return this.writing.length
  }

  some(matters: (outcome: PendingOutcome) => boolean): boolean {
    return this.writing.some(({ outcome }) => matters(outcome))
  }

  /** The ids of the transactions that `matters` selects. */
  ids(matters: (outcome: PendingOutcome) => boolean): readonly string[] {
    return this.writing.flatMap(({ outcome }) => (matters(outcome) ? outcome.id : []))
  }

  /**
   * Runs the operation over a view that stops at these keys.
   * @param matters Selects the transactions whose keys stop it.
   */
  guard<T>(view: View, operation: (view: View) => T, matters: (outcome: PendingOutcome) => boolean): T | MetUndecided {
    try {
      return operation(new GuardedView(view, this, matters))
    } catch (error) {
      // Anything else belongs to the engine: a missing page, for example.
      if (error instanceof MetUndecided) return error
      throw error
    }
  }

  /** Whether one of these keys is among the checks or in the ranges. */
  touches({ checks, ranges }: Pick<Write, 'checks' | 'ranges'>): boolean {
    if (this.size === 0) return false
    const spans = [...checks.map(({ key }) => keySpan(key)), ...ranges.map(({ from, to }) => rangeSpan(from, to))]
    return spans.some(({ from, to }) => !this.within(from, to, false).next().done)
  }

  /** The keys with from ≤ key < to, in order. */
  *within(
    from: string,
    to: string | undefined,
    reverse: boolean,
  ): Generator<readonly [key: string, outcome: PendingOutcome]> {
    const sorted = this.inOrder()
    const start = partitionPoint(sorted, ([key]) => key < from)
    const end = to === undefined ? sorted.length : partitionPoint(sorted, ([key]) => key < to)
    if (reverse) for (let at = end - 1; at >= start; at--) yield sorted[at]!
    else for (let at = start; at < end; at++) yield sorted[at]!
  }

  private inOrder(): readonly (readonly [key: string, outcome: PendingOutcome])[] {
    this.sorted ??= this.writing
      .flatMap(({ outcome, ops }) => ops.map(({ key }) => [keyText(key), outcome] as const))
      .sort(([a], [b]) => (a < b ? -1 : 1))
    return this.sorted
  }
}

class GuardedView implements View {
  private readonly view: View
  private readonly keys: UndecidedKeys
  private readonly matters: (outcome: PendingOutcome) => boolean

  constructor(view: View, keys: UndecidedKeys, matters: (outcome: PendingOutcome) => boolean) {
    this.view = view
    this.keys = keys
    this.matters = matters
  }

  get(key: Uint8Array): Uint8Array | undefined {
    this.check(key)
    return this.view.get(key)
  }

  find(key: Uint8Array): Row | undefined {
    this.check(key)
    return this.view.find(key)
  }

  /** Stops when it reaches an undecided key, even one that the transaction has yet to insert. */
  scan(...[from, to, reverse, visit, leavesLong]: Parameters<View['scan']>): void {
    const span = rangeSpan(from, to)
    const first = this.first(span.from, span.to, reverse)
    if (first === undefined) return this.view.scan(from, to, reverse, visit, leavesLong)
    const [stop, outcome] = first
    let isEnded = false
    const visitUnlessStopped = (row: Row): boolean => {
      const key = keyText(row.key.subarray(0, row.keyBytes))
      if (reverse ? key <= stop : key >= stop) throw new MetUndecided(outcome)
      isEnded = !visit(row)
      return !isEnded
    }
    this.view.scan(from, to, reverse, visitUnlessStopped, leavesLong)
    if (!isEnded) throw new MetUndecided(outcome)
  }

  private check(key: Uint8Array): void {
    const { from, to } = keySpan(key)
    const met = this.first(from, to, false)
    if (met !== undefined) throw new MetUndecided(met[1])
  }

  private first(from: string, to: string | undefined, reverse: boolean) {
    for (const one of this.keys.within(from, to, reverse)) if (this.matters(one[1])) return one
    return undefined
  }
}

const none = new UndecidedKeys([])

const isDecided = (phase: Phase): phase is Decide => phase.type === 'decide' && phase.isParticipant === true

/**
 * Called when a transaction is no longer undecided.
 * @param committed Also true if the decision is unknown, because a snapshot replaced the state.
 */
export type Decided = (committed: boolean) => void

/** The undecided transactions of one replica, and the callers that wait for their decisions. */
export class Undecided {
  /** As of the newest entry that has taken effect. */
  keys = none
  /** The outcomes of all undecided transactions, including those that write nothing here. */
  private outcomes: ReadonlyMap<string, PendingOutcome> = new Map()
  private changes = 0
  private readonly waiting = new Map<string, Set<Decided>>()
  /** Transactions that this process knows to be committed, although they are undecided here. */
  private readonly acknowledged = new Set<string>()

  /** Number of transactions that readers may have to wait for. */
  get size(): number {
    return this.keys.size
  }

  /** The space that decides about this transaction; undefined if it is not undecided. */
  homeOf(id: string): GroupId | undefined {
    return this.outcomes.get(id)?.home
  }

  /**
   * For readers that bypass `guard`, such as worker threads. Undefined while an undecided
   * transaction writes here. Otherwise a counter: if it is the same before and after a read, no
   * transaction prepared in between.
   */
  get calm(): number | undefined {
    return this.size === 0 ? this.changes : undefined
  }

  /** Whether this process was told of a commit that is not in the state yet. */
  get isBehind(): boolean {
    return this.acknowledged.size > 0 && this.keys.some(this.own)
  }

  /** The transactions that this process knows to be committed. */
  get acknowledgedIds(): readonly string[] {
    return [...this.acknowledged]
  }

  /**
   * Takes over `acknowledgedIds` from the peer object that this one replaces. The ids are not
   * checked, because the log may not be replayed yet.
   */
  remember(ids: readonly string[]): void {
    for (const id of ids) this.acknowledged.add(id)
  }

  /** Whether this process was told that the transaction is committed. */
  readonly own = ({ id }: PendingOutcome): boolean => this.acknowledged.has(id)

  /** A client of this process is about to be told that the transaction is committed. */
  acknowledge(id: string): void {
    if (this.keys.some(outcome => outcome.id === id)) this.acknowledged.add(id)
  }

  /**
   * Called after a batch of writes was applied.
   * @param phases The phases of those writes.
   * @param undecided All transactions that are undecided afterwards.
   */
  applied(phases: readonly Phase[], undecided: readonly Kept<PrepareParticipant>[]): void {
    const decided = phases.filter(isDecided)
    if (decided.length === 0 && !phases.some(({ type }) => type === 'prepareParticipant')) return
    const before = this.outcomes
    this.follow(undecided)
    for (const { id, decision } of decided)
      if (!this.outcomes.has(id)) this.end(id, before.get(id), decision === 'committed')
  }

  /** The state was replaced, or read from a checkpoint. */
  reset(undecided: readonly Kept<PrepareParticipant>[]): void {
    const before = this.outcomes
    this.follow(undecided)
    const known = new Set([...before.keys(), ...this.waiting.keys(), ...this.acknowledged])
    for (const id of known) if (!this.outcomes.has(id)) this.end(id, before.get(id), true)
  }

  private follow(undecided: readonly Kept<PrepareParticipant>[]): void {
    this.changes++
    const outcomes = new Map<string, PendingOutcome>()
    const writing: Writing[] = []
    for (const { write } of undecided) {
      const { id, home } = write.phase
      const outcome = this.outcomes.get(id) ?? { id, home, decision: undefined }
      outcomes.set(id, outcome)
      if (write.ops.length > 0) writing.push({ outcome, ops: write.ops })
    }
    this.outcomes = outcomes
    this.keys = writing.length === 0 ? none : new UndecidedKeys(writing)
  }

  /** Calls `run` once the decision has taken effect, or the state was replaced. */
  whenDecided(id: string, run: Decided): () => void {
    const runs = this.waiting.get(id) ?? new Set()
    this.waiting.set(id, runs.add(run))
    return () => {
      if (runs.delete(run) && runs.size === 0) this.waiting.delete(id)
    }
  }

  /** Calls `run` once: after the decision, or after `limitMs` if that is sooner. */
  within(clock: Pick<Clock, 'after'>, id: string, limitMs: number, run: () => void): void {
    if (!this.outcomes.has(id)) return run()
    const giveUp = (): void => {
      cancelWait()
      run()
    }
    const cancelTimer = clock.after(limitMs, giveUp, giveUp)
    const cancelWait = this.whenDecided(id, () => {
      cancelTimer()
      run()
    })
  }

  private end(id: string, outcome: PendingOutcome | undefined, committed: boolean): void {
    if (outcome !== undefined) outcome.decision = committed ? 'committed' : 'rolledBack'
    this.acknowledged.delete(id)
    const runs = this.waiting.get(id)
    this.waiting.delete(id)
    for (const run of runs ?? []) run(committed)
  }
}
