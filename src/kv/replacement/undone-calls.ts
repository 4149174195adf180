/**
 * Keeps the undo mark (ONCE4) when an import removes the rows of idempotency keys. The state
 * machine still knows those keys, and would skip a replay of the calls that the import has undone.
 */
import { KeyMap } from '../../base/key-map.ts'
import { encodeValue } from '../encoding/value-encode.ts'
import { storeReads } from '../options/options.ts'
import { EntryReader } from '../ports/entries.ts'
import type { CoreOp, Data } from '../ports/ports.ts'
import { nextRow } from '../rows/own-row.ts'
import { decodeRecord, isResultRow, rankOf, undoMarkRow } from '../rows/result-rows.ts'

/** A row may have 16 KiB. */
const rowsAtOnce = 250

/** Collects the calls that an import undoes in one space. */
export class UndoneCalls {
  private readonly core: Data
  private lowest = Number.POSITIVE_INFINITY

  constructor(core: Data) {
    this.core = core
  }

  /**
   * @param removed Rows of any kind that the import deletes or overwrites.
   * @param written What it writes in their place, as far as that is known.
   */
  async add(removed: readonly { readonly key: Uint8Array }[], written: readonly CoreOp[] = []): Promise<this> {
    const keys = removed.map(({ key }) => key).filter(isResultRow)
    const runs = new KeyMap<number>()
    for (const op of written) if (op.type === 'put' && isResultRow(op.key)) runs.set(op.key, decodeRecord(op.value).run)
    for (let from = 0; from < keys.length; from += rowsAtOnce) {
      const some = keys.slice(from, from + rowsAtOnce)
      const row = new EntryReader(await this.core.getMany(some, storeReads))
      for (const key of some) {
        const record = row.next() && row.present ? decodeRecord(row.bytes, row.valueFrom, row.valueTo) : undefined
        if (record !== undefined && record.run !== runs.get(key))
          this.lowest = Math.min(this.lowest, rankOf(record, row.timestamp()))
      }
    }
    return this
  }

  /** The change of the mark, for the commit that removes the rows, or a later one of the import. */
  async mark(): Promise<readonly CoreOp[]> {
    if (this.lowest === Number.POSITIVE_INFINITY) return []
    const { value = this.lowest } = nextRow(new EntryReader(await this.core.getMany([undoMarkRow], storeReads)))
    return [{ type: 'put', key: undoMarkRow, value: encodeValue(Math.min(this.lowest, value as number)) }]
  }
}
