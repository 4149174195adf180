/**
 * Lets a released build fill its logs with bursts of writes that it does not await. `embedded` is
 * one database, and `room` has the servers `a`, `b` and `c`. Each has two copies, as a kill leaves
 * them before any checkpoint:
 *
 *   locked    while a burst waits at the lock of a transaction across spaces
 *   written   after the last answer
 */
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Database, Space } from '../../platform/node/entry.ts'
import type { Build } from './app.ts'
import { type Files, filesIn } from './fixture.ts'
import { ServerSite } from './make-servers.ts'

export interface Commit {
  readonly version: string
  readonly changes: readonly { readonly key: unknown; readonly value: unknown }[]
}

export interface SpaceLog {
  /** As a watch of the release has reported them. */
  readonly commits: readonly Commit[]
  /** The versions that the writes of the bursts have returned, in the order of their calls. */
  readonly answers: readonly string[]
}

export interface Logs {
  readonly home: SpaceLog
  readonly hall: SpaceLog
  /** The last commit in `hall` that was answered when `locked` was copied. */
  readonly lockedAt: string
}

export interface StoredOrder {
  readonly files: Files
  readonly embedded: Logs
  readonly room: Logs
}

type Keys = Database | Space
type Moment = 'locked' | 'written'

/** The result of each write depends on those before it. */
export const burst = (keys: Keys, round: number): Promise<{ readonly version: string }>[] => [
  keys.put('seat', `ada ${round}`),
  keys.put('count', round),
  keys.add('count', 10),
  keys.delete('seat'),
  keys.batch([
    { type: 'put', key: 'seat', value: `bob ${round}`, ifVersion: null },
    { type: 'add', key: 'count', delta: 100 },
  ]),
  keys.add('total', 1),
  keys.delete('count'),
  keys.add('count', round + 1),
  keys.batch([
    { type: 'delete', key: 'seat' },
    { type: 'add', key: 'total', delta: 1 },
  ]),
  keys.put('seat', `cyd ${round}`),
]

/** All commits so far. It writes the key `end`, by which it knows the last one. */
export async function commitsOf(keys: Keys): Promise<Commit[]> {
  const end = await keys.put('end', true)
  const commits: Commit[] = []
  for await (const { version, events, resync } of keys.watch({}, { since: '0'.repeat(14) })) {
    if (resync) throw new Error(`the log lacks commits up to ${version}`)
    if (version === end.version) break
    commits.push({ version, changes: events.map(({ key, value }) => ({ key, value })) })
  }
  return commits
}

export async function makeOrder(build: Build, folder: string): Promise<StoredOrder> {
  async function record(name: string, start: (site: ServerSite) => Promise<Database>): Promise<Logs> {
    const site = new ServerSite(build, join(folder, 'running'))
    function copyTo(moment: Moment): void {
      rmSync(join(folder, name, moment), { recursive: true, force: true })
      cpSync(site.folder, join(folder, name, moment), { recursive: true })
    }
    try {
      return await write(await start(site), copyTo)
    } finally {
      await site.close()
      rmSync(site.folder, { recursive: true })
    }
  }
  const embedded = await record('embedded', site => site.startAlone('a'))
  const room = await record('room', async site => {
    await site.create('a')
    const servers = await site.startReady('a', 'b', 'c')
    return servers.find(db => db.cluster.status().role === 'follower')!
  })
  return { files: filesIn(folder), embedded, room }
}

const roundsMax = 200
const waitsWanted = 3

async function write(db: Database, copyTo: (moment: Moment) => void): Promise<Logs> {
  const hall = db.space('hall')
  const versionsOf = async (writes: ReturnType<typeof burst>) => (await Promise.all(writes)).map(one => one.version)
  const bursts = (keys: Keys) => versionsOf([0, 1, 2, 3, 4].flatMap(round => burst(keys, round)))
  const [atHome, inHall] = await Promise.all([bursts(db), bursts(hall)])

  let lockedAt = ''
  for (let round = 0, waits = 0; waits < waitsWanted; round++) {
    if (round === roundsMax) throw new Error(`only ${waits} of ${roundsMax} bursts have waited at a lock`)
    const passing = await hall.begin()
    passing.put('passed', round)
    const sale = db.transaction(tx => {
      tx.put('sale', round)
      tx.in(hall).put('sale', round)
      tx.in(hall).put('seat', 'sold')
    })
    // No status tells when the lock is taken, so the rounds try several moments.
    for (let turn = 0; turn < round % 10; turn++) await nextTurn()
    let isAnswered = false
    const first = hall.put('seat', 'wanted').finally(() => {
      isAnswered = true
    })
    // A transaction passes a put that waits at a lock, and so shows the wait.
    const passed = passing.commit()
    const writes = [first, ...burst(hall, round)]
    const { version } = await passed
    if (!isAnswered) {
      copyTo('locked')
      lockedAt = version
    }
    const [versions] = await Promise.all([versionsOf(writes), sale])
    inHall.push(...versions)
    if (lockedAt === version && version < versions[0]!) waits++
  }
  copyTo('written')
  const [home, inSpace] = [await commitsOf(db), await commitsOf(hall)]
  return { home: { commits: home, answers: atHome }, hall: { commits: inSpace, answers: inHall }, lockedAt }
}
