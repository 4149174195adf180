/**
 * The row that finds and scans of the B+ tree return (`Row` in `engine.ts`). To save an allocation
 * for each row, it is one reused object, whose value is a view of the page itself. So it is valid
 * only until the next row is read.
 */
import type { ChooseRest, LongValue, Row } from '../engine.ts'
import type { Pages } from './page.ts'

/** Reads whole keys and values that are stored in chains. */
export interface LongEntries {
  keyAt(base: number, slot: number): Uint8Array
  /** @param reused Where the value may be put if it fits; then it is valid as long as the row. */
  valueAt(base: number, slot: number, reused?: Uint8Array): Uint8Array
  /** As `LongValue.read`. Only for rows that leave long values where they are. */
  partAt?(base: number, slot: number, choose: ChooseRest, reused: Uint8Array): Uint8Array
}

/** Longer values get arrays of their own, so that a row does not keep much memory. */
const reusedBytesMax = 65_536

export class TreeRow implements Row, LongValue {
  key: Uint8Array
  keyBytes = 0
  value: Uint8Array
  valueFrom = 0
  valueTo = 0
  /** This row itself, if the scan has not read its long value: the visitor may call `read`. */
  long: this | undefined = undefined
  leavesLong = false
  private readonly pages: Pages
  private readonly entries: LongEntries
  private readonly scratch: Uint8Array
  /** For long values, made for the first one. */
  private reused: Uint8Array | undefined
  private base = 0
  private prefix = 0
  private slot = 0

  constructor(pages: Pages, entries: LongEntries) {
    this.pages = pages
    this.entries = entries
    this.scratch = new Uint8Array(pages.keyInlineMax)
    this.key = this.scratch
    this.value = pages.bytes
  }

  /** Prepares for rows of this leaf: copies the shared prefix of its keys once. */
  enter(base: number): void {
    const { pages, scratch } = this
    this.base = base
    this.prefix = pages.prefixBytes(base)
    const from = base + pages.pageBytes - this.prefix
    for (let i = 0; i < this.prefix; i++) scratch[i] = pages.bytes[from + i]!
  }

  /** @throws PageMiss */
  at(slot: number): this {
    const { pages, base, scratch } = this
    const cell = pages.cell(base, slot)
    this.long = undefined
    if (pages.isLong(cell)) {
      this.key = this.entries.keyAt(base, slot)
      this.keyBytes = this.key.length
      if (!this.leavesLong) return this.valueOf(slot, cell, true)
      this.slot = slot
      this.long = this
      return this
    }
    const { bytes } = pages
    const end = pages.inlineValue(cell)
    let to = this.prefix
    // The suffix ends where the value starts.
    for (let from = cell + 4; from < end; from++) scratch[to++] = bytes[from]!
    this.key = scratch
    this.keyBytes = to
    return this.valueOf(slot, cell, false)
  }

  /** The row in a slot whose key the caller already has. @throws PageMiss */
  found(base: number, slot: number, key: Uint8Array): this {
    const cell = this.pages.cell(base, slot)
    this.base = base
    this.key = key
    this.keyBytes = key.length
    return this.valueOf(slot, cell, this.pages.isLong(cell))
  }

  /** This row; or a copy if the value is large, so that the reused row does not keep it alive. */
  handOver(): Row {
    if (this.valueTo - this.valueFrom <= reusedBytesMax) return this
    const { key, keyBytes, value, valueFrom, valueTo } = this
    this.release()
    return { key, keyBytes, value, valueFrom, valueTo }
  }

  release(): void {
    this.value = this.scratch
  }

  /** The length of the long value. */
  get valueBytes(): number {
    return this.pages.valueBytes(this.pages.cell(this.base, this.slot))
  }

  read(choose: ChooseRest): Uint8Array {
    this.reused ??= new Uint8Array(reusedBytesMax)
    return this.entries.partAt!(this.base, this.slot, choose, this.reused)
  }

  private valueOf(slot: number, cell: number, isLong: boolean): this {
    if (isLong) {
      this.reused ??= new Uint8Array(reusedBytesMax)
      this.value = this.entries.valueAt(this.base, slot, this.reused)
      this.valueFrom = 0
      this.valueTo = this.value.length
    } else {
      this.value = this.pages.bytes
      this.valueFrom = this.pages.inlineValue(cell)
      this.valueTo = this.valueFrom + this.pages.valueBytes(cell)
    }
    return this
  }
}
