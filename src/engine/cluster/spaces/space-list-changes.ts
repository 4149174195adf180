/**
 * Creates and removes spaces in the directory, which is stored in rows of space 0. Each change
 * reads the rows, and writes them on the condition that they are unchanged (compare-and-set). So if
 * two peers create the same space at once, one wins, and the other finds that space when it
 * retries.
 */
import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { type ClusterId, groupId, type Timestamp, timestamp } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import type { Clock } from '../../../platform.ts'
import {
  counterKey,
  encodeCounter,
  encodeRow,
  readSpaces,
  rowKey,
  type SpaceRow,
  type SpaceRows,
  spacesMax,
  unchanged,
} from '../../raft-group/space-rows.ts'
import { hasBase } from '../../raft-group/version-base.ts'
import { noMembers } from '../../recovery/group-replay.ts'
import type { Clients } from '../clients/clients.ts'
import type { WriteRequest } from '../clients/write-request.ts'

export interface DirectoryChangesDeps {
  readonly clock: Pick<Clock, 'now'>
  /** The operations on space 0, which has the directory. */
  readonly home: Pick<Clients, 'read' | 'write' | 'stateTimestamp'>
  /** Changes if this peer gives up its data to join another cluster. Waiting calls go on there. */
  cluster(): ClusterId
  /** Why no space can be created now, for example because the room has a witness. */
  obstacle(): HarmonyError | undefined
}

export class DirectoryChanges {
  private readonly deps: DirectoryChangesDeps

  constructor(deps: DirectoryChangesDeps) {
    this.deps = deps
  }

  /** Errors: TOO_LARGE (too many spaces), VERSION_MISMATCH, CONFLICT, and those of a write. */
  create(name: Uint8Array, deadlineMs: number, done: (result: SpaceRow | HarmonyError) => void): void {
    this.change(deadlineMs, done, rows => {
      const known = rows.byName.get(keyText(name))
      if (known !== undefined) return { is: known }
      if (rows.byName.size >= spacesMax) {
        const message = `there are ${spacesMax} spaces already, the limit; drop one, or keep several things in one space`
        return { is: new HarmonyError('TOO_LARGE', message) }
      }
      const obstacle = this.deps.obstacle()
      if (obstacle !== undefined) return { is: obstacle }
      const { next: group, floor } = rows
      // The database that was lost may have had a space of this name, too (BASE1).
      const { stateTimestamp } = this.deps.home
      const own = hasBase(stateTimestamp) ? timestamp(Math.max(floor, stateTimestamp)) : floor
      // The leader fills in the configuration.
      const row = encodeRow({ group, floor: own, initialConfiguration: noMembers })
      return {
        ops: [
          { type: 'put', key: rowKey(name), value: row },
          { type: 'put', key: counterKey, value: encodeCounter({ next: groupId(group + 1), floor }) },
        ],
        ranges: [unchanged(name, timestamp(0))],
      }
    })
  }

  /**
   * Removes a space that accepts no writes any more. `through` is its last version. Completes with
   * undefined, also if another peer was faster, or this one has joined another cluster meanwhile.
   */
  remove(
    { name, group }: SpaceRow,
    through: Timestamp,
    deadlineMs: number,
    done: (result: undefined | HarmonyError) => void,
  ): void {
    const cluster = this.deps.cluster()
    this.change(deadlineMs, done, rows => {
      const row = rows.byName.get(keyText(name))
      if (row?.group !== group || this.deps.cluster() !== cluster) return { is: undefined }
      const floor = timestamp(Math.max(rows.floor, through))
      return {
        ops: [
          { type: 'delete', key: rowKey(name) },
          { type: 'put', key: counterKey, value: encodeCounter({ next: rows.next, floor }) },
        ],
        ranges: [unchanged(name, row.at)],
      }
    })
  }

  /** Reads the newest rows and changes them, again and again until no other peer interferes. */
  private change<T>(deadlineMs: number, done: (result: T | HarmonyError) => void, plan: (rows: SpaceRows) => Plan<T>) {
    const leftMs = (): number => Math.max(1, deadlineMs - this.deps.clock.now())
    const attempt = (consistency: 'linearizable' | 'local'): void =>
      this.deps.home.read({ consistency }, leftMs(), readSpaces, rows => {
        if (rows instanceof HarmonyError) return done(rows)
        const planned = plan(rows)
        if ('is' in planned) return done(planned.is)
        const checks = [{ key: counterKey, at: rows.at }]
        const request: WriteRequest = { ...planned, checks, idempotencyKey: undefined }
        this.deps.home.write(request, leftMs(), result => {
          if ('error' in result) {
            // What was read belongs to data that this peer has given up to join another cluster.
            if (result.error.code === 'CONFLICT' && this.deps.clock.now() < deadlineMs) return attempt('linearizable')
            return done(result.error)
          }
          const { outcome } = result
          const { type } = outcome
          if (type === 'held') return done(neededAbsent(outcome.by))
          // The next attempt finds what this one wrote.
          if (type === 'committed') return attempt('local')
          if (type === 'conflict' && this.deps.clock.now() < deadlineMs) return attempt('linearizable')
          done(new HarmonyError('TIMEOUT', 'other peers changed the list of spaces at the same time; try again'))
        })
      })
    attempt('linearizable')
  }
}

/** The error if a prepared transaction has locked the space's row, by reading that it is absent. */
function neededAbsent(by: string): HarmonyError {
  const message = `the prepared transaction ${JSON.stringify(by)} has read that this space does not exist; commit it or roll it back (${advice.decidePrepared}), or wait until it expires, then retry`
  return new HarmonyError('CONFLICT', message, { retryable: true })
}

/** The result, if nothing has to be written, or else the write. */
type Plan<T> = { readonly is: T | HarmonyError } | Pick<WriteRequest, 'ops' | 'ranges'>
