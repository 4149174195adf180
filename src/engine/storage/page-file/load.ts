/**
 * Loads the page table of the newest checkpoint when the page store is opened. The superblock names
 * the root, the root the pieces of the directory, those the pieces of the page table, and those the
 * pages. Everything that they reach is marked as taken; the rest is free, whatever a crash left
 * there. An extent that lies outside the file, or overlaps another one, is damage.
 *
 * Format of the root's content (u32 little-endian): page size, length of the metadata, the
 * metadata, number of directory pieces, an entry of 16 bytes for each
 * (`storage/page-file/extent-table.ts`; zeros for a missing one). A directory piece holds the
 * entries of page table pieces.
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { copyBytes } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { damagedStorage } from '../../../base/storage-errors.ts'
import type { Completion, Done, PageFile, Result } from '../../../platform.ts'
import { decodeExtent, type Expected, type Extent, headerBytes, kinds } from './extent-format.ts'
import { ExtentTable, entryBytes, type SoundExtent } from './extent-table.ts'
import { FreeSpace } from './free-space.ts'
import type { PageCodec } from './page-codec.ts'
import { type PageRoot, superblocksBytes } from './superblock.ts'

export const metaBytesMax = 1024
const readsInFlight = 8

/** The parts of one checkpoint. */
export interface CheckpointTables {
  readonly checkpoint: number
  readonly meta: Uint8Array
  readonly root: Extent
  /** Extents of pages, by page id. */
  readonly table: ExtentTable
  /** Extents of pieces of `table`, by their number. */
  readonly directory: ExtentTable
  /** Extents of pieces of `directory`, by their number. */
  readonly directoryPieces: readonly (Extent | undefined)[]
}

export interface LoadedTables extends CheckpointTables {
  readonly space: FreeSpace
}

export const entriesPerPiece = (pageBytes: number): number => pageBytes / entryBytes

/**
 * The same file, counted in the store's sectors, which may be larger than the file's own. Fails if
 * a store with these sizes cannot be used on this kind of storage.
 */
export function countedIn(file: PageFile, sectorBytes: number, pageBytes: number): Result<PageFile> {
  const pages = inSectorsOf(file, sectorBytes)
  const refused = (what: string): Result<PageFile> => {
    const message = `${what} cannot be used here: open this store on the kind of storage that made it`
    return { ok: false, error: new HarmonyError('CORRUPT', message) }
  }
  const isMultiple = sectorBytes % file.sectorBytes === 0 && pages.extentBytesMax % sectorBytes === 0
  if (!isMultiple) return refused(`sectors of ${sectorBytes} bytes`)
  const isPowerOfTwo = (pageBytes & (pageBytes - 1)) === 0
  if (!isPowerOfTwo || pageBytes < 512 || pageBytes > 65_536 || pageBytes + headerBytes > pages.extentBytesMax)
    return refused(`the page size of ${pageBytes} bytes`)
  return { ok: true, value: pages }
}

function inSectorsOf(file: PageFile, sectorBytes: number): PageFile {
  if (sectorBytes === file.sectorBytes) return file
  return {
    sectorBytes,
    extentBytesMax: file.extentBytesMax,
    pageBytesPreferred: file.pageBytesPreferred,
    copies: file.copies === true,
    get bytes() {
      return Math.ceil(file.bytes / sectorBytes) * sectorBytes
    },
    write: (offset, bytes) => file.write(offset, bytes),
    read: (offset, length, done, into) => file.read(offset, length, done, into),
    sync: done => file.sync(done),
    truncate: bytes => file.truncate(bytes),
    rewrite: (offset, length) => file.rewrite(offset, length),
    close: done => file.close(done),
  }
}

export function emptySpace(pages: PageFile): FreeSpace {
  return new FreeSpace(superblocksBytes(pages) / pages.sectorBytes, pages.extentBytesMax / pages.sectorBytes)
}

export const damage = (what: string, extent: Extent, pages: PageFile, problem: string): HarmonyError =>
  damagedStorage(`${what} at byte ${extent.sector * pages.sectorBytes} is damaged: ${problem}`)

/** @param reused See `PageFile.read`. Not used for extents that are larger. */
export function readExtent(
  pages: PageFile,
  { sector, sectors }: Extent,
  done: Completion<Uint8Array>,
  reused?: Uint8Array,
): void {
  const length = sectors * pages.sectorBytes
  const into = reused !== undefined && length <= reused.length ? reused : undefined
  pages.read(sector * pages.sectorBytes, length, done, into)
}

/** `what` names the extent in messages. */
function readContent(
  pages: PageFile,
  what: string,
  expected: Expected,
  bytesMax: number,
  codec: PageCodec,
  done: Completion<Uint8Array>,
): void {
  readExtent(pages, expected.extent, read => {
    if (!read.ok) return done(read)
    const content = decodeExtent(read.value, expected, bytesMax, codec)
    if (typeof content !== 'string') return done({ ok: true, value: content })
    done({ ok: false, error: damage(what, expected.extent, pages, content) })
  })
}

/**
 * Runs a step for each number below `count`, several at a time, and stops at the first error. Steps
 * may complete before they return.
 */
export function forEachBelow(count: number, step: (i: number, next: Done) => void, done: Done): void {
  let started = 0
  let finished = 0
  let failure: HarmonyError | undefined
  let running = false
  let ended = false
  const pump = (): void => {
    if (running || ended) return
    running = true
    while (failure === undefined && started < count && started - finished < readsInFlight) {
      step(started++, error => {
        finished++
        failure ??= error
        pump()
      })
    }
    running = false
    if (finished < (failure === undefined ? count : started)) return
    ended = true
    done(failure)
  }
  pump()
}

/** Errors: CORRUPT, and those of the page file. */
export function loadTables(
  pages: PageFile,
  pageBytes: number,
  { checkpoint, sector, sectors, crc }: PageRoot,
  codec: PageCodec,
  done: Completion<LoadedTables>,
): void {
  const space = emptySpace(pages)
  const end = pages.bytes / pages.sectorBytes
  const longest = pages.extentBytesMax / pages.sectorBytes
  const takes: SoundExtent = (at, count, epoch) =>
    count > 0 && count <= longest && at + count <= end && epoch > 0 && epoch <= checkpoint && space.take(at, count)
  const sound = (extent: Extent): boolean => takes(extent.sector, extent.sectors, extent.epoch)
  const root: Extent = { sector, sectors, crc, epoch: checkpoint }
  const what = 'the root of the page table'
  const fail = (error: HarmonyError): void => done({ ok: false, error })
  if (!sound(root)) return fail(damage(what, root, pages, 'the file does not reach so far'))
  const bytesMax = pages.extentBytesMax - headerBytes
  readContent(pages, what, { kind: kinds.root, id: 0, extent: root }, bytesMax, codec, read => {
    if (!read.ok) return done(read)
    const decoded = decodeRoot(read.value, pageBytes)
    if (decoded === undefined) return fail(damage(what, root, pages, 'its content makes no sense'))
    const { meta, directoryPieces } = decoded
    const table = new ExtentTable(entriesPerPiece(pageBytes))
    const directory = new ExtentTable(entriesPerPiece(pageBytes))
    for (const extent of directoryPieces) {
      if (extent !== undefined && !sound(extent)) return fail(damage(what, root, pages, 'an entry cannot be'))
    }
    const load = (into: ExtentTable, kind: 2 | 3, from: readonly Numbered[], next: Done): void =>
      forEachBelow(from.length, (i, one) => loadPiece(into, kind, from[i] as Numbered, one), next)
    const loadPiece = (into: ExtentTable, kind: 2 | 3, { id, extent }: Numbered, next: Done): void => {
      const name = `piece ${id} of the ${kind === kinds.piece ? 'page table' : "page table's directory"}`
      readContent(pages, name, { kind, id, extent }, pageBytes, codec, piece => {
        if (!piece.ok) return next(piece.error)
        if (into.decodePiece(id, piece.value, takes)) return next(undefined)
        next(damage(name, extent, pages, 'an entry lies outside of the file, or over another one'))
      })
    }
    load(directory, kinds.directory, numbered(directoryPieces), directoryError => {
      if (directoryError !== undefined) return fail(directoryError)
      const pieces: Numbered[] = []
      directory.forEach((id, extent) => {
        pieces.push({ id, extent })
      })
      load(table, kinds.piece, pieces, error => {
        if (error !== undefined) return fail(error)
        done({ ok: true, value: { checkpoint, meta, root, table, directory, directoryPieces, space } })
      })
    })
  })
}

export interface Numbered {
  readonly id: number
  readonly extent: Extent
}

export function numbered(extents: readonly (Extent | undefined)[]): Numbered[] {
  return extents.flatMap((extent, id) => (extent === undefined ? [] : [{ id, extent }]))
}

/** Never throws. */
export function decodeRoot(
  bytes: Uint8Array,
  pageBytes: number,
): { readonly meta: Uint8Array; readonly directoryPieces: readonly (Extent | undefined)[] } | undefined {
  const reader = new ByteReader(bytes)
  if (reader.u32() !== pageBytes) return undefined
  const metaBytes = reader.u32()
  if (metaBytes > metaBytesMax) return undefined
  const meta = copyBytes(reader.raw(metaBytes))
  const count = reader.u32()
  if (count * entryBytes !== reader.remaining) return undefined
  const directoryPieces: (Extent | undefined)[] = []
  for (let i = 0; i < count; i++) {
    const extent = { sector: reader.u32(), sectors: reader.u32(), crc: reader.u32(), epoch: reader.u32() }
    directoryPieces.push(extent.sector === 0 ? undefined : extent)
  }
  return reader.failed ? undefined : { meta, directoryPieces }
}

export function encodeRoot(
  pageBytes: number,
  meta: Uint8Array,
  directoryPieces: readonly (Extent | undefined)[],
): Uint8Array {
  const writer = new ByteWriter(64 + meta.length + directoryPieces.length * entryBytes)
  writer.u32(pageBytes).u32(meta.length).raw(meta).u32(directoryPieces.length)
  for (const extent of directoryPieces) {
    writer.u32(extent?.sector ?? 0).u32(extent?.sectors ?? 0)
    writer.u32(extent?.crc ?? 0).u32(extent?.epoch ?? 0)
  }
  return writer.finish()
}
