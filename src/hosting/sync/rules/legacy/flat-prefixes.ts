/** `['order', who.id]` is a valid list of two prefixes, but nearly always meant as one. */
import type { Who } from '../../../../api/types.ts'
import type { RulesDeps } from '../rules.ts'

/** Returns true if it has warned. */
export function warnIfFlat({ report }: RulesDeps, { id, claims }: Who, given: readonly unknown[]): boolean {
  const own = given.find(one => typeof one === 'string' && (one === id || one === claims.sub))
  if (own === undefined || given.length === 1) return false
  const parts = given
    .filter(one => typeof one !== 'object')
    .map(one => (one === id ? 'who.id' : one === own ? 'who.claims.sub' : typeof one === 'string' ? `'${one}'` : one))
    .join(', ')
  report(
    new Error(
      `WARNING: the rule "read" returns [${parts}]. Each element is a prefix of its own, so this guest can read ALL keys under each of them, also those of other users. For one prefix, return [[${parts}]]. To keep separate prefixes without this warning, put each in brackets.`,
    ),
  )
  return true
}
