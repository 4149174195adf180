/**
 * The leader's half of the order of writes. `writes.ts` has the client's half (WRITE6).
 *
 * SEQ1  An ordered command names the unanswered write before it. The leader appends the command
 *       only if it has appended that write in this term. So a command that was lost, returned or
 *       is still in another lane holds up those behind it, and Raft keeps the order from there on.
 * SEQ2  The leader appends no ordered write that would have to be repeated, because the repetition
 *       would follow the writes behind it. That is an addition to a number that the leader guesses
 *       wrong, and a write that meets the lock of a transaction across spaces. Such a write waits
 *       for the decision, and comes before the next lock.
 * SEQ3  If an entry that is not applied yet leaves that in doubt, the command waits for it.
 */
import type { Index, Term } from '../../../base/ids.ts'
import { roughOps } from '../../raft-group/additions/addition.ts'
import type { Replica } from '../../raft-group/replica.ts'
import {
  type Command,
  isAdding,
  type SessionId,
  type Write,
  type WritesCommand,
} from '../../raft-group/state-machine/command.ts'
import { sessionsMax } from '../../raft-group/state-machine/sessions.ts'

/** The id of the undecided transaction across spaces whose lock this write would meet. */
export function lockOn({ prepared }: Pick<Replica, 'prepared'>, write: Write): string | undefined {
  if (prepared.undecidedCount === 0) return undefined
  const refusal = prepared.refusal({ ...write, ops: roughOps(write) })
  return refusal?.type === 'busy' ? refusal.by : undefined
}

const changesLocks = ({ phase }: Write): boolean => phase !== undefined && phase.type !== 'forget'

/** What one leader has appended in one term. */
export class Sequencer {
  readonly replica: Replica
  readonly term: Term
  /** For each session: the highest serial of its ordered commands. */
  private readonly serials = new Map<SessionId, number>()
  /** The last entry that takes or releases locks. */
  private locksIndex = 0

  constructor(replica: Replica, term: Term) {
    this.replica = replica
    this.term = term
  }

  /** SEQ1. @param after The serial of the write before; 0 if all of those have an answer. */
  isNext({ session }: WritesCommand, after: number): boolean {
    return after <= (this.serials.get(session) ?? 0)
  }

  /** SEQ3 */
  isInDoubt(command: WritesCommand): boolean {
    const { replica } = this
    return this.locksIndex > replica.applied || (isAdding(command) && !replica.foresees(command))
  }

  /** SEQ2. The position of the first write that would meet a lock, or -1. */
  firstLocked({ writes }: WritesCommand): number {
    const { replica } = this
    return replica.prepared.undecidedCount === 0 ? -1 : writes.findIndex(write => lockOn(replica, write) !== undefined)
  }

  appended(command: Command, isOrdered: boolean, index: Index): void {
    if (command.type !== 'writes') return
    const { session, writes } = command
    if (!isOrdered) {
      if (writes.some(changesLocks)) this.locksIndex = index
      return
    }
    // A session that is forgotten here only has to send a command again.
    if (this.serials.size > sessionsMax) this.serials.clear()
    this.serials.set(session, Math.max(writes.at(-1)!.serial, this.serials.get(session) ?? 0))
  }
}
