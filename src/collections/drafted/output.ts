/**
 * What the author's schema makes of the values in an update (D10). The machine that runs the draft
 * would parse a time in its own zone, and draw other ids for the elements of a list.
 *
 * The run validates the whole document, so it parses this output once more. A value whose output
 * would change again keeps its input, as does one with an asynchronous schema.
 */
import { isOperator, operatorOf } from '../../core-ports/encoding/operator.ts'
import { isArray } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { encoded, fieldOf, isRecord, isSame, valueAt } from '../format/values.ts'
import { withoutFallbacks } from '../revision/foreign-values.ts'
import { filledIn, withAll } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { applied, isPatch, mapChange, merged, ValueSet } from '../schema/operators.ts'
import { drawnIn, fallbacksAt, type Parser, parsersAt, withStripped } from '../schema/parts.ts'
import { carriedOut } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'

/**
 * Returns the fields whose output differs from their input.
 * @param seen The document as the page has it. It may be outdated, and few schemas need it.
 * @param agreed Gets the output of each value on which all variants agree, for `parsingOf`.
 */
export function outputOf(
  definition: Definition,
  id: unknown,
  change: Fields,
  seen: () => Fields | undefined,
  agreed?: Map<string, unknown>,
): Fields {
  const known = merged({}, change)
  const whole = () => ({ ...merged(seen(), change), [definition.key]: id })
  const differing = new Set<string>()
  const output = mapChange(change, (value, place) => {
    if (value === undefined || place[0] === definition.key) return value
    if (isOperator(value) && value.kind !== 'arrayUnion') return value
    const part = isOperator(value) ? 'elements' : 'value'
    // Equal operands are one element, as in a direct call. With their new ids they would differ.
    const taken = new ValueSet([])
    const inputs = isOperator(value) ? (value.operand as unknown[]).filter(one => taken.add(one)) : [value]
    const parsers = parsersAt(definition, place, part, known, whole)
    const onAgreed = ([one]: readonly unknown[]) => agreed?.set(JSON.stringify(place), one)
    const made = fixed(inputs, parsers, () => parsersAt(definition, place, part, whole()), onAgreed)
    if (isSame(made, inputs)) return value
    const fallbacks = carriedOut(fallbacksAt(definition, place, part, inputs, known, whole))
    if (fallbacks instanceof Promise) return value
    // The run keeps a stored value from its fallback (K23), so it has to get that value.
    const document = fallbacks.some(some => some.length > 0) ? seen() : undefined
    const found = valueAt(document, place)
    const shown = new ValueSet(part === 'elements' && isArray(found) ? found : [])
    const outputs = inputs.map((given, i) => {
      const mayBeStored = document === undefined ? encoded(given) !== undefined : shown.has(given)
      const stored = mayBeStored ? given : part === 'value' ? found : undefined
      return withoutFallbacks({ stored, given, made: made[i], again: undefined }, fallbacks[i])
    })
    if (isSame(outputs, inputs)) return value
    differing.add(place[0]!)
    return isOperator(value) ? operatorOf(value.kind, outputs) : outputs[0]
  })
  return Object.fromEntries([...differing].map(name => [name, output[name]]))
}

/** The defaults of an object, for a run that creates it, or that changes this tag of it. */
type Filling = readonly [place: Place, defaults: Fields, tag?: string]

/** Only the run knows whether a patch creates its object, or a tag switches the variant. */
export function fillingsOf(definition: Definition, id: unknown, change: Fields, seen: () => Fields | undefined) {
  const [tree, known] = [fieldsOf(definition), merged({}, change)]
  const whole = () => ({ ...merged(seen(), change), [definition.key]: id })
  const found: Filling[] = []
  const visit = (fields: Fields, place: Place, shapes = tree.root): void => {
    const fitting = tree.fitting(shapes, fields)
    const [tag] =
      (shapes.length > 1 &&
        tree
          .tagsOf(shapes)
          .get(fitting[0]!)
          ?.find(([name]) => fields[name] !== undefined)) ||
      []
    const note = (input: unknown): boolean => {
      const parsers = parsersAt(definition, place, 'value', known, whole)
      const [output] = fixed([input], parsers, () => parsersAt(definition, place, 'value', whole()))
      const own = filledIn(output, input).filter(
        ([path]) => path.length === 1 && !tree.mayBeDerived([...place, ...path]),
      )
      const defaults = Object.fromEntries(own.map(([[name], value]) => [name, value]))
      return own.length > 0 && found.push(tag === undefined ? [place, defaults] : [place, defaults, tag]) > 0
    }
    const isNoted = place.length > 0 && note(applied(definition, {}, fields))
    if (!isNoted && tag !== undefined) note(valueAt(whole(), place))
    for (const [name, value] of Object.entries(fields))
      if (isPatch(value)) visit(value.operand as Fields, [...place, name], tree.inside(fitting, name))
  }
  visit(change, [])
  return found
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
    const [[, defaults, tag] = [], found] = [byPlace.get(textOf(place)), valueAt(stored, place)]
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

/** @param likely The parsers for the variant that the page has seen. */
function fixed(
  inputs: readonly unknown[],
  parsers: readonly Parser[],
  likely: () => Parser[],
  onAgreed?: (outputs: readonly unknown[]) => void,
): readonly unknown[] {
  const accepting = (all: readonly Parser[]) =>
    all.map(parse => ({ parse, made: atOnce(parse, inputs) })).filter(({ made }) => made[0] !== undefined)
  const [first, ...others] = accepting(parsers)
  if (first === undefined) return inputs
  const isAgreed = others.every(({ made }) => isSame(made, first.made))
  if (isAgreed) onAgreed?.(first.made)
  const seen = isAgreed ? [] : accepting(likely())
  // Without the document, the variant that takes all of the input is the likeliest.
  const { parse, made } = seen.find(one => isSame(withStripped(one.made, inputs), one.made)) ?? seen[0] ?? first
  if (isSame(made, inputs)) return inputs
  // Where variants differ, only the run knows which applies. Ids and times cannot wait for it.
  const outputs = isAgreed
    ? (withStripped(made, inputs) as unknown[])
    : withAll(inputs, drawnIn(inputs, made, atOnce(parse, inputs)))
  return isSame(atOnce(parse, outputs), made) ? outputs : inputs
}

function atOnce(parse: Parser, values: readonly unknown[]): readonly unknown[] {
  const outputs = carriedOut(parse(values))
  return outputs instanceof Promise ? [] : outputs
}
