/**
 * Records the defaults that a pending update (a draft) may need, and adds them when it runs. A
 * patch may create its object, and a new tag may switch an object to another variant of its union.
 * Only the stored document shows whether they do.
 *
 * So the page that makes the draft records its schema's defaults for each such object. The run adds
 * those that it needs.
 */

import type { ObjectDefaults } from '../../../kv/database/draft-format/types.ts'
import { operatorOf } from '../../../kv/encoding/operator.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, picked, valueAt } from '../format/values.ts'
import { filledIn } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { withStartsAtOnce } from '../schema/operator-starts.ts'
import { applied, isPatch, merged } from '../schema/operators.ts'
import { parsersAt } from '../schema/parts.ts'
import type { Place } from '../schema/watched-fields.ts'
import { stableOutputs } from './output.ts'

/** @param seen Returns the document as the page last saw it. */
export function objectDefaultsOf(
  definition: Definition,
  id: unknown,
  change: Fields,
  seen: () => Fields | undefined,
): ObjectDefaults[] {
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

  const starts = Object.values(change).some(isPatch) ? withStartsAtOnce(definition, {}, change) : {}
  /**
   * The object that a patch would create. Operators work on their defaults, to give valid values.
   */
  const createdBy = (fields: Fields, place: Place): Fields =>
    applied(definition, picked(valueAt(starts, place), Object.keys(fields)), fields)

  const recorded: ObjectDefaults[] = []
  const visit = (fields: Fields, place: Place, variants = tree.root): void => {
    const fitting = tree.fitting(variants, fields)
    const tags = variants.length > 1 ? tree.tagsOf(variants).get(fitting[0]!) : undefined
    const tag = tags?.find(([name]) => fields[name] !== undefined)?.[0]
    let defaults = place.length > 0 ? defaultsAt(place, createdBy(fields, place)) : undefined
    // The new variant may be valid only together with the fields that the object has already.
    if (tag !== undefined) defaults ??= defaultsAt(place, valueAt(whole(), place))
    if (defaults !== undefined) recorded.push(tag === undefined ? [place, defaults] : [place, defaults, tag])
    for (const [name, value] of Object.entries(fields))
      if (isPatch(value)) visit(value.operand as Fields, [...place, name], tree.inside(fitting, name))
  }
  visit(change, [])
  return recorded
}

/** The change with the defaults that it needs for this document. */
export function withObjectDefaults(
  recorded: readonly ObjectDefaults[],
  stored: Fields,
  change: Fields,
  isWanted: (place: Place, name: string) => boolean,
): Fields {
  if (recorded.length === 0) return change
  const byPlace = new Map(recorded.map(one => [JSON.stringify(one[0]), one]))
  const visit = (fields: Fields, place: Place): Fields => {
    const [, defaults = {}, tag] = byPlace.get(JSON.stringify(place)) ?? []
    const found = valueAt(stored, place)
    const isNew = !isRecord(found) || (tag !== undefined && fieldOf(found, tag) !== fields[tag])
    const added = Object.entries(isNew ? defaults : {}).filter(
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
