/** Loads a store in Node or a browser, and measures the cases on it in a browser. */
import { type Measured, measure, summary, turnsOf } from './measure.ts'
import type { Records } from './records.ts'
import { callersOf, Inserted, type MeasuredCase, measureOrder, workOf } from './storage-cases.ts'
import type { Store } from './stores/store.ts'

const batchesAtOnce = 8
/** Concurrent writers while the store is killed. */
export const writersOfCrash = 64

/**
 * Loads records in batches, several at once if the engine is asynchronous. All are durable when it
 * resolves.
 */
export async function load<B extends Uint8Array>(
  store: Store<B>,
  records: Records<B>,
  count: number,
  batchRows = 1000,
): Promise<Measured> {
  const durations: number[] = []
  let next = 0
  const begunMs = performance.now()
  const loader = async (): Promise<void> => {
    while (next < count) {
      const from = next
      next = Math.min(count, next + batchRows)
      const rows = Array.from({ length: next - from }, (_, i) => ({
        key: records.key(from + i),
        value: records.value(from + i, 0),
      }))
      const startMs = performance.now()
      await store.batch(rows)
      durations.push(performance.now() - startMs)
    }
  }
  await Promise.all(Array.from({ length: batchesAtOnce }, loader))
  const seconds = (performance.now() - begunMs) / 1000
  return summary(Float32Array.from(durations), seconds, count)
}

export interface Trial<B extends Uint8Array> {
  readonly store: Store<B>
  readonly records: Records<B>
  /** Seeds the choice of records, so that it is the same for all engines. */
  readonly round: number
  /** For each case. */
  readonly seconds: number
  wanted(name: MeasuredCase): boolean
  /** @param isTogether Whether `putTogether` was measured. */
  onMeasured(name: MeasuredCase, measured: Measured, isTogether: boolean): Promise<void>
}

export async function measureCases<B extends Uint8Array>(trial: Trial<B>): Promise<void> {
  const { store, records, round, seconds, wanted, onMeasured } = trial
  const inserted = new Inserted(records)
  if (measureOrder.some(wanted)) {
    // Warms the caches, and gives the engine time for work that it deferred while loading.
    await turnsOf(workOf('get', { store, records, inserted, seed: round }, store.put), 1)({ seconds })
  }
  for (const [i, name] of measureOrder.entries()) {
    if (!wanted(name)) continue
    const stage = { store, records, inserted, seed: round * 1000 + i }
    const together = name === 'put-64' ? store.putTogether : undefined
    await onMeasured(name, await measure(workOf(name, stage, store.put), callersOf(name), seconds), false)
    if (together !== undefined) {
      const work = workOf(name, stage, together)
      await onMeasured(name, await measure(work, callersOf(name), seconds), true)
    }
  }
}
