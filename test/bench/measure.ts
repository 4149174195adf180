/**
 * Runs operations from concurrent callers for a given time, and measures throughput and latency, in
 * Node and in browsers.
 */

export interface Work {
  /**
   * Starts operation `n`. Only a promise is awaited, so that synchronous engines do not pay for
   * promises.
   */
  operate(n: number): unknown
  /** @throws Error if `result` is not the right result of operation `n`. */
  check(n: number, result: unknown): void
}

export interface Measured {
  readonly ops: number
  readonly opsPerSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
}

/** Read once, because the global is a getter in Node. */
const { performance } = globalThis

const samplesMax = 4_000_000
const samples = new Float32Array(samplesMax)

/**
 * Each caller waits for its operation before it starts the next.
 * @param warmsUp A warm-up of a quarter of the time comes first, and is not measured.
 */
export async function measure(work: Work, callers: number, seconds: number, warmsUp = true): Promise<Measured> {
  if (warmsUp) await run(work, callers, seconds / 4, 0)
  return run(work, callers, seconds, 1 << 16)
}

async function run(work: Work, callers: number, seconds: number, from: number): Promise<Measured> {
  let next = from
  let ops = 0
  const begunMs = performance.now()
  const endMs = begunMs + seconds * 1000
  const call = async (): Promise<void> => {
    let lastMs = performance.now()
    // Each caller runs at least once: on a busy machine the time may be over before the last one
    // starts.
    do {
      const n = next++
      let result = work.operate(n)
      if (result instanceof Promise) result = await result
      work.check(n, result)
      const nowMs = performance.now()
      samples[ops++] = nowMs - lastMs
      lastMs = nowMs
    } while (lastMs < endMs && ops < samplesMax)
  }
  await Promise.all(Array.from({ length: callers }, call))
  return summary(samples.subarray(0, ops), (performance.now() - begunMs) / 1000, ops)
}

/**
 * @param ops Number of operations, if it is not that of the durations (a batch has many records).
 */
export function summary(durationsMs: Float32Array, seconds: number, ops: number): Measured {
  const sorted = durationsMs.slice().sort()
  const at = (part: number): number => sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? 0
  return { ops, opsPerSecond: ops / seconds, p50Ms: at(0.5), p99Ms: at(0.99) }
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length >> 1
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2
}
