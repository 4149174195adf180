/** The names of the states that a guest reads at its host. */
import type { CoreReadOptions } from '../../core/ports.ts'
import type { StateWish } from '../protocol/requests.ts'
import type { HostLink } from './host-link.ts'

/** Reads that may be stale see at most what a host may answer without its leader. */
export const staleMsMax = 10_000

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
