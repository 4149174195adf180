/** Draws queries, with the mistakes of callers whose values have come through JSON or a form. */
import type { App } from '../model/app.ts'
import type { Query } from '../model/query.ts'
import { isScalar, type Leaf, leavesOf } from '../model/schema.ts'
import type { Fields } from '../model/values.ts'
import type { Dice } from './dice.ts'
import { inputFor } from './values.ts'

function soughtIn({ path, shape }: Leaf, dice: Dice): unknown {
  if (path === 'id') return dice.pick('id', ['d0', 'd1', 'd2'])
  if (shape.type === 'number' || shape.type === 'date') return inputFor({ type: shape.type }, dice)
  return inputFor(shape.type === 'set' ? { type: 'text' } : shape, dice)
}

/** The manual promises no check of types behind a transform or a custom check. */
const hasKnownType = ({ shape, way }: Leaf): boolean =>
  !('coerces' in shape) && way.every(({ shape }) => shape.type !== 'list' || shape.check !== 'refine')

function boundFor(leaf: Leaf, dice: Dice): unknown {
  const value = soughtIn(leaf, dice)
  if (!hasKnownType(leaf) || !dice.chance('as text', 20)) return value
  return value instanceof Date ? value.toISOString() : typeof value === 'number' ? `${value}` : value
}

function conditionOn(leaf: Leaf, dice: Dice): Fields {
  if (dice.chance('typo', 2)) return { typo: null }
  if (dice.chance('undefined', 4)) return { [leaf.path]: dice.pick('where', [undefined, { gte: undefined }]) }
  const [value, bound] = [soughtIn(leaf, dice), boundFor(leaf, dice)]
  const equalities = [value, { anyOf: [value, soughtIn(leaf, dice.at('other'))] }]
  const others = [null, { not: null }, { not: value }, { gte: bound }, { gte: bound }, { lt: bound }]
  return { [leaf.path]: dice.pick('condition', leaf.path === 'id' ? equalities : [...equalities, ...others]) }
}

function whereFor(leaves: readonly Leaf[], dice: Dice): Query {
  const [first, second = first] = dice
    .shuffled('where', leaves, ({ path }) => path)
    .slice(0, 2)
    .map(leaf => conditionOn(leaf, dice.at(leaf.path)))
  const one = { where: first! }
  return dice.pick('form', [
    {},
    {},
    one,
    one,
    one,
    { where: { ...first, ...second } },
    { where: { or: [first, second] } },
  ])
}

function orderFor(app: App, leaves: readonly Leaf[], dice: Dice): { query: Query; columns: readonly Leaf[] } {
  const isSingle = ({ way }: Leaf): boolean => way.every(({ shape }) => isScalar(shape) || shape.type === 'object')
  const sortable = dice.shuffled('order', leaves.filter(isSingle), ({ path }) => path)
  const [index] = dice.shuffled('index', Object.keys(app.indexes), name => name)
  if (index !== undefined && dice.chance('named', 15)) {
    const columns = app.indexes[index]!.on.map(name => sortable.find(({ path }) => path === name))
    if (columns.every(one => one !== undefined))
      return { query: { index, ...(dice.chance('bound', 50) && { gte: boundFor(columns[0]!, dice) }) }, columns }
  }
  if (dice.chance('by id', 50)) return { query: {}, columns: [] }
  return { query: { orderBy: { [sortable[0]!.path]: dice.pick('way', ['asc', 'desc']) } }, columns: [sortable[0]!] }
}

function startFor(last: Fields | undefined, columns: readonly Leaf[], dice: Dice): Query {
  const starts: Query[] = [{ after: null }, { after: undefined }, { offset: undefined }, { offset: 0 }, { offset: 1 }]
  starts.push({ afterPage: 1 }, { afterPage: 2 })
  if (last !== undefined) {
    const parsed = columns.every(hasKnownType) ? JSON.parse(JSON.stringify(last)) : last
    starts.push(...[last, last, parsed, parsed, { id: last.id }, { id: last.id }, last.id].map(after => ({ after })))
  }
  return dice.pick('start', starts)
}

/** @param isUsable Whether the model can foresee the result of a query on this field. */
export function queryFor(app: App, last: Fields | undefined, isUsable: (leaf: Leaf) => boolean, dice: Dice): Query {
  const usable = leavesOf(app.shape).filter(leaf => leaf.path === 'id' || isUsable(leaf))
  const indexed = usable.filter(({ path }) => Object.values(app.indexes).some(({ on }) => on.includes(path)))
  const { query, columns } = orderFor(app, usable, dice)
  return {
    ...whereFor(indexed.length > 0 && dice.chance('indexed', 40) ? indexed : usable, dice),
    ...query,
    ...(dice.chance('has start', 35) && startFor(last, columns, dice)),
    ...(dice.chance('reverse', 10) && { reverse: true }),
    ...(dice.chance('has limit', 25) && { limit: 1 + dice.below('limit', 2) }),
  }
}
