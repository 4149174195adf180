/**
 * Membership work outside Raft: the leader's housekeeping, departures, administrative requests,
 * and the room's level.
 */
import type { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { GroupEngine } from '../../storage/engine.ts'
import type { LevelObstacle, MembershipMessage, Order } from '../network/wire.ts'
import { AdminRequests } from './admin-requests.ts'
import { type AutopilotPolicy, defaultPolicy } from './autopilot.ts'
import { type DepartureKind, Departures, type DeparturesHost } from './departures.ts'
import { leaderAt } from './host.ts'
import { LevelGate } from './level-gate.ts'
import { LevelRequests, type LevelRequestsHost, notRaised } from './level-requests.ts'
import { type ControllerHost, MembershipController } from './membership-controller.ts'

export interface AdministrationHost
  extends LevelRequestsHost,
    DeparturesHost,
    Pick<ControllerHost, 'witnessFacts' | 'votersMin'> {
  /** That of space 0. */
  readonly engine: Pick<GroupEngine, 'read'>
  readonly policy: Partial<AutopilotPolicy> | undefined
  /** An administrator removed this peer from the cluster. */
  dismissed(): void
}

export class Administration {
  readonly controller: MembershipController
  readonly orders: AdminRequests
  readonly levels: LevelRequests
  readonly gate: LevelGate
  private readonly host: AdministrationHost
  private readonly departures: Departures

  constructor(host: AdministrationHost) {
    this.host = host
    this.gate = new LevelGate(host, host.engine)
    this.controller = new MembershipController(
      {
        ...host,
        hasOutgrownLink: () => this.gate.hasOutgrownLink(),
        notRaised: (asker, level, voters) => {
          if (asker === host.self) this.notRaised(level, voters)
          else if (host.links.about(asker)?.level !== undefined)
            host.links.send(asker, { type: 'notRaised', level, voters })
        },
      },
      { ...defaultPolicy, ...host.policy },
    )
    this.levels = new LevelRequests(host, level => this.controller.askedForLevel(host.self, level))
    this.departures = new Departures(host)
    this.orders = new AdminRequests(host, (order, id) => this.take(order, id))
  }

  /** Called on every tick. */
  tick(): void {
    const { links, spaces } = this.host
    const replica = this.host.replica()
    if (replica !== undefined && links.open) this.controller.tick(replica, this.departures.kind, spaces.haveFollowed)
    else if (replica !== undefined && !this.levels.isIdle) this.controller.tickOutside(replica, spaces.haveFollowed)
    this.gate.tick()
    this.levels.tick()
    this.departures.tick()
    this.orders.tick()
  }

  /**
   * In a cell, a creation waits for each newcomer. So the leader does not wait for its next tick.
   */
  heard(from: PeerId): void {
    const { policy, clock, links, spaces } = this.host
    this.controller.heard(from)
    if (policy?.keepsVoterCount !== true) return
    const replica = this.host.replica()
    if (replica?.leader !== this.host.self || replica.status().configuration.voters.includes(from)) return
    clock.soon(() => {
      if (links.open && this.host.replica() === replica)
        this.controller.tick(replica, this.departures.kind, spaces.haveFollowed)
    })
  }

  /** This peer's own departure. */
  get departure(): DepartureKind | 'no' {
    return this.departures.kind
  }

  depart(kind: DepartureKind, done: () => void): void {
    this.departures.begin(kind, done)
  }

  /** Fails the pending requests and ends a departure early. */
  stop(why: HarmonyError): void {
    this.orders.failAll(why)
    this.levels.failAll(why)
    this.departures.confirmed()
  }

  received(from: PeerId, message: MembershipMessage): void {
    switch (message.type) {
      case 'admit':
        return this.controller.asked(from, message.requestedRole)
      case 'depart':
        return this.controller.departing(from, message.remove ? 'remove' : 'demote')
      case 'departed':
        return this.departures.confirmed()
      case 'order':
        if (leaderAt(this.host) === this.host.self) this.take(message.order, message.id)
        return
      case 'dismissed':
        return this.host.dismissed()
      case 'raise':
        return this.controller.askedForLevel(from, message.level)
      case 'notRaised':
        if (from === leaderAt(this.host)) this.notRaised(message.level, message.voters)
        return
    }
  }

  private notRaised(level: number, voters: readonly LevelObstacle[]): void {
    this.levels.refused(level, voters)
    if (level === 1) this.orders.failEveryone(notRaised(level, voters))
  }

  private take(order: Order, id: PeerId): void {
    if (order === 'remove' && id === this.host.self) this.host.dismissed()
    else this.controller.ordered(order, id)
  }
}
