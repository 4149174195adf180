/** A pending write of a field that only its author declares has its effect, or is refused (D29). */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { patch } from '../../../src/app/collections/operators.ts'
import { offlineDevice } from './device.ts'
import { declaring, type Row, rowsWith } from './migrations.ts'

type Old = Row & { due?: Date; price: number; text: string; place: Row }

interface Case {
  readonly before: object
  readonly after: object
  readonly migrate: (old: Old) => Row
  readonly stored: Row
}

/**
 * Returns the document, or the code of a refusal. Another user may write first. A change with an id
 * is a put.
 */
async function outcomeOf({ before, after, migrate, stored }: Case, change: Row, other?: Row, isMutator = !other) {
  const start = await offlineDevice(rowsWith(before), { set: (tx, row: Row) => tx.collections.rows.update('a', row) })
  const { db } = await start()
  await db.collections.rows.put({ id: 'a', ...stored })
  const { rows } = db.draft
  await (isMutator ? db.mutate.set(change) : 'id' in change ? rows.put(change as never) : rows.update('a', change)).kept
  await db.close()
  const release = rowsWith(after, { version: 2, migrate })
  const between = await start(box => Object.assign(box, { drafts: async () => [] }), release)
  await between.db.collections.rows.update('a', other ?? {})
  await between.db.close()
  const { db: newer, connect } = await start(undefined, release)
  const drafts = await newer.drafts.ready
  connect()
  await Promise.allSettled(drafts.map(({ committed }) => committed))
  const { id: _, ...row } = (await newer.collections.rows.get('a'))!
  return newer.drafts.current![0]?.code ?? row
}

const over = (stored: Row, after: string, migrate: Case['migrate']): Case => ({
  before: declaring(...Object.keys(stored)),
  after: declaring(...after.split(' ')),
  migrate,
  stored,
})

const lead = over({ boss: 'Bo' }, 'lead', ({ boss, ...rest }) => (boss ? { ...rest, lead: boss } : rest))
const flags = { seen: false, muted: false }
const state = over(flags, 'state', ({ id, seen, muted }) => ({ id, state: muted ? 'off' : seen ? 'old' : 'new' }))
const either = over(flags, 'quiet', ({ id, seen, muted }) => ({ id, quiet: seen || muted }))
const three = over({ ...flags, sent: true }, 'late', old => ({ id: old.id, late: old.sent && !old.muted && old.seen }))
const drop = over({ text: 'a', ...flags }, 'text muted key', ({ seen: _, ...rest }) => ({
  ...rest,
  key: Math.random(),
}))
const day = over({ due: new Date(5) }, 'at', ({ id, due }) => ({ id, at: due?.getTime() }))
const cityOf = (place?: Row) => place?.['city']
const roles: Case = {
  ...over({ users: ['ada', 'bob'] }, 'roles', ({ id, users }) => ({
    id,
    roles: Object.fromEntries((users as string[]).map(user => [user, 'editor'])),
  })),
  after: z.object({ id: z.string(), roles: z.record(z.string(), z.string()) }),
}
const ranks: Case = {
  ...over({ users: { ada: { role: 'a' }, bob: { role: 'b' } } }, 'roles', ({ id, users }) => ({
    id,
    roles: Object.fromEntries(Object.entries(users as Record<string, Row>).map(([user, { role }]) => [user, role])),
  })),
  after: roles.after,
}
const owner: Case = {
  ...over({ owner: 'ada' }, 'roles', ({ id, owner }) => ({ id, roles: { [owner as string]: 'owner' } })),
  after: roles.after,
}
const flat = over({ place: { city: 'Ulm' } }, 'city', ({ place, ...rest }) => ({ ...rest, ...place }))
const hidden = over({ gone: true, state: 'open' }, 'state', ({ id, gone, state }) => ({
  id,
  state: gone ? 'gone' : state,
}))
const spread = over({ gone: true, state: 'open' }, 'state', ({ gone, ...rest }) =>
  gone ? { ...rest, state: 'gone' } : rest,
)
const united = over({ own: { a: 1 }, more: { b: 2, c: 3 } }, 'own', ({ more, ...rest }) => ({
  ...rest,
  own: { ...(rest['own'] as Row), ...(more as Row) },
}))
const prices: Case = {
  ...over({ price: 1 }, 'prices', ({ id, price }) => ({ id, prices: { eur: price } })),
  after: z.object({ id: z.string(), prices: z.record(z.string(), z.number()) }),
}
const minified = (more: string) =>
  over(
    { seen: 'yes', body: 'b', list: ['A'] },
    'list text late',
    new Function('c', `return ({seen:e,body:t,list:n,...r})=>({...r,text:t,list:n.map(e=>e.trim())${more}})`)('yes'),
  )
const checked: Case = {
  before: z.object({ id: z.string(), list: z.array(z.object({ done: z.boolean() })) }),
  after: z.object({
    id: z.string(),
    list: z.array(z.object({ ok: z.boolean().optional(), n: z.number().default(1) })),
  }),
  migrate: ({ id, list }) => ({ id, list: (list as Row[]).map(({ done }) => ({ ok: done })) }),
  stored: { list: [{ done: false }] },
}

test.each<[string, Case, Row]>([
  ['null over a conditional rename', lead, { boss: null }],
  ['an empty text over a conditional rename', lead, { boss: '' }],
  ['a flag that a lost field may hide', state, { seen: true }],
  ['two flags that hide each other', either, { seen: true, muted: true }],
  ['a flag that needs two lost fields to differ', three, { seen: true }],
  ['a cleared date', day, { due: null }],
  [
    'a cleared object that another function reads',
    over({ place: { city: 'Ulm' } }, 'town', ({ id, place }) => ({ id, town: cityOf(place) })),
    { place: null },
  ],
  ['a number that is compared', over({ price: 3 }, 'top', ({ id, price }) => ({ id, top: price === 3 })), { price: 1 }],
  [
    'a field that migrate reads only if the new one is absent',
    over({ text: 'a' }, 'body', old => (old['body'] ? old : { ...old, body: old.text })),
    { text: 'b' },
  ],
  [
    'a unit beside a field that keeps its name',
    over({ price: 1, unit: 'cent' }, 'price', ({ id, price, unit }) => ({
      id,
      price: unit === 'euro' ? price * 100 : price,
    })),
    { price: 2, unit: 'euro' },
  ],
  [
    'a removal if only the new field has a default',
    { ...lead, after: z.object({ id: z.string(), lead: z.string().default('nobody') }) },
    { boss: undefined },
  ],
  ['a list that loses an entry of a map', roles, { users: ['ada'] }],
  ['a list that loses all entries of a map', roles, { users: [] }],
  ['a map of objects that loses an entry', ranks, { users: { ada: { role: 'a' } } }],
  ['a cleared object that migrate spreads', flat, { place: undefined }],
  ['an emptied object that migrate spreads', flat, { place: {} }],
  ['a flag that has hidden a field which stays', hidden, { gone: false }],
  ['the same beside a spread', spread, { gone: false }],
  ['a map that loses an entry of a kept one', united, { more: { b: 2 } }],
  [
    'an object that loses a part, and that migrate spreads',
    { ...flat, after: declaring('city', 'zip'), stored: { place: { city: 'Ulm', zip: 1 } } },
    { place: { city: 'Ulm' } },
  ],
  ['a variable that a minifier uses twice', minified(',late:e===c'), { seen: 'no' }],
  ['elements that are not converted', checked, { list: [{ done: true }] }],
])('D29 a mutator is refused: %s', async (_, given, change) => {
  expect(await outcomeOf(given, change)).toBe('VALIDATION')
})

test.each<[string, Case, Row, Row]>([
  ['a dropped field', drop, { seen: true, text: 'b' }, { text: 'b', muted: false, key: expect.any(Number) }],
  ['a conversion', state, { seen: true, state: 'old' }, { state: 'old' }],
  ['a converted null', lead, { boss: null, lead: null }, { lead: null }],
  ['a value that is there', lead, { boss: 'Bo' }, { lead: 'Bo' }],
  ['a flag that hides the lost one', state, { muted: true, state: 'off' }, { state: 'off' }],
  ['a list that a map has already', roles, { users: ['ada', 'bob'] }, { roles: { ada: 'editor', bob: 'editor' } }],
  ['a converted flag that has hidden a field', hidden, { gone: false, state: 'open' }, { state: 'open' }],
  ['a dropped field whose variable is reused', minified(''), { seen: 'no' }, { text: 'b', list: ['A'] }],
  [
    'converted elements with a new default',
    checked,
    { list: [{ done: true, ok: true }] },
    { list: [{ ok: true, n: 1 }] },
  ],
])('D29 a mutator commits: %s', async (_, given, change, row) => {
  expect(await outcomeOf(given, change)).toEqual(row)
})

const [closed, rich] = ['closed', 'rich']
const isClosed = ({ status }: Row) => status === closed
const textOf = ({ kind, html, plain }: Row) => (kind === rich ? html : plain)
const task = (migrate: Case['migrate'], status = closed) => over({ status }, 'done', migrate)
const compared: Case['migrate'] = ({ status, ...rest }) => ({ ...rest, done: status === closed })
const page = (migrate: Case['migrate']) => over({ kind: rich, html: 'a', plain: '' }, 'text', migrate)
const step = (old: Row) => ({ ...old, done: isClosed(old) })

test.each<[string, Case, Row]>([
  ['a value that it no longer has', task(compared), { status: 'open' }],
  ['a value that it gets', task(compared, 'open'), { status: closed }],
  ['in another function', task(old => ({ ...old, done: isClosed(old) })), { status: 'open' }],
  ['in a later step', task(old => step({ ...old })), { status: 'open' }],
  ['for an optional field', task(({ id, status }) => ({ id, ...(status === closed && { done: 1 }) })), { status: '' }],
  [
    'beside a comparison with a literal',
    over({ status: closed }, 'done late', old => ({ ...compared(old), late: old['status'] === 'late' })),
    { status: 'open' },
  ],
  ['of a lost field', page(({ id, kind, html, plain }) => ({ id, text: kind === rich ? html : plain })), { html: 'b' }],
  ['of a lost field in another function', page(old => ({ id: old.id, text: textOf(old) })), { html: 'b' }],
  [
    'of a lost field, for a field that stays',
    over({ kind: rich, html: 'a', text: '' }, 'text', ({ id, kind, html, text }) => ({
      id,
      text: kind === rich ? html : text,
    })),
    { html: 'b' },
  ],
  [
    'of both fields',
    over({ kind: rich, status: 'open' }, 'done', ({ id, kind, status }) => ({
      id,
      done: kind === rich && status === closed,
    })),
    { status: closed },
  ],
])('D29 a mutator is refused over a comparison with a constant: %s', async (_, given, change) => {
  expect(await outcomeOf(given, change)).toBe('VALIDATION')
})

test('D29 a mutator commits what it has converted for a comparison with a constant', async () => {
  expect(await outcomeOf(task(compared), { status: 'open', done: false })).toEqual({ done: false })
})

test('D29 a document in which migrate ignores a field says nothing about the next', async () => {
  const start = await offlineDevice(rowsWith(declaring('kind', 'status')), {
    async reopen(tx) {
      for (const id of ['note', 'task']) await tx.collections.rows.update(id, { status: 'open' } as Row)
    },
  })
  const { db } = await start()
  await db.collections.rows.putMany(['note', 'task'].map(id => ({ id, kind: id, status: 'done' })))
  await db.mutate.reopen().kept
  await db.close()
  const migrate = ({ id, kind, status }: Row) => ({ id, kind, done: kind === 'task' && status === 'done' })
  const { db: newer, connect } = await start(undefined, rowsWith(declaring('kind', 'done'), { version: 2, migrate }))
  const [draft] = await newer.drafts.ready
  connect()
  await Promise.allSettled([draft!.committed])
  expect(newer.drafts.current![0]?.code).toBe('VALIDATION')
})

const sold = { text: 'a', seen: false, name: 'https://a.example/', price: 2, size: 'big' }
const parser = z.object({
  id: z.string(),
  text: z.string(),
  seen: z.boolean(),
  name: z.string(),
  price: z.number(),
  size: z.enum(['big', 'small']),
})

test.each<[string, Case['migrate']]>([
  ['calls methods of two types', old => ({ ...old, label: `${(old['name'] as string).trim()}${old.price.toFixed()}` })],
  ['parses a URL', ({ seen: _, name, ...rest }) => ({ ...rest, label: new URL(name as string).host })],
  ['clones its input', old => ({ ...structuredClone(old), label: old.price })],
  [
    'parses its input',
    old => {
      const { id, text, name, price, size } = parser.parse(old)
      return { id, text, label: `${name} ${price} ${size}` }
    },
  ],
  ['adds a constant', old => ({ ...old, label: 'none' })],
  ['adds a random value', old => ({ ...old, label: Math.random() })],
  ['compares another field with a constant', ({ size, ...rest }) => ({ ...rest, label: size === rich })],
  ['leaves the new field out', old => old],
])('D29 a dropped field commits beside an edited new one, if migrate %s', async (_, migrate) => {
  const outcome = await outcomeOf(over(sold, 'text label', migrate), { text: 'b', seen: true }, { label: 'own' }, true)
  expect(outcome).toEqual({ text: 'b', label: 'own' })
})

test('D29 a mutator commits elements that lose one field and get another', async () => {
  const listing = (fields: object) => z.object({ id: z.string(), list: z.array(z.object({ ...fields })) })
  const counted = (old: Old) => ({ ...old, list: (old['list'] as Row[]).map(one => ({ ...one, count: 1 })) })
  const [before, after] = [listing({ note: z.string() }), listing({ count: z.number().default(1) })]
  for (const migrate of [counted, (old: Old) => counted(old)])
    expect(await outcomeOf({ before, after, migrate, stored: { list: [] } }, { list: [{ note: '' }] })).toEqual({
      list: [{ count: 1 }],
    })
})

test('D29 a mutator commits a long list whose elements have a dropped field', async () => {
  const listing = (fields: object) =>
    z.object({ id: z.string(), list: z.array(z.object({ at: z.number(), ...fields })) })
  const list = Array.from({ length: 1000 }, (_, at) => ({ at }))
  const migrate = (old: Old) => ({ ...old, list: (old['list'] as Row[]).map(({ at }) => ({ at })) })
  const given = { before: listing({ seen: z.boolean() }), after: listing({}), migrate, stored: { list: [] } }
  expect(await outcomeOf(given, { list: list.map(one => ({ ...one, seen: true })) })).toEqual({ list })
})

const text = z.string().optional()
const placed = (name: string, more = {}) => {
  const inner = z.object({ [name]: text })
  return z.object({ id: z.string(), place: z.object({ city: text, [name]: text, inner: inner.optional(), ...more }) })
}
const moved = ({ zip, old: _, inner, ...rest }: Row): Row => ({
  ...rest,
  ...(zip !== undefined && { code: zip }),
  ...(inner !== undefined && { inner: moved(inner as Row) }),
})
const nested: Case = {
  before: placed('zip', { old: text }),
  after: placed('code'),
  migrate: ({ id, place }) => ({ id, place: moved(place) }),
  stored: { place: {} },
}

test.each<[string, Row, unknown]>([
  ['removes a renamed part', { zip: undefined }, 'VALIDATION'],
  ['leaves a renamed part out of an object', { inner: {} }, 'VALIDATION'],
  [
    'removes a dropped part',
    { old: undefined, city: 'Ulm' },
    { place: { city: 'Ulm', code: '1', inner: { code: '2' } } },
  ],
])('D11 a patch %s, which its base lacks', async (_, fields, outcome) => {
  const other = { place: { code: '1', inner: { code: '2' } } }
  expect(await outcomeOf(nested, { place: patch(fields) }, other)).toEqual(outcome)
})

test('D11 an update writes an empty object again that another write has removed', async () => {
  const given = { ...nested, stored: { place: { inner: {} } } }
  expect(await outcomeOf(given, { place: { inner: {} } }, { place: {} })).not.toEqual({ place: {} })
})

test.each([[['ada']], [[]]])('D11 a put of %j replaces the map that migrate makes of it', async users => {
  const other = { roles: { ada: 'editor', bob: 'editor', eve: 'editor' } }
  expect(await outcomeOf(roles, { id: 'a', users }, other)).toEqual({
    roles: Object.fromEntries(users.map(user => [user, 'editor'])),
  })
})

test.each([{ price: 3 }, { id: 'a', price: 3 }])('D11 %j keeps the entries that a new map has gained', async change => {
  expect(await outcomeOf(prices, change, { prices: { eur: 1, usd: 2 } })).toEqual({ prices: { eur: 3, usd: 2 } })
})

test.each([[['a']], [null]])('D29 a renamed %j that is there commits beside an edited new field', async tags => {
  const renamed = over({ tags }, 'labels due', ({ id, tags }) => ({ id, labels: tags }))
  expect(await outcomeOf(renamed, { tags }, { due: 5 }, true)).toEqual({ labels: tags, due: 5 })
})

test.each([{ owner: 'bob' }, { id: 'a', owner: 'bob' }])('D11 %j replaces the key that it knows', async change => {
  expect(await outcomeOf(owner, change, { roles: { ada: 'owner', eve: 'guest' } })).toEqual({
    roles: { bob: 'owner', eve: 'guest' },
  })
  expect(await outcomeOf(owner, change, { roles: { eve: 'owner' } })).toBe('VALIDATION')
})

test('D18 a base that the outbox has refused is stored once there is space', async () => {
  const start = await offlineDevice(rowsWith(declaring('text')), {})
  let attempts = 0
  const { db, outbox } = await start(box => {
    const keep = box.keepDefaults.bind(box)
    box.keepDefaults = (...given) => (attempts++ === 0 ? Promise.reject(new Error('full')) : keep(...given))
    return box
  })
  await db.collections.rows.put({ id: 'a', text: 'a' } as never)
  await db.draft.rows.update('a', { text: 'b' } as Row).kept
  await expect.poll(async () => (await outbox.drafts())[0]!.defaults, { timeout: 20_000 }).toBeDefined()
  expect(attempts).toBe(2)
})

test('D11 a patch commits if its base has a renamed part without a value', async () => {
  const given = { ...nested, stored: { place: { zip: undefined, city: 'Rome' } } }
  expect(await outcomeOf(given, { place: patch({ city: 'Ulm' }) }, {})).toEqual({ place: { city: 'Ulm' } })
})
