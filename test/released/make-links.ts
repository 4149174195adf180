/**
 * Lets a released build write a room of `kiosk.ts` with guest links:
 *
 *   owner     has made the links. The link of `mallory` is revoked. So is the first one of `rita`
 *   witness   its files
 *   rita      a user with a claim. She has made a sale with idempotency keys, and has a waiting
 *             mutator
 *   visitor   has an id of its own, with which it has signed once, and a waiting mutator
 *   mallory   has a waiting mutator, and does not know yet that her link is revoked
 */
import type { AlbumSite } from './album-site.ts'
import { type Kiosk, kiosk, linkRules, sell } from './kiosk.ts'

export interface StoredLinks {
  /** The room's own link. */
  readonly link: string
  readonly valid: Readonly<Record<'rita' | 'visitor' | 'reader', string>>
  readonly revoked: Readonly<Record<'rita' | 'mallory', string>>
  readonly visitorId: string
}

export const ritaTerms = { as: 'user', name: 'rita', claims: { role: 'referee' } } as const

export const openKiosk = (site: AlbumSite, name: string, options: object): Promise<Kiosk> =>
  site.room<Kiosk>(site.build, name, { ...kiosk, rules: linkRules, ...options })

export async function makeLinks(site: AlbumSite): Promise<StoredLinks> {
  await site.startWitness()
  const owner = await openKiosk(site, 'owner', { via: site.via, witness: true })
  const { cluster } = owner
  const revoked = {
    rita: await cluster.guestLink(ritaTerms),
    mallory: await cluster.guestLink({ as: 'user', name: 'mallory' }),
  }
  await cluster.revoke(revoked.rita)
  const valid = {
    rita: await cluster.guestLink(ritaTerms),
    visitor: await cluster.guestLink({ as: 'visitor' }),
    reader: await cluster.guestLink({ as: 'reader' }),
  }
  const link = await cluster.share()
  const links = { rita: valid.rita, visitor: valid.visitor, mallory: revoked.mallory }
  for (const [name, link] of Object.entries(links)) {
    const guest = await openKiosk(site, name, { link })
    if (name === 'rita') await sell(guest, name)
    await guest.mutate.sign(`page of ${name}`).committed
    await guest.close()
  }
  const [visitorId] = (await owner.get<string[]>(['book', 'page of visitor']))!
  await cluster.revoke(revoked.mallory)
  await owner.close()
  for (const [name, link] of Object.entries(links))
    await (await openKiosk(site, name, { link })).mutate.sign(`page of ${name}`).kept
  return { link, valid, revoked, visitorId: visitorId! }
}
