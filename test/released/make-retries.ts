/**
 * Lets a released build store the idempotency keys of one sale of `kiosk.ts`:
 *
 *   peer    a database that is alone
 *   host    has the keys of its user `guest`
 *   guest   that user's device
 */
import type { AlbumSite } from './album-site.ts'
import { hostRules, type Kiosk, kiosk, peerBuyer, sell } from './kiosk.ts'

export async function makeRetries(site: AlbumSite): Promise<object> {
  await sell(await site.openPeer<Kiosk>('peer', kiosk), peerBuyer)
  await site.startHost(hostRules)
  await sell(await site.openUser<Kiosk>('guest', kiosk), 'guest')
  return {}
}
