/**
 * Finishes an import that a release up to 0.10 has begun. Without `replace`, those wrote the file
 * straight into the data, batch by batch, so an interruption has left a part of it. The app cannot
 * read such a store (WHOLE1) until the same file is imported again. No new import begins this way.
 *
 * Each space has a row (`backup-rows.ts`) with the progress of the import there, which changes in
 * the same write as the data. So a write whose outcome is unknown can be looked up, and a second
 * import at the same time fails. The row of the database itself was the first to be created, and is
 * the last to be deleted. Before the others are deleted, it says that the whole file was written:
 * from then on, a space without a row is complete.
 *
 * The catalog, which lists the collections, is written last, as the progress row is deleted.
 */

import * as advice from '../../base/advice.ts'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import type { ByteRange } from '../../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { type Timestamp, timestamp } from '../../base/ids.ts'
import { keyText } from '../../base/key-map.ts'
import { asksForBase } from '../../engine/raft-group/version-base.ts'
import { parseVersion } from '../../engine/raft-group/versioned.ts'
import { timeoutClock } from '../../kv/clocks/timeout-clock.ts'
import type { Importing } from '../../kv/database/backup/importing.ts'
import { untilShown } from '../../kv/database/live/live-query-registry.ts'
import { readDefaults, storeReads, transferMs } from '../../kv/options/options.ts'
import { EntryReader } from '../../kv/ports/entries.ts'
import type { CoreOp, Data } from '../../kv/ports/ports.ts'
import { spaceNames } from '../../kv/ports/space-snapshots.ts'
import { withoutOlderBlocks } from '../../kv/replacement/blocks.ts'
import { deletionOf, rowsIn, writeTimeoutMs } from '../../kv/replacement/replacement.ts'
import {
  catalogRow,
  documents,
  importRow,
  isCatalog,
  isReplacingAt,
  replacedRanges,
  underReplacement,
} from '../../kv/rows/backup-rows.ts'
import { onlyOf } from '../../kv/rows/own-row.ts'
import { levelOfBatch, sameValues } from './check.ts'
import { patiently } from './patiently.ts'
import type { Batch, Source } from './source.ts'
import { lastLine } from './text-frame.ts'

const deletedAtOnce = 5_000

/** Whether an earlier release has left an import unfinished here. */
export const isResumable = async (core: Data): Promise<boolean> => (await readRow(core)).row !== undefined

interface Row {
  /** How far the file is imported: this space has all its entries before this position. */
  readonly position: number
  /** Identifies the file's content up to `position`. */
  readonly mark: string
  /** Release 0.4 was interrupted while it deleted the former data. */
  readonly clearing: boolean
}

interface Target {
  readonly core: Data
  row: Row | undefined
  /** Version of the row; 0 if there is none. */
  at: Timestamp
  /** The latest catalog in the file so far. Undefined: no collections. */
  catalog?: CoreOp
  /** The version of the last write that was answered. */
  written?: string
}

export class ResumedImport {
  private readonly importing: Importing
  private readonly source: Source
  private readonly targets = new Map<string, Promise<Target>>()
  private timeline: string | undefined
  /** The mark of the last batch. */
  private mark: string

  constructor(importing: Importing, source: Source) {
    this.importing = importing
    this.timeline = importing.lineage
    this.source = source
    this.mark = source.file ?? ''
  }

  /** @throws EXISTS */
  async begin(): Promise<void> {
    const { source } = this
    const main = await this.target(new Uint8Array())
    this.timeline ??= main.core.timeline?.()
    const { row } = main
    if (source.isLastLineAlone) return
    if (row === undefined || !this.isOf(row)) throw otherFile()
    const start = { position: 0, mark: this.mark, clearing: false }
    if (row.clearing) {
      await this.clear(main)
      await this.put(main, [], start)
    }
    // Also creates spaces without entries.
    for (const name of source.spaces) {
      const target = await this.target(name)
      // From the first entry on, all spaces have rows, or are complete.
      if (target.row === undefined && row.position === 0) await this.put(target, [], start)
    }
  }

  async write(batch: Batch): Promise<void> {
    const { space, ops, count, before, mark } = batch
    this.mark = mark
    await this.importing.requireLevel(levelOfBatch(batch), writeTimeoutMs)
    const target = await this.target(space)
    for (const op of ops) if (isCatalog(op)) target.catalog = op
    const main = await this.target(new Uint8Array())
    const { position, mark: known } = target.row ?? main.row ?? { position: 0, mark }
    const to = before + count
    if (position >= to && (position > to || mark === known)) return
    if (position > before && this.source.file === undefined) throw otherFile()
    // Only binary files, in which each entry is one row, are continued within a batch.
    const rest = ops.slice(Math.max(0, position - before))
    const rows = await withoutOlderBlocks(
      target.core,
      rest.filter(op => !isCatalog(op)),
    )
    await this.put(target, rows, { position: to, mark, clearing: false }, batch)
  }

  /** @param entries The number of entries in the file. */
  async finish(entries: number): Promise<void> {
    if (this.source.isLastLineAlone) return this.keepPart()
    const [main, ...others] = await Promise.all(this.targets.values())
    if ([main, ...others].some(target => (target?.row?.position ?? 0) > entries)) throw otherFile()
    if (others.length > 0) await this.put(main as Target, [], { position: entries, mark: this.mark, clearing: false })
    for (const target of [...others, main as Target])
      if (target.row !== undefined)
        await this.put(target, target.catalog === undefined ? [] : [target.catalog], undefined)
    const { core, written } = main as Target
    if (written !== undefined) await untilShown(core, written, timeoutClock(core.clock).now() + writeTimeoutMs)
  }

  /**
   * Ends the import where it is, for a user who has lost the file. The app may have written to the
   * store since, and must be able to get at that. Documents without their catalog are deleted,
   * because a new collection would take them for its own.
   */
  private async keepPart(): Promise<void> {
    for (const name of [...(await this.otherSpaces()), new Uint8Array()]) {
      const target = await this.target(name)
      if (target.row === undefined) continue
      if (onlyOf(await target.core.getMany([catalogRow], storeReads)) === undefined)
        await this.deleteAll(target, [documents])
      await this.put(target, [], undefined)
    }
  }

  /**
   * Whether this file can continue the import that has left this progress row. For a text file,
   * only its batches show that for certain.
   */
  private isOf({ mark, position }: Row): boolean {
    const { file } = this.source
    return file === undefined ? position === 0 || !mark.includes('.') : mark === file
  }

  private target(name: Uint8Array): Promise<Target> {
    const text = keyText(name)
    const known = this.targets.get(text)
    if (known !== undefined) return known
    const { core, whole } = this.importing
    const of = name.length === 0 ? core : whole!.space(name)
    const made = readRow(of).then(found => ({ core: of, ...found }))
    this.targets.set(text, made)
    return made
  }

  private async clear(main: Target): Promise<void> {
    const { whole } = this.importing
    for (const name of await this.otherSpaces())
      await patiently(main.core.clock, async () =>
        whole?.dropSpace(name, writeTimeoutMs, this.timeline, await whole.spaceId?.(name, writeTimeoutMs)),
      )
    await this.deleteAll(main, replacedRanges)
  }

  private async otherSpaces(): Promise<readonly Uint8Array[]> {
    const { whole } = this.importing
    return whole === undefined ? [] : spaceNames(whole, readDefaults)
  }

  private async deleteAll(target: Target, ranges: readonly ByteRange[]): Promise<void> {
    for (;;) {
      const rows = await rowsIn(target.core, ranges, deletedAtOnce)
      if (rows.length === 0) return
      await this.put(target, rows.map(deletionOf), target.row)
    }
  }

  /**
   * Writes the operations and the progress row in one step, exactly once.
   * @param from The batch that the operations come from.
   * @throws CONFLICT if another import writes at the same time; UNIQUE if a row of `from.absent`
   *   exists.
   */
  private async put(target: Target, ops: readonly CoreOp[], row: Row | undefined, from?: Batch): Promise<void> {
    const absent = from?.absent ?? []
    const { core } = target
    const rowOp: CoreOp =
      row === undefined ? { type: 'delete', key: importRow } : { type: 'put', key: importRow, value: encodeRow(row) }
    const request = {
      ops: [...ops, rowOp],
      checks: [{ key: importRow, at: target.at }, ...absent.map(key => ({ key, at: timestamp(0) })), asksForBase],
      lineage: this.timeline,
      idempotencyKey: undefined,
      timeoutMs: writeTimeoutMs + transferMs(ops),
    }
    await patiently(core.clock, async () => {
      try {
        const { version } = await core.write(request)
        Object.assign(target, { row, written: version, at: row === undefined ? timestamp(0) : parseVersion(version) })
      } catch (error) {
        const isGivenUp = core.timeline?.() !== this.timeline
        const found = isGivenUp ? undefined : await readRow(core).catch(() => undefined)
        if (found === undefined || found.at === target.at) {
          const isPresent = !isGivenUp && absent.length > 0 && isHarmonyError(error, 'CONFLICT') && !error.retryable
          throw isPresent ? sameValues(from!) : error
        }
        // The row has changed: an earlier attempt has succeeded, or another import runs.
        if (!isSame(found.row, row))
          throw new HarmonyError(
            'CONFLICT',
            'another import into this database is under way; wait until it has ended',
            { cause: error },
          )
        Object.assign(target, found)
      }
    })
  }
}

const otherFile = (): HarmonyError =>
  new HarmonyError(
    'EXISTS',
    `this database has a part of another file; import that one, or ${advice.replace} to delete the part. To keep just the part, import the line ${lastLine}`,
  )

const isSame = (a: Row | undefined, b: Row | undefined): boolean =>
  a?.position === b?.position && a?.mark === b?.mark && a?.clearing === b?.clearing

async function readRow(core: Data): Promise<Pick<Target, 'row' | 'at'>> {
  const entries = new EntryReader(await core.getMany([importRow], readDefaults))
  entries.next()
  if (!entries.present) return { row: undefined, at: timestamp(0) }
  if (isReplacingAt(entries)) throw underReplacement(false)
  return { row: decodeRow(entries.bytes.subarray(entries.valueFrom, entries.valueTo)), at: entries.timestamp() }
}

/** Format of the row: u8 1 | bool clearing | varint position | text mark. */
const rowFormat = 1

const encodeRow = ({ clearing, position, mark }: Row): Uint8Array =>
  new ByteWriter(128).u8(rowFormat).bool(clearing).varint(position).text(mark).finish()

/** @throws CORRUPT, VERSION_MISMATCH */
function decodeRow(bytes: Uint8Array): Row {
  const reader = new ByteReader(bytes)
  if (reader.u8() !== rowFormat)
    throw new HarmonyError('VERSION_MISMATCH', 'a newer version of HarmonyDB began an import here; finish it there')
  const row = { clearing: reader.bool(), position: reader.varint(), mark: reader.text() }
  if (!reader.done()) throw new HarmonyError('CORRUPT', 'the progress of the import in this database is damaged')
  return row
}
