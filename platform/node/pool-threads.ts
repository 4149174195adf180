/**
 * Reader and writer threads of a database: `worker_threads` that share its pages. They do not keep
 * the process running, and end with their database.
 */
import { Worker } from 'node:worker_threads'
import {
  createReadThreads,
  type LocalCoreOptions,
  ParallelWriter,
  type ReadThread,
  type SharedPool,
} from '../../src/index.ts'
import { poolThreadSource } from './pool-thread-source.ts'

type StartReadThreads = NonNullable<LocalCoreOptions['readThreads']>

export async function loadReaders(count: number): Promise<StartReadThreads> {
  const source = await poolThreadSource()
  // Slot 0 is reserved for threads without a slot.
  return pool => createReadThreads(Array.from({ length: count }, (_, i) => startReader(source, pool, i + 1)))
}

/** The threads start with the first large batch, which does not wait for them. */
export async function loadWriters(count: number): Promise<(pool: SharedPool) => ParallelWriter> {
  const source = await poolThreadSource()
  return pool => {
    let workers: Set<Worker> | undefined
    return new ParallelWriter(pool, {
      threads: count,
      offer(order) {
        workers ??= new Set(Array.from({ length: count }, () => startWriter(source, pool)))
        for (const worker of workers) worker.postMessage(order)
      },
      close() {
        for (const worker of workers ?? []) void worker.terminate()
      },
    })
  }
}

function startReader(source: string, pool: SharedPool, slot: number): ReadThread {
  const worker = new Worker(source, { eval: true, name: 'harmonydb reader', workerData: { pool, slot }, execArgv: [] })
  return {
    post: order => worker.postMessage(order),
    listen(onReply, onGone) {
      worker.on('message', onReply)
      // This thread takes over its unfinished reads.
      worker.on('error', onGone)
      worker.on('exit', onGone)
      // Adding a listener refs the worker again.
      worker.unref()
    },
    end: () => void worker.terminate(),
  }
}

function startWriter(source: string, pool: SharedPool): Worker {
  const worker = new Worker(source, { eval: true, name: 'harmonydb writer', workerData: { pool }, execArgv: [] })
  // A thread that dies between batches costs nothing: the others continue. If it dies during a
  // batch, the waiting main thread notices.
  worker.on('error', () => {})
  worker.unref()
  return worker
}
