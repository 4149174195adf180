/**
 * An operator of `update` in memory. It is no plain object, so no data can look like one. Its brand
 * is a registered symbol, because a rules file may import another copy of the package.
 */
export type OperatorKind = 'increment' | 'arrayUnion' | 'arrayRemove' | 'patch'

/** The type of the stored value that each operator changes. */
export const operatedTypes = {
  increment: 'number',
  arrayUnion: 'list',
  arrayRemove: 'list',
  patch: 'object',
} as const satisfies Record<OperatorKind, string>

export const isOperatorKind = (kind: unknown): kind is OperatorKind =>
  typeof kind === 'string' && Object.hasOwn(operatedTypes, kind)

export interface Operator {
  readonly kind: OperatorKind
  readonly operand: unknown
}

const brand = Symbol.for('harmonydb.operator')
const branded = { [brand]: true }

export const operatorOf = (kind: OperatorKind, operand: unknown): Operator =>
  Object.assign(Object.create(branded), { kind, operand })

export const isOperator = (value: unknown): value is Operator =>
  typeof value === 'object' && value !== null && brand in value

export const misplaced = ({ kind }: Operator): string =>
  `${kind}() is an operator, not a value; pass it to update as one of the changed fields, or nest it in patch()`

/** The change with each operand in the place of its operator. */
export function operandsOf(change: object): Readonly<Record<string, unknown>> {
  if (!Object.values(change).some(isOperator)) return change as Record<string, unknown>
  const plain = (value: unknown): unknown =>
    !isOperator(value) ? value : value.kind === 'patch' ? operandsOf(value.operand as object) : value.operand
  return Object.fromEntries(Object.entries(change).map(([name, value]) => [name, plain(value)]))
}

/** Whether a second run of this value of a change has no further effect. */
export function isIdempotent(value: unknown): boolean {
  if (!isOperator(value)) return true
  switch (value.kind) {
    case 'increment':
      return false
    case 'arrayUnion':
    case 'arrayRemove':
      return true
    case 'patch':
      return Object.values(value.operand as object).every(isIdempotent)
  }
}
