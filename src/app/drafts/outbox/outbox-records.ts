/**
 * Encodes and decodes the records of an outbox file (`file-outbox.ts`), the append-only log in
 * which drafts wait to be committed. A draft's *serial* is its number in that queue. Integers are
 * little-endian, varints and texts as in `base/byte-codec.ts`.
 *
 * A record:
 *    0   4  length of the whole record, these 4 bytes included
 *    4   4  CRC-32C of bytes 0…3 followed by bytes 8…length-1
 *    8   8  its own offset in the log
 *   16   1  type, below
 *   17      payload
 *
 *   type 1, outbox: format version u8 (1), id in 16 bytes, next serial varint
 *   type 2, draft: serial varint, id text, mutator text, refused bool, reason text, args to the end
 *   type 3, refusal: serial varint, reason text
 *   type 4, removal: serial varint
 *   type 5, attempt: serial varint (0: none)
 *   type 6, defaults: serial varint, revision varint, bytes to the end
 *   type 7, shift: serial varint, and a varint that is added to all serials from that one on
 *
 * The code of a refusal is a record of type 3 before it, with the serial 0 and the text "SERIAL
 * CODE". No draft has this serial. The author of a draft is such a record after it, with the text
 * "0 SERIAL HEXADECIMAL".
 *
 * A log may begin in the middle of a record, because a platform frees only whole pieces of it, and
 * a crash may leave a damaged record before a good one. So a reader looks for the next record at
 * every offset. Since a record names its offset, no value of an application can pass for one.
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { viewOf } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/checksum.ts'
import { hexDecode, hexEncode } from '../../../base/hex.ts'
import type { StoredDefaults, StoredDraft } from './outbox.ts'

export type OutboxRecord =
  | { readonly type: 'outbox'; readonly id: Uint8Array; readonly next: number }
  | { readonly type: 'draft'; readonly draft: StoredDraft }
  | { readonly type: 'refusal'; readonly serial: number; readonly reason: string; readonly code?: string | undefined }
  | { readonly type: 'code'; readonly serial: number; readonly code: string }
  | { readonly type: 'author'; readonly serial: number; readonly author: Uint8Array }
  | { readonly type: 'removal'; readonly serial: number }
  | { readonly type: 'attempt'; readonly serial: number }
  | { readonly type: 'defaults'; readonly serial: number; readonly defaults: StoredDefaults }
  | { readonly type: 'shift'; readonly serial: number; readonly by: number }

const version = 1
const headBytes = 17
const idBytes = 16
const types = ['outbox', 'draft', 'refusal', 'removal', 'attempt', 'defaults', 'shift'] as const

/** @param offset Where the record will be in the log. */
export function encodeRecord(record: OutboxRecord, offset: number): Uint8Array {
  if (record.type === 'code')
    return encodeRecord({ type: 'refusal', serial: 0, reason: `${record.serial} ${record.code}` }, offset)
  if (record.type === 'author')
    return encodeRecord({ type: 'code', serial: 0, code: `${record.serial} ${hexEncode(record.author)}` }, offset)
  const writer = new ByteWriter()
  writer
    .u32(0)
    .u32(0)
    .u64(offset)
    .u8(types.indexOf(record.type) + 1)
  if (record.type === 'outbox') writer.u8(version).raw(record.id).varint(record.next)
  else if (record.type === 'draft') {
    const { serial, id, mutator, reason, args } = record.draft
    writer.varint(serial).text(id).text(mutator)
    writer
      .bool(reason !== undefined)
      .text(reason ?? '')
      .raw(args)
  } else {
    writer.varint(record.serial)
    if (record.type === 'refusal') writer.text(record.reason)
    if (record.type === 'shift') writer.varint(record.by)
    if (record.type === 'defaults') writer.varint(record.defaults.revision).raw(record.defaults.bytes)
  }
  const bytes = writer.finish()
  const view = viewOf(bytes)
  view.setUint32(0, bytes.length, true)
  view.setUint32(4, checksum(bytes, 0, bytes.length), true)
  return bytes
}

export interface FoundRecords {
  /** In order. `newer`: a later version of HarmonyDB wrote this log. */
  readonly records: readonly OutboxRecord[] | 'newer'
  /** The end of the last record: nothing after it was ever acknowledged. */
  readonly end: number
}

/** @param start Offset of the first byte. */
export function decodeRecords(log: Uint8Array, start: number): FoundRecords {
  const view = viewOf(log)
  const records: OutboxRecord[] = []
  let end = start
  for (let at = 0; at + headBytes <= log.length;) {
    const length = view.getUint32(at, true)
    const fits = length >= headBytes && length <= log.length - at
    const isRecord =
      fits &&
      new ByteReader(log, at + 8).u64() === start + at &&
      view.getUint32(at + 4, true) === checksum(log, at, at + length)
    if (!isRecord) {
      at++
      continue
    }
    const record = decodeRecord(log, at + headBytes - 1, at + length)
    if (record === undefined) return { records: 'newer', end }
    records.push(record)
    at += length
    end = start + at
  }
  return { records, end }
}

/** Returns undefined for a record of a format that this release does not know. */
function decodeRecord(log: Uint8Array, from: number, to: number): OutboxRecord | undefined {
  const reader = new ByteReader(log, from, to)
  const type = types[reader.u8() - 1]
  let record: OutboxRecord
  if (type === 'outbox') {
    if (reader.u8() !== version) return undefined
    record = { type, id: reader.raw(idBytes), next: reader.varint() }
  } else if (type === 'draft') {
    const [serial, id, mutator, isRefused, reason] = [
      reader.varint(),
      reader.text(),
      reader.text(),
      reader.bool(),
      reader.text(),
    ]
    record = { type, draft: { serial, id, mutator, reason: isRefused ? reason : undefined, args: reader.rest() } }
  } else if (type === 'refusal') record = recordOfType3(reader.varint(), reader.text())
  else if (type === 'removal' || type === 'attempt') record = { type, serial: reader.varint() }
  else if (type === 'shift') record = { type, serial: reader.varint(), by: reader.varint() }
  else if (type === 'defaults')
    record = { type, serial: reader.varint(), defaults: { revision: reader.varint(), bytes: reader.rest() } }
  else return undefined
  return reader.done() ? record : undefined
}

function recordOfType3(serial: number, text: string): OutboxRecord {
  if (serial !== 0) return { type: 'refusal', serial, reason: text }
  const [refused, code = '', hex] = text.split(' ')
  const author = hex && hexDecode(hex)
  if (author) return { type: 'author', serial: Number(code), author }
  return { type: 'code', serial: Number(refused), code }
}

const checksum = (bytes: Uint8Array, from: number, to: number): number =>
  crc32c(bytes, crc32c(bytes, 0, from, from + 4), from + 8, to)
