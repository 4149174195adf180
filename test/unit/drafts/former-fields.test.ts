/** A pending write of a field that only its author declares has its effect, or is refused (D29). */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { patch } from '../../../src/collections/operators.ts'
import { offlineDevice } from './device.ts'
import { declaring, type Row, rowsWith } from './migrations.ts'

type Old = Row & { due?: Date; price: number; text: string; place: Row }

interface Case {
  readonly before: object
  readonly after: object
  readonly migrate: (old: Old) => Row
  readonly stored: Row
}

/** Returns the document, and whether the write was refused. Another user may write first. */
async function outcomeOf({ before, after, migrate, stored }: Case, change: Row, other?: Row) {
  const start = await offlineDevice(rowsWith(before), { set: (tx, row: Row) => tx.collections.rows.update('a', row) })
  const { db } = await start()
  await db.collections.rows.put({ id: 'a', ...stored })
  await (other ? db.draft.rows.update('a', change) : db.mutate.set(change)).kept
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
])('D29 a mutator is refused: %s', async (_, given, change) => {
  expect(await outcomeOf(given, change)).toBe('VALIDATION')
})

test.each<[string, Case, Row, Row]>([
  ['a dropped field', drop, { seen: true, text: 'b' }, { text: 'b', muted: false, key: expect.any(Number) }],
  ['a conversion', state, { seen: true, state: 'old' }, { state: 'old' }],
  ['a converted null', lead, { boss: null, lead: null }, { lead: null }],
  ['a value that is there', lead, { boss: 'Bo' }, { lead: 'Bo' }],
  ['a flag that hides the lost one', state, { muted: true, state: 'off' }, { state: 'off' }],
])('D29 a mutator commits: %s', async (_, given, change, row) => {
  expect(await outcomeOf(given, change)).toEqual(row)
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
