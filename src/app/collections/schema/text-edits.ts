/**
 * Runs the schema on the new text (`to`) of an `editText` before it is merged with the stored one,
 * so that a direct call and a draft merge the same text. The text that the user started from
 * (`from`) is never parsed. `withMergedTexts` then does the merge once for the whole update.
 */
import { editsText, isTextEdit, operatorOf, withPlainTexts } from '../../../kv/encoding/operator.ts'
import type { Fields } from '../format/layout.ts'
import { valueAt } from '../format/values.ts'
import type { Definition } from './definitions.ts'
import { withStartsAtOnce } from './operator-starts.ts'
import { applied, mapChange, merged, refusal, transformed } from './operators.ts'
import { parsersAt } from './parts.ts'
import type { Coroutine } from './validation.ts'
import type { Place } from './watched-fields.ts'

/**
 * Undoes `withPlainTexts` after a parse.
 * @param parsed Has the fields of `given`, in the same order.
 * @throws VALIDATION if the schema has made something else of a text.
 */
export function withTextEdits(definition: Definition, given: Fields, parsed: Fields): Fields {
  if (!editsText(given)) return parsed
  const passed: unknown[] = []
  mapChange(given, value => passed.push(value))
  const values = passed.values()
  return mapChange(parsed, (to, place) => {
    const { value } = values.next()
    if (!isTextEdit(value)) return to
    if (typeof to !== 'string') throw refusal(definition, place, transformed)
    return operatorOf('editText', { from: value.operand.from, to })
  })
}

/**
 * Parses the new texts of a direct call, so that it merges the same text as a draft.
 * @throws VALIDATION
 */
export function* withParsedTexts(definition: Definition, stored: Fields, change: Fields): Coroutine<Fields> {
  const places: Place[] = []
  mapChange(change, (value, place) => isTextEdit(value) && places.push(place))
  const plain = withPlainTexts(change)
  const known = merged(stored, plain)
  const outputs = new Map<string, unknown>()
  for (const place of places) {
    const [parse] = parsersAt(definition, place, 'value', known)
    if (parse !== undefined) outputs.set(JSON.stringify(place), (yield* parse([valueAt(known, place)]))[0])
  }
  const parsed = mapChange(plain, (value, place) => outputs.get(JSON.stringify(place)) ?? value)
  return withTextEdits(definition, change, parsed)
}

/**
 * The same change for this document, with edits that start from its texts. Code that applies a
 * change several times then pays for one merge. @throws VALIDATION
 */
export function withMergedTexts(definition: Definition, stored: Fields, change: Fields): Fields {
  if (!editsText(change)) return change
  const start = withStartsAtOnce(definition, stored, change)
  const result = applied(definition, start, change)
  return mapChange(change, (value, place) =>
    isTextEdit(value)
      ? operatorOf('editText', { from: valueAt(start, place) ?? '', to: valueAt(result, place) })
      : value,
  )
}
