/**
 * The operators of `update`, such as `increment(1)`, as an app creates them. They describe a change
 * relative to the stored value, so the caller need not read that first.
 *
 * A page loads this file before `openDatabase`, so it imports no code, and `update` checks the
 * operands (`schema/operators.ts`).
 */
import type { ArrayOperator, Increment, Operand, Patch, TextEdit } from '../../api/operator-types.ts'
import type { OperatorKind } from '../../kv/encoding/operator.ts'

type Elements<Expected, Given extends unknown[]> = [Expected] extends [never] ? Given : Expected[]

/** In the form that `kv/encoding/operator.ts` describes. */
const operator = (kind: OperatorKind, operand: unknown): never =>
  Object.assign(Object.create({ [Symbol.for('harmonydb.operator')]: true }), { kind, operand }) as never

/**
 * Adds to a number in `update`. A missing field counts as 0, and a bigint takes a bigint.
 * @example
 * ```ts
 * import { increment } from 'harmonydb'
 *
 * db.draft.tasks.update('milk', { likes: increment(1) })
 * ```
 */
export function increment(amount: number): Increment<number>
/** Adds to a bigint in `update`. A missing field counts as 0. */
export function increment(amount: bigint): Increment<bigint>
export function increment(amount: number | bigint): unknown {
  return operator('increment', amount)
}

/**
 * Appends the elements that an array lacks, in `update`. Elements are compared by content. A
 * missing field counts as `[]`.
 * @example
 * ```ts
 * import { arrayUnion } from 'harmonydb'
 *
 * db.draft.tasks.update('milk', { tags: arrayUnion('home', 'urgent') })
 * ```
 */
export const arrayUnion = <Expected = never, E extends unknown[] = never>(
  ...elements: Elements<NoInfer<Expected>, E>
): ArrayOperator<Operand<Expected, NoInfer<E[number]>>> => operator('arrayUnion', elements)

/**
 * Removes all elements that equal one of these, in `update`. A missing field counts as `[]`.
 * Fails if an element with a generated `id` has changed since you read it.
 * @example
 * ```ts
 * import { arrayRemove } from 'harmonydb'
 *
 * db.draft.tasks.update('milk', { tags: arrayRemove('urgent') })
 * ```
 */
export const arrayRemove = <Expected = never, E extends unknown[] = never>(
  ...elements: Elements<NoInfer<Expected>, E>
): ArrayOperator<Operand<Expected, NoInfer<E[number]>>> => operator('arrayRemove', elements)

/**
 * Changes some fields of a nested object in `update`, and keeps the others. They may have operators
 * again. A missing field counts as `{}`.
 * @example
 * ```ts
 * import { patch } from 'harmonydb'
 *
 * db.draft.tasks.update('milk', { place: patch({ city: 'Rome' }) })
 * ```
 */
export const patch = <Expected = never, F extends object = never>(
  fields: Operand<NoInfer<Expected>, F>,
): Patch<Operand<Expected, NoInfer<F>>> => operator('patch', fields)

/**
 * Changes a text in `update`, and keeps what others have changed in it meanwhile. Where both have
 * changed the same words, both versions of those lines stay. A missing field gets `to`.
 *
 * Two changes of one line are merged if each of yours, with up to two words on either side, occurs
 * exactly once in the old lines and in the stored ones. New lines at the same place follow the
 * stored ones, and a changed line survives its deletion.
 *
 * The work is bounded. After dozens of changes in one long passage, or hundreds in all, both
 * versions of more lines may stay. Texts that are too much to merge fail with `VALIDATION`. One of
 * more than 250,000 characters or 5,000 lines fits if it still equals `from`, or if it has no
 * carriage return and your changes lie far from the others.
 * @param from The text as you have read it.
 * @param to The text with your changes.
 * @example
 * ```ts
 * import { editText } from 'harmonydb'
 *
 * db.draft.tasks.update('milk', { title: editText('Buy milk', 'Buy oat milk') })
 * ```
 */
export const editText = (from: string, to: string): TextEdit =>
  Object.defineProperties(operator('editText', { from, to }), {
    toString: { value: refuseConversion },
    toJSON: { value: refuseConversion },
  })

function refuseConversion(): never {
  throw new TypeError('editText() is an operator, not a string; pass it to update as it is')
}
