/**
 * Ends a space that is dropped (SPACE3 in `cluster/spaces/spaces.ts`).
 *
 * Its log refuses the end while a transaction across spaces is undecided there. If many of them use
 * the space, there is always one. Then everything there is locked for a moment, so that no further
 * one joins and the others come to an end. The end of the space follows right behind that lock.
 */
import { databaseClosed, HarmonyError } from '../../../base/errors.ts'
import type { ClusterId, GroupId } from '../../../base/ids.ts'
import type { Cancel, Clock, Done } from '../../../platform.ts'
import type { SpaceRow } from '../../raft-group/space-rows.ts'
import { group0 } from '../../recovery/group-replay.ts'
import type { Group } from '../group.ts'
import { noSession } from '../peer-types.ts'
import type { CoordinatorDriver } from './coordinator-driver.ts'
import type { Directory } from './space-list.ts'
import type { DirectoryChanges } from './space-list-changes.ts'

/** How often the end of a space is proposed until its log has it. */
const proposeEveryMs = 200
/** After a second, the leader would have the lock released. */
const lockMsMax = 500
const lookEveryMs = 2

export interface SpaceEndDeps {
  readonly clientClock: Pick<Clock, 'now' | 'after'>
  readonly directory: Directory
  readonly changes: Pick<DirectoryChanges, 'remove'>
  readonly coordinatorDriver: Pick<CoordinatorDriver, 'freeze'>
  /** Calls back when a space or its group has come or gone, and when the peer stops. */
  whenChanged(run: () => void): Cancel
  /** The group of a space that exists. Undefined while it starts. */
  groupOf(row: SpaceRow): Group | undefined
  cluster(): ClusterId
}

/** @param name Encoded. */
export function endSpace(deps: SpaceEndDeps, name: Uint8Array, group: Group, byMs: number, done: Done): void {
  const { clientClock: clock, directory, changes } = deps
  let isLocking = false

  const propose = (): void => void group.post(noSession, 0, { type: 'dissolve', into: deps.cluster() })

  const lock = (): void => {
    isLocking = true
    const untilMs = clock.now() + lockMsMax
    const look = (_: GroupId, next: (isDone: boolean) => void): void => {
      if (clock.now() < untilMs && !group.isOver && undecidedIn(group) > 1)
        return void clock.after(lookEveryMs, () => look(_, next))
      // This releases the lock, with a message that leaves in this turn of the event loop.
      next(false)
      clock.after(0, propose)
    }
    deps.coordinatorDriver.freeze(group0, { groups: [group.id], look }, lockMsMax, () => {
      isLocking = false
    })
  }

  const step = (): void => {
    const row = directory.find(name)
    // In another cluster, the same number is another group.
    if (row === undefined || deps.groupOf(row) !== group) return done(undefined)
    if (group.isOver) return changes.remove(row, group.stateTimestamp, byMs, done)
    if (clock.now() >= byMs) return done(new HarmonyError('TIMEOUT', 'no leader ended the space in time'))
    if (undecidedIn(group) === 0) propose()
    else if (!isLocking) lock()
    const again = (): void => {
      for (const cancel of cancels) cancel()
      step()
    }
    const onClosed = (): void => {
      for (const cancel of cancels) cancel()
      done(databaseClosed())
    }
    const cancels = [clock.after(proposeEveryMs, again, onClosed), deps.whenChanged(again)]
  }
  step()
}

/** Transactions across spaces that this one has to decide, or to hear of. */
const undecidedIn = ({ replica }: Group): number =>
  replica === undefined ? 0 : replica.prepared.undecidedCount + replica.decisionRecords.open.size
