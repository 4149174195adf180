/** Collects what is wrong in a store as lines of text, which also cross from a page to its test. */

export class Findings {
  readonly lines: string[] = []

  compare(what: string, actual: unknown, expected: unknown): void {
    if (textOf(actual) !== textOf(expected))
      this.lines.push(`${what}: ${textOf(actual).slice(0, 200)} instead of ${textOf(expected).slice(0, 200)}`)
  }

  async fails(what: string, call: Promise<unknown>, code: string): Promise<void> {
    const outcome = await call.then(
      () => 'success',
      error => error.code ?? String(error),
    )
    this.compare(what, outcome, code)
  }
}

/** Equal for equal values only: tells -0, undefined fields, types and lone surrogates apart. */
export function textOf(value: unknown): string {
  if (Object.is(value, -0)) return '-0'
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value !== 'object' || value === null) return `${typeof value} ${String(value)}`
  const name = value.constructor.name
  if (value instanceof Date) return `Date ${value.getTime()}`
  if (Array.isArray(value) || value instanceof Set || ArrayBuffer.isView(value))
    return `${name} [${Array.from(value as Iterable<unknown>, textOf)}]`
  const entries = value instanceof Map ? [...value] : Object.entries(value)
  return `${name} {${entries.map(([key, field]) => `${textOf(key)}: ${textOf(field)}`)}}`
}
