/** Lets the leader answer a read for which this replica is late (`CoreReadOptions.isUrgent`). */
import type { LeaderReads, StoredValues } from '../../../engine/cluster/clients/leader-reads.ts'
import { EntryPacker, type PackedEntries } from '../../ports/entries.ts'

/** @param here The ordinary read of these keys. */
export async function orAtLeader(
  reads: LeaderReads,
  keys: readonly Uint8Array[],
  here: Promise<PackedEntries>,
): Promise<PackedEntries> {
  let cancel = (): void => {}
  const atLeader = new Promise<StoredValues>(resolve => {
    cancel = reads.begin(keys, resolve)
  })
  return Promise.race([here, atLeader.then(values => packed(keys, values))]).finally(cancel)
}

function packed(keys: readonly Uint8Array[], values: StoredValues): PackedEntries {
  const packer = new EntryPacker()
  for (const [at, key] of keys.entries()) {
    const value = values[at]!
    if (value.length === 0) packer.absent()
    else packer.addRow(key, key.length, { value, valueFrom: 0, valueTo: value.length }, false)
  }
  return packer.finish()
}
