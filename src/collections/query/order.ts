/**
 * `orderBy`: columns with directions, which end with the id. Values sort as in an index. A list
 * counts as the element that comes first, and a value without an order counts as missing.
 */

import { compareBytes, concatBytes } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { keyText } from '../../base/key-map.ts'
import { encodeLongPart } from '../../core-ports/encoding/key.ts'
import { invalid, isArray, shown } from '../../core-ports/options.ts'
import { type Fields, missing } from '../format/layout.ts'
import { isRecord } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { hasDirection } from './hints.ts'
import { type Condition, stepsOf, valuesOf } from './where.ts'

const columnsMax = 16

export const hasSurrogates = (value: unknown): boolean => typeof value === 'string' && /[\ud800-\udfff]/.test(value)

interface Column {
  readonly field: string
  readonly isDescending: boolean
}

/** The encoded values of a document, one for each column of an order. */
export type Position = readonly Uint8Array[]

export class Order {
  readonly columns: readonly Column[]
  /** Of the id. Places are compared in this direction. */
  readonly isDescending: boolean
  private readonly readers: readonly ReturnType<typeof valuesOf>[]

  constructor(given: readonly Column[], key: string, reverse: boolean) {
    const columns: Column[] = []
    for (const { field, isDescending } of [...given, { field: key, isDescending: given.at(-1)?.isDescending }]) {
      columns.push({ field, isDescending: (isDescending === true) !== reverse })
      if (field === key) break
    }
    this.columns = columns
    this.isDescending = columns.at(-1)!.isDescending
    this.readers = columns.map(({ field }) => valuesOf(field))
  }

  get isById(): boolean {
    return this.columns.length === 1
  }

  /** The value in the first column, if `<` orders it among those of its type as an index does. */
  plainFirstOf(document: Fields): number | string | undefined {
    const values = this.readers[0]!(document)
    const value = values.length === 1 ? values[0] : undefined
    return typeof value === 'number' || (typeof value === 'string' && !hasSurrogates(value)) ? value : undefined
  }

  positionOf(document: Fields): Position {
    return this.columns.map(({ isDescending }, i) => {
      let first: Uint8Array | undefined
      for (const value of this.readers[i]!(document)) {
        const part = value === null || value === undefined ? missing : encodeLongPart(value)
        if (first === undefined || compareBytes(part, first) < 0 !== isDescending) first = part
      }
      return first!
    })
  }

  /** No encoded value is a prefix of another, so their complements have the opposite order. */
  private placeAt(position: Position): Uint8Array {
    const { columns, isDescending } = this
    return concatBytes(...position.map((part, i) => (columns[i]!.isDescending === isDescending ? part : part.map(not))))
  }

  placeOf(document: Fields): Uint8Array {
    return this.placeAt(this.positionOf(document))
  }

  behind(position: Position): Condition {
    const last = this.placeAt(position)
    const sign = this.isDescending ? -1 : 1
    return {
      test: document => sign * compareBytes(last, this.placeOf(document)) < 0,
      text: `after ${JSON.stringify(keyText(last))}`,
    }
  }
}

const not = (byte: number): number => ~byte

/** What is `undefined` is left out, as in `where`. @throws VALIDATION, TOO_LARGE */
export function columnsOf(definition: Definition, orderBy: unknown): readonly Column[] {
  const columns: Column[] = []
  for (const one of isArray(orderBy) ? orderBy : [orderBy]) {
    if (one === undefined) continue
    if (typeof one !== 'string' && !isRecord(one))
      throw invalid(`orderBy takes 'due', { due: 'desc' } or a list of those, not ${shown(one)}`)
    for (const [field, direction] of typeof one === 'string' ? [[one, 'asc'] as const] : Object.entries(one)) {
      if (direction === undefined) continue
      if (direction !== 'asc' && direction !== 'desc') {
        const advice = isRecord(direction) ? '; a nested field has a name with a dot' : ''
        throw invalid(`orderBy.${field} must be 'asc' or 'desc', not ${shown(direction)}${advice}`)
      }
      checkSorted(definition, field)
      if (columns.push({ field, isDescending: direction === 'desc' }) > columnsMax)
        throw new HarmonyError('TOO_LARGE', `orderBy has more than ${columnsMax} fields, which is the limit`)
    }
  }
  return columns
}

/** Other releases of the app may store a field that this schema lacks, so that is no error. */
function checkSorted(definition: Definition, field: string): void {
  stepsOf(field)
  const fields = fieldsOf(definition)
  if (fields.typesOf(field).length > 0 || fields.insteadOf(field) === undefined) return
  if (hasDirection(field))
    throw invalid(`there is no field ${shown(field)}; for a direction, write orderBy: { due: 'desc' }`)
  definition.warn?.(
    `orderBy has the field ${shown(field)}, which the schema of "${definition.name}" lacks; check the name`,
  )
}
