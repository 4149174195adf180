/** A pending write crosses `migrate` and then steps. It arrives exactly, or is refused. */
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import {
  arrayRemove,
  convertField,
  deriveFields,
  dropField,
  increment,
  keepMutators,
  patch,
  renameField,
} from '../../../src/index.ts'
import { offlineDevice } from './device.ts'
import { declaring, type Old, type Row, rowsWith, migrations as tabled } from './migrations.ts'

interface App {
  readonly stored: Row
  readonly migrate: (old: Old & Row, from: number) => Row | Promise<Row>
  /** `spy` has to get each value that a function gets. */
  readonly steps: (spy: <T>(value: T) => T) => readonly unknown[]
  /** The fields of the present version. */
  readonly fields: string
  readonly before?: object
  readonly after?: object
}

interface Write {
  readonly change: Row
  readonly kind?: 'put' | 'mutator'
  /** What another user writes after the migration. */
  readonly other?: Row
  readonly withoutBase?: true
}

/** Returns the document or the code of a refusal, the one before, and what the steps have got. */
async function outcomeOf(app: App, { change, kind, other = {}, withoutBase }: Write) {
  const { stored, migrate, steps, fields, before = declaring(...Object.keys(stored)) } = app
  const start = await offlineDevice(rowsWith(before), { set: (tx, row: Row) => tx.collections.rows.update('a', row) })
  const { db, outbox } = await start()
  await db.collections.rows.put({ id: 'a', ...stored })
  const { rows } = db.draft
  const make = { put: () => rows.put({ ...stored, ...change, id: 'a' }), mutator: () => db.mutate.set(change) }
  const args = encodeArgument({ version: 1, id: 'a', change: withoutBase && change })
  if (withoutBase) await outbox.add({ id: 'released', mutator: 'draft.rows.update', args })
  else await (kind === undefined ? rows.update('a', change) : make[kind]()).kept
  await db.close()
  const seen = new Set<string>()
  const spy = <T>(value: T): T => {
    seen.add(JSON.stringify(value))
    return value
  }
  const migrations = { 3: [...steps(spy), keepMutators('set')] }
  const release = rowsWith(app.after ?? declaring(...fields.split(' ')), { migrate, migrations })
  const between = await start(box => Object.assign(box, { drafts: async () => [] }), release)
  await between.db.collections.rows.update('a', other)
  const { id: __, ...met } = (await between.db.collections.rows.get('a'))!
  await between.db.close()
  const { db: newer, connect } = await start(undefined, release)
  const drafts = await newer.drafts.ready
  connect()
  await Promise.allSettled(drafts.map(({ committed }) => committed))
  const { id: _, ...row } = (await newer.collections.rows.get('a'))!
  return { result: newer.drafts.current![0]?.code ?? row, met, seen: [...seen] }
}

const shop: App = {
  stored: { title: 'a', euros: 2, note: 'n', seen: false, junk: 1 },
  migrate: ({ title, euros, junk: _, ...rest }) => ({ ...rest, name: title, price: euros }),
  steps: spy => [renameField('name', 'label'), convertField('price', euros => spy(euros) * 100), dropField('seen')],
  fields: 'label price note',
}
const spreading: App = {
  ...shop,
  migrate: old => ({ ...old, name: old['title'], price: old['euros'] }),
  steps: spy => [...shop.steps(spy), dropField('title'), dropField('euros'), dropField('junk')],
}
const passing: App = { ...spreading, steps: shop.steps }
const leftovers = { title: 'a', euros: 2, junk: 1 }
const migrated = { label: 'a', price: 200, note: 'n' }

const twice: App = {
  stored: { euros: 2, count: 3, first: 'A', last: 'B' },
  migrate: ({ id, euros, count, first, last }) => ({ id, price: Number(euros) * 100, count, name: `${first} ${last}` }),
  steps: spy => [convertField('price', cents => `${spy(cents)} ct`), renameField('name', 'author')],
  fields: 'price count author',
}
const ofTwice = { price: '200 ct', count: 3, author: 'A B' }

const hiding: App = {
  stored: { price: 0, count: 1 },
  migrate: ({ id, price, count }) => ({ id, sum: price + count }),
  steps: spy => [convertField('sum', sum => spy(sum) % 2)],
  fields: 'sum',
}

const deriving: App = {
  stored: { euros: 0, count: 1 },
  migrate: ({ euros, ...rest }) => ({ ...rest, price: euros }),
  steps: spy => [deriveFields(['price', 'count'], ['total'], one => ({ total: spy(one.price) * spy(one.count) }))],
  fields: 'price count total',
}

const text = z.string().optional()
const nested: App = {
  stored: { place: { zip: '1', city: 'A' }, list: ['x', 'y'] },
  before: z.object({ id: z.string(), place: z.object({ zip: text, city: text }), list: z.array(z.string()) }),
  after: z.object({
    id: z.string(),
    address: z.object({ code: text, city: text, floor: text }),
    tags: z.array(z.string()),
  }),
  migrate: ({ place, ...rest }) => ({ ...rest, address: place }),
  steps: () => [renameField('address.zip', 'code'), renameField('list', 'tags')],
  fields: '',
}
const ofNested = { address: { code: '1', city: 'A' }, tags: ['x', 'y'] }

const refused = 'VALIDATION'
/** The last part has the values that a function may get. */
type Case = readonly [title: string, app: App, write: Write, wanted: Row | typeof refused, real: readonly unknown[]]

const ofShop = (app: App, how: string): Case[] => [
  [`${how}: renamed twice`, app, { change: { title: 'b' } }, { ...migrated, label: 'b' }, [2]],
  [`${how}: renamed and converted`, app, { change: { euros: 3 } }, { ...migrated, price: 300 }, [2, 3]],
  [`${how}: an old value again`, app, { change: { euros: 2 }, other: { price: 7 } }, migrated, [2]],
  [
    `${how}: beside a conversion`,
    app,
    { change: { note: 'm' }, other: { price: 7 } },
    { ...migrated, note: 'm', price: 7 },
    [2],
  ],
  [`${how}: a removal`, app, { change: { title: undefined } }, { price: 200, note: 'n' }, [2]],
  [`${how}: only a dropped field`, app, { change: { seen: true } }, migrated, [2]],
  [
    `${how}: a form`,
    app,
    { change: { title: 'b', euros: 3, note: 'm', seen: true, junk: 1 } },
    { label: 'b', price: 300, note: 'm' },
    [2, 3],
  ],
  [
    `${how}: a put`,
    app,
    { kind: 'put', change: { euros: 3, note: undefined }, other: { label: 'c' } },
    { label: 'a', price: 300 },
    [2, 3],
  ],
  [`${how}: an operator on a converted field`, app, { change: { euros: increment(1) } }, refused, [2]],
  [
    `${how}: a rename without a base`,
    app,
    { change: { title: 'b' }, withoutBase: true },
    { ...migrated, label: 'b' },
    [2],
  ],
  [`${how}: a conversion without a base`, app, { change: { euros: 3 }, withoutBase: true }, refused, [2]],
  [
    `${how}: a mutator's present field`,
    app,
    { kind: 'mutator', change: { note: 'm' } },
    { ...migrated, note: 'm' },
    [2],
  ],
  [`${how}: a mutator's dropped field`, app, { kind: 'mutator', change: { seen: true, junk: 2 } }, migrated, [2]],
  [`${how}: a mutator's former field`, app, { kind: 'mutator', change: { title: 'b' } }, refused, [2]],
  [`${how}: a mutator's removal`, app, { kind: 'mutator', change: { title: undefined } }, refused, [2]],
  [`${how}: a mutator's value that looks stored`, app, { kind: 'mutator', change: { euros: 200 } }, refused, [2]],
]

const cases: readonly Case[] = [
  ...ofShop(shop, 'picking'),
  ...ofShop(spreading, 'spreading'),
  ['a leftover stays as it is', passing, { change: { title: 'b' } }, { ...migrated, ...leftovers, label: 'b' }, [2]],
  ['unless it has no other place', passing, { change: { junk: 2 } }, { ...migrated, ...leftovers, junk: 2 }, [2]],
  ['converted twice', twice, { change: { euros: 3 } }, { ...ofTwice, price: '300 ct' }, [200, 300]],
  ['converted twice, after another write', twice, { change: { euros: 3 }, other: { price: 'x' } }, refused, [200]],
  ['joined and renamed', twice, { change: { first: 'C' } }, { ...ofTwice, author: 'C B' }, [200]],
  [
    'joined and renamed, after another write',
    twice,
    { change: { first: 'C' }, other: { author: 'D' } },
    refused,
    [200],
  ],
  ['an operator beside steps', twice, { change: { count: increment(1) } }, { ...ofTwice, count: 4 }, [200]],
  ['an operator that migrate converts', twice, { change: { euros: increment(1) } }, refused, [200]],
  ['a function may hide another write', hiding, { change: { price: 1 } }, refused, [1]],
  ['unless the write gives each part', hiding, { change: { price: 1, count: 3 } }, { sum: 0 }, [1, 4]],
  [
    'a derivation takes the stored inputs',
    deriving,
    { change: { euros: 3 }, other: { count: 2 } },
    { price: 3, count: 2, total: 6 },
    [0, 1, 2, 3],
  ],
  [
    'an object keeps a newer field',
    nested,
    { change: { place: { zip: '2' } }, other: { address: patch({ floor: '3' }) } },
    { ...ofNested, address: { code: '2', floor: '3' } },
    [],
  ],
  [
    'operators follow renames',
    nested,
    { change: { place: patch({ zip: '2' }), list: arrayRemove('x') }, other: { address: patch({ city: 'B' }) } },
    { address: { code: '2', city: 'B' }, tags: ['y'] },
    [],
  ],
]

test.each(cases)('D11 %s', async (_, app, write, wanted, real) => {
  const { result, seen } = await outcomeOf(app, write)
  expect(result).toEqual(wanted)
  expect(real.map(value => JSON.stringify(value))).toEqual(expect.arrayContaining(seen))
})

const mapFields = (row: Row, map: (name: string, value: unknown) => readonly [string, unknown]): Row =>
  Object.fromEntries(Object.entries(row).map(([name, value]) => map(name, value)))

const boxed = (value: unknown): unknown => (value === undefined || value === null ? value : [value])
const continuations = {
  'left alone': { step: () => dropField('absent'), map: (name: string, value: unknown) => [name, value] as const },
  renamed: {
    step: (name: string) => renameField(name, `${name}2`),
    map: (name: string, value: unknown) => [`${name}2`, value] as const,
  },
  converted: {
    step: (name: string) => convertField(name, boxed),
    map: (name: string, value: unknown) => [name, boxed(value)] as const,
  },
}

describe.each(Object.entries(continuations))('D11 if each field is then %s', (way, { step, map }) => {
  test.each(Object.entries(tabled))('%s', async (_, { stored, change, migrate, fields, other = {}, effect }) => {
    const names = fields.split(' ')
    const present = names.map(name => map(name, undefined)[0])
    const before = declaring(...Object.keys({ ...stored, ...change }))
    const steps = () => (way === 'left alone' ? names.slice(0, 1) : names).map(step)
    const app: App = { stored, migrate, before, steps, fields: present.join(' ') }
    const { result, met } = await outcomeOf(app, { change, other: mapFields(other, map) })
    // Steps that leave a write alone are no reason to refuse it.
    if (result === refused) return expect(way === 'left alone' ? effect : undefined).toBeUndefined()
    // Steps keep the former fields that a spread in `migrate` passes on.
    const declaredIn = (row: Row) => present.map(name => row[name])
    expect(declaredIn(result as Row)).toEqual(declaredIn({ ...met, ...mapFields(effect ?? {}, map) }))
  })
})
