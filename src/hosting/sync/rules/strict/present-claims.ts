/**
 * Removes the empty claims of a token before the rules see them. Logins also write `null` or
 * `''` for what a user lacks. Afterwards a lacking claim is always absent, so one check finds it.
 */
import { isArray } from '../../../../kv/options/options.ts'

const isPresent = (value: unknown): boolean => value !== undefined && value !== null && value !== ''

/**
 * A copy of the claims without the empty ones, at every depth. Those of a token are JSON, but
 * `authenticate` may return any objects, also with cycles.
 */
export function presentIn(claims: unknown, copies = new Map<unknown, unknown>()): unknown {
  if (typeof claims !== 'object' || claims === null) return claims
  if (copies.has(claims)) return copies.get(claims)
  const copied = <T>(copy: T, fill: (copy: T) => void): T => {
    copies.set(claims, copy)
    fill(copy)
    return copy
  }
  const each = (parts: Iterable<readonly [unknown, unknown]>, add: (value: unknown, name: unknown) => void): void => {
    for (const [name, value] of parts) if (isPresent(value)) add(presentIn(value, copies), name)
  }
  if (isArray(claims)) return copied<unknown[]>([], list => each(claims.entries(), one => list.push(one)))
  if (claims instanceof Set) return copied(new Set(), set => each(claims.entries(), one => set.add(one)))
  if (claims instanceof Map) return copied(new Map(), map => each(claims, (one, name) => map.set(name, one)))
  if (claims instanceof Date || ArrayBuffer.isView(claims)) return claims
  return copied({}, record => each(fieldsOf(claims), (one, name) => Reflect.set(record, name as string, one)))
}

/** Includes the getters of a class. Without them, a claim such as `isBanned` would be absent. */
function* fieldsOf(object: object): Iterable<readonly [string, unknown]> {
  const names = new Set(Object.keys(object))
  for (let one = object; one !== null && one !== Object.prototype; one = Object.getPrototypeOf(one))
    for (const [name, { get }] of Object.entries(Object.getOwnPropertyDescriptors(one))) if (get) names.add(name)
  // A user may choose the names in some claims. Assigning this one would give the copy a prototype.
  names.delete('__proto__')
  for (const name of names) yield [name, Reflect.get(object, name)]
}
