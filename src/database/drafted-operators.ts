/**
 * How a draft of `db.draft` stores operators: `change` has their operands, and `operators` has the
 * kind for each such field, or another such object for a patch.
 *
 * D28  Code that knows no operators neither runs nor refuses such a draft. Its `version` is above
 *      that of any schema, so released tabs and hosts let it wait. `schemaVersion` has the real one.
 */
import { isPlainObject } from '../core-ports/encoding/intrinsics.ts'
import { isOperator, operatorOf } from '../core-ports/encoding/operator.ts'
import type { Fields } from './collection-layer.ts'

const aboveAnySchema = Number.MAX_SAFE_INTEGER
const kinds = ['increment', 'arrayUnion', 'arrayRemove'] as const

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && isPlainObject(value)

export const storesOperators = (argument: unknown): argument is Fields =>
  isFields(argument) && argument['version'] === aboveAnySchema && isFields(argument['operators'])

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

export function packOperators<A extends { readonly version: number; readonly change: Fields }>(argument: A): A {
  const { version, change } = argument
  const operators = kindsOf(change)
  if (Object.keys(operators).length === 0) return argument
  return { ...argument, version: aboveAnySchema, schemaVersion: version, change: operandsOf(change), operators }
}

/** A damaged argument loses its `change`, so that its run refuses it. */
export function unpackOperators<A>(argument: A): A {
  if (!storesOperators(argument)) return argument
  const { schemaVersion, operators, change, ...rest }: Fields = argument
  return { ...rest, version: schemaVersion, change: withOperators(change, operators) } as A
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
