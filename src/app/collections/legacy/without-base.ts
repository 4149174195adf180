/**
 * An update of an older version whose base is not known: release 0.3 has stored it, or the device
 * did not have the document. `migrate` needs a whole document, so placeholders fill the other
 * fields. The update is refused if a placeholder can reach what it writes.
 */
import type { Fields } from '../format/layout.ts'
import { fieldOf, isSame, valueAt } from '../format/values.ts'
import type { Place } from '../schema/watched-fields.ts'
import { type Probes, type Sample, touches } from './probes.ts'

/** Migrations call the methods of these types. */
const placeholders = ['1', ['1'], 1, new Date(1)]

export const undetermined = 'cannot be migrated without the rest of the former document; make it again'

/**
 * Returns the change with values for the other fields that `migrate` reads.
 * @throws VALIDATION
 */
export async function completed(probes: Probes, change: Fields, current: Fields): Promise<Fields> {
  const { key } = probes.definition
  const named = { ...change, [key]: current[key] }
  for (const known of [current, {}]) {
    for (const placeholder of placeholders) {
      const read = new Map<string, unknown>()
      const result = await probes.run(named, name => read.set(name, fieldOf(known, name) ?? placeholder).get(name))
      if (result === undefined) continue
      // A spread passes these on, and later steps may read them from the copy.
      const others = Object.entries(current).filter(([name]) => !Object.hasOwn(result, name))
      return { ...Object.fromEntries([...others, ...read]), ...named }
    }
  }
  throw probes.refusal(undetermined)
}

/**
 * Checks that the written places follow from the change, and from fields that are still stored.
 * Returns the places that follow from other fields.
 * @param isKept Whether the schema keeps this place of a result.
 * @throws VALIDATION
 */
export async function assertDetermined(
  probes: Probes,
  sample: Sample,
  change: Fields,
  current: Fields,
  written: readonly Place[],
  isKept: (place: Place) => boolean,
): Promise<Place[]> {
  const reaches = (places: readonly Place[]): boolean => places.some(place => touches(written, place))
  const explained: Place[] = []
  for (const [name, value] of Object.entries(sample.input)) {
    if (name === probes.definition.key || Object.hasOwn(change, name)) continue
    const copies = await probes.copiesOf(sample, name, undefined)
    const stored = copies.map(place => valueAt(current, place))
    const places = await probes.dependents(sample, name, stored)
    explained.push(...places)
    if (!reaches(copies) && stored.some(one => isSame(one, value))) continue
    // A field that is read without a visible effect may decide about any other.
    if (reaches(places) || (!places.some(isKept) && (await isRead(probes, sample.input, name))))
      throw probes.refusal(undetermined)
  }
  // Reads from a copy of the input cannot be observed, so each word of the source may be a field.
  const words = wordsOf(probes.source).filter(word => !(word in sample.input || word in sample.steady))
  for (const value of ['1', ...probes.literals]) {
    const { places } = await probes.effectOf(sample, Object.fromEntries(words.map(word => [word, value])))
    if (reaches(places)) throw probes.refusal(undetermined)
  }
  return explained
}

/**
 * Checks that the source of `migrate` names a field, and the places that are derived from it.
 * Otherwise another function derives them. It may read lost fields from a copy of the input, and no
 * probe can learn their names.
 * @throws VALIDATION
 */
export function assertDerivedInSource(probes: Probes, name: string, derived: readonly Place[]): void {
  const words = new Set(wordsOf(probes.source))
  const needed = derived.flatMap(([field]) => wordsOf(`${name} ${field}`))
  if (needed.some(word => !words.has(word))) throw probes.refusal(undetermined)
}

export const wordsOf = (text: string): string[] => text.match(/[\w$]+/g) ?? []

async function isRead(probes: Probes, input: Fields, name: string): Promise<boolean> {
  const { [name]: _, ...others } = input
  const read = new Set<string>()
  await probes.run(others, absent => void read.add(absent))
  return read.has(name)
}
