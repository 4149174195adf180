/**
 * The fields that a page declares, for a host or a tab that runs functions for it (K15, D29).
 *
 *   { varint checksum of the collection and path | varint version of the schema }…
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import type { Path } from '../format/values.ts'
import type { Definition } from './definitions.ts'
import { digestOf } from './drawn-ids.ts'
import { fieldsOf, placeOf } from './field-tree.ts'

const checksumOf = ({ name }: Definition, path: Path): number => digestOf([name, ...placeOf(path)])
/** For a field that release 0.5 does not find in its own schema, and would take for a newer one. */
const laterChecksumOf = ({ name }: Definition, path: Path): number => digestOf([name, ...placeOf(path), 0])

export function encodeFields(definitions: readonly Definition[]): Uint8Array {
  const writer = new ByteWriter(256)
  for (const one of definitions) {
    const checksums = new Set(
      fieldsOf(one)
        .places()
        .map(place => checksumOf(one, place)),
    )
    for (const place of fieldsOf(one).allPlaces())
      if (!checksums.has(checksumOf(one, place))) checksums.add(laterChecksumOf(one, place))
    for (const checksum of checksums) writer.varint(checksum).varint(one.version)
  }
  return writer.finish()
}

const known = new WeakMap<Definition, ReadonlySet<number>>()

export class DeclaredFields {
  private readonly bytes: Uint8Array
  /** By the checksums. Most runs strip nothing, and never ask. */
  private versions: Map<number, number> | undefined

  /** @param bytes Perhaps from a guest. They may be cut off anywhere. */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  /** The version of the page's schema, if that declares the field. */
  versionAt(definition: Definition, path: Path): number | undefined {
    if (this.versions === undefined) {
      this.versions = new Map()
      for (const reader = new ByteReader(this.bytes); reader.remaining > 0 && !reader.failed; ) {
        const [checksum, version] = [reader.varint(), reader.varint()]
        if (!reader.failed) this.versions.set(checksum, version)
      }
    }
    return this.versions.get(checksumOf(definition, path)) ?? this.versions.get(laterChecksumOf(definition, path))
  }

  /** Whether the page declares the field, and this definition does not. */
  isUnknownTo(definition: Definition, path: Path): boolean {
    if (this.versionAt(definition, path) === undefined) return false
    if (!known.has(definition)) {
      const places = [...fieldsOf(definition).places(), ...fieldsOf(definition).allPlaces()]
      known.set(definition, new Set(places.map(place => checksumOf(definition, place))))
    }
    return !known.get(definition)!.has(checksumOf(definition, path))
  }
}
