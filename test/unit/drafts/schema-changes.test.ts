/** Drafts that run under another schema than their author's (D11, D17, D18). */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { arrayUnion, increment, patch } from '../../../src/app/collections/operators.ts'
import { encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Draft } from '../../../src/index.ts'
import { sleep } from '../../support/waiting.ts'
import { offlineDevice } from './device.ts'
import { declaring, migrations, type Old, type Row, type Rows, releasesOf, rowsWith } from './migrations.ts'

/** The first release has the document "a", and cannot send drafts. */
async function deviceWith([first, second]: readonly [Rows, Rows], stored?: Row) {
  const start = await offlineDevice(first, {
    set: (tx, { id = 'a', ...change }: Row) => tx.collections.rows.update(id as string, change),
  })
  const { db, outbox, core } = await start()
  // Withdrawals get their turn. The sender has asked for its own already, and goes on waiting.
  outbox.exclusively = work => work()
  if (stored !== undefined) await db.collections.rows.put({ id: 'a', ...stored })
  return {
    db,
    outbox,
    rows: db.draft.rows,
    /** A tab with the second release migrates the document while the first stays open. */
    async migrate() {
      const tab = createDatabase<Rows>(core, undefined, { collections: collectionLayer(second) })
      await tab.collections.rows.update('a', {})
    },
    /** @param other Is written before the drafts are sent. */
    async upgrade(other: Row | null = {}) {
      await db.close()
      const between = await start(box => Object.assign(box, { drafts: async () => [] }), second)
      const before = stored && other ? (await between.db.collections.rows.update('a', other)).document : undefined
      await between.db.close()
      const { db: newer, connect } = await start(undefined, second)
      const shown = await newer.collections.rows.liveOne('a').ready
      connect()
      await Promise.allSettled(newer.drafts.current!.map(({ committed }) => committed))
      return { before, shown, row: await newer.collections.rows.get('a'), refused: newer.drafts.current! }
    },
  }
}

const releasedUpdate = (change: Row) => ({
  id: 'released',
  mutator: 'draft.rows.update',
  args: encodeArgument({ version: 1, id: 'a', change }),
})

describe.each(Object.entries(migrations))('D11 %s', (_, migration) => {
  const { stored, change, other, effect, withoutBase = effect } = migration
  test.each(['with', 'without'])('%s a base', async way => {
    const device = await deviceWith(releasesOf(migration), stored)
    if (way === 'with') device.rows.update('a', change)
    else await device.outbox.add(releasedUpdate(change))
    const wanted = way === 'with' ? effect : withoutBase === 'refused' ? undefined : withoutBase
    const { before, shown, row, refused } = await device.upgrade(other)
    expect(
      refused.map(({ code, args }) => [code, args]),
      refused[0]?.reason,
    ).toEqual(wanted ? [] : [['VALIDATION', { version: 1, id: 'a', change }]])
    expect(row).toEqual({ ...before, ...wanted })
    expect(shown).toEqual(row)
  })
})

const joined = releasesOf(migrations['a join']!)
const ab = { first: 'A', last: 'B' }

test('D11 `undefined` leaves a field with a default alone after a refused `null`', async () => {
  const box = z.object({ id: z.string(), kind: z.literal('box'), size: z.number().default(1) })
  // Another variant takes `null`, so only the run refuses it.
  const dot = box.extend({ kind: z.literal('dot'), size: z.number().nullable().default(1) })
  const schema = z.discriminatedUnion('kind', [box, dot])
  const releases = [rowsWith(schema), rowsWith(schema, { version: 2, migrate: (old: Old) => old })] as const
  const { rows, upgrade } = await deviceWith(releases, { kind: 'box', size: 5 })
  rows.update('a', { size: null } as Row)
  await rows.update('a', { size: undefined } as Row).kept
  const { row, refused } = await upgrade()
  expect([row, refused.length]).toEqual([{ id: 'a', kind: 'box', size: 5 }, 1])
})

test.each([
  ['zod', z.object({ id: z.string(), size: z.number().default(1), note: z.string().optional() })],
  ['valibot', v.object({ id: v.string(), size: v.optional(v.number(), 1), note: v.optional(v.string()) })],
  ['ArkType', type({ id: 'string', size: 'number = 1', 'note?': 'string' })],
])('D11 `undefined` leaves a default of %s alone if only the next release finds a base', async (_, schema) => {
  const releases = [rowsWith(schema), rowsWith(schema, { version: 2, migrate: (old: Old) => old })] as const
  const { db, rows, upgrade } = await deviceWith(releases)
  await rows.update('a', { size: undefined, note: undefined } as Row).kept
  await db.transaction(tx => tx.collections.rows.put({ id: 'a', size: 5, note: 'x' } as never))
  const { row, refused } = await upgrade()
  expect({ row, refused }).toEqual({ row: { id: 'a', size: 5 }, refused: [] })
})

test('D11 `undefined` does not write the element of a refused `arrayUnion`', async () => {
  const list = type({ '+': 'delete', text: 'string.trim' })
    .array()
    .default(() => [])
  const migrate = ({ id, tags }: Row) => ({ id, labels: tags })
  const next = rowsWith(type({ id: 'string', labels: list }), { version: 2, migrate })
  const { rows, upgrade } = await deviceWith([rowsWith(type({ id: 'string', tags: list })), next], { tags: [] })
  rows.update('a', { tags: arrayUnion({ text: 'b ', typo: 1 }) } as Row)
  await rows.update('a', { tags: undefined } as Row).kept
  const { row, refused } = await upgrade()
  expect([row, refused.length]).toEqual([{ id: 'a', labels: [] }, 1])
})

test.each(['update', 'put'])('D17 an older tab keeps no field of a variant that `%s` replaces', async write => {
  const schemaOf = (more: z.ZodRawShape) => {
    const variants = [z.object({ kind: z.literal('box'), ...more }), z.object({ kind: z.literal('dot') })] as const
    return rowsWith(z.object({ id: z.string(), shape: z.discriminatedUnion('kind', variants) }))
  }
  const releases = [schemaOf({ side: z.number().optional() }), schemaOf({})] as const
  const { rows, upgrade } = await deviceWith(releases, { shape: { kind: 'box', side: 1 } })
  const change = { shape: { kind: 'dot' } } as Row
  await (write === 'put' ? rows.put({ ...change, id: 'a' }) : rows.update('a', change)).kept
  expect((await upgrade(null)).row).toEqual({ id: 'a', shape: { kind: 'dot' } })
})

test('D17 an older tab gives no element of a list the field of another variant', async () => {
  const schemaOf = (more: z.ZodRawShape) => {
    const of = (kind: string, own = {}) => z.object({ kind: z.literal(kind), name: z.string(), ...own })
    return rowsWith(
      z.object({ id: z.string(), list: z.array(z.discriminatedUnion('kind', [of('box', more), of('dot')])) }),
    )
  }
  const releases = [schemaOf({ side: z.number().optional() }), schemaOf({})] as const
  const { rows, upgrade } = await deviceWith(releases, { list: [{ kind: 'box', name: 'a', side: 1 }] })
  const list = [{ kind: 'dot', name: 'a' }]
  await rows.update('a', { list } as Row).kept
  expect((await upgrade(null)).row).toEqual({ id: 'a', list })
})

test('D17 an older tab keeps a field that another variant of an element has got, too', async () => {
  const side = { side: z.number().optional() }
  const schemaOf = (more: z.ZodRawShape) => {
    const of = (kind: string, own: z.ZodRawShape) => z.object({ kind: z.literal(kind), name: z.string(), ...own })
    return rowsWith(
      z.object({ id: z.string(), list: z.array(z.discriminatedUnion('kind', [of('box', side), of('dot', more)])) }),
    )
  }
  const stored = { list: [{ kind: 'dot', name: 'a', side: 1 }] }
  const start = await offlineDevice(schemaOf(side), {})
  const newer = await start()
  await newer.db.collections.rows.put({ id: 'a', ...stored })
  await newer.db.close()
  const { db, connect } = await start(undefined, schemaOf({}))
  connect()
  await db.draft.rows.update('a', { list: [{ kind: 'dot', name: 'a' }] } as Row).committed
  expect(await db.collections.rows.get('a')).toEqual({ id: 'a', ...stored })
})

test('D10 an update of an unseen union draws no default of a variant that lacks its fields', async () => {
  const of = (kind: string, part: z.ZodRawShape) =>
    z.object({ kind: z.literal(kind), id: z.string(), part: z.object(part) })
  const variants = [of('box', { key: z.number().default(Math.random) }), of('dot', { name: z.string() })] as const
  const { db } = await (await offlineDevice(rowsWith(z.discriminatedUnion('kind', variants)), {}))()
  const change = { part: { name: 'a' } } as Row
  expect(Object(db.draft.rows.update('a', change).args).change).toEqual(change)
})

const item = { text: 'a', sizes: [], map: {} }

test.each([
  ['a kept field', { text: 'b' }, {}],
  ['a renamed field', { renamed: [1] }, {}],
  ['a field that the put lacks', { note: 'x' }, {}],
  ['a renamed field that the put lacks', { label: 'x' }, {}],
  ['an entry of a map', { map: { k: 1 } }, {}],
  ['no field of the new version', { text: 'b', added: 'x', tags: ['x'] }, { added: 'x', tags: ['x'] }],
])('D11 in the elements of a converted list, a put replaces %s', async (_, edit, kept) => {
  const [optional, numbers] = [z.string().optional(), z.array(z.number())]
  const common = { text: z.string(), note: optional, map: z.record(z.string(), z.number()) }
  const schemaOf = (shape: z.ZodRawShape) =>
    z.object({ id: z.string(), items: z.array(z.object(common).extend(shape)) })
  const migrate = ({ id, items }: { id: string; items: Row[] }) => ({
    id,
    items: items.map(({ sizes, title, ...rest }) => ({ ...rest, renamed: sizes, label: title, tags: [] })),
  })
  const first = rowsWith(schemaOf({ sizes: numbers, title: optional }))
  const next = schemaOf({ renamed: numbers, label: optional, added: optional, tags: z.array(z.string()) })
  const { rows, upgrade } = await deviceWith([first, rowsWith(next, { version: 2, migrate })], { items: [item] })
  rows.put({ id: 'a', items: [item] } as never)
  const migrated = { text: 'a', renamed: [], map: {}, tags: [] }
  const { row, refused } = await upgrade({ items: [{ ...migrated, ...edit }] })
  expect({ row, refused }).toEqual({ row: { id: 'a', items: [{ ...migrated, ...kept }] }, refused: [] })
})

const parsed = (url: string) => new URL(url).href
const known = (url: string) => new Map([[links[0]!.url, url]]).get(url)!.trim()
const links = [{ id: 1, url: 'https://a.example/' }]

test.each([
  ['parses its input', (urls: string[]) => urls.map(parsed), true],
  ['leaves out elements', (urls: string[]) => urls.filter(url => url.startsWith('http')), true],
  ['takes no other value', (urls: string[]) => urls.map(known), false],
])('D11 a put resets no new field of an element if migrate %s', async (_, convert, isTold) => {
  const schemaOf = (shape: z.ZodRawShape) =>
    z.object({ id: z.string(), links: z.array(z.object({ id: z.number(), ...shape })) })
  const migrate = (old: { id: string; links: typeof links }) => ({
    id: old.id,
    links: convert(old.links.map(({ url }) => url)).map((href, i) => ({ id: old.links[i]!.id, href, visited: false })),
  })
  const next = rowsWith(schemaOf({ href: z.string(), visited: z.boolean() }), { version: 2, migrate })
  const { rows, upgrade } = await deviceWith([rowsWith(schemaOf({ url: z.string() })), next], { links })
  rows.put({ id: 'a', links } as never)
  const { row, refused } = await upgrade({ links: [{ id: 1, href: 'other', visited: true }] })
  expect(row).toEqual({ id: 'a', links: [{ id: 1, href: isTold ? links[0]!.url : 'other', visited: true }] })
  expect(refused).toHaveLength(isTold ? 0 : 1)
})

test.each([{ old: 'x' }, {}])('D11 an object replaces its renamed parts, on the base %j', async part => {
  const schemaOf = (shape: z.ZodRawShape) => z.object({ id: z.string(), part: z.object(shape).partial() })
  const migrate = ({ id, part: { old, ...rest } }: { id: string; part: Row }) => ({
    id,
    part: { ...rest, ...(old !== undefined && { renamed: old }) },
  })
  const second = rowsWith(schemaOf({ renamed: z.string(), added: z.string() }), { version: 2, migrate })
  const { rows, upgrade } = await deviceWith([rowsWith(schemaOf({ old: z.string() })), second], { part })
  rows.update('a', { part: {} } as Row)
  expect((await upgrade({ part: { renamed: 'x', added: 'y' } })).row).toEqual({ id: 'a', part: { added: 'y' } })
})

test('D18 a base brings back no field of a variant that an earlier draft has left', async () => {
  const variants = [
    z.object({ kind: z.literal('box'), side: z.number() }),
    z.object({ kind: z.literal('dot') }),
  ] as const
  const schema = z.object({ id: z.string(), shape: z.discriminatedUnion('kind', variants) })
  const releases = [rowsWith(schema), rowsWith(schema, { version: 2 })] as const
  const { rows, upgrade } = await deviceWith(releases, { shape: { kind: 'box', side: 1 } })
  rows.update('a', { shape: patch({ kind: 'dot' }) } as Row)
  rows.update('a', { shape: { kind: 'dot' } } as Row)
  expect((await upgrade()).row).toEqual({ id: 'a', shape: { kind: 'dot' } })
})

test.each([{}, null])('D18 an update has its effect in a variant that its base lacks (%j)', async other => {
  const dot = z.object({ id: z.string(), kind: z.literal('dot') })
  const schema = z.discriminatedUnion('kind', [dot, dot.extend({ kind: z.literal('box'), count: z.number() })])
  const releases = [rowsWith(schema), rowsWith(schema, { version: 2, migrate: (old: Old) => old })] as const
  const { db, rows, upgrade } = await deviceWith(releases, { kind: 'dot' })
  await rows.update('a', { count: 2 }).kept
  await db.transaction(tx => tx.collections.rows.put({ id: 'a', kind: 'box', count: 1 } as never))
  expect(await upgrade(other)).toMatchObject({ row: { kind: 'box', count: 2 }, refused: [] })
})

test('D18 a refused mutator puts no field in doubt that the update leaves behind', async () => {
  const dot = z.object({ id: z.string(), kind: z.literal('dot') })
  const withBox = (size: z.ZodType) => z.discriminatedUnion('kind', [dot, dot.extend({ kind: z.literal('box'), size })])
  const migrate = ({ id, kind, size }: Row) => ({ id, kind, size: kind === 'box' ? `${size}` : size })
  const releases = [rowsWith(withBox(z.number())), rowsWith(withBox(z.string()), { version: 2, migrate })] as const
  const { db, rows, upgrade } = await deviceWith(releases, { kind: 'dot' })
  db.mutate.set({ kind: 'box', size: 1 })
  await rows.update('a', { kind: 'dot' } as Row).kept
  expect(await upgrade()).toMatchObject({ row: { kind: 'dot' }, refused: [{ mutator: 'set' }] })
})

describe('D18 a field that a merge hides', () => {
  const migrate = ({ id, done, known }: Row) => ({ id, state: done ? 'done' : known ? 'begun' : 'new' })
  const merging = [rowsWith(declaring('done', 'known')), rowsWith(declaring('state'), { version: 2, migrate })] as const

  test.each([
    ['a refused mutator', 'done', 2],
    ['a committed draft', 'begun', 0],
  ])('is from %s', async (way, state, refusals) => {
    const { db, rows, upgrade } = await deviceWith(merging, { done: true, known: false })
    if (way === 'a refused mutator') db.mutate.set({ known: true })
    else rows.update('a', { known: true, done: true })
    await rows.update('a', { done: false }).kept
    const { row, refused } = await upgrade()
    expect([row, refused.length]).toEqual([{ id: 'a', state }, refusals])
  })

  const withText = [
    rowsWith(declaring('done', 'known', 'text').extend({ due: z.number().optional() })),
    rowsWith(declaring('state', 'text'), {
      version: 2,
      migrate: (old: Row) => ({ ...migrate(old), text: old['text'] }),
    }),
  ] as const

  test.each([
    ['a mutator', false, 'new'],
    ['a mutator', true, 'done'],
    ['an update', false, 'new'],
    ['an update', true, 'done'],
  ])('is in doubt only if %s has changed it before its refusal: %s', async (way, known, state) => {
    const { db, rows, upgrade } = await deviceWith(withText, { done: true, known: false, text: 'old' })
    // The new version has no place for `due`, and a mutator cannot pass `known` on.
    if (way === 'a mutator') db.mutate.set({ known, text: 'refused' })
    else rows.update('a', { known, text: 'refused', due: increment(1) })
    rows.update('a', { text: 'typed' })
    await rows.update('a', { done: false }).kept
    const { row, refused } = await upgrade()
    expect([row, refused.length]).toEqual([{ id: 'a', state, text: 'typed' }, known ? 2 : 1])
  })

  test('is in doubt if a later mutator has changed it, and a third one back', async () => {
    const { db, rows, upgrade } = await deviceWith(withText, { done: true, known: false })
    db.mutate.set({ text: 'a' })
    await rows.update('a', { text: 'b' }).kept
    for (const known of [true, false]) db.mutate.set({ known })
    await rows.update('a', { done: false }).kept
    expect((await upgrade()).refused.at(-1)?.reason).toContain('"known"')
  })

  test('is in doubt if a withdrawn draft has set it before a mutator', async () => {
    const { db, rows, upgrade } = await deviceWith(merging, { done: false, known: false })
    const first = rows.update('a', { known: true })
    db.mutate.set({ done: true })
    await rows.update('a', { done: false }).kept
    await first.withdraw()
    await db.transaction(tx => tx.collections.rows.update('a', { done: true } as never))
    const { row, refused } = await upgrade()
    expect([row, refused.at(-1)?.reason]).toEqual([{ id: 'a', state: 'done' }, expect.stringContaining('"known"')])
  })

  test.each([false, true])('is not in doubt over a mutator of another document; withdrawal: %s', async withdraws => {
    const { db, rows, upgrade } = await deviceWith(merging, { done: true, known: true })
    await db.collections.rows.put({ id: 'b', done: true, known: false } as never)
    db.mutate.set({ id: 'b', known: true })
    const first = rows.update('a', { done: true })
    await rows.update('a', { done: false }).kept
    if (withdraws) await first.withdraw()
    const { row, refused } = await upgrade()
    expect([row, refused.length]).toEqual([{ id: 'a', state: 'begun' }, 1])
  })
})

test('D18 a released draft gets its base if the device still has the former document', async () => {
  const device = await deviceWith(joined, ab)
  await device.outbox.add(releasedUpdate({ first: 'C' }))
  expect((await device.upgrade(null)).row).toEqual({ id: 'a', name: 'C B' })
})

test('D18 an outdated page takes the document that it has seen last', async () => {
  const { rows, migrate, upgrade } = await deviceWith(joined, ab)
  await migrate()
  rows.update('a', { first: 'C' })
  expect((await upgrade()).row).toEqual({ id: 'a', name: 'C B' })
})

test('D18 the base can be a document that is only a draft', async () => {
  const { rows, upgrade } = await deviceWith(joined)
  rows.insert({ id: 'a', ...ab })
  rows.update('a', { first: 'C' })
  rows.update('a', { last: 'D' })
  expect((await upgrade()).row).toEqual({ id: 'a', name: 'C D' })
})

test.each(['C D', 'C B'])('D18 the base has what a mutator writes, unless that is withdrawn: %s', async name => {
  const { db, rows, upgrade } = await deviceWith(joined, ab)
  const first = db.mutate.set({ last: 'D', name: 'A D' })
  await rows.update('a', { first: 'C' }).kept
  if (name === 'C B') await first.withdraw()
  expect((await upgrade()).row).toEqual({ id: 'a', name })
})

test('D18 a run of drafts stores one base, and another after a write between them', async () => {
  const { db, rows, outbox, upgrade } = await deviceWith(joined, ab)
  const bases = async () => (await outbox.drafts()).filter(({ defaults }) => defaults !== undefined).length
  for (let i = 0; i < 20; i++) await rows.update('a', { first: `${i}` }).kept
  expect(await bases()).toBe(1)
  await db.collections.rows.update('a', { last: 'D' })
  await rows.update('a', { first: 'C' }).kept
  expect(await bases()).toBe(2)
  expect((await upgrade({ name: '19 D' })).row).toEqual({ id: 'a', name: 'C D' })
})

describe('D18 a Blob that is read slowly', () => {
  function slowBlob(text: string, isReadable = true): Blob {
    const arrayBuffer = async () => {
      await sleep(50)
      if (!isReadable) throw new Error('its file is gone')
      return new Blob([text]).arrayBuffer()
    }
    return Object.assign(new Blob([text]), { arrayBuffer })
  }
  const photo = z.object({ file: z.instanceof(Blob), width: z.number().default(1) })
  const schema = z.object({ id: z.string(), photo: photo.optional(), title: z.string() })
  const migrate = async ({ id, title, photo }: z.infer<typeof schema>) => ({
    id,
    name: `${title} ${await photo?.file.text()} ${photo?.width}`,
  })
  const releases = [rowsWith(schema), rowsWith(declaring('name'), { version: 2, migrate })] as const

  test.each([
    [true, 'B new 1'],
    [false, 'B old 2'],
  ])('is in the next base if it is readable: %s', async (isReadable, name) => {
    const { rows, upgrade } = await deviceWith(releases, { title: 'A', photo: { file: new Blob(['old']), width: 2 } })
    rows.update('a', { photo: { file: slowBlob('new', isReadable) } } as Row)
    await rows.update('a', { title: 'B' } as Row).kept
    const { row, refused } = await upgrade()
    expect([row, refused]).toEqual([{ id: 'a', name }, []])
  })
})

test('D11 the elements of a list keep the ids and times that their migration has drawn', async () => {
  let count = 0
  const migrate = (old: Old) => ({ ...old, list: old.list.map(text => ({ text, id: ++count, at: Date.now() })) })
  const { rows, upgrade } = await deviceWith(
    [rowsWith(declaring('list')), rowsWith(declaring('list'), { version: 2, migrate })],
    { list: ['x', 'y'] },
  )
  rows.update('a', { list: ['y', 'z'] })
  const { before, row } = await upgrade()
  expect(row!.list).toEqual([(before!.list as Row[])[1], expect.objectContaining({ text: 'z' })])
})

test.each([1, 2, 3, 5, 8, 13, 21, 24, 25, 34])(
  'D11 a clock that ticks at every %i. run makes no edit',
  async period => {
    let runs = 0
    const migrate = (old: Old) => ({ ...old, cents: old.price * 100, at: 2e12 + Math.floor(runs++ / period) })
    const { rows, upgrade } = await deviceWith(
      [rowsWith(declaring('price')), rowsWith(declaring('cents', 'at'), { version: 2, migrate })],
      { price: 1 },
    )
    for (const price of [2, 3, 4, 5]) rows.update('a', { price })
    const { before, row } = await upgrade()
    expect(row).toEqual({ ...before, cents: 500 })
  },
)

test.each(['keeps', 'drops'])('K8 a transform runs once if the new version %s it', async way => {
  const inCents = z.object({ id: z.string(), price: z.number().transform(euros => euros * 100) })
  const newer = rowsWith(way === 'keeps' ? inCents : declaring('price'), { version: 2 })
  const { rows, upgrade } = await deviceWith([rowsWith(inCents), newer], { price: 5 })
  rows.update('a', { price: 6 })
  expect((await upgrade()).row).toEqual({ id: 'a', price: 600 })
})

test('D11 a put replaces what follows from its fields, and keeps the rest', async () => {
  let count = 0
  const migrate = (old: Old) => ({
    ...old,
    title: old.name,
    cents: old.price * 100,
    pinned: false,
    token: ++count,
    list: old.list.map(text => ({ text, done: false })),
  })
  const newer = rowsWith(declaring('title', 'cents', 'pinned', 'token', 'due', 'list'), { version: 2, migrate })
  const { rows, upgrade } = await deviceWith([rowsWith(declaring('name', 'price', 'list')), newer], {
    price: 5,
    list: ['x'],
  })
  rows.put({ id: 'a', price: 5, list: ['y', 'x'] })
  const ticked = { text: 'x', done: true }
  const { before, row } = await upgrade({ title: 'b', cents: 1, pinned: true, due: 1, list: [ticked] })
  expect(row).toEqual({ ...before, title: undefined, cents: 500, list: [{ text: 'y', done: false }, ticked] })
})

/** Each makes an object with an id, these optional numbers, and these parts. */
const validators: Record<string, (numbers: string[], part?: never) => object> = {
  zod: (numbers, part) =>
    z.object({
      id: z.string(),
      ...fieldsOf(numbers, z.number().optional()),
      ...(part ? { place: part, list: z.array(part), map: z.record(z.string(), z.number()) } : {}),
    }),
  'zod behind a step that reads and copies': (numbers, part) =>
    z.preprocess(tidied, validators.zod!(numbers, part) as z.ZodType),
  'zod behind a deep copy': (numbers, part) =>
    z.preprocess(row => structuredClone(row), validators.zod!(numbers, part) as z.ZodType),
  'zod 3 behind a step': (numbers, part) =>
    z3.preprocess(
      tidied,
      z3.object({
        id: z3.string(),
        ...fieldsOf(numbers, z3.number().optional()),
        ...(part ? { place: part, list: z3.array(part), map: z3.record(z3.number()) } : {}),
      }),
    ),
  valibot: (numbers, part) =>
    v.object({
      id: v.string(),
      ...fieldsOf(numbers, v.optional(v.number())),
      ...(part ? { place: part, list: v.array(part), map: v.record(v.string(), v.number()) } : {}),
    }),
  arktype: (numbers, part) =>
    type.raw({
      id: 'string',
      ...fieldsOf(numbers, 'number?'),
      ...(part ? { place: part, list: [part, '[]'], map: 'Record<string, number>' } : {}),
    }),
}
function tidied(row: unknown): Row {
  const { legacy: _, ...rest } = row as Row
  return rest
}
const fieldsOf = <T>(names: string[], value: T) => Object.fromEntries(names.map(name => [name, value]))

describe.each(Object.entries(validators))('D17 with %s', (_, object) => {
  const release = (numbers: string[], version = 1) => rowsWith(object(numbers, object(numbers) as never), { version })
  const documentWith = (fields: Row, map: Row = {}) => ({
    id: 'a',
    ...fields,
    place: { id: 'p', ...fields },
    list: [{ id: 'e', ...fields }],
    map,
  })

  test.each([
    ['put', 1],
    ['update', 1],
    ['put', 2],
    ['update', 2],
  ] as const)('an older %s removes only what its schema declares (version %i)', async (write, version) => {
    const { rows, upgrade } = await deviceWith(
      [release(['known']), release(['known', 'added'], version)],
      documentWith({}),
    )
    if (write === 'put') rows.put(documentWith({}))
    else rows.update('a', { ...documentWith({}), known: undefined })
    const { row } = await upgrade(documentWith({ known: 1, added: 2 }, { entry: 3 }))
    expect(row).toEqual(documentWith({ added: 2 }))
  })

  test.each(['put', 'update'])('older code sets and removes the fields of a newer %s', async write => {
    const { rows, upgrade } = await deviceWith(
      [release(['added', 'gone']), release([])],
      documentWith({ added: 1, gone: 1 }),
    )
    if (write === 'put') rows.put(documentWith({ added: 2 }))
    else rows.update('a', { ...documentWith({ added: 2 }), gone: undefined })
    expect((await upgrade()).row).toEqual(documentWith({ added: 2 }))
  })
})

test('D17 a field that no schema declares is ignored, unless the draft is of release 0.3', async () => {
  const { rows, outbox, upgrade } = await deviceWith([joined[0], joined[0]], ab)
  rows.update('a', { first: 'C', isOpen: true })
  await outbox.add(releasedUpdate({ last: 'D', due: 1 }))
  const { row, refused } = await upgrade()
  expect(row).toEqual({ id: 'a', first: 'C', last: 'B' })
  expect(refused).toMatchObject([{ code: 'VALIDATION', reason: expect.stringContaining('due') }])
})

test('D17 a newer field is not lost behind a preprocessing step that copies the document', async () => {
  const { rows, upgrade } = await deviceWith(
    [rowsWith(copying(declaring().extend({ due: z.number() }))), rowsWith(copying(declaring()))],
    {
      due: 1,
    },
  )
  rows.update('a', { due: 2, isOpen: true })
  expect((await upgrade()).row).toEqual({ id: 'a', due: 2 })
})

test('D17 a put of an unseen document keeps a newer field behind a preprocessing step', async () => {
  const newer = rowsWith(copying(declaring('text', 'due')))
  const start = await offlineDevice(newer, {})
  const first = await start()
  await first.db.collections.rows.put({ id: 'a', text: 'a', due: 1 })
  await first.db.close()
  const older = await start(undefined, rowsWith(copying(declaring('text'))))
  await older.db.draft.rows.put({ id: 'a' }).kept
  await older.db.close()
  const { db, connect } = await start()
  connect()
  await db.drafts.current![0]!.committed
  expect(await db.collections.rows.get('a')).toEqual({ id: 'a', due: 1 })
})

test('D17 a preprocessing step may take a former name', async () => {
  const renaming = z.preprocess((row: Row) => ({ ...row, text: row.name ?? row.text }), declaring('text'))
  const { rows, upgrade } = await deviceWith([rowsWith(declaring('name', 'text')), rowsWith(renaming)], { text: 'a' })
  rows.update('a', { name: 'b' })
  expect((await upgrade()).row).toEqual({ id: 'a', text: 'b' })
})

const copying = (schema: z.ZodType) => z.preprocess(row => ({ ...(row as Row) }), schema)
const hiding: Record<string, (place: z.ZodType) => object> = {
  'copies its input': place => copying(declaring('state').extend({ place: copying(place) })),
  'is a union': place => z.discriminatedUnion('state', [declaring().extend({ state: z.literal('open'), place })]),
}

describe.each(Object.entries(hiding))('D17 with a schema that %s', (_, around) => {
  const [older, newer] = [rowsWith(around(declaring('known'))), rowsWith(around(declaring('known', 'added')))]
  const stored = { state: 'open', place: { id: 'p', known: 1 } }

  test('an older update removes its own nested field, and keeps a newer one', async () => {
    const { rows, upgrade } = await deviceWith([older, newer], stored)
    rows.update('a', { place: { id: 'q' } })
    expect((await upgrade({ place: { ...stored.place, added: 2 } })).row!.place).toEqual({ id: 'q', added: 2 })
  })

  test('older code stores the nested field of a newer update', async () => {
    const { rows, upgrade } = await deviceWith([newer, older], stored)
    rows.update('a', { place: { id: 'q', added: 2, isOpen: true } })
    expect((await upgrade()).row!.place).toEqual({ id: 'q', added: 2 })
  })

  test('a put removes what a waiting one has set', async () => {
    const { rows, upgrade } = await deviceWith([newer, newer], stored)
    for (const place of [{ id: 'p', added: 2 }, { id: 'p' }]) rows.put({ ...stored, id: 'a', place })
    expect((await upgrade()).row!.place).toEqual({ id: 'p' })
  })
})

test.each([{ state: 'open' }, undefined])(
  'D17 an update follows the tag that a draft has set over %o',
  async stored => {
    const members = [
      declaring().extend({ state: z.literal('open') }),
      declaring('due').extend({ state: z.literal('planned') }),
    ] as const
    const union = rowsWith(z.discriminatedUnion('state', members))
    const { rows, upgrade } = await deviceWith([union, union], stored)
    rows.put({ id: 'a', state: 'planned' })
    rows.update('a', { due: 1 })
    expect((await upgrade()).row).toEqual({ id: 'a', state: 'planned', due: 1 })
  },
)

test('D17 an older update that passes on what it has read does not undo a newer edit', async () => {
  const release = (...names: string[]) => rowsWith(declaring(...names).extend({ place: declaring(...names) }))
  const { rows, upgrade } = await deviceWith([release(), release('due')], { place: { id: 'p' } })
  rows.update('a', { due: 1, place: { id: 'q', due: 1 } })
  const { row } = await upgrade({ due: 2, place: { id: 'p', due: 2 } })
  expect(row).toEqual({ id: 'a', due: 2, place: { id: 'q', due: 2 } })
})

const migrateAll = (old: Old & Row): Row => ({
  id: old.id,
  title: old.text,
  by: `${old.first} ${old.last}`.trim(),
  cents: old.price * (old.unit === 'cent' ? 1 : 100),
  isPublic: old.state === 'public',
  labels: old.tags.split(','),
  progress: { isOpen: !old.done, count: old.count },
})

/** The old fields with their values, and the new field that follows from them. */
const parts: readonly (readonly [Record<string, readonly unknown[]>, string])[] = [
  [{ text: ['', 'a', 'b'] }, 'title'],
  [{ first: ['A', 'B'], last: ['', 'C'] }, 'by'],
  [{ price: [0, 6, 600], unit: ['cent', 'euro'] }, 'cents'],
  [{ state: ['draft', 'private', 'public'] }, 'isPublic'],
  [{ tags: ['x', 'x,y', 'y,x'] }, 'labels'],
  [{ done: [true, false], count: [0, 1] }, 'progress'],
]

test.each(Array.from({ length: Number(process.env.SEEDS ?? 25) }, (_, seed) => seed))(
  'D11 drafts end as if they were committed before the migration: seed %i',
  async seed => {
    const random = seededRandom(`drafts over a migration ${seed}`)
    const theirs = random.pick(parts)
    const valuesOf = (some: typeof parts, chance = 1): Row =>
      Object.fromEntries(
        some
          .flatMap(([fields]) => Object.entries(fields))
          .filter(() => random.chance(chance))
          .map(([name, values]) => [name, random.pick(values)]),
      )
    const migrate = migrateAll as (old: Row) => Row
    const stored = { id: 'a', ...valuesOf(parts) }
    const newer = rowsWith(declaring(...Object.keys(migrate(stored))), { version: 2, migrate })
    const { rows, upgrade } = await deviceWith([rowsWith(declaring(...Object.keys(stored))), newer], stored)
    const waiting: { readonly draft: Draft; readonly change: Row }[] = []
    for (let step = 0; step < 8; step++) {
      const change = valuesOf(
        parts.filter(part => part !== theirs),
        0.3,
      )
      waiting.push({ draft: rows.update('a', change), change })
      if (random.chance(0.5)) await waiting.at(-1)!.draft.kept
      if (random.chance(0.25)) await waiting.splice(random.below(waiting.length), 1)[0]!.draft.withdraw()
    }
    const other = { [theirs[1]]: migrate(valuesOf(parts))[theirs[1]] }
    const { row, shown, refused } = await upgrade(other)
    const model: Row = Object.assign(stored, ...waiting.map(({ change }) => change))
    expect(refused.map(({ reason }) => reason)).toEqual([])
    expect(row).toEqual({ ...migrate(model), ...other })
    expect(shown).toEqual(row)
  },
)
