/**
 * A draft may run under another schema than its author's, also of the same version. A field that
 * the draft lacks was then either removed, or unknown to the author. So a draft records the names
 * that its schema declares.
 *
 * D17  A draft keeps the fields that its author's schema does not declare, and never loses a field
 *      that only this schema declares.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isArray } from '../../core/options.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, fieldOf, isRecord, withValueAt } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import { issueOf } from '../schema/validation.ts'
import { partnersOf } from './list-pairs.ts'
import { madeUpName } from './unknown-fields.ts'
import { zodNames } from './zod-names.ts'

/** The path of an object, without positions: the elements of a list share their schema. */
export type Place = readonly string[]

/** Lists of names, by the JSON text of their place. A guest may send anything in its place. */
export type DeclaredNames = Readonly<Record<string, unknown>>

/** Returns undefined for an object into which the schema has not looked. */
export type NamesAt = (place: Place) => ReadonlySet<unknown> | undefined

/** Each such object costs validations of the whole document. */
const listedMax = 8
const rememberedMax = 256

export function namesIn(names: unknown): NamesAt {
  const lists = Object.entries(isRecord(names) ? names : {})
  const sets = new Map(lists.map(([place, list]) => [place, new Set(isArray(list) ? list : [])]))
  return place => sets.get(JSON.stringify(place))
}

/**
 * Standard Schema cannot list fields. But a validator looks for each field that it declares, also
 * for an absent one, and also in an invalid input.
 * @param documents Whole ones. They show the names of an object whose fields the schema lists.
 */
export function declaredNames(
  definition: Definition,
  input: Fields,
  documents = (): readonly Fields[] => [],
): DeclaredNames {
  const found = new Map<string, Set<string>>()
  /** Maps, and objects that a preprocessing step copies: all their fields are read. */
  const listed = new Map<string, Place>()
  /** The objects of the input, with the names that were read other than by a copy. */
  const objects = new Map<string, { readonly place: Place; readonly asked: Set<string> }>()
  const watched = (value: unknown, place: Place, within: readonly unknown[]): unknown => {
    if (typeof value !== 'object' || within.includes(value)) return value
    const inside = [...within, value]
    if (isArray(value)) return value.map(element => watched(element, place, inside))
    if (!isRecord(value)) return copyOf(value)
    const text = JSON.stringify(place)
    const asked = objects.get(text)?.asked ?? new Set()
    objects.set(text, { place, asked })
    let uncopied: Set<string> | undefined
    const noted = (name: string | symbol): string | symbol => {
      if (typeof name !== 'string') return name
      found.set(text, (found.get(text) ?? new Set<string>()).add(name))
      if (!uncopied?.delete(name)) asked.add(name)
      return name
    }
    const fields = Object.entries(value).map(([name, field]) => [name, watched(field, [...place, name], inside)])
    return new Proxy(Object.fromEntries(fields), {
      get: (target, name) => target[noted(name)],
      has: (target, name) => noted(name) in target,
      ownKeys(target) {
        if ([...(found.get(text) ?? [])].every(name => name in {})) listed.set(text, place)
        uncopied = new Set(Object.keys(target))
        return Reflect.ownKeys(target)
      },
    })
  }
  resultOf(definition, watched(input, [], []))
  for (const [text, { place, asked }] of objects) {
    const { names, isHidden } = zodNames(definition.schema, place)
    if (names === undefined || !isHidden) continue
    found.set(text, new Set([...names, ...asked]))
    listed.delete(text)
  }
  for (const [text, place] of [...listed].slice(0, listedMax)) {
    const names = keptNames(definition, documents(), place)
    if (place.length === 0) {
      // A schema objects only to the values of its own fields.
      const wrong = Object.fromEntries(Object.keys(input).map(name => [name, Symbol()]))
      const refused = resultOf(definition, wrong)?.issues
      if (refused !== undefined || names !== undefined)
        found.set(
          text,
          new Set([...Array.from(refused ?? [], issue => String(issueOf(issue).path[0])), ...(names ?? [])]),
        )
    } else if (names !== undefined) found.set(text, new Set(names))
  }
  return Object.fromEntries([...found].map(([place, names]) => [place, [...names]]))
}

/** Undefined if the schema is asynchronous or throws: no caller has given it this input. */
function resultOf({ schema }: Definition, input: unknown): StandardSchemaV1.Result<unknown> | undefined {
  try {
    const result = schema['~standard'].validate(input)
    return result instanceof Promise ? void result.catch(() => {}) : result
  } catch {
    return undefined
  }
}

const objectsAt = (value: unknown, place: Place): Fields[] => {
  if (isArray(value)) return value.flatMap(element => objectsAt(element, place))
  if (!isRecord(value)) return []
  return place.length === 0 ? [value] : objectsAt(fieldOf(value, place[0]!), place.slice(1))
}

/** By place. A later draft may remove a field that only an earlier draft has had. */
const keptBefore = new WeakMap<Definition, Map<string, readonly string[]>>()

/** The names that the schema was seen to keep at a place. Undefined if it keeps any, as a map. */
function keptNames(definition: Definition, documents: readonly Fields[], place: Place): readonly string[] | undefined {
  const outputOf = (input: unknown): unknown => fieldOf(resultOf(definition, input), 'value')
  const objects = documents.flatMap(document => objectsAt(outputOf(copyOf(document)), place))
  const [value = null] = objects.flatMap(Object.values)
  const isFixed = documents.some(document => {
    const probe = copyOf(document)
    for (const object of objectsAt(probe, place)) Object.assign(object, { [madeUpName]: value })
    const result = resultOf(definition, probe)
    return result?.issues === undefined && objectsAt(result?.value, place).some(object => !(madeUpName in object))
  })
  if (!isFixed) return undefined
  const known = keptBefore.get(definition) ?? new Map<string, readonly string[]>()
  const text = JSON.stringify(place)
  const names = [...new Set([...objects.flatMap(Object.keys), ...(known.get(text) ?? [])])]
  if (known.size >= rememberedMax) known.clear()
  keptBefore.set(definition, known.set(text, names.slice(0, rememberedMax)))
  return names
}

interface Schemas {
  readonly wider: NamesAt
  readonly narrower: NamesAt
  /** Leaves the fields alone that the value has. */
  readonly onlyAbsent?: boolean
}

/** Returns `value` with the fields of `source` that `wider` declares, and `narrower` does not. */
export function withFieldsOf<T>(value: T, source: unknown, schemas: Schemas, place: Place = []): T {
  const { wider, narrower, onlyAbsent } = schemas
  if (isArray(value) && isArray(source) && wider(place) !== undefined)
    return partnersOf(value, source).map((j, i) => withFieldsOf(value[i], source[j], schemas, place)) as T
  if (!isRecord(value) || !isRecord(source)) return value
  const [more, fewer] = [wider(place), narrower(place)]
  let result: Fields = value
  for (const name of Object.keys({ ...value, ...source })) {
    const [own, other] = [fieldOf(value, name), fieldOf(source, name)]
    const isTaken = more?.has(name) && fewer?.has(name) === false && !(onlyAbsent && Object.hasOwn(value, name))
    const field = isTaken ? other : withFieldsOf(own, other, schemas, [...place, name])
    if (!Object.is(field, own)) result = withValueAt(result, [name], field)
  }
  return result as T
}
