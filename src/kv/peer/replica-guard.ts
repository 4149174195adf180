/**
 * A user of a hosted room may keep a replica of it in a store on their device
 * (`hosting/sync/replica/`). That store must never be shared with other peers.
 *
 * REPL5  A store that has a replica joins no room and founds none, because its peers would get all
 *       its rows.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { readDefaults } from '../options/options.ts'
import type { PackedEntries } from '../ports/entries.ts'
import type { Data } from '../ports/ports.ts'
import { replicaRow } from '../rows/backup-rows.ts'
import { onlyOf } from '../rows/own-row.ts'

export const hasReplica = async (core: Pick<Data, 'getMany'>): Promise<boolean> =>
  onlyOf(await core.getMany([replicaRow], { ...readDefaults, consistency: 'local' })) !== undefined

/**
 * Refuses a join if the store has a replica. A damaged store may join: the room may repair it.
 * @returns Undefined if the store is known at once to have no replica.
 */
export function refuseReplica(core: Pick<Data, 'peek' | 'getMany'>, refusal = noPeer): Promise<void> | undefined {
  let row: PackedEntries | undefined
  try {
    row = core.peek(replicaRow)
  } catch {
    return undefined
  }
  if (row !== undefined) return onlyOf(row) === undefined ? undefined : Promise.reject(refusal())
  return hasReplica(core).then(
    isFound => (isFound ? Promise.reject(refusal()) : undefined),
    // The storage has failed, and may have a replica.
    error => (isHarmonyError(error, 'STORAGE_LOST') ? Promise.reject(error) : undefined),
  )
}

const noPeer = (): HarmonyError =>
  new HarmonyError(
    'ROOM_CONFLICT',
    'the database of this name has the copy of a hosted room, which other peers must not get; use another name, or call deleteDatabase first',
  )
