/**
 * The verdict of a peer that looks at a room: one table, of which the first matching row counts.
 * A row's verdict falls once its wait is over. Until then the peer looks on, and another row may
 * come to match.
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
  /** As `bootstrap`: `auto` lets the peer found a room in which it hears no member. */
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

  if (isBack && mayDiscard && other !== undefined && outranks(other, kin)) return row(1, 'ask', 'discovery')

  if (areMembers(kin) && !(isAlone && other !== undefined)) return row(2, 'enter', mayMissServer ? 'discovery' : 'none')

  if ((isBack || origin === 'leftAnother') && kin === 'newcomers' && other === undefined)
    return row(3, 'enter', isBack && isSoleVoter && !mayDiscard ? 'none' : 'discovery')

  if (isMoved && hasLeader && (other === undefined || yields)) return row(4, 'enter', yields ? 'none' : 'discovery')

  if (isBack && (isSoleVoter || (hasLeader && kin !== 'none')) && (other === undefined || !mayDiscard))
    return row(5, 'enter', isSoleVoter && !mayDiscard ? 'none' : 'discovery')

  // A member that has restarted knows of its latest data only once it hears of a leader.
  if (isAlone && hasData && yields && (!other.hasData || !mayDiscard))
    return row(6, 'enter', mayDiscard ? 'discovery' : 'none')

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
