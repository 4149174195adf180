/** Writes the schemas, values and calls of a failing case in a few lines. */
import type { App } from './model/app.ts'
import { isOperator } from './model/change.ts'
import type { Call } from './model/collection.ts'
import { type Field, type Shape, variantsOf } from './model/schema.ts'
import { isFields, known, Unknown } from './model/values.ts'

const listed = (values: readonly unknown[]): string => values.map(textOf).join(', ')

export function textOf(given: unknown): string {
  const value = known(given)
  if (value instanceof Unknown) return '<generated>'
  if (value instanceof Date) return `Date(${value.toJSON()?.replace(/(T00:00:00)?\.000Z/, '')})`
  if (value instanceof Set) return `Set(${listed([...value])})`
  if (Array.isArray(value)) return `[${listed(value)}]`
  if (isOperator(value)) return `${value.$}(${listed(Object.values(value).slice(1).flat())})`
  if (!isFields(value)) return typeof value === 'string' ? `'${value}'` : String(value)
  const fields = Object.entries(value).map(([name, one]) => `${name}: ${textOf(one)}`)
  return `{${fields.join(', ')}}`
}

export const callText = ({ method, ...args }: Call): string => `${method}(${listed(Object.values(args))})`

const fieldText = ({ name, shape, presence }: Field): string =>
  `${name}: ${shapeText(shape)}${presence === 'required' ? '' : `.${presence}`}`

export function shapeText(shape: Shape): string {
  if (shape.catches) return `${shapeText({ ...shape, catches: false })}.catch`
  if (shape.type === 'tag') return textOf(shape.value)
  if ('of' in shape) return `${shape.type}(${shapeText(shape.of)})${'check' in shape ? `.${shape.check}` : ''}`
  if (shape.type !== 'object')
    return (
      shape.type +
      ('tidy' in shape ? `.${shape.tidy}` : 'coerces' in shape ? '.coerce' : 'shifts' in shape ? '.shifts' : '')
    )
  const variants = variantsOf(shape).map(fields => `{${fields.map(fieldText).join(', ')}}`)
  return shape.variants ? `union(${variants.join(', ')})` : variants[0]!
}

export const appText = ({ library, shape, indexes, convert }: App): string =>
  `version ${convert ? 2 : 1}, ${library} ${shapeText(shape)}, indexes ${textOf(Object.values(indexes))}`
