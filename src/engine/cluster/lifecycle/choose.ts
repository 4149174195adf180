/**
 * Decides what a peer does with the room that it has found: enter with its own cluster, give up its
 * history and ask another cluster for admission, found the room, or refuse to join.
 *
 * `choose` is a decision table, of which the first matching row counts. Each row has a verdict and
 * a wait. The verdict applies only after the wait. Until then discovery continues, and another row
 * may come to match. For example, an empty peer that sees no other peer matches row 9, and would
 * found the room after the time for discovery. If a member links first, row 7 matches instead, and
 * the peer asks for admission. *Kin* are the linked peers of the peer's own cluster.
 *
 * ROOM2  A peer gives up its own history only if it holds no user data, or was told to
 *       (`discard-local`).
 * ROOM5  A room belongs to its servers. A server with data keeps its cluster, even if visitors have
 *       founded another one meanwhile. Both sides report ROOM_CONFLICT. A server that joins
 *       another's room by a link has no such claim, and is refused like any newcomer.
 * ROOM7  The data of a peer that has left a room belong to the cluster there. The peer can neither
 *       found another room with them nor bring them along, unless its cluster comes, too.
 * ROOM8  A member that enters another room without having left its own discards nothing, because
 *       its cluster still counts on its log and its vote. It waits until its cluster is there.
 * ROOM9  A peer that returns to the room that it has left is a newcomer until it finds its cluster.
 */
import { areMembers, type Kin, type Other, outranks } from './view.ts'

/**
 * Where the peer comes from. `alone`: its cluster has no other members. `moved`: it is a member in
 * another room. `left`, `leftAnother`: it has left others behind, in this room or in another.
 * `forked`: its history contradicts that of its room, so it has no kin.
 */
export type Origin = 'alone' | 'moved' | 'left' | 'leftAnother' | 'forked'

export interface Facts {
  readonly origin: Origin
  readonly hasData: boolean
  /** The caller has passed `onConflict: 'discard-local'` or `'merge'`. */
  readonly mayDiscard: boolean
  /** As `PeerJoin.bootstrap`: `auto` lets the peer found a room in which it hears no member. */
  readonly mayFound: boolean | 'auto'
  readonly isServer: boolean
  readonly isSoleVoter: boolean
  readonly hasLeader: boolean
  readonly kin: Kin
  readonly other: Omit<Other, 'cluster'> | undefined
  /** A member has announced itself, which proves that the room exists (REACH1). */
  readonly hearsMember: boolean
  /** The caller of `join` waits for an answer. */
  readonly isAwaited: boolean
}

export interface Choice {
  readonly row: number
  /**
   * `enter`: as a member of its own cluster. `ask`: it gives up its history, and asks the other
   * cluster for admission. `found`: it enters once ROOM1 lets it. `conflict` and `nobody` refuse
   * it.
   */
  readonly verdict: 'enter' | 'ask' | 'found' | 'conflict' | 'nobody'
  /** See `waitMs` in `timing.ts`. */
  readonly wait: 'none' | 'discovery' | 'patience' | 'limit'
}

export function choose(facts: Facts): Choice {
  const { origin, hasData, mayDiscard, mayFound, isServer, isSoleVoter, hasLeader, kin, other } = facts
  const isAlone = origin === 'alone'
  const isBack = origin === 'left'
  const isMoved = origin === 'moved'
  const yields = other !== undefined && (!other.hasData || (isServer && !other.hasServer))
  // A peer that may discard its data first gives a cluster with a server the time to appear.
  const mayMissServer = isBack && mayDiscard && kin !== 'server'

  // A returning peer that may discard its data prefers the servers' cluster to its own.
  if (isBack && mayDiscard && other !== undefined && outranks(other, kin)) return row(1, 'ask', 'discovery')

  // Members of its own cluster are here.
  if (areMembers(kin) && !(isAlone && other !== undefined)) return row(2, 'enter', mayMissServer ? 'discovery' : 'none')

  // Only other newcomers of its own cluster are here, so they enter together.
  if ((isBack || origin === 'leftAnother') && kin === 'newcomers' && other === undefined)
    return row(3, 'enter', isBack && isSoleVoter && !mayDiscard ? 'none' : 'discovery')

  // It comes from another room with a working cluster, and any cluster here would give way.
  if (isMoved && hasLeader && (other === undefined || yields)) return row(4, 'enter', yields ? 'none' : 'discovery')

  // It returns to a cluster that can commit.
  if (isBack && (isSoleVoter || (hasLeader && kin !== 'none')) && (other === undefined || !mayDiscard))
    return row(5, 'enter', isSoleVoter && !mayDiscard ? 'none' : 'discovery')

  // It has data, and the other cluster has none or must respect a server. That cluster may only
  // seem empty: a member that has restarted knows of its latest data only once it hears of a
  // leader.
  if (isAlone && hasData && yields && (!other.hasData || !mayDiscard))
    return row(6, 'enter', mayDiscard ? 'discovery' : 'none')

  // It has no data to lose, or may give them up.
  if (!isMoved && other !== undefined && (!hasData || mayDiscard)) return row(7, 'ask', isBack ? 'patience' : 'none')

  if (other !== undefined) {
    // The peer's own cluster may still appear. Waiting for it makes sense if it would then stay.
    const mayStay = !other.hasData || (isBack && facts.isAwaited)
    return row(8, 'conflict', isBack || isMoved ? (mayStay ? 'limit' : 'patience') : 'none')
  }

  if (isAlone && mayFound === true) return row(9, 'enter', 'none')
  if (isAlone && mayFound === 'auto' && !facts.hearsMember) return row(9, 'found', 'discovery')

  return row(10, 'nobody', 'limit')
}

const row = (row: number, verdict: Choice['verdict'], wait: Choice['wait']): Choice => ({ row, verdict, wait })
