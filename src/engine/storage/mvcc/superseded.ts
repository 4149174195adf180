/**
 * Where old values enter the history (`mvcc.ts`). Before the tree replaces or removes a value, it
 * reports it here, and this class records it with the key and the timestamp of the running change.
 * A short value is copied. A long one stays in its overflow chain (`btree/overflow.ts`), which the
 * history then owns.
 *
 * For each change the order is: `begin`, then `value` or `chain` if the key existed, then `keep`.
 */
import type { PageId } from '../buffer-pool/page-source.ts'
import { SupersededRows } from './superseded-rows.ts'

/** Receives the value that a change of the tree replaces or removes. */
export interface SupersededSink {
  /** The value is bytes[from, to) of the pages in memory. */
  value(bytes: Uint8Array, from: number, to: number): void
  /** Takes over a long value. False: it is not kept, so the tree frees the chain. */
  chain(first: PageId, total: number, restBytes: number): boolean
}

const spareBytesMax = 8 * 1024 * 1024

export class Superseded implements SupersededSink {
  /** The versions that were superseded since the last `seal`. */
  rows = new SupersededRows()
  /** Key and timestamp of the running change, as passed to `begin`. */
  private key = new Uint8Array(0)
  private end: number | undefined
  /** Emptied rows, for reuse: allocating their buffers costs more than filling them. */
  private spare: SupersededRows | undefined

  /**
   * A change of this key begins, or begins again after a page miss.
   * @param end Timestamp of its commit. Undefined: the old value is not kept.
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

  /** The change has succeeded, so the value that it superseded is now part of the history. */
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

  /** These sealed rows are in a run now, so their buffers can be reused. */
  recycle(rows: SupersededRows): void {
    rows.clear()
    if (rows.buffer.length <= spareBytesMax) this.spare = rows
  }
}
