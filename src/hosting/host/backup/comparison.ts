/**
 * Counts the rows in which a room's backup differs from a snapshot of the running room, for
 * `verifyBackup`. It compares byte for byte, and does not store the rows that it reads.
 *
 * A backup begins with a full copy (the *base*). That is sorted, so it is merged with a scan of the
 * snapshot. A key that the scan has passed is looked up. Only the keys that differ so far stay in
 * memory: those that changed after the base.
 */

import { pagesIn } from '../../../app/backup/export.ts'
import { compareBytes, equalBytes } from '../../../base/bytes.ts'
import { hexEncode } from '../../../base/hex.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp, Data } from '../../../kv/ports/ports.ts'
import { roomRanges } from './changes.ts'
import type { Sink } from './replay.ts'

const valueAt = (row: EntryReader): Uint8Array => row.bytes.subarray(row.valueFrom, row.valueTo)

export class Comparison implements Sink {
  private readonly core: Data
  private readonly snapshot: string
  private readonly onRows: (count: number) => void
  private readonly differing = new Set<string>()
  private scan = this.rows()
  /** The last row that the scan has returned. */
  private position: Uint8Array | 'end' = new Uint8Array()

  constructor(core: Data, snapshot: string, onRows: (count: number) => void) {
    this.core = core
    this.snapshot = snapshot
    this.onRows = onRows
  }

  async clear(): Promise<void> {
    this.differing.clear()
    this.scan = this.rows()
    this.position = new Uint8Array()
  }

  async write(ops: readonly CoreOp[]): Promise<void> {
    for (const op of ops) {
      const value = (await this.scanTo(op.key)) ?? (await this.lookUp(op.key))
      const isEqual = op.type === 'put' ? value !== undefined && equalBytes(value, op.value) : value === undefined
      if (!isEqual) this.differing.add(hexEncode(op.key))
      else if (this.differing.size > 0) this.differing.delete(hexEncode(op.key))
    }
    this.onRows(ops.length)
  }

  /** Resolves with the number of rows that are missing, surplus or different in the replay. */
  async finish(): Promise<number> {
    let count = this.differing.size
    for await (const _ of this.scan) count++
    return count
  }

  /** Returns the key's value if the scan meets it. The replay has none of the other rows yet. */
  private async scanTo(key: Uint8Array): Promise<Uint8Array | undefined> {
    while (this.position !== 'end' && compareBytes(this.position, key) < 0) {
      const { done, value: row } = await this.scan.next()
      if (done === true) this.position = 'end'
      else {
        this.position = row.key()
        if (equalBytes(this.position, key)) return valueAt(row)
        this.differing.add(hexEncode(this.position))
      }
    }
    return undefined
  }

  private async lookUp(key: Uint8Array): Promise<Uint8Array | undefined> {
    const row = new EntryReader(await this.core.getMany([key], { ...readDefaults, snapshot: this.snapshot }))
    return row.next() && row.present ? valueAt(row) : undefined
  }

  private async *rows(): AsyncGenerator<EntryReader, void> {
    for await (const entries of pagesIn(this.core, this.snapshot, roomRanges, readDefaults))
      for (const row = new EntryReader(entries); row.next();) yield row
  }
}
