/**
 * Prepares rows for compression. Most rows are index entries: their keys begin alike, and end with
 * the id that is their value. Each id comes many times, too far apart for DEFLATE.
 *
 *   rows  = bytes heads | bytes tags | bytes keys | values        columns compress better
 *   head  = varint shared with the key before | varint shared with the end of the value
 *   key   = bytes between those two
 *   tag   = varint 0 no value, 1 the next of `values`, 1 + n the nth last of the short values
 *
 * An encoder and its decoder remember short values from one call to the next.
 */
import { ByteReader, ByteWriter } from '../byte-codec.ts'
import { concatBytes, copyBytes } from '../bytes.ts'
import { keyText } from '../key-map.ts'

export interface Row {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
}

const shortBytesMax = 80
/** Then both sides forget them all. */
const rememberedMax = 2 ** 16
const empty: Uint8Array = new Uint8Array(0)

export class RowEncoder {
  private readonly numbers = new Map<string, number>()

  encode(rows: Iterable<Row>): Uint8Array {
    const [heads, tags, keys, values] = [new ByteWriter(), new ByteWriter(), new ByteWriter(), new ByteWriter()]
    let before = empty
    for (const { key, value } of rows) {
      const ending = value ?? empty
      let end = key.length
      for (let at = ending.length; end > 0 && at > 0 && key[end - 1] === ending[at - 1]; at--) end--
      let start = 0
      while (start < end && start < before.length && key[start] === before[start]) start++
      heads.varint(start).varint(key.length - end)
      keys.bytes(key.subarray(start, end))
      const tag = value === undefined ? 0 : this.tagOf(value)
      tags.varint(tag)
      if (tag === 1) values.bytes(ending)
      before = key
    }
    return new ByteWriter().bytes(heads.peek()).bytes(tags.peek()).bytes(keys.peek()).raw(values.peek()).finish()
  }

  private tagOf(value: Uint8Array): number {
    if (value.length > shortBytesMax) return 1
    const { numbers } = this
    const text = keyText(value)
    const number = numbers.get(text)
    if (number !== undefined) return 1 + numbers.size - number
    if (numbers.size === rememberedMax) numbers.clear()
    numbers.set(text, numbers.size)
    return 1
  }
}

export class RowDecoder {
  private readonly remembered: Uint8Array[] = []

  /**
   * Never throws. Undefined if the bytes are malformed, or past a limit. Values are views, and rows
   * may share one.
   * @param bytesMax Of all keys and values.
   */
  decode(bytes: Uint8Array, bytesMax: number, rowsMax: number): Row[] | undefined {
    const values = new ByteReader(bytes)
    const column = (): ByteReader => new ByteReader(values.bytes())
    const [heads, tags, keys] = [column(), column(), column()]
    const rows: Row[] = []
    for (let before = empty, left = bytesMax; heads.remaining > 0;) {
      const start = heads.varint()
      const end = heads.varint()
      const middle = keys.bytes()
      const value = this.valueFor(tags.varint(), values)
      const ending = value ?? empty
      left -= start + middle.length + end + ending.length
      if (left < 0 || rows.length >= rowsMax || start > before.length || end > ending.length) return undefined
      before = concatBytes(before.subarray(0, start), middle, ending.subarray(ending.length - end))
      rows.push({ key: before, value })
    }
    return [heads, tags, keys, values].every(reader => reader.done()) ? rows : undefined
  }

  private valueFor(tag: number, values: ByteReader): Uint8Array | undefined {
    const { remembered } = this
    if (tag === 0) return undefined
    if (tag > 1 + remembered.length) values.fail()
    if (tag > 1) return remembered.at(1 - tag)
    const value = values.bytes()
    if (value.length > shortBytesMax) return value
    if (remembered.length === rememberedMax) remembered.length = 0
    remembered.push(copyBytes(value))
    return value
  }
}
