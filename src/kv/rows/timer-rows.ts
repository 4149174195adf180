/**
 * How timers (scheduled jobs and actions) are stored. Each timer is one self-contained row, so a
 * transaction can write it without reading anything.
 *
 *   60 000b 00        `true` while the timers are paused
 *   60 000b 01 | id   a `TimerRow`, as an encoded value
 *   60 000b 02 | …    see `receipts.ts`
 *   60 000b 03 | id   see `timers/lease.ts`
 */

import { type ByteRange, concatBytes, startsWith } from '../../base/bytes.ts'
import { isHarmonyError } from '../../base/errors.ts'
import { decodeText, encodeText } from '../../base/text.ts'
import { rangeOf, systemRows } from '../../engine/raft-group/system-rows.ts'
import { decodeValue } from '../encoding/value-decode.ts'
import { encodeValue } from '../encoding/value-encode.ts'
import { readDefaults, timeoutMsDefault } from '../options/options.ts'
import { EntryReader, lastKey } from '../ports/entries.ts'
import type { CoreOp, CoreReadOptions, CoreScan, Data } from '../ports/ports.ts'

export interface TimerRow {
  readonly name: string
  readonly args: unknown
  readonly atMs: number
  /**
   * Identifies one call of `schedule`: a timer that is scheduled again gets a new key (TIME4,
   * TIME7).
   */
  readonly key: string
  readonly tries: number
  /** Identifies the user whose call caused the timer. A host divides its time by share (FAIR1). */
  readonly share?: number
  readonly error?: string
  readonly isFailed?: true
  /** A peer runs this action. It counts `beats` up for as long as it does. */
  readonly claim?: { readonly by: string; readonly beats: number }
}

export const pausedRow = systemRows.timersPaused.from
const prefix = systemRows.timers.from
/** Without the row that pauses them. */
export const scheduledRows: ByteRange = rangeOf(systemRows.timers)
export const receiptRows: ByteRange = rangeOf(systemRows.timerReceipts)
export const leaseRows = rangeOf(systemRows.timerLeases)
export const timerRows: ByteRange = { from: pausedRow, to: leaseRows.to }
const attemptsMax = 20

export const timerRow = (id: string): Uint8Array => concatBytes(prefix, encodeText(id))

/** Undefined if the key is not that of a timer. */
export const timerIdOf = (key: Uint8Array): string | undefined =>
  startsWith(key, prefix) ? decodeText(key, prefix.length) : undefined

/** Undefined for bytes that are no timer. Further fields are kept. */
export function decodeTimer(bytes: Uint8Array, from = 0, to = bytes.length): TimerRow | undefined {
  const decoded = decodeValue(bytes, from, to)
  const row = (decoded.ok ? decoded.value : undefined) as TimerRow | undefined
  const hasTexts = typeof row?.name === 'string' && typeof row.key === 'string'
  return hasTexts && Number.isFinite(row.atMs) && Number.isInteger(row.tries) ? row : undefined
}

export const timerAt = (entry: EntryReader): TimerRow | undefined =>
  entry.present ? decodeTimer(entry.bytes, entry.valueFrom, entry.valueTo) : undefined

/** A row whose presence keeps timers from starting, such as the one that pauses them. */
export interface Stop {
  readonly key: Uint8Array
  /** Decides from the row's decoded value whether the stop applies. Default: always. */
  readonly applies?: (value: unknown) => boolean
}

/** @param value The value of the stop's row, or undefined if the row is absent. */
export function isStoppedBy({ applies }: Stop, value: Uint8Array | undefined): boolean {
  if (value === undefined || applies === undefined) return value !== undefined
  const decoded = decodeValue(value)
  return decoded.ok && applies(decoded.value)
}

/** Reads the next entry, which is the row of this stop. */
export function nextStops(entry: EntryReader, stop: Stop): boolean {
  entry.next()
  return isStoppedBy(stop, entry.present ? entry.bytes.subarray(entry.valueFrom, entry.valueTo) : undefined)
}

export const rowsOf = (stops: readonly Stop[]): Uint8Array[] => stops.map(({ key }) => key)

/** Visits all timers of one state. */
export function scanTimers(
  core: Pick<Data, 'scan'>,
  read: CoreReadOptions,
  visit: (id: string, row: TimerRow) => void,
): Promise<void> {
  return scanRows(core, read, scheduledRows, entry => {
    const id = timerIdOf(entry.bytes.subarray(entry.keyFrom, entry.keyTo))
    const row = timerAt(entry)
    if (id !== undefined && row !== undefined) visit(id, row)
  })
}

export async function scanRows(
  core: Pick<Data, 'scan'>,
  read: CoreReadOptions,
  range: ByteRange,
  visit: (entry: EntryReader) => void,
): Promise<void> {
  const request = { ...read, ...range, reverse: false, keysOnly: false, limit: 1000 }
  for (let continuation: CoreScan['continuation']; ;) {
    const page = await core.scan({ ...request, continuation })
    for (const entry = new EntryReader(page.entries); entry.next();) visit(entry)
    if (page.done) return
    continuation = { snapshot: page.snapshot, after: lastKey(page.entries) }
  }
}

/**
 * Changes a timer atomically, and returns whether it did.
 * @param change Returns the new row, `null` to delete it, or undefined to leave it.
 * @param unless The timer is left unchanged if one of these stops applies.
 * @param also Further writes for the same commit.
 */
export async function changeTimer(
  core: Data,
  id: string,
  change: (row: TimerRow) => TimerRow | null | undefined,
  unless: readonly Stop[] = [],
  also: readonly CoreOp[] = [],
): Promise<boolean> {
  const key = timerRow(id)
  for (let attempt = 1; ; attempt++) {
    const timeline = core.timeline?.()
    const entry = new EntryReader(await core.getMany([key, ...rowsOf(unless)], readDefaults))
    entry.next()
    const row = timerAt(entry)
    const checks = [{ key, at: entry.timestamp() }]
    for (const stop of unless) {
      if (nextStops(entry, stop)) return false
      checks.push({ key: stop.key, at: entry.timestamp() })
    }
    const changed = row && change(row)
    if (changed === undefined) return false
    const op: CoreOp = changed === null ? { type: 'delete', key } : { type: 'put', key, value: encodeValue(changed) }
    try {
      await core.write({
        ops: [op, ...also],
        checks,
        lineage: timeline,
        idempotencyKey: undefined,
        timeoutMs: timeoutMsDefault,
      })
      return true
    } catch (error) {
      if (!isHarmonyError(error, 'CONFLICT') || attempt === attemptsMax) throw error
    }
  }
}
