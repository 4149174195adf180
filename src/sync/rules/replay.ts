/**
 * Rules read the state before a write, so each of ten inserts would pass a limit of three. A replay
 * applies the operations one by one, in a transaction that is never committed. A rule runs again
 * there if it has queried what another operation of the write changes.
 *
 * U16  A replay allows nothing. It refuses a write that fails in the given order, and also with the
 *      refused operations first or last: a write may remove the role that allows it, or replace all
 *      documents of a minimum. A deletion that is refused only for deletions in another collection
 *      passes, because no order may exist for a project and its memberships.
 */
import { isInRange } from '../../base/bytes.ts'
import { keyText } from '../../base/key-map.ts'
import type { CoreTransaction } from '../../database/transaction/transaction.ts'
import { type ReplayedOp, ReplayState } from './replay-state.ts'
import type { Queried } from './rule-reader.ts'

export interface Step extends ReplayedOp {
  /** The step's collection or, for a key, its rule. */
  readonly group: string
  /** What the step's rule has queried. Empty if the rule must not run again. */
  readonly queried: readonly Queried[]
}

export interface ReplayHost<Refusal> {
  readonly pause: () => Promise<void>
  readonly dryRun: (work: (tx: CoreTransaction) => Promise<void>) => Promise<void>
  /** Returns a function that runs the rule of a step in this transaction. */
  readonly judgeIn: (tx: CoreTransaction) => (position: number) => Promise<Refusal | undefined>
}

/** Positions are those in `change.all`: first the keys, then the documents. */
export class Replay<Refusal extends { readonly reason: string | undefined }> {
  private readonly steps: readonly Step[]
  private readonly host: ReplayHost<Refusal>

  constructor(steps: readonly Step[], host: ReplayHost<Refusal>) {
    this.steps = steps
    this.host = host
  }

  /** The refusals that count, by position. */
  async refusals(): Promise<ReadonlyMap<number, Refusal>> {
    const given = [...this.steps.keys()]
    const outdated = this.outdated()
    const first = await this.refusedIn(given, outdated)
    if (first.size === 0) return first
    const refused = [...first.keys()]
    const second = await this.refusedIn(this.withFirst(refused, given), outdated)
    if (second.size === 0) return second
    const last = this.withFirst(refused.toReversed(), given.toReversed()).toReversed()
    if (last.some((i, at) => i !== at) && (await this.refusedIn(last, outdated)).size === 0) return new Map()
    // The caller knows only the given order, but a removed role there is not the real reason.
    const reasons = new Set([...second.values()].map(({ reason }) => reason))
    const confirmed = [...first].filter(([, { reason }]) => reasons.has(reason))
    return confirmed.length > 0 ? new Map(confirmed) : second
  }

  /** The steps whose rule has queried what another step changes. */
  private outdated(): ReadonlySet<number> {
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

  /** The steps on one key keep their order, so that the replay ends in the state of the write. */
  private withFirst(refused: readonly number[], given: readonly number[]): number[] {
    const textAt = (i: number): string => keyText(this.steps[i]!.row.key)
    const places = new Map(given.map((i, at) => [i, at]))
    const lastRefused = new Map(refused.map(i => [textAt(i), places.get(i)!]))
    const isMoved = (i: number, at: number): boolean => at <= (lastRefused.get(textAt(i)) ?? -1)
    return [...given.filter(isMoved), ...given.filter((i, at) => !isMoved(i, at))]
  }

  private async refusedIn(order: readonly number[], judged: ReadonlySet<number>): Promise<Map<number, Refusal>> {
    const refused = await this.play(order, judged)
    const deletes = (i: number): boolean => this.steps[i]!.row.type === 'delete'
    const groupAt = (i: number): string => this.steps[i]!.group
    const deletions = [...refused.keys()].filter(deletes)
    for (const group of new Set(deletions.map(groupAt))) {
      const kept = order.filter(i => !deletes(i) || groupAt(i) === group)
      if (kept.length === order.length) continue
      const own = new Set(deletions.filter(i => groupAt(i) === group))
      const still = await this.play(kept, own)
      for (const i of own) if (!still.has(i)) refused.delete(i)
    }
    return refused
  }

  private async play(order: readonly number[], judged: ReadonlySet<number>): Promise<Map<number, Refusal>> {
    const refused = new Map<number, Refusal>()
    // The rules have allowed the first step in this very state.
    const last = order.findLastIndex(i => judged.has(i))
    if (last < 1) return refused
    await this.host.dryRun(async tx => {
      const [state, judge] = [new ReplayState(tx), this.host.judgeIn(tx)]
      for (let at = 1; at <= last; at++) {
        await this.host.pause()
        await state.apply(this.steps[order[at - 1]!]!)
        const position = order[at]!
        const refusal = judged.has(position) ? await judge(position) : undefined
        if (refusal !== undefined) refused.set(position, refusal)
      }
    })
    return refused
  }
}
