/**
 * The rules for a fixed number of servers, declared by joining with `servers: N`.
 *
 * By default a room adapts to the peers that are there, and a single one may commit alone. An
 * operator who runs three servers wants the opposite: every commit is on a majority of three, and
 * a server with a new disk never starts a second, empty database. So a room begins only when all
 * these servers have met and one is initialised (`harmonydb init`), and it keeps N votes. A
 * *vacant* voter, which never answers, holds the place of a server that has left. Each server also
 * reports whether it is *ready*, so that a rolling restart knows when it may stop the next one.
 *
 * The number is neither stored nor sent, so the rules hold once all servers declare it.
 *
 * SERVERS1  Only an initialised server founds the room (ROOM16). It does so, and any newcomer
 *       enters a cluster without a linked server, only while N newcomer servers are linked, itself
 *       included. An empty one never founds it beside a server with data. All wait without a limit
 *       (`lifecycle/machine.ts`).
 * SERVERS2  A group with fewer than N votes takes no command but its dissolution. Its leader still
 *       answers the peer's own reads, because spaces need them to get their voters (RECON1).
 * SERVERS3  N votes stay N. A server that closes keeps its vote. One that leaves or is removed
 *       leaves a vacant one (`autopilot.ts`).
 * SERVERS4  A server is ready once it has caught up, and votes in every space. A spare one is ready
 *       while it reaches all voters. Only then is it shown as `ok`, and its join complete.
 * SERVERS6  A server is not ready while a sync of its log has run for `hungMs`: it still answers,
 *       but confirms no entry, so the others must not be stopped. Other files have more time.
 */
import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { ClusterId, PeerId } from '../../../base/ids.ts'
import type { Servers, Unready } from '../../../base/readiness.ts'
import type { Configuration } from '../../raft/types.ts'
import { noMembers } from '../../recovery/group-replay.ts'
import type { Group } from '../group.ts'
import { isArriving } from '../lifecycle/health.ts'
import { lackOfRoom, serversIn } from '../lifecycle/machine.ts'
import { otherData } from '../lifecycle/messages.ts'
import { fullDiskIn } from '../lifecycle/state.ts'
import type { Links } from '../network/links.ts'
import type { PeerDeps } from '../peer-deps.ts'
import type { PeerHealth } from '../peer-types.ts'
import { isReachable, missingVoters, refusalAmong } from '../refusals.ts'
import type { Spaces } from '../spaces/spaces.ts'
import { isVacant } from './vacant.ts'

interface Parts {
  readonly links: Links
  /** The group of space 0. */
  home(): Group
  spaces(): Spaces
  cluster(): ClusterId
  /** Why the peer takes no part in its cluster, regardless of the other servers. */
  inactive(): HarmonyError | undefined
  /** `quorumMissing` was reported for the present outage. */
  isLasting(): boolean
}

/** Far above a slow cloud volume. Time in which the process did not run is left out. */
const hungMs = 2_000
/** All servers sync a checkpoint together, and confirm entries meanwhile. */
const hungPagesMs = 8_000

const configurationOf = (group: Group): Configuration => group.replica?.status().configuration ?? noMembers

const keptVote = (): HarmonyError =>
  new HarmonyError(
    'NO_QUORUM',
    'this server has left, but no majority has taken its vote away. Keep its directory: the room may need it to join again',
  )

export class DeclaredServers {
  private readonly deps: PeerDeps
  private readonly parts: Parts
  private lastShown: string | undefined
  /** As of the last poll in the room. A server that was removed must still say so. */
  private lastCount = 0

  constructor(deps: PeerDeps, parts: Parts) {
    this.deps = deps
    this.parts = parts
  }

  /** The declared number of servers. 0 for a peer that has joined without the option. */
  get count(): number {
    return serversIn(this.deps.state()) ?? this.deps.declaredServers() ?? 0
  }

  /** The group has fewer voters than declared, so it must take no writes (SERVERS2). */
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
    const state = this.deps.state()
    return serversIn(state) !== undefined && this.areMissing && !isArriving(state, this.deps.clientClock.now())
  }

  missingError(maybeCommitted: boolean): HarmonyError {
    const cause =
      this.linked < this.count
        ? `only ${this.linked} of ${this.count} servers are connected, so this one takes no writes. Start the others, or check their signalling`
        : 'none of the servers is in the room'
    const { remedy } = this
    const message = `${this.conflict ?? cause}${remedy ? `. ${remedy}` : ''}. Reads with ${advice.localReads} still answer`
    return new HarmonyError('NO_QUORUM', message, { maybeCommitted })
  }

  /** What the operator must do, if the room cannot begin with the linked servers (SERVERS1). */
  get remedy(): string | undefined {
    if (this.count === 0) return undefined
    return lackOfRoom(this.deps.state(), this.parts.home().hasData, this.parts.links.adverts)
  }

  /** An explanation if this server's cluster cannot commit, and a linked server has other data. */
  get conflict(): string | undefined {
    const home = this.parts.home()
    if (this.count === 0 || !home.hasData || (home.leader !== undefined && !this.lacksVotes(home))) return undefined
    const own = this.parts.cluster()
    const rivals = [...this.parts.links.adverts.values()].filter(
      ({ cluster, hasData, server }) => hasData && server === true && cluster !== own,
    )
    const [other] = rivals.map(({ cluster }) => cluster).sort()
    return other && otherData(own, other, this.count)
  }

  /**
   * Refuses to let a running voter go if the remaining servers would be no majority. Its vote would
   * become vacant (SERVERS3), and the room could commit nothing more.
   */
  refusalToLose(id: PeerId): HarmonyError | undefined {
    const home = this.parts.home()
    const isWorking = this.count > 0 && home.leader !== undefined && !this.lacksVotes(home)
    const { self, adverts } = this.parts.links
    const isVoter = configurationOf(home).voters.includes(id) && (id === self || adverts.has(id))
    if (!isWorking || !isVoter || 2 * (this.linked - 1) > this.count) return undefined
    const message = `without ${id}, ${this.linked - 1} of ${this.count} servers would be no majority. Start another server first. To go on with fewer, restart them all ${advice.withoutServers}`
    return new HarmonyError('NO_QUORUM', message)
  }

  /**
   * Throws if this server may not leave its room now (SERVERS3).
   * @returns A check for after the leave, which throws if the room still counts on the server's
   * vote. It takes its facts as arguments, because a leave may replace the peer.
   */
  beginLeave(): (id: PeerId, after: Configuration) => void {
    const refusal = this.refusalToLose(this.parts.links.self)
    if (refusal !== undefined) throw refusal
    const { count } = this
    return (id, { voters }) => {
      if (count > 0 && voters.length >= count && voters.includes(id)) throw keptVote()
    }
  }

  /** A server gets its room and secret from its operator, so it cannot move to a new link. */
  refusalToMove(): HarmonyError | undefined {
    if (this.count === 0) return undefined
    const message = 'declared servers cannot move to a new link: restart them all with the new room and secret'
    return new HarmonyError('VALIDATION', message)
  }

  /** A sync has run for so long that this server must not count as ready (SERVERS6). */
  get hasHungSync(): boolean {
    const { syncs, clientClock } = this.deps
    if (syncs === undefined) return false
    const { log, pages } = syncs.longestMs(clientClock.now())
    return log >= hungMs || pages >= hungPagesMs
  }

  /**
   * The health that the application sees: `ok` only while this server is ready (SERVERS4,
   * SERVERS6).
   */
  shown(health: PeerHealth): PeerHealth {
    if (this.count === 0 || (health !== 'ok' && health !== 'solo')) return health
    if (this.isPaused) return 'no-quorum'
    return this.unready(health) === undefined ? health : 'electing'
  }

  /** @param shown The health that the application is told, which may also wait for a merge. */
  status(health: PeerHealth, shown: PeerHealth): Servers | undefined {
    const declared = this.count || (health === 'left' ? this.lastCount : 0)
    const vacant = configurationOf(this.parts.home()).voters.filter(isVacant).length
    if (declared === 0) return vacant === 0 ? undefined : { declared, vacant }
    return { declared, vacant, unready: shown === 'ok' ? undefined : (this.unready(health) ?? { type: 'joining' }) }
  }

  /**
   * Whether the readiness has changed since the last call. It has to be polled, because a link that
   * falls silent causes no other change of the status.
   */
  hasChanged(health: PeerHealth): boolean {
    const before = this.lastShown
    if (health !== 'left' && this.deps.state().desired.type === 'room') this.lastCount = this.count
    this.lastShown = this.count > 0 ? JSON.stringify([health, this.isPaused, this.unready(health)]) : undefined
    return this.lastShown !== before
  }

  /**
   * Whether a join may complete: the server has caught up, has its place in every space, and no
   * change of voters is pending (SERVERS4). That is stricter than readiness, which a pending change
   * does not end if the server keeps its vote.
   */
  get isSeated(): boolean {
    if (this.count === 0) return true
    const spaces = this.parts.spaces()
    const groups = [...spaces.directory.spaces.byName.values()].map(row => spaces.groupOf(row))
    const isSettled = (group: Group | undefined): boolean =>
      group !== undefined && (group.isOver || (group.hasCaughtUp && group.replica?.status().changePending === false))
    return spaces.directory.isCurrent && [this.parts.home(), ...groups].every(isSettled) && !this.lackOfPlace
  }

  /**
   * Why this server is not ready, or undefined if it is (SERVERS4, SERVERS6). The first condition
   * decides that. The rest only chooses the cause that an operator must fix first.
   */
  private unready(health: PeerHealth): Unready | undefined {
    const state = this.deps.state()
    const { phase } = state
    const isLed = health === 'ok' || health === 'solo'
    const lack = this.lackOfPlace
    const { hasHungSync } = this
    if (isLed && !this.isPaused && !hasHungSync && phase.type === 'member' && lack === undefined) return undefined

    if (health === 'left') return { type: 'left' }
    if (fullDiskIn(phase) !== undefined) return { type: 'disk-full' }
    if (hasHungSync) return { type: 'disk-hung' }
    const { links } = this.parts
    const home = this.parts.home()
    const configuration = configurationOf(home)
    const missing = [...missingVoters(links.self, links, configuration)].sort()
    const refusal = isLed ? undefined : refusalAmong(missing, links)
    const message = this.parts.inactive()?.message ?? this.conflict ?? refusal
    const { remedy } = this
    if (message !== undefined) return { type: 'told', message: remedy ? `${message}. ${remedy}` : message }
    const { voters } = configuration
    const { linked, count } = this
    if (voters.length === 0 && home.leader === undefined) return { type: 'not-admitted' }
    const isAlone = voters.length === 1 && voters[0] === links.self
    if (linked < count && (isAlone || this.areMissing))
      return { type: 'few-servers', linked, hasOwnData: isAlone && home.hasData, remedy }
    if (isAlone) return remedy === undefined ? { type: 'joining' } : { type: 'no-room', remedy }
    if (home.leader === undefined) {
      const lacksMajority = (half: readonly PeerId[]): boolean =>
        half.length > 0 && 2 * half.filter(id => missing.includes(id) || isVacant(id)).length >= half.length
      // While the voters change, the former ones must agree, too.
      const isLost = missing.length > 0 && [voters, configuration.outgoing].some(lacksMajority)
      return isLost ? { type: 'no-majority', missing, isLasting: this.parts.isLasting() } : { type: 'no-leader' }
    }
    // A leader that has fallen silent is known for a moment longer.
    const isBehind = !home.hasCaughtUp && !missing.includes(home.leader)
    return isBehind || lack === undefined ? { type: 'catching-up' } : lack
  }

  /**
   * What is wrong in the first space in which this server has no safe place. A voter needs its vote
   * and a reachable majority. A spare, which has no vote, must reach all voters.
   */
  private get lackOfPlace(): Unready | undefined {
    const { links } = this.parts
    const spaces = this.parts.spaces()
    const home = configurationOf(this.parts.home())
    const isSpare = !home.voters.includes(links.self)
    const isHere = (id: PeerId): boolean => id === links.self || isReachable(links, id)
    // Five servers that declare three get five votes, and the operator may know of only three.
    const reachesEnough = (voters: readonly PeerId[]): boolean =>
      2 * (voters.filter(isHere).length - (voters.length > this.count ? 1 : 0)) > voters.length
    // The vote of any other peer is about to pass to a spare, or to become vacant (PILOT9).
    const isLasting = (id: PeerId): boolean =>
      isHere(id) && (id === links.self || home.everyone === true || links.adverts.get(id)?.server === true)
    const lackIn = (configuration: Configuration): Unready | undefined => {
      const { voters, outgoing } = configuration
      if (voters.length < this.count) return { type: 'few-votes', votes: voters.length }
      const hasPlace = (half: readonly PeerId[]): boolean =>
        isSpare ? half.every(isLasting) : half.length === 0 || half.includes(links.self)
      if (reachesEnough(voters) && hasPlace(voters) && hasPlace(outgoing)) return undefined
      const missing = [...missingVoters(links.self, links, configuration)].sort()
      if (missing.length === 0) return { type: 'no-vote' }
      return !reachesEnough(voters)
        ? { type: 'few-voters', missing }
        : isSpare
          ? { type: 'spare', missing }
          : { type: 'no-vote' }
    }
    let lack = lackIn(home)
    for (const row of spaces.directory.spaces.byName.values()) {
      const group = spaces.groupOf(row)
      if (group?.isOver !== true)
        lack ??= lackIn(group === undefined ? row.initialConfiguration : configurationOf(group))
    }
    return lack
  }

  /** The number of linked servers, this one included. */
  private get linked(): number {
    return 1 + [...this.parts.links.adverts.values()].filter(({ server }) => server === true).length
  }
}
