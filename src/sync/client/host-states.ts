/** The states that a guest reads at its host: their names, and reads that wait for a limit. */
import { isHarmonyError } from '../../base/errors.ts'
import type { CoreReadOptions, Data } from '../../core/ports.ts'
import { timeoutClock } from '../../core/timeout-clock.ts'
import type { StateWish } from '../protocol/requests.ts'
import type { HostLink } from './host-link.ts'

/** Reads that may be stale see at most what a host may answer without its leader. */
export const staleMsMax = 10_000
const refusedMs = 100
/** Hosts keep a state for ten seconds, if the rules do not say otherwise. */
const patienceMs = 5_000

export const nameOf = (state: number, { history, epoch }: HostLink): string => `${history}.${state}@${epoch}`

/** A cursor can hold any text. An unknown state is refused by the host. */
export function stateOf(name: string): { readonly state: number; readonly epoch: number } {
  const [state = 0, epoch = 0] = name
    .slice(name.indexOf('.') + 1)
    .split('@')
    .map(Number)
  return Number.isSafeInteger(state) && state > 0 ? { state, epoch } : { state: 1, epoch: -1 }
}

export function wishOf(
  { consistency, maxStalenessMs, snapshot }: CoreReadOptions,
  seen: number,
): { at: StateWish; epoch?: number } {
  if (snapshot !== undefined) {
    const { state, epoch } = stateOf(snapshot)
    return { at: { state, staleMs: 0, seen }, epoch }
  }
  if (consistency === 'linearizable') return { at: { state: 0, staleMs: 0, seen } }
  const staleMs = consistency === 'bounded' ? Math.min(Math.floor(maxStalenessMs), staleMsMax) : staleMsMax
  return { at: { state: 0, staleMs, seen } }
}

export class StateReads {
  private readonly clock: Data['clock']
  /** The last of the reads that the host has refused for a moment. */
  private refused: Promise<unknown> = Promise.resolve()

  constructor(clock: Data['clock']) {
    this.clock = clock
  }

  /**
   * All live results of a page read one state together, which can be more than the host allows at
   * once. What it refuses for a moment is asked again, one request at a time.
   * @param epoch Undefined: the read names no state, and its caller hears of the limit.
   */
  async read<T>(epoch: number | undefined, ask: () => Promise<T>): Promise<T> {
    const endMs = timeoutClock(this.clock).now() + patienceMs
    const isRefused = (error: unknown): boolean =>
      epoch !== undefined &&
      isHarmonyError(error, 'TIMEOUT') &&
      error.retryable &&
      timeoutClock(this.clock).now() < endMs
    try {
      return await ask()
    } catch (error) {
      if (!isRefused(error)) throw error
    }
    const asking = this.refused.then(async () => {
      for (;;) {
        try {
          return await ask()
        } catch (error) {
          if (!isRefused(error)) throw error
          await new Promise<void>(resolve => void this.clock.after(refusedMs, resolve))
        }
      }
    })
    this.refused = asking.catch(() => {})
    return asking
  }
}
