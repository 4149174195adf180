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

export function encodeFields(definitions: readonly Definition[]): Uint8Array {
  const writer = new ByteWriter(256)
  for (const one of definitions)
    for (const place of fieldsOf(one).places()) writer.varint(checksumOf(one, place)).varint(one.version)
  return writer.finish()
}

export class DeclaredFields {
  private readonly bytes: Uint8Array
  /** The versions by the checksums, without the fields that this definition declares. */
  private readonly unknown = new Map<Definition, ReadonlyMap<number, number>>()

  /** @param bytes Perhaps from a guest. They may be cut off anywhere. */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  /** Those of the paths that only the page declares, and the version of its schema. */
  unknownAmong(among: readonly Path[], definition: Definition): { paths: Path[]; version: number } {
    const versionOf = (path: Path) => {
      const unknown = this.unknownTo(definition)
      return unknown.size === 0 ? undefined : unknown.get(checksumOf(definition, path))
    }
    const paths = among.filter(path => versionOf(path) !== undefined)
    return { paths, version: paths[0] === undefined ? 0 : versionOf(paths[0])! }
  }

  private unknownTo(definition: Definition): ReadonlyMap<number, number> {
    if (this.unknown.has(definition)) return this.unknown.get(definition)!
    const versions = new Map<number, number>()
    for (const reader = new ByteReader(this.bytes); reader.remaining > 0 && !reader.failed; ) {
      const [checksum, version] = [reader.varint(), reader.varint()]
      if (!reader.failed) versions.set(checksum, version)
    }
    for (const place of fieldsOf(definition).places()) versions.delete(checksumOf(definition, place))
    this.unknown.set(definition, versions)
    return versions
  }
}
