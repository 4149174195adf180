/**
 * What each operation costs at one size of the data: the time by the clock, and processor time of
 * all threads of this process, which other work on the machine changes much less.
 */
import type { Work } from './measure.ts'
import { keyBytes, type Records } from './records.ts'
import { callersOf, Inserted, workOf } from './storage-cases.ts'
import { load } from './storage-run.ts'
import type { Store } from './stores/store.ts'

/** In the order of the report. Costs in µs, of `start` in ms, of `disk` and `memory` in bytes. */
export const costNames = ['load', 'get', 'scan-100', 'put-64', 'get-8x', 'start', 'disk', 'memory'] as const
export type CostName = (typeof costNames)[number]
/** The least that HarmonyDB accepts. */
const cacheBytesMin = 1024 * 1024
const measured = ['get', 'scan-100', 'put-64'] as const
/** Operations for each second of `--seconds`. */
const opsPerSecond = { get: 50_000, 'scan-100': 1000, 'put-64': 20_000 }

/**
 * Eight batches are written at a time. With smaller ones, lmdb writes tens of gigabytes for a
 * million records, because each batch changes pages all over the tree.
 */
const batchBytes = 900_000

function processorMicros(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

export async function measureCosts<B extends Uint8Array>(
  open: (cacheBytes?: number) => Promise<Store<B>>,
  records: Records<B>,
  seconds: number,
  onCost: (name: CostName, cost: number, clockCost: number) => Promise<void>,
): Promise<void> {
  /** @returns A function that reports the microseconds since this call, divided by `parts`. */
  const begin = (name: CostName, parts: number): (() => Promise<void>) => {
    const [fromMicros, fromMs] = [processorMicros(), performance.now()]
    return () => onCost(name, (processorMicros() - fromMicros) / parts, (1000 * (performance.now() - fromMs)) / parts)
  }
  const first = await open()
  const endLoad = begin('load', records.count)
  await load(first, records, records.count, Math.ceil(batchBytes / records.value(0, 0).length))
  await endLoad()
  await first.close()
  const endStart = begin('start', 1000)
  const store = await open()
  records.check(0, await store.get(records.key(0)), true)
  await endStart()
  const inserted = new Inserted(records)
  for (const [seed, name] of measured.entries()) {
    const work = workOf(name, { store, records, inserted, seed }, store.put)
    const ops = Math.ceil(opsPerSecond[name] * seconds)
    await operate(work, callersOf(name), 0, ops)
    const end = begin(name, ops)
    await operate(work, callersOf(name), ops, 2 * ops)
    await end()
  }
  await store.close()
  const dataBytes = records.count * (keyBytes + records.value(0, 0).length)
  const small = await open(Math.max(cacheBytesMin, Math.floor(dataBytes / 8)))
  const gets = workOf('get', { store: small, records, inserted, seed: measured.length }, small.put)
  const ops = Math.ceil(opsPerSecond.get * seconds)
  await operate(gets, 1, 0, ops)
  const endGets = begin('get-8x', ops)
  await operate(gets, 1, ops, 2 * ops)
  await endGets()
  await small.close()
}

/**
 * Runs operations from `from` up to `to`, however long they take: what a busy machine does in a
 * given time may be little more than compiling the program.
 */
async function operate(work: Work, callers: number, from: number, to: number): Promise<void> {
  let next = from
  const call = async (): Promise<void> => {
    while (next < to) {
      const n = next++
      const result = work.operate(n)
      work.check(n, result instanceof Promise ? await result : result)
    }
  }
  await Promise.all(Array.from({ length: callers }, call))
}
