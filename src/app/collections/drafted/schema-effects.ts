/**
 * Records in a drafted update what its author's schema would still do to the values: which it would
 * transform, and which it would ignore.
 *
 * A draft's `change` mostly has the output of that schema, but not always (`output.ts`). The schema
 * is gone when the steps of a later migration translate the draft, and their functions may only get
 * its output. So the call notes where the two differ.
 *
 * It cannot tell with an asynchronous schema, a validator whose internals are unknown, a transform
 * of a whole object, variants that disagree, or more than 4 kB of transformed values. Such an
 * update is refused by a step's function if the device did not have the document, or if the page
 * closed before the draft was kept.
 */

import { encodeSchemaEffects } from '../../../kv/database/draft-format/encode.ts'
import type { SchemaEffects, WriteDraft } from '../../../kv/database/draft-format/types.ts'
import { isOperator } from '../../../kv/encoding/operator.ts'
import type { Fields } from '../format/layout.ts'
import { encoded, isSame, type Path } from '../format/values.ts'
import { missingIn } from '../revision/unknown-fields.ts'
import type { Definition } from '../schema/definitions.ts'
import { mayFallBack } from '../schema/fallbacks.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { mapChange, merged } from '../schema/operators.ts'
import { withStripped } from '../schema/parts.ts'
import type { Place } from '../schema/watched-fields.ts'
import { filterFields } from './filter-fields.ts'
import { defaultsAt } from './names.ts'

/** Only a later release needs the recorded effects, so a draft must not grow too large by them. */
const bytesMax = 4096

/**
 * Undefined if the call cannot tell, as with an asynchronous schema. The effects are then taken
 * from the draft's *base*, the document that its author saw.
 * @param agreed The outputs by the JSON text of their place, as `outputOf` has found them.
 */
export function schemaEffectsOf(
  definition: Definition,
  change: Fields,
  agreed: ReadonlyMap<string, unknown>,
): SchemaEffects | undefined {
  const [tree, known] = [fieldsOf(definition), merged({}, change)]
  const [outputs, ignored] = [[] as [Place, unknown][], [] as Path[]]
  let isKnown = true
  mapChange(change, (value, place) => {
    if (isOperator(value) || place[0] === definition.key) return
    const output = agreed.get(JSON.stringify(place))
    if (tree.mayBeDerived(place)) isKnown = false
    else if (value === undefined) {
      const [fills, ...others] = defaultsAt(definition, known, place)
      if (fills) ignored.push(place)
      if (others.includes(!fills)) isKnown = false
    } else if (output === undefined) {
      if (place.length === 1 && tree.strips([], place[0]!, known, 'every')) ignored.push(place)
      else isKnown = false
    } else if (isSame(withStripped(output, value), value)) {
      for (const path of missingIn(output, value)) ignored.push([...place, ...path])
    } else if (mayFallBack(definition.schema)) isKnown = false
    else outputs.push([place, output])
  })
  if (!isKnown) return undefined
  const effects = { outputs, ignored, variantDefaults: variantDefaultsOf(definition, known) }
  return (encoded(encodeSchemaEffects(effects))?.length ?? Number.POSITIVE_INFINITY) <= bytesMax ? effects : undefined
}

function variantDefaultsOf(definition: Definition, known: Fields): string[] {
  const tree = fieldsOf(definition)
  const fitting = tree.fitting(tree.root, known)
  if (fitting.length === tree.root.length) return []
  return fitting
    .flatMap(({ fields = {} }) => Object.keys(fields))
    .filter(name => !Object.hasOwn(known, name) && tree.root.some(({ fields = {} }) => !Object.hasOwn(fields, name)))
    .filter(name => defaultsAt(definition, known, [name]).includes(true))
}

/** The change as its author's schema stores it. */
export function withSchemaEffects({ outputs, ignored }: SchemaEffects, change: Fields): Fields {
  const values = new Map(outputs.map(([place, value]) => [JSON.stringify(place), value]))
  const texts = new Set(ignored.map(path => JSON.stringify(path)))
  const kept = texts.size === 0 ? change : filterFields(change, path => !texts.has(JSON.stringify(path)))
  return mapChange(kept, (value, place) =>
    values.has(JSON.stringify(place)) ? values.get(JSON.stringify(place)) : value,
  )
}

/** The fields with a value or a removal. What an operator does needs no schema of the author. */
export function fieldsWithValues(change: Fields): string[] {
  const names = new Set<string>()
  mapChange(change, (value, place) => isOperator(value) || names.add(place[0]!))
  return [...names]
}

/** Whether only a base can tell what the author's schema stores. */
export const usesBase = (draft: WriteDraft): boolean =>
  'change' in draft && draft.notes.schemaEffects === undefined && fieldsWithValues(draft.change).length > 0
