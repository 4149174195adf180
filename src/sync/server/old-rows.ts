/**
 * Deletes the rows of visitors who have written nothing for 30 days, and of idempotency keys and
 * results that are as old. Each host does it when it starts and then every few hours. Row 0003
 * keeps the newest write of all deleted rows, in the same commit: a page that began before it may
 * repeat a write whose row is gone, and is told COMMIT_UNKNOWN.
 */
import type { ByteRange } from '../../base/bytes.ts'
import { isHarmonyError } from '../../base/errors.ts'
import type { Timestamp } from '../../base/ids.ts'
import { pagesOf } from '../../collections/background.ts'
import { decodeValue } from '../../core/encoding/value-decode.ts'
import { encodeValue } from '../../core/encoding/value-encode.ts'
import { EntryReader } from '../../core/entries.ts'
import { readDefaults } from '../../core/options.ts'
import { onlyOf } from '../../core/own-row.ts'
import type { Data } from '../../core/ports.ts'
import type { Cancel } from '../../platform.ts'
import type { WriteCheck } from '../../shard/state-machine/command.ts'
import { resultRows, type StoredResult } from './call-results.ts'
import { dayOf, type RulesInForce, rulesRow, usedKeyRows, type VisitorRecord, visitorRows } from './guest-rows.ts'

const keptDays = 30
export const sweepPauseMs = 6 * 60 * 60 * 1000
const rowsAtOnce = 200

export class OldRows {
  private readonly core: Data
  private readonly report: (error: unknown) => void
  private cancel: Cancel = () => {}
  private isOver = false

  constructor(core: Data, report: (error: unknown) => void) {
    this.core = core
    this.report = report
  }

  /** Continues until `close`. */
  startAfter(delayMs: number): void {
    if (!this.isOver) this.cancel = this.core.clock.after(delayMs, () => void this.start())
  }

  /** As `startAfter`, at once. */
  async start(): Promise<void> {
    try {
      await this.sweep()
    } catch (error) {
      // Without a leader, or because of other writes. The next time is early enough.
      if (!isHarmonyError(error)) this.report(error)
    }
    this.startAfter(sweepPauseMs)
  }

  close(): void {
    this.isOver = true
    this.cancel()
  }

  private async sweep(): Promise<void> {
    const today = dayOf(this.core.clock.wall())
    const isOld = (day: unknown): boolean => typeof day !== 'number' || today - day > keptDays
    await this.deleteFrom(visitorRows, value => isOld((value as VisitorRecord).day))
    await this.deleteFrom(usedKeyRows, isOld)
    await this.deleteFrom(resultRows, value => isOld((value as StoredResult).day))
  }

  private async deleteFrom(range: ByteRange, isOld: (value: unknown) => boolean): Promise<void> {
    if (this.isOver) return
    for await (const page of pagesOf(this.core, range, rowsAtOnce)) {
      const old: WriteCheck[] = []
      const reader = new EntryReader(page)
      while (reader.next()) {
        const decoded = decodeValue(reader.bytes, reader.valueFrom, reader.valueTo)
        if (decoded.ok && isOld(decoded.value)) old.push({ key: reader.key(), at: reader.timestamp() })
      }
      if (old.length > 0) await this.delete(old)
      if (this.isOver) return
    }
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
