/**
 * The work of one engine that needs no turns, in its own process; `storage.ts` starts it and reads
 * its messages. It loads a store, or loads one and writes until it is killed, or reopens a store
 * after such a kill.
 */
import { readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { performance } from 'node:perf_hooks'
import type { More } from './lines.ts'
import { type Measured, summary } from './measure.ts'
import { buffers, Records, randomOf, uniform } from './records.ts'
import { measureCosts } from './scale-run.ts'
import type { CaseName } from './storage-cases.ts'
import { load, writersOfCrash } from './storage-run.ts'
import { openEngine } from './stores/engines.ts'
import { NotInstalled, type OpenedFrom, type Store } from './stores/store.ts'

export interface Task extends OpenedFrom {
  readonly kind: 'probe' | 'load' | 'scale' | 'write-until-killed' | 'reopen'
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

const send = (report: Report): Promise<void> => new Promise(resolve => process.send!(report, () => resolve()))

export async function runChild(task: Task): Promise<void> {
  try {
    await { probe, load: loadStore, scale, 'write-until-killed': writeUntilKilled, reopen }[task.kind](task)
    await send({ type: 'ready' })
  } catch (error) {
    const message = error instanceof Error ? (error instanceof NotInstalled ? error.message : error.stack) : undefined
    await send({ type: 'failed', message: message ?? String(error), notInstalled: error instanceof NotInstalled })
  }
  // Native modules may keep the process alive.
  process.exit()
}

const openIn = (task: Task, dir: string): Store | Promise<Store> => openEngine(task.engine, { ...task, dir })

async function probe(task: Task): Promise<void> {
  const store = await openIn(task, task.dir)
  await store.put(Buffer.alloc(16, 'k'), Buffer.alloc(100, 'v'))
  await store.close()
}

/** Leaves the store in the folder `store`. */
async function loadStore(task: Task): Promise<void> {
  const wanted = (name: CaseName): boolean => task.cases.includes(name)
  const records = new Records(task.records, buffers)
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
