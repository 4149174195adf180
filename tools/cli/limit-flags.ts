/** The flags for the limits of a host or a witness, and the sizes that they take. */
import { type Command, InvalidArgumentError, Option } from 'commander'

export const limitFlagOf = (prefix: string, limit: string): string =>
  `--${prefix}${limit.replace(/[A-Z]/g, letter => `-${letter.toLowerCase()}`)}`

/** Adds a flag for each limit. @returns Picks the limits that were given from all options. */
export function addLimits<Name extends string, Value>(
  command: Command,
  meanings: Readonly<Record<Name, string>>,
  prefix: string,
  parse: (text: string) => Value,
): (given: Readonly<Record<string, unknown>>) => Partial<Record<Name, Value>> {
  const attributes = Object.entries<string>(meanings).map(([name, meaning]) => {
    const option = new Option(`${limitFlagOf(prefix, name)} <n>`, meaning).argParser(parse)
    command.addOption(option)
    return [name, option.attributeName()] as const
  })
  return given =>
    Object.fromEntries(
      attributes.flatMap(([name, attribute]) => (given[attribute] === undefined ? [] : [[name, given[attribute]]])),
    ) as Partial<Record<Name, Value>>
}

const units = new Map(Object.entries({ '': 1, kb: 1e3, mb: 1e6, gb: 1e9, kib: 2 ** 10, mib: 2 ** 20, gib: 2 ** 30 }))

export function amount(text: string): number {
  if (text === 'none') return Number.POSITIVE_INFINITY
  const [, digits, unit = ''] = /^(\d+(?:\.\d+)?(?:e\d+)?)([a-z]*)$/.exec(text.toLowerCase()) ?? []
  const value = Number(digits) * (units.get(unit) ?? Number.NaN)
  const whole = unit === '' ? value : Math.round(value)
  if (Number.isSafeInteger(whole)) return whole
  throw new InvalidArgumentError('must be a whole number, a size such as 50MB or 1GiB, or none.')
}
