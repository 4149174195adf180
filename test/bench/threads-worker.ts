/**
 * A thread of the suite `threads`: it reads or writes its share of records, or helps the owner with
 * a batch.
 */
import { parentPort, workerData } from 'node:worker_threads'
import type { SharedPool } from '../../src/engine/storage/buffer-pool/pool-memory.ts'
import { helpToWrite, type WriteOrder } from '../../src/engine/storage/threads/parallel-batch.ts'
import { SharedTreeReader } from '../../src/engine/storage/threads/shared-reader.ts'
import type { SharedSection } from '../../src/engine/storage/threads/shared-section.ts'
import { SharedTreeWriter } from '../../src/engine/storage/threads/shared-writer.ts'
import { buffers, Records } from './records.ts'

export interface ThreadData {
  readonly pool: SharedPool
  readonly records: number
  /** The thread's reader slot, starting at 1. */
  readonly slot: number
}

export type ThreadTask =
  | {
      readonly kind: 'put'
      readonly section: SharedSection
      /** This thread writes every `step`-th record with from ≤ record < to. */
      readonly from: number
      readonly to: number
      readonly step: number
      /** Set to 1 to start all threads at the same time. */
      readonly go: SharedArrayBuffer
    }
  | {
      readonly kind: 'get'
      /** The reads start at this record and are scattered over all. */
      readonly from: number
      readonly count: number
      readonly go: SharedArrayBuffer
    }
  | { readonly kind: 'help'; readonly order: WriteOrder }

/** Without `ms`, the thread reports that it is ready. */
export interface ThreadReply {
  readonly ms?: number
  readonly declined?: number
}

const { pool, records: count, slot } = workerData as ThreadData
const records = new Records(count, buffers)
const post = (reply: ThreadReply): void => parentPort?.postMessage(reply)

parentPort?.on('message', (task: ThreadTask) => {
  if (task.kind === 'help') return helpToWrite(pool, task.order)
  if (task.kind === 'get') return get(task.from, task.count, task.go)
  const { section, from, to, step, go } = task
  const changes: [Uint8Array, Uint8Array][] = []
  for (let record = from; record < to; record += step) changes.push([records.key(record), records.value(record, 0)])
  const writer = new SharedTreeWriter(pool, section)
  const begunMs = begin(go)
  writer.enter()
  let declined = 0
  for (const [key, value] of changes) if (writer.write(key, value) !== 'done') declined++
  writer.leave()
  post({ ms: performance.now() - begunMs, declined })
})

function get(from: number, many: number, go: SharedArrayBuffer): void {
  const reader = new SharedTreeReader(pool, { attemptsMax: 24, maySleep: true, slot })
  const keys = Array.from({ length: many }, (_, i) => records.key((from + i * 7919) % count))
  let declined = 0
  const begunMs = begin(go)
  for (const key of keys) {
    const read = reader.read(view => view.find(key) !== undefined, 0)
    if (read.state !== 'read' || !read.value) declined++
  }
  post({ ms: performance.now() - begunMs, declined })
}

/**
 * Reports that the thread is ready, and waits for the common start.
 * @returns The time of the start.
 */
function begin(go: SharedArrayBuffer): number {
  post({})
  Atomics.wait(new Int32Array(go), 0, 0)
  return performance.now()
}

post({})
