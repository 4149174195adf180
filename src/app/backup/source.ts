/** Defines how an import sees its file: as batches of entries, whether it is binary or text. */
import type { CoreOp } from '../../kv/ports/ports.ts'

export interface Batch {
  /** The encoded name; empty for the database itself. */
  readonly space: Uint8Array
  readonly ops: readonly CoreOp[]
  /**
   * The number of file entries in this batch. An entry, such as a document, may have several rows.
   */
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
  /** When the file was saved, by the clock of the peer that wrote it. */
  readonly savedAtMs: number | undefined
  /** The spaces that the file has, even empty ones, as far as its head names them. */
  readonly spaces: readonly Uint8Array[]
  /**
   * Known after the last batch: the file is a line feed. Earlier versions wrote that as the text of
   * an empty database, and so does a script whose download has failed.
   */
  readonly isBlank: boolean
  /** Known after the last batch: the file has nothing but the last line of a text backup. */
  readonly isLastLineAlone: boolean
  /** @throws CORRUPT, also after the last batch if the file's end is missing. */
  batches(): AsyncGenerator<Batch>
}
