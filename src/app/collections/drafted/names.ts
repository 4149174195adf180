/**
 * Works out which field names a draft (a pending write) records of its author's schema. Code with
 * another schema needs them to tell a field that the author has removed from one that it never knew
 * (D17).
 *
 * An update may lack the *tag*, the field that selects the variant of a union, and its page may
 * have an outdated document. So it records the names of each variant that it may meet, and the code
 * that runs it chooses among them. This file also finds the fields that a new tag removes, and
 * those with a default. A *place* is a path of field names without list positions.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { Notes, OtherVariantFields, SchemaNames, Tags, Variant } from '../../../kv/database/draft-format/types.ts'
import { isOperator, isTextEdit, operandsOf } from '../../../kv/encoding/operator.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, type Path, valueAt, withoutFieldAt, withoutUndefined } from '../format/values.ts'
import { declaredNames, type NamesAt, namesIn, objectsAt } from '../revision/declared-names.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf, fitsTag } from '../schema/field-tree.ts'
import type { Shape } from '../schema/field-types.ts'
import { isPatch } from '../schema/operators.ts'
import { resultAtOnce } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'

/** Bounds the recursion, because a value may contain itself. */
const depthMax = 16

/**
 * Empty unless the document or a patched object is a union whose tag the change lacks.
 * @param which `all`: also the objects outside of such a union.
 */
function variantsOf(definition: Definition, change: Fields, which?: 'all'): Variant[] {
  const tree = fieldsOf(definition)
  if (which === undefined && tree.root.length === 1 && !Object.values(change).some(isPatch)) return []
  const found = new Map<string, Variant>()
  const visit = (shapes: readonly Shape[], passed: unknown, place: Place, outer: Tags | undefined): void => {
    const isPartial = place.length === 0 || isPatch(passed)
    if ((!isPartial && outer === undefined) || place.length > depthMax || shapes.length === 0) return
    if (isTextEdit(passed)) return
    const value = isOperator(passed) ? passed.operand : passed
    if (isArray(value)) for (const [i, one] of value.entries()) visit(tree.inside(shapes, i), one, place, outer)
    if (!isRecord(value)) return
    const objects = tree.fitting(shapes, value).filter(({ type }) => type === 'object')
    const isOpen = isPartial && objects.length > 1
    for (const group of isOpen ? objects.map(one => [one]) : objects.length > 0 ? [objects] : []) {
      const own = isOpen && tree.tagsOf(shapes).get(group[0]!)!
      const tags = own ? [...(outer ?? []), ...own.map(([name, values]) => [[...place, name], values] as const)] : outer
      if (tags !== undefined) {
        const names = group
          .flatMap(({ fields, others }) => Object.keys({ ...fields, ...(others === 'takes' && value) }))
          .filter(name => place.length > 0 || name === definition.key || Object.hasOwn(change, name))
        found.set(JSON.stringify([place, names, `${tags}`]), [place, names, tags])
      }
      for (const [name, one] of Object.entries(value))
        if (typeof one === 'object') visit(tree.inside(group, name), one, [...place, name], tags)
    }
  }
  visit(tree.root, change, [], which && [])
  return [...found.values()]
}

/** For each tag that this change sets, the fields that only the other variants declare. */
export function otherVariantFieldsOf(
  definition: Definition,
  change: unknown,
  shapes = fieldsOf(definition).root,
  place: Place = [],
): OtherVariantFields[] {
  const tree = fieldsOf(definition)
  const fitting = tree.fitting(shapes, change)
  const [tag] = (shapes.length > 1 && tree.tagsOf(shapes).get(fitting[0]!)?.[0]) || []
  const namesOf = (some: readonly Shape[]) => [...new Set(some.flatMap(({ fields }) => Object.keys(fields ?? {})))]
  const names = tag === undefined ? [] : namesOf(shapes).filter(name => !namesOf(fitting).includes(name))
  const inner = Object.entries(change as Fields).flatMap(([name, passed]) => {
    const value = isPatch(passed) ? passed.operand : passed
    const within = typeof value === 'object' && place.length < depthMax ? tree.inside(fitting, name) : []
    const objects = within.length === 0 ? [] : (isArray(value) ? value : [value]).filter(isRecord)
    const each = isArray(value) ? tree.inside(within, 0) : within
    return objects.flatMap(one => otherVariantFieldsOf(definition, one, each, [...place, name]))
  })
  const all: OtherVariantFields[] = names.length === 0 ? inner : [[place, tag!, names, fieldOf(change, tag!)], ...inner]
  return [...new Map(all.map(one => [one.join('\0'), one])).values()]
}

/** The paths that a place has in a document: one for each element of a list. */
function pathsAt(value: unknown, place: Place, path: Path = []): Path[] {
  if (isArray(value)) return value.flatMap((one, i) => pathsAt(one, place, [...path, i]))
  return place.length === 0 ? [path] : pathsAt(fieldOf(value, place[0]!), place.slice(1), [...path, place[0]!])
}

/** Removes the fields of a former variant, which an older schema would keep as unknown ones. */
export function withoutOtherVariantFields(
  definition: Definition,
  { otherVariantFields }: Notes,
  stored: Fields,
  document: Fields,
): Fields {
  return otherVariantFields
    .flatMap(([place, tag, names, value]) => {
      // A still newer schema may have given this variant such a field, too.
      const own = new Set(objectsAt(stored, place).flatMap(one => (one[tag] === value ? Object.keys(one) : [])))
      return pathsAt(document, place)
        .filter(path => valueAt(document, [...path, tag]) === value)
        .flatMap(path =>
          Object.keys(valueAt(document, path) ?? {})
            .filter(name => names.includes(name) && !own.has(name))
            .filter(name => fieldsOf(definition).strips(path, name, document, 'every'))
            .map(name => [...path, name]),
        )
    })
    .reduce(withoutFieldAt, document)
}

/** Whether a field has a default, for each variant that declares it and that the tags allow. */
export function defaultsAt(definition: Definition, document: Fields, place: Place): boolean[] {
  const [tree, name] = [fieldsOf(definition), place.at(-1)!]
  const fills = ({ fields, defaulted }: Shape): boolean =>
    defaulted?.includes(name) ??
    (resultAtOnce(fields![name] as StandardSchemaV1, undefined) as Fields | undefined)?.['value'] !== undefined
  const variants = place
    .slice(0, -1)
    .reduce(
      (shapes, step, i) => tree.fitting(tree.inside(shapes, step), valueAt(document, place.slice(0, i + 1))),
      tree.fitting(tree.root, document),
    )
  return variants.filter(({ fields = {} }) => Object.hasOwn(fields, name)).map(fills)
}

/** The fields that this change sets to `undefined`, and that have a default in each variant. */
export function fieldsWithDefaultIn(definition: Definition, change: Fields): string[] {
  return Object.keys(change).filter(name => {
    if (change[name] !== undefined) return false
    const variants = defaultsAt(definition, change, [name])
    return variants.length > 0 && !variants.includes(false)
  })
}

function joined(variants: readonly Variant[]): SchemaNames {
  const sets = new Map<string, Set<string>>()
  for (const [place, names] of variants) {
    const text = JSON.stringify(place)
    if (!sets.has(text)) sets.set(text, new Set())
    for (const name of names) sets.get(text)!.add(name)
  }
  return Object.fromEntries([...sets].map(([text, names]) => [text, [...names]]))
}

/** The variants that this document may be of. */
export const variantsFor = ({ variants = [] }: SchemaNames, document: Fields): Variant[] =>
  variants.filter(([, , tags]) => tags.every(([place, values]) => fitsTag(valueAt(document, place), values)))

/** The recorded names that apply to this document. */
export const namesFor = (names: SchemaNames, document: Fields): NamesAt =>
  namesIn(names.variants === undefined ? names : { ...names, ...joined(variantsFor(names, document)) })

/** Whether this schema keeps a field of this document, in any variant that it may be of. */
export const isDeclaredIn = (definition: Definition, document: Fields, place: Place, name: string): boolean =>
  !fieldsOf(definition).strips(place, name, document, 'every')

/** @param stored Returns the document that the draft changes. Few schemas need it. */
export function namesOfDraft(
  definition: Definition,
  write: 'put' | 'update',
  given: Fields,
  stored: () => Fields | undefined,
  hasVariants = true,
): SchemaNames {
  const { key } = definition
  const fields = operandsOf(given)
  const documents = (): Fields[] => {
    const before = stored()
    return [before ?? [], write === 'put' ? fields : withoutUndefined({ ...before, ...fields })].flat()
  }
  // The wrong id keeps the schema from running checks and transforms of the whole document.
  const input = { ...fields, [key]: Symbol() }
  let names = declaredNames(definition, input, documents)
  if (write === 'put') return names
  // A union schema reads no further fields if its tag is missing.
  if (!namesIn(names)([])?.has(key)) names = declaredNames(definition, { ...stored(), ...input }, documents)
  // ArkType does not look into a list that is too short, as the operands of `arrayUnion` may be.
  if (fieldsOf(definition).passesUndeclared && Object.values(given).some(isOperator))
    names = { ...joined(variantsOf(definition, given, 'all').filter(([place]) => place.length > 0)), ...names }
  // An update leaves the other fields alone in any case.
  const declared = namesIn(names)([])
  const variants = hasVariants ? variantsOf(definition, given) : []
  // The stored format also has the names of all variants together.
  if (variants.length > 0) names = { ...names, ...joined(variants), variants }
  return { ...names, '[]': Object.keys(input).filter(name => declared?.has(name)) }
}
