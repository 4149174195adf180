/**
 * The page store keeps pages in a file, by shadow paging. A page is never overwritten: each write
 * goes to a free extent (a run of sectors), and a page table maps the page's id to it. A checkpoint
 * writes the changed parts of that table, and then switches the superblock to the new table. That
 * one write makes a whole state durable at once.
 *
 *   superblock -> table of checkpoint 4:   page 7 at sector 100
 *                 table in memory:         page 7 at sector 260, since it was written again
 *
 * A crash now finds page 7 at sector 100, and 260 free. Once checkpoint 5 is durable, 100 is free.
 *
 * An epoch is the changes that belong to one checkpoint, and has its number. The owner runs a
 * checkpoint in steps. `beginCheckpoint` closes the epoch. The owner then writes the remaining
 * pages of the closed state ('closing'). New changes ('current'), `allocate` and `free` already
 * belong to the next checkpoint. `finishCheckpoint` writes the changed pieces of the tables and the
 * root, syncs, and writes both superblocks, each with a sync. Before calling it, the owner makes
 * the log durable as far as the state reaches.
 *
 * Invariants
 * - No write overwrites anything that the last durable superblock reaches. So a crash at any write
 *   leaves the last finished checkpoint intact.
 * - An extent is free as soon as no checkpoint and no snapshot's copy reaches it
 *   (`pending-frees.ts`).
 * - Free space is what the tables do not reach: nothing has to be recovered after a crash, and
 *   nothing leaks.
 *
 * Memory: 16 bytes for every page in the file, and as much again for pages that changed since the
 * durable checkpoint.
 */
import { assert } from '../../../base/assert.ts'
import { copyBytes } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { Completion, Done, PageFile, Result } from '../../../platform.ts'
import { type PageId, type PageSource, pageIdMax } from '../buffer-pool/page-source.ts'
import {
  decodeExtentInto,
  type Expected,
  type Extent,
  ExtentEncoder,
  type ExtentKind,
  extentProblem,
  headerBytes,
  kinds,
  sameExtent,
} from './extent-format.ts'
import { ExtentTable, entryBytes } from './extent-table.ts'
import { FreeSpace } from './free-space.ts'
import {
  type CheckpointTables,
  countedIn,
  damage,
  emptySpace,
  encodeRoot,
  entriesPerPiece,
  type LoadedTables,
  loadTables,
  metaBytesMax,
  type Numbered,
  readExtent,
} from './load.ts'
import { createPageCodec, type PageCodec } from './page-codec.ts'
import { PendingFrees } from './pending-frees.ts'
import { ReadAhead } from './read-ahead.ts'
import { checkpointMax, type SuperblockStore } from './superblock.ts'
import type { PageStoreOptions, PageStoreStats } from './types.ts'
import type { FileLayout } from './verify.ts'

export interface OpenedPageStore {
  readonly store: PageStore
  /** Undefined: no checkpoint was ever finished, the store is empty. */
  readonly checkpoint: { readonly number: number; readonly meta: Uint8Array } | undefined
}

/** The checkpoint that is being written. */
interface Closing {
  readonly epoch: number
  readonly table: ExtentTable
  /** Pieces of the page table that differ from those on disk. */
  readonly changed: Set<number>
  readonly transient: ReadonlySet<PageId>
  /** Set when finishing starts. */
  root: Extent | undefined
}

const sectorMax = 0x7fff_ffff
const unsyncedBytesMax = 8 * 1024 * 1024

export class PageStore implements PageSource {
  readonly pageBytes: number
  private readonly pages: PageFile
  private readonly superblock: SuperblockStore
  private readonly codec: PageCodec
  private readonly encoder: ExtentEncoder
  private readonly reader: ReadAhead
  private readonly space: FreeSpace
  /** Page ids that are allocated. */
  private readonly ids = new FreeSpace(1, 1)
  /** The newest state. */
  private table: ExtentTable
  private changed = new Set<number>()
  /**
   * Snapshots' copies of pages. Each shares the extent of the original, `id`, and is in no table.
   */
  private readonly copies = new Map<PageId, Numbered>()
  /** Pages that the last checkpoint left out of the table on disk. */
  private transient: ReadonlySet<PageId> = new Set()
  private readonly directory: ExtentTable
  private directoryPieces: (Extent | undefined)[]
  private durable: CheckpointTables | undefined
  private closing: Closing | undefined
  /** The checkpoint that 'current' changes belong to. */
  private epoch: number
  private readonly frees: PendingFrees
  private pageCount = 0
  private extentsWritten = 0
  private bytesWritten = 0
  /** Bytes written since the last sync started. Some page files buffer unsynced bytes in memory. */
  private unsynced = 0
  /** `trim` leaves the file this long. */
  private reservedEnd = 0

  private constructor(
    pages: PageFile,
    superblock: SuperblockStore,
    pageBytes: number,
    codec: PageCodec,
    compress: boolean,
    loaded: LoadedTables | undefined,
  ) {
    this.pages = pages
    this.superblock = superblock
    this.pageBytes = pageBytes
    this.codec = codec
    this.encoder = new ExtentEncoder(pages, codec, compress)
    this.reader = new ReadAhead(pages, codec.extent)
    const perPiece = entriesPerPiece(pageBytes)
    this.space = loaded?.space ?? emptySpace(pages)
    this.frees = new PendingFrees(this.space)
    this.durable = loaded
    this.table = loaded?.table.fork() ?? new ExtentTable(perPiece)
    this.directory = loaded?.directory.fork() ?? new ExtentTable(perPiece)
    this.directoryPieces = loaded?.directoryPieces.slice() ?? []
    this.epoch = (loaded?.checkpoint ?? 0) + 1
    loaded?.table.forEachRun((first, count) => this.ids.take(first, count))
    this.pageCount = this.ids.taken
  }

  /**
   * The superblock must have been written once (it holds the page size). Errors: CORRUPT, and those
   * of the page file, which then stays open.
   */
  static open(
    file: PageFile,
    superblock: SuperblockStore,
    { compress = true, codec = createPageCodec(undefined) }: PageStoreOptions,
    done: Completion<OpenedPageStore>,
  ): void {
    const block = superblock.current
    assert(block !== undefined, 'a page store needs a superblock')
    codec.cipher = block.keys?.cipher('pages')
    const { pageBytes, root } = block
    const usable = countedIn(file, superblock.sectorBytes, pageBytes)
    if (!usable.ok) return done(usable)
    const pages = usable.value
    if (root === undefined) {
      const store = new PageStore(pages, superblock, pageBytes, codec, compress, undefined)
      return done({ ok: true, value: { store, checkpoint: undefined } })
    }
    loadTables(pages, pageBytes, root, codec, loaded => {
      if (!loaded.ok) return done(loaded)
      const { checkpoint: number, meta } = loaded.value
      const store = new PageStore(pages, superblock, pageBytes, codec, compress, loaded.value)
      done({ ok: true, value: { store, checkpoint: { number, meta: copyBytes(meta) } } })
    })
  }

  get stats(): PageStoreStats {
    const { pages, space, pageCount, extentsWritten, bytesWritten } = this
    return {
      pages: pageCount,
      fileBytes: pages.bytes,
      // The space reserved for superblocks may extend past the end of a new file.
      usedBytes: Math.min(pages.bytes, (space.first + space.taken) * pages.sectorBytes),
      checkpoint: this.durable?.checkpoint ?? 0,
      extentsWritten,
      bytesWritten,
    }
  }

  /** Reads again if the page moved during the read: another page may have reused its old extent. */
  read(page: PageId, into: Uint8Array, done: Done, along = 0): void {
    assert(into.length === this.pageBytes, 'a frame has the size of a page')
    const extent = this.extentOf(page)
    if (extent === undefined) return done(new HarmonyError('CORRUPT', `page ${page} is not in the page table`))
    const decode = (read: Result<Uint8Array>): void => {
      if (!read.ok) return done(read.error)
      if (!sameExtent(this.extentOf(page), extent)) return this.read(page, into, done)
      const problem = decodeExtentInto(read.value, this.expected(page, extent), into, this.codec)
      done(problem === undefined ? undefined : damage(`page ${page}`, extent, this.pages, problem))
    }
    this.reader.read(this.table, page, extent, along, decode)
  }

  /**
   * A page that was freed meanwhile may still be written for the closing checkpoint. No error is
   * reported here: a failed write fails the checkpoint (PAGE5).
   */
  write(page: PageId, bytes: Uint8Array, epoch: 'closing' | 'current', asIs = false): void {
    assert(bytes.length === this.pageBytes, 'a frame has the size of a page')
    if (epoch === 'closing') this.writeClosing(page, bytes)
    else {
      assert(this.ids.isTaken(page), 'only an allocated page is written')
      this.replace(page, this.put(kinds.page, page, this.epoch, bytes, asIs))
    }
  }

  copy(page: PageId, copy: PageId): void {
    const extent = this.table.get(page)
    assert(extent !== undefined && this.extentOf(copy) === undefined, 'a stored page is copied to a new one')
    this.frees.hold(extent, false)
    this.copies.set(copy, { id: page, extent })
  }

  allocate(): PageId {
    const page = this.ids.find(1)
    const { entriesPerPiece: perPiece } = this.directory
    const rootEntriesMax = (this.pages.extentBytesMax - headerBytes - metaBytesMax - 12) / entryBytes
    assert(page <= pageIdMax && page < Math.floor(rootEntriesMax) * perPiece * perPiece, 'no page ids are left')
    this.ids.take(page, 1)
    return page as PageId
  }

  free(page: PageId): void {
    const copy = this.copies.get(page)
    if (copy !== undefined) this.frees.dropHold(copy.extent)
    this.copies.delete(page)
    this.replace(page, undefined)
    this.ids.release(page, 1)
  }

  /** Frees every page. */
  clear(): void {
    const { first, end } = this.ids
    for (let page = first; page < end; page++) if (this.ids.isTaken(page)) this.free(page as PageId)
  }

  /** Whether some state uses this sector, so that it must not be overwritten. */
  taken(sector: number): boolean {
    return this.space.isTaken(sector)
  }

  /** Pages with content in the newest state, in the order of their ids. */
  forEachPage(visit: (page: PageId) => void): void {
    this.table.forEach(page => {
      visit(page as PageId)
    })
  }

  /**
   * Only one checkpoint at a time.
   * @param transient Pages that only this process uses, until it frees them. The table on disk
   *   leaves them out, so that they do not stay allocated if the process is killed.
   */
  beginCheckpoint(transient: ReadonlySet<PageId> = new Set()): void {
    assert(this.closing === undefined, 'one checkpoint at a time')
    assert(this.epoch < checkpointMax, 'no checkpoint numbers are left')
    const { table, changed } = this
    for (const page of transient)
      if (!this.transient.has(page) && table.get(page) !== undefined) changed.add(table.pieceOf(page))
    for (const page of this.transient)
      if (!transient.has(page) && table.get(page) !== undefined) changed.add(table.pieceOf(page))
    this.transient = transient
    this.closing = { epoch: this.epoch, table, changed, transient, root: undefined }
    this.table = this.table.fork()
    this.changed = new Set()
    this.epoch++
  }

  /**
   * Call it after all pages of the closed state have been written. `meta` (at most 1024 bytes) is
   * returned when the store is opened. Completes when the checkpoint is durable. After an error
   * (QUOTA, STORAGE_LOST) the file object is unusable: reopen.
   */
  finishCheckpoint(meta: Uint8Array, done: Done): void {
    const { closing, superblock } = this
    assert(closing !== undefined && closing.root === undefined, 'a checkpoint is begun, then finished once')
    assert(meta.length <= metaBytesMax, 'too much meta data')
    const { epoch, table } = closing
    this.writeTables(closing)
    const root = this.put(kinds.root, 0, epoch, encodeRoot(this.pageBytes, meta, this.directoryPieces))
    closing.root = root
    const next: CheckpointTables = {
      checkpoint: epoch,
      meta: copyBytes(meta),
      root,
      table,
      directory: this.directory.fork(),
      directoryPieces: this.directoryPieces.slice(),
    }
    this.pages.sync(syncError => {
      if (syncError !== undefined) return done(syncError)
      const { sector, sectors, crc } = root
      const written = { checkpoint: epoch, sector, sectors, crc }
      superblock.writeRoot(written, firstError => {
        if (firstError !== undefined) return done(firstError)
        // Write the second superblock before any extent of the old state is freed: then damage to
        // either one loses nothing.
        superblock.writeRoot(written, error => {
          if (error !== undefined) return done(error)
          const old = this.durable
          this.durable = next
          this.closing = undefined
          this.frees.retire(old?.root, epoch)
          this.frees.releaseDead(epoch)
          done(undefined)
        })
      })
    })
  }

  /**
   * Pages of the newest state whose extents end past this sector, the last ones first. For
   * `compact`.
   */
  pagesBeyond(sector: number): PageId[] {
    const found: Numbered[] = []
    this.table.forEach((id, extent) => {
      if (extent.sector + extent.sectors > sector) found.push({ id, extent })
    })
    for (const [id, { extent }] of this.copies) if (extent.sector + extent.sectors > sector) found.push({ id, extent })
    found.sort((a, b) => b.extent.sector - a.extent.sector)
    return found.map(({ id }) => id as PageId)
  }

  /**
   * Makes the next checkpoint rewrite the table pieces that lie past this sector. For `compact`.
   */
  rewriteTablesBeyond(sector: number): void {
    const beyond = (extent: Extent | undefined): boolean =>
      extent !== undefined && extent.sector + extent.sectors > sector
    this.directory.forEach((piece, extent) => {
      // Rewriting a piece rewrites its directory piece too.
      if (beyond(extent) || beyond(this.directoryPieces[this.directory.pieceOf(piece)])) this.changed.add(piece)
    })
  }

  /**
   * Moves a page's stored content to a lower free extent, if there is one, as part of the 'current'
   * epoch. Does nothing during a checkpoint: what the pool still writes for the closing epoch has
   * to become the newest state too. Errors: CORRUPT, and those of the file.
   */
  moveDown(page: PageId, done: Completion<boolean>): void {
    const extent = this.extentOf(page)
    const moves = (): boolean =>
      extent !== undefined &&
      this.closing === undefined &&
      sameExtent(this.extentOf(page), extent) &&
      this.space.find(extent.sectors) < extent.sector
    if (extent === undefined || !moves()) return done({ ok: true, value: false })
    readExtent(this.pages, extent, read => {
      if (!read.ok) return done(read)
      if (!moves()) return done({ ok: true, value: false })
      const problem = extentProblem(read.value, this.expected(page, extent), this.codec)
      if (problem !== undefined) return done({ ok: false, error: damage(`page ${page}`, extent, this.pages, problem) })
      // The extent keeps its epoch. At worst, its space is freed later than it could be.
      const moved = { ...extent, sector: this.place(read.value) }
      const copy = this.copies.get(page)
      if (copy === undefined) this.replace(page, moved)
      else {
        this.frees.dropHold(extent)
        this.frees.hold(moved, true)
        this.copies.set(page, { id: copy.id, extent: moved })
      }
      done({ ok: true, value: true })
    })
  }

  /** Where the file would end without free space in it, in sectors. */
  get packedEnd(): number {
    return this.space.first + this.space.taken
  }

  /** Cuts the free space at the end of the file; returns the number of bytes. */
  trim(): number {
    const { pages, space } = this
    const before = pages.bytes
    const end = Math.max(this.reservedEnd, space.end * pages.sectorBytes)
    if (end >= before) return 0
    pages.truncate(end)
    return before - end
  }

  /** The length at which the file has space for new extents of this total size. */
  lengthFor(bytes: number): number {
    const { space } = this
    const { sectorBytes } = this.pages
    const inHoles = space.usable(this.pageBytes / sectorBytes + 1)
    return (space.end + Math.max(0, Math.ceil(bytes / sectorBytes) - inHoles)) * sectorBytes
  }

  /**
   * Cuts the free space past this length, and keeps that before it from now on. 0 ends that. The
   * caller extends a shorter file (PAGE9).
   */
  reserve(length: number): void {
    this.reservedEnd = length
    this.trim()
  }

  get isReserved(): boolean {
    return this.reservedEnd > 0
  }

  /** The share by which the extent of a full page may exceed that page. */
  get slack(): number {
    return this.pages.sectorBytes / this.pageBytes
  }

  /** For `verify.ts`. */
  get layout(): FileLayout {
    const { pages, pageBytes, codec, space, durable, closing, table, directory, directoryPieces } = this
    const freed = this.frees.extents
    return { pages, pageBytes, codec, space, durable, closing, table, directory, directoryPieces, freed }
  }

  extentOf(page: PageId): Extent | undefined {
    return this.table.get(page) ?? this.copies.get(page)?.extent
  }

  private expected(page: PageId, extent: Extent): Expected {
    return { kind: kinds.page, id: this.copies.get(page)?.id ?? page, extent }
  }

  private writeClosing(page: PageId, bytes: Uint8Array): void {
    const { closing, table } = this
    assert(closing !== undefined && closing.root === undefined, 'nothing is closing')
    const extent = this.put(kinds.page, page, closing.epoch, bytes)
    const old = closing.table.get(page)
    const newest = table.get(page)
    closing.table.set(page, extent, closing.epoch, table)
    closing.changed.add(closing.table.pieceOf(page))
    // The newest state follows, unless the page was written or freed since the epoch was closed.
    const follows = newest?.sector === old?.sector && this.ids.isTaken(page)
    this.setNewest(page, newest, follows ? extent : newest)
    if (!follows) this.frees.retire(extent, this.epoch)
    this.frees.retire(old, closing.epoch)
  }

  private replace(page: PageId, extent: Extent | undefined): void {
    const old = this.table.get(page)
    if (old === undefined && extent === undefined) return
    this.setNewest(page, old, extent)
    this.frees.retire(old, this.epoch)
  }

  private setNewest(page: PageId, old: Extent | undefined, extent: Extent | undefined): void {
    const { table } = this
    this.pageCount += (extent === undefined ? 0 : 1) - (old === undefined ? 0 : 1)
    if (table.get(page)?.sector === extent?.sector) return
    table.set(page, extent, this.epoch)
    this.changed.add(table.pieceOf(page))
  }

  private put(kind: ExtentKind, id: number, epoch: number, content: Uint8Array, asIs = false): Extent {
    const { bytes, crc } = this.encoder.encode(kind, id, epoch, content, asIs)
    return { sector: this.place(bytes), sectors: bytes.length / this.pages.sectorBytes, crc, epoch }
  }

  /** Writes an extent into the lowest hole and returns its sector. */
  private place(bytes: Uint8Array): number {
    const { sectorBytes } = this.pages
    const sectors = bytes.length / sectorBytes
    const sector = this.space.find(sectors)
    assert(sector + sectors <= sectorMax, 'the page file has reached its largest size')
    this.space.take(sector, sectors)
    this.pages.write(sector * sectorBytes, bytes)
    this.extentsWritten++
    this.bytesWritten += bytes.length
    this.unsynced += bytes.length
    if (this.unsynced >= unsyncedBytesMax) {
      this.unsynced = 0
      // A failure is final (PAGE5): the next checkpoint reports it.
      this.pages.sync(() => {})
    }
    return sector
  }

  private writeTables({ epoch, table, changed, transient }: Closing): void {
    const { directory } = this
    const changedDirectories = new Set<number>()
    for (const piece of changed) {
      const content = table.encodePiece(piece, transient)
      const extent = content === undefined ? undefined : this.put(kinds.piece, piece, epoch, content)
      this.frees.retire(directory.get(piece), epoch)
      directory.set(piece, extent, epoch)
      changedDirectories.add(directory.pieceOf(piece))
    }
    for (const number of changedDirectories) {
      const content = directory.encodePiece(number)
      this.frees.retire(this.directoryPieces[number], epoch)
      while (this.directoryPieces.length < number) this.directoryPieces.push(undefined)
      this.directoryPieces[number] =
        content === undefined ? undefined : this.put(kinds.directory, number, epoch, content)
    }
    while (this.directoryPieces.length > 0 && this.directoryPieces.at(-1) === undefined) this.directoryPieces.pop()
  }
}
