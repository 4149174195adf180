/**
 * Reads that meet an undecided transaction. Until its decision arrives here, it is not known
 * whether the present value of a key that it writes is still current: its home may have committed
 * it, and others may have seen that. So to a read, such a key is what a missing page is: the read
 * stops, and runs again from its beginning after the decision.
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

/** One transaction. All states in which it is undecided share this object. */
export interface PendingOutcome {
  readonly id: string
  /** The space that decides. */
  readonly home: GroupId
  decision: 'committed' | 'rolledBack' | undefined
}

/** What a read returns if it has met a key of this transaction. */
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

/** The keys that transactions write which are undecided in one state. */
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

  /** The ids of those that matter. */
  ids(matters: (outcome: PendingOutcome) => boolean): readonly string[] {
    return this.writing.flatMap(({ outcome }) => (matters(outcome) ? outcome.id : []))
  }

  /**
   * Runs the operation over a view that stops at these keys.
   * @param matters Which transactions count.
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

  /** Stops when it passes an undecided key, also one that is not there yet. */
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
 * @param committed True also if the replica does not know it: a snapshot has replaced the state.
 */
export type Decided = (committed: boolean) => void

/** Follows the undecided transactions of one replica, and those that wait for a decision. */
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
   * For readers that look at the state without this object: undefined if a transaction is
   * undecided, otherwise a number that changes with the next one.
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

  /** What clients were told by the peer that this one replaces. Its log may not be applied yet. */
  remember(ids: readonly string[]): void {
    for (const id of ids) this.acknowledged.add(id)
  }

  /** Whether this process was told that the transaction is committed. */
  readonly own = ({ id }: PendingOutcome): boolean => this.acknowledged.has(id)

  /** A client of this process is about to be told that the transaction is committed. */
  acknowledge(id: string): void {
    if (this.keys.some(outcome => outcome.id === id)) this.acknowledged.add(id)
  }

  /** Writes with these phases have taken effect together. */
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
