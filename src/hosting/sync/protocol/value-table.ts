/**
 * Remembers the large values that a connection has carried to a guest, to avoid sending them twice.
 * Watches, live results and previews of drafts read the same rows again and again, so the host
 * sends a reference in place of a value that the guest has. Both ends make the same changes to
 * their tables, as with HPACK's dynamic table.
 *
 *   9 indexed  the parts of another message, each one of
 *              0 bytes literal  |  1 bytes value, which gets the next index  |  2 varint index
 */

import { assert } from '../../../base/assert.ts'
import { ByteReader } from '../../../base/byte-codec.ts'
import { concatAll, copyBytes } from '../../../base/bytes.ts'

export const indexedType = 9
export const partTypes = { literal: 0, value: 1, reference: 2 } as const
/** Part of the wire format, because both ends must evict the same values. */
const guestCapacity = { values: 512, bytes: 32 * 1024 * 1024 }
/** Far above any answer. */
export const hostMessageBytesMax = 2 ** 30

/** Evicts the least recently used values. */
export class ValueTable<Key, Value extends { readonly length: number }> {
  nextIndex = 0
  private readonly values = new Map<Key, Value>()
  private readonly capacity: typeof guestCapacity
  private bytes = 0

  constructor(capacity = guestCapacity) {
    this.capacity = capacity
  }

  use(key: Key): Value | undefined {
    const value = this.values.get(key)
    if (this.values.delete(key)) this.values.set(key, value!)
    return value
  }

  add(key: Key, value: Value): void {
    assert(!this.values.has(key), 'a value enters the table once')
    const { capacity } = this
    this.nextIndex++
    this.values.set(key, value)
    this.bytes += value.length
    for (const [oldest, { length }] of this.values) {
      if (this.bytes <= capacity.bytes && this.values.size <= capacity.values) return
      this.values.delete(oldest)
      this.bytes -= length
    }
  }
}

/**
 * Resolves the references in an `indexed` message, and returns other messages as they are.
 * Undefined for anything that no host sends.
 */
export function expanded(message: Uint8Array, table: ValueTable<number, Uint8Array>): Uint8Array | undefined {
  if (message[0] !== indexedType) return message
  const reader = new ByteReader(message.subarray(1))
  const parts: Uint8Array[] = []
  for (let bytes = 0; reader.remaining > 0;) {
    const type = reader.u8()
    const part = type === partTypes.reference ? table.use(reader.varint()) : reader.bytes()
    if (part === undefined || reader.failed || type > partTypes.reference) return undefined
    bytes += part.length
    if (bytes > hostMessageBytesMax) return undefined
    if (type === partTypes.value) table.add(table.nextIndex, copyBytes(part))
    parts.push(part)
  }
  return concatAll(parts)
}
