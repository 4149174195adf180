/**
 * What a write counts against `bytesPerDay`: its keys, and the bytes of its values that are new.
 * So a keystroke in a long document is cheap, while stored data never grow by more than is counted.
 */
import { EntryReader } from '../../core/entries.ts'
import { readDefaults } from '../../core/options.ts'
import type { CoreTransaction } from '../../database/transaction/transaction.ts'
import { parseVersion } from '../../shard/versioned.ts'
import { isRow } from '../protocol/rows.ts'
import { sizeOf } from './commit-group.ts'
import type { RightsWatch } from './rights-watch.ts'

/** Shorter values count whole, which saves a read. */
const comparedBytesMin = 256
/** The log and the backup take each value whole, so this share of it always counts. */
const shareMin = 1 / 256
/** With a shift of one bit for each byte, a 32-bit hash depends on just so many bytes. */
const blockBytes = 32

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
    if (isRow(key) && rights.documents?.mayRead(key, stored) !== true) continue
    const before = stored.bytes.subarray(stored.valueFrom, stored.valueTo)
    bytes -= Math.min(commonBytes(before, value), before.length, Math.floor(value.length * (1 - shareMin)))
  }
  return bytes
}

const rolled = (hash: number, byte: number): number =>
  ((hash << 1) + Math.imul(byte + 1, 0x9e3779b1 ^ (byte << 11))) | 0

/** How much of `after` is in runs that `before` has, too. Matches blocks by a rolling hash. */
function commonBytes(before: Uint8Array, after: Uint8Array): number {
  const ends = new Map<number, number>()
  for (let end = 1, hash = 0; end <= before.length; end++) {
    hash = rolled(hash, before[end - 1]!)
    if (end % blockBytes === 0 && !ends.has(hash)) ends.set(hash, end)
  }
  let common = 0
  for (let end = 1, matched = 0, hash = 0; end <= after.length; end++) {
    hash = rolled(hash, after[end - 1]!)
    const found = end - matched < blockBytes ? undefined : ends.get(hash)
    if (found === undefined) continue
    const shift = found - end
    let start = end
    while (start > matched && after[start - 1] === before[start - 1 + shift]) start--
    if (end - start < blockBytes) continue
    while (end < after.length && after[end] === before[end + shift]) end++
    common += end - start
    matched = end
  }
  return common
}
