/** Gives a simulated peer another release of its app. */
import type { PeerOptions } from '../../platform/simulation/cluster.ts'

/** The peer has these collections from its next `open` on. */
export function deploy(peer: object, collections: PeerOptions['collections']): void {
  const { options } = peer as { options: PeerOptions }
  Object.assign(peer, { options: { ...options, collections } })
}
