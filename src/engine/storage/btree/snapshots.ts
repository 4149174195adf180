/**
 * Copy-on-write snapshots: a reader keeps seeing one state of the B+ tree while writes go on.
 *
 * Taking a snapshot only records the root. The tree goes on changing its pages in place, but before
 * a page first changes after the newest snapshot, its content is copied to a new page. That
 * snapshot maps the page's number to the copy. An older snapshot without a copy of its own uses
 * that of a younger one, because the page did not change between the two.
 *
 *   take S1
 *   page 7 changes   S1.copies = { 7: 21 }
 *   take S2
 *   page 7 changes   S2.copies = { 7: 22 }
 *   page 9 changes   S2.copies = { 7: 22, 9: 23 }
 *
 * S1 now reads page 7 from 21, page 9 from 23, and every other page from the tree itself.
 *
 * Garbage collection happens in `release`: the next older snapshot inherits what it can still read,
 * and the rest is freed. Releasing S2 frees 22, because S1 has its own copy of page 7, and passes
 * 23 to S1. Releasing S1 then frees 21 and 23. Pages that the tree drops are kept and freed
 * likewise.
 *
 * Snapshots end with the process. `mvcc/mvcc.ts` keeps past versions for reads that come later.
 *
 * Invariants
 * - `copies` of a snapshot holds the earlier content of pages that changed after it and before the
 *   next younger snapshot was taken. So a snapshot sees a page as the copy in the first of these
 *   maps, from its own on to younger ones, or else as the page itself.
 * - `fresh` holds pages made since the snapshot was taken: no snapshot sees them, so they are
 *   neither copied nor kept.
 * - `freed` holds pages dropped since then that this snapshot or an older one may still read: they
 *   are freed when those are released.
 * - Chains (`storage/btree/overflow.ts`) never change, so their pages are never copied.
 */
import { assert } from '../../../base/assert.ts'
import type { PageId } from '../buffer-pool/page-source.ts'

export class TreeSnapshot {
  readonly root: PageId
  readonly shape: number
  readonly copies = new Map<PageId, PageId>()
  readonly fresh = new Set<PageId>()
  readonly freed: PageId[] = []
  /** The next older and younger retained snapshots. */
  older: TreeSnapshot | undefined
  younger: TreeSnapshot | undefined
  released = false

  constructor(root: PageId, shape: number, older: TreeSnapshot | undefined) {
    this.root = root
    this.shape = shape
    this.older = older
  }

  /** Returns the page that holds the content that `page` had when the snapshot was taken. */
  resolve(page: PageId): PageId {
    let at: TreeSnapshot | undefined = this
    while (at !== undefined) {
      const copy = at.copies.get(page)
      if (copy !== undefined) return copy
      at = at.younger
    }
    return page
  }
}

export class TreeSnapshots {
  private newest: TreeSnapshot | undefined
  /** Number of retained snapshots. */
  count = 0
  /** Copies and pages to be freed later, over all snapshots. */
  pagesKept = 0
  private readonly reallyFree: (page: PageId) => void

  constructor(reallyFree: (page: PageId) => void) {
    this.reallyFree = reallyFree
  }

  get any(): boolean {
    return this.newest !== undefined
  }

  take(root: PageId, shape: number): TreeSnapshot {
    const snapshot = new TreeSnapshot(root, shape, this.newest)
    if (this.newest !== undefined) this.newest.younger = snapshot
    this.newest = snapshot
    this.count++
    return snapshot
  }

  /** Must the page be copied before it changes? */
  needsCopy(page: PageId): boolean {
    const { newest } = this
    return newest !== undefined && !newest.fresh.has(page) && !newest.copies.has(page)
  }

  copied(page: PageId, copy: PageId): void {
    assert(this.newest !== undefined, 'a copy without a snapshot')
    this.newest.copies.set(page, copy)
    this.pagesKept++
  }

  made(page: PageId): void {
    this.newest?.fresh.add(page)
  }

  /** The current tree no longer uses the page. */
  free(page: PageId): void {
    const { newest } = this
    if (newest === undefined) return this.reallyFree(page)
    // The snapshot does not need it: it never saw the page, or has a copy.
    if (newest.fresh.delete(page) || newest.copies.has(page)) this.reallyFree(page)
    else {
      newest.freed.push(page)
      this.pagesKept++
    }
  }

  release(snapshot: TreeSnapshot): void {
    assert(!snapshot.released, 'a snapshot is released twice')
    snapshot.released = true
    this.count--
    const { older, younger } = snapshot
    if (older === undefined) {
      this.pagesKept -= snapshot.copies.size + snapshot.freed.length
      for (const copy of snapshot.copies.values()) this.reallyFree(copy)
      for (const page of snapshot.freed) this.reallyFree(page)
    } else {
      for (const [page, copy] of snapshot.copies) {
        // The older snapshot has its own copy or never saw the page: only this one used the copy.
        if (older.copies.has(page) || older.fresh.has(page)) {
          this.pagesKept--
          this.reallyFree(copy)
        } else older.copies.set(page, copy)
      }
      for (const page of snapshot.freed) {
        if (older.fresh.delete(page) || older.copies.has(page)) {
          this.pagesKept--
          this.reallyFree(page)
        } else older.freed.push(page)
      }
      for (const page of snapshot.fresh) older.fresh.add(page)
      older.younger = younger
    }
    if (younger !== undefined) younger.older = older
    else this.newest = older
  }

  /**
   * Pages that no root reaches but that are not free yet: copies, and dropped pages kept for
   * snapshots.
   */
  *kept(): Generator<PageId> {
    for (let at = this.newest; at !== undefined; at = at.older) {
      yield* at.copies.values()
      yield* at.freed
    }
  }
}
