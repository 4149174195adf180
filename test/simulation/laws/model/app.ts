/** What an app declares for its one collection, and how its second release changes that. */
import { type Field, fieldsFor, type Library, type ObjectShape, type Shape } from './schema.ts'
import { type Fields, isFields, known, mapFields } from './values.ts'

export interface App {
  readonly library: Library
  readonly shape: ObjectShape
  readonly indexes: Readonly<Record<string, { readonly on: readonly string[]; readonly unique: boolean }>>
  /** The function of `convertDocument`. Only version 2 has one. */
  readonly convert?: (document: Fields) => Fields
  /** The option of that name, in place of `convert`. */
  readonly migrations?: object
}

export interface Release {
  readonly kind: 'new optional field' | 'new default' | 'rename' | 'number to text'
  /** The field that changes, or beside which the new one appears. It is compared by identity. */
  readonly field: Field
  /** The dotted name of that field. */
  readonly path: string
  /** A rename with this makes no new field of a falsy value. */
  readonly isConditional?: boolean
  /** A second field of the document that a rename merges into the new one. It takes precedence. */
  readonly partner?: Field | undefined
  /** `convert` throws for the document with this id. */
  readonly failsFor: string | undefined
}

export const newName = 'fresh'

function successorsOf({ kind, field, isConditional, partner }: Release): Field[] {
  if (partner) return [{ name: newName, shape: { type: 'text' }, presence: 'optional' }]
  if (isConditional) return [{ ...field, name: newName, presence: 'optional' }]
  if (kind === 'rename') return [{ ...field, name: newName }]
  if (kind === 'number to text') return [{ ...field, shape: { type: 'text' } }]
  return [field, { name: newName, shape: { type: 'text' }, presence: kind === 'new default' ? 'constant' : 'optional' }]
}

function nextShape<S extends Shape>(shape: S, release: Release): S {
  if ('of' in shape) return { ...shape, of: nextShape(shape.of, release) }
  if (shape.type !== 'object') return shape
  const next = (fields: readonly Field[]): Field[] =>
    fields
      .filter(one => one !== release.partner)
      .flatMap(one =>
        one === release.field ? successorsOf(release) : { ...one, shape: nextShape(one.shape, release) },
      )
  return { ...shape, fields: next(shape.fields), ...(shape.variants && { variants: shape.variants.map(next) }) }
}

/** The schema of a newer release with the same version, whose enums have more values. */
export function widened<S extends Shape>(shape: S): S {
  if ('of' in shape) return { ...shape, of: widened(shape.of) }
  if (shape.type !== 'object') return shape.type === 'choice' ? { ...shape, isWide: true } : shape
  const next = (fields: readonly Field[]): Field[] => fields.map(one => ({ ...one, shape: widened(one.shape) }))
  return { ...shape, fields: next(shape.fields), ...(shape.variants && { variants: shape.variants.map(next) }) }
}

/** It leaves a new default to the schema, as the guide does. */
function converted(shape: Shape, value: unknown, release: Release): unknown {
  if (shape.type === 'list' && Array.isArray(value)) return value.map(one => converted(shape.of, one, release))
  if (typeof value !== 'object' || value === null) return value
  if (shape.type === 'record' && isFields(value)) return mapFields(value, one => converted(shape.of, one, release))
  if (shape.type !== 'object') return value
  const next: Record<string, unknown> = { ...value }
  for (const field of fieldsFor(shape, next) ?? shape.fields) {
    const { name } = field
    if (next[name] === undefined) continue
    if (field !== release.field) next[name] = converted(field.shape, next[name], release)
    else if (release.kind === 'number to text' && next[name] !== null) next[name] = String(known(next[name]))
    else if (release.kind === 'rename') {
      if (next[name] || !release.isConditional) next[newName] = next[name]
      delete next[name]
    }
  }
  return next
}

function merged(document: Fields, { field, partner }: Release): Fields {
  const { [field.name]: one, [partner!.name]: other, ...rest } = document
  return other || one ? { ...rest, [newName]: other ? 'second' : 'first' } : rest
}

export function nextApp(app: App, release: Release): App {
  const shape = nextShape(app.shape, release)
  if (release.kind === 'new optional field') return { ...app, shape }
  const renamed = (name: string): string => (release.kind === 'rename' && name === release.path ? newName : name)
  const indexes = Object.entries(app.indexes).map(([name, index]) => [name, { ...index, on: index.on.map(renamed) }])
  const convert = (document: Fields): Fields => {
    if (release.failsFor !== undefined && document.id === release.failsFor) throw new Error('the conversion has a bug')
    return release.partner ? merged(document, release) : (converted(app.shape, document, release) as Fields)
  }
  return { ...app, shape, indexes: Object.fromEntries(indexes), convert }
}
