/**
 * What the code that changes a B+ tree (`change.ts`) needs from its surroundings. There are two
 * implementations, so the same splits and merges serve both the owner (the thread that made the
 * pool) working alone, and several threads that write at once.
 */

import type { PageId } from '../buffer-pool/page-source.ts'
import type { SupersededSink } from '../mvcc/superseded.ts'
import type { HashIndex } from './hash-index.ts'
import type { Chains } from './overflow.ts'
import type { Pages, RestOrder } from './page.ts'

/**
 * The tree being changed: the owner's (`storage/btree/tree-core.ts`), or the same one as another
 * thread sees it (`storage/threads/shared-writer.ts`).
 */
export interface ChangedTree extends RestOrder {
  root: PageId
  readonly pages: Pages
  readonly chains: Chains
  /** Undefined while several threads change the tree. */
  readonly hashIndex?: HashIndex
  /** Takes over the values that changes replace or remove. Undefined without a history. */
  readonly superseded?: SupersededSink | undefined
  /** Nothing refers to this overflow chain any more. It is freed at the end of the batch. */
  unlink(first: PageId, total: number): void
}

/**
 * The pages that one change uses: pinned by the owner (`storage/btree/held-pages.ts`), latched by
 * other threads (`storage/threads/latched-pages.ts`).
 */
export interface PageAccess {
  /** Pins or latches the page until `finish`, and returns its frame. @throws PageMiss */
  hold(page: PageId): number
  /** Reserves frames for `made` new pages before anything is changed. */
  reserve(made: number): void
  /** Call it before the first change of the page. */
  edit(page: PageId, frame: number): void
  create(kind: number, level: number): { page: PageId; base: number }
  /** Reports a new page of an overflow chain, which no existing snapshot can read. */
  made(page: PageId): void
  /** The tree no longer uses the page. */
  drop(page: PageId): void
  /** The change is complete, or was abandoned before it changed anything. */
  finish(): void
}
