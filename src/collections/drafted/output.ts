/**
 * What the author's schema makes of the values in an update (D10). The machine that runs the draft
 * would parse a time in its own zone, and draw other ids for the elements of a list.
 *
 * The run validates the whole document, so it parses this output once more. A value whose output
 * would change again keeps its input, as does one with an asynchronous schema.
 */
import { isOperator, operatorOf } from '../../core-ports/encoding/operator.ts'
import type { Fields } from '../format/layout.ts'
import { isSame } from '../format/values.ts'
import { withAll } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { mapChange, merged, ValueSet } from '../schema/operators.ts'
import { drawnIn, type Parser, parsersAt, withStripped } from '../schema/parts.ts'
import { carriedOut } from '../schema/validation.ts'

/**
 * Returns the fields whose output differs from their input.
 * @param seen The document as the page has it. It may be outdated, and few schemas need it.
 */
export function outputOf(definition: Definition, id: unknown, change: Fields, seen: () => Fields | undefined): Fields {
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
    const outputs = fixed(inputs, parsers, () => parsersAt(definition, place, part, whole()))
    if (isSame(outputs, inputs)) return value
    differing.add(place[0]!)
    return isOperator(value) ? operatorOf(value.kind, outputs) : outputs[0]
  })
  return Object.fromEntries([...differing].map(name => [name, output[name]]))
}

/** @param likely The parsers for the variant that the page has seen. */
function fixed(inputs: readonly unknown[], parsers: readonly Parser[], likely: () => Parser[]): readonly unknown[] {
  const accepting = (all: readonly Parser[]) =>
    all.map(parse => ({ parse, made: atOnce(parse, inputs) })).filter(({ made }) => made[0] !== undefined)
  const [first, ...others] = accepting(parsers)
  if (first === undefined) return inputs
  const isAgreed = others.every(({ made }) => isSame(made, first.made))
  const { parse, made } = isAgreed ? first : (accepting(likely())[0] ?? first)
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
