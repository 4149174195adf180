/**
 * What a database asks of the code for exports, imports and merges. That code knows documents, so
 * it lies above this layer, and `assembly/` passes it in.
 */
import type { AbortSignalLike, Database, ExportOptions, MergeConflict } from '../../../api/types.ts'
import type { ByteRange } from '../../../base/bytes.ts'
import type { Item, MergeBatch } from '../../merge/batch.ts'
import type { Backend, CoreReadOptions, CoreSnapshot, Data, MergeConflicts, Merging } from '../../ports/ports.ts'
import type { Importing } from '../backup/importing.ts'
import type { Chunked } from '../backup/stream-of.ts'
import type { ImportFile } from '../backup/taken-stream.ts'
import type { DeclaredCollection } from './collection-layer.ts'

export interface Exporting {
  readonly core: Data
  /** The database, if all its spaces are exported. */
  readonly whole: Backend | undefined
  /** The state of `core`. */
  readonly snapshot: CoreSnapshot
  readonly read: CoreReadOptions
  readonly format: ExportOptions['format']
  readonly signal: AbortSignalLike | undefined
  /** Whether the rows of idempotency keys are saved. Default: false. */
  readonly withKeys?: boolean
  /** Which rows are saved, in place of those of an export. */
  readonly ranges?: readonly ByteRange[]
}

/** The position of an export in the order of the drafts. */
export interface BehindDrafts {
  /**
   * Resolves when the earlier drafts are committed or refused.
   * @throws NO_QUORUM, TIMEOUT, ABORTED
   */
  untilDecided(core: Data, timeoutMs: number, signal: AbortSignalLike | undefined): Promise<void>
  admitLater(): void
}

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

/** Each part is loaded when it is first used. */
export interface TransferLayer {
  loadExport(): Promise<{ chunksOfExport(exporting: Exporting): Promise<Chunked> }>
  loadImport(): Promise<{ importFrom(file: ImportFile, importing: Importing): Promise<void> }>
  loadMerge(): Promise<{
    addBatch(adding: Adding): Promise<void>
    conflictOf(core: MergeConflicts, batch: MergeBatch, item: Item): MergeConflict
  }>
}
