/** Validates the option `levelMax`, which both `openDatabase` and `join` take. */
import { anyLevel } from '../../base/levels.ts'
import { invalid, shown } from './options.ts'

/** @throws VALIDATION */
export function levelMaxOf(given: number | undefined): number | undefined {
  if (given === undefined || (Number.isInteger(given) && given >= 1 && given <= anyLevel)) return given
  throw invalid(`levelMax must be a whole number from 1 to ${anyLevel}, not ${shown(given)}`)
}
