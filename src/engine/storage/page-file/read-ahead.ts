/**
 * Reads pages from the file, and reads ahead for values that span many pages. A page has no fixed
 * place in the file: the page table maps its id to an *extent*, the run of sectors that stores it
 * (`page-store.ts`). The pages of one value have consecutive ids and are written one after the
 * other, so their extents mostly adjoin. One call to the file then reads them all, and they are
 * buffered here until the pool asks for them.
 *
 * The buffer holds the bytes as they are stored, and they are verified like any other read. They
 * are used only while the page table has the same extent for the page, so writes need not
 * invalidate the buffer.
 */
import type { Completion, PageFile } from '../../../platform.ts'
import { aheadBytesMax } from '../buffer-pool/page-source.ts'
import { type Extent, sameExtent } from './extent-format.ts'
import type { ExtentTable } from './extent-table.ts'
import { readExtent } from './load.ts'

/** The adjoining extents of the pages from `first` on, and their bytes. */
interface Span {
  readonly first: number
  readonly extents: readonly Extent[]
  readonly bytes: Uint8Array
}

export class ReadAhead {
  private readonly file: PageFile
  private readonly into: Uint8Array
  private readonly sectorsMax: number
  private span: Span | undefined
  /** As long as the longest span so far. */
  private memory = new Uint8Array(0)

  /** @param into Memory for one extent, of at least `aheadBytesMax`. */
  constructor(file: PageFile, into: Uint8Array) {
    this.file = file
    this.into = into
    this.sectorsMax = Math.min(aheadBytesMax, file.extentBytesMax) / file.sectorBytes
  }

  /**
   * The bytes are valid until `done` returns.
   * @param along How many of the following pages to read ahead; if negative, of the preceding ones.
   */
  read(table: ExtentTable, page: number, extent: Extent, along: number, done: Completion<Uint8Array>): void {
    const { file, span, into } = this
    if (span !== undefined && page >= span.first && sameExtent(span.extents[page - span.first], extent))
      return done({ ok: true, value: this.cut(span, extent) })
    const extents = along === 0 ? undefined : this.adjoining(table, page, extent, along)
    if (extents === undefined || extents.length === 1) return readExtent(file, extent, done, into)
    const { sector } = extents[0]!
    const last = extents.at(-1)!
    const length = (last.sector + last.sectors - sector) * file.sectorBytes
    if (length > this.memory.length) this.memory = new Uint8Array(length)
    this.span = undefined
    file.read(
      sector * file.sectorBytes,
      length,
      read => {
        // A sector that cannot be read may belong to another page.
        if (!read.ok) return readExtent(file, extent, done, into)
        this.span = { first: along > 0 ? page : page + 1 - extents.length, extents, bytes: read.value }
        done({ ok: true, value: this.cut(this.span, extent) })
      },
      this.memory,
    )
  }

  /** In the order of the file, with `extent` at one end. */
  private adjoining(table: ExtentTable, page: number, extent: Extent, along: number): Extent[] {
    const extents = [extent]
    let { sectors } = extent
    for (let i = 1; i <= Math.abs(along); i++) {
      const near = extents[i - 1]!
      const next = table.get(along > 0 ? page + i : page - i)
      if (next === undefined || sectors + next.sectors > this.sectorsMax) break
      if (along > 0 ? near.sector + near.sectors !== next.sector : next.sector + next.sectors !== near.sector) break
      sectors += next.sectors
      extents.push(next)
    }
    return along > 0 ? extents : extents.reverse()
  }

  private cut({ extents, bytes }: Span, { sector, sectors }: Extent): Uint8Array {
    const { sectorBytes } = this.file
    const from = (sector - extents[0]!.sector) * sectorBytes
    this.into.set(bytes.subarray(from, from + sectors * sectorBytes))
    return this.into.subarray(0, sectors * sectorBytes)
  }
}
