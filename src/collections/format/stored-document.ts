/**
 * Documents as they are stored: encoded like any value, with the version of their schema in front.
 *
 * Documents of an older version are migrated when they are read, until they are rewritten.
 */

import { concatBytes, copyBytes, equalBytes } from '../../base/bytes.ts'
import { HarmonyError, isHarmonyError, messageOf } from '../../base/errors.ts'
import { gapsIn, leaveGaps } from '../../core/encoding/blobs.ts'
import { encodeHead, headOf } from '../../core/encoding/document-head.ts'
import { decodeValue } from '../../core/encoding/value-decode.ts'
import { encodeWithGaps } from '../../core/encoding/value-encode.ts'
import type { EntryReader } from '../../core/entries.ts'
import { shown } from '../../core/options.ts'
import { noteCollection } from '../../database/equal-results.ts'
import { upgraded } from '../inference/revision.ts'
import type { Definition } from '../schema/definitions.ts'
import { carriedOut, invalidDocument } from '../schema/validation.ts'
import { encodeId, type Fields } from './layout.ts'
import { copyOf } from './values.ts'

/** Where an entry's value is. */
export type StoredBytes = Pick<EntryReader, 'bytes' | 'valueFrom' | 'valueTo'>

/** The result may have gaps for Blobs. @throws INVALID_VALUE, TOO_LARGE */
export function encodeDocument(document: Fields, { name, version }: Pick<Definition, 'name' | 'version'>): Uint8Array {
  const value = encodeWithGaps(document, name)
  if (version === 1) return value
  const head = encodeHead(version)
  const whole = concatBytes(head, value)
  const gaps = gapsIn(value)?.map(gap => ({ ...gap, at: head.length + gap.at }))
  if (gaps !== undefined) leaveGaps(whole, gaps)
  return whole
}

const headIn = ({ bytes, valueFrom, valueTo }: StoredBytes) => headOf(bytes, valueFrom, valueTo)

export const schemaVersionOf = (stored: StoredBytes): number => headIn(stored).version

/**
 * Decodes the fields as they are stored, from which all clients compute its index entries.
 * @throws CORRUPT
 */
export function storedFields(stored: StoredBytes, name: string): Fields {
  const decoded = decodeValue(stored.bytes, headIn(stored).from, stored.valueTo)
  if (decoded.ok) return decoded.value as Fields
  const { code, message } = decoded.error
  throw new HarmonyError(code, `a document of "${name}": ${message}`)
}

/** Whether the document was written with an older schema version than this one. */
export const isOutdated = (stored: StoredBytes, { version }: Definition): boolean => headIn(stored).version < version

/**
 * Decodes a document as the app knows it. Returns a promise only if it has to be migrated.
 * @throws CORRUPT, and VALIDATION if it cannot be migrated.
 */
export function documentOf(stored: StoredBytes, definition: Definition): Fields | Promise<Fields> {
  const fields = storedFields(stored, definition.name)
  if (definition.recent?.isStarted && schemaVersionOf(stored) <= definition.version)
    definition.recent.remember(definition.name, fields[definition.key], () =>
      copyBytes(stored.bytes, stored.valueFrom, stored.valueTo),
    )
  const edited = definition.recent?.isStarted ? definition.edited : undefined
  if (!isOutdated(stored, definition)) return noteCollection(fields, edited)
  const from = headIn(stored).version
  const migrate = (): Promise<Fields> => migrated(fields, from, definition)
  const found = definition.migrated?.recall(stored, fields, migrate) ?? migrate()
  if (edited === undefined) return found
  return found instanceof Promise ? found.then(one => noteCollection(one, edited)) : noteCollection(found, edited)
}

/** The message names the document: there may be millions, and one that fails makes queries fail. */
export async function migrated(fields: Fields, from: number, definition: Definition): Promise<Fields> {
  const { name, key, migrate } = definition
  try {
    const given = migrate === undefined ? fields : await migrate(copyOf(fields), from)
    const document = await carriedOut(upgraded(definition, fields, given))
    // It stays where it is, so under another id no read would find it.
    if (equalBytes(encodeId(document[key], key), encodeId(fields[key], key))) return document
    throw invalidDocument(name, [{ message: 'a migration cannot change the id', path: [key] }])
  } catch (cause) {
    const { issues } = isHarmonyError(cause) ? cause : { issues: undefined }
    const message = `the document of "${name}" with the id ${shown(fields[key])} cannot be migrated from version ${from}: ${messageOf(cause)}`
    throw new HarmonyError('VALIDATION', message, { issues, cause })
  }
}
