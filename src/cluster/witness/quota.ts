/**
 * What a leader does about the space on its witness (WIT8): pure functions. It refuses a write
 * before it appends it, because an entry that the witness refuses would stop the whole room.
 */
import { roughOps } from '../../shard/additions/addition.ts'
import type { WritesCommand } from '../../shard/state-machine/command.ts'
import { type Answer, entryOverheadBytes, type LogSummary } from '../../witness/wire.ts'

export interface Usage extends Pick<Answer<'state'>, 'allowedBytes' | 'reserveBytes'> {
  readonly log: LogSummary
  /** How much the data have grown since the snapshot. Negative if they have shrunk. */
  readonly growth: number
}

/** With its header and its encryption. */
export const entryCostBytes = entryOverheadBytes + 96
const logBytesMin = 256 * 1024
const termsDue = 1024
/** A delete of a document also writes totals, and the watermark of its draft. */
const bytesBesideDeletes = 512

const usedBy = ({ log }: Usage): number => log.snapshotBytes + log.entryBytes

/** What a new snapshot would free. */
const gainOf = ({ log, growth }: Usage): number => log.entryBytes - growth

export const freeBytes = (usage: Usage): number => usage.allowedBytes - usedBy(usage) + Math.min(0, gainOf(usage))

/** Near the limit a smaller gain counts, but none for which each write would cost a snapshot. */
const isWorthwhile = (usage: Usage): boolean => gainOf(usage) > Math.max(4096, usedBy(usage) / 32)

export function isSnapshotDue(usage: Usage): boolean {
  const { log, allowedBytes, reserveBytes } = usage
  if (log.terms >= termsDue || gainOf(usage) > Math.max(logBytesMin, usedBy(usage) / 3)) return true
  if (log.entryBytes > Math.max(logBytesMin, log.snapshotBytes)) return true
  return (freeBytes(usage) < allowedBytes / 16 && isWorthwhile(usage)) || (reserveBytes === 0 && log.entryBytes > 0)
}

export function costOf({ writes }: WritesCommand): { readonly bytes: number; readonly isDelete: boolean } {
  let bytes = entryCostBytes
  let isDelete = true
  for (const write of writes) {
    const ops = roughOps(write)
    const putBytes = ops.reduce((sum, op) => sum + (op.type === 'put' ? op.value.length : 0), 0)
    isDelete &&= ops.length === 0 || (putBytes <= bytesBesideDeletes && ops.some(({ type }) => type === 'delete'))
    bytes += putBytes + 16 + (write.idempotencyKey?.length ?? 0)
    for (const { key } of [...ops, ...write.checks]) bytes += key.length + 8
    for (const { from, to } of write.ranges) bytes += (from?.length ?? 0) + (to?.length ?? 0) + 16
  }
  return { bytes, isDelete }
}

/** `snapshot`: it will fit after one. `wait`: the entries on their way decide. */
export function admission(usage: Usage, cost: ReturnType<typeof costOf>, unconfirmedBytes: number) {
  const free = freeBytes(usage)
  const space = cost.isDelete ? Math.max(0, free) + usage.reserveBytes : free
  if (cost.bytes + unconfirmedBytes <= space) return 'take'
  if (unconfirmedBytes > 0) return 'wait'
  const isShrunk = usage.growth < 0 && cost.bytes <= space - usage.growth
  return isShrunk || (isWorthwhile(usage) && cost.bytes <= space + gainOf(usage)) ? 'snapshot' : 'refuse'
}
