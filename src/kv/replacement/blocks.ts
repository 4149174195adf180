/**
 * An import that replaces all data must not let a blocked guest back in. A block is a row with a
 * time, and refuses the guest's older tokens. The import adds the file's blocks, and lifts none.
 */

import { decodeValue } from '../encoding/value-decode.ts'
import { readDefaults } from '../options/options.ts'
import { EntryReader } from '../ports/entries.ts'
import type { CoreOp, Data } from '../ports/ports.ts'
import { isBlock } from '../rows/backup-rows.ts'

/** Leaves out the blocks that would replace a later one, and so let newer tokens in again. */
export async function withoutOlderBlocks(core: Data, ops: readonly CoreOp[]): Promise<readonly CoreOp[]> {
  const keys = ops.map(({ key }) => key).filter(key => isBlock(key))
  if (keys.length === 0) return ops
  const stored = new EntryReader(await core.getMany(keys, readDefaults))
  return ops.filter(op => {
    if (!isBlock(op.key)) return true
    stored.next()
    if (!stored.present || op.type !== 'put') return true
    return timeOf(op.value) > timeOf(stored.bytes.subarray(stored.valueFrom, stored.valueTo))
  })
}

function timeOf(value: Uint8Array): number {
  const decoded = decodeValue(value)
  return decoded.ok && typeof decoded.value === 'number' ? decoded.value : 0
}
