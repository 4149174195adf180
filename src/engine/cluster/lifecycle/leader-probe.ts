/**
 * Finds out which other clusters in the room have a leader that could admit this peer. A peer gives
 * up its data only for such a cluster, or it might be left with nothing (ROOM13).
 *
 * The probe reuses the message `depart`, which asks the leader to take away the sender's vote. That
 * is harmless, because a peer that gives up its data must not keep a vote anyway. In every release
 * only a leader answers it, and only while no membership change is pending.
 */
import type { ClusterId, PeerId } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'
import type { Advert } from '../../mesh/types.ts'
import { encodePeerMessage } from '../network/wire.ts'
import { askEveryMs } from './timing.ts'

/** A leader repeats its answer on each tick. */
const answerValidMs = 1000

export class LeaderProbe {
  private readonly clock: Pick<Clock, 'now'>
  private readonly linked: ReadonlyMap<PeerId, Advert>
  /**
   * When each leader last answered. Keyed by its advert, so that an answer is forgotten when the
   * link ends or the sender's status changes.
   */
  private readonly answeredMs = new WeakMap<Advert, number>()
  private sentMs = Number.NEGATIVE_INFINITY

  constructor(clock: Pick<Clock, 'now'>, linked: ReadonlyMap<PeerId, Advert>) {
    this.clock = clock
    this.linked = linked
  }

  /** Call it on every tick while an answer is needed. */
  ask(own: ClusterId, send: (to: PeerId, bytes: Uint8Array) => void): void {
    if (this.clock.now() - this.sentMs < askEveryMs) return
    this.sentMs = this.clock.now()
    for (const [peer, { cluster, status }] of this.linked)
      if (status === 'member' && cluster !== own)
        send(peer, encodePeerMessage(cluster, { type: 'depart', remove: false }))
  }

  answered(from: PeerId, cluster: ClusterId): void {
    const advert = this.linked.get(from)
    if (advert?.cluster === cluster && advert.status === 'member') this.answeredMs.set(advert, this.clock.now())
  }

  isLed(cluster: ClusterId): boolean {
    const oldestMs = this.clock.now() - answerValidMs
    return [...this.linked.values()].some(
      advert => advert.cluster === cluster && (this.answeredMs.get(advert) ?? oldestMs) > oldestMs,
    )
  }
}
