/** A process of the suite `ways`: a database with its callers, or a follower. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as harmonydb from '../../../platform/node/entry.ts'
import type * as hosting from '../../../platform/node/hosting/entry.ts'
import type { Database, JoinOptions, Key } from '../../../src/api/types.ts'
import { answerRequests } from '../clusters/node-process.ts'
import type { Span } from '../measure.ts'
import { type Figures, withProcessorTime } from '../paired.ts'
import {
  byDocuments,
  byKeys,
  type Counter,
  changeKeys,
  collectionsOf,
  prepareCase,
  type Step,
  unchecked,
  type Way,
  type WayCase,
} from './work.ts'

interface Opening {
  readonly way: string
  readonly modulePath: string
  readonly dir: string
  readonly room?: JoinOptions
}

export interface CaseRequests {
  prepare(task: { readonly name: string; readonly records: number }): Promise<void>
  turn(span: Span): Promise<Figures>
  check(nothing: null): Promise<void>
}

export interface WayRequests extends CaseRequests {
  open(opening: Opening): Promise<void>
  leadsThree(nothing: null): Promise<boolean>
}

let db: Pick<Database, 'cluster'>
let way: Way
let current: WayCase

async function open({ way: name, modulePath, dir, room }: Opening): Promise<Way> {
  const entry = pathToFileURL(modulePath)
  const build: typeof harmonydb = await import(entry.href)
  if (name === 'host') return byCalls(build, await import(new URL('host.js', entry).href), dir)
  const options = { name: 'bench', storage: { dir } }
  if (name === 'collections' || name === 'updates')
    return byDocuments(
      await build.openDatabase({ ...options, collections: collectionsOf(build.collection) }),
      name === 'updates',
    )
  const opened = await build.openDatabase(options)
  db = opened
  if (room !== undefined) await opened.cluster.join(room)
  return byKeys(opened)
}

/** A host and one guest, who has a WebSocket to it. The limits of a user are out of the way. */
async function byCalls(build: typeof harmonydb, { createHost }: typeof hosting, dir: string): Promise<Way> {
  const many = 1e9
  const rules = build.defineRules({
    version: 1,
    strict: true,
    visitors: true,
    access: 'guest',
    guests: {
      limits: {
        ...{ requestsPerSecond: many, requestsBurst: many, writesPerSecond: many, writesBurst: many },
        ...{ bytesPerSecond: many, bytesBurst: many, bytesPerDay: 1000 * many, valueBytes: 250_000 },
        ...{ busyMsPerSecond: many, busyMsBurst: many },
      },
    },
    calls: {
      put: { args: unchecked<[Key, Counter]>(), run: (tx, [key, counter]) => void tx.put(key, counter) },
      count: { args: unchecked<Key>(), run: async (tx, key) => (await tx.get<Counter>(key))!.count },
      change: { args: unchecked<readonly Step[]>(), run: changeKeys },
    },
  })
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const host = await createHost({ dir: join(dir, 'rooms'), key: build.generateSecret(), rules })
  host.attach(server, { path: '/db' })
  await host.rooms.create('bench')
  const cluster = { host: `http://127.0.0.1:${(server.address() as AddressInfo).port}/db`, room: 'bench' }
  const { call } = await build.openDatabase<typeof rules>({ name: 'guest', storage: 'memory', cluster })
  return {
    put: (key, counter) => call.put([key, counter]),
    get: async key => ({ count: await call.count(key), text: '' }),
    change: steps => call.change(steps),
  }
}

answerRequests<WayRequests>({
  async open(opening) {
    way = await open(opening)
  },
  async leadsThree() {
    const voters = db.cluster.members().filter(({ role }) => role === 'voter')
    return db.cluster.status().role === 'leader' && voters.length === 3
  },
  async prepare({ name, records }) {
    current = await prepareCase(way, name, records)
  },
  turn: span => withProcessorTime(current.turns)(span),
  check: () => current.check(),
})
