/**
 * The document that the author of a pending write would have stored, as far as it is known. Only
 * its written and its kept fields are left, so placeholders stand for the lost ones.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, isSame, type Path, valueAt, withValueAt } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import { placeOf } from '../schema/field-tree.ts'
import { issueOf } from '../schema/validation.ts'
import { type Place, watchedRun } from '../schema/watched-fields.ts'
import { Probes, standIn, varied } from './probes.ts'
import { wordsOf } from './without-base.ts'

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

export interface Former extends Stripped {
  readonly probes: Probes
  /** `migrate` may fail on it, if no placeholder fits. */
  readonly input: Fields
  /** The fields whose former values nobody knows. */
  readonly lost: readonly Place[]
  /** Whether `migrate` has read a field in any way, or other than by copying its object. */
  saw(path: Path, how: 'read' | 'asked'): boolean
}

const placeholders = ['1', standIn(() => {}), 1, true, [], new Date(1), {}, 'https://a.example/']
const roundsMax = 3 * placeholders.length

export const distinct = <T>(all: readonly T[]): T[] =>
  all.filter((one, i) => all.findIndex(other => isSame(one, other)) === i)

/** Returns a function that leaves these fields out, at every depth. */
function omitting(isOmitted: (place: Place) => boolean): (fields: Fields) => Fields {
  const answers = new Map<string, boolean>()
  const isKept = (place: Place, text = JSON.stringify(place)): boolean =>
    answers.get(text) ?? answers.set(text, !isOmitted(place)).get(text)!
  const without = (value: unknown, at: Place): unknown => {
    if (isArray(value)) return value.map(one => without(one, at))
    if (!isRecord(value)) return value
    const names = Object.keys(value).filter(name => isKept([...at, name]))
    return Object.fromEntries(names.map(name => [name, without(value[name], [...at, name])]))
  }
  return fields => without(fields, []) as Fields
}

/** A former field that `migrate` passes on has no effect, so these results lack it. */
class StrippingProbes extends Probes {
  private readonly strip: (fields: Fields) => Fields

  constructor({ definition, version, isFormer }: Stripped) {
    super(definition, version)
    this.strip = omitting(isFormer)
  }

  override async run(input: Fields): Promise<Fields | undefined> {
    const result = await super.run(input)
    return result && this.strip(result)
  }
}

/** zod also lists the values of an enum. */
type Objection = StandardSchemaV1.Issue & { readonly values?: readonly unknown[] }

/** What `migrate` reads of this input, and what a schema in it objects to. */
async function watched({ definition: { migrate }, version }: Stripped, input: Fields) {
  let outcome: Promise<unknown> | undefined
  const validate = (value: Fields) => (outcome = (async () => migrate?.(value, version))())
  const objects = watchedRun({ '~standard': { validate } } as never, input)
  const failure = await outcome!.then(
    () => undefined,
    (error: unknown) => ({ issues: (error as { issues?: unknown } | undefined)?.issues }),
  )
  return {
    objects,
    hasFailed: failure !== undefined,
    issues: (isArray(failure?.issues) ? failure.issues : []) as Objection[],
  }
}

export async function formerDocument(stripped: Stripped): Promise<Former> {
  const { definition, given, stored, base, paths, results, isNew, isFormer } = stripped
  const probes = new StrippingProbes(stripped)
  const change = { ...base, ...Object.fromEntries(paths.map(([name]) => [name, fieldOf(given, name!)])) }
  // `migrate` might pass on a new field, or prefer it to the former one.
  let input = omitting(isNew)({ ...results[0], ...change, [definition.key]: results[0]![definition.key] })
  const words = [...new Set(wordsOf(probes.source))]
  const tries = new Map<string, { place: Place; count: number }>()
  const tryNext = (place: Place, value?: unknown): void => {
    const count = tries.get(JSON.stringify(place))?.count ?? 0
    tries.set(JSON.stringify(place), { place, count: count + 1 })
    input = withValueAt(input, place, value ?? placeholders[count % placeholders.length])
  }
  const filled = (): Place[] => Array.from(tries.values(), ({ place }) => place)
  const isLost = (place: Place): boolean => {
    const parent = valueAt(input, place.slice(0, -1))
    return isRecord(parent) && !Object.hasOwn(parent, place.at(-1)!) && isFormer(place)
  }
  let run = await watched(stripped, input)
  const keptAndAsked = (more: readonly string[] = []): string[] =>
    [...new Set([...(run.objects.get('[]')?.asked ?? []), ...more])].filter(
      name => Object.hasOwn(input, name) && name !== definition.key && !(name in change) && !isFormer([name]),
    )
  for (let round = 0; round < roundsMax; round++) {
    // Reads from a copy cannot be observed, so each word of the source may be a field.
    const found = [...run.objects.values()]
      .flatMap(({ place, read }) => [...new Set([...read, ...words])].map(name => [...place, name]))
      .filter(place => isLost(place) && !paths.some(path => isSame(path, place)))
    if (found.length > 0) for (const place of found) tryNext(place)
    else if (await probes.run(input)) break
    else if (run.issues.length > 0) {
      const blamed = new Map(run.issues.map(one => [placeOf(issueOf(one).path).join('.'), one]))
      for (const place of distinct([...filled(), ...keptAndAsked().map(name => [name])]))
        if (blamed.has(place.join('.'))) tryNext(place, blamed.get(place.join('.'))!.values?.[0])
    } else {
      // A kept field may have had another type.
      const kept = round < placeholders.length ? [] : keptAndAsked().map(name => [name])
      for (const place of distinct([...filled(), ...kept])) tryNext(place, placeholders[round % placeholders.length])
    }
    run = await watched(stripped, input)
  }
  const result = await probes.run(input)
  /** Whether another value of a written field gives the stored one, whatever this field was. */
  const mayBeHidden = async (name: string): Promise<boolean> => {
    for (const path of paths.filter(one => one.length === 1)) {
      const value = valueAt(input, path)
      for (const other of [value ? undefined : true, varied(value), ...probes.literals]) {
        const made = await probes.run({ ...withValueAt(input, path, other), [name]: varied(input[name]) })
        if (isSame(fieldOf(made, name), input[name])) return true
      }
    }
    return false
  }
  const converted: string[] = []
  for (const name of keptAndAsked(words).filter(one => isSame(fieldOf(given, one), fieldOf(stored, one))))
    if (!isSame(input[name], fieldOf(result, name)) || (await mayBeHidden(name))) converted.push(name)
  const lost = distinct([...filled(), ...converted.map(name => [name])])
  const saw = (path: Path, how: 'read' | 'asked'): boolean =>
    (how === 'read' && run.hasFailed) ||
    run.objects.get(JSON.stringify(placeOf(path).slice(0, -1)))?.[how].has(`${path.at(-1)}`) === true
  // The elements of a list are probed together.
  const fields = new Map(paths.map(path => [JSON.stringify(placeOf(path)), path]))
  return { ...stripped, paths: [...fields.values()], probes, input, lost, saw }
}
