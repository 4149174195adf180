/**
 * Finds out what one time leaves open and its column shows: whether a number counts milliseconds,
 * and whether 01/02/2026 begins with the day. In JSON, a column is a field in all records.
 *
 * If no row shows the order, dots begin with the day, and slashes are refused. If the rows show
 * both orders, dots are refused too. A number after the year 9999 may be microseconds, and is
 * refused. One within 116 days of 1970's start may be seconds, and needs a column in milliseconds.
 */
import type { DateOptions } from './dates.ts'

/** Bounds the memory, because the names of fields may be data. */
const columnsMax = 100_000
export const year10000 = Date.UTC(10_000, 0)
const [year, month, day] = ['(?:19|20)\\d\\d', '(?:0[1-9]|1[0-2])', '(?:0[1-9]|[12]\\d|3[01])']
const compactDays = [year + month + day, `\\d\\d${month}${day}`, day + month + year, month + day + year]
/** 202602011030: a day and a time without separators. */
const compactTime = new RegExp(`^(?:${compactDays.join('|')})(?:[01]\\d|2[0-4])(?:[0-5]\\d){1,2}$`)

/** As milliseconds, seconds and 20260201 would be near 1970, and microseconds after 9999. */
export const isOddTime = (number: number): boolean => Math.abs(number) < 1e10 || Math.abs(number) >= year10000

/** Undefined for a value that counts no time, such as the year "1984". */
export function timeIn(value: unknown): number | undefined {
  if (typeof value === 'number') return value
  return typeof value === 'string' && /^\s*(?!\d{4}\s*$)-?\d+(?:\.\d+)?\s*$/.test(value) ? Number(value) : undefined
}

const isOnlyDay = (digits: string | undefined): boolean => Number(digits) > 12 && Number(digits) <= 31

export class TimeColumn {
  private numbers = 0
  private milliseconds = 0
  /** Seconds from 1901 to 2038, microseconds, and days in digits. */
  private otherUnits = 0
  private readonly orders = new Set<DateOptions['dates']>()
  private readonly dottedOrders = new Set<DateOptions['dates']>()

  add(value: unknown): void {
    const time = timeIn(value)
    // Zero is the same in every unit.
    if (time === 0) return
    if (time !== undefined) {
      this.numbers++
      if (Math.abs(time) < 2 ** 31 || Math.abs(time) >= year10000 || compactTime.test(`${time}`)) this.otherUnits++
      else if (!isOddTime(time)) this.milliseconds++
    } else if (typeof value === 'string') {
      const [, first, mark, second] = /^\s*(\d\d?)([-/.])(\d\d?)\2\d{4}(?!\d)/.exec(value) ?? []
      const orders = mark === '.' ? this.dottedOrders : this.orders
      if (isOnlyDay(first) && Number(second) <= 12) orders.add('dmy')
      if (isOnlyDay(second) && Number(first) <= 12) orders.add('mdy')
    }
  }

  /** One time in milliseconds shows the unit, unless half of the numbers look like another one. */
  get hasMilliseconds(): boolean {
    return this.milliseconds > 0 && 2 * this.otherUnits < this.numbers
  }

  /**
   * The order in the dates with this mark. Undefined if the days show both, or none. Dots begin
   * with the day unless the column shows otherwise, so they say nothing about other marks.
   */
  orderWith(mark: string): DateOptions['dates'] {
    const orders = mark === '.' && this.dottedOrders.size > 0 ? this.dottedOrders : this.orders
    if (mark === '.' && orders.size === 0) return 'dmy'
    return orders.size === 1 ? [...orders][0] : undefined
  }
}

export class TimeCensus {
  private readonly columns = new Map<string, TimeColumn>()

  /** @param value A cell, or a value of JSON. The elements of a list share its column. */
  add(value: unknown, name = ''): void {
    if (Array.isArray(value)) for (const element of value) this.add(element, name)
    else if (typeof value === 'number' || (typeof value === 'string' && /^\s*-?\d/.test(value))) {
      if (!this.columns.has(name) && this.columns.size < columnsMax) this.columns.set(name, new TimeColumn())
      this.columns.get(name)?.add(value)
    } else if (typeof value === 'object' && value !== null && !ArrayBuffer.isView(value))
      for (const [field, part] of Object.entries(value)) this.add(part, `${name}.${field}`)
  }

  at(path: readonly (string | number)[]): TimeColumn {
    const name = path.map(step => (typeof step === 'string' ? `.${step}` : '')).join('')
    return this.columns.get(name) ?? new TimeColumn()
  }
}
