/**
 * Measures one engine in one round, in its own process; `storage.ts` starts it and reads its
 * messages. It either loads a store and measures the cases on it, or loads one and writes until it
 * is killed, or reopens a store after such a kill.
 */
import { mkdirSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { performance } from 'node:perf_hooks'
import type { More } from './lines.ts'
import { type Measured, measure, summary } from './measure.ts'
import { buffers, Records, randomOf, uniform } from './records.ts'
import { measureCosts } from './scale-run.ts'
import { type CaseName, Inserted, workOf } from './storage-cases.ts'
import { load, measureCases, writersOfCrash } from './storage-run.ts'
import { openHarmony } from './stores/harmonydb.ts'
import { openLevel, openLmdb, openRaw, openSqlite } from './stores/peers.ts'
import { NotInstalled, type OpenedFrom, type Store } from './stores/store.ts'
import { transactionPolicies } from './stores/transaction-policies.ts'
import { checkSum, measureTransactions, transactionCaseNames } from './transaction-cases.ts'

type Opens = Readonly<Record<string, (from: OpenedFrom) => Store | Promise<Store>>>
const ofStorage: Opens = {
  harmonydb: from => openHarmony(from),
  lmdb: openLmdb,
  'better-sqlite3': openSqlite,
  'classic-level': openLevel,
  raw: openRaw,
}
const ofTransactions: Opens = {
  ...Object.fromEntries(
    Object.entries(transactionPolicies).map(([name, policy]) => [
      name,
      (from: OpenedFrom) => openHarmony(from, policy),
    ]),
  ),
  lmdb: openLmdb,
  'better-sqlite3': openSqlite,
}
const opens: Opens = { ...ofStorage, ...ofTransactions }
export const engineNames: readonly string[] = Object.keys(ofStorage)
export const embeddedEngineNames: readonly string[] = Object.keys(ofTransactions)

/** `raw` is not an engine and can only write. */
export const rawCases: readonly string[] = ['put-1', 'put-64']

export interface Task extends OpenedFrom {
  readonly kind: 'probe' | 'measure' | 'scale' | 'transact' | 'write-until-killed' | 'reopen'
  readonly engine: string
  readonly cases: readonly string[]
  readonly records: number
  readonly round: number
  readonly seconds: number
  /** For `scale`. */
  readonly valueBytes?: number
}

export type Report =
  | { readonly type: 'progress'; readonly text: string }
  | { readonly type: 'measured'; readonly case: string; readonly engine: string; readonly measured: Measured & More }
  /** The last message. A process that runs `write-until-killed` may be killed from now on. */
  | { readonly type: 'ready' }
  | { readonly type: 'failed'; readonly message: string; readonly notInstalled: boolean }

/** Size of a key and its value. */
const recordBytes = 116
/** The minimum that HarmonyDB accepts. */
const cacheBytesMin = 1024 * 1024

const send = (report: Report): Promise<void> => new Promise(resolve => process.send!(report, () => resolve()))

export async function runChild(task: Task): Promise<void> {
  try {
    await { probe, measure: measureAll, scale, transact, 'write-until-killed': writeUntilKilled, reopen }[task.kind](
      task,
    )
    await send({ type: 'ready' })
  } catch (error) {
    const message = error instanceof Error ? (error instanceof NotInstalled ? error.message : error.stack) : undefined
    await send({ type: 'failed', message: message ?? String(error), notInstalled: error instanceof NotInstalled })
  }
  // Native modules may keep the process alive.
  process.exit()
}

const openIn = (task: Task, dir: string): Store | Promise<Store> => {
  mkdirSync(dir, { recursive: true })
  return opens[task.engine]!({ ...task, dir })
}

async function probe(task: Task): Promise<void> {
  const store = await openIn(task, task.dir)
  await store.put(Buffer.alloc(16, 'k'), Buffer.alloc(100, 'v'))
  await store.close()
}

async function measureAll(task: Task): Promise<void> {
  const wanted = (name: CaseName): boolean => task.cases.includes(name)
  const records = new Records(task.records, buffers)
  const isRaw = task.engine === 'raw'
  if (!isRaw) {
    const scratch = join(task.dir, 'scratch')
    if (wanted('bulk-load')) {
      await (await loadIn(task, scratch, records, Math.min(10_000, records.count))).store.close()
      rmSync(scratch, { recursive: true, force: true })
    }
    const loaded = await loadIn(task, join(task.dir, 'store'), records, records.count)
    if (wanted('bulk-load')) await measured('bulk-load', task.engine, loaded.measured)
    const closingMs = performance.now()
    await loaded.store.close()
    const duration = Float32Array.of(performance.now() - closingMs)
    if (wanted('disk')) {
      const closed = summary(duration, duration[0]! / 1000, 1)
      await measured('disk', task.engine, { ...closed, ...sizeOf(join(task.dir, 'store')) })
    }
  }
  const store = await openIn(task, join(task.dir, 'store'))
  await measureCases({
    store,
    records,
    round: task.round,
    seconds: task.seconds,
    wanted,
    isRaw,
    onMeasured: (name, result, isTogether) =>
      measured(name, isTogether && !isRaw ? `${task.engine}-transaction` : task.engine, result),
  })
  await store.close()
  if (!isRaw && wanted('get-8x')) await measureWithSmallCache(task, records)
}

/**
 * Gets with a cache of an eighth of the data. The operating system's page cache is not limited, for
 * any engine.
 */
async function measureWithSmallCache(task: Task, records: Records): Promise<void> {
  const cacheBytes = Math.max(cacheBytesMin, Math.floor((records.count * recordBytes) / 8))
  const store = await opens[task.engine]!({ ...task, dir: join(task.dir, 'store'), cacheBytes })
  const work = workOf('get', { store, records, inserted: new Inserted(records), seed: task.round }, store.put)
  await measured('get-8x', task.engine, await measure(work, 1, task.seconds))
  await store.close()
}

async function scale(task: Task): Promise<void> {
  const records = new Records(task.records, buffers, { valueBytes: task.valueBytes ?? 100 })
  const open = async (cacheBytes?: number): Promise<Store> =>
    openIn(cacheBytes === undefined ? task : { ...task, cacheBytes }, join(task.dir, 'store'))
  await measureCosts(open, records, task.seconds, (name, cost, clockCost) =>
    measured(name, task.engine, { ops: 1, opsPerSecond: 0, p50Ms: 0, p99Ms: 0, found: { cost, clockCost } }),
  )
  await measured('disk', task.engine, {
    ...{ ops: 1, opsPerSecond: 0, p50Ms: 0, p99Ms: 0 },
    found: { cost: sizeOf(join(task.dir, 'store')).bytes },
  })
}

async function transact(task: Task): Promise<void> {
  const records = new Records(task.records, buffers)
  const { store } = await loadIn(task, task.dir, records, records.count)
  let increments = 0
  for (const [i, name] of transactionCaseNames.entries()) {
    if (!task.cases.includes(name)) continue
    const result = await measureTransactions(name, store, records, task.round * 1000 + i, task.seconds)
    increments += result.increments
    await measured(name, task.engine, result)
  }
  await checkSum(records, store.get, increments)
  await store.close()
}

const measured = (name: string, engine: string, result: Measured & More): Promise<void> =>
  send({ type: 'measured', case: name, engine, measured: result })

async function loadIn(task: Task, dir: string, records: Records, count: number) {
  const store = await openIn(task, dir)
  return { store, measured: await load(store, records, count) }
}

function sizeOf(folder: string): { bytes: number; fileBytes: number } {
  let [bytes, fileBytes] = [0, 0]
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const { blocks, size } = statSync(join(entry.parentPath, entry.name))
    fileBytes += size
    // Some systems do not report blocks.
    bytes += blocks > 0 ? blocks * 512 : size
  }
  return { bytes, fileBytes }
}

async function writeUntilKilled(task: Task): Promise<void> {
  const records = new Records(task.records, buffers)
  const { store } = await loadIn(task, task.dir, records, records.count)
  const pick = uniform(randomOf(task.round), records.count)
  const endMs = performance.now() + 300
  let isReady = false
  for (let version = 1; ; version++) {
    const putOne = async (): Promise<void> => {
      const record = pick()
      await store.put(records.key(record), records.value(record, version))
    }
    await Promise.all(Array.from({ length: writersOfCrash }, putOne))
    // Synchronous engines would otherwise never yield to the event loop.
    await new Promise(setImmediate)
    if (isReady || performance.now() < endMs) continue
    isReady = true
    await send({ type: 'ready' })
  }
}

async function reopen(task: Task): Promise<void> {
  const records = new Records(task.records, buffers)
  // Loads the engine's code before the clock starts, because only recovery is measured.
  const other = await openIn(task, join(task.dir, '..', `${task.engine}-warm`))
  await other.close()
  const begunMs = performance.now()
  const store = await openIn(task, task.dir)
  const value = await store.get(records.key(0))
  const duration = Float32Array.of(performance.now() - begunMs)
  records.check(0, value, true)
  for (let record = 0; record < records.count; record += Math.ceil(records.count / 5000)) {
    records.check(record, await store.get(records.key(record)), true)
  }
  await measured('crash-start', task.engine, summary(duration, duration[0]! / 1000, 1))
  await store.close()
}
