/**
 * Two versions of an app at once: two peers have old code, and a third one adds indexes while all
 * of them write. Returns what is wrong, with the rule that forbids it. In a file of its own, so
 * that it can also run without each rule.
 */

import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Collection, Document } from '../../../src/api/collection-types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { type Catalog, decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { behindAll, catalogKey, entryKeys, type Fields, prefixOf } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { convertDocument } from '../../../src/app/collections/migrations/define.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { decodeValue } from '../../../src/kv/encoding/value-decode.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Cursor, SpaceCore } from '../../../src/kv/ports/ports.ts'
import { unpackBatches } from '../../../src/kv/ports/watch-batches.ts'

const fields = { id: z.number(), mail: z.string().optional(), done: z.boolean(), seat: z.number() }
const key = 'id'
const old = collection({ schema: z.object(fields), key, indexes: { mail: { on: ['mail'], unique: true } } })
const schema = z.object({ ...fields, color: z.string().optional() })
const today = collection({
  schema,
  key,
  indexes: { mail: { on: ['mail'], unique: true }, byDone: ['done', 'seat'], seat: { on: ['seat'], unique: true } },
})
type Todo = Document<typeof old>
type Todos = Collection<Todo, Todo, number, never>

const documents = 24
const steps = 20
/** What a write may end with here. */
const expected = new Set(['UNIQUE', 'EXISTS', 'ABSENT'])

export async function runVersions(seed: number): Promise<string[]> {
  const broken: string[] = []
  const duplicates: string[] = []
  const cluster = simulate(seed)
  const a = cluster.peer('a', { collections: { todos: old } })
  const b = cluster.peer('b', { collections: { todos: old } })
  const c = cluster.peer('c', {
    collections: { todos: today },
    onEvent: event => void (event.type === 'duplicate' && duplicates.push(event.ids.join(' and '))),
  })
  for (const peer of [a, b, c]) {
    await peer.open()
    await peer.join()
  }
  const core = coreOf(c)
  const watch = core.watch({ ranges: [allOf(16)], since: undefined, timeoutMs: 10_000 })
  const cursor = await cluster.run(watch)
  for (let id = 0; id < documents; id++)
    await cluster.run(a.db.collections.todos.insert({ id, mail: `${id}@x`, done: false, seat: id }))

  // A handle that inserts without reading, so it hears of a new index only from a refusal.
  const idle = createDatabase(coreOf(a), undefined, { collections: collectionLayer({ todos: old }) }).collections.todos
  await cluster.run(idle.insert({ id: 5000, done: true, seat: 5000 }))

  const painted = new Set<number>()
  const random = seededRandom(seed)
  const work = [
    write(a.db.collections.todos, 1000, random.fork(), broken),
    write(b.db.collections.todos, 2000, random.fork(), broken),
    write(c.db.collections.todos as unknown as Todos, 3000, random.fork(), broken),
    paint(c.db.collections.todos, painted, random.fork()),
    (async () => {
      for (let i = 0; i < steps / 2; i++) {
        // Both see the same state.
        await c.db.transaction(async ({ collections: { todos } }) => {
          const byIndex = await todos.find({ index: 'byDone', eq: [true] })
          const all = await todos.find({ filter: todo => todo.done })
          if (byIndex.length !== all.length) broken.push(`K7 an index found ${byIndex.length} of ${all.length}`)
        })
      }
    })(),
  ]
  await cluster.run(Promise.all(work))
  // Whatever is still being built.
  await cluster.run(c.db.collections.todos.count())
  await cluster.advance(20_000)
  await cluster.run(idle.insert({ id: 5001, done: true, seat: 5001 }))
  broken.push(...(await cluster.run(verify(core, painted))), ...(await cluster.run(counted(core, cursor))))
  const { indexes } = (await cluster.run(catalogOf(core))).collections[0]!
  const seats = indexes.find(({ on }) => on[0] === 'seat')
  if (seats?.state !== (duplicates.length > 0 ? 'failed' : 'ready'))
    broken.push(`the index of seats is ${seats?.state}, with ${duplicates.length} reports`)
  return broken
}

async function write(list: Todos, from: number, random: SeededRandom, broken: string[]): Promise<void> {
  for (let i = 0; i < steps; i++) {
    const id = random.below(documents)
    const seat = from + i * 3
    try {
      const kind = random.below(6)
      if (kind === 0) await list.insert({ id: from + i, mail: `${random.below(2 * documents)}@x`, done: true, seat })
      else if (kind === 1) await list.delete(odd(id))
      else if (kind === 2) await list.update(id, { mail: `${random.below(2 * documents)}@x` })
      else if (kind === 3) await list.put({ id: from === 3000 ? odd(id) : id, done: random.chance(0.5), seat })
      else if (kind === 4) {
        // Two documents have one seat for a moment.
        const other = await list.get(random.below(documents))
        if (other === undefined || other.id === id) continue
        await list.update(id, { seat: other.seat })
        await list.update(other.id, { seat: seat + 1 })
      } else {
        await list.update(id, { done: 'yes' as never })
        broken.push('K5 an update stored what does not fit the schema')
      }
    } catch (error) {
      if (isHarmonyError(error, 'VALIDATION')) continue
      if (!isHarmonyError(error) || !expected.has(error.code)) throw error
    }
  }
}

/** Documents with an odd id may be deleted, or replaced by new code. The others are painted. */
const odd = (id: number): number => id | 1

/** Writes a field that old code does not know. */
async function paint(
  list: { update(id: number, change: { color: string }): Promise<unknown> },
  painted: Set<number>,
  random: SeededRandom,
): Promise<void> {
  for (let i = 0; i < steps / 2; i++) {
    const id = odd(random.below(documents)) - 1
    try {
      await list.update(id, { color: 'red' })
      painted.add(id)
    } catch (error) {
      if (!isHarmonyError(error, 'ABSENT')) throw error
    }
  }
}

const allOf = (number: number, to = 0xffff): { from: Uint8Array; to: Uint8Array } => ({
  from: prefixOf(number),
  to: concatBytes(prefixOf(to), behindAll),
})

async function catalogOf(core: SpaceCore): Promise<Catalog> {
  const reader = new EntryReader(await core.getMany([catalogKey], readDefaults))
  reader.next()
  return decodeCatalog(reader.bytes, reader.valueFrom, reader.valueTo)
}

async function keysIn(core: SpaceCore, number: number): Promise<Map<string, Uint8Array>> {
  const request = { ...allOf(number, number), reverse: false, keysOnly: false, limit: 10_000, continuation: undefined }
  const reader = new EntryReader((await core.scan({ ...readDefaults, ...request })).entries)
  const found = new Map<string, Uint8Array>()
  while (reader.next()) found.set(hexEncode(reader.key()), reader.bytes.slice(reader.valueFrom, reader.valueTo))
  return found
}

/** Each index has exactly the entries that the documents say, and they fit the schema. */
async function verify(core: SpaceCore, painted: ReadonlySet<number>): Promise<string[]> {
  const broken: string[] = []
  const [todos] = (await catalogOf(core)).collections
  if (todos === undefined) return ['there is no collection']
  const stored = [...(await keysIn(core, todos.number))].map(([text, value]) => {
    const decoded = decodeValue(value)
    return {
      id: Uint8Array.from(Buffer.from(text.slice(6), 'hex')),
      document: (decoded.ok ? decoded.value : {}) as Fields,
    }
  })
  for (const { document } of stored) {
    if (!schema.safeParse(document).success) broken.push('K5 a document does not fit the schema')
    if (painted.has(document['id'] as number) && document['color'] !== 'red') broken.push('K6 old code deleted a field')
  }
  for (const index of todos.indexes) {
    if (index.state === 'failed') continue
    const entries = new Set((await keysIn(core, index.number)).keys())
    let missing = 0
    let owners = 0
    for (const { id, document } of stored) {
      for (const entry of entryKeys(index, document, id)) {
        if (entries.delete(hexEncode(entry))) owners++
        else missing++
      }
    }
    if (missing + entries.size > 0)
      broken.push(
        `K1 the index ${index.on} (${index.state}) lacks ${missing} and has ${entries.size} too many of ${owners}`,
      )
  }
  return broken
}

/** A watcher can count: entries are added where there are none, and deleted where there are. */
async function counted(core: SpaceCore, watch: Cursor): Promise<string[]> {
  const broken: string[] = []
  const { collections } = await catalogOf(core)
  const indexes = new Map(collections.flatMap(({ indexes }) => indexes.map(index => [index.number, index.on] as const)))
  const present = new Set<string>()
  const last = await core.write({
    ops: [{ type: 'put', key: prefixOf(0xfffe), value: Uint8Array.of(1) }],
    checks: [],
    idempotencyKey: undefined,
    timeoutMs: 10_000,
  })
  for (let isOver = false; !isOver;) {
    for (const { version, ops } of unpackBatches(await watch.next())) {
      isOver ||= version >= Number.parseInt(last.version, 16)
      for (const { type, key } of ops) {
        const on = indexes.get((key[1]! << 8) | key[2]!)
        if (on === undefined || key.length === 3) continue
        const text = hexEncode(key)
        if (present.has(text) === (type === 'put')) broken.push(`K3 an entry of ${on} was ${type} twice`)
        if (type === 'put') present.add(text)
        else present.delete(text)
      }
    }
  }
  watch.close()
  return broken
}

/** The peer that builds an index goes away, and another one with the same code finishes it. */
export async function runTakeOver(seed: number): Promise<string[]> {
  const cluster = simulate(seed)
  const a = cluster.peer('a', { collections: { todos: old } })
  const [b, c] = ['b', 'c'].map(name => cluster.peer(name, { collections: { todos: today } })) as [Peer, Peer]
  for (const peer of [a, b, c]) {
    await peer.open()
    await peer.join()
  }
  const insert = (id: number) => a.db.collections.todos.insert({ id, done: id % 2 === 0, seat: id })
  await cluster.run(Promise.all(Array.from({ length: 700 }, (_, id) => insert(id))))
  await cluster.run(b.db.collections.todos.count())
  const core = coreOf(c)
  const isBuilding = async (): Promise<boolean> => {
    const { indexes } = (await catalogOf(core)).collections[0]!
    return indexes.length > 1 && indexes.some(({ state }) => state === 'building')
  }
  for (let steps = 0; steps < 1000 && !(await cluster.run(isBuilding())); steps++) await cluster.advance(1)
  if (!(await cluster.run(isBuilding()))) return ['the first peer has built the index before it could go away']
  b.crash()
  await cluster.run(c.db.collections.todos.count())
  await cluster.advance(30_000)
  return (await cluster.run(isBuilding())) ? ['the index is still not built'] : cluster.run(verify(core, new Set()))
}

type Peer = SimulatedPeer<{ todos: typeof today }>

/**
 * Newer code changes the schema while older code writes: no document is lost or left behind, and
 * the indexes are right.
 */
export async function runMigration(seed: number): Promise<string[]> {
  const broken: string[] = []
  const cluster = simulate(seed)
  const a = cluster.peer('a', { collections: { todos: old } })
  const [b, c] = ['b', 'c'].map(name => cluster.peer(name, { collections: { todos: migrated } })) as [
    Migrated,
    Migrated,
  ]
  for (const peer of [a, b, c]) {
    await peer.open()
    await peer.join()
  }
  const list = a.db.collections.todos
  for (let id = 0; id < 60; id++) await cluster.run(list.insert({ id, mail: `${id}`, done: id % 2 === 0, seat: id }))
  const random = seededRandom(seed)
  let refused = 0
  const before = async (): Promise<void> => {
    for (let id = 100; id < 200; id++) {
      try {
        await list.insert({ id, done: true, seat: id })
      } catch (error) {
        if (!isHarmonyError(error, 'VERSION_MISMATCH')) throw error
        refused++
      }
    }
  }
  const after = async ({ db }: Migrated): Promise<void> => {
    for (let i = 0; i < 30; i++) {
      const id = random.below(60)
      await db.collections.todos.update(id, todo => ({ ...todo, row: todo.row + 1 }))
      const found = await db.collections.todos.find({ index: 'row', gte: 0 })
      if (found.length < 60) broken.push(`a query found ${found.length} documents during the migration`)
    }
  }
  await cluster.run(Promise.all([before(), after(b), after(c)]))
  await cluster.run(b.db.collections.todos.count())
  await cluster.advance(30_000)
  const found = await cluster.run(b.db.collections.todos.find({ index: 'row' }))
  if (refused === 0) broken.push('older code was never refused')
  if (found.length !== 160 - refused) broken.push(`${found.length} documents are left, ${refused} were refused`)
  const rows = found.reduce((sum, { row }) => sum + row, 0)
  const expected = found.reduce((sum, { id }) => sum + id, 0) + 60
  if (rows !== expected) broken.push(`the rows add up to ${rows}, not ${expected}`)
  const [todos] = (await cluster.run(catalogOf(coreOf(b)))).collections
  if (todos?.isMigrating !== false || todos.indexes.some(({ state }) => state !== 'ready'))
    broken.push('the migration is not over')
  return broken
}

const migrated = collection({
  schema: z.object({ id: z.number(), row: z.number(), mail: z.string().optional() }),
  key,
  indexes: { mail: { on: ['mail'], unique: true }, row: ['row'] },
  migrations: {
    2: [convertDocument(({ id, mail, seat }) => ({ id, row: seat, ...(typeof mail === 'string' && { mail }) }))],
  },
})
type Migrated = SimulatedPeer<{ todos: typeof migrated }>
