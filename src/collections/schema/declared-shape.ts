/**
 * The fields that an ArkType schema declares. ArkType passes other fields through by default, so
 * its results do not show which ones it knows. Its JSON Schema does.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isArray } from '../../core/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, valueAt } from '../format/values.ts'

/** What a schema declares at one place of a document. */
export class Shape {
  private readonly root: unknown
  /** One for each member of a union. */
  private readonly choices: readonly Fields[]

  constructor(root: unknown, nodes: readonly unknown[]) {
    this.root = root
    const choices = new Set<Fields>()
    const add = (node: unknown): void => {
      if (!isRecord(node) || choices.has(node)) return
      choices.add(node)
      const { $ref, anyOf, oneOf, allOf } = node
      if (typeof $ref === 'string') add(valueAt(root, $ref.split('/').slice(1)))
      for (const members of [anyOf, oneOf, allOf]) if (isArray(members)) members.forEach(add)
    }
    nodes.forEach(add)
    this.choices = [...choices]
  }

  at(step: string | number): Shape {
    const [named, others] = typeof step === 'number' ? ['prefixItems', 'items'] : ['properties', 'additionalProperties']
    const nodes = this.choices.map(choice => valueAt(choice, [named, step]) ?? choice[others])
    return new Shape(this.root, nodes)
  }

  /** Whether this place has declared fields, and none with this name. A map takes any name. */
  omits(name: string): boolean {
    const declared = this.choices.map(choice => Object.keys(fieldOf(choice, 'properties') ?? {}))
    const isMap = this.choices.some(({ additionalProperties, patternProperties }) =>
      isRecord(additionalProperties ?? patternProperties),
    )
    return !isMap && declared.some(names => names.length > 0) && !declared.some(names => names.includes(name))
  }
}

interface Describing {
  readonly jsonSchema?: { input(options: object): unknown }
}

const shapes = new WeakMap<StandardSchemaV1, Shape | undefined>()

/** Undefined for other validators: they pass unknown fields only where the app asks for that. */
export function shapeOf(schema: StandardSchemaV1): Shape | undefined {
  if (!shapes.has(schema)) shapes.set(schema, schema['~standard'].vendor === 'arktype' ? described(schema) : undefined)
  return shapes.get(schema)
}

function described(schema: StandardSchemaV1): Shape | undefined {
  // JSON Schema has no dates and no functions. The names of the fields are enough here.
  const libraryOptions = { fallback: ({ base }: { readonly base: unknown }) => base }
  try {
    const root = (schema['~standard'] as Describing).jsonSchema?.input({ target: 'draft-2020-12', libraryOptions })
    return new Shape(root, [root])
  } catch {
    return undefined
  }
}
