/** U17 for one reading of a rule (`undefined-conditions.ts`). */
import type { Who } from '../../../../api/types.ts'
import { inTime } from '../in-time.ts'
import { actOn, checkedAfter, type GuardDeps, warnOfUndefined, withFurtherRuns } from './claim-guard.ts'
import { ClaimWatch } from './claim-watch.ts'
import { type Probe, suspectsIn } from './empty-claims.ts'
import { Lookups, type SeenLookup } from './lookups.ts'
import { isAmong, type Reading, undefinedIn, withClosed } from './undefined-conditions.ts'

/** @param clonesChange A write rule must get a change that `structuredClone` accepts. */
export type RuleCode = (who: Who, lookups: Lookups, clonesChange: boolean) => Promise<unknown>

interface Rule {
  /** Names the rule for the operator. */
  readonly what: string
  /** The app's function, for its source text. */
  readonly source: unknown
  readonly reading: Reading
  readonly code: RuleCode
  /** As `code`, but what it reads does not count. */
  readonly again: RuleCode
}

/** The arguments that a rule gets without a proxy. */
interface Cloned {
  readonly claims: boolean
  readonly change: boolean
}

/**
 * `structuredClone` refuses the proxies that notice a copy, and does not say which one. A plain
 * argument counts as copied, so the rule keeps each proxy that it can. Plain claims come later,
 * because they put each `undefined` condition in doubt, and a refusal is final.
 */
const attempts: readonly Cloned[] = [
  { claims: false, change: false },
  { claims: false, change: true },
  { claims: true, change: false },
  { claims: true, change: true },
]

/** A user may choose some claims, and must not cause any number of further runs. */
const probesMax = 32

/** @throws What the rule throws, TypeError for U17, and ForGuest if it is slow. */
export async function guardedRule(deps: GuardDeps, who: Who, rule: Rule, attempt = 0): Promise<unknown> {
  try {
    return await attempted(deps, who, rule, attempts[attempt]!)
  } catch (error) {
    if (Object(error).name !== 'DataCloneError' || attempt === attempts.length - 1) throw error
    return guardedRule(deps, who, rule, attempt + 1)
  }
}

function attempted(deps: GuardDeps, who: Who, rule: Rule, cloned: Cloned): Promise<unknown> {
  const { what, reading } = rule
  const watch = new ClaimWatch(who, cloned.claims ? 'cloning rule' : 'rule')
  const dropped = new Set<string>()
  /** A run with other claims drops no further condition either, because the rule may cache. */
  const asRead = (seen: SeenLookup) => withClosed(seen, name => !dropped.has(name))
  const judge = (seen: SeenLookup) => {
    for (const { name, at } of undefinedIn(seen)) {
      const claim = [...watch.lacking].at(-1)
      const why = claim === undefined ? watch.unseen : `the user lacks the claim "${claim}"`
      if (why === undefined) warnOfUndefined(deps, what, `${at} is undefined`)
      else reading.doubts.set(name, `${at} is undefined, and ${why}`)
      if (why === undefined || isAmong(reading.dropped, name)) dropped.add(name)
      else dropped.delete(name)
    }
    return asRead(seen)
  }
  const lookups = new Lookups(deps, who.id, {
    collects: () => watch.empty.size > 0,
    needsSite: operands => operands.some(({ value }) => value === undefined),
    judge,
  })

  function check(): Promise<void> | undefined {
    const suspects = suspectsIn(lookups.places, watch.empty, rule.source)
    if (suspects.length === 0) return undefined
    return withFurtherRuns(deps, async run => {
      for (const one of suspects) {
        let left = probesMax
        const probe: Probe = async claims => {
          const other = new Lookups(deps, who.id, { judge: asRead })
          const code = async () => rule.again({ ...who, claims: claims() as Who['claims'] }, other, cloned.change)
          return { places: other.places, hasReturned: left-- > 0 && (await run(code)) }
        }
        const suspicion = await one.byStandIns(who.claims, probe)
        if (suspicion !== undefined) actOn(deps, what, suspicion)
      }
    })
  }
  const run = () => inTime(deps.clock, deps.limits.ruleMs, what, () => rule.code(watch.who, lookups, cloned.change))
  return checkedAfter(run, check)
}
