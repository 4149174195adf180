/** Random documents, indexes and queries, and their results by an array in memory. */
import { z } from 'zod'
import type { SeededRandom } from '../../../src/base/random.ts'

export type Item = { readonly id: number } & Readonly<Record<string, unknown>>
export type Where = Readonly<Record<string, unknown>>
export interface Query {
  readonly where: Where
  readonly orderBy: readonly Readonly<Record<string, 'asc' | 'desc'>>[] | undefined
  readonly alphabetical?: boolean
  readonly reverse: boolean
  readonly offset: number
  readonly limit: number | undefined
}

export const schema = z.object({
  id: z.number(),
  n: z.number().nullish(),
  s: z.string().nullish(),
  done: z.boolean(),
  day: z.date().nullish(),
  slot: z.number().optional(),
  tags: z.array(z.string().nullable()).optional(),
  any: z.unknown().optional(),
  at: z.object({ x: z.number().nullish() }).optional(),
})

const long = 'b'.repeat(2100)
const texts = ['', 'a', 'A', 'ab', 'b', '\uffee', '😀', null]
const numbers = [-1, 0, 1, 2.5, null]
const values: Readonly<Record<string, readonly unknown[]>> = {
  id: [3, 10, 17, 25],
  n: numbers,
  s: texts,
  done: [true, false],
  day: [new Date(0), new Date(5), null],
  slot: [-3, -10, -20, null],
  tags: texts,
  any: [1, new Date(1), 2, 'a', 'a\0', 2n, true, Uint8Array.of(1), Number.POSITIVE_INFINITY, null],
  'at.x': numbers,
}
export const scalarFields = ['id', 'n', 's', 'done', 'day', 'slot']

const some = <T>(random: SeededRandom, least: number, most: number, draw: () => T): T[] =>
  Array.from({ length: random.between(least, most) }, draw)

/** @param isOdd It has a value that no index can hold. */
export function itemOf(random: SeededRandom, id: number, isOdd = false): Item {
  const of = (field: string) => random.pick(values[field]!)
  const optional = {
    n: of('n'),
    s: of('s'),
    day: of('day'),
    slot: -id - 0.5 * random.below(2) || 1,
    tags: some(random, 0, 3, () => of('tags')),
    any: random.chance(0.3) ? some(random, 0, 2, () => of('any')) : of('any'),
    at: { x: of('at.x') },
  }
  const odd = [{ s: long + id }, { tags: ['a', long] }, { any: Number.NaN }, { any: [1, {}] }, { any: [[2]] }]
  const kept = Object.entries(optional).filter(() => random.chance(0.85))
  return { id, done: of('done'), ...Object.fromEntries(kept), ...(isOdd && random.pick(odd)) }
}

export interface Index {
  readonly on: readonly string[]
  readonly unique: boolean
  readonly fold: boolean
}

export const indexesOf = (random: SeededRandom, fields = [...scalarFields, 'tags', 'any']): Index[] =>
  some(random, 2, 5, () => {
    const on = [...new Set(some(random, 1, 3, () => random.pick(fields)))]
    return { on, unique: on.includes('slot') && random.chance(0.7), fold: random.chance(0.15) }
  })

/** Most queries are near an index, where the planner can go wrong. */
export function queryOf(random: SeededRandom, indexes: readonly Index[], fields = Object.keys(values)): Query {
  const of = (field: string) => (field === 's' && random.chance(0.03) ? long : random.pick(values[field]!))
  const equal = (field: string) => (random.chance(0.75) ? of(field) : { anyOf: some(random, 0, 3, () => of(field)) })
  const bound = (field: string) => {
    const value = of(field) ?? values[field]![0]
    return [random.pick(['gt', 'gte', 'lt', 'lte', typeof value === 'string' ? 'startsWith' : 'gte']), value]
  }
  const range = (field: string) => Object.fromEntries(some(random, 1, 2, () => bound(field)))
  const test = (field: string) =>
    random.pick([
      equal(field),
      range(field),
      { ...range(field), not: equal(field) },
      { ...range(field), eq: of(field) },
    ])
  const whereOf = (least: number): Record<string, unknown> => ({
    ...Object.fromEntries(some(random, least, 1, () => random.pick(fields)).map(field => [field, test(field)])),
    ...(random.chance(0.2) && { or: some(random, 0, 3, () => whereOf(1)) }),
  })
  const { on } = random.pick(indexes)
  const equals = random.below(on.length + 1)
  const where = whereOf(0)
  for (const field of on.slice(0, equals)) where[field] = equal(field)
  if (equals < on.length && random.chance(0.4)) where[on[equals]!] = range(on[equals]!)
  const directions = ['asc', 'desc'] as const
  const usual = random.pick(directions)
  const sorted = random.pick([undefined, on, on.slice(equals), some(random, 1, 3, () => random.pick(fields))])
  return {
    where,
    orderBy: sorted?.map(field => ({ [field]: random.chance(0.8) ? usual : random.pick(directions) })),
    reverse: random.chance(0.2),
    offset: random.pick([0, 0, 1, 4]),
    limit: random.pick([undefined, 1, 3, 8]),
  }
}

const flat = (value: unknown): unknown[] =>
  Array.isArray(value) ? (value.length === 0 ? [null] : value.flatMap(flat)) : [value ?? null]
const valuesIn = (item: Item, path: string) =>
  flat(path.split('.').reduce<unknown>((value, step) => (value as Where | undefined)?.[step], item))

/** 0 for what has no order. */
function rankOfType(value: unknown): number {
  if (value instanceof Uint8Array) return 1
  const type = value instanceof Date ? 'number' : typeof value
  return Number.isNaN(value) ? 0 : ({ string: 2, number: 3, bigint: 4, boolean: 5 }[type as 'string'] ?? 0)
}

function compare(a: unknown, b: unknown): number {
  const type = rankOfType(a)
  if (type !== rankOfType(b) || type === 0) return type - rankOfType(b)
  if (type <= 2) return Buffer.compare(Buffer.from(a as string), Buffer.from(b as string))
  return Number(a) - Number(b) || 0
}

export const operatorsIn = (test: unknown): [string, unknown][] =>
  test?.constructor === Object ? Object.entries(test) : [['eq', test]]

function holds(value: unknown, operator: string, sought: unknown): boolean {
  if (operator === 'anyOf') return (sought as unknown[]).some(one => holds(value, 'eq', one))
  if (sought === null || rankOfType(value) !== rankOfType(sought)) return value === sought
  if (operator === 'startsWith') return (value as string).startsWith(sought as string)
  const order = compare(value, sought)
  return { eq: order === 0, gt: order > 0, gte: order >= 0, lt: order < 0, lte: order <= 0 }[operator]!
}

const passes = (all: readonly unknown[], test: unknown): boolean =>
  all.some(value =>
    operatorsIn(test).every(([name, sought]) => (name === 'not' ? !passes(all, sought) : holds(value, name, sought))),
  )

const meets = (item: Item, where: Where): boolean =>
  Object.entries(where).every(([field, test]) =>
    field === 'or' ? (test as Where[]).some(one => meets(item, one)) : passes(valuesIn(item, field), test),
  )

/** Fields and signs, up to the id. */
export function columnsIn({ orderBy = [], reverse }: Query): (readonly [string, number])[] {
  const given = orderBy.flatMap(one => Object.entries(one))
  const all = [...given, ['id', given.at(-1)?.[1]] as const]
  all.length = all.findIndex(([field]) => field === 'id') + 1
  return all.map(([field, direction]) => [field, (direction === 'desc') === reverse ? 1 : -1])
}

/** Right for the texts above. */
const plain = (value: unknown) => (typeof value === 'string' ? value.normalize('NFKD').toLowerCase() : value)

export const orderOf = (query: Query) => (a: Item, b: Item) => {
  const orders = columnsIn(query).map(([field, sign]) => {
    const sorted = (item: Item) => valuesIn(item, field).map(value => (query.alphabetical ? plain(value) : value))
    const first = (item: Item) => sorted(item).sort((x, y) => sign * compare(x, y))[0]
    return sign * compare(first(a), first(b))
  })
  return orders.find(Boolean) ?? 0
}

export const resultOf = (items: Iterable<Item>, query: Query): Item[] =>
  [...items]
    .filter(item => meets(item, query.where))
    .sort(orderOf(query))
    .slice(query.offset)
    .slice(0, query.limit)
