/** Runs the suite of the public `Database` over the ways in that a page has. */
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import { postsApp } from '../../conformance/queries/app.ts'
import { randomQueries } from '../../conformance/queries/random-queries.ts'
import { tasksApp } from '../../conformance/ways/app.ts'
import { failuresOver, rulesOf } from '../../conformance/ways/suite.ts'
import { inRealTime, type Way, type WayName } from '../../conformance/ways/ways.ts'

declare global {
  /** Provided by the test: starts an empty room, and returns an address for each kind of rights. */
  var newHost: () => Promise<{ readonly narrow: string; readonly wide: string }>
  /** The same for a member. */
  var newMembersHost: () => Promise<{ readonly guest: string; readonly token: string }>
}

let opened = 0

async function alone(name: WayName, { scopes: _, ...app } = tasksApp): Promise<Way> {
  const where = name === 'worker' ? ({ worker: 'auto', storage: 'opfs' } as const) : ({ worker: false } as const)
  const db = await openDatabase({
    tabs: 'separate',
    name: `way ${opened++}`,
    cacheBytes: 4 * 1024 * 1024,
    history: {},
    ...where,
    ...app,
  })
  return { name, db, elsewhere: db, ...inRealTime, close: () => db.close() }
}

/** A second handle reaches the holder as a second tab does. */
async function client(name: WayName, { scopes: _, ...app } = tasksApp): Promise<Way> {
  const options = { name: `way ${opened++}`, cacheBytes: 4 * 1024 * 1024, history: {}, ...app }
  const elsewhere = await openDatabase(options)
  const db = await openDatabase(options)
  return { name, db, elsewhere, ...inRealTime, close: () => db.close().then(() => elsewhere.close()) }
}

async function guest(name: WayName, { scopes: _, ...app } = tasksApp): Promise<Way> {
  const { narrow, wide } = await globalThis.newHost()
  const db = await openDatabase({ name: `way ${opened++}`, cluster: { guest: narrow }, ...app })
  // It also changes documents that are closed to `db`.
  const elsewhere = await openDatabase({ name: `way ${opened++}`, cluster: { guest: wide }, ...app })
  return {
    name,
    db,
    elsewhere,
    ...inRealTime,
    close: async () => void (await Promise.all([db.close(), elsewhere.close()])),
  }
}

/** The first handle holds the copy. Both have one outbox. */
async function memberClient(name: WayName, { scopes: _, ...app } = tasksApp): Promise<Way> {
  const { guest, token } = await globalThis.newMembersHost()
  const options = { name: `way ${opened++}`, cluster: { guest, token: () => token }, offline: true, ...app }
  const elsewhere = await openDatabase(options)
  const db = await openDatabase(options)
  return { name, db, elsewhere, ...inRealTime, close: () => db.close().then(() => elsewhere.close()) }
}

const starts = {
  worker: alone,
  page: alone,
  'another tab': client,
  'guest with narrow rights': guest,
  'member in a second tab': memberClient,
}

export async function suiteOver(
  name: keyof typeof starts,
  seeds: number[],
): Promise<{ rules: number; failures: string[] }> {
  const rules = rulesOf(name, seeds)
  const failures = await failuresOver(() => starts[name](name), rules)
  return { rules: rules.length, failures }
}

/** Returns the failures of the model test of queries. */
export function queriesOver(name: 'worker' | 'another tab', seeds: number[]): Promise<string[]> {
  const rules = seeds.map(seed => ({ title: `SEED=${seed}`, run: (way: Way) => randomQueries(way, seed) }))
  return failuresOver(() => (name === 'worker' ? alone : client)(name, postsApp), rules)
}
