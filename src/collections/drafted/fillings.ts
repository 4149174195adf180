/**
 * The defaults that a drafted update may need. A patch may create its object, and a new tag may
 * switch an object to another variant of its union. Only the stored document shows whether they do.
 *
 * So the author records its defaults for each such object, as a *filling* (`fillingsOf`). The peer
 * that executes the draft adds those that the stored document needs (`withFillings`).
 */
import { operatorOf } from '../../core-ports/encoding/operator.ts'
import { isArray } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, valueAt } from '../format/values.ts'
import { filledIn } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { applied, isPatch, merged } from '../schema/operators.ts'
import { parsersAt } from '../schema/parts.ts'
import type { Place } from '../schema/watched-fields.ts'
import { stableOutputs } from './output.ts'

/** The defaults apply if the object at this place is new, or if its field `tag` changes. */
type Filling = readonly [place: Place, defaults: Fields, tag?: string]

/** @param seen The document as the page has it. */
export function fillingsOf(
  definition: Definition,
  id: unknown,
  change: Fields,
  seen: () => Fields | undefined,
): Filling[] {
  const tree = fieldsOf(definition)
  const known = merged({}, change)
  const whole = () => ({ ...merged(seen(), change), [definition.key]: id })

  /** The fields that the schema adds to this object itself. Undefined if there are none. */
  const defaultsAt = (place: Place, input: unknown): Fields | undefined => {
    const parsers = parsersAt(definition, place, 'value', known, whole)
    const [output] = stableOutputs([input], parsers, () => parsersAt(definition, place, 'value', whole()))
    const own = filledIn(output, input).filter(([path]) => path.length === 1 && !tree.mayBeDerived([...place, ...path]))
    return own.length === 0 ? undefined : Object.fromEntries(own.map(([[name], value]) => [name, value]))
  }

  const fillings: Filling[] = []
  const visit = (fields: Fields, place: Place, variants = tree.root): void => {
    const fitting = tree.fitting(variants, fields)
    const tags = variants.length > 1 ? tree.tagsOf(variants).get(fitting[0]!) : undefined
    const tag = tags?.find(([name]) => fields[name] !== undefined)?.[0]
    let defaults = place.length > 0 ? defaultsAt(place, applied(definition, {}, fields)) : undefined
    // The new variant may be valid only together with the fields that the object has already.
    if (tag !== undefined) defaults ??= defaultsAt(place, valueAt(whole(), place))
    if (defaults !== undefined) fillings.push(tag === undefined ? [place, defaults] : [place, defaults, tag])
    for (const [name, value] of Object.entries(fields))
      if (isPatch(value)) visit(value.operand as Fields, [...place, name], tree.inside(fitting, name))
  }
  visit(change, [])
  return fillings
}

/**
 * The change with the defaults that it needs for this document.
 * @param filled From `fillingsOf`. A guest may send anything.
 */
export function withFillings(
  filled: unknown,
  stored: Fields,
  change: Fields,
  isWanted: (place: Place, name: string) => boolean,
): Fields {
  if (!isArray(filled)) return change
  const textOf = (place: unknown) =>
    isArray(place) && place.every(step => typeof step === 'string') && JSON.stringify(place)
  const byPlace = new Map(filled.filter(isArray).map(one => [textOf(one[0]), one]))
  const visit = (fields: Fields, place: Place): Fields => {
    const [, defaults, tag] = byPlace.get(textOf(place)) ?? []
    const found = valueAt(stored, place)
    const isNew = !isRecord(found) || (typeof tag === 'string' && fieldOf(found, tag) !== fields[tag])
    const added = Object.entries(isNew && isRecord(defaults) ? defaults : {}).filter(
      ([name]) => (fieldOf(fields, name) ?? fieldOf(found, name)) === undefined && isWanted(place, name),
    )
    const passed = Object.entries(fields).map(([name, value]) => [
      name,
      isPatch(value) ? operatorOf('patch', visit(value.operand as Fields, [...place, name])) : value,
    ])
    return Object.fromEntries([...passed, ...added])
  }
  return visit(change, [])
}
