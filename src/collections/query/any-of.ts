/** `anyOf`: several values for a column of `eq`, or for a field of `where`. */

import type { AnyOf } from '../../api/query-types.ts'
import { HarmonyError } from '../../base/errors.ts'

/**
 * Matches each of these values: `eq: [anyOf(['todo', 'doing'])]`. Returns plain data.
 * @throws VALIDATION
 */
export function anyOf<const V>(values: readonly V[] | ReadonlySet<V>): AnyOf<V> {
  if (Array.isArray(values) || values instanceof Set) return { anyOf: [...values] }
  throw new HarmonyError('VALIDATION', "anyOf takes one array or set of values, as in anyOf(['todo', 'doing'])")
}
