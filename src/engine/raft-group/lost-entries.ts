/**
 * Recognises a peer that has lost entries which it had confirmed: an operator has started an old
 * copy of its files, or its disk has lost synced writes. Without this, its leader would wait for
 * ever for confirmations, or its followers would keep another history than it has.
 *
 * Only the messages of the present leader are proof, and only as long as it leads. The next one
 * knows nothing of earlier confirmations.
 */
import type { Raft } from '../raft/raft.ts'
import type { Message } from '../raft/types.ts'

/** Which of the two peers has lost entries. */
export type Loser = 'self' | 'leader'

type Core = Pick<Raft, 'commit' | 'leader' | 'has' | 'status'>

/**
 * Called for every message, so it must be cheap while nothing is wrong.
 * @param message The core has taken it already.
 */
export function loserIn(core: Core, message: Message): Loser | undefined {
  switch (message.type) {
    case 'heartbeat':
    case 'rest': {
      // A leader sends no commit index beyond what this peer has acknowledged. If the log ends
      // before it, this peer has lost entries.
      const { commit } = message
      return commit > core.commit && isOfLeader(core, message) && commit > core.status().lastIndex ? 'self' : undefined
    }
    case 'append': {
      const entry = lastSettled(core.commit, message)
      if (entry === undefined || core.has(entry) || !isOfLeader(core, message)) return undefined
      // Nothing is known of entries before the one with which the log begins.
      return entry.index >= core.status().firstIndex - 1 ? 'leader' : undefined
    }
  }
  return undefined
}

const isOfLeader = (core: Core, { from, term }: Message): boolean => core.leader === from && core.status().term === term

/**
 * The last entry that the message names at an index that is committed here. The two logs must agree
 * on it.
 */
function lastSettled(commit: number, { prevIndex, prevTerm, entries }: Extract<Message, { type: 'append' }>) {
  if (entries.length === 0)
    return prevIndex > 0 && prevIndex <= commit ? { index: prevIndex, term: prevTerm } : undefined
  const count = Math.min(entries.length, commit - prevIndex)
  const entry = count > 0 ? entries[count - 1] : undefined
  return entry?.index === prevIndex + count ? entry : undefined
}
