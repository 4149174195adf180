/** The open operands of one run by their place, so that two runs can be compared (U17). */

import type { Fields } from '../../../../app/collections/format/layout.ts'
import { encoded, isRecord } from '../../../../app/collections/format/values.ts'
import { keyText } from '../../../../base/key-map.ts'
import { type Alternative, isEmpty, type Operand } from './operands.ts'

interface Placed extends Operand {
  /** For an empty value in an alternative: equal for equal alternatives. */
  readonly text: string | undefined
}

/** The first line of a place is for the operator. */
export class Places extends Map<string, Placed[]> {
  /** @param source As `SeenLookup.source`. */
  add(source: string, operands: Iterable<Operand>): void {
    // The app may change its query afterwards.
    const texts = new Map<Alternative, string | undefined>()
    for (const operand of operands) {
      if (!operand.isOpen) continue
      const alternative = isEmpty(operand.value) ? operand.alternative : undefined
      if (alternative !== undefined && !texts.has(alternative)) texts.set(alternative, textOf(alternative))
      const placed = { ...operand, text: alternative && texts.get(alternative) }
      // A branch or an element has another position in a run that leaves an earlier one out.
      const place = `${operand.at.replace(/(?<=\.or)\[\d+]|(?<=\.anyOf)\.\d+/g, '')} of ${source}`
      if (this.get(place)?.push(placed) === undefined) this.set(place, [placed])
    }
  }

  count(place: string, test: (value: unknown) => boolean): number {
    return this.get(place)?.filter(({ value }) => test(value)).length ?? 0
  }

  /**
   * Whether the other run has the value `empty` less often in this place. An alternative that the
   * other run also has is a constant. An equal one beside it finds nothing more, so neither counts.
   */
  isLostIn(other: Places, place: string, empty: unknown): boolean {
    const at = (places: Places, one = place): readonly Placed[] =>
      places.get(one)?.filter(({ value }) => value === empty) ?? []
    // The constant may be written with `eq` and the claim without it, or the other way round.
    const plain = place.replace('.eq of ', ' of ')
    const listsIn = (places: Places) =>
      listsByText([...at(places, plain), ...at(places, plain.replace(' of ', '.eq of '))])
    const kept = listsIn(other)
    const constants = new Set<string | undefined>()
    for (const [text, { size }] of listsIn(this)) if (size <= (kept.get(text)?.size ?? 0)) constants.add(text)
    const rest = (operands: readonly Placed[]): number => operands.filter(({ text }) => !constants.has(text)).length
    return rest(at(other)) < rest(at(this))
  }
}

/** `{ eq: x }` is the same test as `x`. */
function withoutEq(test: unknown): unknown {
  return isRecord(test) && `${Object.keys(test)}` === 'eq' && !isRecord(test['eq']) ? test['eq'] : test
}

function textOf({ value }: Alternative): string | undefined {
  const testsIn = (where: Fields) =>
    Object.keys(where)
      .sort()
      .map(name => [name, withoutEq(where[name])])
  const bytes = encoded(isRecord(value) ? testsIn(value) : value)
  return bytes && keyText(bytes)
}

/** The lists that have each alternative. */
function listsByText(operands: readonly Placed[]): ReadonlyMap<string, ReadonlySet<object>> {
  const lists = new Map<string, Set<object>>()
  for (const { text, alternative } of operands)
    if (text !== undefined) lists.set(text, (lists.get(text) ?? new Set<object>()).add(alternative!.list))
  return lists
}
