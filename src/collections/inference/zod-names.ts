/**
 * The names that a zod schema declares, read from its definition (versions 3 and 4). A run cannot
 * show them behind `z.preprocess`, which hands a copy to the object, nor for all members of a
 * union.
 */

interface ZodDefinition {
  readonly type?: unknown
  readonly typeName?: string
  readonly shape?: Shape | (() => Shape)
  readonly getter?: () => unknown
  readonly effect?: { readonly type: string }
  readonly [part: string]: unknown
}
type Shape = Readonly<Record<string, unknown>>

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

const shapeOf = ({ shape = {} }: ZodDefinition): Shape => (typeof shape === 'function' ? shape() : shape)

function takesAnyName({ valueType, unknownKeys, catchall }: ZodDefinition): boolean {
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

export function zodNames(schema: unknown, [step, ...rest]: readonly string[]): ZodNames {
  const visited = new Set<unknown>()
  const found = containersOf([schema].flat(), visited)
  const isHidden = [...visited].some(isPreprocessed)
  if (step !== undefined) {
    const inner = zodNames(
      found.map(one => shapeOf(one)[step] ?? one.valueType),
      rest,
    )
    return { ...inner, isHidden: isHidden || inner.isHidden }
  }
  const isFixed = found.length > 0 && !found.some(takesAnyName)
  return { names: isFixed ? found.flatMap(one => Object.keys(shapeOf(one))) : undefined, isHidden }
}
