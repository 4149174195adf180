/**
 * Runs `migrate` to learn which parts of its result follow from which fields. A probe can show that
 * one does, but never that none does. No value that comes from a probe is stored.
 */
import type { HarmonyError } from '../../../base/errors.ts'
import { invalid, isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, fieldOf, isRecord, isSame, valueAt } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import type { Place } from '../schema/watched-fields.ts'

/** Stands for a value that differs from run to run, such as a time or a random id. */
export const drawn = Symbol('drawn')

/** A choice among few values, such as a random colour, shows only after several runs. */
const repeats = 12
/** Limits the runs, so that a draft from a guest cannot stall its host. */
const runsMax = 2000
const literalsMax = 24

/** The advice for a draft of `db.draft` whose migrated effect is unknown. */
export const remedy = 'make it again, or let the app make such changes in a mutator that converts its argument'

export interface Sample {
  readonly input: Fields
  readonly results: readonly Fields[]
  /** What the results have in common, and `drawn` elsewhere. */
  readonly steady: Fields
}

export class Probes {
  readonly definition: Definition
  /** The source of `migrate`, without that of the functions that it calls. */
  readonly source: string
  /** The texts in the source. Only these show that a field is compared, as in `unit === 'cent'`. */
  readonly literals: readonly string[]
  private readonly from: number
  private runs = 0

  constructor(definition: Definition, from: number) {
    this.definition = definition
    this.from = from
    this.source = String(definition.migrate)
    const texts = Array.from(this.source.matchAll(/(['"`])([^'"`]*)\1/g), match => match[2]!)
    this.literals = [...new Set(texts)].slice(0, literalsMax)
  }

  refusal(why: string): HarmonyError {
    return invalid(`this change was made for version ${this.from} of "${this.definition.name}", and ${why}`)
  }

  /**
   * Undefined if the migration fails on this input.
   * @param absent Answers the reads of fields that the input lacks.
   */
  async run(input: Fields, absent?: (name: string) => unknown): Promise<Fields | undefined> {
    if (++this.runs > runsMax) throw this.refusal('has too many fields to be migrated; make it again')
    const { migrate = (same: Fields) => same } = this.definition
    const copy = copyOf(input)
    const get = (known: Fields, name: string | symbol): unknown =>
      name in known || typeof name === 'symbol' || name === 'then' ? Reflect.get(known, name) : absent!(name)
    try {
      const result = await migrate(absent === undefined ? copy : new Proxy(copy, { get }), this.from)
      return isRecord(result) ? { ...result } : undefined
    } catch {
      return undefined
    }
  }

  /** Runs the inputs in turns. Undefined for one on which the migration fails. */
  async samples(inputs: readonly Fields[], rounds = repeats): Promise<(Sample | undefined)[]> {
    const all = inputs.map(() => [] as Fields[])
    for (let round = 0; round < rounds; round++)
      for (const [i, input] of inputs.entries()) all[i]!.push((await this.run(input))!)
    const samples = all.map((results, i) =>
      results.every(isRecord) ? { input: inputs[i]!, results, steady: common(results) } : undefined,
    )
    // A tick of the clock in the first or last round may have reached only one of the inputs.
    const isEven = samples.every(one => one === undefined || isSame(one.steady, common(one.results.slice(1, -1))))
    return isEven ? samples : this.samples(inputs, rounds + 1)
  }

  /** The places of the result that differ with these fields. None if the migration fails. */
  async effectOf({ input, steady }: Sample, fields: Fields): Promise<{ result?: Fields; places: Place[] }> {
    const result = await this.run({ ...input, ...fields })
    if (result === undefined) return { places: [] }
    // The clock may have moved on since the sample.
    return { result, places: differences(common([steady, await this.run(input)]), result) }
  }

  /** The values to try in place of this one. */
  othersThan(given: unknown): unknown[] {
    const value = given ?? ''
    const instead = (other: unknown) => mapLeaves(value, leaf => (typeof leaf === typeof other ? other : leaf))
    const empty = isArray(value) ? [[]] : isRecord(value) ? [{}] : []
    return [varied(value), ...['', 0, -1e9, 1e9, ...this.literals].map(instead), ...empty, undefined]
  }

  /** The places of the result that are seen to depend on a field. @param more Values to try. */
  async dependents(sample: Sample, name: string, more: readonly unknown[] = []): Promise<Place[]> {
    const places: Place[] = []
    for (const other of [...more, ...this.othersThan(fieldOf(sample.input, name))])
      if (!isSame(other, fieldOf(sample.input, name)))
        places.push(...(await this.effectOf(sample, { [name]: other })).places)
    return [...new Map(places.map(place => [JSON.stringify(place), place])).values()]
  }

  /** The places of the result that take the value of a field as it is. */
  async copiesOf(sample: Sample, name: string, former: unknown): Promise<Place[]> {
    const value = fieldOf(sample.input, name)
    for (const other of [varied(value ?? former), former].filter(one => !isSame(one, value))) {
      const { result, places } = await this.effectOf(sample, { [name]: other })
      if (result === undefined) continue
      const outer = new Map(
        places.flatMap(place => place.map((_, i) => place.slice(0, i + 1))).map(one => [JSON.stringify(one), one]),
      )
      return [...outer.values()].filter(
        at => isSame(valueAt(result, at), other) && isSame(valueAt(sample.steady, at), value),
      )
    }
    return []
  }
}

/** What these values have in common. @param isDrawn Whether a leaf counts as drawn. */
export function common<T>(
  values: readonly T[],
  isDrawn = (parts: readonly unknown[]) => parts.some(part => !isSame(part, parts[0])),
): T {
  const [first] = values
  const at = (step: string | number): unknown =>
    common(
      values.map(value => fieldOf(value, step)),
      isDrawn,
    )
  if (isRecord(first)) return Object.fromEntries(Object.keys(first).map(name => [name, at(name)])) as T
  if (isArray(first)) return first.map((_, i) => at(i)) as T
  return (isDrawn(values) ? drawn : first) as T
}

/** Equality, where `drawn` stands for any value that is there. */
export function matches(steady: unknown, value: unknown): boolean {
  if (steady === drawn) return value !== undefined && value !== null
  if (isArray(steady))
    return isArray(value) && steady.length === value.length && steady.every((one, i) => matches(one, value[i]))
  if (!isRecord(steady) || !isRecord(value)) return isSame(steady, value)
  return Object.keys({ ...steady, ...value }).every(name => matches(fieldOf(steady, name), fieldOf(value, name)))
}

/** Where `value` does not match. A list is one place. */
export function differences(steady: unknown, value: unknown, place: Place = []): Place[] {
  if (!isRecord(steady) || !isRecord(value)) return matches(steady, value) ? [] : [place]
  return Object.keys({ ...steady, ...value }).flatMap(name =>
    differences(fieldOf(steady, name), fieldOf(value, name), [...place, name]),
  )
}

/** Whether the place is one of these, lies inside one, or contains one. */
export const touches = (places: readonly Place[], place: Place): boolean =>
  places.some(other => other.every((step, i) => i >= place.length || step === place[i]))

export function mapLeaves(value: unknown, map: (leaf: unknown) => unknown): unknown {
  if (isArray(value)) return value.map(element => mapLeaves(element, map))
  if (!isRecord(value)) return map(value)
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, mapLeaves(field, map)]))
}

/** Another value of the same type. Splitting, rounding or a change of case would alter it. */
export function varied(value: unknown): unknown {
  const hasLeaves = !isSame(
    value,
    mapLeaves(value, () => drawn),
  )
  if (!hasLeaves) return isArray(value) ? [...value, '~'] : { ...(value as Fields), '~': '~' }
  return mapLeaves(value, leaf => {
    if (typeof leaf === 'number') return leaf + 1.25
    if (typeof leaf === 'bigint') return leaf + 1n
    if (typeof leaf === 'boolean') return !leaf
    return leaf instanceof Date
      ? new Date(Number(leaf) * 2 || 1e12 + 1)
      : `~${typeof leaf === 'string' ? leaf : ''} X,y`
  })
}

/** A value of any type: it has all fields and methods. It reports each use, but no copying. */
export function standIn(onUse: () => void): unknown {
  const get = (_: unknown, name: string | symbol): unknown => {
    const special =
      name === Symbol.toPrimitive ? () => '1' : name === Symbol.iterator ? () => [self].values() : undefined
    if (!special && (typeof name === 'symbol' || ['then', 'toJSON', 'constructor'].includes(name))) return undefined
    onUse()
    return special ?? self
  }
  const self: unknown = new Proxy(() => self, { get })
  return self
}

/** Changes whatever a time could be computed from, also 0, and leaves words and flags alone. */
export const shifted = (value: unknown): unknown =>
  mapLeaves(value, leaf => {
    if (typeof leaf === 'number') return leaf * 2 || 1
    if (typeof leaf === 'string') return leaf.replace(/\d(?!\d)/g, digit => (digit === '1' ? '2' : '1'))
    return leaf instanceof Date ? new Date(Number(leaf) * 2 || 1e12) : leaf
  })
