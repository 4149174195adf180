/** Tells a time that a schema takes from the clock from a date that it derives from the document. */
import { areTimesInOrder } from '../format/values.ts'

/** As milliseconds since 1970, this was in 1973. As seconds, it is three thousand years away. */
const secondsMax = 1e11

/** Undefined if the value is no time. */
export const unitOf = (time: unknown): string | undefined =>
  !areTimesInOrder(time) ? undefined : typeof time === 'number' && time < secondsMax ? 'seconds' : typeof time

/** Whether a run of the schema, between these readings of the clock, has put out the present time. */
export function isPresentTime(time: unknown, fromMs: number | undefined, toMs: number | undefined): boolean {
  if (fromMs === undefined || toMs === undefined) return false
  if (unitOf(time) === 'seconds')
    return Math.floor(fromMs / 1000) <= Number(time) && Number(time) <= Math.ceil(toMs / 1000)
  const ms = Number(new Date(time as Date))
  return fromMs <= ms && ms <= toMs
}
