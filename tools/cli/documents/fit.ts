/**
 * Chooses the meanings of a row's fields that its schema accepts. Standard Schema does not tell the
 * type of a field, so each field that the schema refuses moves on to its next meaning.
 */
import type { Issue } from '../../../src/base/errors.ts'
import type { Fields } from '../../../src/collections/format/layout.ts'
import { fieldOf } from '../../../src/collections/format/values.ts'
import { listed } from '../../../src/collections/schema/validation.ts'
import { invalidValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import { type Field, typeOf } from './fields.ts'
import type { Validator } from './validator.ts'

export interface Fitted {
  readonly input: Fields
  /** What the schema makes of the input. */
  readonly output: Fields
}

/** A field with its present meaning. */
class Choice {
  readonly field: Field
  value: unknown
  /** Why each earlier meaning has failed. */
  private readonly causes: string[] = []

  constructor(field: Field) {
    this.field = field
  }

  /** Returns false if no meaning is left. */
  advance(issues: readonly Issue[] = []): boolean {
    if (issues.length > 0) this.causes.push(listed(issues))
    for (let next = this.field.meanings.next(); !next.done; next = this.field.meanings.next()) {
      if (next.value.ok) {
        this.value = next.value.value
        return true
      }
      this.causes.push(`${this.field.name}: ${next.value.error.message}`)
    }
    return false
  }

  /** The first meanings are the text and what it looks like. Either may be the intended one. */
  get failure(): string {
    const [first = '', second = first] = this.causes
    const isEmpty = typeof this.value === 'string' && this.value.trim() === ''
    if (isEmpty) return `${first} (the cell is empty)`
    return first === second ? first : `${second} (read in another way, ${first})`
  }
}

const inputOf = (choices: readonly Choice[]): Fields =>
  Object.fromEntries(choices.filter(({ value }) => value !== undefined).map(({ field, value }) => [field.name, value]))

/** @param schema Undefined: each field has its first meaning. */
export async function fitToSchema(fields: readonly Field[], schema: Validator | undefined): Promise<Result<Fitted>> {
  const choices = fields.map(field => new Choice(field))
  const unread = choices.find(choice => !choice.advance())
  if (unread !== undefined) return invalidValue(unread.failure)
  for (;;) {
    const input = inputOf(choices)
    if (schema === undefined) return { ok: true, value: { input, output: input } }
    const { output, issues } = await schema.validate({ input })
    if (output !== undefined) return withoutLoss(choices, schema, { input, output })
    const issuesOf = ({ field }: Choice) => issues.filter(({ path }) => path[0] === field.name)
    const refused = choices.filter(choice => issuesOf(choice).length > 0)
    if (refused.length === 0) return invalidValue(listed(issues))
    const failed = refused.find(choice => !choice.advance(issuesOf(choice)))
    if (failed !== undefined) return invalidValue(failed.failure)
  }
}

/**
 * A schema may accept a field and drop it, or coerce it: "false" to true, and an empty cell to 0.
 */
async function withoutLoss(choices: readonly Choice[], schema: Validator, fitted: Fitted): Promise<Result<Fitted>> {
  let { input } = fitted
  const { output } = fitted
  for (const { field, value } of choices) {
    const { name } = field
    const made = fieldOf(output, name)
    const type = typeOf(made)
    if (value === undefined || type === typeOf(value)) continue
    if (!Object.hasOwn(output, name)) {
      // A transform that renames the field would notice this value.
      const other = (await schema.validate({ input, probed: name })).output
      if (other === undefined) continue
      return invalidValue(`the schema has no field "${name}"; to leave it out, add --type "${name}=skip"`)
    }
    // A schema that does not take its own output parses the text on purpose.
    if (type === undefined || type === 'json' || !(await schema.validate({ input: { ...input, [name]: made } })).output)
      continue
    const meant = field.as(type)
    if (!meant.ok) return invalidValue(`${name}: ${meant.error.message}`)
    input = { ...input, [name]: meant.value }
  }
  if (input === fitted.input) return { ok: true, value: fitted }
  const last = await schema.validate({ input })
  return last.output ? { ok: true, value: { input, output: last.output } } : invalidValue(listed(last.issues))
}
