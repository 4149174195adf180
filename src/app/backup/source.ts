/** What an import reads: batches of entries, whatever the form of the file. */
import type { CoreOp } from '../../kv/ports/ports.ts'

export interface Batch {
  /** The encoded name; empty for the database itself. */
  readonly space: Uint8Array
  readonly ops: readonly CoreOp[]
  /** How many entries of the file these are, if some have several rows. */
  readonly count: number
  /** Rows that must be absent before: documents, and their entries in unique indexes. */
  readonly absent: readonly Uint8Array[]
  /** How many entries of the file come before it. */
  readonly before: number
  /** Identifies the file up to the end of this batch. */
  readonly mark: string
}

export interface Source {
  /** Identifies the content of the file. Undefined if only its batches can. */
  readonly file: string | undefined
  /** By the clock of the peer that wrote it. */
  readonly savedAtMs: number | undefined
  /** The spaces that the file has, even empty ones, as far as its head names them. */
  readonly spaces: readonly Uint8Array[]
  /**
   * Known after the last batch: the file is a line feed. Earlier versions wrote that as the text of
   * an empty database, and so does a script whose download has failed.
   */
  readonly isBlank: boolean
  /** @throws CORRUPT, also at the end if that is missing. */
  batches(): AsyncGenerator<Batch>
}
