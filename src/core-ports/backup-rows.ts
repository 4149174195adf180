/**
 * Which rows an export has. Rows with the tag 60 belong to no key of the user: the catalog of the
 * collections is 60 0000, and their documents and indexes begin at 60 0010. Those in between belong
 * to a living database, not to its data: drafts, guests, and the progress of an import. Of these,
 * only the blocked guests (60 0004) and the timers (60 000b 01) are saved. Higher tags are
 * reserved.
 */
import { type ByteRange, equalBytes, isInRange } from '../base/bytes.ts'
import { withDetails } from '../base/error-details.ts'
import { HarmonyError } from '../base/errors.ts'
import { collectionsTag as tag } from './encoding/range.ts'
import type { EntryReader } from './entries.ts'
import type { CoreOp } from './ports.ts'
import { receiptRows, scheduledRows } from './timer-rows.ts'

export const keysAndCatalog: ByteRange = { from: Uint8Array.of(0x10), to: Uint8Array.of(tag, 0, 1) }
const blocks: ByteRange = { from: Uint8Array.of(tag, 0, 4), to: Uint8Array.of(tag, 0, 5) }
export const documents: ByteRange = { from: Uint8Array.of(tag, 0, 0x10), to: Uint8Array.of(tag + 1) }

/** What an empty database does not have. */
export const dataRanges: readonly ByteRange[] = [keysAndCatalog, documents]

/** What an import replaces. Timers are about the data that they were scheduled with. */
export const replacedRanges: readonly ByteRange[] = [scheduledRows, receiptRows, ...dataRanges]

export const isReplaced = (key: Uint8Array): boolean =>
  key[0]! < tag ? key[0]! >= keysAndCatalog.from![0]! : replacedRanges.some(range => isInRange(key, range))

export const savedRanges: readonly ByteRange[] = [keysAndCatalog, blocks, scheduledRows, documents]

/** Whether a row is that of a blocked guest. Its id follows these bytes. */
export const isBlock = (bytes: Uint8Array, keyFrom = 0): boolean =>
  bytes[keyFrom] === tag && bytes[keyFrom + 1] === 0 && bytes[keyFrom + 2] === 4
export const blockPrefixBytes = 3

/** The catalog of the collections. */
export const catalogRow = Uint8Array.of(tag, 0, 0)

export const isCatalog = ({ key }: { readonly key: Uint8Array }): boolean => equalBytes(key, catalogRow)

/** The row of an import that is under way, or was interrupted. */
export const importRow = Uint8Array.of(tag, 0, 0x0f)

export const underImport = (): HarmonyError =>
  new HarmonyError(
    'CONFLICT',
    'an import into this database is under way, or was interrupted: wait until it has ended, or import the file again',
    { retryable: true },
  )

/** The value of that row during a staged replacement (IMPORT3). Release 0.4 leaves it alone. */
const replacingFormat = 2
export const replacingMark: CoreOp = { type: 'put', key: importRow, value: Uint8Array.of(replacingFormat) }
export const importRange: ByteRange = { from: importRow, to: Uint8Array.of(tag, 0, 0x0f, 0) }

export const isReplacingValue = (bytes: Uint8Array, from: number): boolean => bytes[from] === replacingFormat

export const isReplacingMark = (op: CoreOp): boolean =>
  op.type === 'put' && isReplacingValue(op.value, 0) && equalBytes(op.key, importRow)

/** @param row At the entry of `importRow`. */
export const isReplacingAt = (row: EntryReader | undefined): boolean =>
  row?.present === true && isReplacingValue(row.bytes, row.valueFrom)

export const underReplacement = (): HarmonyError =>
  withDetails(
    new HarmonyError('TIMEOUT', 'an import is replacing the data, and ends once the database can write; retry later'),
    { awaitsData: true },
  )

/** The head of a member's replica (`sync/replica/replica-layout.ts`). */
export const replicaRow = Uint8Array.of(0x70)

export const isSaved = (key: Uint8Array): boolean => savedRanges.some(range => isInRange(key, range))

/** Whether a row is an ordinary key with its value. */
export const isUsers = (bytes: Uint8Array, keyFrom = 0): boolean => (bytes[keyFrom] ?? 0) < tag
