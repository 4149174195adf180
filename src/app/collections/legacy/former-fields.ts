/**
 * A pending write names fields of an earlier version, which the schema now strips. It commits if
 * its result is what `migrate` makes of the written values.
 *
 * Parts of the result differ for other reasons: they follow from lost fields, or users have edited
 * them. No probe can show that such a part is independent of a written field. So the way in which
 * `migrate` reads that field decides which differences are excused.
 */
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, isSame, type Path, valueAt, withoutFieldAt, withValueAt } from '../format/values.ts'
import { fieldsOf, placeOf } from '../schema/field-tree.ts'
import { carriedOut, probed } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'
import { distinct, type Former, formerDocument, type Stripped } from './former-document.ts'
import { mentionOf } from './mentions.ts'
import { common, differences, drawn, matches, remedy, type Sample, standIn, touches, varied } from './probes.ts'

/** @throws VALIDATION */
export async function assertConverted(all: readonly Stripped[]): Promise<void> {
  for (const stripped of all) {
    const former = await formerDocument(stripped)
    const { probes, input, paths } = former
    const [sample] = await probes.samples([input])
    const made = sample && (await madeOf(former, sample))
    for (const path of paths)
      if (!(made ? await isKept(former, made, path) : mentionOf(probes.source, path) === 'discarded'))
        throw probes.refusal(
          `writes the former field "${path.join('.')}"; ${remedy}. If the field is no longer needed, discard it in migrate`,
        )
  }
}

/** What `migrate` makes of the former document. */
interface Made {
  readonly steady: Fields
  /** The input, and the same with other values for the lost fields. */
  readonly versions: readonly Fields[]
  /** The places that differ from the write's result in all versions, with their values. */
  readonly unlike: readonly { readonly place: Place; readonly wanted: unknown }[]
  /** The lost fields without a visible effect. Each of them may decide about any place. */
  readonly silent: readonly Place[]
}

async function madeOf({ probes, input, paths, lost, given, results }: Former, sample: Sample): Promise<Made> {
  const set = (places: readonly Place[], value: unknown): Fields =>
    places.reduce((one, place) => withValueAt(one, place, value), input)
  const texts = paths.some(path => mentionOf(probes.source, path) === 'used') ? probes.literals : []
  const versions = [input, ...[undefined, ...texts].map(value => set(lost, value))]
  const [explained, silent]: [Place[], Place[]] = [[], []]
  for (const place of lost) {
    const others = [undefined, varied(valueAt(input, place))].map(value => set([place], value))
    const count = explained.length
    for (const other of others) explained.push(...(await probes.effectOf(sample, other)).places)
    if (explained.length === count) silent.push(place)
    versions.push(others[0]!)
  }
  const unlike = differences(sample.steady, results[0])
    .map(place => ({ place, wanted: valueAt(sample.steady, place) }))
    .filter(
      ({ place, wanted }) =>
        !touches(explained, place) && (wanted === undefined || !isSame(wanted, valueAt(input, place))),
    )
    .filter(({ place, wanted }) => ![given, ...results].some(one => matches(wanted, valueAt(one, place))))
  return { steady: sample.steady, versions: distinct(versions), unlike, silent }
}

/** Whether the write has the stored value in this place. */
const isCarried = ({ given, stored }: Former, place: Place): boolean =>
  isSame(valueAt(given, place), valueAt(stored, place))

/** Whether the write of this field loses nothing. */
async function isKept(former: Former, made: Made, path: Path): Promise<boolean> {
  const { definition, probes, lost, results, isNew, saw } = former
  const mention = mentionOf(probes.source, path)
  const { places, isUsed, isChecked } = await placesOf(former, made, path, mention === 'used')
  const written = made.unlike.filter(({ place, wanted }) => !results.some(one => has(valueAt(one, place), wanted)))
  if (places.length > 0) {
    const isConverted = places.some(place => !isCarried(former, place))
    const isExplained =
      isConverted ||
      (written.every(({ place }) => touches(places, place)) && !(await mayLeaveEntries(former, made, path, places)))
    return isExplained && hasEffect(former, made, path, places)
  }
  if (mention === 'discarded' && !isUsed) return true
  // A schema in `migrate` asks for all fields, but its result is only a copy.
  const isAsked = saw(path, 'asked') && !isChecked
  if (mention === 'used' || isUsed || isAsked) {
    // It may be compared with a value that no probe meets, also under a condition on lost fields.
    const isOther = (place: Place): boolean => place.at(-1) !== path.at(-1)
    const unknown = mention === 'used' || isUsed ? lost : made.silent.filter(isOther)
    const isOpen = unknown.some(place => mentionOf(probes.source, place) !== 'discarded')
    const mayBeWritten = (place: Place): boolean =>
      isNew(place) ||
      (place[0] !== definition.key && (saw(place, 'asked') || mentionOf(probes.source, place) === 'used'))
    return !(isOpen && fieldsOf(definition).allPlaces().some(mayBeWritten)) && (await areDefaults(former, made.unlike))
  }
  // Only another function can use a copy of it. So `migrate` itself has to write what differs.
  return !saw(path, 'read') || written.every(({ place }) => mentionOf(probes.source, place) !== 'none')
}

/** No probe can name the entries that the former value had, and the written one lacks. */
async function mayLeaveEntries(former: Former, made: Made, path: Path, places: readonly Place[]): Promise<boolean> {
  const { definition, given, isNew } = former
  const added = places.filter(one => valueAt(made.steady, one) === undefined && (one.length > 1 || !isNew(one)))
  // `migrate` may ignore an entry that a probe has added.
  if (typeof valueAt(given, path) === 'object')
    added.push(...places.map(place => fieldsOf(definition).entryOf(place)).filter(one => one !== undefined))
  // In a kept field, they look like its own.
  if (added.some(([name, entry]) => entry !== undefined && name !== path[0] && !isNew([name!]))) return true
  const left = made.unlike.filter(
    ({ place, wanted }) =>
      wanted === undefined &&
      isCarried(former, place) &&
      added.some(one => isSame(one.slice(0, -1), place.slice(0, -1))),
  )
  return !(await areDefaults(former, left))
}

/** Whether a value has all the parts that `migrate` has written, and has not drawn. */
function has(value: unknown, wanted: unknown): boolean {
  if (!isArray(wanted) && !isRecord(wanted)) return wanted === undefined || wanted === drawn || isSame(value, wanted)
  return Object.entries(wanted).every(([step, part]) =>
    has(fieldOf(value, isArray(wanted) ? Number(step) : step), part),
  )
}

/** Whether the schema makes the write's result of these values. */
async function areDefaults({ definition, results }: Former, unlike: Made['unlike']): Promise<boolean> {
  const input = unlike.reduce((one, { place, wanted }) => withValueAt(one, place, wanted), results[0]!)
  const parsed = async () => (await carriedOut(probed(definition, input))).made
  const steady = unlike.length > 0 && common([await parsed(), await parsed()])
  return unlike.every(({ place }) => steady && matches(valueAt(steady, place), valueAt(results[0], place)))
}

/** Sets a field in all elements of the lists on the way. */
function withAll<T>(whole: T, [name, ...rest]: Place, value: unknown): T {
  if (name === undefined) return value as T
  if (isArray(whole)) return whole.map(one => withAll(one, [name, ...rest], value)) as T
  return withValueAt(whole, [name], withAll(fieldOf(whole, name), rest, value))
}

/**
 * Where other values of a field are seen to change the result. `isUsed`: a run has used a stand-in
 * for it, or no other value could be tried. `isChecked`: no run accepts a value of a wrong type.
 */
async function placesOf({ probes, input }: Former, { versions }: Made, path: Path, isNamed: boolean) {
  const value = valueAt(input, path)
  const places: Place[] = []
  const isFound = (place: Place): boolean => places.some(one => one.every((step, i) => step === place[i]))
  let [isUsed, isCompared, isChecked] = [false, false, true]
  const spy = standIn(() => (isUsed = true))
  const others = [value ? undefined : true, varied(value), spy, ...(isRecord(value) ? [{ ...value, '~': '~' }] : [])]
  for (const version of versions) {
    const first = await probes.run(version)
    const values = isNamed && version === input ? [...others, ...probes.othersThan(value)] : others
    for (const other of first === undefined ? [] : values.filter(one => !isSame(one, value))) {
      const [changed, wasUsed]: [Fields, boolean] = [withAll(version, placeOf(path), other), isUsed]
      const result = await probes.run(changed)
      if (result === undefined) isUsed = wasUsed
      else [isCompared, isChecked] = [true, isChecked && other !== spy]
      if (result === undefined || differences(first, result).every(isFound)) continue
      // Only several runs tell an effect from a drawn value.
      if (differences(common([first, await probes.run(version)]), result).every(isFound)) continue
      const [sample] = await probes.samples([version])
      if (sample !== undefined) places.push(...(await probes.effectOf(sample, changed)).places)
    }
  }
  return {
    places: distinct(places),
    isUsed: isUsed || (!isCompared && mentionOf(probes.source, path) === 'none'),
    isChecked,
  }
}

/** Whether each place has what `migrate` makes of the write, or what a mutator has made of it. */
async function hasEffect(former: Former, { versions }: Made, path: Path, places: readonly Place[]): Promise<boolean> {
  const { definition, probes, input, given, results, isNew } = former
  const value = valueAt(given, path)
  // A conversion may differ from that of `migrate`, for example by using the stored document.
  const open = places.filter(place => !(isNew(place) && valueAt(given, place) && !isCarried(former, place)))
  if (open.length === 0) return true
  // The stored value of a place may have come from the former field.
  const unset = open.filter(place => isCarried(former, place) && !touches([place], placeOf(path)))
  const { made } = await carriedOut(probed(definition, open.reduce(withoutFieldAt, results[0]!)))
  const isStored = async (place: Place, wanted: unknown): Promise<boolean> => {
    const found = valueAt(given, place)
    if (value === undefined && found === undefined && !wanted) return true
    // No value equals the default, and also the empty value that a mutator has copied.
    if (wanted === undefined && (isSame(found, valueAt(made, place)) || (!value && found === value))) return true
    if ([given, ...results].some(one => isSame(wanted, valueAt(one, place)))) return true
    return wanted !== undefined && !isCarried(former, place) && areDefaults(former, [{ place, wanted }])
  }
  for (const version of versions) {
    const wanted = await probes.run(unset.reduce(withoutFieldAt, version))
    if (wanted === undefined && version === input) return false
    for (const place of wanted ? open : []) if (!(await isStored(place, valueAt(wanted, place)))) return false
  }
  return true
}
