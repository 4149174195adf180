/**
 * The fields that a schema declares, at every depth. Standard Schema cannot list them, so the
 * answers come from a validator's own description, or else from a watched run. A schema may contain
 * itself, so callers name a node by its path.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { Path } from '../format/values.ts'
import { jsonNames, jsonSchemaOf, zodNames } from './described-fields.ts'
import { describedTypes, fieldsInsteadOf, hasUnknownOutput, type ValueType } from './field-types.ts'
import { type Place, refusedNames, watchedRun } from './watched-fields.ts'

const depthMax = 5
const fieldsMax = 1000

const trees = new WeakMap<StandardSchemaV1, FieldTree>()

export function fieldsOf({ schema }: { readonly schema: StandardSchemaV1 }): FieldTree {
  if (!trees.has(schema)) trees.set(schema, new FieldTree(schema))
  return trees.get(schema)!
}

export const placeOf = (path: Path): Place => path.filter(step => typeof step === 'string')

class FieldTree {
  /** ArkType does by default. Other validators pass only what the app asks for. */
  readonly passesUndeclared: boolean
  private readonly schema: StandardSchemaV1
  private readonly types = new Map<string, ReturnType<typeof describedTypes>>()
  private root: ReturnType<typeof zodNames> | undefined
  private json: unknown
  private all: readonly Place[] | undefined

  constructor(schema: StandardSchemaV1) {
    this.schema = schema
    this.passesUndeclared = schema['~standard'].vendor === 'arktype'
  }

  /** Whether this field is not declared, although the schema's results may have it. */
  onlyPasses(path: Path, name: string): boolean {
    if (!this.passesUndeclared) return false
    this.json ??= jsonSchemaOf(this.schema)
    return jsonNames(this.json, path)?.includes(name) === false
  }

  /** The names, if a function of the app gets the input first, so that no run shows them. */
  hiddenNames(place: Place): readonly string[] | undefined {
    // Each draft asks for the root. Other places may have the keys of a record, so they have no
    // bound.
    this.root ??= zodNames([this.schema], [])
    const { names, isHidden } = place.length === 0 ? this.root : zodNames([this.schema], place)
    return isHidden ? names : undefined
  }

  /** What a top-level field can be in the output. Empty if that is not known. */
  typesOf(field: string): readonly ValueType[] {
    return this.described(field).filter(type => type !== 'list')
  }

  /** Whether a top-level field is known to be neither a list nor an object. */
  isScalar(field: string): boolean {
    const types = this.described(field)
    return types.length > 0 && !types.includes('list') && !types.includes('object')
  }

  private described(field: string): ReturnType<typeof describedTypes> {
    if (!this.types.has(field)) this.types.set(field, describedTypes(this.schema, field))
    return this.types.get(field)!
  }

  /** If the output cannot have this field or dotted path: those that it has in its place. */
  insteadOf(field: string): readonly string[] | undefined {
    return fieldsInsteadOf(this.schema, field)
  }

  /** The top-level fields of the input, if those of the output are not known. Otherwise none. */
  beforeTransform(): readonly string[] {
    return hasUnknownOutput(this.schema) ? this.places().flatMap(place => (place.length === 1 ? place : [])) : []
  }

  /** Outer fields first. A host compares these with its page's, so all releases find the same. */
  places(): readonly Place[] {
    if (this.all !== undefined) return this.all
    const paths: Path[] = [[]]
    for (const path of paths) {
      if (placeOf(path).length === depthMax || paths.length > fieldsMax) break
      const fields = this.children(path)
      paths.push(...(fields.length > 0 ? fields : this.children([...path, 0])))
    }
    this.all = paths.slice(1).map(placeOf)
    return this.all
  }

  /** Validators also look at `constructor` and the like, to describe a value of a wrong type. */
  private children(path: Path): Path[] {
    return [...new Set(this.names(path))].flatMap(name => (name in {} || name === 'toJSON' ? [] : [[...path, name]]))
  }

  private names(path: Path): Iterable<string> | undefined {
    const [schema, place] = [this.schema, placeOf(path)]
    if (schema['~standard'].vendor === 'zod') return zodNames([schema], place).names
    const input = path.reduceRight<object>((inner, step) => (step === 0 ? [inner] : { [step]: inner }), {})
    const { read, isListed } = watchedRun(schema, input).get(JSON.stringify(place))!
    return (isListed && place.length === 0 && refusedNames(schema, input)) || read
  }
}
