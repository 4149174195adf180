/**
 * One thread's handle for changing the B+ tree together with other threads, during a section: a
 * phase of parallel writing that the tree's owner opens (`tree-section.ts`). The thread must be
 * allowed to sleep, because it may wait for latches.
 *
 *   latch-coupling.ts   one change: latches from the root down, early release, no deadlock
 *   latched-pages.ts    latches
 *   shared-section.ts   memory that writers share besides the pool
 *
 * A change is atomic. If the section is `shown`, readers in other threads (`shared-reader.ts`) see
 * each change as one step: at one moment, before the first page changes, all pages that it touches
 * are latched. Otherwise they see no change until the owner closes the section.
 *
 * What a writer cannot do, its owner does afterwards: `miss`, a page is not in memory (or is
 * damaged, which the owner detects and reports); `full`, the reserve has no frame left for a new
 * page. Dropped pages and unlinked chains remain until the owner frees them. One rule for the
 * caller: make two changes of one key in the same thread, and after a declined change leave the
 * next one of that key to the owner too.
 */
import { compareBytes } from '../../../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { ChangedTree } from '../btree/changed-tree.ts'
import { Chains } from '../btree/overflow.ts'
import { Pages } from '../btree/page.ts'
import { levelsMax } from '../btree/tree-core.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import { poolMemory, rootWord, type SharedPool } from '../buffer-pool/pool-memory.ts'
import { CoupledChange } from './latch-coupling.ts'
import { LatchedPages, pageMissing, reserveEmpty, sectionLost } from './latched-pages.ts'
import {
  insideWord,
  type SectionMemory,
  type SharedSection,
  sectionMemory,
  sectionOpen,
  sectionPoisoned,
  sectionStateWord,
  unlinkedAtOnce,
  unlinkedWord,
} from './shared-section.ts'

/** `lost`: a writer died or failed, so the section is lost; nothing was or will be changed. */
export type WriteAnswer = 'done' | 'miss' | 'full' | 'lost'

export class SharedTreeWriter {
  private readonly section: SectionMemory
  private readonly tree: SharedTree
  private readonly change: CoupledChange
  private keys = 0
  private bytes = 0

  constructor(pool: SharedPool, section: SharedSection) {
    this.section = sectionMemory(pool, section)
    const pages = new Pages(poolMemory(pool.frames, pool.pageBytes, pool.memory).arena, pool.pageBytes)
    const latched = new LatchedPages(pages, pool, section)
    this.tree = new SharedTree(pages, latched, pool, this.section)
    this.change = new CoupledChange(this.tree, latched)
  }

  /** Call it before the first `write`. False: the section accepts no more writers. */
  enter(): boolean {
    const { control } = this.section
    Atomics.add(control, insideWord, 1)
    if (this.isOpen) return true
    this.signOff()
    return false
  }

  /** False: writers should finish; one that does not within some seconds is taken for dead. */
  get isOpen(): boolean {
    return Atomics.load(this.section.control, sectionStateWord) === sectionOpen
  }

  /** Value undefined removes the key. */
  write(key: Uint8Array, value: Uint8Array | undefined): WriteAnswer {
    if (key.length > 0xffff) throw new HarmonyError('TOO_LARGE', 'a key takes more than 65,535 bytes')
    if (!this.tree.canUnlink()) return 'full'
    let previous: number
    try {
      previous = this.change.run(key, value)
    } catch (error) {
      if (error === reserveEmpty) return 'full'
      if (error === pageMissing || isHarmonyError(error, 'CORRUPT')) return 'miss'
      Atomics.store(this.section.control, sectionStateWord, sectionPoisoned)
      if (error === sectionLost) return 'lost'
      throw error
    }
    if (previous >= 0) {
      this.keys--
      this.bytes -= key.length + previous
    }
    if (value !== undefined) {
      this.keys++
      this.bytes += key.length + value.length
    }
    return 'done'
  }

  /** Call it after the last `write`: the owner waits for it. */
  leave(): void {
    const { sums } = this.section
    Atomics.add(sums, 0, BigInt(this.keys))
    Atomics.add(sums, 1, BigInt(this.bytes))
    this.keys = this.bytes = 0
    this.signOff()
  }

  private signOff(): void {
    const { control } = this.section
    Atomics.sub(control, insideWord, 1)
    Atomics.notify(control, insideWord)
  }
}

/** A writer's view of the tree. */
class SharedTree implements ChangedTree {
  readonly pages: Pages
  readonly chains: Chains
  private readonly latched: LatchedPages
  private readonly control: Int32Array
  private readonly section: SectionMemory
  private unlinkedAt = 0
  private unlinkedEnd = 0

  constructor(pages: Pages, latched: LatchedPages, pool: SharedPool, section: SectionMemory) {
    this.pages = pages
    this.latched = latched
    this.control = poolMemory(pool.frames, pool.pageBytes, pool.memory).control
    this.section = section
    this.chains = new Chains(
      {
        pageBytes: pool.pageBytes,
        arena: latched.arena,
        frameOf: page => latched.frameOf(page),
        create: page => latched.createData(page),
        discard: page => latched.discardData(page),
      },
      latched,
    )
  }

  get root(): PageId {
    return (Atomics.load(this.control, rootWord) >>> 0) as PageId
  }

  /**
   * The caller holds the old root's latch. A reader that arrives between the change of the old root
   * and this one must not trust the old root.
   */
  set root(page: PageId) {
    Atomics.store(this.control, rootWord, page)
    this.latched.notifyReaders(true)
  }

  /** Call it before each change: is there room for all chains that it may unlink? */
  canUnlink(): boolean {
    if (this.unlinkedEnd - this.unlinkedAt > levelsMax) return true
    const { control, unlinked } = this.section
    const max = unlinked.length / 2
    if (Atomics.load(control, unlinkedWord) + unlinkedAtOnce > max) return false
    const at = Atomics.add(control, unlinkedWord, unlinkedAtOnce)
    if (at + unlinkedAtOnce > max) return false
    this.unlinkedAt = at
    this.unlinkedEnd = at + unlinkedAtOnce
    return true
  }

  unlink(first: PageId, total: number): void {
    const { unlinked } = this.section
    unlinked[2 * this.unlinkedAt] = first
    unlinked[2 * this.unlinkedAt + 1] = total
    this.unlinkedAt++
  }

  compareRest(_: number, key: Uint8Array, from: number, restBytes: number, valueBytes: number, chain: PageId): number {
    return compareBytes(key.subarray(from), this.chains.read(chain, restBytes + valueBytes, restBytes))
  }
}
