/**
 * The collection of `harmonydb import --collection`: makes documents of rows, and writes them.
 *
 * The type of a column comes from the first of these that knows it: `--type`, the schema, the
 * stored documents, and with `--typed` the cells. Otherwise it is text.
 */
import type { Fields } from '../../../src/collections/format/layout.ts'
import { fieldOf, isRecord } from '../../../src/collections/format/values.ts'
import { invalidKey, invalidValue, type KeyPart, valueToText } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import { isCode } from '../csv/census.ts'
import { columnOf } from '../csv/layout.ts'
import { type CollectionOption, chosenIn } from '../document-commands.ts'
import { usage } from '../exit-status.ts'
import type { Destination, FieldType, ImportedRecord, ImportOptions, TableColumn } from '../import-input.ts'
import { serverVersionOf } from '../stored-collections.ts'
import type { Target } from '../target.ts'
import { type Field, fieldOfCell, fieldOfJson, typeOf } from './fields.ts'
import { fitToSchema } from './fit.ts'
import { validatorAt, validatorOf } from './validator.ts'

/** From each end of the collection. */
const sampleDocuments = 50

/** @throws CommandExit, HarmonyError */
export async function destinationIn(
  { db, control }: Target,
  options: ImportOptions & CollectionOption,
  note: (text: string) => void,
): Promise<Destination> {
  const { keyFields, timeoutMs, typed, type: named = new Map<string, FieldType | 'skip'>() } = options
  const serverVersion = serverVersionOf(db, options.collection)
  const server = control && serverVersion !== undefined ? await validatorAt(control, options) : undefined
  const { documents, key, version, schema: own } = await chosenIn(db, options, { timeoutMs }, keyFields[0])
  if (keyFields.some(name => name !== key))
    throw usage(`the id of a document in ${options.collection} is its field "${key}" alone; leave out --key`)
  if (own === undefined && serverVersion !== undefined && serverVersion > version)
    throw usage(`the server has yet to migrate ${options.collection} to version ${serverVersion}; give its --rules`)
  const current = serverVersion === version ? server : undefined
  const schema = own === undefined ? current : validatorOf(own, current)
  if (schema === undefined) note('no schema checks these documents; --rules FILE would')
  const ends = [false, true].map(reverse => documents.find({ reverse, limit: sampleDocuments }, { timeoutMs }))
  const stored = typesIn((await Promise.all(ends)).flat())
  const known = [...new Set([key, ...(schema?.fields ?? []), ...stored.keys()])]

  /** A server before 0.5 checks no row, but would refuse each later change of a wrong one. */
  const needsRules = (field: string, mayBeNoText: boolean): boolean =>
    schema === undefined && serverVersion !== undefined && !stored.has(field) && (stored.size > 0 || mayBeNoText)

  async function recordOf(fields: readonly Field[]): Promise<Result<ImportedRecord>> {
    const fitted = await fitToSchema(fields, schema)
    if (!fitted.ok) return fitted
    const id = fieldOf(fitted.value.output, key) ?? ''
    if (typeof id === 'string' && id.trim() === '') return invalidKey(`the id, "${key}", is missing or empty`)
    if (typeof id === 'string' && /^\d[.,]\d+E\+\d+$/.test(id) && !named.has(key))
      return invalidKey(
        `a spreadsheet has rounded the id to ${id}; save that column as text, or pass --type "${key}=string"`,
      )
    // The write runs the schema of `--rules` again.
    return { ok: true, value: { key: [id as KeyPart], value: own ? fitted.value.input : fitted.value.output } }
  }

  /** Undefined if the column is left out. */
  function readerOf(
    { name: header, census, reader }: TableColumn,
    name: string,
    given: FieldType | 'skip' | undefined,
  ) {
    if (given === 'skip' || header === '') return undefined
    const isFixed = given !== undefined || schema === undefined
    const apparent = census.type
    const mayBeNoText = !typed && (apparent !== 'string' || census.hasDates)
    if (given === undefined && needsRules(name, mayBeNoText)) throw usage(unknownField(header))
    const type = given ?? stored.get(name) ?? (typed || apparent === 'string' ? apparent : undefined)
    if (isFixed && type === undefined && apparent !== undefined)
      note(`the column "${header}" is stored as text; --typed or --type "${header}=${apparent}" would convert it`)
    if (typed && isFixed && given === undefined && type === 'string' && census.hasUnits)
      note(`the column "${header}" is stored as text; a cell with a currency or percent sign is no number`)
    const column = { name, reader, type, isFixed, isInferred: given === undefined }
    return (text: string, line: number): Field => fieldOfCell({ text, line }, column, options)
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
      const missing = needed.find(name => !names.includes(name) && columnOf(headers, name) === undefined)
      if (missing !== undefined)
        return invalidValue(`there is no column "${missing}"; the header has: ${headers.join(', ')}`)
      if (!names.includes(key)) note(`there is no column "${key}", so importing this file again may add its rows again`)
      const types = new Map([...named].map(([name, type]) => [columnOf(headers, name), type]))
      const readers = columns.map((column, at) => readerOf(column, names[at]!, types.get(at)))
      return {
        ok: true,
        value: (cells, line) => recordOf(readers.flatMap((read, at) => read?.(cells[at]!, line) ?? [])),
      }
    },
    async ofJson(value) {
      if (!isRecord(value)) return invalidValue('the record is not a JSON object')
      const fields = Object.entries(known.includes('document') ? value : unwrapped(value, key))
      const unknown = fields.find(([name, one]) => one !== null && !named.has(name) && needsRules(name, false))
      if (unknown !== undefined) return invalidValue(unknownField(unknown[0]))
      return recordOf(
        fields.flatMap(([name, one]) => {
          const mayInfer =
            schema === undefined && !(typeof one === 'string' && stored.get(name) === 'bigint' && isCode(one))
          const type = named.get(name) ?? (mayInfer ? stored.get(name) : undefined)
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
