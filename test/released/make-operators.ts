/**
 * Lets a released build leave the drafts of `leaveEditing`, which use every operator:
 *
 *   witness, phone                    a room of level 4, and its device
 *   host, ada, encrypted-bob, guest   a hosted room, two members and a guest
 */
import { firstNotes, leaveEditing } from './album.ts'
import type { AlbumSite } from './album-site.ts'
import { users } from './make-board.ts'

export interface StoredOperators {
  readonly link: string
}

export async function makeOperators(site: AlbumSite): Promise<StoredOperators> {
  const toWitness = await site.startWitness()
  const { db, link } = await site.found('phone')
  await db.close()
  // A device that still leads would append the results of its drafts to its log.
  toWitness.hold()
  await leaveEditing(await site.openPeer('phone'), site.build)
  await site.close()

  const toHost = await site.startHost()
  const devices = await Promise.all(users.map(name => site.openUser(name)))
  await devices[0]!.collections.notes.insertMany(firstNotes)
  for (const db of devices) await db.collections.notes.get('hike', { consistency: 'linearizable' })
  toHost.hold()
  for (const db of devices) await leaveEditing(db, site.build)
  return { link }
}
