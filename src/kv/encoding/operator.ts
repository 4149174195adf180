/**
 * The operators that `update` takes in place of a value, such as `increment(1)`, as objects in
 * memory. An operator is no plain object, so no data can be mistaken for one. It is recognised by a
 * registered symbol, because a rules file may import another copy of the package.
 */
export type OperatorKind = 'increment' | 'arrayUnion' | 'arrayRemove' | 'patch' | 'editText'

/** The type of the stored value that each operator changes. */
export const operatedTypes = {
  increment: 'number',
  arrayUnion: 'list',
  arrayRemove: 'list',
  patch: 'object',
  editText: 'text',
} as const satisfies Record<OperatorKind, string>

export const isOperatorKind = (kind: unknown): kind is OperatorKind =>
  typeof kind === 'string' && Object.hasOwn(operatedTypes, kind)

export interface Operator {
  readonly kind: OperatorKind
  readonly operand: unknown
}

export interface TextOperand {
  readonly from: string
  readonly to: string
}

/** The most `editText` operators in one change. */
export const textEditsMax = 100

const brand = Symbol.for('harmonydb.operator')
const branded = { [brand]: true }

export const operatorOf = (kind: OperatorKind, operand: unknown): Operator =>
  Object.assign(Object.create(branded), { kind, operand })

export const isOperator = (value: unknown): value is Operator =>
  typeof value === 'object' && value !== null && brand in value

export const isTextEdit = (value: unknown): value is { readonly kind: 'editText'; readonly operand: TextOperand } =>
  isOperator(value) && value.kind === 'editText'

/** Whether a change has an `editText`, also inside its patches. */
export const editsText = (change: object): boolean =>
  Object.values(change).some(
    value => isOperator(value) && (value.kind === 'patch' ? editsText(value.operand as object) : isTextEdit(value)),
  )

/** The change with `to`, as a plain value, in the place of each `editText`. */
export function withPlainTexts<Change extends object>(change: Change): Change {
  const plain = (value: unknown): unknown => {
    if (isTextEdit(value)) return value.operand.to
    return isOperator(value) && value.kind === 'patch' ? operatorOf('patch', visit(value.operand as object)) : value
  }
  const visit = (fields: object) => Object.fromEntries(Object.entries(fields).map(([name, one]) => [name, plain(one)]))
  return editsText(change) ? (visit(change) as Change) : change
}

export const misplaced = ({ kind }: Operator): string =>
  `${kind}() is an operator, not a value; pass it to update as one of the changed fields, or nest it in patch()`

/** The change with each operand in the place of its operator. For a text, that is `to`. */
export function operandsOf(change: object): Readonly<Record<string, unknown>> {
  if (!Object.values(change).some(isOperator)) return change as Record<string, unknown>
  const plain = (value: unknown): unknown => {
    if (isTextEdit(value)) return value.operand.to
    return !isOperator(value) ? value : value.kind === 'patch' ? operandsOf(value.operand as object) : value.operand
  }
  return Object.fromEntries(Object.entries(change).map(([name, value]) => [name, plain(value)]))
}

/** Whether a second run of this value of a change has no further effect. */
export function isIdempotent(value: unknown): boolean {
  if (!isOperator(value)) return true
  switch (value.kind) {
    case 'increment':
    case 'editText':
      return false
    case 'arrayUnion':
    case 'arrayRemove':
      return true
    case 'patch':
      return Object.values(value.operand as object).every(isIdempotent)
  }
}
