/**
 * Lists the rows that a host copies to a member's replica: the room's data, a row that says which
 * drafts of the device have committed, and encrypted timers, receipts and idempotency keys. Both
 * ends need the list.
 */

import type { ByteRange } from '../../../base/bytes.ts'
import { rangeOf, systemRows } from '../../../engine/raft-group/system-rows.ts'
import { dataRanges } from '../../../kv/rows/backup-rows.ts'

/** Keys, the catalog, documents and index entries. A member may read all of them. */
export const replicatedRanges: readonly ByteRange[] = dataRanges

/**
 * The host makes up this row for each device: `Executed`, encoded as a value. Without it, a page
 * that is offline could not tell which of its drafts are part of the replica.
 */
export const executedRow = systemRows.visitors.from

/**
 * For each outbox of the device: its id, and its watermark, the last draft that took effect
 * (`kv/rows/serial-gaps.ts`).
 */
export type Executed = readonly (readonly [outbox: string, serial: number, gaps?: Uint8Array])[]

/** Only the host can read these rows (`server/sealed-rows.ts`). */
export const sealedTimers = rangeOf(systemRows.sealedTimers)
export const sealedReceipts = rangeOf(systemRows.sealedReceipts)
export const sealedKeys = rangeOf(systemRows.sealedKeys)

/** The call with which a merge returns these encrypted ("sealed") rows to the host. */
export const returnCall = '(sealed rows)'
export const returnedRowsMax = 50
