/**
 * A peer that has joined with `servers: N`. The number is neither stored nor sent, so the rules
 * hold once all servers declare it.
 *
 * SERVERS1  A newcomer creates the room, or enters a cluster without a linked server, only while N
 *       newcomer servers are linked, itself included. An empty one never creates it beside a server
 *       with data (`life/machine.ts`).
 * SERVERS2  A group with fewer than N votes takes no command but its dissolution. Its leader still
 *       answers the peer's own reads, because spaces need them to get their voters (RECON1).
 * SERVERS3  N votes stay N. A server that closes keeps its vote. One that leaves or is removed
 *       leaves a vacant one (`autopilot.ts`).
 * SERVERS4  A server is ready once it has caught up, and votes in every space. A spare one is ready
 *       while it reaches all voters. Only then is it shown as `ok`, and its join complete.
 * SERVERS5  The number outlasts a join that fails, so a server commits nothing alone between two
 *       attempts. `leave` and a join without the option end that (`peer-core/room/machine.ts`).
 * SERVERS6  A server is not ready while one of its syncs has run for `hungMs`: it still answers,
 *       but confirms no entry, so the others must not be stopped.
 */
import { HarmonyError } from '../../base/errors.ts'
import type { PeerId } from '../../base/ids.ts'
import { noMembers } from '../../peer-files/group-replay.ts'
import type { Configuration } from '../../raft/types.ts'
import type { Group } from '../group.ts'
import { isArriving } from '../life/health.ts'
import { serversIn } from '../life/machine.ts'
import type { Links } from '../links.ts'
import type { PeerHost } from '../peer-host.ts'
import type { PeerHealth } from '../peer-types.ts'
import { isReachable } from '../refusals.ts'
import type { Spaces } from '../spaces/spaces.ts'

interface Parts {
  readonly links: Links
  /** The group of space 0. */
  home(): Group
  spaces(): Spaces
}

/** Far above a slow cloud volume. Time in which the process did not run is left out. */
const hungMs = 2_000

const configurationOf = (group: Group): Configuration => group.replica?.status().configuration ?? noMembers

export const keptVote = (): HarmonyError =>
  new HarmonyError(
    'NO_QUORUM',
    'this server has left, but no majority has taken its vote away. Keep its directory: the room may need it to join again',
  )

export class DeclaredServers {
  private readonly host: PeerHost
  private readonly parts: Parts
  private lastShown: PeerHealth | undefined

  constructor(host: PeerHost, parts: Parts) {
    this.host = host
    this.parts = parts
  }

  /** 0 without the option. */
  get count(): number {
    return serversIn(this.host.state()) ?? this.host.declaration()?.count ?? 0
  }

  /** SERVERS2 */
  lacksVotes(group: Group): boolean {
    const { count } = this
    return count > 0 && configurationOf(group).voters.length < count
  }

  /** The room lacks votes, and the servers that could take them. */
  get areMissing(): boolean {
    const home = this.parts.home()
    return this.lacksVotes(home) && home.hasCaughtUp && this.linked < this.count
  }

  /** Requests fail at once, because the others have had their time to arrive. */
  get isPaused(): boolean {
    if (this.hasFailed) return this.areMissing
    const state = this.host.state()
    return serversIn(state) !== undefined && this.areMissing && !isArriving(state, this.host.clientClock.now())
  }

  missingError(maybeCommitted: boolean): HarmonyError {
    const cause = this.hasFailed
      ? `the join as one of ${this.count} servers has failed, so this one takes no writes. Join again, or call cluster.leave() to work alone`
      : `only ${this.linked} of ${this.count} servers are connected, so this one takes no writes. Start the others, or check their signalling`
    return new HarmonyError('NO_QUORUM', `${cause}. Reads with consistency 'local' still answer`, { maybeCommitted })
  }

  /** SERVERS3. The vote of this running server cannot become vacant, so it must stay. */
  refusalToLose(id: PeerId): HarmonyError | undefined {
    const home = this.parts.home()
    const isWorking = this.count > 0 && home.leader !== undefined && !this.lacksVotes(home)
    const { self, adverts } = this.parts.links
    const isVoter = configurationOf(home).voters.includes(id) && (id === self || adverts.has(id))
    if (!isWorking || !isVoter || 2 * (this.linked - 1) > this.count) return undefined
    const message = `without ${id}, ${this.linked - 1} of ${this.count} servers would be no majority. Start another server first. To go on with fewer, restart them all without the option servers`
    return new HarmonyError('NO_QUORUM', message)
  }

  /** SERVERS6 */
  get hasHungSync(): boolean {
    const { syncs, clientClock } = this.host
    return syncs !== undefined && syncs.longestMs(clientClock.now()) >= hungMs
  }

  /** SERVERS4, SERVERS6 */
  shown(health: PeerHealth): PeerHealth {
    if (this.count === 0 || (health !== 'ok' && health !== 'solo')) return health
    if (this.isPaused) return 'no-quorum'
    return !this.hasHungSync && this.host.state().phase.type === 'member' && this.hasPlaces ? health : 'electing'
  }

  /** Since the last call. A link that falls silent causes no other change of the status. */
  hasChanged(health: PeerHealth): boolean {
    const before = this.lastShown
    this.lastShown = this.count > 0 ? this.shown(health) : undefined
    return this.lastShown !== before
  }

  /**
   * SERVERS4, for a join. Later, a change that spares this peer's vote does not make it unready.
   */
  get isSeated(): boolean {
    if (this.count === 0) return true
    const spaces = this.parts.spaces()
    const groups = [...spaces.directory.spaces.byName.values()].map(row => spaces.groupOf(row))
    const isSettled = (group: Group | undefined): boolean =>
      group !== undefined && (group.isOver || (group.hasCaughtUp && group.replica?.status().changePending === false))
    return spaces.directory.isCurrent && [this.parts.home(), ...groups].every(isSettled) && this.hasPlaces
  }

  /** SERVERS5 */
  private get hasFailed(): boolean {
    return this.host.declaration()?.join === 'ended'
  }

  private get hasPlaces(): boolean {
    const { links } = this.parts
    const spaces = this.parts.spaces()
    const home = configurationOf(this.parts.home())
    const isSpare = !home.voters.includes(links.self)
    const isHere = (id: PeerId): boolean => id === links.self || isReachable(links, id)
    // Five servers that declare three get five votes, and the operator may know of only three.
    const reachesEnough = (voters: readonly PeerId[]): boolean =>
      2 * (voters.filter(isHere).length - (voters.length > this.count ? 1 : 0)) > voters.length
    const hasPlace = ({ voters, outgoing }: Configuration): boolean =>
      voters.length >= this.count &&
      reachesEnough(voters) &&
      [voters, outgoing].every(half => (isSpare ? half.every(isHere) : half.length === 0 || half.includes(links.self)))
    if (!hasPlace(home)) return false
    return [...spaces.directory.spaces.byName.values()].every(row => {
      const group = spaces.groupOf(row)
      return group === undefined ? hasPlace(row.birth) : group.isOver || hasPlace(configurationOf(group))
    })
  }

  /** This one included. */
  private get linked(): number {
    return 1 + [...this.parts.links.adverts.values()].filter(({ server }) => server === true).length
  }
}
