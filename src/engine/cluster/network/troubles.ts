/**
 * What has gone wrong with the connections of this peer, for errors and diagnosis. It decides
 * nothing, and it outlasts a failed join, because that is when a user asks.
 */
import type { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { RendezvousServer } from '../../../platform.ts'
import type { LinkEnd, Reach } from '../../mesh/types.ts'

interface Outage extends Partial<RendezvousServer> {
  readonly reason: string
}

const peersMax = 32

export class Troubles {
  /** Peers that have said goodbye, and have not been linked since. */
  readonly farewells = new Set<string>()
  /** Failed handshakes with peers that may be members. */
  readonly refusals = new Map<string, HarmonyError>()
  /** What had been tried when the mesh closed. */
  lastReach: readonly Reach[] = []
  private readonly down = new Map<string | undefined, Outage>()

  /** Why signalling servers are down. */
  get outages(): readonly Outage[] {
    return [...this.down.values()]
  }

  get isOffline(): boolean {
    return this.outages.some(({ isDeviceOffline }) => isDeviceOffline)
  }

  onRendezvous(state: 'open' | 'down', reason: string, server?: RendezvousServer): void {
    if (state === 'down') this.down.set(server?.url, { ...server, reason })
    else this.down.delete(server?.url)
  }

  onLinked(peer: PeerId): void {
    this.farewells.delete(peer)
    this.refusals.delete(peer)
  }

  onUnlinked(peer: PeerId, cause: LinkEnd): void {
    if (cause === 'left') trim(this.farewells.add(peer))
  }

  onRefused(peer: string, error: HarmonyError): void {
    trim(this.refusals.set(peer, error))
  }
}

function trim(peers: Set<string> | Map<string, unknown>): void {
  for (const oldest of peers.keys()) if (peers.size > peersMax) peers.delete(oldest)
}
