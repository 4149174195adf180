/**
 * What validators tell of their fields: zod 3 and 4 by their definitions, and ArkType by its JSON
 * Schema. No run shows the names behind `z.preprocess`, or those of all members of a union.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, type Path, valueAt } from '../format/values.ts'

interface ZodDefinition {
  readonly type?: unknown
  readonly typeName?: string
  readonly shape?: Fields | (() => Fields)
  readonly getter?: () => unknown
  readonly effect?: { readonly type: string }
  readonly [part: string]: unknown
}

/** A lazy schema may contain itself without an object in between. */
const visitsMax = 512

/** The elements of a list share its place, as do the members of a union. */
const wrapped = ['innerType', 'element', 'type', 'schema', 'left', 'right']

function definitionOf(schema: unknown): ZodDefinition {
  const { _zod, _def } = (schema ?? {}) as { _zod?: { def: ZodDefinition }; _def?: ZodDefinition }
  return _zod?.def ?? _def ?? {}
}

/** The objects and maps that these schemas come down to. */
function containersOf(schemas: readonly unknown[], visited = new Set<unknown>()): ZodDefinition[] {
  return schemas.flatMap(schema => {
    if (typeof schema !== 'object' || visited.has(schema) || visited.size > visitsMax) return []
    visited.add(schema)
    const own = definitionOf(schema)
    if (own.shape !== undefined || own.valueType !== undefined) return [own]
    const inner = containersOf([own.in, own.getter?.(), own.options, ...wrapped.map(part => own[part])].flat(), visited)
    return inner.length > 0 ? inner : containersOf([own.out], visited)
  })
}

const shapeOf = ({ shape = {} }: ZodDefinition): Fields => (typeof shape === 'function' ? shape() : shape)

export function takesAnyName({ valueType, unknownKeys, catchall }: ZodDefinition): boolean {
  const { type = 'never', typeName = 'ZodNever' } = definitionOf(catchall)
  return valueType !== undefined || unknownKeys === 'passthrough' || type !== 'never' || typeName !== 'ZodNever'
}

function isPreprocessed(schema: unknown): boolean {
  const { in: first, effect } = definitionOf(schema)
  return effect?.type === 'preprocess' || (first !== undefined && containersOf([first]).length === 0)
}

interface ZodNames {
  /** Undefined for another validator, and where the schema has no object with fixed names. */
  readonly names: readonly string[] | undefined
  /** A function of the app gets the input before this object does. */
  readonly isHidden: boolean
}

export function zodNames(schemas: readonly unknown[], [step, ...rest]: Path, wasHidden = false): ZodNames {
  const visited = new Set<unknown>()
  const found = containersOf(schemas, visited)
  const isHidden = wasHidden || [...visited].some(isPreprocessed)
  if (step !== undefined) {
    const inner = found.map(one => shapeOf(one)[step] ?? one.valueType)
    return zodNames(inner, rest, isHidden)
  }
  const isFixed = found.length > 0 && !found.some(takesAnyName)
  return { names: isFixed ? found.flatMap(one => Object.keys(shapeOf(one))) : undefined, isHidden }
}

export function jsonSchemaOf(schema: StandardSchemaV1): unknown {
  // JSON Schema has no dates and no functions. The names of the fields are enough here.
  const libraryOptions = { fallback: ({ base }: { readonly base: unknown }) => base }
  try {
    const { jsonSchema } = schema['~standard'] as { jsonSchema?: { input(options: object): unknown } }
    return jsonSchema?.input({ target: 'draft-2020-12', libraryOptions })
  } catch {
    return {}
  }
}

/** These nodes of a JSON Schema, with what they refer to and the members of their unions. */
function choicesOf(root: unknown, nodes: readonly unknown[]): Fields[] {
  const choices = new Set(nodes.filter(isRecord))
  for (const { $ref, anyOf, oneOf, allOf } of choices) {
    const referred = typeof $ref === 'string' && valueAt(root, $ref.split('/').slice(1))
    for (const node of [referred, anyOf, oneOf, allOf].flat()) if (isRecord(node)) choices.add(node)
  }
  return [...choices]
}

/** Undefined where the schema has no object with fixed names. */
export function jsonNames(root: unknown, path: Path): readonly string[] | undefined {
  let choices = choicesOf(root, [root])
  for (const step of path) {
    const [named, others] = typeof step === 'number' ? ['prefixItems', 'items'] : ['properties', 'additionalProperties']
    const inner = choices.map(choice => valueAt(choice, [named, step]) ?? choice[others])
    choices = choicesOf(root, inner)
  }
  const names = choices.flatMap(choice => Object.keys(fieldOf(choice, 'properties') ?? {}))
  const isMap = choices.some(choice => isRecord(choice['additionalProperties'] ?? choice['patternProperties']))
  return isMap || names.length === 0 ? undefined : names
}
