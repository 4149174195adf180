/** Checks the arguments of `total` and `liveTotal`, also for an app that declares no total. */
import { invalid, shown } from '../../../kv/options/options.ts'
import { assertNoGap } from '../query/gaps.ts'
import type { Definition } from '../schema/definitions.ts'
import type { DeclaredTotal } from './declared.ts'
import { groupOf } from './shares.ts'

/** The total and the encoded group that a call asks for. */
export interface Asked {
  readonly definition: Definition
  readonly total: DeclaredTotal
  readonly group: Uint8Array
}

/** @throws VALIDATION, INVALID_KEY, TOO_LARGE */
export function askedOf(definition: Definition, name: unknown, values: unknown): Asked {
  assertNoGap({ total: name, values }, definition.key)
  const { declaredTotals = [], readTotals = declaredTotals, advice = '' } = definition
  const total = readTotals.find(one => one.name === name)
  if (total !== undefined) return { definition, total, group: groupOf(total, values) }
  const known = readTotals.map(one => `"${one.name}"`).join(', ')
  throw invalid(
    `"${definition.name}" has no total ${shown(name)}; ${known ? `it has ${known}` : 'declare it in totals'}${advice}`,
  )
}
