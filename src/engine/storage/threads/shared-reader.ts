/**
 * Optimistic reads of the B+ tree from any thread, while its owner (the thread that made the pool)
 * changes it. A reader takes no latch: it reads, and then checks that nothing has changed. The only
 * shared data that it changes are the clock's `used` bits and the count of reader slots. So a
 * reader that dies harms no other thread, and the owner never waits for one.
 *
 * An operation reads optimistically and restarts on a conflict. Every frame that it reads goes into
 * its read set, with the version that the frame had before the first byte was read. At the end
 *   1  the sequence number of changes must be even: no batch is half done;
 *   2  every frame of the read set must still have its version. This check is a read-modify-write:
 *      a plain read may be reordered after an atomic read (ARM), but not after one that writes. A
 *      writer starts by changing the same word, so it cannot have started before the reads that
 *      precede the check;
 *   3  the sequence number must still be the one of step 1.
 * So at step 1 all of these pages were as they were read, between two batches: the operation saw
 * one state, the one after `applied`.
 *
 * That check slows down when many threads use the same frames, because each takes the word's cache
 * line from the others. So there is a faster one. Each reader has a slot, a word that the owner
 * changes after it has made the sequence number or a version odd, and before it changes anything
 * else. If the slot, read and written in one step, still has the value from before the sequence
 * number was found even, then nothing that was read has begun to change.
 *
 * Until the check succeeds, the bytes may be torn: half of one page and half of another. The reader
 * handles them as follows:
 * - Offsets, lengths and counts have 16 bits, and wherever they point is inside the memory
 *   (`slackBytes` in `storage/buffer-pool/pool-memory.ts`). All loops end: a search halves at most
 *   65,536 slots, a descent has at most `levelsMax` levels, a scan checks the version before each
 *   entry.
 * - A page number is looked up in the table, in a bounded number of steps, and the result is
 *   checked to be a frame.
 * - The length of a long value is compared with the size of the cache before memory is allocated
 *   for it, and every page of its chain must be as full as expected.
 * - An exception counts only if the check succeeds. So the operation's own function must tolerate
 *   torn data only in so far as it returns or throws.
 *
 * If a page is not in memory, only the owner can load it: `miss`. After too many failed attempts:
 * `busy`.
 */
import { assert } from '../../../base/assert.ts'
import { backoffMs } from '../../../base/backoff.ts'
import { compareBytes } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { sharedError } from '../../../base/shared-error.ts'
import { corrupt, kindData, kindIndex } from '../btree/overflow.ts'
import { kindBranch, kindLeaf, Pages, type RestOrder } from '../btree/page.ts'
import { TreeRow } from '../btree/row.ts'
import { levelsMax } from '../btree/tree-core.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import { PageTable } from '../buffer-pool/page-table.ts'
import {
  appliedHighWord,
  appliedLowWord,
  pageWord,
  poolMemory,
  rootWord,
  type SharedPool,
  sequenceWord,
  slotsInUseWord,
  slotsMax,
  slotWords,
  stateClosed,
  stateReady,
  stateWord,
  tableSequenceWord,
  versionWord,
  headerWords as words,
} from '../buffer-pool/pool-memory.ts'
import { firstKey, type Row, type View, type Visit } from '../engine.ts'

export type SharedAnswer<T> =
  | { readonly state: 'read'; readonly value: T; readonly applied: number }
  /**
   * `miss`: a page is not in memory. `busy`: every attempt met a conflict. `unready`: only with
   * `readyOnly`.
   */
  | { readonly state: 'miss' | 'busy' | 'unready' | 'closed' }

export interface SharedReaderOptions {
  /** The most attempts for one operation. */
  readonly attemptsMax: number
  /** Whether this thread may sleep briefly between attempts; the main thread of a page may not. */
  readonly maySleep: boolean
  /** Reads only states from which the owner would answer a `local` read. */
  readonly readyOnly?: boolean
  /** Below `slotsMax`, ideally one for each reader. Default: 0. */
  readonly slot?: number
}

export interface SharedReaderCounts {
  reads: number
  restarts: number
  misses: number
  busy: number
}

const conflict = { conflict: true }
/** Thrown for counts that no page can hold. */
const impossiblePage = sharedError(
  () => new HarmonyError('CORRUPT', 'a page in memory is damaged: close the database and open it again'),
)
const miss = { miss: true }
const answers = {
  miss: { state: 'miss' },
  busy: { state: 'busy' },
  unready: { state: 'unready' },
  closed: { state: 'closed' },
} as const

/** How often to look at an odd sequence number before the attempt fails. */
const looksMax = 200
const chainHeaderBytes = 8

export class SharedTreeReader implements View, RestOrder {
  readonly counts: SharedReaderCounts = { reads: 0, restarts: 0, misses: 0, busy: 0 }
  private readonly options: SharedReaderOptions
  private readonly pages: Pages
  private readonly header: Int32Array
  private readonly control: Int32Array
  private readonly slots: Int32Array
  private readonly slotAt: number
  private slotBefore = 0
  private readonly used: Uint8Array
  private readonly table: PageTable
  private readonly frames: number
  private readonly pageBytes: number
  /** For each frame, the last attempt that read it, and the version that it had then. */
  private readonly seenIn: Int32Array
  private readonly seen: Int32Array
  private readonly readSet: Int32Array
  private readCount = 0
  private root = 0
  private applied = 0
  private attempt = 0
  private readonly sleeper = new Int32Array(new SharedArrayBuffer(4))
  private readonly row: TreeRow

  constructor({ memory, frames, pageBytes }: SharedPool, options: SharedReaderOptions) {
    const { header, control, slots, used, tableOffset } = poolMemory(frames, pageBytes, memory)
    // Covers the whole memory: offsets in a torn page may point past the arena.
    this.pages = new Pages(new Uint8Array(memory), pageBytes)
    this.row = new TreeRow(this.pages, {
      keyAt: (base, slot) => this.keyAt(base, slot),
      valueAt: (base, slot) => this.valueAt(base, slot),
    })
    this.header = header
    this.control = control
    this.used = used
    this.table = new PageTable(frames, memory, tableOffset)
    this.frames = frames
    this.pageBytes = pageBytes
    this.options = options
    this.seenIn = new Int32Array(frames)
    this.seen = new Int32Array(frames)
    this.readSet = new Int32Array(frames)
    const { slot = 0 } = options
    assert(slot < slotsMax, 'no such slot')
    this.slots = slots
    this.slotAt = slot * slotWords
    for (let used = 0; used <= slot;) used = Atomics.compareExchange(control, slotsInUseWord, used, slot + 1)
  }

  /**
   * Runs `operation` over one state of the tree, the one after `appliedMin` or a later one. It may
   * run several times, also over torn data (see above); only the result or exception of the last
   * run counts.
   */
  read<T>(operation: (view: View) => T, appliedMin = 0): SharedAnswer<T> {
    const { control, counts } = this
    for (let tried = 0; tried < this.options.attemptsMax; tried++) {
      if (tried > 0) this.pause(tried)
      if (!this.begin()) continue
      const state = Atomics.load(control, stateWord)
      if (state === stateClosed) return answers.closed
      if (this.options.readyOnly === true && state !== stateReady) return answers.unready
      let value: T
      try {
        value = operation(this)
      } catch (error) {
        if (error !== conflict && this.isOneState()) {
          if (error !== miss) throw error
          counts.misses++
          return answers.miss
        }
        counts.restarts++
        continue
      }
      if (this.isOneState()) {
        // The owner has emptied the tree: the state that the caller knew is gone.
        if (this.applied < appliedMin) break
        counts.reads++
        return { state: 'read', value, applied: this.applied }
      }
      counts.restarts++
    }
    counts.busy++
    return answers.busy
  }

  /** Only inside `read`. */
  get(key: Uint8Array): Uint8Array | undefined {
    const row = this.find(key)
    if (row === undefined) return undefined
    return row.value.slice(row.valueFrom, row.valueTo)
  }

  /** Only inside `read`. */
  find(key: Uint8Array): Row | undefined {
    const base = this.leafFor(key, false)
    const slot = this.pages.search(base, key, this)
    if (slot < 0) return undefined
    this.checkCell(this.pages.cell(base, slot))
    return this.row.found(base, slot, key)
  }

  /** Only inside `read`; as `View.scan`. */
  scan(from: Uint8Array | undefined, to: Uint8Array | undefined, reverse: boolean, visit: Visit): void {
    const { pages } = this
    const start = from ?? firstKey
    let base = this.leafFor(reverse ? to : start, reverse)
    for (let leaves = 0; leaves <= this.frames; leaves++) {
      const begun = leaves > 0
      const count = pages.count(base)
      if (count > pages.pageBytes >> 1) throw impossiblePage()
      const near = begun ? (reverse ? count : 0) : this.lowerBound(base, reverse ? to : start)
      const far = this.lowerBound(base, reverse ? start : to)
      this.row.enter(base)
      let next: PageId
      if (reverse) {
        for (let slot = near - 1; slot >= far; slot--) if (!this.visitSlot(base, slot, visit)) return
        if (far > 0) return
        next = pages.left(base)
      } else {
        for (let slot = near; slot < far; slot++) if (!this.visitSlot(base, slot, visit)) return
        if (far < count) return
        next = pages.right(base)
      }
      this.check(base)
      if (next === 0) return
      base = this.open(next)
      if (pages.kind(base) !== kindLeaf) throw corrupt(next)
    }
    throw corrupt(this.root as PageId)
  }

  /** Compares the rest of a long key, for `Pages.search`. */
  compareRest(
    base: number,
    key: Uint8Array,
    from: number,
    restBytes: number,
    valueBytes: number,
    chain: PageId,
  ): number {
    this.check(base)
    return compareBytes(key.subarray(from), this.readChain(chain, restBytes + valueBytes, restBytes))
  }

  /** Returns false while a change is under way. */
  private begin(): boolean {
    const { control } = this
    this.slotBefore = Atomics.load(this.slots, this.slotAt)
    for (let looks = 0; (Atomics.load(control, sequenceWord) & 1) !== 0; looks++) if (looks === looksMax) return false
    if (this.attempt === 0x7fff_ffff) {
      this.attempt = 0
      this.seenIn.fill(0)
    }
    this.attempt++
    this.readCount = 0
    this.readState()
    return true
  }

  private readState(): void {
    const { control } = this
    this.root = Atomics.load(control, rootWord) >>> 0
    const low = Atomics.load(control, appliedLowWord) >>> 0
    this.applied = (Atomics.load(control, appliedHighWord) >>> 0) * 2 ** 32 + low
  }

  /** Did everything that was read belong to one state? If so, `applied` names it. */
  private isOneState(): boolean {
    const { control, header, readSet, seen, root } = this
    if (Atomics.add(this.slots, this.slotAt, 0) === this.slotBefore) return true
    const sequence = Atomics.load(control, sequenceWord)
    if ((sequence & 1) !== 0) return false
    this.readState()
    if (this.root !== root) return false
    for (let i = 0; i < this.readCount; i++) {
      const frame = readSet[i]!
      if (Atomics.add(header, frame * words + versionWord, 0) !== seen[frame]) return false
    }
    return Atomics.load(control, sequenceWord) === sequence
  }

  /** Gives writers time to finish. */
  private pause(tried: number): void {
    if (this.options.maySleep && tried > 3)
      Atomics.wait(this.sleeper, 0, 0, backoffMs({ minMs: 0.01, maxMs: 2 }, tried))
  }

  /** Adds the page to the read set and returns its offset in the arena. */
  private open(page: PageId): number {
    const { header } = this
    const frame = this.frameOf(page)
    const version = Atomics.load(header, frame * words + versionWord)
    if ((version & 1) !== 0 || Atomics.load(header, frame * words + pageWord) >>> 0 !== page) throw conflict
    if (this.seenIn[frame] === this.attempt) {
      if (this.seen[frame] !== version) throw conflict
    } else {
      this.seenIn[frame] = this.attempt
      this.seen[frame] = version
      this.readSet[this.readCount++] = frame
      if (this.used[frame] === 0) this.used[frame] = 1
    }
    return frame * this.pageBytes
  }

  private frameOf(page: PageId): number {
    const sequence = Atomics.load(this.control, tableSequenceWord)
    const frame = this.table.findBounded(page)
    if (frame >= 0 && frame < this.frames) return frame
    // A lookup can miss an entry that is being moved.
    if ((sequence & 1) !== 0 || Atomics.load(this.control, tableSequenceWord) !== sequence) throw conflict
    throw miss
  }

  /**
   * Ends an attempt early if it has already failed. The check at the end covers what this one
   * misses.
   */
  private check(base: number): void {
    const frame = base / this.pageBytes
    if (Atomics.load(this.header, frame * words + versionWord) !== this.seen[frame]) throw conflict
  }

  private leafFor(key: Uint8Array | undefined, last: boolean): number {
    const { pages } = this
    let page = this.root as PageId
    for (let level = 0; level < levelsMax; level++) {
      const base = this.open(page)
      const kind = pages.kind(base)
      if (kind === kindLeaf) return base
      if (kind !== kindBranch) throw corrupt(page)
      if (key !== undefined) page = pages.child(base, pages.childPosition(base, key, this))
      else page = pages.child(base, last ? pages.count(base) - 1 : -1)
      this.check(base)
    }
    throw corrupt(page)
  }

  /**
   * The first slot that is not below the key. Without a key, the end of the page or 0: where a scan
   * in that direction starts or ends.
   */
  private lowerBound(base: number, key: Uint8Array | undefined): number {
    if (key === undefined) return this.pages.count(base)
    const slot = this.pages.search(base, key, this)
    return slot < 0 ? ~slot : slot
  }

  private visitSlot(base: number, slot: number, visit: Visit): boolean {
    this.checkCell(this.pages.cell(base, slot))
    const row = this.row.at(slot)
    this.check(base)
    return visit(row)
  }

  /** Copying 64 KiB for each slot of a torn page would take seconds. */
  private checkCell(cell: number): void {
    const { pages } = this
    if (!pages.isLong(cell) && pages.inlineValue(cell) - cell + pages.valueBytes(cell) > pages.pageBytes)
      throw impossiblePage()
  }

  /** The whole key or value of a row that continues in a chain. */
  private keyAt(base: number, slot: number): Uint8Array {
    const { pages } = this
    const cell = pages.cell(base, slot)
    const local = pages.localBytes(base, cell)
    const restBytes = pages.restBytes(base, cell)
    const valueBytes = pages.valueBytes(cell)
    const chain = pages.chain(cell)
    this.check(base)
    const key = new Uint8Array(local + restBytes)
    pages.copyLocal(base, cell, key, 0)
    if (restBytes > 0) key.set(this.readChain(chain, restBytes + valueBytes, restBytes), local)
    return key
  }

  private valueAt(base: number, slot: number): Uint8Array {
    const { pages } = this
    const cell = pages.cell(base, slot)
    const length = pages.valueBytes(cell)
    const restBytes = pages.restBytes(base, cell)
    const chain = pages.chain(cell)
    this.check(base)
    return this.readChain(chain, restBytes + length, restBytes + length).subarray(restBytes)
  }

  /** The first `wanted` of the chain's `total` bytes. */
  private readChain(first: PageId, total: number, wanted: number): Uint8Array {
    const { bytes, view } = this.pages
    const dataBytes = this.pageBytes - chainHeaderBytes
    if (total > this.frames * dataBytes) throw miss
    const into = new Uint8Array(wanted)
    const copy = (page: PageId, at: number): void => {
      const base = this.open(page)
      if (bytes[base] !== kindData || view.getUint32(base + 4, true) !== Math.min(dataBytes, total - at))
        throw corrupt(page)
      const length = Math.min(dataBytes, wanted - at)
      into.set(bytes.subarray(base + chainHeaderBytes, base + chainHeaderBytes + length), at)
      this.check(base)
    }
    if (total <= dataBytes) {
      if (wanted > 0) copy(first, 0)
      return into
    }
    let page = first
    for (let at = 0; at < wanted;) {
      const base = this.open(page)
      const count = view.getUint16(base + 2, true)
      const next = view.getUint32(base + 4, true) as PageId
      if (bytes[base] !== kindIndex || count === 0 || count > dataBytes >>> 2) throw corrupt(page)
      for (let i = 0; i < count && at < wanted; i++, at += dataBytes) {
        copy(view.getUint32(base + chainHeaderBytes + 4 * i, true) as PageId, at)
      }
      this.check(base)
      page = next
    }
    return into
  }
}
