/**
 * Decides which commits the leader delays for the holder of a lock. Commits are validated, and need
 * no locks. But a caller near the leader never loses a conflict, so it would never queue for a
 * lock, and could make each holder lose.
 *
 * PRIO3 A transaction's commit waits while another client holds an exclusive lock on a key that it
 *       writes. It waits only for that one holder, and only until that is overdue (HOLD5). So do
 *       the commits that build on it (CHAIN1). Ordered writes, such as `put`, never wait. Nor does
 *       a step of two-phase commit, or the commit of a holder: others are waiting for those.
 */
import type { Holders, Writer } from '../../locks/lock-service.ts'
import type { Write } from '../../raft-group/state-machine/command.ts'
import { serialsReadBy } from './chained-checks.ts'

export class Outranked {
  /** For each write that waits, by its session and serial: the holder. */
  private readonly waiting = new Map<string, string>()

  /** The holder for which this unordered write has to wait, if any. */
  holderFor(write: Write, writer: Writer, holders: Holders): string | undefined {
    const { phase, checks, ops } = write
    if (phase !== undefined || checks.length === 0) return undefined
    for (const serial of this.waiting.size === 0 ? [] : serialsReadBy(write)) {
      const holder = this.waiting.get(`${writer.session} ${serial}`)
      if (holder !== undefined) return holder
    }
    for (const { key } of ops) {
      const holder = holders.holderOf(key, writer)
      if (holder?.isOwn !== false) continue
      return checks.some(check => holders.holderOf(check.key, writer)?.isOwn) ? undefined : holder.name
    }
    return undefined
  }

  add({ serial }: Write, { session }: Writer, holder: string): void {
    this.waiting.set(`${session} ${serial}`, holder)
  }

  clear(): void {
    this.waiting.clear()
  }
}
