/**
 * Stores an edit of a text compactly in a *draft*: a write that waits on the device until it can be
 * committed. The update operator `editText` has the text before and after the edit, `from` and
 * `to`. They mostly differ by one keystroke, so a draft stores only `to`, and the splice that turns
 * it into `from`. For an edit from "cart" to "cat", that is "cat" and [2, 1, "r"].
 */
import type { TextOperand } from '../../encoding/operator.ts'

/** `from` has the first `head` and the last `tail` code units of `to`, and `middle` between. */
type Splice = readonly [head: number, tail: number, middle: string]

/** The splice that turns `to` into `from`. It splits no surrogate pair. */
export function spliceOf({ from, to }: TextOperand): Splice {
  const shared = Math.min(from.length, to.length)
  let [head, tail] = [0, 0]
  while (head < shared && from[head] === to[head]) head++
  if (/[\ud800-\udbff]/.test(from.charAt(head - 1))) head--
  while (head + tail < shared && from[from.length - 1 - tail] === to[to.length - 1 - tail]) tail++
  if (/[\udc00-\udfff]/.test(from.charAt(from.length - tail))) tail--
  return [head, tail, from.slice(head, from.length - tail)]
}

/** Undefined unless this is a splice of that text. */
export function decodeSplice(to: unknown, [head, tail, middle]: readonly unknown[]): TextOperand | undefined {
  if (typeof to !== 'string' || typeof middle !== 'string' || !isLength(head) || !isLength(tail)) return undefined
  return head + tail > to.length ? undefined : { from: to.slice(0, head) + middle + to.slice(to.length - tail), to }
}

const isLength = (value: unknown): value is number => Number.isInteger(value) && (value as number) >= 0
