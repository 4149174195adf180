/**
 * Lets a released build upload about half of a photo of `album.ts`:
 *
 *   witness, phone   a room of level 4, and its device
 *   host, ada        a hosted room, and its member
 *
 * The servers have the parts that have arrived. The devices were closed with the photo as a draft,
 * and with the drafts of `leaveEditing` behind it.
 */
import type { TcpProxy } from '../support/tcp-proxy.ts'
import { type Album, firstNotes, leaveEditing, photoBytes, sunset } from './album.ts'
import type { AlbumSite } from './album-site.ts'
import { until } from './board-content.ts'

export interface StoredUploads {
  readonly link: string
}

export async function makeUploads(site: AlbumSite): Promise<StoredUploads> {
  const toWitness = await site.startWitness()
  const { db: phone, link } = await site.found('phone')
  await interruptUpload(site, phone, toWitness)

  const toHost = await site.startHost()
  const ada = await site.openUser('ada')
  await ada.collections.notes.insertMany(firstNotes)
  await interruptUpload(site, ada, toHost)
  return { link }
}

async function interruptUpload(site: AlbumSite, db: Album, line: TcpProxy): Promise<void> {
  line.holdAfter(photoBytes / 2)
  db.draft.notes.insert(sunset)
  await until('the upload stands still', () => line.isHolding() && db.cluster.status().transfers?.up?.done)
  await leaveEditing(db, site.build)
  await site.close()
}
