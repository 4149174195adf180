/**
 * Web APIs often wrap their records, as in `{"items": […]}`. An order with its items looks the
 * same, so an object stays one record, and only its refusal says how to unwrap it.
 */

const depthMax = 3

const isObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

function listsIn(value: unknown, path: readonly string[]): { path: readonly string[]; length: number }[] {
  if (Array.isArray(value)) return path.length > 0 && isObject(value[0]) ? [{ path, length: value.length }] : []
  if (!isObject(value) || path.length === depthMax) return []
  return Object.entries(value).flatMap(([name, field]) => listsIn(field, [...path, name]))
}

/** Ends the refusal of a record that lacks its key. Empty if it has no list of objects. */
export function unwrapAdvice(record: unknown): string {
  const [longest] = listsIn(record, []).sort((a, b) => b.length - a.length)
  if (longest === undefined) return ''
  const filter = longest.path.map(name => `.${/^[a-z_]\w*$/i.test(name) ? name : JSON.stringify(name)}`).join('')
  const quoted = filter.includes('"') ? `'${filter.replaceAll("'", '\\u0027')}'` : filter
  return `; if the records are in its list, import the output of: jq ${quoted} FILE`
}
