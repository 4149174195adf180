/**
 * A section is a phase in which several threads change one B+ tree at once (`shared-writer.ts`).
 * The owner, the thread that made the pool, opens it, passes `shared` to the others, may write as
 * one of them, and closes it. Meanwhile it does nothing else with the pool.
 *
 * Work that only the owner may do happens before or after. Writers get a reserve of empty frames
 * with page numbers of their own, which are in the page table already, and nothing is evicted,
 * loaded or written back. So the table does not change, and pages in memory stay there. No section
 * can be opened while snapshots are retained (changed pages would have to be copied) or while a
 * running checkpoint has unwritten pages.
 *
 * `close` waits for the writers inside and takes over their results: the root, dirty pages, dropped
 * pages, unlinked chains, counts. A writer that does not leave has died: `close` fails with
 * STORAGE_LOST, the memory cannot be trusted, and the database must be reopened from its file and
 * its log.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { TreeCore } from '../btree/tree-core.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import { poolMemory, rootWord, type SharedPool } from '../buffer-pool/pool-memory.ts'
import {
  insideWord,
  makeSection,
  markDropped,
  markMade,
  type SectionMemory,
  type SharedSection,
  sectionClosing,
  sectionMemory,
  sectionPoisoned,
  sectionStateWord,
  unlinkedMaxFor,
  unlinkedWord,
} from './shared-section.ts'

export interface SectionOptions {
  /** How many new pages the changes may use. */
  readonly pages: number
  /** The most changes by all threads together. */
  readonly changes: number
  readonly writers: number
  /**
   * True: readers see each change at once. False: they see all of them after the owner's next
   * batch.
   */
  readonly shown: boolean
}

const waitMs = 20
const waitsMax = 600

export class TreeSection {
  readonly shared: SharedSection
  private readonly core: TreeCore
  private readonly pool: SharedPool
  private readonly reserve: readonly number[]
  private readonly memory: SectionMemory

  private constructor(core: TreeCore, pool: SharedPool, { pages, changes, writers, shown }: SectionOptions) {
    this.core = core
    this.pool = pool
    if (!shown) core.pool.signals?.beginChange()
    this.reserve = Array.from({ length: pages }, () => core.pool.lend(core.source.allocate()))
    this.shared = makeSection(pool, this.reserve, unlinkedMaxFor(changes, writers), shown)
    this.memory = sectionMemory(pool, this.shared)
  }

  /** Undefined if no section is possible now, or on this platform. */
  static open(core: TreeCore, options: SectionOptions): TreeSection | undefined {
    const { pool, snapshots } = core
    if (pool.shared === undefined || snapshots.any || pool.writeSome(0) > 0 || !pool.reserve(options.pages)) return
    return new TreeSection(core, pool.shared, options)
  }

  /**
   * Returns the sum of the changes. The tree's next batch makes them visible to readers and frees
   * unlinked chains.
   *
   * @throws HarmonyError STORAGE_LOST
   */
  close(): { readonly keys: number; readonly bytes: number } {
    const { core, memory, reserve } = this
    const { control, marks, sums, unlinked } = memory
    this.awaitWriters()
    core.hashIndex.reshape()
    core.root = (this.control[rootWord]! >>> 0) as PageId
    for (const frame of reserve) {
      const made = (marks[frame]! & markMade) !== 0
      const page = core.pool.takeBack(frame, made)
      if (!made) core.source.free(page)
    }
    for (let frame = 0; frame < marks.length; frame++) {
      const mark = marks[frame]!
      if (mark === 0) continue
      const page = core.pool.changedElsewhere(frame)
      core.filters?.forget(page)
      if ((mark & markDropped) !== 0) core.snapshots.free(page)
    }
    const taken = Math.min(control[unlinkedWord]!, unlinked.length / 2)
    for (let at = 0; at < taken; at++) {
      const first = unlinked[2 * at] as PageId
      if (first !== 0) core.unlink(first, unlinked[2 * at + 1]!)
    }
    return { keys: Number(sums[0]), bytes: Number(sums[1]) }
  }

  private get control(): Int32Array {
    const { memory, frames, pageBytes } = this.pool
    return poolMemory(frames, pageBytes, memory).control
  }

  private awaitWriters(): void {
    const { control } = this.memory
    Atomics.compareExchange(control, sectionStateWord, 0, sectionClosing)
    for (let waits = 0; waits < waitsMax; waits++) {
      const inside = Atomics.load(control, insideWord)
      if (Atomics.load(control, sectionStateWord) === sectionPoisoned) break
      if (inside === 0) return
      Atomics.wait(control, insideWord, inside, waitMs)
    }
    Atomics.store(control, sectionStateWord, sectionPoisoned)
    const message = 'a writer thread died or failed during a change: reopen the database'
    throw new HarmonyError('STORAGE_LOST', message)
  }
}
