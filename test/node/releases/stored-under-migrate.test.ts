/**
 * Release 0.10 runs an app with `version` and `migrate`, and leaves documents and waiting drafts.
 * This build opens them with `convertDocument`. No later release can write such stores, so the
 * test runs the recorded code of 0.10.
 */
import { describe, expect } from 'vitest'
import { z } from 'zod'
import type { Database, Draft, Transaction } from '../../../src/api/types.ts'
import { convertDocument, keepMutators } from '../../../src/index.ts'
import { until } from '../../released/board-content.ts'
import { type Site, untilWitnessIs } from '../../released/board-site.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { declaring, type Row, type Rows, rowsWith } from '../../unit/drafts/migrations.ts'
import { current, load } from '../any-build.ts'
import { test } from '../site-kit.ts'

type App = Database<Rows, Record<'tick' | 'save', Row>>
type Version = 1 | 2 | 3

const old = await load('0.10')

const common = declaring('done')
const schemas = {
  1: common.extend({ first: z.string(), last: z.string(), euros: z.number() }),
  2: common.extend({ name: z.string(), euros: z.number() }),
  3: common.extend({ name: z.string(), cents: z.int() }),
}

const toSecond = ({ first, last, ...rest }: Row) => ({ ...rest, name: `${first} ${last}` })

function migrate(document: Row, from: number): Row {
  const { euros, ...rest }: Row = from === 1 ? toSecond(document) : document
  return { ...rest, cents: Number(euros) * 100 }
}

const released = {
  1: rowsWith(schemas[1]),
  2: rowsWith(schemas[2], { version: 2, migrate: toSecond }),
  3: rowsWith(schemas[3], { version: 3, migrate }),
}
const upgraded = rowsWith(schemas[3], { migrations: { 2: [], 3: [convertDocument(migrate), keepMutators('tick')] } })

const update = (tx: Transaction<Rows>, { id, ...change }: Row) => tx.collections.rows.update(id as string, change)
const mutators = { tick: update, save: update }
const appWith = (collections: Rows) => ({ collections, mutators, jobs: undefined, actions: undefined, onEvent() {} })

const fieldsOf = (version: Version, euros: number): Row =>
  ({ 1: { first: 'A', last: 'B', euros }, 2: { name: 'A B', euros }, 3: { name: 'A B', cents: euros * 100 } })[version]

const storedIds = ['deleted', 'kept', 'replaced', 'saved', 'ticked', 'updated', 'upserted']
const stored = storedIds.map(id => ({ id, ...fieldsOf(1, 1) }))

/** Makes a draft of each kind. */
async function edit({ draft: { rows }, mutate }: App, version: Version) {
  const fields = fieldsOf(version, 2)
  const drafts: Draft[] = [
    rows.insert({ id: 'new by insert', ...fields }),
    rows.update('updated', fields),
    rows.put({ id: 'new by put', ...fields }),
    rows.put({ id: 'replaced', ...fields }),
    rows.upsert('new by upsert', fields),
    rows.upsert('upserted', fields),
    rows.delete('deleted'),
    mutate.save({ id: 'saved', ...fields }),
    mutate.tick({ id: 'ticked', done: true }),
  ]
  await Promise.all(drafts.map(({ kept }) => kept))
}

/** What the room has in the end, and what the user is told about. */
async function expectOutcome({ drafts }: App, version: Version, find: () => Promise<Row[]>): Promise<void> {
  await until('the drafts are decided', () => drafts.current?.every(({ state }) => state === 'refused'))
  const [fields, isPresent] = [fieldsOf(version, 2), version === 3]
  const refused = [
    [{ id: 'updated', change: fields }, 'convertDocument()'],
    [{ document: { id: 'replaced', ...fields } }, 'convertDocument()'],
    [{ id: 'upserted', change: fields }, 'convertDocument()'],
    [{ id: 'saved', ...fields }, 'keepMutators'],
  ] as const
  expect(drafts.current!.map(({ code, args, reason }) => ({ code, args, reason }))).toMatchObject(
    isPresent ? [] : refused.map(([args, why]) => ({ code: 'VALIDATION', args, reason: expect.stringContaining(why) })),
  )
  const [before, after] = [fieldsOf(3, 1), fieldsOf(3, 2)]
  const changed = isPresent ? after : before
  expect(await find()).toEqual([
    { id: 'kept', ...before },
    ...['insert', 'put', 'upsert'].map(write => ({ id: `new by ${write}`, ...after })),
    { id: 'replaced', ...changed },
    { id: 'saved', ...changed },
    { id: 'ticked', ...before, done: true },
    { id: 'updated', ...changed },
    { id: 'upserted', ...changed },
  ])
}

/** A user of 0.10 has made drafts while the host was down. The host then runs this build. */
async function afterOutage(site: Site, access: string, version: Version) {
  const listener = await site.listen()
  let restarts = 0
  async function startHost(build: typeof current, collections: Rows) {
    const rules = {
      version: ++restarts,
      strict: true,
      collections,
      calls: withAnyArgs(mutators),
      authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
      access: () => access,
      ...(access === 'guest' && { read: () => ({ rows: true }) }),
      write: { rows: { collection: 'rows', allow: () => true } },
    }
    const host = await site.host(build, 'host', { rules } as never, listener)
    const use = <T>(work: (rows: App['collections']['rows']) => Promise<T>) =>
      host.use('home', room => work((room as unknown as App).collections.rows))
    return { host, use }
  }
  const first = await startHost(old, released[1])
  await first.host.rooms.create('home')
  await first.use(rows => rows.putMany(stored))
  await first.host.close()
  const { host } = await startHost(old, released[version])
  const page = await site.user<App>(old, 'ada', listener, appWith(released[version]))
  const list = page.collections.rows.live()
  list.subscribe(() => {})
  await until('all is shown', () => list.current?.length === stored.length)
  await host.close()
  await edit(page, version)
  return { page, listener, upgradeHost: () => startHost(current, upgraded) }
}

describe.each([1, 2, 3] as const)('at version %i', version => {
  test('a peer has its documents, and each draft commits or is listed', async ({ site }) => {
    const first = await site.peer<App>(old, 'phone', appWith(released[1]))
    await first.collections.rows.putMany(stored)
    await first.close()
    // Only this release admits peers of both builds.
    const line = await site.line(await site.witness(await load('0.11'), 'witness', 0), 0)
    const phone = await site.peer<App>(old, 'phone', appWith(released[version]))
    await phone.cluster.share({ via: `ws://${line.address}/signal`, witness: true })
    await untilWitnessIs(phone, 'ok')
    await phone.close()
    line.hold()
    const offline = await site.peer<App>(old, 'phone', appWith(released[version]))
    await edit(offline, version)
    expect(offline.drafts.current).toHaveLength(9)
    await offline.close()
    line.release()

    const db = await site.peer<App>(current, 'phone', appWith(upgraded))
    await expectOutcome(db, version, () => db.collections.rows.find())
  })

  for (const access of ['member', 'guest']) {
    test(`so it is for a ${access} and its host`, async ({ site }) => {
      const { page, listener, upgradeHost } = await afterOutage(site, access, version)
      await page.close()
      const { use } = await upgradeHost()
      const db = await site.user<App>(current, 'ada', listener, appWith(upgraded))
      await expectOutcome(db, version, () => use(rows => rows.find()))
    })
  }
})
