/**
 * Lets a released build move three rooms of `album.ts`. The first has level 4, and a photo:
 *
 *   witness     has the sealed room and the new one
 *   laptop      has moved the room, and added the note `later` to the new one
 *   unaware     has been offline since before the move
 *   sealed      has seen the seal
 *   switching   was killed amid its download of the new room, after it had dropped its store
 *   cancelled   is the same device, after its `join` was cancelled at that point. In 0.5 it has
 *               no link any more, but still the file with its former state
 *
 * The second room is on the same witness, and the third has none:
 *
 *   sealing                     was closed amid its move, before the witness got the seal
 *   bare-laptop, bare-sealed    as above, but the seal is a row
 *
 * All devices but the movers have made the drafts of `leaveEditing`.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { linkFile } from '../../src/engine/recovery/files.ts'
import { firstNotes, leaveEditing, noteOf, photoBytes, sunset } from './album.ts'
import type { AlbumSite } from './album-site.ts'
import { until } from './board-content.ts'
import { untilWitnessIs } from './board-site.ts'

export interface StoredMoves {
  readonly oldLink: string
  readonly newLink: string
  /** The link that `sealing` is about to seal. */
  readonly sealingLink: string
  /** The new link of the room without a witness. */
  readonly bareLink: string
}

export async function makeMoves(site: AlbumSite): Promise<StoredMoves> {
  const links = await moveWitnessed(site).finally(() => site.close())
  await leaveUnaware(site).finally(() => site.close())
  await interruptSwitch(site, links.newLink).finally(() => site.close())
  const sealingLink = await interruptMove(site).finally(() => site.close())
  return { ...links, sealingLink, bareLink: await moveBare(site) }
}

async function moveWitnessed(site: AlbumSite): Promise<Pick<StoredMoves, 'oldLink' | 'newLink'>> {
  await site.startWitness()
  const { db: laptop, link: oldLink } = await site.found('laptop', { notes: [...firstNotes, sunset] })
  await (await site.joined('unaware', oldLink)).close()
  const told = [await site.joined('sealed', oldLink), await site.joined('cancelled', oldLink)]
  const newLink = await laptop.cluster.move()
  await untilWitnessIs(laptop, 'ok')
  await laptop.collections.notes.insert(noteOf('later'))
  for (const db of told) {
    await untilWitnessIs(db, 'moved')
    await leaveEditing(db, site.build)
  }
  return { oldLink, newLink }
}

async function leaveUnaware(site: AlbumSite): Promise<void> {
  const line = await site.startWitness()
  line.hold()
  await leaveEditing(await site.openPeer('unaware'), site.build)
}

async function interruptSwitch(site: AlbumSite, newLink: string): Promise<void> {
  const line = await site.startWitness()
  const db = await site.openPeer('cancelled')
  const cancel = new AbortController()
  line.holdAfter(photoBytes / 2)
  const joining = db.cluster.join(newLink, { signal: cancel.signal }).catch(() => 'failed')
  await until('the download stands still', () => line.isHolding() && db.cluster.status().merge === 'waiting')
  site.copy('cancelled', 'switching')
  cancel.abort()
  if ((await joining) !== 'failed') throw new Error('the switch has ended too early')
}

async function interruptMove(site: AlbumSite): Promise<string> {
  const line = await site.startWitness()
  const { db, link } = await site.found('sealing')
  line.hold()
  db.cluster.move().catch(() => {})
  // No status tells that the stage is in the link file.
  const dir = join(site.folder, 'sealing')
  const hasStage = (name: string) => name.startsWith(linkFile) && readFileSync(join(dir, name)).includes('sealing')
  await until('the move is stored', () => readdirSync(dir).some(hasStage))
  return link
}

async function moveBare(site: AlbumSite): Promise<string> {
  await site.startWitness()
  const { db: laptop, link } = await site.found('bare-laptop', { witness: false })
  const phone = await site.joined('bare-sealed', link)
  const newLink = await laptop.cluster.move()
  await laptop.collections.notes.insert(noteOf('later'))
  await untilWitnessIs(phone, 'moved')
  await leaveEditing(phone, site.build)
  return newLink
}
