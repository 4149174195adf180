/**
 * Pure functions with which a leader stays within its room's space on the witness (WIT8): whether
 * to admit a write, and when to upload a snapshot. A write is refused before it is appended,
 * because an entry that the witness refuses would block all later ones.
 *
 * The limit applies to the data. Beyond it, the witness grants a *reserve*. Entries that the next
 * snapshot will drop may take half of it, so a room at its limit needs no snapshot for each write.
 * The other half is kept for plain deletes.
 */

import { roughOps } from '../../raft-group/additions/addition.ts'
import { partRowOf } from '../../raft-group/part-rows.ts'
import { isPartKey } from '../../raft-group/part-tag.ts'
import type { WritesCommand } from '../../raft-group/state-machine/command.ts'
import { isInRanges, systemRows } from '../../raft-group/system-rows.ts'
import { type Answer, entryOverheadBytes, type LogSummary, reserveOf } from '../../witness/wire.ts'

export interface Usage extends Pick<Answer<'state'>, 'allowedBytes' | 'reserveBytes'> {
  readonly log: LogSummary
  /** How much the data have grown since the snapshot. Negative if they have shrunk. */
  readonly growth: number
  /** The size of the data in the snapshot, without compression. */
  readonly dataBytes: number
}

/** The overhead of an entry, including its header and its encryption. */
export const entryCostBytes = entryOverheadBytes + 96
const logBytesMin = 256 * 1024
/** Replaying this much log takes a new device a few seconds. */
const replayBytesMin = 256 * 1024 * 1024
const unappliedBytesMax = 24 * 1024 * 1024
const termsDue = 1024
/** A delete of a document also writes totals, and the watermark of its draft. */
const bytesBesideDeletes = 512

/** The rows that a merge must write even in a full room (STAGE9). A device has few of them. */
const watermarkRows = [systemRows.draftWatermarks, systemRows.mergeWatermarks, systemRows.blockedGuests]

const keyedRows = [systemRows.keyedResults, systemRows.guestResults]
const rowsOfMerges = [...watermarkRows, systemRows.keyedResults]

const usedBy = ({ log }: Usage): number => log.snapshotBytes + log.entryBytes

const plainBytes = ({ log, dataBytes }: Usage): number => Math.max(log.snapshotBytes, dataBytes)

/** What a new snapshot would free. New data may be photos, so they count without compression. */
function gainOf(usage: Usage): number {
  const { log, growth } = usage
  return log.entryBytes - (growth > 0 ? growth : (growth * log.snapshotBytes) / plainBytes(usage))
}

/** What the data may still grow by. It does not depend on how well they compress. */
export const freeBytes = (usage: Usage): number => usage.allowedBytes - plainBytes(usage) - usage.growth

/**
 * Whether this entry should trigger a snapshot, to keep the log quick to replay. A delta is short
 * in the log, but every device that reads it copies its base. No device knows the sum of those
 * copies. So every nth entry triggers one, where n such entries would reach the limit.
 */
export function isReplayLong({ log, dataBytes, growth }: Usage, at: number, copiedBytes: number): boolean {
  const limit = Math.max(replayBytesMin, 16 * (dataBytes + growth))
  return copiedBytes > 0 && (at - log.base.index) % 2 ** Math.ceil(Math.log2(limit / copiedBytes)) === 0
}

/** The room uses more than three quarters of its space, which other rooms may need. */
const isScarce = (usage: Usage): boolean => usedBy(usage) > usage.allowedBytes - usage.allowedBytes / 4

/** Whether a snapshot that is due may wait, because neither space nor terms are short. */
export const maySnapshotWait = (usage: Usage): boolean =>
  usage.log.terms < termsDue && usage.reserveBytes > 0 && !isScarce(usage)

/** @param isApplied All entries on the witness are applied. If not, new data look like garbage. */
export function isSnapshotDue(usage: Usage, isApplied: boolean): boolean {
  const { log, reserveBytes } = usage
  const used = usedBy(usage)
  const gain = gainOf(usage) - (isApplied ? 0 : unappliedBytesMax)
  if (log.terms >= termsDue || gain > Math.max(logBytesMin, used / 2)) return true
  return (isScarce(usage) && gain > reserveOf(used) / 4) || (reserveBytes === 0 && log.entryBytes > 0)
}

export interface Cost {
  readonly bytes: number
  /**
   * - `mixed`: it deletes and writes a little, makes the data smaller, or has only watermarks.
   * - `keys`: it has only idempotency keys and watermarks, as in a merge, which may have many.
   */
  readonly kind: 'delete' | 'mixed' | 'keys' | 'put'
}

/** The share of the reserve that each kind leaves to others. */
const reserveKept = { delete: 0, mixed: 1 / 2, keys: 3 / 4, put: 1 / 2 } as const

export function costOf({ writes }: WritesCommand): Cost {
  let bytes = entryCostBytes
  let kind: Cost['kind'] = 'delete'
  for (const write of writes) {
    const ops = roughOps(write)
    const sizes = { put: 0, delete: 0 }
    let keyedBytes = 0
    for (const op of ops) {
      const size = op.key.length + (op.type === 'put' ? op.value.length + 12 : 4)
      sizes[op.type] += size
      if (op.type === 'put' && isInRanges(op.key, keyedRows)) keyedBytes += size
    }
    // The row of an idempotency key must not keep a deletion from making room.
    const isLarge = sizes.put - (sizes.delete && keyedBytes) > (sizes.delete && bytesBesideDeletes + 4 * sizes.delete)
    if (isLarge && !ops.every(({ key }) => isInRanges(key, rowsOfMerges))) kind = 'put'
    else if (isLarge && keyedBytes > 0 && kind !== 'put') kind = 'keys'
    else if (kind === 'delete' && write.ops.some(({ type }) => type === 'put')) kind = 'mixed'
    // The uploaded parts of this write were counted already.
    const parts = ops.filter(({ type, key }) => type === 'delete' && isPartKey(key))
    bytes -= Math.min(
      sizes.put,
      parts.reduce((sum, { key }) => sum + partRowOf(key).length, 0),
    )
    bytes += sizes.put + sizes.delete + 16 + (write.idempotencyKey?.length ?? 0)
    // The leader adds a check for each addition.
    for (const { key } of [...write.checks, ...(write.additions ?? [])]) bytes += key.length + 8
    for (const { from, to } of write.ranges) bytes += (from?.length ?? 0) + (to?.length ?? 0) + 16
  }
  return { bytes, kind }
}

/**
 * Decides on a write: `take` it, `refuse` it, try again after a `snapshot`, or `wait` until the
 * entries in flight are applied.
 * @param isSettled All entries are applied, so `usage.growth` is exact.
 */
export function admission(usage: Usage, { bytes, kind }: Cost, unconfirmedBytes: number, isSettled: boolean) {
  const { allowedBytes, reserveBytes, log } = usage
  const unused = Math.max(0, allowedBytes - usedBy(usage))
  const free = isSettled ? freeBytes(usage) : Math.min(unused, freeBytes(usage))
  const reserve = reserveOf(Math.max(allowedBytes, usedBy(usage)))
  const kept = reserve * reserveKept[kind]
  const space = unused + reserveBytes - kept
  if (bytes + unconfirmedBytes <= (kind === 'put' ? Math.min(free, space) : space)) return 'take'
  // The write may also be the repetition of one that is about to be applied.
  if (!isSettled) return 'wait'
  const mayFit = kind !== 'put' && log.entryBytes > kept / 2 && bytes <= Math.max(0, free) + reserve - kept
  return log.entryBytes > 0 && (bytes <= free || mayFit) ? 'snapshot' : 'refuse'
}
