/** Reads the list of fields that another page's schemas declare (`declared-fields.ts`). */
import { ByteReader } from '../../../base/byte-codec.ts'
import type { Path } from '../format/values.ts'
import { checksumOf, checksumOfMark, checksumOfVersion, laterChecksumOf } from './declared-fields.ts'
import type { Definition } from './definitions.ts'
import { fieldsOf } from './field-tree.ts'

const known = new WeakMap<Definition, ReadonlySet<number>>()

export function declares(definition: Definition, path: Path): boolean {
  const tree = fieldsOf(definition)
  if (!known.has(definition))
    known.set(definition, new Set([...tree.places(), ...tree.allPlaces()].map(one => checksumOf(definition, one))))
  return known.get(definition)!.has(checksumOf(definition, tree.generalized(path)))
}

export class DeclaredFields {
  private readonly bytes: Uint8Array
  /** Schema versions by field checksum. Built lazily, because most runs strip nothing. */
  private versions: Map<number, number> | undefined

  /** @param bytes The encoded list. It may come from a guest, and be truncated anywhere. */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  private get(checksum: number): number | undefined {
    if (this.versions === undefined) {
      this.versions = new Map()
      for (const reader = new ByteReader(this.bytes); reader.remaining > 0 && !reader.failed;) {
        const [checksum, version] = [reader.varint(), reader.varint()]
        if (!reader.failed) this.versions.set(checksum, version)
      }
    }
    return this.versions.get(checksum)
  }

  /** The version of the page's schema, if that declares the field. */
  versionAt(definition: Definition, path: Path): number | undefined {
    return (
      this.get(checksumOf(definition, path)) ??
      this.get(laterChecksumOf(definition, fieldsOf(definition).generalized(path)))
    )
  }

  /** The version of the page's schema. Undefined if the page lacks the collection. */
  versionOf(definition: Definition): number | undefined {
    if (this.get(checksumOfMark()) !== undefined) return this.get(checksumOfVersion(definition))
    const places = fieldsOf(definition).allPlaces()
    for (const place of [[definition.key], ...places]) {
      const version = this.versionAt(definition, place)
      if (version !== undefined) return version
    }
    // Release 0.6 lists nothing for a schema that shows no fields, so the page may have had it.
    return places.length === 0 ? 1 : undefined
  }

  /** Whether the page declares the field, and this definition does not. */
  isUnknownTo(definition: Definition, path: Path): boolean {
    return this.versionAt(definition, path) !== undefined && !declares(definition, path)
  }
}
