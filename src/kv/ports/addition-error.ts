/**
 * The error for an addition (`db.add`) that would pass a bound, or finds no integer. It is the same
 * whether the leader or a transaction's write buffer finds that out.
 */
import { HarmonyError } from '../../base/errors.ts'
import type { Addition, RefusedAddition } from '../../engine/raft-group/additions/addition.ts'
import { decodeKey } from '../encoding/key.ts'
import { shownKey } from '../options/options.ts'

/** The message never has the stored number, which a guest may have no right to read. */
export class AdditionError extends HarmonyError {
  declare readonly refused: RefusedAddition

  constructor({ addition, reason }: RefusedAddition, hasAmount = true) {
    super(reason === 'min' || reason === 'max' ? 'BOUND' : 'INVALID_VALUE', messageOf(addition, reason, hasAmount))
    // Not enumerable, because apps log and compare errors.
    Object.defineProperty(this, 'refused', { value: { addition, reason } })
  }
}

function messageOf(
  { key, delta, min, max, total }: Addition,
  reason: RefusedAddition['reason'],
  hasAmount: boolean,
): string {
  const adding = (word: string): string => (hasAmount ? ` ${word} adding ${delta}` : '')
  const parts = decodeKey(key)
  const what = total ?? (parts.ok ? shownKey(parts.value) : 'a number')
  switch (reason) {
    case 'min':
      return `${what} would fall below its min of ${min}${adding('by')}; nothing was written`
    case 'max':
      return `${what} would rise above its max of ${max}${adding('by')}; nothing was written`
    case 'noInteger':
      return `${what} holds neither a safe integer nor a bigint, so nothing can be added; put one there, or delete the key`
    case 'unsafe':
      return `${what} would be no safe integer${adding('after')}; nothing was written. Use bigints for such numbers`
  }
}
