/**
 * The fields that a page declares, for a host that runs functions for it. Apps rely on schemas to
 * strip fields, so only this list tells the host that a stripped field was meant to be stored
 * (K15).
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

/**
 * Returns those of the paths that the page declares, and this schema does not. A page with an older
 * version has none: a new version is how an app drops fields.
 * @param ofPage From a guest. It may be cut off anywhere.
 */
export function newerAmong(paths: readonly Path[], definition: Definition, ofPage: Uint8Array): Path[] {
  if (paths.length === 0) return []
  const newer = new Set<number>()
  for (const reader = new ByteReader(ofPage); reader.remaining > 0 && !reader.failed; ) {
    const checksum = reader.varint()
    if (reader.varint() >= definition.version && !reader.failed) newer.add(checksum)
  }
  for (const place of fieldsOf(definition).places()) newer.delete(checksumOf(definition, place))
  return newer.size === 0 ? [] : paths.filter(path => newer.has(checksumOf(definition, path)))
}
