/**
 * When a replica has commits that its host has lost (a *fork*), its changed rows are set aside, and
 * merged back. A three-way merge also needs to know where the two histories parted, and which
 * version each row had. This file stores that under the same prefix as those rows (`own-rows.ts`).
 * Rows that release 0.4 has set aside lack it, and get a two-way merge.
 *
 *   00         a `StagedBranch`, encoded as a value
 *   01 | key   for each entry, document and note: 7 bytes version | the value of a note
 */
import { concatBytes } from '../../../base/bytes.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import type { MergeBatch } from '../../../kv/merge/batch.ts'
import type { Branch } from '../../../kv/merge/branch.ts'
import { decodeOrigin, originRow } from '../../../kv/merge/notes.ts'
import { collectionName, prefixIn, prefixOfRows, provenanceOf } from '../../../kv/merge/own-batches.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp, Data } from '../../../kv/ports/ports.ts'
import { catalogRow } from '../../../kv/rows/backup-rows.ts'
import { nextRow, rawRows } from '../../../kv/rows/own-row.ts'
import { stagedPrefix } from './own-rows.ts'
import { versionAt, versionBytes } from './replica-layout.ts'

export interface StagedBranch extends Branch {
  /** At the fork, the host had the commits up to this version. It may go back further. */
  readonly shared: number
  /**
   * False for a replica that a host of 0.4 has filled: it lacks the metadata for three-way merges
   * (`kv/merge/notes.ts`).
   */
  readonly hasNotes: boolean
}

export class StagedState {
  private readonly local: Data
  private readonly prefix: Uint8Array
  private readonly branchRow: Uint8Array

  constructor(local: Data, generation: number) {
    this.local = local
    this.prefix = stagedPrefix(generation)
    this.branchRow = concatBytes(this.prefix, Uint8Array.of(0))
  }

  versionRow(key: Uint8Array): Uint8Array {
    return concatBytes(this.prefix, Uint8Array.of(1), key)
  }

  branchOp(branch: StagedBranch): CoreOp {
    return { type: 'put', key: this.branchRow, value: encodeValue(branch) }
  }

  async branch(): Promise<StagedBranch | undefined> {
    return nextRow(new EntryReader(await this.local.getMany([this.branchRow], readDefaults))).value as never
  }

  async withProvenance(batch: MergeBatch, { histories }: Branch): Promise<MergeBatch> {
    const [name, prefix] = [collectionName(batch.collection), prefixOfRows(batch.collection)]
    const keys = batch.items.flatMap(({ key }) => [concatBytes(prefix, key), originRow(name, key)])
    const rows = await this.read(keys.map(key => this.versionRow(key)))
    const items = batch.items.map((item, n) => {
      const [row, note] = [rows[2 * n]?.value, rows[2 * n + 1]?.value]
      const origin = note && decodeOrigin(note.subarray(versionBytes), versionAt(note, 0))
      return row === undefined ? item : { ...item, ...provenanceOf(histories[0]!, versionAt(row, 0), origin) }
    })
    return { ...batch, items }
  }

  /** Returns the keys that the device lacked. @param name Of the collection; empty for entries. */
  readonly lacking = async (name: string, keys: readonly Uint8Array[]): Promise<readonly Uint8Array[]> => {
    const [catalog] = await this.read([concatBytes(this.prefix, catalogRow)])
    // A replica from a host of 0.4 may hold an unfinished import, which has no catalog.
    if (name !== '' && catalog === undefined) return []
    const prefix = prefixIn(catalog?.value, name)
    const rowKeys = prefix === undefined ? [] : keys.map(key => this.versionRow(concatBytes(prefix, key)))
    const [branch, ...rows] = await this.read([this.branchRow, ...rowKeys])
    // Another tab has ended the merge. It drops the row of the branch first.
    return branch === undefined ? [] : keys.filter((_, n) => rows[n] === undefined)
  }

  private async read(keys: readonly Uint8Array[]) {
    return rawRows(await this.local.getMany(keys, readDefaults))
  }
}
