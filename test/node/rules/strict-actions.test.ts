/** U22 for the `db` of an action. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection, defineRules, openDatabase } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { actionsOf } from '../../../src/hosting/sync/rules/strict/actions.ts'

const collections = {
  orders: collection({
    schema: z.object({ id: z.string(), org: z.string() }),
    key: 'id',
    indexes: { byOrg: ['org'] },
    totals: { each: { by: ['org'] } },
  }),
}
type App = Database<typeof collections>

/** Runs the code as an action. @returns Its result, and the errors that the host reports. */
async function inAction<T>(code: (db: App) => Promise<T>, strictActions?: boolean) {
  const errors: string[] = []
  let act = (_: Promise<T>): void => {}
  const outcome = new Promise<T>(resolve => (act = resolve))
  const look = (_: unknown, { db }: { db: App }) => {
    const running = code(db)
    act(running)
    return running
  }
  const rules = { version: 1, strict: true, access: 'guest', strictActions, collections, actions: { look } }
  const host = await testHost(rules as never, { onError: error => errors.push(`${Object(error).cause}`) })
  onTestFinished(() => host.close())
  const db = host.db as unknown as App
  await db.collections.orders.putMany(['a', 'b'].map(id => ({ id, org: id })))
  await db.transaction(tx => tx.schedule('look'))
  return { result: await outcome, errors, db }
}

async function closing<S extends { close(): unknown }>(state: S, read: (state: S) => unknown) {
  try {
    return await read(state)
  } finally {
    await state.close()
  }
}

const ways: Record<string, (db: App, org: string) => unknown> = {
  find: (db, org) => db.collections.orders.find({ where: { org } }),
  page: (db, org) => db.collections.orders.page({ where: { org }, limit: 1 }),
  count: (db, org) => db.collections.orders.count({ index: 'byOrg', eq: [org] }),
  total: (db, org) => db.collections.orders.total('each', [org]),
  live: (db, org) => db.collections.orders.live({ where: { org } }).ready,
  liveCount: (db, org) => db.collections.orders.liveCount({ where: { org } }).ready,
  liveTotal: (db, org) => db.collections.orders.liveTotal('each', [org]).ready,
  liveFunction: (db, org) => db.live([`${org}`], state => state.collections.orders.find({ where: { org } })).ready,
  scan: (db, prefix) => db.scan({ prefix }).toArray(),
  watch: (db, start) => db.watch({ start }).return?.(),
  watchAll: (db, start) => db.watchAll([{ space: db.space('s'), start }]).return?.(),
  space: (db, org) => db.space('s').collections.orders.find({ where: { org } }),
  async spaces(db, start) {
    await db.space('s').put('key', 1)
    return (await db.spaces())[0]!.scan({ start }).toArray()
  },
  snapshot: async (db, org) => closing(await db.snapshot(), one => one.collections.orders.find({ where: { org } })),
  transaction: (db, org) => db.transaction(tx => tx.collections.orders.find({ where: { org } })),
  across: (db, org) => db.transaction(tx => tx.in(db.space('s')).collections.orders.count({ where: { org } })),
  caught: (db, org) => db.transaction(tx => tx.collections.orders.find({ where: { org } }).catch(() => [])),
  async begin(db, start) {
    const tx = await db.begin()
    return closing({ close: () => tx.rollback() }, () => tx.scan({ start }).toArray())
  },
  updateMany: (db, org) => db.collections.orders.updateMany({ where: { id: 'a', org } }, { org: 'a' }),
  deleteMany: (db, org) => db.collections.orders.deleteMany({ where: { id: 'a', org } }),
}

test('each lookup of an action refuses an undefined condition, and takes a value', async () => {
  // As under `serve`, because hosted rooms have no spaces.
  const db = await openDatabase({ name: 'shop', storage: 'memory', collections })
  onTestFinished(() => db.close())
  await db.collections.orders.putMany(['a', 'b'].map(id => ({ id, org: id })))
  const result: Record<string, unknown[]> = {}
  async function look(_: unknown, { db }: { db: App }) {
    const outcomeOf = async (way: () => unknown) => (async () => way())().then(() => 'made', String)
    for (const [name, way] of Object.entries(ways))
      result[name] = [await outcomeOf(() => way(db, undefined!)), await outcomeOf(() => way(db, 'a'))]
  }
  const actions = actionsOf({ version: 1, collections, actions: { look } } as never)
  await expect(Object(actions).look(undefined, { db })).rejects.toThrow('where.org is undefined')
  const expected = [expect.stringMatching(/ is undefined in a (scan|lookup of "orders")/), 'made']
  expect(result).toEqual(Object.fromEntries(Object.keys(ways).map(name => [name, expected])))
  expect(await db.collections.orders.find()).toEqual([{ id: 'b', org: 'b' }])
})

test('the action fails also if it catches the error, and the host refuses the query, too', async () => {
  const query = { where: { org: undefined as never } }
  const { errors, db } = await inAction(db => db.collections.orders.find(query).catch(() => []))
  await expect.poll(() => errors[0], { timeout: 10_000 }).toContain('where.org is undefined')
  await expect(db.collections.orders.count(query)).rejects.toMatchObject({ code: 'VALIDATION' })
})

test('the database of an action is otherwise as usual', async () => {
  const { result, errors } = await inAction(async db => {
    const { version } = await db.put('first', 1)
    await db.put('second', 2)
    const changes = db.watchAll([{}], { since: [version] })
    const { value } = await changes.next()
    await changes.return?.()
    const all = await db.collections.orders.find({ where: {}, limit: undefined })
    return [value.space === db, all.length, await db.get('second'), (await db.scan().toArray()).length]
  })
  expect([result, errors]).toEqual([[true, 2, 2, 2], []])
})

test.for([undefined, true])('with strictActions: %s, the condition is refused', async strictActions => {
  const { result } = await inAction(
    db => db.collections.orders.count({ where: { org: undefined as never } }).catch(String),
    strictActions,
  )
  expect(result).toContain('where.org is undefined')
})

test.for([
  [false, /raise version:\n- actions always refuse undefined conditions\. Remove strictActions/],
  ['yes', /strictActions must be true or false/],
] as const)('strictActions cannot be %s', ([given, message]) => {
  const rules = { version: 1, strict: true, access: 'guest', strictActions: given as boolean } as const
  expect(() => defineRules(rules)).toThrow(message)
})
