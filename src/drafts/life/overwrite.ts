/**
 * Whether a draft makes the one before it needless, as the next keystroke in a text does. Only
 * `useField` asks. Other drafts are never folded, because rules judge each one.
 */

import { isOperator } from '../../core-ports/encoding/operator.ts'
import type { Call } from './call.ts'

const isScalar = (value: unknown): boolean =>
  value === null || value instanceof Date || (typeof value !== 'object' && value !== undefined)

/** The places that a change sets. Undefined stands for one that may depend on the stored value. */
const placesOf = (change: object): (string | undefined)[] =>
  Object.entries(change).flatMap(([name, value]) => {
    const step = JSON.stringify(name)
    if (!isOperator(value) || value.kind !== 'patch') return isScalar(value) ? step : undefined
    const inner = placesOf(value.operand as object)
    // An empty patch may create its object.
    return inner.length === 0 ? undefined : inner.map(place => place && step + place)
  })

const placesSetBy = ({ decoded }: Call): (string | undefined)[] =>
  decoded && 'change' in decoded ? placesOf({ ...decoded.change, ...decoded.input }).sort() : [undefined]

/** True if `next` sets all that `former` sets, and no draft of any tab lies between the two. */
export function overwrites(next: Call, former: Call): boolean {
  if (next.isDecided || former.isDecided || former.stored === undefined) return false
  if (next.stored?.serial !== former.stored.serial + 1) return false
  if (next.target?.write !== 'update' && next.target?.write !== 'upsert') return false
  if (next.target.write !== former.target?.write || next.target.name !== former.target.name) return false
  const [places, before] = [next, former].map(placesSetBy)
  return !places!.includes(undefined) && JSON.stringify(places) === JSON.stringify(before)
}
