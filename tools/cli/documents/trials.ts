/**
 * Finds out how a schema treats one field of a row. There is one test: put another value in the
 * field's place, and see whether the whole document comes out the same. So no transform can hide a
 * coercion or a fallback, whichever type or name it gives to the result.
 */
import { inspect, isDeepStrictEqual } from 'node:util'
import type { Fields } from '../../../src/collections/format/layout.ts'
import { fieldOf, isRecord, type Path, valueAt, withValueAt } from '../../../src/collections/format/values.ts'
import type { FieldType } from '../import-input.ts'
import { isBlank, typeOf } from './fields.ts'
import type { Validator } from './validator.ts'

const marker = 'a trial of harmonydb import'
/** A schema that looks at this value refuses it, or passes the marker on. */
const strange = [marker, new Map()]
/** Longer lists are cut for a trial, because the time would grow with the square of the length. */
const elementsMax = 16

/** What JavaScript makes of a value, and a text that only the same conversion makes equal to it. */
function twinsOf(value: unknown, type: 'date' | 'number' | 'string'): readonly unknown[] | undefined {
  try {
    if (type === 'string') return [String(value)]
    if (type === 'date') return [new Date(value as string), new Date(value as string).toISOString()]
    const number = Number(value)
    return Number.isNaN(number) ? undefined : [number, String(number).replace(/\d/, '0$&')]
  } catch {
    return undefined
  }
}

/** Ignores the places where two runs of `first` differ, such as a random id or the time. */
function agrees(first: unknown, again: unknown, other: unknown): boolean {
  if (isDeepStrictEqual(first, again)) return isDeepStrictEqual(first, other)
  if (!isRecord(first) && !Array.isArray(first)) return true
  const steps = Object.keys({ ...first, ...(other as object) })
  return steps.every(step => agrees(fieldOf(first, step), fieldOf(again, step), fieldOf(other, step)))
}

/** Of each long list, one element stays: that on the path, or the first. */
function cut(value: unknown, [step, ...rest]: Path): unknown {
  const inner = (part: unknown, at: string | number) => cut(part, at === step ? rest : [])
  if (isRecord(value)) return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, inner(one, name)]))
  if (!Array.isArray(value)) return value
  return value.length > elementsMax ? [cut(value[Number(step ?? 0)], rest)] : value.map(inner)
}

export class Trials {
  private readonly schema: Validator
  private readonly input: Fields
  private readonly path: Path
  private readonly value: unknown
  private readonly outputs = new Map<unknown, Fields | undefined>()

  private constructor(schema: Validator, input: Fields, path: Path) {
    this.schema = schema
    this.input = input
    this.path = path
    this.value = valueAt(input, path)
  }

  static async of(schema: Validator, row: { input: Fields; output: Fields }, path: Path): Promise<Trials> {
    const whole = new Trials(schema, row.input, path)
    whole.outputs.set(whole.value, row.output)
    const isCut = (at: number) =>
      typeof path[at] === 'number' && (valueAt(row.input, path.slice(0, at)) as unknown[]).length > elementsMax
    if (!path.some((_, at) => isCut(at))) return whole
    const shortPath = path.map((step, at) => (isCut(at) ? 0 : step))
    const short = new Trials(schema, cut(row.input, path) as Fields, shortPath)
    // The schema may refuse the shorter lists, or replace them by a fallback.
    return (await short.outputOf(short.value)) === undefined || (await short.isIgnored()) ? whole : short
  }

  /** Whether the schema drops the value, or replaces it by a fallback. */
  async isIgnored(): Promise<boolean> {
    // A transform may only count a list, and `z.coerce.boolean` makes true of every list.
    return this.isLike(strange, [...strange, marker], ...(typeof this.value === 'boolean' ? [!this.value] : []))
  }

  /** Whether the schema coerces this missing value: to 0, 1970, false or "null". */
  async isInvented(): Promise<boolean> {
    const text = String(this.value)
    if (!isBlank(this.value) && (await this.isLike([text], text))) return true
    // For a field that is left out, any other result may be a default.
    if (this.value === undefined || !(await this.isLike(false, 0))) return false
    return (await this.isLike(new Date(0))) || this.areAlike(true, marker)
  }

  /**
   * The other type that the schema converts the value to.
   * @param result A schema that makes the same of its own result converts too, as by `parseFloat`.
   */
  async conversion(result: unknown): Promise<FieldType | undefined> {
    const own = typeOf(this.value)
    if (own === 'boolean' && (await this.isLike(strange))) return undefined
    for (const type of ['date', 'number', 'string'] as const) {
      const twins = type === 'string' && own === type ? undefined : twinsOf(this.value, type)
      // A schema may take one value in place of a list, but only a conversion unwraps two lists.
      if (twins !== undefined && (await this.isLike(...twins, ...(own === 'json' ? [[[twins.at(-1)]]] : []))))
        return type === own ? undefined : type
    }
    const type = typeOf(result)
    return type !== undefined && type !== own && type !== 'json' && (await this.isLike(result)) ? type : undefined
  }

  /** Whether the schema passes a value on without a look at its fields. */
  async takesAnything(): Promise<boolean> {
    const output = (await this.outputOf(marker)) && (await this.outputOf({ marker }))
    return inspect(output, { depth: null, maxArrayLength: null }).includes(marker)
  }

  /** Whether an ignored value has no effect in other types either, unlike one with a fallback. */
  isUnread(): Promise<boolean> {
    return this.isLike(false, 1, new Date(0))
  }

  private async isLike(...others: unknown[]): Promise<boolean> {
    for (const other of others) if (!(await this.areAlike(this.value, other))) return false
    return true
  }

  private async areAlike(one: unknown, other: unknown): Promise<boolean> {
    const [first, second] = [await this.outputOf(one), await this.outputOf(other)]
    if (first === undefined || second === undefined) return false
    return isDeepStrictEqual(first, second) || agrees(first, await this.run(one), second)
  }

  /** Undefined: the schema refuses the row with this value. */
  private async outputOf(value: unknown): Promise<Fields | undefined> {
    if (!this.outputs.has(value)) this.outputs.set(value, await this.run(value))
    return this.outputs.get(value)
  }

  private async run(value: unknown): Promise<Fields | undefined> {
    return (await this.schema.validate({ input: withValueAt(this.input, this.path, value) })).output
  }
}
