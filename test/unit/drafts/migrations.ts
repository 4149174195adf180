/** Migrations that apps write, each with an update that waits over it. */
import { z } from 'zod'
import { collection } from '../../../src/index.ts'

export type Row = Record<string, unknown>
type Texts = Record<'text' | 'name' | 'first' | 'last' | 'tags' | 'unit' | 'state' | 'currency', string>
export type Old = Texts & Record<'price' | 'count', number> & { done: boolean; list: string[]; place: Row }

type AnyRow = { id: string } & Partial<Record<keyof Old | 'due' | 'isOpen' | 'known' | 'gone' | 'map', unknown>>

export const rowsWith = (schema: object, more: object = {}) => ({
  rows: collection({ schema: schema as z.ZodType<AnyRow, AnyRow>, key: 'id', ...more }),
})
export type Rows = ReturnType<typeof rowsWith>

/** A schema that declares these fields, with any values. */
export const declaring = (...names: string[]) =>
  z.object({ id: z.string(), ...Object.fromEntries(names.map(name => [name, z.unknown().optional()])) })

export interface Migration {
  readonly stored: Row
  readonly change: Row
  readonly migrate: (old: Old, from: number) => Row | Promise<Row>
  /** The fields of the new version. */
  readonly fields: string
  /** What another user writes after the migration. */
  readonly other?: Row
  /** What the update changes. Undefined: it is refused. */
  readonly effect: Row | undefined
  /** The same for a draft without a base, where that differs. */
  readonly withoutBase?: Row | 'refused'
}

export const releasesOf = ({ stored, change, fields, migrate }: Migration): readonly [Rows, Rows] => [
  rowsWith(declaring(...Object.keys({ ...stored, ...change }))),
  rowsWith(declaring(...fields.split(' ')), { version: 3, migrate }),
]

const [open, cent] = ['public', 'cent']
let count = 0
const rename = { stored: { name: 'a' }, fields: 'title', migrate: (old: Old) => ({ ...old, title: old.name }) }
const flag = {
  stored: { state: 'public', text: 'a' },
  fields: 'isPublic text',
  migrate: (old: Old) => ({ ...old, isPublic: old.state === 'public' }),
}
const opaque = {
  ...flag,
  migrate: ({ state, ...rest }: Old) => ({ ...rest, isPublic: state === open }),
  withoutBase: 'refused' as const,
}
const join = {
  stored: { first: 'A', last: 'B' },
  change: { first: 'C' },
  fields: 'name',
  withoutBase: 'refused' as const,
  migrate: ({ first, last, ...rest }: Old) => ({ ...rest, name: last ? `${first} ${last}` : first }),
}
const cents = {
  stored: { price: 5 },
  change: { price: 6 },
  fields: 'cents pinned',
  migrate: ({ price, ...rest }: Old) => ({ cents: price * 100, pinned: false, ...rest }),
}
const unit = {
  stored: { price: 500, unit: 'cent' },
  change: { price: 600 },
  fields: 'cents',
  effect: { cents: 600 },
  withoutBase: 'refused' as const,
}
const tags = {
  stored: { text: 'a', tags: 'x,y' },
  fields: 'text tags',
  migrate: (old: Old) => ({ ...old, tags: old.tags.split(',') }),
}
const drop = {
  stored: { text: 'a', name: 'b' },
  fields: 'text',
  migrate: (old: Old) => old,
  withoutBase: 'refused' as const,
}

/** The step reads from a copy of the document, and is not in the source of `migrate`. */
const asSecondStep = (step: (old: Old) => Row) => (old: Old) => step({ ...old, count: old.price })

export const migrations: Record<string, Migration> = {
  'a rename': { ...rename, change: { name: 'b' }, other: { title: 'c' }, effect: { title: 'b' } },
  'a rename, with the value of the base': {
    ...rename,
    change: { name: 'a' },
    other: { title: 'c' },
    effect: { title: 'a' },
  },
  'a rename of a removed field': { ...rename, change: { name: undefined }, effect: { title: undefined } },
  // Without a base, no probe can tell this from a rename that is made only if the field is there.
  'a removed field that has replaced another': {
    stored: { name: 'a', title: 'b' },
    change: { name: undefined },
    fields: 'title',
    migrate: ({ name, ...rest }) => (name === undefined ? rest : { ...rest, title: name }),
    effect: { title: 'b' },
    withoutBase: 'refused',
  },
  'a swap': {
    stored: { first: 'a', last: 'a' },
    change: { first: 'a' },
    fields: 'first last',
    migrate: old => ({ ...old, first: old.last, last: old.first }),
    other: { first: 'b', last: 'c' },
    effect: { last: 'a' },
  },
  'a word to a flag': { ...flag, change: { state: 'private' }, effect: { isPublic: false } },
  'a field beside a flag': { ...flag, change: { text: 'b' }, other: { isPublic: false }, effect: { text: 'b' } },
  'a comparison with a constant': { ...opaque, change: { state: 'private' }, effect: { isPublic: false } },
  'a flag that another has set since': {
    ...opaque,
    stored: { state: 'private' },
    change: { state: 'private' },
    other: { isPublic: true },
    effect: undefined,
  },
  'two words for one flag': { ...flag, stored: { state: 'draft' }, change: { state: 'private' }, effect: {} },
  'a join': { ...join, effect: { name: 'C B' } },
  'a join that another has changed': { ...join, other: { name: 'A D' }, effect: undefined },
  'a join with an empty part': { ...join, stored: { first: 'A', last: '' }, other: { name: 'A D' }, effect: undefined },
  'a join with an absent part': { ...join, stored: { first: 'A' }, other: { name: 'A D' }, effect: undefined },
  'a split': {
    stored: { name: 'A B' },
    change: { name: 'C' },
    fields: 'first last',
    migrate: old => ({ ...old, first: old.name.split(' ')[0], last: old.name.split(' ')[1] }),
    effect: { first: 'C', last: undefined },
  },
  'a conversion': { ...cents, other: { pinned: true }, effect: { cents: 600 } },
  'a conversion that another has changed': {
    ...cents,
    other: { cents: 1 },
    effect: undefined,
    withoutBase: { cents: 600 },
  },
  'a conversion in place': {
    ...cents,
    fields: 'price',
    migrate: async old => Object.assign(old, { price: old.price * 100 }),
    effect: { price: 600 },
  },
  'a conversion by a unit': {
    ...unit,
    migrate: old => ({ ...old, cents: old.unit === 'cent' ? old.price : old.price * 100 }),
  },
  'a conversion by a constant': {
    ...unit,
    migrate: old => ({ ...old, cents: old.unit === cent ? old.price : old.price * 100 }),
  },
  'a change of the unit': {
    ...unit,
    stored: { price: 5, unit: 'euro' },
    change: { unit: 'cent' },
    migrate: old => ({ ...old, cents: old.unit === 'cent' ? old.price : old.price * 100 }),
    effect: { cents: 5 },
  },
  'two versions at once': {
    ...unit,
    migrate(old, from) {
      const second = from < 2 ? { ...old, count: old.price } : old
      return { ...second, cents: second.unit === 'cent' ? second.count : second.count * 100 }
    },
  },
  'a join in a second function': {
    ...join,
    migrate: asSecondStep(({ first, last, ...rest }) => ({ ...rest, name: `${first} ${last}` })),
    stored: { ...join.stored, price: 1 },
    fields: 'name price',
    effect: { name: 'C B' },
  },
  'a conversion by a unit in a second function': {
    ...unit,
    migrate: asSecondStep(old => ({ ...old, cents: old.unit === 'cent' ? old.count : old.count * 100 })),
  },
  'a rename in a second function': {
    stored: { price: 5 },
    change: { price: 6 },
    fields: 'total',
    migrate: asSecondStep(old => ({ ...old, total: old.count })),
    effect: { total: 6 },
  },
  'a product with a field that stays': {
    stored: { price: 2, count: 3 },
    change: { price: 4 },
    fields: 'price count total',
    migrate: old => ({ ...old, total: old.price * old.count }),
    effect: { price: 4, total: 12 },
  },
  'a product that another has changed': {
    stored: { price: 2 },
    change: { price: 2 },
    fields: 'price total',
    migrate: old => ({ ...old, total: old.price * 3 }),
    other: { price: 4, total: 12 },
    effect: undefined,
    withoutBase: { price: 2, total: 6 },
  },
  'a text to a list': { ...tags, change: { tags: 'z' }, effect: { tags: ['z'] } },
  'a field beside a list': { ...tags, change: { text: 'b' }, other: { tags: [] }, effect: { text: 'b' } },
  'a move into an object': {
    stored: { first: 'A', last: 'B' },
    change: { first: 'C' },
    fields: 'by',
    migrate: old => ({ ...old, by: { first: old.first, last: old.last } }),
    other: { by: { first: 'A', last: 'D' } },
    effect: { by: { first: 'C', last: 'D' } },
  },
  'a move out of an object': {
    stored: { place: { x: 1, y: 2 } },
    change: { place: { x: 3, y: 2 } },
    fields: 'x y',
    migrate: old => ({ ...old, x: old.place.x, y: old.place.y }),
    effect: { x: 3 },
  },
  'a converted map': {
    stored: { place: { x: 1, y: 2 } },
    change: { place: { x: 3 } },
    fields: 'place',
    migrate: old => ({
      ...old,
      place: Object.fromEntries(Object.entries(old.place).map(([name, n]) => [name, `${n}`])),
    }),
    effect: { place: { x: '3' } },
  },
  'a time, an id and a colour': {
    stored: { text: 'a' },
    change: { text: 'b' },
    fields: 'text at token colour',
    migrate: old => ({ ...old, at: new Date(), token: ++count, colour: count % 3 }),
    effect: { text: 'b' },
  },
  'a flag to a time': {
    stored: { done: true },
    change: { done: false },
    fields: 'doneAt',
    migrate: old => ({ ...old, doneAt: old.done ? Date.now() : null }),
    effect: { doneAt: null },
  },
  'a salted hash': {
    stored: { text: 'a', name: 'b' },
    change: { text: 'c', name: 'd' },
    fields: 'text hash',
    migrate: old => ({ ...old, hash: `${++count} ${old.name}` }),
    effect: undefined,
  },
  'a dropped field': { ...drop, change: { name: 'c' }, effect: undefined },
  'a dropped field beside another': { ...drop, change: { text: 'b', name: 'c' }, effect: { text: 'b' } },
}
