/**
 * Answers questions about the fields that a schema declares, at every depth: their names, their
 * types, and whether they are required or stripped. Standard Schema cannot list them, so the
 * answers come from a validator's internals (`field-types.ts`), or else from a run on a Proxy
 * (`watched-fields.ts`). A schema may contain itself, so callers name a node by its path. A *place*
 * is a path without the positions in lists, and a *shape* is one variant of a value.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { fieldOf, isSame, type Path } from '../format/values.ts'
import { isReadable, mayLack, type Shape, type Side, shapesOf, type ValueType } from './field-types.ts'
import { resultAtOnce } from './validation.ts'
import { type Place, refusedNames, watchedRun } from './watched-fields.ts'

const depthMax = 5
const fieldsMax = 1000
/** Stands for each key of a map in a `Place`. */
const anyKey = '*'

const trees = new WeakMap<StandardSchemaV1, FieldTree>()

export function fieldsOf({ schema }: { readonly schema: StandardSchemaV1 }): FieldTree {
  if (!trees.has(schema)) trees.set(schema, new FieldTree(schema))
  return trees.get(schema)!
}

export const placeOf = (path: Path): Place => path.filter(step => typeof step === 'string')

/** A field that tells the variants of a union apart, with its values in one of them. */
type Tag = readonly [name: string, values: readonly unknown[]]

/** A value without the tag may be of any variant. */
export const fitsTag = (value: unknown, values: readonly unknown[]): boolean =>
  value === undefined || value === null || values.includes(value)

export const isUnknown = ({ type }: Shape): boolean => type === 'any' || type === 'transform'
const isObject = ({ type }: Shape): boolean => type === 'object'
const isMap = (one: Shape): boolean => isObject(one) && one.rest !== undefined
const declares = ({ fields }: Shape, name: string): boolean => fieldOf(fields, name) !== undefined
const namesOf = (shapes: readonly Shape[]): string[] =>
  shapes.filter(isObject).flatMap(({ fields }) => Object.keys(fields ?? {}))

/** Undefined unless the shapes have objects, and all of those have fixed names. */
const fixedNames = (shapes: readonly Shape[]): string[] | undefined =>
  shapes.some(isObject) && !shapes.some(({ others }) => others === 'takes') ? namesOf(shapes) : undefined

/** Whether this key of a map may have any value. */
function missesPattern(one: Shape, key: Path[0]): boolean {
  if (one.pattern === undefined || declares(one, `${key}`)) return false
  const result = resultAtOnce(one.pattern as StandardSchemaV1, key)
  return result === undefined || result.issues !== undefined
}

/** The schemas that these shapes have for a field or position. */
const partsOf = (shapes: readonly Shape[], step: Path[0]): unknown[] =>
  shapes
    .map(one => isObject(one) === (typeof step === 'string') && (fieldOf(one.fields, step) ?? one.rest))
    .filter(Boolean)

class FieldTree {
  /** Whether the validator passes undeclared fields by default, as ArkType does. */
  readonly passesUndeclared: boolean
  /** The variants of the input. */
  readonly root: readonly Shape[]
  private readonly schema: StandardSchemaV1
  private readonly vendor: string
  private readonly types = new Map<string, readonly Shape['type'][]>()
  private readonly alternatives = new Map<string, readonly string[] | undefined>()
  private readonly tags = new WeakMap<readonly Shape[], ReadonlyMap<Shape, readonly Tag[]>>()
  private watched: readonly Place[] | undefined
  private all: readonly Place[] | undefined

  constructor(schema: StandardSchemaV1) {
    this.schema = schema
    this.vendor = schema['~standard'].vendor
    this.passesUndeclared = this.vendor === 'arktype'
    this.root = this.shapes('input', [schema])
  }

  private shapes(side: Side, schemas: readonly unknown[]): readonly Shape[] {
    if (schemas.length === 1) return shapesOf(this.vendor, side, schemas[0])
    return [...new Set(schemas.flatMap(one => shapesOf(this.vendor, side, one)))]
  }

  /** The variants of a field or position of these shapes. */
  inside(shapes: readonly Shape[], step: Path[0], side: Side = 'input'): readonly Shape[] {
    return this.shapes(side, partsOf(shapes, step))
  }

  /** The variants at the root, and after each step. The elements of a list share its place. */
  private along(side: Side, place: Place): (readonly Shape[])[] {
    const withElements = (shapes: readonly Shape[], depth = 0): readonly Shape[] => {
      if (depth > depthMax || !shapes.some(({ type }) => type === 'list')) return shapes
      const elements = shapes.flatMap(one =>
        one.type === 'list' ? [one.rest, ...Object.values(one.fields ?? {})] : [],
      )
      return [...shapes, ...withElements(this.shapes(side, elements), depth + 1)]
    }
    const levels = [this.shapes(side, [this.schema])]
    for (const step of place) levels.push(withElements(this.inside(levels.at(-1)!, step, side)))
    return levels
  }

  /** The objects among these variants, each with its tags. */
  tagsOf(shapes: readonly Shape[]): ReadonlyMap<Shape, readonly Tag[]> {
    if (this.tags.has(shapes)) return this.tags.get(shapes)!
    const objects = shapes.filter(isObject)
    const valuesOf = (one: Shape, name: string) => this.inside([one], name).map(({ literal }) => literal)
    const tagsOf = (one: Shape) =>
      namesOf([one]).flatMap((name): Tag[] => {
        const values = valuesOf(one, name)
        const differs = (other: Shape) => declares(other, name) && !isSame(valuesOf(other, name), values)
        return !values.includes(undefined) && objects.some(differs) ? [[name, values]] : []
      })
    return this.tags.set(shapes, new Map(objects.map(one => [one, tagsOf(one)]))).get(shapes)!
  }

  /** The variants that the tags of a value allow. */
  fitting(shapes: readonly Shape[], value: unknown): readonly Shape[] {
    if (shapes.length < 2) return shapes
    const tags = this.tagsOf(shapes)
    return shapes.filter(one => tags.get(one)?.every(([name, values]) => fitsTag(fieldOf(value, name), values)) ?? true)
  }

  /**
   * The schemas of one part of a document, in each variant that the document's tags allow. Empty if
   * they are not known, or if a function of the app gets the part first.
   */
  schemasAt(path: Path, document: unknown): readonly StandardSchemaV1[] {
    let [schemas, value]: [unknown[], unknown] = [[this.schema], document]
    for (const step of path) {
      const shapes = this.shapes('input', schemas)
      if (shapes.some(one => isUnknown(one) || missesPattern(one, step))) return []
      schemas = partsOf(this.fitting(shapes, value), step)
      value = fieldOf(value, step)
    }
    return schemas as StandardSchemaV1[]
  }

  /** Whether this field is stripped by some or all of the variants that the input may have. */
  strips(path: Path, name: string, input: unknown, by: 'some' | 'every'): boolean {
    const shapes = this.shapes('input', this.schemasAt(path, input))
    const objects = this.fitting(shapes, path.reduce(fieldOf, input)).filter(one => isObject(one) || isUnknown(one))
    return objects.length > 0 && objects[by](one => one.others === 'strips' && !declares(one, name))
  }

  /** Whether some of these variants strip this field, and all others refuse it. */
  noneKeeps(shapes: readonly Shape[], name: string): boolean {
    if (shapes.some(one => declares(one, name) || isMap(one)) || this.mayTakeAny(shapes, name)) return false
    return shapes.some(({ others }) => others === 'strips')
  }

  /** Whether one of these variants may take any value for this field. */
  mayTakeAny(shapes: readonly Shape[], name: string): boolean {
    return shapes.some(one => isUnknown(one) || missesPattern(one, name) || this.passes(one, name))
  }

  private passes(one: Shape, name: string): boolean {
    if (!isObject(one) || declares(one, name)) return false
    return one.others ? one.others === 'takes' && !one.rest : this.passesUndeclared
  }

  /** Whether a variant that the document's tags allow takes any value at this path. */
  mayPass(path: Path, document: unknown): boolean {
    return path.some((step, i) => {
      const shapes = this.shapes('input', this.schemasAt(path.slice(0, i), document))
      const variants = this.fitting(shapes, path.slice(0, i).reduce(fieldOf, document))
      return variants.some(one => this.passes(one, `${step}`))
    })
  }

  /** Whether this field is not declared, although the schema's results may have it. */
  onlyPasses(path: Path, name: string): boolean {
    if (!this.passesUndeclared) return false
    return fixedNames(path.reduce((shapes, step) => this.inside(shapes, step), this.root))?.includes(name) === false
  }

  /**
   * The field names at this place, if the app preprocesses zod's input, which hides them from a run
   * on a Proxy.
   */
  hiddenNames(place: Place): readonly string[] | undefined {
    const levels = this.vendor === 'zod' ? this.along('input', place) : []
    return levels.some(shapes => shapes.some(one => one.type === 'transform')) ? fixedNames(levels.at(-1)!) : undefined
  }

  /** Whether each variant has a transform for this field. A run may show other transforms. */
  hasTransform(place: Place): boolean {
    const shapes = this.along('output', place).at(-1)!
    return shapes.length > 0 && shapes.every(({ type }) => type === 'transform')
  }

  /** Whether a function of the app may compute this field from others. */
  mayBeDerived(path: Path): boolean {
    const outer = placeOf(path).slice(0, -1)
    return [...this.along('input', outer), ...this.along('output', outer)].flat().some(isUnknown)
  }

  /** What a field or dotted path can be in the output. Empty if that is not known. */
  typesOf(field: string): readonly ValueType[] {
    return this.described(field).filter(type => type !== 'list') as ValueType[]
  }

  /** Whether a top-level field is known to be neither a list nor an object. */
  isScalar(field: string): boolean {
    const types = this.described(field)
    return types.length > 0 && !types.includes('list') && !types.includes('object')
  }

  /** Whether each variant is known to demand a value for this field or dotted path. */
  isRequired(field: string): boolean {
    const place = this.placeNamed(field)
    return [this.along('input', place), this.along('output', place)].every(
      levels =>
        !levels.flat().some(isUnknown) &&
        place.every((step, i) => levels[i]!.every(one => isObject(one) && declares(one, step) && !mayLack(one, step))),
    )
  }

  /** A field may have a dot in its own name. */
  private placeNamed(field: string): Place {
    return this.shapes('output', [this.schema]).some(one => declares(one, field)) ? [field] : field.split('.')
  }

  private described(field: string): readonly Shape['type'][] {
    if (!this.types.has(field)) {
      // A path may have the keys of a record, so paths have no bound.
      if (this.types.size === fieldsMax) this.types.clear()
      const place = this.placeNamed(field)
      const levels = this.along('output', place)
      const isOpen = place.some((step, i) =>
        levels[i]!.some(one => one.others === 'takes' && (!one.rest || one.pattern) && !declares(one, step)),
      )
      const shapes = isOpen || levels.flat().some(isUnknown) ? [] : levels.at(-1)!
      this.types.set(field, [...new Set(shapes.map(({ type }) => type))])
    }
    return this.types.get(field)!
  }

  /** If the output cannot have this field or dotted path, the fields that it has instead. */
  insteadOf(field: string): readonly string[] | undefined {
    if (!this.alternatives.has(field)) {
      if (this.alternatives.size === fieldsMax) this.alternatives.clear()
      this.alternatives.set(field, this.typesOf(field).length > 0 ? undefined : this.declaredBeside(field))
    }
    return this.alternatives.get(field)
  }

  private declaredBeside(field: string): readonly string[] | undefined {
    const steps = field.split('.')
    const levels = this.along('output', steps)
    // A field may have a dot in its own name.
    if (levels[0]!.some(one => declares(one, field))) return undefined
    let head = ''
    for (const [i, step] of steps.entries()) {
      const shapes = levels[i]!
      if (shapes.some(one => isUnknown(one) || (one.others === 'takes' && !declares(one, step)))) return undefined
      if (!shapes.some(isObject)) return [head.slice(0, -1)]
      if (!shapes.some(one => declares(one, step))) return [...new Set(namesOf(shapes))].map(name => head + name)
      head += `${step}.`
    }
    return undefined
  }

  /** The top-level fields of the input, if those of the output are not known. Otherwise none. */
  beforeTransform(): readonly string[] {
    if (!isReadable(this.vendor) || !this.shapes('output', [this.schema]).some(isUnknown)) return []
    return this.places().flatMap(place => (place.length === 1 ? place : []))
  }

  /**
   * The places of the declared fields, outer ones first. A host compares them with its page's, so
   * all releases must find the same.
   */
  places(): readonly Place[] {
    this.watched ??= placesBy(path => this.names(path))
    return this.watched
  }

  /** Like `places`, with the fields of all variants and of the values of maps. */
  allPlaces(): readonly Place[] {
    this.all ??= placesBy(path => {
      const shapes = this.along('input', placeOf(path)).at(-1)!
      return [...this.names(path), ...namesOf(shapes), ...(shapes.some(isMap) ? [anyKey] : [])]
    })
    return this.all
  }

  /** The place of a path, as `allPlaces` would have it. */
  generalized(path: Path): Place {
    const levels = this.along('input', placeOf(path))
    return placeOf(path).map((step, i) =>
      levels[i]!.some(isMap) && !levels[i]!.some(one => declares(one, step)) ? anyKey : step,
    )
  }

  /** Whether the last step is a key of a map. */
  isEntry(place: Place): boolean {
    return this.generalized(place).at(-1) !== place.at(-1)
  }

  /** The place of the entry of a map that this place is, or lies in. */
  entryOf(place: Place): Place | undefined {
    const at = this.generalized(place).findIndex((step, i) => step !== place[i])
    return at < 0 ? undefined : place.slice(0, at + 1)
  }

  private names(path: Path): Iterable<string> {
    const [schema, place] = [this.schema, placeOf(path)]
    if (this.vendor === 'zod') return fixedNames(this.along('input', place).at(-1)!) ?? []
    const input = path.reduceRight<object>((inner, step) => (step === 0 ? [inner] : { [step]: inner }), {})
    const { read, isListed } = watchedRun(schema, input).get(JSON.stringify(place))!
    return (isListed && place.length === 0 && refusedNames(schema, input)) || read
  }
}

function placesBy(namesAt: (path: Path) => Iterable<string>): Place[] {
  // Validators also look at `constructor` and the like, to describe a value of a wrong type.
  const children = (path: Path): Path[] =>
    [...new Set(namesAt(path))].flatMap(name => (name in {} || name === 'toJSON' ? [] : [[...path, name]]))
  const paths: Path[] = [[]]
  for (const path of paths) {
    if (placeOf(path).length === depthMax || paths.length > fieldsMax) break
    const fields = children(path)
    paths.push(...(fields.length > 0 ? fields : children([...path, 0])))
  }
  return paths.slice(1).map(placeOf)
}
