/** The files of projects that use the packed package, as texts. */
import { readFileSync } from 'node:fs'

export const manifest = JSON.stringify({ name: 'consumer', private: true, type: 'module' })

/** Opens, writes, reads, closes and reopens a durable database through the public API. */
export const nodeProgram = `
import { isHarmonyError, openDatabase } from 'harmonydb'

const db = await openDatabase({ name: 'shop' })
const { version } = await db.put(['stock', 'lamp'], { count: 3, at: new Date(0), tags: new Set(['a']) })
try {
  await db.put(['stock', 'lamp'], 0, { ifVersion: null })
} catch (error) {
  if (!isHarmonyError(error, 'CONFLICT')) throw error
}
await db.batch([{ type: 'put', key: ['stock', 'desk'], value: 1n }], { check: [{ key: ['stock', 'lamp'], version }] })
await db.close()

const again = await openDatabase('shop')
const lamp = await again.get(['stock', 'lamp'])
const entries = await again.scan({ prefix: 'stock' }).toArray()
await again.close()
console.log(JSON.stringify({
  count: lamp.count, at: lamp.at.getTime(), tag: lamp.tags.has('a'),
  keys: entries.map(({ key }) => key), desk: String(entries[0].value),
}))
`

/** A partition in virtual time, run twice with the same result. */
export const simulatedProgram = `
import { isHarmonyError, simulate } from 'harmonydb/simulation'

async function run() {
  const cluster = simulate(1)
  const [a, b] = await cluster.peers(3)
  await cluster.run(a.db.put('k', 1))
  cluster.isolate('p0')
  await cluster.advance(5000)
  const refused = await cluster.run(a.db.put('k', 0)).catch(error => (isHarmonyError(error) ? error.code : 'other'))
  await cluster.run(b.db.put('k', 2))
  cluster.heal()
  await cluster.advance(60_000)
  return { refused, value: await cluster.run(a.db.get('k')), hash: cluster.hash }
}
const [{ hash, ...first }, second] = [await run(), await run()]
console.log(JSON.stringify({ ...first, again: hash === second.hash }))
`

/** The entry of locks, with a database of the main entry. */
export const locksProgram = `
import { openDatabase } from 'harmonydb'
import * as locks from 'harmonydb/locks'

const db = await openDatabase('clock')
const ended = await locks.locksOf(db).request('clock', async lock => {
  await lock.transaction(tx => tx.add('ticks', 1))
  await db.close()
}).catch(error => error.code)
const again = await openDatabase('clock')
const ticks = await again.get('ticks')
const left = (await again.scan({ prefix: 'harmonydb/locks' }).toArray()).length
await again.close()
console.log(JSON.stringify({ names: Object.keys(locks), ticks, ended, left }))
`

export const typedLocksProgram = `
import { collection, openDatabase } from 'harmonydb'
import { type LockOptions, locksOf } from 'harmonydb/locks'

interface Task { id: string; title: string }
declare const schema: {
  '~standard': { version: 1; vendor: string; validate(value: unknown): { value: Task }; types?: { input: Task; output: Task } }
}

export async function main(options: LockOptions): Promise<string | undefined> {
  const tasks = collection({ schema, key: 'id' })
  const db = await openDatabase({ name: 'app', collections: { tasks } })
  const locks = locksOf(db)
  const token: string = await locks.request('a', { takeoverMs: 2000 }, lock => lock.token)
  // @ts-expect-error the lock may be null
  await locks.request('a', { ifAvailable: true }, lock => lock.token)
  await locks.request('a', options, lock => lock?.signal.aborted)
  // @ts-expect-error there is no shared mode
  await locks.request('a', { mode: 'shared' }, () => {})
  // @ts-expect-error there is no such collection
  await locks.request('a', lock => lock.transaction(tx => tx.collections.notes))
  return locks.request('a', lock => lock.transaction(async tx => (await tx.collections.tasks.get(token))?.title))
}
`

/** A host, with the rules and the errors of the main entry. */
export const hostProgram = `
import { defineRules, generateSecret, isHarmonyError } from 'harmonydb'
import { createHost } from 'harmonydb/host'

const options = { dir: './rooms', key: generateSecret(), rules: defineRules({ version: 1, strict: true, access: 'guest', setUp: tx => tx.put('born', true) }) }
const host = await createHost(options)
await host.rooms.create('acme.hall', { limits: { bytes: 1000 } })
await host.use('acme.hall', db => db.put(['seat', 1], null))
await host.close()
const again = await createHost(options)
const keys = await again.use('acme.hall', async db => (await db.scan().toArray()).map(({ key }) => key))
const isFull = await again.use('acme.hall', db => db.put('k', 'x'.repeat(1000))).catch(error => isHarmonyError(error, 'QUOTA'))
await again.close()
console.log(JSON.stringify({ keys, isFull }))
`

export const typedHostProgram = `
import { createServer } from 'node:http'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { collection, type Database, defineRules } from 'harmonydb'
import { createHost, type RoomInfo } from 'harmonydb/host'

declare const schema: StandardSchemaV1<{ id: string; row: number }>
const collections = { seats: collection({ schema, key: 'id' }) }
const rowOf = async (db: Database<typeof collections>) => (await db.collections.seats.get('a'))?.row

const rules = defineRules({
  version: 1,
  strict: true,
  access: 'guest',
  collections,
  create: (who, room) => room.startsWith(who.id),
  setUp: (tx, who) => tx.put(['member', who.id], true),
})

export async function main(key: string | undefined): Promise<number | undefined> {
  await using host = await createHost({ dir: './rooms', key, rules, limits: { awakeMax: 10 } })
  const rooms: RoomInfo[] = await host.rooms.list({ prefix: 'acme.' })
  for await (const { name } of host.rooms.list()) rooms.push(await host.rooms.update(name, { limits: { bytes: null } }))
  // @ts-expect-error there is no such limit
  await host.rooms.create('acme.hall', { limits: { seats: 1 } })
  host.attach(createServer(), { path: '/db' })
  // @ts-expect-error there is no such collection
  await host.use('acme.hall', db => db.collections.chairs)
  return host.use('acme.hall', rowOf)
}
`

/** The type tests of queries, against the declarations of the package. */
export const typedQueriesProgram = readFileSync(
  new URL('../unit/collections/typed-queries.ts', import.meta.url),
  'utf8',
).replace('../../../platform/node/entry.ts', 'harmonydb')

export const typedOperatorsProgram = readFileSync(
  new URL('../unit/collections/typed-operators.ts', import.meta.url),
  'utf8',
).replace('../../../platform/node/entry.ts', 'harmonydb')

/** Rules, server and page of an app, with no annotation that a first program would lack. */
export const typedAppProgram = `
import type { Server } from 'node:http'
import { collection, defineRules, openDatabase, type Rules } from 'harmonydb'
import { createHost } from 'harmonydb/host'
import { z } from 'zod'

declare const logins: Rules['logins']
declare const httpServer: Server
declare const token: () => Promise<string>
declare function sendMail(args: { to: string }, id: string): Promise<void>
const collections = { shows: collection({ schema: z.object({ id: z.string() }), key: 'id' }) }

const rules = defineRules({
  version: 1, strict: true, logins, collections,
  claims: z.object({ team: z.string() }),
  create: (who, room) => room.startsWith(\`\${who.claims.team}.\`),
  setUp: (tx, who) => tx.put(['member', who.id], true),
  access: async (who, read) => (await read.get(['member', who.id])) ? 'member' : 'guest',
  read: who => [['seat']],
  write: { closed: { prefix: ['member'], allow: () => 'ask the owner' } },
  calls: {
    hold: { args: z.object({ seat: z.number() }), run: async (tx, { seat }) => {
      if (await tx.get(['seat', seat])) throw tx.abort('taken')
      tx.put(['seat', seat], { by: tx.who.id, untilMs: tx.nowMs + 600_000 })
      tx.schedule('release', { seat }, { afterMs: 600_000, id: \`hold \${seat}\` })
      return { untilMs: tx.nowMs + 600_000 }
    } },
  },
  jobs: { release: (tx, { seat }) => tx.delete(['seat', seat]) },
  actions: { mail: (args, { id, signal }) => sendMail(args, id) },
})

const host = await createHost({ dir: './rooms', key: process.env.HARMONYDB_HOST_KEY, rules })
host.attach(httpServer, { path: '/db' })
await host.rooms.create('acme.hall', { limits: { bytes: 50e6 } })
await host.use('acme.hall', db => db.put(['seat', 1], null))
await host.close()

const db = await openDatabase({ name: 'hall', cluster: { host: 'https://app.example/db', room: 'acme.hall', token } })
const { untilMs } = await db.call.hold({ seat: 1 })
`

/** Neither a database in memory nor a lock by the command flock needs a native package. */
export const withoutNativePackages = `
import { openDatabase } from 'harmonydb'

const db = await openDatabase({ name: 'fleeting', storage: 'memory' })
await db.put('a', 1)
const value = await db.get('a')
const joined = await db.cluster.join({ room: 'r', secret: 's'.repeat(32), signaling: 'ws://127.0.0.1:1', tcp: false }).catch(e => e)
await db.close()
const locked = await openDatabase('locked')
await locked.close()
process.env.PATH = ''
const durable = await openDatabase('durable').catch(e => e)
console.log(JSON.stringify({
  value, joining: [joined.code, joined.message], opening: [durable.code, durable.message],
}))
process.exit()
`

export const typedProgram = `
import {
  type Database, type Entry, type HarmonyError, isHarmonyError, type Key, openDatabase, type OpenOptions, type Prepared, type PreparedTransaction,
} from 'harmonydb'

interface User { readonly name: string }

export async function main(options: OpenOptions): Promise<User | undefined> {
  await using db: Database = await openDatabase(options)
  const key: Key = ['user', 1]
  await db.put(key, { name: 'Ada' } satisfies User)
  const entry: Entry<User> | undefined = await db.getEntry<User>(key)
  for await (const { key: found, version } of db.scan({ prefix: 'user' })) console.log(found.length, version.length)
  try {
    await db.cluster.join({ room: 'r', secret: 's', signaling: ['ws://localhost:1'], bootstrap: false })
  } catch (error) {
    if (isHarmonyError(error, 'NO_QUORUM')) console.log(error.retryable, error.code satisfies string)
  }
  // @ts-expect-error a key has no objects in it
  await db.get([{ a: 1 }])
  // @ts-expect-error there is no such level
  await db.get('a', { consistency: 'wishful' })
  // @ts-expect-error a version is a string
  await db.put('a', 1, { ifVersion: 3 })
  // @ts-expect-error the room is missing
  await db.cluster.join({ secret: 's' })
  // @ts-expect-error there is no such code
  isHarmonyError(new Error('x'), 'NO_SUCH_CODE')
  const tx = await db.begin()
  tx.put(key, { name: 'Eve' } satisfies User)
  const { id }: Prepared = await tx.prepare({ holdMs: 1000 })
  const waiting: PreparedTransaction[] = await db.prepared.list()
  const version: string = waiting.length > 1 ? '' : (await db.prepared.commit(id)).version
  // @ts-expect-error the function's transaction is committed by it, and not prepared
  await db.transaction(inner => inner.prepare())
  console.log(version)
  const stopped: Promise<void> = db.close()
  await stopped
  const values: (number | undefined)[] = await db.getMany<number>(['a', ['b', 2n, true, new Uint8Array(1)]])
  console.log(values, db.status().storage.keys, db.cluster.members().map(member => member.id))
  return entry?.value
}

export type Same = HarmonyError
declare const console: { log(...values: unknown[]): void }
`

const page = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>consumer</title><link rel="icon" href="data:,"></head>
<body><script type="module" src="/main.js"></script></body></html>
`

/** The same page with a strict policy: no blob, no eval. */
const strictPage = page.replace(
  '<title>',
  `<meta http-equiv="Content-Security-Policy" content="default-src 'self'; img-src data:"><title>`,
)

const browserProgram = (imports: string, options: string): string => `
import { isHarmonyError, openDatabase } from 'harmonydb'
${imports}
async function run() {
  const db = await openDatabase(${options})
  const before = await db.get(['visits'])
  await db.put(['visits'], (before ?? 0) + 1)
  const after = await db.get(['visits'])
  const refused = await db.put('f', () => {}).catch(error => isHarmonyError(error, 'INVALID_VALUE'))
  const { storage } = db.status()
  await db.close()
  return { before: before ?? null, after, refused, storage: storage.kind }
}
run().then(
  result => { document.title = JSON.stringify(result) },
  error => { document.title = 'failed: ' + (error.stack ?? error) },
)
`

const mainPages = {
  'the inlined worker': { html: page, main: browserProgram('', `{ name: 'app' }`) },
  'a worker of its own, under script-src self': {
    html: strictPage,
    main: browserProgram(
      `import DatabaseWorker from 'harmonydb/worker?worker'`,
      `{ name: 'app', worker: () => new DatabaseWorker() }`,
    ),
  },
  'no worker': { html: strictPage, main: browserProgram('', `{ name: 'app', worker: false }`) },
}

/** Each of those, also with `harmonydb/local`. */
export const pages: Readonly<Record<string, { readonly html: string; readonly main: string }>> = {
  ...mainPages,
  ...Object.fromEntries(
    Object.entries(mainPages).map(([name, { html, main }]) => [
      `${name}, local`,
      { html, main: main.replace("'harmonydb'", "'harmonydb/local'") },
    ]),
  ),
}
