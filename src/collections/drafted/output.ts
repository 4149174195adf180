/**
 * What the author's schema makes of the fields of an update (D10). The machine that runs the draft
 * would parse a time in its own zone, and draw other ids for the elements of a list.
 *
 * The run validates the whole document, so it parses this output once more. A field whose output
 * would change again keeps its input, as does one with an asynchronous schema.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isArray } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, fieldOf, isRecord, isSame, withoutUndefined } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'

/**
 * Returns the fields whose output differs from their input.
 * @param seen The document as the page has it. Only a schema that hides its fields needs it.
 */
export function outputOf(
  { schema, key }: Definition,
  id: unknown,
  change: Fields,
  seen: () => Fields | undefined,
): Fields {
  const outputs = Object.entries(change).flatMap(([name, given]) => {
    if (given === undefined || name === key) return []
    const own = schemaOfField(schema, name)
    const parse = (value: unknown): unknown =>
      own === undefined
        ? fieldOf(parsed(schema, withoutUndefined({ ...seen(), ...change, [key]: id, [name]: value })), name)
        : parsed(own, value)
    const made = parse(given)
    const output = withStripped(made, given)
    return isSame(output, given) || !isSame(parse(output), made) ? [] : [[name, output]]
  })
  return Object.fromEntries(outputs)
}

interface ObjectSchema extends StandardSchemaV1 {
  /** Of zod, as is `in`, the first half of a pipe. */
  readonly shape?: Fields
  readonly in?: ObjectSchema
  /** Of Valibot. */
  readonly entries?: Fields
}

function schemaOfField(schema: ObjectSchema, name: string): StandardSchemaV1 | undefined {
  const { vendor } = schema['~standard']
  const fields = vendor === 'zod' ? (schema.shape ?? schema.in?.shape) : vendor === 'valibot' && schema.entries
  return fieldOf(fields, name) as StandardSchemaV1 | undefined
}

/** Undefined if the schema has no output at once. The run reports what is wrong. */
function parsed(schema: StandardSchemaV1, input: unknown): unknown {
  try {
    const result = schema['~standard'].validate(copyOf(input))
    if (result instanceof Promise) return void result.catch(() => {})
    return result.issues === undefined ? result.value : undefined
  } catch {
    return undefined
  }
}

/** A field that this schema strips may be one of a newer schema, so the run decides (D17). */
function withStripped(made: unknown, given: unknown): unknown {
  if (isArray(made) && isArray(given) && made.length === given.length)
    return made.map((element, i) => withStripped(element, given[i]))
  if (!isRecord(made) || !isRecord(given)) return made === undefined ? given : made
  const names = Object.keys({ ...given, ...made })
  return Object.fromEntries(names.map(name => [name, withStripped(fieldOf(made, name), fieldOf(given, name))]))
}
