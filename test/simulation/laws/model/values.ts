/** The values of the model, and how they compare with those that a database returns. */

export type Fields = Readonly<Record<string, unknown>>

export const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype

export const mapFields = (fields: Fields, map: (value: unknown, name: string) => unknown): Fields =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, map(value, name)]))

/** Generated defaults differ from all values that a caller makes up. */
export const generated = { prefix: 'random-', fromMs: Date.UTC(2100, 0) }

export const isGenerated = (value: unknown): boolean =>
  value instanceof Date
    ? value.getTime() >= generated.fromMs
    : typeof value === 'string' && value.startsWith(generated.prefix)

/** A generated default. The model learns its value when the database first shows it. */
export class Unknown {
  value: unknown
  /** Readings of the clock in one call share this, and are equal. */
  moment: object | undefined
}

export const known = (value: unknown): unknown => (value instanceof Unknown ? (value.value ?? value) : value)

/** An absent field equals an undefined one. */
function compare(given: unknown, other: unknown, onUnknown: (unknown: Unknown, value: unknown) => boolean): boolean {
  const [a, b] = [known(given), known(other)]
  if (a === b) return true
  if (given instanceof Unknown && other instanceof Unknown && given.moment && given.moment === other.moment) return true
  if (a instanceof Unknown) return onUnknown(a, b)
  if (a instanceof Date) return b instanceof Date && a.getTime() === b.getTime()
  if (a instanceof Set) return b instanceof Set && compare([...a], [...b], onUnknown)
  if (Array.isArray(a))
    return Array.isArray(b) && a.length === b.length && a.every((one, at) => compare(one, b[at], onUnknown))
  return isFields(a) && isFields(b) && Object.keys({ ...a, ...b }).every(name => compare(a[name], b[name], onUnknown))
}

export const isEqual = (a: unknown, b: unknown): boolean => compare(a, b, () => false)

/** Like `isEqual`, but each unknown default takes the value that it meets. */
export const unify = (expected: unknown, seen: unknown): boolean =>
  compare(expected, seen, (unknown, value) => {
    if (isGenerated(value)) unknown.value = value
    return isGenerated(value)
  })

/** A copy for the caller, without the defaults that no screen has shown. */
export function visible(given: unknown): unknown {
  const value = known(given)
  if (Array.isArray(value)) return value.map(visible)
  if (!isFields(value)) return value instanceof Unknown ? undefined : value
  return Object.fromEntries(Object.entries(mapFields(value, visible)).filter(([, one]) => one !== undefined))
}

export const contains = (value: unknown, test: (part: unknown) => boolean): boolean =>
  test(value) || ((Array.isArray(value) || isFields(value)) && Object.values(value).some(one => contains(one, test)))

function withoutTimes(value: unknown): unknown {
  if (value instanceof Unknown) return value.moment ? 'now' : value
  return Array.isArray(value) ? value.map(withoutTimes) : isFields(value) ? mapFields(value, withoutTimes) : value
}

/** Whether two of these elements differ only in their readings of the clock. */
export const differOnlyInTime = (list: readonly unknown[]): boolean =>
  list.some((one, at) =>
    list.slice(0, at).some(other => !isEqual(one, other) && isEqual(withoutTimes(one), withoutTimes(other))),
  )
