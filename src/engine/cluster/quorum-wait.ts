/**
 * Tracks which voters a peer without a quorum waits for, and when each was last seen. The status
 * shows that, and a long outage is reported once as the event `quorumMissing`. It decides nothing:
 * only the application can know whether a voter is gone for good.
 */
import type { PeerId } from '../../base/ids.ts'
import type { Clock } from '../../platform.ts'
import type { Links } from './network/links.ts'
import type { MissingVoter } from './peer-types.ts'
import { isReachable } from './refusals.ts'

/** Longer than a reload, a restart or a change of networks takes. */
const reportAfterMs = 30_000
const rememberedMax = 1024

export interface QuorumWaitDeps {
  /** `now` stands still while the device is suspended. */
  readonly clock: Pick<Clock, 'now' | 'wall'>
  readonly links: Pick<Links, 'adverts' | 'qualityOf'>
  /** The voters out of reach. Undefined unless the health is `no-quorum`. */
  missing(): readonly PeerId[] | undefined
  /** When the witness was last heard. It has no link from which to tell. */
  heardMs(id: PeerId): number | undefined
  changed(): void
  /** Called once for each long outage. */
  report(waitingFor: readonly MissingVoter[]): void
}

export class QuorumWait {
  private readonly deps: QuorumWaitDeps
  private readonly startMs: number
  private readonly reachable = new Set<PeerId>()
  /** When each peer last went out of reach, by the wall clock. */
  private readonly lostMs = new Map<PeerId, number>()
  private outage: { readonly sinceMs: number } | 'reported' | undefined

  constructor(deps: QuorumWaitDeps) {
    this.deps = deps
    this.startMs = deps.clock.wall()
  }

  get waitingFor(): readonly MissingVoter[] | undefined {
    const missing = this.deps.missing()
    if (missing === undefined) return undefined
    this.recordReach()
    return [...missing]
      .sort()
      .map(id => ({ id, lastSeenMs: Math.floor(this.lostMs.get(id) ?? this.deps.heardMs(id) ?? this.startMs) }))
  }

  /** The present outage has been reported as `quorumMissing`. */
  get isReported(): boolean {
    return this.outage === 'reported'
  }

  tick(): void {
    const { deps } = this
    this.recordReach()
    const { waitingFor = [] } = this
    // A full disk, a fork and a search for the room have their own events.
    if (waitingFor.length === 0) this.outage = undefined
    else if (this.outage === undefined) this.outage = { sinceMs: deps.clock.now() }
    else if (this.outage !== 'reported' && deps.clock.now() - this.outage.sinceMs >= reportAfterMs) {
      this.outage = 'reported'
      deps.report(waitingFor)
    }
  }

  private recordReach(): void {
    const { deps, reachable, lostMs } = this
    for (const id of [...reachable, ...deps.links.adverts.keys()]) {
      if (isReachable(deps.links, id) === reachable.has(id)) continue
      lostMs.delete(id)
      if (reachable.delete(id)) lostMs.set(id, deps.clock.wall())
      else reachable.add(id)
      if (lostMs.size > rememberedMax) lostMs.delete(lostMs.keys().next().value!)
      // A link that falls silent causes no other change of the status.
      if (this.outage !== undefined) deps.changed()
    }
  }
}
