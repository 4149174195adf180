/**
 * Keeps the replica of a member (`sync/replica/`) on its device.
 *
 * REPL5  A store that has a replica joins no room and founds none. Its peers would get all its
 * rows.
 */
import { HarmonyError, isHarmonyError } from '../base/errors.ts'
import { replicaRow } from '../core-ports/backup-rows.ts'
import type { PackedEntries } from '../core-ports/entries.ts'
import { readDefaults } from '../core-ports/options.ts'
import { onlyOf } from '../core-ports/own-row.ts'
import type { Data } from '../core-ports/ports.ts'

/**
 * Undefined: the store cannot be read. An error: the storage has failed, and may have a replica.
 */
type Found = PackedEntries | HarmonyError | undefined

export const hasReplica = async (core: Pick<Data, 'getMany'>): Promise<boolean> =>
  onlyOf(await core.getMany([replicaRow], { ...readDefaults, consistency: 'local' })) !== undefined

export class ReplicaGuard {
  private readonly core: Pick<Data, 'peek' | 'getMany'>
  private readonly mayHaveReplica: () => boolean
  /** Present while the row is read from the disk. */
  private reading: Promise<Found> | undefined

  constructor(core: Pick<Data, 'peek' | 'getMany'>, mayHaveReplica: () => boolean) {
    this.core = core
    this.mayHaveReplica = mayHaveReplica
  }

  /** For a join. A damaged store is let through, because a room may repair it. */
  unlessReplica<T>(enter: () => Promise<T>): Promise<T> {
    const decide = (row: Found): Promise<T> => {
      if (isHarmonyError(row)) return Promise.reject(row)
      return row === undefined || onlyOf(row) === undefined ? enter() : Promise.reject(noPeer())
    }
    if (this.reading !== undefined) return this.reading.then(decide)
    if (!this.mayHaveReplica()) return enter()
    let row: PackedEntries | undefined
    try {
      row = this.core.peek(replicaRow)
    } catch {
      return enter()
    }
    if (row !== undefined) return decide(row)
    this.reading = this.read()
    void this.reading.then(() => {
      this.reading = undefined
    })
    return this.reading.then(decide)
  }

  /** For a call that must not overtake a join. */
  inOrder<T>(call: () => Promise<T>): Promise<T> {
    return this.reading === undefined ? call() : this.reading.then(call)
  }

  private async read(): Promise<Found> {
    try {
      return await this.core.getMany([replicaRow], { ...readDefaults, consistency: 'local' })
    } catch (error) {
      return isHarmonyError(error, 'STORAGE_LOST') ? error : undefined
    }
  }
}

const noPeer = (): HarmonyError =>
  new HarmonyError(
    'ROOM_CONFLICT',
    'the database of this name has the copy of a hosted room, which other peers must not get; use another name, or call deleteDatabase first',
  )
