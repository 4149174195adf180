/**
 * A pending mutator has written fields of an earlier version, which the schema now strips. That is
 * right if `migrate` drops them too, or if the mutator has converted them.
 */
import type { Fields } from '../format/layout.ts'
import { fieldOf, isSame, type Path, valueAt, withoutFieldAt, withValueAt } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import { placeOf } from '../schema/field-tree.ts'
import { carriedOut, probed } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'
import { Probes, varied } from './probes.ts'
import { completed } from './without-base.ts'

/** An input with values that its author declares, and that this schema does not. */
export interface Stripped {
  readonly definition: Definition
  /** The version of the author's schema. */
  readonly version: number
  readonly given: Fields
  /** The document that the input replaces. */
  readonly stored: unknown
  readonly paths: readonly Path[]
  /** The documents that may have those values under new names. */
  readonly results: readonly Fields[]
  /** Whether the author's schema lacks this field. */
  readonly isNew: (place: Place) => boolean
}

/** @throws VALIDATION */
export async function assertConverted(all: readonly Stripped[]): Promise<void> {
  /** Cached by field, because an import has the same fields in thousands of documents. */
  const known = new Map<string, readonly Place[]>()
  for (const { definition, version, given, stored, paths, results, isNew } of all) {
    const probes = new Probes(definition, version)
    const change = Object.fromEntries(paths.map(([name]) => [name, fieldOf(given, name!)]))
    const input = await completed(probes, change, results[0]!)
    const meant = await probes.run(input)
    for (const path of paths) {
      const field = `${definition.name}.${placeOf(path).join('.')}`
      const places = known.get(field) ?? (await placesOf(probes, input, path))
      // A conversion may differ from that of `migrate`, for example by using the stored document.
      const isSetAnew = (place: Place): boolean =>
        (stored !== undefined || isNew(place)) &&
        place[0] !== path[0] &&
        Boolean(valueAt(given, place)) &&
        !isSame(valueAt(given, place), valueAt(stored, place))
      const refusal = () =>
        probes.refusal(`writes the former field "${path.join('.')}"; let its mutator convert the argument`)
      if (places === undefined) throw refusal()
      const isRemoval = valueAt(given, path) === undefined
      // Without the former field, `migrate` may pass on what is stored under the new name.
      const wanted = isRemoval ? await probes.run(places.reduce(withoutFieldAt, input)) : meant
      const isStored = (place: Place): boolean =>
        (isRemoval && valueAt(given, place) === undefined) ||
        [given, ...results].some(one => isSame(valueAt(wanted, place), valueAt(one, place)))
      const lost = places.filter(place => !isStored(place) && !isSetAnew(place))
      if (lost.length > 0 && !(isRemoval && (await haveDefaults(definition, results[0]!, lost)))) throw refusal()
      known.set(field, places)
    }
  }
}

/** Whether all these places have defaults, which `undefined` in an update leaves as they are. */
async function haveDefaults(definition: Definition, document: Fields, places: readonly Place[]): Promise<boolean> {
  const { made } = await carriedOut(probed(definition, places.reduce(withoutFieldAt, document)))
  return places.every(place => valueAt(made, place) !== undefined)
}

/** Where `migrate` puts the value at this path. Undefined if it fails. */
async function placesOf(probes: Probes, input: Fields, path: Path): Promise<Place[] | undefined> {
  const [sample] = await probes.samples([input])
  if (sample === undefined) return undefined
  if (path.length === 1) return probes.dependents(sample, `${path[0]}`)
  const places: Place[] = []
  for (const other of [varied(valueAt(input, path)), undefined, ...probes.literals])
    places.push(...(await probes.effectOf(sample, withValueAt(input, path, other))).places)
  return places
}
