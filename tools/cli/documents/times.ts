/** Reads a value that must be a date. What the value leaves open, its column decides. */
import { invalidValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import { type DateOptions, dateOf, markIfUnordered } from '../csv/dates.ts'
import { isOddTime, type TimeColumn, timeIn, year10000 } from '../csv/time-census.ts'

type Note = (kind: string, predicate: string) => void

export const noTime = (value: unknown): Result<never> =>
  invalidValue(`${value} is no date; write it in ISO 8601, or if it has another unit, as milliseconds since 1970`)

/**
 * The milliseconds since 1970. Undefined for a value that is neither a number nor a boolean.
 * @param isCoerced The schema makes the date, and so has chosen the unit of a plain number.
 */
export function timeOf(
  value: unknown,
  isCoerced: boolean,
  column: () => TimeColumn,
  note: Note,
): Result<number> | undefined {
  const time = timeIn(value)
  if (time === undefined) return typeof value === 'boolean' ? noTime(value) : undefined
  // A text of another length may be a day in digits, such as 202602011030.
  const isPlain = typeof value === 'string' ? /^[1-9]\d{12}$/.test(value) : time === 0 || !isOddTime(time)
  if (!isPlain && (Math.abs(time) >= year10000 || !column().hasMilliseconds)) return noTime(value)
  const date = new Date(time).toJSON()
  if (!isPlain && isOddTime(time)) note('unit', `is read as ${date}, because other rows have milliseconds`)
  else if (!isPlain || !isCoerced) note('time', `is read as milliseconds since 1970, which gives ${date}`)
  return { ok: true, value: time }
}

/** Undefined if the text does not look like a date. */
export function dayOf(
  text: string,
  options: DateOptions,
  column: () => TimeColumn,
  note: Note,
): Result<Date> | undefined {
  const mark = options.dates === undefined ? markIfUnordered(text) : undefined
  const dates = mark === undefined ? undefined : column().orderWith(mark)
  if (dates === undefined) return dateOf(text, options)
  const date = dateOf(text, { dates, zone: options.zone })
  if (date?.ok && (mark !== '.' || dates === 'mdy'))
    note('order', `is read with the ${dates === 'dmy' ? 'day' : 'month'} first, as other rows have it`)
  return date
}
