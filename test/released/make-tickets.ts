/**
 * Lets a released build queue for two locks of `harmonydb/locks`. `ada`, the only voter, holds
 * both, and the learners `bob` and `cyd` wait for both. The stores are those that a kill leaves.
 *
 *   brief     its tickets are replaced within seconds, and its holder has answered a probe
 *   lasting   its tickets outlast any test
 */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type { Database, Entry } from '../../src/api/types.ts'
import { type Build, room } from './app.ts'
import { until } from './board-content.ts'
import { Site } from './board-site.ts'
import type { LocksBuild } from './builds.ts'
import { type Files, filesIn } from './fixture.ts'

const takeoverMsOf = { brief: 4000, lasting: 86_400_000 }

type Name = keyof typeof takeoverMsOf

export interface StoredTickets {
  readonly files: Files
  /** Of the holder. */
  readonly tokens: Readonly<Record<Name, string>>
  readonly tickets: Readonly<Record<Name, readonly Entry[]>>
}

const entriesOf = (db: Database, name: string) => db.scan({ prefix: ['harmonydb/locks', name] }).toArray()

/** In the order of their turns. */
export const ticketsOf = async (db: Database, name: string): Promise<Entry[]> =>
  (await entriesOf(db, name)).filter(({ key }) => key.length === 3).sort((a, b) => (a.version < b.version ? -1 : 1))

/** The probes and their answers. */
export const signsOf = async (db: Database, name: string): Promise<unknown[]> =>
  (await entriesOf(db, name)).filter(({ key }) => key.length === 4).map(({ value }) => value)

/** Returns a function that opens a member of one room. `ada` creates it. */
export async function roomIn(site: Site) {
  const signaling = site.signal(await site.listen())
  return async (build: Build, name: string): Promise<Database> => {
    const db = await site.peer<Database>(build, name)
    await db.cluster.join({ ...room, signaling, bootstrap: name === 'ada', role: name === 'ada' ? 'voter' : 'learner' })
    return db
  }
}

export async function makeTickets(build: Build & LocksBuild, folder: string): Promise<StoredTickets> {
  const site = new Site(join(folder, 'running'))
  try {
    const enter = await roomIn(site)
    const members = [await enter(build, 'ada'), await enter(build, 'bob'), await enter(build, 'cyd')] as const
    const [ada] = members
    const tokens = { brief: '', lasting: '' }
    for (const name of ['lasting', 'brief'] as const)
      for (const [at, db] of members.entries()) {
        const holding = build.locksOf(db).request(name, { takeoverMs: takeoverMsOf[name] }, async lock => {
          await lock.transaction(tx => tx.put(['written under', name], lock.token))
          tokens[name] = lock.token
          await new Promise(() => {})
        })
        holding.catch(() => {})
        await until('the request is queued', async () => tokens[name] && (await ticketsOf(ada, name)).length > at)
      }
    await until('the holder has answered', async () => (await signsOf(ada, 'brief')).includes('here'))
    const tickets = { brief: await ticketsOf(ada, 'brief'), lasting: await ticketsOf(ada, 'lasting') }
    cpSync(site.folder, join(folder, 'killed'), { recursive: true })
    return { files: filesIn(join(folder, 'killed')), tokens: { ...tokens }, tickets }
  } finally {
    await site.close()
  }
}
