/**
 * What an update or put of an older version does to the stored document, in its author's names.
 * The notes in `names` depend on that document: on its variants, and on the objects that it has.
 * They are settled here, so the steps have only a plain change to carry.
 */
import { isOperator, operatorOf } from '../../core-ports/encoding/operator.ts'
import { isArray } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, isSame, valueAt, withoutUndefined } from '../format/values.ts'
import { picked, walked } from '../migrations/run-steps.ts'
import type { FieldStep } from '../migrations/steps.ts'
import type { DeclaredNames, NamesAt } from '../revision/declared-names.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf, fitsTag } from '../schema/field-tree.ts'
import { isPatch, mapChange, merged, refusal } from '../schema/operators.ts'
import type { Place } from '../schema/watched-fields.ts'
import { withFillings } from './fillings.ts'
import { type Left, namesFor, type Variant } from './names.ts'
import { fieldsWithValues, type Parsing, parsedBy } from './parsing.ts'
import { doubtBy } from './previewed.ts'
import { assertNotRefused } from './refusals.ts'
import { filterFields, mapAt } from './step-places.ts'

export interface AuthorsChange {
  /** `undefined` removes a field. */
  readonly change: Fields
  /** The names that the author declares, by the JSON text of their place. */
  readonly names: ReadonlyMap<string, readonly unknown[]>
  /** The fields that may have the input of the author's schema. No function may get them. */
  readonly unparsed: ReadonlySet<string>
  /**
   * The fields that only a base shows to be output. `made` is also absent if the author's schema
   * has refused the draft on that base. So the present schema parses them, unless a function has.
   */
  readonly unproven: ReadonlySet<string>
  /** The fields that the write may or may not change, depending on the stored variant. */
  readonly undecided: ReadonlySet<string>
  /** The operands of `arrayRemove` that only a preview has shown (`previewed.ts`), as a change. */
  readonly previewed: Fields
}

export interface OldDraft {
  readonly write: 'put' | 'update'
  /** Unpacked. A guest may send anything. */
  readonly argument: Fields
  /** Its document, or its change. */
  readonly fields: Fields
  readonly steps: readonly FieldStep[]
}

/** @throws VALIDATION if the author's schema refuses the write on this document. */
export function authorsChange(definition: Definition, draft: OldDraft, current: Fields): AuthorsChange {
  const { write, argument, fields, steps } = draft
  const notes: DeclaredNames = isRecord(argument['names']) ? argument['names'] : {}
  const left = listIn<Left>(notes['left'])
  const stored = { ...steps.reduceRight(undone, current), ...keptTags(left, draft, current) }
  const tagged = merged(stored, fields)
  assertNotRefused(definition, notes['refused'], tagged)
  const { change: parsed, ...doubts } = asStored(draft, notes)
  const author = namesFor(withNamesOfBase(definition, notes, doubts.unproven), tagged)
  const declared = author([])?.has(definition.key) ? [...author([])!] : undefined
  // A put gives the fields of other variants too, unless a newer release has stored one.
  const lacking = left.flatMap(([place, , names]) =>
    place.length > 0 ? [] : names.filter(one => (fieldOf(stored, one) ?? null) === null),
  )
  const entries =
    write === 'put' ? entriesOf(definition, steps, current).filter(name => Object.hasOwn(stored, name)) : []
  const given =
    write === 'put'
      ? { ...removalsOf([...(declared ?? Object.keys(stored)), ...lacking, ...entries]), ...parsed }
      : withoutUndeclared(definition, parsed, place => declared && author(place), 'variants' in notes)
  const isWanted = (place: Place, name: string): boolean => place.length === 0 || author(place)?.has(name) !== false
  const change = withLeft(left, stored, withFillings(notes['filled'], stored, given, isWanted))
  const places = Object.keys(notes).filter(text => text.startsWith('['))
  const names = new Map(places.map(text => [text, [...(author(JSON.parse(text)) ?? [])]]))
  if (declared !== undefined)
    names.set('[]', [...declared, ...Object.keys(change).filter(name => !Object.hasOwn(parsed, name))])
  const doubtOf = doubtBy(notes['previewed'], stored)
  const previewed = mapChange(change, (value, place) => {
    if (!isOperator(value) || value.kind !== 'arrayRemove') return undefined
    const doubt = doubtOf(place)
    return (value.operand as unknown[]).filter(one => doubt(one) !== undefined)
  })
  return {
    change,
    names,
    ...doubts,
    undecided: new Set([...ofSomeVariants(notes, stored, change), ...unfilled(argument, stored, change)]),
    previewed,
  }
}

const listIn = <T>(note: unknown): readonly T[] => (isArray(note) ? (note as T[]) : [])

const removalsOf = (names: readonly unknown[]): Fields => Object.fromEntries(names.map(name => [name, undefined]))

/** The former names of the fields that a loose schema takes undeclared. Each put replaces those. */
function entriesOf(definition: Definition, steps: readonly FieldStep[], current: Fields): string[] {
  const tree = fieldsOf(definition)
  const variants = tree.fitting(tree.root, current)
  if (variants.length === 0 || variants.some(({ others }) => others !== 'takes')) return []
  const isEntry = (name: string): boolean => variants.every(({ fields = {} }) => !Object.hasOwn(fields, name))
  const renames = steps.filter(({ kind }) => kind === 'renameField')
  return Object.keys(renames.reduceRight(undone, picked(current, Object.keys(current).filter(isEntry))))
}

/**
 * Release 0.5 has recorded only the names of the variant that its page had seen. Its schema has
 * also kept the fields that the base shows to be output.
 */
function withNamesOfBase(definition: Definition, notes: DeclaredNames, kept: ReadonlySet<string>): DeclaredNames {
  const isOfOneVariant = fieldsOf(definition).root.length > 1 && !('variants' in notes || 'left' in notes)
  return isOfOneVariant && isArray(notes['[]']) ? { ...notes, '[]': [...new Set([...notes['[]'], ...kept])] } : notes
}

/** The document in the names before a step. `null` stands for a value that the step has hidden. */
function undone(document: Fields, step: FieldStep): Fields {
  if (step.kind === 'deriveFields') {
    const replaced = step.inputs.filter(name => step.outputs.includes(name))
    const others = filterFields(document, ([name]) => !step.outputs.includes(name as string), 1)
    return { ...others, ...Object.fromEntries(replaced.map(name => [name, null])) }
  }
  if (step.kind === 'convertField') return mapAt(document, step.path, () => null)
  const name = step.path.at(-1)!
  return mapAt(document, step.path.slice(0, -1), object => {
    if (!isRecord(object)) return object
    if (step.kind === 'dropField') return { ...object, [name]: null }
    const entries = Object.entries(object).filter(([key]) => key !== name)
    return Object.fromEntries(entries.map(([key, value]) => [key === step.to ? name : key, value]))
  })
}

/** The document's tag if the write repeats it. A conversion hides that, but can be compared. */
function keptTags(left: readonly Left[], { fields, steps }: OldDraft, current: Fields): Fields {
  const [, tag] = left.find(([place]) => place.length === 0) ?? []
  if (tag === undefined) return {}
  const given = { [tag]: fieldOf(fields, tag) }
  const carried = steps.reduce<unknown>((one, step) => (step.kind === 'deriveFields' ? one : walked(step, one)), given)
  const [[name, value] = []] = Object.entries(carried as Fields)
  return name !== undefined && isSame(value, fieldOf(current, name)) ? given : {}
}

/** The change as the author's schema stores it, and the fields for which that is not known. */
function asStored({ write, argument, fields }: OldDraft, notes: DeclaredNames) {
  const { parsing, base, made, orInsert } = argument
  const [unparsed, unproven] = [new Set<string>(), new Set<string>()]
  if (write === 'put') return { change: fields, unparsed, unproven }
  if (parsing !== undefined) return { change: parsedBy(parsing, fields), unparsed, unproven }
  // `made` says nothing about a field that the variant of the base has stripped.
  const ofBase = isRecord(base) && 'variants' in notes ? namesFor(notes, merged(base, fields))([]) : undefined
  const hasBase = (name: unknown): boolean => isRecord(base) && ofBase?.has(name) !== false
  const outputs = {
    ...(isRecord(orInsert) && withoutUndefined(orInsert)),
    ...(isRecord(made) && filterFields(made, ([name]) => hasBase(name), 1)),
  }
  const change = new Map(Object.entries(fields))
  for (const name of listIn<string>(notes['defaulted'])) change.delete(name)
  for (const name of fieldsWithValues(fields).filter(one => change.has(one))) {
    // The base shows that the author has looked for `made`, and has found no difference.
    if (isOperator(fields[name]) || !Object.hasOwn(outputs, name)) (hasBase(name) ? unproven : unparsed).add(name)
    else if (fields[name] === undefined && outputs[name] !== undefined) change.delete(name)
    else change.set(name, outputs[name])
  }
  return { change: Object.fromEntries(change), unparsed, unproven }
}

/**
 * The author's run strips a field that its schema lacks, or lacks in the stored variant. A step
 * would give that field a meaning. @throws VALIDATION where that run refuses such a field.
 */
function withoutUndeclared(definition: Definition, change: Fields, author: NamesAt, hasVariants: boolean): Fields {
  if (fieldsOf(definition).passesUndeclared && !hasVariants) return change
  const isDeclared = (place: Place): boolean => author(place.slice(0, -1))?.has(place.at(-1)) !== false
  mapChange(change, (value, place) => {
    const isRefused = value !== undefined && (place.length > 1 || isOperator(value))
    if (isRefused && place.some((_, i) => !isDeclared(place.slice(0, i + 1))))
      throw refusal(definition, place, 'is not in the schema of the code that has made this draft; make it again')
  })
  return filterFields(change, place => isDeclared(place as Place), 1)
}

/** A change that sets another tag removes the fields of the former variant. */
function withLeft(left: readonly Left[], stored: Fields, change: Fields): Fields {
  const byPlace = new Map(left.map(one => [JSON.stringify(one[0]), one]))
  const visit = (fields: Fields, place: Place): Fields => {
    const [, tag, names] = byPlace.get(JSON.stringify(place)) ?? []
    const isSwitched = tag !== undefined && !isSame(valueAt(stored, [...place, tag]), fieldOf(fields, tag))
    const passed = Object.entries(fields).map(([name, value]) => [
      name,
      isPatch(value) ? operatorOf('patch', visit(value.operand as Fields, [...place, name])) : value,
    ])
    return { ...(isSwitched && removalsOf(names!)), ...Object.fromEntries(passed) }
  }
  return visit(change, [])
}

/** The fields that only some of the variants have which the stored document may be of. */
function ofSomeVariants(notes: DeclaredNames, stored: Fields, change: Fields): string[] {
  const tagged = merged(stored, change)
  const variants = listIn<Variant>(notes['variants']).filter(
    ([place, , tags]) => place.length === 0 && tags.every(([at, values]) => fitsTag(valueAt(tagged, at), values)),
  )
  const declared = variants.map(([, names]) => new Set(names))
  return Object.keys(change).filter(name => declared.some(names => !names.has(name)))
}

/** The fields to which a new variant may give a default that the change lacks. */
function unfilled({ names, parsing, base }: Fields, stored: Fields, change: Fields): readonly string[] {
  const [, tag] = listIn<Left>(fieldOf(names, 'left')).find(([place]) => place.length === 0) ?? []
  if (tag === undefined || isSame(fieldOf(stored, tag), change[tag])) return []
  // A call that has not seen the document also fills in the fields that all variants have.
  const isCommon = (name: string) => fieldOf(base, name) !== undefined && !isSame(fieldOf(base, tag), change[tag])
  const filled = Object.keys(withFillings(fieldOf(names, 'filled'), {}, { [tag]: change[tag] }, () => true))
  const defaulted = parsing === undefined ? filled.filter(name => !isCommon(name)) : (parsing as Parsing).entered
  return (defaulted ?? []).filter(name => !Object.hasOwn(change, name) && (fieldOf(stored, name) ?? null) === null)
}
