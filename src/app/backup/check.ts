/**
 * Checks the batches of an export file, to find damage, duplicates and what the destination could
 * not store before an import changes anything. It also measures the space that the import needs.
 */

import { HarmonyError } from '../../base/errors.ts'
import { KeyMap } from '../../base/key-map.ts'
import { formatLevels } from '../../base/levels.ts'
import { spacesMax } from '../../engine/raft-group/space-rows.ts'
import { type TakenStream, takeStream } from '../../kv/database/backup/taken-stream.ts'
import type { DeclaredCollection } from '../../kv/database/layers/collection-layer.ts'
import { hasBlobs } from '../../kv/encoding/blobs.ts'
import { spaceNameBytesMax } from '../../kv/options/limits.ts'
import { invalid } from '../../kv/options/options.ts'
import type { CoreOp } from '../../kv/ports/ports.ts'
import { isCatalog } from '../../kv/rows/backup-rows.ts'
import { levelOfSaved, SavedRows } from '../collections/transfer/saved-rows.ts'
import { openSource } from './open-source.ts'
import { SeenKeys } from './seen-keys.ts'
import type { Batch, Source } from './source.ts'
import { chunksOf } from './streams.ts'
import { WitnessFile } from './witness-file.ts'

/** Where a file is to be stored. */
export interface Destination {
  /** The collections of the app. Without them, documents of any version are taken. */
  readonly declared: readonly DeclaredCollection[]
  /** False for a single space. */
  readonly hasSpaces: boolean
  readonly hasWitness?: boolean
}

/** Bytes that a row takes for its version and its lengths. */
export const rowOverheadBytes = 12

export const rowBytesOf = (op: CoreOp): number =>
  op.key.length + (op.type === 'put' ? op.value.length : 0) + rowOverheadBytes

export interface ExportReport {
  readonly entries: number
  readonly bytes: number
  /** When the file was saved, by the clock of the peer that wrote it. Undefined for text. */
  readonly savedAtMs: number | undefined
}

/**
 * @param onProgress Called now and then with what was read so far.
 * @throws CORRUPT, VERSION_MISMATCH, VALIDATION, TOO_LARGE, UNIQUE (see `sameValues`), ABORTED (the
 *   stream failed).
 */
export async function checkExport(stream: unknown, onProgress?: (report: ExportReport) => void): Promise<ExportReport> {
  const { report } = await checkFor({ declared: [], hasSpaces: true }, takeStream(stream), onProgress)
  return report
}

/**
 * Reads a file without storing it.
 * @throws As `checkExport`.
 */
export async function checkFor(
  destination: Destination,
  stream: TakenStream,
  onProgress: (report: ExportReport) => void = () => {},
): Promise<{ readonly report: ExportReport; readonly isBlank: boolean; readonly found: FileCheck }> {
  let bytes = 0
  try {
    const source = await openSource(chunksOf(stream), more => {
      bytes += more
    })
    const found = new FileCheck(destination, source)
    const report = (): ExportReport => ({ entries: found.entries, bytes, savedAtMs: source.savedAtMs })
    for await (const batch of source.batches()) {
      found.add(batch)
      onProgress(report())
    }
    return { report: report(), isBlank: source.isBlank, found }
  } finally {
    stream.cancel()
  }
}

/** Its fields describe the batches so far. */
export class FileCheck {
  entries = 0
  /** The format level that a room needs to store them. */
  level = 1
  /** The most space that the import takes: the rows so far, and the checks of one batch. */
  peakBytes = 0
  readonly witnessFile = new WitnessFile()
  private readonly destination: Destination
  private readonly seen = new SeenKeys()
  private readonly spaces = new KeyMap<SavedRows>()
  private rowBytes = 0

  /** @throws VALIDATION, TOO_LARGE */
  constructor(destination: Destination, { spaces }: Source) {
    this.destination = destination
    for (const space of [new Uint8Array(), ...spaces]) this.rowsOf(space)
  }

  /** @throws As `checkExport`. */
  add(batch: Batch): void {
    const { space, ops, absent, before, count } = batch
    const rows = this.rowsOf(space)
    this.witnessFile.add(batch)
    for (const op of ops) {
      rows.check(op)
      this.rowBytes += rowBytesOf(op)
    }
    const checkBytes = absent.reduce((sum, key) => sum + key.length + rowOverheadBytes, 0)
    this.peakBytes = Math.max(this.peakBytes, this.rowBytes + checkBytes)
    this.level = Math.max(this.level, levelOfBatch(batch))
    for (const key of absent) if (!this.seen.add(space, key)) throw sameValues(batch)
    this.entries = before + count
  }

  private rowsOf(space: Uint8Array): SavedRows {
    const { spaces, destination } = this
    const rows = spaces.get(space) ?? new SavedRows(destination.declared)
    spaces.set(space, rows)
    assertSpace(destination, space)
    // The set includes the database itself, which does not count as a space.
    if (spaces.size - 1 <= spacesMax) return rows
    throw new HarmonyError('TOO_LARGE', `the file has more than ${spacesMax} spaces, the limit of a database`)
  }
}

/** @throws VALIDATION, TOO_LARGE */
function assertSpace({ hasSpaces, hasWitness }: Destination, name: Uint8Array): void {
  if (name.length > 0 && hasWitness) throw invalid('the file has spaces, and a room with a witness cannot have spaces')
  if (name.length > 0 && !hasSpaces)
    throw invalid('the file has several spaces; import it with the method of the database')
  if (name.length <= spaceNameBytesMax) return
  const message = `the name of a space takes at most ${spaceNameBytesMax} bytes, and one in the file has ${name.length}`
  throw new HarmonyError('TOO_LARGE', message)
}

/** The format level that a room needs to store these rows. @throws As `checkExport`. */
export const levelOfBatch = ({ ops }: Pick<Batch, 'ops'>): number =>
  ops.reduce(
    (level, op) => (op.type === 'put' && isCatalog(op) ? Math.max(level, levelOfSaved(op.value)) : level),
    hasBlobs(ops) ? formatLevels.valueWithBlob : 1,
  )

/** A text file can contain documents that conflict with each other. */
export const sameValues = ({ before, count }: Pick<Batch, 'before' | 'count'>): HarmonyError => {
  const entries = count === 1 ? `entry ${before + 1}` : `one of the entries ${before + 1} to ${before + count}`
  const message = `${entries} of the file is a document with the same id as an earlier one, or the same values in a unique index; remove one of them`
  return new HarmonyError('UNIQUE', message)
}
