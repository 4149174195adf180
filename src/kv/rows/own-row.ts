/** Reads single rows from packed entries, such as those that the database keeps for itself. */
import { unwrap } from '../../base/errors.ts'
import { type Timestamp, timestamp } from '../../base/ids.ts'
import { decodeValue } from '../encoding/value-decode.ts'
import { EntryReader, type PackedEntries } from '../ports/entries.ts'

export function onlyOf(entries: PackedEntries): EntryReader | undefined {
  const reader = new EntryReader(entries)
  return reader.next() && reader.present ? reader : undefined
}

export interface RawRow {
  readonly at: number
  readonly value: Uint8Array
}

export function rawRows(entries: PackedEntries): (RawRow | undefined)[] {
  const rows: (RawRow | undefined)[] = []
  for (const row = new EntryReader(entries); row.next();)
    rows.push(row.present ? { at: row.timestamp(), value: row.bytes.slice(row.valueFrom, row.valueTo) } : undefined)
  return rows
}

/** One of the database's own rows, such as those about guests. */
export interface OwnRow {
  /** 0 if the row is absent. */
  readonly at: Timestamp
  readonly value: unknown
}

/** Reads the next entry as such a row. @throws CORRUPT, VERSION_MISMATCH */
export function nextRow(reader: EntryReader): OwnRow {
  if (!reader.next() || !reader.present) return { at: timestamp(0), value: undefined }
  return { at: reader.timestamp(), value: unwrap(decodeValue(reader.bytes, reader.valueFrom, reader.valueTo)) }
}
