/**
 * Takes the snapshots that an export reads, one of each space. For a linearizable export, all are
 * of the same moment. Otherwise they are taken one after the other.
 */

import { spaceRows } from '../../engine/raft-group/space-rows.ts'
import { keysOf } from './entries.ts'
import { asPeer } from './peers-only.ts'
import type { Backend, CoreReadOptions, CoreSnapshot, CrossSpace, Data, Spaces } from './ports.ts'

export interface SavedState {
  /** Encoded. Empty: the database itself, or the only space that is exported. */
  readonly name: Uint8Array
  readonly core: Data
  readonly snapshot: CoreSnapshot
}

/**
 * Takes the states of all spaces, or returns the given one if there are no others.
 * @param main Its state is released if others replace it, and after an error.
 * @param whole The database, if all its spaces are exported.
 * @throws NO_QUORUM, TIMEOUT, CLOSED.
 */
export async function takeStates(
  main: SavedState,
  whole: Backend | undefined,
  read: CoreReadOptions,
): Promise<readonly SavedState[]> {
  if (whole === undefined) return [main]
  const taken = [main]
  try {
    const names = await spaceNames(whole, { ...read, snapshot: main.snapshot.name })
    if (names.length === 0) return taken
    const member = asPeer<Spaces & CrossSpace>(whole, 'export data')
    if (read.consistency === 'linearizable') {
      const states = await member.moment(undefined, read.timeoutMs, read.isOfStore)
      releaseStates(taken)
      return states.map(({ space, state }) =>
        space === undefined
          ? { ...main, snapshot: state }
          : { name: space, core: member.space(space), snapshot: state },
      )
    }
    // Pausing the writes of all spaces takes a quorum, which this read must not depend on.
    for (const name of names) {
      const core = member.space(name)
      taken.push({ name, core, snapshot: await core.snapshot(read) })
    }
  } catch (error) {
    releaseStates(taken)
    throw error
  }
  return taken
}

export function releaseStates(states: readonly SavedState[]): void {
  for (const { core, snapshot } of states) core.release(snapshot.name)
}

/**
 * The encoded names of all spaces, in order. Unlike `Spaces.spaces`, this can read any state, also
 * without a quorum.
 */
export async function spaceNames(core: Data, read: CoreReadOptions): Promise<readonly Uint8Array[]> {
  const { entries } = await core.scan({
    ...read,
    ...spaceRows,
    reverse: false,
    keysOnly: true,
    limit: 1000,
    continuation: undefined,
  })
  return keysOf(entries)
    .map(key => key.subarray(1))
    .filter(name => name.length > 0)
}
