/** The error for a refused addition, the same from a peer and from a transaction. */
import { HarmonyError } from '../base/errors.ts'
import type { Addition, RefusedAddition } from '../shard/additions/addition.ts'
import { decodeKey } from './encoding/key.ts'
import { shownKey } from './options.ts'

/** It never tells the number, which a guest may have no right to read. */
export class AdditionError extends HarmonyError {
  constructor({ addition, reason }: RefusedAddition) {
    super(reason === 'min' || reason === 'max' ? 'BOUND' : 'INVALID_VALUE', messageOf(addition, reason))
  }
}

function messageOf({ key, delta, min, max, total }: Addition, reason: RefusedAddition['reason']): string {
  const parts = decodeKey(key)
  const what = total ?? (parts.ok ? shownKey(parts.value) : 'a number')
  switch (reason) {
    case 'min':
      return `${what} would fall below its min of ${min} by adding ${delta}; nothing was written`
    case 'max':
      return `${what} would rise above its max of ${max} by adding ${delta}; nothing was written`
    case 'noInteger':
      return `${what} holds neither a safe integer nor a bigint, so nothing can be added; put one there, or delete the key`
    case 'unsafe':
      return `${what} would be no safe integer after adding ${delta}; nothing was written. Use bigints for such numbers`
  }
}
