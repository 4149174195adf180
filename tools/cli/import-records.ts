/**
 * The records of a file to import, whatever its form: JSON (`json-documents.ts`) or CSV
 * (`csv/`). A record is `{"key": …, "value": …}`, or any object of which some fields are the key.
 */
import { extname } from 'node:path'
import {
  invalidKey,
  invalidValue,
  type Key,
  type KeyPart,
  keyFromJson,
  parseJson,
  TextFrame,
  valueFromJson,
} from '../../src/index.ts'
import type { Result } from '../../src/platform.ts'
import { endMark, strayEndMark, withoutEndMark } from './end-mark.ts'
import { usage } from './exit-status.ts'
import { fromExtendedJson } from './extended-json.ts'
import type { Destination, HeaderFault, ImportedRecord, Input, Note, RecordOptions } from './import-input.ts'
import { documentsOf } from './json-documents.ts'
import { type Decode, type JsonSurvey, surveyOfFile, surveyOfPipe } from './json-survey.ts'
import type { Line } from './lines.ts'
import { asUtf8, textBytesMax, withHead } from './text-input.ts'
import { type LastRow, noteTotal } from './total-row.ts'
import { unwrapAdvice } from './wrapped-list.ts'

const plainRecords: RecordOptions = { format: 'auto', keyFields: [], prefix: [], typed: false, quotes: 'auto' }
/** `scan --json` prints the version, which a new entry cannot have. */
const knownFields = ['key', 'value', 'space', 'version']
/** Names of fields may be data, and so unbounded. */
const fieldNotesMax = 20
const encodingAdvice = 'save it as UTF-8, or name its encoding, as in --encoding windows-1252 or --encoding utf-16le'

/** @param again Gives the same bytes once more. Undefined for a pipe. */
export async function* recordsOf(
  file: string,
  chunks: AsyncIterable<Uint8Array>,
  again: (() => AsyncIterable<Uint8Array>) | undefined,
  options: RecordOptions,
  note: Note,
  destination?: Destination,
): AsyncGenerator<Input | HeaderFault> {
  const source = { file, encoding: options.encoding, advice: encodingAdvice }
  const textOf = (bytes: AsyncIterable<Uint8Array>) => withoutEndMark(asUtf8(bytes, source))
  const { head, all } = await withHead(textOf(chunks), head => /\S\s?\n/.test(head.toString()))
  const format = options.format === 'auto' ? formatOf(file, destination && head) : options.format
  if (format === 'csv') {
    const { inputsOfTable } = await import('./csv/table.ts')
    return yield* inputsOfTable(all, again && (() => textOf(again())), options, note, destination)
  }
  const linesIn = (text: AsyncIterable<Uint8Array>) =>
    filled(documentsOf(head.includes('\r') && !head.includes('\n') ? withLineFeeds(text) : text, textBytesMax))
  const noteOnce = onceEach(note)
  if (destination !== undefined) {
    const decode: Decode = (text, line) => parseDocument(text, options, text => noteOnce(line, text))
    const lines = linesIn(all)
    const survey = again ? surveyOfFile(lines, () => linesIn(textOf(again())), decode) : surveyOfPipe(lines, decode)
    return yield* documentsFor(destination, survey, note)
  }
  const unused = (['type', 'dates'] as const).find(name => options[name] !== undefined)
  if (unused !== undefined) throw usage(`--${unused} needs --collection, unless the file is CSV`)
  const frame = new TextFrame()
  let keyLines = 0
  for await (const line of linesIn(all)) {
    // Skips the lines of a text backup that are not entries.
    if (options.keyFields.length === 0 && 'text' in line) {
      if (frame.takes(line.text)) continue
      if (/^\{"blocked":"(?:[^"\\]|\\.){0,1000}","value":[^,]*\}$/.test(line.text)) {
        note(line.number, 'a blocked guest is left out; `harmonydb restore` stores it')
        continue
      }
      if (/^\{"timer":"(?:[^"\\]|\\.){0,1000}","value":\{"name":/.test(line.text)) {
        note(line.number, 'a timer is left out; `harmonydb restore` stores it')
        continue
      }
      if (isKeyLine(line.text)) {
        if (++keyLines === 1) note(line.number, 'idempotency keys are left out; `harmonydb restore` stores them')
        continue
      }
    }
    yield ofDocument(line, options, text => noteOnce(line.number, text))
  }
  frame.assertClosed()
}

function onceEach(note: Note): Note {
  const noted = new Set<string>()
  return (line, text) => {
    if (noted.has(text) || noted.size >= fieldNotesMax) return
    noted.add(text)
    note(line, text)
  }
}

/** @param head The file's first bytes, which decide if its name does not. Undefined: JSON. */
function formatOf(file: string, head: Buffer | undefined): 'csv' | 'json' {
  const ending = extname(file).toLowerCase()
  if (ending === '.csv' || ending === '.tsv') return 'csv'
  return head === undefined || ending.includes('json') || /^\s*[[{]/.test(head.toString()) ? 'json' : 'csv'
}

/** For JSON whose lines end in a carriage return alone. Its strings cannot have that byte. */
async function* withLineFeeds(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) yield chunk.map(byte => (byte === 0x0d ? 0x0a : byte))
}

async function* filled(lines: AsyncIterable<Line>): AsyncGenerator<Line> {
  for await (const line of lines) {
    // Some files separate their lines by commas.
    const text = 'text' in line ? line.text.trim().replace(/,$/, '') : undefined
    if (text?.includes(endMark)) yield { number: line.number, problem: strayEndMark }
    else if (text !== '') yield text === undefined ? line : { number: line.number, text }
  }
}

async function* documentsFor(
  destination: Destination,
  { records, times }: JsonSurvey,
  note: Note,
): AsyncGenerator<Input> {
  let last: LastRow | undefined
  for await (const { line, value } of records) {
    const text = 'text' in line ? line.text : ''
    yield {
      number: line.number,
      bytes: text.length,
      record: value.ok
        ? destination
            .ofJson(value.value, line.number, text, times)
            .then(record => advised(record, value.value, destination))
        : value,
    }
    last = { number: line.number, cells: value.ok ? Object.values(value.value ?? {}) : [] }
  }
  noteTotal(last, note)
}

function advised(record: Result<ImportedRecord>, given: unknown, { key }: Destination): Result<ImportedRecord> {
  if (record.ok || Object.hasOwn(given ?? {}, key)) return record
  return invalidValue(record.error.message + unwrapAdvice(given))
}

function ofDocument(line: Line, options: RecordOptions, note: (text: string) => void): Input {
  const { number } = line
  if ('problem' in line) return { number, bytes: 0, record: invalidValue(line.problem) }
  return { number, bytes: line.text.length, record: parseRecord(line.text, options, note) }
}

/** A document that `scan --json` has printed. It is literal, so that a copy equals its original. */
const isScanned = (json: unknown): boolean => Object.keys(Object(json)).join() === 'id,document'

function parseDocument(text: string, options: RecordOptions, note: (text: string) => void): Result<unknown> {
  const parsed = parseJson(text)
  const isForeign = parsed.ok && !isScanned(parsed.value)
  const json = isForeign ? fromExtendedJson(parsed.value, text, { type: options.type, note }) : parsed
  return json.ok ? valueFromJson(json.value, options.zone) : json
}

/** @param note Gets what is left out of the record, or loses its type. */
export function parseRecord(
  text: string,
  options = plainRecords,
  note: (text: string) => void = () => {},
): Result<ImportedRecord> {
  const parsed = parseJson(text)
  if (!parsed.ok) return parsed
  const { keyFields, prefix } = options
  // The keys and values of a backup are literal. Those from mongoexport have an `_id` beside them.
  const isForeign = keyFields.length > 0 ? !isScanned(parsed.value) : Object.hasOwn(Object(parsed.value), '_id')
  const json = isForeign ? fromExtendedJson(parsed.value, text, { note }) : parsed
  if (!json.ok) return json
  const fields = json.value
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
    return invalidValue('the record is not a JSON object')
  if (keyFields.length === 0 && Object.hasOwn(fields, 'collection') && Object.hasOwn(fields, 'document'))
    return invalidValue('the record is a document of a collection; store the file with `harmonydb restore`')
  if (keyFields.length === 0 && !(Object.hasOwn(fields, 'key') && Object.hasOwn(fields, 'value')))
    return invalidValue(
      `the record has no "key" and "value"; name the field that is its key, as in --key id${unwrapAdvice(fields)}`,
    )
  const { space, key, value } = fields as { readonly space?: unknown; readonly key: unknown; readonly value: unknown }
  const missing = keyFields.find(name => !Object.hasOwn(fields, name))
  if (missing !== undefined)
    return invalidKey(`the record has no field ${JSON.stringify(missing)}${unwrapAdvice(fields)}`)
  const chosen = keyFields.map(name => (fields as Record<string, unknown>)[name])
  const decodedKey = keyFromJson(keyFields.length === 0 ? key : chosen)
  if (!decodedKey.ok) return decodedKey
  const decoded = valueFromJson(keyFields.length === 0 ? value : fields, options.zone)
  if (!decoded.ok) return decoded
  for (const name of keyFields.length === 0 ? Object.keys(fields) : [])
    if (!knownFields.includes(name))
      note(`only "key" and "value" are stored, and not: ${name.slice(0, 80)}; --key stores whole records`)
  const record = recordOf(prefix, decodedKey.value, decoded.value)
  if (keyFields.length > 0 || space === undefined || !record.ok) return record
  const name = keyFromJson(space)
  return name.ok ? { ok: true, value: { space: name.value, ...record.value } } : name
}

const recordOf = (prefix: readonly KeyPart[], key: Key, value: unknown): Result<ImportedRecord> => ({
  ok: true,
  value: { key: [...prefix, ...(key as readonly KeyPart[])], value },
})

function isKeyLine(text: string): boolean {
  const parsed = text.includes('"idempotencyKey"') ? parseJson(text) : undefined
  const fields = parsed?.ok ? Object(parsed.value) : {}
  return 'idempotencyKey' in fields && 'value' in fields && !('key' in fields)
}
