/**
 * An operator of `update` in memory. It is no plain object, so no data can look like one. Its brand
 * is a registered symbol, because a rules file may import another copy of the package.
 */
export type OperatorKind = 'increment' | 'arrayUnion' | 'arrayRemove' | 'patch'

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
