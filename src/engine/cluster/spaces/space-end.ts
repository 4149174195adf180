/**
 * Drops a *space*, a named shard with a Raft group of its own. It appends a last entry, `dissolve`,
 * to the space's own log, and then removes the space's row from the *directory*, the replicated
 * list of all spaces (SPACE3 in `spaces.ts`).
 *
 * The state machine refuses that entry while a two-phase commit is unfinished in the space, and in
 * a busy space there is always one. So the space is first *frozen*: a transaction locks all its
 * keys, which keeps new transactions from preparing while the others finish. The last entry is
 * proposed right after that lock is released.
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
/**
 * How long the freeze lasts at most. After a second, the leader would take it for a transaction
 * whose coordinator has died, and abort it (`two-phase-commit/resolver.ts`).
 */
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

/** @param name The space's name, encoded as in its row. */
export function endSpace(deps: SpaceEndDeps, name: Uint8Array, group: Group, byMs: number, done: Done): void {
  const { clientClock: clock, directory, changes } = deps
  let isLocking = false

  const propose = (): void => void group.post(noSession, 0, { type: 'dissolve', into: deps.cluster() })

  const lock = (): void => {
    isLocking = true
    const untilMs = clock.now() + lockMsMax
    const look = (_: GroupId, next: (isDone: boolean) => void): void => {
      // The freeze itself counts as one unfinished transaction.
      if (clock.now() < untilMs && !group.isOver && undecidedIn(group) > 1)
        return void clock.after(lookEveryMs, () => look(_, next))
      // Aborts the freeze. That write leaves in this turn of the event loop, before the proposal.
      next(false)
      clock.after(0, propose)
    }
    deps.coordinatorDriver.freeze(group0, { groups: [group.id], look }, lockMsMax, () => {
      isLocking = false
    })
  }

  const step = (): void => {
    const row = directory.find(name)
    // The space is gone, or the name now belongs to another group, perhaps in another cluster.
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

/**
 * The number of unfinished two-phase commits in the group, as a participant or as the *home*, the
 * space whose log records the decision.
 */
const undecidedIn = ({ replica }: Group): number =>
  replica === undefined ? 0 : replica.prepared.undecidedCount + replica.decisionRecords.open.size
