/**
 * Lets a released build leave waiting drafts that use `editText`:
 *
 *   witness, phone                    a room, and its device
 *   host, ada, encrypted-bob, guest   a hosted room, two members and a guest
 */
import { type Captioned, captioned, noteOf, rulesOf } from './album.ts'
import type { AlbumSite } from './album-site.ts'
import { untilWitnessIs } from './board-site.ts'
import { users } from './make-board.ts'

export interface StoredTexts {
  readonly link: string
}

const firstCaption = 'We left at six.\nThe path was steep, and it rained until noon.\nTea at the hut.'
const firstPlace = 'The old path to the north ridge'

const hike = { ...noteOf('hike'), caption: firstCaption, place: { name: firstPlace, visits: 1 } }

export async function makeTexts(site: AlbumSite): Promise<StoredTexts> {
  const toWitness = await site.startWitness()
  const phone = await site.openPeer<Captioned>('phone', captioned)
  await phone.collections.notes.insert(hike)
  const link = await phone.cluster.share({ via: `ws://${toWitness.address}/signal`, witness: true })
  await untilWitnessIs(phone, 'ok')
  await phone.close()
  // A device that still leads would append the results of its drafts to its log.
  toWitness.hold()
  await leaveTextEdits(await site.openPeer<Captioned>('phone', captioned), site.build)
  await site.close()

  const toHost = await site.startHost(rulesOf(captioned))
  const devices = await Promise.all(users.map(name => site.openUser<Captioned>(name, captioned)))
  await devices[0]!.collections.notes.insert(hike)
  for (const db of devices) await db.collections.notes.get('hike', { consistency: 'linearizable' })
  toHost.hold()
  for (const db of devices) await leaveTextEdits(db, site.build)
  return { link }
}

/** Two edits of which the second builds on the first, one inside an object, and an upsert. */
async function leaveTextEdits(db: Captioned, { editText, patch }: AlbumSite['build']): Promise<void> {
  const { notes } = db.draft
  const second = firstCaption.replace('steep', 'very steep')
  await notes.update('hike', { caption: editText(firstCaption, second) }).kept
  await notes.update('hike', { caption: editText(second, `${second}\nHome by dark. 🌙`) }).kept
  await notes.update('hike', { place: patch({ name: editText(firstPlace, firstPlace.replace('old', 'new')) }) }).kept
  const { id, ...fields } = noteOf('lake')
  await notes.upsert(id, { ...fields, caption: editText('', 'Too cold to swim.') }).kept
}
