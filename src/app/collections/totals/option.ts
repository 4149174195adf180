/** Checks the option `totals` of a collection at `openDatabase`. */
import type { Integer } from '../../../engine/raft-group/additions/addition.ts'
import { optionsOf } from '../../../kv/options/option-names.ts'
import { invalid, isArray, record, shown } from '../../../kv/options/options.ts'
import { combined, type DeclaredTotal, isInteger } from './declared.ts'

const columnsMax = 16

/**
 * Parses the option `totals`. Undefined if it declares none.
 * @throws VALIDATION, naming the wrong part.
 */
export function totalsOf(given: object | undefined, at: string): readonly DeclaredTotal[] | undefined {
  if (isArray(given)) throw invalid(`${at} must have totals by name, such as { taken: { by: ['event'] } }`)
  const totals = Object.entries(record(given, at)).map(([name, total]) => totalOf(name, total, `${at}.${name}`))
  for (const total of totals) {
    const { min, max } = combined(totals, total)!
    if (min !== undefined && max !== undefined && min > max)
      throw invalid(`${at}.${total.name} has a min of ${min}, which is greater than its max of ${max}`)
  }
  return totals.length === 0 ? undefined : totals
}

function totalOf(name: string, given: unknown, at: string): DeclaredTotal {
  if (typeof given !== 'object' || given === null || isArray(given))
    throw invalid(`${at} must be an object such as { by: ['event'], max: 40 }, not ${shown(given)}`)
  const names = { by: 1, sum: 1, min: 1, max: 1 }
  const { by = [], sum, min, max } = optionsOf(given as Partial<Record<keyof typeof names, unknown>>, names, at)
  if (typeof by === 'string') throw invalid(`${at}.by must be a list of fields, such as [${shown(by)}]`)
  if (!isArray(by) || by.length > columnsMax || !by.every(column => typeof column === 'string'))
    throw invalid(`${at}.by must list at most ${columnsMax} names of fields`)
  if (sum !== undefined && (typeof sum !== 'string' || sum === ''))
    throw invalid(`${at}.sum must be the name of a field, not ${shown(sum)}`)
  const bound = (value: unknown, side: string): Integer | undefined => {
    if (value === undefined || isInteger(value)) return value
    throw invalid(`${at}.${side} must be a safe integer or a bigint, not ${shown(value)}`)
  }
  return { name, by: [...(by as readonly string[])], sum, min: bound(min, 'min'), max: bound(max, 'max') }
}
