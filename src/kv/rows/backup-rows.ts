/**
 * The key ranges and marker rows that exports and imports work on: which rows a backup contains,
 * which ones an import replaces, and the row that marks an unfinished import.
 * `engine/raft-group/system-rows.ts` has the table of all system rows.
 */

import * as advice from '../../base/advice.ts'
import { type ByteRange, equalBytes, keySuccessor } from '../../base/bytes.ts'
import { withDetails } from '../../base/error-details.ts'
import { HarmonyError } from '../../base/errors.ts'
import { isInRanges, rangeOf, rangesFor, systemRows, systemTag, userKeys } from '../../engine/raft-group/system-rows.ts'
import type { EntryReader } from '../ports/entries.ts'
import type { CoreOp } from '../ports/ports.ts'
import { isKeyedRow } from './result-rows.ts'

export const documents: ByteRange = rangeOf(systemRows.documents)

/** The ranges in which an empty database has no rows. */
export const dataRanges = rangesFor('data')
export const replacedRanges = rangesFor('replaced')
export const savedRanges = rangesFor('exported')
export const savedWithoutKeys = savedRanges.filter(({ from }) => !isKeyedRow(from!))

/** Whether an import replaces this key. Every read asks, so user keys have a fast path. */
export const isReplaced = (key: Uint8Array): boolean =>
  key[0]! < systemTag ? key[0]! >= userKeys.from![0]! : isInRanges(key, replacedRanges)

const blocks = systemRows.blockedGuests.from

/** Whether a row is that of a blocked guest. Its id follows these bytes. */
export const isBlock = (bytes: Uint8Array, keyFrom = 0): boolean =>
  blocks.every((byte, i) => bytes[keyFrom + i] === byte)
export const blockPrefixBytes = blocks.length

/** The catalog of the collections. */
export const catalogRow = systemRows.catalog.from

export const isCatalog = ({ key }: { readonly key: Uint8Array }): boolean => equalBytes(key, catalogRow)

/**
 * The mark of a space that has only a part of its data (IMPORT3). Its value is `replacingMark`, or
 * the progress of an import that an earlier release has begun (`app/backup/resume.ts`).
 */
export const importRow = systemRows.importProgress.from

export const underImport = (): HarmonyError =>
  new HarmonyError(
    'CONFLICT',
    'an import into this database is under way, or was interrupted: wait until it has ended, or import the file again',
    { retryable: true },
  )

/** The value of that row during a staged replacement (IMPORT3). */
const replacingFormat = 2
export const replacingMark: CoreOp = { type: 'put', key: importRow, value: Uint8Array.of(replacingFormat) }
export const importRange: ByteRange = { from: importRow, to: keySuccessor(importRow) }

export const isReplacingValue = (bytes: Uint8Array, from: number): boolean => bytes[from] === replacingFormat

export const putsMark = (op: CoreOp): boolean => op.type === 'put' && equalBytes(op.key, importRow)

/** @param row At the entry of `importRow`. */
export const isReplacingAt = (row: EntryReader | undefined): boolean =>
  row?.present === true && isReplacingValue(row.bytes, row.valueFrom)

/** @param isOlder An earlier release has begun the import, so no peer finishes it by itself. */
export const underReplacement = (isOlder: boolean): HarmonyError =>
  withDetails(
    new HarmonyError(
      'TIMEOUT',
      isOlder
        ? 'this database has only a part of its data, because an import by an earlier version of HarmonyDB is unfinished. Unless that still runs, import or restore the same file again'
        : `an import is replacing the data, and ends once the database can write; retry later, or pass ${advice.longerTimeout}. If a witness is full, raise its limit`,
    ),
    { awaitsData: true },
  )

/** The head of a member's replica (`sync/replica/replica-layout.ts`). */
export const replicaRow = Uint8Array.of(0x70)

export const isSaved = (key: Uint8Array): boolean => isInRanges(key, savedRanges)

/** Whether a row is an ordinary key with its value. */
export const isUsers = (bytes: Uint8Array, keyFrom = 0): boolean => (bytes[keyFrom] ?? 0) < systemTag
