/**
 * Reads a date as spreadsheets and databases write it. What the text leaves open needs an option.
 */
import { invalidValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'

export interface DateOptions {
  /** The order in 01/02/2026. */
  readonly dates?: 'dmy' | 'mdy' | undefined
  /** The zone of a date or time that names none. By default, a date alone is midnight in UTC. */
  readonly zone?: 'utc' | 'local' | undefined
}

const datePart = /^(\d{4}|\d\d?)([-/.])(\d\d?)\2(\d{4}|\d\d?)(?:(?:T|,? )(.+))?$/
const timePart =
  /^(\d\d?):([0-5]\d)(?::([0-5]\d)(?:[.,](\d+))?)?\s?([ap]m)?\s?(Z|UTC|GMT|GMT[+-]\d{4}(?: \(.+\))?|[+-][01]\d(?::?[0-5]\d)?)?$/i

const months = 'january february march april may june july august september october november december'.split(' ')
const weekday = /^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? /i
const dayFirst =
  /^(?<day>\d\d?)(?:st|nd|rd|th|\.)?[ /-]?(?<name>[a-z]{3,9})\.?,?[ /-]?(?<year>\d{4}|\d\d)(?<time>,? .+)?$/i
const monthFirst =
  /^(?<name>[a-z]{3,9})\.?[ /-](?<day>\d\d?)(?:st|nd|rd|th)?,?[ /-](?<year>\d{4}|\d\d)(?<time>,? .+)?$/i

/** Writes `4 Mar 1990` and `March 4, 1990` as 4.3.1990. Undefined without the name of a month. */
function inDigits(text: string): string | undefined {
  const bare = text.replace(weekday, '')
  const { day, name, year, time = '' } = (dayFirst.exec(bare) ?? monthFirst.exec(bare))?.groups ?? {}
  const month = name === undefined ? -1 : months.findIndex(one => one.startsWith(name.toLowerCase()))
  return month < 0 ? undefined : `${day}.${month + 1}.${year}${time}`
}

/** Undefined if the text does not look like a date. */
export function dateOf(text: string, { dates, zone }: DateOptions): Result<Date> | undefined {
  const named = inDigits(text.trim())
  const [, first = '', mark, second, third = '', time] = datePart.exec(named ?? text.trim()) ?? []
  const [, hour, minute, seconds = '0', fraction = '', half, offset] = timePart.exec(time ?? '0:00') ?? []
  if (mark === undefined || hour === undefined) return undefined
  const [a, b, c] = [Number(first), Number(second), Number(third)]
  const order = first.length === 4 ? 'ymd' : named ? 'dmy' : (dates ?? orderOf(a, b))
  if (order !== 'ymd' && third.length < 4) return invalidValue(`${text} needs a year with four digits`)
  if (order === undefined)
    return invalidValue(`${text} can begin with the day or the month; add --dates dmy or --dates mdy`)
  const [year, month, day] = order === 'ymd' ? [a, b - 1, c] : order === 'dmy' ? [c, b - 1, a] : [c, a - 1, b]
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (/p/i.test(half) ? 12 : 0)
  const clock = [hours, Number(minute), Number(seconds), Number(fraction.padEnd(3, '0').slice(0, 3))] as const
  const date = new Date(0)
  date.setUTCFullYear(year, month, day)
  if (date.getUTCMonth() !== month || date.getUTCDate() !== day || Number(hour) > (half === undefined ? 23 : 12))
    return invalidValue(`${text} is no valid date`)
  if (time !== undefined && offset === undefined && zone === undefined)
    return invalidValue(`${text} has no time zone; add --zone utc or --zone local`)
  date.setUTCHours(...clock)
  if (offset === undefined && zone === 'local') return { ok: true, value: new Date(date.toISOString().slice(0, -1)) }
  const [, sign, offsetHours = 0, offsetMinutes = 0] = /([+-])(\d\d):?(\d\d)?/.exec(offset ?? '') ?? []
  const offsetMs = (sign === '-' ? -60_000 : 60_000) * (60 * Number(offsetHours) + Number(offsetMinutes))
  return { ok: true, value: new Date(date.getTime() - offsetMs) }
}

/** The mark in a date such as 01/02/2026, which can begin with the day or the month. */
export function markIfUnordered(text: string): string | undefined {
  const [, first = '', mark, second, third = ''] = datePart.exec(text.trim()) ?? []
  return first.length < 4 && third.length === 4 && orderOf(Number(first), Number(second)) === undefined
    ? mark
    : undefined
}

function orderOf(first: number, second: number): DateOptions['dates'] {
  if (first > 12 || first === second) return 'dmy'
  return second > 12 ? 'mdy' : undefined
}
