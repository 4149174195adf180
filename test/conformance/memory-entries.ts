/** The entries of `MemoryCore`, and how they are packed for the API layer. */
import { EntryPacker, type PackedEntries } from '../../src/kv/ports/entries.ts'

export interface CoreEntry {
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly version: string
}

export const numberOf = (version: string): number => Number.parseInt(version, 16)

export function packed(entries: readonly (CoreEntry | undefined)[]): PackedEntries {
  const packer = new EntryPacker()
  for (const entry of entries) {
    if (entry === undefined) packer.absent()
    else {
      const { key, value, version } = entry
      packer.add(key, key.length, numberOf(version), value, 0, value.length)
    }
  }
  return packer.finish()
}

export const versionText = (version: number): string => version.toString(16).padStart(14, '0')
