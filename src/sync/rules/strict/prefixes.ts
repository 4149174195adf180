/** `['order', who.id]` would be two prefixes, and the first one would open every order. */
import { invalid, isArray, shown } from '../../../core-ports/options.ts'
import { isScope } from '../read-rights.ts'

/** @param given What the rule `read` has returned. @throws VALIDATION */
export function assertPrefixes(given: readonly unknown[]): void {
  const flat = given.findIndex(one => !isArray(one) && !isScope(one))
  if (flat >= 0)
    throw invalid(
      `the rule "read" must return each prefix as an array, but read[${flat}] is ${shown(given[flat])}; write [['order', who.id]] for one prefix with two parts`,
    )
}
