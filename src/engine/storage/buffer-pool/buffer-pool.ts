/**
 * The buffer pool: a cache of the file's pages, in a bounded amount of memory.
 *
 * The tree can be larger than memory, but works only on pages that are in it. So the pool has
 * frames of one page each, and a table from page ids to frames. A page that is missing is loaded
 * into a free frame. If there is none, another page is evicted. A page in use is pinned, and cannot
 * be evicted. A changed page is dirty, and is written back before its frame is reused.
 *
 * The victim should be a page that has not been used lately. The clock algorithm (`replacement.ts`)
 * finds one cheaply: each access sets the frame's `used` bit, and a hand goes round, clears the
 * bits that are set, and stops at an unpinned frame whose bit is clear. Page 8 is needed here:
 *
 *   frame   page   used   pinned   dirty   the hand, starting at frame 0,
 *   0       5      1      no       no      clears `used`: page 5 gets a second chance
 *   1       2      0      yes      no      skips the pinned page
 *   2       9      0      no       yes     stops: page 9 is written back, and 8 takes its frame
 *
 * To get a page, call `frameOf`. A missing page is read at once if the file answers at once.
 * Otherwise `frameOf` throws the pool's `miss`, and `page-waits.ts` calls `load(miss.page)` and
 * runs the operation again from its start. So the tree needs no asynchronous code.
 *
 * The pool makes no object per frame: frames (the `arena`), their headers and the table are typed
 * arrays (`pool-memory.ts`). If other threads read the pages, all of them lie in one
 * SharedArrayBuffer of the full size. Otherwise the pool starts small, and moves to larger memory
 * when it is full. Frames keep their numbers, but any call that allocates a frame may replace
 * `arena`. An earlier arena still has the pages as they were; it must not be written to.
 *
 * Invariants
 * - A page is in at most one frame. A pinned frame is never given to another page.
 * - A dirty frame holds the only copy of its content: it is written to the source before the frame
 *   is reused.
 * - There are never more than `frames` frames: that is the hard limit of memory.
 * - A checkpoint saves the state at one moment, while updates continue. `beginCheckpoint` marks the
 *   dirty frames as `closing`: they belong to the epoch (the changes between two checkpoints) that
 *   it closes. A marked frame is written for that epoch before its content changes or the frame is
 *   reused, or by `writeSome`. So no frame has to be copied.
 */
import { assert } from '../../../base/assert.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { Done } from '../../../platform.ts'
import { Admission } from './admission.ts'
import type { BudgetedCache, CacheBudget } from './cache-budget.ts'
import type { PageId, PageSource } from './page-source.ts'
import { PageTable } from './page-table.ts'
import {
  flagsWord,
  type PoolMemory,
  pageWord,
  pinsWord,
  poolMemory,
  type SharedPool,
  tableSequenceWord,
  versionWord,
  headerWords as words,
} from './pool-memory.ts'
import { ReaderSignals } from './reader-signals.ts'
import { Replacement } from './replacement.ts'

export interface BufferPoolOptions {
  readonly source: PageSource
  /** The limit, at least `framesMin`. It falls if the platform does not provide the memory. */
  readonly frames: number
  /** Memory that other threads can map; the caller knows whether the platform allows it. */
  readonly shared?: boolean
  /** A limit that several pools share. Ignored for shared memory, which cannot move. */
  readonly budget?: CacheBudget | undefined
}

export interface PoolStatus {
  readonly frames: number
  readonly resident: number
  readonly dirty: number
  readonly hits: number
  readonly misses: number
  readonly evictions: number
  readonly writeBacks: number
}

/** Thrown out of an operation that needs a missing page. One object for each pool, made once. */
class PageMiss {
  page = 0 as PageId
}

/** Enough for a deep tree with a split on every level and a neighbour each. */
export const framesMin = 16

/**
 * An operation that misses a page starts its load at once only while pending loads take less than
 * 1/8 of the frames. Otherwise a burst of misses would leave no frame for other operations.
 */
const loadsShare = 8

const framesAtFirst = 8
/**
 * A pool without a budget goes from this size to its limit in one step. The system provides memory
 * only for the frames that are used, and copying a large pool would take long and double its
 * memory.
 */
const doubledBytesMax = 4 * 1024 * 1024

/** The flags in a frame's header. */
const dirty = 1
const closing = 2

export class BufferPool implements BudgetedCache {
  readonly miss = new PageMiss()
  readonly pageBytes: number
  /** The most frames that the pool may have. */
  frames: number
  /** The frames that it has now. */
  capacity: number
  /** These frames, one after another. */
  arena: Uint8Array
  /** The pool as other threads map it; undefined if its memory is not shared. */
  readonly shared: SharedPool | undefined
  /** Undefined if the memory is not shared. */
  readonly signals: ReaderSignals | undefined
  private header: Int32Array
  private readonly control: Int32Array
  private readonly table: PageTable
  private readonly source: PageSource
  private readonly replacement: Replacement
  private readonly admission = new Admission()
  /** The page that was last read from the source. */
  private lastLoaded = 0 as PageId
  private budget: CacheBudget | undefined
  /** After a refusal, the budget is asked again when there have been this many evictions. */
  private asksAt = 0
  /** Frames that are empty again. */
  private free: number[] = []
  /** The frames from here on were never used. */
  private unusedFrom = 0
  private readonly loading = new Map<PageId, Done[]>()
  /**
   * Set during a `peek`: a read that is repeated as a normal one if it fails. It loads missing
   * pages only where the file answers at once, and leaves it to the normal read to report damage.
   */
  peeking = false
  /** While this is set, a `peek` loads no page at all. */
  isMemoryOnly = false
  /**
   * True once an operation had to wait for a page, so the file is known to be asynchronous. Only
   * then does it pay to prefetch pages.
   */
  waits = false
  /** Eviction then prefers clean pages, because a refused write-back makes all later reads fail. */
  isDiskFull = false
  /** Called before a page's frame is reused: its last moment in memory. */
  onEvict: ((page: PageId, frame: number) => void) | undefined
  /** Called when `arena` has been replaced. */
  onMoved: (() => void) | undefined
  /** Frames of the closing epoch that are not written yet. */
  private readonly unwritten = new Set<number>()
  private dirtyCount = 0
  private readonly counts = { hits: 0, misses: 0, evictions: 0, writeBacks: 0 }

  constructor({ source, frames: wanted, shared = false, budget }: BufferPoolOptions) {
    assert(wanted >= framesMin, `a pool has at least ${framesMin} frames, not ${wanted}`)
    this.source = source
    this.pageBytes = source.pageBytes
    const made = poolMemory(shared ? wanted : framesAtFirst, source.pageBytes, shared ? 'shared' : 'own')
    const { frames, arena, header, used, control, slots, memory, tableOffset } = made
    this.frames = shared ? frames : wanted
    this.capacity = frames
    this.arena = arena
    this.header = header
    this.control = control
    this.shared = shared ? { memory: memory as SharedArrayBuffer, frames, pageBytes: source.pageBytes } : undefined
    this.signals = shared ? new ReaderSignals(control, slots) : undefined
    this.table = new PageTable(this.frames, this.shared?.memory, tableOffset)
    this.replacement = new Replacement(used)
    this.budget = shared ? undefined : budget
    this.budget?.makeRoom(this, arena.length)
    this.budget?.record(this, arena.length)
  }

  /**
   * The bytes of a frame: valid until the next call that takes a frame. Made
   * anew, because a view kept for each frame would be work for every garbage collection.
   */
  bytes(frame: number): Uint8Array {
    const { pageBytes } = this
    return this.arena.subarray(frame * pageBytes, (frame + 1) * pageBytes)
  }

  /** The page's frame, or -1 if it is not in memory. Not counted as an access. */
  find(page: PageId): number {
    return this.table.find(page)
  }

  /**
   * @param along How many neighbouring pages to read ahead, as in `PageSource.read`.
   * @throws PageMiss (this pool's `miss`) if the operation has to wait for the page.
   * @throws HarmonyError of the source if reading it failed at once.
   */
  frameOf(page: PageId, along = 0): number {
    const frame = this.table.find(page)
    if (frame < 0) return this.loadNow(page, along)
    this.counts.hits++
    this.replacement.touched(frame)
    return frame
  }

  /** Kept out of `frameOf`, because a function with a closure allocates in every call. */
  private loadNow(page: PageId, along: number): number {
    if (this.peeking && (this.isMemoryOnly || this.waits)) throw this.miss
    if (this.waits && this.loading.size >= this.frames / loadsShare) return this.missed(page)
    let failure: HarmonyError | undefined
    const done: Done = error => {
      failure = error
    }
    this.load(page, done, along)
    if (failure !== undefined) throw this.peeking ? this.miss : failure
    const loaded = this.table.find(page)
    if (loaded >= 0) return loaded
    this.waits = true
    return this.missed(page)
  }

  private missed(page: PageId): never {
    this.miss.page = page
    throw this.miss
  }

  /** Loads a page. Completes at once if it is in memory, or if the file answers at once. */
  load(page: PageId, done: Done, along = 0): void {
    if (this.table.find(page) >= 0) return done(undefined)
    const waiting = this.loading.get(page)
    if (waiting !== undefined) {
      waiting.push(done)
      return
    }
    this.counts.misses++
    this.lastLoaded = page
    const frame = this.take()
    if (frame === -1) return done(exhausted(this.frames))
    // Pinned, so that the frame is not reused meanwhile.
    this.header[frame * words + pinsWord] = 1
    const dones = [done]
    let isWaiting = false
    let isOver = false
    const { arena } = this
    const into = this.bytes(frame)
    const loaded: Done = error => {
      isOver = true
      if (arena !== this.arena) this.bytes(frame).set(into)
      this.header[frame * words + pinsWord] = 0
      if (!isWaiting || this.loading.get(page) === dones) {
        if (isWaiting) this.loading.delete(page)
        if (error === undefined) this.assign(frame, page)
        else this.free.push(frame)
        for (const waiter of dones) waiter(error)
      } else {
        // The page was discarded meanwhile: the waiting operations look it up again.
        this.free.push(frame)
        for (const waiter of dones) waiter(undefined)
      }
    }
    this.source.read(page, into, loaded, along)
    if (isOver) return
    isWaiting = true
    this.loading.set(page, dones)
  }

  /**
   * Starts to load a page that will soon be needed, if loads take time here. An error shows when
   * the page is used.
   */
  prefetch(page: PageId): void {
    if (this.waits && this.table.find(page) < 0 && this.loading.size < this.frames >>> 4) this.load(page, () => {})
  }

  /**
   * Reports that a long value was copied out of the first `count` of these pages. If it had to be
   * loaded, and is not admitted (`admission.ts`), its frames are freed for the next loads. With an
   * asynchronous file, all values stay.
   */
  copiedOut(pages: Uint32Array, count: number): void {
    if (this.counts.evictions === 0 || this.waits) return
    let wasLoaded = false
    for (let i = 0; i < count; i++) wasLoaded ||= pages[i] === this.lastLoaded
    if (!wasLoaded || this.admission.admits(pages[0] as PageId, count, this.capacity)) return
    for (let i = 0; i < count; i++) {
      const frame = this.table.find(pages[i] as PageId)
      if (frame === -1 || this.isDirty(frame) || !this.isEvictable(frame)) continue
      this.vacate(frame)
      this.free.push(frame)
    }
  }

  /**
   * Creates a dirty page of zeros.
   * @param written The caller overwrites this many bytes at the beginning, so they are not zeroed.
   * @throws HarmonyError if every frame is in use.
   */
  create(page: PageId, written = 0): number {
    const { unusedFrom } = this
    const frame = this.take()
    if (frame === -1) throw exhausted(this.frames)
    // A frame that was never used is zero already, and filling it would make the system back it.
    if (unusedFrom === this.unusedFrom) this.bytes(frame).fill(0, written)
    this.assign(frame, page)
    this.setDirty(frame)
    return frame
  }

  /**
   * Copies a pinned frame that is about to change to the new page `copy`, for a snapshot. Few
   * copies are ever read. So if the frame is clean and the file answers at once, the copy takes no
   * frame: it refers to the content in the file.
   * @throws HarmonyError if every frame is in use.
   */
  copy(frame: number, copy: PageId): void {
    const { source } = this
    if (source.copy !== undefined && this.counts.misses > 0 && !this.waits && !this.isDirty(frame))
      source.copy(this.pageIn(frame), copy)
    else this.bytes(this.create(copy, this.pageBytes)).set(this.bytes(frame))
  }

  /**
   * The page no longer exists: its content need not be written, unless the closing epoch has it. A
   * pinned frame keeps the bytes until it is unpinned, but no longer belongs to a page; a pending
   * read is ignored.
   */
  discard(page: PageId): void {
    this.loading.delete(page)
    const frame = this.table.find(page)
    if (frame === -1) return
    this.writeClosing(frame)
    this.setClean(frame)
    this.empty(frame)
    if (this.header[frame * words + pinsWord] === 0) this.free.push(frame)
  }

  /** Discards every page; pending reads are ignored. */
  clear(): void {
    this.loading.clear()
    for (let frame = 0; frame < this.unusedFrom; frame++) {
      const page = this.pageIn(frame)
      if (page !== 0) this.discard(page)
    }
  }

  pin(frame: number): void {
    const at = frame * words + pinsWord
    this.header[at] = (this.header[at] as number) + 1
  }

  unpin(frame: number): void {
    const at = frame * words + pinsWord
    // The message has no frame number: unoptimised code would build the string in every call.
    assert((this.header[at] as number) > 0, 'only a pinned frame is unpinned')
    const pins = (this.header[at] as number) - 1
    this.header[at] = pins
    if (pins === 0 && this.header[frame * words + pageWord] === 0) this.free.push(frame)
  }

  /**
   * Call it before an operation's first change of a frame's content, and `endWrite` after the last.
   */
  beginWrite(frame: number): void {
    this.writeClosing(frame)
    this.setDirty(frame)
    this.signals?.beginChange()
    this.nextVersion(frame)
  }

  endWrite(frame: number): void {
    this.nextVersion(frame)
  }

  /**
   * Returns a frame for a page that another thread may create (`storage/threads/tree-section.ts`).
   * Its version is odd and it is pinned until `takeBack`.
   */
  lend(page: PageId): number {
    const frame = this.take()
    assert(frame !== -1, 'frames that are lent are reserved before')
    this.assign(frame, page)
    this.pin(frame)
    this.nextVersion(frame)
    return frame
  }

  /**
   * Takes back a lent frame and returns its page. `made`: the page was created, and the frame's
   * version is even already. Otherwise the page is discarded.
   */
  takeBack(frame: number, made: boolean): PageId {
    const page = this.pageIn(frame)
    if (!made) this.nextVersion(frame)
    this.unpin(frame)
    if (made) this.setDirty(frame)
    else this.discard(page)
    return page
  }

  /**
   * Marks a frame dirty that another thread has changed, and returns its page. No checkpoint needs
   * the old content, because threads write only while no frame is `closing`.
   */
  changedElsewhere(frame: number): PageId {
    this.setDirty(frame)
    return this.pageIn(frame)
  }

  /**
   * Frees this many frames before a mutation starts, so that it needs no write-back. False: too
   * many frames are pinned.
   */
  reserve(count: number): boolean {
    while (this.freeCount < count) {
      if (this.mayGrow() && this.grow()) continue
      const frame = this.evict()
      if (frame !== -1) this.free.push(frame)
      else if (!this.grow()) return false
    }
    return true
  }

  /** Evicts the pages in the upper half of the frames, unless one of those is pinned. */
  halve(): boolean {
    const kept = Math.max(framesMin, this.capacity >>> 1)
    if (kept >= this.capacity) return false
    for (let frame = kept; frame < this.unusedFrom; frame++)
      if (this.header[frame * words + pinsWord] !== 0) return false
    const smaller = this.allocate(kept)
    if (smaller?.frames !== kept) return false
    for (let frame = kept; frame < this.unusedFrom; frame++) if (this.pageIn(frame) !== 0) this.vacate(frame)
    this.free = this.free.filter(frame => frame < kept)
    this.unusedFrom = Math.min(this.unusedFrom, kept)
    this.moveTo(smaller)
    return true
  }

  /** Leaves the budget, and tells readers in other threads. */
  close(): void {
    this.budget?.record(this, 0)
    this.budget = undefined
    this.signals?.close()
  }

  /**
   * Assigns the dirty frames to the closing epoch, except those of `transient` pages, which it does
   * not need. Returns their number.
   */
  beginCheckpoint(transient?: ReadonlySet<PageId>): number {
    assert(this.unwritten.size === 0, 'a checkpoint begins before the last one is written')
    for (let frame = 0; frame < this.unusedFrom; frame++) {
      const at = frame * words + flagsWord
      if (((this.header[at] as number) & dirty) === 0 || transient?.has(this.pageIn(frame)) === true) continue
      this.header[at] = dirty | closing
      this.unwritten.add(frame)
    }
    return this.unwritten.size
  }

  /** Writes up to `count` frames of the closing epoch; returns how many are left. */
  writeSome(count: number): number {
    let left = count
    for (const frame of this.unwritten) {
      if (left-- === 0) break
      this.writeClosing(frame)
    }
    return this.unwritten.size
  }

  get dirtyBytes(): number {
    return this.dirtyCount * this.pageBytes
  }

  status(): PoolStatus {
    const resident = this.capacity - this.freeCount - this.loading.size
    return { frames: this.frames, resident, dirty: this.dirtyCount, ...this.counts }
  }

  /** For the demo's drawings. */
  get inside(): Replacement['inside'] & { readonly header: ArrayLike<number> } {
    return { ...this.replacement.inside, header: this.header }
  }

  /** Records that the frame now holds this page. */
  private assign(frame: number, page: PageId): void {
    this.header[frame * words + pageWord] = page
    this.nextVersion(frame)
    this.table.insert(page, frame)
    this.replacement.touched(frame)
  }

  /**
   * Advances the frame's version, by which other threads notice changes (`pool-memory.ts`). It is a
   * sequence lock: odd while the content must not be trusted.
   */
  private nextVersion(frame: number): void {
    if (this.shared !== undefined) Atomics.add(this.header, frame * words + versionWord, 1)
  }

  private get freeCount(): number {
    return this.free.length + this.capacity - this.unusedFrom
  }

  /** Returns an unused frame, or -1. */
  private take(): number {
    const frame = this.free.pop()
    if (frame !== undefined) return frame
    if (this.unusedFrom < this.capacity || (this.mayGrow() && this.grow())) return this.begin()
    const evicted = this.evict()
    return evicted === -1 && this.grow() ? this.begin() : evicted
  }

  private get nextCapacity(): number {
    const doubles = this.budget !== undefined || this.arena.length < doubledBytesMax
    return doubles ? Math.min(this.frames, 2 * this.capacity) : this.frames
  }

  private mayGrow(): boolean {
    const { budget, capacity, counts } = this
    if (capacity === this.frames || counts.evictions < this.asksAt) return false
    if (budget === undefined || budget.makeRoom(this, this.nextCapacity * this.pageBytes)) return true
    if (capacity < framesMin) return true
    this.asksAt = counts.evictions + capacity
    return false
  }

  /** False: the pool is at its limit, or the platform has no more memory. */
  private grow(): boolean {
    const { capacity, nextCapacity } = this
    if (nextCapacity === capacity) return false
    const larger = this.allocate(nextCapacity)
    const frames = Math.max(capacity, larger?.frames ?? 0)
    if (frames < nextCapacity) this.frames = frames
    if (larger === undefined || frames === capacity) return false
    this.moveTo(larger)
    return true
  }

  private allocate(frames: number): PoolMemory | undefined {
    try {
      return poolMemory(frames, this.pageBytes, 'own')
    } catch (error) {
      if (error instanceof RangeError) return undefined
      throw error
    }
  }

  private moveTo({ frames, arena, header, used }: PoolMemory): void {
    arena.set(this.arena.subarray(0, this.unusedFrom * this.pageBytes))
    header.set(this.header.subarray(0, this.unusedFrom * words))
    this.replacement.moveTo(used)
    this.capacity = frames
    this.arena = arena
    this.header = header
    this.budget?.record(this, arena.length)
    this.onMoved?.()
  }

  /**
   * Uses another frame for the first time. Nothing touches the memory of the rest, so that a large
   * cache costs a small database nothing.
   */
  private begin(): number {
    const { unusedFrom: frame } = this
    this.header[frame * words + versionWord] = 1
    this.unusedFrom++
    return frame
  }

  private readonly isEvictable = (frame: number): boolean => {
    const at = frame * words
    return this.header[at + pageWord] !== 0 && this.header[at + pinsWord] === 0
  }

  private evict(): number {
    // On a full disk, prefer clean victims, but only while half of the frames are left for reads.
    const keepsDirty = this.isDiskFull && 2 * this.dirtyCount <= this.capacity
    let frame = keepsDirty ? this.replacement.victim(one => this.isEvictable(one) && !this.isDirty(one)) : -1
    if (frame === -1) frame = this.replacement.victim(this.isEvictable)
    if (frame !== -1) this.vacate(frame)
    return frame
  }

  /** Evicts the frame's page, and writes it back first if it is dirty. */
  private vacate(frame: number): void {
    this.onEvict?.(this.pageIn(frame), frame)
    this.writeClosing(frame)
    if (this.isDirty(frame)) {
      this.source.write(this.pageIn(frame), this.bytes(frame), 'current')
      this.counts.writeBacks++
      this.setClean(frame)
    }
    this.empty(frame)
    this.counts.evictions++
  }

  /** Writes the frame if the closing epoch still needs it. It is clean then. */
  private writeClosing(frame: number): void {
    if (((this.header[frame * words + flagsWord] as number) & closing) === 0) return
    this.unwritten.delete(frame)
    this.source.write(this.pageIn(frame), this.bytes(frame), 'closing')
    this.counts.writeBacks++
    this.setClean(frame)
  }

  private empty(frame: number): void {
    const page = this.pageIn(frame)
    // Odd until the next page is in the frame: readers that looked it up before must not trust its
    // content from now on.
    this.nextVersion(frame)
    const { signals } = this
    if (signals === undefined) {
      this.header[frame * words + pageWord] = 0
      this.table.delete(page)
    } else {
      signals.notifyReaders()
      this.header[frame * words + pageWord] = 0
      Atomics.add(this.control, tableSequenceWord, 1)
      this.table.delete(page)
      Atomics.add(this.control, tableSequenceWord, 1)
    }
    this.replacement.removed(frame)
  }

  private pageIn(frame: number): PageId {
    return ((this.header[frame * words + pageWord] as number) >>> 0) as PageId
  }

  isDirty(frame: number): boolean {
    return ((this.header[frame * words + flagsWord] as number) & dirty) !== 0
  }

  private setDirty(frame: number): void {
    if (this.isDirty(frame)) return
    this.header[frame * words + flagsWord] = dirty
    this.dirtyCount++
  }

  private setClean(frame: number): void {
    if (!this.isDirty(frame)) return
    this.header[frame * words + flagsWord] = 0
    this.dirtyCount--
  }
}

export function exhausted(frames: number): HarmonyError {
  const message = `all ${frames} frames of the cache are in use by running operations: open the database with a larger cacheBytes`
  return new HarmonyError('TOO_LARGE', message)
}
