/**
 * Lets a released build merge a device into an unrelated room of `album.ts`, which then moves. Both
 * have the note `city`, and the room keeps its own. The device's drafts of `leaveEditing` still
 * wait, and one of them deletes `city`. After the move, only the `merges` of the device's link file
 * tell that this draft meant another note.
 *
 *   merged   the device after its merge; it has not heard of the move
 *   moved    the same device, after it has followed the move
 */
import { leaveEditing, type Note, noteOf, withoutDrafts } from './album.ts'
import type { AlbumSite } from './album-site.ts'
import { untilWitnessIs } from './board-site.ts'

export interface StoredMerges {
  readonly newLink: string
}

export const cityOfRoom: Note = { ...noteOf('city'), likes: 7 }

export async function makeMerges(site: AlbumSite): Promise<StoredMerges> {
  const link = await foundRooms(site).finally(() => site.close())
  await leaveDrafts(site).finally(() => site.close())
  await merge(site, link).finally(() => site.close())
  site.copy('moved', 'merged')
  return { newLink: await move(site) }
}

async function foundRooms(site: AlbumSite): Promise<string> {
  await site.startWitness()
  await site.found('moved')
  return (await site.found('laptop', { notes: [cityOfRoom] })).link
}

async function leaveDrafts(site: AlbumSite): Promise<void> {
  const line = await site.startWitness()
  line.hold()
  await leaveEditing(await site.openPeer('moved'), site.build)
}

async function merge(site: AlbumSite, link: string): Promise<void> {
  await site.startWitness()
  const { cluster } = await site.openPeer('moved', withoutDrafts)
  await cluster.leave()
  const { conflicts } = await cluster.join(link, { onConflict: 'merge' })
  if (conflicts.length !== 1) throw new Error(`the merge has ${conflicts.length} conflicts instead of one`)
}

async function move(site: AlbumSite): Promise<string> {
  await site.startWitness()
  const laptop = await site.openPeer('laptop')
  await untilWitnessIs(laptop, 'ok')
  const newLink = await laptop.cluster.move()
  await untilWitnessIs(laptop, 'ok')
  await (await site.openPeer('moved', withoutDrafts)).cluster.join(newLink)
  return newLink
}
