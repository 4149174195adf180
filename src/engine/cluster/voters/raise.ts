/**
 * Plans a rolling upgrade. The *level* of a room says which formats its log may contain, so it may
 * rise only when all members can read the new ones. `planRaise` is a pure function from what the
 * leader sees to the next step: replace old voters, then remove old learners, then raise the level.
 *
 * LEVEL4  The leader raises the level by a log entry, once every voter supports it. It first gives
 *       the votes of old voters to newer members. If it cannot, it changes nothing, and names them.
 * LEVEL5  Learners never hold a room back. The leader first commits the removal of those that are
 *       too old, in every space, and then raises the level.
 *
 * A member that this leader has never met may have any build. It counts as too old for every level
 * above 1. A learner loses nothing by that, because it is admitted again when it returns.
 */
import type { PeerId } from '../../../base/ids.ts'
import { anyLevel, firstReleaseLevel } from '../../../base/levels.ts'
import type { Advert } from '../../mesh/types.ts'
import { levelOf } from '../../raft/configuration.ts'
import type { ConfigurationChange } from '../../raft/types.ts'
import type { LevelObstacle } from '../network/wire.ts'
import type { AutopilotPolicy, ClusterView, MemberView } from './autopilot.ts'
import { oddSize, spread } from './voting.ts'

/** What a peer has last said about its build; undefined if it was never linked. */
export type BuildOf = (id: PeerId) => Pick<Advert, 'level' | 'levelMax' | 'server'> | undefined

/** The highest level that this build can read. Only release 0.1 tells nothing of servers. */
export const supportedLevel = ({ level, server }: NonNullable<ReturnType<BuildOf>>): number =>
  level ?? (server === undefined ? firstReleaseLevel : 1)

export type RaiseStep =
  | { readonly type: 'change'; readonly change: ConfigurationChange }
  | { readonly type: 'refuse'; readonly voters: readonly LevelObstacle[] }
  /** A change is pending, or a member that is to become a voter has not caught up yet. */
  | { readonly type: 'wait' }
  /** The configuration has this level, and every member supports it. */
  | { readonly type: 'done' }

export function planRaise(
  { leader, configuration, changePending, members }: ClusterView,
  level: number,
  buildOf: BuildOf,
  { aliveWithinMs, votersMax }: AutopilotPolicy,
): RaiseStep {
  if (changePending) return { type: 'wait' }
  const { voters, learners } = configuration
  const isOld = (id: PeerId): boolean => {
    const build = buildOf(id)
    return (build === undefined ? 1 : supportedLevel(build)) < level
  }
  const holdsDown = (id: PeerId): boolean => (buildOf(id)?.levelMax ?? anyLevel) < level
  const holders = voters.filter(holdsDown)
  if (holders.length > 0) return { type: 'refuse', voters: holders.map(id => ({ id, why: 'levelMax' })) }

  const old = voters.filter(isOld)
  const kept = voters.filter(id => !isOld(id))
  const staying = learners.filter(id => !isOld(id))
  if (old.length === 0) {
    if (staying.length < learners.length) return { type: 'change', change: { voters, learners: staying } }
    return level > levelOf(configuration) ? { type: 'change', change: { voters, learners, level } } : { type: 'done' }
  }

  // PILOT9: the vote of a server never goes to a visitor.
  const isServer = (id: PeerId): boolean => buildOf(id)?.server === true
  const forServers = configuration.everyone !== true && voters.some(isServer)
  const isAlive = ({ silentMs }: MemberView): boolean => silentMs <= aliveWithinMs
  const mayInherit = (member: MemberView): boolean =>
    staying.includes(member.id) &&
    !holdsDown(member.id) &&
    isAlive(member) &&
    member.requestedRole !== 'learner' &&
    member.departing === 'no' &&
    (!forServers || isServer(member.id))
  const able = members.filter(mayInherit)
  const voterCount = Math.max(0, oddSize(voters.length, votersMax) - kept.length)
  if (able.length < voterCount)
    return { type: 'refuse', voters: old.map(id => ({ id, why: buildOf(id) === undefined ? 'unknown' : 'old' })) }

  const sitting = members.filter(({ id }) => kept.includes(id))
  const ready = able.filter(({ caughtUp }) => caughtUp)
  // PILOT10: failure domains without a vote come first.
  const successors = spread([...sitting, ...ready], member => sitting.includes(member)).slice(
    kept.length,
    kept.length + voterCount,
  )
  if (successors.length < voterCount) return { type: 'wait' }
  const presentVoters = [...kept, ...successors.map(({ id }) => id)]
  // An old leader replaces the other old voters first, so that a successor can lead.
  const next = kept.length === 0 && voterCount > 1 ? [leader, ...presentVoters.slice(1)] : presentVoters
  // Both the old and the new voters need a live majority (PILOT5).
  const alive = members.filter(isAlive).map(({ id }) => id)
  const hasMajority = (ids: readonly PeerId[]): boolean => ids.filter(id => alive.includes(id)).length * 2 > ids.length
  if (!hasMajority(voters) || !hasMajority(next)) return { type: 'wait' }
  return { type: 'change', change: { voters: next, learners: staying.filter(id => !next.includes(id)) } }
}
