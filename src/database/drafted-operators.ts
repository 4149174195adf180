/**
 * How a draft of `db.draft` stores operators: `change` has their operands, and `operators` has the
 * kind for each such field, or another such object for a patch.
 *
 * D28  Code that knows no operators neither runs nor refuses such a draft. Its `version` is above
 *      that of any schema, so released tabs and hosts let it wait. `schemaVersion` has the real one.
 * D37  The same holds for code that knows no upsert, which would take it for an update. An upsert
 *      has another such `version`, and `orInsert`: the document for a run that finds none. A field
 *      that is `undefined` there has its value in `change`, so that a large one is stored once.
 */
import { isPlainObject } from '../core-ports/encoding/intrinsics.ts'
import { isOperator, operatorOf } from '../core-ports/encoding/operator.ts'
import type { Fields } from './collection-layer.ts'

const versions = { operators: Number.MAX_SAFE_INTEGER, upsert: Number.MAX_SAFE_INTEGER - 1 } as const
const kinds = ['increment', 'arrayUnion', 'arrayRemove'] as const

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && isPlainObject(value)

/** Also true for an upsert, whose `operators` may be empty. */
export const storesOperators = (argument: unknown): argument is Fields =>
  isFields(argument) &&
  (argument['version'] === versions.operators || argument['version'] === versions.upsert) &&
  isFields(argument['operators'])

/** Of all operators, only `increment` has a further effect when its draft runs again. */
export const storesIncrement = (argument: unknown): boolean =>
  storesOperators(argument) && hasIncrement(argument['operators'])

const hasIncrement = (kind: unknown): boolean =>
  kind === 'increment' || (isFields(kind) && Object.values(kind).some(hasIncrement))

/** The change with each operand in the place of its operator. */
export function operandsOf(change: object): Fields {
  if (!Object.values(change).some(isOperator)) return change as Fields
  const plain = (value: unknown): unknown =>
    !isOperator(value) ? value : value.kind === 'patch' ? operandsOf(value.operand as Fields) : value.operand
  return Object.fromEntries(Object.entries(change).map(([name, value]) => [name, plain(value)]))
}

const kindsOf = (change: object): Fields =>
  Object.fromEntries(
    Object.entries(change).flatMap(([name, value]) =>
      isOperator(value) ? [[name, value.kind === 'patch' ? kindsOf(value.operand as Fields) : value.kind]] : [],
    ),
  )

interface Update {
  readonly version: number
  readonly change: Fields
  readonly orInsert?: Fields
}

export function packOperators<A extends Update>(argument: A): A {
  const { version: schemaVersion, change, orInsert } = argument
  const operators = kindsOf(change)
  if (orInsert === undefined && Object.keys(operators).length === 0) return argument
  const version = orInsert === undefined ? versions.operators : versions.upsert
  return { ...argument, version, schemaVersion, change: operandsOf(change), operators }
}

/** A damaged argument loses its `change`, so that its run refuses it. */
export function unpackOperators<A>(argument: A): A {
  if (!storesOperators(argument)) return argument
  const { schemaVersion, operators, change, orInsert, ...rest }: Fields = argument
  const update = { ...rest, version: schemaVersion, change: withOperators(change, operators) }
  if (argument['version'] !== versions.upsert) return update as A
  if (!isFields(orInsert) || !isFields(change)) return { ...update, change: undefined } as A
  const shared = new Map(Object.entries(change))
  const fields = Object.entries(orInsert).map(([name, value]) => [name, value === undefined ? shared.get(name) : value])
  return { ...update, orInsert: Object.fromEntries(fields) } as A
}

function withOperators(operands: unknown, operators: unknown): Fields | undefined {
  if (!isFields(operands) || !isFields(operators)) return undefined
  const fields = new Map(Object.entries(operands))
  for (const [name, stored] of Object.entries(operators)) {
    const kind = kinds.find(one => one === stored)
    const operand = kind === undefined ? withOperators(fields.get(name), stored) : fields.get(name)
    if (operand === undefined) return undefined
    fields.set(name, operatorOf(kind ?? 'patch', operand))
  }
  return Object.fromEntries(fields)
}
