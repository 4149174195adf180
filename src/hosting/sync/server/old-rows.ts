/**
 * Deletes the bookkeeping rows (`guest-rows.ts`) of devices and users that have written nothing for
 * 30 days, and of idempotency keys and results that are as old. Each host does it when it starts
 * and then every few hours. The row of the rules keeps the version of the newest write of all
 * deleted rows, in the same commit: a page that began before it may repeat a write whose row is
 * gone, and is told COMMIT_UNKNOWN.
 *
 * The clock may be wrong, so a deletion takes two sweeps. The first one stores a notice. A sweep
 * after the grace period deletes the rows that were old at the notice, and have not changed since.
 *
 *   60 000d 03   `{ day }` of the notice.
 */

import { type ByteRange, equalBytes } from '../../../base/bytes.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import type { Timestamp } from '../../../base/ids.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { pagesOf } from '../../../kv/ports/pages.ts'
import type { CoreOp, Data } from '../../../kv/ports/ports.ts'
import { onlyOf } from '../../../kv/rows/own-row.ts'
import type { Cancel } from '../../../platform.ts'
import { resultRows, type StoredResult } from './call-results.ts'
import { dayOf, type RulesInForce, rulesRow, usedKeyRows, type VisitorRecord, visitorRows } from './guest-rows.ts'
import type { StagedParts } from './staged-parts.ts'

const keptDays = 30
const graceDays = 7
export const sweepPauseMs = 6 * 60 * 60 * 1000
const rowsAtOnce = 200

const noticeRow = Uint8Array.of(...resultRows.from, 3)

interface Notice {
  readonly day: number
  readonly at: Timestamp
}

const datedRows: readonly (readonly [ByteRange, dayIn: (value: unknown) => unknown])[] = [
  [visitorRows, value => (value as VisitorRecord).day],
  [usedKeyRows, value => value],
  [resultRows, value => (value as StoredResult).day],
]

const isOld = (day: unknown, today: number): boolean => typeof day !== 'number' || today - day > keptDays

export class OldRows {
  private readonly core: Data
  private readonly report: (error: unknown) => void
  private readonly staged: Pick<StagedParts, 'expire'> | undefined
  private cancel: Cancel = () => {}
  private isOver = false

  constructor(core: Data, report: (error: unknown) => void, staged?: Pick<StagedParts, 'expire'>) {
    this.core = core
    this.staged = staged
    this.report = report
  }

  /** Continues until `close`. */
  startAfter(delayMs: number): void {
    if (!this.isOver) this.cancel = this.core.clock.after(delayMs, () => void this.start())
  }

  /** Sweeps now, and then regularly until `close`. */
  async start(): Promise<void> {
    try {
      await this.sweep()
      if (!this.isOver) await this.staged?.expire(dayOf(this.core.clock.wall()))
    } catch (error) {
      // A sweep may fail for lack of a leader, or by a conflict. The next one is early enough.
      if (!isHarmonyError(error)) this.report(error)
    }
    this.startAfter(sweepPauseMs)
  }

  close(): void {
    this.isOver = true
    this.cancel()
  }

  private async sweep(): Promise<void> {
    if (this.isOver) return
    const today = dayOf(this.core.clock.wall())
    const notice = await this.notice()
    if (notice !== undefined && today >= notice.day && today < notice.day + graceDays) return
    // A notice from the future is withdrawn.
    const hasMore = await this.deleteNoticed(notice !== undefined && notice.day < today ? notice : undefined, today)
    if (this.isOver || (!hasMore && notice === undefined)) return
    const op: CoreOp = hasMore
      ? { type: 'put', key: noticeRow, value: encodeValue({ day: today }) }
      : { type: 'delete', key: noticeRow }
    await this.core.write({ ops: [op], checks: [], idempotencyKey: undefined, timeoutMs: readDefaults.timeoutMs })
  }

  private async notice(): Promise<Notice | undefined> {
    const row = onlyOf(await this.core.getMany([noticeRow], readDefaults))
    const decoded = row && decodeValue(row.bytes, row.valueFrom, row.valueTo)
    return row !== undefined && decoded?.ok ? { day: (decoded.value as Notice).day, at: row.timestamp() } : undefined
  }

  /** Returns whether other rows are old today. */
  private async deleteNoticed(notice: Notice | undefined, today: number): Promise<boolean> {
    let hasMore = false
    for (const [range, dayIn] of datedRows) {
      if (this.isOver) break
      for await (const page of pagesOf(this.core, range, rowsAtOnce)) {
        const old: WriteCheck[] = []
        const reader = new EntryReader(page)
        while (reader.next()) {
          const decoded = decodeValue(reader.bytes, reader.valueFrom, reader.valueTo)
          if (!decoded.ok || !isOld(dayIn(decoded.value), today)) continue
          const [key, at] = [reader.key(), reader.timestamp()]
          if (notice !== undefined && at <= notice.at && isOld(dayIn(decoded.value), notice.day)) old.push({ key, at })
          else hasMore ||= !equalBytes(key, noticeRow)
        }
        if (old.length > 0) await this.delete(old)
        if (this.isOver) break
      }
    }
    return hasMore
  }

  private async delete(old: readonly WriteCheck[]): Promise<void> {
    const { core } = this
    const row = onlyOf(await core.getMany([rulesRow], readDefaults))
    const decoded = row && decodeValue(row.bytes, row.valueFrom, row.valueTo)
    // A host writes this row before it admits guests.
    if (row === undefined || decoded?.ok !== true) return
    const rules = decoded.value as RulesInForce
    const newest = old.reduce<Timestamp | number>((max, { at }) => Math.max(max, at), rules.forgotten ?? 0)
    await core.write({
      ops: [
        { type: 'put', key: rulesRow, value: encodeValue({ ...rules, forgotten: newest }) },
        ...old.map(({ key }) => ({ type: 'delete' as const, key })),
      ],
      checks: [{ key: rulesRow, at: row.timestamp() }, ...old],
      idempotencyKey: undefined,
      timeoutMs: readDefaults.timeoutMs,
    })
  }
}
