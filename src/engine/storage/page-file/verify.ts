/**
 * Checks the whole page file. It reads each extent that a checkpoint reaches, compares its
 * checksum, id and epoch, and decompresses its content. The extents must not overlap, and every
 * taken sector must belong to one.
 */
import type { HarmonyError } from '../../../base/errors.ts'
import type { Completion, PageFile } from '../../../platform.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import { decodeExtent, type Extent, type ExtentKind, headerBytes, kinds } from './extent-format.ts'
import type { ExtentTable } from './extent-table.ts'
import { FreeSpace } from './free-space.ts'
import { type CheckpointTables, forEachBelow, numbered, readExtent } from './load.ts'
import type { PageCodec } from './page-codec.ts'

export interface Finding {
  readonly kind: 'damage' | 'overlap' | 'leak'
  /** Names the extent: 'page 7', 'piece 3 of the page table'… */
  readonly what: string
  /** Set if the extent is a page. */
  readonly page: PageId | undefined
  /** In the page file, in bytes. */
  readonly offset: number
  readonly length: number
  readonly problem: string
}

export interface VerifySummary {
  readonly pages: number
  readonly extents: number
  /** On disk. */
  readonly bytes: number
}

/** What a `PageStore` knows of its file. */
export interface FileLayout extends Omit<Parts, 'root'> {
  readonly pages: PageFile
  readonly pageBytes: number
  readonly codec: PageCodec
  readonly space: FreeSpace
  readonly durable: CheckpointTables | undefined
  /** The checkpoint that is being written. */
  readonly closing: Pick<Parts, 'table' | 'root'> | undefined
  /** Old versions, whose sectors are still taken. */
  readonly freed: readonly Extent[]
}

/**
 * Reads everything that the durable checkpoint reaches and reports what is damaged, extents that
 * overlap, and sectors that are taken without a use. No checkpoint may finish meanwhile.
 * Errors: those of the page file; damage is not one.
 */
export function verifyFile(
  layout: FileLayout,
  visit: (finding: Finding) => void,
  done: Completion<VerifySummary>,
): void {
  const { durable, closing, pages, table, directory, directoryPieces } = layout
  const states: (readonly Owned[])[] = [...(durable === undefined ? [] : [allExtents(durable)]), allExtents({ table })]
  if (closing !== undefined) states.push(allExtents({ table: closing.table, root: closing.root }))
  states.push(allExtents({ directory, directoryPieces }))
  states.push(layout.freed.map(extent => ({ what: 'an old version', page: undefined, extent })))
  checkSpace(states, layout.space, pages, visit)
  if (durable === undefined) return done({ ok: true, value: { pages: 0, extents: 0, bytes: 0 } })
  verifyContents(durable, pages, layout.pageBytes, layout.codec, visit, done)
}

interface Owned {
  readonly what: string
  readonly page: PageId | undefined
  readonly extent: Extent
}

interface Read extends Owned {
  readonly kind: ExtentKind
  readonly id: number
}

/** All extents of a state, or of the given parts of one. */
function allExtents(state: Partial<CheckpointTables> | { root: Extent | undefined }): Read[] {
  const { root, directoryPieces, directory, table }: Partial<Parts> = state
  const found: Read[] = []
  if (root !== undefined) found.push({ what: 'the root', page: undefined, extent: root, kind: kinds.root, id: 0 })
  for (const { id, extent } of numbered(directoryPieces ?? [])) {
    const what = `piece ${id} of the page table's directory`
    found.push({ what, page: undefined, extent, kind: kinds.directory, id })
  }
  directory?.forEach((id, extent) => {
    found.push({ what: `piece ${id} of the page table`, page: undefined, extent, kind: kinds.piece, id })
  })
  table?.forEach((id, extent) => {
    found.push({ what: `page ${id}`, page: id as PageId, extent, kind: kinds.page, id })
  })
  return found
}

interface Parts {
  readonly root: Extent | undefined
  readonly directoryPieces: readonly (Extent | undefined)[]
  readonly directory: ExtentTable
  readonly table: ExtentTable
}

/**
 * States may share extents, but different extents must not share a sector, and `space` must have
 * taken exactly their sectors.
 */
function checkSpace(
  states: readonly (readonly Owned[])[],
  space: FreeSpace,
  pages: PageFile,
  visit: (finding: Finding) => void,
): void {
  const { sectorBytes } = pages
  const reached = new FreeSpace(space.first, pages.extentBytesMax / sectorBytes)
  const lengths = new Map<number, number>()
  const report = (kind: Finding['kind'], { what, page, extent }: Owned, problem: string): void => {
    const { sector, sectors } = extent
    visit({ kind, what, page, offset: sector * sectorBytes, length: sectors * sectorBytes, problem })
  }
  for (const state of states) {
    for (const owned of state) {
      const { sector, sectors } = owned.extent
      if (lengths.get(sector) === sectors) continue
      lengths.set(sector, sectors)
      if (!reached.take(sector, sectors)) report('overlap', owned, 'it overlaps another extent')
    }
  }
  const end = Math.max(space.end, reached.end)
  for (let sector = space.first; sector < end; sector++) {
    if (space.isTaken(sector) === reached.isTaken(sector)) continue
    const from = sector
    const leak = space.isTaken(from)
    while (sector + 1 < end && space.isTaken(sector + 1) === leak && reached.isTaken(sector + 1) !== leak) sector++
    const extent = { sector: from, sectors: sector + 1 - from, crc: 0, epoch: 0 }
    const owned = { what: 'space', page: undefined, extent }
    if (leak) report('leak', owned, 'it is marked as taken but unused')
    else report('overlap', owned, 'it is marked as free but in use')
  }
}

/** The caller must keep the checkpoint's extents from being reused until this completes. */
function verifyContents(
  tables: CheckpointTables,
  pages: PageFile,
  pageBytes: number,
  codec: PageCodec,
  visit: (finding: Finding) => void,
  done: Completion<VerifySummary>,
): void {
  const all = allExtents(tables)
  const { sectorBytes } = pages
  let pageCount = 0
  let bytes = 0
  const check = (i: number, next: (error: HarmonyError | undefined) => void): void => {
    const { what, page, extent, kind, id } = all[i] as Read
    const length = extent.sectors * sectorBytes
    bytes += length
    if (page !== undefined) pageCount++
    readExtent(pages, extent, read => {
      // A range that the file cannot return (CORRUPT) is damage to this extent; any other error
      // ends the use of the file object.
      if (!read.ok && read.error.code !== 'CORRUPT') return next(read.error)
      const problem = read.ok ? contentProblem(read.value) : read.error.message
      if (problem !== undefined) {
        visit({ kind: 'damage', what, page, offset: extent.sector * sectorBytes, length, problem })
      }
      next(undefined)
    })
    function contentProblem(stored: Uint8Array): string | undefined {
      const lengthMax = kind === kinds.root ? pages.extentBytesMax - headerBytes : pageBytes
      const content = decodeExtent(stored, { kind, id, extent }, lengthMax, codec)
      if (typeof content === 'string') return content
      return kind === kinds.root || content.length === pageBytes ? undefined : `it holds ${content.length} bytes`
    }
  }
  forEachBelow(all.length, check, error => {
    if (error !== undefined) done({ ok: false, error })
    else done({ ok: true, value: { pages: pageCount, extents: all.length, bytes } })
  })
}
