/** Lets the virtual time of a lifetime run pass, and says what such a run reports. */
import type { Context } from './context.ts'
import type { Setup } from './plan.ts'

export interface LifetimeRun {
  readonly seed: number
  readonly setup: Setup
  readonly violations: readonly string[]
  readonly story: readonly string[]
  /** The events of the plan, by kind. */
  readonly faults: Readonly<Record<string, number>>
  /** What the oracle has judged. */
  readonly judged: Readonly<Record<string, number>>
  /** As `Verdict.counts`. */
  readonly counts: Readonly<Record<string, number>>
  /** Without the days that the calendar has skipped. */
  readonly virtualMs: number
  readonly days: number
  readonly hash: string
}

const overtimeMs = 3_600_000

/**
 * Node runs such a callback when no promise can continue. So computing takes no virtual time,
 * however long a chain of promises is, and no event of the real world comes between.
 */
const { nextTick } = (globalThis as unknown as { process: { nextTick(run: () => void): void } }).process

/** Steps the world until `live` has ended. */
export async function drive({ cluster, plan, crash, probes }: Context, live: () => Promise<void>): Promise<void> {
  const endMs = overtimeMs + Math.max(0, ...plan.schedule.map(({ atMs }) => atMs))
  let isOver = false
  // From a callback, `nextTick` would run before the promises.
  await undefined
  void live()
    .catch(crash)
    .then(() => {
      isOver = true
    })
  for (;;) {
    await new Promise<void>(nextTick)
    if (isOver) return
    for (const probe of probes) probe()
    if (cluster.nowMs > endMs || !cluster.world.step()) throw new Error('an event does not end')
  }
}
