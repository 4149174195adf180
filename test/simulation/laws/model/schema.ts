/** A schema as plain data, and what it makes of an input. `validators.ts` builds the real ones. */
import { type Fields, isEqual, isFields, mapFields, Unknown } from './values.ts'
import { attempt, type Doubt, Refusal, refuse } from './verdict.ts'

export type Library = 'zod' | 'valibot' | 'arktype'

/** One that `catches` declares a fallback, which is its constant. */
export type Shape = Plain & { readonly catches?: boolean }

type Plain =
  | { readonly type: 'text'; readonly tidy?: 'trim' | 'lower' }
  | { readonly type: 'number' | 'date'; readonly coerces?: boolean; readonly shifts?: boolean }
  | { readonly type: 'boolean' | 'set' }
  | { readonly type: 'tag'; readonly value: string }
  | { readonly type: 'choice'; readonly isWide?: boolean }
  | { readonly type: 'list'; readonly of: Shape; readonly check?: 'min' | 'refine' }
  | { readonly type: 'record'; readonly of: Shape }
  | ObjectShape

export interface ObjectShape {
  readonly type: 'object'
  readonly fields: readonly Field[]
  /** Makes it a tagged union. Each variant has these fields beside the common ones. */
  readonly variants?: readonly (readonly Field[])[]
}

export interface Field {
  /** For a query, the field of one variant is optional. This is its presence in that variant. */
  readonly inVariant?: Field['presence']
  readonly name: string
  readonly shape: Shape
  /** `constant` and `generated` are defaults. A generated text is random; a date is the time. */
  readonly presence: 'required' | 'optional' | 'nullable' | 'constant' | 'generated'
}

/** A newer version runs the call of a mutator. Its changed field may take more. */
export interface Later {
  readonly field: Field
  readonly takes: 'a text' | 'no value' | undefined
}

export interface Parsing {
  readonly library: Library
  readonly later?: Later | undefined
  /** Returns the same default whenever the model runs this call again. */
  generate(input: object, field: Field, isOfChange: boolean): Unknown
  doubt(cause: Doubt): void
}

/** What the transform `shifts` adds to a number. Only the laws of steps draw it. */
export const shift = 10

/** The checks `min` and `refine` of a list. */
export const listLength = { min: 2, max: 3 }
const tags = ['one', 'two']

/** The values of an enum. A newer release allows more, at the same version. */
export const choicesOf = (isWide = false): (string | number)[] => (isWide ? ['a', 'b', 'c', 7] : ['a', 'b'])

export const hasDefault = ({ presence }: Field): boolean => presence === 'constant' || presence === 'generated'

export const isScalar = ({ type }: Shape): boolean => !['list', 'set', 'record', 'object'].includes(type)

export const variantsOf = ({ fields, variants }: ObjectShape): readonly (readonly Field[])[] =>
  variants?.map((own, at): Field[] => [
    { name: 'kind', shape: { type: 'tag', value: tags[at]! }, presence: 'required' },
    ...fields,
    ...own,
  ]) ?? [fields]

/** Undefined if the value has no valid tag. */
export const fieldsFor = (shape: ObjectShape, value: Fields | undefined): readonly Field[] | undefined =>
  variantsOf(shape)[shape.variants ? tags.indexOf(value?.kind as string) : 0]

/** The value of a `constant` default. */
export function constantOf(shape: Shape): unknown {
  if (shape.type === 'tag') return shape.value
  if (shape.type === 'choice') return choicesOf()[0]
  if (shape.type === 'list') return shape.check === 'min' ? [constantOf(shape.of), constantOf(shape.of)] : []
  if (shape.type !== 'object')
    return { text: '1', number: 1, boolean: false, date: new Date(0), set: new Set(), record: {} }[shape.type]
  const fields = variantsOf(shape)[0]!.filter(({ presence }) => presence !== 'optional')
  return Object.fromEntries(fields.map(field => [field.name, constantOf(field.shape)]))
}

/**
 * What an operator meets. `null` and a generated default count as nothing. The default of a list or
 * an object is a function, and valibot shows that, so there it counts as generated.
 */
export function startOf({ shape, presence }: Field, stored: unknown, library?: Library): unknown {
  const isConstant = presence === 'constant' && (isScalar(shape) || library !== 'valibot')
  return stored === undefined && isConstant ? constantOf(shape) : (stored ?? undefined)
}

const takesLater = ({ later }: Parsing, field: Field, what: Later['takes']): boolean =>
  later?.field === field && later.takes === what

const partOf = (value: unknown, name: string): unknown => (isFields(value) ? value[name] : undefined)

const invalid = (): never => refuse('the schema refuses a value')

/** The stored element that one of a new list stands for. */
function partnerOf(element: unknown, stored: unknown): unknown {
  const list: unknown[] = Array.isArray(stored) ? stored : []
  const hasItsId = (one: unknown) => isFields(element) && isFields(one) && 'id' in one && isEqual(one.id, element.id)
  return list.find(one => isEqual(one, element)) ?? list.find(hasItsId)
}

/**
 * @param stored The value that this one replaces. No fallback takes the place of an unchanged one.
 * @throws Refusal
 */
export function parse(shape: Shape, value: unknown, parsing: Parsing, stored?: unknown): unknown {
  if (value instanceof Unknown) return value
  if (shape.catches) {
    const output = attempt(() => parse({ ...shape, catches: false }, value, parsing, stored))
    if (!(output instanceof Refusal)) return output
    return stored !== undefined && isEqual(value, stored) ? stored : constantOf(shape)
  }
  const coerces = 'coerces' in shape && shape.coerces && (typeof value === 'string' || parsing.library === 'zod')
  switch (shape.type) {
    case 'text':
      if (typeof value !== 'string') return invalid()
      return shape.tidy === 'trim' ? value.trim() : shape.tidy === 'lower' ? value.toLowerCase() : value
    case 'number': {
      const number = coerces && (value !== '' || parsing.library !== 'arktype') ? Number(value) : value
      return Number.isFinite(number) ? number : invalid()
    }
    case 'date': {
      const date = coerces ? new Date(value as string) : value
      return date instanceof Date && !Number.isNaN(date.getTime()) ? date : invalid()
    }
    case 'boolean':
      return typeof value === 'boolean' ? value : invalid()
    case 'tag':
      return value
    case 'choice':
      return choicesOf(shape.isWide).includes(value as string) ? value : invalid()
    case 'set':
      return value instanceof Set ? value : invalid()
    case 'list':
      if (!Array.isArray(value)) return invalid()
      if (shape.check === 'min' && value.length < listLength.min) return invalid()
      if (shape.check === 'refine' && value.length > listLength.max) return invalid()
      return value.map(one => parse(shape.of, one, parsing, partnerOf(one, stored)))
    case 'record':
      if (!isFields(value)) return invalid()
      return mapFields(value, (one, name) => parse(shape.of, one, parsing, partOf(stored, name)))
    case 'object':
      return isFields(value) ? parseObject(shape, value, parsing, stored) : invalid()
  }
}

/** The model keeps the author's schema, so it wraps a text that only the later release takes. */
function parseField(field: Field, value: unknown, parsing: Parsing, stored: unknown): unknown {
  const own = () => parse(field.shape, value, parsing, stored)
  const isLater = takesLater(parsing, field, 'a text') && typeof value === 'string' && attempt(own) instanceof Refusal
  return isLater ? Object.assign(new Unknown(), { value }) : own()
}

/** @param input The caller's object to which generated defaults belong. @throws Refusal */
export function parseObject(
  shape: ObjectShape,
  value: Fields,
  parsing: Parsing,
  stored?: unknown,
  input: object = value,
): Fields {
  const output: Record<string, unknown> = {}
  for (const field of fieldsFor(shape, value) ?? invalid()) {
    const { name, presence } = field
    if (value[name] === null && presence === 'nullable') output[name] = null
    else if (value[name] !== undefined) output[name] = parseField(field, value[name], parsing, partOf(stored, name))
    else if (presence === 'constant') output[name] = constantOf(field.shape)
    else if (presence === 'generated') output[name] = parsing.generate(input, field, input !== value)
    else if (presence !== 'optional' && !takesLater(parsing, field, 'no value')) invalid()
  }
  return output
}

export const recordKeys = ['k', 'l']

/** A dotted name that a query can use. */
export interface Leaf {
  readonly path: string
  readonly shape: Shape
  /** The fields on the way to it. Those of a variant or a record count as optional. */
  readonly way: readonly Field[]
}

export function leavesOf(shape: Shape, way: readonly Field[] = []): readonly Leaf[] {
  if (shape.type === 'list') return leavesOf(shape.of, way)
  if (shape.type === 'record')
    return leavesOf(shape.of, [...way, { name: recordKeys[0]!, shape: shape.of, presence: 'optional' }])
  if (shape.type !== 'object') return [{ path: way.map(({ name }) => name).join('.'), shape, way }]
  const ofVariants = (shape.variants ?? [])
    .flat()
    .map((field): Field => ({ ...field, presence: 'optional', inVariant: field.presence }))
  const tag = shape.variants ? [variantsOf(shape)[0]![0]!] : []
  return [...tag, ...shape.fields, ...ofVariants].flatMap(field => leavesOf(field.shape, [...way, field]))
}
