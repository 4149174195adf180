/**
 * U17 for a call. Its code may reach the outside world, so it never runs with an invented claim. It
 * has at most one further run, without the empty claims, which ends at the last lookup in question.
 * It ends earlier at a lookup that would drop a condition, and so find other users' data.
 */
import type { Who } from '../../../../api/types.ts'
import { assert } from '../../../../base/assert.ts'
import { mayBeSameSite } from './call-site.ts'
import {
  actOn,
  checkedAfter,
  type GuardDeps,
  undefinedCondition,
  warnOfUndefined,
  withFurtherRuns,
} from './claim-guard.ts'
import { ClaimWatch } from './claim-watch.ts'
import { suspectsIn, withEmpty } from './empty-claims.ts'
import { Lookups, type SeenLookup } from './lookups.ts'
import { isNamed, type Operand } from './operands.ts'

interface Call<T> {
  /** Names the function for the operator. */
  readonly what: string
  /** The app's function, for its source text. */
  readonly source: unknown
  readonly code: (who: Who, lookups: Lookups) => Promise<T>
  /** Runs the function without a commit. A lookup must fail if `lookups` returns none for it. */
  readonly again: (who: Who, lookups: Lookups) => Promise<unknown>
}

/** A lookup of the real run. */
interface Made {
  readonly source: string
  /** Its open operands that are `null` or `''`, if the run had read such a claim by then. */
  readonly empties: readonly unknown[]
  /** The places of its `undefined` operands. */
  readonly dropped: readonly string[]
}

/** @throws What the call throws, and TypeError for U17, even if the call has caught that. */
export function guardedCall<T>(deps: GuardDeps, who: Who, call: Call<T>): Promise<T> {
  const watch = new ClaimWatch(who, 'call')
  const made: Made[] = []
  let failure: Error | undefined
  const collects = (): boolean => watch.empty.size > 0
  const judge = ({ lookup, source, operands }: SeenLookup) => {
    if (watch.mayReadEmpty) {
      const open = collects() ? operands.flatMap(({ isOpen, value }) => (isOpen ? [value] : [])) : []
      made.push({ source, empties: [null, ''].filter(empty => open.includes(empty)), dropped: droppedIn(operands) })
    }
    // A write by query refuses an `undefined` itself.
    if ('isWrite' in lookup) return lookup
    for (const operand of operands.filter(({ value }) => value === undefined)) {
      const claim = [...watch.lacking].findLast(name => isNamed(operand, name))
      if (claim === undefined) warnOfUndefined(deps, call.what, `${operand.at} is undefined`)
      else failure ??= undefinedCondition(`${operand.at} is undefined, and the user lacks the claim "${claim}"`)
    }
    if (failure !== undefined) throw failure
    return lookup
  }
  const lookups = new Lookups(deps, who.id, { collects, needsSite: () => watch.mayReadEmpty, judge })

  async function check(): Promise<void> {
    if (failure !== undefined) throw failure
    const suspects = suspectsIn(lookups.places, watch.empty, call.source)
    if (suspects.length === 0) return
    const last = made.findLastIndex(({ empties }) => empties.some(empty => watch.empty.has(empty)))
    assert(last >= 0, 'a lookup in question has been made')
    const ends = [endingAt(made.slice(0, last + 1)), droppingMoreThan(made)]
    const absent = new Lookups(deps, who.id, {
      judge: seen => (ends.map(isEnd => isEnd(seen)).includes(true) ? undefined : seen.lookup),
    })
    const claims = () => withEmpty(who.claims, '', (name, one) => (watch.empty.get(one)?.has(name) ? undefined : one))
    await withFurtherRuns(deps, async run => {
      await run(async () => call.again({ ...who, claims: claims() as Who['claims'] }, absent))
    })
    const found = suspects.flatMap(one => one.byAbsence(absent.places) ?? [])
    const worst = found.find(({ isSure }) => isSure) ?? found[0]
    if (worst !== undefined) actOn(deps, call.what, worst)
  }
  return checkedAfter(() => call.code(watch.who, lookups), check)
}

/** Ends a run at the last of these lookups, so that the code behind it does not run. */
function endingAt(made: readonly Made[]) {
  const isLast = ({ source }: Pick<Made, 'source'>): boolean => mayBeSameSite(source, made.at(-1)!.source)
  let left = made.filter(isLast).length
  return (seen: SeenLookup) => isLast(seen) && --left <= 0
}

/** Ends a run at a lookup with an `undefined` that the real run lacked in the same pass there. */
function droppingMoreThan(made: readonly Made[]) {
  const passes = new Map<string, Made[]>()
  return ({ source, operands }: SeenLookup): boolean => {
    if (!passes.has(source))
      passes.set(
        source,
        made.filter(one => mayBeSameSite(one.source, source)),
      )
    const real = passes.get(source)!.shift()
    return droppedIn(operands).some(at => !real?.dropped.includes(at))
  }
}

const droppedIn = (operands: readonly Operand[]): string[] =>
  operands.flatMap(({ at, value }) => (value === undefined ? at : []))
