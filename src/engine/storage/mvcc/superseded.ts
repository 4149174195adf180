/**
 * Takes over the versions that changes of the tree displace: each stored value that is replaced or
 * removed. A long value stays where it is, and only its overflow chain (`btree/overflow.ts`)
 * changes hands.
 */
import type { PageId } from '../buffer-pool/page-source.ts'
import { SupersededRows } from './superseded-rows.ts'

/** What a change of the tree tells about the value that it replaces or removes. */
export interface SupersededSink {
  /** The value is bytes[from, to) of the pages in memory. */
  value(bytes: Uint8Array, from: number, to: number): void
  /** Returns false if the chain stays with the tree, which then frees it. */
  chain(first: PageId, total: number, restBytes: number): boolean
}

const spareBytesMax = 8 * 1024 * 1024

export class Superseded implements SupersededSink {
  /** What was displaced since `seal`. */
  rows = new SupersededRows()
  /** The change that is being made. Undefined end: what it displaces is no history. */
  private key = new Uint8Array(0)
  private end: number | undefined
  /** Memory for the next rows: new memory costs more than what is written there. */
  private spare: SupersededRows | undefined

  /**
   * A change of this key begins, or begins again after a page miss.
   * @param end Timestamp of its commit; undefined: what it displaces is no history.
   */
  begin(key: Uint8Array, end: number | undefined): void {
    this.key = key as Uint8Array<ArrayBuffer>
    this.end = end
    this.rows.abandon()
  }

  value(bytes: Uint8Array, from: number, to: number): void {
    if (this.end !== undefined) this.rows.addValue(this.key, this.end, bytes, from, to)
  }

  chain(first: PageId, total: number, restBytes: number): boolean {
    if (this.end === undefined) return false
    this.rows.addChain(this.key, this.end, { first, total }, restBytes)
    return true
  }

  /** The change is made: what it displaced is history. */
  keep(): void {
    this.rows.keep()
  }

  /** Returns the rows so far, which no longer change, and starts with none. */
  seal(): SupersededRows {
    const { rows } = this
    this.rows = this.spare ?? new SupersededRows()
    this.spare = undefined
    return rows
  }

  /** Nothing needs these rows any more. */
  recycle(rows: SupersededRows): void {
    rows.clear()
    if (rows.buffer.length <= spareBytesMax) this.spare = rows
  }
}
