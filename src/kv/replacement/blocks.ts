/**
 * An import that replaces all data must not let a blocked guest back in. A block is a row with a
 * time, and refuses the guest's older tokens. The import adds the file's blocks, and lifts none.
 * But it ends no guest link: the file may be of another room, which had a link of the same name.
 */

import { concatBytes } from '../../base/bytes.ts'
import { systemRows } from '../../engine/raft-group/system-rows.ts'
import { decodeValue } from '../encoding/value-decode.ts'
import { readDefaults } from '../options/options.ts'
import { EntryReader } from '../ports/entries.ts'
import type { CoreOp, Data } from '../ports/ports.ts'
import { isBlock } from '../rows/backup-rows.ts'

const linkRowOf = (block: Uint8Array): Uint8Array =>
  concatBytes(systemRows.guestLinks.from, block.subarray(systemRows.blockedGuests.from.length))

/**
 * Leaves out the blocks that would replace a later one and so let newer tokens in again, or end a
 * link.
 */
export async function withoutOlderBlocks(core: Data, ops: readonly CoreOp[]): Promise<readonly CoreOp[]> {
  const keys = ops.map(({ key }) => key).filter(key => isBlock(key))
  if (keys.length === 0) return ops
  const stored = new EntryReader(await core.getMany(keys, readDefaults))
  const links = new EntryReader(await core.getMany(keys.map(linkRowOf), readDefaults))
  return ops.filter(op => {
    if (!isBlock(op.key)) return true
    stored.next()
    links.next()
    if (links.present) return false
    if (!stored.present || op.type !== 'put') return true
    return timeOf(op.value) > timeOf(stored.bytes.subarray(stored.valueFrom, stored.valueTo))
  })
}

function timeOf(value: Uint8Array): number {
  const decoded = decodeValue(value)
  return decoded.ok && typeof decoded.value === 'number' ? decoded.value : 0
}
