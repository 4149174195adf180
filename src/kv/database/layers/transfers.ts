/**
 * What a database asks of the code for exports and imports. That code knows documents, so it lies
 * above this layer, and `assembly/` passes it in.
 */
import type { AbortSignalLike, ExportOptions } from '../../../api/types.ts'
import type { ByteRange } from '../../../base/bytes.ts'
import type { Backend, CoreReadOptions, CoreSnapshot, Data } from '../../ports/ports.ts'
import type { Importing } from '../backup/importing.ts'
import type { Chunked } from '../backup/stream-of.ts'
import type { ImportFile } from '../backup/taken-stream.ts'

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

/** Each part is loaded when it is first used. */
export interface TransferLayer {
  loadExport(): Promise<{ chunksOfExport(exporting: Exporting): Promise<Chunked> }>
  loadImport(): Promise<{ importFrom(file: ImportFile, importing: Importing): Promise<void> }>
}
