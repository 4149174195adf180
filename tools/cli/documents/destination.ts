/**
 * The collection of `harmonydb import --collection`: makes documents of rows, and writes them.
 *
 * The type of a column comes from the first of these that knows it: `--type`, the schema, the
 * stored documents, and with `--typed` the cells. Otherwise it is text.
 */
import type { Fields } from '../../../src/collections/format/layout.ts'
import { fieldOf, isRecord } from '../../../src/collections/format/values.ts'
import { type Database, invalidKey, invalidValue, type KeyPart, SeenKeys, valueToText } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import { dateOf } from '../csv/dates.ts'
import { columnOf } from '../csv/layout.ts'
import { type CollectionOption, chosenIn } from '../document-commands.ts'
import { usage } from '../exit-status.ts'
import type { Destination, FieldType, ImportedRecord, ImportOptions, TableColumn } from '../import-input.ts'
import { serverVersionOf } from '../stored-collections.ts'
import { type Field, fieldOfCell, fieldOfJson, typeOf, typeOfCells } from './fields.ts'
import { fitToSchema } from './fit.ts'

/** From each end of the collection. */
const sampleDocuments = 50
const noSpace = new Uint8Array()

/** @throws CommandExit, HarmonyError */
export async function destinationIn(
  db: Database,
  options: ImportOptions & CollectionOption,
  note: (text: string) => void,
): Promise<Destination> {
  const { keyFields, timeoutMs, typed, type: named = new Map<string, FieldType | 'skip'>() } = options
  const { documents, key, version, schema } = await chosenIn(db, options, { timeoutMs }, keyFields[0])
  if (keyFields.some(name => name !== key))
    throw usage(`the id of a document in ${options.collection} is its field "${key}" alone; leave out --key`)
  /** Of a schema that the running server has, and this command lacks. */
  const unseenVersion = schema === undefined ? serverVersionOf(db, options.collection) : undefined
  if (unseenVersion !== undefined && unseenVersion > version)
    throw usage(`the server has yet to migrate ${options.collection} to version ${unseenVersion}; give its --rules`)
  if (schema === undefined) note('no schema checks these documents; --rules FILE would')
  const ends = [false, true].map(reverse => documents.find({ reverse, limit: sampleDocuments }, { timeoutMs }))
  const stored = typesIn((await Promise.all(ends)).flat())
  // Zod and Valibot tell the names of their fields.
  const { shape, entries } = Object(schema) as { readonly shape?: object; readonly entries?: object }
  const known = [...new Set([key, ...Object.keys(shape ?? entries ?? {}), ...stored.keys()])]
  const seen = new SeenKeys()

  /** That schema would refuse each later change of a document with a wrong field or type. */
  const needsRules = (field: string, mayBeNoText: boolean): boolean =>
    unseenVersion !== undefined && !stored.has(field) && (stored.size > 0 || mayBeNoText)

  async function recordOf(fields: readonly Field[]): Promise<Result<ImportedRecord>> {
    const fitted = await fitToSchema(fields, schema)
    if (!fitted.ok) return fitted
    const id = fieldOf(fitted.value.output, key) ?? ''
    if (typeof id === 'string' && id.trim() === '') return invalidKey(`the id, "${key}", is missing or empty`)
    if (typeof id === 'string' && /^\d[.,]\d+E\+\d+$/.test(id) && !named.has(key))
      return invalidKey(
        `a spreadsheet has rounded the id to ${id}; save that column as text, or pass --type "${key}=string"`,
      )
    const text = valueToText(id)
    if (!seen.add(noSpace, Buffer.from(text)))
      return invalidKey(`an earlier row has the same id, ${text.slice(0, 200)}`)
    return { ok: true, value: { key: [id as KeyPart], value: fitted.value.input } }
  }

  /** Undefined if the column is left out. */
  function readerOf({ name: header, sample, reader }: TableColumn, name: string) {
    const given = named.get(header) ?? named.get(name)
    if (given === 'skip' || header === '') return undefined
    const isFixed = given !== undefined || schema === undefined
    const apparent = typeOfCells(sample)
    const mayBeNoText = !typed && (apparent !== 'string' || sample.some(cell => dateOf(cell, options) !== undefined))
    if (given === undefined && needsRules(name, mayBeNoText)) throw usage(unknownField(header))
    let type = given ?? stored.get(name) ?? (typed || apparent === 'string' ? apparent : undefined)
    if (isFixed && type === undefined && apparent !== undefined)
      note(`the column "${header}" is stored as text; --typed or --type "${header}=${apparent}" would convert it`)
    return (text: string): Field => {
      if (typed) type ??= typeOfCells([text])
      return fieldOfCell(text, { name, reader, type, isFixed }, options)
    }
  }

  return {
    key,
    ofTable(columns) {
      const headers = columns.map(({ name }) => name)
      const names = headers.map(header => known[columnOf(known, header) ?? -1] ?? header)
      const twice = names.find((name, at) => name !== '' && names.indexOf(name) !== at)
      if (twice !== undefined) return invalidValue(`the header has two columns for the field "${twice}"`)
      // A schema may have a default for the id.
      const needed = [...named.keys(), ...(schema === undefined ? [key] : [])]
      const missing = needed.find(name => !names.includes(name) && !headers.includes(name))
      if (missing !== undefined)
        return invalidValue(`there is no column "${missing}"; the header has: ${headers.join(', ')}`)
      if (!names.includes(key)) note(`there is no column "${key}", so importing this file again may add its rows again`)
      const readers = columns.map((column, at) => readerOf(column, names[at]!))
      return { ok: true, value: cells => recordOf(readers.flatMap((read, at) => read?.(cells[at]!) ?? [])) }
    },
    async ofJson(value) {
      if (!isRecord(value)) return invalidValue('the record is not a JSON object')
      const fields = Object.entries(known.includes('document') ? value : unwrapped(value, key))
      const unknown = fields.find(([name, one]) => one !== null && !named.has(name) && needsRules(name, false))
      if (unknown !== undefined) return invalidValue(unknownField(unknown[0]))
      return recordOf(
        fields.flatMap(([name, one]) => {
          const type = named.get(name) ?? (schema === undefined ? stored.get(name) : undefined)
          return type === 'skip' ? [] : fieldOfJson(name, one, type, options)
        }),
      )
    },
    write: (values, write) => documents[options.ifAbsent ? 'insertMany' : 'putMany'](values as Fields[], write),
  }
}

const unknownField = (name: string): string =>
  `no document that was looked at has the field "${name}"; give the server's --rules, or --type "${name}=TYPE"`

/** The type of each field; undefined if it has several. */
function typesIn(documents: readonly Fields[]): ReadonlyMap<string, FieldType | undefined> {
  const types = new Map<string, FieldType | undefined>()
  for (const [name, value] of documents.flatMap(document => Object.entries(document))) {
    const type = typeOf(value)
    if (type !== undefined) types.set(name, !types.has(name) || types.get(name) === type ? type : undefined)
  }
  return types
}

/** `scan --json` prints `{ id, document }`. */
function unwrapped(record: Fields, key: string): Fields {
  const { id, document } = record
  const isWrapped = Object.keys(record).join() === 'id,document' && isRecord(document) && Object.hasOwn(document, key)
  return isWrapped && valueToText(document[key]) === valueToText(id) ? document : record
}
