/**
 * The fields that a page declares, for a host that runs functions for it. Apps rely on schemas to
 * strip fields, so only this list tells the host that a stripped field was meant to be stored
 * (K15).
 *
 *   { varint checksum of the collection and path | varint version of the schema }…
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import type { Fields } from '../format/layout.ts'
import type { Path } from '../format/values.ts'
import { declaredNames, namesIn, type Place } from '../inference/declared-names.ts'
import { zodNames } from '../inference/zod-names.ts'
import { digestOf } from './defaults.ts'
import type { Definition } from './definitions.ts'

/** A schema may contain itself. Outer fields come first. */
const depthMax = 5
const fieldsMax = 1000

const known = new WeakMap<object, readonly Place[]>()

function placesOf(definition: Definition): readonly Place[] {
  const { schema } = definition
  if (known.has(schema)) return known.get(schema)!
  const places: Place[] = []
  const objects = [{ place: [] as Place, around: (inner: unknown) => inner }]
  const namesAt = (place: Place, input: unknown): readonly unknown[] =>
    schema['~standard'].vendor === 'zod'
      ? (zodNames(schema, place).names ?? [])
      : [...(namesIn(declaredNames(definition, input as Fields))(place) ?? [])]
  for (const { place, around } of objects) {
    if (place.length === depthMax || places.length >= fieldsMax) break
    for (const wrap of [around, (inner: unknown) => around([inner])]) {
      // Validators also look at `constructor` and the like, to describe a value of a wrong type.
      const names = new Set(
        namesAt(place, wrap({}))
          .map(String)
          .filter(name => !(name in {}) && name !== 'toJSON'),
      )
      for (const name of names) {
        places.push([...place, name])
        objects.push({ place: [...place, name], around: inner => wrap({ [name]: inner }) })
      }
      if (names.size > 0) break
    }
  }
  known.set(schema, places)
  return places
}

const checksumOf = ({ name }: Definition, path: Path): number =>
  digestOf([name, ...path.filter(step => typeof step === 'string')])

export function encodeFields(definitions: readonly Definition[]): Uint8Array {
  const writer = new ByteWriter(256)
  for (const one of definitions)
    for (const place of placesOf(one)) writer.varint(checksumOf(one, place)).varint(one.version)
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
  for (const place of placesOf(definition)) newer.delete(checksumOf(definition, place))
  return newer.size === 0 ? [] : paths.filter(path => newer.has(checksumOf(definition, path)))
}
