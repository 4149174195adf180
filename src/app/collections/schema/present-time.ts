/**
 * Recognizes a value that a schema has just taken from the clock, such as an `updatedAt`, by
 * reading the clock before and after the schema's run. That tells it from a date that the schema
 * derives from the document.
 */
import { areTimesInOrder } from '../format/values.ts'

/**
 * Smaller timestamps count as seconds. As milliseconds, this is in 1973; as seconds, after 5000.
 */
const secondsMax = 1e11

/** Undefined if the value is no time. */
export const unitOf = (time: unknown): string | undefined =>
  !areTimesInOrder(time) ? undefined : typeof time === 'number' && time < secondsMax ? 'seconds' : typeof time

/** Whether this output of a schema lies between the clock's readings before and after its run. */
export function isPresentTime(time: unknown, fromMs: number | undefined, toMs: number | undefined): boolean {
  if (fromMs === undefined || toMs === undefined) return false
  const isInSeconds = unitOf(time) === 'seconds'
  const ms = isInSeconds ? 1000 * Number(time) : Number(new Date(time as Date))
  const stepMs = isInSeconds || (typeof time === 'string' && /:\d\d:\d\d(?!\.)/.test(time)) ? 1000 : 1
  return Math.floor(fromMs / stepMs) <= ms / stepMs && ms / stepMs <= Math.ceil(toMs / stepMs)
}
