/** Drafts and operators that wait while the host is down, also over a migration. */
import { expect } from 'vitest'
import { z } from 'zod'
import { addField, arrayRemove, arrayUnion, collection, dropField, patch } from '../../../platform/node/entry.ts'
import type { CollectionDefinitions, Database, Transaction } from '../../../src/api/types.ts'
import { until } from '../../released/board-content.ts'
import type { Site } from '../../released/board-site.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

type Row = { id: string } & Record<string, unknown>
type Rows = ReturnType<typeof rowsOf>
type Tx = Transaction<Rows>
type App = Database<Rows, Record<string, Row>>

function rowsOf(fields: z.ZodRawShape, more: object = {}) {
  const schema = z.object({ id: z.string(), ...fields }) as unknown as z.ZodType<Row, Partial<Row>>
  return { rows: collection({ schema, key: 'id', ...more }) }
}

interface Trip {
  readonly access: 'member' | 'guest'
  readonly first: Rows
  /** The release that the host and the app have afterwards. */
  readonly second?: Rows
  readonly mutators?: Record<string, (tx: Tx, argument: Row) => unknown>
  readonly stored: readonly Row[]
  /** `shows` waits until the list on the screen passes a test. */
  offline(db: App, shows: (passes: (rows: readonly Row[]) => boolean) => Promise<void>): unknown
  /** What another user stores meanwhile. */
  readonly meanwhile?: readonly Row[]
}

/** A user makes drafts while the host is down, and sends them after a reload. */
async function travel(site: Site, trip: Trip) {
  const { access, first, second = first, mutators = {}, stored, meanwhile = [] } = trip
  const listener = await site.listen()
  const hostWith = (collections: CollectionDefinitions, version: number) => {
    const rules = {
      version,
      strict: true,
      collections,
      calls: withAnyArgs(mutators),
      authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
      access: () => access,
      ...(access === 'guest' && { read: () => ({ rows: true }) }),
      write: { rows: { collection: 'rows', allow: () => true } },
    }
    return site.host(current, 'host', { rules } as never, listener)
  }
  const open = (collections: Rows) =>
    site.user<App>(current, 'ada', listener, { collections, mutators, offline: true, onEvent() {} })
  let host = await hostWith(first, 1)
  const use = <T>(work: (rows: App['collections']['rows']) => Promise<T>) =>
    host.use('home', room => work((room as unknown as App).collections.rows))
  await host.rooms.create('home')
  await use(rows => rows.putMany(stored))
  const old = await open(first)
  const list = old.collections.rows.live()
  list.subscribe(() => {})
  const shows = (passes: (rows: readonly Row[]) => boolean) => until('it is shown', () => passes(list.current ?? []))
  await shows(rows => rows.length === stored.length)
  await host.close()
  await trip.offline(old, shows)
  await Promise.all(old.drafts.current!.map(({ kept }) => kept))
  await old.close()
  host = await hostWith(second, 2)
  await use(async rows => {
    for (const { id } of stored) await rows.update(id, {})
    for (const row of meanwhile) await rows.put(row)
  })
  const { drafts } = await open(second)
  await until('the drafts are decided', () => drafts.current!.every(({ state }) => state === 'refused'))
  return { rows: await use(rows => rows.find()), refused: drafts.current!.map(({ mutator }) => mutator) }
}

const text = z.string().default('')

/** The mutator finds today's page, and the host draws another id for the line. */
function jotting(): Trip {
  let count = 0
  return {
    access: 'member',
    first: rowsOf({ id: z.string().default(() => `z${'x'.repeat(++count)}`), text }),
    mutators: {
      async jot({ collections: { rows } }, { id }) {
        if (!(await rows.get(id))) await rows.insert({ id })
        await rows.insert({ text: 'Buy tea' })
      },
    },
    stored: [{ id: 'start' }],
    async offline(db, shows) {
      db.mutate.jot!({ id: 'today' })
      await shows(rows => rows.length === 3)
      db.draft.rows.update('today', { text: 'Fine' })
    },
    meanwhile: [{ id: 'today' }],
  }
}

for (const access of ['member', 'guest'] as const) {
  test(`a ${access} edits a page that its mutator finds, beside a line with a new id`, async ({ site }) => {
    const { rows, refused } = await travel(site, { ...jotting(), access })
    expect([rows.map(row => row['text']), refused]).toEqual([['', 'Fine', 'Buy tea'], []])
  })
}

test('an edit of a name that its mutator gives up is refused, beside a found folder', async ({ site }) => {
  const { rows, refused } = await travel(site, {
    access: 'member',
    first: rowsOf({ text }),
    mutators: {
      async add({ collections: { rows } }, { id }) {
        if (!(await rows.get('drinks'))) await rows.insert({ id: 'drinks' })
        await rows.insert({ id: (await rows.get(id)) ? `${id}-2` : id, text: 'mine' })
      },
    },
    stored: [{ id: 'start' }],
    async offline(db, shows) {
      db.mutate.add!({ id: 'tea' })
      await shows(rows => rows.length === 3)
      db.draft.rows.delete('tea')
    },
    meanwhile: [{ id: 'drinks' }, { id: 'tea' }],
  })
  expect([rows.map(({ id }) => id), refused]).toEqual([['drinks', 'start', 'tea', 'tea-2'], ['draft.rows.delete']])
})

test('a pending mutator writes a field that a migration has dropped', async ({ site }) => {
  const outcome = await travel(site, {
    access: 'member',
    first: rowsOf({ text, seen: z.boolean().optional() }),
    second: rowsOf({ text }, { migrations: { 2: [dropField('seen')] } }),
    mutators: { save: (tx, { id, ...fields }) => tx.collections.rows.update(id, fields) },
    stored: [{ id: 'a' }],
    offline: db => db.mutate.save!({ id: 'a', text: 'typed', seen: true }),
  })
  expect(outcome).toEqual({ rows: [{ id: 'a', text: 'typed' }], refused: [] })
})

test('a double click removes a drafted day', async ({ site }) => {
  const [first, added] = [new Date(0), new Date(9)]
  const outcome = await travel(site, {
    access: 'member',
    first: rowsOf({ days: z.array(z.date()) }),
    stored: [{ id: 'a', days: [first] }],
    async offline(db, shows) {
      db.draft.rows.update('a', { days: arrayUnion(added) })
      await shows(([row]) => (row!['days'] as []).length > 1)
      for (const _ of [1, 2]) db.draft.rows.update('a', { days: arrayRemove(added) })
    },
  })
  expect(outcome).toEqual({ rows: [{ id: 'a', days: [first] }], refused: [] })
})

test('two users remove one element, one of them over a migration', async ({ site }) => {
  const fields = { shares: z.array(z.object({ user: z.string() })) }
  const [ada, bob] = [{ user: 'ada' }, { user: 'bob' }]
  const outcome = await travel(site, {
    access: 'member',
    first: rowsOf(fields),
    second: rowsOf({ ...fields, text }, { migrations: { 2: [addField('text', '')] } }),
    stored: [{ id: 'a', shares: [ada, bob] }],
    offline: db => db.draft.rows.update('a', { shares: arrayRemove(bob) }),
    meanwhile: [{ id: 'a', shares: [ada] }],
  })
  expect(outcome).toEqual({ rows: [{ id: 'a', shares: [ada], text: '' }], refused: [] })
})

const alone = (site: Site, fields: z.ZodRawShape) =>
  site.peer<App>(current, 'alone', { collections: rowsOf(fields), offline: true })

test('the function of an update awaits a draft while updateMany is called', async ({ site }) => {
  const db = await alone(site, { text })
  const { rows } = db.collections
  await rows.putMany([{ id: 'a' }, { id: 'log' }])
  const logged = async (row: Row) => {
    await db.draft.rows.update('log', { text: 'edited' }).committed
    return row
  }
  const calls = [rows.update('a', logged as never), rows.updateMany({ lte: 'a' }, { text: 'all' })]
  await Promise.all(calls)
  expect((await rows.find()).map(row => row['text'])).toEqual(['all', 'edited'])
})

test('arrayRemove names no element of a list with generated ids', async ({ site }) => {
  const list = z.array(z.object({ id: z.string().default(() => crypto.randomUUID()), text }))
  const { rows } = (await alone(site, { list })).collections
  const { document } = await rows.put({ id: 'a', list: [{ text: 'kept' }] })
  expect((await rows.update('a', { list: arrayRemove({ text: 'other' }) })).document).toEqual(document)
})

test('drafted patches of maps whose schemas trim keys, and drop empty texts', async ({ site }) => {
  const filled = (map: Record<string, string>) =>
    Object.fromEntries(Object.entries(map).filter(([, one]) => one !== ''))
  const db = await alone(site, {
    roles: z.record(z.string().trim(), z.string()).optional(),
    notes: z.record(z.string(), z.string()).overwrite(filled),
  })
  await db.collections.rows.put({ id: 'a', notes: { ada: 'old', bob: 'old' } })
  await db.draft.rows.update('a', { roles: patch({ ' bob ': 'reader' }) }).committed
  await db.draft.rows.update('a', { notes: patch({ ada: '' }) }).committed
  expect(await db.collections.rows.get('a')).toEqual({ id: 'a', roles: { bob: 'reader' }, notes: { bob: 'old' } })
})
