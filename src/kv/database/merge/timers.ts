/**
 * Merges the timers of another history into a room, without running one twice. A receipt
 * (`timers/receipts.ts`) shows that a timer has run, until a newer one takes its slot.
 *
 * TIME8  A merge adds no timer that has run in the room, and removes one that has run in the other
 *        history. After a fork, a timer whose receipt may have been evicted is added as failed.
 */
import { isInRange } from '../../../base/bytes.ts'
import { unwrap } from '../../../base/errors.ts'
import { hexEncode } from '../../../base/hex.ts'
import { decodeValue } from '../../encoding/value-decode.ts'
import { encodeValue } from '../../encoding/value-encode.ts'
import type { Item } from '../../merge/batch.ts'
import { watermarkRow } from '../../merge/watermark.ts'
import { readDefaults } from '../../options/options.ts'
import { EntryReader } from '../../ports/entries.ts'
import { nextRow } from '../../rows/own-row.ts'
import { decodeTimer, receiptRows, type TimerRow, timerRow } from '../../rows/timer-rows.ts'
import { digestOf, type Receipt, receiptRow } from '../timers/receipts.ts'
import type { TransactionPart } from '../transaction/space-part.ts'

type Part = Pick<TransactionPart, 'entriesOf' | 'change'>
type Row = Pick<Item, 'key' | 'value' | 'written'>

const doubt = 'this timer was merged from a lost history, and may have run already; retry it or delete it'

/**
 * Returns whether the room has changed.
 * @param givesWay The room is full (STAGE9), so it takes a receipt only in place of its timer.
 */
export const addTimerRow = (part: Part, row: Row, givesWay = false): Promise<boolean> =>
  isInRange(row.key, receiptRows) ? addReceipt(part, row, givesWay) : addTimer(part, row)

async function addTimer(part: Part, { key, value, written }: Row): Promise<boolean> {
  const timer = decodeTimer(value)
  if (timer === undefined) return false
  // Each forked device brings this timer, even after the room has cancelled it. The watermark lets
  // only the first one add it.
  const watermark = watermarkRow(hexEncode(digestOf(timer.key)))
  const keys = [key, receiptRow(timer.key), watermark]
  const [present, receipt, isMerged] = await valuesOf<[TimerRow, Receipt, true]>(part, keys)
  if (isMerged || receipt?.key === timer.key) return false
  if (written !== undefined) part.change({ type: 'put', key: watermark, value: encodeValue(true) })
  if (present !== undefined) return false
  const mayHaveRun = written !== undefined && receipt !== undefined && receipt.atMs >= timer.atMs
  const { claim: _, ...unclaimed } = timer
  const added = mayHaveRun ? encodeValue({ ...unclaimed, isFailed: true, error: doubt }) : value
  part.change({ type: 'put', key, value: added })
  return true
}

async function addReceipt(part: Part, { key, value }: Row, givesWay: boolean): Promise<boolean> {
  const receipt = unwrap(decodeValue(value)) as Receipt
  const row = timerRow(receipt.id ?? receipt.key)
  const [present, timer] = await valuesOf<[Receipt, TimerRow]>(part, [key, row])
  const isWaiting = timer?.key === receipt.key
  if (givesWay && !isWaiting) return false
  const isNewer = present === undefined || present.atMs < receipt.atMs
  if (isWaiting) part.change({ type: 'delete', key: row })
  if (isNewer) part.change({ type: 'put', key, value })
  return isWaiting || isNewer
}

async function valuesOf<T extends unknown[]>(part: Part, keys: readonly Uint8Array[]): Promise<Partial<T>> {
  const rows = new EntryReader(await part.entriesOf(keys, readDefaults, undefined))
  return keys.map(() => nextRow(rows).value) as Partial<T>
}
