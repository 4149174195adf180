/**
 * U17 for the `undefined` conditions of a rule. One that is in doubt has two readings: it is a
 * switch, which a query drops, or a lacking claim, which should match nothing. The host need not
 * know which: the rule runs in each reading, always with the user's true claims.
 *
 * A rule may have both kinds, such as a lookup of staff by a claim and then an overlap check with
 * `not: before?.id`. So each combination runs, and not only the two uniform ones.
 *
 * The reading in which all of them match nothing runs first, and its refusal is final. So a rule
 * that refuses a stranger sees no other user's data, which it could cache or put into its reason.
 */
import { isSame, valueAt, withValueAt } from '../../../../app/collections/format/values.ts'
import type { Lookup } from '../../../../kv/database/transaction/defaults.ts'
import { limited } from '../../protocol/errors.ts'
import type { RulesDeps } from '../rules.ts'
import { mayBeSameSite } from './call-site.ts'
import { isUndecided, undefinedCondition, warnOfRefusal, warnOfUndefined } from './claim-guard.ts'
import type { SeenLookup } from './lookups.ts'
import type { Alternative } from './operands.ts'

/** Lists the permissions in the result of a rule. A refusal has none. */
export type Grants = (result: unknown) => readonly unknown[]

/** One run of a rule. */
export interface Reading {
  /** The conditions that it drops. Each other one that is in doubt matches nothing. */
  readonly dropped: readonly string[]
  /** The run notes here why each condition is in doubt, by its name. */
  readonly doubts: Map<string, string>
}

export const isAmong = (names: Iterable<string>, name: string): boolean =>
  [...names].some(one => mayBeSameSite(one, name))

/** The `undefined` operands that must all match: in a whole lookup, or in one alternative of it. */
interface Condition {
  /** The same in each run, and in each pass of a loop. */
  readonly name: string
  /** The place of its first operand. */
  readonly at: string
  readonly alternative: Alternative | undefined
}

/** Enough for any five conditions. */
const readingsMax = 32

/**
 * Returns the first refusal, or else the result of the reading that drops all conditions.
 * @throws What the rule throws, TypeError for U17, and ForGuest if the rule is slow.
 */
export async function inEachReading(
  deps: RulesDeps,
  what: string,
  grants: Grants,
  run: (reading: Reading) => Promise<unknown>,
): Promise<unknown> {
  const resultOf = (reading: Reading): Promise<unknown> =>
    run(reading).catch((error: unknown) => {
      const [why] = reading.doubts.values()
      throw why === undefined || isUndecided(error) ? error : undefinedCondition(why, { cause: error })
    })
  const first: Reading = { dropped: [], doubts: new Map() }
  const closed = await resultOf(first)
  const [cause] = first.doubts.values()
  if (cause === undefined) return closed
  if (grants(closed).length === 0) {
    warnOfRefusal(deps, what, cause)
    return closed
  }
  const endMs = deps.clock.now() + 2 * deps.limits.ruleMs
  const results = [closed]
  let open = closed

  /**
   * Drops each condition that has no reading yet. A run may meet conditions that others skip.
   * Returns false at a refusal.
   */
  async function vary({ dropped, doubts }: Reading, known: readonly string[]): Promise<boolean> {
    const fresh = [...doubts].filter(([name]) => !isAmong(known, name))
    for (const [i, [name, why]] of fresh.entries()) {
      if (results.length === readingsMax) throw undefinedCondition(why)
      if (deps.clock.now() > endMs) throw limited('ruleMs', `${what} takes too long to run again because ${why}`)
      const reading: Reading = { dropped: [...dropped, name], doubts: new Map() }
      const result = await resultOf(reading)
      // A run that has the lookup's result from a cache confirms nothing.
      if (!isAmong(reading.doubts.keys(), name)) throw undefinedCondition(why)
      results.push(result)
      if (grants(result).length === 0) return false
      if ([...reading.doubts.keys()].every(one => isAmong(reading.dropped, one))) open = result
      if (!(await vary(reading, [...known, ...fresh.slice(0, i + 1).map(([one]) => one)]))) return false
    }
    return true
  }
  const verdict = (await vary(first, [])) ? open : results.at(-1)
  if (!results.every(one => isPartOf(grants(verdict), grants(one)))) throw undefinedCondition(cause)
  warnOfUndefined(deps, what, cause)
  return verdict
}

/** Two runs list their permissions in the same order, and a guest may have thousands. */
function isPartOf(part: readonly unknown[], whole: readonly unknown[]): boolean {
  let found = 0
  for (const one of whole) if (found < part.length && isSame(part[found], one)) found++
  return found === part.length
}

export function undefinedIn({ source, operands }: SeenLookup): Condition[] {
  const places = new Map<Alternative | undefined, string[]>()
  for (const { at, value, alternative } of operands)
    if (value === undefined && places.get(alternative)?.push(at) === undefined) places.set(alternative, [at])
  return [...places].map(([alternative, ats]) => ({ name: `${ats} of ${source}`, at: ats[0]!, alternative }))
}

/** The lookup in which these conditions match nothing. Undefined if it then matches nothing. */
export function withClosed(seen: SeenLookup, isClosed: (name: string) => boolean): Lookup | undefined {
  const { lookup } = seen
  const conditions = undefinedIn(seen).filter(({ name }) => isClosed(name))
  if (conditions.length === 0) return lookup
  const alternatives = conditions.flatMap(({ alternative }) => alternative ?? [])
  if ('total' in lookup || alternatives.length < conditions.length) return undefined
  const { eq, where } = Object(lookup.query)
  return { query: alternatives.reduce(without, { ...Object(lookup.query), eq, where }) }
}

/** A branch keeps its position, which the paths of inner alternatives have. */
function without(query: object, { list: { path }, position, value }: Alternative): object {
  if (value !== undefined) return withValueAt(query, [...path, position], { ...value, or: [] })
  const elements = (valueAt(query, path) ?? []) as readonly unknown[]
  return withValueAt(
    query,
    path,
    elements.filter(one => one !== undefined),
  )
}
