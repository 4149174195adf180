/**
 * Keeps a host from sending the same large value twice over one connection: it replaces a value
 * that the guest already has with a reference (`value-table.ts`). It stores the identities of
 * values, not their bytes.
 */
import { ByteWriter } from '../../../base/byte-codec.ts'
import { crc32c } from '../../../base/checksum.ts'
import { keyText } from '../../../base/key-map.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { unpackBatches } from '../../../kv/ports/watch-batches.ts'
import type { Answer } from '../protocol/answers.ts'
import { chunkBytes } from '../protocol/send-queue.ts'
import { indexedType, partTypes, ValueTable } from '../protocol/value-table.ts'

interface Row {
  readonly key: Uint8Array
  readonly version: number
  /** A view of the packed bytes. */
  readonly value: Uint8Array
}

export class SentValues {
  private readonly table = new ValueTable<string, { readonly index: number; readonly length: number }>()

  /**
   * The results have to reach the guest in their order. Undefined: the answer has no large value.
   * @param encoded It ends with the answer's packed entries or batches.
   */
  indexed(answer: Answer, encoded: Uint8Array): Uint8Array | undefined {
    const found = encoded.length > chunkBytes ? largeRowsOf(answer) : undefined
    if (found === undefined || found.rows.length === 0) return undefined
    const { table } = this
    const writer = new ByteWriter(256).u8(indexedType)
    const shift = encoded.length - found.packed.length - found.packed.byteOffset
    let at = 0
    for (const { key, version, value } of found.rows) {
      const from = value.byteOffset + shift
      writer.u8(partTypes.literal).bytes(encoded.subarray(at, from))
      at = from + value.length
      // One commit can write a key twice.
      const identity = `${version} ${value.length} ${crc32c(value)} ${keyText(key)}`
      const known = table.use(identity)
      if (known !== undefined) writer.u8(partTypes.reference).varint(known.index)
      else {
        table.add(identity, { index: table.nextIndex, length: value.length })
        writer.u8(partTypes.value).bytes(value)
      }
    }
    return writer.u8(partTypes.literal).bytes(encoded.subarray(at)).finish()
  }
}

/** A replica asks for each row once, so its answers are left out. */
function largeRowsOf(answer: Answer): { readonly packed: Uint8Array; readonly rows: readonly Row[] } | undefined {
  const rows: Row[] = []
  if (answer.type === 'commits') {
    for (const { version, ops } of unpackBatches(answer.batches))
      for (const op of ops) if (op.type === 'put' && op.value.length > chunkBytes) rows.push({ ...op, version })
    return { packed: answer.batches, rows }
  }
  if (answer.type !== 'entries' && answer.type !== 'page') return undefined
  for (const reader = new EntryReader(answer.entries); reader.next();) {
    const { bytes, present, valueFrom, valueTo } = reader
    if (present && valueTo - valueFrom > chunkBytes)
      rows.push({ key: reader.key(), version: reader.timestamp(), value: bytes.subarray(valueFrom, valueTo) })
  }
  return { packed: answer.entries.bytes, rows }
}
