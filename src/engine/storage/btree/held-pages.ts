/**
 * The pages that one change of the B+ tree uses, when only one thread writes. They stay pinned
 * until the change ends. Before a page first changes, it is copied if a snapshot still needs its
 * content (`snapshots.ts`). From then until the whole change is done it is marked as being written,
 * so that readers in other threads never see half a split.
 */
import { exhausted } from '../buffer-pool/buffer-pool.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import type { PageAccess } from './changed-tree.ts'
import type { TreeCore } from './tree-core.ts'

export class HeldPages implements PageAccess {
  private readonly core: TreeCore
  private readonly frames: number[] = []
  private readonly pages: PageId[] = []
  private readonly writing: number[] = []
  private readonly dropped: PageId[] = []

  constructor(core: TreeCore) {
    this.core = core
  }

  /** Pins a page; returns its frame. @throws PageMiss */
  hold(page: PageId): number {
    const frame = this.core.node(page)
    this.core.pool.pin(frame)
    this.frames.push(frame)
    this.pages.push(page)
    return frame
  }

  /**
   * Reserves frames for `made` new pages, and for the copies of held pages that snapshots need.
   * @throws HarmonyError TOO_LARGE
   */
  reserve(made: number): void {
    const { pool, snapshots } = this.core
    let count = made
    if (snapshots.any) for (const page of this.pages) if (snapshots.needsCopy(page)) count++
    if (count > 0 && !pool.reserve(count)) throw exhausted(pool.frames)
  }

  /** Call it before the first change of the page. */
  edit(page: PageId, frame: number): void {
    const { pool, snapshots, source } = this.core
    if (this.writing.includes(frame)) return
    if (snapshots.needsCopy(page)) {
      const copy = source.allocate()
      pool.copy(frame, copy)
      snapshots.copied(page, copy)
    }
    this.core.filters?.forget(page)
    pool.beginWrite(frame)
    this.writing.push(frame)
  }

  /** Creates an empty page. */
  create(kind: number, level: number): { page: PageId; base: number } {
    const { pool, source, snapshots, pages } = this.core
    const page = source.allocate()
    const frame = pool.create(page)
    pool.pin(frame)
    this.frames.push(frame)
    this.pages.push(page)
    snapshots.made(page)
    this.core.hashIndex.reshape()
    pool.beginWrite(frame)
    this.writing.push(frame)
    const base = frame * pages.pageBytes
    pages.format(base, kind, level)
    return { page, base }
  }

  made(page: PageId): void {
    this.core.snapshots.made(page)
  }

  /** The tree no longer uses the page. */
  drop(page: PageId): void {
    this.dropped.push(page)
  }

  /** The change is complete, or was abandoned before it changed anything. */
  finish(): void {
    const { frames, writing, dropped } = this
    const { pool, snapshots } = this.core
    while (writing.length > 0) pool.endWrite(writing.pop()!)
    for (let i = 0; i < frames.length; i++) pool.unpin(frames[i]!)
    clear(frames)
    clear(this.pages)
    if (dropped.length === 0) return
    for (const page of dropped) snapshots.free(page)
    this.core.hashIndex.reshape()
    clear(dropped)
  }
}

/**
 * For such short lists, popping is faster than setting the length, which calls into the runtime.
 */
export function clear(list: unknown[]): void {
  while (list.length > 0) list.pop()
}
