/**
 * The types that a top-level field can have in the output of a schema. Standard Schema does not
 * tell, and a probe cannot separate a type from a constraint. So this reads the definitions of zod,
 * valibot and ArkType. A part that it does not know, such as a transform, allows any type.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { timeOf } from '../format/layout.ts'
import { takesAnyName } from './described-fields.ts'

/** As an index sorts them: a Date is a number. */
export type ValueType = 'string' | 'number' | 'bigint' | 'boolean' | 'bytes' | 'object'

/** Undefined for a missing value. */
export function typeOf(value: unknown): ValueType | undefined {
  if (value === undefined || value === null) return undefined
  const type = typeof value
  if (type === 'string' || type === 'number' || type === 'bigint' || type === 'boolean') return type
  return ArrayBuffer.isView(value) ? 'bytes' : timeOf(value) === undefined ? 'object' : 'number'
}

type Node = Readonly<Record<string, unknown>>
/**
 * One member of a union. An object has the schemas of its fields. A list also counts as its
 * elements.
 */
type Choice = ValueType | 'list' | 'any' | 'transform' | Node
type ChoicesOf = (schema: unknown) => readonly Choice[]

/** Marks an object that takes other fields, too. */
const open = Symbol()
const objectOf = (fields: unknown, isOpen: boolean): Node =>
  isOpen ? { ...(fields as Node), [open]: true } : (fields as Node)

const isUnknown = (choice: Choice): boolean => choice === 'any' || choice === 'transform'

const named = new Map<unknown, readonly Choice[]>([
  ...(['string', 'number', 'bigint', 'boolean'] as const).map(type => [type, [type]] as const),
  ['date', ['number']],
  ['uint8array', ['bytes']],
  ['transform', ['transform']],
  ['effects', ['transform']],
  ['null', []],
  ['undefined', []],
])
const byName = (name: unknown): readonly Choice[] => named.get(`${name}`.toLowerCase()) ?? ['any']
const byValues = (values: unknown): readonly Choice[] => Object.values(values as Node).flatMap(one => typeOf(one) ?? [])

const ofZod: ChoicesOf = schema => {
  const { _zod, _def } = schema as { _zod?: { def: Node }; _def: Node }
  const own = _zod?.def ?? _def
  const { type, typeName, shape, options, entries, values, value, effect, innerType, element, out } = own
  const name = typeof typeName === 'string' ? typeName.slice('Zod'.length).toLowerCase() : type
  if (name === 'object') return [objectOf(typeof shape === 'function' ? shape() : shape, takesAnyName(own))]
  if (name === 'enum' || name === 'nativeenum' || name === 'literal') return byValues(entries ?? values ?? [value])
  if (name === 'array') return ['list', ...ofZod(element ?? type)]
  if (name === 'branded') return ofZod(type)
  if (name === 'effects' && (effect as Node)['type'] !== 'transform') return ofZod(own['schema'])
  if (Array.isArray(options)) return options.flatMap(ofZod)
  const inner = name === 'success' ? undefined : (innerType ?? out)
  return inner === undefined ? byName(name) : ofZod(inner)
}

const ofValibot: ChoicesOf = schema => {
  const { type, pipe, entries, options, literal, wrapped, item } = schema as Node
  // A pipe has the fields of its first step, and the output of its last one that changes anything.
  const steps = (pipe as readonly Node[] | undefined)?.filter(mayChangeType)
  if (steps !== undefined) return ofValibot(steps.at(-1))
  if (entries !== undefined) return [objectOf(entries, type !== 'object' && type !== 'strict_object')]
  if (type === 'enum' || type === 'picklist' || type === 'literal') return byValues(options ?? [literal])
  if (type === 'union' || type === 'variant') return (options as unknown[]).flatMap(ofValibot)
  if (item !== undefined) return ['list', ...ofValibot(item)]
  return wrapped === undefined ? byName(type) : ofValibot(wrapped)
}

const mayChangeType = ({ kind, type }: Node): boolean =>
  kind === 'schema' || (kind === 'transformation' && !/^(brand|readonly|trim|to_\w+_case)/.test(`${type}`))

const ofArkType: ChoicesOf = json => {
  if (typeof json !== 'object') return byName(json)
  if (Array.isArray(json)) return json.flatMap(ofArkType)
  if ('morphs' in json!) return ['transform']
  const { unit, required = [], optional = [], branches, sequence, proto, domain, index } = json as Node
  // These two have no JSON, and are written as text.
  if (unit === 'undefined') return []
  if (/^-?\d+n$/.test(`${unit}`)) return ['bigint', 'string']
  if (unit !== undefined) return byValues([unit])
  const fields = [required, optional].flat() as readonly Node[]
  if (fields.length > 0)
    return [objectOf(Object.fromEntries(fields.map(({ key, value }) => [key, value])), index !== undefined)]
  return sequence === undefined ? ofArkType(branches ?? proto ?? domain) : ['list', ...ofArkType(sequence)]
}

const vendors = new Map([
  ['zod', ofZod],
  ['valibot', ofValibot],
  ['arktype', ofArkType],
])

const rootOf = (schema: StandardSchemaV1, choicesOf: ChoicesOf): readonly Choice[] =>
  choicesOf(choicesOf === ofArkType ? (schema as unknown as { out: Node }).out['json'] : schema)

/** False for other validators. */
export function hasUnknownOutput(schema: StandardSchemaV1): boolean {
  const choicesOf = vendors.get(schema['~standard'].vendor)
  try {
    return choicesOf !== undefined && rootOf(schema, choicesOf).some(isUnknown)
  } catch {
    return false
  }
}

/** As `FieldTree.insteadOf`. Undefined also where the fields are not known. */
export function fieldsInsteadOf(schema: StandardSchemaV1, field: string): readonly string[] | undefined {
  const choicesOf = vendors.get(schema['~standard'].vendor)
  if (choicesOf === undefined) return undefined
  try {
    let choices = rootOf(schema, choicesOf)
    // A field may have a dot in its own name.
    if (choices.some(one => typeof one === 'object' && Object.hasOwn(one, field))) return undefined
    let head = ''
    for (const step of field.split('.')) {
      const objects = choices.filter(one => typeof one === 'object')
      const declaring = objects.filter(one => Object.hasOwn(one, step))
      if (choices.some(isUnknown) || objects.some(one => open in one && !declaring.includes(one))) return undefined
      if (objects.length === 0) return [head.slice(0, -1)]
      if (declaring.length === 0) return [...new Set(objects.flatMap(Object.keys))].map(name => head + name)
      choices = declaring.flatMap(one => choicesOf(one[step]))
      head += `${step}.`
    }
  } catch {
    // As in `describedTypes`.
  }
  return undefined
}

/** Empty if they are not known. */
export function describedTypes(schema: StandardSchemaV1, field: string): readonly (ValueType | 'list')[] {
  const choicesOf = vendors.get(schema['~standard'].vendor)
  if (choicesOf === undefined) return []
  try {
    const choices = rootOf(schema, choicesOf).flatMap((one): readonly Choice[] =>
      typeof one === 'string' ? ['any'] : Object.hasOwn(one, field) ? choicesOf(one[field]) : [],
    )
    if (choices.some(isUnknown)) return []
    return [...new Set(choices.map(one => (typeof one === 'string' ? (one as ValueType) : 'object')))]
  } catch {
    return [] // Another release of the validator may keep its definitions in another way.
  }
}

/** Whether the definition has a transform for this field or its elements. A run may show others. */
export function hasTransform(schema: StandardSchemaV1, place: readonly string[]): boolean {
  const { vendor } = schema['~standard']
  const choicesOf = vendors.get(vendor)
  if (choicesOf === undefined) return false
  try {
    let choices = choicesOf(vendor === 'arktype' ? (schema as { json?: unknown }).json : schema)
    for (const name of place)
      choices = choices.flatMap(one =>
        typeof one === 'object' && Object.hasOwn(one, name) ? choicesOf(one[name]) : [],
      )
    // The document may be of another member of a union.
    return choices.length > 0 && choices.every(one => one === 'transform')
  } catch {
    return false
  }
}
