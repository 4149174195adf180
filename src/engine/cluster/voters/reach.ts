/**
 * Moves leadership to a better connected voter. Two peers may be unable to connect, for example
 * behind two strict routers, and links carry no messages for third peers. If one of the two leads,
 * the other has no leader, or is never admitted, although it reaches the rest. So the leader looks
 * for a voter that reaches such a peer, and also every peer that the leader reaches itself.
 *
 * Leadership cannot go back and forth, because each leader reaches more peers than the one before.
 * A peer counts only after it has been out of reach for `apartMs`, so that links which come and go
 * cause no transfer.
 */
import type { PeerId } from '../../../base/ids.ts'
import type { RaftStatus } from '../../raft/types.ts'
import type { Links } from '../network/links.ts'
import { hasCaughtUp } from '../peer-types.ts'

type KnownLinks = Pick<Links, 'adverts' | 'neighboursOf' | 'unreached'>

/** Longer than a peer takes to notice that a link is dead, which it then no longer reports. */
const apartMs = 5000

export class Reach {
  private readonly links: KnownLinks
  /** Since when each peer is reached by others only. */
  private apartSinceMs: ReadonlyMap<PeerId, number> = new Map()

  constructor(links: KnownLinks) {
    this.links = links
  }

  /** Restarts the wait for every peer. Called when this peer begins to lead, or to hand over. */
  restart(): void {
    this.apartSinceMs = new Map()
  }

  /** Called on every tick of the leader. Undefined if no voter reaches more peers than this one. */
  successor({ configuration, progress, lastIndex }: RaftStatus, nowMs: number): PeerId | undefined {
    const { links } = this
    const known = this.apartSinceMs
    const now = links.unreached()
    if (now.length === 0 && known.size === 0) return undefined
    this.apartSinceMs = new Map(now.map(id => [id, known.get(id) ?? nowMs]))
    const apart = now.filter(id => nowMs - (known.get(id) ?? nowMs) >= apartMs)
    if (apart.length === 0) return undefined
    const near = [...links.adverts.keys()]
    return progress.find(({ id: successor, active, match }) => {
      if (!active || !hasCaughtUp(match, lastIndex) || !configuration.voters.includes(successor)) return false
      const reaches = (id: PeerId): boolean => id === successor || links.neighboursOf(id).has(successor)
      return near.includes(successor) && apart.some(reaches) && near.every(reaches)
    })?.id
  }
}
