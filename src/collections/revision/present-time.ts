/** Tells the present time, which a schema takes from the clock, from a date that it derives. */
import { areTimesInOrder } from '../format/values.ts'

/** As milliseconds since 1970, this was in 1973. As seconds, it is three thousand years away. */
const secondsMax = 1e11

/** Undefined if the value is no time. */
export const unitOf = (time: unknown): string | undefined =>
  !areTimesInOrder(time) ? undefined : typeof time === 'number' && time < secondsMax ? 'seconds' : typeof time

/** Whether this output of a schema lies between the clock's readings before and after its run. */
export function isPresentTime(time: unknown, fromMs: number | undefined, toMs: number | undefined): boolean {
  if (fromMs === undefined || toMs === undefined) return false
  if (unitOf(time) === 'seconds')
    return Math.floor(fromMs / 1000) <= Number(time) && Number(time) <= Math.ceil(toMs / 1000)
  const ms = Number(new Date(time as Date))
  return fromMs <= ms && ms <= toMs
}
