/**
 * Keeps a consistent snapshot of several spaces (a "moment") from showing a half-finished import
 * (WHOLE1). Taking such a snapshot blocks writes, including the import's, so it cannot wait there.
 * It is checked afterwards instead, and taken again if necessary.
 */
import type { SpaceState } from '../../ports/ports.ts'
import type { ReadableState } from './readable-state.ts'

interface Space {
  readonly readable: ReadableState
  isWholeIn(snapshot: string): Promise<boolean>
  release(snapshot: string): void
}

/** Returns the states if all are whole. Otherwise it releases them, waits, and calls `again`. */
export async function wholeMoment(
  states: readonly SpaceState[],
  spaceOf: (name: Uint8Array | undefined) => Space,
  timeoutMs: number,
  again: (timeoutMs: number) => Promise<readonly SpaceState[]>,
): Promise<readonly SpaceState[]> {
  const release = (): void => {
    for (const { space, state } of states) spaceOf(space).release(state.name)
  }
  const areWhole = await Promise.all(
    states.map(async ({ space, state }) => spaceOf(space).isWholeIn(state.name)),
  ).catch(error => {
    release()
    throw error
  })
  const partial = states[areWhole.indexOf(false)]
  if (partial === undefined) return states
  release()
  return spaceOf(partial.space).readable.readLater({ timeoutMs }, left => again(left.timeoutMs))
}
