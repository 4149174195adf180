/**
 * What a merge asks of the code that adds its batches. That code knows documents, so it lies above
 * this layer, and `app/assembly/rooms.ts` passes it in.
 */
import type { Database, MergeConflict } from '../../../api/types.ts'
import type { Item, MergeBatch } from '../../merge/batch.ts'
import type { Data, MergeConflicts, Merging } from '../../ports/ports.ts'
import type { DeclaredCollection } from '../layers/collection-layer.ts'

export interface Adding {
  readonly db: Database
  readonly core: Data & Merging
  /** Of the file. */
  readonly id: string
  readonly declared: readonly DeclaredCollection[]
  /**
   * The room is full, so an item that does not fit becomes a conflict instead of waiting (STAGE9).
   */
  readonly givesWay: boolean
}

/** The code is loaded when it is first used. */
export type LoadMerge = () => Promise<{
  addBatch(adding: Adding): Promise<void>
  conflictOf(core: MergeConflicts, batch: MergeBatch, item: Item): MergeConflict
}>
