/**
 * Refuses results of the rule `read` that would open more than their author meant. For
 * example, `['order', who.id]` in place of `[['order', who.id]]` would be two prefixes, and the
 * first one would open every order.
 */
import { invalid, isArray, shown } from '../../../../kv/options/options.ts'
import { isScope } from '../read-rights.ts'

/** @param given What the rule `read` has returned. @throws VALIDATION */
export function assertPrefixes(given: readonly unknown[]): void {
  const flat = given.findIndex(one => !isArray(one) && !isScope(one))
  if (flat >= 0)
    throw invalid(
      `the rule "read" must return each prefix as an array, but read[${flat}] is ${shown(given[flat])}; write [['order', who.id]] for one prefix with two parts`,
    )
  for (const scope of given.filter(isScope))
    for (const [collection, open] of Object.entries(scope)) assertGroups(collection, Object(open).totals)
}

/** An empty list selects all groups of a total, and a claim may be such a list. */
function assertGroups(collection: string, totals: object = {}): void {
  const name = Object.entries(totals).find(([, values]) => isArray(values) && values.length === 0)?.[0]
  if (name !== undefined)
    throw invalid(`read.${collection}.totals.${name} is an empty list; write true for all groups, or false for none`)
}
