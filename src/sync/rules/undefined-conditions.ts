/**
 * U17 for the `undefined` conditions of a rule. One that is in doubt has two readings: it is a
 * switch, which a query drops, or a lacking claim, which should match nothing. The host need not
 * know which: the rule runs in each reading, always with the user's true claims.
 *
 * A rule may have both kinds, such as a lookup of staff by a claim and then an overlap check with
 * `not: before?.id`. So each combination runs, and not only the two uniform ones.
 */
import { isSame, valueAt, withValueAt } from '../../collections/format/values.ts'
import type { Lookup } from '../../database/transaction/defaults.ts'
import { limited } from '../protocol/errors.ts'
import { isUndecided, undefinedCondition, warnOfUndefined } from './claim-guard.ts'
import type { SeenLookup } from './lookups.ts'
import type { Alternative } from './operands.ts'
import type { RulesHost } from './rules.ts'

/** Lists the permissions in the result of a rule. A refusal has none. */
export type Grants = (result: unknown) => readonly unknown[]

/** The outcome of one run. */
export interface Reading {
  readonly result: unknown
  /** Why each condition is in doubt, by its name. */
  readonly doubts: ReadonlyMap<string, string>
}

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
 * Returns the result of the reading that drops all conditions, unless another one grants less.
 * @param run Runs the rule, with these conditions matching nothing.
 * @throws What the first run throws, TypeError for U17, and ForGuest if the rule is slow.
 */
export async function inEachReading(
  host: RulesHost,
  what: string,
  grants: Grants,
  run: (closed: ReadonlySet<string>) => Promise<Reading>,
): Promise<unknown> {
  const first = await run(new Set())
  const [cause] = first.doubts.values()
  if (cause === undefined) return first.result
  const granted = grants(first.result)
  const endMs = host.clock.now() + 2 * host.limits.ruleMs
  let readings = 1

  /** Closes each condition that has no reading yet. A run may meet conditions that others skip. */
  async function vary({ doubts }: Reading, closed: readonly string[], known: readonly string[]): Promise<void> {
    const fresh = [...doubts].filter(([name]) => !known.includes(name))
    for (const [i, [name, why]] of fresh.entries()) {
      if (++readings > readingsMax) throw undefinedCondition(why)
      if (host.clock.now() > endMs) throw limited('ruleMs', `${what} takes too long to run again because ${why}`)
      const reading = await run(new Set([...closed, name])).catch((error: unknown) => {
        throw isUndecided(error) ? error : undefinedCondition(why, { cause: error })
      })
      if (!isPartOf(granted, grants(reading.result))) throw undefinedCondition(why)
      await vary(reading, [...closed, name], [...known, ...fresh.slice(0, i + 1).map(([one]) => one)])
    }
  }
  if (granted.length > 0) await vary(first, [], [])
  warnOfUndefined(host, what, cause)
  return first.result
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
export function withClosed(seen: SeenLookup, closed: ReadonlySet<string>): Lookup | undefined {
  const { lookup } = seen
  const conditions = closed.size === 0 ? [] : undefinedIn(seen).filter(({ name }) => closed.has(name))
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
