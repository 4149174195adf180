/** Draws documents and changes as JavaScript passes them: most fit the schema, and some do not. */
import { newName } from '../model/app.ts'
import { isOperator, type Operator } from '../model/change.ts'
import {
  choicesOf,
  type Field,
  fieldsFor,
  hasDefault,
  listLength,
  type ObjectShape,
  recordKeys,
  type Shape,
  variantsOf,
} from '../model/schema.ts'
import { type Fields, isFields } from '../model/values.ts'
import type { Dice } from './dice.ts'

/** There are few values of each type, so that they often meet. */
export function inputFor(shape: Shape, dice: Dice): unknown {
  const isText = 'coerces' in shape && dice.chance('as text', 40)
  switch (shape.type) {
    case 'text':
      return dice.pick('text', ['a', 'b', 'c', 'B', ' a', 'C ', ''])
    case 'number':
      return isText ? `${dice.below('number', 4)}` : dice.below('number', 4)
    case 'date': {
      const date = new Date(Date.UTC(2020, dice.below('month', 4)))
      return isText ? date.toISOString() : date
    }
    case 'boolean':
      return dice.chance('boolean', 50)
    case 'tag':
      return shape.value
    case 'choice':
      return dice.pick('choice', choicesOf(shape.isWide))
    case 'set':
      return new Set(['a', 'b'].filter(one => dice.chance(one, 50)))
    case 'list': {
      const length = shape.check === 'min' ? listLength.min + dice.below('length', 2) : dice.below('length', 3)
      return Array.from({ length }, (_, at) => inputFor(shape.of, dice.at(at)))
    }
    case 'record': {
      const keys = recordKeys.filter(key => dice.chance(key, 60))
      return Object.fromEntries(keys.map(key => [key, inputFor(shape.of, dice.at(key))]))
    }
    case 'object':
      return objectFor(dice.pick('variant', variantsOf(shape)), dice)
  }
}

function objectFor(fields: readonly Field[], dice: Dice): Fields {
  const isLeftOut = (field: Field): boolean =>
    dice
      .at(field.name)
      .chance('left out', field.shape.catches ? 15 : hasDefault(field) ? 70 : field.presence === 'optional' ? 35 : 0)
  const given = fields.filter(field => !isLeftOut(field))
  return {
    ...Object.fromEntries(given.map(field => [field.name, valueFor(field, dice.at(field.name))])),
    ...(dice.chance('typo', 2) && { typo: 1 }),
  }
}

function valueFor({ shape, presence }: Field, dice: Dice): unknown {
  if (presence === 'optional' && dice.chance('undefined', 10)) return undefined
  return presence === 'nullable' && dice.chance('null', 30) ? null : inputFor(shape, dice)
}

/** @param shown The object on the caller's screen. */
export function changeFor(shape: ObjectShape, shown: Fields | undefined, dice: Dice): Fields {
  const other = dice.pick('variant', variantsOf(shape)).filter(({ name }) => name !== 'id')
  if (shown === undefined && dice.chance('whole', 70)) return objectFor(other, dice)
  if (shape.variants && dice.chance('other variant', 30))
    return objectFor(
      other.filter(field => !shape.fields.includes(field)),
      dice,
    )
  const fields = (fieldsFor(shape, shown) ?? other).filter(({ name }) => name !== 'id' && name !== 'kind')
  const named = dice
    .shuffled('fields', fields, ({ name }) => name)
    .filter(({ name }, at) => at === 0 || dice.at(name).chance('too', name === newName ? 60 : 15))
  return {
    ...Object.fromEntries(named.map(one => [one.name, editFor(one, shown?.[one.name], dice.at(one.name))])),
    ...(dice.chance('typo', 2) && { typo: 1 }),
  }
}

/** Completes a change for an upsert. A few lack a plain value for a required field all the same. */
export function withRequired(shape: ObjectShape, shown: Fields | undefined, change: Fields, dice: Dice): Fields {
  const fields = fieldsFor(shape, { ...shown, ...change }) ?? dice.pick('variant', variantsOf(shape))
  const lacking = fields.filter(
    ({ name, presence }) =>
      (presence === 'required' || presence === 'nullable') &&
      name !== 'id' &&
      (change[name] === undefined || isOperator(change[name])) &&
      !dice.at(name).chance('forgotten', 3),
  )
  return { ...change, ...Object.fromEntries(lacking.map(one => [one.name, valueFor(one, dice.at(one.name))])) }
}

/** Corrects the fields of the previous change. */
export function correctionOf(shape: ObjectShape, shown: Fields, previous: Fields, dice: Dice): Fields {
  const fields = fieldsFor(shape, shown)!.filter(({ name }) => name in previous && name !== 'kind')
  const corrected = (field: Field, value: unknown, own: Dice): unknown =>
    isFields(value) && own.chance('form', 60) ? copyOf(field.shape, value, own) : editFor(field, value, own)
  return Object.fromEntries(fields.map(one => [one.name, corrected(one, shown[one.name], dice.at(one.name))]))
}

function editFor(field: Field, shown: unknown, dice: Dice): unknown {
  if (dice.chance('removed', field.presence === 'optional' || hasDefault(field) ? 10 : 2)) return undefined
  if (dice.chance('mistake', 3)) return dice.pick('which', [null, '2020-01-01T00:00:00.000Z'])
  if (shown !== undefined && dice.chance('as shown', 18)) return copyOf(field.shape, shown, dice)
  return (dice.chance('operator', 70) ? operatorFor(field.shape, shown, dice) : undefined) ?? valueFor(field, dice)
}

/** What a form sends back: the shown value, perhaps reordered, or without its optional fields. */
function copyOf(shape: Shape, shown: unknown, dice: Dice): unknown {
  if (Array.isArray(shown)) return shown.toReversed().map((one, at) => perhapsTicked(one, dice.at(at)))
  if (shape.type !== 'object' || !isFields(shown) || dice.chance('uncleared', 30))
    return dice.chance('bare', 50) ? bare(shape, shown) : shown
  const kept = (fieldsFor(shape, shown) ?? []).filter(({ name, presence }) => presence !== 'optional' && name in shown)
  return Object.fromEntries(kept.map(({ name }) => [name, shown[name]]))
}

/** An item of a checklist, as it is after a tick or was before one. Other values stay. */
const perhapsTicked = (item: unknown, dice: Dice): unknown =>
  isFields(item) && 'id' in item && dice.chance('ticked', 40) ? { ...item, done: !item.done } : item

/** A value as its author may have typed it, before the schema has completed it. */
function bare(shape: Shape, shown: unknown): unknown {
  if (shape.type === 'text' && typeof shown === 'string' && shape.tidy === 'trim') return `${shown} `
  if (shape.type !== 'object' || !isFields(shown)) return shown
  const fields = (fieldsFor(shape, shown) ?? []).filter(field => !hasDefault(field) && field.name in shown)
  return Object.fromEntries(fields.map(field => [field.name, bare(field.shape, shown[field.name])]))
}

function operatorFor(shape: Shape, shown: unknown, dice: Dice): Operator | undefined {
  const object = isFields(shown) ? shown : undefined
  if (shape.type === 'number') return { $: 'increment', by: dice.pick('by', [1, 1, -1, 0]) }
  if (shape.type === 'object') return { $: 'patch', fields: changeFor(shape, object, dice) }
  if (shape.type === 'record') {
    const name = dice.pick('key', recordKeys)
    const edit = editFor({ name, shape: shape.of, presence: 'optional' }, object?.[name], dice.at(name))
    return { $: 'patch', fields: { [name]: edit } }
  }
  if (shape.type !== 'list') return undefined
  const $ = dice.pick('operation', ['arrayUnion', 'arrayRemove'])
  const elementOf = (own: Dice): unknown => {
    if (!Array.isArray(shown) || shown.length === 0 || own.chance('new', $ === 'arrayUnion' ? 75 : 15))
      return inputFor(shape.of, own)
    const element = own.pick('element', [...shown, shown.at(-1)])
    if (own.chance('bare', 30)) return bare(shape.of, element)
    return $ === 'arrayRemove' ? perhapsTicked(element, own) : element
  }
  return { $, elements: (dice.chance('two', 20) ? [0, 1] : [0]).map(at => elementOf(dice.at(at))) }
}
