/**
 * A draft may run under another schema than its author's, also of the same version. A field that
 * the draft lacks was then either removed, or unknown to the author. So a draft records the names
 * that its schema declares.
 *
 * D17  A draft keeps the fields that its author's schema does not declare, and never loses a field
 *      that only this schema declares.
 */
import { isArray } from '../../database/options/options.ts'
import type { Definition } from '../definitions.ts'
import type { Fields } from '../layout.ts'
import { partnersOf } from '../list-pairs.ts'
import { issueOf } from '../validation.ts'
import { copyOf, fieldOf, isRecord, withoutUndefined } from '../values.ts'

/** The path of an object, without positions: the elements of a list share their schema. */
export type Place = readonly string[]

/** Lists of names, by the JSON text of their place. A guest may send anything in its place. */
export type DeclaredNames = Readonly<Record<string, unknown>>

/** Returns undefined for an object into which the schema has not looked. */
export type NamesAt = (place: Place) => ReadonlySet<unknown> | undefined

export function namesIn(names: unknown): NamesAt {
  const lists = Object.entries(isRecord(names) ? names : {})
  const sets = new Map(lists.map(([place, list]) => [place, new Set(isArray(list) ? list : [])]))
  return place => sets.get(JSON.stringify(place))
}

/**
 * Standard Schema cannot list fields. But a validator looks for each field that it declares, also
 * for an absent one, and also in an invalid input.
 */
export function declaredNames({ schema }: Definition, input: Fields): DeclaredNames {
  const found = new Map<string, Set<string>>()
  let isCopied = false
  const watched = (value: unknown, place: Place, within: readonly unknown[]): unknown => {
    if (typeof value !== 'object' || within.includes(value)) return value
    const inside = [...within, value]
    if (isArray(value)) return value.map(element => watched(element, place, inside))
    if (!isRecord(value)) return copyOf(value)
    const text = JSON.stringify(place)
    const noted = (name: string | symbol): string | symbol => {
      if (typeof name === 'string') found.set(text, (found.get(text) ?? new Set<string>()).add(name))
      return name
    }
    const fields = Object.entries(value).map(([name, field]) => [name, watched(field, [...place, name], inside)])
    return new Proxy(Object.fromEntries(fields), {
      get: (target, name) => target[noted(name)],
      has: (target, name) => noted(name) in target,
      ownKeys(target) {
        isCopied ||= place.length === 0 && !found.has(text)
        return Reflect.ownKeys(target)
      },
    })
  }
  try {
    Promise.resolve(schema['~standard'].validate(watched(input, [], []))).catch(() => {})
    // A preprocessing step has read all fields. The schema behind it objects only to its own.
    if (isCopied) {
      const result = schema['~standard'].validate(Object.fromEntries(Object.keys(input).map(name => [name, Symbol()])))
      if (result instanceof Promise) result.catch(() => {})
      else found.set('[]', new Set(Array.from(result.issues ?? [], issue => String(issueOf(issue).path[0]))))
    }
  } catch {
    // No caller has given it this input. The names until then are declared all the same.
  }
  return Object.fromEntries([...found].map(([place, names]) => [place, [...names]]))
}

/** Returns `value` with the fields of `source` that `wider` declares, and `narrower` does not. */
export function withFieldsOf<T>(value: T, source: unknown, wider: NamesAt, narrower: NamesAt, place: Place = []): T {
  if (isArray(value) && isArray(source) && wider(place) !== undefined)
    return partnersOf(value, source).map((j, i) => withFieldsOf(value[i], source[j], wider, narrower, place)) as T
  if (!isRecord(value) || !isRecord(source)) return value
  const [more, fewer] = [wider(place), narrower(place)]
  const fields = Object.keys({ ...value, ...source }).map(name => [
    name,
    more?.has(name) && fewer?.has(name) === false
      ? fieldOf(source, name)
      : withFieldsOf(fieldOf(value, name), fieldOf(source, name), wider, narrower, [...place, name]),
  ])
  return withoutUndefined(Object.fromEntries(fields)) as T
}
