/**
 * Defines the rows in which hosts keep track of guests, and updates the record of a *visitor*,
 * which here means one device. All keys begin with 60, the tag of collections. Collections leave
 * the numbers below unused, so no key of a user and no request of a guest can name these rows.
 *
 *   60 0002 | visitor's id        its newest tabs, and how much it has written today
 *   60 0002 | who.id              the same without tabs, for a user who has signed in
 *   60 0003                       the rules in force: version, and hashes of the files. Also the
 *                                 version of the newest write of all visitors whose rows are gone
 *   60 0004 | who.id              this guest is blocked (`kv/rows/blocked-guests.ts`)
 *   60 0006 | who.id | 00 | key   an `idempotencyKey` that this guest has used, and the day. The
 *                                 version of the row is that of the write. Hosts of 0.11 know only
 *                                 this row, and later ones write it for them (`besideResult`).
 *   60 0009 | name of a login     how far its clock is ahead (`blocked-guests.ts`)
 *
 * The values are encoded like those of users. A write of a guest checks and changes these rows
 * together with its data.
 */

import { concatBytes, isInRange } from '../../../base/bytes.ts'
import { encodeText } from '../../../base/text.ts'
import { rangeOf, systemRows } from '../../../engine/raft-group/system-rows.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import type { Stop } from '../../../kv/rows/timer-rows.ts'

export const visitorRow = (visitor: string): Uint8Array => concatBytes(systemRows.visitors.from, encodeText(visitor))
export const rulesRow = systemRows.rules.from
export const usedKeyRow = (id: string, key: string): Uint8Array =>
  concatBytes(systemRows.usedKeys.from, encodeText(id), Uint8Array.of(0), encodeText(key))

/**
 * The value of such a row that stands beside the key's result (`call-results.ts`). An import
 * removes only the result, so this row must not count by itself. Half a day marks it, because a
 * host of 0.11 takes any number.
 */
export const besideResult = (day: number): number => day + 0.5
export const standsAlone = (value: unknown): boolean => Number.isInteger(value)

/** Rules and blocked guests: each host watches them. */
export const watchedRows = { from: rulesRow, to: systemRows.blockedGuests.to }

/** Rows that a host deletes after a while. */
export const visitorRows = rangeOf(systemRows.visitors)
export const usedKeyRows = rangeOf(systemRows.usedKeys)

export interface RulesInForce {
  readonly version: number
  readonly hash: string
  /**
   * Of the modules that the rules import. Hosts of 0.2 record none, and leave that of
   * former rules in the row. So it names its version.
   */
  readonly imports?: { readonly version: number; readonly hash: string }
  /** The version of the newest write of all visitors whose rows are gone. Default: 0. */
  readonly forgotten?: number
}

/** U10 for timers: the code of these rules runs none in a room that has a greater version. */
export const newerRules = (version: number): Stop => ({
  key: rulesRow,
  applies: inForce => (inForce as RulesInForce).version > version,
})

/** Days since 1970. */
export const dayOf = (wallMs: number): number => Math.floor(wallMs / (24 * 60 * 60 * 1000))

/** The writes of one *run*: an opening of the database in a tab, or an outbox of queued writes. */
export interface VisitorTab {
  readonly run: string
  /** The *watermark*: the serial number of the tab's last write that took effect. */
  readonly serial: number
  /** The serials that were skipped, only for an outbox (`kv/rows/serial-gaps.ts`). */
  readonly gaps?: Uint8Array
  /** The version of that write; 0 if it is that of the row. */
  readonly at: number
  /** The host has lost that write, and a member has merged what the rules allow of it. */
  readonly isMerged?: true
  /** Only after a pipelined write: the highest `Sequence.acknowledged` of any copy. */
  readonly acknowledged?: number
  /** The rows with unacknowledged outcomes (`stored-outcomes.ts`), the oldest first. */
  readonly outcomes?: readonly OutcomeSpan[]
}

export type OutcomeSpan = readonly [firstSerial: number, lastSerial: number, count: number]

export interface VisitorRecord {
  /** Ordered by their last write, the most recent last. */
  readonly tabs: readonly VisitorTab[]
  /** The version of the newest write of the tabs that are no longer listed. */
  readonly forgotten: number
  /** Days since 1970. */
  readonly day: number
  /** The bytes written on that day. */
  readonly bytes: number
}

export const newVisitor: VisitorRecord = { tabs: [], forgotten: 0, day: 0, bytes: 0 }
const tabsMax = 8

/** Whether an outbox that the record does not list may have run drafts all the same. */
export const hasForgotten = (record: VisitorRecord, rules: RulesInForce | undefined): boolean =>
  record.forgotten > 0 || (rules?.forgotten ?? 0) > 0

/** The record after a write of this tab. @param at The version of the row until now. */
export function afterWrite(
  record: VisitorRecord,
  at: number,
  tab: VisitorTab,
  day: number,
  bytes: number,
): VisitorRecord {
  const dated = record.tabs.map(one => (one.at === 0 ? { ...one, at } : one))
  const tabs = [...dated.filter(({ run }) => run !== tab.run), tab]
  const gone = tabs.slice(0, -tabsMax)
  return {
    tabs: tabs.slice(-tabsMax),
    forgotten: Math.max(record.forgotten, ...gone.map(one => one.at)),
    day,
    bytes: (record.day === day ? record.bytes : 0) + bytes,
  }
}

const rowsWithVersions = { from: visitorRows.from, to: systemRows.rules.to }

/**
 * Adapts a row from a backup to a database whose versions start again. A tab's last write gets the
 * version of its row. What was forgotten lies before all that a page can see there.
 */
export function inNewHistory(op: CoreOp): CoreOp {
  if (op.type !== 'put' || !isInRange(op.key, rowsWithVersions)) return op
  const decoded = decodeValue(op.value)
  if (!decoded.ok) return op
  const { tabs, forgotten = 0, ...rest } = decoded.value as Partial<VisitorRecord>
  const dated = tabs && { tabs: tabs.map(tab => ({ ...tab, at: 0 })) }
  return { ...op, value: encodeValue({ ...rest, ...dated, forgotten: Math.min(forgotten, 1) }) }
}
