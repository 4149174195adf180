/**
 * Computes what a write counts against a guest's quota `bytesPerDay`: its keys, and the bytes of
 * its values that are new. So a keystroke in a long document is cheap, while stored data never grow
 * by more than is counted.
 */
import { commonBytes } from '../../../base/compression/matches.ts'
import { parseVersion } from '../../../engine/raft-group/versioned.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { isRow } from '../protocol/rows.ts'
import { sizeOf } from './commit-group.ts'
import type { RightsWatch } from './rights-watch.ts'

/** Shorter values count whole, which saves a read. */
const comparedBytesMin = 256
/** The log and the backup take each value whole, so this share of it always counts. */
const shareMin = 1 / 256

/** @throws The errors of reads. */
export async function changedBytes(tx: CoreTransaction, watch: Pick<RightsWatch, 'reach' | 'during'>): Promise<number> {
  let bytes = sizeOf(tx)
  const puts = tx.writes.ops.flatMap(op => (op.type === 'put' && op.value.length >= comparedBytesMin ? [op] : []))
  if (puts.length === 0) return bytes
  const version = parseVersion(tx.reads.version!) ?? 0
  for (const { key, value } of puts) {
    // One at a time, because the stored values may be much longer than the new ones.
    const stored = new EntryReader(await tx.reads.unrecorded([key], readDefaults))
    if (!stored.next() || !stored.present) continue
    await watch.reach(version).catch(() => {})
    const rights = watch.during(version, version)
    // U12: the quota would tell how much a value resembles one that the guest may not read.
    if (rights === undefined || rights.refusesKey(key) !== undefined) continue
    if (isRow(key) && (await rights.documents?.mayReadStored(key, stored)) !== true) continue
    const before = stored.bytes.subarray(stored.valueFrom, stored.valueTo)
    bytes -= Math.min(commonBytes(before, value), before.length, Math.floor(value.length * (1 - shareMin)))
  }
  return bytes
}
