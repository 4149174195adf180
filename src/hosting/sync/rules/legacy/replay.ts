/**
 * Rules read the state before a write, so each of ten inserts would pass a limit of three. A replay
 * applies the operations one by one, in a transaction that is never committed. A rule runs again
 * there if it has queried what another operation of the write changes.
 *
 * U16  A replay allows nothing. It refuses a write unless it finds an order in which each operation
 *      passes: a write may remove the role that allows it, replace all documents of a minimum, or
 *      delete a tree from its leaves up. A deletion that is refused only for deletions in another
 *      collection passes, because no order may exist for a project and its memberships.
 */

import { encodeId, prefixBytes } from '../../../../app/collections/format/layout.ts'
import { isInRange } from '../../../../base/bytes.ts'
import { keyText } from '../../../../base/key-map.ts'
import type { CoreTransaction } from '../../../../kv/database/transaction/transaction.ts'
import { encodeKey } from '../../../../kv/encoding/key.ts'
import type { Clock } from '../../../../platform.ts'
import { ForGuest, limited } from '../../protocol/errors.ts'
import { type ReplayedOp, ReplayState } from '../replay-state.ts'
import type { Fetched, Queried } from '../rule-reader.ts'

export interface Step extends ReplayedOp {
  /** The step's collection or, for a key, its rule. */
  readonly group: string
  /** What the step's rule has queried. Empty if the rule must not run again. */
  readonly queried: readonly Queried[]
  /** What the step's rule has read by `get`. Empty if the rule considers the rest of the write. */
  readonly fetched: readonly Fetched[]
}

export interface ReplayDeps<Refusal> {
  readonly clock: Pick<Clock, 'now'>
  readonly ruleMs: number
  readonly pause: () => Promise<void>
  readonly dryRun: (work: (tx: CoreTransaction) => Promise<void>) => Promise<void>
  /** Returns a function that runs the rule of a step in this transaction. */
  readonly judgeIn: (tx: CoreTransaction) => (position: number) => Promise<Refusal | undefined>
}

/** Positions are those in `change.all`: first the keys, then the documents. */
export class Replay<Refusal extends { readonly reason: string | undefined }> {
  private readonly steps: readonly Step[]
  private readonly deps: ReplayDeps<Refusal>
  /** The steps whose rule has queried what another step changes. */
  private readonly outdated: ReadonlySet<number>
  /** The search has ended at a limit of time or of reads, so an order may exist. */
  hasGivenUp = false

  constructor(steps: readonly Step[], deps: ReplayDeps<Refusal>) {
    this.steps = steps
    this.deps = deps
    this.outdated = this.findOutdated()
  }

  /** The refusals that count, by position. */
  async refusals(): Promise<ReadonlyMap<number, Refusal>> {
    const given = [...this.steps.keys()]
    const first = await this.refusedIn(given)
    if (first.size === 0) return first
    const refused = [...first.keys()]
    const order = this.split(refused, given).flat()
    const second = await this.refusedIn(order)
    if (second.size === 0) return second
    const last = this.split(refused.toReversed(), given.toReversed()).flat().toReversed()
    if (last.some((i, at) => i !== at) && (await this.refusedIn(last)).size === 0) return new Map()
    if (await this.passesLater(order, second)) return new Map()
    // The caller knows only the given order, but a removed role there is not the real reason.
    const reasons = new Set([...second.values()].map(({ reason }) => reason))
    const confirmed = [...first].filter(([, { reason }]) => reasons.has(reason))
    return confirmed.length > 0 ? new Map(confirmed) : second
  }

  /** The steps that are not replayed, although their rule has fetched what another one changes. */
  unchecked(): number[] {
    const fetching = this.steps.flatMap(({ fetched }, i) => (fetched.length > 0 && !this.outdated.has(i) ? i : []))
    if (fetching.length === 0) return []
    const nameOf = (key: Uint8Array, collection = ''): string => `${collection.length} ${collection}${keyText(key)}`
    const names = this.steps.map(({ row, definition }) =>
      definition === undefined ? nameOf(row.key) : nameOf(row.key.subarray(prefixBytes), definition.name),
    )
    const writes = new Map<string, number>()
    for (const name of names) writes.set(name, (writes.get(name) ?? 0) + 1)
    return fetching.filter(i =>
      this.steps[i]!.fetched.some(one => {
        const name = 'key' in one ? nameOf(encodeKey(one.key)) : nameOf(encodeId(one.id, 'id'), one.collection)
        return (writes.get(name) ?? 0) > Number(name === names[i])
      }),
    )
  }

  /** Goes on moving the refused steps first. A tree needs at most one round for each level. */
  private async passesLater(start: readonly number[], refusals: ReadonlyMap<number, Refusal>): Promise<boolean> {
    const endMs = this.deps.clock.now() + this.deps.ruleMs
    const tried = new Set([`${start}`])
    let [order, refused] = [start, refusals]
    try {
      while (refused.size > 0 && tried.size <= this.steps.length) {
        const [moved, others] = this.split([...refused.keys()], order)
        // They have been refused in their order, as a chain of parents and children is.
        order = [...this.reversed(moved), ...others]
        if (tried.has(`${order}`)) break
        tried.add(`${order}`)
        refused = await this.refusedIn(order, endMs)
      }
    } catch (error) {
      // At a limit of time or of reads the search ends, and the rule's own refusal stands.
      if (!(error instanceof ForGuest)) throw error
      this.hasGivenUp = true
    }
    return refused.size === 0
  }

  private findOutdated(): ReadonlySet<number> {
    const keys = this.steps.filter(({ definition }) => definition === undefined)
    const documents = new Map<string, Step[]>()
    for (const step of this.steps) {
      const name = step.definition?.name
      // Two steps per collection suffice: at least one of them is not the step being checked.
      if (name !== undefined) documents.set(name, [step, ...(documents.get(name) ?? [])].slice(0, 2))
    }
    const isOutdated = (own: Step): boolean =>
      own.queried.some(one =>
        typeof one === 'string'
          ? documents.get(one)?.some(step => step !== own)
          : keys.some(step => step !== own && isInRange(step.row.key, one)),
      )
    return new Set(this.steps.flatMap((step, i) => (isOutdated(step) ? i : [])))
  }

  private keyAt(i: number): string {
    return keyText(this.steps[i]!.row.key)
  }

  /**
   * The refused steps, and the others. The steps on one key keep their order, so that the replay
   * ends in the state of the write.
   */
  private split(refused: readonly number[], given: readonly number[]): [number[], number[]] {
    const places = new Map(given.map((i, at) => [i, at]))
    const lastRefused = new Map(refused.map(i => [this.keyAt(i), places.get(i)!]))
    const isMoved = (i: number, at: number): boolean => at <= (lastRefused.get(this.keyAt(i)) ?? -1)
    return [given.filter(isMoved), given.filter((i, at) => !isMoved(i, at))]
  }

  /** The steps on one key keep their order here, too. */
  private reversed(order: readonly number[]): number[] {
    const byKey = new Map<string, number[]>()
    for (const i of order) if (byKey.get(this.keyAt(i))?.push(i) === undefined) byKey.set(this.keyAt(i), [i])
    return [...byKey.values()].reverse().flat()
  }

  /** @throws ForGuest after `endMs`, and as the rules do. */
  private async refusedIn(order: readonly number[], endMs = Number.POSITIVE_INFINITY): Promise<Map<number, Refusal>> {
    const refused = await this.play(order, this.outdated, endMs)
    const deletes = (i: number): boolean => this.steps[i]!.row.type === 'delete'
    const groupAt = (i: number): string => this.steps[i]!.group
    const deletions = [...refused.keys()].filter(deletes)
    for (const group of new Set(deletions.map(groupAt))) {
      const kept = order.filter(i => !deletes(i) || groupAt(i) === group)
      if (kept.length === order.length) continue
      const own = new Set(deletions.filter(i => groupAt(i) === group))
      const still = await this.play(kept, own, endMs)
      for (const i of own) if (!still.has(i)) refused.delete(i)
    }
    return refused
  }

  private async play(order: readonly number[], judged: ReadonlySet<number>, endMs: number) {
    const refused = new Map<number, Refusal>()
    // The rules have allowed the first step in this very state.
    const last = order.findLastIndex(i => judged.has(i))
    if (last < 1) return refused
    await this.deps.dryRun(async tx => {
      const [state, judge] = [new ReplayState(tx), this.deps.judgeIn(tx)]
      for (let at = 1; at <= last; at++) {
        await this.deps.pause()
        if (this.deps.clock.now() > endMs) throw limited('ruleMs', 'no order of the operations was found in time')
        await state.apply(this.steps[order[at - 1]!]!)
        const position = order[at]!
        const refusal = judged.has(position) ? await judge(position) : undefined
        if (refusal !== undefined) refused.set(position, refusal)
      }
    })
    return refused
  }
}
