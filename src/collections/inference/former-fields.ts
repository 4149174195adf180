/**
 * A pending write names fields of an earlier version, which the schema now strips. It commits only
 * if `migrate` is shown to ignore each of them, or if the result is shown to have its effect.
 *
 * `migrate` needs the former document, of which only the kept fields are left. So a showing has to
 * hold for all values that are tried for the lost fields.
 */
import { isArray } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, isSame, type Path, valueAt, withoutFieldAt, withValueAt } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import { placeOf } from '../schema/field-tree.ts'
import { carriedOut, probed } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'
import { common, differences, Probes, standIn, touches, varied } from './probes.ts'
import { completed, wordsOf } from './without-base.ts'

/** An input with values that its author declares, and that this schema does not. */
export interface Stripped {
  readonly definition: Definition
  /** The version of the author's schema. */
  readonly version: number
  readonly given: Fields
  /** The document that the input replaces. */
  readonly stored: unknown
  /** What the author is known to have had. */
  readonly base?: Fields | undefined
  readonly paths: readonly Path[]
  /** The documents that may have those values under new names. */
  readonly results: readonly Fields[]
  /** Whether only this schema declares a field. */
  readonly isNew: (path: Path) => boolean
  /** Whether only the author's schema does. */
  readonly isFormer: (path: Path) => boolean
}

/** The document of the author's version after the write, as far as it is known. */
interface Former extends Stripped {
  readonly probes: Probes
  readonly input: Fields
  /** The fields whose former values nobody knows. */
  readonly lost: readonly Path[]
}

/** Limits the fields that are also tried against each other. */
const mixedMax = 4

/** @throws VALIDATION */
export async function assertConverted(all: readonly Stripped[]): Promise<void> {
  /** The places of fields, because an import has the same ones in thousands of documents. */
  const known = new Map<string, readonly Place[]>()
  for (const stripped of all) {
    const former = await formerOf(stripped)
    const { definition, probes, paths, lost } = former
    for (const path of paths) {
      const field = JSON.stringify([definition.name, placeOf(path), lost])
      const places = await placesOf(former, path, known.get(field))
      if (places === undefined || !(await hasEffect(former, path, places)))
        throw probes.refusal(
          `writes the former field "${path.join('.')}"; make it again, or let its mutator convert the argument`,
        )
      known.set(field, places)
    }
  }
}

async function formerOf(stripped: Stripped): Promise<Former> {
  const { definition, version, given, stored, base, paths, results, isNew, isFormer } = stripped
  const probes = new Probes(definition, version)
  const ways = new Set(paths.flatMap(path => path.map((_, depth) => `${path.slice(0, depth)}`)))
  // `migrate` might pass on a new field, or prefer it to the former one.
  const withoutNew = (value: unknown, at: Path): unknown => {
    if (isArray(value)) return value.map((one, i) => (ways.has(`${[...at, i]}`) ? withoutNew(one, [...at, i]) : one))
    if (!isRecord(value)) return value
    const names = Object.keys(value).filter(name => !isNew([...at, name]))
    return Object.fromEntries(names.map(name => [name, withoutNew(value[name], [...at, name])]))
  }
  const change = { ...base, ...Object.fromEntries(paths.map(([name]) => [name, fieldOf(given, name!)])) }
  const [named, current] = [change, results[0]].map(one => withoutNew(one, []) as Fields)
  const input = await completed(probes, named!, current!, name => isNew([name]))
  const result = await probes.run(input)
  const isKnown = (name: string): boolean =>
    !isSame(fieldOf(given, name), fieldOf(stored, name)) ||
    (Object.hasOwn(current!, name) && isSame(current![name], fieldOf(result, name)))
  const read = Object.keys(input).filter(name => name !== definition.key && !(name in change) && !isKnown(name))
  // Reads from a copy or a part of the input cannot be observed. No patch reaches into a list.
  const parents = distinct([[], ...paths.map(path => path.slice(0, -1)).filter(at => isSame(at, placeOf(at)))])
  const unseen = parents
    .flatMap(at => [...new Set(wordsOf(probes.source))].map(word => [...at, word]))
    .filter(at => !Object.hasOwn(valueAt(input, at.slice(0, -1)) ?? {}, at.at(-1)!) && isFormer(at))
  // The elements of a list are probed together.
  const fields = new Map(paths.map(path => [JSON.stringify(placeOf(path)), path]))
  return { ...stripped, paths: [...fields.values()], probes, input, lost: [...read.map(name => [name]), ...unseen] }
}

const startsWith = (path: Path, start: Path): boolean => start.every((step, i) => step === path[i])

const distinct = <T>(all: readonly T[]): T[] => all.filter((one, i) => all.findIndex(other => isSame(one, other)) === i)

/** Sets a field in all elements of the lists on the way. */
function withAll<T>(whole: T, [name, ...rest]: Place, value: unknown): T {
  if (name === undefined) return value as T
  if (isArray(whole)) return whole.map(one => withAll(one, [name, ...rest], value)) as T
  return withValueAt(whole, [name], withAll(fieldOf(whole, name), rest, value))
}

/** The input, and the same with other values at these paths. */
async function versionsOf({ probes, lost }: Former, input: Fields, paths: readonly Path[]): Promise<Fields[]> {
  const set = (from: Fields, some: readonly Path[], value: unknown): Fields =>
    some.reduce((one, path) => withValueAt(one, path, value), from)
  // One field whose type `migrate` relies on must not make all versions fail.
  const free: Path[] = []
  for (const path of paths) if (await probes.run(set(input, [path], false))) free.push(path)
  const mixed = [true, false].flatMap(flag =>
    free.slice(0, mixedMax).map(path => withValueAt(set(input, free, flag), path, !flag)),
  )
  return distinct([
    input,
    ...[undefined, null, false, true].map(value => set(input, free, value)),
    ...mixed,
    ...['', '1', ...probes.literals].map(text => set(set(input, free, false), lost, text)),
    ...probes.numbers.map(number => set(input, free, number)),
  ])
}

/**
 * Where `migrate` puts the value at this path. None if it ignores the field, and undefined if
 * neither can be shown.
 * @param known The places that a full search has found in another document.
 */
async function placesOf(former: Former, path: Path, known?: readonly Place[]): Promise<Place[] | undefined> {
  const { probes, input, lost, paths } = former
  const value = valueAt(input, path)
  const places = [...(known ?? [])]
  const isFound = (place: Place): boolean => places.some(one => startsWith(place, one))
  let [isCompared, isUsed] = [false, false]
  const compare = async (version: Fields, values: readonly unknown[]): Promise<void> => {
    const first = await probes.run(version)
    for (const other of first === undefined ? [] : values.filter(one => !isSame(one, value))) {
      const changed = withAll(version, placeOf(path), other)
      const result = await probes.run(changed)
      isCompared ||= result !== undefined
      if (result === undefined || differences(first, result).every(isFound)) continue
      // Only several runs tell an effect from a drawn value.
      if (differences(common([first, await probes.run(version)]), result).every(isFound)) continue
      const [sample] = await probes.samples([version])
      if (sample !== undefined)
        places.push(...(await probes.effectOf(sample, { [path[0]!]: changed[path[0]!] })).places)
    }
  }
  const opposites = [value ? undefined : true, varied(value)]
  if (known !== undefined) return compare(input, opposites).then(() => distinct(places))
  // The other fields of the write may hide this one's effect, too.
  const isBeside = (at: Path): boolean => at.length === 1 || isSame(at.slice(0, -1), path.slice(0, -1))
  const hiding = [...lost, ...paths.filter(at => isBeside(at) && !touches([placeOf(at)], placeOf(path)))]
  const all = [...probes.othersThan(value), ...probes.numbers, ...(value ? [] : [true, new Date(1), ['1']])]
  for (const version of await versionsOf(former, input, hiding)) {
    await compare(version, version === input ? distinct(all) : opposites)
    let isTouched = false
    const spy = standIn(() => (isTouched = true))
    if (!(await probes.run(withAll(version, placeOf(path), spy))) || !isTouched) continue
    isUsed = true
    await compare(version, [spy])
  }
  return places.length > 0 || (isCompared && !isUsed) ? distinct(places) : undefined
}

/** Whether each place has what `migrate` makes of the write, or what a mutator has made of it. */
async function hasEffect(former: Former, path: Path, places: readonly Place[]): Promise<boolean> {
  const { definition, probes, input, lost, given, stored, results, isNew } = former
  const value = valueAt(given, path)
  const isCarried = (place: Place): boolean => isSame(valueAt(given, place), valueAt(stored, place))
  // A conversion may differ from that of `migrate`, for example by using the stored document.
  const open = places.filter(place => !(isNew(place) && valueAt(given, place) && !isCarried(place)))
  if (open.length === 0) return true
  // The stored value of a place may have come from the former field.
  const unset = open.filter(place => isCarried(place) && !touches([place], placeOf(path))).reduce(withoutFieldAt, input)
  const { made } = await carriedOut(probed(definition, open.reduce(withoutFieldAt, results[0]!)))
  const has = (place: Place, wanted: unknown): boolean => {
    const found = valueAt(given, place)
    if (value === undefined && found === undefined && !wanted) return true
    // No value equals the default, and also the empty value that a mutator has copied.
    if (wanted === undefined && (isSame(found, valueAt(made, place)) || (!value && found === value))) return true
    return [given, ...results].some(one => isSame(wanted, valueAt(one, place)))
  }
  for (const version of await versionsOf(former, unset, lost)) {
    const wanted = await probes.run(version)
    if (wanted === undefined ? version === unset : !open.every(place => has(place, valueAt(wanted, place))))
      return false
  }
  return true
}
