/**
 * What a core pushes to its listeners: events as they happen, and a snapshot of the status, so that
 * status getters answer without a round trip.
 */

import type { ClusterStatus, DatabaseEvent } from '../../../api/types.ts'
import type { Servers } from '../../../base/readiness.ts'
import type { PeerEvent, PeerStatus, PeerSummary } from '../../../engine/cluster/peer-types.ts'
import type { Cancel, Platform } from '../../../platform.ts'
import type { Holding } from '../../ports/holding.ts'
import type { CoreStatus, DraftData, DraftRooms, StatusSnapshot } from '../../ports/ports.ts'
import { clusterStatus, differences, members, type ObservedStatus, observedOf } from './cluster-status.ts'

const pushEveryMs = 5
/**
 * The interval while all listeners are "patient", so need no prompt updates. It is longer because
 * each delayed push wakes the process.
 */
const patientEveryMs = 50
const earlyMax = 100

export class EventFeed {
  private readonly listeners = new Set<(event: DatabaseEvent) => void>()
  /** Events from before the first listener, which gets them all. */
  private early: DatabaseEvent[] = []

  subscribe(listener: (event: DatabaseEvent) => void): () => void {
    this.listeners.add(listener)
    const { early } = this
    this.early = []
    for (const event of early) listener(event)
    return () => this.listeners.delete(listener)
  }

  emit(event: DatabaseEvent): void {
    if (this.listeners.size === 0 && this.early.length < earlyMax) this.early.push(event)
    for (const listener of [...this.listeners]) listener(event)
  }

  emitPeerEvent(event: PeerEvent): void {
    switch (event.type) {
      case 'error':
        return this.emit({ type: 'error', error: event.error })
      case 'peerOutdated':
      case 'quorumMissing':
        return this.emit(event)
      case 'snapshot':
        return this.emit({ type: 'snapshot', index: event.index })
      case 'snapshotRefused':
        return this.emit({ type: 'snapshotRefused', message: event.message })
      case 'rendezvous':
        return this.emit({ type: 'signaling', state: event.state, message: event.message })
      case 'link':
        this.emit({ type: 'link', id: event.peer, message: event.message })
        if (event.up === undefined) return
        return this.emit({ type: 'member', id: event.peer, change: event.up ? 'connected' : 'disconnected' })
    }
  }
}

export interface StatusSource {
  readonly platform: Platform
  readonly events: EventFeed
  timeline(): string
  draftRooms(): DraftRooms
  holding(): Holding
  draftData(): DraftData
  peerSummary(): PeerSummary
  peerStatus(): PeerStatus
  /** @param shown The health in `peerSummary`. */
  servers(shown: PeerSummary['health']): Servers | undefined
  merge(): ClusterStatus['merge']
  hasMoved(): boolean
  movedRooms(): readonly number[]
  coreStatus(status: PeerStatus): CoreStatus
  /** Called with each new status snapshot, before its listeners. */
  onPush(): void
}

export class StatusFeed {
  private readonly source: StatusSource
  private readonly listeners = new Set<(statusSnapshot: StatusSnapshot) => void>()
  private readonly patient = new Set<(statusSnapshot: StatusSnapshot) => void>()
  private latest: StatusSnapshot
  /** The status for which events were last emitted. */
  private observed: ObservedStatus
  private holding: Holding | undefined
  /** Cancels the push that is due. Undefined: nothing has changed since `latest`. */
  private due: Cancel | undefined
  private pushedMs = Number.NEGATIVE_INFINITY

  constructor(source: StatusSource) {
    this.source = source
    this.observed = observedOf(source.peerSummary())
    this.latest = this.makeStatusSnapshot()
  }

  /** `status` is always fresh: reads and checkpoints change its numbers without causing a push. */
  statusSnapshot(): StatusSnapshot {
    if (this.due !== undefined) this.pushNow()
    const { latest } = this
    return lazily({
      cluster: () => latest.cluster,
      members: () => latest.members,
      servers: () => latest.servers,
      status: () => this.status(),
      timeline: this.source.timeline,
      draftRooms: this.source.draftRooms,
      holding: this.source.holding,
      draftData: this.source.draftData,
      movedRooms: this.source.movedRooms,
    })
  }

  /** @param isPatient See `Backend.subscribe`. */
  subscribe(listener: (statusSnapshot: StatusSnapshot) => void, isPatient: boolean): () => void {
    if (this.due !== undefined) this.pushNow()
    const listeners = isPatient ? this.patient : this.listeners
    listeners.add(listener)
    listener(this.latest)
    return () => listeners.delete(listener)
  }

  /**
   * Every commit changes the status, and a push costs as much as a put. So changes within a few
   * milliseconds share one push.
   */
  onChange(): void {
    if (this.due !== undefined) return
    const { clock } = this.source.platform
    const everyMs = this.listeners.size > 0 ? pushEveryMs : patientEveryMs
    const restMs = this.pushedMs + everyMs - clock.now()
    if (restMs <= 0) this.pushNow()
    else this.due = clock.after(restMs, () => this.pushNow())
  }

  get hasNewHolding(): boolean {
    return this.source.holding() !== this.holding
  }

  /** Drops the push that is due, because the core is closing. */
  cancel(): void {
    this.due?.()
    this.due = undefined
  }

  /** The peer may report a last change after it has closed. No listener hears of that. */
  close(): void {
    this.cancel()
    this.listeners.clear()
    this.patient.clear()
  }

  pushNow(): void {
    this.due?.()
    this.due = undefined
    this.pushedMs = this.source.platform.clock.now()
    const summary = this.source.peerSummary()
    const before = this.observed
    this.observed = observedOf(summary)
    this.holding = this.source.holding()
    this.latest = this.makeStatusSnapshot()
    for (const event of differences(before, this.observed, summary.raft.term)) this.source.events.emit(event)
    this.source.onPush()
    for (const listener of [...this.patient, ...this.listeners]) listener(this.latest)
  }

  private makeStatusSnapshot(): StatusSnapshot {
    const { source } = this
    // Compute both at the same time, so that what `servers` says never contradicts the health.
    let made: Pick<StatusSnapshot, 'cluster' | 'servers'> | undefined
    const both = () => {
      made ??= this.clusterAndServers()
      return made
    }
    return lazily({
      cluster: () => both().cluster,
      servers: () => both().servers,
      members: () => members(source.peerStatus(), source.platform.kind),
      status: () => this.status(),
      timeline: source.timeline,
      draftRooms: source.draftRooms,
      holding: source.holding,
      draftData: source.draftData,
      movedRooms: source.movedRooms,
    })
  }

  private clusterAndServers(): Pick<StatusSnapshot, 'cluster' | 'servers'> {
    const { source } = this
    const merge = source.merge()
    const summary = source.peerSummary()
    return {
      cluster: { ...clusterStatus(summary), ...(merge && { merge }), ...(source.hasMoved() && { witness: 'moved' }) },
      servers: source.servers(summary.health),
    }
  }

  private status(): CoreStatus {
    return this.source.coreStatus(this.source.peerStatus())
  }
}

/**
 * Makes each part when it is first read, because most commits have no listener that reads them all.
 * The parts are own properties, so that a status snapshot can be sent to another thread.
 */
function lazily(
  make: { readonly [Part in keyof StatusSnapshot]-?: () => Required<StatusSnapshot>[Part] },
): StatusSnapshot {
  const made: { -readonly [Part in keyof StatusSnapshot]?: StatusSnapshot[Part] } = {}
  return {
    get timeline() {
      return make.timeline()
    },
    get draftRooms() {
      return make.draftRooms()
    },
    get holding() {
      return make.holding()
    },
    get draftData() {
      return make.draftData()
    },
    get movedRooms() {
      return make.movedRooms()
    },
    get servers() {
      return make.servers()
    },
    get cluster() {
      made.cluster ??= make.cluster()
      return made.cluster
    },
    get members() {
      made.members ??= make.members()
      return made.members
    },
    get status() {
      made.status ??= make.status()
      return made.status
    },
  }
}
