/**
 * Lets a released build leave drafts that name their author, and drafts of devices that change
 * their room. The witness has two rooms of `album.ts`, and the second one also has a photo.
 *
 * These have a pending call of `caption`, whose field only the app's later build has:
 *
 *   author                      a device in the first room
 *   ada, encrypted-bob, guest   the users of `host`
 *
 * These have made the drafts of `leaveEditing` in the first room, left it, and joined the second:
 *
 *   merging      was killed amid the download for its merge
 *   merged       has merged
 *   discarding   has joined with `discard-local`
 */
import {
  type Captioned,
  captioned,
  firstNotes,
  leaveEditing,
  photoBytes,
  rulesOf,
  sunset,
  withoutDrafts,
} from './album.ts'
import type { AlbumSite } from './album-site.ts'
import { until } from './board-content.ts'
import { users } from './make-board.ts'

export interface StoredPassages {
  readonly firstLink: string
  readonly secondLink: string
}

export const caption = 'Above the clouds'

const travellers = ['merged', 'discarding']

export async function makePassages(site: AlbumSite): Promise<StoredPassages> {
  const links = await foundRooms(site).finally(() => site.close())
  await leaveDrafts(site).finally(() => site.close())
  await changeRooms(site, links.secondLink).finally(() => site.close())
  await leaveHostedDrafts(site)
  return links
}

async function foundRooms(site: AlbumSite): Promise<StoredPassages> {
  await site.startWitness()
  const { link: firstLink } = await site.found('author')
  for (const name of travellers) await (await site.joined(name, firstLink)).close()
  return { firstLink, secondLink: (await site.found('laptop', { notes: [...firstNotes, sunset] })).link }
}

async function leaveDrafts(site: AlbumSite): Promise<void> {
  const line = await site.startWitness()
  line.hold()
  await (await site.openPeer<Captioned>('author', captioned)).mutate.caption(['hike', caption]).kept
  for (const name of travellers) await leaveEditing(await site.openPeer(name), site.build)
}

async function changeRooms(site: AlbumSite, link: string): Promise<void> {
  const line = await site.startWitness()
  const db = await site.openPeer('merged', withoutDrafts)
  await db.cluster.leave()
  line.holdAfter(photoBytes / 2)
  const merging = db.cluster.join(link, { onConflict: 'merge' })
  await until('the download stands still', () => line.isHolding() && db.cluster.status().merge === 'waiting')
  site.copy('merged', 'merging')
  line.release()
  await merging
  const { cluster } = await site.openPeer('discarding', withoutDrafts)
  await cluster.leave()
  await cluster.join(link, { onConflict: 'discard-local' })
}

async function leaveHostedDrafts(site: AlbumSite): Promise<void> {
  const line = await site.startHost(rulesOf(captioned))
  const devices = await Promise.all(users.map(name => site.openUser<Captioned>(name, captioned)))
  await devices[0]!.collections.notes.insertMany(firstNotes)
  for (const db of devices) await db.collections.notes.get('hike', { consistency: 'linearizable' })
  line.hold()
  for (const db of devices) await db.mutate.caption(['hike', caption]).kept
}
