/** Makes a call of a drawn step, from the documents that its caller sees. */
import { isOperator } from '../model/change.ts'
import { type Call, listOf, nextId, type State } from '../model/collection.ts'
import type { Leaf } from '../model/schema.ts'
import { type Fields, visible } from '../model/values.ts'
import type { Step } from './cases.ts'
import { Dice } from './dice.ts'
import { queryFor } from './queries.ts'
import { changeFor, correctionOf, inputFor, withRequired } from './values.ts'

const newIdPercent: Partial<Record<Call['method'], number>> = { insert: 90, upsert: 50, put: 25 }

export function callFor(
  { method, seed }: Step,
  state: State,
  previous: Call | undefined,
  isUsable = (_: Leaf) => true,
): Call {
  const [dice, { app }, all] = [new Dice(seed), state, listOf(state)]
  if (method === 'update' && previous?.method === 'update' && dice.chance('correction', 50)) {
    const edited = state.documents.get(previous.id)
    if (edited !== undefined && edited !== state.unmigrated)
      return { ...previous, change: correctionOf(app.shape, visible(edited) as Fields, previous.change, dice) }
  }
  // Users go on with their newest document, so calls often build on each other.
  const target = dice.chance('newest', 60) ? all.at(-1) : dice.shuffled('target', all, ({ id }) => id)[0]
  const shown = target === state.unmigrated ? undefined : (visible(target) as Fields | undefined)
  const isNew = target === undefined || dice.chance('new id', newIdPercent[method] ?? 2)
  const id = isNew ? nextId(state) : (target.id as string)
  const change = () => changeFor(app.shape, shown, dice)
  const values = () =>
    Object.fromEntries(Object.entries(change()).filter(([, value]) => value !== undefined && !isOperator(value)))
  const query = () => queryFor(app, shown, isUsable, dice.at('query'))
  switch (method) {
    case 'insert':
    case 'insertNext':
    case 'put': {
      const isCopy = method === 'put' && shown !== undefined && dice.chance('copy', 40)
      return {
        method,
        document: { ...(isCopy ? { ...shown, ...values() } : (inputFor(app.shape, dice) as Fields)), id },
      }
    }
    case 'update':
      return { method, id, change: change() }
    case 'upsert':
      return { method, id, change: withRequired(app.shape, shown, change(), dice.at('required')) }
    case 'rewrite':
      return { method, id, change: values() }
    case 'delete':
      return { method, id }
    case 'updateMany':
      return { method, query: dice.chance('all', 30) ? {} : query(), change: change() }
    default:
      return { method, query: query() }
  }
}
