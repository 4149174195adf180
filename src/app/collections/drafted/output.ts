/**
 * Runs the schema on the values of a pending update (a draft), on the device that makes it (D10).
 * The *executor*, which commits the draft later, would parse a time in its own zone, and generate
 * other ids.
 *
 * The executor validates the whole document, so it parses each value once more. That limits what
 * the draft can carry:
 *
 *   if                                            the draft carries
 *   a second parse changes nothing                the output, and the fields that were stripped
 *   a second parse changes the output             the input
 *   the schema is asynchronous                    the input
 *   the variants of a union give other outputs    the input, with generated ids and times
 *   a fallback (`catch`) replaces a stored value  that value, so that the executor keeps it (K23)
 *   that value has no known place in the output   the input, which the executor may refuse
 */
import { isOperator, operatorOf } from '../../../kv/encoding/operator.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { encoded, isSame, valueAt } from '../format/values.ts'
import { lostIn, withoutFallbacks } from '../revision/foreign-values.ts'
import { withAll } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { leavesOf } from '../schema/generated-ids.ts'
import { mapChange, merged, ValueSet } from '../schema/operators.ts'
import { drawnIn, fallbacksAt, type Parser, parsersAt, withStripped } from '../schema/parts.ts'
import { carriedOut } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'

/** The document as the page has it last, or as it was last shown or committed. */
export type Seen = (source?: 'screen' | 'commit') => Fields | undefined

/**
 * Puts stored values back in place of their fallbacks. The page's last document may have the change
 * of a draft that is refused, so this also tries earlier ones, and takes the one that keeps most.
 * Undefined if the page has not seen the document.
 */
export function keepingMost<T>(seen: Seen, output: T, keeping: (stored: Fields) => T): T | undefined {
  const all = [seen(), seen('screen'), seen('commit')].filter(one => one !== undefined)
  const documents = all.filter((one, i) => !isSame(one, all[i - 1]))
  const keptIn = (one: T) => leavesOf([[], one]).filter(({ path, value }) => !isSame(value, valueAt(output, path)))
  return documents.map(keeping).sort((a, b) => keptIn(b).length - keptIn(a).length)[0]
}

/**
 * Returns the fields whose output differs from their input.
 * @param seen Returns the page's document. That may be outdated, and few schemas need it.
 * @param agreed Gets the output of each value on which all variants agree, for `schemaEffectsOf`.
 */
export function outputOf(
  definition: Definition,
  id: unknown,
  change: Fields,
  seen: Seen,
  agreed?: Map<string, unknown>,
): Fields {
  // Only the fields of the change are certain. The rest of the document is as the page saw it.
  const known = merged({}, change)
  const whole = () => ({ ...merged(seen(), change), [definition.key]: id })

  /** @param inputs The one value at this place, or the elements that are added to its list. */
  const outputsAt = (place: Place, part: 'value' | 'elements', inputs: readonly unknown[]): readonly unknown[] => {
    const parsers = parsersAt(definition, place, part, known, whole)
    const onAgreed = ([one]: readonly unknown[]) => agreed?.set(JSON.stringify(place), one)
    const outputs = stableOutputs(inputs, parsers, () => parsersAt(definition, place, part, whole()), onAgreed)
    if (isSame(outputs, inputs)) return inputs
    const fallbacks = carriedOut(fallbacksAt(definition, place, part, inputs, known, whole))
    if (fallbacks instanceof Promise) return inputs
    if (fallbacks.every(some => some.length === 0)) return outputs
    const keeping = (document?: Fields): readonly unknown[] => {
      const seenValue = valueAt(document, place)
      const seenElements = new ValueSet(part === 'elements' && isArray(seenValue) ? seenValue : [])
      return inputs.map((input, i) => {
        // Without the document, any input that can be stored may be the stored value.
        const mayBeStored = document === undefined ? encoded(input) !== undefined : seenElements.has(input)
        const stored = mayBeStored ? input : part === 'value' ? seenValue : undefined
        const made = withoutFallbacks({ stored, given: input, made: outputs[i], again: undefined }, fallbacks[i])
        return lostIn({ stored, given: input, made }, fallbacks[i]).length === 0 ? made : input
      })
    }
    return keepingMost(seen, outputs, keeping) ?? keeping()
  }

  const differing = new Set<string>()
  const output = mapChange(change, (value, place) => {
    if (value === undefined || place[0] === definition.key) return value
    if (isOperator(value) && value.kind !== 'arrayUnion') return value
    // Equal operands are one element, as in a direct call. With their new ids they would differ.
    const inputs = isOperator(value) ? distinct(value.operand as unknown[]) : [value]
    const outputs = outputsAt(place, isOperator(value) ? 'elements' : 'value', inputs)
    if (outputs === inputs || isSame(outputs, inputs)) return value
    differing.add(place[0]!)
    return isOperator(value) ? operatorOf(value.kind, outputs) : outputs[0]
  })
  return Object.fromEntries([...differing].map(name => [name, output[name]]))
}

function distinct(values: readonly unknown[]): unknown[] {
  const taken = new ValueSet([])
  return values.filter(one => taken.add(one))
}

/**
 * Parses values as far as a second parse gives the same result. Otherwise it returns the inputs.
 * @param parsers One for each variant that the stored document may have.
 * @param likelyParsers Those for the variant that the page has seen.
 * @param onAgreed Called if all variants that accept the inputs give the same outputs.
 */
export function stableOutputs(
  inputs: readonly unknown[],
  parsers: readonly Parser[],
  likelyParsers: () => Parser[],
  onAgreed?: (outputs: readonly unknown[]) => void,
): readonly unknown[] {
  const accepting = (all: readonly Parser[]) =>
    all.map(parse => ({ parse, parsed: parseSync(parse, inputs) })).filter(({ parsed }) => parsed[0] !== undefined)
  const [first, ...others] = accepting(parsers)
  if (first === undefined) return inputs
  const isAgreed = others.every(({ parsed }) => isSame(parsed, first.parsed))
  if (isAgreed) onAgreed?.(first.parsed)
  const likely = isAgreed ? [] : accepting(likelyParsers())
  // Without the document, the variant that takes all of the input is the likeliest.
  const takingAll = likely.find(({ parsed }) => isSame(withStripped(parsed, inputs), parsed))
  const { parse, parsed } = takingAll ?? likely[0] ?? first
  if (isSame(parsed, inputs)) return inputs
  // Where variants differ, only the executor knows which applies. Ids and times cannot wait for it.
  const outputs = isAgreed
    ? (withStripped(parsed, inputs) as unknown[])
    : withAll(inputs, drawnIn(inputs, parsed, parseSync(parse, inputs)))
  return isSame(parseSync(parse, outputs), parsed) ? outputs : inputs
}

/** Empty if the schema is asynchronous. */
function parseSync(parse: Parser, values: readonly unknown[]): readonly unknown[] {
  const outputs = carriedOut(parse(values))
  return outputs instanceof Promise ? [] : outputs
}
