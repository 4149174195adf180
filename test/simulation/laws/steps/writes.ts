/** Draws the writes of a correct app: each is valid for the document on its author's screen. */
import type { Dice } from '../draw/dice.ts'
import { changeFor, inputFor, withRequired } from '../draw/values.ts'
import { isOperator } from '../model/change.ts'
import { type ObjectShape, type Shape, shift, variantsOf } from '../model/schema.ts'
import { contains, type Fields, isFields, mapFields } from '../model/values.ts'
import { pick, type Write } from './model.ts'
import { isValid } from './queue.ts'

const attemptsMax = 5

/** Other laws cover operators on transforms, and an input that equals a transformed value (K8). */
function isUnambiguous(shape: Shape, value: unknown): boolean {
  if (shape.type === 'number')
    return shape.shifts
      ? (value as number) < shift || value === undefined
      : !(shape.coerces && (isOperator(value) || value === null))
  const fields = isOperator(value) && value.$ === 'patch' ? value.fields : value
  if (!isFields(fields) || isOperator(fields)) return true
  if (shape.type === 'record') return Object.values(fields).every(one => isUnambiguous(shape.of, one))
  return variantsOf(shape as ObjectShape)
    .flat()
    .every(field => isUnambiguous(field.shape, fields[field.name]))
}

function candidateFor(shape: ObjectShape, id: string, shown: Fields | undefined, dice: Dice): Write {
  const whole = { ...(inputFor(shape, dice.at('document')) as Fields), id }
  const method =
    shown === undefined
      ? dice.pick('method', id === 'c' ? ['upsert'] : ['insert', 'put', 'upsert'])
      : dice.chance('update', 65)
        ? 'update'
        : dice.pick('method', ['upsert', 'upsert', 'put', 'put', 'put', 'delete'])
  if (method === 'delete') return { method, id }
  if (method === 'insert' || method === 'put') return { method, document: whole }
  const some = Object.keys(whole).filter(name => name !== 'id' && name !== 'kind' && dice.at(name).chance('also', 20))
  // A correct app names no undeclared field in a change.
  const { typo: _, ...change }: Fields = { ...pick(whole, some), ...changeFor(shape, shown, dice.at('change')) }
  return { method, id, change: method === 'upsert' ? withRequired(shape, shown, change, dice.at('rest')) : change }
}

/** An upsert needs a plain value for each required field. */
const withoutOperators = (write: Extract<Write, { change: Fields }>): Write => ({
  ...write,
  change: mapFields(write.change, value => (isOperator(value) ? undefined : value)),
})

/** Two users may both create `c`, and so only upsert it. */
export function writeFor(shape: ObjectShape, id: string, shown: Fields | undefined, dice: Dice): Write | undefined {
  const candidates = Array.from({ length: attemptsMax }, (_, at) => candidateFor(shape, id, shown, dice.at(at)))
  return candidates.find(
    write =>
      (!('change' in write) || isUnambiguous(shape, write.change)) &&
      // A patch with a typing error is refused for any document.
      !contains(write, part => isOperator(part) && part.$ === 'patch' && 'typo' in part.fields) &&
      isValid(shape, shown, write) &&
      (write.method !== 'upsert' ||
        (isValid(shape, undefined, write) && isValid(shape, undefined, withoutOperators(write)))),
  )
}
