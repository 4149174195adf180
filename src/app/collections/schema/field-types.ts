/**
 * Finds the fields and types that a schema declares, by reading the internals of zod 3 and 4,
 * valibot and ArkType. Standard Schema, their common interface, lists neither, and no run shows all
 * variants of a union. A part of a schema that this file does not know allows any value.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type Fields, timeOf } from '../format/layout.ts'

/** As an index sorts them: a Date is a number. */
export type ValueType = 'string' | 'number' | 'bigint' | 'boolean' | 'bytes' | 'object'

/** The type of a value as an index sorts it. Undefined for a missing value. */
export function typeOf(value: unknown): ValueType | undefined {
  if (value === undefined || value === null) return undefined
  const type = typeof value
  if (type === 'string' || type === 'number' || type === 'bigint' || type === 'boolean') return type
  return ArrayBuffer.isView(value) ? 'bytes' : timeOf(value) === undefined ? 'object' : 'number'
}

/** One variant of a schema's input or output. A missing value has no shape. */
export interface Shape {
  /** `transform`: a function of the app gets the input first, or makes the output. */
  readonly type: ValueType | 'list' | 'any' | 'transform'
  readonly literal?: unknown
  /** The schemas of an object's fields, or of a tuple's positions. */
  readonly fields?: Fields
  /** ArkType marks these fields in the object, and not in their own schemas. */
  readonly optional?: readonly unknown[] | undefined
  /** The optional fields that have a default. */
  readonly defaulted?: readonly unknown[]
  /** Set if the object has the defaults, and not the schemas of its fields. */
  readonly defaults?: Fields
  /** The schema of a list's elements, or of a map's values. */
  readonly rest?: unknown
  /** If `rest` holds only for some keys of a map, the schema of those. Others have any value. */
  readonly pattern?: unknown
  /** The schema of a map's keys, if that may change them. */
  readonly keys?: unknown
  /** What an object does with other names. Undefined if it refuses or merely passes them. */
  readonly others?: 'takes' | 'strips' | undefined
}

export type Side = 'input' | 'output'
type Reader = (schema: Fields, isInput: boolean, inner: (...schemas: unknown[]) => Shape[]) => Shape[]

const anything: Shape = { type: 'any' }
const transform: Shape = { type: 'transform' }
const named = new Map<string, Shape[]>([
  ...(['string', 'number', 'bigint', 'boolean'] as const).map((type): [string, Shape[]] => [type, [{ type }]]),
  ['date', [{ type: 'number' }]],
  ['uint8array', [{ type: 'bytes' }]],
  ['transform', [transform]],
  ['null', []],
  ['undefined', []],
])
const byName = (name: unknown): Shape[] => named.get(`${name}`.toLowerCase()) ?? [anything]
const byValues = (values: unknown): Shape[] =>
  Object.values(values as Fields).flatMap(literal => (typeOf(literal) ? { type: typeOf(literal)!, literal } : []))
const objectOf = (fields: unknown, others: Shape['others'], rest?: unknown, keys?: unknown): Shape[] => [
  { type: 'object', fields: fields as Fields, others, rest, keys },
]

/** The input of a pipe has the fields of its first step that declares any. */
const piped = (first: Shape[], later: Shape[]): Shape[] =>
  first.some(isContainer) || !later.some(isContainer) ? first : [transform, ...later]
const isContainer = ({ type }: Shape): boolean => type === 'object' || type === 'list'

/** Caches the copies, because zod 4 generates a default again whenever its definition is copied. */
const zodDefinitions = new WeakMap<object, Fields>()

export function zodDefinition(schema: unknown): Fields {
  const { _zod, _def } = schema as { _zod?: { def: Fields }; _def: Fields }
  const own = _zod?.def ?? _def
  if (!zodDefinitions.has(own)) {
    const name = (own['typeName'] as string | undefined)?.slice('Zod'.length).toLowerCase() ?? own['type']
    zodDefinitions.set(own, { ...own, name })
  }
  return zodDefinitions.get(own)!
}

const ofZod: Reader = (schema, isInput, inner) => {
  const own = zodDefinition(schema)
  const { name, type, shape, catchall, unknownKeys, options, effect, innerType, out } = own
  if (name === 'object') {
    const isOpen = unknownKeys === 'passthrough' || (catchall && zodDefinition(catchall)['name'] !== 'never')
    const others = isOpen ? 'takes' : unknownKeys === 'strip' || !catchall ? 'strips' : undefined
    return objectOf(typeof shape === 'function' ? shape() : shape, others)
  }
  if (/enum|^literal/.test(`${name}`)) return byValues(own['entries'] ?? own['values'] ?? [own['value']])
  if (name === 'array') return [{ type: 'list', rest: own['element'] ?? type }]
  if (name === 'branded') return inner(type)
  if (name === 'effects') {
    if ((effect as Fields)['type'] !== (isInput ? 'preprocess' : 'transform')) return inner(own['schema'])
    return isInput ? [transform, ...inner(own['schema'])] : [transform]
  }
  if (Array.isArray(options)) return inner(...options)
  if (out !== undefined) return isInput ? piped(inner(own['in']), inner(out)) : inner(out)
  if (!isInput && name === 'set') return [{ type: 'list', rest: own['valueType'] }]
  if (name === 'record') {
    const [map] = objectOf({}, 'takes', own['valueType'], own['keyType'])
    return [own['mode'] === 'loose' ? { ...map!, pattern: own['keyType'] } : map!]
  }
  if (isInput && name === 'lazy') return inner((own['getter'] as () => unknown)())
  if (isInput && name === 'intersection') return inner(own['left'], own['right'])
  return innerType === undefined || name === 'success' ? byName(name) : inner(innerType)
}

const ofValibot: Reader = (schema, isInput, inner) => {
  const { type, pipe, entries, options, literal, wrapped, item, value, getter } = schema
  const steps = (pipe as readonly Fields[] | undefined)?.filter(mayChangeType)
  if (steps !== undefined) return isInput ? piped(inner(steps[0]), inner(...steps.slice(1))) : inner(steps.at(-1))
  if (entries !== undefined)
    return objectOf(entries, type === 'object' ? 'strips' : type === 'strict_object' ? undefined : 'takes')
  if (type === 'enum' || type === 'picklist' || type === 'literal') return byValues(options ?? [literal])
  if (type === 'union' || type === 'variant' || (isInput && type === 'intersect')) return inner(...(options as []))
  if (item !== undefined) return [{ type: 'list', rest: item }]
  if (!isInput && type === 'set') return [{ type: 'list', rest: value }]
  if (type === 'record') return objectOf({}, 'takes', value, schema['key'])
  // A getter with a parameter chooses its schema by the input.
  if (isInput && typeof getter === 'function' && getter.length === 0) return inner(getter())
  return wrapped === undefined ? byName(type) : inner(wrapped)
}

const mayChangeType = ({ kind, type }: Fields): boolean =>
  kind === 'schema' || (kind === 'transformation' && !/^(brand|readonly|trim|to_\w+_case)/.test(`${type}`))

interface ArkStructure {
  readonly props?: readonly Fields[]
  readonly index?: readonly Fields[]
  readonly sequence?: Fields
  readonly undeclared?: string
}

const ofArkType: Reader = (schema, isInput, inner) => {
  const node = (schema['internal'] ?? schema) as Fields
  const { kind } = node
  const { branches, unit, morphs, in: first, structure = {}, proto, domain } = node['inner'] as Fields
  if (kind === 'alias') return isInput ? inner(node['resolution']) : [anything]
  if (kind === 'union') return inner(...(branches as []))
  if (kind === 'unit') return byValues([unit])
  if (kind === 'morph') {
    // `narrow` is a step too, but only checks its value.
    const steps = [first ?? [], morphs].flat() as Fields[]
    const last = steps.filter(step => `${Object.keys(step['inner'] ?? {})}` !== 'predicate').at(-1)
    if (isInput || last === steps[0]) return inner(steps[0])
    return inner(node['out']).map(one => (one === anything ? transform : one))
  }
  if (kind !== 'intersection') return byName(domain ?? node['builtinName'])
  const { props = [], index, sequence, undeclared } = structure as ArkStructure
  if (sequence !== undefined) {
    const { prefix, defaultables, optionals, variadic, postfix } = sequence
    const rest = (defaultables ?? optionals ?? postfix) === undefined ? variadic : undefined
    return [{ type: 'list', fields: { ...(prefix as Fields) }, rest }]
  }
  if (props.length === 0 && !index) return inner(proto ?? domain)
  const fields = Object.fromEntries(props.map(({ key, value }) => [key, value]))
  const rest = index?.length === 1 ? index[0]!['value'] : undefined
  const signature = index?.[0]?.['signature'] as Fields | undefined
  const pattern = rest === undefined || signature?.['domain'] === 'string' ? undefined : signature
  const optional = props.filter(({ kind }) => kind === 'optional').map(({ key }) => key)
  const defaulted = props.filter(prop => 'default' in (prop['inner'] as Fields)).map(({ key }) => key)
  const others = index ? 'takes' : undeclared === 'delete' ? 'strips' : undefined
  const defaults = Object.fromEntries(props.map(prop => [prop['key'], (prop['inner'] as Fields)['default']]))
  return [{ type: 'object', fields, others, rest, pattern, optional, defaulted, defaults }]
}

const readers: Readonly<Record<string, Reader>> = { zod: ofZod, valibot: ofValibot, arktype: ofArkType }
const known = { input: new WeakMap<object, Shape[]>(), output: new WeakMap<object, Shape[]>() }

/** The schemas that take a missing value, among those that `shapesOf` has read. */
const lenient = new WeakSet<object>()

function wrapsMissing(vendor: string, schema: Fields): boolean {
  const { type, name = type, fallback, values } = vendor === 'zod' ? zodDefinition(schema) : schema
  const hasNull = Array.isArray(values) && values.some(one => typeOf(one) === undefined)
  return (
    hasNull || fallback !== undefined || /^((exact_)?optional|null|undefined|default|prefault|catch)/.test(`${name}`)
  )
}

/** Whether a field is optional or nullable, or has a default. Its shapes must have been read. */
export const mayLack = ({ fields, optional }: Shape, name: string): boolean =>
  optional?.includes(name) === true || lenient.has(fields![name] as object)

/**
 * Whether a schema declares a default that is not known to be generated. Only valibot shows which
 * are functions. A fallback is no default.
 */
export function mayHaveConstantDefault(vendor: string, schema: unknown, depth = 0): boolean {
  // A lazy schema may contain itself without an object in between.
  if (schema === undefined || depth > wrappersMax) return false
  try {
    const own = vendor === 'zod' ? zodDefinition(schema) : (schema as Fields)
    const { name, type, default: value, getter, options, left, right } = own
    if (name === 'default' || name === 'prefault') return true
    // The default of valibot's `nullable` replaces only `null`.
    if (value !== undefined && type !== 'nullable') return typeof value !== 'function'
    const wrapped = own['innerType'] ?? own['in'] ?? own['schema'] ?? own['wrapped'] ?? (name === 'branded' && type)
    const inner = [wrapped, typeof getter === 'function' && getter(), options, left, right].flat()
    return inner.some(one => typeof one === 'object' && mayHaveConstantDefault(vendor, one, depth + 1))
  } catch {
    return false // The validation of the whole document reports what a function of the app throws.
  }
}

const wrappersMax = 8

export const isReadable = (vendor: string): boolean => Object.hasOwn(readers, vendor)

/** The variants of a schema, or of one of its parts. */
export function shapesOf(vendor: string, side: Side, schema: unknown): readonly Shape[] {
  let shapes = known[side].get(schema as object)
  if (shapes !== undefined) return shapes
  if (schema === undefined || !isReadable(vendor)) return [anything]
  try {
    // A lazy schema may contain itself without an object in between.
    known[side].set(schema as object, [anything])
    const inner = (...parts: unknown[]) => {
      const found = parts.flatMap(part => shapesOf(vendor, side, part))
      if (parts.some(part => lenient.has(part as object))) lenient.add(schema as object)
      return found
    }
    shapes = readers[vendor]!(schema as Fields, side === 'input', inner)
    if (shapes.length === 0 || wrapsMissing(vendor, schema as Fields)) lenient.add(schema as object)
    known[side].set(schema as object, shapes)
    return shapes
  } catch {
    return [anything] // Another release of the validator may keep its definitions in another way.
  }
}

/** Whether an issue is about the type of a value. Standard Schema has no kinds of issues. */
export function isOfType(issue: StandardSchemaV1.Issue): boolean {
  const { code, type } = issue as { code?: unknown; type?: unknown }
  if (code !== undefined) return code === 'invalid_type' || code === 'domain'
  return /^(string|number|bigint|boolean|array|object)$/.test(`${type}`)
}
