/** Makes a key and a value of each row, for an import without `--collection`. */
import { invalidKey, invalidValue, type KeyPart, parseKey, parseValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import { typedColumn } from '../documents/columns.ts'
import type { FieldType, ImportedRecord, RecordOptions, RowReader, TableColumn } from '../import-input.ts'
import { columnOf, noColumn } from './layout.ts'
import { isNamedNull, nullAdvice } from './missing-cells.ts'

/** The value `undefined` leaves the field out. */
type CellReader = (text: string, line: number) => Result<unknown>
type Note = (text: string) => void

/** Fails if the header lacks a column that the options name. */
export function keyRowsOf(columns: readonly TableColumn[], options: RecordOptions, note: Note): Result<RowReader> {
  const { keyFields, prefix, type: named = new Map<string, FieldType | 'skip'>() } = options
  const names = columns.map(({ name }) => name)
  const isPair = keyFields.length === 0
  const wanted = isPair ? ['key', 'value'] : keyFields
  const missing = [...wanted, ...named.keys()].find(name => columnOf(names, name) === undefined)
  if (missing !== undefined) {
    const advice = isPair && wanted.includes(missing) ? '; name the columns that are the key, as in --key id' : ''
    return invalidKey(noColumn(missing, names) + advice)
  }
  const wantedAt = wanted.map(name => columnOf(names, name)!)
  const keyAt = isPair ? wantedAt.slice(0, 1) : wantedAt
  const types = new Map([...named].map(([name, type]) => [columnOf(names, name), type]))

  /** Undefined if nothing asks for a type. */
  function typedAt(at: number): CellReader | undefined {
    const [name, given] = [names[at]!, types.get(at)]
    if (given === 'skip' || name === '') return () => ({ ok: true, value: undefined })
    if (given === undefined && !options.typed) return undefined
    const place = { name, isKey: keyAt.includes(at), given, columnOf: () => undefined }
    const column = typedColumn(columns[at]!, place, options, note)
    return (text, line) => {
      // Without a schema, the first meaning is the one that counts.
      const meaning = column.fieldOf(text, line).meanings.next().value!
      if (!meaning.ok) return invalidValue(`${name}: ${meaning.error.message}${nullAdvice(text)}`)
      column.onStored(text, meaning.value, line)
      return meaning
    }
  }

  function untypedAt(at: number, read: CellReader): CellReader {
    return (text, line) => {
      const value: Result<unknown> = isNamedNull(text, options) ? { ok: true, value: null } : read(text, line)
      if (value.ok) columns[at]!.reader.noteNullMark(value.value, line)
      return value
    }
  }

  /** Without a type, the columns "key" and "value" are read as the arguments of `put`. */
  function pairs(keyAt: number, valueAt: number): RowReader {
    const others = names.filter((name, at) => name !== '' && !wantedAt.includes(at))
    if (others.length > 0)
      note(`only "key" and "value" are stored, and not: ${others.join(', ')}; --key stores whole rows`)
    const { reader } = columns[valueAt]!
    const readKey = types.has(keyAt) ? typedAt(keyAt) : undefined
    const readValue =
      typedAt(valueAt) ??
      untypedAt(valueAt, (text, line) => reader.number(text, line) ?? parseValue(text, options.zone))
    return (cells, line) => {
      const key = readKey === undefined ? parseKey(cells[keyAt]!) : readKey(cells[keyAt]!, line)
      if (!key.ok) return key
      const value = readValue(cells[valueAt]!, line)
      return value.ok ? recordOf([key.value].flat(), value.value === undefined ? '' : value.value) : value
    }
  }

  function wholeRows(): RowReader {
    const readers = names.map((_, at) => typedAt(at) ?? untypedAt(at, value => ({ ok: true, value })))
    return (cells, line) => {
      // Rows without a key would all become one record.
      const empty = keyAt.find(at => cells[at]!.trim() === '')
      if (empty !== undefined) return invalidKey(`the column ${JSON.stringify(names[empty])} is empty`)
      const values: unknown[] = []
      for (const [at, read] of readers.entries()) {
        const value = read(cells[at] ?? '', line)
        if (!value.ok) return value
        values.push(value.value)
      }
      const unfit = keyAt.find(at => values[at] === undefined || typeof values[at] === 'object')
      if (unfit !== undefined) return invalidKey(`the column ${JSON.stringify(names[unfit])} cannot be part of a key`)
      const fields = names.flatMap((name, at) => (values[at] === undefined ? [] : [[name, values[at]] as const]))
      return recordOf(
        keyAt.map(at => values[at]),
        Object.fromEntries(fields),
      )
    }
  }

  const recordOf = (key: readonly unknown[], value: unknown): Result<ImportedRecord> => ({
    ok: true,
    value: { key: [...prefix, ...(key as KeyPart[])], value },
  })
  const read = isPair ? pairs(wantedAt[0]!, wantedAt[1]!) : wholeRows()
  return {
    ok: true,
    value(cells, line) {
      const lacking = keyAt.find(at => types.get(at) !== 'string' && isNamedNull(cells[at]!, options))
      if (lacking === undefined) return read(cells, line)
      return invalidKey(`the column ${JSON.stringify(names[lacking])} has no value, by --null`)
    },
  }
}
