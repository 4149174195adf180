/**
 * Page latches, for threads that change the B+ tree at once (`latch-coupling.ts`). This class holds
 * the latches of one change, so that only this thread touches those pages.
 *
 * The latch of a page is the version of its frame (`storage/buffer-pool/pool-memory.ts`). A thread
 * takes it by making an even version odd in one atomic step, and releases it by making it even
 * again: a new number if the page was changed, the old one if it was not, so that readers need not
 * restart. A thread that finds it odd spins briefly, then sleeps on that word.
 *
 * If a thread dies with a latch, the threads that sleep there notice after ten seconds. They count
 * wake-ups, not time, so a program that was suspended and resumes takes no thread for dead. The
 * page may be half changed, so the whole phase of parallel writing (the section) is marked as
 * poisoned: its owner fails with STORAGE_LOST, and the database must be reopened.
 */

import type { PageAccess } from '../btree/changed-tree.ts'
import { corrupt } from '../btree/overflow.ts'
import { kindBranch, kindLeaf, type Pages } from '../btree/page.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import { PageTable } from '../buffer-pool/page-table.ts'
import {
  pageWord,
  poolMemory,
  type SharedPool,
  slotsInUseWord,
  slotWords,
  versionWord,
  headerWords as words,
} from '../buffer-pool/pool-memory.ts'
import {
  asleepWord,
  markChanged,
  markDropped,
  markMade,
  reserveWord,
  type SectionMemory,
  type SharedSection,
  sectionMemory,
  sectionPoisoned,
  sectionStateWord,
} from './shared-section.ts'

/** Thrown before anything is changed: a page is not in memory, and only the owner can load it. */
export const pageMissing = { missing: true }
/** Thrown before anything is changed: the frames reserved for new pages are used up. */
export const reserveEmpty = { empty: true }
/** A thread died with a latch, or failed: no thread may change anything more. */
export const sectionLost = { lost: true }

/** How often a thread spins on a latch before it sleeps. */
const looksMax = 200
const sleepMs = 20
const sleepsMax = 500

export class LatchedPages implements PageAccess {
  readonly arena: Uint8Array
  readonly pageBytes: number
  private readonly pages: Pages
  private readonly header: Int32Array
  private readonly poolControl: Int32Array
  private readonly slots: Int32Array
  private readonly table: PageTable
  private readonly section: SectionMemory
  private readonly shown: boolean
  private readonly frames: number[] = []
  private readonly edited: boolean[] = []
  /** Frames that this writer has taken from the reserve and not used for a page yet. */
  private readonly spare: number[] = []
  private areReadersNotified = false

  constructor(pages: Pages, pool: SharedPool, section: SharedSection) {
    const { arena, header, control, slots, memory, tableOffset } = poolMemory(pool.frames, pool.pageBytes, pool.memory)
    this.pages = pages
    this.arena = arena
    this.pageBytes = pool.pageBytes
    this.header = header
    this.poolControl = control
    this.slots = slots
    this.table = new PageTable(pool.frames, memory, tableOffset)
    this.section = sectionMemory(pool, section)
    this.shown = section.shown
  }

  /** @throws pageMissing, sectionLost, HarmonyError CORRUPT */
  hold(page: PageId): number {
    const frame = this.frameOf(page)
    if (this.frames.includes(frame)) return frame
    this.latch(frame)
    this.frames.push(frame)
    this.edited.push(false)
    const kind = this.pages.kind(frame * this.pageBytes)
    if (kind !== kindLeaf && kind !== kindBranch) throw corrupt(page)
    return frame
  }

  /** Releases all latches but the newest. */
  releaseAbove(): void {
    const { frames, edited } = this
    const last = frames.length - 1
    for (let i = 0; i < last; i++) this.unlatch(frames[i]!, edited[i]!)
    frames[0] = frames[last]!
    edited[0] = edited[last]!
    frames.length = edited.length = 1
  }

  /** @throws reserveEmpty */
  reserve(made: number): void {
    const { reserve, control } = this.section
    while (this.spare.length < made) {
      if (Atomics.load(control, reserveWord) >= reserve.length) throw reserveEmpty
      const at = Atomics.add(control, reserveWord, 1)
      if (at >= reserve.length) throw reserveEmpty
      this.spare.push(reserve[at]!)
    }
  }

  edit(_: PageId, frame: number): void {
    const at = this.frames.indexOf(frame)
    if (this.edited[at]!) return
    this.notifyReaders()
    this.edited[at] = true
    this.mark(frame, markChanged)
  }

  create(kind: number, level: number): { page: PageId; base: number } {
    const page = this.allocate()
    const frame = this.frameOf(page)
    this.frames.push(frame)
    this.edited.push(true)
    this.mark(frame, markMade)
    const base = frame * this.pageBytes
    this.pages.format(base, kind, level)
    return { page, base }
  }

  made(_: PageId): void {}

  drop(page: PageId): void {
    this.mark(this.frameOf(page), markDropped)
  }

  finish(): void {
    const { frames, edited } = this
    for (let i = 0; i < frames.length; i++) this.unlatch(frames[i]!, edited[i]!)
    frames.length = edited.length = 0
    this.areReadersNotified = false
  }

  /**
   * If readers may see single changes (`shown`), tells them that pages are about to change. All
   * pages that the change will touch are latched by now.
   */
  notifyReaders(again = false): void {
    if (!this.shown || (this.areReadersNotified && !again)) return
    this.areReadersNotified = true
    const count = Atomics.load(this.poolControl, slotsInUseWord)
    for (let slot = 0; slot < count; slot++) Atomics.add(this.slots, slot * slotWords, 1)
  }

  /** Creates a page of a chain that is being written: no other thread can see it yet. */
  createData(page: PageId): number {
    const frame = this.frameOf(page)
    const base = frame * this.pageBytes
    this.arena.fill(0, base, base + this.pageBytes)
    this.mark(frame, markMade)
    Atomics.add(this.header, frame * words + versionWord, 1)
    return frame
  }

  discardData(page: PageId): void {
    const frame = this.frameOf(page)
    this.section.marks[frame] = 0
    Atomics.add(this.header, frame * words + versionWord, 1)
  }

  /** @throws reserveEmpty */
  allocate(): PageId {
    this.reserve(1)
    return (this.header[this.spare.pop()! * words + pageWord]! >>> 0) as PageId
  }

  free(page: PageId): void {
    this.spare.push(this.frameOf(page))
  }

  /** @throws pageMissing */
  frameOf(page: PageId): number {
    const frame = this.table.findBounded(page)
    if (frame < 0 || this.header[frame * words + pageWord]! >>> 0 !== page) throw pageMissing
    return frame
  }

  private mark(frame: number, mark: number): void {
    const { marks } = this.section
    marks[frame] = marks[frame]! | mark
  }

  private latch(frame: number): void {
    const { header } = this
    const { control } = this.section
    const at = frame * words + versionWord
    let before = 0
    for (let looks = 0, sleeps = 0; ; looks++) {
      const version = Atomics.load(header, at)
      if ((version & 1) === 0) {
        if (Atomics.compareExchange(header, at, version, version + 1) === version) return
        continue
      }
      if (looks < looksMax) continue
      if (Atomics.load(control, sectionStateWord) === sectionPoisoned) throw sectionLost
      sleeps = version === before ? sleeps + 1 : 0
      if (sleeps > sleepsMax) throw sectionLost
      before = version
      Atomics.add(control, asleepWord, 1)
      Atomics.wait(header, at, version, sleepMs)
      Atomics.sub(control, asleepWord, 1)
    }
  }

  private unlatch(frame: number, edited: boolean): void {
    const at = frame * words + versionWord
    if (edited) Atomics.add(this.header, at, 1)
    else Atomics.sub(this.header, at, 1)
    // A thread that goes to sleep after this finds another version there, and does not sleep.
    if (Atomics.load(this.section.control, asleepWord) > 0) Atomics.notify(this.header, at)
  }
}
