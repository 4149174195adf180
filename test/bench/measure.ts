/**
 * Runs operations from concurrent callers for a given time, and measures throughput and latency, in
 * Node and in browsers.
 *
 * V8 needs about 40,000 calls until it has compiled their code. A short script never gets that far,
 * and a server is far beyond it. So each case has two figures: *cold*, of its first calls, and
 * *warm*, after a warm-up.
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

/** A turn ends at the first of these limits. */
export interface Span {
  readonly seconds: number
  readonly callsMax?: number
}

/** Goes on with a case for one turn. */
export type Turns<M extends Measured = Measured> = (span: Span) => Promise<M>

export const coldSpan = (seconds: number): Span => ({ seconds, callsMax: 10_000 })

const warmUpCalls = 50_000

/**
 * The time limit is for a slow engine, or one caller who waits for the disk. Compiled code matters
 * little to those.
 * @returns The number of calls.
 */
export async function warmUp(turns: Turns, secondsMax: number): Promise<number> {
  const first = await turns({ seconds: secondsMax, callsMax: warmUpCalls })
  // The fastest cases are through before the compiler's thread is.
  return first.ops + (await turns({ seconds: secondsMax / 40 })).ops
}

/** Measures one engine alone: cold, and warm after a warm-up of at most four times `seconds`. */
export async function measure(
  work: Work,
  callers: number,
  seconds: number,
): Promise<Measured & { readonly coldOpsPerSecond: number }> {
  const turns = turnsOf(work, callers)
  const cold = await turns(coldSpan(seconds))
  await warmUp(turns, 4 * seconds)
  return { ...(await turns({ seconds })), coldOpsPerSecond: cold.opsPerSecond }
}

/** Each caller waits for its operation before it starts the next. */
export function turnsOf(work: Work, callers: number): Turns {
  let done = 0
  return async span => {
    const measured = await run(work, callers, span, done)
    done += measured.ops
    return measured
  }
}

async function run(work: Work, callers: number, span: Span, from: number): Promise<Measured> {
  const { seconds, callsMax = samplesMax - callers } = span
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
    } while (lastMs < endMs && next - from < callsMax)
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
