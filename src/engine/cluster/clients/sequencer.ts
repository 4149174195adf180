/**
 * Makes a client's *ordered* writes enter the log in the order of its calls, although many are in
 * flight at once, and messages may be lost, returned or overtaken. This is the leader's half:
 * `forwarding.ts` asks it before each append. `writes.ts` has the client's half (WRITE6). See
 * docs/internals/cluster.md#the-order-of-writes.
 *
 * SEQ1  An ordered command names the unanswered write before it. The leader appends the command
 *       only if it has appended that write in this term. So a command that was lost, returned or is
 *       still in a slower lane of the link holds up those behind it. Once they are in the log, Raft
 *       keeps their order.
 * SEQ2  The leader appends no ordered write that would be refused and sent again, because the
 *       second attempt would land after later writes. There are two such cases: an addition to a
 *       number whose value the leader predicts wrongly, and a write that meets the lock of a
 *       transaction across spaces. The latter waits for the decision, and is appended before the
 *       next lock is taken.
 * SEQ3  If the leader cannot tell that yet, because it depends on an entry that is not applied, the
 *       command waits until that entry is applied.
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
  /** The index of the last appended entry that takes or releases locks. */
  private locksIndex = 0

  constructor(replica: Replica, term: Term) {
    this.replica = replica
    this.term = term
  }

  /**
   * Whether the write before this command has been appended (SEQ1).
   * @param after The serial of that write; 0 if all earlier ones have their answers.
   */
  isNext({ session }: WritesCommand, after: number): boolean {
    return after <= (this.serials.get(session) ?? 0)
  }

  /** Whether an entry that is not applied yet may make this command fail (SEQ3). */
  isInDoubt(command: WritesCommand): boolean {
    const { replica } = this
    return this.locksIndex > replica.applied || (isAdding(command) && !replica.foresees(command))
  }

  /** The position of the first write that would meet a lock (SEQ2), or -1. */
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
