/**
 * The suite `threads`: a tree in memory, without log and disk, which its owner changes alone or
 * together with other threads. It shows how reads and writes scale with threads, and how much
 * faster several threads make a batch.
 */

import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { TreeVerification } from '../../src/engine/storage/btree/verify.ts'
import { BTree } from '../../src/engine/storage/btree.ts'
import { BufferPool } from '../../src/engine/storage/buffer-pool/buffer-pool.ts'
import type { Change } from '../../src/engine/storage/engine.ts'
import { type WriteHelpers, writeInParallel } from '../../src/engine/storage/threads/parallel-batch.ts'
import { TreeSection } from '../../src/engine/storage/threads/tree-section.ts'
import { MemorySource } from '../unit/storage/memory-source.ts'
import { linesOf, type Measurement } from './lines.ts'
import { type Measured, summary } from './measure.ts'
import { buffers, Records } from './records.ts'
import { type Outcome, rotated, type SuiteOptions } from './suite-options.ts'
import type { ThreadData, ThreadReply, ThreadTask } from './threads-worker.ts'

/**
 * The number of reads or of new records in each step. The records are removed after the step, which
 * is not measured.
 */
const sizes: Readonly<Record<string, number>> = {
  'get-100000': 100_000,
  'put-10000': 10_000,
  'batch-1000': 1000,
  'batch-10000': 10_000,
}
export const threadCaseNames: readonly string[] = Object.keys(sizes)
const threadsOf: Readonly<Record<string, number>> = { owner: 0, 'threads-1': 1, 'threads-2': 2, 'threads-4': 4 }
export const threadEngineNames: readonly string[] = Object.keys(threadsOf)

const pageBytes = 8192

let running: readonly Thread[] = []
export const endThreads = (): void => {
  for (const thread of running) void thread.worker.terminate()
}

interface Thread {
  readonly worker: Worker
  next(): Promise<ThreadReply>
}

export async function runThreads(options: SuiteOptions): Promise<Outcome> {
  const { progress, rounds, seconds } = options
  const records = new Records(options.records, buffers)
  const stage = makeStage(records)
  const script = join(options.childScript, '..', 'threads-worker.mjs')
  const most = Math.max(0, ...options.engines.map(engine => threadsOf[engine]!))
  const threads = Array.from({ length: most }, (_, i) =>
    startThread(script, { pool: stage.pool.shared!, records: options.records, slot: i + 1 }),
  )
  running = threads
  await Promise.all(threads.map(thread => thread.next()))
  const results: Measurement[] = []
  try {
    for (let round = 1; round <= rounds; round++) {
      for (const engine of rotated(options.engines, round)) {
        const mine = threads.slice(0, threadsOf[engine])
        for (const name of options.cases) {
          // The owner itself writes part of a batch, so it needs one thread less.
          const isBatch = name.startsWith('batch')
          if (isBatch && mine.length === 1) continue
          progress(`round ${round} of ${rounds}, ${options.records} records: ${name} ${engine}`)
          results.push({ case: name, engine, measured: await measure(stage, name, seconds, mine) })
        }
      }
    }
    const { problems, keys } = new TreeVerification(stage.tree.core).run()
    if (problems.length > 0 || keys !== records.count)
      throw new Error(`the tree is damaged: ${problems[0]}, ${keys} keys`)
  } finally {
    endThreads()
  }
  return {
    lines: linesOf({ suite: 'threads', records: options.records, caseNames: threadCaseNames }, results),
    failures: 0,
  }
}

type Stage = ReturnType<typeof makeStage>

function makeStage(records: Records) {
  const source = new MemorySource(pageBytes)
  const frames = Math.ceil((records.count * 400) / pageBytes) + 4096
  const pool = new BufferPool({ source, frames, shared: true })
  const tree = new BTree({ pool, source, root: undefined })
  for (let from = 0; from < records.count; from += 1000) {
    tree.batch(changesOf(records, from, Math.min(records.count, from + 1000))).run()
  }
  return { pool, tree, records }
}

const changesOf = (records: Records, from: number, to: number): Change[] =>
  Array.from({ length: to - from }, (_, i) => ({ key: records.key(from + i), value: records.value(from + i, 0) }))

/**
 * Puts the records with from ≤ record < to, or reads as many.
 * @returns The duration in milliseconds.
 */
type Step = (stage: Stage, from: number, to: number) => Promise<number>

function stepOf(name: string, threads: readonly Thread[]): Step {
  if (name.startsWith('get')) return threads.length === 0 ? getAlone : getApart(threads)
  if (threads.length === 0) return alone
  return name.startsWith('batch') ? together(threads.slice(1)) : apart(threads)
}

async function measure(stage: Stage, name: string, seconds: number, threads: readonly Thread[]): Promise<Measured> {
  const { tree, records } = stage
  const puts = !name.startsWith('get')
  const size = puts ? Math.min(sizes[name]!, records.spare) : sizes[name]!
  const step = stepOf(name, threads)
  const durations: number[] = []
  let sum = 0
  // Warms up first, so that each thread has compiled its code before the clock starts.
  for (let warm = -seconds / 2; sum < seconds * 1000;) {
    const ms = await step(stage, records.count, records.count + size)
    const removals = puts ? changesOf(records, records.count, records.count + size) : []
    tree.batch(removals.map(({ key }) => ({ key, value: undefined }))).run()
    if (warm < 0) warm += ms / 1000
    else {
      durations.push(ms)
      sum += ms
    }
  }
  return summary(Float32Array.from(durations), sum / 1000, durations.length * size)
}

const alone: Step = async ({ tree, records }, from, to) => {
  const changes = changesOf(records, from, to)
  const begunMs = performance.now()
  tree.batch(changes).run()
  return performance.now() - begunMs
}

/** Each thread puts its share. The step ends with the slowest thread. */
const apart =
  (threads: readonly Thread[]): Step =>
  async ({ tree }, from, to) => {
    const section = TreeSection.open(tree.core, {
      pages: 1000,
      changes: to - from,
      writers: threads.length,
      shown: false,
    })
    if (section === undefined) throw new Error('the tree did not open a parallel write phase')
    const go = new SharedArrayBuffer(4)
    const step = threads.length
    const ms = await allAtOnce(threads, go, i => ({
      kind: 'put',
      section: section.shared,
      from: from + i,
      to,
      step,
      go,
    }))
    section.close()
    tree.batch([]).run()
    return ms
  }

const getAlone: Step = async ({ tree, records }, from, to) => {
  const keys = Array.from({ length: to - from }, (_, i) => records.key((i * 7919) % records.count))
  const begunMs = performance.now()
  for (const key of keys) if (tree.find(key) === undefined) throw new Error('a record is missing')
  return performance.now() - begunMs
}

/** Each thread makes its share of the reads. */
const getApart =
  (threads: readonly Thread[]): Step =>
  (_, from, to) => {
    const go = new SharedArrayBuffer(4)
    const count = Math.ceil((to - from) / threads.length)
    return allAtOnce(threads, go, i => ({ kind: 'get', from: i * count, count, go }))
  }

/**
 * Starts the tasks of all threads at the same time.
 * @returns The duration of the slowest in milliseconds.
 */
async function allAtOnce(
  threads: readonly Thread[],
  go: SharedArrayBuffer,
  taskOf: (i: number) => ThreadTask,
): Promise<number> {
  for (const [i, { worker }] of threads.entries()) worker.postMessage(taskOf(i))
  await Promise.all(threads.map(thread => thread.next()))
  Atomics.store(new Int32Array(go), 0, 1)
  Atomics.notify(new Int32Array(go), 0)
  const replies = await Promise.all(threads.map(thread => thread.next()))
  if (replies.some(({ declined }) => declined !== 0)) throw new Error('a thread declined some reads or writes')
  return Math.max(...replies.map(({ ms }) => ms ?? 0))
}

/**
 * The owner makes a batch with helpers. The duration includes everything up to the state that
 * readers see.
 */
const together = (threads: readonly Thread[]): Step => {
  const helpers: WriteHelpers = {
    threads: threads.length,
    offer: order => {
      for (const { worker } of threads) worker.postMessage({ kind: 'help', order } satisfies ThreadTask)
    },
    close() {},
  }
  return async ({ tree, pool, records }, from, to) => {
    const changes = changesOf(records, from, to)
    const begunMs = performance.now()
    const written = writeInParallel(tree.core, pool.shared!, changes, helpers)
    tree.batch(written === undefined ? changes : written.rest).run()
    const ms = performance.now() - begunMs
    // Lets helpers that started too late discard the order.
    await new Promise(setImmediate)
    return ms
  }
}

function startThread(script: string, data: ThreadData): Thread {
  const worker = new Worker(script, { workerData: data })
  const replies: ThreadReply[] = []
  let wake = (): void => {}
  worker.on('message', reply => {
    replies.push(reply)
    wake()
  })
  return {
    worker,
    next: async () => {
      while (replies.length === 0) {
        await new Promise<void>(resolve => {
          wake = resolve
        })
      }
      return replies.shift()!
    },
  }
}
