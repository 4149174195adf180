/**
 * Chooses the meanings of a row's fields that its schema accepts, at every depth. Standard Schema
 * does not tell the type of a field, so each one that the schema refuses moves on to its next
 * meaning. A schema may also accept a field and drop it, or coerce it: "false" to true, and `null`
 * to 0, or replace it by the fallback of a `catch`. Trials with other values tell that from a
 * transform that the app has meant.
 */
import { inspect, isDeepStrictEqual } from 'node:util'
import type { Issue } from '../../../src/base/errors.ts'
import type { Fields } from '../../../src/collections/format/layout.ts'
import { fieldOf, isRecord, valueAt, withValueAt } from '../../../src/collections/format/values.ts'
import { listed } from '../../../src/collections/schema/validation.ts'
import { invalidValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import type { FieldType } from '../import-input.ts'
import { type Field, isBlank, nameOf, typeOf } from './fields.ts'
import type { Validator } from './validator.ts'

export interface Fitted {
  readonly input: Fields
  /** What the schema makes of the input. */
  readonly output: Fields
}

type Step = string | number

/** A field with its present meaning, and the fields within that. */
class Choice {
  readonly field: Field
  value: unknown
  parts = new Map<Step, Choice>()
  /** Why each earlier meaning has failed. */
  private readonly causes: string[] = []

  constructor(field: Field) {
    this.field = field
  }

  /** Returns false if no meaning is left. */
  advance(cause?: string): boolean {
    if (cause !== undefined) this.causes.push(cause)
    const { meanings, path } = this.field
    for (let next = meanings.next(); !next.done; next = meanings.next()) {
      const failure = next.value.ok ? this.take(next.value.value) : `${path.join('.')}: ${next.value.error.message}`
      if (failure === undefined) return true
      this.causes.push(failure)
    }
    return false
  }

  /** Moves on the innermost fields that the issues name. Returns false if no meaning is left. */
  refuse(issues: readonly Issue[]): boolean {
    const byPart = new Map<Choice, Issue[]>()
    for (const issue of issues) {
      const part = this.parts.get(issue.path[this.field.path.length]!)
      if (part !== undefined) (byPart.get(part) ?? byPart.set(part, []).get(part)!).push(issue)
    }
    if (byPart.size === 0) return this.advance(listed(issues))
    const failed = [...byPart].find(([part, own]) => !part.refuse(own))
    return failed === undefined || this.advance(failed[0].failure)
  }

  get input(): unknown {
    const { value, parts } = this
    if (Array.isArray(value)) return value.flatMap((_, at) => (parts.has(at) ? [parts.get(at)!.input] : []))
    if (!isRecord(value)) return value
    return Object.fromEntries(
      [...parts].flatMap(([name, part]) => (part.value === undefined ? [] : [[name, part.input]])),
    )
  }

  /** Whether this output has all of the input. Defaults may have added fields. */
  isKeptIn(output: unknown): boolean {
    const { value, parts } = this
    if (!Array.isArray(value) && !isRecord(value)) return value === undefined || isDeepStrictEqual(value, output)
    return this.isShapedLike(output) && [...parts].every(([step, part]) => part.isKeptIn(fieldOf(output, step)))
  }

  isShapedLike(output: unknown): boolean {
    return Array.isArray(this.value) ? Array.isArray(output) && output.length === this.parts.size : isRecord(output)
  }

  /** The first meanings of a cell are its text and what that looks like. Either may be intended. */
  get failure(): string {
    const [first = '', second = first] = this.causes
    if (this.field.isCell && isBlank(this.value)) return `${first} (the cell is empty)`
    if (this.field.isCell && this.value === undefined)
      return `${first} (the cell is a null mark; if it is text, add --type "${nameOf(this.field.path)}=string")`
    if (first === second) return first
    return this.field.isCell ? `${second} (read in another way, ${first})` : `${first} (read in another way, ${second})`
  }

  /** Returns the failure of a part that has no meaning. */
  private take(value: unknown): string | undefined {
    this.value = value
    this.parts = new Map(this.field.partsOf(value).map(part => [part.path.at(-1)!, new Choice(part)]))
    return [...this.parts.values()].find(part => !part.advance())?.failure
  }
}

/** @param schema Undefined: each field has its first meaning. */
export async function fitToSchema(row: Field, schema: Validator | undefined): Promise<Result<Fitted>> {
  const root = new Choice(row)
  for (let hasMeaning = root.advance(); hasMeaning; ) {
    const input = root.input as Fields
    if (schema === undefined) return { ok: true, value: { input, output: input } }
    const { output, issues } = await schema.validate({ input })
    if (output === undefined) {
      hasMeaning = root.refuse(issues)
      continue
    }
    const losses = new Losses(schema, input)
    const failure = await losses.find(root, output)
    if (failure !== undefined) return invalidValue(failure)
    if (losses.invented.length > 0) {
      hasMeaning = root.refuse(losses.invented)
      continue
    }
    if (losses.coerced.size === 0) return { ok: true, value: { input, output } }
    for (const [choice, value] of losses.coerced) choice.value = value
    const meant = root.input as Fields
    const last = await schema.validate({ input: meant })
    return last.output ? { ok: true, value: { input: meant, output: last.output } } : invalidValue(listed(last.issues))
  }
  return invalidValue(root.failure)
}

const marker = 'a trial of harmonydb import'
/** A schema that looks at this value refuses it, or passes the marker on. */
const strange = [marker, new Map()]

/** What JavaScript makes of the value. Undefined if it refuses. */
function coerced(value: unknown, type: Exclude<FieldType, 'json'>): unknown {
  try {
    if (type === 'date') return new Date(value as string)
    return { string: String, number: Number, boolean: Boolean, bigint: BigInt }[type](value as string)
  } catch {
    return undefined
  }
}

/** What a schema has changed in a row that it accepts. */
class Losses {
  /** Missing values that have become 0, 1970 or "null", and values that have become a fallback. */
  readonly invented: Issue[] = []
  /** The coerced fields, each with its meaning in the type that the schema has given it. */
  readonly coerced = new Map<Choice, unknown>()
  private readonly schema: Validator
  private readonly input: Fields
  /** The elements of a list share a trial, because each takes a validation of the whole row. */
  private readonly trials = new Map<string, Fields | undefined>()
  private readonly fallbacks = new Map<string, unknown>()

  constructor(schema: Validator, input: Fields) {
    this.schema = schema
    this.input = input
  }

  /** Returns why the row is refused. */
  async find(choice: Choice, output: unknown): Promise<string | undefined> {
    for (const [step, part] of choice.isShapedLike(output) ? choice.parts : []) {
      const failure = Object.hasOwn(output as object, step)
        ? await this.changed(part, fieldOf(output, step))
        : await this.dropped(part)
      if (failure !== undefined) return failure
    }
    return undefined
  }

  private async dropped({ field, value }: Choice): Promise<string | undefined> {
    if (value === undefined || value === null) return undefined
    // A transform that renames the field notices this value.
    const output = await this.trial(field, 'strange', strange)
    if (output === undefined || inspect(output, { depth: null, maxArrayLength: null }).includes(marker))
      return undefined
    const name = nameOf(field.path)
    return `the schema has no field "${name}"; to leave it out, add --type "${name}=skip"`
  }

  private async changed(choice: Choice, made: unknown): Promise<string | undefined> {
    const { field, value } = choice
    const type = typeOf(made)
    if (!choice.isKeptIn(made) && (await this.isFallback(field, made))) {
      const fix = 'correct the value, or name the types of its fields with --type'
      this.invented.push({ path: field.path, message: `the schema would store its fallback ${inspect(made)}; ${fix}` })
      return undefined
    }
    if (type === 'json') return this.find(choice, made)
    if (type === undefined || type === typeOf(value)) return undefined
    const isCoerced = isDeepStrictEqual(made, coerced(value, type))
    const takesAll = () => this.trial(field, `no ${type}`, type === 'boolean' ? marker : true)
    if (value === undefined || value === null || isBlank(value)) {
      // Of a field that is left out, any other value may be a default.
      if (isCoerced && (value === undefined ? type === 'string' : await takesAll()))
        this.invented.push({ path: field.path, message: `the schema would turn a missing value into ${inspect(made)}` })
      return undefined
    }
    // A schema that does not take its own output parses the value on purpose.
    if (!(await this.trial(field, type, made))) return undefined
    if (!field.isCell && !isCoerced && (typeOf(value) === 'json' || !(await takesAll()))) return undefined
    const meant = field.as(type)
    if (!meant.ok) return `${field.path.join('.')}: ${meant.error.message}`
    this.coerced.set(choice, meant.value)
    return undefined
  }

  /** Whether the schema makes the same of a value that no type accepts. */
  private async isFallback({ path }: Field, made: unknown): Promise<boolean> {
    const key = `${typeOf(made)} ${nameOf(path)}`
    if (!this.fallbacks.has(key)) {
      const { output } = await this.schema.validate({ input: withValueAt(this.input, path, strange) })
      this.fallbacks.set(key, output === undefined ? strange : valueAt(output, path))
    }
    return isDeepStrictEqual(made, this.fallbacks.get(key))
  }

  /** The output if the field had this value. Undefined: the schema refuses that. */
  private async trial({ path }: Field, kind: string, value: unknown): Promise<Fields | undefined> {
    const key = `${kind} ${nameOf(path)}`
    if (!this.trials.has(key))
      this.trials.set(key, (await this.schema.validate({ input: withValueAt(this.input, path, value) })).output)
    return this.trials.get(key)
  }
}
