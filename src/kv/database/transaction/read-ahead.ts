/**
 * A prefetch: entries that a transaction has fetched in one request, for reads that it expects to
 * make. This only saves messages. Each later read still sees the transaction's own writes, and
 * enters the read set only when it is made.
 */
import { KeyMap } from '../../../base/key-map.ts'
import { type EntryPacker, EntryReader, type PackedEntries } from '../../ports/entries.ts'

interface Found {
  readonly at: number
  readonly valueFrom: number
  readonly valueTo: number
}

export class ReadAhead {
  /**
   * Identifies the snapshot by the transaction's count of renewals. In a later one, this is stale.
   */
  readonly renewals: number
  readonly bytes: Uint8Array
  /** Null: absent. */
  private readonly found = new KeyMap<Found | null>()

  constructor(keys: readonly Uint8Array[], entries: PackedEntries, renewals: number) {
    this.renewals = renewals
    this.bytes = entries.bytes
    const reader = new EntryReader(entries)
    for (const key of keys) {
      reader.next()
      const { present, valueFrom, valueTo } = reader
      this.found.set(key, present ? { at: reader.timestamp(), valueFrom, valueTo } : null)
    }
  }

  /** Undefined unless it has all of these keys. */
  entriesOf(packer: EntryPacker, keys: readonly Uint8Array[]): PackedEntries | undefined {
    packer.reset()
    for (const key of keys) {
      const found = this.found.get(key)
      if (found === undefined) return undefined
      if (found === null) packer.absent()
      else packer.add(key, key.length, found.at, this.bytes, found.valueFrom, found.valueTo)
    }
    return packer.finish()
  }
}
