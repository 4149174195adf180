/**
 * Arithmetic on sets of voters: how many there should be, how to spread them over failure domains,
 * and which of them a majority depends on. A *failure domain* is a set of peers that fail together,
 * such as the tabs of one browser. The autopilot chooses voters with these functions, and every
 * peer uses them to explain its status.
 */
import type { PeerId } from '../../../base/ids.ts'
import type { Advert } from '../../mesh/types.ts'
import { membersOf, votersOf } from '../../raft/configuration.ts'
import type { Configuration } from '../../raft/types.ts'

/** What a member last said about itself; undefined if this peer has never been linked to it. */
export type About = (id: PeerId) => Pick<Advert, 'kind' | 'server' | 'domain'> | undefined

/** True if a server holds a vote, so that peers which are no servers cannot get one. */
export const isForServers = (configuration: Configuration, about: About): boolean =>
  configuration.everyone !== true && configuration.voters.some(id => about(id)?.server === true)

/** The members that are servers, as far as this peer knows. */
export const serversOf = (configuration: Configuration, about: About): readonly PeerId[] =>
  membersOf(configuration).filter(id => about(id)?.server === true)

/** The largest odd number of voters that `available` members can fill. */
export function oddSize(available: number, votersMax: number): number {
  const size = Math.min(available, votersMax)
  return size % 2 === 1 ? size : Math.max(1, size - 1)
}

interface Placed {
  readonly id: PeerId
  readonly domain: string | undefined
}

/**
 * The same members, with one of each failure domain before the second of any.
 * @param isFirst Keeps its place before all others.
 */
export function spread<T extends Placed>(ranked: readonly T[], isFirst: (member: T) => boolean): readonly T[] {
  const counts = new Map<string, number>()
  const turns = new Map<T, number>()
  for (const member of ranked) {
    const domain = domainOf(member)
    const turn = counts.get(domain) ?? 0
    counts.set(domain, turn + 1)
    turns.set(member, isFirst(member) ? -1 : turn)
  }
  return [...ranked].sort((a, b) => turns.get(a)! - turns.get(b)!)
}

/**
 * At most `size` voters, and so few that no failure domain holds most of them, if there are three
 * domains.
 */
export function withinDomains(ordered: readonly Placed[], size: number): number {
  if (new Set(ordered.map(domainOf)).size < 3) return size
  let fitting = size
  while (fitting > 3 && largestDomain(ordered.slice(0, fitting)) * 2 > fitting) fitting -= 2
  return fitting
}

function largestDomain(members: readonly Placed[]): number {
  const counts = new Map<string, number>()
  for (const member of members) counts.set(domainOf(member), (counts.get(domainOf(member)) ?? 0) + 1)
  return Math.max(...counts.values())
}

const domainOf = ({ id, domain }: Placed): string => domain ?? id

/**
 * The voters without which the others are no majority. A voter goes together with its failure
 * domain: closing a browser closes all of its tabs.
 */
export function essentialVoters(
  configuration: Configuration,
  about: About,
  isReachable: (id: PeerId) => boolean,
): readonly PeerId[] {
  // A peer that is alone stops no other one.
  if (membersOf(configuration).length < 2) return []
  const halves = [configuration.voters, configuration.outgoing].filter(half => half.length > 0)
  return votersOf(configuration).filter(id => {
    const domain = about(id)?.domain ?? id
    const stays = (other: PeerId): boolean => isReachable(other) && (about(other)?.domain ?? other) !== domain
    return halves.some(half => half.filter(stays).length * 2 <= half.length)
  })
}
